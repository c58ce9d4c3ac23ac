//! Announcements: the starts and ends of problems that last, for the log output and the event log. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_core::event::{self, Event};
use chronik_core::problem::{Problem, Severity};
use chronik_types::Monotonic;

/// Shorter problems are part of normal operation, such as elections and new replicas.
const DELAY: Duration = Duration::from_secs(4);
/// The maximum number of objects in an event.
const OBJECTS_MAX: usize = 20;

/// A change of the list.
#[derive(Debug, PartialEq, Eq)]
pub enum Announcement {
    /// The problem is new, or affects other nodes than before.
    Began(Problem),
    Ended(Problem),
}

/// The problems of the last list, by ID.
#[derive(Default)]
pub struct Announcer(BTreeMap<String, Tracked>);

struct Tracked {
    first_seen: Monotonic,
    /// The problem as it was last announced.
    announced: Option<Problem>,
}

impl Announcer {
    pub fn changes(&mut self, problems: &[Problem], now: Monotonic) -> Vec<Announcement> {
        let mut before = std::mem::take(&mut self.0);
        let mut changes = Vec::new();
        for problem in problems {
            let mut tracked =
                before.remove(&problem.id).unwrap_or(Tracked { first_seen: now, announced: None });
            let is_announced = tracked
                .announced
                .as_ref()
                .is_some_and(|announced| announced.affected_nodes().eq(problem.affected_nodes()));
            if now.since(tracked.first_seen) >= DELAY && !is_announced {
                tracked.announced = Some(problem.clone());
                changes.push(Announcement::Began(problem.clone()));
            }
            self.0.insert(problem.id.clone(), tracked);
        }

        let ended = before.into_values().filter_map(|tracked| tracked.announced);
        changes.extend(ended.map(Announcement::Ended));
        changes
    }
}

impl Announcement {
    pub fn log(&self) {
        match self {
            Self::Ended(Problem { kind, text, .. }) => tracing::info!(kind, "Resolved: {text}"),
            Self::Began(problem @ Problem { kind, text, remedy, .. }) => match problem.severity() {
                Severity::Bad => tracing::error!(kind, "{text} {remedy}"),
                Severity::Warn | Severity::Notice => tracing::warn!(kind, "{text} {remedy}"),
            },
        }
    }

    pub fn event(&self) -> Event {
        let (Self::Began(problem) | Self::Ended(problem)) = self;
        let (severity, prefix) = match (self, problem.severity()) {
            (Self::Ended(_), _) => (event::Severity::Info, "Resolved: "),
            (_, Severity::Bad) => (event::Severity::Bad, ""),
            (_, Severity::Warn) => (event::Severity::Warn, ""),
            (_, Severity::Notice) => (event::Severity::Info, ""),
        };

        let mut about: Vec<_> = problem.objects.iter().take(OBJECTS_MAX).cloned().collect();
        if about.is_empty() {
            about.push("cluster".to_owned());
        }
        Event { about, severity, text: format!("{prefix}{}", problem.text) }
    }
}
