//! Link to one leader: replicates all partitions that this broker follows from it, over one pair of
//! streams.
//!
//! **Invariants**
//! - Only the task of the link appends to, truncates and acknowledges the logs of these partitions, and
//!   only within the role term in which this broker follows the leader.
//! - All records that one group commit made durable are acknowledged in one message, before the link
//!   processes further messages.
//! - An error of one partition ends only its own subscription, which is retried after [`RETRY_BACKOFF`].
//!
//! **Not here:** which partitions to follow (`follower`), decisions (`chronik-replication`).

mod heavy_pauses;
mod image;
mod incoming;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use chronik_journal::gather;
use chronik_peer::{Channel, OpenError, PeerStream, StreamClosed, StreamSender};
use chronik_replication::{
    AckBatch, DecodeError, OpenRequest, PartitionPause, PartitionUnsubscribe, StreamKind,
    SubscriptionIds, ToFollower, ToLeader,
};
use chronik_types::{BrokerEpoch, Monotonic, Offset, TopicPartition};

use self::heavy_pauses::HeavyPauses;
use crate::Core;
use crate::replication::codec::{from_leader, to_leader};
use crate::replication::follower::catch_up_step::CatchUpStep;
use crate::replication::follower::follower_partition::FollowerPartition;
use crate::replication::follower::leader_stream::{LeaderStream, Received};
use crate::replication::follower::link_inbox::{LinkInbox, take_front};
use crate::tasks::Backoff;

/// The maximum number of bytes in flight on the live stream.
const LIVE_WINDOW: u64 = 8 << 20;
/// The maximum number of bytes in flight on the catch-up stream.
const CATCH_UP_WINDOW: u64 = 4 << 20;
/// The maximum number of partitions in one step of changes or subscriptions. Records and acknowledgements wait
/// for such a step.
const PARTITIONS_AT_ONCE: usize = 500;
/// The pause after a full subscription message, so that no queue of them forms at the leader.
const STEP_PAUSE: Duration = Duration::from_millis(1);
/// The minimum interval between subscription messages for partitions without records, so that topics that
/// are created in quick succession share a message.
const SUBSCRIBE_INTERVAL: Duration = Duration::from_millis(5);
/// The time limit for opening one stream.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// The initial and the maximum wait before a reconnection. The wait doubles with each failure.
const RECONNECT_BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));
/// The wait before a partition is subscribed again after an error.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// The interval of checks of a catch-up step, in case a log is closed before its sync.
const STEP_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// A follower whose appends take this long until their sync does not keep up.
const LATE_SYNC_TIME: Duration = Duration::from_secs(3);

/// Replicates all partitions that this broker follows from one leader.
pub(super) struct Link {
    core: Arc<Core>,
    inbox: Arc<LinkInbox>,
    ids: SubscriptionIds,
    partitions: BTreeMap<TopicPartition, FollowerPartition>,
    /// Partitions to subscribe again after an error.
    retries: BTreeSet<(Monotonic, TopicPartition)>,
    step: CatchUpStep,
    timed_append: Option<TimedAppend>,
    /// The version of the protocol in the current session.
    protocol_version: u32,
}

/// One append at a time is timed until its sync, which shows whether the disk keeps up.
#[derive(Clone, Copy)]
struct TimedAppend {
    tp: TopicPartition,
    end: Offset,
    at: Monotonic,
}

/// The reason why a session with a leader ended.
#[derive(Debug, thiserror::Error)]
enum SessionEnd {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error("closed by the leader")]
    Closed,
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("unexpected message")]
    Unexpected,
    #[error("no partitions to follow")]
    Idle,
    #[error("this broker has registered again")]
    Registered,
}

impl From<StreamClosed> for SessionEnd {
    fn from(_: StreamClosed) -> Self {
        Self::Closed
    }
}

