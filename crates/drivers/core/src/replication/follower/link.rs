//! Link to one leader: replicates all partitions that this broker follows from it, over the streams
//! of one session.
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
mod streams;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use chronik_journal::gather;
use chronik_peer::{OpenError, StreamClosed};
use chronik_replication::{
    AckBatch, DecodeError, PartitionPause, PartitionUnsubscribe, StreamKind, SubscriptionIds,
    ToLeader,
};
use chronik_types::{Backoff, BrokerEpoch, Monotonic, Offset, TopicPartition};

use self::heavy_pauses::HeavyPauses;
use self::streams::Streams;
use crate::Core;
use crate::replication::follower::catch_up_step::CatchUpStep;
use crate::replication::follower::follower_partition::FollowerPartition;
use crate::replication::follower::leader_stream::Received;
use crate::replication::follower::link_inbox::{LinkInbox, take_front};

/// The maximum number of partitions in one step of changes or subscriptions. Records and acknowledgements wait
/// for such a step.
const PARTITIONS_AT_ONCE: usize = 500;
/// The pause after a full subscription message, so that no queue of them forms at the leader.
const STEP_PAUSE: Duration = Duration::from_millis(1);
/// The minimum interval between subscription messages for partitions without records, so that topics that
/// are created in quick succession share a message.
const SUBSCRIBE_INTERVAL: Duration = Duration::from_millis(5);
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

/// The streams of a session and the messages to send.
struct Outgoing {
    streams: Streams,
    /// The value of the last [`ToLeader::ReadsStore`].
    reads_store: bool,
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
    Store(Received),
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
            Ok(streams) => match self.follow(epoch, streams).await {
                Err(end) => end,
                Ok(()) => SessionEnd::Idle,
            },
        }
    }

    /// The epoch of this broker's registration in the committed image.
    fn registration(&self) -> BrokerEpoch {
        let me = self.core.options.node_id;
        let registered = self.core.committed.borrow().image.broker(me).map(|broker| broker.epoch);
        registered.unwrap_or(BrokerEpoch::NONE)
    }

    /// Runs a session until it fails, or until there are no partitions left.
    async fn follow(&mut self, epoch: BrokerEpoch, streams: Streams) -> Result<(), SessionEnd> {
        let core = Arc::clone(&self.core);
        let mut out = Outgoing {
            streams,
            reads_store: false,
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
            let Streams { live, catch_up, store } = &mut out.streams;
            let event = tokio::select! {
                biased;
                () = self.inbox.woken() => Event::Inbox,
                received = live.incoming.next(&core) => Event::Live(received),
                received = streams::next_of(store.as_mut(), &core) => Event::Store(received),
                received = catch_up.incoming.next(&core), if !awaits_step => {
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
                    let appends = self.process(StreamKind::Live, received, &mut out);
                    gather(pin!(appends)).await?;
                }
                Event::Store(received) => {
                    let appends = self.process(StreamKind::Store, received, &mut out);
                    gather(pin!(appends)).await?;
                    // The next step of a download is ready at once, and would keep the live stream from its socket.
                    tokio::task::yield_now().await;
                }
                Event::CatchUp(received) => {
                    self.note_behind();
                    self.process(StreamKind::CatchUp, received, &mut out).await?;
                }
                Event::Timer => self.retry_due(&mut out),
            }
        }
    }

    async fn send_pending(&mut self, out: &mut Outgoing) -> Result<(), SessionEnd> {
        // This comes before the subscriptions that replace a failed download, so that their records go directly.
        let reads_store = out.streams.store.is_some() && self.core.replication.store.is_usable();
        if std::mem::replace(&mut out.reads_store, reads_store) != reads_store {
            out.streams.send(&ToLeader::ReadsStore(reads_store)).await?;
        }
        if let Some(acks) = out.acks.take() {
            out.streams.send(&acks).await?;
        }
        if !out.to_unsubscribe.is_empty() {
            let ended = ToLeader::Unsubscribe(std::mem::take(&mut out.to_unsubscribe));
            out.streams.send(&ended).await?;
        }
        if !out.to_pause.is_empty() {
            let paused = ToLeader::Pause(std::mem::take(&mut out.to_pause));
            out.streams.send(&paused).await?;
        }
        let now = self.core.now();
        let is_due = now >= out.subscribe_after || self.are_urgent(&out.to_subscribe);
        if !out.to_subscribe.is_empty() && is_due {
            let partitions = take_front(&mut out.to_subscribe, PARTITIONS_AT_ONCE);
            let is_full = partitions.len() == PARTITIONS_AT_ONCE;
            out.subscribe_after = now.after(if is_full { STEP_PAUSE } else { SUBSCRIBE_INTERVAL });
            let subscribe = |tp| Some(self.partitions.get_mut(&tp)?.subscribe(tp, &mut self.ids));
            let requests: Vec<_> = partitions.into_iter().filter_map(subscribe).collect();
            out.streams.send(&ToLeader::Subscribe(requests)).await?;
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
