use super::*;
use crate::testing::{Cluster, error_of, topic};

const SEPARATE: (&str, &str) = ("process.roles", "controller");

/// The replication factor of a new topic that states none.
fn create(cluster: &mut Cluster) -> Result<i16, ApiError> {
    let number = u8::try_from(cluster.committed.topic_count() + 1).unwrap();
    Ok(cluster.create(topic(number, &format!("t{number}"), 1, -1))?.replication_factor)
}

fn set_voters(cluster: &mut Cluster, are_running: &[bool]) {
    let voter = |(id, is_running)| Voter { id: BrokerId(id), is_running };
    let voters = Vec::from_iter((1..).zip(are_running.iter().copied()).map(voter));
    cluster.controller.set_voters(cluster.now, &voters);
}

#[test]
fn a_topic_gets_three_replicas_or_one_for_each_broker() {
    let factors = [1, 2, 3, 5].map(|brokers| create(&mut Cluster::of(brokers)).unwrap());
    assert_eq!(factors, [1, 2, 3, 3]);
}

#[test]
fn the_response_shows_the_minimum_in_force() {
    let mut cluster = Cluster::new_cluster_of(3);
    for (factor, expected) in [(1, "1"), (2, "1"), (3, "2")] {
        let created =
            cluster.create(topic(factor, &format!("t{factor}"), 1, factor.into())).unwrap();
        let shown = created.configs.iter().find(|config| config.name == "min.insync.replicas");
        assert_eq!(shown.unwrap().value.as_deref(), Some(expected));
    }
}

#[test]
fn brokers_count_while_they_are_down() {
    let mut cluster = Cluster::of(3);
    cluster.fence(2);
    cluster.fence(3);
    assert_eq!(create(&mut cluster), Ok(3));
}

#[test]
fn an_explicit_value_is_neither_raised_nor_limited() {
    assert_eq!(create(&mut Cluster::with(3, &[(KEY, "1")])), Ok(1));
    assert_eq!(create(&mut Cluster::with(1, &[(KEY, "1"), SEPARATE])), Ok(1));

    let (code, _) = error_of(create(&mut Cluster::with(1, &[(KEY, "3")])));
    assert_eq!(code, ErrorCode::InvalidReplicationFactor);
}

#[test]
fn a_voter_that_is_down_counts_before_its_first_registration() {
    let mut cluster = Cluster::of(2);
    set_voters(&mut cluster, &[true, true, false]);
    cluster.pass(60, &[1, 2]);
    let (code, message) = error_of(create(&mut cluster));
    assert_eq!(code, AWAITS_BROKERS);
    assert!(message.starts_with("Node 3 is a voter"), "{message}");

    cluster.start(3, None);
    assert_eq!(create(&mut cluster), Ok(3));
}

#[test]
fn a_node_that_grows_into_a_cluster_waits_for_its_configured_voters() {
    let mut cluster = Cluster::with(1, &[("controller.quorum.voters", "1@a:1, 2@b:1,3@c:1")]);
    cluster.create(topic(1, "old", 1, 1)).unwrap();
    cluster.fail_over();
    set_voters(&mut cluster, &[true]);
    cluster.pass(60, &[1]);
    assert!(error_of(create(&mut cluster)).1.starts_with("Node 2 is a voter"));

    cluster.start(2, None);
    set_voters(&mut cluster, &[true; 3]);
    assert!(error_of(create(&mut cluster)).1.starts_with("Node 3 is a voter"));

    cluster.start(3, None);
    assert_eq!(create(&mut cluster), Ok(3));
}

#[test]
fn a_cordoned_broker_does_not_lower_the_default() {
    let mut cluster = Cluster::new_cluster_of(3);
    cluster.send(crate::BrokerHeartbeat { cordoned: true, ..cluster.heartbeat(3) }).unwrap();
    assert!(error_of(create(&mut cluster)).1.contains("cordoned"));
}

#[test]
fn a_voter_that_runs_without_registering_is_no_broker() {
    let mut cluster = Cluster::of(2);
    set_voters(&mut cluster, &[true; 3]);
    assert_eq!(error_of(create(&mut cluster)).0, AWAITS_BROKERS);

    cluster.pass(30, &[1, 2]);
    assert_eq!(create(&mut cluster), Ok(2));
}

#[test]
fn separate_controllers_wait_until_three_brokers_have_registered() {
    let mut cluster = Cluster::with(2, &[SEPARATE]);
    let both = vec![topic(8, "stated", 1, 1), topic(9, "unstated", 1, -1)];
    assert_eq!(error_of(cluster.create_all(both)).0, AWAITS_BROKERS);
    assert_eq!(cluster.committed.topic_count(), 0);

    // A topic that states its replicas neither waits nor ends the wait.
    cluster.create(topic(8, "stated", 1, 1)).unwrap();
    assert_eq!(error_of(create(&mut cluster)).0, AWAITS_BROKERS);

    cluster.start(3, None);
    assert_eq!(create(&mut cluster), Ok(3));
}

#[test]
fn separate_controllers_wait_for_thirty_seconds_and_only_in_a_new_cluster() {
    let mut cluster = Cluster::with(1, &[SEPARATE]);
    cluster.pass(29, &[1]);
    assert_eq!(error_of(create(&mut cluster)).0, AWAITS_BROKERS);
    cluster.pass(1, &[1]);
    assert_eq!(create(&mut cluster), Ok(1));

    cluster.fail_over();
    assert_eq!(create(&mut cluster), Ok(1));
}

#[test]
fn a_stopping_single_node_refuses_topics_with_an_error_that_clients_retry() {
    let mut cluster = Cluster::of(1);
    let stop = crate::BrokerHeartbeat { wants_shutdown: true, ..cluster.heartbeat(1) };
    assert!(cluster.send(stop).unwrap().should_shut_down);

    assert_eq!(error_of(create(&mut cluster)).0, ErrorCode::NotController);
    assert_eq!(error_of(cluster.create(topic(1, "t", 1, 1))).0, ErrorCode::NotController);
}
