//! ElectLeaders: preferred and unclean leader elections on request.

use std::collections::BTreeMap;

use chronik_metadata::record::Change;
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, PartitionId, TopicPartition};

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
    /// Elects a replica that is not in sync; records can be lost.
    Unclean,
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
    if partition.has_leader() && image.active_leader(partition).is_none() {
        // Its only replica is down, and keeps the leadership for its return.
        return Err(no_candidate(election));
    }
    let is_not_needed = match election {
        ElectionType::Preferred => partition.leader == partition.preferred_leader(),
        ElectionType::Unclean => partition.has_leader(),
    };
    if is_not_needed {
        let message = "Leader election not needed for topic partition.";
        return Err(ApiError::new(ErrorCode::ElectionNotNeeded, message));
    }
    let preferred = partition.preferred_leader();
    // A slow leader is better than none.
    if election == ElectionType::Preferred
        && partition.has_leader()
        && is_excluded(image, preferred)
    {
        let message =
            format!("The preferred leader, node {preferred}, is excluded for its slow disk.");
        return Err(ApiError::new(ErrorCode::PreferredLeaderNotAvailable, message));
    }
    let best = best.get(&TopicPartition { topic_id: topic.id, partition: number });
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
        (ElectionType::Unclean, None) => change.election(Election::Unclean),
        (ElectionType::Unclean, Some(best)) => change.isr(vec![best.broker_id]),
    };
    let change = change.build(topic, number).ok_or_else(|| no_candidate(election))?;
    update.push(Change::PartitionChange(change));
    Ok(())
}

fn no_candidate(election: ElectionType) -> ApiError {
    match election {
        ElectionType::Preferred => ApiError::new(
            ErrorCode::PreferredLeaderNotAvailable,
            "The preferred leader was not available.",
        ),
        ElectionType::Unclean => ApiError::new(
            ErrorCode::EligibleLeadersNotAvailable,
            "Eligible topic partition leaders are not available.",
        ),
    }
}

#[cfg(test)]
mod tests;
