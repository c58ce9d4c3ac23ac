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
mod opening;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::group::{ChangeSharePartitions, ShareChange, SharePartitions};
use chronik_coordinator::share_state::{
    InitialState, Replace, SharePartitionKey, SharePosition, StateSummary, coordinator_epoch,
};
use chronik_metadata::{MetadataImage, Topic};
use chronik_types::{Backoff, ErrorCode, LeaderEpoch, Offset, TopicId, TopicPartition};
use futures_util::future::join_all;

use crate::coordinator::internal_client;
use crate::{Coordinators, share_state};

pub(crate) use locks::GroupLocks;
pub use opening::open_topic;

/// The wait before unfinished work is attempted again.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The share partitions of one task that have an operation at a time.
const OPERATIONS_AT_ONCE: usize = 5_000;

/// Completes the initializations and deletions of a group, in the background, while this broker is its coordinator.
pub(crate) fn resume(runtime: &Arc<Coordinators>, group: Arc<str>) {
    runtime.core.spawn(settle_until_done(Arc::clone(runtime), group));
}

/// Repeats [`settle`] until it succeeds, the group is deleted, or this broker is no longer its
/// coordinator.
async fn settle_until_done(runtime: Arc<Coordinators>, group: Arc<str>) {
    let backoff = Backoff::new(RETRY_DELAY, RETRY_DELAY);
    let mut retry = runtime.core.retry("initialize or delete share partitions", backoff);
    loop {
        let locked = runtime.share_group_locks.lock(&group).await;
        let Err(code) = settle(&runtime, &group, ShareChange::None).await else { return };
        drop(locked);

        let coordinator = coordinator_epoch(&runtime.core.committed.borrow().image, &group);
        let is_coordinator =
            coordinator.is_some_and(|(node, _)| node == runtime.core.options.node_id);
        if code == ErrorCode::GroupIdNotFound || !is_coordinator {
            return;
        }

        if runtime.core.client_log.allows(&*runtime.core.env.clock) {
            tracing::warn!(?group, %code, "share partitions not initialized or deleted, retrying");
        }
        retry.failed(code).await;
    }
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
    check_no_workers(runtime, group).await?;
    set_starts(runtime, group, offsets, |partitions| ShareChange::Reset(partitions)).await
}

/// The same for a restored topic that no member can read yet.
///
/// # Errors
/// As [`reset`], but the group can have members.
pub async fn restore(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    offsets: &BTreeMap<TopicPartition, Option<Offset>>,
) -> Result<(), ErrorCode> {
    set_starts(runtime, group, offsets, |partitions| ShareChange::Restore(partitions)).await
}

async fn set_starts(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    offsets: &BTreeMap<TopicPartition, Option<Offset>>,
    change: fn(&[TopicPartition]) -> ShareChange<'_>,
) -> Result<(), ErrorCode> {
    let _locked = runtime.share_group_locks.lock(group).await;
    let partitions: Vec<_> = offsets.keys().copied().collect();
    let lists = settle(runtime, group, change(&partitions)).await?;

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
    check_no_workers(runtime, group).await?;
    let _locked = runtime.share_group_locks.lock(group).await;
    settle(runtime, group, ShareChange::Delete(topics)).await.map(|lists| lists.deleting)
}

