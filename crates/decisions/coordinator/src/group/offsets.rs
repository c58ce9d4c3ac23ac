//! Committed offsets of one group.
//!
//! **Invariants**
//! - Every topic in `committed` has an offset, and every partition in `pending` has a producer.
//! - Of several commits, the one with the last record is valid, even if it belongs to a transaction that ends
//!   earlier than others. Compaction keeps this record.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chronik_types::{Offset, PartitionId, ProducerId, Timestamp, TopicId};

use crate::mutations;
use crate::persistent_map::PersistentMap;

/// A committed offset: the next offset that the group reads from a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CommittedOffset {
    /// The offset of the commit record in `__consumer_offsets`.
    pub(super) record: Offset,
    /// The topic of the commit; zero in old versions of the record.
    pub(super) topic_id: TopicId,
    pub(super) offset: i64,
    /// The leader epoch of the last record that was read; -1 if the client has not sent it.
    pub(super) leader_epoch: i32,
    /// A string that the client stores with the offset.
    pub(super) metadata: Arc<str>,
    pub(super) committed_at: Timestamp,
    /// The expiry time from an old client (OffsetCommit up to version 4). It overrides the retention time of
    /// the broker.
    pub(super) expires_at: Option<Timestamp>,
    /// Whether a mirror has copied the offset from another cluster, and may replace it.
    pub(super) is_copied: bool,
}

impl CommittedOffset {
    /// Whether the topic still exists; `current` is the ID of the topic with its name. A topic that was deleted and
    /// created again has another ID. An offset without a topic ID is valid for every topic with this name.
    pub(super) fn is_valid(&self, current: Option<TopicId>) -> bool {
        current.is_some_and(|id| self.topic_id.is_zero() || self.topic_id == id)
    }

    /// The expiry time of the offset if its retention starts at `retention_start`.
    pub(super) fn expiry_time(&self, retention_start: Timestamp, retention: Duration) -> Timestamp {
        let retention_ms = i64::try_from(retention.as_millis()).unwrap_or(i64::MAX);
        self.expires_at.unwrap_or(Timestamp(retention_start.0.saturating_add(retention_ms)))
    }
}

/// The commits of open transactions, by producer.
type Pending = PersistentMap<ProducerId, CommittedOffset>;

/// The committed offsets of one group, by topic name and partition. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Offsets {
    committed: PersistentMap<Arc<str>, PersistentMap<PartitionId, CommittedOffset>>,
    /// The partitions with commits of open transactions.
    pending: PersistentMap<(Arc<str>, PartitionId), Pending>,
}

impl Offsets {
    pub(super) fn is_empty(&self) -> bool {
        self.committed.is_empty() && self.pending.is_empty()
    }

    pub(super) fn get(&self, topic: &str, partition: PartitionId) -> Option<&CommittedOffset> {
        self.committed.get(topic)?.get(&partition)
    }

    /// Applies a commit record, or a tombstone. A commit in a transaction takes effect when the transaction
    /// commits; a tombstone takes effect immediately and also removes the commits of open transactions.
    pub(super) fn replay(
        &mut self,
        topic: Arc<str>,
        partition: PartitionId,
        producer: Option<ProducerId>,
        offset: Option<CommittedOffset>,
    ) {
        let key = (topic, partition);
        match (producer, offset) {
            (Some(producer), Some(offset)) => {
                let mut pending = self.pending.get(&key).cloned().unwrap_or_default();
                pending.insert(producer, offset);
                self.pending.insert(key, pending);
            }
            (None, Some(offset)) => self.put(key.0, partition, offset),
            (_, None) => {
                self.pending.remove(&key);
                let Some(partitions) = self.committed.get_mut(&key.0) else { return };
                partitions.remove(&partition);
                if partitions.is_empty() {
                    self.committed.remove(&key.0);
                }
            }
        }
    }

    /// Applies or removes the commits in the transaction of the producer.
    pub(super) fn end_transaction(&mut self, producer: ProducerId, is_committed: bool) {
        let ended = self.pending.iter().filter(|(_, pending)| pending.contains_key(&producer));
        for key in ended.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            let Some(pending) = self.pending.get_mut(&key) else { continue };
            let Some(offset) = pending.remove(&producer) else { continue };
            if pending.is_empty() {
                self.pending.remove(&key);
            }
            let (topic, partition) = key;
            let last = self.get(&topic, partition);
            let is_last = last.is_none_or(|last| last.record < offset.record)
                || mutations::apply_offsets_in_marker_order();
            if is_committed && is_last {
                self.put(topic, partition, offset);
            }
        }
    }

    fn put(&mut self, topic: Arc<str>, partition: PartitionId, offset: CommittedOffset) {
        match self.committed.get_mut(&topic) {
            Some(partitions) => _ = partitions.insert(partition, offset),
            None => _ = self.committed.insert(topic, [(partition, offset)].into_iter().collect()),
        }
    }

    /// All topics with their offsets.
    pub(super) fn topics(
        &self,
    ) -> impl Iterator<Item = (&Arc<str>, &PersistentMap<PartitionId, CommittedOffset>)> {
        self.committed.iter()
    }

    /// The offsets in one topic.
    pub(super) fn of_topic(
        &self,
        topic: &str,
    ) -> impl Iterator<Item = (PartitionId, &CommittedOffset)> {
        let offsets =
            self.committed.get(topic).into_iter().flat_map(|partitions| partitions.iter());
        offsets.map(|(partition, offset)| (*partition, offset))
    }

    /// Whether an open transaction commits an offset of the topic.
    pub(super) fn has_unstable(&self, topic: &str) -> bool {
        self.pending.keys().any(|(name, _)| **name == *topic)
    }

    /// All offsets, by topic and partition.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Arc<str>, PartitionId, &CommittedOffset)> {
        self.committed.iter().flat_map(|(topic, partitions)| {
            partitions.iter().map(move |(partition, offset)| (topic, *partition, offset))
        })
    }

    /// All partitions with a committed offset or a commit of an open transaction.
    pub(super) fn partitions(&self) -> BTreeSet<(Arc<str>, PartitionId)> {
        let committed = self.iter().map(|(topic, partition, _)| (Arc::clone(topic), partition));
        committed.chain(self.pending.keys().cloned()).collect()
    }

    /// Whether an open transaction commits an offset of the partition.
    pub(super) fn is_unstable(&self, topic: &str, partition: PartitionId) -> bool {
        self.pending(topic, partition).is_some()
    }

    fn pending(&self, topic: &str, partition: PartitionId) -> Option<&Pending> {
        // The lookup must allocate its key, so skip it if the map is empty.
        if self.pending.is_empty() { None } else { self.pending.get(&(topic.into(), partition)) }
    }

    /// The partitions with a commit in the open transaction of the producer.
    pub(super) fn pending_of(
        &self,
        producer: ProducerId,
    ) -> impl Iterator<Item = (&str, PartitionId)> {
        let own = self.pending.iter().filter(move |(_, pending)| pending.contains_key(&producer));
        own.map(|((topic, partition), _)| (&**topic, *partition))
    }

    /// The producers with an open transaction that commits an offset.
    pub(super) fn producers(&self) -> impl Iterator<Item = ProducerId> {
        self.pending.values().flat_map(|pending| pending.keys().copied())
    }

    pub(super) fn check(&self) {
        assert!(self.committed.values().all(|partitions| !partitions.is_empty()));
        assert!(self.pending.values().all(|producers| !producers.is_empty()));
    }
}
