//! Immutable set of partitions.

use std::fmt;
use std::sync::Arc;

use chronik_types::{PartitionId, TopicId, TopicPartition};

/// A set of partitions, ordered by topic ID and partition. Cloning is O(1); the empty set has no allocation.
#[derive(Clone, Default, PartialEq, Eq)]
pub(in crate::group) struct Assignment(Option<Arc<Columns>>);

#[derive(PartialEq, Eq)]
struct Columns {
    /// Each topic with the end of its partitions in `partitions`. Every topic has a partition.
    topics: Box<[(TopicId, u32)]>,
    partitions: Box<[PartitionId]>,
}

impl Assignment {
    pub(in crate::group) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// The number of partitions.
    pub(in crate::group) fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |columns| columns.partitions.len())
    }

    pub(in crate::group) fn contains(&self, partition: TopicPartition) -> bool {
        self.partitions(partition.topic_id).binary_search(&partition.partition).is_ok()
    }

    /// The index of a partition in [`Self::iter`].
    pub(in crate::group) fn position(&self, partition: TopicPartition) -> Option<usize> {
        let ends = self.topic_ends();
        let topic = ends.binary_search_by_key(&partition.topic_id, |(id, _)| *id).ok()?;
        let partitions = self.partitions_at(topic)?;
        let (_, end) = ends.get(topic)?;
        let start = *end as usize - partitions.len();
        Some(start + partitions.binary_search(&partition.partition).ok()?)
    }

    /// The partitions of one topic.
    pub(in crate::group) fn partitions(&self, topic: TopicId) -> &[PartitionId] {
        let index = self.topic_ends().binary_search_by_key(&topic, |(id, _)| *id);
        index.ok().and_then(|index| self.partitions_at(index)).unwrap_or_default()
    }

    /// Each topic with its partitions.
    pub(in crate::group) fn topics(
        &self,
    ) -> impl ExactSizeIterator<Item = (TopicId, &[PartitionId])> {
        let topics = self.topic_ends().iter().enumerate();
        topics.map(|(index, (id, _))| (*id, self.partitions_at(index).unwrap_or_default()))
    }

    pub(in crate::group) fn iter(&self) -> impl Iterator<Item = TopicPartition> {
        self.topics().flat_map(|(topic_id, partitions)| {
            partitions.iter().map(move |&partition| TopicPartition { topic_id, partition })
        })
    }

    fn topic_ends(&self) -> &[(TopicId, u32)] {
        self.0.as_ref().map_or(&[], |columns| &columns.topics)
    }

    fn partitions_at(&self, index: usize) -> Option<&[PartitionId]> {
        let columns = self.0.as_ref()?;
        let end = |index: usize| columns.topics.get(index).map(|(_, end)| *end as usize);
        let start = if index == 0 { 0 } else { end(index - 1)? };
        columns.partitions.get(start..end(index)?)
    }
}

impl FromIterator<TopicPartition> for Assignment {
    fn from_iter<I: IntoIterator<Item = TopicPartition>>(partitions: I) -> Self {
        let mut all: Vec<_> = partitions.into_iter().collect();
        if all.is_empty() {
            return Self(None);
        }

        // The same order as that of `TopicPartition`, without a call of memcmp for each comparison.
        all.sort_unstable_by_key(|tp| (u128::from_be_bytes(tp.topic_id.0.0), tp.partition));
        all.dedup();

        let mut topics: Vec<(TopicId, u32)> = Vec::new();
        for (end, tp) in (1..).zip(&all) {
            match topics.last_mut() {
                Some((topic_id, topic_end)) if *topic_id == tp.topic_id => *topic_end = end,
                _ => topics.push((tp.topic_id, end)),
            }
        }

        let partitions = all.iter().map(|tp| tp.partition).collect();
        Self(Some(Arc::new(Columns { topics: topics.into(), partitions })))
    }
}

impl fmt::Debug for Assignment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.topics()).finish()
    }
}
