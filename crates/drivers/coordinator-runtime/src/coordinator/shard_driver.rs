//! Driver of one shard: appends its records, sends its responses, starts its actions and runs its timers.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use chronik_coordinator::{
    AppendFailure, CallContext, ClientInfo, CompletedResponse, Effects, Now, PendingRequests,
    Phase, Record, Release, Request, RequestId, TopicChanges,
};
use chronik_core::metrics;
use chronik_core::partition::Partition;
use chronik_core::partition::latch::Latch;
use chronik_core::partition::offset_waiters::AckCondition;
use chronik_env::LogLimit;
use chronik_journal::WriteClass;
use chronik_log::{AdmitError, AppendInfo, AppendOrigin};
use chronik_protocol::batch::{BatchBuilder, BatchHeader};
use chronik_protocol::validate::ValidBatch;
use chronik_types::{Backoff, ErrorCode, LeaderEpoch, Offset, Timestamp};
use tokio::sync::{Notify, oneshot, watch};

use crate::coordinator::fair_lock::FairLock;
use crate::coordinator::marker_queue::ShardTerm;
use crate::coordinator::running_clock::RunningClock;
use crate::coordinator::{ExecuteActions, TermStart, load};
use crate::transaction::messages::TransactionMarker;
use crate::{Coordinators, mutations};

/// The maximum wait for append capacity, and then for the replication; Kafka's `offsets.commit.timeout.ms`.
const APPEND_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum size of a batch. The records of a call cannot be split, and every reader needs memory for
/// the whole batch.
const BATCH_BYTES_MAX: usize = 16 << 20;

/// A shard and its partition.
pub(super) struct ShardDriver<S: ExecuteActions> {
    config: S::Config,
    pub(super) partition: Arc<Partition>,
    /// The leader epoch at the load. It identifies the shard in transaction markers, so it does not change when
    /// this broker leads the partition in a later epoch.
    coordinator_epoch: LeaderEpoch,
    pub(super) start: TermStart,
    pub(super) state: FairLock<ShardState<S>>,
    pub(super) is_loaded: watch::Sender<bool>,
    clock: Arc<RunningClock>,
    /// The changes that the shard has not seen yet, in order.
    topic_changes: parking_lot::Mutex<VecDeque<Arc<TopicChanges>>>,
    /// Notified when the earliest deadline may have changed, and after changes of topics.
    deadline_changed: Notify,
    failure_log: LogLimit,
}

pub(super) struct ShardState<S> {
    pub(super) shard: S,
    waiting: Waiting,
    /// The offset after the last record of the shard.
    pub(super) appended_end: Offset,
}

/// The receivers of the responses, by request.
#[derive(Debug, Default)]
struct Waiting(HashMap<u64, oneshot::Sender<CompletedResponse>>);

impl PendingRequests for Waiting {
    fn is_awaited(&self, request: u64) -> bool {
        self.0.get(&request).is_some_and(|sender| !sender.is_closed())
    }
}

impl<S: ExecuteActions> ShardDriver<S> {
    pub fn new(
        config: S::Config,
        partition: Arc<Partition>,
        clock: Arc<RunningClock>,
        start: TermStart,
    ) -> Self {
        let shard = S::new(config.clone());
        let appended_end = partition.log.end();
        let coordinator_epoch = partition.leader_epoch();
        let state = ShardState { shard, waiting: Waiting::default(), appended_end };
        Self {
            config,
            partition,
            coordinator_epoch,
            start,
            state: FairLock::new(state),
            is_loaded: watch::Sender::new(false),
            clock,
            topic_changes: parking_lot::Mutex::default(),
            deadline_changed: Notify::new(),
            failure_log: LogLimit::default(),
        }
    }

    pub fn term(&self) -> ShardTerm {
        let partition = self.partition.tp.partition;
        ShardTerm { partition, coordinator_epoch: self.coordinator_epoch }
    }

    /// Whether the role term in which this broker leads the partition has ended.
    pub fn has_ended(&self) -> bool {
        self.partition.has_ended()
    }

