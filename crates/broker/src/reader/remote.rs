//! Reads below the local start: from the tier, if the partition has one.

use std::sync::Arc;

use chronik_log::{FetchedBatches, ReadLimit};
use chronik_metadata::record::TierPointer;
use chronik_types::{ErrorCode, Offset};

use crate::Broker;
use crate::partition::Partition;
use crate::reader::isolation::IsolationLevel;
use crate::tier::cache::{Download, TierRead};
use crate::tier::error_code;

/// The result of [`read`].
pub(crate) enum OldRecords {
    Ready(FetchedBatches),
    /// They are being downloaded.
    Pending(Arc<Download>),
    /// They are below this log start offset.
    Deleted(Offset),
}

/// The tier that has an offset below the local start, or the log start offset if it is deleted.
///
/// # Errors
/// If this replica cannot tell: a follower can learn the local start of its leader before the pointer.
pub(crate) fn locate(
    partition: &Partition,
    from: Offset,
) -> Result<Result<Arc<TierPointer>, Offset>, ErrorCode> {
    let start = partition.log_start();
    match partition.tier() {
        None if partition.is_tiered() && !partition.is_leader() => {
            Err(ErrorCode::NotLeaderOrFollower)
        }
        _ if from < start => Ok(Err(start)),
        Some(pointer) if from.0 < pointer.end => Ok(Ok(pointer)),
        _ => Err(ErrorCode::NotLeaderOrFollower),
    }
}

/// Reads for a client, without waiting for the store. Without enough memory, the result is shorter than `limit`.
pub(crate) fn read(
    broker: &Broker,
    partition: &Partition,
    isolation: IsolationLevel,
    from: Offset,
    mut limit: ReadLimit,
) -> Result<OldRecords, ErrorCode> {
    let pointer = match locate(partition, from)? {
        Ok(pointer) => pointer,
        Err(start) => return Ok(OldRecords::Deleted(start)),
    };
    let reserved = broker.reader.memory.reserve_or_shorten(&mut limit.max_bytes);
    Ok(match broker.tier.cache.read(&pointer, from, limit).map_err(error_code)? {
        TierRead::Ready(mut read) => {
            reserved.into_iter().for_each(|reserved| super::memory::charge(&mut read, reserved));
            read.aborted.retain(|_| isolation == IsolationLevel::ReadCommitted);
            OldRecords::Ready(read)
        }
        TierRead::Pending(download) => OldRecords::Pending(download),
    })
}
