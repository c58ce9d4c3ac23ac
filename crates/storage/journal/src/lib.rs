//! Journal: the write-ahead log of one volume, with group commit by one writer and recovery.
//!
//! ```text
//! try_reserve ─► submit ─► queue ─► group ─► one write ─► one fdatasync ─► DurableSink
//!  (admission)   (crc)              one frame, 4 KiB aligned               one call per group
//! ```
//!
//! # Invariants
//!
//! - A group is reported only after all earlier ones; recovery replays it whole or not at all, and
//!   none after a torn one. On a slow disk, a few groups are in flight at once.
//! - An [`Lsn`] is assigned once and orders all records of all logs. Recovery never replays a
//!   record that a [`FlushRecord`] covers.
//! - Files are recycled strictly oldest first, and only after a durable header names a newer file
//!   as the oldest live one.
//! - A journal whose newest file is missing or shortened is damaged, and not taken for one after a crash.
//!   So is one that lacks [`JournalOptions::durable_group`].
//! - After a failed sync the journal begins and reports no further group.
//!
//! # Not here
//!
//! The meaning of batches and offsets, segments, flushing (`log`); waiting for durability
//! (`broker`). `docs/formats/journal.md` describes the bytes on disk.

mod assemble;
mod bulk;
mod check;
mod compression;
mod crc;
mod damage;
mod direct_io;
mod directory;
mod durations;
mod end_mark;
mod entry;
mod erasure;
mod fair_queue;
mod field_reader;
mod file_header;
mod file_preparer;
mod files;
mod frame;
mod free_space;
mod gaps;
mod gather;
mod group;
mod group_write;
mod inspect;
mod journal;
mod log_table;
mod mutations;
mod open;
mod options;
mod pacing;
mod reader;
mod rebuilt;
mod record;
mod recovery;
mod replay;
mod reservation;
mod shared;
#[cfg(chronik_sim)]
mod simulated;
mod sink;
mod skip;
mod stats;
#[cfg(not(chronik_sim))]
mod threads;
mod writer;
mod writer_error;

pub use bulk::{BulkBudget, BulkHold, BulkLimit, BulkWriter};
pub use check::JournalFileCheck;
pub use compression::JournalCompression;
pub use crc::batch_crc;
pub use damage::{ABSTAIN, AcceptedDamage, Damage};
pub use directory::{FoundJournal, check_format, find, has_only_earlier_files};
pub use durations::Durations;
pub use erasure::Erasure;
pub use free_space::{DiskResource, FullDisk};
pub use gather::gather;
pub use group_write::GroupWrite;
pub use inspect::{InspectItem, inspect, last_group};
pub use journal::Journal;
pub use open::{JournalOpenError, OpenedJournal, RecoveredJournal, open};
pub use options::{JournalOptions, submission_bytes_max};
pub use rebuilt::RebuiltFlush;
pub use record::{FlushRecord, JournalRecord, LogId, Lsn};
pub use replay::RecoveredLog;
pub use reservation::{Reservation, ReserveError, WriteClass};
pub use sink::{DurableGroup, DurableRecord, DurableSink, JournalError};
pub use skip::{FlushRebuilder, LogLoss, SkipPlan, clear_lossy, mark_lossy, skip_damage};
pub use stats::JournalStats;
pub use writer::{JournalWriter, StepOutcome};

#[cfg(test)]
extern crate self as chronik_journal;
#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
