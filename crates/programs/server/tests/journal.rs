//! The procedure for a damaged journal in `docs/disks.md`.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use crate::program::{Cluster, Directory, Node};
use crate::wait::{wait_for_text, wait_until};

/// Changes bytes of the first occurrence of a text in the journal, in place.
fn damage(data: &Path, text: &str, bytes: usize) {
    let files = fs::read_dir(data.join("journal")).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<_> = files.collect();
    files.sort();
    let find = |path| {
        let content = fs::read(path).unwrap();
        Some((path, content.windows(text.len()).position(|it| it == text.as_bytes())?))
    };
    let (path, at) = files.iter().find_map(find).unwrap();
    let file = fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(&vec![b'#'; bytes], at as u64).unwrap();
}

/// The newest journal file of a stopped node, and the position of its group with the first entry that has this text.
fn newest_file(data: &Path, entry: &str) -> (PathBuf, u64) {
    let mut inspect = Command::new(env!("CARGO_BIN_EXE_chronik"));
    inspect.args(["journal", "inspect", "--data-dir"]).arg(data);
    let listing = String::from_utf8(inspect.output().unwrap().stdout).unwrap();

    let sequence =
        |line: &str| line.split_once("): file ")?.1.split(',').next()?.parse::<u64>().ok();
    let header = listing.lines().max_by_key(|line| sequence(line)).unwrap();
    let content = listing.split_once(header).unwrap().1;
    let before_entry = content.split_once(entry).unwrap().0;
    let group = before_entry.lines().rfind(|line| line.contains(" group ")).unwrap();

    let first_word = |line: &str| line.split_whitespace().next().unwrap().to_owned();
    (first_word(header).into(), first_word(group).parse().unwrap())
}

/// Ends the newest journal file before the group with an entry, as an incomplete copy does.
fn cut_before(data: &Path, entry: &str) {
    let (path, position) = newest_file(data, entry);
    fs::File::options().write(true).open(path).unwrap().set_len(position).unwrap();
}

/// The only node of a cluster, with six topics and 10,000 records in `orders`.
struct QuietNode {
    directory: Directory,
    node: Option<Node>,
}

impl QuietNode {
    fn new(name: &str, settings: &[&str]) -> Self {
        let mut this = Self { directory: Directory::new(name), node: None };
        this.restart(settings);
        this.run(
            "for name in first-topic a b c d orders; do chronik topic create $name -p 1; done",
        );
        this.run("chronik produce first-topic record");
        this.run("for range in '1 9' '10 209' '210 10000'; do seq -f order-%05.0f $range | chronik produce orders; done");
        this
    }

    fn restart(&mut self, settings: &[&str]) {
        self.node = None;
        let settings =
            [&["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener="], settings].concat();
        self.node = Some(Node::start_with(&self.directory.0.join("data"), &settings));
    }

    #[track_caller]
    fn run(&self, command: &str) -> String {
        let output = self.node.as_ref().unwrap().shell(command, &self.directory.0);
        assert_eq!(output.code, 0, "{command}: {}", output.text);
        output.text
    }

    fn damage(&self, text: &str, bytes: usize) {
        damage(&self.directory.0.join("data"), text, bytes);
    }

    /// Kills the node, and zeroes the first block of each group with such an entry.
    fn erase_groups(&mut self, entry: &str) {
        self.node = None;
        let mut inspect = Command::new(env!("CARGO_BIN_EXE_chronik"));
        inspect.args(["journal", "inspect", "--data-dir"]).arg(self.directory.0.join("data"));
        let listing = String::from_utf8(inspect.output().unwrap().stdout).unwrap();
        let mut path = "";
        let mut position = 0;
        for line in listing.lines() {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                [name, ..] if name.ends_with(".journal") => path = name,
                [at, "group", ..] => position = at.parse().unwrap(),
                _ if line.contains(entry) => {
                    let file = fs::File::options().write(true).open(path).unwrap();
                    file.write_all_at(&[0; 4096], position).unwrap();
                }
                _ => {}
            }
        }
    }

    /// Kills the node, and skips the damage after a dry run. Returns the output.
    fn skip(&mut self) -> String {
        self.node = None;
        let shell = |command: &str| {
            let mut shell = Command::new("sh");
            shell
                .args(["-c", command, env!("CARGO_BIN_EXE_chronik")])
                .current_dir(&self.directory.0);
            let output = shell.output().unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        let files = || shell("find data -type f | sort | xargs cksum");
        let before = files();
        let planned = shell("$0 journal skip --data-dir data --dry-run");
        assert_eq!(files(), before);

        let skipped = shell("$0 journal skip --data-dir data");
        let planned = planned.replace("would skip", "skipped");
        assert_eq!(planned.lines().nth(1), skipped.lines().nth(1));
        self.restart(&[]);
        skipped
    }

    fn orders(&self) -> usize {
        self.run("chronik consume orders --all").lines().count()
    }
}