/// The senders of a session and the messages to send.
struct Outgoing {
    live: StreamSender,
    catch_up: StreamSender,
    acks: AckBatch,
    to_subscribe: VecDeque<TopicPartition>,
    /// The time of the next subscription message; see [`SUBSCRIBE_INTERVAL`] and [`STEP_PAUSE`].
    subscribe_after: Monotonic,
    to_unsubscribe: Vec<PartitionUnsubscribe>,
    to_pause: Vec<PartitionPause>,
    heavy: HeavyPauses,
}

enum Event {
    Inbox,
    Live(Received),
    CatchUp(Received),
    Timer,
}

impl Link {
    pub fn new(core: Arc<Core>, inbox: Arc<LinkInbox>) -> Self {
        let ids = SubscriptionIds::starting_at(core.env.rng.u64());
        let (partitions, retries) = (BTreeMap::new(), BTreeSet::new());
        Self {
            core,
            inbox,
            ids,
            partitions,
            retries,
            step: CatchUpStep::default(),
            timed_append: None,
            protocol_version: 0,
        }
    }

    /// Runs the link for as long as the broker runs.
    pub async fn run(mut self) {
        let (shortest, longest) = RECONNECT_BACKOFF;
        let mut backoff = Backoff::new(shortest, longest);
        loop {
            self.apply_image().await;
            if self.partitions.is_empty() {
                self.inbox.woken().await;
                continue;
            }
            let started = self.core.now();
            let leader = self.inbox.leader;
            let end = self.session().await;
            self.unsubscribe_all();
            match end {
                SessionEnd::Idle => continue,
                SessionEnd::Open(error) => {
                    tracing::debug!(%leader, %error, "could not connect to a leader");
                }
                end => tracing::info!(%leader, reason = %end, "disconnected from a leader"),
            }
            self.note_behind();
            if self.core.now().since(started) > longest {
                backoff.reset();
            }
            tokio::time::sleep(backoff.step()).await;
        }
    }

    /// Opens the streams, subscribes to all partitions and follows them until the session ends.
    async fn session(&mut self) -> SessionEnd {
        let epoch = self.registration();
        match self.open_streams(epoch).await {
            Err(end) => end,
            Ok((live, catch_up)) => match self.follow(epoch, live, catch_up).await {
                Err(end) => end,
                Ok(()) => SessionEnd::Idle,
            },
        }
    }

    /// The window of a stream: `max`, limited so that its records fit into one journal append.
    fn window(&self, max: u64) -> u64 {
        max.min(u64::from(self.core.options.journal_file_bytes / 4))
    }

    /// The epoch of this broker's registration in the committed image.
    fn registration(&self) -> BrokerEpoch {
        let me = self.core.options.node_id;
        let registered = self.core.committed.borrow().image.broker(me).map(|broker| broker.epoch);
        registered.unwrap_or(BrokerEpoch::NONE)
    }

    async fn open_streams(
        &mut self,
        broker_epoch: BrokerEpoch,
    ) -> Result<(PeerStream, PeerStream), SessionEnd> {
        let session = self.core.env.rng.u64();
        let open = |stream, window| OpenRequest { stream, broker_epoch, session, window };
        let live = open(StreamKind::Live, self.window(LIVE_WINDOW));
        let catch_up = open(StreamKind::CatchUp, self.window(CATCH_UP_WINDOW));
        Ok((self.open_stream(live).await?, self.open_stream(catch_up).await?))
    }

    async fn open_stream(&mut self, request: OpenRequest) -> Result<PeerStream, SessionEnd> {
        let core = &self.core;
        let channel = match request.stream {
            StreamKind::Live => Channel::Live,
            StreamKind::CatchUp => Channel::CatchUp,
        };
        let deadline = core.after(OPEN_TIMEOUT);
        let peers = &core.replication.links.peers;
        let open = to_leader(&ToLeader::Open(request));
        let mut stream = peers.open(self.inbox.leader, channel, open, deadline).await?;
        let first = stream.receiver.next().await.ok_or(SessionEnd::Closed)?;
        self.protocol_version = first.version;
        match from_leader(&first)? {
            ToFollower::Opened(_) => Ok(stream),
            _ => Err(SessionEnd::Unexpected),
        }
    }

