//! A cluster in maintenance: one node is stopped, or replicas are being copied.

use std::process::Stdio;

use crate::process::SpawnGuarded as _;
use crate::program::Cluster;

fn start(name: &str) -> Cluster {
    let cluster = Cluster::start(name, &[]);
    cluster.run("topic create orders -p 3 -r 3");
    cluster
}

#[test]
fn topics_and_partitions_are_created_while_a_node_is_stopped() {
    let mut cluster = start("stopped-node");
    cluster.stop(3);

    cluster.run("topic create invoices -p 3 -r 3");
    cluster.run("topic alter orders -p 6 --yes");
    cluster.run("produce invoices first");
    // The first group creates its internal topic.
    cluster.run("group seek billing --topic invoices --to start --yes");

    cluster.start_node(3, &[]);
    cluster.wait_until_healthy();
    for topic in ["orders", "invoices", "__consumer_offsets"] {
        let replicas = cluster.run(&format!("partition list {topic} -f %{{replicas}}\\n"));
        assert!(replicas.contains('3'), "{topic} has no partitions");
        assert!(replicas.split_whitespace().all(|list| list.contains('3')), "{topic}: {replicas}");
    }
}

#[test]
fn a_topic_accepts_records_while_it_gets_more_replicas() {
    let cluster = start("more-replicas");
    cluster.run("topic create single -p 1 -r 1");
    let lines = format!("{}\n", "x".repeat(100_000)).repeat(100);
    std::fs::write(cluster.directory.0.join("lines"), lines).unwrap();
    let lines = std::fs::File::open(cluster.directory.0.join("lines")).unwrap();
    let mut produce = cluster.command("produce single --compression none");
    assert!(produce.stdin(lines).status().unwrap().success());

    let mut alter = cluster.command("topic alter single -r 3 --throttle 1KB --yes");
    let alter = alter.stdout(Stdio::null()).spawn_guarded();
    cluster.wait_for_output("partition list single -f %{replicas}", ",");
    drop(alter);

    cluster.run("produce single during-the-copy --timeout 5s");
    assert!(cluster.run("consume single --all").contains("during-the-copy"));
    cluster.run("cluster health");
    let findings = cluster.run("why partition single-0 --for 100ms");
    assert!(!findings.contains("fewer replicas are in sync"), "{findings}");
    assert!(cluster.run("partition list --under-replicated").contains("single"));

    let leader = cluster.run("partition list single -f %{leader}");
    let check = format!("cluster can-stop {} --allow-unavoidable", leader.trim());
    cluster.expect(&check, 10, "1 partition would have no leader");
}

#[test]
fn a_node_can_stop_only_while_the_others_can_take_over() {
    let mut cluster = start("can-stop");
    cluster.expect("cluster can-stop 4", 8, "no node 4");
    for id in 1..=3 {
        let other = id % 3 + 1;
        cluster.run(&format!("cluster can-stop {id} --wait 60s"));
        cluster.stop(id);

        let check = format!("cluster can-stop {other} --allow-unavoidable");
        assert!(cluster.try_run(&check).is_err());
        let refusal = cluster.retry_until(&check, 10, "would keep 1 of its 3 voters");
        for text in ["too few in-sync replicas", "orders", &format!("Wait until node {id} ")] {
            assert!(refusal.contains(text), "{refusal}");
        }
        cluster.run("produce orders without-a-node");
        cluster.start_node(id, &[]);
    }

    cluster.wait_until_healthy();
    cluster.run("topic create single -p 3 -r 1");
    cluster.expect("cluster can-stop 1", 10, "1 partition would have no leader");
    cluster.expect("cluster can-stop 1 --allow-unavoidable", 0, "Topics: single.");
    cluster.run("topic alter single -r 3");
    cluster.expect("cluster can-stop 1", 0, "can stop without an outage");

    cluster.kill(2);
    cluster.kill(3);
    cluster.retry_until("cluster can-stop 1 --allow-unavoidable", 10, "quorum has no leader");
}

#[test]
fn topics_that_the_user_cannot_see_are_not_taken_for_safe() {
    let settings = [
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
    ];
    let cluster = Cluster::start_single("can-stop-rights", &settings);
    cluster.run("topic create hidden");
    cluster.run("cluster can-stop 1 --allow-unavoidable");

    cluster.run("acl grant alice write topic:hidden --yes");
    cluster.expect("cluster can-stop 1", 10, "Topics: hidden.");
}