    /// Passes a request for the group ID or transactional ID `key` to the shard. Returns the receiver of the response.
    pub async fn handle<R: Request<S>>(
        self: &Arc<Self>,
        runtime: &Arc<Coordinators>,
        key: &str,
        number: u64,
        request: &R,
        client: &ClientInfo<'_>,
    ) -> oneshot::Receiver<CompletedResponse> {
        let (sender, receiver) = oneshot::channel();
        let mut state = self.state.lock_for(key).await;
        state.waiting.0.insert(number, sender);
        let effects = self.call(runtime, &mut state, |shard, ctx| {
            let leader = ctx.image.partition(self.partition.tp).map(|partition| partition.leader);
            if leader != Some(runtime.core.options.node_id) {
                // The shard is about to resign. Its successor could not read a record that depends on this image.
                return Effects::default();
            }
            shard.handle(ctx, RequestId::new(number), request, client)
        });
        if effects.is_full {
            metrics::refused(&runtime.core, S::LIMIT_KEY, &self.partition);
        }
        if effects.records.is_empty() {
            self.apply(runtime, &mut state, effects).await;
            return receiver;
        }
        // The append can wait. It continues if the client disconnects meanwhile, because the shard has already changed.
        let (driver, runtime) = (Arc::clone(self), Arc::clone(runtime));
        let applied =
            tokio::spawn(async move { driver.apply(&runtime, &mut state, effects).await }).await;
        if let Err(error) = applied {
            tracing::error!(topic = S::TOPIC, %error, "coordinator request not completed");
        }
        receiver
    }

    /// Appends a transaction marker and applies it to the shard. A repeated marker changes nothing. Returns the
    /// offset after the marker.
    pub async fn end_transaction(
        &self,
        runtime: &Coordinators,
        marker: &TransactionMarker,
        batch: ValidBatch,
    ) -> Result<Offset, ErrorCode> {
        let mut state = self.state.lock().await;
        let appended = self.append_batch(runtime, &mut state, batch, marker.origin()).await;
        let appended = appended.map_err(AppendFailure::code)?;
        if !appended.duplicate {
            state.shard.end_transaction(marker.producer_id, marker.is_commit);
        }
        Ok(appended.last_offset.next())
    }

    /// Passes changes of topics to the shard, soon after its load.
    pub fn on_topics_changed(&self, changes: &Arc<TopicChanges>) {
        self.topic_changes.lock().push_back(Arc::clone(changes));
        self.deadline_changed.notify_one();
    }

    /// Ends the shard, because another broker leads the partition.
    pub fn resign(self: Arc<Self>, runtime: &Arc<Coordinators>) {
        let runtime = Arc::clone(runtime);
        tokio::spawn(async move {
            let mut state = self.state.lock().await;
            let effects = state.shard.resign();
            self.apply(&runtime, &mut state, effects).await;
            // The waiting requests then return NOT_COORDINATOR.
            state.waiting.0.clear();
            let partition = self.partition.tp.partition;
            tracing::info!(topic = S::TOPIC, partition, "coordinator shard resigned");
        });
    }

    /// Replays the log of the shard, and then starts to serve requests. After an error, the load starts again: open
    /// transactions must time out even if no client sends a request.
    pub async fn load(self: Arc<Self>, runtime: Arc<Coordinators>) {
        let partition = self.partition.tp.partition;
        let mut retry = runtime
            .core
            .retry("load a coordinator", Backoff::new(load::RETRY_DELAY, load::RETRY_DELAY));
        while let Err(error) = load::replay_log(&runtime, &self).await {
            if self.has_ended() {
                return;
            }
            tracing::error!(topic = S::TOPIC, partition, %error, "coordinator shard not loaded");
            retry.failed(format!("{}-{partition}: {error}", S::TOPIC)).await;
            let mut state = self.state.lock().await;
            if state.shard.phase() != Phase::Loading {
                return;
            }
            state.shard = S::new(self.config.clone());
            self.topic_changes.lock().clear();
        }
        let mut state = self.state.lock().await;
        if state.shard.phase() == Phase::Loading {
            let effects = self.call(&runtime, &mut state, S::activate);
            self.apply(&runtime, &mut state, effects).await;
        }
        drop(state);
        tracing::debug!(topic = S::TOPIC, partition, "coordinator shard loaded");
        self.is_loaded.send_replace(true);
        tokio::spawn(run_timers(Arc::downgrade(&runtime), Arc::downgrade(&self)));
    }

