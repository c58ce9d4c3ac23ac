//! Topics that are visible to clients of this node: committed topics and, on the active controller, topics
//! that it acknowledged before their commit (`metadata.acks=leader`).
//!
//! **Invariants:** the topics, their partition counts and their configuration come from the acknowledged
//! image if there is one. Leaders, in-sync replicas, epochs and brokers come from the committed image
//! only, so a topic that can still be lost has no leader.

use std::borrow::Cow;

use chronik_metadata::{MetadataImage, Partition, Topic};
use chronik_types::{BrokerId, PartitionId, TopicPartition};

use crate::Broker;

/// The topics that clients see: the committed ones, and those that were acknowledged before a commit.
pub(crate) struct TopicView {
    /// The source of leaders, in-sync replicas, epochs and brokers.
    pub committed: MetadataImage,
    acknowledged: Option<MetadataImage>,
}

impl TopicView {
    pub fn of(broker: &Broker) -> Self {
        // Read the acknowledged image first: a topic that leaves it is already in the committed image.
        let acknowledged = broker.controller.acknowledged();
        Self { acknowledged, committed: broker.image() }
    }

    /// The image with all visible topics.
    pub fn topics(&self) -> &MetadataImage {
        self.acknowledged.as_ref().unwrap_or(&self.committed)
    }

    /// The state of a partition of [`Self::topics`].
    pub fn state<'v>(
        &'v self,
        topic: &Topic,
        partition: PartitionId,
        partition_state: &Partition,
    ) -> Cow<'v, Partition> {
        let tp = TopicPartition { topic_id: topic.id, partition };
        match self.committed.partition(tp) {
            Some(state) => Cow::Borrowed(state),
            None => {
                let mut state = partition_state.clone();
                state.leader = BrokerId::NONE;
                Cow::Owned(state)
            }
        }
    }
}
