//! The time of day by which retention and compaction remove records.
//!
//! **Invariant:** it is never later than the clock of this node. A clock that is behind is not corrected, because
//! the clocks of the other nodes can be the wrong ones, and a deletion cannot be undone.

use chronik_types::{Monotonic, Timestamp};

use crate::storage::Storage;
use crate::volume::SharedVolume;

/// A time of day that other nodes have confirmed.
#[derive(Clone, Copy)]
pub(crate) struct ConfirmedTime {
    time: Timestamp,
    at: Monotonic,
}

impl SharedVolume {
    /// The time of day, but no later than the confirmed time plus the time that has elapsed since.
    pub(crate) fn cleanup_time(&self) -> Timestamp {
        let clock = &self.env.clock;
        let Some(confirmed) = *self.confirmed_time.lock() else { return clock.wall() };

        // The monotonic clock does not jump, so a wrong time has no effect before the next comparison either.
        let elapsed = clock.monotonic().since(confirmed.at);
        let elapsed_ms = i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX);
        clock.wall().min(Timestamp(confirmed.time.0.saturating_add(elapsed_ms)))
    }
}

impl Storage {
    /// The time of day, but no later than what follows from [`Storage::confirm_time`].
    #[must_use]
    pub fn cleanup_time(&self) -> Timestamp {
        self.primary().shared.cleanup_time()
    }

    /// Records that, according to most nodes, the time of day was `time` at the moment `at`.
    pub fn confirm_time(&self, time: Timestamp, at: Monotonic) {
        *self.primary().shared.confirmed_time.lock() = Some(ConfirmedTime { time, at });
    }
}
