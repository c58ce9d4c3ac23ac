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
pub(crate) struct OrphanedLogs {
    remaining: Mutex<Vec<TopicPartition>>,
}

impl OrphanedLogs {
    /// Retires all logs of this broker that have no replica in the committed image: moves them to
    /// directories with the suffix `-stray`.
    pub async fn retire(&self, core: &Arc<Core>) {
        // The list of logs is read before the image, so the image contains the replica of every listed
        // log that is in use.
        self.retire_some(core, core.storage.written_logs()).await;
    }

    /// Retries the logs that could not be retired, for example because the journal was full.
    pub async fn retry(&self, core: &Arc<Core>) {
        let remaining = std::mem::take(&mut *self.remaining.lock());
        self.retire_some(core, remaining).await;
    }

    async fn retire_some(&self, core: &Arc<Core>, logs: Vec<TopicPartition>) {
        let me = core.options.node_id;
        for tp in logs {
            let has_replica = {
                let committed = core.committed.borrow();
                let state = committed.image.partition(tp);
                state.is_some_and(|state| state.replicas.contains(&me))
            };
            if tp == TopicPartition::METADATA || has_replica {
                continue;
            }
            let storage = core.storage.clone();
            match chronik_env::blocking(move || storage.retire_orphaned_log(tp)).await {
                Ok(()) => {
                    tracing::info!(%tp, "orphaned log moved to a directory with the suffix -stray");
                }
                Err(error) => {
                    tracing::error!(%tp, %error, "orphaned log could not be moved aside");
                    if !matches!(error, LogError::NotFound(_) | LogError::Stopped(_)) {
                        self.remaining.lock().push(tp);
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::panic,
        reason = "a test ends where something is not as expected"
    )]

    use std::path::Path;
    use std::time::Duration;

    use chronik_env::{Disk as _, DiskCallKind, DiskFault};
    use chronik_types::Offset;

    use super::*;
    use crate::testing::{Cluster, append, eventually, replicated};

    const EIO: i32 = 5;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn orphaned_log_that_could_not_be_moved_is_retried_with_retention() {
        let mut cluster = Cluster::start(1, Duration::from_secs(300)).await;
        let topic_id = cluster.create_topic("gone", 1, &[1]);
        let tp = TopicPartition { topic_id, partition: 0 };
        append(cluster.broker(1), tp, "a record").unwrap();
        replicated(cluster.broker(1), tp, Offset(1)).await;
        cluster.broker(1).storage.flush_all().unwrap();
        cluster.power_cut(1).await;
        cluster.delete_topic("gone");
        cluster.disk(1).fault_nth(DiskCallKind::Rename, 1, DiskFault::Fail(EIO));
        cluster.retention_check = Duration::from_millis(50);
        cluster.start_node(1).await;
        eventually("log is moved aside", || {
            let entries = cluster.disk(1).read_dir(Path::new("/data")).unwrap();
            let is_stray = |name: &str| name.starts_with("gone-0.") && name.ends_with("-stray");
            entries.iter().any(|entry| is_stray(&entry.name))
        })
        .await;
        let storage = &cluster.broker(1).storage;
        eventually("journal has no records of the log", || !storage.written_logs().contains(&tp))
            .await;
        cluster.stop().await;
    }
}
