//! The procedures of `docs/disks.md` and `docs/quorum.md` for full disks, replaced disks and a lost quorum.

use std::{fs, process::Stdio, thread::sleep, time::Duration};

use crate::process::SpawnGuarded as _;
use crate::program::{Cluster, Directory, Node};
use crate::wait::{wait_for, wait_until};

/// Writes the configuration file of a node for the offline commands, and returns its flag.
fn config(cluster: &Cluster, id: usize) -> String {
    let voters = (1..).zip(&cluster.ports).map(|(id, (_, port))| format!("{id}@127.0.0.1:{port}"));
    let (client, controller) = cluster.ports[id - 1];
    let text = format!(
        "node.id={id}\nlog.dirs={id}\ncontroller.quorum.voters={}\ncontroller.listener.names=CONTROLLER\n\
         listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}\n",
        voters.collect::<Vec<_>>().join(",")
    );
    fs::write(cluster.directory.0.join(format!("{id}.properties")), text).unwrap();
    format!("--config {id}.properties")
}

fn start_empty(cluster: &mut Cluster, id: usize) {
    cluster.kill(id);
    fs::remove_dir_all(cluster.directory.0.join(id.to_string())).unwrap();
    cluster.start_node(id, &[]);
}

fn wait_for_exit(cluster: &mut Cluster, id: usize, reason: &str) {
    cluster.wait_for_log(id, reason);
    let node = cluster.nodes[id - 1].as_mut().unwrap();
    wait_until("the node ends", || node.try_wait().unwrap().is_some());
}

fn json(cluster: &Cluster, command: &str) -> serde_json::Value {
    let output = cluster.run(&format!("{command} -f json"));
    let value: serde_json::Value = serde_json::from_str(&output).unwrap();
    value.get(0).unwrap_or(&value).clone()
}

fn wait_for_voters(cluster: &Cluster, count: usize) {
    let voters = || cluster.run("cluster voters -f json").matches("\"leader\"").count();
    wait_for("all nodes are voters", voters, |voters| *voters == count);
}

#[test]
fn one_survivor_recovers_the_quorum_and_lost_nodes_return_only_empty() {
    let mut cluster = Cluster::start("lost-quorum", &[]);
    cluster.run("topic create orders -p 3 -r 3");
    cluster.run("topic create single -p 3 -r 1");
    for partition in 0..3 {
        cluster.run(&format!("produce orders -p {partition} before-{partition}"));
    }
    cluster.expect("consume orders -g billing -n 3 --from start", 0, "before-2");
    let node = config(&cluster, 3);
    let recover = |lost: &str| format!("quorum recover --lost {lost} {node}");
    assert!(cluster.try_run(&recover("1,2")).unwrap_err().contains("the node is running"));
    (1..=3).rev().for_each(|id| cluster.kill(id));

    for (lost, error) in [("1", "are a majority"), ("1,3", "is this node"), ("1,7", "no node 7")] {
        assert!(cluster.try_run(&recover(lost)).unwrap_err().contains(error), "{lost}");
    }
    assert!(cluster.try_run("quorum inspect --data-dir none").unwrap_err().contains("no data"));
    let inspect = format!("quorum inspect {node}");
    let before = json(&cluster, &inspect);
    assert_eq!(before["voters"], serde_json::json!([1, 2, 3]));
    let planned = cluster.run(&format!("{} --dry-run", recover("1,2")));
    assert_eq!(planned.matches("single-").count(), 2, "{planned}");
    assert_eq!(json(&cluster, &inspect), before);
    // The command is killed later each time. It has either changed nothing or is complete.
    let mut lifetime = Duration::from_millis(2);
    while json(&cluster, &inspect) == before {
        assert!(lifetime < Duration::from_secs(40), "the recovery has no effect");
        let command = cluster.command(&recover("1,2")).stdout(Stdio::null()).spawn_guarded();
        sleep(lifetime);
        drop(command);
        lifetime = lifetime.mul_f32(1.5);
    }
    assert_eq!(json(&cluster, &inspect)["voters"], serde_json::json!([3]));
    assert!(cluster.run(&recover("1,2")).contains("already"));
    let epoch = |state: &serde_json::Value| state["last_epoch"].as_i64().unwrap();
    assert!(epoch(&json(&cluster, &inspect)) >= epoch(&before) + 100_000);

    cluster.start_node(3, &[]);
    cluster.wait_until_ready(3);
    cluster.run("config set topic/orders min.insync.replicas=1 --yes");
    let has_all = |records: &String| (0..3).all(|n| records.contains(&format!("before-{n}")));
    let records = || cluster.try_run("consume orders --all").unwrap_or_else(|error| error);
    wait_for("the survivor serves all records", records, has_all);
    for id in [1, 2] {
        cluster.start_node(id, &[]);
    }
    for id in [1, 2] {
        wait_for_exit(&mut cluster, id, "start it with empty data directories");
        start_empty(&mut cluster, id);
    }
    cluster.wait_until_healthy();
    wait_for_voters(&cluster, 3);
    cluster.run("config unset topic/orders min.insync.replicas --yes");
    cluster.kill(3);
    cluster.run("produce orders -p 0 after");
    assert!(has_all(&cluster.expect("consume orders --all", 0, "after")));
    cluster.expect("group describe billing", 0, "orders");
}

