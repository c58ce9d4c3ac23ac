//! Records of a request, collected while its handler runs.

use chronik_metadata::record::{Change, PartitionChangesBuilder};
use chronik_metadata::{MetadataImage, MetadataRecord};

/// This many consecutive changes of partitions have records of their own, which operators can read.
const SEPARATE_CHANGES_MAX: usize = 4;

/// An image and the records that have changed it. Each record is replayed when it is added: later checks
/// see its effect, and a record that cannot be replayed is never proposed.
#[derive(Debug)]
pub(crate) struct MetadataUpdate {
    image: MetadataImage,
    records: Vec<MetadataRecord>,
    /// The changes after `records`.
    packed: Option<PartitionChangesBuilder>,
}

impl MetadataUpdate {
    /// Starts with `image`, which changes in place if there is no other reference to it.
    pub(crate) fn new(image: MetadataImage) -> Self {
        Self { image, records: Vec::new(), packed: None }
    }

    /// The image with all records so far.
    pub(crate) fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// Adds a change. A change that cannot be replayed is a bug of the controller. The panic keeps it
    /// out of the metadata log, where it would stop every node.
    pub(crate) fn push(&mut self, change: Change) {
        let record = MetadataRecord::from(change);
        let replayed = self.image.replay(&record);
        assert!(
            replayed.is_ok(),
            "the controller created a record that cannot be replayed: {replayed:?}"
        );
        match record.change {
            Some(Change::PartitionChange(change))
                if self.packed.is_some() || self.should_pack() =>
            {
                self.packed.get_or_insert_default().push(change);
            }
            _ => {
                self.end_packing();
                self.records.push(record);
            }
        }
    }

    fn should_pack(&self) -> bool {
        let is_change = |it: &MetadataRecord| matches!(it.change, Some(Change::PartitionChange(_)));
        let last = self.records.last_chunk::<SEPARATE_CHANGES_MAX>();
        last.is_some_and(|last| last.iter().all(is_change))
    }

    fn end_packing(&mut self) {
        if let Some(packed) = self.packed.take() {
            self.records.push(Change::PartitionChanges(packed.build()).into());
        }
    }

    /// Adds all changes, in order.
    pub(crate) fn push_all(&mut self, changes: impl IntoIterator<Item = Change>) {
        changes.into_iter().for_each(|change| self.push(change));
    }

    pub(crate) fn into_parts(mut self) -> (MetadataImage, Vec<MetadataRecord>) {
        self.end_packing();
        (self.image, self.records)
    }
}
