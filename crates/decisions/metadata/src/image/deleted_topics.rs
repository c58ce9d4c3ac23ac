//! Deleted topics that a restore can bring back, and those restores.

use std::sync::Arc;

use chronik_types::{PartitionId, TopicId};
use imbl::{OrdMap, OrdSet};

use super::{MetadataImage, Topic};
use crate::record::{
    self, Change, ClosedLog, SavedPosition, SavedState, TierPointer, TopicDefinition, TopicRestore,
};
use crate::replay::ReplayError;

/// The number of entries in one record of a snapshot. A position can have 36 kB of text.
const ENTRIES_PER_RECORD: usize = 256;

/// What is saved of a topic that is deleted or closing. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DeletedTopic {
    /// Its name, its definition and its deletion.
    pub record: Arc<record::DeletedTopic>,
    /// The logs that their leaders have reported.
    pub logs: OrdMap<PartitionId, ClosedLog>,
    /// The positions by group and partition.
    pub positions: OrdMap<(String, PartitionId), SavedPosition>,
    /// See [`SavedState::final_shards`].
    pub final_shards: OrdSet<PartitionId>,
    /// Empty while it is closing.
    pub pointers: OrdMap<PartitionId, Arc<TierPointer>>,
}

impl DeletedTopic {
    /// The ID of the topic.
    #[must_use]
    pub fn id(&self) -> TopicId {
        self.record.topic_id.into()
    }

    /// Whether the topic still exists.
    #[must_use]
    pub fn is_closing(&self) -> bool {
        self.record.next_catalog == 0
    }

    /// The records that create it.
    pub(crate) fn to_changes(&self) -> Vec<Change> {
        let empty = SavedState { topic_id: self.record.topic_id, ..SavedState::default() };
        let logs: Vec<_> = self.logs.values().copied().collect();
        let positions: Vec<_> = self.positions.values().cloned().collect();
        let pointers: Vec<_> = self.pointers.values().map(|one| TierPointer::clone(one)).collect();

        let final_shards = self.final_shards.iter().copied().collect();
        let mut parts = vec![SavedState { final_shards, ..empty.clone() }];
        for part in logs.chunks(ENTRIES_PER_RECORD) {
            parts.push(SavedState { logs: part.to_vec(), ..empty.clone() });
        }
        for part in positions.chunks(ENTRIES_PER_RECORD) {
            parts.push(SavedState { positions: part.to_vec(), ..empty.clone() });
        }
        for part in pointers.chunks(ENTRIES_PER_RECORD) {
            parts.push(SavedState { pointers: part.to_vec(), ..empty.clone() });
        }

        let header = Change::DeletedTopic(Box::new(record::DeletedTopic::clone(&self.record)));
        let parts = parts.into_iter().map(Box::new).map(Change::SavedState);
        std::iter::once(header).chain(parts).collect()
    }
}

impl TopicDefinition {
    /// The definition of an existing topic.
    #[must_use]
    pub fn of(topic: &Topic) -> Self {
        let states = || topic.partitions.iter().map(|(_, state)| state);
        let replicas = states().map(|state| state.replicas.len()).min().unwrap_or(1);
        Self {
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            replication_factor: i32::try_from(replicas).unwrap_or(i32::MAX),
            leader_epoch: states().map(|state| state.leader_epoch.0).max().unwrap_or(0),
            configs: (*topic.configs).clone(),
        }
    }
}

impl TopicRestore {
    /// Whether clients cannot use the topic yet.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.next_catalog == 0
    }
}

impl MetadataImage {
    /// What is saved of the topic with this ID, which can still be closing.
    #[must_use]
    pub fn deleted_topic(&self, id: TopicId) -> Option<&DeletedTopic> {
        self.tiers.deleted.get(&id)
    }

    /// All deleted topics that are saved, ordered by ID.
    pub fn deleted_topics(&self) -> impl Iterator<Item = &DeletedTopic> {
        self.tiers.deleted.values().filter(|topic| !topic.is_closing())
    }

    /// The topics that are closing, ordered by ID.
    pub fn closing_topics(&self) -> impl Iterator<Item = &DeletedTopic> {
        self.tiers.closing.iter().filter_map(|id| self.tiers.deleted.get(id))
    }

    /// Whether a topic refuses writes before its deletion.
    #[must_use]
    pub fn is_closing(&self, id: TopicId) -> bool {
        self.tiers.closing.contains(&id)
    }

    /// The restore that has created this topic, also for some time after its end.
    #[must_use]
    pub fn topic_restore(&self, id: TopicId) -> Option<&Arc<TopicRestore>> {
        self.tiers.restores.get(&id)
    }

    /// All such restores, ordered by the ID of the new topic.
    pub fn topic_restores(&self) -> impl Iterator<Item = &Arc<TopicRestore>> {
        self.tiers.restores.values()
    }

    /// Whether the restore of this topic is running.
    #[must_use]
    pub fn is_restoring(&self, id: TopicId) -> bool {
        self.topic_restore(id).is_some_and(|restore| restore.is_running())
    }

    /// Whether groups still wait for their positions in this restored topic.
    #[must_use]
    pub fn awaits_positions(&self, id: TopicId) -> bool {
        self.topic_restore(id).is_some_and(|restore| !restore.unsettled_shards.is_empty())
    }

    pub(crate) fn replay_deleted_topic(&mut self, record: &record::DeletedTopic) {
        let id = record.topic_id.into();
        let tiers = Arc::make_mut(&mut self.tiers);
        let topic = tiers.deleted.entry(id).or_default();
        topic.record = Arc::new(record.clone());
        if topic.is_closing() {
            tiers.closing.insert(id);
        } else {
            tiers.closing.remove(&id);
        }
    }

    pub(crate) fn replay_saved_state(&mut self, record: &SavedState) -> Result<(), ReplayError> {
        let id = record.topic_id.into();
        let tiers = Arc::make_mut(&mut self.tiers);
        let topic = tiers.deleted.get_mut(&id).ok_or(ReplayError::NoSuchTopic(id))?;

        topic.logs.extend(record.logs.iter().map(|log| (log.partition, *log)));
        topic.final_shards.extend(record.final_shards.iter().copied());
        for position in &record.positions {
            topic.positions.insert((position.group.clone(), position.partition), position.clone());
        }
        for pointer in &record.pointers {
            topic.pointers.insert(pointer.partition, Arc::new(pointer.clone()));
        }
        Ok(())
    }

    pub(crate) fn replay_forget_deleted_topic(&mut self, id: TopicId) {
        let tiers = Arc::make_mut(&mut self.tiers);
        tiers.deleted.remove(&id);
        tiers.closing.remove(&id);
    }

    /// Removes the pointers of a topic that is deleted. They stay with what is saved of it.
    pub(crate) fn remove_pointers(&mut self, id: TopicId) {
        if !self.tiers.topics.contains_key(&id) {
            return;
        }

        let tiers = Arc::make_mut(&mut self.tiers);
        let removed = tiers.topics.remove(&id).unwrap_or_default();
        if let Some(saved) = tiers.deleted.get_mut(&id) {
            saved.pointers = removed.pointers;
        }
    }
}
