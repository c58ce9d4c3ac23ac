use chronik_metadata::StorageHealth;
use chronik_types::{DirectoryId, Uuid};

use super::*;
use crate::handlers::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, brokers, directory, error_of, topic};

#[test]
fn a_broker_is_fenced_until_it_has_caught_up() {
    let mut cluster = Cluster::empty(&[]);
    let registration = cluster.registration(1);
    assert_eq!(cluster.register(registration), Ok(BrokerEpoch(0)));
    assert!(!cluster.committed.is_active(BrokerId(1)));
    let behind = BrokerHeartbeat { is_caught_up: false, ..cluster.heartbeat(1) };
    let reply = cluster.send(behind).unwrap();
    assert!(reply.is_fenced && !reply.is_caught_up);
    cluster.send_heartbeat(1);
    assert!(cluster.committed.is_active(BrokerId(1)));
}

#[test]
fn a_stale_broker_epoch_is_rejected() {
    let mut cluster = Cluster::of(1);
    let stale = BrokerHeartbeat { broker_epoch: BrokerEpoch(77), ..cluster.heartbeat(1) };
    let stale_reply = error_of(cluster.send(stale));
    assert_eq!(
        stale_reply,
        (ErrorCode::StaleBrokerEpoch, "Expected broker epoch 0, but got broker epoch 77".into())
    );
    assert_eq!(error_of(cluster.send(cluster.heartbeat(9))).0, ErrorCode::StaleBrokerEpoch);
}

#[test]
fn invalid_registrations_are_rejected() {
    let mut cluster = Cluster::of(2);
    let mut rejected = |edit: fn(&mut RegisterBroker)| {
        let mut registration = cluster.registration(3);
        edit(&mut registration);
        error_of(cluster.register(registration))
    };
    let (code, message) = rejected(|r| r.cluster_id = "other".to_owned());
    assert_eq!(code, ErrorCode::InconsistentClusterId);
    assert!(message.ends_with("but got cluster ID other"));
    let invalid = ErrorCode::InvalidRegistration;
    let no_directory = rejected(|r| r.directories.clear());
    assert_eq!(no_directory, (invalid, "No directories specified in request".into()));
    let double = rejected(|r| r.directories.push(directory(3)));
    assert_eq!(double, (invalid, "Duplicate directory ID in request".into()));
    let reserved = rejected(|r| r.directories.push(DirectoryId(Uuid::ZERO)));
    assert_eq!(reserved, (invalid, "Reserved directory ID in request".into()));
    let (code, message) = rejected(|r| r.directories.push(directory(2)));
    assert_eq!(code, invalid);
    assert!(message.starts_with("Broker 2 is already registered with directory"));
}

#[test]
fn a_broker_must_support_the_features_of_the_cluster() {
    let features = vec![("metadata.version".to_owned(), 26)];
    let mut cluster = Cluster::with_features(&[], features);
    let mut registration = cluster.registration(2);
    registration.features.clear();
    assert_eq!(error_of(cluster.register(registration)).0, ErrorCode::UnsupportedVersion);
    let mut registration = cluster.registration(2);
    registration.features = vec![chronik_metadata::FeatureRange {
        name: "metadata.version".to_owned(),
        min: 7,
        max: 26,
    }];
    assert!(cluster.register(registration).is_ok());
}

#[test]
fn a_duplicate_broker_id_is_rejected_until_the_session_expires() {
    let mut cluster = Cluster::of(1);
    let other = |cluster: &mut Cluster| RegisterBroker {
        directories: vec![directory(7)],
        ..cluster.registration(1)
    };
    let registration = other(&mut cluster);
    let (code, _) = error_of(cluster.register(registration));
    assert_eq!(code, ErrorCode::DuplicateBrokerRegistration);
    cluster.pass(10, &[]);
    let registration = other(&mut cluster);
    assert_eq!(cluster.register(registration), Ok(BrokerEpoch(1)));
}

