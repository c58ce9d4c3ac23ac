//! Changes of many partitions in one record. The failure of a broker changes all its partitions in a few
//! different ways, and must fit into one entry of the metadata log.

use std::collections::BTreeMap;

use chronik_types::PartitionId;
use prost::Message as _;

use super::{PartitionChange, WireUuid};

/// A sequence of [`PartitionChange`] records, in about 2 bytes for each partition and 21 for each topic.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct PartitionChanges {
    /// The different changes, without topic and partition.
    #[prost(message, repeated, tag = "1")]
    pub dictionary: Vec<PartitionChange>,
    /// The topic of each run of partitions.
    #[prost(message, repeated, tag = "2")]
    pub topics: Vec<WireUuid>,
    /// The length of each run.
    #[prost(uint32, repeated, tag = "3")]
    pub run_lengths: Vec<u32>,
    /// The index of each partition, minus that of the one before it in this record.
    #[prost(sint32, repeated, tag = "4")]
    pub partition_deltas: Vec<i32>,
    /// The position of the change of each partition in `dictionary`.
    #[prost(uint32, repeated, tag = "5")]
    pub positions: Vec<u32>,
}

impl PartitionChanges {
    /// Each partition with its change, in order. `None` if the lists do not fit together.
    #[must_use]
    pub fn unpack(
        &self,
    ) -> Option<impl Iterator<Item = (WireUuid, PartitionId, &PartitionChange)>> {
        let total: u64 = self.run_lengths.iter().copied().map(u64::from).sum();
        let is_valid = self.topics.len() == self.run_lengths.len()
            && total == self.positions.len() as u64
            && self.positions.len() == self.partition_deltas.len()
            && self.positions.iter().all(|position| (*position as usize) < self.dictionary.len());
        if !is_valid {
            return None;
        }

        let runs = self.topics.iter().zip(&self.run_lengths);
        let topics = runs.flat_map(|(id, length)| std::iter::repeat_n(*id, *length as usize));
        let mut partition: PartitionId = 0;
        let all = topics.zip(&self.partition_deltas).zip(&self.positions);
        Some(all.filter_map(move |((topic, delta), position)| {
            partition = partition.wrapping_add(*delta);
            Some((topic, partition, self.dictionary.get(*position as usize)?))
        }))
    }
}

/// Builder of a [`PartitionChanges`] record.
#[derive(Debug, Default)]
pub struct PartitionChangesBuilder {
    record: PartitionChanges,
    /// The position of each encoded change in the dictionary.
    positions: BTreeMap<Vec<u8>, u32>,
    last_partition: PartitionId,
}

impl PartitionChangesBuilder {
    /// Appends a change.
    pub fn push(&mut self, mut change: PartitionChange) {
        let record = &mut self.record;
        let topic = std::mem::take(&mut change.topic_id);
        let partition = std::mem::take(&mut change.partition);
        match record.run_lengths.last_mut() {
            Some(length) if record.topics.last() == Some(&topic) => *length += 1,
            _ => {
                record.topics.push(topic);
                record.run_lengths.push(1);
            }
        }

        record.partition_deltas.push(partition.wrapping_sub(self.last_partition));
        self.last_partition = partition;

        let next = u32::try_from(record.dictionary.len()).unwrap_or(u32::MAX);
        let position = *self.positions.entry(change.encode_to_vec()).or_insert(next);
        if position == next {
            record.dictionary.push(change);
        }
        record.positions.push(position);
    }

    /// The record.
    #[must_use]
    pub fn build(self) -> PartitionChanges {
        self.record
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pack(changes: &[PartitionChange]) -> PartitionChanges {
        let mut builder = PartitionChangesBuilder::default();
        changes.iter().for_each(|change| builder.push(change.clone()));
        builder.build()
    }

    proptest! {
        #[test]
        fn changes_are_unpacked_in_their_order(
            parts in prop::collection::vec((0..3u64, any::<i32>(), prop::option::of(-1..3)), 0..50),
        ) {
            let change = |(low, partition, leader)| {
                let topic_id = WireUuid { high: 0, low };
                PartitionChange { topic_id, partition, leader, ..Default::default() }
            };
            let changes: Vec<_> = parts.into_iter().map(change).collect();
            let packed = pack(&changes);
            prop_assert!(packed.dictionary.len() <= 5);
            let unpacked = packed.unpack().unwrap().map(|(topic_id, partition, change)| {
                PartitionChange { topic_id, partition, ..change.clone() }
            });
            prop_assert_eq!(unpacked.collect::<Vec<_>>(), changes);
        }
    }

    #[test]
    fn lists_that_do_not_fit_together_are_refused() {
        let damages: [fn(&mut PartitionChanges); 4] = [
            |record| record.dictionary.clear(),
            |record| record.topics.clear(),
            |record| record.run_lengths[0] = u32::MAX,
            |record| record.partition_deltas.push(1),
        ];
        for damage in damages {
            let mut record = pack(&[PartitionChange::default()]);
            damage(&mut record);
            assert!(record.unpack().is_none(), "{record:?}");
        }
    }
}
