//! Errors of the storage engine, one enum per operation.

use std::io;
use std::path::{Path, PathBuf};

use chronik_protocol::batch::{BatchHeader, RebuildError};
use chronik_types::{LeaderEpoch, NewerFormat, Offset, TopicPartition};

/// An operation on a file or directory failed.
#[derive(Debug, thiserror::Error)]
#[error("{path:?}: {error}")]
pub struct FileError {
    /// The file or directory.
    pub path: PathBuf,
    /// The error of the operating system, or `Unsupported` with a [`NewerFormat`].
    pub error: io::Error,
}

/// The data on disk contradicts the journal. The log is neither truncated nor deleted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{path:?} is corrupt at position {position}: {why}")]
pub struct CorruptFile {
    /// The file.
    pub path: PathBuf,
    /// Position in the file, in bytes.
    pub position: u64,
    /// Description of the corruption.
    pub why: &'static str,
}

/// Reading or writing the files of a log failed.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// The operating system returned an error, or the file has a newer format.
    #[error(transparent)]
    File(#[from] FileError),
    /// The file does not contain what was written.
    #[error(transparent)]
    Corrupt(#[from] CorruptFile),
}

impl DiskError {
    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self + '_ {
        move |error| Self::File(FileError { path: path.to_owned(), error })
    }

    pub(crate) fn newer(path: &Path) -> impl FnOnce(NewerFormat) -> Self + '_ {
        move |newer| Self::io(path)(io::Error::new(io::ErrorKind::Unsupported, newer))
    }

    pub(crate) fn corrupt(path: &Path, position: u64, why: &'static str) -> Self {
        Self::Corrupt(CorruptFile { path: path.to_owned(), position, why })
    }

    /// The base offset of the segment, if the error shows that its file is damaged or missing.
    #[must_use]
    pub fn damaged_segment(&self) -> Option<Offset> {
        /// EIO, and EBADMSG and EUCLEAN, with which filesystems report wrong checksums.
        const UNREADABLE: [i32; 3] = [5, 74, 117];
        let path = match self {
            Self::Corrupt(corrupt) => &corrupt.path,
            Self::File(FileError { path, error }) => {
                let is_missing =
                    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof);
                let is_unreadable = error.raw_os_error().is_some_and(|os| UNREADABLE.contains(&os));
                (is_missing || is_unreadable).then_some(path)?
            }
        };
        let (base, suffix) = crate::segment::parse_file_name(path.file_name()?.to_str()?)?;
        (suffix == "log").then_some(base)
    }

    /// Whether a file lacks what was written, as opposed to a failure of a write.
    pub(crate) fn is_of_read(&self) -> bool {
        matches!(self, Self::Corrupt(_)) || self.is_not_found()
    }

    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::File(e) if e.error.kind() == io::ErrorKind::NotFound)
    }
}

/// The storage could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// `log.dirs` is empty.
    #[error("log.dirs is empty; set it to at least one directory")]
    NoLogDirs,
    /// Another process uses the data directory.
    #[error(
        "{path:?} is locked by another process: a data directory can be used by one broker only. \
         Stop the other broker or change log.dirs"
    )]
    Locked {
        /// The lock file.
        path: PathBuf,
    },
    /// A data directory cannot be read or written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The journal cannot be opened.
    #[error(transparent)]
    Journal(#[from] chronik_journal::JournalOpenError),
    /// The thread of the journal could not be started.
    #[error("cannot start the journal thread: {0}")]
    Thread(io::Error),
}

/// The storage has stopped, after a shutdown or a disk failure. Nothing becomes durable after that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the storage has stopped")]
pub struct StorageStopped;

/// Append capacity was not granted. Nothing has been written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdmitError {
    /// The request timed out before append capacity was available.
    #[error("timed out waiting for append capacity")]
    TimedOut,
    /// The free disk space is below `journal.free.bytes.floor`, or too few inodes are free.
    #[error("the free disk space is below journal.free.bytes.floor, or too few inodes are free")]
    DiskFull,
    /// The volume has failed or is stalled.
    #[error("the data directory is offline")]
    Offline,
    /// The batches exceed the largest journal record.
    #[error("batches of {bytes} bytes exceed a quarter of the journal; see journal.max.bytes")]
    TooLarge {
        /// The requested size.
        bytes: usize,
    },
    /// The storage has stopped.
    #[error(transparent)]
    Stopped(#[from] StorageStopped),
}

