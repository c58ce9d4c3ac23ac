//! `chronik events`: changes and faults of the cluster with their causes.

use std::{io::IsTerminal, time::Duration};

use chronik_admin::{
    events::{self, Event, EventReader, EventSeverity},
    lookup::Unchecked,
    problems,
};
use chronik_client::{Position, Range};
use chronik_types::Timestamp;
use clap::Args;

use crate::{
    context::Context,
    failure::{Failure, Result},
    format::Format,
    output::closed_pipe,
    position::{Moment, TimeFormat},
    records::highlight::printable,
    style,
};

/// The kinds of objects.
const KINDS: [&str; 3] = ["node/", "topic/", "group/"];
/// How often `--follow` checks whether the event log exists.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The width of the names of objects, so that most sentences begin in the same column.
const ABOUT_WIDTH: usize = 16;

const AFTER_HELP: &str = "\
Examples:
  chronik events --since 1h                 what happened in the last hour
  chronik events --about group/billing      why the group rebalanced
  chronik events --about node/3 --follow";

/// Arguments of `events`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub struct EventsArgs {
    /// Only events after this time, such as 15m (ago), 14:05 or 2026-01-31T08:00Z
    #[arg(long, value_name = "TIME", default_value = "24h")]
    since: Moment,
    /// Only events that concern node/N, topic/NAME or group/ID
    #[arg(long, value_name = "OBJECT", value_parser = parse_object)]
    about: Option<String>,
    /// Wait for new events
    #[arg(long)]
    follow: bool,
}

fn parse_object(text: &str) -> Result<String, &'static str> {
    let is_object = KINDS.iter().any(|kind| text.len() > kind.len() && text.starts_with(kind));
    is_object.then(|| text.to_owned()).ok_or("use node/N, topic/NAME or group/ID")
}

pub(crate) async fn run(context: &Context, args: &EventsArgs) -> Result<()> {
    tokio::select! {
        result = print_all(context, args) => result,
        () = crate::signals::interrupted() => Ok(()),
        () = closed_pipe() => Ok(()),
    }
}

async fn print_all(context: &Context, args: &EventsArgs) -> Result<()> {
    let client = context.client().await?;
    // During an outage, the newest events cannot be written or read.
    let mut unchecked = Unchecked::default();
    let current = problems::Report::read(&client).await?.into_problems(&mut unchecked);
    context.output.unchecked(&unchecked);
    for problem in current.iter().filter(|problem| problem.cause.is_none()) {
        context.output.note(&format!("Now: {}", printable(problem.text.as_bytes())));
    }
    let since = Position::Time(args.since.resolve(context.now()));
    let mut range = events::find(&client, since).await?;
    if args.follow && range.is_none() && std::io::stderr().is_terminal() {
        context.output.note("This cluster has no event log yet.");
    }
    while args.follow && range.is_none() {
        tokio::time::sleep(CHECK_INTERVAL).await;
        range = events::find(&client, since).await?;
    }
    let Some(range) = range else {
        context.output.note(
            "No events. Chronik Stream records them from the first fault or the first rebalance of a group; Apache Kafka has none.",
        );
        return Ok(());
    };
    let range = if args.follow { Range { end: None, ..range } } else { range };
    let mut reader = EventReader::new(&client, range);
    let times = TimeFormat::new(context.now());
    while let Some(events) = reader.next().await? {
        let is_selected =
            |event: &&Event| args.about.as_ref().is_none_or(|about| event.concerns(about));
        for event in events.iter().filter(is_selected) {
            print(context, &times, event)?;
        }
    }
    Ok(())
}

fn print(context: &Context, times: &TimeFormat, event: &Event) -> Result<()> {
    match &context.output.format {
        Format::Table | Format::Wide => context.output.text(&line(times, event)),
        // One object per line, because the output can be without end.
        Format::Json => {
            let line = serde_json::to_string(event);
            let line = line.map_err(|error| Failure::other(format!("output: {error}")))?;
            context.output.bytes(format!("{line}\n").as_bytes())
        }
        Format::Yaml | Format::Parquet | Format::Csv | Format::Template(_) => {
            context.output.rows(&[], &[event])
        }
    }
}

pub(crate) fn line(times: &TimeFormat, event: &Event) -> String {
    let (quiet, name) = (style::QUIET, style::NAME);
    let time = times.format(Timestamp(event.time_ms));
    let about = event.about.first().map(String::as_str).unwrap_or_default();
    // Clients choose the names of groups and members.
    let (about, text) = (printable(about.as_bytes()), printable(event.text.as_bytes()));
    let (mark, style) = match event.severity {
        EventSeverity::Info => ("", anstyle::Style::new()),
        EventSeverity::Warn => ("! ", style::WARN),
        EventSeverity::Bad => ("! ", style::BAD),
    };
    format!(
        "{quiet}{time}{quiet:#}  {name}{about:ABOUT_WIDTH$}{name:#}  {style}{mark}{text}{style:#}\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_one_line_without_control_characters() {
        let event = Event {
            time_ms: 0,
            node: Some(1),
            about: vec!["group/a".to_owned()],
            severity: EventSeverity::Warn,
            text: "x\x1b[2J\ny".to_owned(),
        };
        let line =
            anstream::adapter::strip_str(&line(&TimeFormat::new(Timestamp(0)), &event)).to_string();
        assert!(line.contains("  group/a           ! x"), "{line}");
        assert_eq!(line.trim_end().chars().filter(|c| c.is_control()).count(), 0, "{line:?}");
    }

    #[test]
    fn objects_have_a_kind_and_a_name() {
        for (text, is_valid) in
            [("node/3", true), ("topic/a/b", true), ("orders", false), ("node/", false)]
        {
            assert_eq!(parse_object(text).is_ok(), is_valid, "{text}");
        }
    }
}
