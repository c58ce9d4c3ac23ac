//! Session of one follower at this leader: its subscriptions and the pending messages of its streams.
//!
//! ```text
//! partitions (each under its lock) ── mark, accept, end ──► FollowerSession ──► senders of its streams
//! ```
//!
//! **Invariants**
//! - A session holds offsets, never record buffers. Only its store stream keeps records, until their upload ends.
//! - The response to a subscription is sent before its first record: both are queued under one lock,
//!   and the live stream sends responses first.
//! - A closed session accepts no subscription.
//! - Lock order: a partition, then its sessions.
//!
//! **Not here:** the streams (`serve`), reading records (`push`).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use chronik_env::Clock;
use chronik_replication::{
    Credit, EndedSubscription, FollowerThrottle, OpenRequest, Outbox, OutboxSlot,
    PartitionSubscribe, PartitionSubscribeResponse, PendingSend, StreamKind, SubscribeResponse,
    SubscriptionId, ThrottleCredit, ThrottleGrant,
};
use chronik_types::{
    BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Monotonic, Offset, TopicPartition,
};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};

use crate::replication::leader::store_rounds::UploadingRecords;
use crate::replication::leader::throttles::CHECK_INTERVAL;

/// The subscriptions of one follower at this leader, and the pending messages of its streams.
pub struct FollowerSession {
    pub follower: BrokerId,
    /// The epoch of the follower's registration.
    pub broker_epoch: BrokerEpoch,
    /// All streams of a session carry this id.
    pub id: u64,
    /// The window of the live stream. The follower can append this many bytes at once.
    pub live_window: u64,
    /// The queue of the store stream, if the follower has opened one. The credit of that stream limits it.
    store_stream: OnceLock<mpsc::UnboundedSender<UploadingRecords>>,
    /// Whether the follower can download now.
    reads_store: AtomicBool,
    state: Mutex<SessionState>,
    live: Notify,
    catch_up: Notify,
    /// Shared by all sessions, because one task reads the records of all store streams.
    store: Arc<Notify>,
    retry: Notify,
}

struct SessionState {
    outbox: Outbox,
    live_credit: Credit,
    catch_up_credit: Credit,
    store_credit: Credit,
    control: PendingControlMessages,
    /// Subscriptions to partitions without records, which have no open log on this broker.
    idle: BTreeMap<TopicPartition, IdleSubscription>,
    /// Subscriptions that require a newer committed image than this broker has.
    waiting: BTreeMap<TopicPartition, PartitionSubscribe>,
    /// Subscriptions to process again, because their partition changed.
    retrying: Vec<PartitionSubscribe>,
    /// Subscriptions whose records wait for a replication quota, or for the memory of the follower.
    paused: BTreeMap<TopicPartition, Pause>,
    /// The credit for the replicas that the follower throttles.
    throttles: BTreeMap<FollowerThrottle, ThrottleCredit>,
    /// Whether there may be watermarks to send without records.
    watermarks_marked: bool,
    closed: bool,
}

#[derive(Clone, Copy, Debug)]
struct IdleSubscription {
    leader_epoch: LeaderEpoch,
    subscription: SubscriptionId,
}

#[derive(Clone, Copy, Debug)]
struct Pause {
    subscription: SubscriptionId,
    until: Monotonic,
}

/// Messages that the live stream sends before records.
#[derive(Default)]
pub struct PendingControlMessages {
    pub responses: Vec<PartitionSubscribeResponse>,
    pub ended: Vec<EndedSubscription>,
    pub throttle_requests: Vec<FollowerThrottle>,
}

impl FollowerSession {
    /// A session whose live stream was opened with `open`.
    pub fn new(follower: BrokerId, open: OpenRequest, store: Arc<Notify>) -> Self {
        let OpenRequest { broker_epoch, session: id, window, .. } = open;
        let state = SessionState {
            outbox: Outbox::default(),
            live_credit: Credit::new(window),
            catch_up_credit: Credit::new(0),
            store_credit: Credit::new(0),
            control: PendingControlMessages::default(),
            idle: BTreeMap::new(),
            waiting: BTreeMap::new(),
            retrying: Vec::new(),
            paused: BTreeMap::new(),
            throttles: BTreeMap::new(),
            watermarks_marked: false,
            closed: false,
        };
        Self {
            follower,
            broker_epoch,
            id,
            live_window: window,
            store_stream: OnceLock::new(),
            reads_store: AtomicBool::new(false),
            state: Mutex::new(state),
            live: Notify::new(),
            catch_up: Notify::new(),
            store,
            retry: Notify::new(),
        }
    }

