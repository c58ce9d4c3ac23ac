//! TransferLeadership: a leader that cannot read its log hands the partition to another in-sync replica.
//! It stays in sync.

use chronik_metadata::record::Change;
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, PartitionId, TopicId};

use crate::broker_lifecycle::check_epoch;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::partition_change::{PartitionChangeBuilder, TopicRules};

/// Request of a partition leader to make another replica the leader.
#[derive(Clone, Debug)]
pub struct TransferLeadership {
    /// The broker that leads the partition.
    pub broker_id: BrokerId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionId,
    /// The leader epoch of the sender.
    pub leader_epoch: LeaderEpoch,
    /// The new leader.
    pub to: BrokerId,
}

/// Handles TransferLeadership.
pub(super) fn handle(
    options: &Options,
    update: &mut MetadataUpdate,
    request: &TransferLeadership,
) -> Result<(), ApiError> {
    let image = update.image().clone();
    check_epoch(&image, request.broker_id, request.broker_epoch)?;
    let topic = image.topic(request.topic_id).ok_or(ApiError::bare(ErrorCode::UnknownTopicId))?;
    let partition = topic.partitions.get(request.partition);
    let partition = partition.ok_or(ApiError::bare(ErrorCode::UnknownTopicOrPartition))?;
    if (partition.leader, partition.leader_epoch) != (request.broker_id, request.leader_epoch) {
        return Err(ApiError::bare(ErrorCode::FencedLeaderEpoch));
    }

    // An in-sync replica has every record below the high watermark, so its election is clean.
    if !partition.isr.contains(&request.to) || !image.is_active(request.to) {
        return Err(ApiError::bare(ErrorCode::IneligibleReplica));
    }

    let is_acceptable = |replica| replica == request.to;
    let rules = TopicRules::of(options, &image, topic);
    let builder = PartitionChangeBuilder::new(partition, rules, &is_acceptable);
    match builder.build(topic, request.partition) {
        // The change can complete a reassignment that removes the chosen replica.
        Some(change) if change.leader == Some(request.to.0) => {
            update.push(Change::PartitionChange(change));
            Ok(())
        }
        _ => Err(ApiError::bare(ErrorCode::IneligibleReplica)),
    }
}
