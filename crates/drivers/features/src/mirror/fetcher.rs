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
use chronik_mirror::{
    Cause, CauseKind, EpochEnd, Fetched, Limits, OpenTransaction, PartitionCopy, Step,
};
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{
    FetchPartitionData, FetchRequest, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use chronik_types::{Backoff, ErrorCode, HostPort, LeaderEpoch, Monotonic, Offset, Uuid};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::Context;
use super::fetch_session::{FetchSession, Position, Positions, SourcePartition};
use super::led_copy::{LedCopy, local_error};
use super::source::{FETCH_BY_NAME, cause, rejected};

/// The time for which the source waits for records.
const WAIT: Duration = Duration::from_millis(500);
/// The pause while no partition needs a request.
const PAUSE: Duration = Duration::from_millis(100);
/// The time limit of a request. On a slow link, the size of responses decreases until they arrive within it.
const TIMEOUT: Duration = Duration::from_secs(20);
const RESPONSE_BYTES_MAX: usize = 4 << 20;
const RESPONSE_BYTES_MIN: usize = 16 << 10;
/// The limit of a partition whose batches are not appended, because its last record is not yet compared.
const COMPARISON_BYTES: usize = 64 << 10;
/// The number of last records that are read at once.
const LAST_RECORD_READS_MAX: usize = 64;
/// A timeout divides the size of responses by this number.
const SHRINK_FACTOR: usize = 8;
/// A response that arrives within this time doubles the size of the next ones.
const FAST_RESPONSE: Duration = Duration::from_millis(2_500);
/// With a maximum rate, the bytes of one second are spread over at least this many responses.
const RESPONSES_PER_SECOND: f64 = 8.0;
const APPEND_BYTES_MAX: usize = 1 << 20;
/// The number of responses whose records need not be replicated before the next fetch.
const UNREPLICATED_MAX: usize = 2;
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

/// The log end offset of a partition after the appends for one response.
struct Appended {
    copy: Arc<LedCopy>,
    end: Offset,
}

/// The task that copies the partitions which are assigned to one connection.
pub(super) struct Fetcher {
    ctx: Arc<Context>,
    shared: Arc<Shared>,
    address: HostPort,
    session: FetchSession,
    response_bytes: usize,
    /// The log end offsets after the last responses.
    unreplicated: VecDeque<Vec<Appended>>,
}

impl Fetcher {
    pub fn new(ctx: Arc<Context>, shared: Arc<Shared>, address: HostPort) -> Self {
        Self {
            ctx,
            shared,
            address,
            session: FetchSession::default(),
            response_bytes: RESPONSE_BYTES_MAX,
            unreplicated: VecDeque::new(),
        }
    }

    pub async fn run(mut self, assignments: watch::Receiver<Arc<[Assigned]>>) {
        let core = Arc::clone(&self.ctx.core);
        let mut retry = core.retry("fetch from the source of a mirror", Backoff::new(WAIT, WAIT));
        let mut connection = None;
        loop {
            let assignments = Arc::clone(&assignments.borrow());
            let Err(error) = self.round(&mut connection, &assignments).await else {
                retry.succeeded();
                continue;
            };

            if matches!(error, Error::TimedOut { .. }) {
                self.response_bytes = (self.response_bytes / SHRINK_FACTOR).max(RESPONSE_BYTES_MIN);
            }
            let cause = cause(error);
            assignments.iter().for_each(|assigned| self.fail(assigned, cause.clone()));

            connection = None;
            self.session = FetchSession::default();
            retry.failed(cause.text).await;
        }
    }

    fn now(&self) -> Monotonic {
        self.ctx.core.now()
    }

    /// Stops the copy of a partition, unless the failure concerns an earlier leader epoch of the source.
    fn fail(&self, assigned: &Assigned, cause: Cause) {
        let mut state = assigned.copy.state.lock();
        if state.source_epoch() == assigned.epoch {
            state.stop(self.now(), cause);
            self.shared.needs_metadata.notify_one();
        }
    }

    /// The partitions that need a request, with their steps.
    fn steps<'a>(&self, assignments: &'a [Assigned]) -> Vec<(&'a Assigned, Step)> {
        let now = self.now();
        let mut steps = Vec::new();
        for assigned in assignments {
            let copy = &assigned.copy;
            if copy.partition.has_ended() {
                continue;
            }
            if copy.partition.is_under_min_isr() {
                let text =
                    "The local partition has fewer in-sync replicas than min.insync.replicas.";
                copy.stop(now, CauseKind::LocalPartition.because(text));
            }

            let end = copy.observe(now).end;
            let state = copy.state.lock();
            let step = state.step(now, end);
            if step != Step::Wait && state.source_epoch() == assigned.epoch {
                steps.push((assigned, step));
            }
        }
        steps
    }

    /// Sends the requests that the partitions need before they can be fetched, and then one fetch.
    async fn round(
        &mut self,
        connection: &mut Option<Connection>,
        assignments: &[Assigned],
    ) -> Result<(), Error> {
        let mut steps = self.steps(assignments);
        let options = match self.ctx.source.options() {
            Ok(options) if !steps.is_empty() => options,
            // The task that reads the metadata of the source reports unusable options.
            _ => {
                tokio::time::sleep(PAUSE).await;
                return Ok(());
            }
        };

        let connection = match connection {
            Some(open) if !open.is_closed() => open,
            closed => {
                let options = ConnectionOptions { timeout: TIMEOUT, ..options.connection.clone() };
                let opened = Connection::open(&self.address, &options).await;
                self.session = FetchSession::default();
                assignments.iter().for_each(|assigned| assigned.copy.state.lock().on_connected());
                steps = self.steps(assignments);
                closed.insert(opened.map_err(|error| Error::of_attempts(vec![error]))?)
            }
        };

        let mut unchecked = Vec::new();
        let mut out_of_range = Vec::new();
        let mut unread = Vec::new();
        for &(assigned, step) in &steps {
            match step {
                Step::Validate => unchecked.push(assigned),
                Step::FindStart => out_of_range.push(assigned),
                Step::ReadLast => unread.push(assigned),
                Step::Fetch(_) | Step::Wait => {}
            }
        }
        if !unchecked.is_empty() || !out_of_range.is_empty() || !unread.is_empty() {
            self.validate(connection, &unchecked).await?;
            self.find_starts(connection, &out_of_range).await?;
            self.read_last_records(&unread).await;
            steps = self.steps(assignments);
        }

        self.fetch(connection, &steps).await
    }

    /// Asks the source whether its log still contains the last copied batch of each partition.
    async fn validate(
        &self,
        connection: &Connection,
        unchecked: &[&Assigned],
    ) -> Result<(), Error> {
        let mut asked = BTreeMap::new();
        let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for assigned in unchecked {
            let last = if connection.supports::<OffsetForLeaderEpochRequest<'_>>() {
                assigned.copy.copied_end(&self.ctx.core).await
            } else {
                // Without this API, only a shorter log or an overlapping batch shows a loss.
                Ok(None)
            };
            match last {
                Err(cause) => self.fail(assigned, cause),
                Ok(None) => {
                    assigned.update(self.now(), Step::Validate, |state| {
                        state.on_validated(self.now(), None, EpochEnd::UNKNOWN)
                    });
                }
                Ok(Some(last)) => {
                    let (topic, partition) = assigned.key();
                    let leader_epoch = last.epoch.0;
                    let request = OffsetForLeaderPartition {
                        partition,
                        current_leader_epoch: assigned.epoch.0,
                        leader_epoch,
                    };
                    topics.entry(topic).or_default().push(request);
                    asked.insert(assigned.key(), (assigned, last));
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
            for answer in &topic.partitions {
                let Some((assigned, last)) = asked.get(&(&*topic.topic, answer.partition)) else {
                    continue;
                };
                let epoch_end = EpochEnd {
                    epoch: LeaderEpoch(answer.leader_epoch),
                    end: Offset(answer.end_offset),
                };
                match Rejection::check(answer.error_code, None) {
                    Ok(()) => {
                        assigned.update(self.now(), Step::Validate, |state| {
                            state.on_validated(self.now(), Some(*last), epoch_end)
                        });
                    }
                    Err(rejection) => {
                        self.fail(assigned, rejected("compare the partition", rejection))
                    }
                }
            }
        }
        self.shared.has_report.notify_one();
        Ok(())
    }

    /// Asks for the log start offsets of the partitions whose next offset the source has refused.
    async fn find_starts(
        &self,
        connection: &Connection,
        out_of_range: &[&Assigned],
    ) -> Result<(), Error> {
        let asked: BTreeMap<_, _> =
            out_of_range.iter().map(|assigned| (assigned.key(), assigned)).collect();
        let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for ((topic, index), assigned) in &asked {
            let request = ListOffsetsPartition {
                partition_index: *index,
                current_leader_epoch: assigned.epoch.0,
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
            for answer in &topic.partitions {
                let Some(assigned) = asked.get(&(&*topic.name, answer.partition_index)) else {
                    continue;
                };
                let log = Arc::clone(&assigned.copy.partition.log);
                let producers =
                    self.ctx.core.reader.run(move || log.producers()).await.map_err(local_error);
                let checked = Rejection::check(answer.error_code, None)
                    .map_err(|error| rejected("find the first offset", error));
                match checked.and(producers) {
                    Ok(producers) => {
                        let open = open_transactions(producers);
                        let now = self.now();
                        let local = assigned.copy.local();
                        assigned.update(now, Step::FindStart, |state| {
                            state.on_start(now, &local, open, Offset(answer.offset))
                        });
                    }
                    Err(cause) => self.fail(assigned, cause),
                }
            }
        }
        self.shared.has_report.notify_one();
        Ok(())
    }

    /// Reads the last copied record of each partition, for its comparison with the source.
    async fn read_last_records(&self, unread: &[&Assigned]) {
        // Several reads wait for the object store together. Each one holds a batch in memory.
        for some in unread.chunks(LAST_RECORD_READS_MAX) {
            let reads = some.iter().map(|assigned| assigned.copy.last_record(&self.ctx.core));
            let results = join_all(reads).await;

            let now = self.now();
            for (assigned, read) in some.iter().zip(results) {
                assigned.update(now, Step::ReadLast, |state| state.on_last_record(now, read));
            }
        }
    }

    /// This broker's share of the maximum rate, in bytes per second.
    fn rate(&self) -> Option<f64> {
        let total = self.ctx.definition.max_bytes_per_second;
        (total > 0).then(|| total as f64 * *self.shared.rate_share.lock())
    }

    /// Sends one fetch if the maximum rate allows it, and appends the records of the response.
    async fn fetch(
        &mut self,
        connection: &Connection,
        steps: &[(&Assigned, Step)],
    ) -> Result<(), Error> {
        let mut fetched = Vec::new();
        for &(assigned, step) in steps {
            if let Step::Fetch(from) = step {
                fetched.push((assigned, from));
            }
        }
        if fetched.is_empty() {
            tokio::time::sleep(PAUSE).await;
            return Ok(());
        }

        let has_ids = fetched.iter().all(|(assigned, _)| assigned.copy.source_id != Uuid::ZERO);
        let version = if has_ids { i16::MAX } else { FETCH_BY_NAME };
        let by_id = connection.version::<FetchRequest<'_>>(version) > Some(FETCH_BY_NAME);
        let positions = positions_of(&fetched);

        let rate = self.rate();
        let next_fetch = *self.shared.next_fetch.lock();
        if next_fetch > self.now() {
            tokio::time::sleep(next_fetch.since(self.now()).min(WAIT)).await;
            return Ok(());
        }

        let request = self.fetch_request(&positions, rate);
        let sent = self.now();
        let reply = connection.call_up_to(version, &request, WAIT).await?;
        let response = reply.decode()?;
        let received = self.now();

        let throttle = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0))
            .min(TIMEOUT);
        if let Err(rejection) = Rejection::check(response.error_code, None) {
            // A session can end at any time. An error that a full request gets is a fault.
            if request.session_epoch == 0 {
                let cause = rejected("fetch records", rejection);
                fetched.iter().for_each(|(assigned, _)| self.fail(assigned, cause.clone()));
            }
            self.session.reset();
            tokio::time::sleep(PAUSE.max(throttle)).await;
            return Ok(());
        }
        // A throttled response is empty whatever the partitions have.
        let omits_unchanged =
            self.session.on_response(response.session_id, positions) && throttle.is_zero();
        if received.since(sent) < FAST_RESPONSE {
            self.response_bytes = (self.response_bytes * 2).min(RESPONSE_BYTES_MAX);
        }

        let topic_key = |name, id| if by_id { ("", id) } else { (name, Uuid::ZERO) };
        let mut listed = HashMap::new();
        for topic in &response.responses {
            let key = topic_key(&*topic.topic, topic.topic_id);
            listed.extend(topic.partitions.iter().map(|data| ((key, data.partition_index), data)));
        }

        let limits = self.limits();
        // The source waits for at most `WAIT`. A slow transfer must not make its state look newer than
        // that.
        let at = received.min(sent.after(WAIT));
        let mut appended = Vec::new();
        for (assigned, from) in fetched {
            let (name, index) = assigned.key();
            match listed.get(&(topic_key(name, assigned.copy.source_id), index)) {
                Some(data) => match self.copy(assigned, from, at, &limits, data).await {
                    Ok(Some(end)) => {
                        appended.push(Appended { copy: Arc::clone(&assigned.copy), end })
                    }
                    Ok(None) => {}
                    Err(cause) => self.fail(assigned, cause),
                },
                None if omits_unchanged => {
                    let local = assigned.copy.local();
                    assigned.update(received, Step::Fetch(from), |state| {
                        state.on_unchanged(at, &local)
                    });
                }
                None => {}
            }
        }

        if let Some(rate) = rate {
            self.delay_next_fetch(sent, reply.frame().len(), rate);
        }
        // The memory of the response is released before the waits.
        drop(response);
        drop(reply);
        self.wait_for_replication(appended).await;
        if !throttle.is_zero() {
            tokio::time::sleep(throttle).await;
        }
        Ok(())
    }

    fn fetch_request(&mut self, positions: &Positions, rate: Option<f64>) -> FetchRequest<'static> {
        let mut max_bytes = self.response_bytes;
        if let Some(rate) = rate {
            max_bytes = max_bytes.min((rate / RESPONSES_PER_SECOND) as usize + 1);
        }

        FetchRequest {
            max_wait_ms: i32::try_from(WAIT.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            max_bytes: i32::try_from(max_bytes).unwrap_or(i32::MAX),
            ..self.session.request(positions)
        }
    }

    /// Makes all fetchers of the mirror wait for the time that a response of this size takes at `rate`.
    fn delay_next_fetch(&self, sent: Monotonic, bytes: usize, rate: f64) {
        let mut next_fetch = self.shared.next_fetch.lock();
        *next_fetch = sent.max(*next_fetch).after(Duration::from_secs_f64(bytes as f64 / rate));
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
        assigned: &Assigned,
        from: Offset,
        at: Monotonic,
        limits: &Limits,
        data: &FetchPartitionData<'_>,
    ) -> Result<Option<Offset>, Cause> {
        let core = &self.ctx.core;
        let step = Step::Fetch(from);
        match Rejection::check(data.error_code, None) {
            Err(rejection) if rejection.code == ErrorCode::OffsetOutOfRange => {
                assigned.update(self.now(), step, PartitionCopy::on_out_of_range);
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
        let action = assigned.update(self.now(), step, |state| {
            state.on_fetched(at, &assigned.copy.local(), limits, &fetched)
        });
        let action = action.unwrap_or_default();
        if action.raise_above.is_some() {
            *assigned.copy.raise_above.lock() = action.raise_above;
            self.shared.has_report.notify_one();
        }

        let mut end = None;
        for batches in action.appends {
            let bytes = batches.len();
            let mut permit = core
                .admit_client(&assigned.copy.partition, bytes, self.now().after(TIMEOUT))
                .await
                .map_err(local_error)?;
            let appended = assigned.copy.partition.append_copied(&mut permit, batches);
            end = Some(appended.map_err(|error| {
                local_error(error.message.as_deref().unwrap_or(error.code.name()))
            })?);
            self.ctx.state.copied_bytes.fetch_add(bytes as u64, Relaxed);
        }
        Ok(end)
    }

    /// Notes the appends of a response, and waits for those of the oldest one if too many are outstanding.
    async fn wait_for_replication(&mut self, appended: Vec<Appended>) {
        self.unreplicated.push_back(appended);
        if self.unreplicated.len() <= UNREPLICATED_MAX {
            return;
        }

        let oldest = self.unreplicated.pop_front().unwrap_or_default();
        let deadline = self.now().after(WAIT);
        for Appended { copy, end } in oldest {
            // A follower that is too slow leaves the in-sync replicas, as with any producer.
            let _ = self.ctx.core.until_replicated(&copy.partition, end, deadline).await;
        }
    }
}

fn positions_of(fetched: &[(&Assigned, Offset)]) -> Positions {
    let positions = fetched.iter().map(|&(assigned, offset)| {
        let copy = &assigned.copy;
        let partition = SourcePartition {
            topic: Arc::clone(&copy.partition.topic),
            topic_id: copy.source_id,
            index: copy.tp().partition,
        };
        let accepts_batches = copy.state.lock().accepts_batches();
        let max_bytes = if accepts_batches { RESPONSE_BYTES_MAX } else { COMPARISON_BYTES };
        let max_bytes = i32::try_from(max_bytes).unwrap_or(i32::MAX);
        (partition, Position { offset, epoch: assigned.epoch, max_bytes })
    });
    positions.collect()
}

/// The open transactions of these producers, the oldest first.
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
