//! Partition leader in one leader epoch: tracks its followers, advances the high watermark and proposes
//! in-sync sets.
//!
//! # Usage
//!
//! The driver has one `Leader` per led partition with records to replicate, under the lock of the
//! partition, and creates a new one for each leader epoch. Every call returns [`LeaderEffects`]: a new
//! high watermark, a proposal to send as AlterPartition, and the content to send to followers. Every
//! call may change [`Leader::next_deadline`]. The driver reports exactly one outcome for each
//! [`IsrProposal`] ([`Leader::on_proposal_outcome`]); a timeout is [`ProposalOutcome::Unknown`].
//!
//! **Invariants**
//! - The high watermark never decreases. When it advances, it is at most the durable end offset of the
//!   leader and of each member of the *maximal* in-sync set, as acknowledged in its accepted subscription.
//!   It also advances to a high watermark of an earlier leader, which all these replicas have reached.
//! - The maximal in-sync set has the members of the committed set and every replica whose proposed
//!   addition may still be committed. A proposed removal has no effect before it is committed.
//! - The driver may report an append after its sync, or after a follower has acknowledged it. The leader
//!   accepts these events in any order.
//! - At most one proposal is in flight.
//! - A committed change invalidates all proposals of lower partition epochs. It therefore also resolves
//!   a proposal of unknown outcome. If no other change is needed, the leader proposes the current set
//!   again for this purpose.
//! - The leader proposes a replica for the in-sync set only when its durable end offset has reached both the
//!   high watermark and the start of this leader epoch: it then has every acknowledged record.
//!
//! **Not here:** the records to send to a follower ([`crate::Outbox`]); waiting requests; validation of
//! in-sync sets (`chronik-controller`).

mod awaited_follower;
mod deletion;
mod high_watermark;
mod isr;
mod types;

use std::time::Duration;

use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, MinIsr, Monotonic, Offset};
use smallvec::SmallVec;

use self::awaited_follower::AwaitedFollower;
use self::isr::ProposalState;
pub use self::types::{
    FollowerStatus, IsrProposal, IsrView, LeaderEffects, LeaderInit, PartitionView,
    ProposalOutcome, PushContent,
};

use crate::append_times::AppendTimes;
use crate::divergence::{EpochIndex, LogComparison, compare};
use crate::follower_progress::{AcceptedSubscription, FollowerProgress};
use crate::messages::{LeaderWatermarks, PartitionSubscribe, SubscribeResponse};
use crate::mutations;
use crate::subscription::SubscriptionId;

/// State machine of a partition leader: its followers, the in-sync set and the high watermark.
#[derive(Debug)]
pub struct Leader {
    broker_id: BrokerId,
    leader_epoch: LeaderEpoch,
    partition_epoch: i32,
    /// The other replicas, in the order of the assignment.
    followers: SmallVec<FollowerProgress, 2>,
    min_isr: MinIsr,
    /// Never below the controller's [`PartitionView::min_isr_limit`] in `partition_epoch`.
    min_isr_limit: usize,
    replica_lag_time_max: Duration,
    /// The log end offset at the start of this leader epoch.
    epoch_start: Offset,
    /// The time at which this leader epoch began.
    elected_at: Monotonic,
    /// The highest high watermark that a follower has brought from earlier leaders; at most `epoch_start`.
    inherited_high_watermark: Offset,
    log_start: Offset,
    end: Offset,
    durable: Offset,
    high_watermark: Offset,
    /// All tombstones and transaction markers that compaction has removed were below this offset.
    purged_end: Offset,
    /// The number of removals in this leader epoch.
    purges: u32,
    append_times: AppendTimes,
    proposal: ProposalState,
    /// Consecutive failed proposals.
    failures: u32,
    awaited: Option<Box<AwaitedFollower>>,
}

