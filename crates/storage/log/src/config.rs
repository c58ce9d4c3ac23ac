//! Options of the storage engine and configuration of one log.

use std::path::PathBuf;
use std::time::Duration;

use crate::append::write_caching::WriteCaching;

/// Options of the storage engine of one broker.
#[derive(Clone, Debug)]
pub struct Options {
    /// The data directories (`log.dirs`); at least one. A new log goes to the directory with the
    /// fewest logs.
    pub log_dirs: Vec<PathBuf>,
    /// Options of the journal, with the IDs of this node.
    pub journal: chronik_journal::JournalOptions,
    /// Limit for the memory of unflushed batches. At the limit, appends of clients wait. Counted by
    /// allocation.
    pub unflushed_bytes_max: usize,
    /// If this is lower, it is the limit on a slow disk. The limit then grows with the throughput of the flushes.
    pub unflushed_bytes_min: usize,
    /// Limit for the memory of flushed batches, which are kept for readers near the end of a log.
    pub cached_bytes_max: usize,
    /// A log with fewer unflushed bytes than this in the oldest journal file is copied to the head
    /// of the journal instead of being flushed.
    pub flush_small_bytes: usize,
    /// The bytes of batches between two syncs of the indexes, and between two producer snapshots; with 0, each flush
    /// has them. After a crash, up to this much of a log is scanned.
    pub checkpoint_bytes: u64,
    /// Minimum size of a direct write: this much of a log is written to segments without the journal.
    /// If it is not `usize::MAX`, the owner must call `Volume::write_directly` when it is needed.
    pub direct_write_bytes: usize,
    /// The number of threads with which the owner calls `Volume::write_directly`.
    pub direct_writers: usize,
    /// The most threads that share a flush of several logs.
    pub flushers: usize,
    /// Each further flusher needs this throughput of the disk. One thread alone writes more than that.
    pub flusher_bytes_per_second: u64,
    /// With `write.caching=true`, appends wait for the disk while more bytes of their log are not durable. Otherwise fast
    /// producers would fill the memory for unflushed records, which delays all logs.
    pub unsynced_bytes_max: usize,
    /// With `write.caching=all`, the write of an append begins after this time at the latest.
    pub cached_time: Duration,
    /// Limit for open segment and index files.
    pub open_files_max: usize,
    /// Limit for the idempotent producers of one log. At the limit, a leader accepts new ones only in place of idle
    /// ones. Above it, the state of the producers that have been idle for longest is removed.
    pub producers_per_log_max: usize,
}

impl Options {
    /// The default options for these directories.
    #[must_use]
    pub fn new(log_dirs: Vec<PathBuf>, journal: chronik_journal::JournalOptions) -> Self {
        Self {
            log_dirs,
            journal,
            unflushed_bytes_max: 256 << 20,
            unflushed_bytes_min: usize::MAX,
            cached_bytes_max: 64 << 20,
            flush_small_bytes: 64 << 10,
            checkpoint_bytes: 2 << 20,
            direct_write_bytes: usize::MAX,
            direct_writers: 4,
            flushers: 1,
            flusher_bytes_per_second: 200 << 20,
            unsynced_bytes_max: 1 << 20,
            cached_time: Duration::from_secs(1),
            open_files_max: 1_024,
            producers_per_log_max: 100_000,
        }
    }
}

/// Configuration of one log: the effective configuration of its topic. The logs of a topic share
/// it.
#[derive(Clone, Debug, PartialEq)]
pub struct LogConfig {
    /// `segment.bytes`: maximum size of a segment.
    pub segment_bytes: u64,
    /// `segment.ms`: maximum time between the first and the last batch of a segment.
    pub segment_ms: i64,
    /// `segment.jitter.ms`: maximum reduction of `segment_ms`; the reduction is fixed for each
    /// segment.
    pub segment_jitter_ms: i64,
    /// `index.interval.bytes`: bytes of batches between two index entries.
    pub index_interval_bytes: u64,
    /// `segment.index.bytes`: maximum size of an index; a full index starts a new segment.
    pub segment_index_bytes: u64,
    /// `retention.ms`; -1 means no limit.
    pub retention_ms: i64,
    /// `retention.bytes` for this partition; -1 means no limit.
    pub retention_bytes: i64,
    /// `cleanup.policy` contains `delete`.
    pub cleanup_delete: bool,
    /// `cleanup.policy` contains `compact`.
    pub cleanup_compact: bool,
    /// `min.cleanable.dirty.ratio`: the ratio of uncompacted to all bytes above which a log is
    /// compacted.
    pub min_cleanable_ratio: f64,
    /// `min.compaction.lag.ms`: minimum age of the records that are compacted.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`: a log with older uncompacted records is compacted.
    pub max_compaction_lag_ms: i64,
    /// `delete.retention.ms`: time for which tombstones and transaction markers remain after their
    /// first compaction.
    pub delete_retention_ms: i64,
    /// A coordinator reads the whole log when it starts. Therefore it is compacted earlier, including its
    /// active segment.
    pub is_coordinator_log: bool,
    /// Whether retention and compaction stay below the position of a reader.
    pub has_reader: bool,
    /// `max.message.bytes`. Validation enforces it before the append.
    pub max_message_bytes: usize,
    /// `write.caching`.
    pub write_caching: WriteCaching,
    /// `flush.messages`: with `write.caching`, fewer records than this are acknowledged and not durable.
    pub flush_messages: i64,
    /// `flush.ms`: with `write.caching`, the write of an append begins after this time at the latest.
    pub flush_time: Duration,
    /// `producer.id.expiration.ms`: idle time after which the state of a producer is removed.
    pub producer_id_expiration_ms: i64,
    /// `file.delete.delay.ms`. Has no effect: files are unlinked as soon as the log does not need
    /// them, and an open reader keeps its file.
    pub file_delete_delay_ms: i64,
}

impl LogConfig {
    /// Whether `flush.ms` is below its default, which means "never".
    pub(crate) fn has_flush_time(&self) -> bool {
        self.flush_time < Duration::from_millis(i64::MAX.unsigned_abs())
    }
}

impl Default for LogConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            segment_bytes: 1 << 30,
            segment_ms: 604_800_000,
            segment_jitter_ms: 0,
            index_interval_bytes: 4_096,
            segment_index_bytes: 10 << 20,
            retention_ms: 604_800_000,
            retention_bytes: -1,
            cleanup_delete: true,
            cleanup_compact: false,
            min_cleanable_ratio: 0.5,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            delete_retention_ms: 86_400_000,
            is_coordinator_log: false,
            has_reader: false,
            max_message_bytes: 1_048_588,
            write_caching: WriteCaching::Off,
            flush_messages: i64::MAX,
            flush_time: Duration::MAX,
            producer_id_expiration_ms: 86_400_000,
            file_delete_delay_ms: 60_000,
        }
    }
}
