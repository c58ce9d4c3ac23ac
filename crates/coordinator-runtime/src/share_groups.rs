//! The state of share groups: initializes, resets and deletes the share partitions that the group coordinator lists.
//!
//! ```text
//! group records the intention ─► replicated ─► state is replaced ─► group records the result
//! ```
//!
//! **Invariants**
//! - One task at a time changes the state of a group. Otherwise a slow deletion could remove the next initialization.
//! - Each step can be repeated, so a new coordinator continues from the record of the group.
//!
//! **Not here:** the lists (`chronik_coordinator::group`), the state itself (`share_state`).

pub mod locks;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::group::{ChangeSharePartitions, ShareChange, SharePartitions};
use chronik_coordinator::share_state::{
    InitialState, Replace, SharePartitionKey, SharePosition, StateSummary, coordinator_epoch,
};
use chronik_core::tasks::Backoff;
use chronik_metadata::MetadataImage;
use chronik_types::{ErrorCode, LeaderEpoch, Offset, TopicId, TopicPartition};
use futures_util::future::join_all;

use crate::coordinator::internal_client;
use crate::{Coordinators, share_state};

pub(crate) use locks::GroupLocks;

/// The wait before unfinished work is attempted again.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The share partitions of one task that have an operation at a time.
const OPERATIONS_AT_ONCE: usize = 5_000;

/// Completes the initializations and deletions of a group, in the background, while this broker is its coordinator.
pub(crate) fn resume(runtime: &Arc<Coordinators>, group: Arc<str>) {
    let core = &runtime.core;
    let runtime = Arc::clone(runtime);
    core.spawn(async move { let mut retry = runtime.core.retry("initialize or delete share partitions", Backoff::new(RETRY_DELAY, RETRY_DELAY));
loop {
            let locked = runtime.share_group_locks.lock(&group).await;
            let Err(code) = settle(&runtime, &group, ShareChange::None).await else { return };
            drop(locked);
            let coordinator = coordinator_epoch(&runtime.core.committed.borrow().image, &group);
            if code == ErrorCode::GroupIdNotFound
                || coordinator.is_none_or(|(node, _)| node != runtime.core.options.node_id)
            {
                return;
            }
            if runtime.core.client_log.allows(&*runtime.core.env.clock) {
                tracing::warn!(?group, %code, "share partitions not initialized or deleted, retrying");
            }
            retry.failed(code).await;
        }
    });
}

/// Replaces the state of partitions of an empty group by these start offsets. Creates the group if necessary.
///
/// # Errors
/// The error for the client. Some partitions can have been reset.
pub async fn reset(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    offsets: &BTreeMap<TopicPartition, Option<Offset>>,
) -> Result<(), ErrorCode> {
    let _locked = runtime.share_group_locks.lock(group).await;
    let partitions: Vec<_> = offsets.keys().copied().collect();
    let lists = settle(runtime, group, ShareChange::Reset(&partitions)).await?;
    let reset = |key: SharePartitionKey| {
        let start = offsets.get(&key.tp).copied().flatten();
        let new = InitialState { group_epoch: lists.group_epoch, start };
        overwrite(runtime, key, lists.coordinator_epoch, Some(new))
    };
    for_each(keys(group, &partitions), reset).await.into_iter().collect()
}

/// Deletes the state of an empty group for these topics, or for all. Returns the topics that had state.
///
/// # Errors
/// The error for the client. A deletion that has begun continues.
pub async fn delete(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    topics: Option<&[TopicId]>,
) -> Result<Vec<TopicId>, ErrorCode> {
    let _locked = runtime.share_group_locks.lock(group).await;
    settle(runtime, group, ShareChange::Delete(topics)).await.map(|lists| lists.deleting)
}

/// The partitions that a group can assign.
///
/// # Errors
/// GROUP_ID_NOT_FOUND unless it is a share group, or the error of the coordinator.
pub async fn initialized(
    runtime: &Arc<Coordinators>,
    group: &str,
) -> Result<Vec<TopicPartition>, ErrorCode> {
    change(runtime, group, ShareChange::None).await.map(|lists| lists.initialized)
}

/// The other partitions of the topics of these sorted ones. The next heartbeat initializes them with offset 0.
pub fn added(image: &MetadataImage, initialized: &[TopicPartition]) -> Vec<TopicPartition> {
    let topics = initialized.chunk_by(|a, b| a.topic_id == b.topic_id);
    let topics = topics.filter_map(|of_topic| image.topic(of_topic.first()?.topic_id));
    let all = topics.flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|(partition, _)| TopicPartition { topic_id: topic.id, partition })
    });
    all.filter(|tp| initialized.binary_search(tp).is_err()).collect()
}

/// The state of partitions of a group, in the same order.
pub async fn describe(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    partitions: &[TopicPartition],
) -> Vec<Result<Option<StateSummary>, ErrorCode>> {
    for_each(keys(group, partitions), |key| share_state::describe(runtime, key)).await
}