    /// Calls the shard with the current time and metadata image.
    fn call(
        &self,
        runtime: &Coordinators,
        state: &mut ShardState<S>,
        call: impl FnOnce(&mut S, CallContext<'_>) -> Effects<S::Action>,
    ) -> Effects<S::Action> {
        let now = Now {
            monotonic: self.clock.now(),
            wall: runtime.core.env.clock.wall(),
            cleanup: runtime.core.storage.cleanup_time(),
        };
        let image = runtime.core.image();
        let ShardState { shard, waiting, appended_end } = state;
        let (log_end, high_watermark) = (*appended_end, self.partition.replicated_end());
        call(shard, CallContext { now, image: &image, log_end, high_watermark, requests: waiting })
    }

    /// Appends the records and sends the responses of a call.
    pub async fn apply(
        &self,
        runtime: &Arc<Coordinators>,
        state: &mut ShardState<S>,
        effects: Effects<S::Action>,
    ) {
        let mut effects = effects;
        if !effects.records.is_empty() {
            let batch = build_batch(&effects, runtime.core.env.clock.wall());
            if let Err(failure) = self.append(runtime, state, batch).await {
                let partition = self.partition.tp.partition;
                if self.failure_log.allows(&*runtime.core.env.clock) {
                    tracing::warn!(
                        topic = S::TOPIC,
                        partition,
                        ?failure,
                        "coordinator records not appended"
                    );
                }
                effects = self
                    .call(runtime, state, |shard, ctx| shard.append_failed(ctx, effects, failure));
            }
        }
        self.deadline_changed.notify_one();
        let responses: Vec<_> = effects
            .responses
            .into_iter()
            .filter_map(|response| Some((state.waiting.0.remove(&response.request())?, response)))
            .collect();
        let released = Released { responses, actions: effects.actions };
        if !released.responses.is_empty() || !released.actions.is_empty() {
            self.send_when(runtime, effects.release, state.appended_end, released);
        }
    }

    fn send_when(
        &self,
        runtime: &Arc<Coordinators>,
        release: Release,
        appended_end: Offset,
        released: Released<S>,
    ) {
        let when = AckCondition::Replicated(appended_end);
        if release == Release::Immediately
            || self.partition.is_released(when)
            || mutations::release_before_replicated()
        {
            return released.send(runtime, self.term());
        }
        // If the leadership ends first, or after a time without replication, the responses are dropped, and the
        // requests return NOT_COORDINATOR. The actions start after the replication, or by the next coordinator.
        let latch = Arc::new(Latch::new(1));
        if !self.partition.notify(when, &latch) {
            return;
        }
        let (runtime, partition, term) =
            (Arc::clone(runtime), Arc::clone(&self.partition), self.term());
        let mut released = released;
        tokio::spawn(async move {
            let deadline = runtime.core.after(APPEND_TIMEOUT);
            if !runtime.core.until(deadline, latch.opened()).await {
                released.responses.clear();
                if released.actions.is_empty() {
                    return;
                }
                latch.opened().await;
            }
            if partition.is_released(when) {
                released.send(&runtime, term);
            }
        });
    }

    /// Appends the batch of a call.
    async fn append(
        &self,
        runtime: &Coordinators,
        state: &mut ShardState<S>,
        batch: Option<ValidBatch>,
    ) -> Result<(), AppendFailure> {
        let batch = batch.ok_or(AppendFailure::TooLarge)?;
        self.append_batch(runtime, state, batch, AppendOrigin::Coordinator).await.map(|_| ())
    }

    async fn append_batch(
        &self,
        runtime: &Coordinators,
        state: &mut ShardState<S>,
        batch: ValidBatch,
        origin: AppendOrigin,
    ) -> Result<AppendInfo, AppendFailure> {
        if self.partition.is_under_min_isr() {
            return Err(AppendFailure::Unavailable);
        }
        let deadline = runtime.core.after(APPEND_TIMEOUT);
        let bytes = batch.batch.len();
        let permit = self.partition.log.volume().admit(WriteClass::Internal, bytes, deadline).await;
        let mut permit = permit.map_err(|error| match error {
            AdmitError::TooLarge { .. } => AppendFailure::TooLarge,
            _ => AppendFailure::Unavailable,
        })?;
        let appended = self.partition.append(&mut permit, batch, origin);
        let appended = appended.map_err(|error| match error.code {
            ErrorCode::NotLeaderOrFollower => AppendFailure::NotLeader,
            // The log is being repaired. Clients do not retry this code from a coordinator.
            ErrorCode::KafkaStorageError => AppendFailure::Unavailable,
            code => AppendFailure::Rejected(code),
        })?;
        if !appended.duplicate {
            state.appended_end = appended.last_offset.next();
        }
        Ok(appended)
    }
}

/// Runs the timers of a shard, and passes changes of topics to it, until it resigns or its topic is deleted.
async fn run_timers<S: ExecuteActions>(runtime: Weak<Coordinators>, driver: Weak<ShardDriver<S>>) {
    loop {
        let (Some(runtime), Some(driver)) = (runtime.upgrade(), driver.upgrade()) else { return };
        let changed = driver.deadline_changed.notified();
        let mut state = driver.state.lock().await;
        if state.shard.phase() == Phase::Resigned || driver.has_ended() {
            return;
        }
        let changes = driver.topic_changes.lock().pop_front();
        if let Some(changes) = changes {
            let effects = driver
                .call(&runtime, &mut state, |shard, ctx| shard.on_topics_changed(ctx, &changes));
            driver.apply(&runtime, &mut state, effects).await;
            continue;
        }
        let deadline = state.shard.next_deadline();
        drop(state);
        match deadline {
            None => changed.await,
            Some(deadline) => {
                if runtime.core.until(driver.clock.to_monotonic(deadline), changed).await {
                    continue;
                }
                let mut state = driver.state.lock().await;
                let effects = driver.call(&runtime, &mut state, S::on_deadline);
                driver.apply(&runtime, &mut state, effects).await;
            }
        }
    }
}

/// The responses and actions of a call.
struct Released<S: ExecuteActions> {
    responses: Vec<(oneshot::Sender<CompletedResponse>, CompletedResponse)>,
    actions: Vec<S::Action>,
}

impl<S: ExecuteActions> Released<S> {
    fn send(self, runtime: &Arc<Coordinators>, shard: ShardTerm) {
        for (sender, response) in self.responses {
            // Fails if the client has disconnected.
            let _ = sender.send(response);
        }
        if !self.actions.is_empty() {
            S::execute(runtime, shard, self.actions);
        }
    }
}

/// Builds a batch of the records; `None` if it is too large.
fn build_batch<A>(effects: &Effects<A>, at: Timestamp) -> Option<ValidBatch> {
    let mut builder = BatchBuilder::new();
    if let Some(producer) = effects.transaction {
        // As in Kafka, batches of coordinators have no sequence numbers.
        builder = builder.producer(producer.id, producer.epoch, -1).transactional();
    }
    for Record { key, value } in &effects.records {
        builder.append(at, Some(key), value.as_deref(), &[]).ok()?;
        if builder.batch_bytes() > BATCH_BYTES_MAX {
            return None;
        }
    }
    let batch = builder.build().ok()?;
    let header = BatchHeader::of(&batch).ok()?;
    Some(ValidBatch { batch, header, max_timestamp: at, offset_of_max_timestamp_delta: 0 })
}
