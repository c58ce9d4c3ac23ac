mod ordinary;

use chronik_metadata::SlowReplicas;
use chronik_types::TopicPartition;

use super::*;
use crate::testing::Cluster;
use crate::{ElectLeaders, ElectionType, Request};

pub(crate) const ONE_SLOW: &[u64] = &[300, 2, 2];
const FAST: &[u64] = &[2, 2, 2];

/// Sends a heartbeat of the first brokers each second, with their sync times in milliseconds.
pub(crate) fn report(cluster: &mut Cluster, seconds: u64, millis: &[u64]) {
    for _ in 0..seconds {
        cluster.now = cluster.now.after(Duration::from_secs(1));
        for (broker, millis) in (1..).zip(millis) {
            let plain = cluster.heartbeat(broker);
            let sync_micros = Some(millis * 1_000);
            cluster
                .send(BrokerHeartbeat { sync_micros, disk_slow: *millis >= 50, ..plain })
                .unwrap();
        }
        cluster.controller.on_deadline(cluster.now);
        cluster.commit();
    }
}

fn speed(cluster: &Cluster, broker: i32) -> DiskSpeed {
    cluster.committed.broker(BrokerId(broker)).unwrap().disk_speed
}

fn effects(cluster: &Cluster, tp: TopicPartition) -> SlowReplicas {
    SlowReplicas::of(&cluster.committed, cluster.committed.partition(tp).unwrap())
}

pub(crate) fn with_excluded_broker() -> (Cluster, TopicPartition) {
    let mut cluster = Cluster::new_cluster_of(3);
    cluster.configure_broker("", "min.insync.replicas", "1");
    let partition = cluster.create_on(1, &[1, 2, 3]);
    report(&mut cluster, 5, ONE_SLOW);
    assert_eq!(cluster.leader_state(partition), (2, 1, vec![2, 3]));
    (cluster, partition)
}

fn may_stop(cluster: &mut Cluster, broker: i32) -> bool {
    let request = BrokerHeartbeat { wants_shutdown: true, ..cluster.heartbeat(broker) };
    cluster.send(request).unwrap().should_shut_down
}

#[test]
fn a_slow_broker_leaves_only_sets_that_keep_two_members_and_their_minimum() {
    let (mut cluster, spare) = with_excluded_broker();
    let pair = cluster.create_on(2, &[1, 2]);
    let alone = cluster.create_on(3, &[1]);
    let strict = cluster.create_on(4, &[1, 2, 3]);
    cluster.configure("t4", "min.insync.replicas", "3");

    // Longer than the interval of the leader balance.
    report(&mut cluster, 310, ONE_SLOW);
    assert_eq!(cluster.leader_state(pair), (2, 1, vec![1, 2]));
    assert_eq!(cluster.leader_state(alone), (1, 0, vec![1]));
    assert_eq!(cluster.leader_state(strict), (2, 1, vec![1, 2, 3]));
    assert!(cluster.propose_isr(spare, &[2, 3, 1]).is_err());
    assert_eq!(effects(&cluster, pair).min_isr, 1);
}

#[test]
fn nothing_moves_unless_exactly_one_disk_is_much_slower() {
    for millis in [[300, 300, 300], [300, 40, 40], [300, 40, 2], [49, 1, 1], [300, 300, 2]] {
        let mut cluster = Cluster::new_cluster_of(3);
        let partition = cluster.create_on(1, &[1, 2, 3]);
        report(&mut cluster, 2, FAST);
        report(&mut cluster, 60, &millis);
        assert_eq!(cluster.leader_state(partition), (1, 0, vec![1, 2, 3]), "{millis:?}");
    }
}

#[test]
fn a_time_that_the_broker_has_not_confirmed_moves_nothing() {
    let mut cluster = Cluster::new_cluster_of(3);
    report(&mut cluster, 2, FAST);
    cluster.send(BrokerHeartbeat { sync_micros: Some(900_000), ..cluster.heartbeat(1) }).unwrap();
    assert_eq!(speed(&cluster, 1), DiskSpeed::Normal);
}

#[test]
fn after_a_failure_the_slow_broker_returns_and_one_copy_is_not_enough() {
    let (mut cluster, partition) = with_excluded_broker();
    cluster.fence(3);
    assert_eq!(effects(&cluster, partition).min_isr, 2);

    cluster.join(partition, 1);
    report(&mut cluster, 5, &[300, 2]);
    assert_eq!(cluster.leader_state(partition).2, [2, 1]);

    cluster.fence(1);
    assert_eq!(effects(&cluster, partition).min_isr, 1);
}

#[test]
pub(crate) fn a_stop_waits_until_the_slow_broker_has_returned() {
    let (mut cluster, partition) = with_excluded_broker();
    for _ in 0..5 {
        assert!(!may_stop(&mut cluster, 3));
        report(&mut cluster, 1, &[300, 2]);
    }
    assert_eq!(effects(&cluster, partition).awaited, Some(BrokerId(1)));

    cluster.join(partition, 1);
    assert!(may_stop(&mut cluster, 3));

    cluster.start(3, None);
    cluster.join(partition, 3);
    report(&mut cluster, 5, ONE_SLOW);
    assert_eq!(cluster.leader_state(partition).2, [2, 3]);
}

#[test]
fn a_stop_does_not_wait_for_ever() {
    let (mut cluster, _) = with_excluded_broker();
    for _ in 0..RETURN_WAIT_MAX.as_secs() {
        assert!(!may_stop(&mut cluster, 3));
        report(&mut cluster, 1, &[300, 2]);
    }
    assert!(may_stop(&mut cluster, 3));
}