#[test]
fn the_same_incarnation_can_register_again_with_the_same_epoch() {
    let mut cluster = Cluster::of(1);
    let incarnation = cluster.committed.broker(BrokerId(1)).unwrap().incarnation;
    let again = RegisterBroker { incarnation, ..cluster.registration(1) };
    assert_eq!(cluster.register(again), Ok(BrokerEpoch(0)));
    assert!(cluster.committed.is_active(BrokerId(1)));
}

#[test]
fn an_intact_restart_of_the_only_broker_changes_no_partition() {
    let mut cluster = Cluster::of(1);
    cluster.create(topic(1, "t", 100, 1)).unwrap();
    let before = cluster.committed.topic_named("t").unwrap().clone();
    cluster.start(1, None);
    assert_eq!(cluster.committed.topic_named("t").unwrap(), &before);
}

#[test]
fn a_lossy_restart_increases_the_leader_epoch_of_single_replicas() {
    let mut cluster = Cluster::of(1);
    let partition = cluster.create_on(1, &[1]);
    let lossy = RegisterBroker { storage: StorageHealth::Lossy, ..cluster.registration(1) };
    cluster.register(lossy).unwrap();
    assert_eq!(cluster.leader_state(partition), (-1, 1, vec![1]));
    cluster.send_heartbeat(1);
    assert_eq!(cluster.leader_state(partition), (1, 2, vec![1]));
}

#[test]
fn unclean_shutdown_is_lossy_for_topics_with_write_caching() {
    ["true", " TRUE", "all"].into_iter().for_each(assert_lossy_after_unclean_shutdown);
}

#[test]
fn unclean_shutdown_is_lossy_for_topics_that_had_write_caching() {
    let mut cluster = Cluster::new_cluster(&[]);
    let (cached, synced) = (cluster.create_on(1, &[1]), cluster.create_on(2, &[1]));
    let cached_topics = vec![cached.topic_id];
    let unclean =
        RegisterBroker { clean_shutdown: false, cached_topics, ..cluster.registration(1) };
    cluster.register(unclean).unwrap();
    assert_eq!(cluster.leader_state(cached), (-1, 1, vec![]));
    assert_eq!(cluster.leader_state(synced), (1, 0, vec![1]));
}

fn assert_lossy_after_unclean_shutdown(write_caching: &str) {
    let mut cluster = Cluster::new_cluster(&[]);
    let (cached, synced) = (cluster.create_on(1, &[1]), cluster.create_on(2, &[1]));
    cluster.configure("t1", "write.caching", write_caching);
    cluster.configure("t2", "write.caching", write_caching);
    cluster.configure("t2", "flush.messages", "1");
    cluster.start(1, None);
    assert_eq!(cluster.leader_state(cached), (1, 0, vec![1]), "a clean shutdown loses nothing");
    let unclean = RegisterBroker { clean_shutdown: false, ..cluster.registration(1) };
    cluster.register(unclean).unwrap();
    assert_eq!(cluster.leader_state(cached), (-1, 1, vec![]));
    cluster.send_heartbeat(1);
    assert_eq!(cluster.leader_state(cached), (1, 2, vec![1]), "a new leader epoch");
    assert_eq!(
        cluster.leader_state(synced),
        (1, 0, vec![1]),
        "all acknowledged records are synced"
    );
}

#[test]
pub(crate) fn storage_is_intact_only_on_the_disk_of_the_registered_incarnation() {
    let storage = |edit: fn(&mut RegisterBroker)| {
        let mut cluster = Cluster::of(1);
        let mut registration = cluster.registration(1);
        edit(&mut registration);
        cluster.register(registration).unwrap();
        cluster.committed.broker(BrokerId(1)).unwrap().storage
    };
    assert_eq!(storage(|_| ()), StorageHealth::Intact);
    assert_eq!(storage(|r| r.earlier_incarnations = vec![Uuid([9; 16])]), StorageHealth::Lossy);
    assert_eq!(storage(|r| r.storage = StorageHealth::Lossy), StorageHealth::Lossy);
}

