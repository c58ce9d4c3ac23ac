//! The list of problems as text, the same in all commands.

use std::fmt::Write as _;

use chronik_admin::problems::{Problem, Severity};
use chronik_types::Timestamp;

use crate::{position::TimeFormat, records::highlight::printable, style, units::duration};

/// Limit of the topics that a line names.
const TOPICS_MAX: usize = 5;

/// Each cause with its start and remedy, and its consequences below it.
pub(crate) fn text(problems: &[Problem], now: Timestamp) -> String {
    let quiet = style::QUIET;
    let mut text = String::new();
    for group in problems.chunk_by(|_, next| next.cause.is_some()) {
        let Some((cause, consequences)) = group.split_first() else { continue };
        let (word, style) = match cause.severity {
            Severity::Bad => ("", style::BAD),
            Severity::Warn => ("", style::WARN),
            Severity::Notice => ("Notice: ", style::WARN),
        };
        let _ = writeln!(text, "\n{style}{word}{}{style:#}", printable(cause.text.as_bytes()));
        for line in since(cause, now).into_iter().chain(topics(cause)) {
            let _ = writeln!(text, "  {quiet}{line}{quiet:#}");
        }
        for consequence in consequences {
            let _ = writeln!(text, "  - {}", printable(consequence.text.as_bytes()));
            text.extend(topics(consequence).map(|line| format!("    {quiet}{line}{quiet:#}\n")));
        }
        let _ = writeln!(text, "  {}", printable(cause.remedy.as_bytes()));
        if let Some(command) = &cause.command {
            let _ = writeln!(text, "  $ {}", printable(command.as_bytes()));
        }
    }
    text
}

/// The sentence about the start, if it is known.
pub(crate) fn since(problem: &Problem, now: Timestamp) -> Option<String> {
    let start = Timestamp(problem.since_ms?);
    let time = TimeFormat::new(now).format(start);
    let age = now.millis_since(start).max(0);
    Some(format!("Since {time} ({}).", duration(age)))
}

/// The sentence about the affected topics, if there are any.
pub(crate) fn topics(problem: &Problem) -> Option<String> {
    name_topics(problem.topics(), problem.topic_count)
}

/// The same for the first of `count` topics.
pub(crate) fn name_topics<'t>(
    topics: impl Iterator<Item = &'t str>,
    count: usize,
) -> Option<String> {
    let named: Vec<_> = topics.take(TOPICS_MAX).collect();
    let others = match count.saturating_sub(named.len()) {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    let names = named.join(", ");
    (!named.is_empty()).then(|| format!("Topics: {}{others}.", printable(names.as_bytes())))
}
