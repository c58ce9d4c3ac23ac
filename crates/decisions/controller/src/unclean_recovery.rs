//! Unclean recovery (KIP-966): the choice of a leader for a partition of which no active replica is known to have
//! every acknowledged record. The others truncate their logs to that of the new leader, so it must have the best one.
//!
//! A disk that was restored from a snapshot of the running node looks like one after a power cut. So the claim of a
//! broker that has crashed is compared with the other logs too.
//!
//! **Invariants**
//! - Without a claim, no replica is elected before each one that could be better has reported its log, unless the
//!   topic or an operator allows the loss of records.
//! - The same permission is needed for an election that discards records which a replica knows to be committed.
//! - A claim gives way only to a log that continues that of the claimant, so that election is clean.
//!
//! **Not here:** the requests for the logs (`chronik-core`), the election (`handlers::elect_leaders`).

use chronik_metadata::{MetadataImage, Partition, StorageHealth};
use chronik_types::{BrokerId, LeaderEpoch, Offset, TopicPartition};

use crate::handlers::BestReplica;
use crate::mutations;
use crate::options::Options;
use crate::partition_change::{TopicRules, has_claim};
use crate::quorum_recovery::is_declared_lost;

/// The extent of the log of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogExtent {
    /// The log start offset.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The leader epoch of the last record.
    pub last_epoch: LeaderEpoch,
    /// The last epochs with their first offsets, in ascending order.
    pub epoch_starts: Vec<(LeaderEpoch, Offset)>,
    /// The records below this offset are known to be committed.
    pub high_watermark: Offset,
}

impl LogExtent {
    /// A log that was never written.
    pub const EMPTY: Self = Self {
        start: Offset::ZERO,
        end: Offset::ZERO,
        last_epoch: LeaderEpoch::NONE,
        epoch_starts: Vec::new(),
        high_watermark: Offset::ZERO,
    };

    /// The epoch of the record before `end`, unless it is older than the reported epochs.
    fn epoch_before(&self, end: Offset) -> Option<LeaderEpoch> {
        self.epoch_starts.iter().rfind(|(_, start)| *start < end).map(|(epoch, _)| *epoch)
    }

    /// Whether `other` has committed records that this log lacks, and that neither a deletion nor the unclean election
    /// of `unclean_epoch` has given up.
    fn lacks_committed_of(&self, other: &Self, unclean_epoch: Option<LeaderEpoch>) -> bool {
        let end = other.high_watermark;
        let Some(epoch) = other.epoch_before(end) else { return false };
        let is_given_up = end <= self.start.max(other.start) || unclean_epoch > Some(epoch);
        let has_other_records = self.epoch_before(end).is_some_and(|own| own != epoch);
        !is_given_up && (self.end < end || has_other_records)
    }

    /// Whether this log has all records of `other` that were not deleted, and further ones. One leader has written the
    /// records of an epoch, so two logs are equal up to an offset that has the same epoch in both.
    fn continues(&self, other: &Self) -> bool {
        let has_all =
            other.end <= self.start || self.epoch_before(other.end) == Some(other.last_epoch);
        has_all && self.end > other.end && self.start >= other.start
    }
}

/// The replicas whose logs an election needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Required {
    /// All that can still have records: see [`possible_holders`].
    All,
    /// Those that respond, because an active replica has a claim, or the topic has `unclean.leader.election.enable`.
    Responding,
}

/// Whether the logs of a partition with this many replicas are compared if none is known to be complete.
pub(crate) fn compares_logs(replicas: usize) -> bool {
    replicas > 1 && !mutations::elect_without_comparison()
}

