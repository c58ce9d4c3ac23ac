//! Journal records: the changes of partition logs that the journal stores.

use std::fmt;

use bytes::Bytes;
use chronik_types::{LeaderEpoch, Offset, Purged};

/// Id of one incarnation of a replica on this broker. It is never reused, and every journal file
/// that uses it maps it to its [`TopicPartition`](chronik_types::TopicPartition) again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogId(pub u64);

impl LogId {
    /// The journal itself: the log of votes.
    pub const JOURNAL: Self = Self(0);
}

impl fmt::Display for LogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Log sequence number: the position of a record in the journal. It orders the records of all logs
/// and is never assigned twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lsn {
    /// Sequence number of the journal file, from 1.
    pub file: u64,
    /// Position of the record's entry in the file, in bytes.
    pub position: u32,
}

impl Lsn {
    /// Below every record.
    pub const ZERO: Self = Self { file: 0, position: 0 };
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.position)
    }
}

/// One change of a log. Until a flush record covers it, the journal contains its only durable copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JournalRecord {
    /// Appends a batch.
    Append {
        /// Offset of the first record.
        base_offset: Offset,
        /// Offset of the last record, at or above `base_offset`.
        last_offset: Offset,
        /// Epoch of the leader that appended the batch.
        epoch: LeaderEpoch,
        /// The batch in the format of segments and consumers. After recovery it is empty if skipped damage has
        /// destroyed these offsets.
        batch: Bytes,
        /// CRC-32C of the whole `batch`, if the caller knows it; see
        /// [`batch_crc`](crate::batch_crc). `None` after recovery.
        crc: Option<u32>,
    },
    /// Removes all records from `end` on.
    TruncateTo {
        /// The new log end offset.
        end: Offset,
    },
    /// Removes all records; the log continues at `start`.
    ResetTo {
        /// The new start and end offset.
        start: Offset,
        /// The leader epoch at `start`.
        epoch: LeaderEpoch,
        /// The tombstones and transaction markers that the records from `start` on lack.
        purged: Purged,
    },
    /// Allows the removal of all records below `start`.
    StartOffset {
        /// The new log start offset.
        start: Offset,
    },
    /// Starts a leader epoch.
    EpochStart {
        /// The new epoch.
        epoch: LeaderEpoch,
        /// The first offset of the epoch.
        start: Offset,
    },
    /// Raises the high watermark.
    HighWatermark {
        /// All records below this offset are committed.
        offset: Offset,
    },
    /// Reports a durable flush.
    Flushed(FlushRecord),
    /// Deletes the log. It has no records after this one.
    Drop,
}

/// State of the flushed part of a log. The journal repeats the last flush record of every log
/// before it recycles the file that contains it, so that recovery always finds the end offset of
/// each log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FlushRecord {
    /// All records of this log at or below this position are obsolete. Below the position of the
    /// flush record itself.
    pub lsn: Lsn,
    /// The log start offset.
    pub start: Offset,
    /// The flushed end offset, exclusive.
    pub end: Offset,
    /// Leader epochs with their start offsets, ascending.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    /// Base offset and durable bytes of the active segment.
    pub active_segment: Option<(Offset, u64)>,
    /// The high watermark at the time of the flush.
    pub high_watermark: Offset,
    /// The tombstones and transaction markers that compaction has removed.
    pub purged: Purged,
    /// Everything below this offset has been compacted.
    pub compacted_end: Offset,
}
