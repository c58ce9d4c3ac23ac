//! Extent of partitions: first and next offset.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chronik_client::{
    Client, FetchPlan, Found, Isolation, PartitionName, Position, ReadOptions, Topic, Topics,
};
use chronik_types::Timestamp;

use crate::{Result, sum::Sum};

/// The offsets of a partition; `None` if it has no leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// The first offset.
    pub start: Option<i64>,
    /// The offset after the last record.
    pub end: Option<i64>,
}

impl Extent {
    /// The number of known offsets. Compacted topics have fewer records.
    #[must_use]
    pub fn records(self) -> i64 {
        self.end.unwrap_or(0).saturating_sub(self.start.unwrap_or(0)).max(0)
    }
}

/// Requests the extent of each partition.
pub async fn read(
    client: &Client,
    partitions: &[PartitionName],
    isolation: Isolation,
) -> Result<BTreeMap<PartitionName, Extent>> {
    let mut extents: BTreeMap<PartitionName, Extent> =
        partitions.iter().map(|partition| (partition.clone(), Extent::default())).collect();
    for position in [Position::Start, Position::End] {
        let request = partitions.iter().map(|partition| (partition.clone(), position)).collect();
        for (partition, found) in client.list_offsets(request, isolation).await? {
            let offset = found.ok().flatten().map(|found| found.offset);
            let extent = extents.entry(partition).or_default();
            match position {
                Position::Start => extent.start = offset,
                _ => extent.end = offset,
            }
        }
    }
    // A leader can have failed or returned between the two requests.
    for extent in extents.values_mut().filter(|extent| extent.start.zip(extent.end).is_none()) {
        *extent = Extent::default();
    }
    Ok(extents)
}

/// The records that the leaders of these partitions serve, although they do not tell their end. Such a leader can have been
/// replaced, so a partition can have later records.
pub async fn read_unconfirmed(
    client: &Client,
    partitions: &[PartitionName],
    isolation: Isolation,
) -> Result<BTreeMap<PartitionName, Extent>> {
    if partitions.is_empty() {
        return Ok(BTreeMap::new());
    }
    let topics: BTreeSet<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
    let metadata = client.metadata(Topics::Named(&Vec::from_iter(topics))).await?;
    let leader_of = |name: &PartitionName| {
        let mut partitions = metadata.topic(&name.topic)?.partitions.iter();
        partitions.find(|partition| partition.index == name.partition)?.leader
    };

    let led = partitions.iter().filter(|partition| leader_of(partition).is_some());
    let request = led.map(|partition| (partition.clone(), Position::Start)).collect();
    let mut starts: BTreeMap<i32, Vec<(PartitionName, i64)>> = BTreeMap::new();
    for (partition, found) in client.list_offsets(request, isolation).await? {
        if let (Some(leader), Ok(Some(start))) = (leader_of(&partition), found) {
            starts.entry(leader).or_default().push((partition, start.offset));
        }
    }

    // Each response to a fetch has the end of the readable records.
    let mut extents = BTreeMap::new();
    for (leader, offsets) in starts {
        let plan = FetchPlan {
            offsets,
            topic_ids: BTreeMap::new(),
            options: ReadOptions { isolation, ..ReadOptions::default() },
            response_bytes: 1,
            extracted_bytes: 1,
            wait: Duration::ZERO,
        };
        for fetched in client.fetch(leader, plan).await? {
            if let Found::Records { end_offset, .. } = fetched.found
                && end_offset >= fetched.from
            {
                let extent = Extent { start: Some(fetched.from), end: Some(end_offset) };
                extents.insert(fetched.partition, extent);
            }
        }
    }
    Ok(extents)
}

/// The number of offsets in these partitions.
pub fn records<'e>(extents: impl IntoIterator<Item = &'e Extent>) -> Sum {
    extents.into_iter().map(|extent| extent.end.map(|_| extent.records())).collect()
}

/// A position for a change that a partition does not have.
#[derive(Debug, PartialEq, Eq)]
pub struct OutOfRange {
    /// The position and the partition.
    pub message: String,
    /// The next step.
    pub help: String,
}

impl OutOfRange {
    /// An offset outside the extent of a partition.
    #[must_use]
    pub fn offset(partition: &PartitionName, offset: i64, extent: Extent) -> Self {
        let (start, end) = (extent.start.unwrap_or(0), extent.end.unwrap_or(0));
        let help = match epoch_time(offset) {
            Some(_) => format!("A time is written as @{offset}."),
            None => {
                "Use `start` or `end`, or select the partitions that have this offset.".to_owned()
            }
        };
        let message =
            format!("{partition} has no offset {offset}; it starts at {start} and ends at {end}");
        Self { message, help }
    }

    /// A time after the present and after all records of a partition.
    #[must_use]
    pub fn future(partition: &PartitionName) -> Self {
        let message = format!("the time is in the future, and after all records of {partition}");
        Self { message, help: "Use `end` for the position after the last record.".to_owned() }
    }
}

/// The time that a number probably means: 13 digits are milliseconds since the Unix epoch, and 10 digits seconds.
#[must_use]
pub fn epoch_time(number: i64) -> Option<Timestamp> {
    match number.checked_ilog10()? + 1 {
        10 => Some(Timestamp(number * 1000)),
        13 => Some(Timestamp(number)),
        _ => None,
    }
}

/// The partitions that must have the position of a change. An empty one has nothing to lose, so it does not prevent the
/// change of others.
pub fn decisive(
    extents: &BTreeMap<PartitionName, Extent>,
) -> impl Iterator<Item = (&PartitionName, Extent)> {
    let has_records = extents.values().any(|extent| extent.records() > 0);
    let known = extents.iter().filter(|(_, extent)| extent.end.is_some());
    let known = known.map(|(name, extent)| (name, *extent));
    known.filter(move |(_, extent)| !has_records || extent.records() > 0)
}

/// The names of all partitions of a topic.
#[must_use]
pub fn partitions(topic: &Topic) -> Vec<PartitionName> {
    let name = |partition: &chronik_client::Partition| {
        PartitionName::new(topic.name.clone(), partition.index)
    };
    topic.partitions.iter().map(name).collect()
}
