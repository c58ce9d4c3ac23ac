use chronik_types::TopicPartition;

use crate::handlers::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, brokers, error_of};
use chronik_types::ErrorCode;

fn reassign(
    cluster: &mut Cluster,
    n: u8,
    replicas: Option<&[i32]>,
    allow_replication_factor_change: bool,
) -> Result<(), (ErrorCode, String)> {
    let requested =
        ReassignPartition { topic: format!("t{n}"), partition: 0, replicas: replicas.map(brokers) };
    let request = AlterPartitionReassignments {
        partitions: vec![requested],
        allow_replication_factor_change,
    };
    match cluster.commit_request(Request::AlterPartitionReassignments(request)) {
        Response::AlterPartitionReassignments(mut results) => {
            let result = results.remove(0).result;
            if result.is_ok() { Ok(()) } else { Err(error_of(result)) }
        }
        other => panic!("{other:?}"),
    }
}

/// Replicas, adding replicas, removing replicas.
fn replicas_of(cluster: &Cluster, partition: TopicPartition) -> (Vec<i32>, Vec<i32>, Vec<i32>) {
    let partition = cluster.partition(partition);
    let ids = |list: &[chronik_types::BrokerId]| list.iter().map(|id| id.0).collect();
    (ids(&partition.replicas), ids(partition.adding_replicas()), ids(partition.removing_replicas()))
}

#[test]
fn the_old_replica_is_removed_when_the_new_one_is_in_sync() {
    let mut cluster = Cluster::of(4);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    assert_eq!(reassign(&mut cluster, 1, Some(&[2, 3, 4]), false), Ok(()));
    assert_eq!(replicas_of(&cluster, partition), (vec![2, 3, 4, 1], vec![4], vec![1]));
    assert_eq!(cluster.leader_state(partition), (1, 0, vec![1, 2, 3]));
    // The reassignment removes the leader, so another leader is elected.
    let result = cluster.propose_isr(partition, &[1, 2, 3, 4]);
    assert_eq!(result, Err(ErrorCode::NewLeaderElected));
    assert_eq!(replicas_of(&cluster, partition), (vec![2, 3, 4], vec![], vec![]));
    assert_eq!(cluster.leader_state(partition), (2, 1, vec![2, 3, 4]));
}

#[test]
fn removing_a_follower_increases_the_leader_epoch() {
    let mut cluster = Cluster::of(4);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    assert_eq!(reassign(&mut cluster, 1, Some(&[1, 2, 4]), false), Ok(()));
    let state = cluster.propose_isr(partition, &[1, 2, 3, 4]).unwrap();
    assert_eq!((state.leader.0, state.leader_epoch.0), (1, 1));
    assert_eq!(cluster.leader_state(partition), (1, 1, vec![1, 2, 4]));
}

#[test]
fn a_new_order_of_replicas_takes_effect_immediately() {
    let mut cluster = Cluster::of(3);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    assert_eq!(reassign(&mut cluster, 1, Some(&[3, 2, 1]), false), Ok(()));
    assert_eq!(replicas_of(&cluster, partition), (vec![3, 2, 1], vec![], vec![]));
    assert_eq!(cluster.leader_state(partition), (1, 0, vec![1, 2, 3]));
}

#[test]
fn replicas_are_removed_immediately_if_none_is_added() {
    let mut cluster = Cluster::of(3);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    let (code, message) = reassign(&mut cluster, 1, Some(&[2]), false).unwrap_err();
    assert_eq!(code, ErrorCode::InvalidReplicationFactor);
    assert_eq!(message, "The replication factor is changed from 3 to 1");
    assert_eq!(reassign(&mut cluster, 1, Some(&[2]), true), Ok(()));
    assert_eq!(replicas_of(&cluster, partition), (vec![2], vec![], vec![]));
    assert_eq!(cluster.leader_state(partition), (2, 1, vec![2]));
}

#[test]
fn a_canceled_reassignment_restores_the_old_replicas() {
    let mut cluster = Cluster::of(5);
    let partition = cluster.create_on(1, &[1, 2]);
    reassign(&mut cluster, 1, Some(&[4, 5]), false).unwrap();
    cluster.join(partition, 4);
    assert_eq!(replicas_of(&cluster, partition), (vec![4, 5, 1, 2], vec![4, 5], vec![1, 2]));
    assert_eq!(reassign(&mut cluster, 1, None, false), Ok(()));
    assert_eq!(replicas_of(&cluster, partition), (vec![1, 2], vec![], vec![]));
    assert_eq!(cluster.leader_state(partition), (1, 1, vec![1, 2]));
    let (code, _) = reassign(&mut cluster, 1, None, false).unwrap_err();
    assert_eq!(code, ErrorCode::NoReassignmentInProgress);
}