#[test]
fn a_skip_without_the_id_of_the_node_names_it() {
    let directory = Directory::new("journal-node-id");
    let data = directory.0.join("data");
    let settings = ["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener=", "node.id=3"];
    Node::start_with(&data, &settings).stop();
    let skip = |options: &[&str]| {
        let mut skip = Command::new(env!("CARGO_BIN_EXE_chronik"));
        skip.args(["journal", "skip", "--data-dir"]).arg(&data).args(options).output().unwrap()
    };

    let error = String::from_utf8(skip(&[]).stderr).unwrap();
    assert!(error.contains("add `--override node.id=3`"), "{error}");
    assert!(skip(&["--override", "node.id=3"]).status.success());
}

#[test]
fn the_only_replica_loses_exactly_the_named_records() {
    let mut node = QuietNode::new("journal-record", &[]);
    node.restart(&[]);
    node.damage("order-00100", 2);
    let output = node.skip();
    let named = output.split_once("orders-0: loses offsets ").expect(&output).1;
    let (first, last) = named.split_once('.').unwrap().0.split_once(" to ").unwrap();
    let lost = first.parse::<usize>().unwrap()..=last.parse().unwrap();
    assert!(lost.contains(&99) && lost.clone().count() <= 200, "{output}");

    node.run("chronik produce orders order-10001");
    let remaining = (0..=10_000).filter(|offset| !lost.contains(offset));
    let expected: String =
        remaining.map(|offset| format!("{offset} order-{:05}\n", offset + 1)).collect();
    for _ in 0..2 {
        node.restart(&[]);
        assert!(node.run(r"chronik consume orders --all -f '%o %s\n'") == expected);
        node.run("chronik partition verify && chronik cluster health --wait 20s");
    }
}

#[test]
fn damage_in_the_creation_of_a_topic_costs_no_other_topic() {
    for (bytes, text, topics) in
        [(1, "No record is lost", 6), (4, "__chronik_metadata-0: loses offset ", 5)]
    {
        let mut node = QuietNode::new("journal-metadata", &[]);
        node.restart(&[]);
        node.damage("first-topic", bytes);
        let output = node.skip();
        assert!(output.contains(text), "{output}");
        assert_eq!(output.contains("-stray"), topics == 5, "{output}");
        for _ in 0..2 {
            assert_eq!(
                node.run(r"chronik topic list -f '%{topic}\n'").split_whitespace().count(),
                topics
            );
            assert_eq!(node.orders(), 10_000);
            node.restart(&[]);
        }
    }
}

#[test]
fn a_node_skips_a_damaged_group_and_gets_its_records_from_the_others() {
    let mut cluster = Cluster::start("journal", &[]);
    cluster.run("topic create orders -p 1 -r 3");
    let values = ["first-order", "second-order", "third-order", "fourth-order"];
    for value in values {
        cluster.run(&format!("produce orders {value}"));
    }
    cluster.kill(3);
    damage(&cluster.directory.0.join("3"), "second-order", 2);

    cluster.start_node(3, &[]);
    cluster.wait_for_log(3, "journal skip");
    cluster.kill(3);
    let node = "--data-dir 3 --override node.id=3 --override journal.file.bytes=16777216";
    assert!(cluster.run(&format!("journal inspect {node}")).contains("DAMAGED"));
    assert!(cluster.run(&format!("journal skip {node}")).starts_with("skipped: group"));
    cluster.start_node(3, &[]);
    cluster.wait_until_healthy();

    cluster.run("partition move orders:0 --to 3 --yes");
    let records = cluster.run("consume orders --all");
    assert!(values.iter().all(|value| records.contains(value)), "{records}");
}

