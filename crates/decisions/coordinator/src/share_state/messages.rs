//! Operations on the state of a share partition, and their outcomes.

use std::sync::Arc;

use chronik_metadata::MetadataImage;
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{BrokerId, LeaderEpoch, Offset, PartitionId, TopicPartition};

use super::{StateChange, StateEpoch, StoredState};
use crate::partition_of;

/// Identifies a share partition.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SharePartitionKey {
    /// The ID of the share group.
    pub group: Arc<str>,
    /// The partition that the group reads.
    pub tp: TopicPartition,
}

impl SharePartitionKey {
    /// The partition of `__share_group_state` that contains the state, if that topic has so many `partitions`.
    #[must_use]
    pub fn state_partition(&self, partitions: i32) -> PartitionId {
        let TopicPartition { topic_id, partition } = self.tp;
        partition_of(&format!("{}:{topic_id}:{partition}", self.group), partitions)
    }
}

/// An operation on one share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateRequest {
    /// The share partition.
    pub key: SharePartitionKey,
    /// The operation.
    pub operation: Operation,
}

/// The operations on a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Returns [`Outcome::Opened`]. Fails with GROUP_ID_NOT_FOUND without state, and with FENCED_LEADER_EPOCH.
    Open(Open),
    /// Fails with FENCED_STATE_EPOCH after a reset or deletion, and with FENCED_LEADER_EPOCH.
    Write(Write),
    /// Returns [`Outcome::Described`].
    Describe,
    /// Fails with FENCED_STATE_EPOCH if the state is not the expected one, and with FENCED_LEADER_EPOCH if the sender no
    /// longer coordinates the group.
    Replace(Replace),
}

/// A partition leader reads the state, and fences older leaders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Open {
    /// The leader epoch of the partition.
    pub leader_epoch: LeaderEpoch,
    /// The leader epochs of its log and their start offsets, in ascending order. The records of epochs after that of the
    /// last write are new, even if their offsets have state.
    pub epoch_starts: Vec<(LeaderEpoch, Offset)>,
}

/// A partition leader stores progress. An empty change only checks the epochs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    /// The current leader epoch of the partition; not older than any record of the change.
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the state that the leader has opened.
    pub epoch: StateEpoch,
    /// The progress.
    pub change: StateChange,
}

/// The group coordinator initializes, resets or deletes the state. It is a compare-and-swap, so a late copy has no
/// effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replace {
    /// The leader epoch of the group's partition of `__consumer_offsets` at the sender.
    pub coordinator_epoch: LeaderEpoch,
    /// The epoch of the current state; `None` if there must be none.
    pub expected: Option<StateEpoch>,
    /// The new state; `None` for a deletion.
    pub new: Option<InitialState>,
}

/// The coordinator of a group, and its [`Replace::coordinator_epoch`].
#[must_use]
pub fn coordinator_epoch(image: &MetadataImage, group: &str) -> Option<(BrokerId, LeaderEpoch)> {
    let partitions = &image.topic_named(CONSUMER_OFFSETS)?.partitions;
    let partition = partitions.get(partition_of(group, i32::try_from(partitions.len()).ok()?))?;
    Some((partition.leader, partition.leader_epoch))
}

/// The state of a share partition after an initialization or a reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitialState {
    /// The group epoch.
    pub group_epoch: i32,
    /// The start offset; `None` if the leader chooses it.
    pub start: Option<Offset>,
}

/// The result of a successful operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The change is durable.
    Done,
    /// The state for a leader.
    Opened(StoredState),
    /// `None` if the share partition has no state.
    Described(Option<StateSummary>),
}

/// The state of a share partition without its ranges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateSummary {
    /// The initialization that the state belongs to.
    pub epoch: StateEpoch,
    /// The leader epoch of the last write; [`LeaderEpoch::NONE`] if no leader has opened the state.
    pub leader_epoch: LeaderEpoch,
    /// The records below this offset are complete. `None` until a start offset is chosen.
    pub start: Option<Offset>,
    /// The number of complete records from the start offset on.
    pub completed: i64,
}

/// The progress of a share group in one partition. Its lag is the end offset − `start` − `completed`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharePosition {
    /// The share partition.
    pub key: SharePartitionKey,
    /// The start offset.
    pub start: Offset,
    /// The number of complete records from the start offset on.
    pub completed: i64,
}
