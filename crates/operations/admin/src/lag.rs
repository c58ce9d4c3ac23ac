//! Lag of groups: records after the committed offset that are not done, and the age of the first of them.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use chronik_client::{
    Client, Error, Fetched, GroupPosition, GroupPositions, Isolation, PartitionName, Position,
    Range, ReadOptions, Reader,
};
use chronik_security::acl::Operation;
use chronik_types::Timestamp;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    Result,
    lookup::{Lookup, Unchecked},
    rights::{self, Right},
    sum::Sum,
};

/// Limit of the offsets whose timestamps are read, because each one requires a read from the log.
const TIMESTAMPS_MAX: usize = 1000;
/// A record or a part of a batch is sufficient to find a timestamp.
const TIMESTAMP_BYTES: i32 = 4 << 10;

/// The lag of a group in one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct PartitionLag {
    /// The topic.
    pub topic: String,
    /// The partition index.
    pub partition: i32,
    /// The offset of the next record; the start offset of a share group.
    pub committed: i64,
    /// The offset after the last record; `None` if the partition has no leader or does not exist.
    pub end: Option<i64>,
    /// The number of offsets after the committed one, without those of deleted records and those that a share group has completed.
    pub lag: Option<i64>,
    /// The age of the first unread record.
    pub behind_ms: Option<i64>,
    /// The number of offsets after the committed one whose records have been deleted.
    #[serde(skip)]
    pub deleted: i64,
}

impl PartitionLag {
    /// The partition.
    #[must_use]
    pub fn name(&self) -> PartitionName {
        PartitionName::new(self.topic.as_str(), self.partition)
    }

    /// Whether the group would skip the next records, as after a loss of records.
    #[must_use]
    pub fn is_beyond_end(&self) -> bool {
        self.end.is_some_and(|end| self.committed > end)
    }

    /// The partition, and the offset from which the group reads. It is after the committed one if unread records have
    /// been deleted.
    #[must_use]
    pub fn first_unread(&self) -> (PartitionName, i64) {
        (self.name(), self.committed.saturating_add(self.deleted))
    }
}

/// The lag of several partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Total {
    /// The [`Sum`] of the lags.
    pub lag: Option<i64>,
    /// The partitions whose lag is unknown.
    pub unknown_partitions: usize,
    /// The age of the oldest unread record.
    pub behind_ms: Option<i64>,
}

impl Total {
    /// The total of these partitions.
    pub fn of<'a>(partitions: impl IntoIterator<Item = &'a PartitionLag>) -> Self {
        let mut behind_ms = None;
        let mut lacks_an_age = false;
        let partitions = partitions.into_iter().inspect(|one| {
            behind_ms = behind_ms.max(one.behind_ms);
            lacks_an_age |= one.lag != Some(0) && one.behind_ms.is_none();
        });
        let Sum { value: lag, unknown } = partitions.map(|one| one.lag).collect();
        // Partitions without unread records say nothing about the age of those in the others.
        let behind_ms = behind_ms.filter(|age| *age > 0 || !lacks_an_age);
        Self { lag, unknown_partitions: unknown, behind_ms }
    }

    /// Whether there are unread records, or partitions for which that is unknown.
    #[must_use]
    pub fn can_be_behind(self) -> bool {
        self.lag > Some(0) || self.unknown_partitions > 0
    }

    /// The lag, unless it is only a lower bound.
    #[must_use]
    pub fn exact(self) -> Option<i64> {
        self.lag.filter(|_| self.unknown_partitions == 0)
    }
}

/// The number of partitions in which the lag of one of these groups is unknown.
#[must_use]
pub fn unknown_partitions(groups: &BTreeMap<String, Vec<PartitionLag>>) -> usize {
    let unknown = groups.values().flatten().filter(|one| one.lag.is_none());
    unknown.map(PartitionLag::name).collect::<BTreeSet<_>>().len()
}

/// The offset after the last record of each partition.
pub type Ends = HashMap<PartitionName, i64>;

/// Requests the ends of partitions. Those without a leader are left out.
pub async fn read_ends(
    client: &Client,
    partitions: impl IntoIterator<Item = PartitionName>,
) -> Result<Ends> {
    read_offsets(client, partitions, Position::End).await
}