impl Leader {
    /// Starts a leader epoch. There are no subscriptions yet, so the high watermark can only advance if no
    /// other replica is in sync.
    pub fn new(now: Monotonic, init: &LeaderInit<'_>) -> (Self, LeaderEffects) {
        let high_watermark = if mutations::reset_high_watermark_on_election() {
            Offset::ZERO
        } else {
            init.high_watermark
        };
        let mut leader = Self {
            broker_id: init.broker_id,
            leader_epoch: init.partition.isr.leader_epoch,
            partition_epoch: init.partition.isr.partition_epoch,
            followers: SmallVec::new(),
            min_isr: init.min_isr,
            min_isr_limit: init.partition.min_isr_limit,
            replica_lag_time_max: init.replica_lag_time_max,
            epoch_start: init.log.end,
            elected_at: now,
            inherited_high_watermark: Offset::ZERO,
            log_start: init.log.start,
            end: init.log.end,
            durable: init.log.durable,
            high_watermark: high_watermark.max(init.log.start),
            purged_end: init.log.purged.end,
            purges: 0,
            append_times: AppendTimes::default(),
            proposal: ProposalState::Idle,
            failures: 0,
            awaited: None,
        };
        leader.set_replicas(init.partition.replicas);
        leader.set_isr(now, init.partition.isr.isr);
        for follower in &mut leader.followers {
            follower.addition_uncertain = init.proposed.contains(&follower.id);
        }
        let effects = leader.update(now);
        (leader, effects)
    }

    /// Handles an append; `end` is the new log end offset.
    pub fn on_append(&mut self, now: Monotonic, end: Offset) -> LeaderEffects {
        let push = self.set_end(now, end);
        if push == PushContent::Nothing {
            return LeaderEffects::default();
        }
        self.update(now).with(push)
    }

    /// Raises the log end offset to `end`, if it is higher.
    fn set_end(&mut self, now: Monotonic, end: Offset) -> PushContent {
        if end <= self.end {
            return PushContent::Nothing;
        }
        for follower in self.followers.iter_mut().filter(|follower| follower.in_maximal_isr()) {
            follower.lagging_since.get_or_insert(now);
        }
        if !self.followers.is_empty() {
            self.append_times.push(now, self.end, self.replica_lag_time_max);
        }
        self.end = end;
        PushContent::Records
    }

    /// Handles a sync: everything below `durable` is durable on this broker, which implies that it was
    /// appended.
    pub fn on_durable(&mut self, now: Monotonic, durable: Offset) -> LeaderEffects {
        let durable =
            if mutations::ignore_unreported_appends() { durable.min(self.end) } else { durable };
        if durable <= self.durable {
            return LeaderEffects::default();
        }
        let push = self.set_end(now, durable);
        self.durable = durable;
        self.update(now).with(push)
    }

    /// Handles a subscription request. It ends the earlier subscription of the follower, so the driver
    /// passes only requests of the newest session of a follower. Before this call, the driver calls
    /// [`Leader::on_append`] with the log end offset. Otherwise a follower that has all records would
    /// have to truncate those whose append is not reported yet.
    pub fn on_subscribe(
        &mut self,
        now: Monotonic,
        from: BrokerId,
        broker_epoch: BrokerEpoch,
        request: &PartitionSubscribe,
        epochs: &dyn EpochIndex,
    ) -> (SubscribeResponse, LeaderEffects) {
        let refuse = |code| (SubscribeResponse::Refused(code), LeaderEffects::default());
        if request.leader_epoch < self.leader_epoch {
            return refuse(ErrorCode::FencedLeaderEpoch);
        }
        // A log with a later epoch implies a newer leader, which is not yet in the metadata image of
        // this broker.
        if request.leader_epoch > self.leader_epoch || request.log.last_epoch > self.leader_epoch {
            return refuse(ErrorCode::UnknownLeaderEpoch);
        }
        let Some(at) = self.followers.iter().position(|follower| follower.id == from) else {
            return refuse(ErrorCode::ReplicaNotAvailable);
        };
        self.end_subscription(now, at);
        let reset = SubscribeResponse::Reset { start: self.log_start, purged: self.purged() };
        let response = match compare(self.log_start, self.end, epochs, &request.log) {
            LogComparison::Prefix if self.lacks_purged(&request.log) => reset,
            LogComparison::Prefix => {
                let accepted = AcceptedSubscription {
                    id: request.subscription,
                    broker_epoch,
                    durable: request.log.durable.min(request.log.end),
                    log_start: request.log.start,
                };
                if let Some(follower) = self.followers.get_mut(at) {
                    follower.subscription = Some(accepted);
                    follower.is_unreachable = false;
                }
                self.inherit_high_watermark(request);
                self.update_lag(now, at);
                SubscribeResponse::Accepted(LeaderWatermarks {
                    high_watermark: self.high_watermark,
                    log_start: self.log_start,
                })
            }
            LogComparison::Diverges { epoch, end } => SubscribeResponse::Diverges { epoch, end },
            LogComparison::OutOfRange => reset,
        };
        (response, self.update(now))
    }

