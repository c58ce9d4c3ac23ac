//! Data loss: which partitions may have lost acknowledged records without the consent of an operator.
//!
//! A replica that is in sync or eligible has a *claim*: it has every committed record. Records may be lost when the last
//! claim ends, or when an election passes over a claim. No comparison of logs can refute that later, because the only
//! witness of the last records is gone. The partition then has [`Partition::has_unaccepted_loss`].
//!
//! **Invariants**
//! - The mark is in the same batch as its cause, so no crash separates them.
//! - Only an operator removes the mark: by accepting it, by an unclean election, or with the topic.
//! - A setting such as `write.caching` or `unclean.leader.election.enable` permits a risk, and accepts no loss.
//!
//! **Not here:** the mark of an election (`partition_change`), the problem (`chronik-monitoring`).

use std::collections::BTreeSet;

use chronik_metadata::record::{Change, PartitionChange};
use chronik_metadata::{MetadataImage, Partition, Topic};
use chronik_types::{BrokerId, TopicId, TopicPartition};

use crate::metadata_update::MetadataUpdate;
use crate::options::Options;

/// What has happened to the storage of a broker since its last registration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StorageLoss {
    /// It has all synced records.
    None,
    /// A disk is new, or an earlier copy.
    Unexpected,
    /// An operator has given up a part of it on the node: with `journal skip` or `log.dirs.lost`.
    GivenUp,
    /// An operator has given up the broker in the metadata: by its removal, or in a recovery of the quorum.
    DeclaredLost,
}

/// The acknowledged records that a broker may have lost since its last registration.
pub(crate) struct BrokerLoss {
    broker: BrokerId,
    storage: StorageLoss,
    /// The topics whose newest records were only in its memory.
    cached_topics: BTreeSet<TopicId>,
}

impl BrokerLoss {
    pub(crate) fn new(broker: BrokerId, storage: StorageLoss) -> Self {
        Self { broker, storage, cached_topics: BTreeSet::new() }
    }

    /// Adds the effect of an unclean shutdown: on the topics that have `write.caching`, and on the `reported` ones,
    /// which have had it.
    pub(crate) fn add_crash(
        &mut self,
        options: &Options,
        image: &MetadataImage,
        reported: &[TopicId],
    ) {
        let caching = image.topics().filter(|topic| options.has_write_caching(image, topic));
        self.cached_topics.extend(caching.map(|topic| topic.id));
        self.cached_topics.extend(reported);
    }

    /// Whether the replicas of a topic on this broker can lack acknowledged records.
    pub(crate) fn affects(&self, topic: &Topic) -> bool {
        self.storage != StorageLoss::None || self.cached_topics.contains(&topic.id)
    }

    /// Whether the partition as a whole may have lost records, and no operator has chosen that.
    pub(crate) fn is_unaccepted(&self, topic: &Topic, partition: &Partition) -> bool {
        let is_covered = claims(partition).any(|replica| replica != self.broker);
        if is_covered || !partition.replicas.contains(&self.broker) {
            return false;
        }

        let was_last_claim = claims(partition).next().is_some();
        match self.storage {
            StorageLoss::DeclaredLost => false,
            StorageLoss::Unexpected => true,
            // The command saw only this node. It can have promised a copy from a replica that was given up as well.
            StorageLoss::GivenUp if was_last_claim && partition.replicas.len() > 1 => true,
            StorageLoss::GivenUp | StorageLoss::None => self.cached_topics.contains(&topic.id),
        }
    }
}

/// The replicas that have every committed record, according to the metadata.
pub(crate) fn claims(partition: &Partition) -> impl Iterator<Item = BrokerId> {
    partition.isr.iter().chain(partition.elr()).copied()
}

/// Marks a partition whose loss changes neither its leader nor its replicas.
pub(crate) fn report(update: &mut MetadataUpdate, tp: TopicPartition) {
    if update.image().has_current_level() {
        set_mark(update, tp, true);
    }
}

/// Removes the mark of a partition. Returns whether it had one.
pub(crate) fn accept(update: &mut MetadataUpdate, tp: TopicPartition) -> bool {
    set_mark(update, tp, false)
}

/// Returns whether the mark has changed.
fn set_mark(update: &mut MetadataUpdate, tp: TopicPartition, has_loss: bool) -> bool {
    let partition = update.image().partition(tp);
    if partition.is_none_or(|partition| partition.has_unaccepted_loss() == has_loss) {
        return false;
    }

    update.push(Change::PartitionChange(PartitionChange {
        topic_id: tp.topic_id.into(),
        partition: tp.partition,
        has_unaccepted_loss: Some(has_loss),
        ..PartitionChange::default()
    }));
    true
}

#[cfg(test)]
mod tests;
