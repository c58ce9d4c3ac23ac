//! Counters and sizes, for metrics.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::volume::Volume;

/// Counters and sizes of the storage, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StorageStats {
    /// Counters and sizes of the journal.
    pub journal: chronik_journal::JournalStats,
    /// Memory of unflushed batches and unused permits. Counted by allocation.
    pub unflushed_bytes: usize,
    /// Memory of flushed batches.
    pub cached_bytes: usize,
    /// Bytes of bulk writes.
    pub bulk_bytes: u64,
    /// Volumes that limit the rate of their bulk writes now.
    pub paced_volumes: u64,
    /// Open logs.
    pub open_logs: usize,
    /// Logs with unflushed records.
    pub dirty_logs: usize,
    /// Logs flushed to segments.
    pub flushed_logs: u64,
    /// Bytes of batches flushed to segments.
    pub flushed_bytes: u64,
    /// Logs whose unflushed batches were copied to the head of the journal.
    pub copied_logs: u64,
    /// Bytes of batches that were copied to the head of the journal.
    pub copied_bytes: u64,
    /// Completed compactions.
    pub compacted_logs: u64,
    /// Bytes that compactions have read and written.
    pub compacted_bytes: u64,
    /// Logs that wait for a compaction.
    pub compaction_backlog_logs: usize,
    /// The uncompacted bytes of these logs.
    pub compaction_backlog_bytes: u64,
    /// Logs that cannot be compacted because of their content.
    pub uncompactable_logs: usize,
    /// Damaged or missing indexes, snapshots and checkpoints that were rebuilt.
    pub rebuilt_files: u64,
}

/// Flush and compaction counters of [`StorageStats`].
#[derive(Default)]
pub(crate) struct FlushCounters {
    pub(crate) flushed_logs: AtomicU64,
    pub(crate) flushed_bytes: AtomicU64,
    /// The memory of journaled batches that flushes have released.
    pub(crate) freed_memory: AtomicU64,
    pub(crate) copied_logs: AtomicU64,
    pub(crate) copied_bytes: AtomicU64,
    pub(crate) compacted_logs: AtomicU64,
    pub(crate) compacted_bytes: AtomicU64,
}

impl StorageStats {
    /// The figures of this volume and `other` together.
    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            journal: self.journal.plus(&other.journal),
            // They share the cache.
            cached_bytes: self.cached_bytes,
            unflushed_bytes: self.unflushed_bytes + other.unflushed_bytes,
            bulk_bytes: self.bulk_bytes + other.bulk_bytes,
            paced_volumes: self.paced_volumes + other.paced_volumes,
            open_logs: self.open_logs + other.open_logs,
            dirty_logs: self.dirty_logs + other.dirty_logs,
            flushed_logs: self.flushed_logs + other.flushed_logs,
            flushed_bytes: self.flushed_bytes + other.flushed_bytes,
            copied_logs: self.copied_logs + other.copied_logs,
            copied_bytes: self.copied_bytes + other.copied_bytes,
            compacted_logs: self.compacted_logs + other.compacted_logs,
            compacted_bytes: self.compacted_bytes + other.compacted_bytes,
            compaction_backlog_logs: self.compaction_backlog_logs + other.compaction_backlog_logs,
            compaction_backlog_bytes: self.compaction_backlog_bytes
                + other.compaction_backlog_bytes,
            uncompactable_logs: self.uncompactable_logs + other.uncompactable_logs,
            rebuilt_files: self.rebuilt_files + other.rebuilt_files,
        }
    }
}

impl Volume {
    /// Counters and sizes, for metrics.
    #[must_use]
    pub fn stats(&self) -> StorageStats {
        let shared = &self.shared;
        let (backlog_logs, backlog_bytes, uncompactable_logs) = shared.compactions.stats();
        StorageStats {
            journal: shared.journal.stats(),
            unflushed_bytes: shared.admission.used(),
            cached_bytes: shared.cache.bytes(),
            bulk_bytes: shared.journal.bulk_budget().written(),
            paced_volumes: shared.journal.bulk_budget().is_paced().into(),
            open_logs: shared.registry.read().open.len(),
            dirty_logs: shared.dirty.len(),
            flushed_logs: shared.counters.flushed_logs.load(Ordering::Relaxed),
            flushed_bytes: shared.counters.flushed_bytes.load(Ordering::Relaxed),
            copied_logs: shared.counters.copied_logs.load(Ordering::Relaxed),
            copied_bytes: shared.counters.copied_bytes.load(Ordering::Relaxed),
            compacted_logs: shared.counters.compacted_logs.load(Ordering::Relaxed),
            compacted_bytes: shared.counters.compacted_bytes.load(Ordering::Relaxed),
            compaction_backlog_logs: backlog_logs,
            compaction_backlog_bytes: backlog_bytes,
            uncompactable_logs,
            rebuilt_files: shared.rebuilds.rebuilt_files(),
        }
    }
}
