//! Records that are larger than a journal file.

use crate::program::Cluster;

#[test]
fn a_record_of_50_mb_is_replicated_and_survives_a_crash_of_all_nodes() {
    let mut cluster = Cluster::start("large-records", &["memory.unflushed.bytes=33554432"]);
    let create = "topic create t -p 1 -r 3 -c max.message.bytes=60000000";
    cluster.run(&format!("{create} -c min.insync.replicas=3"));
    let line = format!("{}\n", "0123456789".repeat(5_000_000));
    std::fs::write(cluster.directory.0.join("record"), &line).unwrap();
    // The small record stays in memory, beside which the large one must be admitted.
    cluster.run("produce t small");
    cluster.run("produce t --file record");

    (1..=3).for_each(|id| cluster.kill(id));
    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    cluster.wait_until_healthy();
    assert!(cluster.run("consume t --from start -n 2") == format!("small\n{line}"));
}
