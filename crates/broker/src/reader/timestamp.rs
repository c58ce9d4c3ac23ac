//! Lookups of records by timestamp, within the budget for decompression.

use std::time::Duration;

use chronik_log::{ReadError, TimestampAndOffset, TimestampLookup};
use chronik_types::{ErrorCode, Offset, Timestamp, TopicPartition};

use crate::Broker;
use crate::node::options::Options;
use crate::partition::Partition;
use crate::request::error::read_error_code;
use crate::tier;

/// A lookup that decompresses more of a batch is repeated as large work of the decompression budget.
const LOOKUP_BYTES_MAX: usize = 16 << 20;

/// The first record below `end` with at least this timestamp.
pub(crate) async fn at_or_after(
    broker: &Broker,
    partition: &Partition,
    time: Timestamp,
    end: Offset,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    // The log is searched first, so that a record that local retention removes meanwhile is found in the tier.
    let local = find(broker, partition.tp, partition.log.offset_for_timestamp(time, end)).await?;
    Ok(in_tier(broker, partition, time, end).await?.or(local))
}

/// The first record below `end` with the highest timestamp.
pub(crate) async fn highest(
    broker: &Broker,
    partition: &Partition,
    end: Offset,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let local = find(broker, partition.tp, partition.log.offset_of_max_timestamp(end)).await?;
    let remote = Timestamp(partition.tier().map_or(-1, |pointer| pointer.max_timestamp));
    match remote >= local.map_or(Timestamp(0), |local| local.timestamp) {
        true => Ok(in_tier(broker, partition, remote, end).await?.or(local)),
        false => Ok(local),
    }
}

/// The first such record below the local start.
async fn in_tier(
    broker: &Broker,
    partition: &Partition,
    time: Timestamp,
    end: Offset,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let local_start = partition.log.start();
    let Some(pointer) = partition.tier() else { return Ok(None) };
    let image = broker.committed.borrow().image.clone();
    let timeout = broker
        .options
        .controller()
        .dynamic_number(&image, "remote.list.offsets.request.timeout.ms");
    let timeout = Duration::from_millis(timeout.unwrap_or(0).unsigned_abs());
    let found =
        tokio::time::timeout(timeout, tier::lookup::find(broker, &pointer, time, local_start))
            .await;
    Ok(found.map_err(|_| ErrorCode::RequestTimedOut)??.filter(|record| record.offset < end))
}

async fn find(
    broker: &Broker,
    tp: TopicPartition,
    lookup: TimestampLookup,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let ordinary = lookup.clone();
    let mut found = broker.reader.run(move || ordinary.run_within(LOOKUP_BYTES_MAX)).await;
    if matches!(&found, Err(ReadError::UnreadableBatch { error, .. }) if error.is_over_limit()) {
        // A stored batch can exceed the limit for new ones.
        let Options { decompression, decompressed_batch_max_bytes, .. } = &broker.options;
        found = decompression.run_large(*decompressed_batch_max_bytes, move || lookup.run()).await;
    }
    found.map_err(|error| read_error_code(broker, tp, &error))
}
