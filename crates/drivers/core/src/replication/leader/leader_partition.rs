//! Leader state of one partition with followers: the replication state machine and its effects.
//!
//! Every method is called under the lock of the partition, so followers receive effects in the order of
//! the decisions. A method for an event returns the high watermark if it advanced.
//!
//! **Invariants**
//! - A subscription is removed from both the partition and the session: if the partition ends it, it
//!   calls [`FollowerSession::end`]; if the session ends it, [`LeaderPartition::on_unsubscribed`] is
//!   called.
//! - [`LagTimers`] always contains the earliest deadline of the state machine; earlier timers may be
//!   obsolete.
//!
//! **Not here:** decisions (`chronik-replication`).
//!
//! [`LagTimers`]: crate::replication::leader::lag_timers::LagTimers

use std::sync::Arc;
use std::time::Duration;

use chronik_log::Log;
use chronik_replication::{
    IsrView, Leader, LeaderEffects, LeaderInit, OutboxSlot, PartitionAck, PartitionSubscribe,
    PartitionView, PendingSend, ProposalOutcome, PushContent, StreamKind, SubscribeResponse,
    SubscriptionId,
};
use chronik_types::{BrokerId, ErrorCode, LeaderEpoch, MinIsr, Monotonic, Offset, TopicPartition};

use crate::partition::CommittedState;
use crate::replication::leader::LeaderRuntime;
use crate::replication::leader::follower_session::FollowerSession;
use crate::replication::log_position::{is_far_behind, log_position};

/// The interval in which a partition checks whether its in-sync followers without a subscription are reachable.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Drives the replication state machine of one led partition, and carries out its effects.
pub struct LeaderPartition {
    tp: TopicPartition,
    runtime: Arc<LeaderRuntime>,
    leader: Leader,
    subscribers: Vec<Subscriber>,
    /// The earliest deadline of this partition in [`LeaderRuntime::timers`].
    timer: Option<Monotonic>,
    /// `min.insync.replicas`.
    configured_min_isr: MinIsr,
    /// See [`chronik_metadata::SlowReplicas::min_isr`].
    lowest_min_isr: usize,
}

/// An accepted subscription and the session that serves it.
struct Subscriber {
    session: Arc<FollowerSession>,
    slot: OutboxSlot,
    subscription: SubscriptionId,
}

impl Subscriber {
    fn is(&self, follower: BrokerId, subscription: SubscriptionId) -> bool {
        self.session.follower == follower && self.subscription == subscription
    }
}

/// The largest epoch of `log` up to the last one of a follower, and its end. A log that a mirror copies lacks the epoch of
/// its leader, so that of a follower can have a later one.
pub fn end_of_followers_epoch(log: &Log, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
    match crate::mutations::reset_follower_with_later_epoch() {
        true => log.end_offset_for_epoch(epoch),
        false => log.end_offset_for_epoch(epoch.min(log.leader_epoch())),
    }
}

impl LeaderPartition {
    /// Creates the leader state for the leader epoch of `committed`. Also returns the high watermark if it
    /// advanced.
    pub fn new(
        runtime: &Arc<LeaderRuntime>,
        tp: TopicPartition,
        committed: &CommittedState,
        min_isr: MinIsr,
        log: &Log,
    ) -> (Self, Option<Offset>) {
        let proposed = runtime.idle_additions.proposed(tp, committed.state.partition_epoch);
        let lowest_min_isr = committed.slow_replicas.min_isr;
        let init = LeaderInit {
            broker_id: runtime.me,
            partition: view(committed),
            min_isr: min_isr.at_least(lowest_min_isr),
            replica_lag_time_max: runtime.replica_lag_time_max,
            log: log_position(log),
            high_watermark: log.high_watermark(),
            proposed: if crate::mutations::forget_idle_additions() { &[] } else { &proposed },
        };
        let now = runtime.clock.monotonic();
        let (mut leader, effects) = Leader::new(now, &init);
        leader.set_awaited(now, committed.slow_replicas.awaited);

        let runtime = Arc::clone(runtime);
        let mut partition = Self {
            tp,
            runtime,
            leader,
            subscribers: Vec::new(),
            timer: None,
            configured_min_isr: min_isr,
            lowest_min_isr,
        };
        let high_watermark = partition.run(effects);
        (partition, high_watermark)
    }

    /// See [`Leader::is_under_min_isr`].
    pub fn is_under_min_isr(&self) -> bool {
        self.leader.is_under_min_isr()
    }

    /// See [`Leader::shows_high_watermark`].
    pub fn shows_high_watermark(&self) -> bool {
        self.leader.shows_high_watermark(self.now())
    }

    /// See [`Leader::is_high_watermark_current`].
    pub fn is_high_watermark_current(&self) -> bool {
        self.leader.is_high_watermark_current()
    }

    /// See [`Leader::maximal_isr`].
    pub fn maximal_isr(&self) -> Vec<BrokerId> {
        self.leader.maximal_isr().collect()
    }

