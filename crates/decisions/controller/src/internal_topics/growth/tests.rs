use std::collections::BTreeSet;

use chronik_types::TopicPartition;

use super::*;
use crate::testing::{Cluster, brokers, id};
use crate::{CreatableTopic, Request, consumer_offsets, transaction_state};

const PARTITIONS: i32 = 6;
const OFFSETS: u8 = 1;
const TRANSACTIONS: u8 = 2;

/// One node that has used groups and transactions, and two further brokers that have joined it.
fn grown_cluster() -> Cluster {
    let mut cluster = Cluster::new_cluster(&[]);
    let options = cluster.controller.options().clone();
    for topic in [
        consumer_offsets(&options, &cluster.committed, id(OFFSETS)),
        transaction_state(&options, &cluster.committed, id(TRANSACTIONS)),
    ] {
        cluster.create(CreatableTopic { num_partitions: PARTITIONS, ..topic }).unwrap();
    }
    cluster.report_file(1, &[]);

    cluster.start(2, None);
    cluster.start(3, None);
    cluster
}

fn partitions(topic: u8) -> impl Iterator<Item = TopicPartition> {
    (0..PARTITIONS).map(move |partition| TopicPartition { topic_id: id(topic), partition })
}

/// All brokers report this file, and all new replicas catch up.
fn settle(cluster: &mut Cluster, file: &[(&str, &str)]) {
    (1..=3).for_each(|broker| cluster.report_file(broker, file));
    for partition in partitions(OFFSETS).chain(partitions(TRANSACTIONS)) {
        let replicas = cluster.partition(partition).replicas.to_wire();
        cluster.propose_isr(partition, &replicas).unwrap();
    }
    cluster.report_file(1, file);
}

fn replica_counts(cluster: &Cluster, topic: u8) -> Vec<usize> {
    let counts = partitions(topic).map(|partition| cluster.partition(partition).replicas.len());
    Vec::from_iter(BTreeSet::from_iter(counts))
}

#[test]
fn internal_topics_gain_replicas_and_their_minimum_when_brokers_join() {
    let mut cluster = grown_cluster();
    settle(&mut cluster, &[]);
    assert_eq!(replica_counts(&cluster, OFFSETS), [3]);
    assert_eq!(replica_counts(&cluster, TRANSACTIONS), [3]);
    assert_eq!(cluster.committed.topic(id(TRANSACTIONS)).unwrap().configs[MinIsr::KEY], "2");

    let preferred = partitions(OFFSETS).map(|partition| cluster.partition(partition).replicas[0].0);
    assert_eq!(Vec::from_iter(preferred), [1, 2, 3, 1, 2, 3]);
}

#[test]
fn a_value_in_the_files_limits_the_growth_until_it_is_raised() {
    let mut cluster = grown_cluster();
    settle(&mut cluster, &[("offsets.topic.replication.factor", "1")]);
    assert_eq!(replica_counts(&cluster, OFFSETS), [1]);
    assert_eq!(replica_counts(&cluster, TRANSACTIONS), [3]);

    settle(&mut cluster, &[("offsets.topic.replication.factor", "2")]);
    assert_eq!(replica_counts(&cluster, OFFSETS), [2]);
}

#[test]
fn a_second_replica_does_not_raise_the_minimum_of_transactions() {
    let mut cluster = grown_cluster();
    settle(&mut cluster, &[("transaction.state.log.replication.factor", "2")]);
    assert_eq!(replica_counts(&cluster, TRANSACTIONS), [2]);
    assert_eq!(cluster.committed.topic(id(TRANSACTIONS)).unwrap().configs[MinIsr::KEY], "1");

    let notices = crate::overridden_settings(cluster.controller.options(), &cluster.committed);
    assert!(notices.iter().all(|notice| !notice.key.ends_with("min.isr")), "{notices:?}");
}

#[test]
fn nothing_grows_before_each_active_broker_has_reported_its_file() {
    let mut cluster = grown_cluster();
    cluster.report_file(2, &[]);
    assert_eq!(replica_counts(&cluster, OFFSETS), [1]);
}

#[test]
fn a_broker_that_is_down_gets_its_replicas_after_its_return() {
    let mut cluster = grown_cluster();
    cluster.fence(3);
    cluster.report_file(2, &[]);
    assert_eq!(replica_counts(&cluster, OFFSETS), [2]);

    settle(&mut cluster, &[]);
    settle(&mut cluster, &[]);
    assert_eq!(replica_counts(&cluster, OFFSETS), [3]);
}

#[test]
fn replicas_that_an_operator_has_removed_do_not_return() {
    let mut cluster = grown_cluster();
    settle(&mut cluster, &[]);

    let reduce = |partition| ReassignPartition {
        topic: CONSUMER_OFFSETS.to_owned(),
        partition,
        replicas: Some(brokers(&[1, 2])),
    };
    let partitions = (0..PARTITIONS).map(reduce).collect();
    let request = AlterPartitionReassignments { partitions, allow_replication_factor_change: true };
    cluster.commit_request(Request::AlterPartitionReassignments(request));

    cluster.fail_over();
    settle(&mut cluster, &[]);
    assert_eq!(replica_counts(&cluster, OFFSETS), [2]);
}
