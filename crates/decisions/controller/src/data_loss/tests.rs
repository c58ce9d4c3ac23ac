use std::sync::Arc;

use chronik_metadata::{PREVIOUS_LEVEL, RECORD_VERSION, StorageHealth, snapshot};
use chronik_types::{DirectoryId, ErrorCode, Uuid};

use super::*;
use crate::testing::{Cluster, brokers, directory};
use crate::*;
use chronik_metadata::ELR_FEATURE;

/// Three brokers with these features in place of the initial ones.
fn cluster_with(changed: &[(&str, i16)]) -> Cluster {
    let mut features = initial_features();
    features.retain(|(name, _)| changed.iter().all(|(other, _)| name != other));
    let enabled = changed.iter().filter(|(_, level)| *level > 0);
    features.extend(enabled.map(|(name, level)| ((*name).to_owned(), *level)));

    let mut cluster = Cluster::with_features(&[], features);
    (1..=3).for_each(|broker| cluster.start(broker, None));
    cluster
}

fn create(cluster: &mut Cluster, number: u8, replicas: &[i32], min_isr: &str) -> TopicPartition {
    let tp = cluster.create_on(number, replicas);
    cluster.configure(&format!("t{number}"), "min.insync.replicas", min_isr);
    tp
}

fn restart(cluster: &mut Cluster, broker: i32, edit: impl FnOnce(&mut RegisterBroker)) {
    let mut registration = cluster.registration(broker);
    edit(&mut registration);
    cluster.register(registration).unwrap();
    cluster.send_heartbeat(broker);
}

fn with_earlier_copy(registration: &mut RegisterBroker) {
    registration.earlier_incarnations.clear();
}

fn after_journal_skip(registration: &mut RegisterBroker) {
    registration.storage = StorageHealth::Lossy;
}

fn after_crash(registration: &mut RegisterBroker) {
    registration.clean_shutdown = false;
}

/// The code for each partition that has needed the election.
fn elect(cluster: &mut Cluster, election: ElectionType) -> Vec<Result<(), ErrorCode>> {
    let request = ElectLeaders { election, partitions: None, best: Vec::new() };
    let Response::ElectLeaders(results) = cluster.commit_request(Request::ElectLeaders(request))
    else {
        panic!("the response is of another request")
    };
    results.into_iter().map(|one| one.result.map_err(|error| error.code)).collect()
}

fn has_loss(cluster: &Cluster, tp: TopicPartition) -> bool {
    cluster.partition(tp).has_unaccepted_loss()
}

#[test]
fn the_loss_of_the_only_replica_lasts_until_it_is_accepted() {
    for elr_level in [0, 1] {
        let mut cluster = cluster_with(&[(ELR_FEATURE, elr_level)]);
        let single = create(&mut cluster, 1, &[1], "1");
        let elsewhere = create(&mut cluster, 2, &[2], "1");
        let replicated = create(&mut cluster, 3, &[1, 2, 3], "1");
        restart(&mut cluster, 1, with_earlier_copy);
        let marks = [single, elsewhere, replicated].map(|tp| has_loss(&cluster, tp));
        assert_eq!(marks, [true, false, false]);

        cluster.start(1, None);
        let restored = snapshot::read(snapshot::write(&cluster.committed)).unwrap();
        assert!(restored.partition(single).unwrap().has_unaccepted_loss());

        let leader = cluster.leader_state(single);
        assert_eq!(elect(&mut cluster, ElectionType::AcceptLoss), [Ok(())]);
        assert!(!has_loss(&cluster, single));
        assert_eq!(cluster.leader_state(single), leader);
        assert_eq!(elect(&mut cluster, ElectionType::AcceptLoss), []);

        restart(&mut cluster, 1, with_earlier_copy);
        assert!(has_loss(&cluster, single), "an acceptance covers no later loss");
    }
}

