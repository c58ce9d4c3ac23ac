//! The problems of a topic with one replica, before and after the loss of its disk. `best_copy` has the losses of
//! replicated partitions, and `tests/chaos/outages.py` the console and the alerts.

use std::fs;
use std::process::Command;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::program::{Cluster, free_port};

const ONE_REPLICA: &str = "only one replica";
const LOSS: &str = "may have lost acknowledged records";

/// The command that `cluster health` prints, without the name of the program.
fn printed_command<'h>(health: &'h str, beginning: &str) -> &'h str {
    let mut commands = health.lines().filter_map(|line| line.strip_prefix("  $ chronik "));
    commands.find(|command| command.starts_with(beginning)).unwrap()
}

fn create_on_node_3(cluster: &Cluster, topic: &str) {
    cluster.run(&format!("topic create {topic} -p 1 -r 1"));
    cluster.run(&format!("partition move {topic}:0 --to 3 --yes"));
    cluster.run(&format!("produce {topic} record"));
}

fn replace_disk_of_node_3(cluster: &mut Cluster) {
    cluster.kill(3);
    fs::remove_dir_all(cluster.directory.0.join("3")).unwrap();
    cluster.start_node(3, &[]);
}

#[test]
fn the_printed_command_saves_topics_with_one_replica_from_the_loss_of_a_disk() {
    let mut cluster = Cluster::start("single-replica", &[]);
    ["orders", "refunds"].into_iter().for_each(|topic| create_on_node_3(&cluster, topic));

    let health = cluster.expect("cluster health", 0, "Notice: 2 topics have only one replica");
    let doctor = cluster.expect("doctor", 0, ONE_REPLICA);
    assert_eq!(doctor.matches("one replica").count(), 1, "{doctor}");
    cluster.run(printed_command(&health, "topic alter"));
    assert!(!cluster.run("cluster health").contains(ONE_REPLICA));

    replace_disk_of_node_3(&mut cluster);
    cluster.wait_until_ready(3);
    cluster.wait_until_healthy();
    assert_eq!(cluster.run("consume orders refunds --all"), "record\nrecord\n");
}

#[test]
fn a_single_broker_has_no_problem_with_one_replica_or_after_a_crash() {
    let mut cluster = Cluster::start_single("single-broker", &[]);
    cluster.run("topic create orders -p 1 -r 1");
    cluster.run("produce orders record");
    cluster.kill(1);
    cluster.start_node(1, &["min.insync.replicas=1"]);
    cluster.wait_until_healthy();
    assert!(!cluster.run("cluster health").contains(ONE_REPLICA));
    cluster.expect("partition accept-loss", 0, "There is no loss to accept.");
}

#[test]
fn a_loss_is_a_problem_until_an_operator_accepts_it_or_deletes_the_topic() {
    let mut cluster = Cluster::start("data-loss", &[]);
    for topic in ["deleted", "orders", "refunds"] {
        create_on_node_3(&cluster, topic);
    }
    replace_disk_of_node_3(&mut cluster);
    let all = format!("3 partitions {LOSS}: deleted-0, orders-0, refunds-0.");
    cluster.retry_until("cluster health", 10, &all);

    // No node has the problem in its memory, and the controller has a new term.
    (1..=3).for_each(|id| cluster.kill(id));
    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    let health =
        cluster.retry_until("cluster health", 10, "Not healthy: 1 problem.\n\n3 partitions may");
    cluster.expect("doctor", 10, &all);

    cluster.run("topic delete deleted --yes");
    let listed = cluster.run("partition accept-loss --dry-run -f json");
    let loss = |topic| json!({"topic": topic, "partition": 0});
    let listed: Value = serde_json::from_str(&listed).unwrap();
    assert_eq!(listed, json!([loss("orders"), loss("refunds")]));

    let accept = printed_command(&health, "partition accept-loss");
    assert!(cluster.try_run(accept).unwrap_err().contains("--yes"));
    assert!(cluster.try_run(&format!("{accept} order --yes")).is_err());
    cluster.expect(&format!("{accept} orders:0 --yes"), 0, "Accepted the loss in 1 partition.");
    cluster.expect("cluster health", 10, &format!("1 partition {LOSS}: refunds-0."));
    cluster.run(&format!("{accept} --yes"));
    cluster.wait_until_healthy();
    cluster.wait_for_output("events", "accept the loss of records in refunds");

    cluster.run("produce orders again");
    assert_eq!(cluster.run("consume orders --all"), "again\n");
}