    /// Runs a session until it fails, or until there are no partitions left.
    async fn follow(
        &mut self,
        epoch: BrokerEpoch,
        live: PeerStream,
        catch_up: PeerStream,
    ) -> Result<(), SessionEnd> {
        let core = Arc::clone(&self.core);
        let mut live_in = LeaderStream::new(live.receiver, self.window(LIVE_WINDOW));
        let mut catch_up_in = LeaderStream::new(catch_up.receiver, self.window(CATCH_UP_WINDOW));
        let mut out = Outgoing {
            live: live.sender,
            catch_up: catch_up.sender,
            acks: AckBatch::default(),
            to_subscribe: self.with_log(true).chain(self.with_log(false)).collect(),
            subscribe_after: core.now(),
            to_unsubscribe: Vec::new(),
            to_pause: Vec::new(),
            heavy: HeavyPauses::default(),
        };
        let (leader, partitions) = (self.inbox.leader, self.partitions.len());
        tracing::info!(%leader, partitions, "connected to a leader");
        loop {
            if self.inbox.has_changed() {
                let changes = self.apply_changes().await;
                out.to_subscribe.extend(changes.to_subscribe);
                out.to_unsubscribe.extend(changes.to_unsubscribe);
            }
            self.check_timed_append();
            self.renew_pauses(&mut out);
            self.send_pending(&mut out).await?;
            if self.partitions.is_empty() {
                return Ok(());
            }
            let next_retry = self.retries.first().map(|(at, _)| *at);
            let next_subscribe = (!out.to_subscribe.is_empty()).then_some(out.subscribe_after);
            self.step.advance(|tp, end| {
                let replica = self.partitions.get(&tp).and_then(|it| it.replica.as_ref());
                replica.is_some_and(|replica| replica.awaits_sync(end))
            });
            let awaits_step = self.step.is_full();
            if awaits_step {
                self.note_behind();
            }
            let next_check = awaits_step.then(|| core.after(STEP_CHECK_INTERVAL));
            let timers = [next_retry, next_subscribe, next_check, out.heavy.next_renewal()];
            let timer = timers.into_iter().flatten().min();
            let event = tokio::select! {
                biased;
                () = self.inbox.woken() => Event::Inbox,
                received = live_in.next(&core) => Event::Live(received),
                received = catch_up_in.next(&core), if !awaits_step => {
                    Event::CatchUp(received)
                }
                () = sleep_until(&core, timer) => Event::Timer,
                () = tokio::task::yield_now(), if self.inbox.has_changed() => continue,
            };
            match event {
                // The controller refuses in-sync sets with the earlier epoch.
                Event::Inbox if self.registration() != epoch => return Err(SessionEnd::Registered),
                Event::Inbox => self.acknowledge(&mut out),
                Event::Live(received) => {
                    let appends = self.process(StreamKind::Live, received, &mut live_in, &mut out);
                    gather(pin!(appends)).await?;
                }
                Event::CatchUp(received) => {
                    self.note_behind();
                    self.process(StreamKind::CatchUp, received, &mut catch_up_in, &mut out).await?;
                }
                Event::Timer => self.retry_due(&mut out),
            }
        }
    }