    /// Handles an acknowledgement: everything below `durable` is durable on the follower. It is ignored
    /// unless `subscription` is the accepted one. `log_end` reads the log end offset; it is called only
    /// if `durable` is beyond the reported log end offset.
    pub fn on_ack(
        &mut self,
        now: Monotonic,
        from: BrokerId,
        subscription: SubscriptionId,
        durable: Offset,
        log_end: impl FnOnce() -> Offset,
    ) -> LeaderEffects {
        let Some(at) = self.followers.iter().position(|follower| follower.id == from) else {
            return LeaderEffects::default();
        };
        let is_unreported = durable > self.end && !mutations::ignore_unreported_appends();
        let push = if is_unreported { self.set_end(now, log_end()) } else { PushContent::Nothing };
        let end = self.end;
        let Some(accepted) =
            self.followers.get_mut(at).and_then(|follower| follower.subscription.as_mut())
        else {
            return LeaderEffects::default().with(push);
        };
        let is_current = accepted.id == subscription || mutations::count_stale_acknowledgements();
        // An offset beyond the log end offset is invalid; counting it could cause data loss.
        if !is_current || durable > end || durable <= accepted.durable {
            return LeaderEffects::default().with(push);
        }
        accepted.durable = durable;
        self.update_lag(now, at);
        self.update(now).with(push)
    }

    /// Handles the end of a subscription: the follower or this broker ended it, or its stream
    /// disconnected.
    pub fn on_unsubscribed(
        &mut self,
        now: Monotonic,
        from: BrokerId,
        subscription: SubscriptionId,
    ) -> LeaderEffects {
        let found = self.followers.iter().position(|follower| {
            follower.id == from
                && follower.subscription.is_some_and(|accepted| accepted.id == subscription)
        });
        let Some(at) = found else { return LeaderEffects::default() };
        self.end_subscription(now, at);
        self.update(now)
    }

    /// Applies a committed state of the partition. A state with another leader epoch is ignored, because
    /// the driver then replaces this leader.
    pub fn on_committed(&mut self, now: Monotonic, view: PartitionView<'_>) -> LeaderEffects {
        if view.isr.leader_epoch != self.leader_epoch
            || view.isr.partition_epoch < self.partition_epoch
        {
            return LeaderEffects::default();
        }
        self.set_replicas(view.replicas);
        self.min_isr_limit = view.min_isr_limit;
        self.apply_view(now, view.isr);
        self.update(now)
    }

