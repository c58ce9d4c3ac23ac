//! Elections after the last in-sync replica has lost its disk.

use std::{fs, process::Command};

use rustix::process::{Pid, Signal, kill_process};

use crate::program::{Cluster, free_port};
use crate::wait::wait_for_text;

/// Lets a single replica acknowledge records.
const ONE_REPLICA: [&str; 1] = ["min.insync.replicas=1"];

/// Stops a node with SIGTERM. Without a quorum, it can end with a failure.
fn stop(cluster: &mut Cluster, id: usize) {
    let mut process = cluster.nodes[id - 1].take().unwrap();
    kill_process(Pid::from_child(&process), Signal::TERM).unwrap();
    process.wait().unwrap();
}

/// The highest minimum in the files of the brokers applies, so this one needs the setting too.
fn add_broker_4(cluster: &mut Cluster) {
    cluster.ports.push((free_port(), 0));
    cluster.nodes.push(None);
    cluster.start_broker(4, &ONE_REPLICA);
    cluster.wait_until_healthy();
}

fn replace_disk(cluster: &Cluster, id: usize) {
    fs::remove_dir_all(cluster.directory.0.join(id.to_string())).unwrap();
}

/// Copies the disk of a running node at one moment.
fn take_snapshot(cluster: &Cluster, id: usize) {
    let [disk, snapshot] = [&id.to_string(), "snapshot"].map(|name| cluster.directory.0.join(name));
    let node = Pid::from_child(cluster.nodes[id - 1].as_ref().unwrap());
    kill_process(node, Signal::STOP).unwrap();
    assert!(Command::new("cp").arg("-a").args([&disk, &snapshot]).status().unwrap().success());
    kill_process(node, Signal::CONT).unwrap();
}

fn restore_snapshot(cluster: &Cluster, id: usize) {
    replace_disk(cluster, id);
    let [disk, snapshot] = [&id.to_string(), "snapshot"].map(|name| cluster.directory.0.join(name));
    fs::rename(snapshot, disk).unwrap();
}

fn wait_for_problem(cluster: &Cluster, text: &str) {
    wait_for_text("cluster health", text, || {
        let output = cluster.command("cluster health").output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    });
}

/// Writes a record to each of the first partitions of `orders`.
fn produce(cluster: &Cluster, partitions: usize, name: &str) {
    for partition in 0..partitions {
        cluster.run(&format!("produce orders -p {partition} {name}"));
    }
}

#[test]
fn the_replica_with_the_most_records_leads_instead_of_an_empty_disk() {
    let mut cluster = Cluster::start("best-copy", &ONE_REPLICA);
    cluster.run("topic create orders -p 3 -r 3");
    produce(&cluster, 3, "record-a");
    stop(&mut cluster, 1);
    produce(&cluster, 3, "record-b");
    [2, 3].into_iter().for_each(|id| stop(&mut cluster, id));
    replace_disk(&cluster, 3);
    [3, 1, 2].into_iter().for_each(|id| cluster.start_node(id, &ONE_REPLICA));
    // No log shows whether node 3 has acknowledged further records alone.
    cluster.accept_loss("orders-0, orders-1, orders-2");
    assert_eq!(cluster.run("consume orders --all").matches("record-").count(), 6);
}

#[test]
fn an_election_that_can_lose_records_is_an_event() {
    let mut cluster = Cluster::start("lossy-election", &ONE_REPLICA);
    add_broker_4(&mut cluster);
    cluster.run("topic create orders -p 1 -r 2");
    cluster.run("partition move orders:0 --to 4,3 --yes");
    cluster.expect("partition list orders -f %{replicas}", 0, "[4,3]");
    [3, 4].into_iter().for_each(|id| stop(&mut cluster, id));
    replace_disk(&cluster, 4);
    cluster.start_node(3, &ONE_REPLICA);
    cluster.start_broker(4, &ONE_REPLICA);
    cluster.wait_for_output("events", "although it can lack acknowledged records");
}

#[test]
fn a_snapshot_of_the_running_node_does_not_erase_longer_logs() {
    let mut cluster = Cluster::start("running-snapshot", &ONE_REPLICA);
    cluster.run("topic create orders -p 3 -r 3");
    produce(&cluster, 3, "record-a");
    take_snapshot(&cluster, 3);
    cluster.wait_until_healthy();
    produce(&cluster, 3, "record-b");
    (1..=3).for_each(|id| stop(&mut cluster, id));
    restore_snapshot(&cluster, 3);
    (1..=2).for_each(|id| cluster.start_node(id, &ONE_REPLICA));
    wait_for_problem(&cluster, "Node 3 ");
    cluster.start_node(3, &ONE_REPLICA);
    cluster.wait_until_healthy();
    assert_eq!(cluster.run("consume orders --all").matches("record-").count(), 6);
}

