//! Journal counters.

use crate::Durations;

/// Counters of written data, and the fill level of the journal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JournalStats {
    /// Groups made durable.
    pub groups: u64,
    /// Syncs of group writes; equal to `groups`.
    pub syncs: u64,
    /// Submitted records made durable.
    pub records: u64,
    /// Bytes of groups, with padding.
    pub bytes: u64,
    /// Bytes of live files in use.
    pub used_bytes: u64,
    /// Bytes reserved or queued, not yet written.
    pub queue_bytes: u64,
    /// The time of each write.
    pub write_times: Durations,
    /// The time of each sync.
    pub sync_times: Durations,
    /// The start of the write and sync that is in progress.
    pub writing_since: Option<chronik_types::Monotonic>,
    /// Syncs that took at least a second.
    pub slow_syncs: u64,
    /// Microseconds spent in them.
    pub slow_sync_micros: u64,
    /// Flush records repeated to free a file.
    pub flush_records_repeated: u64,
    /// Files started, new and recycled.
    pub files_begun: u64,
    /// Files recycled.
    pub files_recycled: u64,
    /// Whether writes bypass the page cache.
    pub direct: bool,
}