    /// See [`Leader::isr_len`].
    pub fn isr_len(&self) -> usize {
        self.leader.isr_len()
    }

    /// Whether a follower is in the in-sync set.
    pub fn is_in_sync(&self, follower: BrokerId) -> bool {
        self.leader.followers().any(|replica| replica.id == follower && replica.in_sync)
    }

    /// The subscribed in-sync followers with their durable end offsets.
    pub fn followers_in_sync(&self) -> Vec<(BrokerId, Offset)> {
        let in_sync = self.leader.followers().filter(|replica| replica.in_sync);
        in_sync.filter_map(|replica| Some((replica.id, replica.durable?))).collect()
    }

    /// The lagging followers, each with the time at which it started to lag.
    pub fn lagging_followers(&self) -> Vec<(BrokerId, Monotonic)> {
        let followers = self.leader.followers();
        followers.filter_map(|replica| Some((replica.id, replica.lagging_since?))).collect()
    }

    /// Records were appended; `end` is the new log end offset.
    pub fn on_append(&mut self, end: Offset) -> Option<Offset> {
        let effects = self.leader.on_append(self.now(), end);
        self.run(effects)
    }

    /// Everything below `durable_end` is durable on this broker.
    pub fn on_durable(&mut self, durable_end: Offset) -> Option<Offset> {
        let effects = self.leader.on_durable(self.now(), durable_end);
        self.run(effects)
    }

    /// Processes a subscription request and passes the response to the follower's session.
    pub fn on_subscribe(
        &mut self,
        session: &Arc<FollowerSession>,
        request: &PartitionSubscribe,
        log: &Log,
    ) -> Option<Offset> {
        let now = self.now();
        // The log may contain appends that were not reported yet.
        let advanced = self.on_append(log.end());
        let epochs = |epoch| end_of_followers_epoch(log, epoch);
        let (from, broker_epoch) = (session.follower, session.broker_epoch);
        let (response, effects) =
            self.leader.on_subscribe(now, from, broker_epoch, request, &epochs);
        self.remove_subscriber(from, Some(session));
        if !matches!(response, SubscribeResponse::Accepted(_)) {
            session.respond(request, response);
            return self.run(effects).or(advanced);
        }
        let subscription = request.subscription;
        let stream = if is_far_behind(log, request.log.end) {
            StreamKind::CatchUp
        } else {
            StreamKind::Live
        };
        let Some(slot) = session.accept(request, response, stream) else {
            // The session was closed meanwhile.
            let high_watermark = self.run(effects);
            return self.on_unsubscribed(from, subscription).or(high_watermark).or(advanced);
        };
        if request.log.end < log.end() {
            session.mark(slot, subscription, true);
        }
        self.subscribers.push(Subscriber { session: Arc::clone(session), slot, subscription });
        self.run(effects).or(advanced)
    }

    /// More records are durable on a follower.
    pub fn on_ack(
        &mut self,
        session: &FollowerSession,
        ack: &PartitionAck,
        log: &Log,
    ) -> Option<Offset> {
        let (from, log_end) = (session.follower, || log.end());
        if self.leader.on_follower_start(from, ack.subscription, ack.log_start) {
            self.runtime.follower_starts.notify_waiters();
        }
        let effects = self.leader.on_ack(self.now(), from, ack.subscription, ack.durable, log_end);
        let mut subscribers = self.subscribers.iter();
        if let Some(subscriber) = subscribers.find(|s| s.is(from, ack.subscription)) {
            session.on_acknowledged(subscriber.slot, ack.subscription, ack.durable);
        }
        self.run(effects)
    }

    /// The follower or its session ended a subscription.
    pub fn on_unsubscribed(
        &mut self,
        follower: BrokerId,
        subscription: SubscriptionId,
    ) -> Option<Offset> {
        self.subscribers.retain(|subscriber| !subscriber.is(follower, subscription));
        let effects = self.leader.on_unsubscribed(self.now(), follower, subscription);
        self.run(effects)
    }

    /// Sends the remaining records of `pending` on the stream `to`.
    pub fn switch_stream(&self, session: &FollowerSession, pending: &PendingSend, to: StreamKind) {
        let replica = self.leader.followers().find(|replica| replica.id == session.follower);
        let durable = replica.and_then(|replica| replica.durable).unwrap_or(Offset::ZERO);
        session.switch_stream(pending, to, durable);
    }

    /// The partition changed in the committed image, but its leader epoch did not.
    pub fn on_committed(&mut self, committed: &CommittedState) -> Option<Offset> {
        // The minimum comes first, because the same image can leave this leader alone in the in-sync set.
        let mut advanced = None;
        if self.lowest_min_isr != committed.slow_replicas.min_isr {
            self.lowest_min_isr = committed.slow_replicas.min_isr;
            advanced = self.set_min_isr(self.configured_min_isr);
        }

        self.leader.set_awaited(self.now(), committed.slow_replicas.awaited);
        let effects = self.leader.on_committed(self.now(), view(committed));
        let high_watermark = self.run(effects).or(advanced);

        let removed: Vec<_> = self
            .subscribers
            .iter()
            .map(|subscriber| subscriber.session.follower)
            .filter(|id| !self.leader.followers().any(|replica| replica.id == *id))
            .collect();
        for follower in removed {
            self.remove_subscriber(follower, None);
        }
        high_watermark
    }

