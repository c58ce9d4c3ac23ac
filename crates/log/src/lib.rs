//! Partition logs: recent batches in memory, older ones in segment files in Kafka's format, all
//! durable through the journal.
//!
//! ```text
//! admit                 journal (group commit)
//! batch ─► AppendPermit ─► append ──┬──────────► durable ─► LogListener
//!                                   └─► tail ──► flush ──► segments ──► retention
//! reader ◄──────── from memory ─────────┘                     │
//! reader ◄──────── SegmentRead::run ──────────────────────────┘
//! ```
//!
//! **Invariants**
//! - Records that were reported as durable survive a power failure at any moment, with their
//!   offsets. So do the start and end offsets of the log, its leader epochs and its producer state.
//! - Offsets are contiguous and are assigned once. After the assignment, an append can only succeed
//!   or stop the volume; only a truncation removes it.
//! - The bytes that were validated are the bytes in the journal, in memory, in segments and at the
//!   consumer. They are copied only where a small batch would keep a large buffer allocated.
//! - A partition that was never written costs a few hundred bytes: no file, thread, timer or loop.
//!
//! **Not here:** group commit (`journal`), validation of batches (`protocol`), leadership,
//! replication and deferred responses (`broker`). `docs/formats/log.md` describes the files.

mod aborted;
mod admission;
mod append;
mod backpressure;
mod blocked_journal;
mod cache;
mod checkpoint;
mod cleanup_failures;
mod cleanup_time;
mod compaction;
mod completions;
mod config;
mod current_volume;
mod damage;
mod deletion;
mod derived;
mod dir_move;
mod direct_write;
mod dirs;
mod dirty_logs;
mod error;
mod file_locks;
mod flush;
mod flush_batch;
mod flush_files;
mod flush_speed;
mod flush_stall;
mod heavy_topics;
mod high_watermarks;
mod hold;
mod leader_epochs;
mod log;
mod log_size;
mod lookup;
mod lost_flushes;
mod mutations;
mod offsets;
mod open_files;
mod producer_loader;
mod producer_snapshot;
mod producer_state;
mod producers;
mod read;
mod recovery;
mod repeated_batch;
mod replay;
mod retention;
mod segment;
mod space;
mod spread_flush;
mod stats;
mod storage;
mod tail;
mod transactions;
mod truncate;
mod unopened_logs;
mod verification;
mod volume;
mod volume_health;
mod votes;
mod write_caching;

pub use admission::AppendPermit;
pub use append::{AppendInfo, AppendOrigin, MarkerChecks};
pub use chronik_journal::{DiskResource, FullDisk};
pub use cleanup_failures::CleanupFailure;
pub use compaction::{Compaction, CompactionOptions, CompactionStep, PurgeHold};
pub use completions::JournalCompletions;
pub use config::{LogConfig, Options};
pub use damage::{
    Damage, IntactBatches, Repair, RepairScope, RepairStep, SegmentCheck, SourceVersion,
    UnprovenTransaction,
};
pub use dir_move::{DirMove, DirMoveError, DirMoveStep};
pub use error::{
    AdmitError, AppendError, CompactionError, CorruptFile, DiskError, FileError, FlushError,
    LogError, OpenError, ReadError, RepairError, StorageStopped, TruncateError,
};
pub use flush::FlushReport;
pub use high_watermarks::UnstoredHighWatermark;
pub use hold::Hold;
pub use log::{Log, LogListener, LogOffsets, LogPosition};
pub use log_size::{FutureLog, LogSize};
pub use lookup::{TimestampAndOffset, TimestampLookup};
pub use lost_flushes::rebuild_flush_records;
pub use producers::ProducerSummary;
pub use read::{FetchedBatches, LogRead, ReadLimit, SegmentRead, Visibility};
pub use repeated_batch::LastBatch;
pub use retention::{RetentionError, RetentionReport};
pub use spread_flush::UnflushedLog;
pub use stats::StorageStats;
pub use storage::{MissingVolume, ReplicaPermits, SeparationError, Storage, VOLUME_JOURNAL};
pub use transactions::AbortedTransaction;
pub use verification::{TransactionStart, VerificationGuard};
pub use volume::{RecoveryReport, Volume};
pub use volume_health::VolumeHealth;
pub use write_caching::WriteCaching;

#[cfg(test)]
extern crate self as chronik_log;
#[cfg(test)]
mod tests;
