//! AlterPartitionReassignments: moves replicas to other brokers (KIP-455).
//!
//! ```text
//! replicas 1 2 3, requested 2 3 4:
//!   replicas 2 3 4 1, adding 4, removing 1     4 replicas, all of them replicate
//!   4 is in sync                               proposed by the leader (`alter_partition`)
//!   replicas 2 3 4                             new leader epoch; 1 deletes its log
//! ```
//!
//! `partition_change` completes a reassignment, since any change of an in-sync set can complete it.

use chronik_metadata::record::Change;
use chronik_metadata::{MetadataImage, Partition, Topic};
use chronik_types::{BrokerId, ErrorCode, PartitionId};

use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::new_partitions::{check_assignment, check_uncordoned};
use crate::options::Options;
use crate::partition_change::{Election, PartitionChangeBuilder, TopicRules};
use crate::unclean_recovery::compares_logs;

/// Starts and cancels reassignments of partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AlterPartitionReassignments {
    /// Each is handled independently.
    pub partitions: Vec<ReassignPartition>,
    /// Whether the replication factor of a partition can change.
    pub allow_replication_factor_change: bool,
}

/// The reassignment of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReassignPartition {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionId,
    /// The new replicas, in order of preference; `None` cancels the current reassignment.
    pub replicas: Option<Vec<BrokerId>>,
}

/// The result for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReassignResult {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionId,
    /// Whether the reassignment was started or canceled.
    pub result: Result<(), ApiError>,
}

/// Handles AlterPartitionReassignments.
pub(crate) fn handle(
    options: &Options,
    update: &mut MetadataUpdate,
    request: &AlterPartitionReassignments,
) -> Vec<ReassignResult> {
    let results = request.partitions.iter().map(|requested| ReassignResult {
        topic: requested.topic.clone(),
        partition: requested.partition,
        result: reassign(options, update, requested, request.allow_replication_factor_change),
    });
    results.collect()
}

fn reassign(
    options: &Options,
    update: &mut MetadataUpdate,
    requested: &ReassignPartition,
    allow_replication_factor_change: bool,
) -> Result<(), ApiError> {
    let unknown = |message| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    let (name, number) = (&requested.topic, requested.partition);
    let image = update.image().clone();
    let topic = image
        .topic_named(name)
        .ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
    let partition = topic
        .partitions
        .get(number)
        .ok_or_else(|| unknown(format!("Unable to find partition {name}:{number}.")))?;
    let reassignment = Reassignment { options, image: &image, topic, number, partition };
    let change = match &requested.replicas {
        None => reassignment.cancel()?,
        Some(target) => {
            check_assignment(&image, target, None)?;
            let added = target.iter().copied().filter(|id| !partition.replicas.contains(id));
            check_uncordoned(&image, added)?;
            if !allow_replication_factor_change {
                check_replication_factor(partition, target)?;
            }
            reassignment.start(target)
        }
    };
    update.push_all(change);
    Ok(())
}

fn check_replication_factor(partition: &Partition, target: &[BrokerId]) -> Result<(), ApiError> {
    let stays = |replica: &&BrokerId| !partition.removing_replicas().contains(*replica);
    let now = partition.replicas.iter().filter(stays).count();
    if now == target.len() {
        return Ok(());
    }
    let message = format!("The replication factor is changed from {now} to {}", target.len());
    Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message))
}

/// Builder of the reassignment of one partition.
struct Reassignment<'a> {
    options: &'a Options,
    image: &'a MetadataImage,
    topic: &'a Topic,
    number: PartitionId,
    partition: &'a Partition,
}

impl Reassignment<'_> {
    fn start(&self, target: &[BrokerId]) -> Option<Change> {
        let current = &self.partition.replicas;
        let only_in = |these: &[BrokerId], those: &[BrokerId]| {
            let mut only: Vec<_> =
                these.iter().filter(|replica| !those.contains(replica)).copied().collect();
            only.sort_unstable();
            only
        };
        let removing = only_in(current, target);
        // The copies of a reassignment in progress remain new replicas, which a cancellation removes.
        let mut adding = only_in(target, current);
        adding.extend(self.partition.adding_replicas());
        adding.sort_unstable();
        let mut replicas = target.to_vec();
        replicas.extend(&removing);
        self.change(|change| change.election(Election::Online).replicas(replicas, adding, removing))
    }

    fn cancel(&self) -> Result<Option<Change>, ApiError> {
        let partition = self.partition;
        if !partition.is_reassigning() {
            // Kafka sends no message here.
            return Err(ApiError::bare(ErrorCode::NoReassignmentInProgress));
        }
        let was_there = |replica: &&BrokerId| !partition.adding_replicas().contains(*replica);
        let replicas: Vec<_> = partition.replicas.iter().filter(was_there).copied().collect();
        let mut isr: Vec<_> = partition.isr.iter().filter(was_there).copied().collect();
        let mut is_lossy = false;
        if isr.is_empty() {
            let rules = TopicRules::of(self.options, self.image, self.topic);
            match replicas.first() {
                Some(_) if rules.unclean_election && compares_logs(replicas.len()) => {}
                Some(first) if rules.unclean_election => {
                    isr.push(*first);
                    is_lossy = !partition.elr().contains(first);
                }
                _ => {
                    let message = format!(
                        "Unable to revert partition assignment for {}:{} because it would require \
                         an unclean leader election.",
                        self.topic.name, self.number
                    );
                    return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
                }
            }
        }
        Ok(self.change(|change| {
            change.isr(isr).replicas(replicas, Vec::new(), Vec::new()).mark_loss_if(is_lossy)
        }))
    }

    fn change(
        &self,
        edit: impl FnOnce(PartitionChangeBuilder<'_>) -> PartitionChangeBuilder<'_>,
    ) -> Option<Change> {
        let is_acceptable = |replica| self.image.is_active(replica);
        let rules = TopicRules::of(self.options, self.image, self.topic);
        let change = PartitionChangeBuilder::new(self.partition, rules, &is_acceptable);
        edit(change).build(self.topic, self.number).map(Change::PartitionChange)
    }
}

#[cfg(test)]
mod tests;