/// A log cannot be opened or deleted.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The log is already open.
    #[error("the log of {0} is already open")]
    AlreadyOpen(TopicPartition),
    /// The log is not open and the journal has no records of it.
    #[error("no log found for {0}")]
    NotFound(TopicPartition),
    /// A journal record does not continue the log: acknowledged records are missing.
    #[error(
        "the log of {partition} is corrupt: journal record with offset {found}, expected {end}"
    )]
    OffsetGap {
        /// The partition.
        partition: TopicPartition,
        /// The log end offset before the record.
        end: Offset,
        /// The base offset of the record.
        found: Offset,
    },
    /// A batch in the journal cannot be parsed.
    #[error("the log of {partition} is corrupt: invalid batch at offset {offset} in the journal")]
    CorruptBatch {
        /// The partition.
        partition: TopicPartition,
        /// The base offset of the batch.
        offset: Offset,
    },
    /// The log is, or can be, in this data directory, which is missing or stalled.
    #[error("the data directory {0:?} is offline")]
    Offline(PathBuf),
    /// The files of the log are unreadable or corrupt.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The journal has no space for the record. The operation can be repeated when space is free.
    #[error("cannot reserve journal space: {0}")]
    NoJournalSpace(chronik_journal::ReserveError),
    /// The storage has stopped.
    #[error(transparent)]
    Stopped(#[from] StorageStopped),
}

impl LogError {
    /// Whether acknowledged data is missing or corrupt, so that a retry cannot succeed.
    pub(crate) fn is_corruption(&self) -> bool {
        matches!(
            self,
            Self::OffsetGap { .. } | Self::CorruptBatch { .. } | Self::Disk(DiskError::Corrupt(_))
        )
    }
}

/// A batch was not appended. Nothing has been written.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The producer is new, and the log has its maximum number of active producers.
    #[error(
        "the partition has {count_max} active producers (producer.id.max.count.per.partition); reuse producers instead of creating one for each record"
    )]
    TooManyProducers {
        /// The limit.
        count_max: usize,
    },
    /// The sequence number is neither the next one nor that of a recent batch.
    #[error("out of order sequence number {found} of producer {producer_id}, expected {expected}")]
    OutOfOrderSequence {
        /// The producer.
        producer_id: i64,
        /// The expected sequence number.
        expected: i32,
        /// The first sequence number of the batch.
        found: i32,
    },
    /// The batch has the sequence numbers of a batch whose transaction has ended.
    #[error(
        "producer {producer_id} has used sequence number {found} in an earlier transaction; abort this one"
    )]
    SequenceOfEndedTransaction {
        /// The producer.
        producer_id: i64,
        /// The first sequence number of the batch.
        found: i32,
    },
    /// The log contains a newer epoch of the producer.
    #[error("producer epoch {found} is older than {current}")]
    InvalidProducerEpoch {
        /// The newest producer epoch.
        current: i16,
        /// The producer epoch of the batch.
        found: i16,
    },
    /// The batch does not match the state of the producer's transaction.
    #[error("the batch does not match the state of the producer's transaction")]
    InvalidTxnState,
    /// The coordinator has not confirmed the transaction, or a marker has ended it since.
    #[error("the coordinator has not confirmed the transaction")]
    UnverifiedTransaction,
    /// The marker comes from a transaction coordinator that has been replaced.
    #[error("coordinator epoch {found} is older than {current}")]
    TransactionCoordinatorFenced {
        /// The newest coordinator epoch.
        current: i32,
        /// The coordinator epoch of the marker.
        found: i32,
    },
    /// The log has a newer leader epoch.
    #[error("leader epoch {found} is older than {current}")]
    StaleEpoch {
        /// The latest leader epoch of the log.
        current: LeaderEpoch,
        /// The leader epoch of the append.
        found: LeaderEpoch,
    },
    /// The log has other records than a conditional append expects.
    #[error("the log has other records than the append expects")]
    ConditionFailed,
    /// Batches with assigned offsets do not start at the log end offset.
    #[error("batch with base offset {found} does not follow the log end offset {end}")]
    NotContiguous {
        /// The log end offset.
        end: Offset,
        /// The base offset of the batch.
        found: Offset,
    },
    /// The bytes are not a sequence of complete batches.
    #[error("not a sequence of complete batches")]
    Malformed,
    /// The log has reached the largest offset.
    #[error("the log has reached the largest offset")]
    OffsetsExhausted,
    /// The permit does not cover the batches.
    #[error("the permit covers {left} bytes, but {needed} are required")]
    PermitTooSmall {
        /// The remaining bytes of the permit.
        left: usize,
        /// The bytes of the batches.
        needed: usize,
    },
    /// The log is deleted or closed.
    #[error("the log is closed")]
    Closed,
    /// A damaged segment prevents flushes.
    #[error("the log accepts no records until its damaged segment is repaired")]
    Damaged,
    /// The producer state could not be loaded.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The storage has stopped.
    #[error(transparent)]
    Stopped(#[from] StorageStopped),
}

