//! Reads the committed records of partitions, for a read, a poll or a stream.
//!
//! ```text
//!  for each leader:  Due ─► Fetching ─► AtEnd ─► Waiting (`arrivals`) ─► Due
//!                              └─► Failed ─► pause, and find the leaders ─► Due
//! ```
//!
//! Unlike the client's `Reader`, it opens no connection and reads nothing in advance, so it is cheap enough for one request.
//!
//! **Invariants**
//! - A fetch starts only while the caller waits for records, and its result has reserved its memory.
//! - Fetches name the ID of their topic, so no record comes from a later topic of the same name.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use chronik_client::{ConsumedRecord, Error, FetchedPartition, Found, PartitionName, Topics};
use chronik_types::{Backoff, ErrorCode, Monotonic, Uuid};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{sleep, timeout},
};

use crate::{
    Proxy,
    arrivals::{Ends, Watched},
    error::{ApiError, Result, code},
    memory::{self, Memory, Reservation},
    sessions::Session,
};

/// The pause after a failure, which doubles while the failure lasts.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// How long the records of one leader wait for those of the others.
const ROUND_GRACE: Duration = Duration::from_millis(200);
/// The limit of a fetch after a lack of memory. It doubles with each fetch whose records fit.
const SMALL_FETCH_BYTES: usize = 4 << 10;

/// The next record of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cursor {
    pub topic_id: Uuid,
    pub offset: i64,
}

/// The response of one leader.
pub(crate) struct Fetched {
    pub parts: Vec<Part>,
    /// For the records and their JSON.
    pub reservation: Reservation,
}

/// The progress in one partition.
pub(crate) enum Part {
    /// There are no records if the offsets had only markers and aborted records.
    Records { partition: PartitionName, records: Vec<ConsumedRecord>, next_offset: i64 },
    /// The offset `from` does not exist, and reading continues at `to`.
    Gap { partition: PartitionName, from: i64, to: i64 },
}

pub(crate) struct Follower {
    /// Whether an offset after the end of its partition leads to the first record, and not to that end.
    pub restarts_after_end: bool,
    /// Where the fetched records are reserved.
    pub memory: Memory,
    proxy: Arc<Proxy>,
    session: Session,
    cursors: BTreeMap<PartitionName, Cursor>,
    /// Limit of the records that the leaders return together, except for the last batch of each.
    bytes_max: usize,
    /// That limit at the moment.
    fetch_bytes: usize,
    leaders: BTreeMap<i32, Leader>,
    tasks: JoinSet<(Watched, Event)>,
    /// When the leaders must be found again.
    locate_at: Option<Monotonic>,
    backoff: Backoff,
    failure: Option<ApiError>,
}

struct Leader {
    watched: Watched,
    phase: Phase,
    /// Whether it has reached the end, or has failed, at least once.
    has_answered: bool,
}

enum Phase {
    Due,
    Fetching(AbortHandle),
    AtEnd(Ends),
    Waiting(AbortHandle),
    Failed,
}

enum Event {
    Fetched(Result<Reserved>),
    Woken,
}

/// The part of a leader's response that has got memory.
struct Reserved {
    partitions: Vec<FetchedPartition>,
    reservation: Reservation,
    is_whole: bool,
}

impl Follower {
    pub fn new(
        proxy: &Arc<Proxy>,
        session: &Session,
        cursors: BTreeMap<PartitionName, Cursor>,
        bytes_max: usize,
    ) -> Self {
        Self {
            restarts_after_end: false,
            memory: proxy.memory.clone(),
            proxy: Arc::clone(proxy),
            session: session.clone(),
            cursors,
            bytes_max,
            fetch_bytes: bytes_max,
            leaders: BTreeMap::new(),
            tasks: JoinSet::new(),
            locate_at: Some(proxy.now()),
            backoff: Backoff::new(PAUSE_MIN, PAUSE_MAX),
            failure: None,
        }
    }

