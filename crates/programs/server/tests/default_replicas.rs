//! The replicas that a cluster keeps if its files say nothing about them.

use std::fs::{self, File};

use serde_json::Value;

use crate::process::SpawnGuarded as _;
use crate::program::Cluster;
use crate::upgrade::lower_the_level;
use crate::wait::{wait_for, wait_for_text};

const RECORDS: usize = 1_000;
/// Six partitions are copied sooner than 50.
const FEW_PARTITIONS: &str = "offsets.topic.num.partitions=6";

fn json(cluster: &Cluster, command: &str) -> Value {
    serde_json::from_str(&cluster.run(&format!("{command} --format json"))).unwrap()
}

fn partitions(cluster: &Cluster, topic: &str) -> Vec<Value> {
    json(cluster, &format!("topic describe {topic}"))["partitions"].as_array().unwrap().clone()
}

fn count(partition: &Value, field: &str) -> usize {
    partition[field].as_array().unwrap().len()
}

fn leader(cluster: &Cluster) -> usize {
    partitions(cluster, "orders")[0]["leader"].as_u64().unwrap() as usize
}

fn setting(cluster: &Cluster, target: &str, key: &str) -> String {
    cluster.run(&format!("config get {target} {key}")).trim().to_owned()
}

fn produce_records(cluster: &Cluster) {
    let lines: String = (0..RECORDS).map(|number| format!("record-{number}\n")).collect();
    fs::write(cluster.directory.0.join("records.txt"), lines).unwrap();
    cluster.run("produce orders --file records.txt");
}

fn replace_disk(cluster: &mut Cluster, id: usize) {
    cluster.kill(id);
    fs::remove_dir_all(cluster.directory.0.join(id.to_string())).unwrap();
    cluster.start_node(id, &[]);
}

#[test]
fn three_nodes_keep_the_records_of_a_new_topic_when_a_disk_is_replaced() {
    let mut cluster = Cluster::start_with_defaults("default-factor", 3, &[]);
    cluster.run("topic create orders -p 1");
    produce_records(&cluster);
    assert_eq!(setting(&cluster, "broker/1", "default.replication.factor"), "3");

    let leader = leader(&cluster);
    replace_disk(&mut cluster, leader);
    cluster.wait_until_healthy();
    assert_eq!(cluster.run("consume orders --all").lines().count(), RECORDS);
}

#[test]
fn one_of_three_replicas_acknowledges_nothing_but_one_of_two_does() {
    // The followers are not voters, so that the quorum outlasts their stop.
    let mut cluster = Cluster::start_with_defaults("default-minimum", 1, &[]);
    cluster.add_broker();
    cluster.run("topic create pair -p 1");
    cluster.add_broker();
    cluster.run("topic create orders -p 1");
    assert_eq!(setting(&cluster, "topic/orders", "min.insync.replicas"), "2");
    assert_eq!(setting(&cluster, "topic/pair", "min.insync.replicas"), "1");

    cluster.stop(2);
    cluster.run("produce orders on-two-disks");
    cluster.stop(3);
    let errors = cluster.directory.0.join("errors.txt");
    let mut refused = cluster.command("produce orders on-one-disk");
    let _retrying = refused.stderr(File::create(&errors).unwrap()).spawn_guarded();
    wait_for_text("the producer", "in-sync replicas", || fs::read_to_string(&errors).unwrap());
    cluster.run("produce pair on-one-disk");

    // Brokers that are down count for the replicas of a new topic.
    cluster.run("topic create later -p 1");
    assert_eq!(count(&partitions(&cluster, "later")[0], "replicas"), 3);
}

#[test]
fn the_files_apply_and_internal_topics_gain_replicas_when_a_node_grows_to_three() {
    let mut cluster = Cluster::start_with_defaults("default-growth", 1, &[FEW_PARTITIONS]);
    cluster.run("topic create orders -p 1");
    cluster.run("produce orders one");
    cluster.run("group seek billing --topic orders --to end --yes");
    assert_eq!(setting(&cluster, "broker/1", "default.replication.factor"), "1");

    cluster.grow_to_three(&[FEW_PARTITIONS, "min.insync.replicas=2"]);
    cluster.run("topic create pair -p 1 -r 2");
    assert_eq!(setting(&cluster, "topic/pair", "min.insync.replicas"), "2");

    let in_sync = || -> Vec<usize> {
        let offsets = partitions(&cluster, "__consumer_offsets");
        offsets.iter().map(|partition| count(partition, "in_sync")).collect()
    };
    wait_for("three replicas of the offsets", in_sync, |counts| *counts == [3; 6]);

    cluster.run("topic alter orders -r 3 --yes");
    cluster.stop(1);
    cluster.retry_until("group list", 0, "billing");
}

#[tokio::test]
async fn the_end_of_an_upgrade_removes_the_stored_minimum_once_two_replicas_are_in_sync() {
    let mut cluster = Cluster::start_with_defaults("default-upgrade", 1, &[]);
    cluster.add_broker();
    cluster.add_broker();
    cluster.run("topic create orders -p 1");
    lower_the_level(&cluster).await;
    assert_eq!(setting(&cluster, "topic/orders", "min.insync.replicas"), "1");
    cluster.expect("cluster finish-upgrade --dry-run", 0, "=1 of the cluster is removed.");

    cluster.stop(2);
    cluster.stop(3);
    let dry_run = cluster.expect("cluster finish-upgrade --dry-run", 0, "Would wait for more");
    assert!(dry_run.contains("orders"), "{dry_run}");

    [2, 3].into_iter().for_each(|id| cluster.start_broker(id, &[]));
    cluster.expect("cluster finish-upgrade --yes", 0, "=1 of the cluster is removed.");
    assert_eq!(setting(&cluster, "topic/orders", "min.insync.replicas"), "2");
}

#[tokio::test]
async fn the_end_of_an_upgrade_keeps_a_minimum_that_a_file_states() {
    let cluster = Cluster::start_with_defaults("stated-upgrade", 1, &["min.insync.replicas=1"]);
    lower_the_level(&cluster).await;
    cluster.expect(
        "cluster finish-upgrade --yes",
        0,
        "stays, because the file of node 1 states it",
    );
    assert_eq!(setting(&cluster, "cluster", "min.insync.replicas"), "1");
}
