//! Task of a share partition: loads its state, writes its changes, and ends locks and delays.

use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::OffsetReset;
use chronik_coordinator::share_state::{StateChange, StateEpoch};
use chronik_coordinator_runtime::share_state;
use chronik_core::partition::Partition;
use chronik_core::partition::latch::Latch;
use chronik_core::partition::offset_waiters::AckCondition;
use chronik_core::reader::timestamp;
use chronik_share::SharePartition;
use chronik_types::{Backoff, ErrorCode, Offset, Timestamp};

use crate::queues::driver::ShareDriver;
use crate::queues::{Queues, ShareSettings, dead_letters, group_config};

/// The time without a fetch after which a share partition is idle.
const IDLE_AFTER: Duration = Duration::from_secs(60);
/// The wait after a load or a write that has failed.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_millis(50));

/// Runs until the driver ends.
pub(super) async fn run(queues: Arc<Queues>, driver: Arc<ShareDriver>) {
    let mut stopped = queues.core.stopped.clone();
    let error = tokio::select! {
        biased;
        _ = stopped.wait_for(|stopped| *stopped) => Some(ErrorCode::NotLeaderOrFollower),
        () = term_ended(&driver.partition) => None,
        error = store(&queues, &driver) => match error {
            ErrorCode::FencedStateEpoch => None,
            ErrorCode::FencedLeaderEpoch => Some(ErrorCode::NotLeaderOrFollower),
            error => Some(error),
        },
        () = timer(&queues, &driver) => None,
        () = dead_letters::run(&queues, &driver) => None,
    };

    let group = &driver.key.group;
    let tp = driver.key.tp;
    tracing::debug!(?group, %tp, ?error, "share partition unloaded");
    queues.remove(&driver);
    driver.end(&queues, error);
}

async fn term_ended(partition: &Partition) {
    let latch = Arc::new(Latch::new(1));
    // The offset is never reached, so only the end of the term opens the latch. Produce requests do not wait for
    // the last stable offset, so this waiter is not in their queue.
    if partition.notify(AckCondition::Stable(Offset(i64::MAX)), &latch) {
        latch.opened().await;
    }
}

/// Ends when the share partition is idle.
async fn timer(queues: &Queues, driver: &ShareDriver) {
    while let Some(wait) =
        driver.on_timer(queues, &ShareSettings::of(queues, &driver.key.group).config, IDLE_AFTER)
    {
        let _ = tokio::time::timeout(wait, driver.timer_changed.notified()).await;
    }
}

/// Loads the state and writes its changes, until an error that a retry cannot correct.
async fn store(queues: &Arc<Queues>, driver: &ShareDriver) -> ErrorCode {
    let mut retry = queues.core.retry("use the state of a share group", BACKOFF);
    let epoch = loop {
        match Box::pin(load(queues, driver)).await {
            Ok(epoch) => break epoch,
            Err(error @ (ErrorCode::CoordinatorNotAvailable | ErrorCode::OffsetNotAvailable)) => {
                retry.failed(error).await
            }
            Err(error) => return error,
        }
    };

    loop {
        let Some((change, write)) = driver.begin_write() else {
            retry.succeeded();
            driver.write_due.notified().await;
            continue;
        };
        let group = &driver.key.group;
        let partition = &driver.partition;
        match share_state::write(&queues.coordinators, group, partition, epoch, change).await {
            Ok(()) => {
                driver.end_write(queues, write, Ok(()));
                retry.succeeded();
            }
            Err(error @ ErrorCode::CoordinatorNotAvailable) => {
                driver.end_write(queues, write, Err(error));
                retry.failed(error).await;
            }
            Err(error) => return error,
        }
    }
}

async fn load(queues: &Arc<Queues>, driver: &ShareDriver) -> Result<StateEpoch, ErrorCode> {
    let group = &driver.key.group;
    let partition = &driver.partition;
    let stored = share_state::open(&queues.coordinators, group, partition).await?;

    let start = match stored.start {
        Some(start) => start,
        None => {
            let reset = group_config(queues, group).offset_reset().unwrap_or(driver.default_reset);
            let start = initial_offset(queues, partition, reset).await?;
            // Otherwise the next leader would choose a later offset, and skip records.
            let change = StateChange { start: Some(start), ranges: Vec::new() };
            share_state::write(&queues.coordinators, group, partition, stored.epoch, change)
                .await?;
            start
        }
    };

    let config = ShareSettings::of(queues, group).config;
    let now = queues.coordinators.clock.now();
    let wall_time = queues.core.env.clock.wall();
    let share = SharePartition::load(start, &stored.ranges, now, wall_time, &config);
    driver.activate(queues, share, config);
    Ok(stored.epoch)
}

/// The offset at which a group begins to read a partition.
pub(super) async fn initial_offset(
    queues: &Queues,
    partition: &Partition,
    reset: OffsetReset,
) -> Result<Offset, ErrorCode> {
    let is_current = partition.is_high_watermark_current();
    let end = partition.log.high_watermark();
    let chosen = match reset {
        OffsetReset::Earliest => Some(partition.log_start()),
        OffsetReset::Latest => None,
        OffsetReset::ByDuration(age) => {
            let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
            let since = Timestamp(queues.core.env.clock.wall().0.saturating_sub(age).max(0));
            timestamp::at_or_after(&queues.core, partition, since, end)
                .await?
                .map(|record| record.offset)
        }
    };

    match chosen {
        Some(offset) => Ok(offset),
        None if is_current => Ok(end),
        // The high watermark of a new leader can be too low, so that the group would receive older records.
        None => Err(ErrorCode::OffsetNotAvailable),
    }
}
