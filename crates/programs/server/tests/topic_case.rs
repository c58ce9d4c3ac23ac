//! Topics whose names differ only in case, on a volume that ignores case.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use crate::{process::SpawnGuarded as _, program::Cluster};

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
    cluster.wait_until_ready(1);

    cluster.run("topic create Invoices");
    for name in ["invoices", "__Consumer_Offsets", "__CHRONIK_METADATA"] {
        cluster.expect(&format!("topic create {name}"), 1, "broker 1 ignores case");
    }

    // The producer names the cause at its first retry, and would continue for two minutes.
    let mut produce = cluster.command("produce Orders second --timeout 2s");
    let mut producer = produce.stderr(Stdio::piped()).spawn_guarded();
    let mut notes = BufReader::new(producer.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(notes.any(|note| note.contains("ignores case")));
    drop(producer);

    assert!(cluster.run("consume orders --all").contains("first"));

    cluster.retry_until("cluster health", 10, "Topics: Orders, orders.");
    cluster.run("topic delete orders --yes");
    cluster.run("produce Orders second");
    cluster.wait_until_healthy();
}