#[test]
fn a_loss_is_not_accepted_while_a_group_would_skip_new_records() {
    let mut cluster = Cluster::start("group-ahead", &["offsets.topic.num.partitions=1"]);
    create_on_node_3(&cluster, "orders");
    cluster.run("group seek billing --topic orders --to end --yes");
    replace_disk_of_node_3(&mut cluster);
    cluster.retry_until("cluster health", 10, "Not healthy: 1 problem.\n\n1 partition may");

    cluster.retry_until("group describe billing", 0, "beyond the end in 1 partition");
    cluster.expect("partition accept-loss --dry-run", 0, "billing is beyond the end of orders-0");

    // Once a producer has reached the offset of the group, nothing else shows that it is too far.
    cluster.run("produce orders again");
    cluster.expect("partition accept-loss --yes", 10, "can skip new records: billing");
    cluster.run("group seek billing --topic orders:0 --to start --yes");
    cluster.expect("group describe billing", 0, "1 record behind");

    cluster.run("group seek billing --topic orders:0 --to end --yes");
    cluster.run("partition accept-loss --keep-offsets --yes");
}

#[test]
fn a_loss_is_not_accepted_while_the_offsets_of_a_group_cannot_be_read() {
    let settings = ["offsets.topic.num.partitions=3", "offsets.topic.replication.factor=1"];
    let mut cluster = Cluster::start("group-unknown", &settings);
    create_on_node_3(&cluster, "orders");
    replace_disk_of_node_3(&mut cluster);
    cluster.retry_until("cluster health", 10, "Not healthy: 1 problem.\n\n1 partition may");
    cluster.run("group seek billing --topic orders --to start --yes");
    cluster.run("partition move __consumer_offsets:0 --to 2 --yes");

    cluster.stop(2);
    cluster.retry_until("partition accept-loss --dry-run", 0, "some groups are unchecked");
    cluster.expect("partition accept-loss --yes", 10, "offsets of some groups cannot be read");
}

#[test]
fn a_snapshot_from_before_an_orderly_stop_is_a_loss_but_a_failed_start_is_not() {
    let mut cluster = Cluster::start_with_defaults("stopped-snapshot", 1, &[]);
    cluster.add_broker();
    cluster.run("topic create orders -p 1 -r 1");
    cluster.run("partition move orders:0 --to 2 --yes");

    // A run that never registers ends uncleanly.
    cluster.stop(2);
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", cluster.ports[1].0);
    let wrong_voter = format!("controller.quorum.voters=1@127.0.0.1:{}", free_port());
    cluster.start_node(2, &["process.roles=broker", &listeners, &wrong_voter]);
    cluster.wait_for_log(2, "storage opened");
    cluster.kill(2);
    cluster.start_broker(2, &[]);
    cluster.wait_until_healthy();

    let [disk, snapshot] = ["2", "snapshot"].map(|name| cluster.directory.0.join(name));
    let node = Pid::from_child(cluster.nodes[1].as_ref().unwrap());
    kill_process(node, Signal::STOP).unwrap();
    assert!(Command::new("cp").arg("-a").args([&disk, &snapshot]).status().unwrap().success());
    kill_process(node, Signal::CONT).unwrap();
    cluster.wait_until_healthy();
    cluster.run("produce orders after-the-snapshot");

    cluster.stop(2);
    fs::remove_dir_all(&disk).unwrap();
    fs::rename(&snapshot, &disk).unwrap();
    cluster.start_broker(2, &[]);
    cluster.retry_until("cluster health", 10, &format!("1 partition {LOSS}: orders-0."));
}