async fn read_offsets(
    client: &Client,
    partitions: impl IntoIterator<Item = PartitionName>,
    position: Position,
) -> Result<HashMap<PartitionName, i64>> {
    let request = partitions.into_iter().map(|partition| (partition, position)).collect();
    let ends = client.list_offsets(request, Isolation::ReadUncommitted).await?;
    Ok(ends
        .into_iter()
        .filter_map(|(partition, end)| Some((partition, end.ok()??.offset)))
        .collect())
}

/// Requests the ends of the partitions of groups, and compares them with the committed offsets.
pub async fn read(
    client: &Client,
    groups: &BTreeMap<String, GroupPositions>,
) -> Result<BTreeMap<String, Vec<PartitionLag>>> {
    let partitions: BTreeSet<&PartitionName> =
        groups.values().flat_map(GroupPositions::keys).collect();
    let ends = read_ends(client, partitions.into_iter().cloned()).await?;
    let mut lags = compare(groups, |partition| ends.get(partition).copied());
    exclude_deleted(client, &mut lags).await?;
    Ok(lags)
}

/// Reduces the result of [`compare`] by the records that retention or a trim has deleted.
///
/// # Errors
/// See [`Error`].
pub async fn exclude_deleted(
    client: &Client,
    groups: &mut BTreeMap<String, Vec<PartitionLag>>,
) -> Result<()> {
    let behind = groups.values().flatten().filter(|one| one.lag > Some(0));
    let partitions: BTreeSet<_> = behind.map(PartitionLag::name).collect();
    let starts = read_offsets(client, partitions, Position::Start).await?;
    for one in groups.values_mut().flatten() {
        if let (Some(start), Some(end)) = (starts.get(&one.name()), one.end) {
            one.lag = one.lag.min(Some(end.saturating_sub(*start).max(0)));
            one.deleted = end.min(*start).saturating_sub(one.committed).max(0);
        }
    }
    Ok(())
}

/// Compares the committed offsets of groups with the ends of the partitions.
pub fn compare(
    groups: &BTreeMap<String, GroupPositions>,
    end: impl Fn(&PartitionName) -> Option<i64>,
) -> BTreeMap<String, Vec<PartitionLag>> {
    let lag = |(partition, committed): (&PartitionName, &GroupPosition)| {
        let end = end(partition);
        PartitionLag {
            topic: partition.topic.to_string(),
            partition: partition.partition,
            committed: committed.offset,
            end,
            lag: end
                .map(|end| committed.lag.unwrap_or(end.saturating_sub(committed.offset).max(0))),
            behind_ms: None,
            deleted: 0,
        }
    };
    groups
        .iter()
        .map(|(group, offsets)| (group.clone(), offsets.iter().map(lag).collect()))
        .collect()
}

const AGES: &str = "the age of unread records";

/// Timestamps of records, which do not change.
pub type Times = HashMap<(PartitionName, i64), Timestamp>;

/// Adds the ages of the first unread records, where they can be read. Returns false if there are too many.
pub async fn add_ages(
    client: &Client,
    groups: &mut BTreeMap<String, Vec<PartitionLag>>,
    now: Timestamp,
    unchecked: &mut Unchecked,
) -> bool {
    add_known_ages(client, groups, now, &mut Times::new(), client.timeout(), unchecked).await
}

