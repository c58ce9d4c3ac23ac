//! Recent changes of topics. Groups compare their state with it in a heartbeat, so a change costs nothing for
//! idle groups.

use std::collections::VecDeque;
use std::sync::Arc;

use chronik_metadata::BatchId;

use crate::TopicChanges;

/// The number of new topics that are remembered. A pattern that has missed more is matched against all topics.
const CREATED_MAX: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct TopicHistory {
    changed_at: BatchId,
    /// All topics that were created after `complete_after`, in order.
    created: VecDeque<(BatchId, Arc<str>)>,
    complete_after: BatchId,
}

impl TopicHistory {
    /// The history after the image with this batch.
    pub(super) fn starting_at(batch: BatchId) -> Self {
        Self { changed_at: batch, created: VecDeque::new(), complete_after: batch }
    }

    pub(super) fn add(&mut self, changes: &TopicChanges) {
        if changes.batch <= self.changed_at {
            return;
        }

        self.changed_at = changes.batch;
        for topic in &changes.created {
            if self.created.len() == CREATED_MAX
                && let Some((batch, _)) = self.created.pop_front()
            {
                self.complete_after = batch;
            }
            self.created.push_back((changes.batch, Arc::clone(&topic.name)));
        }
    }

    /// The batch of the last change. What a group has derived from topics is current while this is the same.
    pub(super) fn changed_at(&self) -> BatchId {
        self.changed_at
    }

    /// The topics that were created after a batch, the newest first; `None` if some are forgotten.
    pub(super) fn created_after(&self, batch: BatchId) -> Option<Vec<Arc<str>>> {
        if batch < self.complete_after {
            return None;
        }
        let later = self.created.iter().rev().take_while(|(created_at, _)| *created_at > batch);
        Some(later.map(|(_, name)| Arc::clone(name)).collect())
    }
}
