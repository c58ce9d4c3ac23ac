//! Replay of the records of tiered storage.

use std::sync::Arc;

use chronik_types::TopicId;

use super::ReplayError;
use crate::image::MetadataImage;
use crate::record::{RestoreState, TierKind, TierPointer, TierState};

impl MetadataImage {
    pub(super) fn replay_pointer(&mut self, record: &TierPointer) -> Result<(), ReplayError> {
        let id = record.topic_id.into();
        let partition = record.partition;
        self.partition(record.tp()).ok_or(ReplayError::NoSuchPartition { id, partition })?;
        TierKind::try_from(record.kind)
            .map_err(|_| ReplayError::UnknownValue(format!("tier kind {}", record.kind)))?;

        let tiered = |pointer: &TierPointer| usize::from(pointer.kind() == TierKind::Tiered);
        let topic = Arc::make_mut(&mut self.tiers).topics.entry(id).or_default();
        let old = topic.pointers.insert(partition, Arc::new(record.clone()));
        topic.tiered = topic.tiered + tiered(record) - old.as_deref().map_or(0, tiered);
        debug_assert!(topic.tiered <= topic.pointers.len(), "a tiered pointer is counted twice");
        Ok(())
    }

    pub(super) fn replay_clear_tier(&mut self, id: TopicId) -> Result<(), ReplayError> {
        self.topic(id).ok_or(ReplayError::NoSuchTopic(id))?;
        let topic = self.tiers.topics.get(&id).cloned().unwrap_or_default();
        for old in topic.pointers.values() {
            // The pointer stays with its next generation, so that the controller rejects an upload that is running.
            let generation = old.generation.checked_add(1).ok_or(ReplayError::NumberOutOfRange)?;
            self.replay_pointer(&TierPointer::empty(old.tp(), TierKind::Off, generation, 0))?;
        }
        Ok(())
    }

    pub(super) fn replay_tier_state(&mut self, record: &TierState) -> Result<(), ReplayError> {
        if let Some(state) = record.restore.as_ref().map(|restore| restore.state) {
            RestoreState::try_from(state)
                .map_err(|_| ReplayError::UnknownValue(format!("restore state {state}")))?;
        }

        let tiers = Arc::make_mut(&mut self.tiers);
        tiers.state = Arc::new(record.clone());
        while let Some(&(number, _)) = tiers.catalogs.get_min()
            && number < record.first_catalog
        {
            tiers.catalogs.remove(&number);
        }
        Ok(())
    }
}
