//! Each way to read returns exactly what was written, and a read that cannot return its whole range fails.
//! `SEED` selects other records and fetch limits.

mod ways;
mod writer;

use std::{
    io::Read,
    process::{Child, Stdio},
    time::Duration,
};

use chronik_env::Rng;
use rustix::process::{Pid, Signal, kill_process};

use self::{
    ways::{Topic, http},
    writer::{PARTITIONS, Writer, Written},
};
use crate::process::SpawnGuarded as _;
use crate::program::{Cluster, Directory, Node, free_port};
use crate::wait::Wait;

const TIMEOUT: Duration = Duration::from_secs(300);

#[test]
fn each_way_to_read_returns_the_records_of_one_node() {
    compare_reads(1);
}

#[test]
fn each_way_to_read_returns_the_records_of_three_nodes() {
    compare_reads(3);
}

fn compare_reads(nodes: usize) {
    let seed = std::env::var("SEED").map_or(nodes as u64, |seed| seed.parse().unwrap());
    println!("SEED={seed}");
    let rng = Rng::from_seed(seed);

    let admin_port = free_port();
    let admin = format!("admin.listener=127.0.0.1:{admin_port}");
    let fetch_limit = format!("fetch.max.bytes={}", 4096 << rng.below(4));
    let first = [
        &admin,
        &fetch_limit,
        "log.cleaner.backoff.ms=50",
        "log.cleaner.dedupe.buffer.size=262144",
        "group.initial.rebalance.delay.ms=0",
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
        // Each replica is compacted at its own time.
        "auto.leader.rebalance.enable=false",
        "min.insync.replicas=1",
    ];
    let settings = [&first[..], &first[1..], &first[1..]];
    let name = format!("reading-{nodes}");
    let mut cluster = match nodes {
        1 => Cluster::start_single(&name, &first),
        _ => Cluster::start_each(&name, settings),
    };
    let port = cluster.ports[0].0;
    cluster.run(&format!("topic create orders -p {PARTITIONS} -r {nodes}"));
    cluster.run(&format!("topic create prices -p {PARTITIONS} -r {nodes} -c segment.ms=1"));

    // A fetch ends between the segment files and the records that are only in the journal.
    let mut orders = Writer::new("orders", &rng);
    let mut prices = Writer::new("prices", &rng);
    orders.write(port, 40);
    prices.write(port, 40);
    http(admin_port, "POST /flush");
    orders.write(port, 40);
    let topic = Topic { cluster: &cluster, admin_port, name: "orders", records: &orders.written };
    topic.check("--all", &topic.expected(|_| true));
    prices.close_segments(port);

    for id in 1..=nodes {
        cluster.kill(id);
        cluster.start_node(id, settings[id - 1]);
        cluster.wait_until_healthy();
    }
    let topic = Topic { cluster: &cluster, admin_port, name: "orders", records: &orders.written };
    topic.check_all_ways(&rng);

    let compacted = Topic { name: "prices", records: &last_of_each_key(&prices.written), ..topic };
    compact(&compacted);
    compacted.check_all_ways(&rng);

    check_mirror(&format!("{name}-mirror"), &[topic, compacted]);
}

fn last_of_each_key(written: &[Written]) -> Vec<Written> {
    let mut kept: Vec<Written> = Vec::new();
    for record in written.iter().filter(|record| !record.is_aborted) {
        kept.retain(|earlier| earlier.key != record.key);
        kept.push(record.clone());
    }
    kept
}

fn compact(topic: &Topic<'_>) {
    let settings = "-c cleanup.policy=compact -c max.compaction.lag.ms=1";
    topic.cluster.run(&format!("topic alter {} {settings} --yes", topic.name));

    // Compaction has a low priority, and needs idle cores.
    let wait = Wait::new("compaction").timeout(TIMEOUT).pause(Duration::from_millis(300));
    wait.until(|| topic.consume("--all").len(), |count| *count <= topic.records.len());
}

