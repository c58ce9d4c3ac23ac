//! Compaction state of a log, which each `FLUSHED` record contains.

use std::sync::Arc;

use chronik_types::{Offset, Purged};

/// The progress of compaction in one log, and the flags that coordinate it with flushes and reads.
#[derive(Debug, Default)]
pub(crate) struct CompactionState {
    /// The tombstones and transaction markers that compaction has removed, here or in the log from which
    /// this one was refilled. Journaled before they are removed.
    pub(crate) purged: Purged,
    /// Everything below this offset has been compacted.
    pub(crate) compacted_end: Offset,
    /// The records below this offset have been erased in this run.
    pub(crate) erased_end: Offset,
    /// The two values in the last `FLUSHED` record.
    pub(crate) journaled: (Purged, Offset),
    /// Segments are being replaced, so their files must not be read.
    pub(crate) is_replacing: bool,
    /// The next flush closes the active segment, so that it can be compacted.
    pub(crate) closes_segment: bool,
    /// The log is in the list of logs to check for a compaction.
    pub(crate) is_scheduled: bool,
    /// Shared with each [`PurgeHold`](crate::PurgeHold).
    pub(crate) purge_holds: Arc<()>,
}

impl CompactionState {
    /// The state that a `FLUSHED` record contains.
    pub(crate) fn recovered(purged: Purged, compacted_end: Offset) -> Self {
        let journaled = (purged, compacted_end);
        Self { purged, compacted_end, journaled, ..Self::default() }
    }

    /// Makes the next flush journal a `FLUSHED` record, even without new records.
    pub(crate) fn forget_journaled(&mut self) {
        self.journaled.1 = Offset::UNKNOWN;
    }

    /// Whether the last `FLUSHED` record contains the current values.
    pub(crate) fn is_journaled(&self) -> bool {
        self.journaled == (self.purged, self.compacted_end)
    }
}
