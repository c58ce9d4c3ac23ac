//! Prepares a share group for workers that read a topic without being members.

use std::sync::Arc;

use chronik_coordinator::group::ShareChange;
use chronik_coordinator::share_state::{SharePartitionKey, StateChange};
use chronik_metadata::Topic;
use chronik_types::{ErrorCode, Offset};

use super::{change, for_each, keys, partitions_of, settle};
use crate::{Coordinators, share_state};

/// Gives each partition of the topic its state, and creates the group if necessary. It can be repeated.
///
/// Unless the group has `share.auto.offset.reset`, a partition without a start offset gets its entry of `first_offsets`.
/// Otherwise a later member could be the first to read that partition, and would skip its records.
///
/// # Errors
/// GROUP_ID_NOT_FOUND for a group of another type, UNKNOWN_SERVER_ERROR if the state was lost, or the error of the coordinator.
pub async fn open_topic(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    topic: &Topic,
    first_offsets: &[Offset],
) -> Result<(), ErrorCode> {
    let _locked = runtime.share_group_locks.lock(group).await;
    let partitions = Vec::from_iter(partitions_of(topic));

    let initialized = match change(runtime, group, ShareChange::None).await {
        Err(ErrorCode::GroupIdNotFound) => Vec::new(),
        lists => lists?.initialized,
    };
    if partitions.iter().any(|tp| initialized.binary_search(tp).is_err()) {
        settle(runtime, group, ShareChange::Restore(&partitions)).await?;
    }

    let config = runtime.core.options.groups.settings.of(&runtime.core.image(), group);
    let has_own_reset = config.offset_reset().is_some();
    let start = |key: SharePartitionKey| {
        let given = usize::try_from(key.tp.partition).ok().and_then(|at| first_offsets.get(at));
        let first = given.copied().unwrap_or(Offset::ZERO).max(Offset::ZERO);
        ensure_start(runtime, key, (!has_own_reset).then_some(first))
    };
    for_each(keys(group, &partitions), start).await.into_iter().collect()
}

/// Checks that a share partition has state, and stores `start` unless it has a start offset.
async fn ensure_start(
    runtime: &Arc<Coordinators>,
    key: SharePartitionKey,
    start: Option<Offset>,
) -> Result<(), ErrorCode> {
    let summary = share_state::describe(runtime, key.clone()).await?;
    let summary = summary.ok_or(ErrorCode::UnknownServerError)?;
    if summary.start.is_some() || start.is_none() {
        return Ok(());
    }

    // A write is merged, so it reverts no progress of a leader that has begun since the description.
    let change = StateChange { start, ranges: Vec::new() };
    let written = share_state::amend(runtime, key, &summary, change).await;
    written.map_err(|_| ErrorCode::CoordinatorNotAvailable)
}
