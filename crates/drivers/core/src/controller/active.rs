//! Active controller: handles requests, proposes their records and sends the responses.
//!
//! One [`ActiveController`] lasts from an activation until the node loses its leadership or a proposal
//! is lost.

use std::collections::VecDeque;

use chronik_controller::{Durability, LeaderGate, Release, Response, Voter};
use chronik_raft::{Leadership, Lease, ProposeError};
use chronik_types::{BrokerId, Monotonic, Offset};
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesOrdered;
use futures_util::{FutureExt, StreamExt};
use tokio::sync::watch;

use crate::controller::forwarding::ForwardOutcome;
use crate::controller::pending_responses::PendingResponses;
use crate::controller::request_batcher::RequestBatcher;
use crate::controller::{ControllerRuntime, QueuedRequest};
use crate::node::quorum_handover;

/// The maximum number of entries that are proposed and not yet applied.
const ENTRIES_IN_FLIGHT_MAX: usize = 64;

/// The reason for a deactivation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deactivation {
    /// The node has lost its leadership.
    LeadershipLost,
    /// A proposal was lost; the node may still be the leader.
    ProposalLost,
    /// All controller handles were dropped, or the quorum has stopped on this node.
    Stopped,
}

pub(super) struct ActiveController {
    leadership: Leadership,
    lease: watch::Receiver<Lease>,
    /// Whether this node has the leader lease, without which it must not propose.
    has_lease: bool,
    /// Syncs of the proposals on this node.
    synced: FuturesOrdered<BoxFuture<'static, ProposalResult>>,
    /// Commits of the proposals, applied on this node.
    applied: FuturesOrdered<BoxFuture<'static, ProposalResult>>,
    pending_responses: PendingResponses,
    /// Requests that are not handled yet.
    batcher: RequestBatcher<QueuedRequest>,
    /// Names of topics in proposals that this node has not synced, by sequence; only for debug logs.
    unsynced_topics: VecDeque<(u64, String)>,
}

/// The result of the sync or of the commit of a proposal.
struct ProposalResult {
    sequence: u64,
    proposed: Monotonic,
    result: Result<Offset, ProposeError>,
}

enum Event {
    LeadershipChanged,
    LeaseChanged,
    Synced(ProposalResult),
    Applied(ProposalResult),
    Request(Box<QueuedRequest>),
    BatchDeadline,
    ControllerDeadline,
    SuspicionsChanged,
    Stopped,
}

impl ActiveController {
    pub fn new(leadership: Leadership, lease: watch::Receiver<Lease>) -> Self {
        Self {
            leadership,
            lease,
            has_lease: true,
            synced: FuturesOrdered::new(),
            applied: FuturesOrdered::new(),
            pending_responses: PendingResponses::default(),
            batcher: RequestBatcher::default(),
            unsynced_topics: VecDeque::new(),
        }
    }

    /// Runs until the deactivation.
    pub async fn run(mut self, runtime: &mut ControllerRuntime) -> Deactivation {
        self.update_lease(runtime);
        Self::report_voters(runtime);
        loop {
            self.handle_batch(runtime);
            if let Err(reason) = self.propose(runtime).await {
                return self.deactivate(runtime, reason).await;
            }
            match self.next_event(runtime).await {
                Event::Stopped => {
                    self.reject_unhandled();
                    return Deactivation::Stopped;
                }
                Event::LeadershipChanged => {
                    return self.deactivate(runtime, Deactivation::LeadershipLost).await;
                }
                Event::LeaseChanged => self.update_lease(runtime),
                Event::Synced(proposal) => self.leader_synced(runtime, proposal),
                Event::Applied(proposal) => {
                    if let Err(reason) = self.applied(runtime, proposal) {
                        return self.deactivate(runtime, reason).await;
                    }
                }
                Event::Request(request) => self.add_to_batch(runtime, *request),
                Event::BatchDeadline => {}
                Event::ControllerDeadline => {
                    let now = runtime.env.clock.monotonic();
                    Self::hand_over_if_suspect(runtime, now);
                    Self::report_voters(runtime);
                    runtime.controller.on_deadline(now);
                }
                Event::SuspicionsChanged => Self::fence_crashed(runtime),
            }
        }
    }