#[test]
pub(crate) fn a_new_incarnation_never_leads_in_an_old_leader_epoch() {
    let mut cluster = Cluster::of(3);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    let registration = cluster.registration(1);
    cluster.register(registration).unwrap();
    assert_eq!(cluster.leader_state(partition), (2, 1, vec![2, 3]));
}

#[test]
fn partitions_have_leaders_again_after_all_replicas_restart() {
    let mut cluster = Cluster::of(3);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    for broker in [1, 2, 3] {
        let registration = cluster.registration(broker);
        cluster.register(registration).unwrap();
    }
    assert_eq!(cluster.leader_state(partition), (-1, 3, vec![3]));
    for broker in [1, 2, 3] {
        cluster.send_heartbeat(broker);
    }
    assert_eq!(cluster.leader_state(partition), (3, 4, vec![3]));
}

#[test]
fn a_broker_with_an_expired_session_is_fenced_and_loses_its_leaderships() {
    let mut cluster = Cluster::of(2);
    let shared = cluster.create_on(1, &[1, 2]);
    let alone = cluster.create_on(2, &[1]);
    cluster.pass(20, &[1, 2]);
    assert!(cluster.committed.is_active(BrokerId(1)));
    cluster.pass(10, &[2]);
    assert!(!cluster.committed.is_active(BrokerId(1)));
    assert_eq!(cluster.leader_state(shared), (2, 1, vec![2]));
    assert_eq!(cluster.leader_state(alone), (1, 0, vec![1]));
    cluster.send_heartbeat(1);
    assert_eq!(cluster.leader_state(alone), (1, 0, vec![1]));
}

#[test]
fn a_stopping_broker_first_moves_its_leaderships() {
    let mut cluster = Cluster::of(2);
    let shared = cluster.create_on(1, &[1, 2]);
    let stop = BrokerHeartbeat { wants_shutdown: true, ..cluster.heartbeat(1) };
    let reply = cluster.send(stop).unwrap();
    assert!(!reply.should_shut_down && !reply.is_fenced);
    assert_eq!(cluster.leader_state(shared), (2, 1, vec![2]));
    let reply = cluster.send(stop).unwrap();
    assert!(reply.should_shut_down && reply.is_fenced);
    assert!(cluster.send(cluster.heartbeat(1)).unwrap().should_shut_down);
}

#[test]
fn a_stopping_broker_without_other_replicas_stops_immediately() {
    let mut cluster = Cluster::of(1);
    let partition = cluster.create_on(1, &[1]);
    let stop = BrokerHeartbeat { wants_shutdown: true, ..cluster.heartbeat(1) };
    assert!(cluster.send(stop).unwrap().should_shut_down);
    assert_eq!(cluster.leader_state(partition), (1, 0, vec![1]));
}

#[test]
fn an_unregistered_broker_leads_no_partition() {
    let mut cluster = Cluster::of(2);
    let partition = cluster.create_on(1, &[1, 2]);
    let Response::UnregisterBroker(result) =
        cluster.commit_request(Request::UnregisterBroker(BrokerId(1)))
    else {
        panic!()
    };
    assert_eq!(result, Ok(()));
    assert!(cluster.committed.broker(BrokerId(1)).is_none());
    assert_eq!(cluster.leader_state(partition), (2, 1, vec![2]));
    let Response::UnregisterBroker(result) =
        cluster.commit_request(Request::UnregisterBroker(BrokerId(1)))
    else {
        panic!()
    };
    assert_eq!(error_of(result).0, ErrorCode::BrokerIdNotRegistered);
}

#[test]
fn the_broker_with_the_last_in_sync_replica_cannot_be_unregistered() {
    let mut cluster = Cluster::new_cluster(&[]);
    cluster.start(2, None);
    cluster.create_on(1, &[1, 2]);
    // Broker 1 is the last in-sync replica, and then the last eligible one.
    for fenced in [2, 1] {
        cluster.fence(fenced);
        let response = cluster.commit_request(Request::UnregisterBroker(BrokerId(1)));
        let Response::UnregisterBroker(result) = response else { panic!() };
        assert!(error_of(result).1.contains("last in-sync replica of partition t1-0."));
    }
}

