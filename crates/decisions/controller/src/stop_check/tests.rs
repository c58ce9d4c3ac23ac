use super::*;
use crate::slow_disks::tests::{ONE_SLOW, report, with_excluded_broker};
use crate::testing::{Cluster, brokers, map};
use crate::{AlterPartitionReassignments, ReassignPartition, Request};

const OFFLINE: bool = true;
const BELOW_MIN_ISR: bool = false;

/// The kind and the awaited nodes of each outage.
fn outages(cluster: &Cluster, node: i32, impaired: &[i32]) -> Vec<(bool, Vec<i32>)> {
    let options = Options::new(BrokerId(1), Arc::new(map(&[])));
    let impaired = brokers(impaired).into_iter().collect();
    let found = outages_of_stop(&options, &cluster.committed, BrokerId(node), &impaired);
    let ids = |outage: &StopOutage| outage.awaited.iter().map(|id| id.0).collect();
    found.iter().map(|outage| (outage.is_offline, ids(outage))).collect()
}

#[test]
fn the_only_complete_replica_cannot_stop_while_a_slow_node_copies_it() {
    for unclean_election in ["false", "true"] {
        let mut cluster = Cluster::new_cluster_of(3);
        let partition = cluster.create_on(1, &[2]);
        cluster.configure("t1", "unclean.leader.election.enable", unclean_election);
        report(&mut cluster, 5, ONE_SLOW);

        let replicas = Some(brokers(&[2, 1, 3]));
        let grown = ReassignPartition { topic: "t1".to_owned(), partition: 0, replicas };
        cluster.commit_request(Request::AlterPartitionReassignments(AlterPartitionReassignments {
            partitions: vec![grown],
            allow_replication_factor_change: true,
        }));
        assert_eq!(outages(&cluster, 2, &[]), [(OFFLINE, vec![1, 3])]);
        assert_eq!(outages(&cluster, 1, &[]), []);

        cluster.join(partition, 3);
        assert_eq!(outages(&cluster, 2, &[]), []);
    }
}

#[test]
fn an_excluded_node_takes_over_while_it_keeps_up() {
    let (cluster, _) = with_excluded_broker();
    for node in 1..=3 {
        assert_eq!(outages(&cluster, node, &[]), []);
    }
    assert_eq!(outages(&cluster, 2, &[1]), [(BELOW_MIN_ISR, vec![1])]);
    assert_eq!(outages(&cluster, 2, &[3]), [(OFFLINE, vec![3])]);
}

#[test]
fn a_slow_node_that_could_have_returned_does_not_take_over() {
    let (mut cluster, partition) = with_excluded_broker();
    cluster.fence(3);
    assert_eq!(outages(&cluster, 2, &[]), [(OFFLINE, vec![1, 3])]);

    cluster.join(partition, 1);
    assert_eq!(outages(&cluster, 2, &[]), [(BELOW_MIN_ISR, vec![3])]);
}

#[test]
fn too_few_replicas_leave_nothing_to_wait_for() {
    let mut cluster = Cluster::new_cluster_of(3);
    cluster.create_on(1, &[1]);
    cluster.create_on(2, &[2, 3]);
    cluster.configure("t2", "min.insync.replicas", "2");

    assert_eq!(outages(&cluster, 1, &[]), [(OFFLINE, vec![])]);
    assert_eq!(outages(&cluster, 2, &[]), [(BELOW_MIN_ISR, vec![])]);
    // A node with only the role of a controller is no broker.
    assert_eq!(outages(&cluster, 4, &[]), []);
}
