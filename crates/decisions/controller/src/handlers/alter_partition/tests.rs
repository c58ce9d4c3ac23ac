use chronik_types::{BrokerEpoch, LeaderEpoch, TopicPartition};

use super::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, brokers};

fn alter(
    cluster: &mut Cluster,
    leader: i32,
    partition: TopicPartition,
    edit: impl FnOnce(&mut AlterPartitionData),
) -> Result<Vec<i32>, ErrorCode> {
    alter_without(cluster, leader, &[], partition, edit)
}

fn alter_without(
    cluster: &mut Cluster,
    leader: i32,
    unconnected: &[i32],
    partition: TopicPartition,
    edit: impl FnOnce(&mut AlterPartitionData),
) -> Result<Vec<i32>, ErrorCode> {
    let state = cluster.partition(partition);
    let mut data = AlterPartitionData {
        topic_id: partition.topic_id,
        partition: partition.partition,
        leader_epoch: state.leader_epoch,
        partition_epoch: state.partition_epoch,
        new_isr: vec![],
        recovering: false,
    };
    edit(&mut data);
    let request = AlterPartition {
        unconnected: brokers(unconnected),
        broker_id: BrokerId(leader),
        broker_epoch: cluster.committed.broker(BrokerId(leader)).unwrap().epoch,
        partitions: vec![data],
    };
    match cluster.commit_request(Request::AlterPartition(request)) {
        Response::AlterPartition(Ok(mut results)) => {
            results.remove(0).result.map(|state| state.isr.to_wire()).map_err(|error| error.code)
        }
        other => panic!("{other:?}"),
    }
}

fn members(ids: &[i32]) -> Vec<(BrokerId, BrokerEpoch)> {
    brokers(ids).into_iter().map(|id| (id, BrokerEpoch::NONE)).collect()
}

#[test]
fn a_leader_without_connections_is_replaced_if_only_the_others_are_enough() {
    // The minimum, the brokers without a connection, the proposals, and the leader and in-sync set after them.
    type Ids = &'static [i32];
    let cases: [(&str, Ids, &[Ids], _); 5] = [
        ("2", &[2, 3], &[&[1]], (2, vec![2, 3])),
        ("2", &[2, 3], &[&[1, 3], &[1]], (3, vec![3])),
        ("2", &[3], &[&[1, 3], &[1]], (1, vec![1])),
        ("1", &[2, 3], &[&[1]], (1, vec![1])),
        ("3", &[2, 3], &[&[1]], (1, vec![1])),
    ];
    for (minimum, unconnected, proposals, expected) in cases {
        let mut cluster = Cluster::new_cluster_of(3);
        cluster.configure_broker("", "min.insync.replicas", minimum);
        let tp = cluster.create_on(1, &[1, 2, 3]);
        for isr in proposals {
            let _ = alter_without(&mut cluster, 1, unconnected, tp, |d| d.new_isr = members(isr));
        }
        let (leader, _, isr) = cluster.leader_state(tp);
        assert_eq!((leader, isr), expected, "{minimum} {unconnected:?} {proposals:?}");
    }
}

#[test]
fn a_leader_can_shrink_and_expand_its_in_sync_set() {
    let mut cluster = Cluster::of(3);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    assert_eq!(alter(&mut cluster, 1, partition, |d| d.new_isr = members(&[1, 3])), Ok(vec![1, 3]));
    assert_eq!(cluster.leader_state(partition), (1, 0, vec![1, 3]));
    assert_eq!(cluster.partition(partition).partition_epoch, 1);
    let all = members(&[1, 3, 2]);
    assert_eq!(alter(&mut cluster, 1, partition, |d| d.new_isr = all), Ok(vec![1, 3, 2]));
}

/// A leader must be able to invalidate a proposal with an unknown outcome.
#[test]
fn proposing_the_current_in_sync_set_increases_the_partition_epoch() {
    let mut cluster = Cluster::of(3);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    let all = members(&[1, 2, 3]);
    assert_eq!(alter(&mut cluster, 1, partition, |d| d.new_isr = all), Ok(vec![1, 2, 3]));
    assert_eq!(cluster.partition(partition).partition_epoch, 1);
    let late = alter(&mut cluster, 1, partition, |d| {
        d.partition_epoch = 0;
        d.new_isr = members(&[1, 2]);
    });
    assert_eq!(late, Err(ErrorCode::InvalidUpdateVersion));
}

#[test]
pub(crate) fn invalid_in_sync_sets_are_rejected() {
    let mut cluster = Cluster::of(3);
    let partition = cluster.create_on(1, &[1, 2]);
    let mut rejected = |leader, edit: fn(&mut AlterPartitionData)| {
        alter(&mut cluster, leader, partition, |data| {
            data.new_isr = members(&[1, 2]);
            edit(data);
        })
        .unwrap_err()
    };
    use ErrorCode as E;
    assert_eq!(rejected(1, |d| d.leader_epoch = LeaderEpoch(5)), E::NotController);
    assert_eq!(rejected(1, |d| d.partition_epoch = 5), E::NotController);
    assert_eq!(rejected(1, |d| d.leader_epoch = LeaderEpoch(-1)), E::FencedLeaderEpoch);
    assert_eq!(rejected(1, |d| d.partition_epoch = -1), E::InvalidUpdateVersion);
    assert_eq!(rejected(2, |_| ()), E::InvalidRequest);
    assert_eq!(rejected(1, |d| d.new_isr = members(&[2])), E::InvalidRequest);
    assert_eq!(rejected(1, |d| d.new_isr = members(&[1, 3])), E::InvalidRequest);
    assert_eq!(rejected(1, |d| d.new_isr = members(&[1, 1])), E::InvalidRequest);
    assert_eq!(rejected(1, |d| d.recovering = true), E::InvalidRequest);
    assert_eq!(rejected(1, |d| d.partition = 1), E::UnknownTopicOrPartition);
    assert_eq!(rejected(1, |d| d.topic_id = Default::default()), E::UnknownTopicId);
}

#[test]
fn a_restarted_or_fenced_broker_cannot_join_the_in_sync_set() {
    let mut cluster = Cluster::of(2);
    let partition = cluster.create_on(1, &[1, 2]);
    let old = cluster.committed.broker(BrokerId(2)).unwrap().epoch;
    cluster.start(2, None);
    let join = |epoch| {
        move |data: &mut AlterPartitionData| {
            data.new_isr = vec![(BrokerId(1), BrokerEpoch::NONE), (BrokerId(2), epoch)];
        }
    };
    assert_eq!(alter(&mut cluster, 1, partition, join(old)), Err(ErrorCode::IneligibleReplica));
    let new = cluster.committed.broker(BrokerId(2)).unwrap().epoch;
    assert_eq!(alter(&mut cluster, 1, partition, join(new)), Ok(vec![1, 2]));
    cluster.fence(2);
    assert_eq!(alter(&mut cluster, 1, partition, join(new)), Err(ErrorCode::IneligibleReplica));
}
