//! Pointers and catalogs in the metadata image. They are not part of a topic, so that an upload does not change it.

use std::sync::Arc;

use chronik_types::{PartitionId, TopicId, TopicPartition};
use imbl::{OrdMap, OrdSet};

use super::{DeletedTopic, MetadataImage};
use crate::record::{RestoreState, TierCatalog, TierKind, TierPointer, TierRestore, TierState};
use crate::record::{TierObject, TopicRestore};

/// What the image knows about the object store. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Tiers {
    pub topics: OrdMap<TopicId, TopicTier>,
    pub catalogs: OrdMap<u64, TierCatalog>,
    pub state: Arc<TierState>,
    pub deleted: OrdMap<TopicId, DeletedTopic>,
    /// The entries of `deleted` that are closing.
    pub closing: OrdSet<TopicId>,
    /// By the ID of the new topic.
    pub restores: OrdMap<TopicId, Arc<TopicRestore>>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct TopicTier {
    pub pointers: OrdMap<PartitionId, Arc<TierPointer>>,
    /// The number of pointers of the kind [`TierKind::Tiered`].
    pub tiered: usize,
}

impl TierPointer {
    /// The partition.
    #[must_use]
    pub fn tp(&self) -> TopicPartition {
        TopicPartition { topic_id: self.topic_id.into(), partition: self.partition }
    }

    /// Objects of a lower generation are from before the tier began, and can have other records at the same offsets.
    #[must_use]
    pub fn lowest_generation(&self) -> u64 {
        match self.first_generation {
            0 => self.oldest.map_or(0, |oldest| oldest.generation),
            first => first,
        }
    }

    /// One entry for all its objects.
    #[must_use]
    pub fn list(&self) -> Option<TierObject> {
        self.newest.map(|newest| TierObject {
            first: self.log_start,
            bytes: self.bytes,
            max_timestamp: self.max_timestamp,
            is_list: true,
            ..newest
        })
    }

    /// The other topics under whose IDs it can have objects, with repetitions.
    pub fn origins(&self) -> impl Iterator<Item = TopicId> {
        self.restored.iter().filter_map(|list| list.origin).map(TopicId::from)
    }

    /// The pointer of a partition without objects.
    #[must_use]
    pub fn empty(tp: TopicPartition, kind: TierKind, generation: u64, start: i64) -> Self {
        Self {
            topic_id: tp.topic_id.into(),
            partition: tp.partition,
            kind: kind.into(),
            generation,
            log_start: start,
            end: start,
            last_epoch: -1,
            max_timestamp: -1,
            ..Self::default()
        }
    }
}

impl MetadataImage {
    /// The pointer of a partition, of any kind.
    #[must_use]
    pub fn pointer(&self, tp: TopicPartition) -> Option<&Arc<TierPointer>> {
        self.tiers.topics.get(&tp.topic_id)?.pointers.get(&tp.partition)
    }

    /// All pointers, ordered by partition.
    pub fn pointers(&self) -> impl Iterator<Item = &Arc<TierPointer>> {
        self.tiers.topics.values().flat_map(|topic| topic.pointers.values())
    }

    /// The pointers of a topic, ordered by partition.
    pub fn pointers_of(&self, topic: TopicId) -> impl Iterator<Item = &Arc<TierPointer>> {
        self.tiers.topics.get(&topic).into_iter().flat_map(|topic| topic.pointers.values())
    }

    /// Whether a partition of this topic has a pointer of the kind [`TierKind::Tiered`].
    #[must_use]
    pub fn has_tier(&self, topic: TopicId) -> bool {
        self.tiers.topics.get(&topic).is_some_and(|topic| topic.tiered > 0)
    }

    /// The catalogs that are not deleted, in order. The store can lack some of them.
    pub fn catalogs(&self) -> impl DoubleEndedIterator<Item = &TierCatalog> {
        self.tiers.catalogs.values()
    }

    /// The catalog with this number.
    #[must_use]
    pub fn catalog(&self, number: u64) -> Option<&TierCatalog> {
        self.tiers.catalogs.get(&number)
    }

    /// The state of the cluster in the object store.
    #[must_use]
    pub fn tier_state(&self) -> &TierState {
        &self.tiers.state
    }

    /// The restore, until it is done.
    #[must_use]
    pub fn running_restore(&self) -> Option<&TierRestore> {
        self.tiers.state.restore.as_ref().filter(|restore| restore.state() != RestoreState::Done)
    }
}
