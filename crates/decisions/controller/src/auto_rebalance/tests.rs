use chronik_types::TopicPartition;

use super::*;
use crate::testing::{Cluster, topic};

const ENABLED: [(&str, &str); 3] = [
    ("auto.partition.rebalance.enable", "true"),
    ("auto.partition.rebalance.delay.ms", "5000"),
    ("auto.partition.rebalance.dead.broker.ms", "20000"),
];

/// `count` brokers with twelve partitions.
fn cluster(count: i32, factor: i16, settings: &[(&str, &str)]) -> Cluster {
    let mut cluster = Cluster::new_cluster(settings);
    (2..=count).for_each(|broker| cluster.start(broker, None));
    cluster.create(topic(1, "t", 12, factor)).unwrap();
    cluster
}

fn count(cluster: &Cluster, of: impl Fn(&chronik_metadata::Partition) -> bool) -> usize {
    cluster.committed.partitions().filter(|(_, _, partition)| of(partition)).count()
}

fn replicas(cluster: &Cluster, broker: i32) -> usize {
    count(cluster, |partition| partition.replicas.contains(&BrokerId(broker)))
}

fn moving(cluster: &Cluster) -> usize {
    count(cluster, chronik_metadata::Partition::is_reassigning)
}

fn state(cluster: &Cluster, broker: i32) -> Option<RebalanceState> {
    RebalanceState::of(&cluster.committed, BrokerId(broker))
}

fn is_throttled(cluster: &Cluster) -> bool {
    has_automatic_moves(&cluster.committed)
}

/// The new replicas become in sync.
fn catch_up(cluster: &mut Cluster) {
    for (topic, partition, state) in cluster.committed.clone().partitions() {
        if state.is_reassigning() {
            let mut isr = state.replicas.to_wire();
            isr.retain(|id| cluster.committed.is_active(BrokerId(*id)));
            let _ = cluster.propose_isr(TopicPartition { topic_id: topic.id, partition }, &isr);
        }
    }
}

fn fail_over(cluster: &mut Cluster) {
    cluster.controller.deactivate();
    let term = cluster.committed.last_batch().term + 1;
    cluster.controller.activate(cluster.now, term, cluster.committed.clone());
}

#[test]
fn a_new_broker_receives_its_share_across_failovers() {
    let mut cluster = cluster(3, 3, &ENABLED);
    cluster.start(4, None);
    cluster.pass(4, &[1, 2, 3, 4]);
    assert_eq!((moving(&cluster), state(&cluster, 4)), (0, Some(RebalanceState::Waiting)));
    fail_over(&mut cluster);
    cluster.pass(7, &[1, 2, 3, 4]);
    assert_eq!((moving(&cluster), is_throttled(&cluster)), (9, true));
    fail_over(&mut cluster);
    catch_up(&mut cluster);
    cluster.pass(3, &[1, 2, 3, 4]);
    assert_eq!((state(&cluster, 4), is_throttled(&cluster)), (None, false));
    for broker in 1..=4 {
        let leads = count(&cluster, |partition| partition.leader == BrokerId(broker));
        assert_eq!((replicas(&cluster, broker), leads), (9, 3));
    }
}

#[test]
fn nothing_moves_by_default() {
    let mut cluster = cluster(3, 2, &ENABLED[1..]);
    cluster.start(4, None);
    cluster.pass(60, &[1, 2, 4]);
    assert_eq!((moving(&cluster), state(&cluster, 4)), (0, None));
}

#[test]
fn a_drained_broker_stays_empty() {
    let mut cluster = cluster(2, 2, &ENABLED[1..]);
    cluster.start(3, None);
    cluster.configure_broker("", "auto.partition.rebalance.enable", "true");
    cluster.start(4, None);
    cluster.pass(7, &[1, 2, 3, 4]);
    assert_eq!((replicas(&cluster, 3), replicas(&cluster, 4)), (0, 8));
}

#[test]
fn a_dead_broker_is_replaced_and_receives_its_share_when_it_returns() {
    let mut cluster = cluster(4, 3, &ENABLED);
    cluster.fence(4);
    cluster.pass(19, &[1, 2, 3]);
    assert_eq!(moving(&cluster), 0);
    cluster.pass(3, &[1, 2, 3]);
    assert_eq!((moving(&cluster), state(&cluster, 4)), (9, Some(RebalanceState::Replacing)));
    catch_up(&mut cluster);
    cluster.pass(2, &[1, 2, 3]);
    assert_eq!((replicas(&cluster, 4), is_throttled(&cluster)), (0, false));
    assert_eq!(count(&cluster, |partition| partition.isr.len() == 3), 12);
    cluster.pass(8, &[1, 2, 3, 4]);
    assert_eq!(replicas(&cluster, 4), 9);
}

#[test]
fn a_new_broker_that_dies_does_not_block_its_partitions() {
    let mut cluster = cluster(3, 3, &ENABLED);
    cluster.start(4, None);
    cluster.pass(7, &[1, 2, 3, 4]);
    cluster.fence(4);
    cluster.pass(25, &[1, 2, 3]);
    assert_eq!((moving(&cluster), replicas(&cluster, 4), is_throttled(&cluster)), (0, 0, false));
    assert_eq!(count(&cluster, |partition| partition.isr.len() == 3), 12);
}

#[test]
fn replicas_stay_without_a_replacement_a_leader_or_a_majority_of_brokers() {
    for (brokers, factor, alive) in [(3, 3, &[1, 2][..]), (3, 1, &[1, 2]), (4, 2, &[1, 2])] {
        let mut cluster = cluster(brokers, factor, &ENABLED);
        let before = replicas(&cluster, 3);
        cluster.pass(60, alive);
        assert_eq!((moving(&cluster), replicas(&cluster, 3)), (0, before), "{brokers} {factor}");
    }
}

#[test]
fn the_throttle_of_an_operator_stays() {
    const RATE: &str = "follower.replication.throttled.rate";
    const REPLICAS: &str = "follower.replication.throttled.replicas";
    let mut cluster = cluster(3, 3, &ENABLED);
    cluster.start(4, None);
    cluster.configure("t", REPLICAS, "*");
    cluster.configure_broker("4", RATE, "5000");
    let assert_unchanged = |image: &MetadataImage| {
        assert_eq!(image.configs(&ConfigResource::Broker(BrokerId(4)))[RATE], "5000");
        assert_eq!(image.topic_named("t").unwrap().configs[REPLICAS], "*");
    };

    cluster.pass(7, &[1, 2, 3, 4]);
    assert_eq!(moving(&cluster), 9);
    assert_unchanged(&cluster.committed);

    catch_up(&mut cluster);
    cluster.pass(3, &[1, 2, 3, 4]);
    assert_eq!(state(&cluster, 4), None);
    assert_unchanged(&cluster.committed);
}