    /// The time of the next call of [`Leader::on_deadline`]. `None` while no member of the in-sync set
    /// lags, no proposal has to be retried, and no follower is awaited.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Monotonic> {
        let for_proposal = match self.proposal {
            ProposalState::InFlight { .. } => None,
            ProposalState::Backoff { until } => Some(until),
            ProposalState::Idle => self
                .followers
                .iter()
                .filter(|follower| follower.in_committed_isr)
                .filter_map(|follower| follower.lagging_since)
                .map(|since| since.after(self.replica_lag_time_max))
                .min(),
        };
        for_proposal.into_iter().chain(self.awaited_until()).min()
    }

    /// Proposes the removal of followers that lag for too long, and retries a failed proposal, if due.
    pub fn on_deadline(&mut self, now: Monotonic) -> LeaderEffects {
        self.update(now)
    }

    /// Changes `min.insync.replicas`.
    pub fn set_min_isr(&mut self, now: Monotonic, min_isr: MinIsr) -> LeaderEffects {
        self.min_isr = min_isr;
        self.update(now)
    }

    /// Raises the log start offset to `start`, if it is higher.
    pub fn set_log_start(&mut self, now: Monotonic, start: Offset) -> LeaderEffects {
        if start <= self.log_start {
            return LeaderEffects::default();
        }
        self.log_start = start;
        self.update(now).with(PushContent::Watermarks)
    }

    /// The leader epoch.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// The high watermark: everything below this offset is durable on every in-sync replica.
    #[must_use]
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Whether the high watermark has reached all records that consumers could read under earlier leaders.
    /// Until then the latest offset is not available (KIP-207).
    #[must_use]
    pub fn is_high_watermark_current(&self) -> bool {
        self.high_watermark >= self.epoch_start
    }

    /// The size of the committed in-sync set, with the leader.
    #[must_use]
    pub fn isr_len(&self) -> usize {
        1 + self.followers.iter().filter(|follower| follower.in_committed_isr).count()
    }

    /// The followers in the maximal in-sync set.
    pub fn maximal_isr(&self) -> impl Iterator<Item = BrokerId> + '_ {
        let members = self.followers.iter().filter(|follower| follower.in_maximal_isr());
        members.map(|follower| follower.id)
    }

    /// Whether the in-sync set is smaller than `min.insync.replicas`, or than its limit if
    /// that is lower. The broker then rejects `acks=all`, and the high watermark does not advance.
    #[must_use]
    pub fn is_under_min_isr(&self) -> bool {
        self.isr_len() < self.min_isr.of(self.min_isr_limit)
    }

    /// The followers, in the order of the assignment.
    pub fn followers(&self) -> impl Iterator<Item = FollowerStatus> + '_ {
        self.followers.iter().map(|follower| FollowerStatus {
            id: follower.id,
            in_sync: follower.in_committed_isr,
            subscription: follower.subscription.map(|accepted| accepted.id),
            durable: follower.durable(),
            lagging_since: follower.lagging_since,
        })
    }

    fn end_subscription(&mut self, now: Monotonic, at: usize) {
        if let Some(follower) = self.followers.get_mut(at)
            && follower.subscription.take().is_some()
            && follower.in_maximal_isr()
        {
            follower.lagging_since.get_or_insert(now);
        }
    }

    /// Updates `lagging_since` of a follower after its durable end offset advanced.
    fn update_lag(&mut self, now: Monotonic, at: usize) {
        let Some(follower) = self.followers.get_mut(at) else { return };
        let durable = follower.durable().unwrap_or(Offset::ZERO);
        if durable >= self.end {
            follower.lagging_since = None;
        } else if let Some(since) = follower.lagging_since {
            let appended = self.append_times.appended_by(durable, now, self.replica_lag_time_max);
            follower.lagging_since = Some(since.max(appended));
        }
        let members = self.followers.iter().filter(|follower| follower.in_maximal_isr());
        match members.map(|follower| follower.durable().unwrap_or(Offset::ZERO)).min() {
            Some(lowest) if lowest < self.end => self.append_times.remove_below(lowest),
            _ => self.append_times.clear(),
        }
    }

    /// Advances the high watermark and makes a proposal, if possible. Runs after every state change.
    fn update(&mut self, now: Monotonic) -> LeaderEffects {
        let high_watermark = self.advance_high_watermark(now);
        let push =
            if high_watermark.is_some() { PushContent::Watermarks } else { PushContent::Nothing };
        LeaderEffects { high_watermark, proposal: self.propose(now), push }
    }
}

#[cfg(test)]
mod tests;
