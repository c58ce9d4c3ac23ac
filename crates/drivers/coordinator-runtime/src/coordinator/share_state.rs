//! Share coordinator: executes the operations on share partitions, and advances the log start offsets of
//! `__share_group_state`.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::share_state::{
    LowerStates, Operation, Outcome, RequiredOffset, ShareStateShard, StateChange, StateRequest,
    StateRequests,
};
use chronik_core::control::{self, kind};
use chronik_peer::Message;
use chronik_types::{ErrorCode, PartitionId};
use futures_util::future::{join, join_all};

use crate::Coordinators;
use crate::coordinator::{Coordinator, ExecuteActions, ShardTerm, internal_client};

/// The time between two advances of the log start offsets.
const PRUNE_INTERVAL: Duration = Duration::from_secs(30);
/// The time in which the replicas of a shard must confirm its leader for a check.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(1);

/// The coordinator of the state of share partitions.
pub type ShareCoordinator = Coordinator<ShareStateShard>;

impl ExecuteActions for ShareStateShard {
    fn execute(_: &Arc<Coordinators>, _: ShardTerm, _: Vec<Infallible>) {}
}

impl ShareCoordinator {
    /// Handles [`kind::SHARE_STATE`]; `None` if the message is malformed.
    pub async fn handle(&self, runtime: &Arc<Coordinators>, message: &Message) -> Option<Message> {
        let requests: Vec<_> = control::decode_request(kind::SHARE_STATE, message).ok()?;
        let outcomes = self.execute(runtime, &requests).await;
        Some(control::encode(kind::SHARE_STATE_RESULTS, &outcomes, message.version))
    }

    /// Executes operations in their shards. Returns the outcomes in the same order.
    pub async fn execute(
        &self,
        runtime: &Arc<Coordinators>,
        requests: &[StateRequest],
    ) -> Vec<Result<Outcome, ErrorCode>> {
        // An operation keeps this outcome if its shard does not respond.
        let mut outcomes = vec![Err(ErrorCode::CoordinatorNotAvailable); requests.len()];
        let Some(count) = Self::partition_count(runtime) else { return outcomes };

        let mut by_shard: BTreeMap<PartitionId, (Vec<usize>, Vec<&StateRequest>)> = BTreeMap::new();
        for (position, request) in requests.iter().enumerate() {
            let (positions, requests) =
                by_shard.entry(request.key.state_partition(count)).or_default();
            positions.push(position);
            requests.push(request);
        }

        let calls = by_shard.into_iter().map(|(partition, (positions, requests))| async move {
            let outcomes = self.execute_in(runtime, partition, StateRequests(requests)).await?;
            Some(positions.into_iter().zip(outcomes))
        });

        for (position, outcome) in join_all(calls).await.into_iter().flatten().flatten() {
            if let Some(slot) = outcomes.get_mut(position) {
                *slot = outcome;
            }
        }
        outcomes
    }

    /// The outcomes of the operations of one shard; `None` if it does not respond.
    async fn execute_in(
        &self,
        runtime: &Arc<Coordinators>,
        shard: PartitionId,
        requests: StateRequests<'_>,
    ) -> Option<Vec<Result<Outcome, ErrorCode>>> {
        let response = async {
            let pending = self.submit_to(runtime, internal_client(), shard, &requests).await;
            pending.ok()?.response().await.ok()
        };
        // A check has no record whose replication would show that this shard still has the latest state.
        let has_checks = requests.0.iter().any(|request| is_check(request));
        let is_confirmed = async {
            let partition = has_checks.then(|| Self::leader_partition(runtime, shard));
            let Some(Ok(partition)) = partition else { return false };
            runtime.core.confirm_leadership(&partition, CONFIRMATION_TIMEOUT).await
        };
        let (response, is_confirmed) = join(response, is_confirmed).await;

        let mut outcomes = response?.0;
        for (request, outcome) in requests.0.iter().zip(&mut outcomes) {
            if is_check(request) && !is_confirmed {
                *outcome = Err(ErrorCode::NotCoordinator);
            }
        }
        Some(outcomes)
    }

    /// Lowers the state in a shard during a restore. Returns whether all of it is lowered and replicated.
    pub async fn lower(&self, runtime: &Arc<Coordinators>, shard: PartitionId) -> bool {
        match self.submit_to(runtime, internal_client(), shard, &LowerStates).await {
            Ok(pending) => pending.response().await.is_ok_and(|lowered| lowered.0),
            Err(_) => false,
        }
    }

    /// Calls [`ShareCoordinator::prune`] regularly.
    pub async fn prune_regularly(runtime: Arc<Coordinators>) {
        loop {
            tokio::time::sleep(PRUNE_INTERVAL).await;
            runtime.share_state.prune(&runtime).await;
        }
    }

    /// Deletes the records that no load needs.
    pub async fn prune(&self, runtime: &Arc<Coordinators>) {
        for shard in self.loaded_shards() {
            let partition = &shard.partition;
            let index = partition.tp.partition;
            let Ok(pending) =
                self.submit_to(runtime, internal_client(), index, &RequiredOffset).await
            else {
                continue;
            };

            // Each share partition has a snapshot at or after `start`, which replaces its earlier
            // records. The response waits until these snapshots are replicated, so the next leader
            // has them too.
            if let Ok(Some(start)) = pending.response().await
                && !partition.has_ended()
            {
                // A failure is logged, and the next round deletes these records.
                let _ = partition.delete_before(start);
            }
        }
    }
}

/// Whether an operation only checks the epochs of a share partition.
fn is_check(request: &StateRequest) -> bool {
    matches!(&request.operation, Operation::Write(write) if write.change == StateChange::default())
}
