//! Additions to the in-sync sets of idle partitions: the topics to check, and the proposals that can
//! still be committed.
//!
//! **Invariant:** a proposal is here from before it is sent until the committed image has a later
//! partition epoch. A partition that is opened meanwhile counts the proposed replicas for its high
//! watermark; otherwise one of them could become leader without an acknowledged record.
//!
//! **Not here:** making the proposals (`idle_partitions`).

use std::collections::{BTreeMap, BTreeSet};

use chronik_metadata::{BrokerList, MetadataImage};
use chronik_types::{BrokerId, TopicId, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The topics that wait for a check, and the proposals whose outcome is not in the image yet.
#[derive(Default)]
pub struct IdleAdditions {
    unchecked: Mutex<BTreeSet<TopicId>>,
    wake: Notify,
    /// The added replicas, by partition and partition epoch.
    proposed: Mutex<BTreeMap<(TopicPartition, i32), BrokerList>>,
}

impl IdleAdditions {
    /// Requests a check whether the idle partitions of these topics can get more in-sync replicas.
    pub fn check(&self, topics: impl IntoIterator<Item = TopicId>) {
        self.unchecked.lock().extend(topics);
        self.wake.notify_one();
    }

    /// Waits for a request, then removes and returns the topics to check.
    pub async fn next(&self) -> BTreeSet<TopicId> {
        self.wake.notified().await;
        std::mem::take(&mut self.unchecked.lock())
    }

    pub fn add(&self, tp: TopicPartition, partition_epoch: i32, replica: BrokerId) {
        let mut proposed = self.proposed.lock();
        let known = proposed.entry((tp, partition_epoch)).or_default();
        *known = known.iter().copied().filter(|id| *id != replica).chain([replica]).collect();
    }

    /// The replicas that were proposed in this partition epoch.
    pub fn proposed(&self, tp: TopicPartition, partition_epoch: i32) -> BrokerList {
        self.proposed.lock().get(&(tp, partition_epoch)).cloned().unwrap_or_default()
    }

    /// Removes the proposals whose outcome is in `image`. No partition may be opening with an older image.
    pub fn settle(&self, image: &MetadataImage) {
        self.proposed.lock().retain(|(tp, epoch), _| {
            image.partition(*tp).is_some_and(|state| state.partition_epoch <= *epoch)
        });
    }
}
