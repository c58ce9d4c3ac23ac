//! Share consumer: a member of a share group, which receives records under a lock and acknowledges each of them.
//!
//! ```text
//! heartbeats ─► assigned partitions ─► their leaders ─► one session for each ─► deliveries
//!                                                              ▲                    │
//!                                                              └─ acknowledgements ─┘
//! ```
//!
//! **Invariants**
//! - A session has at most one request in flight. It acquires records only while the caller waits for them, and has
//!   received all earlier ones.
//! - An acknowledgement is sent once, in the session that acquired its record. If it fails, the broker delivers the record
//!   again.

mod acknowledgements;
mod acquired;
mod heartbeats;
mod session;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use chronik_types::{ErrorCode, TopicId};
use tokio::task::JoinSet;

use self::{
    heartbeats::{Assignment, Heartbeats},
    session::{Demand, Exchange, Exchanged, Purpose, Session},
};
use crate::{
    client::{Client, Topics},
    error::{Error, Rejection},
    metadata::{Metadata, PartitionName},
    record::ConsumedRecord,
    retry::Retry,
    tasks::join_next,
};

/// How long a broker waits for records before it sends an empty response. Acknowledgements wait for the response.
const MAX_WAIT: Duration = Duration::from_millis(500);
/// Replaces [`MAX_WAIT`] while other leaders wait for their turn.
const TURN_WAIT: Duration = Duration::from_millis(50);
/// Size limit of a response, except for a single larger batch.
const RESPONSE_BYTES: i32 = 16 << 20;

/// Options of a share consumer.
#[derive(Clone, Copy, Debug)]
pub struct ShareOptions {
    /// The number of records that one request acquires at a leader.
    pub max_records: i32,
    /// Whether `max_records` is a limit, and for the requests to all leaders together. Otherwise, and before Kafka 4.2,
    /// brokers round it up to the end of a batch.
    pub is_exact: bool,
}

impl Default for ShareOptions {
    fn default() -> Self {
        Self { max_records: 500, is_exact: false }
    }
}

/// A record that this consumer has acquired.
#[derive(Clone, Debug)]
pub struct Delivery {
    /// The record.
    pub consumed: ConsumedRecord,
    /// 1 for the first attempt.
    pub delivery_count: i16,
    topic_id: TopicId,
    session: u64,
}

/// The result of the work on a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The record is done.
    Accept = 1,
    /// The record is delivered again, unless this was its last attempt.
    Release = 2,
    /// The record is not delivered again.
    Reject = 3,
}

/// The results of acknowledgements, in records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Confirmations {
    /// The broker has stored the outcome.
    pub confirmed: u64,
    /// These records can be delivered again.
    pub failed: u64,
    /// The reason of the last failure.
    pub reason: Option<String>,
}

impl Confirmations {
    fn fail(&mut self, records: u64, reason: impl ToString) {
        if records > 0 {
            self.failed += records;
            self.reason = Some(reason.to_string());
        }
    }

    fn add(&mut self, other: Self) {
        self.confirmed += other.confirmed;
        self.fail(other.failed, other.reason.unwrap_or_default());
    }
}

/// A partition, as requests name it.
type PartitionKey = (TopicId, i32);

/// Partitions with their names.
type Partitions = BTreeMap<PartitionKey, PartitionName>;

/// A member of a share group.
pub struct ShareConsumer {
    /// The options of the following requests.
    pub options: ShareOptions,
    /// The connections of heartbeats and metadata requests, which do not wait behind fetches.
    control: Client,
    leaders: Client,
    heartbeats: Heartbeats,
    /// The assigned partitions, by leader.
    assigned: BTreeMap<i32, Partitions>,
    /// By leader.
    sessions: BTreeMap<i32, Session>,
    session_count: u64,
    /// The leader of the last fetch. The first leader is random, so that short-lived members do
    /// not all read from the same one.
    last_asked: Option<i32>,
    tasks: JoinSet<Completed>,
    ready: VecDeque<Vec<Delivery>>,
    confirmations: Confirmations,
    lock_duration: Duration,
    /// Whether the leaders must be looked up again.
    needs_leaders: bool,
    /// Whether a task is looking up the leaders.
    is_locating: bool,
    /// The attempts to find the leaders since a partition failed.
    retry: Option<Retry>,
    /// The last transient error. The caller gets it when the time for attempts is over.
    error: Option<Error>,
    /// The leader that has failed last.
    failing: Option<i32>,
}

