//! `chronik mirror list` and `chronik mirror status`.

use std::{cmp::Reverse, fmt::Write as _, time::Duration};

use chronik_admin::{
    mirrors::{self, Cause, Mirror, MirroredTopic, State, Totals},
    sum,
};
use clap::Args;
use clap_complete::ArgValueCandidates;

use super::line;
use crate::{
    columns::{Align, Cell, Column, table},
    completion,
    context::Context,
    failure::Result,
    format::Format,
    style,
    units::{self, bytes, duration, plural},
    watch::watch,
};

const BAR_WIDTH: usize = 24;
/// Limit of the topics in the table, and of the causes of one kind, without `-f wide`.
const TOPICS_MAX: usize = 20;
pub(super) const CAUSES_MAX: usize = 5;

/// Arguments of `mirror status`.
#[derive(Args, Debug)]
pub struct StatusArgs {
    /// The mirror
    #[arg(add = ArgValueCandidates::new(completion::mirrors))]
    name: String,
    /// Repeat the output until Ctrl-C [default: 2s]
    #[arg(long, value_name = "INTERVAL", value_parser = units::parse_duration, num_args = 0..=1, default_missing_value = "2s")]
    watch: Option<Duration>,
}

const MIRRORS: [Column<Mirror>; 7] = [
    Column { title: "MIRROR", align: Align::Left, cell: |row| row.mirror.as_str().into() },
    Column {
        title: "SOURCE",
        align: Align::Left,
        cell: |row| line(&row.bootstrap.join(",")).into(),
    },
    Column { title: "STATE", align: Align::Left, cell: |row| state_of(row).into() },
    Column {
        title: "TOPICS",
        align: Align::Right,
        cell: |row| row.topics.len().to_string().into(),
    },
    Column { title: "LAG", align: Align::Right, cell: |row| lag(&row.totals) },
    Column {
        title: "BEHIND",
        align: Align::Right,
        cell: |row| Cell::known(row.totals.lag_ms.map(duration)),
    },
    Column {
        title: "FAULTS",
        align: Align::Right,
        cell: |row| match row.causes.iter().filter(|cause| cause.is_fault()).count() {
            0 => "0".into(),
            faults => Cell::new(faults.to_string(), style::BAD),
        },
    },
];

const TOPICS: [Column<MirroredTopic>; 6] = [
    Column { title: "TOPIC", align: Align::Left, cell: |row| line(&row.topic).into() },
    Column {
        title: "STATE",
        align: Align::Left,
        cell: |row| {
            if row.is_failover && row.state == State::Promoted {
                "failed over"
            } else if is_stopped(row) {
                "stopped"
            } else {
                row.state.name()
            }
            .into()
        },
    },
    Column {
        title: "PARTITIONS",
        align: Align::Right,
        cell: |row| row.partitions.len().to_string().into(),
    },
    Column {
        title: "COPIED",
        align: Align::Right,
        cell: |row| Cell::known(row.totals.copied_percent.map(percent)),
    },
    Column { title: "LAG", align: Align::Right, cell: |row| lag(&row.totals) },
    Column {
        title: "BEHIND",
        align: Align::Right,
        cell: |row| Cell::known(row.totals.lag_ms.map(duration)),
    },
];

/// Whether a pause or a fault keeps the records of a topic from being copied.
fn is_stopped(topic: &MirroredTopic) -> bool {
    topic.state == State::Copying && topic.totals.is_lag_stale
}

fn state_of(mirror: &Mirror) -> &'static str {
    let copies = |topic: &MirroredTopic| topic.state == State::Copying && !is_stopped(topic);
    let has_stopped = mirror.topics.iter().any(is_stopped) && !mirror.topics.iter().any(copies);
    if mirror.state == State::Copying && has_stopped { "stopped" } else { mirror.state.name() }
}

fn lag(totals: &Totals) -> Cell {
    Cell::known(sum::text(totals.lag, usize::from(totals.exact_lag().is_none())))
}

pub(super) async fn list(context: &Context) -> Result<()> {
    let mirrors = mirrors::list(&context.client().await?).await?;
    if mirrors.is_empty() {
        context.output.note(
            "No mirrors. `chronik mirror create NAME --from HOST:PORT` copies another cluster.",
        );
    }
    context.output.rows(&MIRRORS, &mirrors)
}

pub(super) async fn run(context: &Context, args: &StatusArgs) -> Result<()> {
    let client = context.client().await?;
    watch(context, args.watch, async || {
        let mirror = mirrors::describe(&client, &args.name).await?;
        context.output.object(&mirror, || {
            text(&mirror, context.output.format == Format::Wide, context.output.width())
        })
    })
    .await
}

