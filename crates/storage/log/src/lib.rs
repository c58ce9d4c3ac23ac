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

mod append;
mod cleanup;
mod compaction;
mod config;
mod damage;
mod derived;
mod dir_move;
mod error;
mod flush;
mod log;
mod mutations;
mod producers;
mod read;
mod recovery;
mod segment;
mod storage;
mod volume;

pub use append::admission::AppendPermit;
pub use append::write_caching::WriteCaching;
pub use append::{AppendInfo, AppendOrigin, MarkerChecks};
pub use chronik_journal::{DiskResource, FullDisk};
pub use cleanup::failures::CleanupFailure;
pub use cleanup::hold::Hold;
pub use cleanup::retention::{RetentionError, RetentionReport};
pub use compaction::{Compaction, CompactionOptions, CompactionStep, PurgeHold};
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
pub use flush::spread::UnflushedLog;
pub use log::size::{FutureLog, LogSize};
pub use log::{Log, LogListener, LogOffsets, LogPosition};
pub use producers::ProducerSummary;
pub use producers::repeated_batch::LastBatch;
pub use producers::transactions::AbortedTransaction;
pub use producers::verification::{TransactionStart, VerificationGuard};
pub use read::lookup::{TimestampAndOffset, TimestampLookup};
pub use read::{FetchedBatches, LogRead, ReadLimit, SegmentRead, Visibility};
pub use recovery::lost_flushes::rebuild_flush_records;
pub use storage::{MissingVolume, ReplicaPermits, SeparationError, Storage, VOLUME_JOURNAL};
pub use volume::completions::JournalCompletions;
pub use volume::health::VolumeHealth;
pub use volume::high_watermarks::UnstoredHighWatermark;
pub use volume::stats::StorageStats;
pub use volume::{RecoveryReport, Volume};

#[cfg(test)]
extern crate self as chronik_log;
#[cfg(test)]
mod tests;
