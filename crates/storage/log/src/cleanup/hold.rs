//! Holds: keep retention and compaction below an offset, for a task that still needs the records from there on.
//!
//! **Invariants**
//! - A hold is in memory only, and ends when it is dropped.
//! - A log with a reader keeps all records until it receives the position of that reader.
//! - It does not stop a compaction that has begun, and no call of [`Log::set_start`].

use std::sync::Arc;

use chronik_types::Offset;

use crate::log::{Log, LogState};

/// Keeps retention and compaction of a log below an offset, until it is dropped.
pub struct Hold {
    log: Arc<Log>,
    from: Offset,
}

impl Log {
    /// Keeps the records from this offset on as they are.
    #[must_use]
    pub fn hold(self: &Arc<Self>, from: Offset) -> Hold {
        self.lock().holds.push(from);
        Hold { log: Arc::clone(self), from }
    }

    /// Sets the offset from which the records stay as they are while the configuration says that the log has a reader.
    pub fn set_reader_position(&self, position: Offset) {
        let mut state = self.lock();
        let has_advanced = position > state.reader_position;
        state.reader_position = position;
        if has_advanced {
            self.schedule_compaction(&mut state);
        }
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let mut state = self.log.lock();
        if let Some(index) = state.holds.iter().position(|from| *from == self.from) {
            state.holds.swap_remove(index);
        }
        self.log.schedule_compaction(&mut state);
    }
}

impl LogState {
    /// The lowest offset that a hold keeps.
    pub(crate) fn held_from(&self) -> Offset {
        let of_reader = self.config.has_reader.then_some(self.reader_position);
        self.holds.iter().copied().chain(of_reader).min().unwrap_or(Offset(i64::MAX))
    }
}
