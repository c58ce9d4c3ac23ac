//! The procedure for a damaged journal in `docs/operations.md`.

use std::fs;

use crate::program::Cluster;

#[test]
fn a_node_skips_a_damaged_group_and_gets_its_records_from_the_others() {
    let mut cluster = Cluster::start("journal", &[]);
    cluster.run("cluster health --nodes 3 --wait 40s");
    cluster.run("topic create orders -p 1 -r 3 --if-missing");
    let values = ["first-order", "second-order", "third-order", "fourth-order"];
    for value in values {
        cluster.run(&format!("produce orders {value}"));
    }
    cluster.kill(3);
    let mut damaged = 0;
    for entry in fs::read_dir(cluster.directory.0.join("3/journal")).unwrap() {
        let path = entry.unwrap().path();
        let mut bytes = fs::read(&path).unwrap();
        if let Some(at) = bytes.windows(12).position(|window| window == b"second-order") {
            bytes[at] ^= 1;
            fs::write(&path, bytes).unwrap();
            damaged += 1;
        }
    }
    assert_eq!(damaged, 1);

    cluster.start_node(3, &[]);
    cluster.wait_for_log(3, "journal skip");
    cluster.kill(3);
    let node = "--data-dir 3 --override node.id=3 --override journal.file.bytes=16777216";
    assert!(cluster.run(&format!("journal inspect {node}")).contains("DAMAGED"));
    assert!(cluster.run(&format!("journal skip {node}")).starts_with("skipped: group"));
    cluster.start_node(3, &[]);
    cluster.run("cluster health --nodes 3 --wait 40s");

    cluster.run("partition move orders:0 --to 3 --yes");
    let records = cluster.run("consume orders --all");
    assert!(values.iter().all(|value| records.contains(value)), "{records}");
}