    /// Responds to a subscription without accepting it.
    pub fn respond(&self, request: &PartitionSubscribe, response: SubscribeResponse) {
        let mut state = self.state.lock();
        state.idle.remove(&request.tp);
        state.outbox.end(request.tp);
        state.control.responses.push(response_to(request, response));
        self.live.notify_one();
    }

    /// Accepts a subscription. `None` if the session is closed.
    pub fn accept(
        &self,
        request: &PartitionSubscribe,
        response: SubscribeResponse,
        stream: StreamKind,
    ) -> Option<OutboxSlot> {
        let mut state = self.state.lock();
        if state.closed {
            return None;
        }
        let PartitionSubscribe { tp, leader_epoch, subscription, log, .. } = *request;
        state.idle.remove(&tp);
        state.control.responses.push(response_to(request, response));
        let slot = state.outbox.subscribe(tp, leader_epoch, subscription, log.end, stream);
        self.live.notify_one();
        Some(slot)
    }

    /// Accepts a subscription to a partition without records.
    pub fn accept_idle(&self, request: &PartitionSubscribe, response: SubscribeResponse) {
        let mut state = self.state.lock();
        let PartitionSubscribe { tp, leader_epoch, subscription, .. } = *request;
        state.outbox.end(tp);
        state.idle.insert(tp, IdleSubscription { leader_epoch, subscription });
        state.control.responses.push(response_to(request, response));
        self.live.notify_one();
    }

    /// Whether there is an idle subscription to a partition in this leader epoch.
    pub fn is_idle(&self, tp: TopicPartition, epoch: LeaderEpoch) -> bool {
        self.state.lock().idle.get(&tp).is_some_and(|idle| idle.leader_epoch == epoch)
    }

    /// Removes the idle subscription to a partition, because its log is opened. `None` if there is no
    /// idle subscription in this leader epoch.
    pub fn take_idle(&self, tp: TopicPartition, epoch: LeaderEpoch) -> Option<SubscriptionId> {
        let idle = self.state.lock().idle.remove(&tp)?;
        (idle.leader_epoch == epoch).then_some(idle.subscription)
    }

    /// Keeps a subscription request until its partition changes in the committed image.
    pub fn wait_for_image(&self, request: &PartitionSubscribe) {
        self.state.lock().waiting.insert(request.tp, *request);
    }

    /// The leader epoch or the replicas of the partition changed in the committed image.
    pub fn image_changed(&self, tp: TopicPartition) {
        let mut state = self.state.lock();
        if let Some(request) = state.waiting.remove(&tp) {
            state.retrying.push(request);
            self.retry.notify_one();
        }
    }

    /// Retries all subscriptions that wait for the committed image, because its earlier changes were not
    /// reported.
    pub fn image_followed(&self) {
        let mut state = self.state.lock();
        let SessionState { waiting, retrying, .. } = &mut *state;
        retrying.extend(std::mem::take(waiting).into_values());
        self.retry.notify_one();
    }

    /// Waits until there are subscriptions to retry, and returns them.
    pub async fn retried(&self) -> Vec<PartitionSubscribe> {
        loop {
            let retrying = std::mem::take(&mut self.state.lock().retrying);
            if !retrying.is_empty() {
                return retrying;
            }
            self.retry.notified().await;
        }
    }

    /// Marks a subscription that has new records or, if `records` is false, only new watermarks.
    pub fn mark(&self, slot: OutboxSlot, subscription: SubscriptionId, records: bool) {
        let mut state = self.state.lock();
        if records {
            let kind = state.outbox.mark_data(slot, subscription);
            self.wake(kind);
        } else {
            state.outbox.mark_watermark(slot, subscription);
            if !std::mem::replace(&mut state.watermarks_marked, true) {
                self.live.notify_one();
            }
        }
    }

    /// The partitions of the subscriptions that are not idle.
    pub fn open_partitions(&self) -> Vec<TopicPartition> {
        self.state.lock().outbox.subscriptions().map(|(tp, _)| tp).collect()
    }

    /// Everything below `durable` is durable on the follower.
    pub fn on_acknowledged(&self, slot: OutboxSlot, subscription: SubscriptionId, durable: Offset) {
        let kind = self.state.lock().outbox.on_acknowledged(slot, subscription, durable);
        self.wake(kind);
    }

    /// Sends the remaining records of a subscription on the stream `to`, after the follower has
    /// acknowledged all sent records; `durable` is its last acknowledgement.
    pub fn switch_stream(&self, pending: &PendingSend, to: StreamKind, durable: Offset) {
        let kind = self.state.lock().outbox.switch_stream(pending, to, durable);
        self.wake(kind);
    }

    /// Ends a subscription and notifies the follower.
    pub fn end(&self, tp: TopicPartition, subscription: SubscriptionId, code: ErrorCode) {
        let mut state = self.state.lock();
        if state.outbox.unsubscribe(tp, subscription) {
            state.control.ended.push(EndedSubscription { tp, subscription, code });
            self.live.notify_one();
        }
    }