/// Node 4 leads with a snapshot of its disk, which has one record. Node 3 is down, and has two committed ones.
fn led_by_a_snapshot(name: &str, end_node_3: fn(&mut Cluster, usize)) -> Cluster {
    // Only a clean stop stores the high watermark, however slow the test is.
    let interval = "replica.high.watermark.checkpoint.interval.ms=3600000";
    let mut cluster = Cluster::start(name, &[ONE_REPLICA[0], interval]);
    add_broker_4(&mut cluster);
    cluster.run("topic create orders -p 1 -r 2");
    cluster.run("partition move orders:0 --to 4,3 --yes");
    produce(&cluster, 1, "a");
    take_snapshot(&cluster, 4);
    cluster.wait_until_healthy();
    produce(&cluster, 1, "b");

    end_node_3(&mut cluster, 3);
    cluster.wait_for_output("partition list orders -f %{in_sync}", "[4]");
    cluster.kill(4);
    restore_snapshot(&cluster, 4);
    cluster.start_broker(4, &ONE_REPLICA);
    cluster.wait_for_leaders("orders");
    assert_eq!(cluster.run("consume orders --all -f %s"), "a");
    cluster
}

#[test]
fn a_follower_keeps_the_committed_records_that_its_leader_lacks() {
    let mut cluster = led_by_a_snapshot("incomplete-leader", stop);
    cluster.start_node(3, &ONE_REPLICA);
    cluster.wait_for_output(
        "events",
        "lacks the committed records at offsets 1 to 1. Node 3 keeps them",
    );
    // Node 3 was not in sync, so it can lack later records.
    cluster.accept_loss("orders-0");
    assert_eq!(cluster.run("consume orders --all -f %s"), "ab");
}

#[test]
fn a_crashed_follower_names_the_records_that_it_did_not_know_to_be_committed() {
    let mut cluster = led_by_a_snapshot("uncertain-records", Cluster::kill);
    cluster.start_node(3, &ONE_REPLICA);
    // The flush a minute after the start of node 3 can have stored its high watermark, which gives another event.
    cluster.wait_for_output("events", "records at offsets 1 to 1");
}

#[test]
fn only_an_operator_chooses_between_two_logs_with_different_committed_records() {
    for keeps_older in [false, true] {
        let mut cluster = led_by_a_snapshot("diverged-leader", stop);
        produce(&cluster, 1, "c");
        cluster.start_node(3, &ONE_REPLICA);
        wait_for_problem(&cluster, "lacks committed records of node 3, so no leader is elected");

        let elect = "partition elect orders:0 --unclean --yes";
        let refusal = cluster.try_run(&format!("{elect} --leader 1 --dry-run")).unwrap_err();
        assert!(refusal.contains("node 1 has no running replica of orders-0"), "{refusal}");
        let refusal = cluster.try_run("partition elect --unclean --yes --leader 3").unwrap_err();
        assert!(refusal.contains("TOPIC[:PARTITION]"), "{refusal}");
        let plan = cluster.run(&format!("{elect} --leader 3 --dry-run"));
        assert!(plan.contains("orders-0: node 3"), "{plan}");
        cluster.run(&format!("{elect}{}", if keeps_older { " --leader 3" } else { "" }));

        let (loser, records) = if keeps_older { (4, "ab") } else { (3, "ac") };
        cluster.wait_for_output("events", "orders-0 although it can lack acknowledged records");
        cluster
            .wait_for_output("events", &format!("at offsets 1 to 1. Node {loser} discards them"));
        cluster.wait_until_healthy();
        assert_eq!(cluster.run("consume orders --all -f %s"), records);
    }
}

#[test]
fn a_restarted_leader_without_enough_replicas_serves_its_committed_records() {
    let mut cluster = Cluster::start("stored-high-watermark", &[]);
    cluster.add_broker();
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", cluster.ports[3].0);
    let interval = "replica.high.watermark.checkpoint.interval.ms=100";
    let broker_4 = ["process.roles=broker", &listeners, interval];
    cluster.run("topic create orders -p 1 -r 2");
    cluster.run("partition move orders:0 --to 4,3 --yes");

    for (records, is_crash) in [("a", false), ("ab", true)] {
        produce(&cluster, 1, &records[records.len() - 1..]);
        stop(&mut cluster, 3);
        if is_crash {
            cluster.retry_until("journal inspect --data-dir 4", 0, " high watermark 2\n");
            cluster.kill(4);
        } else {
            stop(&mut cluster, 4);
        }
        cluster.start_node(4, &broker_4);
        cluster.wait_until_ready(4);
        cluster.wait_for_leaders("orders");
        assert_eq!(cluster.run("consume orders --all -f %s"), records);

        cluster.start_node(3, &[]);
        cluster.wait_until_healthy();
    }
}

