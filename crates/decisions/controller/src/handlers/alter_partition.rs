//! AlterPartition: validates and records the in-sync sets that partition leaders propose.
//!
//! A leader without a connection to most replicas is replaced by them, if only they are enough for `acks=all`.

use std::collections::BTreeMap;

use chronik_metadata::record::{Change, PartitionChange};
use chronik_metadata::{BrokerList, MetadataImage, Partition};
use chronik_types::{
    BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, PartitionId, TopicId, TopicPartition,
};

use crate::broker_lifecycle::check_epoch;
use crate::disk_faults::disks_allow_in_isr;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mutations;
use crate::options::Options;
use crate::partition_change::{PartitionChangeBuilder, TopicRules, ids};

/// Request of a partition leader to change in-sync sets.
#[derive(Clone, Debug)]
pub struct AlterPartition {
    /// The broker that leads the partitions.
    pub broker_id: BrokerId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
    /// Each is handled independently.
    pub partitions: Vec<AlterPartitionData>,
    /// The brokers that do not replicate from this one.
    pub unconnected: Vec<BrokerId>,
}

/// The proposed in-sync set of one partition.
#[derive(Clone, Debug)]
pub struct AlterPartitionData {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionId,
    /// The leader epoch of the proposing leader.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch known to the leader.
    pub partition_epoch: i32,
    /// The new in-sync set, each member with the broker epoch known to the leader; -1 disables the check.
    pub new_isr: Vec<(BrokerId, BrokerEpoch)>,
    /// Whether the leader has not yet recovered from an unclean election.
    pub recovering: bool,
}

/// The result for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionResult {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionId,
    /// The new state of the partition.
    pub result: Result<PartitionState, ApiError>,
}

/// The state of a partition, as returned to its leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionState {
    /// -1 for none.
    pub leader: BrokerId,
    /// The leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The in-sync set.
    pub isr: BrokerList,
    /// Whether the leader has not yet recovered from an unclean election.
    pub recovering: bool,
    /// The partition epoch.
    pub partition_epoch: i32,
}

/// Handles AlterPartition.
pub(super) fn handle(
    options: &Options,
    update: &mut MetadataUpdate,
    request: AlterPartition,
) -> Result<Vec<AlterPartitionResult>, ApiError> {
    check_epoch(update.image(), request.broker_id, request.broker_epoch)?;
    let mut rules = BTreeMap::new();
    let results = request.partitions.iter().map(|data| AlterPartitionResult {
        topic_id: data.topic_id,
        partition: data.partition,
        result: alter_one(options, &mut rules, update, &request, data).map_err(ApiError::bare),
    });
    Ok(results.collect())
}

