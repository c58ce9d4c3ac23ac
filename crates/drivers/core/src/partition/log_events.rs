//! Listener of a log that forwards its events to the current role term of the partition.

use std::sync::{Arc, Weak};

use chronik_log::LogListener;
use chronik_types::Offset;
use parking_lot::RwLock;

/// Forwards the events of a log to the current role term. The log outlives those terms.
#[derive(Default)]
pub struct LogEvents {
    /// Weak, because the partition has a reference to the log, and the log to this listener.
    current: RwLock<Option<Weak<dyn LogListener>>>,
}

impl LogEvents {
    /// Forwards later events to `term`.
    pub fn forward_to(&self, term: Weak<dyn LogListener>) {
        *self.current.write() = Some(term);
    }

    fn current(&self) -> Option<Arc<dyn LogListener>> {
        self.current.read().as_ref()?.upgrade()
    }
}

impl LogListener for LogEvents {
    fn on_durable(&self, durable_end: Offset) {
        if let Some(term) = self.current() {
            term.on_durable(durable_end);
        }
    }

    fn applies_retention(&self) -> bool {
        self.current().is_some_and(|term| term.applies_retention())
    }

    fn on_start_moved(&self, start: Offset) {
        if let Some(term) = self.current() {
            term.on_start_moved(start);
        }
    }

    fn on_purge(&self, end: Offset) -> bool {
        self.current().is_none_or(|term| term.on_purge(end))
    }
}