    /// The outcome of a proposal that was made in the leader epoch `epoch`.
    pub fn on_proposal_outcome(
        &mut self,
        epoch: LeaderEpoch,
        outcome: ProposalOutcome<'_>,
    ) -> Option<Offset> {
        let effects = self.leader.on_proposal_outcome(self.now(), epoch, outcome);
        self.run(effects)
    }

    /// The broker of a follower is active again.
    pub fn on_follower_active(&mut self) -> Option<Offset> {
        let effects = self.leader.on_follower_active(self.now());
        self.run(effects)
    }

    /// A timer of this partition expired. See [`Leader::remove_unreachable`].
    pub fn on_deadline(
        &mut self,
        is_unreachable: impl Fn(BrokerId, Monotonic) -> bool,
    ) -> Option<Offset> {
        self.timer = None;
        let effects = self.leader.remove_unreachable(self.now(), is_unreachable);
        self.run(effects)
    }

    /// `min.insync.replicas` changed.
    pub fn set_min_isr(&mut self, min_isr: MinIsr) -> Option<Offset> {
        self.configured_min_isr = min_isr;
        let effects = self.leader.set_min_isr(self.now(), min_isr.at_least(self.lowest_min_isr));
        self.run(effects)
    }

    /// See [`Leader::on_purge`].
    pub fn on_purge(&mut self, end: Offset) -> bool {
        self.leader.on_purge(end)
    }

    /// See [`Leader::low_watermark`].
    pub fn low_watermark(&self, is_live: impl Fn(BrokerId) -> bool) -> Option<Offset> {
        self.leader.low_watermark(is_live)
    }

    /// The log start offset advanced.
    pub fn on_log_start_moved(&mut self, start: Offset) -> Option<Offset> {
        let effects = self.leader.set_log_start(self.now(), start);
        self.run(effects)
    }

    /// Ends all subscriptions, because this broker is no longer the leader or the leader epoch changed.
    pub fn end(&mut self) {
        for subscriber in std::mem::take(&mut self.subscribers) {
            subscriber.session.end(self.tp, subscriber.subscription, ErrorCode::FencedLeaderEpoch);
        }
    }

    fn now(&self) -> Monotonic {
        self.runtime.clock.monotonic()
    }

    /// Removes the subscription of a follower and notifies its session. The session `renewed_in` is not
    /// notified, because it replaces the subscription.
    fn remove_subscriber(&mut self, follower: BrokerId, renewed_in: Option<&Arc<FollowerSession>>) {
        let tp = self.tp;
        self.subscribers.retain(|subscriber| {
            if subscriber.session.follower != follower {
                return true;
            }
            if !renewed_in.is_some_and(|session| Arc::ptr_eq(session, &subscriber.session)) {
                let code = ErrorCode::NotLeaderOrFollower;
                subscriber.session.end(tp, subscriber.subscription, code);
            }
            false
        });
    }

    /// Applies the effects of a decision. Returns the high watermark if it advanced.
    fn run(&mut self, effects: LeaderEffects) -> Option<Offset> {
        if effects.push > PushContent::Nothing {
            let records = effects.push == PushContent::Records;
            for subscriber in &self.subscribers {
                subscriber.session.mark(subscriber.slot, subscriber.subscription, records);
            }
        }
        if let Some(proposal) = effects.proposal {
            self.runtime.isr_changes.propose(self.tp, proposal);
        }
        let check = self.leader.has_unsubscribed_member().then(|| self.now().after(CHECK_INTERVAL));
        if let Some(at) = self.leader.next_deadline().into_iter().chain(check).min()
            && self.timer.is_none_or(|timer| at < timer)
        {
            self.timer = Some(at);
            self.runtime.timers.add(at, self.tp);
        }
        effects.high_watermark
    }
}

impl std::fmt::Debug for LeaderPartition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let subscribers: Vec<_> =
            self.subscribers.iter().map(|s| (s.session.follower, s.subscription)).collect();
        f.debug_struct("LeaderPartition")
            .field("leader", &self.leader)
            .field("subscribers", &subscribers)
            .field("timer", &self.timer)
            .finish_non_exhaustive()
    }
}

fn view(committed: &CommittedState) -> PartitionView<'_> {
    let state = &committed.state;
    PartitionView {
        replicas: &state.replicas,
        min_isr_limit: chronik_metadata::min_isr::limit(&state.replicas, state.adding_replicas()),
        isr: IsrView {
            isr: &state.isr,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
        },
    }
}
