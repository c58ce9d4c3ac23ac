//! Changes of topics that concern coordinators.

use std::sync::Arc;

use chronik_metadata::{BatchId, MetadataDelta, MetadataImage, Topic};

/// The topics that were created or deleted, or have new partitions. A topic that was created again is in
/// `deleted` with its old ID.
#[derive(Clone, Debug)]
pub struct TopicChanges {
    /// The last batch of the image that contains the changes.
    pub batch: BatchId,
    /// New topics.
    pub created: Vec<Arc<Topic>>,
    /// Deleted topics.
    pub deleted: Vec<Arc<Topic>>,
    /// Topics with new partitions.
    pub grown: Vec<Arc<Topic>>,
}

impl TopicChanges {
    /// The changes in the `delta` that has led to `image`; `None` if there are none.
    #[must_use]
    pub fn of(delta: &MetadataDelta, image: &MetadataImage) -> Option<Self> {
        let changed = delta.changed.iter();
        let grown = changed.filter(|topic| topic.new.partitions.len() > topic.old.partitions.len());
        let grown: Vec<_> = grown.map(|topic| Arc::clone(&topic.new)).collect();
        if delta.created.is_empty() && delta.deleted.is_empty() && grown.is_empty() {
            return None;
        }

        Some(Self {
            batch: image.last_batch(),
            created: delta.created.clone(),
            deleted: delta.deleted.clone(),
            grown,
        })
    }
}