#[test]
fn records_and_metadata_of_earlier_runs_leave_the_journal_by_age() {
    let mut node = QuietNode::new("journal-age", &[]);
    node.restart(&["journal.flush.interval.ms=200"]);
    for flushed in ["flushed 0..10000 ", "log 1 flushed"] {
        wait_for_text("journal inspect", flushed, || {
            node.run("chronik journal inspect --data-dir data || true")
        });
    }
    node.damage("order-00100", 8);
    node.damage("first-topic", 8);
    assert!(node.skip().contains("No record is lost"));
    assert_eq!(node.orders(), 10_000);
}

#[test]
fn verify_finds_damage_in_the_journal_and_repairs_it_from_memory() {
    for (command, is_of_earlier_run) in [("verify", true), ("verify orders", false)] {
        let mut node = QuietNode::new("journal-verify", &[]);
        if is_of_earlier_run {
            node.restart(&[]);
        }
        let verify = format!("chronik partition {command}");
        assert!(node.run(&verify).contains("They are intact"));
        node.damage("order-00100", 8);
        let output = node.run(&verify);
        assert!(output.contains("Repaired the journal of node 1"), "{output}");
        node.restart(&[]);
        assert_eq!(node.orders(), 10_000);
    }
}

#[test]
fn the_scrubber_repairs_the_journal_and_finds_no_damage_in_a_busy_one() {
    let settings = [
        "log.scrub.interval.ms=100",
        "log.scrub.bytes.per.second=1000000000",
        "journal.file.bytes=16777216",
        "journal.max.bytes=67108864",
    ];
    let mut node = QuietNode::new("journal-scrubber", &settings);
    node.damage("first-topic", 8);
    wait_for_text("events", "journal of node 1 is repaired", || node.run("chronik events || true"));

    node.run(
        "chronik topic create busy -p 50 && seq -f %01000.0f: 100000 | chronik produce busy -K :",
    );
    assert_eq!(node.run("chronik events").matches("has damage").count(), 1);
    node.restart(&[]);
    assert_eq!(node.orders(), 10_000);
}

#[test]
fn lost_flush_records_are_rebuilt_from_the_segments() {
    for is_recycled in [false, true] {
        let mut node = QuietNode::new("journal-flushed", &[]);
        // Such batches go to the segment without the journal.
        node.run("seq -f %01000.0f 30000 | chronik produce orders");
        if is_recycled {
            node.damage("order-00100", 8);
            node.run("chronik partition verify");
        } else {
            node.restart(&["journal.flush.interval.ms=200"]);
            wait_for_text("journal inspect", "flushed 0..40000 ", || {
                node.run("chronik journal inspect --data-dir data || true")
            });
        }
        node.restart(&[]);
        node.run("chronik produce orders later");
        node.erase_groups(" flushed ");

        let output = node.skip();
        assert!(
            output.contains("They are read instead, and have the offsets below 40000."),
            "{output}"
        );
        assert!(node.directory.0.join("data/cleanup-paused").exists());
        for count in 40_001..40_004 {
            assert_eq!(node.orders(), count);
            assert_eq!(node.run("chronik consume first-topic --all").trim(), "record");
            // The second time, the journal leaves the damaged files behind.
            if count > 40_001 {
                node.run("chronik partition verify");
            }
            node.run("chronik produce orders later");
            node.restart(&[]);
        }
    }
}

