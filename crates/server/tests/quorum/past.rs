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
        cluster.run_until("cluster voters -f %{node}", &id.to_string());
    }
    wait_until_healthy(&cluster);
    cluster.run("topic create orders -p 1 -r 3 -c min.insync.replicas=2 --if-missing");
    produce(&cluster, "orders", 100, 1);

    kill_all(&mut cluster);
    cluster.start_node(2, &joining);
    cluster.start_node(3, &joining);
    assert_eq!(records(&cluster, "orders"), 100);
    produce(&cluster, "orders", 1, 1);
}