enum Completed {
    Located { retry: Retry, in_time: bool, metadata: Result<Metadata, Error> },
    Exchanged { leader: i32, exchanged: Exchanged },
}

impl ShareConsumer {
    /// Joins a share group, with its own connections.
    ///
    /// # Errors
    /// See [`Error`]. A group of another type is rejected with `INCONSISTENT_GROUP_PROTOCOL`.
    pub async fn join(
        client: &Client,
        group: &str,
        topics: Vec<String>,
        options: ShareOptions,
    ) -> Result<Self, Error> {
        let control = client.with_own_connections();
        Ok(Self {
            options,
            heartbeats: Heartbeats::start(&control, group, topics).await?,
            control,
            leaders: client.with_own_connections(),
            assigned: BTreeMap::new(),
            sessions: BTreeMap::new(),
            session_count: 0,
            last_asked: None,
            tasks: JoinSet::new(),
            ready: VecDeque::new(),
            confirmations: Confirmations::default(),
            lock_duration: Duration::ZERO,
            needs_leaders: true,
            is_locating: false,
            retry: None,
            error: None,
            failing: None,
        })
    }

    /// Sends the acknowledgements, and waits for the next records of one leader. The caller can stop waiting at any time,
    /// and can continue after an error that [is retriable](Error::is_retriable) or [`Error::Unreachable`].
    ///
    /// # Errors
    /// The cluster rejects the member or a request, or a partition was not readable within the time limit of the client.
    pub async fn next(&mut self) -> Result<Vec<Delivery>, Error> {
        loop {
            if let Some(deliveries) = self.ready.pop_front() {
                return Ok(deliveries);
            }

            self.locate();
            self.start_fetches();
            self.start_acknowledgements();
            tokio::select! {
                changed = self.heartbeats.changed() => {
                    changed?;
                    self.needs_leaders = true;
                }
                Some(completed) = join_next(&mut self.tasks) => self.complete(completed)?,
            }
        }
    }

    /// Sets the outcome of records, once for each. The next call of another method sends it.
    pub fn acknowledge(&mut self, deliveries: &[Delivery], outcome: Outcome) {
        let lost = self.add_acknowledgements(deliveries, outcome as i8);
        self.confirmations.fail(lost, "the session with the leader of the partition has ended");
    }

    /// Restarts the locks of these records, which have no outcome yet, and of those that wait for [`Self::next`]. It has no
    /// effect before Kafka 4.2, and in groups that forbid it.
    ///
    /// # Errors
    /// As [`Self::commit`].
    pub async fn renew(&mut self, deliveries: &[Delivery]) -> Result<(), Error> {
        // A broker that rejects a renewal also rejects the outcomes beside it.
        self.commit().await?;

        let ready = std::mem::take(&mut self.ready);
        for deliveries in ready.iter().map(Vec::as_slice).chain([deliveries]) {
            self.add_acknowledgements(deliveries, acknowledgements::RENEW);
        }
        self.ready = ready;
        self.commit().await
    }

    /// The time after which the broker delivers a record to another member; 0 before the first record.
    #[must_use]
    pub fn lock_duration(&self) -> Duration {
        self.lock_duration
    }

    /// Sends the acknowledgements, and waits for all responses. [`Self::take_confirmations`] returns the results.
    ///
    /// # Errors
    /// The cluster rejects a request for a lasting reason.
    pub async fn commit(&mut self) -> Result<(), Error> {
        loop {
            self.start_acknowledgements();
            if !self.complete_exchange().await? {
                return Ok(());
            }
        }
    }

    /// The results of the acknowledgements since the last call.
    pub fn take_confirmations(&mut self) -> Confirmations {
        std::mem::take(&mut self.confirmations)
    }

    /// Sends the acknowledgements, releases all other records, and leaves the group. If the cluster does not respond, locks
    /// and membership expire.
    pub async fn close(mut self) -> Confirmations {
        self.finish_exchanges().await;

        // The end of a session releases its records.
        for leader in Vec::from_iter(self.sessions.keys().copied()) {
            self.start(leader, Purpose::Close);
        }
        self.finish_exchanges().await;

        self.heartbeats.leave().await;
        self.confirmations
    }

