//! Problem: one entry in the list of what is wrong in a cluster, and the definition of its kinds.

use std::collections::{BTreeMap, BTreeSet};

use chronik_types::{BrokerId, Timestamp};
use parking_lot::Mutex;

/// The maximum number of topics that a problem names.
const TOPICS_MAX: usize = 100;

/// The urgency of a problem. A cluster with only notices is healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub enum Severity {
    /// The cluster works with less redundancy, or a part of it waits.
    Warn = 0,
    /// Records or their availability are at risk.
    Bad = 1,
    /// The cluster works fully, but needs an operator to stay so.
    Notice = 2,
}

impl Severity {
    pub fn name(self) -> &'static str {
        match self {
            Self::Bad => "bad",
            Self::Warn => "warn",
            Self::Notice => "notice",
        }
    }

    /// The most urgent one is the lowest.
    pub fn rank(self) -> u8 {
        match self {
            Self::Bad => 0,
            Self::Warn => 1,
            Self::Notice => 2,
        }
    }
}

/// A problem. It contains its whole description, so that a node can show kinds that only newer nodes know.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Problem {
    /// Unique in a list, and constant while the problem lasts: the kind, and the subject if there is one.
    #[prost(string, tag = "1")]
    pub id: String,
    #[prost(string, tag = "2")]
    pub kind: String,
    #[prost(enumeration = "Severity", tag = "3")]
    pub severity: i32,
    /// A sentence that says what is wrong.
    #[prost(string, tag = "4")]
    pub text: String,
    /// The start. Unless its source knows better, it is the time at which the first node noticed the problem.
    #[prost(sint64, optional, tag = "5")]
    pub since_ms: Option<i64>,
    /// The affected objects, as in events: `node/3`, `topic/orders`.
    #[prost(string, repeated, tag = "6")]
    pub objects: Vec<String>,
    /// The number of affected topics, including those that `objects` omits.
    #[prost(uint64, tag = "7")]
    pub topic_count: u64,
    #[prost(string, tag = "8")]
    pub remedy: String,
    /// A command that shows more, or that ends the problem.
    #[prost(string, optional, tag = "9")]
    pub command: Option<String>,
    /// The ID of the problem whose consequence this is.
    #[prost(string, optional, tag = "10")]
    pub cause: Option<String>,
}

impl Problem {
    pub fn new(kind: &Kind, text: String) -> Self {
        Self {
            id: kind.name.to_owned(),
            kind: kind.name.to_owned(),
            severity: kind.severity.into(),
            text,
            remedy: kind.remedy.to_owned(),
            command: kind.command.map(str::to_owned),
            ..Self::default()
        }
    }

    /// A fault of one node.
    pub fn of_node(kind: &Kind, node: BrokerId, text: String) -> Self {
        Self::new(kind, text).subject(node).nodes([node])
    }

    /// Distinguishes this problem from others of its kind.
    pub fn subject(self, subject: impl std::fmt::Display) -> Self {
        Self { id: format!("{}/{subject}", self.id), ..self }
    }

    pub fn nodes(mut self, nodes: impl IntoIterator<Item = BrokerId>) -> Self {
        self.objects.extend(nodes.into_iter().map(|node| format!("node/{node}")));
        self
    }

    pub fn topics<'t>(mut self, topics: impl IntoIterator<Item = &'t str>) -> Self {
        let topics: BTreeSet<_> = topics.into_iter().collect();
        self.topic_count = topics.len() as u64;
        // Internal topics mean least to an operator.
        let (internal, own): (Vec<_>, Vec<_>) =
            topics.into_iter().partition(|topic| topic.starts_with("__"));
        let named = own.into_iter().chain(internal).take(TOPICS_MAX);
        self.objects.extend(named.map(|topic| format!("topic/{topic}")));
        self
    }

    pub fn since(self, time: Timestamp) -> Self {
        Self { since_ms: Some(time.0), ..self }
    }

    pub fn is(&self, kind: &Kind) -> bool {
        self.kind == kind.name
    }

    /// The ID of its cause, or else its own.
    pub fn root(&self) -> String {
        self.cause.as_ref().unwrap_or(&self.id).clone()
    }

    pub fn affected_nodes(&self) -> impl Iterator<Item = BrokerId> {
        self.objects
            .iter()
            .filter_map(|object| object.strip_prefix("node/")?.parse().ok().map(BrokerId))
    }
}

/// The problems of the parts of a node that are above monitoring, and so cannot be asked: its listeners, and the watch of
/// Connect clusters. By the name of the part.
#[derive(Default)]
pub struct ReportedProblems(Mutex<BTreeMap<String, Problem>>);

impl ReportedProblems {
    /// Replaces or ends the problem of a part.
    pub fn set(&self, part: &str, problem: Option<Problem>) {
        let mut problems = self.0.lock();
        match problem {
            Some(problem) => problems.insert(part.to_owned(), problem),
            None => problems.remove(part),
        };
    }

    pub fn all(&self) -> Vec<Problem> {
        self.0.lock().values().cloned().collect()
    }
}

/// `node 3`, or `nodes 1, 2 and 3`.
pub fn name_nodes(nodes: &BTreeSet<BrokerId>) -> String {
    let ids: Vec<_> = nodes.iter().map(BrokerId::to_string).collect();
    match ids.split_last() {
        Some((last, others)) if !others.is_empty() => {
            format!("nodes {} and {last}", others.join(", "))
        }
        _ => format!("node {}", ids.concat()),
    }
}

/// The form of a word for this number of things.
pub fn by_count<'w>(count: usize, one: &'w str, several: &'w str) -> &'w str {
    if count == 1 { one } else { several }
}

/// A kind of problem.
pub struct Kind {
    /// The label of the metric; never changes.
    pub name: &'static str,
    pub severity: Severity,
    pub remedy: &'static str,
    pub command: Option<&'static str>,
}

/// Defines a constant for each kind, and the list `KINDS`. Each kind has a row in `docs/operations.md`.
#[macro_export]
macro_rules! kinds {
    ($($constant:ident: $name:literal, $severity:ident, $remedy:literal $(, $command:literal)?;)*) => {
        $(pub const $constant: $crate::problem::Kind = $crate::problem::Kind {
            name: $name,
            severity: $crate::problem::Severity::$severity,
            remedy: $remedy,
            command: $crate::kinds!(@command $($command)?),
        };)*

        pub const KINDS: &[$crate::problem::Kind] = &[$($constant),*];
    };
    (@command) => { None };
    (@command $command:literal) => { Some($command) };
}
