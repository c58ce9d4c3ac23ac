//! Full disks: a broker that cannot store more records leaves the partitions that others can serve.
//!
//! **Invariants**
//! - The broker leaves an in-sync set, and gives up the leadership, only if a member with space remains. Otherwise
//!   it stays, so that consumers can read.
//! - It joins no in-sync set until it has space again (`alter_partition`), so no election prefers it.
//! - Each heartbeat repeats the check, because other replicas can have got space or caught up.

use chronik_metadata::record::{BrokerDisk, BrokerIdAndEpoch, Change};
use chronik_metadata::{MetadataImage, Partition, Topic};
use chronik_types::BrokerId;

use crate::broker_lifecycle::change_partitions;
use crate::features::{OPERATIONS_LEVEL, RECORD_VERSION};
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;

/// Applies the state of the disks from a heartbeat.
pub(crate) fn apply(options: &Options, update: &mut MetadataUpdate, id: BrokerId, full: bool) {
    let full = full && update.image().feature(RECORD_VERSION) >= Some(OPERATIONS_LEVEL);
    let Some(known) = update.image().broker(id) else { return };
    if known.disk_full != full {
        let broker = BrokerIdAndEpoch { broker_id: id.0, broker_epoch: known.epoch.0 };
        update.push(Change::BrokerDisk(BrokerDisk { broker, full }));
    }
    if !full {
        return;
    }
    let image = update.image().clone();
    let is_affected = |_: &Topic, partition: &Partition| {
        let isr = &partition.isr;
        isr.contains(&id) && isr.iter().any(|member| image.accepts_records(*member))
    };
    change_partitions(options, update, is_affected, MetadataImage::is_active, |_, change| {
        change.without(id)
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BrokerHeartbeat;
    use crate::testing::{Cluster, id, topic};

    fn fill(cluster: &mut Cluster, broker: i32) {
        cluster.send(BrokerHeartbeat { disk_full: true, ..cluster.heartbeat(broker) }).unwrap();
    }

    #[test]
    fn a_full_broker_leaves_only_partitions_that_others_can_serve() {
        let mut cluster = Cluster::new_cluster_of(3);
        let led = cluster.create_on(1, &[1, 2, 3]);
        let followed = cluster.create_on(2, &[2, 1]);
        let alone = cluster.create_on(3, &[1]);
        fill(&mut cluster, 1);
        assert_eq!(cluster.leader_state(led), (2, 1, vec![2, 3]));
        assert_eq!(cluster.leader_state(followed), (2, 0, vec![2]));
        assert_eq!(cluster.leader_state(alone), (1, 0, vec![1]));
        fill(&mut cluster, 2);
        fill(&mut cluster, 3);
        assert_eq!(cluster.leader_state(led), (3, 2, vec![3]));
        assert_eq!(cluster.leader_state(followed), (2, 0, vec![2]));
        cluster.create(topic(4, "all-full", 1, 3)).unwrap();
    }

    #[test]
    fn a_full_broker_returns_only_with_space() {
        let mut cluster = Cluster::new_cluster_of(2);
        let partition = cluster.create_on(1, &[1, 2]);
        fill(&mut cluster, 1);
        assert!(cluster.propose_isr(partition, &[2, 1]).is_err());
        cluster.send_heartbeat(1);
        cluster.join(partition, 1);
        cluster.pass(302, &[1, 2]);
        assert_eq!(cluster.leader_state(partition), (1, 2, vec![2, 1]));
    }

    #[test]
    fn a_full_leader_hands_over_to_a_replica_that_catches_up_later() {
        let mut cluster = Cluster::new_cluster_of(2);
        let partition = cluster.create_on(1, &[1, 2]);
        cluster.fence(2);
        fill(&mut cluster, 1);
        cluster.send_heartbeat(2);
        cluster.join(partition, 2);
        fill(&mut cluster, 1);
        assert_eq!(cluster.leader_state(partition), (2, 1, vec![2]));
    }

    #[test]
    fn new_replicas_avoid_a_full_broker() {
        let mut cluster = Cluster::new_cluster_of(3);
        fill(&mut cluster, 1);
        cluster.create(topic(1, "two", 6, 2)).unwrap();
        cluster.create(topic(2, "three", 6, 3)).unwrap();
        for (topic, _, partition) in cluster.committed.partitions() {
            let at = partition.replicas.iter().position(|replica| replica.0 == 1);
            assert_eq!(at, (topic.id == id(2)).then_some(2), "{partition:?}");
        }
    }

    #[test]
    fn nothing_is_recorded_before_the_upgrade_is_finished() {
        let mut cluster = Cluster::with_features(&[], vec![(RECORD_VERSION.to_owned(), 2)]);
        cluster.start(1, None);
        fill(&mut cluster, 1);
        assert!(cluster.committed.accepts_records(BrokerId(1)));
    }
}
