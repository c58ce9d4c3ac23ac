//! The offsets that a command reads, from the positions of `--from` and `--to`, and the checks that it has read them all.

use std::collections::BTreeMap;

use chronik_client::{Client, Isolation, PartitionName, Position, Range};
use chronik_records::merge::Merge;
use chronik_types::Uuid;

use crate::{
    context::Context,
    exit::Exit,
    extent::{self, Extent, OutOfRange},
    failure::{Failure, Result},
    position::Place,
    topic::{existing, require},
    units::plural,
};

/// The number of deleted ranges that an error names.
const NAMED_MAX: usize = 10;

/// An offset of each partition.
pub(crate) type Offsets = BTreeMap<PartitionName, i64>;

/// Finds the offsets of some topics.
#[derive(Clone, Copy)]
pub(crate) struct Locator<'a> {
    pub context: &'a Context,
    pub client: &'a Client,
    pub topics: &'a [String],
    pub isolation: Isolation,
}

/// What exists between two positions.
pub(crate) struct Located {
    pub ranges: Vec<Range>,
    /// The ends of the partitions that have a leader.
    pub ends: Offsets,
    /// The other partitions.
    pub offline: Vec<PartitionName>,
    /// The number of partitions that are offline, or can have records after their end in `ends`.
    pub incomplete: usize,
}