#[test]
fn a_reassignment_cannot_be_canceled_if_no_old_replica_is_in_sync() {
    let mut cluster = Cluster::of(3);
    let partition = cluster.create_on(1, &[1, 2]);
    reassign(&mut cluster, 1, Some(&[3, 2]), false).unwrap();
    cluster.fence(2);
    cluster.join(partition, 3);
    cluster.fence(1);
    assert_eq!(cluster.leader_state(partition), (3, 1, vec![3]));
    let (code, _) = reassign(&mut cluster, 1, None, false).unwrap_err();
    assert_eq!(code, ErrorCode::InvalidReplicaAssignment);
    cluster.configure("t1", "unclean.leader.election.enable", "true");
    assert_eq!(reassign(&mut cluster, 1, None, false), Ok(()));
    let (replicas, adding, removing) = replicas_of(&cluster, partition);
    assert_eq!((replicas.len(), adding, removing), (2, vec![], vec![]));
}

#[test]
fn a_fenced_old_replica_does_not_block_a_reassignment() {
    let mut cluster = Cluster::of(4);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    cluster.fence(3);
    reassign(&mut cluster, 1, Some(&[1, 2, 4]), false).unwrap();
    cluster.join(partition, 4);
    assert_eq!(replicas_of(&cluster, partition), (vec![1, 2, 4], vec![], vec![]));
}

#[test]
fn removed_replicas_are_no_longer_eligible() {
    let mut cluster = Cluster::new_cluster(&[("min.insync.replicas", "2")]);
    (2..=4).for_each(|broker| cluster.start(broker, None));
    let partition = cluster.create_on(1, &[1, 2, 3]);
    cluster.fence(3);
    cluster.fence(2);
    assert_eq!(cluster.partition(partition).elr(), brokers(&[2]));
    reassign(&mut cluster, 1, Some(&[1]), true).unwrap();
    assert_eq!(replicas_of(&cluster, partition), (vec![1], vec![], vec![]));
    assert_eq!(cluster.partition(partition).elr(), []);
}

#[test]
fn invalid_reassignments_are_rejected() {
    let mut cluster = Cluster::of(2);
    cluster.create_on(1, &[1, 2]);
    let mut code = |n, replicas| reassign(&mut cluster, n, replicas, true).unwrap_err().0;
    assert_eq!(code(9, None), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(code(1, Some(&[][..])), ErrorCode::InvalidReplicaAssignment);
    assert_eq!(code(1, Some(&[1, 1][..])), ErrorCode::InvalidReplicaAssignment);
    assert_eq!(code(1, Some(&[1, 7][..])), ErrorCode::InvalidReplicaAssignment);
}

#[test]
fn a_second_reassignment_removes_only_the_replicas_that_it_does_not_name() {
    let mut cluster = Cluster::of(4);
    let partition = cluster.create_on(1, &[1, 2]);
    reassign(&mut cluster, 1, Some(&[3, 2]), true).unwrap();
    reassign(&mut cluster, 1, Some(&[1, 2, 3]), true).unwrap();
    assert_eq!(replicas_of(&cluster, partition), (vec![1, 2, 3], vec![3], vec![]));
    reassign(&mut cluster, 1, Some(&[1, 4]), true).unwrap();
    reassign(&mut cluster, 1, None, true).unwrap();
    assert_eq!(replicas_of(&cluster, partition), (vec![1, 2], vec![], vec![]));
}

#[test]
fn the_last_in_sync_replica_stays_until_another_one_is_in_sync() {
    let mut cluster = Cluster::of(2);
    let partition = cluster.create_on(1, &[1, 2]);
    cluster.fence(2);
    reassign(&mut cluster, 1, Some(&[2]), true).unwrap();
    assert_eq!(replicas_of(&cluster, partition), (vec![2, 1], vec![], vec![1]));
    assert_eq!(cluster.leader_state(partition), (1, 0, vec![1]));
}

#[test]
fn a_new_replica_is_eligible_only_while_the_leader_needs_it() {
    let mut cluster = Cluster::new_cluster_of(3);
    cluster.configure_broker("", "min.insync.replicas", "2");
    let partition = cluster.create_on(1, &[1]);
    reassign(&mut cluster, 1, Some(&[1, 2, 3]), true).unwrap();
    cluster.join(partition, 2);
    cluster.propose_isr(partition, &[1]).unwrap();
    assert_eq!(cluster.partition(partition).elr(), []);

    cluster.propose_isr(partition, &[1, 2, 3]).unwrap();
    cluster.propose_isr(partition, &[1]).unwrap();
    assert_eq!(cluster.partition(partition).elr(), brokers(&[2, 3]));
}

#[test]
fn a_replica_is_added_while_another_one_is_down() {
    let mut cluster = Cluster::new_cluster_of(3);
    let partition = cluster.create_on(1, &[1, 3]);
    cluster.fence(3);
    reassign(&mut cluster, 1, Some(&[1, 3, 2]), true).unwrap();
    cluster.join(partition, 2);
    assert_eq!(replicas_of(&cluster, partition), (vec![1, 3, 2], vec![], vec![]));
}
