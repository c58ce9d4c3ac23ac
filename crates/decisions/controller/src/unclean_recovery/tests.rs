use chronik_types::{BrokerEpoch, ErrorCode};

use chronik_metadata::ELR_FEATURE;

use super::*;
use crate::testing::{Cluster, brokers, directory};
use crate::{
    AlterPartitionReassignments, BrokerHeartbeat, ElectLeaders, ElectionType, ReassignPartition,
    RegisterBroker, Request, Response, initial_features, recover_image,
};

/// One replica alone acknowledges records, so that the others can lose their claims.
fn cluster_of_three(has_elr: bool) -> Cluster {
    let mut features = initial_features();
    features.retain(|(name, _)| has_elr || name != ELR_FEATURE);
    let mut cluster = Cluster::with_features(&[("min.insync.replicas", "1")], features);
    (1..=3).for_each(|broker| cluster.start(broker, None));
    cluster
}

fn replace_disk(cluster: &mut Cluster, broker: i32) {
    let lossy = RegisterBroker { storage: StorageHealth::Lossy, ..cluster.registration(broker) };
    cluster.register(lossy).unwrap();
    cluster.send_heartbeat(broker);
}

fn pending_in(cluster: &Cluster) -> Vec<(TopicPartition, Required)> {
    pending(cluster.controller.options(), &cluster.committed)
}

fn choice(cluster: &Cluster, tp: TopicPartition, broker: i32) -> BestReplica {
    let broker = cluster.committed.broker(BrokerId(broker)).unwrap();
    let leader_epoch = cluster.partition(tp).leader_epoch;
    BestReplica {
        tp,
        leader_epoch,
        broker_id: broker.id,
        broker_epoch: broker.epoch,
        is_complete: false,
    }
}

fn elect(cluster: &mut Cluster, best: BestReplica) -> Result<(), ErrorCode> {
    let request =
        ElectLeaders { election: ElectionType::Unclean, partitions: None, best: vec![best] };
    match cluster.commit_request(Request::ElectLeaders(request)) {
        Response::ElectLeaders(mut results) => results.remove(0).result.map_err(|error| error.code),
        other => panic!("{other:?}"),
    }
}

#[test]
pub(crate) fn the_last_in_sync_replica_has_no_claim_after_the_loss_of_its_disk() {
    for has_elr in [true, false] {
        let mut cluster = cluster_of_three(has_elr);
        let tp = cluster.create_on(1, &[3, 1, 2]);
        let alone = cluster.create_on(2, &[3]);
        [1, 2].into_iter().for_each(|broker| cluster.fence(broker));
        replace_disk(&mut cluster, 3);
        cluster.pass(302, &[1, 2, 3]);
        assert_eq!(cluster.leader_state(tp), (-1, 1, vec![]));
        assert_eq!(cluster.leader_state(alone).0, 3);
        assert_eq!(pending_in(&cluster), [(tp, Required::All)]);
        let best = choice(&cluster, tp, 2);
        assert_eq!(elect(&mut cluster, best), Ok(()));
        assert_eq!(cluster.leader_state(tp), (2, 2, vec![2]));
        assert!(cluster.partition(tp).recovering && pending_in(&cluster).is_empty());
    }
}

#[test]
fn only_committed_records_that_are_still_wanted_count_as_lacking() {
    let log = |start, end, high_watermark, epochs: &[(i32, i64)]| LogExtent {
        start: Offset(start),
        end: Offset(end),
        high_watermark: Offset(high_watermark),
        epoch_starts: epochs.iter().map(|(epoch, at)| (LeaderEpoch(*epoch), Offset(*at))).collect(),
        ..LogExtent::EMPTY
    };
    let best = log(5, 20, 0, &[(1, 5), (3, 10)]);
    for (other, unclean_epoch, is_lacking) in [
        (log(0, 15, 15, &[(1, 0)]), None, true),
        (log(0, 30, 30, &[(1, 0)]), Some(1), true),
        (log(0, 30, 30, &[(1, 0)]), Some(3), false),
        (log(0, 30, 10, &[(1, 0)]), None, false),
        (log(0, 30, 5, &[(0, 0)]), None, false),
        (log(30, 30, 30, &[(1, 20)]), None, false),
        (log(0, 15, 15, &[(1, 0), (3, 10)]), None, false),
    ] {
        let lacks = best.lacks_committed_of(&other, unclean_epoch.map(LeaderEpoch));
        assert_eq!(lacks, is_lacking, "{other:?} {unclean_epoch:?}");
    }
}