    /// Also reads this partition, unless it does already.
    pub fn add(&mut self, partition: PartitionName, cursor: Cursor) {
        self.cursors.entry(partition).or_insert_with(|| {
            self.locate_at = Some(self.proxy.now());
            cursor
        });
    }

    /// The reason why a partition is not readable at the moment.
    pub fn failure(&self) -> Option<&ApiError> {
        self.failure.as_ref()
    }

    /// The next progress; `None` after the deadline, once each leader has answered. The caller can stop waiting at any time.
    pub async fn next_before(&mut self, deadline: Monotonic) -> Result<Option<Fetched>> {
        loop {
            if self.locate_at.is_some_and(|time| time <= self.proxy.now()) {
                self.locate().await?;
            }
            let now = self.proxy.now();
            let is_late = deadline <= now;
            if is_late && self.leaders.values().all(|leader| leader.has_answered) {
                return Ok(None);
            }

            self.start_fetches();
            if !is_late {
                self.start_waits();
            }
            let wake_at = self.locate_at.into_iter().chain((!is_late).then_some(deadline)).min();
            tokio::select! {
                Some(joined) = self.tasks.join_next() => {
                    // The task of a former leader was aborted.
                    let Ok((watched, event)) = joined else { continue };
                    if let Some(fetched) = self.apply(&watched, event)? {
                        return Ok(Some(fetched));
                    }
                }
                () = sleep(wake_at.map_or(PAUSE_MAX, |time| time.since(now))) => {}
            }
        }
    }

    /// The results of the fetches in flight, unless their leaders are slow.
    pub async fn finish_round(&mut self) -> Vec<Fetched> {
        let mut results = Vec::new();
        let collect = async {
            while self.leaders.values().any(|leader| matches!(leader.phase, Phase::Fetching(_)))
                && let Some(joined) = self.tasks.join_next().await
            {
                // An error occurs again at the next fetch.
                let Ok((watched, event)) = joined else { continue };
                results.extend(self.apply(&watched, event).ok().flatten());
            }
        };
        let _ = timeout(ROUND_GRACE, collect).await;
        results
    }

    /// Divides the partitions among their current leaders.
    async fn locate(&mut self) -> Result<()> {
        let mut topics = Vec::from_iter(self.cursors.keys().map(|partition| &*partition.topic));
        topics.dedup();
        let metadata = self.session.client.metadata(Topics::Named(&topics)).await?;

        let mut led: BTreeMap<i32, Vec<(PartitionName, Uuid)>> = BTreeMap::new();
        let mut leaderless = None;
        for (name, cursor) in &self.cursors {
            let topic = crate::sessions::usable(&name.topic, metadata.topic(&name.topic))?;
            if topic.id != cursor.topic_id {
                return Err(created_again(&name.topic));
            }
            let partition =
                usize::try_from(name.partition).ok().and_then(|index| topic.partitions.get(index));
            match partition.and_then(|partition| partition.leader) {
                Some(leader) => led.entry(leader).or_default().push((name.clone(), topic.id)),
                None => leaderless = Some(name.clone()),
            }
        }

        // A leader with the same partitions keeps its fetch or its wait.
        let mut before = std::mem::take(&mut self.leaders);
        for (id, partitions) in led {
            let watched = Watched { leader: id, partitions: partitions.into() };
            let mut leader = match before.remove(&id) {
                Some(same) if same.watched == watched => same,
                _ => Leader { watched, phase: Phase::Due, has_answered: false },
            };
            if matches!(leader.phase, Phase::Failed) {
                leader.phase = Phase::Due;
            }
            self.leaders.insert(id, leader);
        }

        self.locate_at = None;
        if let Some(partition) = leaderless {
            self.fail(ApiError::new(code::UNAVAILABLE, format!("{partition} has no leader.")));
        }
        Ok(())
    }

