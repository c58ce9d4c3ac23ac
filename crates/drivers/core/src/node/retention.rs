//! Retention task: removes old records from all written logs, whether or not clients use them.
//!
//! Retention and compaction work on open logs, so the task opens the logs of earlier runs. Partitions that were never
//! written have no log, and cost nothing here.

use std::sync::Arc;
use std::time::Duration;

use chronik_log::Volume;
use chronik_types::{Backoff, Offset};
use tokio::time::MissedTickBehavior;

use crate::Core;
use crate::node::cleanup_pause;
use crate::partition::orphaned_logs::OrphanedLogs;

/// The longest wait for the first round. Until then, the disk belongs to clients and replicas that return after a start.
const FIRST_ROUND_DELAY: Duration = Duration::from_secs(30);
/// The logs that one blocking call opens. A stop of the node waits for it.
const OPENED_AT_ONCE: usize = 64;

/// Applies retention, and retries the removal of orphaned logs.
pub async fn run(core: Arc<Core>, orphaned: Arc<OrphanedLogs>) {
    cleanup_pause::ended(&core).await;

    let interval = core.options.retention_check;
    let mut every = tokio::time::interval(interval);
    every.reset_after(interval.min(FIRST_ROUND_DELAY));
    every.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut retry = core.retry("move an orphaned log aside", Backoff::new(interval, interval));
    loop {
        every.tick().await;
        for volume in core.storage.volumes() {
            volume.unless_offline(apply(&core, volume.clone())).await;
        }
        retry.record(orphaned.retry(&core).await);
    }
}

/// Opens the logs of earlier runs.
pub(super) async fn open_all_logs(core: &Arc<Core>, volume: &Volume) {
    for logs in volume.unopened_logs().chunks(OPENED_AT_ONCE) {
        let core = Arc::clone(core);
        let logs = logs.to_vec();
        // The storage reports a log that cannot be opened, as damage or as a failure of retention.
        let open = move || logs.into_iter().for_each(|tp| _ = core.partitions.replica_by_id(tp));
        chronik_env::blocking(open).await;
    }
}

async fn apply(core: &Arc<Core>, volume: Volume) {
    open_all_logs(core, &volume).await;
    let core = Arc::clone(core);
    let round = move || {
        hold_for_readers(&core, &volume);
        volume.retention_round()
    };
    let report = chronik_env::blocking(round).await;
    tracing::debug!(?report, "retention applied");
}

/// Keeps retention below the positions of readers, unless the volume is nearly full. A reader that has stopped must not
/// fill the disk, which would stop the producers of all topics.
fn hold_for_readers(core: &Core, volume: &Volume) {
    let mut is_nearly_full = None;
    for partition in core.partitions.all_open() {
        if let Some(position) = partition.reader_position()
            && volume.has_log(partition.tp)
        {
            let is_lifted = *is_nearly_full.get_or_insert_with(|| volume.is_nearly_full());
            partition.log.set_reader_position(if is_lifted { Offset(i64::MAX) } else { position });
        }
    }
}
