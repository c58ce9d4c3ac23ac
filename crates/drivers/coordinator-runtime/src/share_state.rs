//! Client of the share state: operations on the stored state of share partitions, on whichever broker has it.
//!
//! ```text
//! open, write, describe, replace ─► queue for a broker ─► one message ─► its shards ─► replicated ─► outcomes
//! ```
//!
//! **Invariants**
//! - An operation is retried until [`TIMEOUT`]. It then fails with COORDINATOR_NOT_AVAILABLE, and can
//!   still take effect.
//! - Every outcome shows replicated state.
//!
//! **Not here:** the meaning of the operations (`chronik_coordinator::share_state`), their execution
//! (`coordinator::share_state`).

pub mod sender;

use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::share_state::{
    Open, Operation, Outcome, Replace, SharePartitionKey, StateChange, StateEpoch, StateRequest,
    StateSummary, StoredState, Write,
};
use chronik_core::controller::auto_create;
use chronik_core::partition::Partition;
use chronik_types::internal_topics::SHARE_GROUP_STATE;
use chronik_types::{Backoff, BrokerId, ErrorCode};

use crate::Coordinators;

pub(crate) use sender::StateSender;

/// The longest wait for an operation; Kafka's `share.coordinator.write.timeout.ms`.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The waits before the first and the later retries, unless the metadata image changes earlier.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_millis(500));

/// Reads the state of a share partition for the leader of `partition`, and fences older leaders. Offsets that the log has
/// rewritten lose their state.
///
/// # Errors
/// GROUP_ID_NOT_FOUND without state, FENCED_LEADER_EPOCH if a newer leader has used the state, and
/// COORDINATOR_NOT_AVAILABLE after the timeout.
pub async fn open(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    partition: &Partition,
) -> Result<StoredState, ErrorCode> {
    let key = SharePartitionKey { group: Arc::clone(group), tp: partition.tp };
    let open =
        Open { leader_epoch: partition.leader_epoch(), epoch_starts: partition.log.epoch_starts() };
    match execute(runtime, key, Operation::Open(open)).await? {
        Outcome::Opened(state) => Ok(state),
        _ => Err(ErrorCode::UnknownServerError),
    }
}

/// Stores the progress of a share partition whose state was opened with `epoch`. An empty change only checks that the state
/// has not been reset or deleted since.
///
/// # Errors
/// FENCED_STATE_EPOCH after a reset or deletion, and FENCED_LEADER_EPOCH if a newer leader has used
/// the state. After COORDINATOR_NOT_AVAILABLE, the change can still take effect.
pub async fn write(
    runtime: &Arc<Coordinators>,
    group: &Arc<str>,
    partition: &Partition,
    epoch: StateEpoch,
    change: StateChange,
) -> Result<(), ErrorCode> {
    let key = SharePartitionKey { group: Arc::clone(group), tp: partition.tp };
    let write = Write { leader_epoch: partition.leader_epoch(), epoch, change };
    execute(runtime, key, Operation::Write(write)).await.map(drop)
}

/// The same for the group coordinator, with the epochs of a description.
pub(crate) async fn amend(
    runtime: &Arc<Coordinators>,
    key: SharePartitionKey,
    described: &StateSummary,
    change: StateChange,
) -> Result<(), ErrorCode> {
    let write = Write { leader_epoch: described.leader_epoch, epoch: described.epoch, change };
    execute(runtime, key, Operation::Write(write)).await.map(drop)
}

/// The summary of a share partition; `None` if it has no state.
///
/// # Errors
/// COORDINATOR_NOT_AVAILABLE after the timeout.
pub async fn describe(
    runtime: &Arc<Coordinators>,
    key: SharePartitionKey,
) -> Result<Option<StateSummary>, ErrorCode> {
    if runtime.core.committed.borrow().image.topic_named(SHARE_GROUP_STATE).is_none() {
        return Ok(None);
    }

    match execute(runtime, key, Operation::Describe).await? {
        Outcome::Described(summary) => Ok(summary),
        _ => Err(ErrorCode::UnknownServerError),
    }
}

/// Initializes, resets or deletes the state of a share partition.
///
/// # Errors
/// FENCED_STATE_EPOCH if the state is not the expected one, and FENCED_LEADER_EPOCH if the group
/// has a newer coordinator. After COORDINATOR_NOT_AVAILABLE, the change can still take effect.
pub async fn replace(
    runtime: &Arc<Coordinators>,
    key: SharePartitionKey,
    replace: Replace,
) -> Result<(), ErrorCode> {
    execute(runtime, key, Operation::Replace(replace)).await.map(drop)
}

/// Sends an operation to its share coordinator, and retries temporary errors until [`TIMEOUT`].
async fn execute(
    runtime: &Arc<Coordinators>,
    key: SharePartitionKey,
    operation: Operation,
) -> Result<Outcome, ErrorCode> {
    let request = StateRequest { key, operation };
    let attempts = async {
        let mut committed = runtime.core.committed.clone();
        let mut backoff = BACKOFF;
        loop {
            committed.mark_unchanged();
            match attempt(runtime, &request).await {
                Err(
                    ErrorCode::CoordinatorNotAvailable
                    | ErrorCode::CoordinatorLoadInProgress
                    | ErrorCode::NotCoordinator,
                ) => {}
                // The other broker has an older image.
                Err(ErrorCode::UnknownTopicOrPartition)
                    if committed.borrow().image.partition(request.key.tp).is_some() => {}
                outcome => return outcome,
            }

            if let Ok(Err(_)) = tokio::time::timeout(backoff.step(), committed.changed()).await {
                // This node stops.
                return Err(ErrorCode::CoordinatorNotAvailable);
            }
        }
    };

    let outcome = tokio::time::timeout(TIMEOUT, attempts).await;
    outcome.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable))
}

async fn attempt(
    runtime: &Arc<Coordinators>,
    request: &StateRequest,
) -> Result<Outcome, ErrorCode> {
    let unavailable = ErrorCode::CoordinatorNotAvailable;
    let Some(leader) = leader_of(runtime, &request.key) else {
        // One request for all share partitions that wait for the topic.
        if let Ok(_creating) = runtime.share_state_sender.topic_creation.try_lock() {
            Box::pin(auto_create::create_internal_topic(&runtime.core, SHARE_GROUP_STATE)).await;
        }
        return Err(unavailable);
    };
    if leader == BrokerId::NONE {
        return Err(unavailable);
    }

    StateSender::send(runtime, leader, request.clone()).await.unwrap_or(Err(unavailable))
}

/// The leader of the partition of `__share_group_state` for a share partition; `None` without that topic.
pub fn leader_of(runtime: &Coordinators, key: &SharePartitionKey) -> Option<BrokerId> {
    let committed = runtime.core.committed.borrow();
    let partitions = &committed.image.topic_named(SHARE_GROUP_STATE)?.partitions;
    let partition = key.state_partition(i32::try_from(partitions.len()).ok()?);
    Some(partitions.get(partition)?.leader)
}