impl Locator<'_> {
    /// The partitions with these numbers, or all without any.
    pub async fn partitions(&self, selected: &[i32]) -> Result<Vec<PartitionName>> {
        let names: Vec<&str> = self.topics.iter().map(String::as_str).collect();
        let metadata = require(self.client, &names).await?;
        let mut partitions = Vec::new();
        for name in names {
            partitions.extend(extent::partitions(existing(&metadata, name)?));
        }

        partitions.retain(|one| selected.is_empty() || selected.contains(&one.partition));
        let is_missing = |index: &&i32| !partitions.iter().any(|one| one.partition == **index);
        if let Some(index) = selected.iter().find(is_missing) {
            return Err(Failure::new(Exit::NotFound, format!("partition {index} does not exist")));
        }
        Ok(partitions)
    }

    /// The defaults of the positions are the start and the end.
    pub async fn locate(
        &self,
        partitions: Vec<PartitionName>,
        from: Option<&Place>,
        to: Option<&Place>,
    ) -> Result<Located> {
        let mut extents = extent::read(self.client, &partitions, self.isolation).await?;
        let mut offline = partitions;
        offline.retain(|partition| extents.get(partition).is_none_or(|known| known.end.is_none()));

        // The last node of a cluster cannot confirm its ends, but users must get at its records.
        let mut served = extent::read_unconfirmed(self.client, &offline, self.isolation).await?;
        for partition in offline.iter().filter(|partition| !served.contains_key(partition)) {
            self.context.output.note(&format!("{partition} has no leader."));
        }
        if !served.is_empty() {
            self.context.output.note(&format!(
                "The end of {} is unknown, because the leader cannot reach the other nodes, or has a damaged log. Later records can exist.",
                plural(served.len(), "partition")
            ));
        }

        // The successor of such a leader can have the offset, so its end must not stand in.
        if let Some(Place::Offset(offset)) = from {
            served.retain(|_, extent| extent.end >= Some(*offset));
        }
        let incomplete = offline.len();
        let (_, unconfirmed) = bounds(&served);
        offline.retain(|partition| !served.contains_key(partition));
        extents.extend(served);
        let (starts, ends) = bounds(&extents);

        for place in from.iter().chain(&to) {
            self.check_offset(place, &extents)?;
        }
        let from = from.unwrap_or(&Place::Start);
        let from = self.resolve_unconfirmed(from, &starts, &ends, &unconfirmed).await?;
        let to = to.unwrap_or(&Place::End);
        let to = self.resolve_unconfirmed(to, &starts, &ends, &unconfirmed).await?;

        let range = |(partition, from): (PartitionName, i64)| {
            let end = Some(*to.get(&partition)?);
            Some(Range { partition, from, end })
        };
        let ranges = from.into_iter().filter_map(range).collect();
        Ok(Located { ranges, ends, offline, incomplete })
    }

    /// Reports an offset that no partition has. One that looks like a time is an error.
    fn check_offset(&self, place: &Place, extents: &BTreeMap<PartitionName, Extent>) -> Result<()> {
        /// The years 2001 to 2096 in milliseconds.
        const TIMES: std::ops::Range<i64> = 1_000_000_000_000..4_000_000_000_000;
        let Place::Offset(offset) = *place else { return Ok(()) };
        if let Some(start) = extents.values().filter_map(|extent| extent.start).min()
            && start > offset
        {
            self.context
                .output
                .note(&format!("Offset {offset} has been deleted; the first one is {start}."));
        }
        let known = extents.iter().filter(|(_, extent)| extent.end.is_some());
        let longest = known.max_by_key(|(_, extent)| extent.end);
        let Some((partition, extent)) = longest.filter(|(_, extent)| extent.end < Some(offset))
        else {
            return Ok(());
        };
        let refusal = OutOfRange::offset(partition, offset, *extent);
        if TIMES.contains(&offset) {
            return Err(refusal.into());
        }
        self.context.output.note(&format!("{}. The end is used instead.", refusal.message));
        Ok(())
    }

    /// The offset of a position in each partition.
    pub async fn resolve(
        &self,
        place: &Place,
        starts: &Offsets,
        ends: &Offsets,
    ) -> Result<Offsets> {
        self.resolve_unconfirmed(place, starts, ends, &Offsets::new()).await
    }

    /// The same with some `unconfirmed` ends. Their leaders refuse a search for a time that no record has reached.
    async fn resolve_unconfirmed(
        &self,
        place: &Place,
        starts: &Offsets,
        ends: &Offsets,
        unconfirmed: &Offsets,
    ) -> Result<Offsets> {
        let start = |partition: &PartitionName| starts.get(partition).copied().unwrap_or(0);
        let each = |of: &dyn Fn(&PartitionName, i64) -> i64| -> Offsets {
            ends.iter()
                .map(|(partition, end)| {
                    let offset = of(partition, *end).clamp(start(partition), *end);
                    (partition.clone(), offset)
                })
                .collect()
        };
        Ok(match place {
            Place::Start => each(&|partition, _| start(partition)),
            Place::End => ends.clone(),
            Place::Offset(offset) => each(&|_, _| *offset),
            Place::Back(records) => each(&|_, end| end.saturating_sub(*records)),
            Place::Forward(records) => {
                each(&|partition, _| start(partition).saturating_add(*records))
            }
            Place::Time(moment) => {
                let position = Position::Time(moment.resolve(self.context.now()));
                let request = ends.keys().map(|partition| (partition.clone(), position)).collect();
                let mut offsets = ends.clone();
                for (partition, found) in self.client.list_offsets(request, self.isolation).await? {
                    if found.is_err() && unconfirmed.contains_key(&partition) {
                        continue;
                    }
                    let found =
                        found.map_err(|rejection| rejection.about(partition.to_string()))?;
                    if let Some(found) = found {
                        offsets.insert(partition, found.offset);
                    }
                }
                offsets
            }
        })
    }

    pub async fn topic_ids(&self) -> Result<Vec<Uuid>> {
        let names: Vec<&str> = self.topics.iter().map(String::as_str).collect();
        let metadata = require(self.client, &names).await?;
        names.iter().map(|name| Ok(existing(&metadata, name)?.id)).collect()
    }

    /// Fetches name their topic, so they continue in a new topic of the same name.
    pub async fn check_topic_ids(&self, before: &[Uuid]) -> Result<()> {
        match self.topic_ids().await {
            Ok(after) if after == before => Ok(()),
            Ok(_) => {
                let text = "the result is incomplete, because a topic was deleted and created again during the read";
                let help = "The output can contain records of both topics. Read it again.";
                Err(Failure::new(Exit::Partial, text).help(help))
            }
            // After a failure, a script would repeat a complete copy, and so duplicate it.
            Err(Failure { message, .. }) => {
                self.context.output.note(&format!(
                    "The whole range was read, but it is unknown whether a topic was created again meanwhile: {message}"
                ));
                Ok(())
            }
        }
    }
}

/// The starts and the ends of the partitions that have a leader.
pub(crate) fn bounds(extents: &BTreeMap<PartitionName, Extent>) -> (Offsets, Offsets) {
    let offsets = |of: fn(&Extent) -> Option<i64>| -> Offsets {
        extents.iter().filter_map(|(name, extent)| Some((name.clone(), of(extent)?))).collect()
    };
    (offsets(|extent| extent.start), offsets(|extent| extent.end))
}

/// Fails if records were deleted before the reader reached them.
pub(crate) fn check_complete(merge: &Merge) -> Result<()> {
    let deleted = merge.deleted();
    if deleted.is_empty() {
        return Ok(());
    }

    let mut lines: Vec<String> = deleted.iter().take(NAMED_MAX).cloned().collect();
    if deleted.len() > NAMED_MAX {
        lines.push(format!("and {} more ranges", deleted.len() - NAMED_MAX));
    }
    let message = format!(
        "the result is incomplete, because records were deleted before they were read\n  {}",
        lines.join("\n  ")
    );
    Err(Failure::new(Exit::Partial, message).help(
        "Retention or `chronik topic trim` has deleted them. Before a long export, raise \
         retention.ms and retention.bytes of the topic.",
    ))
}
