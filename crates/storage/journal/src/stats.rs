//! Journal counters.

use std::time::Duration;

use chronik_types::Monotonic;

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
    /// Bytes that the compression of batches has saved.
    pub saved_bytes: u64,
    /// Bytes of groups that were written while the disk was saturated.
    pub saturated_bytes: u64,
    /// Bytes of live files in use.
    pub used_bytes: u64,
    /// Bytes reserved or queued, not yet written.
    pub queue_bytes: u64,
    /// The time of each write.
    pub write_times: Durations,
    /// The time of each sync.
    pub sync_times: Durations,
    /// The time with at least one write or sync in flight. Unlike their sum, it counts groups that overlap once.
    pub busy_time: Duration,
    /// The latest end of a durable group.
    pub busy_until: Monotonic,
    /// The start of the write and sync that is in progress.
    pub writing_since: Option<Monotonic>,
    /// The start of the last durable group.
    pub last_group_began: Monotonic,
    /// The time of its write and its sync.
    pub last_group_time: Duration,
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

impl JournalStats {
    /// Adds the time of a group to [`Self::busy_time`]. Groups must be added in the order of their starts.
    pub(crate) fn add_busy_time(&mut self, began: Monotonic, time: Duration) {
        let ended = began.after(time);
        self.busy_time += ended.since(began.max(self.busy_until));
        self.busy_until = ended.max(self.busy_until);
    }

    /// The figures of this journal and `other` together.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        Self {
            groups: self.groups + other.groups,
            syncs: self.syncs + other.syncs,
            records: self.records + other.records,
            bytes: self.bytes + other.bytes,
            saved_bytes: self.saved_bytes + other.saved_bytes,
            saturated_bytes: self.saturated_bytes + other.saturated_bytes,
            used_bytes: self.used_bytes + other.used_bytes,
            queue_bytes: self.queue_bytes + other.queue_bytes,
            write_times: self.write_times.plus(&other.write_times),
            sync_times: self.sync_times.plus(&other.sync_times),
            busy_time: self.busy_time + other.busy_time,
            busy_until: self.busy_until.max(other.busy_until),
            writing_since: self.writing_since.into_iter().chain(other.writing_since).min(),
            last_group_began: self.last_group_began.max(other.last_group_began),
            last_group_time: self.last_group_time.max(other.last_group_time),
            slow_syncs: self.slow_syncs + other.slow_syncs,
            slow_sync_micros: self.slow_sync_micros + other.slow_sync_micros,
            flush_records_repeated: self.flush_records_repeated + other.flush_records_repeated,
            files_begun: self.files_begun + other.files_begun,
            files_recycled: self.files_recycled + other.files_recycled,
            direct: self.direct && other.direct,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_that_overlap_are_busy_time_once() {
        let mut stats = JournalStats::default();
        for (began, millis) in [(10, 20), (15, 20), (16, 5), (100, 1)] {
            let began = Monotonic::default().after(Duration::from_millis(began));
            stats.add_busy_time(began, Duration::from_millis(millis));
        }
        assert_eq!(stats.busy_time, Duration::from_millis(26));
    }
}
