//! Reader: fetches the records of many partitions from their leaders.
//!
//! There is at most one fetch in flight for each leader. It runs while the caller processes the records of
//! the previous one.
//!
//! **Invariants**
//! - A partition has a cursor until the caller has received the last records of its range.
//! - No offset is left out silently. Deleted records are a [`Fetched::Reset`], and a log that ends
//!   before its range is an [`Error::EndedEarly`].

use std::{
    collections::{BTreeMap, HashSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use chronik_types::ErrorCode;
use tokio::task::JoinSet;

use crate::{
    client::{Client, Topics},
    error::{Error, Rejection},
    fetch::{FetchPlan, FetchedPartition, Found},
    metadata::{Metadata, PartitionName},
    offsets::Isolation,
    record::ConsumedRecord,
    retry::Retry,
    tasks::join_next,
};

/// How long a broker waits for new records before it sends an empty response.
const MAX_WAIT: Duration = Duration::from_millis(500);
/// Size limit of a response, except for a single larger batch.
const RESPONSE_BYTES: i32 = 16 << 20;

/// The part of a partition that is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Range {
    /// The partition.
    pub partition: PartitionName,
    /// The offset of the first record.
    pub from: i64,
    /// The offset after the last record; `None` to continue with new records without end.
    pub end: Option<i64>,
}

/// Options of a reader.
#[derive(Clone, Copy, Debug)]
pub struct ReadOptions {
    /// Which records are returned.
    pub isolation: Isolation,
    /// Size limit of one partition in a response, except for a single larger batch.
    pub partition_bytes: i32,
}

impl Default for ReadOptions {
    fn default() -> Self {
        Self { isolation: Isolation::ReadUncommitted, partition_bytes: 1 << 20 }
    }
}

/// What a reader found in one partition.
#[derive(Clone, Debug)]
pub enum Fetched {
    /// New records, in order; can be empty.
    Records {
        /// The partition.
        partition: PartitionName,
        /// The records.
        records: Vec<ConsumedRecord>,
        /// The number of later offsets, when the records were fetched.
        lag: i64,
    },
    /// The next offset does not exist any more, and reading continues at the nearest one.
    Reset {
        /// The partition.
        partition: PartitionName,
        /// The missing offset.
        from: i64,
        /// The next offset. In a range with an end, it is between `from` and that end.
        to: i64,
    },
}

/// Reads partitions, each from its own offset.
pub struct Reader {
    client: Client,
    options: ReadOptions,
    cursors: BTreeMap<PartitionName, Cursor>,
    /// Leaders with a fetch in flight.
    busy: HashSet<i32>,
    tasks: JoinSet<Outcome>,
    /// The parts of one response that the caller has not received yet, at most one of each partition.
    ready: VecDeque<Fetched>,
    /// Finding the leaders: a task is running, or the attempts since all partitions were readable.
    is_locating: bool,
    retry: Option<Retry>,
    /// The reason of the last attempt.
    error: Option<Error>,
}

/// The state of one partition, until the caller has received its whole range.
struct Cursor {
    next_offset: i64,
    end: Option<i64>,
    leader: Option<i32>,
    is_paused: bool,
    /// Whether a fetch failed, and no later one has returned records or reached the end.
    is_failing: bool,
    /// The number of fetches that returned records. Brokers fill responses in the order of the request,
    /// so partitions with fewer ones come first.
    served: u64,
}

enum Outcome {
    Located { retry: Retry, in_time: bool, metadata: Result<Metadata, Error> },
    Fetched { leader: i32, result: Result<Vec<FetchedPartition>, Error> },
}

impl Reader {
    /// Reads these ranges, with its own connections.
    #[must_use]
    pub fn new(client: &Client, ranges: Vec<Range>, options: ReadOptions) -> Self {
        Self::with_connections_of(client.with_own_connections(), ranges, options)
    }

    /// Reads these ranges with the connections of the client, which must not have other uses: a broker can wait for
    /// new records before it responds.
    #[must_use]
    pub fn with_connections_of(client: Client, ranges: Vec<Range>, options: ReadOptions) -> Self {
        Self {
            client,
            options,
            cursors: ranges.into_iter().filter_map(Cursor::of).collect(),
            busy: HashSet::new(),
            tasks: JoinSet::new(),
            ready: VecDeque::new(),
            is_locating: false,
            retry: None,
            error: None,
        }
    }

    /// Also reads a range of another partition.
    pub fn add(&mut self, range: Range) {
        self.cursors.extend(Cursor::of(range));
    }

    /// Stops or continues fetching a partition. A fetch that is in flight still returns its records.
    pub fn set_paused(&mut self, partition: &PartitionName, is_paused: bool) {
        if let Some(cursor) = self.cursors.get_mut(partition) {
            cursor.is_paused = is_paused;
        }
    }

    /// Stops reading a partition. Records that are already fetched are still returned.
    pub fn stop(&mut self, partition: &PartitionName) {
        self.cursors.remove(partition);
    }

    /// Whether [`Self::next`] can return more records of the partition.
    #[must_use]
    pub fn is_reading(&self, partition: &PartitionName) -> bool {
        self.cursors.contains_key(partition)
    }

    /// The offset at which a partition is read next. It is also after markers and aborted records.
    #[must_use]
    pub fn next_offset(&self, partition: &PartitionName) -> Option<i64> {
        self.cursors.get(partition).map(|cursor| cursor.next_offset)
    }

    /// Waits for the next records; `None` when all ranges are read. The caller can stop waiting at any time,
    /// and can continue after an error.
    ///
    /// # Errors
    /// The cluster rejects the request, a partition was not readable within the time limit of the client, or
    /// its log ends before its range.
    pub async fn next(&mut self) -> Result<Option<Fetched>, Error> {
        loop {
            if let Some(fetched) = self.take_ready() {
                return Ok(Some(fetched));
            }
            if self.cursors.is_empty() {
                return Ok(None);
            }
            self.start_tasks();
            match join_next(&mut self.tasks).await {
                Some(Outcome::Located { retry, in_time, metadata }) => {
                    self.is_locating = false;
                    self.retry = in_time.then_some(retry);
                    self.set_leaders(metadata)?;
                    if let Some(error) = self.error.take_if(|_| !in_time) {
                        return Err(error);
                    }
                }
                Some(Outcome::Fetched { leader, result }) => {
                    self.busy.remove(&leader);
                    self.receive(leader, result)?;
                    // The next fetch overlaps with the processing of these records.
                    self.start_tasks();
                }
                // All partitions are paused.
                None => std::future::pending().await,
            }
        }
    }

    fn take_ready(&mut self) -> Option<Fetched> {
        let fetched = self.ready.pop_front()?;
        let (Fetched::Records { partition, .. } | Fetched::Reset { partition, .. }) = &fetched;
        if self.cursors.get(partition).is_some_and(Cursor::is_complete) {
            self.cursors.remove(partition);
        }
        Some(fetched)
    }

    fn start_tasks(&mut self) {
        if !self.is_locating && self.cursors.values().any(|cursor| cursor.leader.is_none()) {
            self.is_locating = true;
            self.locate();
        }
        let mut parts: BTreeMap<i32, Vec<(&PartitionName, &Cursor)>> = BTreeMap::new();
        for (partition, cursor) in &self.cursors {
            match cursor.leader {
                Some(leader) if cursor.needs_records() && !self.busy.contains(&leader) => {
                    parts.entry(leader).or_default().push((partition, cursor));
                }
                _ => {}
            }
        }
        for (leader, mut part) in parts {
            part.sort_by_key(|(_, cursor)| cursor.served);
            let offsets =
                part.iter().map(|(name, cursor)| ((*name).clone(), cursor.next_offset)).collect();
            let plan = FetchPlan {
                offsets,
                topic_ids: BTreeMap::new(),
                options: self.options,
                response_bytes: RESPONSE_BYTES,
                extracted_bytes: usize::MAX,
                wait: MAX_WAIT,
            };
            let client = self.client.clone();
            self.busy.insert(leader);
            self.tasks.spawn(async move {
                let result = client.fetch(leader, plan).await;
                Outcome::Fetched { leader, result }
            });
        }
    }

    /// Starts to find the leaders; with a pause, unless all partitions were readable before.
    fn locate(&mut self) {
        let mut topics: Vec<Arc<str>> =
            self.cursors.keys().map(|partition| Arc::clone(&partition.topic)).collect();
        topics.dedup();
        let client = self.client.clone();
        let attempts = self.retry.take();
        self.tasks.spawn(async move {
            let is_first = attempts.is_none();
            let mut retry = attempts.unwrap_or_else(|| Retry::new(client.env(), client.timeout()));
            let in_time = is_first || retry.pause().await;
            let names: Vec<&str> = topics.iter().map(|topic| &**topic).collect();
            let metadata = client.metadata(Topics::Named(&names)).await;
            Outcome::Located { retry, in_time, metadata }
        });
    }

    fn set_leaders(&mut self, metadata: Result<Metadata, Error>) -> Result<(), Error> {
        let metadata = match metadata {
            Ok(metadata) => metadata,
            // The cluster can be restarting.
            Err(error) => {
                self.error = Some(error);
                return Ok(());
            }
        };
        for (name, cursor) in &mut self.cursors {
            let topic = metadata.topic(&name.topic);
            let partitions = topic.map(|topic| topic.partitions.as_slice()).unwrap_or_default();
            let partition = partitions.iter().find(|partition| partition.index == name.partition);
            cursor.leader = partition.and_then(|partition| partition.leader);
            if cursor.leader.is_none() {
                let code = match topic.map(|topic| topic.error) {
                    Some(error) if error.is_error() => error,
                    _ if partition.is_some() => ErrorCode::LeaderNotAvailable,
                    _ => ErrorCode::UnknownTopicOrPartition,
                };
                cursor.is_failing = true;
                self.error = Some(rejected(name, code.into())?);
            }
        }
        Ok(())
    }

    fn receive(
        &mut self,
        leader: i32,
        result: Result<Vec<FetchedPartition>, Error>,
    ) -> Result<(), Error> {
        match result {
            Ok(partitions) => {
                for fetched in partitions {
                    self.receive_partition(fetched)?;
                }
                if !self.cursors.values().any(|cursor| cursor.is_failing) {
                    self.retry = None;
                    self.error = None;
                }
                Ok(())
            }
            Err(error) if error.is_retriable() => {
                for cursor in self.cursors.values_mut().filter(|one| one.leader == Some(leader)) {
                    cursor.fail();
                }
                self.error = Some(error);
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    fn receive_partition(&mut self, fetched: FetchedPartition) -> Result<(), Error> {
        let FetchedPartition { partition, from, found } = fetched;
        let cursor = self.cursors.get_mut(&partition);
        // After a change of the leader, both leaders can return the same records.
        let Some(cursor) = cursor.filter(|cursor| cursor.next_offset == from) else {
            return Ok(());
        };
        match found {
            Found::Records { mut records, next_offset, end_offset } => {
                // After an error of its object store, a broker returns no records during its next attempt.
                cursor.is_failing &= next_offset == from && from < end_offset;
                if next_offset == from {
                    // A new leader can report a lower end for a moment. So this is an error only if it
                    // lasts for the time limit.
                    if let Some(range_end) = cursor.end.filter(|_| end_offset <= from) {
                        cursor.fail();
                        self.error =
                            Some(Error::EndedEarly { partition, log_end: end_offset, range_end });
                    }
                    return Ok(());
                }
                cursor.served += 1;
                cursor.next_offset = next_offset;
                // A batch can contain records after the end of the range.
                records.retain(|record| cursor.end.is_none_or(|end| record.offset < end));
                let lag = end_offset.saturating_sub(next_offset).max(0);
                self.ready.push_back(Fetched::Records { partition, records, lag });
            }
            Found::Reset { offset: to } => {
                // If the log grows again, the rest of the range has other records than the caller asked for.
                if let Some(range_end) = cursor.end.filter(|_| to < from) {
                    self.cursors.remove(&partition);
                    return Err(Error::EndedEarly { partition, log_end: to, range_end });
                }

                let to = cursor.end.map_or(to, |end| to.min(end));
                cursor.next_offset = to;
                self.ready.push_back(Fetched::Reset { partition, from, to });
            }
            Found::Failed(rejection) => {
                cursor.fail();
                self.error = Some(rejected(&partition, rejection)?);
            }
        }
        Ok(())
    }
}

impl Cursor {
    /// `None` for an empty range.
    fn of(range: Range) -> Option<(PartitionName, Self)> {
        let cursor = Self {
            next_offset: range.from,
            end: range.end,
            leader: None,
            is_paused: false,
            is_failing: false,
            served: 0,
        };
        (!cursor.is_complete()).then_some((range.partition, cursor))
    }

    fn is_complete(&self) -> bool {
        self.end.is_some_and(|end| self.next_offset >= end)
    }

    fn needs_records(&self) -> bool {
        !self.is_paused && !self.is_complete()
    }

    /// The leader can have changed.
    fn fail(&mut self) {
        self.is_failing = true;
        self.leader = None;
    }
}

/// The error of a partition: `Ok` if a later attempt can succeed.
fn rejected(partition: &PartitionName, rejection: Rejection) -> Result<Error, Error> {
    let is_retriable = rejection.code.is_retriable();
    let error = rejection.about(partition.to_string());
    if is_retriable { Ok(error) } else { Err(error) }
}
