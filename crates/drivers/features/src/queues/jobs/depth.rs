//! The depth of a queue in the partitions of one leader.

use std::sync::Arc;

use chronik_config_keys::OffsetReset;
use chronik_coordinator::share_state::SharePartitionKey;
use chronik_coordinator_runtime::share_state;
use chronik_core::partition::Partition;
use chronik_types::{ErrorCode, TopicPartition};
use futures_util::future::try_join_all;

use crate::queues::{Queues, READ_CONFIRMATION_TIMEOUT, group_config, task};

/// The numbers of records that are not done.
#[derive(Clone, Copy, Debug, Default)]
pub struct Depth {
    /// It also counts the offsets without a record that no worker has passed yet.
    pub waiting: i64,
    pub in_flight: i64,
    pub delayed: i64,
}

/// The depth in each of these partitions. It loads nothing, and stores no start offset. A new group has the records that its
/// first worker would get.
///
/// # Errors
/// If this broker does not lead a partition, or the state is not available.
pub async fn of(
    queues: &Queues,
    group: &Arc<str>,
    partitions: &[TopicPartition],
) -> Result<Vec<Depth>, ErrorCode> {
    let mut opened = Vec::new();
    for tp in partitions {
        opened.push(queues.core.partitions.by_id(*tp).map_err(|error| error.code)?);
    }

    let led = Vec::from_iter(opened.iter().map(Arc::as_ref));
    let confirmed = queues.core.confirm_leaderships(&led, READ_CONFIRMATION_TIMEOUT).await;
    if !partitions.iter().all(|tp| confirmed.contains(tp)) {
        return Err(ErrorCode::NotLeaderOrFollower);
    }

    let depths = Vec::from_iter(led.iter().map(|partition| of_partition(queues, group, partition)));
    try_join_all(depths).await
}

async fn of_partition(
    queues: &Queues,
    group: &Arc<str>,
    partition: &Partition,
) -> Result<Depth, ErrorCode> {
    let tp = partition.tp;
    if partition.has_ended() || partition.check_readable().is_err() {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    if !partition.is_high_watermark_current() {
        return Err(ErrorCode::OffsetNotAvailable);
    }

    let describe = |tp| {
        share_state::describe(
            &queues.coordinators,
            SharePartitionKey { group: Arc::clone(group), tp },
        )
    };
    let stored = describe(tp).await?;
    let log_start = partition.log_start();
    let start = match stored.map(|stored| stored.start) {
        Some(Some(start)) => start,
        // A partition that was added after the group has begun is read from its first record.
        None if describe(TopicPartition { partition: 0, ..tp }).await?.is_some() => log_start,
        _ => {
            let reset = group_config(queues, group).offset_reset();
            task::initial_offset(queues, partition, reset.unwrap_or(OffsetReset::Earliest)).await?
        }
    };
    let first = start.max(log_start);

    // Only the memory of the leader has locks and delays. The check ends them if the group was reset since.
    let driver = queues.loaded(group, tp);
    driver.iter().for_each(|driver| driver.request_check());
    let loaded = driver.and_then(|driver| driver.summary_from(first));

    // The store counts the completed records from `start` on, and so also deleted ones. Without a loaded state, assume
    // that each deleted record is among them. That can make the depth too high, but never too low.
    let deleted = first.since(start);
    let completed = match loaded {
        Some(loaded) if deleted > 0 => loaded.start.since(first) + loaded.completed.cast_signed(),
        _ => (stored.map_or(0, |stored| stored.completed) - deleted).max(0),
    };
    let open = partition.log.high_watermark().since(first) - completed;

    let loaded = loaded.unwrap_or_default();
    let in_flight = loaded.in_flight.cast_signed();
    let delayed = loaded.delayed.cast_signed();
    let waiting = open - in_flight - delayed - loaded.archiving.cast_signed();
    Ok(Depth { waiting: waiting.max(0), in_flight, delayed })
}
