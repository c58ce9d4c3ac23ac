//! Lookups of records by timestamp, within the budget for decompression.

use std::time::Duration;

use chronik_log::{ReadError, TimestampAndOffset, TimestampLookup};
use chronik_types::{ErrorCode, Offset, Timestamp, TopicPartition};

use crate::Core;
use crate::error::read_error_code;
use crate::node::options::Options;
use crate::partition::Partition;

/// A lookup that decompresses more of a batch is repeated as large work of the decompression budget.
const LOOKUP_BYTES_MAX: usize = 16 << 20;

/// The first record below `end` with at least this timestamp.
pub async fn at_or_after(
    core: &Core,
    partition: &Partition,
    time: Timestamp,
    end: Offset,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    // The log is searched first, so that a record that local retention removes meanwhile is found among the older ones.
    let local = find(core, partition.tp, partition.log.offset_for_timestamp(time, end)).await?;
    Ok(in_older(core, partition, time, end).await?.or(local))
}

/// The first record below `end` with the highest timestamp.
pub async fn highest(
    core: &Core,
    partition: &Partition,
    end: Offset,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let local = find(core, partition.tp, partition.log.offset_of_max_timestamp(end)).await?;
    let remote = partition.older().map_or(Timestamp::NONE, |older| older.max_timestamp());
    if remote < local.map_or(Timestamp(0), |local| local.timestamp) {
        return Ok(local);
    }
    if let Some(record) = in_older(core, partition, remote, end).await? {
        return Ok(Some(record));
    }

    // That record can be deleted, although its object remains. A bisection finds the highest remaining timestamp.
    let mut best = local;
    let mut candidates = local.map_or(0, |local| local.timestamp.0.max(0))..remote.0;
    while !candidates.is_empty() {
        let middle = candidates.start.midpoint(candidates.end);
        match in_older(core, partition, Timestamp(middle), end).await? {
            Some(record) => {
                candidates.start = record.timestamp.0.max(middle).saturating_add(1);
                best = Some(record);
            }
            None => candidates.end = middle,
        }
    }
    Ok(best)
}

/// The first record below the local start and below `end` with at least this timestamp.
async fn in_older(
    core: &Core,
    partition: &Partition,
    time: Timestamp,
    end: Offset,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let local_start = partition.log.start();
    let Some(older) = partition.older().filter(|older| older.offsets().is_some()) else {
        return Ok(None);
    };

    let image = core.image();
    let timeout =
        core.options.controller().dynamic_number(&image, "remote.list.offsets.request.timeout.ms");
    let timeout = Duration::from_millis(timeout.unwrap_or(0).unsigned_abs());

    let search = tokio::time::timeout(timeout, older.find(time, local_start)).await;
    let record = search.map_err(|_| ErrorCode::RequestTimedOut)??;
    Ok(record.filter(|record| record.offset < end))
}

async fn find(
    core: &Core,
    tp: TopicPartition,
    lookup: TimestampLookup,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let ordinary = lookup.clone();
    let mut result = core.reader.run(move || ordinary.run_within(LOOKUP_BYTES_MAX)).await;
    if matches!(&result, Err(ReadError::UnreadableBatch { error, .. }) if error.is_over_limit()) {
        // A stored batch can exceed the limit for new ones.
        let Options { decompression, decompressed_batch_max_bytes, .. } = &core.options;
        result = decompression.run_large(*decompressed_batch_max_bytes, move || lookup.run()).await;
    }
    result.map_err(|error| read_error_code(core, tp, &error))
}