/// A read or a lookup failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The offset is below the log start offset or above the log end offset.
    #[error("offset {offset} is out of the range {start} to {end}")]
    OutOfRange {
        /// The requested offset.
        offset: Offset,
        /// The log start offset.
        start: Offset,
        /// The log end offset.
        end: Offset,
    },
    /// A batch cannot be searched for a record.
    #[error("cannot search the batch at offset {offset}: {error}")]
    UnreadableBatch {
        /// The base offset of the batch.
        offset: Offset,
        /// The cause.
        error: chronik_protocol::batch::BatchError,
    },
    /// A truncation or retention changed the log during the read. The read can be repeated.
    #[error("the log changed during the read")]
    Changed,
    /// The log is deleted or closed.
    #[error("the log is closed")]
    Closed,
    /// A file is unreadable or corrupt.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// A truncation, a reset or a change of the log start offset failed.
#[derive(Debug, thiserror::Error)]
pub enum TruncateError {
    /// The offset is out of range for the operation.
    #[error("offset {offset} is out of the range {start} to {end}")]
    OutOfRange {
        /// The requested offset.
        offset: Offset,
        /// The smallest valid offset.
        start: Offset,
        /// The largest valid offset.
        end: Offset,
    },
    /// The journal has no space for the record. The operation can be repeated when space is free.
    #[error("cannot reserve journal space: {0}")]
    NoJournalSpace(chronik_journal::ReserveError),
    /// The log is deleted or closed.
    #[error("the log is closed")]
    Closed,
    /// A segment is unreadable or corrupt.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The storage has stopped.
    #[error(transparent)]
    Stopped(#[from] StorageStopped),
}

/// The compaction of a log ended early. The segments that it has replaced are valid.
#[derive(Debug, thiserror::Error)]
pub enum CompactionError {
    /// The log was truncated, reset or deleted.
    #[error("the log was truncated, reset or deleted")]
    Cancelled,
    /// The disk has no space for the new segment.
    #[error("not enough free disk space for a compacted segment of {bytes} bytes")]
    DiskFull {
        /// The size of the segments that it replaces.
        bytes: u64,
    },
    /// A batch cannot be read. Without its keys, older records of deleted keys could become visible.
    #[error("cannot compact the batch at offset {offset}: {error}")]
    UnreadableBatch {
        /// The base offset of the batch.
        offset: Offset,
        /// The cause.
        error: RebuildError,
    },
    /// A file is unreadable or corrupt.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The compaction state could not be journaled.
    #[error(transparent)]
    Flush(#[from] FlushError),
    /// The storage has stopped.
    #[error(transparent)]
    Stopped(#[from] StorageStopped),
}

impl CompactionError {
    pub(crate) fn unreadable<E: Into<RebuildError>>(
        header: &BatchHeader,
    ) -> impl FnOnce(E) -> Self + use<E> {
        let offset = header.base_offset;
        move |error| Self::UnreadableBatch { offset, error: error.into() }
    }
}

impl From<ReadError> for CompactionError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Disk(error) => Self::Disk(error),
            ReadError::UnreadableBatch { offset, error } => {
                Self::UnreadableBatch { offset, error: error.into() }
            }
            ReadError::Changed | ReadError::Closed | ReadError::OutOfRange { .. } => {
                Self::Cancelled
            }
        }
    }
}

/// A flush failed. The next flush writes the same data again.
#[derive(Debug, thiserror::Error)]
pub enum FlushError {
    /// The files of a log could not be written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The journal has no space for the `FLUSHED` record.
    #[error("cannot reserve journal space: {0}")]
    NoJournalSpace(chronik_journal::ReserveError),
    /// The storage has stopped.
    #[error(transparent)]
    Stopped(#[from] StorageStopped),
}

/// A repair ended early. The log is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// The log was changed or deleted, or a reader needs its segments. The repair can be repeated.
    #[error("the log changed during the repair")]
    Changed,
    /// Records are not given up while the list of aborted transactions may only be unreadable for a time.
    #[error(
        "{0}; repeat the command, or remove that index of aborted transactions to continue without it"
    )]
    UnreadableIndex(DiskError),
    /// No other replica has the records in a form that fits this log.
    #[error("no other replica has an intact copy")]
    NoCopy,
    /// The disk has no space for the new segment.
    #[error("not enough free disk space for a repaired segment of {bytes} bytes")]
    DiskFull {
        /// The size of the damaged segment.
        bytes: u64,
    },
    /// A file cannot be read or written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The compaction state could not be journaled.
    #[error(transparent)]
    Flush(#[from] FlushError),
    /// The storage has stopped.
    #[error(transparent)]
    Stopped(#[from] StorageStopped),
}

impl From<ReadError> for RepairError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Disk(error) => Self::Disk(error),
            _ => Self::Changed,
        }
    }
}