/// The share partitions of the groups that this broker coordinates, sorted by key. Those without a start offset are omitted,
/// and so are those whose state is unavailable.
pub async fn positions(runtime: &Arc<Coordinators>) -> Vec<SharePosition> {
    let position = |key: SharePartitionKey| async move {
        let summary = share_state::describe(runtime, key.clone()).await.ok()??;
        Some(SharePosition { key, start: summary.start?, completed: summary.completed })
    };
    let image = runtime.core.image();
    let keys = runtime.groups.share_partitions(&image).await;
    let mut positions = Vec::new();
    for of_group in keys.chunk_by(|a, b| a.group == b.group) {
        let initialized: Vec<_> = of_group.iter().map(|key| key.tp).collect();
        let key = |tp| Some(SharePartitionKey { group: Arc::clone(&of_group.first()?.group), tp });
        let added = added(&image, &initialized).into_iter().filter_map(key);
        positions.extend(added.map(|key| SharePosition { key, start: Offset::ZERO, completed: 0 }));
    }
    positions.extend(for_each(keys, position).await.into_iter().flatten());
    positions.sort_by(|a, b| a.key.cmp(&b.key));
    positions
}

async fn change(
    runtime: &Arc<Coordinators>,
    group_id: &str,
    change: ShareChange<'_>,
) -> Result<SharePartitions, ErrorCode> {
    let request = ChangeSharePartitions { group_id, change };
    runtime.groups.request(runtime, internal_client(), group_id, &request).await
}

/// Changes the lists of a group, and carries out its deletions and initializations. Returns the lists after `first`.
async fn settle(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    first: ShareChange<'_>,
) -> Result<SharePartitions, ErrorCode> {
    let lists = change(runtime, group, first).await?;
    let SharePartitions { group_epoch, coordinator_epoch, .. } = lists;
    let mut failure = None;

    let image = runtime.core.image();
    // The share coordinator removes the state of topics that no longer exist.
    let topics = lists.deleting.iter().filter_map(|id| image.topic(*id));
    let obsolete: Vec<_> = topics
        .flat_map(|topic| {
            let indexes = topic.partitions.iter();
            indexes.map(|(partition, _)| TopicPartition { topic_id: topic.id, partition })
        })
        .collect();
    let delete = |key| overwrite(runtime, key, coordinator_epoch, None);
    let mut remaining = BTreeSet::new();
    for (tp, result) in obsolete.iter().zip(for_each(keys(group, &obsolete), delete).await) {
        if let Err(code) = result {
            failure = Some(code);
            remaining.insert(tp.topic_id);
        }
    }
    let mut deleted = lists.deleting.clone();
    let mut new = lists.initializing.clone();
    deleted.retain(|topic| !remaining.contains(topic));
    new.retain(|tp| !remaining.contains(&tp.topic_id));

    // As in Kafka, partitions that are added to a topic of the group lose no record to `share.auto.offset.reset`.
    let known: BTreeSet<_> = lists.initialized.iter().map(|tp| tp.topic_id).collect();
    let initialize = |key: SharePartitionKey| {
        let start = known.contains(&key.tp.topic_id).then_some(Offset::ZERO);
        let new = Some(InitialState { group_epoch, start });
        share_state::replace(runtime, key, Replace { coordinator_epoch, expected: None, new })
    };
    let mut initialized = Vec::new();
    let mut incomplete = BTreeSet::new();
    for (tp, result) in new.iter().zip(for_each(keys(group, &new), initialize).await) {
        match result {
            // An earlier attempt has created the state.
            Ok(()) | Err(ErrorCode::FencedStateEpoch) => initialized.push(*tp),
            Err(code) => {
                failure = Some(client_code(code));
                incomplete.insert(tp.topic_id);
            }
        }
    }
    // Otherwise the next attempt would take the other partitions of a new topic for added ones.
    initialized.retain(|tp| known.contains(&tp.topic_id) || !incomplete.contains(&tp.topic_id));

    if !deleted.is_empty() || !initialized.is_empty() {
        let deleted = &deleted[..];
        let initialized = &initialized[..];
        change(runtime, group, ShareChange::Done { coordinator_epoch, deleted, initialized })
            .await?;
    }
    failure.map_or(Ok(lists), Err)
}

/// Resets or deletes a share partition, whichever state it has.
async fn overwrite(
    runtime: &Arc<Coordinators>,
    key: SharePartitionKey,
    coordinator_epoch: LeaderEpoch,
    new: Option<InitialState>,
) -> Result<(), ErrorCode> {
    let expected = share_state::describe(runtime, key.clone()).await?.map(|summary| summary.epoch);
    let replace = Replace { coordinator_epoch, expected, new };
    share_state::replace(runtime, key, replace).await.map_err(client_code)
}

/// The failures of the share state are temporary, so clients get a code that they retry.
fn client_code(code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::FencedLeaderEpoch => ErrorCode::NotCoordinator,
        _ => ErrorCode::CoordinatorNotAvailable,
    }
}

fn keys(group: &Arc<str>, partitions: &[TopicPartition]) -> Vec<SharePartitionKey> {
    partitions.iter().map(|tp| SharePartitionKey { group: Arc::clone(group), tp: *tp }).collect()
}

/// Runs an operation for each key, concurrently, so that they share messages and batches.
async fn for_each<F: Future>(
    keys: Vec<SharePartitionKey>,
    operation: impl Fn(SharePartitionKey) -> F,
) -> Vec<F::Output> {
    let mut results = Vec::with_capacity(keys.len());
    for part in keys.chunks(OPERATIONS_AT_ONCE) {
        let operations: Vec<_> = part.iter().cloned().map(&operation).collect();
        results.extend(join_all(operations).await);
    }
    results
}