    /// The other members of the quorum that have answered this node recently.
    fn responding_followers(runtime: &ControllerRuntime) -> Vec<BrokerId> {
        let mut followers = runtime.metadata.followers();
        followers.retain(|one| one.last_contact.is_some_and(|ago| ago < runtime.lease_time));
        followers.iter().map(|follower| follower.node_id).collect()
    }

    fn report_voters(runtime: &mut ControllerRuntime) {
        let me = runtime.controller.options().node_id;
        let responding = Self::responding_followers(runtime);
        let voter = |id| Voter { id, is_running: id == me || responding.contains(&id) };

        let members = runtime.metadata.members();
        let voting = members.iter().filter(|member| member.voter);
        let voters: Vec<_> = voting.map(|member| voter(member.node_id)).collect();
        runtime.controller.set_voters(runtime.env.clock.monotonic(), &voters);
    }

    /// Transfers the leadership if the brokers do not reach this node, and the other voters can do without it.
    fn hand_over_if_suspect(runtime: &mut ControllerRuntime, now: Monotonic) {
        let responding = Self::responding_followers(runtime);
        let mut voters = runtime.metadata.members();
        voters.retain(|member| member.voter);
        let others = voters.iter().filter(|voter| responding.contains(&voter.node_id)).count();
        if others * 2 > voters.len() && runtime.controller.suspects_itself(now, &responding) {
            let fault = "running brokers do not reach this controller";
            tracing::warn!("{fault}; check the firewall for its incoming connections");
            let (metadata, deadline) = (runtime.metadata.clone(), now.after(runtime.lease_time));
            tokio::spawn(
                async move { quorum_handover::transfer(&metadata, fault, deadline).await },
            );
        }
    }

    fn fence_crashed(runtime: &mut ControllerRuntime) {
        let suspicions = runtime.suspicions.borrow().clone();
        for (id, suspicion) in suspicions {
            if let Some(since) = suspicion.refusing_since
                && runtime.controller.on_broker_crash(runtime.env.clock.monotonic(), id, since)
            {
                tracing::info!(broker = %id, "broker refuses connections; fencing it");
            }
        }
    }

    async fn next_event(&mut self, runtime: &mut ControllerRuntime) -> Event {
        let accepts_requests = self.can_propose() && !self.batcher.is_full();
        let now = runtime.env.clock.monotonic();
        let controller_deadline = runtime.controller.next_deadline().filter(|_| self.has_lease);
        let controller_timer = controller_deadline.map(|at| at.since(now));
        let batch_deadline = self.batcher.deadline().filter(|_| self.can_propose());
        let batch_timer = batch_deadline.map(|at| at.since(now));
        tokio::select! {
            biased;
            now = runtime.metadata.leadership_changed(self.leadership) => {
                // An unchanged leadership means that the quorum has stopped on this node.
                if now == self.leadership { Event::Stopped } else { Event::LeadershipChanged }
            }
            changed = self.lease.changed() => match changed {
                Ok(()) => Event::LeaseChanged,
                Err(_) => Event::Stopped,
            },
            Some(proposal) = self.synced.next(), if !self.synced.is_empty() => {
                Event::Synced(proposal)
            }
            Some(proposal) = self.applied.next(), if !self.applied.is_empty() => {
                Event::Applied(proposal)
            }
            request = runtime.queue.recv(), if accepts_requests => {
                request.map(Box::new).map_or(Event::Stopped, Event::Request)
            }
            () = tokio::time::sleep(batch_timer.unwrap_or_default()), if batch_timer.is_some() => {
                Event::BatchDeadline
            }
            () = tokio::time::sleep(controller_timer.unwrap_or_default()),
                if controller_timer.is_some() => Event::ControllerDeadline,
            Ok(()) = runtime.suspicions.changed(), if self.has_lease => Event::SuspicionsChanged,
        }
    }

    fn can_propose(&self) -> bool {
        self.applied.len() < ENTRIES_IN_FLIGHT_MAX && self.has_lease
    }

    fn update_lease(&mut self, runtime: &mut ControllerRuntime) {
        let lease = *self.lease.borrow_and_update();
        let has_lease = lease.held && lease.epoch == self.leadership.epoch;
        if has_lease && !self.has_lease {
            runtime.controller.lease_returned(runtime.env.clock.monotonic());
        }
        self.has_lease = has_lease;
    }

