//! ReportIncompleteLeader: a follower has committed records that its leader lacks, although each election since was clean.
//!
//! The claim of that leader was wrong, for example because its disk is a snapshot of the running node. So are the claims
//! of the replicas that have copied its log. The partition loses its leader and all claims, and
//! [`crate::unclean_recovery`] elects the best log.

use chronik_metadata::record::Change;
use chronik_types::{BrokerEpoch, BrokerId, LeaderEpoch, TopicPartition};

use crate::broker_lifecycle::check_epoch;
use crate::data_loss;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::partition_change::{PartitionChangeBuilder, TopicRules};

/// Report of a follower that refuses to truncate its log.
#[derive(Clone, Debug)]
pub struct ReportIncompleteLeader {
    /// The broker of the follower.
    pub broker_id: BrokerId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
    /// The partition.
    pub tp: TopicPartition,
    /// The epoch of the leader that lacks the records.
    pub leader_epoch: LeaderEpoch,
}

/// Handles ReportIncompleteLeader. A report about an earlier epoch changes nothing: the follower compares its log again.
pub(super) fn handle(
    options: &Options,
    update: &mut MetadataUpdate,
    request: &ReportIncompleteLeader,
) -> Result<(), ApiError> {
    let image = update.image().clone();
    check_epoch(&image, request.broker_id, request.broker_epoch)?;

    let tp = request.tp;
    let Some((topic, partition)) = image.topic(tp.topic_id).zip(image.partition(tp)) else {
        return Ok(());
    };
    let is_follower =
        partition.replicas.contains(&request.broker_id) && partition.leader != request.broker_id;
    if !is_follower || partition.leader_epoch != request.leader_epoch {
        return Ok(());
    }

    // A follower that was in sync or eligible has all committed records, and the election keeps them.
    let is_complete = data_loss::claims(partition).any(|replica| replica == request.broker_id);
    let rules = TopicRules::of(options, &image, topic);
    let builder = PartitionChangeBuilder::new(partition, rules, &|_| false);
    let builder = builder.without_claims().mark_loss_if(!is_complete);
    if let Some(change) = builder.build(topic, tp.partition) {
        update.push(Change::PartitionChange(change));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Cluster;
    use crate::unclean_recovery::{self, Required};
    use crate::{ElectLeaders, ElectionType, Request};

    fn report(cluster: &mut Cluster, broker: i32, tp: TopicPartition, epoch: i32) {
        cluster.commit_request(Request::ReportIncompleteLeader(ReportIncompleteLeader {
            broker_id: BrokerId(broker),
            broker_epoch: cluster.heartbeat(broker).broker_epoch,
            tp,
            leader_epoch: LeaderEpoch(epoch),
        }));
    }

    #[test]
    fn all_logs_are_compared_and_the_election_is_remembered_as_unclean() {
        let mut cluster = Cluster::new_cluster_of(3);
        let tp = cluster.create_on(1, &[1, 2, 3]);
        report(&mut cluster, 2, tp, 0);
        assert_eq!(cluster.leader_state(tp), (-1, 1, vec![]));
        let pending = unclean_recovery::pending(cluster.controller.options(), &cluster.committed);
        assert_eq!(pending, [(tp, Required::All)]);
        assert_eq!(cluster.partition(tp).unclean_epoch(), None);

        let election = ElectionType::Unclean;
        cluster.commit_request(Request::ElectLeaders(ElectLeaders {
            election,
            partitions: None,
            best: Vec::new(),
        }));
        assert_eq!(cluster.partition(tp).unclean_epoch(), Some(LeaderEpoch(2)));
    }

    #[test]
    fn only_a_follower_of_the_current_epoch_ends_the_claims() {
        let mut cluster = Cluster::new_cluster_of(3);
        let tp = cluster.create_on(1, &[1, 2]);
        for (broker, epoch) in [(1, 0), (3, 0), (2, 1)] {
            report(&mut cluster, broker, tp, epoch);
            assert_eq!(cluster.leader_state(tp), (1, 0, vec![1, 2]));
        }
    }
}
