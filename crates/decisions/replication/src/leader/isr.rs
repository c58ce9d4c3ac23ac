//! In-sync set of a partition leader: the committed set, and the proposals to change it.

use std::time::Duration;

use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Monotonic};

use super::{IsrProposal, IsrView, Leader, LeaderEffects, ProposalOutcome};
use crate::follower_progress::FollowerProgress;
use crate::mutations;

/// The delay after a failed proposal. It doubles with each consecutive failure.
const PROPOSAL_BACKOFF: Duration = Duration::from_millis(50);
/// The maximum number of times that the delay doubles.
const BACKOFF_DOUBLINGS_MAX: u32 = 5;

/// Whether the error implies that the proposal was not committed and never will be. After other errors
/// it may be committed: `NewLeaderElected`, for example, means that the proposed set was committed
/// together with a new leader.
fn is_definitive(code: ErrorCode) -> bool {
    mutations::treat_every_error_as_refused()
        || matches!(
            code,
            ErrorCode::NotController
                | ErrorCode::StaleBrokerEpoch
                | ErrorCode::FencedLeaderEpoch
                | ErrorCode::InvalidUpdateVersion
                | ErrorCode::IneligibleReplica
                | ErrorCode::InvalidRequest
                | ErrorCode::UnknownTopicId
                | ErrorCode::UnknownTopicOrPartition
        )
}

#[derive(Clone, Copy, Debug)]
pub(super) enum ProposalState {
    /// No proposal is in flight.
    Idle,
    /// A proposal that is based on this partition epoch is in flight.
    InFlight { partition_epoch: i32 },
    /// The last proposal failed; the next one is made at `until` or later.
    Backoff { until: Monotonic },
}

impl Leader {
    /// Retries a failed proposal immediately after the broker of a follower has become active again,
    /// because the controller then accepts it in the in-sync set.
    pub fn on_follower_active(&mut self, now: Monotonic) -> LeaderEffects {
        if matches!(self.proposal, ProposalState::Backoff { .. }) {
            self.proposal = ProposalState::Idle;
            self.failures = 0;
        }
        self.update(now)
    }

    /// Whether a member of the in-sync set has no subscription. The driver then calls
    /// [`Leader::remove_unreachable`] regularly.
    #[must_use]
    pub fn has_unsubscribed_member(&self) -> bool {
        self.followers.iter().any(FollowerProgress::is_unsubscribed_member)
    }

    /// As [`Leader::on_deadline`], and proposes the removal of members without a subscription that are unreachable,
    /// however short their lag. `is_unreachable` gets a broker and the start of its lag.
    pub fn remove_unreachable(
        &mut self,
        now: Monotonic,
        is_unreachable: impl Fn(BrokerId, Monotonic) -> bool,
    ) -> LeaderEffects {
        for follower in &mut self.followers {
            follower.is_unreachable = follower.is_unsubscribed_member()
                && follower.lagging_since.is_some_and(|since| is_unreachable(follower.id, since));
        }
        self.on_deadline(now)
    }

    /// Handles the outcome of the proposal in flight. Outcomes of proposals that this broker made in
    /// another leader epoch are ignored.
    pub fn on_proposal_outcome(
        &mut self,
        now: Monotonic,
        leader_epoch: LeaderEpoch,
        outcome: ProposalOutcome<'_>,
    ) -> LeaderEffects {
        if leader_epoch != self.leader_epoch {
            return LeaderEffects::default();
        }
        let ProposalState::InFlight { partition_epoch } = self.proposal else {
            return LeaderEffects::default();
        };
        if let ProposalOutcome::Committed(view) = outcome
            && view.leader_epoch == self.leader_epoch
            && view.partition_epoch > self.partition_epoch
        {
            // The change can have completed a reassignment, after which all replicas count. Only the image shows
            // that, and it can arrive after further outcomes.
            self.min_isr_limit = 1 + self.followers.len();
            self.apply_view(now, view);
        }
        let is_unknown = match outcome {
            // With another leader epoch, the set is not applied here but can contain the proposed replicas.
            ProposalOutcome::Committed(view) => view.leader_epoch != self.leader_epoch,
            ProposalOutcome::Refused(code) => !is_definitive(code),
            ProposalOutcome::Unknown => true,
        };
        for follower in &mut self.followers {
            follower.addition_uncertain |= follower.addition_proposed
                && is_unknown
                && !mutations::treat_unknown_outcomes_as_refused();
            follower.addition_proposed = false;
        }
        if self.partition_epoch > partition_epoch {
            // The next proposal is based on a newer state, so no backoff is needed.
            self.proposal = ProposalState::Idle;
        } else {
            let factor = 2u32.saturating_pow(self.failures.min(BACKOFF_DOUBLINGS_MAX));
            self.failures = self.failures.saturating_add(1);
            self.proposal = ProposalState::Backoff { until: now.after(PROPOSAL_BACKOFF * factor) };
        }
        self.update(now)
    }