/// The group itself knows only its members. A waiting worker over HTTP would repeat the whole topic after a deletion.
async fn check_no_workers(runtime: &Arc<Coordinators>, group: &str) -> Result<(), ErrorCode> {
    // The change reports the error, and needs no message to other brokers for a group of another type.
    if initialized(runtime, group).await.is_err() {
        return Ok(());
    }
    for feature in Vec::from_iter(runtime.core.features.iter()) {
        if feature.has_workers(group).await {
            return Err(ErrorCode::NonEmptyGroup);
        }
    }
    Ok(())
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

/// The partitions that were added to topics after their initialization. The next heartbeat
/// initializes them with offset 0. `initialized` must be sorted.
pub fn added(image: &MetadataImage, initialized: &[TopicPartition]) -> Vec<TopicPartition> {
    let topics = initialized.chunk_by(|a, b| a.topic_id == b.topic_id);
    let topics = topics.filter_map(|of_topic| image.topic(of_topic.first()?.topic_id));
    let all = topics.flat_map(|topic| partitions_of(topic));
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
    let image = runtime.core.image();
    let keys = runtime.groups.share_partitions(&image).await;

    let mut positions = Vec::new();
    for of_group in keys.chunk_by(|a, b| a.group == b.group) {
        let initialized: Vec<_> = of_group.iter().map(|key| key.tp).collect();
        let key = |tp| Some(SharePartitionKey { group: Arc::clone(&of_group.first()?.group), tp });
        let added = added(&image, &initialized).into_iter().filter_map(key);
        positions.extend(added.map(|key| SharePosition { key, start: Offset::ZERO, completed: 0 }));
    }

    let position = |key: SharePartitionKey| async move {
        let summary = share_state::describe(runtime, key.clone()).await.ok()??;
        Some(SharePosition { key, start: summary.start?, completed: summary.completed })
    };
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

    let deletion = delete_listed(runtime, group, &lists).await;
    // A topic that is in both lists gets new state only when its old state is gone.
    let mut ready = lists.initializing.clone();
    ready.retain(|tp| !deletion.failed_topics.contains(&tp.topic_id));
    let initialization = initialize_listed(runtime, group, &lists, &ready).await;

    if !deletion.done.is_empty() || !initialization.done.is_empty() {
        let done = ShareChange::Done {
            coordinator_epoch: lists.coordinator_epoch,
            deleted: &deletion.done,
            initialized: &initialization.done,
        };
        change(runtime, group, done).await?;
    }

    match initialization.last_error.or(deletion.last_error) {
        Some(code) => Err(code),
        None => Ok(lists),
    }
}

/// The result of one step of [`settle`].
struct SettlementProgress<T> {
    /// The topics or partitions that the group can record as complete.
    done: Vec<T>,
    /// The topics in which the step has failed for a partition.
    failed_topics: BTreeSet<TopicId>,
    last_error: Option<ErrorCode>,
}

/// Deletes the state of the topics that the group lists as deleting.
///
/// No member uses this state: the group was empty when it listed the topics, and assigns them again
/// only after a new initialization. The coordinator epoch fences a late deletion by a former
/// coordinator.
async fn delete_listed(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    lists: &SharePartitions,
) -> SettlementProgress<TopicId> {
    let image = runtime.core.image();
    let mut obsolete = Vec::new();
    for id in &lists.deleting {
        // The share coordinator itself removes the state of topics that no longer exist.
        if let Some(topic) = image.topic(*id) {
            obsolete.extend(partitions_of(topic));
        }
    }

    let delete = |key| overwrite(runtime, key, lists.coordinator_epoch, None);
    let results = for_each(keys(group, &obsolete), delete).await;

    let mut failed_topics = BTreeSet::new();
    let mut last_error = None;
    for (tp, result) in obsolete.iter().zip(results) {
        if let Err(code) = result {
            last_error = Some(code);
            failed_topics.insert(tp.topic_id);
        }
    }

    let mut done = lists.deleting.clone();
    done.retain(|topic| !failed_topics.contains(topic));
    SettlementProgress { done, failed_topics, last_error }
}

/// Creates the state of `partitions`, which the group lists as initializing.
async fn initialize_listed(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    lists: &SharePartitions,
    partitions: &[TopicPartition],
) -> SettlementProgress<TopicPartition> {
    let SharePartitions { group_epoch, coordinator_epoch, .. } = *lists;

    // As in Kafka, partitions that are added to a topic of the group lose no record to `share.auto.offset.reset`.
    let known: BTreeSet<_> = lists.initialized.iter().map(|tp| tp.topic_id).collect();
    let initialize = |key: SharePartitionKey| {
        let start = known.contains(&key.tp.topic_id).then_some(Offset::ZERO);
        let new = Some(InitialState { group_epoch, start });
        share_state::replace(runtime, key, Replace { coordinator_epoch, expected: None, new })
    };
    let results = for_each(keys(group, partitions), initialize).await;

    let mut done = Vec::new();
    let mut failed_topics = BTreeSet::new();
    let mut last_error = None;
    for (tp, result) in partitions.iter().zip(results) {
        match result {
            // An earlier attempt has created the state.
            Ok(()) | Err(ErrorCode::FencedStateEpoch) => done.push(*tp),
            Err(code) => {
                last_error = Some(client_code(code));
                failed_topics.insert(tp.topic_id);
            }
        }
    }

    // A new topic is reported only as a whole. Otherwise the next attempt would take its other
    // partitions for added ones, and start them at offset 0.
    done.retain(|tp| known.contains(&tp.topic_id) || !failed_topics.contains(&tp.topic_id));
    SettlementProgress { done, failed_topics, last_error }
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

fn partitions_of(topic: &Topic) -> impl Iterator<Item = TopicPartition> {
    let topic_id = topic.id;
    topic.partitions.iter().map(move |(partition, _)| TopicPartition { topic_id, partition })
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
