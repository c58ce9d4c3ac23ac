//! Set of partitions, by topic name.
//!
//! **Invariant:** every topic in the set has a partition.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_types::PartitionId;

/// The partitions of a transaction. Topics have names, because the records of `__transaction_state` have no
/// topic IDs. A topic that is deleted and created again during a transaction is the same topic here; at worst,
/// it gets a marker without a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PartitionSet {
    topics: BTreeMap<Arc<str>, BTreeSet<PartitionId>>,
}

impl PartitionSet {
    pub(super) fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    pub(super) fn contains(&self, topic: &str, partition: PartitionId) -> bool {
        self.topics.get(topic).is_some_and(|partitions| partitions.contains(&partition))
    }

    pub(super) fn has_topic(&self, topic: &str) -> bool {
        self.topics.contains_key(topic)
    }

    pub(super) fn insert(&mut self, topic: &Arc<str>, partition: PartitionId) {
        self.topics.entry(Arc::clone(topic)).or_default().insert(partition);
    }

    pub(super) fn remove(&mut self, topic: &str, partition: PartitionId) {
        if let Some(partitions) = self.topics.get_mut(topic) {
            partitions.remove(&partition);
            if partitions.is_empty() {
                self.topics.remove(topic);
            }
        }
    }

    pub(super) fn topics(
        &self,
    ) -> impl ExactSizeIterator<Item = (&Arc<str>, &BTreeSet<PartitionId>)> {
        self.topics.iter()
    }

    /// All partitions with their topics.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Arc<str>, PartitionId)> {
        self.topics
            .iter()
            .flat_map(|(topic, partitions)| partitions.iter().map(move |index| (topic, *index)))
    }
}