/// Node 4 was the last in-sync replica and has a new disk. Node 1 is down with one record, and node 2 runs with two.
fn waiting_for_node_1(name: &str) -> Cluster {
    let mut cluster = Cluster::start(name, &ONE_REPLICA);
    add_broker_4(&mut cluster);
    cluster.run("topic create orders -p 1 -r 3");
    cluster.run("partition move orders:0 --to 4,1,2 --yes");
    produce(&cluster, 1, "record-a");
    // Node 1 stays in the quorum, but leaves the in-sync set.
    stop(&mut cluster, 1);
    cluster.start_node(1, &[ONE_REPLICA[0], "journal.free.bytes.floor=1000000000000000"]);
    cluster.wait_for_log(1, "disk is full");
    produce(&cluster, 1, "record-b");
    stop(&mut cluster, 2);
    stop(&mut cluster, 4);
    replace_disk(&cluster, 4);
    cluster.start_node(2, &ONE_REPLICA);
    wait_for_problem(&cluster, "Node 4 does not respond");
    stop(&mut cluster, 1);
    cluster.start_broker(4, &ONE_REPLICA);
    wait_for_problem(&cluster, "The election waits for node 1,");
    wait_for_problem(&cluster, "chronik partition elect --unclean");
    cluster
}

fn assert_complete(cluster: &Cluster) {
    cluster.run("produce orders last");
    assert_eq!(cluster.expect("consume orders --all", 0, "last").matches("record-").count(), 2);
}

#[test]
fn the_election_waits_for_a_replica_that_could_be_better() {
    let mut cluster = waiting_for_node_1("awaited-replica");
    cluster.start_node(1, &ONE_REPLICA);
    cluster.wait_for_leaders("orders");
    assert_complete(&cluster);
    cluster.wait_for_output("events", "orders-0 although it can lack acknowledged records");
    cluster.expect("partition accept-loss orders --dry-run", 0, "orders-0");
}

#[test]
fn an_operator_ends_the_wait_with_the_best_running_replica() {
    let cluster = waiting_for_node_1("given-up-replica");
    cluster.run("partition elect --unclean --yes");
    assert_complete(&cluster);
    cluster.expect("partition accept-loss orders --dry-run", 0, "no loss to accept");
}

#[test]
fn a_topic_is_found_and_deleted_while_all_disks_are_full() {
    let mut cluster = Cluster::start("all-full", &[]);
    cluster.run("topic create orders -p 3 -r 3");
    produce(&cluster, 3, "record");
    cluster.run("consume orders -g billing -n 3 --from start");
    for id in 1..=3 {
        cluster.kill(id);
        cluster.start_node(id, &["journal.free.bytes.floor=1000000000000000"]);
        wait_for_problem(&cluster, &format!("The disk of node {id} "));
    }
    let listed = cluster.command("--timeout 3s topic list --sort size").output().unwrap();
    assert!(String::from_utf8_lossy(&listed.stdout).contains("orders"), "{listed:?}");
    assert!(cluster.run("--timeout 3s topic delete orders --dry-run").contains("Topic orders"));
    assert_eq!(cluster.try_run("topic delete orders --yes"), Ok("Deleted orders.\n".to_owned()));
}

#[test]
fn the_survivors_of_an_outage_serve_all_records() {
    let mut cluster = Cluster::start("outage", &ONE_REPLICA);
    cluster.run("topic create orders -p 3 -r 3");
    produce(&cluster, 3, "record-a");
    // In at least one round, the lost node was not the controller.
    for lost in 1..=3 {
        for node in cluster.nodes.iter().flatten() {
            kill_process(Pid::from_child(node), Signal::STOP).unwrap();
        }
        (1..=3).for_each(|id| cluster.kill(id));
        (1..=3).filter(|id| *id != lost).for_each(|id| cluster.start_node(id, &ONE_REPLICA));
        cluster.wait_for_leaders("orders");
        produce(&cluster, 3, "later");
        assert_eq!(cluster.run("consume orders --all").matches("record-").count(), 3);

        cluster.start_node(lost, &ONE_REPLICA);
        cluster.wait_until_healthy();
    }
}