fn alter_one(
    options: &Options,
    rules: &mut BTreeMap<TopicId, TopicRules>,
    update: &mut MetadataUpdate,
    request: &AlterPartition,
    data: &AlterPartitionData,
) -> Result<PartitionState, ErrorCode> {
    let leader = request.broker_id;
    // A clone would make each change copy a part of the image.
    let image = update.image();
    let topic = image.topic(data.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
    let partition =
        topic.partitions.get(data.partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    check(options, image, partition, leader, data)?;
    let is_acceptable = |replica| image.is_active(replica);
    let rules = *rules.entry(topic.id).or_insert_with(|| TopicRules::of(options, image, topic));
    let isr: Vec<_> = data.new_isr.iter().map(|(id, _)| *id).collect();
    let isr = successors(image, partition, rules, &request.unconnected, &isr).unwrap_or(isr);
    let unchanged_isr = PartitionChange {
        topic_id: topic.id.into(),
        partition: data.partition,
        isr: Some(ids(&isr)),
        ..PartitionChange::default()
    };
    // A proposal of the current in-sync set increases the partition epoch as well. The leader uses it to
    // invalidate earlier proposals whose outcome is unknown.
    let change = PartitionChangeBuilder::new(partition, rules, &is_acceptable)
        .isr(isr)
        .recovering(data.recovering)
        .build(topic, data.partition)
        .unwrap_or(unchanged_isr);
    let other_leader = change.leader.is_some_and(|elected| elected != leader.0);
    update.push(Change::PartitionChange(change));
    // The leader has successors, or a reassignment that removes it is complete. It takes the new state from the
    // metadata image.
    if other_leader {
        return Err(ErrorCode::NewLeaderElected);
    }
    state(update.image(), data).ok_or(ErrorCode::UnknownTopicOrPartition)
}

/// The in-sync replicas that replace the leader, instead of being removed by its proposal.
fn successors(
    image: &MetadataImage,
    partition: &Partition,
    rules: TopicRules,
    unconnected: &[BrokerId],
    proposed: &[BrokerId],
) -> Option<Vec<BrokerId>> {
    let working = partition.replicas.iter().filter(|replica| {
        image.accepts_records(**replica) && !partition.offline_replicas().contains(replica)
    });
    let (mut apart, with_leader): (Vec<BrokerId>, Vec<BrokerId>) =
        working.partition(|replica| unconnected.contains(replica));
    let min_isr = rules.min_isr(partition);
    let only_they_suffice =
        with_leader.len().max(proposed.len()) < min_isr && apart.len() >= min_isr;
    apart.retain(|replica| partition.isr.contains(replica) && !proposed.contains(replica));
    (only_they_suffice && !apart.is_empty()).then_some(apart)
}

fn state(image: &MetadataImage, data: &AlterPartitionData) -> Option<PartitionState> {
    let partition = image.topic(data.topic_id)?.partitions.get(data.partition)?;
    Some(PartitionState {
        leader: partition.leader,
        leader_epoch: partition.leader_epoch,
        isr: BrokerList::clone(&partition.isr),
        recovering: partition.recovering,
        partition_epoch: partition.partition_epoch,
    })
}

fn check(
    options: &Options,
    image: &MetadataImage,
    partition: &Partition,
    leader: BrokerId,
    data: &AlterPartitionData,
) -> Result<(), ErrorCode> {
    if mutations::accept_stale_epochs() {
        return Ok(());
    }
    // The leader has newer metadata than this controller, so a newer controller is active.
    if data.leader_epoch > partition.leader_epoch
        || data.partition_epoch > partition.partition_epoch
    {
        return Err(ErrorCode::NotController);
    }
    if data.leader_epoch < partition.leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    if leader != partition.leader {
        return Err(ErrorCode::InvalidRequest);
    }
    if data.partition_epoch < partition.partition_epoch {
        return Err(ErrorCode::InvalidUpdateVersion);
    }
    let members: Vec<_> = data.new_isr.iter().map(|(id, _)| *id).collect();
    let has_duplicate = members
        .iter()
        .enumerate()
        .any(|(at, id)| members.iter().skip(at + 1).any(|other| other == id));
    let is_invalid = has_duplicate
        || !members.iter().all(|id| partition.replicas.contains(id))
        || !members.contains(&leader)
        || (data.recovering && members.len() > 1)
        || (data.recovering && !partition.recovering);
    if is_invalid {
        return Err(ErrorCode::InvalidRequest);
    }
    // A member that has restarted since its last contact with the leader may have lost records that the
    // leader has counted as replicated (KIP-903).
    let is_eligible = |(id, epoch): &(BrokerId, BrokerEpoch)| {
        image
            .broker(*id)
            .is_some_and(|broker| broker.is_active() && (epoch.0 == -1 || broker.epoch == *epoch))
    };
    let tp = TopicPartition { topic_id: data.topic_id, partition: data.partition };
    let has_space = |id: &BrokerId| disks_allow_in_isr(options, image, tp, *id);
    if !data.new_isr.iter().all(is_eligible) || !members.iter().all(has_space) {
        return Err(ErrorCode::IneligibleReplica);
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests;
