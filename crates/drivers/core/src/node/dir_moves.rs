//! Carries out the requested moves between data directories: one replica at a time, at a limited rate.
//!
//! **Not here:** the files of a move (`dir_move` in `chronik-log`).

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_log::{DirMoveError, DirMoveStep};
use chronik_types::{ErrorCode, PartitionId, TopicPartition};

use crate::Core;
use crate::event::Severity;

/// Bytes between two syncs of the copy. Flushes wait while the last step runs.
const STEP_BYTES: u64 = 4 << 20;
/// Longest wait before the quota is checked again, because it can be changed.
const QUOTA_CHECK_INTERVAL: Duration = Duration::from_secs(1);

const JOURNAL_WAIT: Duration = Duration::from_millis(1);
const BUSY_WAIT: Duration = Duration::from_millis(100);

/// The reason why a replica stays in its data directory.
#[derive(Debug, thiserror::Error)]
enum MoveError {
    #[error("its log cannot be opened ({0:?})")]
    Open(ErrorCode),
    #[error(transparent)]
    Step(#[from] DirMoveError),
    #[error(transparent)]
    VolumeList(io::Error),
}

/// Runs until the node stops. Requests from before the start continue.
pub async fn move_logs(core: Arc<Core>) {
    loop {
        for (topic, partition) in core.storage.requested_dir_moves() {
            let result = move_log(&core, &topic, partition).await;
            if let Err(error) = &result {
                tracing::error!(
                    topic,
                    partition,
                    error = error.to_string(),
                    "replica not moved to another data directory"
                );
                let text = format!("The move of replica {topic}-{partition} failed: {error}.");
                core.add_node_event(Severity::Warn, text);
            }

            if result.is_err() || replica(&core, &topic, partition).is_none() {
                let storage = core.storage.clone();
                let cancel = move || storage.cancel_dir_move(&topic, partition);
                if let Err(error) = chronik_env::blocking(cancel).await {
                    tracing::warn!(%error, "failed to remove the copy of a replica");
                }
            }
        }
        tokio::select! {
            biased;
            () = core.storage.dir_move_requested() => {}
            () = requested_replica_removed(&core) => {}
        }
    }
}

/// Completes when a request names a replica that this broker no longer has.
/// The request for a replica without files waits for its first record, and must not apply to a later topic of that name.
async fn requested_replica_removed(core: &Core) {
    let mut committed = core.committed.clone();
    committed.mark_unchanged();
    while committed.changed().await.is_ok() {
        let requests = core.storage.requested_dir_moves();
        if requests.iter().any(|(topic, partition)| replica(core, topic, *partition).is_none()) {
            return;
        }
    }
    std::future::pending().await
}

/// The partition, if this broker has a replica of it.
fn replica(core: &Core, topic: &str, partition: PartitionId) -> Option<TopicPartition> {
    let committed = core.committed.borrow();
    let topic = committed.image.topic_named(topic)?;
    let is_replica = topic.partitions.get(partition)?.replicas.contains(&core.options.node_id);
    is_replica.then_some(TopicPartition { topic_id: topic.id, partition })
}

async fn move_log(core: &Arc<Core>, topic: &str, partition: PartitionId) -> Result<(), MoveError> {
    let with_log = replica(core, topic, partition).filter(|tp| core.storage.has_log(*tp));
    let Some(tp) = with_log else { return Ok(()) };
    let opening = Arc::clone(core);
    let opened = chronik_env::blocking(move || opening.partitions.replica_by_id(tp)).await;
    let opened = opened.map_err(|error| MoveError::Open(error.code))?;

    let mut moving = core.storage.begin_dir_move(Arc::clone(&opened.log));
    let quota = &core.replication_quotas.dir_moves;
    loop {
        let step;
        (step, moving) = chronik_env::blocking(move || (moving.step(STEP_BYTES), moving)).await;
        match step? {
            DirMoveStep::Copied(bytes) => quota.record(bytes, core.now()),
            DirMoveStep::JournalPending => {
                // Appends wait for this step, so the quota must not delay it.
                tokio::time::sleep(JOURNAL_WAIT).await;
                continue;
            }
            DirMoveStep::SourceFailed(dir) => {
                let own = Arc::clone(core);
                if let Err(error) = chronik_env::blocking(move || record_logs_of(&own, &dir)).await
                {
                    core.storage
                        .primary()
                        .fail(format!("failed to record the replicas of a failed volume: {error}"));
                    return Err(MoveError::VolumeList(error));
                }
                moving.give_up_source();
            }
            DirMoveStep::Busy => tokio::time::sleep(BUSY_WAIT).await,
            DirMoveStep::Moved(dir) => {
                tracing::info!(topic, partition, ?dir, "replica moved to another data directory");
                return Ok(());
            }
            DirMoveStep::Ended => return Ok(()),
        }

        while quota.is_limited()
            && let excess = quota.excess(core.now())
            && !excess.is_zero()
        {
            tokio::time::sleep(excess.min(QUOTA_CHECK_INTERVAL)).await;
        }
    }
}

/// Records the logs that a failed volume still owns, so that no start uses its copy of the one that has moved.
fn record_logs_of(core: &Core, dir: &Path) -> io::Result<()> {
    let storage = &core.storage;
    let volume = storage.volumes().into_iter().find(|volume| volume.dirs() == [dir]);
    let volume_and_id = volume.zip(storage.directory_id(dir));
    let (volume, id) = volume_and_id.ok_or_else(|| io::Error::other("it is the primary one"))?;
    core.change_volume_list(id, |known| known.offline = Some(storage.partitions_on(&volume)))
}