#[test]
fn the_claim_of_a_crashed_broker_gives_way_only_to_a_better_log() {
    let log = |start, end, epochs: &[(i32, i64)]| {
        let epoch_starts: Vec<_> =
            epochs.iter().map(|(epoch, at)| (LeaderEpoch(*epoch), Offset(*at))).collect();
        let last_epoch = epoch_starts.last().unwrap().0;
        LogExtent {
            start: Offset(start),
            end: Offset(end),
            last_epoch,
            epoch_starts,
            ..LogExtent::EMPTY
        }
    };
    let own = || (3, log(5, 10, &[(0, 0)]));
    let cases = [
        (vec![(1, log(5, 30, &[(0, 0)])), own()], 1),
        (vec![(1, log(5, 30, &[(0, 0), (1, 10), (2, 20)])), own()], 1),
        (vec![(1, log(20, 30, &[(2, 20)])), own()], 1),
        (vec![(1, log(5, 10, &[(0, 0)])), own()], 3),
        // The claimant can have committed its last records after these were written.
        (vec![(1, log(5, 9, &[(0, 0), (1, 8)])), own()], 3),
        (vec![(1, log(5, 30, &[(0, 0), (1, 9)])), own()], 3),
        (vec![(1, log(0, 30, &[(0, 0)])), own()], 3),
        (vec![(2, log(5, 30, &[(0, 0)])), own()], 3),
        (vec![(1, log(5, 30, &[(0, 0)]))], 3),
        (vec![], 3),
    ];
    for has_elr in [true, false] {
        for (logs, leader) in cases.clone() {
            let mut cluster = cluster_of_three(has_elr);
            cluster.start(1, None);
            replace_disk(&mut cluster, 2);
            let tp = cluster.create_on(1, &[1, 2, 3]);
            [1, 2, 3].into_iter().for_each(|broker| cluster.fence(broker));
            cluster.send(BrokerHeartbeat { has_crashed: true, ..cluster.heartbeat(3) }).unwrap();
            (1..=2).for_each(|broker| cluster.send_heartbeat(broker));
            assert_eq!(pending_in(&cluster), [(tp, Required::Responding)]);
            let logs: Vec<_> = logs.iter().map(|(id, log)| (BrokerId(*id), log.clone())).collect();
            let best = choose(&cluster.committed, tp, &logs).unwrap();
            assert_eq!(elect(&mut cluster, best), Ok(()));
            let (elected, _, isr) = cluster.leader_state(tp);
            assert_eq!((elected, isr), (leader, vec![leader]), "{logs:?}");
            assert!(!cluster.partition(tp).recovering, "the election is clean");
        }
    }
}

#[test]
fn a_comparison_is_void_after_a_restart_or_an_election() {
    let mut cluster = cluster_of_three(true);
    let tp = cluster.create_on(1, &[3, 1, 2]);
    [1, 2].into_iter().for_each(|broker| cluster.fence(broker));
    replace_disk(&mut cluster, 3);
    let fenced = choice(&cluster, tp, 1);
    cluster.send_heartbeat(2);
    let best = choice(&cluster, tp, 2);
    let restarted = BestReplica { broker_epoch: BrokerEpoch(77), ..best };
    for void in [fenced, restarted, BestReplica { leader_epoch: LeaderEpoch(0), ..best }] {
        assert_eq!(elect(&mut cluster, void), Err(ErrorCode::EligibleLeadersNotAvailable));
    }
}