fn text(mirror: &Mirror, is_wide: bool, width: Option<usize>) -> String {
    let name = &mirror.mirror;
    let source = line(&mirror.bootstrap.join(","));
    let mut text = format!(
        "{name}: {}, {} from {source}\n",
        state_of(mirror),
        plural(mirror.topics.len(), "topic")
    );
    if mirror.topics.iter().any(|topic| topic.state == State::Copying) {
        let _ = writeln!(text, "{}", progress(mirror));
    }
    let _ = writeln!(text, "{}", line(&definition(mirror)));
    text += &moved_names(mirror);

    let mut topics = mirror.topics.clone();
    if !is_wide && topics.len() > TOPICS_MAX {
        topics.sort_by_key(|topic| Reverse(topic.totals.lag.unwrap_or(i64::MAX)));
        topics.truncate(TOPICS_MAX);
    }
    if !topics.is_empty() {
        let _ = write!(text, "\n{}", table(&TOPICS, &topics, width));
    }
    if let others @ 1.. = mirror.topics.len() - topics.len() {
        let _ = writeln!(text, "{others} more with at most this lag; `-f wide` shows all.");
    }

    let limit = if is_wide { usize::MAX } else { CAUSES_MAX };
    for list in [&mirror.causes, &mirror.notices].into_iter().filter(|list| !list.is_empty()) {
        let _ = write!(text, "\n{}", causes(list, limit));
    }
    text
}

/// A line with the users and groups that have moved, if there are any.
pub(super) fn moved_names(mirror: &Mirror) -> String {
    let groups = mirror.moved_groups.iter().map(|group| format!("group {group}"));
    let names: Vec<_> = mirror.moved_users.iter().cloned().chain(groups).collect();
    match names.is_empty() {
        true => String::new(),
        false => format!("Moved: {}\n", line(&names.join(", "))),
    }
}

/// Rounded down, so that 100 % means all records.
fn percent(percent: f64) -> String {
    format!("{} %", percent.floor())
}

fn progress(mirror: &Mirror) -> String {
    let Totals { lag, copied_percent, unknown_partitions, is_lag_stale, .. } = mirror.totals;
    let records = |lag| plural(usize::try_from(lag).unwrap_or(usize::MAX), "record");
    if is_lag_stale {
        let last =
            lag.map(|lag| format!("; {} behind at the last response of the source", records(lag)));
        return format!("The lag is unknown{}.", last.unwrap_or_default());
    }
    let (Some(lag), Some(copied)) = (lag, copied_percent) else {
        return format!("The lag of {} is unknown.", plural(unknown_partitions, "partition"));
    };

    let filled = ((copied / 100.0 * BAR_WIDTH as f64) as usize).min(BAR_WIDTH);
    let bar =
        format!("{}{}  {}", "█".repeat(filled), "░".repeat(BAR_WIDTH - filled), percent(copied));
    let behind = format!("{} behind", records(lag));
    let rate = bytes(mirror.bytes_per_second);
    match mirror.remaining_ms {
        _ if lag == 0 => format!("{bar}, no lag"),
        Some(millis) => format!("{bar}, {behind}, {rate}/s, {} left", duration(millis)),
        None => format!("{bar}, {behind}, {rate}/s; the lag does not decrease"),
    }
}

fn definition(mirror: &Mirror) -> String {
    let number = |number: i32, noun| plural(usize::try_from(number).unwrap_or(0), noun);
    let mut parts = vec![match mirror.copies_acls {
        true => format!(
            "{} and {} copied",
            number(mirror.copied_acls, "ACL"),
            number(mirror.copied_quotas, "quota")
        ),
        false => "Without ACLs and quotas".to_owned(),
    }];
    parts.extend(mirror.include.iter().map(|pattern| format!("--match '{pattern}'")));
    parts.extend(mirror.exclude.iter().map(|pattern| format!("--exclude '{pattern}'")));
    parts.extend(mirror.max_bytes_per_second.map(|rate| format!("at most {}/s", bytes(rate))));
    if mirror.uses_tls {
        parts.push("TLS".to_owned());
    }
    parts.extend(mirror.mechanism.clone());
    parts.join(", ")
}

/// At most `limit` causes of each kind, followed by their remedy.
pub(super) fn causes(causes: &[Cause], limit: usize) -> String {
    let mut text = String::new();
    for same in causes.chunk_by(|a, b| a.kind == b.kind) {
        for cause in same.iter().take(limit) {
            let place = match (&cause.topic, cause.partition) {
                (Some(topic), Some(partition)) => format!("{topic}-{partition}: "),
                (Some(topic), None) => format!("{topic}: "),
                (None, _) => String::new(),
            };
            let _ = writeln!(text, "{}{}", line(&place), line(&cause.text));
        }
        if let others @ 1.. = same.len().saturating_sub(limit) {
            let _ = writeln!(text, "The same for {others} more.");
        }
        text.extend(same.first().map(|cause| format!("  {}\n", line(&cause.remedy))));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn causes_share_their_remedy_and_have_no_control_characters() {
        let cause = |kind: &str, topic: &str| Cause {
            kind: kind.to_owned(),
            topic: Some(topic.to_owned()),
            partition: None,
            text: "Text\u{9b}.".to_owned(),
            remedy: format!("Remedy of {kind}."),
        };
        let all = [cause("lag", "a\x1b[2J\n"), cause("lag", "b"), cause("denied", "c")];
        let expected = "a\\u{1b}[2J\\n: Text\\u{9b}.\nThe same for 1 more.\n  Remedy of lag.\nc: Text\\u{9b}.\n  Remedy of denied.\n";
        assert_eq!(causes(&all, 1), expected);
    }
}