    /// Ends a subscription that the follower ended. Returns `true` if the partition must be notified.
    pub fn unsubscribe(&self, tp: TopicPartition, subscription: SubscriptionId) -> bool {
        let mut state = self.state.lock();
        state.waiting.remove(&tp);
        state.retrying.retain(|request| request.tp != tp || request.subscription != subscription);
        if state.idle.get(&tp).is_some_and(|idle| idle.subscription == subscription) {
            state.idle.remove(&tp);
        }
        state.outbox.unsubscribe(tp, subscription)
    }

    /// Closes the session. Returns the subscriptions whose partitions must be notified.
    pub fn close(&self) -> Vec<(TopicPartition, SubscriptionId)> {
        let mut state = self.state.lock();
        state.closed = true;
        state.idle.clear();
        state.waiting.clear();
        let subscriptions: Vec<_> = state.outbox.subscriptions().collect();
        state.outbox = Outbox::default();
        self.live.notify_one();
        self.catch_up.notify_one();
        subscriptions
    }

    pub fn is_closed(&self) -> bool {
        self.state.lock().closed
    }

    pub fn take_control_messages(&self) -> PendingControlMessages {
        std::mem::take(&mut self.state.lock().control)
    }

    /// The next subscription with records for this stream, and the credit in bytes. `None` if there are
    /// no records or no credit, or if subscription responses must be sent first.
    pub fn next_send(&self, kind: StreamKind) -> Option<(PendingSend, u64)> {
        let mut state = self.state.lock();
        // The follower must receive the response to a subscription before its records.
        if kind == StreamKind::Live && !state.control.responses.is_empty() {
            return None;
        }
        let credit = state.credit(kind);
        if !credit.is_open() {
            return None;
        }
        let available = credit.available();
        let SessionState { outbox, paused, .. } = &mut *state;
        let is_paused = |pending: &PendingSend| {
            paused.get(&pending.tp).is_some_and(|pause| pause.subscription == pending.subscription)
        };
        // The end of a pause queues the subscription again.
        let pending = std::iter::from_fn(|| outbox.next(kind)).find(|pending| !is_paused(pending));
        Some((pending?, available))
    }

    /// Sends no records of a subscription until `until`.
    pub fn pause(
        self: &Arc<Self>,
        clock: &Arc<dyn Clock>,
        tp: TopicPartition,
        subscription: SubscriptionId,
        until: Monotonic,
    ) {
        let mut state = self.state.lock();
        // A short pause for the memory of the follower must not end a long one for a quota.
        let running = state.paused.get(&tp).filter(|pause| pause.subscription == subscription);
        let until = running.map_or(until, |pause| pause.until.max(until));
        if state.paused.insert(tp, Pause { subscription, until }).is_none() {
            let (session, clock) = (Arc::clone(self), Arc::clone(clock));
            tokio::spawn(async move { session.resume(&*clock, tp).await });
        }
    }

    /// Waits for the end of a pause, which can be extended.
    async fn resume(&self, clock: &dyn Clock, tp: TopicPartition) {
        while let Some(left) = self.end_pause(clock.monotonic(), tp) {
            tokio::time::sleep(left).await;
        }
    }

    /// Ends a pause. Returns the remaining time if it is not over.
    fn end_pause(&self, now: Monotonic, tp: TopicPartition) -> Option<Duration> {
        let mut state = self.state.lock();
        let pause = state.paused.get(&tp).copied()?;
        let left = pause.until.since(now);
        if !left.is_zero() {
            return Some(left);
        }
        state.paused.remove(&tp);
        let slot = state.outbox.slot(tp)?;
        let kind = state.outbox.mark_data(slot, pause.subscription);
        self.wake(kind);
        None
    }

    /// The bytes that a throttled subscription may send. `None` if it has to wait for the next grant.
    pub fn throttle_credit(
        &self,
        throttle: FollowerThrottle,
        pending: &PendingSend,
        now: Monotonic,
    ) -> Option<u64> {
        let mut state = self.state.lock();
        let credit = state.throttles.entry(throttle).or_default();
        let available = credit.available(now);
        if available > 0 {
            return Some(available);
        }

        if credit.wait(pending) {
            state.control.throttle_requests.push(throttle);
            self.live.notify_one();
        }
        None
    }

    pub fn spend_throttle_credit(&self, throttle: FollowerThrottle, bytes: u64, now: Monotonic) {
        self.state.lock().throttles.entry(throttle).or_default().spend(bytes, now);
    }