    fn start_fetches(&mut self) {
        let bytes =
            i32::try_from(self.fetch_bytes / self.leaders.len().max(1)).unwrap_or(i32::MAX).max(1);
        for leader in self.leaders.values_mut().filter(|leader| matches!(leader.phase, Phase::Due))
        {
            let watched = leader.watched.clone();
            let offset_of =
                |name: &PartitionName| Some((name.clone(), self.cursors.get(name)?.offset));
            let mut offsets = Vec::from_iter(watched.names().filter_map(offset_of));
            // Brokers fill a response in the order of the request, so each partition must sometimes be the first.
            let first = self.proxy.env.rng.below(offsets.len().max(1) as u64);
            offsets.rotate_left(first as usize);

            let plan = watched.plan(offsets, bytes, Duration::ZERO);
            let client = self.session.client.clone();
            let reservation = self.memory.reservation();
            leader.phase = Phase::Fetching(self.tasks.spawn(async move {
                let result = client.fetch(watched.leader, plan).await;
                (watched, Event::Fetched(reserve(result, reservation)))
            }));
        }
    }

    fn start_waits(&mut self) {
        for leader in self.leaders.values_mut() {
            let Phase::AtEnd(seen) = &mut leader.phase else { continue };
            let seen = std::mem::take(seen);
            let watched = leader.watched.clone();
            let arrivals = self.proxy.arrivals.clone();
            let session = self.session.clone();
            leader.phase = Phase::Waiting(self.tasks.spawn(async move {
                arrivals.wait(&session, watched.clone(), &seen).await;
                (watched, Event::Woken)
            }));
        }
    }

    /// Returns the progress, if there is any.
    fn apply(&mut self, watched: &Watched, event: Event) -> Result<Option<Fetched>> {
        if self.leaders.get(&watched.leader).is_none_or(|leader| leader.watched != *watched) {
            return Ok(None);
        }

        let Reserved { partitions, reservation, is_whole } = match event {
            Event::Woken => {
                self.set_phase(watched, Ok(Phase::Due))?;
                return Ok(None);
            }
            Event::Fetched(Err(error)) => {
                self.set_phase(watched, Err(error))?;
                return Ok(None);
            }
            Event::Fetched(Ok(fetched)) => fetched,
        };

        let fetch_bytes = if is_whole { self.fetch_bytes * 2 } else { SMALL_FETCH_BYTES };
        self.fetch_bytes = fetch_bytes.min(self.bytes_max);

        let mut parts = Vec::new();
        let phase = self.advance(watched, partitions, &mut parts);
        self.set_phase(watched, phase)?;
        Ok((!parts.is_empty()).then_some(Fetched { parts, reservation }))
    }

    /// Moves the cursors, and returns the next phase of the leader.
    fn advance(
        &mut self,
        watched: &Watched,
        partitions: Vec<FetchedPartition>,
        parts: &mut Vec<Part>,
    ) -> Result<Phase> {
        let mut reached = HashMap::new();
        let mut failure = None;
        for FetchedPartition { partition, from, found } in partitions {
            let Some(cursor) =
                self.cursors.get_mut(&partition).filter(|cursor| cursor.offset == from)
            else {
                continue;
            };
            match found {
                Found::Records { records, next_offset, end_offset } => {
                    cursor.offset = next_offset;
                    reached.extend(
                        (next_offset >= end_offset).then(|| (partition.clone(), end_offset)),
                    );
                    parts.extend((next_offset > from).then_some(Part::Records {
                        partition,
                        records,
                        next_offset,
                    }));
                }
                Found::Reset { offset: nearest } => {
                    let to = if nearest < from && self.restarts_after_end { 0 } else { nearest };
                    cursor.offset = to;
                    parts.extend((to != from).then_some(Part::Gap { partition, from, to }));
                }
                Found::Failed(rejection) => {
                    failure = Some(of_fetch(rejection.about(partition.to_string())))
                }
            }
        }

        match (failure, watched.in_order(&reached)) {
            (Some(error), _) => Err(error),
            (None, Some(ends)) => Ok(Phase::AtEnd(ends)),
            // A leader returns nothing while it downloads the records from the object store.
            (None, None) if parts.is_empty() => {
                let text = format!("Broker {} did not return its records in time.", watched.leader);
                Err(ApiError::new(code::UNAVAILABLE, text))
            }
            (None, None) => Ok(Phase::Due),
        }
    }

