//! Lookups by timestamp in a tier: the lists first, then the blocks of one object.

use chronik_core::reader::remote::wait_for;
use chronik_log::{ReadLimit, TimestampAndOffset};
use chronik_protocol::batch::{BatchError, batches, find_timestamp};
use chronik_tier::Objects;
use chronik_types::{ErrorCode, Offset, Timestamp};

use crate::tier::partition::{StoredRecords, read_error};

/// The first record of the tier with at least this timestamp. Objects from `end` on are not read.
pub(super) async fn find(
    StoredRecords { pointer, cache, decompression }: &StoredRecords,
    time: Timestamp,
    end: Offset,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let tp = pointer.tp();
    let remote = &cache.objects;
    let start = pointer.log_start;
    let block_bytes = remote.store.limits.sizes.block_bytes;
    let mut objects = Objects::new(pointer, start);
    let wanted =
        |first: i64, max_timestamp: i64| first.max(start) < end.0 && max_timestamp >= time.0;
    while let Some(object) = remote
        .next(pointer, &mut objects, |one| wanted(one.first, one.max_timestamp))
        .await
        .map_err(read_error)?
    {
        let trailer = remote.trailer(tp, object).await.map_err(read_error)?;
        for block in &trailer.blocks {
            let mut from = Offset(block.first.max(start).max(object.first));
            while from.0 < block.end.min(object.end) && wanted(block.first, block.max_timestamp) {
                let limit = ReadLimit {
                    max_bytes: block_bytes,
                    end: Offset(block.end),
                    at_least_one: true,
                };
                let read =
                    wait_for(|| cache.read(pointer, from, limit)).await.map_err(read_error)?;
                // Otherwise a search in many partitions would wait for the ranges of the first ones to expire.
                cache.release(tp, from);
                from = if read.chunks.is_empty() { Offset(block.end) } else { read.next_offset };
                let search = move |bytes_max| {
                    for (header, batch) in
                        read.chunks.iter().flat_map(|chunk| batches(chunk)).flatten()
                    {
                        if let Some((offset, timestamp)) =
                            find_timestamp(batch, time, Offset(start), bytes_max)?
                        {
                            return Ok(Some(TimestampAndOffset {
                                offset,
                                timestamp,
                                epoch: header.leader_epoch,
                            }));
                        }
                    }
                    Ok::<_, BatchError>(None)
                };
                let is_over_limit = |result: &Result<_, BatchError>| {
                    result.as_ref().is_err_and(BatchError::is_over_limit)
                };
                let found =
                    decompression.run(block_bytes, i32::MAX as usize, search, is_over_limit).await;
                if let Some(found) = found.map_err(|_| ErrorCode::CorruptMessage)? {
                    return Ok(Some(found));
                }
            }
        }
    }
    Ok(None)
}
