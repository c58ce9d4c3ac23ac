//! Gives the groups their positions in a restored topic. Each coordinator does this for its own shards.
//!
//! **Not here:** which offsets they get (`chronik_tier::undo`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{ApiError, TierChange};
use chronik_coordinator::group::RestorePositions;
use chronik_coordinator::partition_of;
use chronik_coordinator_runtime::share_groups;
use chronik_metadata::record::{SavedPosition, TopicDefinition, TopicRestore};
use chronik_metadata::{DeletedTopic, MetadataImage};
use chronik_tier::undo::{self, Layout, PartitionCounts};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{Backoff, ErrorCode, Offset, PartitionId, TopicId, TopicPartition};
use futures_util::future::join_all;

use super::Tier;

/// Removed members learn of it with their next heartbeat, by default within this time. Until then they would read the new
/// topic at their offsets in the replaced one.
const HEARTBEAT_TIME: Duration = Duration::from_secs(5);

/// The shard of a group; `None` in a cluster that has never had one.
pub(super) fn shard_of(image: &MetadataImage, group: &str) -> Option<PartitionId> {
    let shards = image.topic_named(CONSUMER_OFFSETS)?.partitions.len();
    Some(partition_of(group, i32::try_from(shards).ok()?))
}

/// The saved positions of a topic, if there is one.
pub(super) fn saved(topic: Option<&DeletedTopic>) -> impl Iterator<Item = &SavedPosition> {
    topic.into_iter().flat_map(|topic| topic.positions.values())
}

pub(super) async fn run(tier: &Tier) {
    let tick = super::tick(tier);
    let mut retry = tier.core.retry("restore the positions of groups", Backoff::new(tick, tick));
    let mut committed = tier.core.committed.clone();
    loop {
        let is_due = |image: &MetadataImage| {
            let mut restores = image.topic_restores();
            restores.any(|restore| !restore.unsettled_shards.is_empty())
                && tier.core.is_registered(image)
        };
        let Ok(image) =
            committed.wait_for(|now| is_due(&now.image)).await.map(|now| now.image.clone())
        else {
            return;
        };

        let restores: Vec<_> =
            image.topic_restores().map(|restore| settle(tier, &image, restore)).collect();
        let result: Result<(), ApiError> = join_all(restores).await.into_iter().collect();
        retry.wait(result, tick).await;
    }
}

/// Stores the positions in the unsettled shards of this broker, and reports these.
async fn settle(
    tier: &Tier,
    image: &MetadataImage,
    restore: &TopicRestore,
) -> Result<(), ApiError> {
    let offsets = image.topic_named(CONSUMER_OFFSETS);
    let is_own = |shard: &PartitionId| match offsets.and_then(|topic| topic.partitions.get(*shard))
    {
        Some(state) => state.leader == tier.core.options.node_id,
        // An operator has deleted the offsets of all groups.
        None => tier.core.is_manager(image),
    };
    let shards: Vec<_> = restore.unsettled_shards.iter().copied().filter(is_own).collect();
    if shards.is_empty() {
        return Ok(());
    }

    let topic_id = restore.topic_id.into();
    let mut by_shard = positions_by_shard(image, restore);
    by_shard.retain(|shard, _| shards.contains(shard));
    let calls: Vec<_> = by_shard
        .into_iter()
        .map(|(shard, positions)| store(tier, topic_id, shard, positions))
        .collect();
    join_all(calls).await.into_iter().collect::<Result<(), _>>().map_err(ApiError::bare)?;

    if restore.newer_id.is_some() {
        tokio::time::sleep(HEARTBEAT_TIME).await;
    }
    super::send(tier, TierChange::SettleTopic { topic_id, shards }).await
}

fn positions_by_shard(
    image: &MetadataImage,
    restore: &TopicRestore,
) -> BTreeMap<PartitionId, Vec<SavedPosition>> {
    let topic_id = restore.topic_id.into();
    let old = image.deleted_topic(restore.source_id.into());
    let newer = restore.newer_id.and_then(|id| image.deleted_topic(id.into()));
    // No upload changes the pointers of the new topic before the end of its restore.
    let layout = |partition| {
        let restored = image.pointer(TopicPartition { topic_id, partition });
        let old_log = old.and_then(|old| old.logs.get(&partition));
        let newer_log = newer.and_then(|newer| newer.logs.get(&partition));
        let newer = newer.and_then(|newer| newer.pointers.get(&partition));
        Layout::new(restored.map(|pointer| &**pointer), newer.map(|pointer| &**pointer))
            .with_logs(old_log, newer_log)
    };

    // If the source is from a catalog, its deletion can be unknown. The new topic has the larger number.
    let count = |topic: &DeletedTopic| topic.record.definition.partitions;
    let of_new_topic =
        || image.topic(topic_id).map_or(0, |topic| TopicDefinition::of(topic).partitions);
    let restored = old.map_or_else(of_new_topic, count);
    let counts = PartitionCounts { restored, newer: newer.map_or(restored, count) };

    let mut by_shard: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for resumed in undo::resume_groups(saved(old), saved(newer), counts, layout) {
        let position = resumed.position;
        let exists =
            image.partition(TopicPartition { topic_id, partition: position.partition }).is_some();
        if let Some(shard) = shard_of(image, &position.group).filter(|_| exists) {
            by_shard.entry(shard).or_default().push(position);
        }
    }
    by_shard
}

/// `positions` are ordered by group.
async fn store(
    tier: &Tier,
    topic_id: TopicId,
    shard: PartitionId,
    positions: Vec<SavedPosition>,
) -> Result<(), ErrorCode> {
    let coordinators = &tier.coordinators;
    let (shared, committed): (Vec<_>, Vec<_>) =
        positions.into_iter().partition(|one| one.is_share_group);

    let request = RestorePositions { topic_id, positions: &committed };
    coordinators
        .groups
        .change_offsets(coordinators, shard, request)
        .await
        .error
        .map_or(Ok(()), Err)?;

    for of_group in shared.chunk_by(|a, b| a.group == b.group) {
        let Some(first) = of_group.first() else { continue };
        let start = |one: &SavedPosition| {
            (TopicPartition { topic_id, partition: one.partition }, Some(Offset(one.offset)))
        };
        let starts = of_group.iter().map(start).collect();
        match share_groups::restore(coordinators, &Arc::from(first.group.as_str()), &starts).await {
            // The ID has become that of another type of group.
            Ok(()) | Err(ErrorCode::GroupIdNotFound) => {}
            Err(code) => return Err(code),
        }
    }
    Ok(())
}