/// `mirror verify` reads both clusters. It must accept a copy that has the written records.
fn check_mirror(name: &str, topics: &[Topic<'_>]) {
    let copy = Cluster::start_single(name, &["fetch.max.bytes=4096"]);
    let port = topics[0].cluster.ports[0].0;
    copy.run(&format!("mirror create old --from 127.0.0.1:{port} --no-check"));
    copy.wait_for_output("mirror status old", "no lag");
    for topic in topics {
        Topic { cluster: &copy, ..*topic }.check("--all", &topic.expected(|_| true));
    }

    let verdict = copy.retry_until("mirror verify old", 0, "No difference in 2 topics");
    assert!(!verdict.contains("Not compared"), "{verdict}");
}

/// Runs `consume --all` on 2,000 records, and calls `disturb` while the command waits for its pipe.
/// The command must report an incomplete result. Returns the number of printed records, and the report.
fn disturbed_export(name: &str, disturb: impl FnOnce(&dyn Fn(&str), &Child)) -> (usize, String) {
    let directory = Directory::new(name);
    let node = Node::start(&directory.0.join("data"));
    let shell = |command: &str| {
        let output = node.shell(command, &directory.0);
        assert_eq!(output.code, 0, "{command}: {}", output.text);
    };
    shell("printf '%04000d\\n' $(seq 2000) | chronik produce t -z none");

    let mut command = node.command("chronik", &directory.0);
    command.args(["consume", "t", "--all"]).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut export = command.spawn_guarded();
    export.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    disturb(&shell, &export);

    let output = export.wait_with_output().unwrap();
    let report = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(9), "{report}");
    (String::from_utf8(output.stdout).unwrap().lines().count(), report)
}

#[test]
fn an_export_names_the_records_that_were_deleted_before_it_read_them() {
    let (printed, report) = disturbed_export("reading-trimmed", |shell, _| {
        shell("chronik topic trim t --before 1900 --yes");
    });
    assert!(report.contains(&format!("t-0: offsets {} to 1899", printed - 100)), "{report}");
}

#[test]
fn an_export_fails_if_its_partition_becomes_shorter() {
    let (_, report) = disturbed_export("reading-shorter", |shell, export| {
        // A fetch between the deletion and the new record would find another end.
        kill_process(Pid::from_child(export), Signal::STOP).unwrap();
        shell("chronik topic delete t --yes && chronik produce t new");
        kill_process(Pid::from_child(export), Signal::CONT).unwrap();
    });
    assert!(report.contains("t-0 now ends at offset 1, not at 2000"), "{report}");
}

#[test]
fn an_export_fails_if_a_signal_ends_it() {
    let (_, report) = disturbed_export("reading-interrupted", |_, export| {
        kill_process(Pid::from_child(export), Signal::TERM).unwrap();
    });
    assert!(report.contains("interrupted"), "{report}");
}

#[test]
fn an_export_fails_if_its_topic_is_replaced_by_one_of_the_same_length() {
    let (_, report) = disturbed_export("reading-replaced", |shell, export| {
        kill_process(Pid::from_child(export), Signal::STOP).unwrap();
        shell("chronik topic delete t --yes && seq 2000 | chronik produce t");
        kill_process(Pid::from_child(export), Signal::CONT).unwrap();
    });
    assert!(report.contains("deleted and created again"), "{report}");
}

#[test]
fn the_newest_records_are_found_in_any_partition_and_with_old_timestamps() {
    let directory = Directory::new("reading-newest");
    let node = Node::start(&directory.0.join("data"));
    let shell = |command: &str| node.shell(command, &directory.0).text;

    shell("chronik topic create keys -p 2");
    for (value, partition) in [0, 1, 0].into_iter().enumerate() {
        shell(&format!("chronik produce keys {value} --key a -p {partition}"));
        assert_eq!(shell("chronik consume keys --key a -n 1"), format!("{value}\n"));
    }

    shell("chronik topic create replayed -c retention.ms=-1");
    shell(r#"printf '{"value":"x","timestamp":%d}\n' 5 6 7 1 | chronik produce replayed --json"#);
    assert_eq!(shell(r"chronik consume replayed -n 2 -f '%o\n'"), "2\n3\n");

    // One late record does not end the search of its partition.
    shell("chronik topic alter keys -c retention.ms=-1");
    shell(r#"echo '{"key":"b","value":"x","timestamp":1}' | chronik produce keys --json -p 0"#);
    assert_eq!(shell("chronik consume keys --key a -n 1"), "2\n");
}

#[test]
fn an_export_succeeds_if_the_node_is_lost_after_the_last_fetch() {
    let directory = Directory::new("reading-lost");
    let node = Node::start(&directory.0.join("data"));
    node.shell("printf '%0500000d\\n' 1 | chronik produce t", &directory.0);

    let mut command = node.command("chronik", &directory.0);
    command.args(["consume", "t", "--all"]).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut export = command.spawn_guarded();
    export.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    drop(node);

    let output = export.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(output.stdout.len(), 500_000);
}