#[test]
fn the_only_complete_replica_drops_nothing_without_a_choice() {
    let mut cluster = Cluster::start("journal-choice", &[]);
    cluster.run("topic create orders -p 1 -r 2 -c min.insync.replicas=1");
    cluster.run("partition move orders:0 --to 3,2 --yes");
    cluster.kill(2);
    for value in ["first-order", "second-order", "third-order", "fourth-order"] {
        cluster.run(&format!("produce orders {value}"));
    }
    cluster.kill(3);
    damage(&cluster.directory.0.join("3"), "second-order", 2);

    let skip =
        "journal skip --data-dir 3 --override node.id=3 --override journal.file.bytes=16777216";
    let mut program = Command::new(env!("CARGO_BIN_EXE_chronik"));
    let refused = program.args(skip.split(' ')).current_dir(&cluster.directory.0).output().unwrap();
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("add --keep-later-records"),
        "{refused:?}"
    );
    assert!(
        cluster.run(&format!("{skip} --keep-later-records")).contains("orders-0: loses offset 1.")
    );

    cluster.start_node(2, &[]);
    cluster.start_node(3, &[]);
    // The skip could not show which log the election would keep.
    cluster.accept_loss("orders-0");
    assert!(cluster.run("consume orders --all").contains("fourth-order"));
}

#[test]
fn retention_waits_for_the_operator_after_a_lost_setting() {
    let mut node = QuietNode::new("journal-setting", &[]);
    node.run("chronik config set topic/orders retention.ms=987654321 --yes");
    node.restart(&[]);
    node.damage("987654321", 4);
    assert!(node.skip().contains("Retention and compaction pause"));

    node.restart(&["log.retention.ms=1", "log.retention.check.interval.ms=10"]);
    wait_for_text("events", "cleanup-paused exists", || node.run("chronik events || true"));
    assert_eq!(node.orders(), 10_000);
    node.run("rm data/cleanup-paused");
    wait_until("retention", || node.run("chronik consume orders --all -q || true").is_empty());
}

#[test]
fn an_incomplete_copy_of_the_journal_is_refused_and_its_skip_keeps_the_segments() {
    let losses: [fn(&Path); 2] = [
        |data| cut_before(data, " flushed 0..3 "),
        |data| fs::remove_file(newest_file(data, " flushed 0..3 ").0).unwrap(),
    ];
    for lose in losses {
        let mut cluster = Cluster::start_single("journal-copy", &[]);
        cluster.run("topic create orders -p 1");
        cluster.run("produce orders first");
        cluster.stop(1);

        // The records and their flush are in the file of this run.
        cluster.start_node(1, &["min.insync.replicas=1", "journal.flush.interval.ms=200"]);
        cluster.wait_until_ready(1);
        cluster.run("produce orders second");
        cluster.run("produce orders third");
        cluster.retry_until("journal inspect --data-dir 1", 0, " flushed 0..3 ");
        cluster.stop(1);
        lose(&cluster.directory.0.join("1"));

        cluster.start_node(1, &[]);
        cluster.wait_for_log(1, "copy it again from the stopped node");
        cluster.kill(1);
        cluster.run("journal skip --data-dir 1 --override journal.file.bytes=16777216");
        cluster.start_node(1, &["min.insync.replicas=1"]);
        cluster.wait_until_ready(1);
        assert_eq!(cluster.run("consume orders --all -f %s,"), "first,second,third,");
        cluster.expect("partition accept-loss --dry-run", 0, "no loss to accept");
    }
}

#[test]
fn a_journal_that_is_cut_after_a_crash_does_not_truncate_the_intact_replica() {
    let mut cluster = Cluster::start("journal-cut", &[]);
    cluster.run("topic create orders -p 1 -r 3");
    cluster.stop(3);
    // No other log reaches the offset of the last record.
    let lines = "record\n".repeat(1_000);
    fs::write(cluster.directory.0.join("records.txt"), &lines).unwrap();
    cluster.run("produce orders --file records.txt");
    cluster.run("produce orders last");
    cluster.kill(1);
    cluster.kill(2);
    cut_before(&cluster.directory.0.join("1"), " append 1000..=1000 epoch ");

    cluster.start_node(1, &[]);
    cluster.start_node(3, &[]);
    cluster.wait_for_log(1, "the newest file is shortened");
    cluster.kill(1);
    cluster.run("journal skip --data-dir 1 --override journal.file.bytes=16777216");
    cluster.start_node(1, &[]);
    cluster.start_node(2, &[]);
    cluster.wait_until_healthy();
    assert_eq!(cluster.run(r"consume orders --all -f %s\n"), lines + "last\n");
}
