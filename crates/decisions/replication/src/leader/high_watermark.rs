//! High watermark of a partition leader. Only [`Leader::advance_high_watermark`] changes it.

use std::time::Duration;

use chronik_types::{Monotonic, Offset};

use super::Leader;
use super::isr::ProposalState;
use crate::follower_progress::FollowerProgress;
use crate::messages::PartitionSubscribe;
use crate::mutations;

/// The time in which running followers subscribe to a new leader.
const SUBSCRIPTION_TIME: Duration = Duration::from_secs(2);

impl Leader {
    /// Whether Fetch responses to consumers contain the high watermark. While replicas are down or full, it does not
    /// become current, but consumers must still find the end of what they can read, as with Kafka. A leader that has
    /// learned no high watermark must not call its log empty.
    #[must_use]
    pub fn shows_high_watermark(&self, now: Monotonic) -> bool {
        let is_settled = now.since(self.elected_at) >= SUBSCRIPTION_TIME;
        self.is_high_watermark_current() || (is_settled && self.high_watermark > self.log_start)
    }

    /// Takes the high watermark of a follower whose log is a prefix of this one. The former leader knows a higher one
    /// than its followers. With too few in-sync replicas, acknowledged records would otherwise stay unreadable.
    pub(super) fn inherit_high_watermark(&mut self, request: &PartitionSubscribe) {
        let committed = request.high_watermark.min(request.log.end).min(self.epoch_start);
        self.inherited_high_watermark = self.inherited_high_watermark.max(committed);
    }

    /// Advances the high watermark as far as the maximal in-sync set allows. Returns it if it changed.
    pub(super) fn advance_high_watermark(&mut self, now: Monotonic) -> Option<Offset> {
        let inherited = self.inherited_high_watermark.min(self.durable);
        let lower_bound = self.high_watermark.max(self.log_start).max(inherited);
        let replicated = self.replicated_end().unwrap_or(lower_bound);
        let awaited = self.awaited_end(now, replicated).unwrap_or(replicated);
        let advanced = replicated.min(awaited).max(lower_bound);
        if advanced == self.high_watermark {
            return None;
        }

        if advanced > lower_bound {
            self.assert_replicated(advanced);
        }
        self.high_watermark = advanced;
        Some(advanced)
    }

    /// Asserts that the records below `end` survive each clean election, because producers are about to learn that.
    fn assert_replicated(&self, end: Offset) {
        let mut electable = self.followers.iter().filter(|follower| follower.in_maximal_isr());
        let is_on_followers = electable.all(|follower| follower.durable() >= Some(end));
        assert!(is_on_followers, "the high watermark {end} passes an in-sync follower: {self:?}");
        assert!(self.durable >= end, "the high watermark {end} passes the leader's sync: {self:?}");
        assert!(!self.is_under_min_isr(), "too few replicas are in sync for {end}: {self:?}");
    }

    /// The lowest durable end offset in the maximal in-sync set. `None` if a member is not subscribed,
    /// or too few replicas are in sync.
    fn replicated_end(&self) -> Option<Offset> {
        if self.is_under_min_isr() && !mutations::ignore_min_isr() {
            return None;
        }
        let mut lowest =
            if mutations::ignore_leader_durable_end() { self.end } else { self.durable };
        for follower in self.followers.iter().filter(|follower| self.limits(follower)) {
            match follower.durable() {
                Some(durable) => lowest = lowest.min(durable),
                None if mutations::ignore_disconnected_members() => {}
                None => return None,
            }
        }
        Some(lowest)
    }

    /// Whether a follower limits the high watermark.
    fn limits(&self, follower: &FollowerProgress) -> bool {
        if mutations::ignore_proposed_additions() {
            return follower.in_committed_isr;
        }
        let is_in_flight = matches!(self.proposal, ProposalState::InFlight { .. });
        if mutations::remove_before_commit() && is_in_flight && follower.lagging_since.is_some() {
            return false;
        }
        follower.in_maximal_isr()
    }
}