    /// Waits until no session has a request in flight, and ignores errors.
    async fn finish_exchanges(&mut self) {
        while !matches!(self.complete_exchange().await, Ok(false)) {}
    }

    /// Returns the number of records whose session has ended.
    fn add_acknowledgements(&mut self, deliveries: &[Delivery], kind: i8) -> u64 {
        let mut lost = 0;
        for part in deliveries.chunk_by(|a, b| a.session == b.session) {
            let id = part.first().map(|first| first.session);
            match self.sessions.values_mut().find(|session| Some(session.id) == id) {
                Some(session) => {
                    for delivery in part {
                        let ConsumedRecord { partition, offset, .. } = &delivery.consumed;
                        session.acknowledge(delivery.topic_id, partition, *offset, kind);
                    }
                }
                None => lost += part.len() as u64,
            }
        }
        lost
    }

    /// The leaders without a request in flight, beginning after the one that was asked last.
    fn idle_leaders_in_turn(&self) -> Vec<i32> {
        let is_idle = |leader: &i32| !self.sessions.get(leader).is_some_and(Session::is_busy);
        let mut idle = Vec::from_iter(self.assigned.keys().copied().filter(is_idle));

        let last_asked = self.last_asked.or_else(|| {
            let random_index = self.control.env().rng.below(idle.len().max(1) as u64);
            idle.get(random_index as usize).copied()
        });
        idle.sort_by_key(|leader| Some(*leader) <= last_asked);
        idle
    }

    /// Starts a fetch at each leader without a request.
    ///
    /// An exact limit is divided among the leaders; they take turns if it is lower than their
    /// number. Fetching more and releasing the surplus would cost those records an attempt.
    fn start_fetches(&mut self) {
        let ShareOptions { max_records, is_exact } = self.options;
        let idle = self.idle_leaders_in_turn();

        let requested = self.sessions.values().map(Session::requested_records);
        let requested = requested.fold(0, i32::saturating_add);
        let mut left = usize::try_from(max_records.saturating_sub(requested)).unwrap_or(0);
        let takes_turns =
            is_exact && usize::try_from(max_records).unwrap_or(0) < self.assigned.len();
        let wait = if takes_turns { TURN_WAIT } else { MAX_WAIT };

        for (asked, leader) in idle.iter().enumerate() {
            let part = left.div_ceil(idle.len() - asked);
            left -= part;
            let max_records = if is_exact { i32::try_from(part).unwrap_or(0) } else { max_records };
            if max_records > 0 {
                self.last_asked = Some(*leader);
                let options = ShareOptions { max_records, is_exact };
                let demand = Demand { options, wait };
                self.start(*leader, Purpose::Fetch(demand));
            }
        }
    }

    fn start_acknowledgements(&mut self) {
        let waiting = self.sessions.iter().filter(|(_, session)| session.has_acknowledgements());
        for leader in Vec::from_iter(waiting.map(|(leader, _)| *leader)) {
            self.start(leader, Purpose::Acknowledge);
        }
    }

    /// Starts a request, unless the leader has one.
    fn start(&mut self, leader: i32, purpose: Purpose) {
        let session = self.sessions.entry(leader).or_insert_with(|| {
            self.session_count += 1;
            Session::new(self.session_count)
        });
        let member = self.heartbeats.member();
        let assigned = self.assigned.get(&leader);
        let Some(exchange) = Exchange::begin(session, member, purpose, assigned) else { return };

        let client = self.leaders.clone();
        self.tasks.spawn(async move {
            Completed::Exchanged { leader, exchanged: exchange.run(&client, leader).await }
        });
    }

    /// Starts to find the leaders if they are needed; with a pause, unless all partitions were readable before.
    fn locate(&mut self) {
        if self.is_locating || !std::mem::take(&mut self.needs_leaders) {
            return;
        }

        self.is_locating = true;
        let client = self.control.clone();
        let member = self.heartbeats.member();
        let attempts = self.retry.take();

        self.tasks.spawn(async move {
            let is_first = attempts.is_none();
            let mut retry = attempts.unwrap_or_else(|| Retry::new(client.env(), client.timeout()));
            let in_time = is_first || retry.pause().await;
            let names: Vec<&str> = member.topics.iter().map(String::as_str).collect();
            let metadata = client.metadata(Topics::Named(&names)).await;
            Completed::Located { retry, in_time, metadata }
        });
    }

