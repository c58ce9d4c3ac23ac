//! Orphaned logs: logs of replicas that were removed from this broker while it was down.
//!
//! **Invariants**
//! - Orphaned logs are determined once after a start, when the committed image has caught up. Later, the
//!   image can be ahead of the task that creates and deletes replicas.
//! - A log that could not be retired is retried while the image has no replica for it.

use std::sync::Arc;

use chronik_log::LogError;
use chronik_types::TopicPartition;
use parking_lot::Mutex;

use crate::Core;

/// The orphaned logs that could not be retired yet.
#[derive(Default)]
pub struct OrphanedLogs {
    remaining: Mutex<Vec<TopicPartition>>,
}

impl OrphanedLogs {
    /// Retires all logs of this broker that have no replica in the committed image: moves them to
    /// directories with the suffix `-stray`.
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
        logs: Vec<TopicPartition>,
    ) -> Result<(), LogError> {
        let me = core.options.node_id;
        let mut result = Ok(());
        for tp in logs {
            let has_replica = {
                let committed = core.committed.borrow();
                let state = committed.image.partition(tp);
                state.is_some_and(|state| state.replicas.contains(&me))
            };
            if tp == TopicPartition::METADATA || has_replica {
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
