//! Topics and their partitions in the metadata image.

use std::sync::Arc;

use chronik_types::{PartitionId, TopicId};

use super::{ConfigMap, Partition, TopicMirror};

/// The number of partitions in one allocation; a change of one partition copies at most this many.
const CHUNK: usize = 32;

/// The partitions of a topic, by index from 0. Cloning is O(1). A change copies one chunk of
/// partitions and the list of chunks if a clone shares them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partitions {
    /// Each chunk but the last has [`CHUNK`] partitions; none is empty.
    chunks: Arc<[Arc<[Partition]>]>,
}

impl Default for Partitions {
    fn default() -> Self {
        Self { chunks: Arc::new([]) }
    }
}

impl Partitions {
    /// The number of partitions.
    #[must_use]
    pub fn len(&self) -> usize {
        match self.chunks.split_last() {
            Some((last, whole)) => whole.len() * CHUNK + last.len(),
            None => 0,
        }
    }

    /// Whether the topic has no partitions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// The partition with this index.
    #[must_use]
    pub fn get(&self, partition: PartitionId) -> Option<&Partition> {
        let at = usize::try_from(partition).ok()?;
        self.chunks.get(at / CHUNK)?.get(at % CHUNK)
    }

    /// All partitions, in order.
    pub fn iter(&self) -> impl Iterator<Item = (PartitionId, &Partition)> {
        (0..).zip(self.chunks.iter().flat_map(|chunk| chunk.iter()))
    }

    /// The indexes of the partitions that differ or that only one side has, in order. Skips chunks
    /// that both sides share.
    #[must_use]
    pub fn differences(&self, other: &Self) -> Vec<PartitionId> {
        let mut differing = Vec::new();
        if Arc::ptr_eq(&self.chunks, &other.chunks) {
            return differing;
        }
        for at in 0..self.chunks.len().max(other.chunks.len()) {
            let (ours, theirs) = (self.chunks.get(at), other.chunks.get(at));
            if ours.zip(theirs).is_some_and(|(ours, theirs)| Arc::ptr_eq(ours, theirs)) {
                continue;
            }
            let ours = ours.map_or(&[][..], |chunk| chunk);
            let theirs = theirs.map_or(&[][..], |chunk| chunk);
            for inner in 0..ours.len().max(theirs.len()) {
                if ours.get(inner) != theirs.get(inner) {
                    differing.extend(PartitionId::try_from(at * CHUNK + inner));
                }
            }
        }
        differing
    }

    /// Replaces a partition. Returns false if the index does not exist.
    pub(crate) fn replace(&mut self, partition: PartitionId, with: Partition) -> bool {
        let Ok(at) = usize::try_from(partition) else { return false };
        if at >= self.len() {
            return false;
        }
        let chunks = Arc::make_mut(&mut self.chunks);
        let slot = chunks
            .get_mut(at / CHUNK)
            .map(Arc::make_mut)
            .and_then(|chunk| chunk.get_mut(at % CHUNK));
        match slot {
            Some(slot) => {
                *slot = with;
                true
            }
            None => false,
        }
    }

    /// Appends partitions.
    pub(crate) fn extend(&mut self, partitions: impl IntoIterator<Item = Partition>) {
        let mut partitions = partitions.into_iter();
        let (whole, open): (_, &[Partition]) = match self.chunks.split_last() {
            Some((last, whole)) if last.len() < CHUNK => (whole, last),
            _ => (&*self.chunks, &[]),
        };
        let fits = partitions.by_ref().take(CHUNK - open.len());
        let first: Arc<[Partition]> = open.iter().cloned().chain(fits).collect();
        if first.len() == open.len() {
            return;
        }
        let mut more: Vec<Arc<[Partition]>> = Vec::new();
        while more.last().unwrap_or(&first).len() == CHUNK {
            let next: Arc<[Partition]> = partitions.by_ref().take(CHUNK).collect();
            if next.is_empty() {
                break;
            }
            more.push(next);
        }
        // A snapshot appends one partition at a time, so the list must not be copied for each.
        if more.is_empty() && !open.is_empty() {
            if let Some(last) = Arc::make_mut(&mut self.chunks).last_mut() {
                *last = first;
            }
            return;
        }
        self.chunks = whole.iter().cloned().chain(std::iter::once(first)).chain(more).collect();
    }
}

/// A topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    /// The id, unique among all topics ever created.
    pub id: TopicId,
    /// The name, unique among the topics of an image.
    pub name: Arc<str>,
    /// The partitions.
    pub partitions: Partitions,
    /// The dynamic configuration of the topic.
    pub configs: Arc<ConfigMap>,
    /// `None` unless a mirror has created the topic, and still exists.
    pub mirror: Option<Arc<TopicMirror>>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BrokerList;

    fn partition(broker: i32) -> Partition {
        let list = BrokerList::from([broker].as_slice());
        Partition::new(list.clone(), list)
    }

    #[test]
    fn extend_fills_chunks() {
        let mut partitions = Partitions::default();
        for n in [1usize, 30, 0, 1, 1, 32, 40, 23, 64, 0] {
            let from = partitions.len() as i32;
            partitions.extend((from..from + n as i32).map(partition));
        }
        assert_eq!(partitions.len(), 192);
        assert!(partitions.chunks.iter().all(|chunk| chunk.len() == CHUNK));
        for (at, found) in partitions.iter() {
            assert_eq!(found, &partition(at));
            assert_eq!(partitions.get(at), Some(found));
        }
        assert_eq!(partitions.get(192), None);
        assert_eq!(partitions.get(-1), None);
    }

    #[test]
    fn replace_changes_one_partition_and_no_clone() {
        let mut partitions = Partitions::default();
        partitions.extend((0..100).map(partition));
        let before = partitions.clone();
        assert!(partitions.replace(77, partition(500)));
        assert!(!partitions.replace(100, partition(500)));
        assert_eq!(before.get(77), Some(&partition(77)));
        assert_eq!(before.differences(&partitions), [77]);
        partitions.extend([partition(100), partition(101)]);
        assert_eq!(before.differences(&partitions), [77, 100, 101]);
    }
}