/// Like [`add_ages`], but reads only the timestamps that `times` does not contain, and adds them. Stops when no
/// partition has returned records for `wait`.
pub async fn add_known_ages(
    client: &Client,
    groups: &mut BTreeMap<String, Vec<PartitionLag>>,
    now: Timestamp,
    times: &mut Times,
    wait: Duration,
    unchecked: &mut Unchecked,
) -> bool {
    let mut positions: BTreeMap<PartitionName, BTreeSet<i64>> = BTreeMap::new();
    let is_behind = |one: &&mut PartitionLag| one.lag.is_some_and(|lag| lag > 0);
    for one in groups.values_mut().flatten().filter(is_behind) {
        let position = one.first_unread();
        if !times.contains_key(&position) {
            positions.entry(position.0).or_default().insert(position.1);
        }
    }
    let readable = readable_topics(client, positions.keys(), unchecked).await;
    positions.retain(|partition, _| readable.contains(&partition.topic));

    let is_complete = positions.values().map(BTreeSet::len).sum::<usize>() <= TIMESTAMPS_MAX;
    // Each round reads at most one offset of each partition.
    while is_complete && positions.values().any(|offsets| !offsets.is_empty()) {
        let next = positions.iter_mut().filter_map(|(partition, offsets)| {
            Some(Range { partition: partition.clone(), from: offsets.pop_first()?, end: None })
        });
        let round = read_times(client, next.collect(), times, wait, unchecked).await;
        if round.or_note(AGES, unchecked).is_none() {
            break;
        }
    }
    for one in groups.values_mut().flatten() {
        let time = times.get(&one.first_unread());
        one.behind_ms = match one.lag {
            Some(0) => Some(0),
            _ => time.map(|time: &Timestamp| now.millis_since(*time).max(0)),
        };
    }
    is_complete
}

async fn readable_topics(
    client: &Client,
    partitions: impl Iterator<Item = &PartitionName>,
    unchecked: &mut Unchecked,
) -> BTreeSet<Arc<str>> {
    let mut topics: Vec<Arc<str>> = partitions.map(|name| Arc::clone(&name.topic)).collect();
    topics.dedup();

    let asked = rights::retain_permitted(
        client,
        &mut topics,
        |topic| Right::topic(Operation::Read, topic),
        AGES,
        unchecked,
    );
    match Lookup::from(asked.await).or_note(AGES, unchecked) {
        Some(()) => topics.into_iter().collect(),
        None => BTreeSet::new(),
    }
}

/// Reads the timestamp of the first record of each range. Has no value if further attempts would only wait.
async fn read_times(
    client: &Client,
    ranges: Vec<Range>,
    times: &mut Times,
    wait: Duration,
    unchecked: &mut Unchecked,
) -> Lookup<()> {
    let mut waiting: HashMap<PartitionName, i64> =
        ranges.iter().map(|range| (range.partition.clone(), range.from)).collect();
    let options = ReadOptions { partition_bytes: TIMESTAMP_BYTES, ..ReadOptions::default() };
    let mut reader = Reader::new(client, ranges, options);
    while !waiting.is_empty() {
        // While a broker waits for its object store, fetches return neither records nor an error.
        let Ok(fetched) = tokio::time::timeout(wait, reader.next()).await else {
            return Lookup::Unavailable("a leader returns no records".to_owned());
        };
        let fetched = match fetched {
            Ok(fetched) => fetched,
            Err(error) => {
                let unreadable = unreadable(&error, waiting.keys());
                let failure = Lookup::from(Err(error));
                if unreadable.is_empty() {
                    return failure;
                }
                failure.or_note(AGES, unchecked);
                for partition in &unreadable {
                    reader.stop(partition);
                    waiting.remove(partition);
                }
                continue;
            }
        };
        let (partition, time) = match fetched {
            Some(Fetched::Records { partition, records, lag }) => match records.first() {
                Some(first) => (partition, Some(first.record.timestamp)),
                // Only transaction markers were left.
                None if lag == 0 => (partition, None),
                None => continue,
            },
            // The records after the committed offset have been deleted.
            Some(Fetched::Reset { partition, .. }) => (partition, None),
            None => break,
        };
        reader.stop(&partition);
        if let (Some(from), Some(time)) = (waiting.remove(&partition), time) {
            times.insert((partition, from), time);
        }
    }
    Lookup::Known(())
}

/// The partitions that a lasting error concerns: a damaged one, or one that the user may not read.
fn unreadable<'p>(
    error: &Error,
    partitions: impl Iterator<Item = &'p PartitionName>,
) -> Vec<PartitionName> {
    let is_concerned = |name: &&PartitionName| match error {
        Error::Corrupt { partition, .. } => partition == *name,
        _ => error.is_about(name) && !error.is_retriable(),
    };
    partitions.filter(is_concerned).cloned().collect()
}