    /// Waits for a task while a request of a session is in flight. Returns false if there is none.
    async fn complete_exchange(&mut self) -> Result<bool, Error> {
        if !self.sessions.values().any(Session::is_busy) {
            return Ok(false);
        }
        let Some(completed) = join_next(&mut self.tasks).await else { return Ok(false) };
        match self.complete(completed) {
            Err(error) if is_lasting(&error) => Err(error),
            _ => Ok(true),
        }
    }

    fn complete(&mut self, completed: Completed) -> Result<(), Error> {
        match completed {
            Completed::Located { retry, in_time, metadata } => {
                self.is_locating = false;
                self.retry = in_time.then_some(retry);
                let assignment = self.heartbeats.assignment();
                let located =
                    metadata.and_then(|metadata| self.set_leaders(&assignment, &metadata));
                if let Err(error) = located {
                    self.fail(error)?;
                }

                if !in_time && let Some(error) = self.error.take() {
                    return Err(error);
                }
                Ok(())
            }
            Completed::Exchanged { leader, exchanged } => self.receive(leader, exchanged),
        }
    }

    /// Partitions without a leader are left out, and cause the error.
    fn set_leaders(&mut self, assignment: &Assignment, metadata: &Metadata) -> Result<(), Error> {
        self.assigned.clear();
        let mut missing: BTreeSet<PartitionKey> = assignment.clone();
        let mut result = Ok(());
        for topic in &metadata.topics {
            for partition in &topic.partitions {
                let key = (TopicId(topic.id), partition.index);
                let name = PartitionName::new(topic.name.clone(), partition.index);
                match (missing.remove(&key), partition.leader) {
                    (false, _) => {}
                    (true, Some(leader)) => {
                        self.assigned.entry(leader).or_default().insert(key, name);
                    }
                    (true, None) => {
                        let rejection = Rejection::from(ErrorCode::LeaderNotAvailable);
                        result = Err(rejection.about(name.to_string()));
                    }
                }
            }
        }

        // The topic is deleted, or this broker does not know it yet.
        self.needs_leaders |= !missing.is_empty();
        result
    }

    fn receive(&mut self, leader: i32, mut exchanged: Exchanged) -> Result<(), Error> {
        self.confirmations.add(std::mem::take(&mut exchanged.confirmations));
        self.lock_duration = exchanged.lock_duration.unwrap_or(self.lock_duration);

        if let Some(session) = self.sessions.get_mut(&leader)
            && let Err(unsent) = session.complete(&mut exchanged)
        {
            self.sessions.remove(&leader);
            self.confirmations.fail(unsent, "the session with the leader has ended");
            self.assigned.remove(&leader);
        }

        if let Some(partitions) = self.assigned.get_mut(&leader) {
            partitions.retain(|key, _| !exchanged.failed.contains(key));
        }
        self.assigned.retain(|_, partitions| !partitions.is_empty());

        if !exchanged.deliveries.is_empty() {
            self.ready.push_back(exchanged.deliveries);
        }
        if let Some(error) = exchanged.error {
            self.failing = Some(leader);
            return self.fail(error);
        }

        // The time limit for attempts restarts only when no other partition is still failing.
        let is_other_failing =
            self.failing.is_some_and(|other| other != leader && self.assigned.contains_key(&other));
        if !self.needs_leaders && !self.is_locating && !is_other_failing {
            self.retry = None;
            self.error = None;
            self.failing = None;
        }
        Ok(())
    }

    /// Plans another attempt, unless the error is lasting.
    fn fail(&mut self, error: Error) -> Result<(), Error> {
        self.needs_leaders = true;
        if is_lasting(&error) {
            return Err(error);
        }
        self.error = Some(error);
        Ok(())
    }
}

/// Whether another attempt has the same result.
fn is_lasting(error: &Error) -> bool {
    // The state of a share partition or of the member can be new, and unknown to the leader.
    let is_transient = matches!(
        error.code(),
        Some(
            ErrorCode::FencedStateEpoch
                | ErrorCode::UnknownMemberId
                | ErrorCode::UnknownServerError
        )
    );
    !(is_transient || error.is_retriable() || matches!(error, Error::Unreachable(_)))
}
