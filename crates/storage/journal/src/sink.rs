//! Durability notifications: the interface through which the journal reports durable groups and
//! errors.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use chronik_types::Offset;

use crate::{LogId, Lsn};

/// A group that has become durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DurableGroup {
    /// The position of the group's last record: every record at or below it is durable.
    pub lsn: Lsn,
    /// One entry per submitted record, in the order of their positions.
    pub records: Vec<DurableRecord>,
}

/// A submitted record that has become durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DurableRecord {
    /// The log of the record; [`LogId::JOURNAL`] for a vote.
    pub log: LogId,
    /// The position of the record.
    pub lsn: Lsn,
    /// The log end offset after the record, if it is an append.
    pub end: Option<Offset>,
    /// The ticket that [`Journal::submit`](crate::Journal::submit) returned.
    pub ticket: u64,
}

/// Receives notifications on the journal's thread. A call must not block: the journal writes
/// nothing before it returns.
pub trait DurableSink: Send {
    /// A group is durable. Groups arrive in the order of their positions.
    fn group_durable(&mut self, group: DurableGroup);
    /// Journal or disk space was freed: refused reservations can be retried.
    fn space_freed(&mut self);
    /// The journal has stopped permanently. It reports no further groups as durable. The broker
    /// must stop.
    fn failed(&mut self, error: &JournalError);
}

/// Error that stopped the journal.
#[derive(Clone, Debug, thiserror::Error)]
pub enum JournalError {
    /// A write failed for a reason other than a full disk.
    #[error("failed to write the journal file {path:?} at position {position}: {error}")]
    Write {
        /// The file.
        path: PathBuf,
        /// Position in the file, in bytes.
        position: u64,
        /// The error of the operating system.
        error: Arc<io::Error>,
    },
    /// A sync failed. The page cache and the disk may differ from now on.
    #[error("failed to sync the journal file {path:?}: {error}")]
    Sync {
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        error: Arc<io::Error>,
    },
}
