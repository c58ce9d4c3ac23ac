//! A fourth node receives its share: by `cluster rebalance`, and automatically.

use std::{collections::BTreeSet, io::Write, process::Stdio, thread::sleep, time::Duration};

use serde_json::Value;

use crate::process::SpawnGuarded as _;
use crate::program::Cluster;
use crate::wait::{wait_for, wait_until};

/// Whether the nodes differ by at most one replica, and by at most one leader.
fn is_even(cluster: &Cluster) -> bool {
    let plan: Value =
        serde_json::from_str(&cluster.run("cluster rebalance --dry-run -f json")).unwrap();
    let nodes = plan["nodes"].as_array().unwrap();
    let differs = |field: &str| {
        let counts = nodes.iter().map(|node| node["before"][field].as_u64().unwrap());
        counts.clone().max().unwrap() - counts.min().unwrap() > 1
    };
    nodes.len() == 4 && !differs("replicas") && !differs("leaders")
}

fn is_throttled(cluster: &Cluster) -> bool {
    cluster.run("topic describe orders").contains("throttled")
}

/// Produces numbered records during `work`. Returns their number; all were acknowledged.
fn under_load(cluster: &Cluster, work: impl FnOnce() + Send) -> usize {
    let mut producer = cluster.command("produce orders -q --timeout 40s");
    let mut producer = producer.stdin(Stdio::piped()).spawn_guarded();
    let mut input = producer.stdin.take().unwrap();
    let mut count = 0;
    std::thread::scope(|scope| {
        let work = scope.spawn(work);
        while !work.is_finished() {
            writeln!(input, "record-{count}").unwrap();
            count += 1;
            sleep(Duration::from_millis(5));
        }
    });
    drop(input);
    assert!(producer.wait().unwrap().success());
    count
}

#[test]
fn a_fourth_node_receives_its_share_under_load() {
    let mut cluster = Cluster::start("rebalance", &[]);
    cluster.run("topic create orders -p 8 -r 1");
    cluster.run("topic alter orders -r 3");
    cluster.expect("partition list orders:7 -f %{in_sync}", 0, ",");
    let old = format!("{}\n", "x".repeat(50_000)).repeat(400);
    std::fs::write(cluster.directory.0.join("old"), old).unwrap();
    cluster.run("produce orders --file old");
    cluster.add_broker();
    cluster.retry_until("cluster health", 0, "chronik cluster rebalance");
    assert!(cluster.run("cluster rebalance --dry-run").contains("The plan copies"));

    let produced = under_load(&cluster, || {
        let mut slow = cluster.command("cluster rebalance --throttle 1kB");
        let slow = slow.stdout(Stdio::null()).stderr(Stdio::piped()).spawn_guarded();
        cluster.retry_until("cluster rebalance --cancel --dry-run", 0, "orders-");
        assert!(is_throttled(&cluster));
        cluster.expect("cluster rebalance --cancel", 0, "Cancelled");
        let slow = slow.wait_with_output().unwrap();
        assert!(
            !slow.status.success()
                && String::from_utf8_lossy(&slow.stderr).contains("was cancelled")
        );
        assert!(!is_even(&cluster) && !is_throttled(&cluster));

        let output = cluster.run("cluster rebalance --throttle 50MB");
        assert!(output.ends_with("The cluster is balanced.\n"), "{output}");
    });
    wait_until("an even cluster", || is_even(&cluster) && !is_throttled(&cluster));
    assert!(!cluster.run("cluster health").contains("uneven"));
    let records = cluster.run("consume orders --all");
    let new: Vec<_> = records.lines().filter(|line| line.contains("record-")).collect();
    assert_eq!((new.len(), BTreeSet::from_iter(&new).len()), (produced, produced));
    assert_eq!(records.lines().count(), produced + 400);
}

#[test]
fn the_controller_fills_a_new_node_and_replaces_a_dead_one() {
    let mut cluster = Cluster::start("auto-rebalance", &[]);
    cluster.run("topic create orders -p 8 -r 3");
    cluster.run("produce orders before");
    let key = "auto.partition.rebalance";
    cluster.run(&format!("config set cluster {key}.enable=true {key}.delay.ms=0"));
    cluster.add_broker();
    cluster.wait_for_output("events", "The automatic moves for node 4 have ended.");
    wait_until("an even cluster", || is_even(&cluster) && !is_throttled(&cluster));
    cluster.kill(4);
    cluster.run(&format!("config set cluster {key}.dead.broker.ms=1000"));
    cluster.wait_for_output("events", "The controller replaces the replicas of node 4");
    cluster.retry_until("cluster remove 4 --dry-run", 0, "Would remove node 4.");
    cluster.expect("cluster remove 4 --wait", 0, "Removed node 4.");
    cluster.expect("cluster health --wait 40s", 0, "3 nodes");
    assert!(cluster.run("consume orders --all").contains("before"));
}

#[test]
fn a_new_node_that_is_drained_does_not_receive_its_share() {
    let mut cluster = Cluster::start("drained-new-node", &[]);
    cluster.run("topic create orders -p 8 -r 3");
    let key = "auto.partition.rebalance";
    cluster.run(&format!("config set cluster {key}.enable=true {key}.delay.ms=3600000"));
    cluster.add_broker();
    let state = format!("config get broker/4 {key}.state");
    cluster.wait_for_output(&state, "waiting");
    cluster.expect("cluster drain 4 --wait", 0, "Node 4 has no replicas.");
    wait_for("the end of the claim", || cluster.run(&state), |state| !state.contains("waiting"));
}
