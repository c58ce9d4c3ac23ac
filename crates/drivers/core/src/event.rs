//! Events: what the parts of a node report for the event log.

use chronik_types::Timestamp;
use serde::Serialize;

use crate::Core;

/// The significance of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    Info,
    Warn,
    /// Records or their availability are at risk.
    Bad,
}

/// An event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Event {
    /// The objects that it concerns, such as `node/3`, `topic/orders` or `group/billing`. The first is the key.
    pub about: Vec<String>,
    pub severity: Severity,
    /// A sentence with the cause.
    pub text: String,
}

/// Stores events without waiting.
pub trait EventSink: Send + Sync {
    fn add(&self, at: Timestamp, event: Event);

    /// Stores an event for which the topic of the events is not created.
    fn add_minor(&self, at: Timestamp, event: Event);

    /// Adds an event for which the topic of the event log is created, whatever it concerns.
    fn add_major(&self, at: Timestamp, event: Event);
}

impl Core {
    pub fn add_event(&self, event: Event) {
        self.events.add(self.env.clock.wall(), event);
    }

    /// Adds an event about this node.
    pub fn add_node_event(&self, severity: Severity, text: String) {
        let about = vec![format!("node/{}", self.options.node_id)];
        self.add_event(Event { about, severity, text });
    }
}
