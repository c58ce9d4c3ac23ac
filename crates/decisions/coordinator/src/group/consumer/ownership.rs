//! Ownership of partitions: those of one member, and the index of those that have an owner.

use std::sync::Arc;

use chronik_types::{TopicId, TopicPartition};

use crate::group::assignor::Assignment;
use crate::mutations;
use crate::persistent_map::PersistentMap;

/// Partitions, each with the member epoch at which it was assigned.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct AssignedPartitions {
    pub partitions: Assignment,
    /// In the order of the partitions; only one if all are equal.
    epochs: Arc<[i32]>,
}

impl AssignedPartitions {
    /// Partitions that were assigned at the same epoch.
    pub fn since(partitions: Assignment, epoch: i32) -> Self {
        if partitions.is_empty() {
            Self::default()
        } else {
            Self { partitions, epochs: [epoch].into() }
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (TopicPartition, i32)> {
        self.partitions.iter().zip(self.epochs.iter().copied().cycle())
    }

    pub fn epoch_of(&self, partition: TopicPartition) -> Option<i32> {
        let index = self.partitions.position(partition)?;
        self.epochs.get(index).or(self.epochs.first()).copied()
    }
}

impl FromIterator<(TopicPartition, i32)> for AssignedPartitions {
    fn from_iter<I: IntoIterator<Item = (TopicPartition, i32)>>(partitions: I) -> Self {
        let mut all: Vec<_> = partitions.into_iter().collect();
        all.sort_by_key(|(partition, _)| *partition);
        all.dedup_by_key(|(partition, _)| *partition);

        let partitions = all.iter().map(|(partition, _)| *partition).collect();
        let first = all.first().map_or(0, |(_, epoch)| *epoch);
        match all.iter().all(|(_, epoch)| *epoch == first) {
            true => Self::since(partitions, first),
            false => Self { partitions, epochs: all.iter().map(|(_, epoch)| *epoch).collect() },
        }
    }
}

/// The partitions that a member owns.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::group) struct Ownership {
    pub(super) assigned: AssignedPartitions,
    /// The partitions that the member must revoke, and can still be reading.
    pub(super) revoking: AssignedPartitions,
}

impl Ownership {
    pub(super) fn iter(&self) -> impl Iterator<Item = TopicPartition> {
        self.assigned.partitions.iter().chain(self.revoking.partitions.iter())
    }

    pub(super) fn epoch_of(&self, partition: TopicPartition) -> Option<i32> {
        self.assigned.epoch_of(partition).or_else(|| self.revoking.epoch_of(partition))
    }

    /// The ownership of a static member that has stopped. Its successor starts with epoch 0.
    pub(super) fn for_successor(&self) -> Self {
        let assigned = AssignedPartitions::since(self.assigned.partitions.clone(), 0);
        Self { assigned, revoking: AssignedPartitions::default() }
    }
}

/// The partitions that have an owner: one bit for each, in words of 64 partitions.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct OwnedPartitions(PersistentMap<(TopicId, i32), u64>);

impl OwnedPartitions {
    pub fn contains(&self, partition: TopicPartition) -> bool {
        let (key, bit) = locate(partition);
        self.0.get(&key).is_some_and(|word| word & bit != 0)
    }

    pub fn len(&self) -> usize {
        self.0.values().map(|word| word.count_ones() as usize).sum()
    }

    /// Applies a change of what one member owns.
    pub fn replace(&mut self, old: Option<&Ownership>, new: Option<&Ownership>) {
        if old == new {
            return;
        }

        for partition in old.into_iter().flat_map(Ownership::iter) {
            self.set(partition, false);
        }

        let Some(new) = new else { return };
        new.assigned.partitions.iter().for_each(|partition| self.set(partition, true));
        if !mutations::free_partitions_during_revocation() {
            new.revoking.partitions.iter().for_each(|partition| self.set(partition, true));
        }
    }

    pub fn set(&mut self, partition: TopicPartition, is_owned: bool) {
        let (key, bit) = locate(partition);
        let word = self.0.get(&key).copied().unwrap_or(0);
        let word = if is_owned { word | bit } else { word & !bit };
        if word == 0 {
            self.0.remove(&key);
        } else {
            self.0.insert(key, word);
        }
    }
}

/// The key of the word that contains a partition, and the mask of its bit.
fn locate(TopicPartition { topic_id, partition }: TopicPartition) -> ((TopicId, i32), u64) {
    ((topic_id, partition >> 6), 1 << (partition & 63))
}
