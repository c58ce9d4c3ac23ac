//! Findings: reasons for the state of a group or of partitions, with the evidence and a command that helps.

mod consumers;
mod group;
mod latency;
mod members;
mod partitions;
mod queue;
mod topics;

pub use consumers::{CONSUMER_CHECKS, findings_of_consumers};
pub use group::{
    Trend, can_read_without_members, checks_of_group, findings_of_group, findings_of_unread,
    is_behind,
};
pub(crate) use latency::findings_of_minute;
pub use latency::{LATENCY_CHECKS, findings_of_latency, state_of_latency};
pub use partitions::{PARTITION_CHECKS, findings_of_partitions};
pub use queue::{QUEUE_CHECKS, findings_of_queue};
pub use topics::findings_of_topics;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    command_line::command,
    units::{duration, plural},
};

/// Limit of the names in a sentence.
const NAMES_MAX: usize = 3;

/// A reason for the state of an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Finding {
    /// The reason.
    pub text: String,
    /// The values from which it is derived.
    pub evidence: Option<String>,
    /// A command that helps.
    pub command: Option<String>,
}

impl Finding {
    /// A finding without evidence and command.
    #[must_use]
    pub fn new(text: String) -> Self {
        Self { text, evidence: None, command: None }
    }

    /// Adds the values from which it is derived.
    #[must_use]
    pub fn evidence(self, evidence: String) -> Self {
        Self { evidence: Some(evidence), ..self }
    }

    /// Adds the command with these words after `chronik`.
    #[must_use]
    pub fn command(self, words: &[&str]) -> Self {
        Self { command: Some(command(words)), ..self }
    }
}

/// The first names, and the number of the others.
fn enumerate(names: impl ExactSizeIterator<Item = String>) -> String {
    let others = names.len().saturating_sub(NAMES_MAX);
    let named = names.take(NAMES_MAX).collect::<Vec<_>>().join(", ");
    match others {
        0 => named,
        _ => format!("{named} and {}", plural(others, "other")),
    }
}

/// The form of a word for this number of things.
fn by_count<'w>(count: usize, one: &'w str, several: &'w str) -> &'w str {
    if count == 1 { one } else { several }
}

/// A time that can be shorter than a millisecond.
fn short_time(millis: f64) -> String {
    if millis < 10.0 { format!("{millis:.1} ms") } else { duration(millis.round() as i64) }
}
