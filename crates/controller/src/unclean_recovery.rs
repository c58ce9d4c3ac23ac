//! Unclean recovery (KIP-966): the choice of a leader for a partition of which no active replica is known to have
//! every acknowledged record. The others truncate their logs to that of the new leader, so it must have the best one.
//!
//! **Invariant:** unless the topic or an operator allows the loss of records, no replica is elected before each one
//! that could be better has reported its log.
//!
//! **Not here:** the requests for the logs (`chronik-broker`), the election (`handlers::elect_leaders`).

use chronik_metadata::{MetadataImage, Partition};
use chronik_types::{BrokerId, DirectoryId, LeaderEpoch, Offset, TopicPartition};

use crate::features::{RECORD_VERSION, RECOVERY_LEVEL};
use crate::mutations;
use crate::options::Options;
use crate::partition_change::TopicRules;

/// The extent of the log of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogExtent {
    /// The log start offset.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The leader epoch of the last record.
    pub last_epoch: LeaderEpoch,
}

impl LogExtent {
    /// A log that was never written.
    pub const EMPTY: Self =
        Self { start: Offset::ZERO, end: Offset::ZERO, last_epoch: LeaderEpoch::NONE };
}

/// The replicas whose logs an election needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Required {
    /// All that can still have records: see [`possible_holders`].
    All,
    /// Those that respond, because the topic has `unclean.leader.election.enable`.
    Responding,
}

/// Whether all nodes report their logs.
#[must_use]
pub fn is_enabled(image: &MetadataImage) -> bool {
    image.feature(RECORD_VERSION) >= Some(RECOVERY_LEVEL) && !mutations::elect_without_comparison()
}

/// The partitions that get a leader by a comparison of their logs. Visits all partitions.
#[must_use]
pub fn pending(options: &Options, image: &MetadataImage) -> Vec<(TopicPartition, Required)> {
    let mut pending = Vec::new();
    for topic in image.topics() {
        let mut rules = None;
        for (number, partition) in topic.partitions.iter().filter(|(_, it)| !it.has_leader()) {
            let rules = *rules.get_or_insert_with(|| TopicRules::of(options, image, topic));
            let required = if !rules.compares_logs_of(&partition.replicas) {
                continue;
            } else if rules.unclean_election {
                Required::Responding
            } else if partition.isr.is_empty() && partition.elr().is_empty() {
                Required::All
            } else {
                continue;
            };
            pending.push((TopicPartition { topic_id: topic.id, partition: number }, required));
        }
    }
    pending
}

/// The replicas of a partition, except those whose brokers an operator has removed or declared lost.
pub fn possible_holders<'i>(
    image: &'i MetadataImage,
    partition: &'i Partition,
) -> impl Iterator<Item = BrokerId> + 'i {
    let lost = image.quorum_recovery().map_or(&[][..], |recovery| &recovery.lost);
    partition.replicas.iter().copied().filter(move |id| {
        image.broker(*id).is_some_and(|broker| {
            !lost.iter().any(|node| broker.directories.contains(&DirectoryId::from(node.directory)))
        })
    })
}

/// The replica with the best of these logs; of equal ones, the first.
///
/// A record of a later epoch follows all records that were committed before that epoch, so the epoch counts before
/// the length. A log that ends below the start of another one has only deleted records.
#[must_use]
pub fn best(logs: &[(BrokerId, LogExtent)]) -> Option<BrokerId> {
    let start = logs.iter().map(|(_, log)| log.start).max()?;
    let rank = |(_, log): &&(BrokerId, LogExtent)| (log.end >= start, log.last_epoch, log.end);
    logs.iter().rev().max_by_key(rank).map(|(id, _)| *id)
}

#[cfg(test)]
pub(crate) mod tests;
