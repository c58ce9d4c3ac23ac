//! In-sync set proposals in flight between leaders and the simulated controller.

use chronik_types::{BrokerId, ErrorCode, LeaderEpoch};
use rand::RngExt;

use super::{Cluster, index};
use crate::tests::sim::broker::Role;
use crate::tests::sim::controller::CommittedState;
use crate::tests::sim::invariants::Violation;
use crate::{IsrProposal, ProposalOutcome};

#[derive(Debug)]
pub(super) struct ProposalRequest {
    from: BrokerId,
    broker_epoch: i64,
    proposal: IsrProposal,
    /// Whether the request timed out at the leader, which ignores a later reply.
    timed_out: bool,
}

#[derive(Debug)]
pub(super) struct ProposalReply {
    to: BrokerId,
    broker_epoch: i64,
    leader_epoch: LeaderEpoch,
    /// `None` if the outcome is unknown.
    result: Option<Result<CommittedState, ErrorCode>>,
}

impl ProposalRequest {
    fn reply(&self, result: Option<Result<CommittedState, ErrorCode>>) -> ProposalReply {
        ProposalReply {
            to: self.from,
            broker_epoch: self.broker_epoch,
            leader_epoch: self.proposal.leader_epoch,
            result,
        }
    }
}

impl Cluster {
    pub(super) fn send_proposal(&mut self, at: usize, proposal: IsrProposal) {
        let members = self.controller.state().isr.len();
        self.count(match proposal.new_isr.len().cmp(&members) {
            std::cmp::Ordering::Less => "removals",
            std::cmp::Ordering::Equal => "other proposals",
            std::cmp::Ordering::Greater => "additions",
        });
        let broker = &self.brokers[at];
        let (from, broker_epoch) = (broker.id, broker.epoch);
        self.requests.push(ProposalRequest { from, broker_epoch, proposal, timed_out: false });
    }

    pub(super) fn handle_random_proposal(&mut self) -> Result<(), Violation> {
        if !self.requests.is_empty() && self.chance(60) {
            let nth = self.rng.random_range(0..self.requests.len());
            if self.chance(self.unknown_outcomes) {
                self.time_out_request(nth);
                return Ok(());
            }
            self.handle_request(nth);
        } else if !self.replies.is_empty() {
            let nth = self.rng.random_range(0..self.replies.len());
            self.deliver_reply(nth)?;
        }
        Ok(())
    }

    /// A request times out at the leader. The controller may still handle it.
    fn time_out_request(&mut self, nth: usize) {
        let is_handled_later = self.chance(60);
        let request = &mut self.requests[nth];
        if !request.timed_out {
            request.timed_out = true;
            self.replies.push(request.reply(None));
            self.count("unknown outcomes");
        }
        if !is_handled_later {
            self.requests.remove(nth);
        }
    }

    /// The controller handles a proposal. Returns whether there was one.
    pub(super) fn handle_request(&mut self, nth: usize) -> bool {
        if nth >= self.requests.len() {
            return false;
        }
        let request = self.requests.remove(nth);
        let elects = self.chance(self.elections);
        let ProposalRequest { from, broker_epoch, proposal, .. } = &request;
        let result = self.controller.alter_partition(*from, *broker_epoch, proposal, elects);
        if request.timed_out {
            if result.is_ok() {
                self.count("late commits");
            }
            return true;
        }
        if result.is_err() {
            self.count("refusals");
        }
        self.replies.push(request.reply(Some(result)));
        true
    }

    /// The leader receives the outcome of a proposal. Returns whether there was one.
    pub(super) fn deliver_reply(&mut self, nth: usize) -> Result<bool, Violation> {
        if nth >= self.replies.len() {
            return Ok(false);
        }
        let reply = self.replies.remove(nth);
        let at = index(reply.to);
        let broker = &mut self.brokers[at];
        let mut out = vec![];
        if broker.up
            && broker.epoch == reply.broker_epoch
            && let Role::Leader { leader, .. } = &mut broker.role
        {
            let outcome = match &reply.result {
                Some(Ok(state)) => ProposalOutcome::Committed(state.isr_view()),
                Some(Err(code)) => ProposalOutcome::Refused(*code),
                None => ProposalOutcome::Unknown,
            };
            let effects = leader.on_proposal_outcome(self.now, reply.leader_epoch, outcome);
            broker.perform(effects, &mut out);
        }
        self.perform(at, out)?;
        Ok(true)
    }
}