#[test]
fn a_complete_replica_is_awaited_unless_the_topic_allows_unclean_elections() {
    for has_elr in [true, false] {
        let mut cluster = cluster_of_three(has_elr);
        let tp = cluster.create_on(1, &[3, 1, 2]);
        cluster.propose_isr(tp, &[3]).unwrap();
        cluster.fence(3);
        assert!(pending_in(&cluster).is_empty());
        cluster.configure("t1", "unclean.leader.election.enable", "true");
        cluster.pass(302, &[1, 2]);
        assert_eq!(pending_in(&cluster), [(tp, Required::Responding)]);
    }
}

#[test]
fn a_cancelled_move_leaves_the_choice_among_the_old_replicas_to_a_comparison() {
    for has_elr in [true, false] {
        let mut cluster = cluster_of_three(has_elr);
        let tp = cluster.create_on(1, &[1, 2]);
        cluster.configure("t1", "unclean.leader.election.enable", "true");
        let reassign = |cluster: &mut Cluster, replicas| {
            let partitions = vec![ReassignPartition { topic: "t1".into(), partition: 0, replicas }];
            let request =
                AlterPartitionReassignments { partitions, allow_replication_factor_change: true };
            cluster.commit_request(Request::AlterPartitionReassignments(request));
        };
        cluster.fence(2);
        reassign(&mut cluster, Some(brokers(&[2, 3])));
        cluster.join(tp, 3);
        cluster.fence(1);
        reassign(&mut cluster, None);
        assert_eq!(cluster.partition(tp).replicas.to_wire(), [2, 1]);
        assert!(cluster.partition(tp).isr.is_empty());
        assert_eq!(pending_in(&cluster), [(tp, Required::Responding)]);
    }
}

#[test]
fn the_survivors_of_a_lost_quorum_are_compared_without_the_lost_node() {
    let mut cluster = cluster_of_three(true);
    let tp = cluster.create_on(1, &[3, 1, 2]);
    cluster.propose_isr(tp, &[3]).unwrap();
    // The survivor can have missed the end of these claims.
    let claimed = [cluster.create_on(2, &[1, 2, 3]), cluster.create_on(3, &[1, 2])];
    let options = cluster.controller.options();
    let lost = [(BrokerId(3), directory(3))];
    let image = recover_image(options, &cluster.committed, 9, &lost).image;
    assert_eq!(
        pending(options, &image),
        [tp, claimed[0], claimed[1]].map(|tp| (tp, Required::All))
    );
    let holders: Vec<_> = possible_holders(&image, image.partition(tp).unwrap()).collect();
    assert_eq!(holders, brokers(&[1, 2]));
}

#[test]
fn the_best_log_has_the_latest_epoch_and_then_the_most_records() {
    let best_of = |logs: &[(i64, i64, i32)]| {
        let extent = |(id, &(start, end, epoch))| {
            let start = Offset(start);
            let end = Offset(end);
            let last_epoch = LeaderEpoch(epoch);
            (BrokerId(id), LogExtent { start, end, last_epoch, ..LogExtent::EMPTY })
        };
        best((1..).zip(logs).map(extent).collect::<Vec<_>>().iter()).map(|(id, _)| id.0)
    };
    assert_eq!(best_of(&[]), None);
    assert_eq!(best_of(&[(0, 0, -1), (0, 20, 1), (0, 30, 1)]), Some(3));
    assert_eq!(best_of(&[(0, 99, 1), (0, 30, 2)]), Some(2));
    assert_eq!(best_of(&[(0, 30, 2), (0, 30, 2)]), Some(1));
    assert_eq!(best_of(&[(0, 30, 2), (20, 30, 2)]), Some(2), "the first has missed a deletion");
    assert_eq!(best_of(&[(0, 10, 2), (30, 30, -1)]), Some(2), "all records were deleted");
}
