//! AlterPartition requests: the proposed in-sync set changes that this broker sends to the controller.
//!
//! **Invariants**
//! - One request is in flight at a time; proposals made meanwhile share the next one.
//! - Every proposal gets exactly one response. A change that may have been committed is reported as
//!   unknown, never as refused.
//!
//! **Not here:** making proposals (`chronik-replication`), checking them (`chronik-controller`).

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_controller::{
    AlterPartition, AlterPartitionData, AlterPartitionResult, ApiError, PartitionState, Request,
    Response,
};
use chronik_metadata::MetadataImage;
use chronik_replication::{IsrProposal, IsrView, ProposalOutcome};
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, TopicPartition};

use crate::Core;
use crate::controller::ControllerError;
use crate::replication::leader::leader_partition::LeaderPartition;

const TIMEOUT: Duration = Duration::from_secs(10);

/// Sends the queued proposals, one request at a time.
pub(crate) async fn run(core: &Core) {
    loop {
        let proposals = core.replication.leader.isr_changes.next().await;
        send(core, proposals).await;
    }
}

async fn send(core: &Core, mut proposals: Vec<(TopicPartition, IsrProposal)>) {
    let (me, options) = (core.options.node_id, core.options.controller());
    let image = core.image();
    proposals.retain_mut(|(tp, proposal)| {
        let is_valid = remove_inactive(&options, &image, me, *tp, proposal);
        if !is_valid {
            respond(core, *tp, proposal, ProposalOutcome::Refused(ErrorCode::IneligibleReplica));
        }
        is_valid
    });
    if proposals.is_empty() {
        return;
    }
    let partitions = proposals.iter().map(|(tp, proposal)| data(*tp, proposal)).collect();
    match request(core, partitions).await {
        Ok(results) => deliver(core, &proposals, results),
        Err(outcome) => {
            proposals.iter().for_each(|(tp, proposal)| respond(core, *tp, proposal, outcome))
        }
    }
}

/// Sends one request. An error is the outcome of all its proposals.
pub(super) async fn request(
    core: &Core,
    partitions: Vec<AlterPartitionData>,
) -> Result<Vec<AlterPartitionResult>, ProposalOutcome<'static>> {
    let (me, image) = (core.options.node_id, core.image());
    let others = image.brokers().map(|other| other.id).filter(|other| *other != me);
    let is_unconnected = |other: &BrokerId| core.replication.leader.session(*other).is_none();
    let request = AlterPartition {
        unconnected: others.filter(is_unconnected).collect(),
        broker_id: me,
        broker_epoch: core.controller.broker_epoch().borrow().unwrap_or(BrokerEpoch::NONE),
        partitions,
    };
    let refusal =
        match core.controller.send(Request::AlterPartition(request), core.after(TIMEOUT)).await {
            Ok(Response::AlterPartition(Ok(results))) => return Ok(results),
            Ok(Response::AlterPartition(Err(error))) => error,
            Err(ControllerError::Rejected(reason)) => {
                ApiError::new(ErrorCode::UnknownServerError, reason)
            }
            Ok(_) | Err(_) => return Err(ProposalOutcome::Unknown),
        };
    tracing::info!(error = %refusal, "AlterPartition request refused");
    Err(ProposalOutcome::Refused(refusal.code))
}

/// Removes the replicas on inactive brokers, and new ones on full disks, from a proposal, because the controller
/// would refuse the whole proposal. Returns `false` if the remaining proposal changes nothing.
fn remove_inactive(
    options: &chronik_controller::Options,
    image: &MetadataImage,
    me: BrokerId,
    tp: TopicPartition,
    proposal: &mut IsrProposal,
) -> bool {
    let proposed = proposal.new_isr.len();
    let current = image.partition(tp).map_or(&[][..], |state| &state.isr);
    proposal.new_isr.retain(|(id, epoch)| {
        let is_same = |found: BrokerEpoch| *epoch == BrokerEpoch::NONE || found == *epoch;
        let has_space = chronik_controller::disks_allow_in_isr(options, image, tp, *id);
        *id == me
            || image.broker(*id).is_some_and(|b| b.is_active() && has_space && is_same(b.epoch))
    });
    let is_change = proposal.new_isr.len() != current.len()
        || proposal.new_isr.iter().any(|(id, _)| !current.contains(id));
    // The leader may propose the current set, to resolve an earlier proposal with an unknown outcome.
    proposal.new_isr.len() == proposed || is_change
}

fn data(tp: TopicPartition, proposal: &IsrProposal) -> AlterPartitionData {
    AlterPartitionData {
        topic_id: tp.topic_id,
        partition: tp.partition,
        leader_epoch: proposal.leader_epoch,
        partition_epoch: proposal.partition_epoch,
        new_isr: proposal.new_isr.clone(),
        recovering: false,
    }
}

fn deliver(
    core: &Core,
    proposals: &[(TopicPartition, IsrProposal)],
    results: Vec<AlterPartitionResult>,
) {
    let mut by_partition: BTreeMap<_, _> = results
        .into_iter()
        .map(|result| {
            let tp = TopicPartition { topic_id: result.topic_id, partition: result.partition };
            (tp, result.result)
        })
        .collect();
    let (mut shrunk, mut expanded, mut refused) = (0, 0, 0);
    for (tp, proposal) in proposals {
        match by_partition.remove(tp) {
            Some(Ok(state)) => {
                let (removed, added) = size_change(core, *tp, proposal, &state);
                (shrunk, expanded) = (shrunk + removed, expanded + added);
                respond(core, *tp, proposal, ProposalOutcome::Committed(view(&state)));
            }
            Some(Err(error)) => {
                tracing::debug!(%tp, %error, "in-sync set change refused");
                refused += 1;
                respond(core, *tp, proposal, ProposalOutcome::Refused(error.code));
            }
            None => respond(core, *tp, proposal, ProposalOutcome::Unknown),
        }
    }
    let partitions = proposals.len();
    tracing::info!(partitions, shrunk, expanded, refused, "in-sync sets changed");
    core.metrics.cluster.isr_changed(shrunk, expanded);
}

fn view(state: &PartitionState) -> IsrView<'_> {
    IsrView {
        isr: &state.isr,
        leader_epoch: state.leader_epoch,
        partition_epoch: state.partition_epoch,
    }
}

/// The numbers of replicas by which an in-sync set shrank and expanded.
fn size_change(
    core: &Core,
    tp: TopicPartition,
    proposal: &IsrProposal,
    state: &PartitionState,
) -> (u64, u64) {
    let before = core
        .partitions
        .opened(tp)
        .and_then(|partition| partition.read_leader(LeaderPartition::isr_len));
    let Some(before) = before.filter(|_| state.partition_epoch > proposal.partition_epoch) else {
        return (0, 0);
    };
    let after = state.isr.len();
    tracing::debug!(%tp, isr = ?state.isr, state.partition_epoch, "in-sync set changed");
    (before.saturating_sub(after) as u64, after.saturating_sub(before) as u64)
}

fn respond(core: &Core, tp: TopicPartition, proposal: &IsrProposal, outcome: ProposalOutcome<'_>) {
    if let Some(partition) = core.partitions.opened(tp) {
        let epoch = proposal.leader_epoch;
        partition.update_leader(|leader| leader.on_proposal_outcome(epoch, outcome));
    }
}
