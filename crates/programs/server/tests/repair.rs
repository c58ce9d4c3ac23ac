//! Damaged segment files in real processes: the procedures of `docs/disks.md`.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::process::Stdio;

use crate::process::SpawnGuarded as _;
use crate::program::Cluster;

/// Records are in segments soon, and are read from there.
const SETTINGS: [&str; 2] = ["memory.unflushed.bytes=1048576", "memory.cached.bytes=0"];
const RECORDS: usize = 4_000;

fn lines() -> String {
    (0..RECORDS).map(|n| format!("{n:01000}\n")).collect()
}

fn start() -> Cluster {
    let cluster = Cluster::start("repair", &SETTINGS);
    cluster.run("topic create orders -p 1 -r 3 -c segment.bytes=1048576");
    let mut produce = cluster.command("produce orders").stdin(Stdio::piped()).spawn_guarded();
    produce.stdin.take().unwrap().write_all(lines().as_bytes()).unwrap();
    assert!(produce.wait().unwrap().success());
    cluster
}

/// The first segment file of a node.
fn segment(cluster: &Cluster, node: usize) -> PathBuf {
    cluster.directory.0.join(format!("{node}/orders-0/{:020}.log", 0))
}

fn damage(cluster: &Cluster, node: usize) {
    let file = File::options().write(true).open(segment(cluster, node)).unwrap();
    file.write_all_at(b"x", 100).unwrap();
}

#[test]
fn damage_is_repaired_from_replicas_and_skipped_only_by_the_operator() {
    let mut cluster = start();
    let intact = fs::read(segment(&cluster, 1)).unwrap();
    let is_intact = |cluster: &Cluster, node| fs::read(segment(cluster, node)).unwrap() == intact;
    assert_eq!(cluster.run("partition verify"), "");

    // A consumer, the operator and the scrubber each find damage.
    let leader = cluster.run("partition list orders -f json");
    let leader = serde_json::from_str::<serde_json::Value>(&leader).unwrap();
    let leader = leader.get(0).unwrap_or(&leader)["leader"].as_u64().unwrap() as usize;
    damage(&cluster, leader);
    assert!(cluster.run("consume orders --all") == lines());
    damage(&cluster, 2);
    fs::remove_file(segment(&cluster, 3)).unwrap();
    let found = cluster.run("partition verify orders");
    assert_eq!(found.matches("repaired").count(), 2, "{found}");
    cluster.kill(3);
    damage(&cluster, 3);
    cluster.start_node(3, &[SETTINGS[0], "log.scrub.interval.ms=100"]);
    cluster.wait_for_log(3, "from other replicas");
    assert!((1..=3).all(|node| is_intact(&cluster, node)));
    cluster.kill(3);

    damage(&cluster, 1);
    damage(&cluster, 2);
    let refused = cluster.try_run("partition verify orders").unwrap_err();
    assert!(refused.contains("node 3 may have a copy"), "{refused}");
    let refused = cluster.try_run("partition repair orders:0 --skip --yes").unwrap_err();
    assert!(refused.contains("still damaged"), "{refused}");

    damage(&cluster, 3);
    cluster.start_node(3, &SETTINGS);
    cluster.wait_until_ready(3);
    cluster.retry_until("partition repair orders:0", 10, "on node 3: offset");
    // The damage is known after a restart, without a read.
    cluster.kill(1);
    cluster.start_node(1, &SETTINGS);
    cluster.wait_for_log(1, "found damage");
    cluster.retry_until("partition repair orders:0", 10, "3 replicas are still damaged");
    assert_eq!(cluster.command("partition verify").output().unwrap().status.code(), Some(10));
    let planned = cluster.try_run("partition repair orders:0 --skip --yes --dry-run").unwrap_err();
    assert!(planned.contains("Nothing was skipped."), "{planned}");
    cluster.try_run("partition repair orders:0 --skip").unwrap_err();
    cluster.run("partition repair orders:0 --skip --yes");
    let rest = cluster.run("consume orders --all");
    assert!(lines().ends_with(&rest) && (RECORDS / 2..RECORDS).contains(&rest.lines().count()));
    let kept = segment(&cluster, 1).with_extension("damaged");
    assert_eq!(fs::read(kept).unwrap()[100], b'x');
    assert_eq!(cluster.run("partition verify"), "");
}

#[test]
fn the_only_replica_serves_all_records_before_a_damaged_end() {
    let mut cluster = Cluster::start_single("repair-end", &[]);
    cluster.run("topic create orders -p 1 -c segment.bytes=1048576");
    fs::write(cluster.directory.0.join("records.txt"), lines()).unwrap();
    cluster.run("produce orders --file records.txt");
    // With its headers, this batch has 5,070 bytes.
    cluster.run(&format!("produce orders {}", "x".repeat(5_000)));
    cluster.kill(1);
    cluster.start_node(1, &["journal.flush.interval.ms=200"]);
    cluster.retry_until(
        "journal inspect --data-dir 1",
        0,
        &format!(" flushed 0..{} ", RECORDS + 1),
    );
    cluster.stop(1);

    let files = fs::read_dir(cluster.directory.0.join("1/orders-0")).unwrap();
    let files = files.map(|entry| entry.unwrap().path());
    let newest = files.filter(|path| path.extension().is_some_and(|it| it == "log")).max();
    let newest = File::options().write(true).open(newest.unwrap()).unwrap();
    newest.write_all_at(&[0; 5_070], newest.metadata().unwrap().len() - 5_070).unwrap();
    cluster.start_node(1, &[]);
    cluster.wait_until_ready(1);

    let consumed = cluster.command("consume orders --all").output().unwrap();
    assert!(!consumed.status.success());
    assert!(consumed.stdout == lines().as_bytes(), "{} bytes", consumed.stdout.len());

    cluster.run("partition repair orders:0 --skip --yes");
    assert!(cluster.run("consume orders --all --committed") == lines());
}
