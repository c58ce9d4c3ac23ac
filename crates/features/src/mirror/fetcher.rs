//! Fetcher: one connection to a broker of the source, with the requests for some of the partitions that it leads.
//!
//! **Invariants**
//! - The next fetch follows the append, not its sync. It waits for the replication of earlier responses only, so that
//!   followers stay in sync.
//! - A partition can move to another fetcher at any time. A response counts only if the partition still has the step
//!   and the epoch of the request.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use chronik_client::{Connection, ConnectionOptions, Error, Rejection};
use chronik_controller::unassigned_producer_ids;
use chronik_log::ProducerSummary;
use chronik_mirror::{Cause, CauseKind, Fetched, Limits, OpenTransaction, PartitionCopy, Step};
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{
    FetchPartitionData, FetchRequest, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use chronik_types::{ErrorCode, HostPort, LeaderEpoch, Monotonic, Offset, Uuid};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::Context;
use super::fetch_session::{FetchSession, Positions};
use super::led_copy::{LedCopy, last_batch, local_error};
use super::source::{cause, rejected};

/// The time for which the source waits for records.
const WAIT: Duration = Duration::from_millis(500);
/// The pause while no partition needs a request.
const PAUSE: Duration = Duration::from_millis(100);
/// The time limit of a request. On a slow link, the size of responses decreases until they arrive within it.
const TIMEOUT: Duration = Duration::from_secs(20);
const RESPONSE_BYTES_MAX: usize = 4 << 20;
const RESPONSE_BYTES_MIN: usize = 16 << 10;
const APPEND_BYTES_MAX: usize = 1 << 20;
/// The number of responses whose records need not be replicated before the next fetch.
const UNREPLICATED_MAX: usize = 2;
/// The last version of Fetch that identifies topics by name.
const BY_NAME: i16 = 12;
/// The replica ID of clients.
const CLIENT: i32 = -1;
/// The timestamp for the log start offset.
const EARLIEST: i64 = -2;

/// A partition, with the epoch in which this broker of the source leads it.
#[derive(Clone)]
pub(super) struct Assigned {
    pub copy: Arc<LedCopy>,
    pub epoch: LeaderEpoch,
}

impl Assigned {
    fn key(&self) -> (&str, i32) {
        (&self.copy.partition.topic, self.copy.tp().partition)
    }

    /// Applies a response, unless another request has replaced its own.
    fn update<R>(
        &self,
        now: Monotonic,
        step: Step,
        apply: impl FnOnce(&mut PartitionCopy) -> R,
    ) -> Option<R> {
        let mut state = self.copy.state.lock();
        let is_current = state.source_epoch() == self.epoch
            && state.step(now, self.copy.partition.log.end()) == step;
        is_current.then(|| apply(&mut state))
    }
}

/// What the fetchers of a mirror share.
#[derive(Default)]
pub(super) struct Shared {
    pub needs_metadata: Notify,
    pub has_report: Notify,
    pub has_other_copies: Notify,
    /// The part of the maximum rate that this broker can use.
    pub rate_share: Mutex<f64>,
    /// The time from which the maximum rate allows the next fetch.
    next_fetch: Mutex<Monotonic>,
}

/// See the module.
pub(super) struct Fetcher {
    ctx: Arc<Context>,
    shared: Arc<Shared>,
    address: HostPort,
    session: FetchSession,
    response_bytes: usize,
    /// The log end offsets after the last responses.
    unreplicated: VecDeque<Vec<(Arc<LedCopy>, Offset)>>,
}

impl Fetcher {
    pub fn new(ctx: Arc<Context>, shared: Arc<Shared>, address: HostPort) -> Self {
        let (session, unreplicated) = Default::default();
        Self { ctx, shared, address, session, response_bytes: RESPONSE_BYTES_MAX, unreplicated }
    }

    pub async fn run(mut self, assigned: watch::Receiver<Arc<[Assigned]>>) {
        let mut connection = None;
        loop {
            let assigned = Arc::clone(&assigned.borrow());
            if let Err(error) = self.round(&mut connection, &assigned).await {
                if matches!(error, Error::TimedOut { .. }) {
                    self.response_bytes = (self.response_bytes / 8).max(RESPONSE_BYTES_MIN);
                }
                let cause = cause(error);
                assigned.iter().for_each(|one| self.fail(one, cause.clone()));
                connection = None;
                self.session = FetchSession::default();
                tokio::time::sleep(WAIT).await;
            }
        }
    }

    fn now(&self) -> Monotonic {
        self.ctx.core.now()
    }

    fn fail(&self, one: &Assigned, cause: Cause) {
        let mut state = one.copy.state.lock();
        if state.source_epoch() == one.epoch {
            state.stop(self.now(), cause);
            self.shared.needs_metadata.notify_one();
        }
    }

    /// The partitions that need a request, with their steps.
    fn steps<'a>(&self, assigned: &'a [Assigned]) -> Vec<(&'a Assigned, Step)> {
        let now = self.now();
        let steps =
            assigned.iter().filter(|one| !one.copy.partition.has_ended()).filter_map(|one| {
                if one.copy.partition.is_under_min_isr() {
                    let text =
                        "The local partition has fewer in-sync replicas than min.insync.replicas.";
                    one.copy.stop(now, CauseKind::LocalPartition.because(text));
                }
                let end = one.copy.observe(now).end;
                let state = one.copy.state.lock();
                let step = state.step(now, end);
                (step != Step::Wait && state.source_epoch() == one.epoch).then_some((one, step))
            });
        steps.collect()
    }

    async fn round(
        &mut self,
        connection: &mut Option<Connection>,
        assigned: &[Assigned],
    ) -> Result<(), Error> {
        let mut steps = self.steps(assigned);
        let Some(options) = self.ctx.source.options().ok().filter(|_| !steps.is_empty()) else {
            tokio::time::sleep(PAUSE).await;
            return Ok(());
        };
        let connection = match connection {
            Some(open) if !open.is_closed() => open,
            closed => {
                let options = ConnectionOptions { timeout: TIMEOUT, ..options.connection.clone() };
                let opened = Connection::open(&self.address, &options).await;
                self.session = FetchSession::default();
                closed.insert(opened.map_err(|error| Error::of_attempts(vec![error]))?)
            }
        };
        if steps.iter().any(|(_, step)| !matches!(step, Step::Fetch(_))) {
            let with = |kind| {
                steps
                    .iter()
                    .filter(|(_, step)| *step == kind)
                    .map(|(one, _)| *one)
                    .collect::<Vec<_>>()
            };
            let unchecked = with(Step::Validate);
            let out_of_range = with(Step::FindStart);
            self.validate(connection, &unchecked).await?;
            self.find_starts(connection, &out_of_range).await?;
            steps = self.steps(assigned);
        }
        self.fetch(connection, &steps).await
    }

    async fn validate(
        &self,
        connection: &Connection,
        unchecked: &[&Assigned],
    ) -> Result<(), Error> {
        let mut asked = BTreeMap::new();
        let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for one in unchecked {
            let log = &one.copy.partition.log;
            let last = match connection.supports::<OffsetForLeaderEpochRequest<'_>>() {
                true => last_batch(&self.ctx.core, log, log.end()).await,
                // A shorter log and an overlapping batch still show a loss. See `missing_apis`.
                false => Ok(None),
            };
            match last {
                Err(cause) => self.fail(one, cause),
                Ok(None) => {
                    let unknown = (LeaderEpoch::NONE, Offset::UNKNOWN);
                    one.update(self.now(), Step::Validate, |state| {
                        state.on_validated(self.now(), None, unknown)
                    });
                }
                Ok(Some(last)) => {
                    let (topic, partition) = one.key();
                    let leader_epoch = last.leader_epoch.0;
                    let request = OffsetForLeaderPartition {
                        partition,
                        current_leader_epoch: one.epoch.0,
                        leader_epoch,
                    };
                    topics.entry(topic).or_default().push(request);
                    asked.insert(one.key(), (one, last));
                }
            }
        }
        if asked.is_empty() {
            return Ok(());
        }
        let topics = topics
            .into_iter()
            .map(|(topic, partitions)| OffsetForLeaderTopic { topic: topic.into(), partitions });
        let reply = connection
            .call(&OffsetForLeaderEpochRequest { replica_id: CLIENT, topics: topics.collect() })
            .await?;
        for topic in &reply.decode()?.topics {
            for found in &topic.partitions {
                let Some((one, last)) = asked.get(&(&*topic.topic, found.partition)) else {
                    continue;
                };
                let epoch_end = (LeaderEpoch(found.leader_epoch), Offset(found.end_offset));
                match Rejection::check(found.error_code, None) {
                    Ok(()) => {
                        _ = one.update(self.now(), Step::Validate, |state| {
                            state.on_validated(self.now(), Some(last), epoch_end)
                        })
                    }
                    Err(rejection) => self.fail(one, rejected("compare the partition", rejection)),
                }
            }
        }
        self.shared.has_report.notify_one();
        Ok(())
    }

    async fn find_starts(
        &self,
        connection: &Connection,
        out_of_range: &[&Assigned],
    ) -> Result<(), Error> {
        let asked: BTreeMap<_, _> = out_of_range.iter().map(|one| (one.key(), one)).collect();
        let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for ((topic, index), one) in &asked {
            let request = ListOffsetsPartition {
                partition_index: *index,
                current_leader_epoch: one.epoch.0,
                timestamp: EARLIEST,
            };
            topics.entry(topic).or_default().push(request);
        }
        if topics.is_empty() {
            return Ok(());
        }
        let topics = topics
            .into_iter()
            .map(|(name, partitions)| ListOffsetsTopic { name: name.into(), partitions });
        let request = ListOffsetsRequest {
            replica_id: CLIENT,
            topics: topics.collect(),
            ..Default::default()
        };
        let reply = connection.call(&request).await?;
        for topic in &reply.decode()?.topics {
            for found in &topic.partitions {
                let Some(one) = asked.get(&(&*topic.name, found.partition_index)) else { continue };
                let log = Arc::clone(&one.copy.partition.log);
                let producers =
                    self.ctx.core.reader.run(move || log.producers()).await.map_err(local_error);
                let checked = Rejection::check(found.error_code, None)
                    .map_err(|error| rejected("find the first offset", error));
                match checked.and(producers) {
                    Ok(producers) => {
                        let open = open_transactions(producers);
                        let now = self.now();
                        let local = one.copy.local();
                        one.update(now, Step::FindStart, |state| {
                            state.on_start(now, &local, open, Offset(found.offset))
                        });
                    }
                    Err(cause) => self.fail(one, cause),
                }
            }
        }
        self.shared.has_report.notify_one();
        Ok(())
    }

    /// This broker's share of the maximum rate, in bytes per second.
    fn rate(&self) -> Option<f64> {
        let total = self.ctx.definition.max_bytes_per_second;
        (total > 0).then(|| total as f64 * *self.shared.rate_share.lock())
    }

    async fn fetch(
        &mut self,
        connection: &Connection,
        steps: &[(&Assigned, Step)],
    ) -> Result<(), Error> {
        let fetched = steps.iter().filter_map(|(one, step)| {
            if let Step::Fetch(from) = step { Some((*one, *from)) } else { None }
        });
        let fetched: Vec<_> = fetched.collect();
        if fetched.is_empty() {
            tokio::time::sleep(PAUSE).await;
            return Ok(());
        }
        let has_ids = fetched.iter().all(|(one, _)| one.copy.source_id != Uuid::ZERO);
        let version = if has_ids { i16::MAX } else { BY_NAME };
        let by_id = connection.version::<FetchRequest<'_>>(version) > Some(BY_NAME);
        let positions: Positions = fetched
            .iter()
            .map(|(one, from)| {
                (
                    (Arc::clone(&one.copy.partition.topic), one.copy.source_id, one.key().1),
                    (*from, one.epoch),
                )
            })
            .collect();

        let rate = self.rate();
        let next_fetch = *self.shared.next_fetch.lock();
        if next_fetch > self.now() {
            tokio::time::sleep(next_fetch.since(self.now()).min(WAIT)).await;
            return Ok(());
        }
        let bytes = rate
            .map_or(self.response_bytes, |rate| self.response_bytes.min((rate / 8.0) as usize + 1));
        let request = FetchRequest {
            max_wait_ms: i32::try_from(WAIT.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            max_bytes: i32::try_from(bytes).unwrap_or(i32::MAX),
            ..self
                .session
                .request(&positions, i32::try_from(RESPONSE_BYTES_MAX).unwrap_or(i32::MAX))
        };
        let sent = self.now();
        let reply = connection.call_up_to(version, &request, WAIT).await?;
        let response = reply.decode()?;
        let received = self.now();
        let throttle = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0))
            .min(TIMEOUT);
        if response.error_code != ErrorCode::None.code() {
            self.session.reset();
            tokio::time::sleep(PAUSE.max(throttle)).await;
            return Ok(());
        }
        // A throttled response is empty whatever the partitions have.
        let omits_unchanged =
            self.session.on_response(response.session_id, positions) && throttle.is_zero();
        if received.since(sent) < TIMEOUT / 8 {
            self.response_bytes = (self.response_bytes * 2).min(RESPONSE_BYTES_MAX);
        }

        let topic_key = |name, id| if by_id { ("", id) } else { (name, Uuid::ZERO) };
        let mut listed = HashMap::new();
        for topic in &response.responses {
            listed.extend(topic.partitions.iter().map(|data| {
                ((topic_key(&*topic.topic, topic.topic_id), data.partition_index), data)
            }));
        }
        let limits = self.limits();
        let at = received.min(sent.after(WAIT));
        let mut appended = Vec::new();
        for (one, from) in fetched {
            match listed.get(&(topic_key(one.key().0, one.copy.source_id), one.key().1)) {
                Some(data) => match self.copy(one, from, at, &limits, data).await {
                    Ok(end) => appended.extend(end.map(|end| (Arc::clone(&one.copy), end))),
                    Err(cause) => self.fail(one, cause),
                },
                None if omits_unchanged => {
                    _ = one.update(received, Step::Fetch(from), |state| state.on_unchanged(at))
                }
                None => {}
            }
        }
        if let Some(rate) = rate {
            let mut next_fetch = self.shared.next_fetch.lock();
            *next_fetch = sent
                .max(*next_fetch)
                .after(Duration::from_secs_f64(reply.frame().len() as f64 / rate));
        }
        drop(response);
        drop(reply);
        self.wait_for_replication(appended).await;
        if !throttle.is_zero() {
            tokio::time::sleep(throttle).await;
        }
        Ok(())
    }

    fn limits(&self) -> Limits {
        let submission =
            chronik_journal::submission_bytes_max(self.ctx.core.options.journal_max_bytes);
        let submission = usize::try_from(submission).unwrap_or(usize::MAX);
        Limits {
            // The rest is for placeholders and the headers of the journal.
            batch_bytes: submission / 4 * 3,
            append_bytes: APPEND_BYTES_MAX.min(submission / 4),
            producer_ids: unassigned_producer_ids(&self.ctx.image()),
        }
    }

    /// Appends the batches of one partition. Returns the new log end offset, if there were any.
    async fn copy(
        &self,
        one: &Assigned,
        from: Offset,
        at: Monotonic,
        limits: &Limits,
        data: &FetchPartitionData<'_>,
    ) -> Result<Option<Offset>, Cause> {
        let core = &self.ctx.core;
        let step = Step::Fetch(from);
        match Rejection::check(data.error_code, None) {
            Err(rejection) if rejection.code == ErrorCode::OffsetOutOfRange => {
                one.update(self.now(), step, PartitionCopy::on_out_of_range);
                return Ok(None);
            }
            checked => checked.map_err(|rejection| rejected("read the partition", rejection))?,
        }
        let fetched = Fetched {
            start: Offset(data.log_start_offset),
            high_watermark: Offset(data.high_watermark),
            last_stable: Offset(data.last_stable_offset),
            records: if let Records::Borrowed(records) = data.records { records } else { &[] },
        };
        let action = one.update(self.now(), step, |state| {
            state.on_fetched(at, &one.copy.local(), limits, &fetched)
        });
        let action = action.unwrap_or_default();
        if action.raise_above.is_some() {
            *one.copy.raise_above.lock() = action.raise_above;
            self.shared.has_report.notify_one();
        }
        let mut end = None;
        for batches in action.appends {
            let bytes = batches.len();
            let mut permit = core
                .admit_client(&one.copy.partition, bytes, self.now().after(TIMEOUT))
                .await
                .map_err(local_error)?;
            let appended = one.copy.partition.append_copied(&mut permit, batches);
            end = Some(appended.map_err(|error| {
                local_error(error.message.as_deref().unwrap_or(error.code.name()))
            })?);
            self.ctx.state.copied_bytes.fetch_add(bytes as u64, Relaxed);
        }
        Ok(end)
    }

    async fn wait_for_replication(&mut self, appended: Vec<(Arc<LedCopy>, Offset)>) {
        self.unreplicated.push_back(appended);
        let oldest =
            (self.unreplicated.len() > UNREPLICATED_MAX).then(|| self.unreplicated.pop_front());
        let deadline = self.now().after(WAIT);
        for (copy, end) in oldest.flatten().unwrap_or_default() {
            // A follower that is too slow leaves the in-sync replicas, as with any producer.
            let _ = self.ctx.core.until_replicated(&copy.partition, end, deadline).await;
        }
    }
}

/// The oldest first.
fn open_transactions(mut producers: Vec<ProducerSummary>) -> Vec<OpenTransaction> {
    producers.retain(|producer| producer.transaction_start.is_some());
    producers.sort_by_key(|producer| producer.transaction_start);
    let open = |producer: ProducerSummary| OpenTransaction {
        producer_id: producer.producer_id,
        epoch: producer.epoch,
        coordinator_epoch: producer.coordinator_epoch,
    };
    producers.into_iter().map(open).collect()
}
