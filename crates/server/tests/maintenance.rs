//! A cluster in maintenance: one node is stopped, or replicas are being copied.

use std::process::Stdio;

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

#[test]
fn a_topic_accepts_records_while_it_gets_more_replicas() {
    let cluster = start("more-replicas");
    cluster.run("topic create single -p 1 -r 1 --if-missing");
    let lines = format!("{}\n", "x".repeat(100_000)).repeat(100);
    std::fs::write(cluster.directory.0.join("lines"), lines).unwrap();
    let lines = std::fs::File::open(cluster.directory.0.join("lines")).unwrap();
    let mut produce = cluster.command("produce single --compression none");
    assert!(produce.stdin(lines).status().unwrap().success());

    let mut alter = cluster.command("topic alter single -r 3 --throttle 1KB --yes");
    let mut alter = alter.stdout(Stdio::null()).spawn().unwrap();
    cluster.run_until("partition list single -f %{replicas}", ",");
    alter.kill().unwrap();
    alter.wait().unwrap();

    cluster.run("produce single during-the-copy --timeout 5s");
    assert!(cluster.run("consume single --all").contains("during-the-copy"));
    cluster.run("cluster health");
    let findings = cluster.run("why partition single-0 --for 100ms");
    assert!(!findings.contains("fewer replicas are in sync"), "{findings}");
    assert!(cluster.run("partition list --under-replicated").contains("single"));
}
