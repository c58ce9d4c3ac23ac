//! Queue of proposed changes of in-sync sets.

use std::collections::BTreeMap;

use chronik_replication::IsrProposal;
use chronik_types::TopicPartition;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The maximum number of partitions in one AlterPartition request. Each node applies it without a pause.
pub(super) const PARTITIONS_MAX: usize = 500;

/// Queue of the changes of in-sync sets that this broker proposes to the controller.
#[derive(Default)]
pub struct IsrChanges {
    queued: Mutex<BTreeMap<TopicPartition, IsrProposal>>,
    wake: Notify,
}

impl IsrChanges {
    /// Queues a proposal. A partition has at most one proposal without a response.
    pub fn propose(&self, partition: TopicPartition, proposal: IsrProposal) {
        self.queued.lock().insert(partition, proposal);
        self.wake.notify_one();
    }

    /// Waits for proposals, then removes and returns those for the next request.
    pub async fn next(&self) -> Vec<(TopicPartition, IsrProposal)> {
        loop {
            let taken = self.take();
            if !taken.is_empty() {
                return taken;
            }
            self.wake.notified().await;
        }
    }

    fn take(&self) -> Vec<(TopicPartition, IsrProposal)> {
        let mut queued = self.queued.lock();
        let first = || queued.pop_first();
        std::iter::from_fn(first).take(PARTITIONS_MAX).collect()
    }
}