    /// Adds a request and the requests queued behind it to the next batch.
    fn add_to_batch(&mut self, runtime: &mut ControllerRuntime, first: QueuedRequest) {
        let now = runtime.env.clock.monotonic();
        let bytes = first.request.request.metadata_bytes();
        self.batcher.add(first, bytes, now);
        while !self.batcher.is_full()
            && let Ok(queued) = runtime.queue.try_recv()
        {
            let bytes = queued.request.request.metadata_bytes();
            self.batcher.add(queued, bytes, now);
        }
    }

    /// Handles the requests of a batch when it is ready. They share an entry of the metadata log.
    fn handle_batch(&mut self, runtime: &mut ControllerRuntime) {
        let now = runtime.env.clock.monotonic();
        if self.can_propose() && self.batcher.is_ready(self.applied.len(), now) {
            for queued in self.batcher.take() {
                self.handle(runtime, queued);
            }
        }
    }

    /// Rejects the requests that were not handled, so that they can be retried.
    fn reject_unhandled(&mut self) {
        for queued in self.batcher.take() {
            let _ = queued.outcome.send(ForwardOutcome::NotController);
        }
    }

    fn handle(&mut self, runtime: &mut ControllerRuntime, queued: QueuedRequest) {
        let QueuedRequest { request, outcome } = queued;
        if outcome.is_closed() {
            // The client has received a timeout, so the request must not take effect now.
            return;
        }
        if !request.is_current(runtime.controller.speculative()) {
            let _ = outcome.send(ForwardOutcome::RightsChanged);
            return;
        }
        let context = runtime.context();
        let author = request.principal.as_deref().map(|name| (name, runtime.env.clock.wall()));
        let handled = runtime.controller.handle_with_author(&context, request.request, author);
        let Ok(handled) = handled else {
            let _ = outcome.send(ForwardOutcome::NotController);
            return;
        };
        let response = handled.response;
        match handled.release {
            Release::Now if self.may_be_outdated(runtime, &response) => {
                let _ = outcome.send(ForwardOutcome::NotController);
            }
            Release::Now => {
                let visible_at = runtime.metadata.committed().borrow().end();
                let _ = outcome.send(ForwardOutcome::Completed { response, visible_at });
            }
            Release::After { sequence, durability } => {
                self.batcher.proposed(durability == Durability::LeaderSynced);
                if durability == Durability::LeaderSynced {
                    self.log_created_topics(sequence, &response);
                }
                self.pending_responses.add(sequence, durability, response, outcome);
            }
        }
    }

    /// Whether a response without records can contradict a change that a successor has acknowledged. No proposal checks
    /// the leadership for such a response, and the target of a transfer does not wait for the end of the lease.
    fn may_be_outdated(&self, runtime: &ControllerRuntime, response: &Response) -> bool {
        // Brokers must keep their sessions during a transfer that fails.
        if matches!(response, Response::BrokerHeartbeat(_)) {
            return false;
        }
        let gate = self.leader_gate(runtime);
        gate.transfer_pending || !gate.same_term
    }

    fn log_created_topics(&mut self, sequence: u64, response: &Response) {
        if !tracing::enabled!(tracing::Level::DEBUG) {
            return;
        }
        let Response::CreateTopics(Ok(results)) = response else { return };
        for created in results.iter().filter(|result| result.result.is_ok()) {
            let name = &created.name;
            tracing::debug!("Leader creating topic '{name}' via metadata WAL (fast path)");
            self.unsynced_topics.push_back((sequence, name.clone()));
        }
    }

    /// Proposes the pending batches of the controller.
    async fn propose(&mut self, runtime: &mut ControllerRuntime) -> Result<(), Deactivation> {
        while self.can_propose() {
            let Some(batch) = runtime.controller.next_batch() else { return Ok(()) };
            let (sequence, proposed) = (batch.sequence, runtime.env.clock.monotonic());
            match runtime.metadata.propose(self.leadership.epoch, batch).await {
                Ok(proposal) => {
                    let result = move |result| ProposalResult { sequence, proposed, result };
                    self.synced.push_back(proposal.leader_synced.map(result).boxed());
                    self.applied.push_back(proposal.applied.map(result).boxed());
                }
                Err(error) => {
                    tracing::warn!(%error, sequence, "cannot propose a metadata change");
                    return Err(Deactivation::ProposalLost);
                }
            }
        }
        Ok(())
    }