#[test]
fn producer_id_blocks_do_not_overlap() {
    let mut cluster = Cluster::of(1);
    let request = AllocateProducerIds { broker_id: BrokerId(1), broker_epoch: BrokerEpoch(0) };
    let mut allocate = |request| match cluster.commit_request(Request::AllocateProducerIds(request))
    {
        Response::AllocateProducerIds(result) => result,
        other => panic!("{other:?}"),
    };
    let blocks = [allocate(request).unwrap(), allocate(request).unwrap()];
    let start = blocks[0].first.0;
    assert_eq!(blocks.map(|block| (block.first.0 - start, block.len)), [(0, 1000), (1000, 1000)]);
    let stale = AllocateProducerIds { broker_epoch: BrokerEpoch(9), ..request };
    assert_eq!(error_of(allocate(stale)).0, ErrorCode::StaleBrokerEpoch);
}

#[test]
pub(crate) fn a_broker_that_refuses_connections_is_fenced_until_its_next_heartbeat() {
    let mut cluster = Cluster::of(2);
    let partition = cluster.create_on(1, &[2, 1]);
    let before = cluster.now;
    cluster.pass(1, &[1, 2]);
    assert!(!cluster.controller.on_broker_crash(cluster.now, BrokerId(2), before));
    assert!(cluster.controller.on_broker_crash(cluster.now, BrokerId(2), cluster.now));
    assert!(!cluster.controller.on_broker_crash(cluster.now, BrokerId(2), cluster.now));
    assert_eq!(cluster.controller.next_deadline(), Some(cluster.now));
    cluster.controller.on_deadline(cluster.now);
    cluster.commit();
    assert!(!cluster.committed.is_active(BrokerId(2)));
    assert_eq!(cluster.leader_state(partition), (1, 1, vec![1]));
    cluster.send_heartbeat(2);
    assert!(cluster.committed.is_active(BrokerId(2)));
}

/// Lets a session expire while only `alive` send heartbeats. Returns whether the controller suspects itself.
fn expire_sessions(cluster: &mut Cluster, alive: &[i32], responding: &[i32]) -> bool {
    cluster.pass(8, alive);
    cluster.now = cluster.now.after(std::time::Duration::from_secs(1));
    let is_suspect = cluster.controller.suspects_itself(cluster.now, &brokers(responding));
    cluster.controller.on_deadline(cluster.now);
    cluster.commit();
    is_suspect
}

#[test]
pub(crate) fn a_controller_that_hears_no_running_broker_suspects_itself_once() {
    let mut cluster = Cluster::of(3);
    assert!(expire_sessions(&mut cluster, &[1], &[2, 3]));
    assert!(cluster.committed.brokers().all(|broker| broker.is_active()));
    assert!(!expire_sessions(&mut cluster, &[1], &[2, 3]));
    assert!(!cluster.committed.is_active(BrokerId(2)));
}

#[test]
fn a_controller_that_has_heard_the_brokers_again_suspects_itself_again() {
    let mut cluster = Cluster::of(3);
    assert!(expire_sessions(&mut cluster, &[1], &[2, 3]));
    cluster.pass(2, &[1, 2, 3]);
    assert!(expire_sessions(&mut cluster, &[1], &[2, 3]));
    assert!(cluster.committed.brokers().all(|broker| broker.is_active()));
}

#[test]
fn a_single_silent_broker_or_one_that_does_not_respond_is_fenced() {
    for (alive, responding) in [(&[1, 2][..], &[2, 3][..]), (&[1], &[2])] {
        let mut cluster = Cluster::of(3);
        assert!(!expire_sessions(&mut cluster, alive, responding));
        assert!(!cluster.committed.is_active(BrokerId(3)));
    }
}