    /// Adds the credit of a grant after its delay.
    pub async fn on_throttle_grant(&self, clock: &dyn Clock, grant: ThrottleGrant) {
        let ThrottleGrant { throttle, bytes, delay_millis } = grant;
        let mut delay = Duration::from_millis(delay_millis.into());
        while delay > CHECK_INTERVAL && !self.is_closed() {
            tokio::time::sleep(CHECK_INTERVAL).await;
            delay = delay.saturating_sub(CHECK_INTERVAL);
            self.requeue_throttled(throttle);
        }
        if !delay.is_zero() {
            tokio::time::sleep(delay.min(CHECK_INTERVAL)).await;
        }

        self.state.lock().throttles.entry(throttle).or_default().grant(bytes, clock.monotonic());
        self.requeue_throttled(throttle);
    }

    fn requeue_throttled(&self, throttle: FollowerThrottle) {
        let mut state = self.state.lock();
        for (slot, subscription) in state.throttles.entry(throttle).or_default().take_waiting() {
            self.wake(state.outbox.mark_data(slot, subscription));
        }
    }

    /// The records of a subscription below `next` were sent; `end` is the leader's log end offset.
    pub fn on_sent(
        &self,
        kind: StreamKind,
        pending: &PendingSend,
        bytes: u64,
        next: Offset,
        end: Offset,
    ) {
        let mut state = self.state.lock();
        state.credit(kind).spend(bytes);
        state.outbox.on_sent(pending, next, end);
    }

    /// Queues a subscription again, because its records were not sent.
    pub fn requeue(&self, pending: &PendingSend) {
        self.state.lock().outbox.mark_data(pending.slot, pending.subscription);
    }

    /// Whether there may be watermarks to send without records.
    pub fn has_watermarks(&self) -> bool {
        self.state.lock().watermarks_marked
    }

    /// Removes and returns up to `max` subscriptions with watermarks to send without records. The caller
    /// reads the watermarks, because a partition must not be locked under the lock of a session.
    pub fn take_watermarks(&self, max: usize) -> Vec<(TopicPartition, SubscriptionId)> {
        let mut marked = Vec::new();
        let mut state = self.state.lock();
        state.outbox.take_watermarks(max, |tp, subscription| {
            marked.push((tp, subscription));
            None
        });
        state.watermarks_marked = marked.len() >= max;
        marked
    }

    /// The follower opened its catch-up stream, which may have `window` bytes in flight.
    pub fn open_catch_up(&self, window: u64) {
        self.state.lock().catch_up_credit = Credit::new(window);
        self.catch_up.notify_one();
    }

    /// The follower opened its store stream, which may have `window` bytes in flight. Returns the records for that
    /// stream; `None` if the session already has one.
    pub(super) fn open_store(
        &self,
        window: u64,
    ) -> Option<mpsc::UnboundedReceiver<UploadingRecords>> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.store_stream.set(sender).ok()?;
        self.state.lock().store_credit = Credit::new(window);
        self.store.notify_one();
        Some(receiver)
    }

    pub fn has_store_stream(&self) -> bool {
        self.store_stream.get().is_some()
    }

    /// Queues records for the store stream. If that has ended, the follower starts a new session.
    pub(super) fn send_stored(&self, records: UploadingRecords) {
        if let Some(stream) = self.store_stream.get() {
            let _ = stream.send(records);
        }
    }

    pub fn reads_store(&self) -> bool {
        self.reads_store.load(Ordering::Relaxed)
    }

    pub fn set_reads_store(&self, reads_store: bool) {
        self.reads_store.store(reads_store, Ordering::Relaxed);
    }

    /// Adds credit for `bytes` that the follower has processed.
    pub fn grant(&self, kind: StreamKind, bytes: u64) {
        if self.state.lock().credit(kind).grant(bytes) {
            self.wake(Some(kind));
        }
    }

    /// Waits until this stream may have messages to send.
    pub async fn woken(&self, kind: StreamKind) {
        self.sender_of(kind).notified().await;
    }

    fn wake(&self, kind: Option<StreamKind>) {
        if let Some(kind) = kind {
            self.sender_of(kind).notify_one();
        }
    }

    fn sender_of(&self, kind: StreamKind) -> &Notify {
        match kind {
            StreamKind::Live => &self.live,
            StreamKind::CatchUp => &self.catch_up,
            StreamKind::Store => &self.store,
        }
    }
}

impl SessionState {
    fn credit(&mut self, kind: StreamKind) -> &mut Credit {
        match kind {
            StreamKind::Live => &mut self.live_credit,
            StreamKind::CatchUp => &mut self.catch_up_credit,
            StreamKind::Store => &mut self.store_credit,
        }
    }
}

fn response_to(
    request: &PartitionSubscribe,
    response: SubscribeResponse,
) -> PartitionSubscribeResponse {
    PartitionSubscribeResponse { tp: request.tp, subscription: request.subscription, response }
}