#[test]
fn the_last_in_sync_replica_is_lost_only_without_an_eligible_one() {
    let mut cluster = cluster_with(&[]);
    let alone = create(&mut cluster, 1, &[1, 2, 3], "1");
    let covered = create(&mut cluster, 2, &[1, 2, 3], "2");
    [3, 2].into_iter().for_each(|broker| cluster.fence(broker));
    restart(&mut cluster, 1, with_earlier_copy);
    [2, 3].into_iter().for_each(|broker| cluster.start(broker, None));
    elect(&mut cluster, ElectionType::Recovery);

    assert!(cluster.partition(alone).has_leader() && cluster.partition(covered).has_leader());
    assert_eq!([alone, covered].map(|tp| has_loss(&cluster, tp)), [true, false]);
}

#[test]
fn the_unclean_election_of_an_operator_accepts_the_loss() {
    let mut cluster = cluster_with(&[]);
    let tp = create(&mut cluster, 1, &[1, 2], "1");
    cluster.fence(2);
    restart(&mut cluster, 1, with_earlier_copy);
    assert!(has_loss(&cluster, tp));
    assert_eq!(elect(&mut cluster, ElectionType::Unclean), [Ok(())]);
    assert!(!has_loss(&cluster, tp));
}

#[test]
fn an_election_that_passes_over_a_claim_is_a_loss_unless_an_operator_requests_it() {
    for (election, is_marked) in [(ElectionType::Recovery, true), (ElectionType::Unclean, false)] {
        let mut cluster = cluster_with(&[]);
        let tp = create(&mut cluster, 1, &[1, 2], "1");
        cluster.configure("t1", "unclean.leader.election.enable", "true");
        [2, 1].into_iter().for_each(|broker| cluster.fence(broker));
        cluster.start(2, None);
        assert!(!has_loss(&cluster, tp), "the complete replica can still return");
        assert_eq!(elect(&mut cluster, election), [Ok(())]);
        assert_eq!(has_loss(&cluster, tp), is_marked);
    }
}

#[test]
fn a_crash_is_a_loss_only_with_write_caching_and_without_another_replica() {
    let mut cluster = cluster_with(&[]);
    let synced = create(&mut cluster, 1, &[1], "1");
    let cached = create(&mut cluster, 2, &[1], "1");
    let replicated = create(&mut cluster, 3, &[1, 2], "1");
    ["t2", "t3"].into_iter().for_each(|topic| cluster.configure(topic, "write.caching", "all"));
    cluster.start(1, None);
    assert!(!has_loss(&cluster, cached), "a clean shutdown loses nothing");

    restart(&mut cluster, 1, after_crash);
    let marks = [synced, cached, replicated].map(|tp| has_loss(&cluster, tp));
    assert_eq!(marks, [false, true, false]);
}

#[test]
fn a_command_on_a_node_accepts_only_the_loss_that_it_could_show() {
    let mut cluster = cluster_with(&[]);
    let single = create(&mut cluster, 1, &[1], "1");
    let cached = create(&mut cluster, 2, &[1], "1");
    let replicated = create(&mut cluster, 3, &[1, 2], "2");
    cluster.configure("t2", "write.caching", "all");
    // Each skip promises a copy from the other node.
    restart(&mut cluster, 2, after_journal_skip);
    assert!(!has_loss(&cluster, replicated));
    restart(&mut cluster, 1, |registration| {
        after_journal_skip(registration);
        after_crash(registration);
    });
    let marks = [single, cached, replicated].map(|tp| has_loss(&cluster, tp));
    assert_eq!(marks, [false, true, true]);
}

#[test]
fn a_recovery_of_the_quorum_accepts_the_loss_of_the_named_nodes_only() {
    let mut cluster = cluster_with(&[]);
    let gone = create(&mut cluster, 1, &[3], "1");
    let surviving = create(&mut cluster, 2, &[1, 2, 3], "2");
    let options = Options::new(BrokerId(1), Arc::default());
    let lost = [(BrokerId(3), directory(3))];
    let image = recover_image(&options, &cluster.committed, 2, &lost).image;
    cluster.controller = Controller::new(options, image.clone());
    cluster.controller.activate(cluster.now, 3, image.clone());
    cluster.committed = image;

    restart(&mut cluster, 3, |registration| {
        with_earlier_copy(registration);
        registration.directories = vec![DirectoryId(Uuid([9; 16]))];
    });
    assert_eq!([gone, surviving].map(|tp| has_loss(&cluster, tp)), [false, false]);

    // The recovery has ended all claims, so this survivor can have had the only complete log.
    restart(&mut cluster, 2, with_earlier_copy);
    assert!(has_loss(&cluster, surviving));
}