    /// This node has synced a proposal. If the leader gate is open, sends the responses that need not
    /// wait for the commit.
    fn leader_synced(&mut self, runtime: &mut ControllerRuntime, proposal: ProposalResult) {
        // `applied` handles the error of a lost proposal.
        let Ok(offset) = proposal.result else { return };
        let sequence = proposal.sequence;
        let duration = runtime.env.clock.monotonic().since(proposal.proposed);
        runtime.metrics.metadata_written(duration);
        while let Some((_, name)) = self.unsynced_topics.pop_front_if(|(at, _)| *at <= sequence) {
            tracing::debug!("Wrote CreateTopic('{name}') to metadata WAL at offset {offset}");
        }
        if !self.pending_responses.waits_for_sync(sequence) {
            return;
        }
        match self.leader_gate(runtime).closed_by(runtime.backlog_age_max) {
            None => {
                runtime.controller.leader_synced(sequence);
                runtime.publish_acknowledged();
                let count = self.pending_responses.leader_synced(sequence);
                self.batcher.responded(count, runtime.env.clock.monotonic());
            }
            Some(reason) => {
                let count = self.pending_responses.fall_back_to_commit(sequence);
                (0..count).for_each(|_| runtime.metrics.waited_for_quorum(reason));
            }
        }
    }

    fn leader_gate(&self, runtime: &ControllerRuntime) -> LeaderGate {
        let status = runtime.metadata.leadership_status();
        LeaderGate {
            has_lease: status.has_lease,
            same_term: status.is_leader && status.epoch == self.leadership.epoch,
            transfer_pending: status.transfer_pending,
            backlog_age: status.backlog_age,
        }
    }

    /// A proposal is committed and applied on this node, or lost.
    fn applied(
        &mut self,
        runtime: &mut ControllerRuntime,
        proposal: ProposalResult,
    ) -> Result<(), Deactivation> {
        let sequence = proposal.sequence;
        let offset = match proposal.result {
            Ok(offset) => offset,
            Err(error) => {
                tracing::warn!(%error, sequence, "lost a proposed metadata change");
                if matches!(error, ProposeError::NotLeader | ProposeError::OutOfSequence) {
                    // All later proposals are based on this one, so they have no effect either.
                    self.pending_responses.reject_all();
                }
                return Err(Deactivation::ProposalLost);
            }
        };
        let duration = runtime.env.clock.monotonic().since(proposal.proposed);
        runtime.metrics.metadata_committed(duration);
        let is_active = runtime.controller.applied(&runtime.metadata.image());
        runtime.publish_acknowledged();
        if !is_active {
            return Err(Deactivation::ProposalLost);
        }
        let count = self.pending_responses.committed(sequence, offset.next());
        self.batcher.responded(count, runtime.env.clock.monotonic());
        Ok(())
    }

    /// Waits for the outcome of all proposals, so that the next activation starts after them. Responses
    /// whose outcome remains unknown are dropped.
    async fn deactivate(
        mut self,
        runtime: &mut ControllerRuntime,
        reason: Deactivation,
    ) -> Deactivation {
        self.reject_unhandled();
        while let Some(proposal) = self.next_applied(runtime).await {
            match proposal.result {
                Ok(offset) => {
                    self.pending_responses.committed(proposal.sequence, offset.next());
                }
                Err(ProposeError::NotLeader | ProposeError::OutOfSequence) => {
                    self.pending_responses.reject_all();
                }
                Err(ProposeError::Unknown | ProposeError::Stopped(_)) => break,
            }
        }
        let leads = runtime.metadata.leads(runtime.metadata.leadership());
        if reason == Deactivation::ProposalLost && !leads {
            return Deactivation::LeadershipLost;
        }
        reason
    }

    /// The result of the next proposal; `None` if there is none, or if it remains unknown because the
    /// leadership has changed.
    async fn next_applied(&mut self, runtime: &ControllerRuntime) -> Option<ProposalResult> {
        if self.applied.is_empty() {
            return None;
        }
        tokio::select! {
            biased;
            proposal = self.applied.next() => proposal,
            _ = runtime.metadata.leadership_changed(self.leadership) => None,
        }
    }
}
