//! Damage in the segments and snapshots of the metadata log.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use super::{
    damage, data, kill_all, log, offline, printed_command, produce, records, roles, start,
};
use crate::program::{Cluster, free_port};

const FLUSH: &str = "admin.listener=127.0.0.1:0";
const LOG: &str = "__chronik_metadata-0";

/// Writes all logs of a node that was started with [`FLUSH`] to segments.
fn flush(cluster: &Cluster, id: usize) {
    const URL: &str = "web console at http://";
    cluster.wait_for_log(id, URL);
    let log = log(cluster, id);
    let address = log.split_once(URL).unwrap().1.split_once('/').unwrap().0;
    let mut socket = TcpStream::connect(address).unwrap();
    write!(socket, "POST /flush HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).unwrap();
    assert!(response.contains("flushed"), "{response}");
}

/// Creates `late-topic` if it is missing, and damages its entry in a segment of node `id`.
fn damage_segment(cluster: &Cluster, id: usize, replicas: usize) {
    cluster.run(&format!("topic create late-topic -p 1 -r {replicas} --if-missing"));
    // All replicas have applied the entry when they have a record.
    produce(cluster, "late-topic", 1, 1);
    let is_damaged = |_| {
        flush(cluster, id);
        damage(&data(cluster, id).join(LOG), "log", "late-topic")
    };
    assert!((0..100).any(is_damaged), "the metadata log is not flushed");
    // Until the journal has a later record, a start repeats the flush and overwrites the damage.
    produce(cluster, "late-topic", 1, 1);
}

fn assert_complete(cluster: &Cluster) {
    cluster.wait_until_healthy();
    assert_eq!(records(cluster, "orders"), 100);
    assert!(cluster.run("topic list").contains("late-topic"));
    assert_eq!(cluster.run("partition verify"), "");
}

#[test]
fn verify_and_the_scrubber_repair_the_metadata_of_the_controller() {
    let mut cluster = start("metadata-damage", &[FLUSH]);
    let (leader, _, [follower, _]) = roles(&cluster);
    damage_segment(&cluster, leader, 3);
    let found = cluster.run("partition verify");
    assert!(found.contains("__chronik_metadata") && found.contains("repaired"), "{found}");
    assert!(damage(&data(&cluster, leader).join("metadata-snapshots"), "checkpoint", "orders"));
    assert!(cluster.run("partition verify").contains("repaired"));

    cluster.kill(follower);
    fs::remove_dir_all(data(&cluster, follower)).unwrap();
    cluster.start_node(follower, &[]);
    assert_complete(&cluster);
    cluster.kill(leader);
    cluster.start_node(leader, &["log.scrub.interval.ms=200"]);
    assert_complete(&cluster);
    assert!(!log(&cluster, leader).contains("damage"));
    assert!(damage(&data(&cluster, leader).join("metadata-snapshots"), "checkpoint", "orders"));
    cluster.wait_for_log(leader, "is repaired from the metadata in memory");
}

#[test]
fn a_node_that_starts_with_damage_gets_the_metadata_from_the_others() {
    let mut cluster = start("metadata-start", &[FLUSH]);
    damage_segment(&cluster, 3, 3);
    cluster.kill(3);
    cluster.start_node(3, &[FLUSH]);
    cluster.wait_for_log(3, "this node votes again");
    assert_complete(&cluster);

    // A repair writes a snapshot, and purges the log.
    damage_segment(&cluster, 3, 3);
    assert!(cluster.run("partition verify").contains("repaired"));
    produce(&cluster, "late-topic", 1, 1);
    let snapshots = data(&cluster, 3).join("metadata-snapshots");
    cluster.kill(3);
    assert!(damage(&snapshots, "checkpoint", "orders"));
    cluster.start_node(3, &[FLUSH]);
    cluster.wait_for_log(3, "this node votes again");
    assert_complete(&cluster);

    cluster.run("topic create last-topic -p 1 -r 3");
    flush(&cluster, 3);
    // The journal has the result of the flush when it has a later record.
    produce(&cluster, "last-topic", 1, 1);
    cluster.kill(3);
    fs::remove_dir_all(data(&cluster, 3).join(LOG)).unwrap();
    cluster.start_node(3, &[]);
    cluster.wait_for_log(3, "this node votes again");
    assert_complete(&cluster);
}

#[test]
fn a_single_node_with_damage_prints_a_remedy_that_keeps_the_earlier_topics() {
    let mut cluster = Cluster::start_single("metadata-single", &[FLUSH]);
    cluster.run("topic create orders -p 1 -r 1");
    produce(&cluster, "orders", 100, 1);
    damage_segment(&cluster, 1, 1);
    cluster.kill(1);
    cluster.start_node(1, &[]);
    cluster.wait_for_log(1, "the metadata log is damaged from offset");
    cluster.kill(1);
    cluster.run(&format!("{} {}", printed_command(&log(&cluster, 1)), offline(1)));
    cluster.start_node(1, &["min.insync.replicas=1"]);
    cluster.wait_until_healthy();
    assert_eq!(records(&cluster, "orders"), 100);
    assert_eq!(cluster.run("partition verify"), "");
}

#[test]
fn the_only_voter_gets_its_metadata_back_from_a_broker() {
    let mut cluster = Cluster::start_single("metadata-from-broker", &[FLUSH]);
    let voter = format!("controller.quorum.voters=1@127.0.0.1:{}", cluster.ports[0].1);
    cluster.ports.push((free_port(), free_port()));
    cluster.nodes.push(None);
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", cluster.ports[1].0);
    cluster.start_node(2, &["process.roles=broker", &listeners, &voter]);
    cluster.wait_until_healthy();
    cluster.run("topic create orders -p 1 -r 2");
    produce(&cluster, "orders", 100, 1);
    damage_segment(&cluster, 1, 2);
    kill_all(&mut cluster);
    cluster.start_node(1, &[&voter]);
    cluster.wait_for_log(1, "If it has other brokers, recover on the one with the best copy");
    cluster.kill(1);
    cluster.run(&format!("quorum recover --abstaining 1 {}", offline(2)));
    [2, 1].into_iter().for_each(|id| cluster.start_node(id, &[]));
    assert_complete(&cluster);
}
