//! The time of day by which retention and compaction remove records.

use std::sync::atomic::Ordering;

use chronik_types::Timestamp;

use crate::storage::Storage;
use crate::volume::SharedVolume;

impl SharedVolume {
    /// See [`Storage::cleanup_time`].
    pub(crate) fn cleanup_time(&self) -> Timestamp {
        let ahead_ms = self.clock_ahead_ms.load(Ordering::Relaxed);
        Timestamp(self.env.clock.wall().0.saturating_sub(ahead_ms))
    }
}

impl Storage {
    /// The time of day, less what the clock is known to be ahead.
    #[must_use]
    pub fn cleanup_time(&self) -> Timestamp {
        self.primary().shared.cleanup_time()
    }

    /// Sets how far the clock is ahead of those of the other nodes. One that is behind is not corrected, because the
    /// others can be the wrong ones, and a deletion cannot be undone.
    pub fn set_clock_ahead(&self, millis: i64) {
        self.primary().shared.clock_ahead_ms.store(millis.max(0), Ordering::Relaxed);
    }
}