#[test]
fn a_running_survivor_keeps_the_logs_that_the_recovered_image_lacks() {
    let mut cluster = Cluster::start("stale-survivor", &[]);
    cluster.run("topic create orders -p 1 -r 3");
    cluster.run("produce orders first");
    cluster.expect("cluster voters remove 1", 0, "Node 1 is an observer.");
    cluster.kill(1);
    // Until it is fenced, the node would get replicas of the new topic.
    cluster.wait_for_output("partition list --under-replicated", "orders");
    cluster.run("topic create later -p 2 -r 2");
    cluster.run("produce later -p 0 unknown");
    cluster.kill(2);
    // The operator chooses the survivor with the shorter log, and leaves the other one running.
    let recovered = cluster.run(&format!("quorum recover --lost 2 {}", config(&cluster, 1)));
    assert!(recovered.contains("Node 1 is the only voter."), "{recovered}");
    cluster.start_node(1, &[]);
    wait_for_exit(&mut cluster, 3, "was recovered while this node was running");
    cluster.start_node(3, &[]);
    // The logs are moved one by one, in any order.
    wait_until("the record is in a stray log", || {
        let logs = fs::read_dir(cluster.directory.0.join("3")).unwrap();
        logs.map(|entry| entry.unwrap().path())
            .filter(|dir| dir.to_string_lossy().ends_with("-stray"))
            .filter_map(|dir| fs::read(dir.join("00000000000000000000.log")).ok())
            .any(|bytes| String::from_utf8_lossy(&bytes).contains("unknown"))
    });
    wait_for_voters(&cluster, 2);
    cluster.run("produce orders second");
    assert!(cluster.expect("consume orders --all", 0, "second").contains("first"));
}

#[test]
fn a_node_with_a_full_disk_leaves_its_partitions_and_returns_with_a_new_one() {
    let mut cluster = Cluster::start("full-disk", &[]);
    cluster.run("topic create orders -p 3 -r 3");
    cluster.kill(1);
    cluster.start_node(1, &["journal.free.bytes.floor=1000000000000000"]);
    cluster.wait_for_log(1, "disk is full");
    cluster.run("topic create two -p 3 -r 2");
    assert!(!cluster.run("partition dirs two --node 1").contains("two"));
    for partition in 0..3 {
        cluster.run(&format!("produce orders -p {partition} record-{partition}"));
    }
    start_empty(&mut cluster, 1);
    cluster.wait_until_healthy();
    cluster.run("partition elect orders --yes");
    assert_eq!(cluster.run("consume orders --all").matches("record-").count(), 3);
}

#[test]
fn replicas_move_between_data_directories_under_load_and_across_a_crash() {
    let directory = Directory::new("move-dir");
    let [a, b] = ["a", "b"].map(|name| directory.0.join(name));
    let dirs = format!("{},{}", a.display(), b.display());
    let start = || {
        let settings = [
            "listeners=PLAINTEXT://127.0.0.1:0",
            "admin.listener=",
            "memory.unflushed.bytes=1048576",
        ];
        Node::start_with(dirs.as_ref(), &settings)
    };
    let run = |node: &Node, command: &str| {
        let output = node.shell(command, &directory.0);
        assert_eq!(output.code, 0, "{command}: {}", output.text);
        output.text
    };
    let produce =
        |from: usize| format!("seq -f %01000.0f {from} {} | chronik produce orders", from + 9_999);
    let node = start();
    run(&node, "chronik topic create orders -p 1 -c segment.bytes=1048576");
    run(&node, &produce(1));
    let (source, target) = if a.join("orders-0").exists() { (&a, &b) } else { (&b, &a) };
    let move_to = |dir: &std::path::Path| {
        format!("chronik partition move-dir orders --node 1 --to {} --yes", dir.display())
    };
    let wrong = node.shell(&move_to(&directory.0), &directory.0);
    assert!(wrong.code == 8 && wrong.text.contains("its log.dirs are"), "{}", wrong.text);

    const RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
    run(&node, &format!("chronik config set broker/1 {RATE}=1000 --yes"));
    run(&node, &move_to(target));
    let listed = run(&node, "chronik partition dirs orders");
    assert!([source, target].iter().all(|dir| listed.contains(dir.to_str().unwrap())), "{listed}");
    drop(node);
    let node = start();
    assert!(source.join("orders-0").exists());
    let unthrottle = format!("chronik config unset broker/1 {RATE} --yes");
    run(&node, &format!("{} & {unthrottle} && wait $!", produce(10_001)));
    wait_until("the move continues after the restart", || target.join("orders-0").exists());
    run(&node, &format!("{} & {} --wait && wait $!", produce(20_001), move_to(source)));
    assert!(source.join("orders-0").exists());
    wait_until("the old copy is removed", || !target.join("orders-0").exists());
    drop(node);
    run(&start(), "cmp <(seq -f %01000.0f 1 30000) <(chronik consume orders --all)");
}
