//! Orphaned logs: logs of replicas that were removed from this broker while it was down.
//!
//! **Invariants**
//! - Orphaned logs are determined once after a start, when the committed image has caught up. Later, the
//!   image can be ahead of the task that creates and deletes replicas.
//! - A log is deleted only after a committed deletion of its topic ID, and never because the image merely lacks it.
//! - A log that could not be retired is retried while the image has no replica for it.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_log::LogError;
use chronik_metadata::record::Change;
use chronik_raft::EntryContent;
use chronik_types::{Offset, TopicId, TopicPartition};
use parking_lot::Mutex;

use crate::Core;

/// The orphaned logs that could not be retired yet.
#[derive(Default)]
pub struct OrphanedLogs {
    remaining: Mutex<Vec<TopicPartition>>,
}

impl OrphanedLogs {
    /// Retires all logs of this broker that have no replica in the committed image: deletes those of deleted
    /// topics, and moves the others to directories with the suffix `-stray`.
    pub async fn retire(&self, core: &Arc<Core>) {
        // The list of logs is read before the image, so the image contains the replica of every listed
        // log that is in use.
        _ = self.retire_some(core, core.storage.written_logs()).await;
    }

    /// Retries the logs that could not be retired, for example because the journal was full.
    pub async fn retry(&self, core: &Arc<Core>) -> Result<(), LogError> {
        let remaining = std::mem::take(&mut *self.remaining.lock());
        self.retire_some(core, remaining).await
    }

    async fn retire_some(
        &self,
        core: &Arc<Core>,
        mut logs: Vec<TopicPartition>,
    ) -> Result<(), LogError> {
        let me = core.options.node_id;
        let is_orphaned = |tp: &TopicPartition| {
            let committed = core.committed.borrow();
            let state = committed.image.partition(*tp);
            *tp != TopicPartition::METADATA
                && !state.is_some_and(|state| state.replicas.contains(&me))
        };
        logs.retain(is_orphaned);
        if logs.is_empty() {
            return Ok(());
        }

        let deleted_topics = deleted_topics(core).await;
        let mut result = Ok(());
        // A replica can have returned while the metadata log was read.
        for tp in logs.into_iter().filter(is_orphaned) {
            if deleted_topics.contains(&tp.topic_id) && delete(core, tp).await {
                continue;
            }

            // The image can be wrong after a recovery of the quorum, so the log is moved aside and not deleted.
            let storage = core.storage.clone();
            match chronik_env::blocking(move || storage.retire_orphaned_log(tp)).await {
                Ok(()) => {
                    tracing::info!(%tp, "orphaned log moved to a directory with the suffix -stray");
                }
                Err(error) => {
                    tracing::error!(%tp, %error, "orphaned log could not be moved aside");
                    if !matches!(error, LogError::NotFound(_) | LogError::Stopped(_)) {
                        self.remaining.lock().push(tp);
                        result = Err(error);
                    }
                }
            }
        }
        result
    }
}

/// Returns whether the log is deleted now.
async fn delete(core: &Core, tp: TopicPartition) -> bool {
    core.partitions.close(tp);
    let storage = core.storage.clone();
    let deleted = chronik_env::blocking(move || storage.delete_orphaned_log(tp)).await;
    deleted
        .inspect(|()| tracing::info!(%tp, "deleted the log of a topic that was deleted meanwhile"))
        .is_ok()
}

/// The topics whose deletion is among the committed entries of the metadata log. A snapshot does not tell deletions, so
/// a node that has missed more than the log keeps finds fewer.
async fn deleted_topics(core: &Core) -> BTreeSet<TopicId> {
    /// An entry can have a megabyte.
    const ENTRIES_AT_ONCE: i64 = 64;

    let mut deleted = BTreeSet::new();
    let mut end = core.committed.borrow().end();
    while end > core.metadata.log_range().start {
        let Ok(entries) = core.metadata.committed_entries(end, ENTRIES_AT_ONCE).await else {
            break;
        };
        for entry in entries {
            let EntryContent::Changes(batch) = entry.content else { continue };
            for record in &batch.records {
                if let Some(Change::RemoveTopic(removal)) = &record.change {
                    deleted.insert(removal.topic_id.into());
                }
            }
        }
        end = Offset(end.0 - ENTRIES_AT_ONCE);
    }
    deleted
}