/// The partitions that get a leader by a comparison of their logs. Visits all partitions.
#[must_use]
pub fn pending(options: &Options, image: &MetadataImage) -> Vec<(TopicPartition, Required)> {
    let mut pending = Vec::new();
    for topic in image.topics() {
        let mut rules = None;
        for (number, partition) in topic.partitions.iter().filter(|(_, state)| !state.has_leader())
        {
            let rules = *rules.get_or_insert_with(|| TopicRules::of(options, image, topic));
            if !compares_logs(partition.replicas.len()) {
                continue;
            }

            let required =
                if rules.unclean_election || active_claimants(image, partition).next().is_some() {
                    Required::Responding
                } else if partition.isr.is_empty() && partition.elr().is_empty() {
                    Required::All
                } else {
                    // A replica with a claim is unavailable, and the partition waits for it.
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
    let can_return = move |id: &BrokerId| {
        image.broker(*id).is_some_and(|broker| !is_declared_lost(image, broker))
    };
    partition.replicas.iter().copied().filter(can_return)
}

/// The active replicas that have every acknowledged record, according to the metadata.
fn active_claimants<'i>(
    image: &'i MetadataImage,
    partition: &'i Partition,
) -> impl Iterator<Item = BrokerId> + 'i {
    let has_claim = |id: &BrokerId| {
        has_claim(&partition.isr, partition.elr(), *id)
            && !partition.offline_replicas().contains(id)
    };
    partition.replicas.iter().copied().filter(move |id| has_claim(id) && image.is_active(*id))
}

/// The replica to elect after these logs were reported.
#[must_use]
pub fn choose(
    image: &MetadataImage,
    tp: TopicPartition,
    logs: &[(BrokerId, LogExtent)],
) -> Option<BestReplica> {
    let partition = image.partition(tp)?;
    let claimants: Vec<_> = active_claimants(image, partition).collect();
    let claimed = best(logs.iter().filter(|(id, _)| claimants.contains(id)));

    let broker_id = match (claimants.first(), claimed) {
        // No active replica has a claim. The best log can still lack records, so the election is unclean.
        (None, _) => best(logs.iter())?.0,
        // No claimant has reported its log, so nothing refutes the claims.
        (Some(first), None) => *first,
        // A log that continues that of the claimant has all its records, so either election is clean.
        (Some(_), Some((claimant, claimed_log))) => {
            // After a loss, a log can lack records within its extent.
            let is_intact =
                |id| image.broker(id).is_some_and(|broker| broker.storage == StorageHealth::Intact);
            let longer =
                logs.iter().filter(|(id, log)| log.continues(claimed_log) && is_intact(*id));
            best(longer).map_or(*claimant, |(id, _)| *id)
        }
    };

    Some(BestReplica {
        tp,
        leader_epoch: partition.leader_epoch,
        broker_id,
        broker_epoch: image.broker(broker_id)?.epoch,
        is_complete: !claimants.is_empty(),
    })
}

/// The replicas with committed records that the election of `elected` would discard. The logs have then diverged, and only
/// an operator can give up one side.
#[must_use]
pub fn diverged_from(
    image: &MetadataImage,
    elected: &BestReplica,
    logs: &[(BrokerId, LogExtent)],
) -> Vec<BrokerId> {
    let elected_log = logs.iter().find(|(id, _)| *id == elected.broker_id);
    let Some(((_, elected_log), partition)) = elected_log.zip(image.partition(elected.tp)) else {
        return Vec::new();
    };

    let would_lose = |log| elected_log.lacks_committed_of(log, partition.unclean_epoch());
    logs.iter().filter(|(_, log)| would_lose(log)).map(|(id, _)| *id).collect()
}

/// The replica with the best of these logs; of equal ones, the first.
///
/// A record of a later epoch follows all records that were committed before that epoch, so the epoch counts before
/// the length. That can lose records of an earlier epoch that were committed later, which no log shows. A log that ends
/// below the start of another one has only deleted records, and one with an earlier start has missed their deletion.
fn best<'l>(
    logs: impl DoubleEndedIterator<Item = &'l (BrokerId, LogExtent)> + Clone,
) -> Option<&'l (BrokerId, LogExtent)> {
    let start = logs.clone().map(|(_, log)| log.start).max()?;
    logs.rev().max_by_key(|(_, log)| (log.end >= start, log.last_epoch, log.end, log.start))
}

#[cfg(test)]
pub(crate) mod tests;
