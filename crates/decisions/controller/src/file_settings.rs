//! The settings for replicas in the files of the brokers, which the active controller learns from their heartbeats.

use std::collections::BTreeMap;

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{AppliedDefault, Change};
use chronik_types::{BrokerId, MinIsr};

use crate::metadata_update::MetadataUpdate;
use crate::options::Options;

/// The settings for replicas in the file of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileSettings {
    /// `min.insync.replicas`, if the file states it.
    pub min_isr: Option<u32>,
    /// `offsets.topic.replication.factor`. Each replication factor can be a default.
    pub offsets_replicas: u32,
    /// `transaction.state.log.replication.factor`.
    pub transaction_replicas: u32,
    /// `transaction.state.log.min.isr`, if the file states it.
    pub transaction_min_isr: Option<u32>,
    /// `share.coordinator.state.topic.replication.factor`.
    pub share_replicas: u32,
    /// `share.coordinator.state.topic.min.isr`, if the file states it.
    pub share_min_isr: Option<u32>,
}

impl FileSettings {
    /// The settings of the node with `options`.
    #[must_use]
    pub fn of(options: &Options) -> Self {
        // The keys accept only positive values of 32 bits.
        let positive = |number: i64| u32::try_from(number).unwrap_or(1);
        let value = |key| positive(options.number(key));
        let stated = |key| options.stated_number(key).map(positive);
        Self {
            min_isr: stated(MinIsr::KEY),
            offsets_replicas: value("offsets.topic.replication.factor"),
            transaction_replicas: value("transaction.state.log.replication.factor"),
            transaction_min_isr: stated("transaction.state.log.min.isr"),
            share_replicas: value("share.coordinator.state.topic.replication.factor"),
            share_min_isr: stated("share.coordinator.state.topic.min.isr"),
        }
    }
}

/// The settings that each broker has last reported to this controller.
#[derive(Debug, Default)]
pub(crate) struct ReportedFiles(BTreeMap<BrokerId, FileSettings>);

impl ReportedFiles {
    pub(crate) fn report(&mut self, id: BrokerId, file: FileSettings) {
        self.0.insert(id, file);
    }

    /// The file of each registered broker; `None` for one that has not reported.
    pub(crate) fn of_registered(&self, image: &MetadataImage) -> Vec<Option<FileSettings>> {
        image.brokers().map(|broker| self.0.get(&broker.id).copied()).collect()
    }

    /// The files of the active brokers; `None` until all of them have reported.
    pub(crate) fn of_active(&self, image: &MetadataImage) -> Option<Vec<FileSettings>> {
        let active = image.brokers().filter(|broker| broker.is_active());
        active.map(|broker| self.0.get(&broker.id).copied()).collect()
    }
}

/// Stores a value that is taken from the files; see [`AppliedDefault`].
pub(crate) fn set_applied(update: &mut MetadataUpdate, name: &str, value: Option<usize>) {
    if update.image().applied_default(name) != value {
        let value = value.map(|value| value as u64);
        update.push(Change::AppliedDefault(AppliedDefault { name: name.to_owned(), value }));
    }
}