    /// Passes on a lasting error.
    fn set_phase(&mut self, watched: &Watched, phase: Result<Phase>) -> Result<()> {
        let Some(leader) = self.leaders.get_mut(&watched.leader) else { return Ok(()) };
        leader.has_answered |= !matches!(phase, Ok(Phase::Due));
        match phase {
            Ok(phase) => {
                leader.phase = phase;
                self.note_recovery();
                Ok(())
            }
            Err(error) => {
                leader.phase = Phase::Failed;
                self.fail(error.clone());
                if error.is_temporary() { Ok(()) } else { Err(error) }
            }
        }
    }

    fn note_recovery(&mut self) {
        let is_fetching = |leader: &Leader| matches!(leader.phase, Phase::Fetching(_));
        if self.locate_at.is_none() && !self.leaders.values().any(is_fetching) {
            self.backoff.reset();
            self.failure = None;
        }
    }

    fn fail(&mut self, error: ApiError) {
        self.failure = Some(error);
        if self.locate_at.is_none() {
            self.locate_at = Some(self.proxy.now().after(self.backoff.step()));
        }
    }
}

impl Drop for Leader {
    fn drop(&mut self) {
        if let Phase::Fetching(task) | Phase::Waiting(task) = &self.phase {
            task.abort();
        }
    }
}

/// Keeps the first records that fit, so that a reader still advances while slow clients of others hold the memory.
fn reserve(
    result: Result<Vec<FetchedPartition>, Error>,
    mut reservation: Reservation,
) -> Result<Reserved> {
    let mut partitions = Vec::new();
    for mut partition in result.map_err(of_fetch)? {
        let lack = reserve_records(&mut partition.found, &mut reservation).err();
        partitions.push(partition);
        match lack {
            None => {}
            Some(error) if reservation.bytes() == 0 => return Err(error),
            Some(_) => {
                partitions.iter_mut().for_each(|kept| copy_contents(&mut kept.found));
                return Ok(Reserved { partitions, reservation, is_whole: false });
            }
        }
    }
    Ok(Reserved { partitions, reservation, is_whole: true })
}

/// After an error, only the records that have got memory are left.
fn reserve_records(found: &mut Found, reservation: &mut Reservation) -> Result<()> {
    let Found::Records { records, next_offset, .. } = found else { return Ok(()) };
    for (index, consumed) in records.iter().enumerate() {
        if let Err(error) = reservation.grow(memory::for_record(consumed.memory_bytes())) {
            *next_offset = consumed.offset;
            records.truncate(index);
            records.shrink_to_fit();
            return Err(error);
        }
    }
    Ok(())
}

/// Keys, values and headers are slices, which would keep the whole response in memory.
fn copy_contents(found: &mut Found) {
    let Found::Records { records, .. } = found else { return };
    let copy = |bytes: &mut Bytes| *bytes = Bytes::copy_from_slice(bytes);
    for ConsumedRecord { record, .. } in records {
        record.key.iter_mut().chain(&mut record.value).for_each(copy);
        for header in &mut record.headers {
            copy(&mut header.key);
            header.value.iter_mut().for_each(copy);
        }
    }
}

/// A leader can lack a partition that is new or has moved. The metadata then tells whether its topic exists.
fn of_fetch(error: Error) -> ApiError {
    match error {
        Error::Corrupt { .. } => ApiError::new(code::UNDECODABLE, error.to_string()),
        _ if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
            ApiError::new(code::UNAVAILABLE, error.to_string())
        }
        _ => error.into(),
    }
}

pub(crate) fn created_again(topic: &str) -> ApiError {
    ApiError::new(code::UNAVAILABLE, format!("Topic {topic} was deleted and created again."))
}
