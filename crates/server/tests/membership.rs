//! Commands that change the nodes of a cluster: `cluster drain`, `cluster remove` and `cluster voters`.

use crate::program::Cluster;

#[test]
fn a_node_is_drained_and_removed_without_the_loss_of_records() {
    let mut cluster = Cluster::start("membership", &[]);
    cluster.run("cluster health --nodes 3 --wait 40s");
    cluster.run("topic create single -p 3 -r 1 --if-missing");
    cluster.run("topic create everywhere -p 1 -r 3 --if-missing");
    for partition in 0..3 {
        cluster.run(&format!("produce single -p {partition} record-{partition}"));
    }
    cluster.wait_for_output("cluster voters remove 3", "Node 3 is an observer.");
    cluster.wait_for_output("cluster status", "observer");
    let add = format!("cluster voters add 3 CONTROLLER://127.0.0.1:{}", cluster.ports[2].1);
    cluster.wait_for_output(&add, "Node 3 is a voter.");

    cluster.wait_for_output("cluster drain 4", "the cluster has no node 4");
    cluster.wait_for_output("cluster remove 3", "node 3 still has");
    cluster.wait_for_output("cluster drain 3", "no broker can replace node 3");
    let drain = "cluster drain 3 --wait --reduce-replicas";
    cluster.wait_for_output(drain, "Node 3 has no replicas.");
    cluster.kill(3);
    // The failure creates the topic of the events, which can get a replica on any registered node.
    cluster.wait_for_output("events", "Node 3 was fenced");
    cluster.wait_for_output(drain, "Node 3 has no replicas.");
    cluster.wait_for_output("cluster remove 3 --wait", "Removed node 3.");
    cluster.wait_for_output("cluster health", "Healthy: 2 nodes");
    let records = cluster.run("consume single --all");
    assert!((0..3).all(|partition| records.contains(&format!("record-{partition}"))), "{records}");
}
