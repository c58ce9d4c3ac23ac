//! ElectLeaders: preferred and unclean leader elections on request, and the acceptance of a loss.

use std::collections::BTreeMap;

use chronik_metadata::record::Change;
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, PartitionId, TopicPartition};

use crate::data_loss;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::partition_change::{Election, PartitionChangeBuilder, TopicRules};
use crate::slow_disks::exclusion::is_excluded;

/// The kind of a requested election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionType {
    /// Elects the preferred leader if it is in sync.
    Preferred,
    /// Elects a replica that is not in sync. The operator accepts that records are lost.
    Unclean,
    /// As `Unclean`, but by [`crate::unclean_recovery`], which accepts no loss. The leader of the quorum sends it to
    /// itself.
    Recovery,
    /// Keeps the leader, and accepts that the partition may have lost acknowledged records.
    AcceptLoss,
}

/// Elects leaders of partitions.
#[derive(Clone, Debug)]
pub struct ElectLeaders {
    /// The kind of election.
    pub election: ElectionType,
    /// The partitions, by topic; `None` for all.
    pub partitions: Option<Vec<(String, Vec<PartitionId>)>>,
    /// The only candidates of unclean elections. Other partitions get any active replica.
    pub best: Vec<BestReplica>,
}

/// The replica with the best log, as a comparison has found ([`crate::unclean_recovery`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BestReplica {
    /// The partition.
    pub tp: TopicPartition,
    /// The epoch in which it had no leader during the comparison.
    pub leader_epoch: LeaderEpoch,
    /// The broker of the replica.
    pub broker_id: BrokerId,
    /// The registration that has reported the log.
    pub broker_epoch: BrokerEpoch,
    /// Whether it is in sync or eligible, or has all committed records of such a replica.
    pub is_complete: bool,
}

/// The result for one partition. The response to a request for all partitions omits those that need no
/// election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectLeaderResult {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionId,
    /// Whether a leader was elected.
    pub result: Result<(), ApiError>,
}

/// Handles ElectLeaders.
pub(super) fn handle(
    options: &Options,
    update: &mut MetadataUpdate,
    request: ElectLeaders,
) -> Vec<ElectLeaderResult> {
    let mut results = Vec::new();
    let best: BTreeMap<_, _> = request.best.iter().map(|best| (best.tp, best)).collect();
    let all_partitions = request.partitions.is_none();
    let partitions = request.partitions.unwrap_or_else(|| {
        let topics = update.image().topics_by_name();
        let numbers = topics.map(|topic| {
            let numbers = topic.partitions.iter().map(|(number, _)| number).collect();
            (topic.name.to_string(), numbers)
        });
        numbers.collect()
    });
    for (topic, numbers) in partitions {
        for partition in numbers {
            let result = elect(options, update, &topic, partition, request.election, &best);
            let is_not_needed =
                matches!(&result, Err(error) if error.code == ErrorCode::ElectionNotNeeded);
            if !(all_partitions && is_not_needed) {
                results.push(ElectLeaderResult { topic: topic.clone(), partition, result });
            }
        }
    }
    results
}

fn elect(
    options: &Options,
    update: &mut MetadataUpdate,
    name: &str,
    number: PartitionId,
    election: ElectionType,
    best: &BTreeMap<TopicPartition, &BestReplica>,
) -> Result<(), ApiError> {
    let unknown = |message| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    let image = update.image();
    let topic =
        image.topic_named(name).ok_or_else(|| unknown(format!("No such topic as {name}")))?;
    let partition = topic
        .partitions
        .get(number)
        .ok_or_else(|| unknown(format!("No such partition as {name}-{number}")))?;
    let tp = TopicPartition { topic_id: topic.id, partition: number };
    if election == ElectionType::AcceptLoss {
        return accept_loss(update, tp);
    }

    let is_preferred = election == ElectionType::Preferred;
    if partition.has_leader() && image.active_leader(partition).is_none() {
        // Its only replica is down, and keeps the leadership for its return.
        return Err(no_candidate(is_preferred));
    }
    let is_not_needed = match is_preferred {
        true => partition.leader == partition.preferred_leader(),
        false => partition.has_leader(),
    };
    if is_not_needed {
        let message = "Leader election not needed for topic partition.";
        return Err(ApiError::new(ErrorCode::ElectionNotNeeded, message));
    }
    let preferred = partition.preferred_leader();
    // A slow leader is better than none.
    if is_preferred && partition.has_leader() && is_excluded(image, preferred) {
        let message =
            format!("The preferred leader, node {preferred}, is excluded for its slow disk.");
        return Err(ApiError::new(ErrorCode::PreferredLeaderNotAvailable, message));
    }
    let best = best.get(&tp);
    let is_acceptable = |replica| {
        // After an election or a restart, the log can be another one.
        let is_best = |best: &&BestReplica| {
            best.broker_id == replica
                && best.leader_epoch == partition.leader_epoch
                && image.broker(replica).is_some_and(|broker| broker.epoch == best.broker_epoch)
        };
        image.is_active(replica) && best.is_none_or(is_best)
    };
    let rules = TopicRules::of(options, image, topic);
    let change = PartitionChangeBuilder::new(partition, rules, &is_acceptable);
    let complete = best.filter(|best| best.is_complete && is_acceptable(best.broker_id));
    let change = match (election, complete) {
        (ElectionType::Preferred, _) => change.election(Election::Preferred),
        (_, Some(best)) => change.isr(vec![best.broker_id]),
        (ElectionType::Unclean, None) => change.unclean_election_by_operator(),
        (_, None) => change.election(Election::Unclean),
    };
    let change = change.build(topic, number).ok_or_else(|| no_candidate(is_preferred))?;
    update.push(Change::PartitionChange(change));
    Ok(())
}

fn accept_loss(update: &mut MetadataUpdate, tp: TopicPartition) -> Result<(), ApiError> {
    if data_loss::accept(update, tp) {
        return Ok(());
    }
    Err(ApiError::new(ErrorCode::ElectionNotNeeded, "The partition has no loss to accept."))
}

fn no_candidate(is_preferred: bool) -> ApiError {
    match is_preferred {
        true => ApiError::new(
            ErrorCode::PreferredLeaderNotAvailable,
            "The preferred leader was not available.",
        ),
        false => ApiError::new(
            ErrorCode::EligibleLeadersNotAvailable,
            "Eligible topic partition leaders are not available.",
        ),
    }
}

#[cfg(test)]
mod tests;