    pub(super) fn set_replicas(&mut self, replicas: &[BrokerId]) {
        let mut old = std::mem::take(&mut self.followers);
        self.followers = replicas
            .iter()
            .filter(|id| **id != self.broker_id)
            .map(|id| {
                let known = old.iter().position(|follower| follower.id == *id);
                known.map_or_else(|| FollowerProgress::new(*id), |at| old.swap_remove(at))
            })
            .collect();
    }

    /// Applies a committed in-sync set, if it is newer than the current one.
    pub(super) fn apply_view(&mut self, now: Monotonic, view: IsrView<'_>) {
        if view.partition_epoch <= self.partition_epoch {
            return;
        }
        self.partition_epoch = view.partition_epoch;
        self.failures = 0;
        self.set_isr(now, view.isr);
        if matches!(self.proposal, ProposalState::Backoff { .. }) {
            self.proposal = ProposalState::Idle;
        }
    }

    /// Replaces the committed in-sync set. Proposals of lower partition epochs cannot be committed any more.
    pub(super) fn set_isr(&mut self, now: Monotonic, isr: &[BrokerId]) {
        // The outcome of a proposal can include a replica that is not yet in the metadata image of this
        // broker.
        for id in isr.iter().filter(|id| **id != self.broker_id) {
            if !self.followers.iter().any(|follower| follower.id == *id) {
                self.followers.push(FollowerProgress::new(*id));
            }
        }
        let end = self.end;
        for follower in &mut self.followers {
            follower.in_committed_isr = isr.contains(&follower.id);
            follower.addition_proposed = false;
            follower.addition_uncertain = false;
            follower.is_unreachable &= follower.in_committed_isr;
            if !follower.in_committed_isr || follower.is_caught_up_to(end) {
                follower.lagging_since = None;
            } else {
                follower.lagging_since.get_or_insert(now);
            }
        }
    }

    /// Proposes a new in-sync set, if a change is needed and no proposal is in flight.
    pub(super) fn propose(&mut self, now: Monotonic) -> Option<IsrProposal> {
        match self.proposal {
            ProposalState::Idle => {}
            ProposalState::Backoff { until } if until <= now => self.proposal = ProposalState::Idle,
            ProposalState::InFlight { .. } | ProposalState::Backoff { .. } => return None,
        }
        // If an addition is uncertain and no longer needed, the current set is proposed again. Its
        // commit invalidates the earlier proposal.
        let is_settled = |follower: &FollowerProgress| {
            self.should_be_in_sync(follower, now) == follower.in_committed_isr
                && (follower.in_committed_isr || !follower.addition_uncertain)
        };
        if self.followers.iter().all(is_settled) {
            return None;
        }
        let mut new_isr = vec![(self.broker_id, BrokerEpoch::NONE)];
        for at in 0..self.followers.len() {
            let follower = self.followers.get(at)?;
            let is_member = self.should_be_in_sync(follower, now);
            let end = self.end;
            let follower = self.followers.get_mut(at)?;
            follower.addition_proposed = is_member && !follower.in_committed_isr;
            if follower.addition_proposed {
                let acknowledged = self.high_watermark.max(self.epoch_start);
                assert!(
                    follower.durable() >= Some(acknowledged),
                    "a new in-sync replica lacks records below {acknowledged}: {follower:?}"
                );
                follower.lagging_since = (!follower.is_caught_up_to(end)).then_some(now);
            }
            if is_member {
                let subscription = follower.subscription;
                let epoch =
                    subscription.map_or(BrokerEpoch::NONE, |accepted| accepted.broker_epoch);
                new_isr.push((follower.id, epoch));
            }
        }
        self.proposal = ProposalState::InFlight { partition_epoch: self.partition_epoch };
        Some(IsrProposal {
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            new_isr,
        })
    }

    fn should_be_in_sync(&self, follower: &FollowerProgress, now: Monotonic) -> bool {
        if follower.in_committed_isr {
            !self.is_out_of_sync(follower, now)
        } else {
            self.has_acknowledged_records(follower)
        }
    }

    /// Whether a member has to leave the in-sync set: it lags for too long, is unreachable, or has lost records
    /// that it acknowledged in an earlier subscription.
    fn is_out_of_sync(&self, follower: &FollowerProgress, now: Monotonic) -> bool {
        let lost_records = follower.durable().is_some_and(|durable| durable < self.high_watermark);
        lost_records
            || follower.is_unreachable
            || follower
                .lagging_since
                .is_some_and(|since| since.after(self.replica_lag_time_max) <= now)
    }

    /// Whether a follower has every record that was acknowledged to a client, under this leader or an
    /// earlier one.
    fn has_acknowledged_records(&self, follower: &FollowerProgress) -> bool {
        follower.durable().is_some_and(|durable| {
            durable >= self.high_watermark
                && (durable >= self.epoch_start || mutations::join_below_epoch_start())
        })
    }
}
