//! Topics whose names differ only in case, on a volume that ignores case.

use crate::program::Cluster;

#[test]
fn the_second_name_is_refused() {
    let mut cluster = Cluster::start_single("topic-case", &[]);
    cluster.run("topic create orders");
    cluster.run("topic create Orders");
    cluster.run("produce orders first");

    // Such a volume finds the lock file by this name.
    cluster.stop(1);
    std::fs::write(cluster.directory.0.join("1/.LOCK"), "").unwrap();
    cluster.start_node(1, &[]);

    cluster.run("topic create Invoices");
    for name in ["invoices", "__Consumer_Offsets", "__CHRONIK_METADATA"] {
        cluster.wait_for_output(&format!("topic create {name}"), "broker 1 ignores case");
    }
    cluster.wait_for_output("produce Orders second --timeout 2s", "ignores case");
    assert!(cluster.run("consume orders --all").contains("first"));

    cluster.run_until_failure("cluster health", 10, "Topics: Orders, orders.");
    cluster.run("topic delete orders --yes");
    cluster.run("produce Orders second");
    cluster.run("cluster health");
}