#[test]
fn each_repetition_doubles_the_time_until_the_return() {
    let (mut cluster, partition) = with_excluded_broker();
    for seconds in [10, 20, 40] {
        report(&mut cluster, seconds - 1, FAST);
        assert_eq!(speed(&cluster, 1), DiskSpeed::Excluded);
        report(&mut cluster, 3, FAST);
        assert_eq!(speed(&cluster, 1), DiskSpeed::Returning);

        cluster.join(partition, 1);
        report(&mut cluster, 1, FAST);
        assert_eq!(speed(&cluster, 1), DiskSpeed::Normal);
        report(&mut cluster, 5, ONE_SLOW);
    }
}

#[test]
fn the_key_ends_the_exclusion_but_not_the_report() {
    let (mut cluster, partition) = with_excluded_broker();
    cluster.configure_broker("", EXCLUSION_KEY, "false");
    report(&mut cluster, 1, ONE_SLOW);
    assert_eq!(
        effects(&cluster, partition),
        SlowReplicas { min_isr: 1, awaited: Some(BrokerId(1)) }
    );

    cluster.join(partition, 1);
    report(&mut cluster, 30, ONE_SLOW);
    assert_eq!(speed(&cluster, 1), DiskSpeed::Slow);
    assert_eq!(cluster.leader_state(partition).2, [2, 3, 1]);
}

#[test]
fn a_slow_broker_stays_where_all_other_copies_are_in_one_rack() {
    let mut cluster = Cluster::new_cluster_of(4);
    for (broker, rack) in [(1, "b"), (2, "a"), (3, "a"), (4, "b")] {
        cluster.start(broker, Some(rack));
    }
    let needed = cluster.create_on(1, &[1, 2, 3]);
    let spare = cluster.create_on(2, &[1, 2, 4]);

    report(&mut cluster, 5, &[300, 2, 2, 2]);
    assert_eq!(cluster.leader_state(needed).2, [1, 2, 3]);
    assert_eq!(cluster.leader_state(spare).2, [2, 4]);
}

#[test]
fn the_key_of_one_broker_applies_to_that_broker() {
    for (configured, expected) in [("2", DiskSpeed::Slow), ("1", DiskSpeed::Excluded)] {
        let mut cluster = Cluster::new_cluster_of(3);
        cluster.configure_broker(configured, EXCLUSION_KEY, "false");
        report(&mut cluster, 5, &[2, 300, 2]);
        assert_eq!(speed(&cluster, 2), expected);
    }
}

#[test]
fn a_stall_of_the_slow_disk_does_not_end_the_wait_of_a_stop() {
    let (mut cluster, _) = with_excluded_broker();
    for _ in 0..3 {
        cluster.send(BrokerHeartbeat { disk_stalled: true, ..cluster.heartbeat(1) }).unwrap();
        cluster.commit();
    }
    assert!(cluster.committed.broker(BrokerId(1)).unwrap().disk_stalled);
    assert!(!may_stop(&mut cluster, 3));
}

#[test]
fn a_disk_returns_at_its_earlier_speed() {
    // Not slow; slow, but not much slower than the others; and much slower than only one of them.
    let cases = [
        ([30, 1, 1], 12, DiskSpeed::Normal),
        ([60, 8, 8], 62, DiskSpeed::Normal),
        ([60, 8, 1], 62, DiskSpeed::Slow),
    ];
    for (usual, seconds, expected) in cases {
        let mut cluster = Cluster::new_cluster_of(3);
        let partition = cluster.create_on(1, &[1, 2, 3]);
        report(&mut cluster, 30, &usual);
        report(&mut cluster, 8, &[300, usual[1], usual[2]]);
        assert_eq!(speed(&cluster, 1), DiskSpeed::Excluded, "{usual:?}");

        report(&mut cluster, seconds, &usual);
        assert_eq!(speed(&cluster, 1), DiskSpeed::Returning, "{usual:?}");
        cluster.join(partition, 1);
        report(&mut cluster, 60, &usual);
        assert_eq!(speed(&cluster, 1), expected, "{usual:?}");
    }
}

#[test]
fn an_exclusion_ends_when_another_disk_is_as_slow() {
    let (mut cluster, partition) = with_excluded_broker();
    report(&mut cluster, 12, &[300, 300, 2]);
    cluster.join(partition, 1);
    report(&mut cluster, 30, &[300, 300, 2]);
    assert_eq!(cluster.leader_state(partition).2, [2, 3, 1]);
}

#[test]
fn a_disk_that_is_nearly_fast_returns_for_a_slow_one() {
    let (mut cluster, partition) = with_excluded_broker();
    report(&mut cluster, 15, &[30, 400, 2]);
    cluster.join(partition, 1);
    report(&mut cluster, 5, &[30, 400, 2]);
    assert_eq!(cluster.leader_state(partition).2, [3, 1]);
}

#[test]
fn an_election_of_the_excluded_broker_is_refused_with_the_reason() {
    let (mut cluster, _) = with_excluded_broker();
    let pair = cluster.create_on(2, &[1, 2]);
    report(&mut cluster, 2, ONE_SLOW);

    let request =
        ElectLeaders { election: ElectionType::Preferred, partitions: None, best: Vec::new() };
    let results = format!("{:?}", cluster.commit_request(Request::ElectLeaders(request)));
    assert_eq!(results.matches("node 1, is excluded for its slow disk").count(), 2, "{results}");
    assert_eq!(cluster.leader_state(pair).0, 2);
}
