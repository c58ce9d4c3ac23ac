//! Reads below the local start: from the older records of the partition, if it has any.

use std::any::Any;
use std::ops::Range;
use std::sync::{Arc, Weak};

use chronik_log::{FetchedBatches, Log, ReadError, ReadLimit, TimestampAndOffset, Visibility};
use chronik_types::{ErrorCode, LeaderEpoch, Offset, Timestamp};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use crate::error::read_error_code;
use crate::partition::Partition;
use crate::partition::latch::Latch;
use crate::reader::isolation::IsolationLevel;
use crate::{Core, mutations};

/// The records of one partition that a feature keeps outside the log, as one metadata image describes them.
pub trait OlderRecords: Any + Send + Sync {
    /// The offsets that clients read here; `None` if these records only back up the log.
    fn offsets(&self) -> Option<Range<Offset>>;

    /// The leader epoch of the last record, if there is one.
    fn last_epoch(&self) -> Option<LeaderEpoch>;

    fn max_timestamp(&self) -> Timestamp;

    /// Whether the log has the last of these records, or starts after it.
    fn is_continued_by(&self, log: &Log) -> bool;

    /// Reads without waiting, or starts the download. After an error, the next read starts another one.
    fn read(&self, from: Offset, limit: ReadLimit) -> Result<OlderRead, OlderError>;

    /// The first record with at least this timestamp. The search can stop at `end`.
    fn find(
        &self,
        time: Timestamp,
        end: Offset,
    ) -> BoxFuture<'_, Result<Option<TimestampAndOffset>, ErrorCode>>;
}

/// The result of [`OlderRecords::read`].
pub enum OlderRead {
    Ready(FetchedBatches),
    Pending(Arc<Download>),
}

/// The reason why older records cannot be read.
pub struct OlderError {
    /// Whether they are damaged or missing. Otherwise their store has failed.
    pub is_damaged: bool,
}

impl From<OlderError> for ErrorCode {
    /// Clients retry the error.
    fn from(_: OlderError) -> Self {
        match mutations::store_error_as_out_of_range() {
            true => Self::OffsetOutOfRange,
            false => Self::KafkaStorageError,
        }
    }
}

/// A running search or download.
pub struct Download(Mutex<Option<Vec<Weak<Latch>>>>);

impl Download {
    pub fn new() -> Arc<Self> {
        Arc::new(Self(Mutex::new(Some(Vec::new()))))
    }

    /// Counts `latch` down when the read should be repeated.
    pub fn notify(&self, latch: &Arc<Latch>) {
        match &mut *self.0.lock() {
            Some(waiting) => {
                waiting.retain(|other| other.strong_count() > 0);
                waiting.push(Arc::downgrade(latch));
            }
            None => latch.count_down(),
        }
    }

    pub fn end(&self) {
        let waiting = self.0.lock().take().unwrap_or_default();
        waiting.iter().filter_map(Weak::upgrade).for_each(|latch| latch.count_down());
    }
}

impl std::fmt::Debug for Download {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Download")
    }
}

/// Repeats a read until its download has ended.
pub async fn wait_for<E>(read: impl Fn() -> Result<OlderRead, E>) -> Result<FetchedBatches, E> {
    loop {
        let latch = Arc::new(Latch::new(1));
        match read()? {
            OlderRead::Ready(read) => return Ok(read),
            OlderRead::Pending(download) => download.notify(&latch),
        }
        latch.opened().await;
    }
}

/// The result of [`read`].
pub enum OldRecords {
    Ready(FetchedBatches),
    /// They are being downloaded.
    Pending(Arc<Download>),
    /// They are below this log start offset.
    Deleted(Offset),
}

/// The older records that have an offset below the local start, or the log start offset if it is deleted.
///
/// # Errors
/// If this replica cannot tell: a follower can learn the local start of its leader before the image with these records.
pub fn locate(
    partition: &Partition,
    from: Offset,
) -> Result<Result<Arc<dyn OlderRecords>, Offset>, ErrorCode> {
    let start = partition.log_start();
    match partition.older().and_then(|older| Some((older.offsets()?, older))) {
        None if partition.has_older_records() && !partition.is_leader() => {
            Err(ErrorCode::NotLeaderOrFollower)
        }
        _ if from < start => Ok(Err(start)),
        Some((offsets, older)) if from < offsets.end => Ok(Ok(older)),
        _ => Err(ErrorCode::NotLeaderOrFollower),
    }
}

/// Reads for a task of this node, from the log or from the older records. It waits for their store.
pub async fn read_and_wait(
    core: &Core,
    partition: &Partition,
    visibility: Visibility,
    from: Offset,
    limit: ReadLimit,
) -> Result<FetchedBatches, ErrorCode> {
    match core.reader.read(&partition.log, visibility, from, limit).await {
        Ok((fetched, _)) => Ok(fetched),
        Err(ReadError::OutOfRange { start, .. }) if from < start => {
            let older = locate(partition, from)?.map_err(|_| ErrorCode::OffsetOutOfRange)?;
            Ok(wait_for(|| older.read(from, limit)).await?)
        }
        Err(error) => Err(read_error_code(core, partition.tp, &error)),
    }
}

/// Reads for a client, without waiting for the store. Without enough memory, the result is shorter than `limit`.
pub fn read(
    core: &Core,
    partition: &Partition,
    isolation: IsolationLevel,
    from: Offset,
    mut limit: ReadLimit,
) -> Result<OldRecords, ErrorCode> {
    let older = match locate(partition, from)? {
        Ok(older) => older,
        Err(start) => return Ok(OldRecords::Deleted(start)),
    };

    let reserved = core.reader.memory.reserve_or_shorten(&mut limit);
    Ok(match older.read(from, limit)? {
        OlderRead::Ready(mut read) => {
            if let Some(reserved) = reserved {
                super::memory::charge(&mut read, reserved);
            }
            if isolation != IsolationLevel::ReadCommitted {
                read.aborted.clear();
            }
            OldRecords::Ready(read)
        }
        OlderRead::Pending(download) => OldRecords::Pending(download),
    })
}