    async fn send_pending(&mut self, out: &mut Outgoing) -> Result<(), SessionEnd> {
        if let Some(acks) = out.acks.take() {
            out.live.send(to_leader(&acks)).await?;
        }
        if !out.to_unsubscribe.is_empty() {
            let ended = ToLeader::Unsubscribe(std::mem::take(&mut out.to_unsubscribe));
            out.live.send(to_leader(&ended)).await?;
        }
        if !out.to_pause.is_empty() {
            let paused = ToLeader::Pause(std::mem::take(&mut out.to_pause));
            out.live.send(to_leader(&paused)).await?;
        }
        let now = self.core.now();
        let is_due = now >= out.subscribe_after || self.are_urgent(&out.to_subscribe);
        if !out.to_subscribe.is_empty() && is_due {
            let partitions = take_front(&mut out.to_subscribe, PARTITIONS_AT_ONCE);
            let is_full = partitions.len() == PARTITIONS_AT_ONCE;
            out.subscribe_after = now.after(if is_full { STEP_PAUSE } else { SUBSCRIBE_INTERVAL });
            let subscribe = |tp| Some(self.partitions.get_mut(&tp)?.subscribe(tp, &mut self.ids));
            let requests: Vec<_> = partitions.into_iter().filter_map(subscribe).collect();
            out.live.send(to_leader(&ToLeader::Subscribe(requests))).await?;
        }
        Ok(())
    }

    /// Whether these partitions are few, and one of them has a log.
    fn are_urgent(&self, partitions: &VecDeque<TopicPartition>) -> bool {
        let replica = |tp| self.partitions.get(tp)?.replica.as_ref();
        partitions.len() < PARTITIONS_AT_ONCE && partitions.iter().any(|tp| replica(tp).is_some())
    }

    /// The partitions that have a log, or those that have none.
    fn with_log(&self, has_log: bool) -> impl Iterator<Item = TopicPartition> {
        let selected =
            self.partitions.iter().filter(move |(_, it)| it.replica.is_some() == has_log);
        selected.map(|(tp, _)| *tp)
    }

    fn acknowledge(&mut self, out: &mut Outgoing) {
        for tp in self.inbox.take_durable() {
            let replica = self.partitions.get_mut(&tp).and_then(|p| p.replica.as_mut());
            out.acks.extend(replica.and_then(|replica| replica.acknowledge()));
        }
    }

    fn unsubscribe_all(&mut self) {
        self.retries.clear();
        self.step = CatchUpStep::default();
        for partition in self.partitions.values_mut() {
            partition.unsubscribe();
        }
    }

    /// Ends the subscription of a partition and subscribes again after [`RETRY_BACKOFF`].
    fn retry_later(&mut self, tp: TopicPartition, out: &mut Outgoing) {
        let Some(partition) = self.partitions.get_mut(&tp) else { return };
        let ended = partition.unsubscribe();
        out.to_unsubscribe
            .extend(ended.map(|subscription| PartitionUnsubscribe { tp, subscription }));
        let at = self.core.after(RETRY_BACKOFF);
        self.retries.insert((at, tp));
        self.note_behind();
    }

    fn check_timed_append(&mut self) {
        let Some(TimedAppend { tp, end, at }) = self.timed_append else { return };
        let replica = self.partitions.get(&tp).and_then(|partition| partition.replica.as_ref());
        if !replica.is_some_and(|replica| replica.awaits_sync(end)) {
            self.timed_append = None;
        } else if self.core.now().since(at) >= LATE_SYNC_TIME {
            self.note_behind();
        }
    }

    fn note_behind(&self) {
        self.core.replication.links.note_behind(self.core.now());
    }

    fn retry_due(&mut self, out: &mut Outgoing) {
        let now = self.core.now();
        while self.retries.first().is_some_and(|(at, _)| *at <= now) {
            let Some((_, tp)) = self.retries.pop_first() else { return };
            if self.partitions.get(&tp).is_some_and(|partition| partition.subscription.is_none()) {
                out.to_subscribe.push_back(tp);
            }
        }
    }
}

/// Sleeps until `at`. Never completes if there is no timer.
async fn sleep_until(core: &Core, at: Option<Monotonic>) {
    match at {
        Some(at) => tokio::time::sleep(at.since(core.now())).await,
        None => std::future::pending().await,
    }
}
