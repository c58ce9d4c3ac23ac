//! Commands that change the nodes of a cluster: `cluster drain`, `cluster remove` and `cluster voters`.

use crate::program::Cluster;

#[test]
fn a_node_is_drained_and_removed_without_the_loss_of_records() {
    let mut cluster = Cluster::start("membership", &[]);
    cluster.run("topic create single -p 3 -r 1");
    cluster.run("topic create everywhere -p 1 -r 3");
    for partition in 0..3 {
        cluster.run(&format!("produce single -p {partition} record-{partition}"));
    }
    cluster.expect("cluster voters remove 3", 0, "Node 3 is an observer.");
    cluster.expect("cluster status", 0, "observer");
    let add = format!("cluster voters add 3 CONTROLLER://127.0.0.1:{}", cluster.ports[2].1);
    cluster.expect(&add, 0, "Node 3 is a voter.");

    cluster.expect("cluster drain 4", 8, "the cluster has no node 4");
    cluster.expect("cluster remove 3", 10, "node 3 still has");
    cluster.expect("cluster drain 3", 10, "no broker can replace node 3");
    let drain = "cluster drain 3 --wait --reduce-replicas";
    cluster.run(drain);
    cluster.expect(drain, 0, "Node 3 has no replicas.");
    cluster.kill(3);
    // The failure creates the topic of the events, which can get a replica on any registered node.
    cluster.wait_for_output("events", "Node 3 was fenced");
    cluster.run(drain);
    cluster.expect("cluster remove 3 --wait", 0, "Removed node 3.");
    cluster.retry_until("cluster health", 10, "lacks the vote of node 3");

    // The remedy for a quorum that shall stay smaller.
    cluster.ports.pop();
    for id in [1, 2] {
        cluster.stop(id);
        cluster.start_node(id, &[]);
    }
    cluster.retry_until("cluster health", 0, "Healthy: 2 nodes");
    let records = cluster.run("consume single --all");
    assert!((0..3).all(|partition| records.contains(&format!("record-{partition}"))), "{records}");
}

#[test]
fn changes_that_would_stop_the_quorum_or_lose_a_last_replica_are_refused() {
    let mut cluster = Cluster::start("safe-changes", &[]);
    cluster.run("topic create single -p 3 -r 1");
    cluster.run("topic create double -p 1 -r 2");
    cluster.run("partition move double:0 --to 1,3");
    cluster.kill(3);
    cluster.wait_for_output("cluster status", "1 without a leader");
    for (command, code, text) in [
        ("cluster voters remove 2 --dry-run", 10, "first start or remove node 3"),
        ("cluster voters remove 1", 10, "no majority of the voters responds"),
        ("cluster voters remove 7 --dry-run", 10, "not a member"),
        ("partition move double:0 --to 3 --dry-run", 10, "its last in-sync replica"),
        ("partition move double --to 2", 2, "needs 2 replicas"),
        ("partition move double:0 --to 1,7 --dry-run", 8, "no broker 7"),
        ("partition move double:0 double:5 --to 1,2", 8, "partition 5 does not exist"),
        ("topic alter double -r 1", 10, "min.insync.replicas=2"),
        ("topic alter double -r 3", 10, "2 active brokers"),
        ("topic trim double -p 5 --before end -y", 8, "partition 5 does not exist"),
        ("config unset topic/double retention.mss", 8, "has no key"),
        ("group forget billing --topic double -y", 8, "no committed offsets"),
        ("cluster rebalance", 10, "node 3 has replicas but is not active"),
        ("cluster drain 3 --reduce-replicas --dry-run", 9, "no leader from which to copy"),
    ] {
        let output = cluster.command(command).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(code) && error.contains(text),
            "{command}: {output:?}"
        );
    }
    cluster.run("topic alter double -r 1 -c min.insync.replicas=1");
    cluster.expect("partition list double -f %{replicas}", 0, "[1]");
    cluster.run("cluster voters remove 3");
    cluster.run("topic create afterwards");
}
