//! A cluster in maintenance: one node is stopped, or replicas are being copied.

use crate::program::Cluster;

fn start(name: &str) -> Cluster {
    let cluster = Cluster::start(name, &[]);
    cluster.run("cluster health --nodes 3 --wait 40s");
    cluster.run("topic create orders -p 3 -r 3 --if-missing");
    cluster
}

#[test]
fn topics_and_partitions_are_created_while_a_node_is_stopped() {
    let mut cluster = start("stopped-node");
    cluster.stop(3);

    cluster.run("topic create invoices -p 3 -r 3 --if-missing");
    cluster.run("topic alter orders -p 6 --yes");
    cluster.run("produce invoices first");
    // The first group creates its internal topic.
    cluster.run("group seek billing --topic invoices --to start --yes");

    cluster.start_node(3, &[]);
    cluster.run("cluster health --wait 40s");
    for topic in ["orders", "invoices", "__consumer_offsets"] {
        let replicas =
            cluster.run_until(&format!("partition list {topic} -f %{{replicas}}\\n"), "3");
        assert!(replicas.split_whitespace().all(|list| list.contains('3')), "{topic}: {replicas}");
    }
}