#[test]
fn an_incomplete_leader_is_a_loss_unless_its_follower_was_in_sync() {
    for is_in_sync in [true, false] {
        let mut cluster = cluster_with(&[]);
        let tp = create(&mut cluster, 1, &[1, 2], "1");
        if !is_in_sync {
            cluster.propose_isr(tp, &[1]).unwrap();
        }
        cluster.commit_request(Request::ReportIncompleteLeader(ReportIncompleteLeader {
            broker_id: BrokerId(2),
            broker_epoch: cluster.heartbeat(2).broker_epoch,
            tp,
            leader_epoch: cluster.partition(tp).leader_epoch,
        }));
        assert_eq!(elect(&mut cluster, ElectionType::Recovery), [Ok(())]);
        assert_eq!(has_loss(&cluster, tp), !is_in_sync);
    }
}

#[test]
fn a_cancelled_move_that_removes_the_last_in_sync_replica_is_a_loss() {
    let mut cluster = cluster_with(&[]);
    let tp = create(&mut cluster, 1, &[1], "1");
    cluster.configure("t1", "unclean.leader.election.enable", "true");
    let reassign = |cluster: &mut Cluster, replicas| {
        let partitions = vec![ReassignPartition { topic: "t1".to_owned(), partition: 0, replicas }];
        let request =
            AlterPartitionReassignments { partitions, allow_replication_factor_change: true };
        cluster.commit_request(Request::AlterPartitionReassignments(request));
    };
    reassign(&mut cluster, Some(brokers(&[2, 3])));
    cluster.join(tp, 2);
    cluster.fence(1);
    assert!(!has_loss(&cluster, tp));

    reassign(&mut cluster, None);
    assert!(has_loss(&cluster, tp));
}

#[test]
fn no_mark_is_written_while_the_previous_release_can_run() {
    let mut cluster = cluster_with(&[(RECORD_VERSION, PREVIOUS_LEVEL)]);
    let single = create(&mut cluster, 1, &[1], "1");
    let unclean = create(&mut cluster, 2, &[2, 3], "1");
    cluster.configure("t2", "unclean.leader.election.enable", "true");
    restart(&mut cluster, 1, with_earlier_copy);
    [3, 2].into_iter().for_each(|broker| cluster.fence(broker));
    cluster.start(3, None);
    assert_eq!(elect(&mut cluster, ElectionType::Recovery), [Ok(())]);
    assert_eq!([single, unclean].map(|tp| has_loss(&cluster, tp)), [false, false]);
}

#[test]
fn a_disk_without_the_orderly_stop_that_the_controller_has_seen_is_a_loss() {
    for (has_stopped, was_running, is_loss) in
        [(true, true, true), (true, false, false), (false, true, false)]
    {
        let mut cluster = cluster_with(&[]);
        let partition = cluster.create_on(1, &[3]);
        let last = BrokerHeartbeat { wants_shutdown: has_stopped, ..cluster.heartbeat(3) };
        cluster.send(last).unwrap();
        cluster.pass(20, &[1, 2]);

        let crashed = RegisterBroker { clean_shutdown: false, ..cluster.registration(3) };
        cluster.register(RegisterBroker { was_running, ..crashed }).unwrap();
        assert_eq!(cluster.partition(partition).has_unaccepted_loss(), is_loss);
    }
}

#[test]
fn a_snapshot_from_before_the_registration_is_a_loss_only_after_an_orderly_stop() {
    for has_stopped in [true, false] {
        let mut cluster = cluster_with(&[]);
        let partition = cluster.create_on(1, &[3]);
        let last = BrokerHeartbeat { wants_shutdown: has_stopped, ..cluster.heartbeat(3) };
        cluster.send(last).unwrap();
        cluster.pass(20, &[1, 2]);

        let mut snapshot = RegisterBroker { clean_shutdown: false, ..cluster.registration(3) };
        snapshot.earlier_incarnations.insert(0, Uuid([9; 16]));
        cluster.register(snapshot).unwrap();
        assert_eq!(cluster.partition(partition).has_unaccepted_loss(), has_stopped);
    }
}
