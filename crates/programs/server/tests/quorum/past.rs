//! Quorums that have grown, or whose voters were replaced.

use super::*;
use crate::program::free_port;

#[test]
fn voters_that_have_joined_start_without_their_bootstrap_server() {
    let mut cluster = Cluster::start_single("joined-voters", &[]);
    let bootstrap = format!("controller.quorum.bootstrap.servers=127.0.0.1:{}", cluster.ports[0].1);
    let joining = ["controller.quorum.voters=", &bootstrap];
    for id in [2, 3] {
        cluster.ports.push((free_port(), free_port()));
        cluster.nodes.push(None);
        cluster.start_node(id, &joining);
        cluster.wait_for_output("cluster voters -f %{node}", &id.to_string());
    }
    cluster.wait_until_healthy();
    cluster.run("topic create orders -p 1 -r 3 -c min.insync.replicas=2");
    produce(&cluster, "orders", 100, 1);

    kill_all(&mut cluster);
    cluster.start_node(2, &joining);
    cluster.start_node(3, &joining);
    cluster.wait_for_leaders("orders");
    assert_eq!(records(&cluster, "orders"), 100);
    produce(&cluster, "orders", 1, 1);
}

#[test]
fn a_growing_quorum_is_healthy_and_names_the_voters_that_have_not_joined() {
    let mut cluster = Cluster::start_single("growing-quorum", &[]);
    cluster.stop(1);
    cluster.ports.extend([(free_port(), free_port()), (free_port(), free_port())]);
    cluster.start_node(1, &[]);
    cluster.retry_until(
        "cluster health",
        0,
        "Notice: The metadata quorum lacks the vote of nodes 2 and 3",
    );
    cluster.retry_until("cluster can-stop 1 --allow-unavoidable", 10, "Start the missing nodes");
}

#[test]
fn the_replacement_of_a_removed_voter_votes_after_the_printed_command() {
    let mut cluster = start("removed-voter", &[]);
    cluster.kill(3);
    // The failure creates the topic of the events, which can get a replica on any registered node.
    // A node that was active for only a moment can lack the event of its fencing.
    cluster.wait_for_output("events", "Node 3 does not respond");
    cluster.run("cluster drain 3 --wait --reduce-replicas");
    cluster.run("cluster remove 3 --wait");
    fs::remove_dir_all(data(&cluster, 3)).unwrap();
    cluster.start_node(3, &[]);
    cluster.wait_until_ready(3);
    cluster.run("topic alter orders -r 3");

    let health = cluster.retry_until("cluster health", 10, "survives no failure");
    cluster.retry_until("cluster can-stop 1 --allow-unavoidable", 10, "cluster voters add 3");
    let remedy = health.lines().find(|line| line.contains("cluster voters add")).unwrap();
    cluster.run(remedy.strip_prefix("  $ chronik ").unwrap());
    cluster.wait_until_healthy();

    cluster.kill(1);
    produce(&cluster, "orders", 1, 1);
    assert_eq!(records(&cluster, "orders"), 101);
}
