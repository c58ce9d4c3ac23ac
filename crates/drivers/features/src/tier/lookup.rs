//! Lookups by timestamp in a tier: the lists first, then the blocks of one object.

use chronik_core::reader::remote::wait_for;
use chronik_log::{FetchedBatches, ReadLimit, TimestampAndOffset};
use chronik_metadata::record::TierObject;
use chronik_protocol::batch::{BatchError, batches, find_timestamp};
use chronik_tier::{Block, Objects};
use chronik_types::{ErrorCode, Offset, Timestamp};

use crate::tier::partition::{StoredRecords, read_error};

/// The limit of a decompressed batch.
const DECOMPRESSED_BYTES_MAX: usize = i32::MAX as usize;

/// The first record of the tier with at least this timestamp. Objects from `end` on are not read.
pub(super) async fn find(
    stored: &StoredRecords,
    time: Timestamp,
    end: Offset,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let pointer = &stored.pointer;
    let remote = &stored.cache.objects;
    let start = pointer.log_start;
    let may_match =
        |first: i64, max_timestamp: i64| first.max(start) < end.0 && max_timestamp >= time.0;

    let mut objects = Objects::new(pointer, start);
    while let Some(object) = remote
        .next(pointer, &mut objects, |entry| may_match(entry.first, entry.max_timestamp))
        .await
        .map_err(read_error)?
    {
        let trailer = remote.trailer(pointer.tp(), object).await.map_err(read_error)?;
        for block in &trailer.blocks {
            if may_match(block.first, block.max_timestamp)
                && let Some(record) = find_in_block(stored, &object, block, time).await?
            {
                return Ok(Some(record));
            }
        }
    }
    Ok(None)
}

async fn find_in_block(
    stored: &StoredRecords,
    object: &TierObject,
    block: &Block,
    time: Timestamp,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let StoredRecords { pointer, cache, decompression } = stored;
    let log_start = Offset(pointer.log_start);
    let block_bytes = cache.objects.store.limits.sizes.block_bytes;
    let limit = ReadLimit { max_bytes: block_bytes, end: Offset(block.end), at_least_one: true };

    let mut from = Offset(block.first.max(object.first)).max(log_start);
    while from.0 < block.end.min(object.end) {
        let read = wait_for(|| cache.read(pointer, from, limit)).await.map_err(read_error)?;
        // Otherwise a search in many partitions would wait for the ranges of the first ones to
        // expire.
        cache.release(pointer.tp(), from);
        from = if read.chunks.is_empty() { Offset(block.end) } else { read.next_offset };

        let search = move |bytes_max| find_in_batches(&read, time, log_start, bytes_max);
        let is_over_limit =
            |result: &Result<_, BatchError>| result.as_ref().is_err_and(BatchError::is_over_limit);
        let result =
            decompression.run(block_bytes, DECOMPRESSED_BYTES_MAX, search, is_over_limit).await;
        if let Some(record) = result.map_err(|_| ErrorCode::CorruptMessage)? {
            return Ok(Some(record));
        }
    }
    Ok(None)
}

/// Blocks: decompresses batches, each up to `bytes_max`.
fn find_in_batches(
    read: &FetchedBatches,
    time: Timestamp,
    log_start: Offset,
    bytes_max: usize,
) -> Result<Option<TimestampAndOffset>, BatchError> {
    for (header, batch) in read.chunks.iter().flat_map(|chunk| batches(chunk)).flatten() {
        if let Some((offset, timestamp)) = find_timestamp(batch, time, log_start, bytes_max)? {
            return Ok(Some(TimestampAndOffset { offset, timestamp, epoch: header.leader_epoch }));
        }
    }
    Ok(None)
}
