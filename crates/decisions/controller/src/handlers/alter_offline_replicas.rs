//! AlterOfflineReplicas: a broker reports the replicas whose data directory has failed, is stalled or full, or works again.
//!
//! An offline replica is like one on a fenced broker: it keeps its claim, so the partition returns with its disk.

use chronik_metadata::record::Change;
use chronik_types::{BrokerEpoch, BrokerId, Monotonic, TopicPartition};

use crate::broker_lifecycle::check_epoch;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::outage;
use crate::partition_change::{PartitionChangeBuilder, TopicRules};
use crate::sessions::Sessions;

/// Report of a broker about its own replicas.
#[derive(Clone, Debug)]
pub struct AlterOfflineReplicas {
    /// The broker.
    pub broker_id: BrokerId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
    /// Partitions, each with whether its replica is offline. Those without a replica on the broker are ignored.
    pub replicas: Vec<(TopicPartition, bool)>,
}

/// Handles AlterOfflineReplicas.
pub(super) fn handle(
    options: &Options,
    sessions: &Sessions,
    update: &mut MetadataUpdate,
    now: Monotonic,
    request: &AlterOfflineReplicas,
) -> Result<(), ApiError> {
    let id = request.broker_id;
    check_epoch(update.image(), id, request.broker_epoch)?;
    if !outage::can_hand_over(update.image(), sessions, now, id) {
        return Err(outage::retry_later());
    }

    for (tp, is_offline) in &request.replicas {
        let image = update.image();
        let Some((topic, partition)) = image.topic(tp.topic_id).zip(image.partition(*tp)) else {
            continue;
        };
        if !partition.replicas.contains(&id)
            || partition.offline_replicas().contains(&id) == *is_offline
        {
            continue;
        }

        // Without a leader, the others can be waiting for a comparison of their logs.
        let is_acceptable =
            |replica| image.is_active(replica) && (partition.has_leader() || replica == id);
        let change = PartitionChangeBuilder::new(
            partition,
            TopicRules::of(options, image, topic),
            &is_acceptable,
        );
        if let Some(change) = change.offline(id, *is_offline).build(topic, tp.partition) {
            update.push(Change::PartitionChange(change));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use chronik_metadata::StorageHealth;

    use super::*;
    use crate::testing::Cluster;
    use crate::{RegisterBroker, Request};

    fn report(cluster: &mut Cluster, broker: i32, tp: TopicPartition, is_offline: bool) {
        let broker_id = BrokerId(broker);
        let broker_epoch = cluster.heartbeat(broker).broker_epoch;
        let replicas = vec![(tp, is_offline)];
        cluster.handle(Request::AlterOfflineReplicas(AlterOfflineReplicas {
            broker_id,
            broker_epoch,
            replicas,
        }));
        cluster.commit();
    }

    #[test]
    fn an_offline_replica_leaves_only_its_partition_until_it_is_online() {
        let mut cluster = Cluster::new_cluster_of(3);
        let failed = cluster.create_on(1, &[1, 2, 3]);
        let other = cluster.create_on(2, &[1, 2, 3]);
        report(&mut cluster, 1, failed, true);
        assert_eq!(cluster.leader_state(failed), (2, 1, vec![2, 3]));
        assert_eq!(cluster.leader_state(other), (1, 0, vec![1, 2, 3]));
        assert!(cluster.propose_isr(failed, &[2, 3, 1]).is_err());
        report(&mut cluster, 1, failed, false);
        cluster.join(failed, 1);
    }

    #[test]
    fn the_only_replica_keeps_its_claim_through_a_restart() {
        let mut cluster = Cluster::new_cluster_of(1);
        let partition = cluster.create_on(1, &[1]);
        report(&mut cluster, 1, partition, true);
        cluster.start(1, None);
        assert_eq!(cluster.leader_state(partition).0, -1);
        report(&mut cluster, 1, partition, false);
        assert_eq!(cluster.leader_state(partition), (1, 2, vec![1]));
        assert!(
            !cluster.committed.partition(partition).unwrap().recovering,
            "the election is clean"
        );
    }

    #[test]
    fn a_replica_on_a_replaced_disk_is_not_elected_without_the_others() {
        let mut cluster = Cluster::new_cluster_of(2);
        let partition = cluster.create_on(1, &[1, 2]);
        cluster.fence(2);
        report(&mut cluster, 1, partition, true);
        let lossy = RegisterBroker { storage: StorageHealth::Lossy, ..cluster.registration(1) };
        cluster.register(lossy).unwrap();
        report(&mut cluster, 1, partition, false);
        cluster.send_heartbeat(1);
        assert_eq!(cluster.leader_state(partition).0, -1);
    }
}
