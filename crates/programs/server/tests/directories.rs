//! Changes of `log.dirs` and `journal.dir`: the section "Data directories" of `docs/disks.md`.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    path::Path,
    process::{Command, Stdio},
};

use chronik_protocol::{header, messages::MetadataRequest};

use crate::process::SpawnGuarded as _;
use crate::program::{Cluster, Directory, Node, free_port};
use crate::wait::{wait_for, wait_for_text, wait_until};

/// Records are in segments soon.
const FLUSH_SOON: &str = "memory.unflushed.bytes=1048576";
const SETTINGS: [&str; 4] = [
    "listeners=PLAINTEXT://127.0.0.1:0",
    "admin.listener=",
    "schema.registry.listener=",
    FLUSH_SOON,
];
/// Both directories keep one journal, as in releases up to 0.10.0.
const ONE_JOURNAL: &str = "journal.dir=a/journal";
const RECORDS: &str = "seq -f %01000.0f 3000";

/// A single node, whose data directories are named relative to this one.
struct Machine(Directory);

impl Machine {
    /// Leaves a stopped node with records in the directories `a` and `b`.
    fn with_records(name: &str, settings: &[&str]) -> Self {
        let machine = Self(Directory::new(name));
        let node = machine.start("a,b", settings);
        machine.run(&node, "chronik topic create orders -p 4");
        machine.run(
            &node,
            &format!("for p in 0 1 2 3; do {RECORDS} | chronik produce orders -p $p; done"),
        );
        machine.run(&node, "ls -d a/orders-* b/orders-*");
        machine
    }

    fn program(&self) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_chronik"));
        command.env_clear().current_dir(&self.0.0);
        command
    }

    fn start(&self, dirs: &str, settings: &[&str]) -> Node {
        Node::start_command(&mut self.program(), Path::new(dirs), &[&SETTINGS, settings].concat())
    }

    #[track_caller]
    fn run(&self, node: &Node, command: &str) -> String {
        let output = node.shell(command, &self.0.0);
        assert_eq!(output.code, 0, "{command}: {}", output.text);
        output.text
    }

    #[track_caller]
    fn has_unaccepted_loss(&self, dirs: &str) {
        let health = self.start(dirs, &[]).shell("chronik cluster health", &self.0.0);
        assert!(health.text.contains("may have lost acknowledged records: orders-0"), "{health:?}");
    }

    #[track_caller]
    fn shell(&self, command: &str) -> String {
        let output = Command::new("sh").args(["-ec", command]).current_dir(&self.0.0).output();
        let output = output.unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    #[track_caller]
    fn has_all_records(&self, dirs: &str, settings: &[&str]) {
        let compare = format!("cmp <({RECORDS}) <(chronik consume orders -p $p --all) || exit 1");
        self.run(&self.start(dirs, settings), &format!("for p in 0 1 2 3; do {compare}; done"));
    }

    /// A sole replica gets a new leader epoch only if it was offline, or can have lost records.
    fn leader_epochs(&self, dirs: &str) -> Vec<i32> {
        let node = self.start(dirs, &[]);
        let mut stream = TcpStream::connect(&node.address).unwrap();
        let request = MetadataRequest { topics: None, ..Default::default() };
        stream.write_all(&header::encode_request(1, None, 12, &request).unwrap()).unwrap();
        let mut length = [0; 4];
        stream.read_exact(&mut length).unwrap();
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut frame).unwrap();
        let (_, response) = header::decode_response::<MetadataRequest<'_>>(&frame, 12).unwrap();
        let orders = response.topics.iter().find(|topic| topic.name.as_deref() == Some("orders"));
        orders.unwrap().partitions.iter().map(|partition| partition.leader_epoch).collect()
    }

    /// The start fails with this text, and changes no file.
    #[track_caller]
    fn refuses(&self, dirs: &str, settings: &[&str], text: &str) {
        self.refuses_and_keeps(".", dirs, settings, text);
    }

    /// The same for a refusal by the recovery of a journal. The node has noted its start by then.
    #[track_caller]
    fn refuses_journal(&self, dirs: &str, settings: &[&str], text: &str) {
        self.refuses_and_keeps(". -type f ! -name incarnations", dirs, settings, text);
    }

    /// `kept` has the arguments of `find` for the files that must not change.
    #[track_caller]
    fn refuses_and_keeps(&self, kept: &str, dirs: &str, settings: &[&str], text: &str) {
        let files = || self.shell(&format!("find {kept} -printf '%p %s %T@\\n' | sort"));
        let before = files();
        let program = env!("CARGO_BIN_EXE_chronik");
        let settings = [&SETTINGS, settings].concat().join(" --override ");
        let start =
            format!("timeout 20 {program} start --data-dir {dirs} --override {settings} 2>&1");
        let output = self.shell(&format!("env -i {start} || echo exit $?"));
        assert!(output.contains(text) && output.ends_with("exit 1\n"), "{dirs}: {output}");
        assert_eq!(files(), before, "{dirs}");
    }
}

#[test]
fn the_order_of_the_data_directories_has_no_effect() {
    let tier = ["remote.log.storage.system.enable=true"];
    let machine = Machine::with_records("dir-order", &tier);
    for dirs in ["b,a", "new,a,b", "a,b,new"] {
        machine.has_all_records(dirs, &tier);
    }
    let store = machine.run(&machine.start("b,new,a", &tier), "chronik tier status");
    assert!(store.contains("/a/remote"), "{store}");
    for command in ["journal inspect", "journal skip", "quorum inspect"] {
        let output = machine.program().args(command.split(' ')).arg("--data-dir=new,b,a").output();
        assert!(output.as_ref().unwrap().status.success(), "{command}: {output:?}");
    }
    machine.shell("mv a x; mv b a; mv x b");
    machine.has_all_records("a,b,new", &tier);
}

#[test]
fn a_missing_directory_or_journal_is_not_created_again() {
    let machine = Machine::with_records("dir-missing", &[ONE_JOURNAL]);
    machine.refuses("a", &[], "the data directory b is empty, missing or not in log.dirs");
    machine.refuses("b", &[], "neither log.dirs nor journal.dir has its journal");
    machine.refuses("a,b", &["journal.dir=fast"], "is in a/journal, not in journal.dir=fast");
    machine.shell("cp -a b copy");
    machine.refuses("a,b,copy", &[], "b and copy are the same data directory");
    // Mount points without their disks.
    for (dir, text) in [("a", "has its journal"), ("b", "log.dirs.lost=")] {
        machine.shell(&format!("mv {dir} disk; mkdir {dir}"));
        machine.refuses("a,b", &[], text);
        machine.shell(&format!("rmdir {dir}; mv disk {dir}"));
    }
    machine.shell("mv b disk; mkdir b; cp a/directories list; echo x > a/directories");
    machine.refuses("a,b", &[], "b is empty, and a/directories is corrupt");
    machine.shell("rmdir b; mv disk b; mv list a/directories");
    machine.shell("mv a/journal fast");
    machine.refuses("a,b", &[], "has its journal");
    machine.refuses("b", &["journal.dir=fast"], "which is none of log.dirs");
    machine.has_all_records("b,a", &["journal.dir=fast"]);
    // The node has started again without data, but one of its former disks is listed.
    drop(machine.start("new", &[]));
    let cluster = machine.shell("grep cluster.id new/meta.properties");
    machine.shell(&format!("sed -i 's/cluster.id.*/{}/' b/meta.properties", cluster.trim()));
    machine.refuses(
        "new,b",
        &[],
        "b was given up as lost, or belongs to a journal that was replaced",
    );
}

#[test]
fn a_directory_with_the_only_metadata_is_not_given_up() {
    let machine = Machine::with_records("dir-metadata", &[ONE_JOURNAL]);
    let admin = format!("127.0.0.1:{}", free_port());
    let node = machine.start("a,b", &[ONE_JOURNAL, &format!("admin.listener={admin}")]);
    chronik_env::http::post_form(&format!("http://{admin}/flush"), None, "").unwrap();
    drop(node);
    // Releases up to 0.10.0 put it in any directory.
    machine.shell("mv a/__chronik_metadata-0 b");
    let id = machine.shell("sed -n s/directory.id=//p b/meta.properties");
    let lost = format!("log.dirs.lost={}", id.trim());
    let settings = SETTINGS.into_iter().chain([&*lost]).flat_map(|setting| ["--override", setting]);
    let output = machine.program().args(["start", "--data-dir=a"]).args(settings).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("list it again"), "{output:?}");
    machine.has_all_records("a,b", &[]);
    machine.shell("test -d a/__chronik_metadata-0; test -d b/volume-journal");
    machine.has_all_records("a,b", &[]);
}

#[test]
fn one_start_gives_all_directories_their_journals() {
    let machine = Machine::with_records("dir-separation", &[ONE_JOURNAL]);
    let node = machine.start("a,b,c", &[ONE_JOURNAL]);
    let partition = machine.shell("ls a | sed -n s/^orders-//p | head -1");
    machine.run(
        &node,
        &format!(
            "chronik partition move-dir orders:{} --node 1 --to c --wait --yes",
            partition.trim()
        ),
    );
    drop(node);
    machine.has_all_records("a,b,c", &[]);
    machine.shell("test -d b/volume-journal; test -d c/volume-journal; echo x > c/meta.properties");
    let health = machine.start("a,b,c", &[]).shell("chronik cluster health", &machine.0.0);
    assert!(health.text.contains("c of node 1 is offline"), "{}", health.text);
}

#[test]
fn a_node_serves_its_other_replicas_until_a_volume_returns() {
    let machine = Machine::with_records("dir-offline", &[]);
    let partition_in = |dir: &str| {
        machine.shell(&format!("ls {dir} | sed -n s/^orders-//p | head -1")).trim().to_owned()
    };
    let online = partition_in("a");
    let offline = partition_in("b");
    machine.shell("mv b disk; mkdir b");
    for topic in ["first", "second"] {
        let node = machine.start("a,b", &[]);
        machine
            .run(&node, &format!("cmp <({RECORDS}) <(chronik consume orders -p {online} --all)"));
        machine.run(
            &node,
            &format!("chronik topic create {topic} -p 2 && chronik produce {topic} -p 1 record"),
        );
        let leaders = machine
            .run(&node, "chronik partition list --under-replicated -f %{topic}-%{partition}");
        assert!(
            leaders.contains(&format!("orders-{offline}")) && !leaders.contains("first"),
            "{leaders}"
        );
        let verified = node.shell("chronik partition verify orders", &machine.0.0);
        let is_named = verified.text.contains(&format!("orders-{offline} is offline"))
            && !verified.text.contains("intact");
        assert!(
            verified.code != 0 && is_named && verified.text.contains("Checked 2 replicas"),
            "{}",
            verified.text
        );
        for command in ["cluster health", "partition dirs"] {
            let output = node.shell(&format!("chronik {command}"), &machine.0.0);
            assert!(
                output.code != 0 && output.text.contains("b of node 1 is offline"),
                "{}",
                output.text
            );
        }
    }
    // Nothing has been written to the mount point.
    machine.shell("rmdir b; mv disk b");
    machine.has_all_records("a,b", &[]);
    machine.run(
        &machine.start("a,b", &[]),
        "chronik cluster health --wait 20s && chronik consume second --all | grep record",
    );
}

#[test]
fn a_volume_is_offline_without_its_journal_and_lossy_as_an_earlier_copy() {
    let machine = Machine::with_records("dir-volume-journal", &[]);
    machine.shell("cp -a b earlier; mkdir files; mv b/volume-journal/*.journal files");
    let health = machine.start("a,b", &[]).shell("chronik cluster health", &machine.0.0);
    assert!(health.text.contains("the journal has no files"), "{}", health.text);
    machine.shell("mv files/* b/volume-journal");
    machine.has_all_records("a,b", &[]);
    let epochs = machine.leader_epochs("a,b");
    assert_eq!(machine.leader_epochs("a,b"), epochs);
    machine.shell("rm -r b; mv earlier b");
    assert_ne!(machine.leader_epochs("a,b"), epochs);
    machine.has_unaccepted_loss("a,b");
}

#[test]
fn a_primary_directory_that_is_older_than_a_volume_is_lossy() {
    let machine = Machine::with_records("dir-older-primary", &[]);
    machine.shell("cp a/volumes earlier");
    let epochs = machine.leader_epochs("a,b");
    assert_eq!(machine.leader_epochs("a,b"), epochs);
    machine.shell("cp earlier a/volumes");
    assert_ne!(machine.leader_epochs("a,b"), epochs);
}

#[test]
fn a_snapshot_of_a_running_volume_is_lossy() {
    let machine = Machine::with_records("dir-snapshot", &[]);
    let epochs = machine.leader_epochs("a,b");
    let node = machine.start("a,b", &[]);
    let known = || fs::read(machine.0.0.join("a/volumes")).unwrap();
    // The node is stopped, so that no file disappears during the copy.
    machine.shell(&format!("kill -STOP {0}; cp -a b snapshot; kill -CONT {0}", node.id()));
    for _ in 0..2 {
        let before = known();
        wait_until("the generation advances", || known() != before);
    }
    drop(node);
    machine.shell("rm -r b; mv snapshot b");
    assert_ne!(machine.leader_epochs("a,b"), epochs);
}

#[test]
fn a_crash_with_write_caching_is_a_possible_loss_after_the_setting_is_removed() {
    let machine = Machine(Directory::new("dir-cached"));
    let node = machine.start("a", &["write.caching=all"]);
    machine.run(&node, "chronik topic create orders -p 1 && chronik produce orders record");
    let cached = || fs::read_to_string(machine.0.0.join("a/cached-topics")).unwrap_or_default();
    wait_for_text("cached-topics", "topic=", cached);
    drop(node);
    assert_eq!(machine.leader_epochs("a"), [2]);
    machine.has_unaccepted_loss("a");
}

#[test]
fn the_original_of_a_copied_journal_is_not_used_again() {
    let machine = Machine::with_records("dir-copied-journal", &[]);
    // Another name of the journal is no copy.
    machine.shell("ln -s a/journal link");
    machine.has_all_records("a,b", &["journal.dir=link"]);
    machine.has_all_records("a,b", &[]);
    machine.shell("cp -a a/journal fast");
    machine.has_all_records("a,b", &["journal.dir=fast"]);
    machine.shell("cp -a fast faster");
    machine.has_all_records("a,b", &["journal.dir=faster"]);
    machine.refuses("a,b", &["journal.dir=fast"], "fast is an outdated copy");
    machine.shell("mv faster unmounted; rm -r fast; mkdir fast");
    for settings in [&["journal.dir=fast"][..], &[]] {
        machine.refuses("a,b", settings, "a/journal is an outdated copy");
    }
    machine.shell("rm -r a/journal; mv unmounted a/journal");
    machine.has_all_records("a,b", &[]);
}

#[test]
fn a_journal_that_was_copied_in_advance_is_refused() {
    let machine = Machine::with_records("dir-early-copy", &[]);
    machine.shell("cp -a a/journal stopped");
    let node = machine.start("a,b", &[]);
    machine.run(&node, "cp -a a/journal running; chronik produce later x");
    drop(node);

    for copy in ["stopped", "running"] {
        machine.refuses("a,b", &[&format!("journal.dir={copy}")], "lacks its last records");
    }
    machine.shell("mv a/journal moved");
    let node = machine.start("a,b", &["journal.dir=moved"]);
    assert_eq!(machine.run(&node, "chronik consume later --all"), "x\n");
}

#[test]
fn a_copy_from_before_a_clean_stop_is_refused_in_any_place() {
    let machine = Machine::with_records("dir-running-copy", &[]);
    let run_and_copy = |settings: &[&str], journal: &str, copy: &str| {
        let node = machine.start("a,b", settings);
        machine.run(&node, &format!("cp -a {journal} {copy}; chronik produce later x"));
        node.stop();
    };

    run_and_copy(&[], "a/journal", "early");
    machine.shell("mv a/journal moved");
    machine.refuses("a,b", &["journal.dir=early"], "outdated copy");

    run_and_copy(&["journal.dir=moved"], "moved", "onward");
    machine.refuses("a,b", &["journal.dir=onward"], "outdated copy");
    machine.shell("mv onward a/journal");
    machine.refuses("a,b", &[], "outdated copy");

    machine.shell("rm -r a/journal");
    let node = machine.start("a,b", &["journal.dir=moved"]);
    assert_eq!(machine.run(&node, "chronik consume later --all"), "x\nx\n");
}

#[test]
fn a_copy_from_before_a_crash_is_refused_in_another_place() {
    let machine = Machine::with_records("dir-crash-copy", &[]);
    let node = machine.start("a,b", &[]);
    machine.run(&node, "cp -a a/journal early; chronik produce later x");
    let noted = machine.shell("cat a/journal-position");
    machine.run(&node, "chronik produce later y");
    wait_until("a later position", || machine.shell("cat a/journal-position") != noted);
    drop(node);

    machine.shell("mv a/journal moved");
    machine.refuses_journal("a,b", &["journal.dir=early"], "lacks its last records");
    let node = machine.start("a,b", &["journal.dir=moved"]);
    assert_eq!(machine.run(&node, "chronik consume later --all"), "x\ny\n");
}

#[test]
fn a_snapshot_in_the_place_of_the_journal_is_refused_and_its_skip_keeps_the_segments() {
    const JOURNAL: &str = "journal.dir=fast";
    // The snapshot is from the run that has crashed, or from the one before.
    for is_of_earlier_run in [false, true] {
        let machine = Machine(Directory::new("dir-restored-journal"));
        let admin = format!("127.0.0.1:{}", free_port());
        let start = || machine.start("a", &[JOURNAL, &format!("admin.listener={admin}")]);
        let count = |node: &Node| machine.run(node, "chronik consume orders --all").lines().count();
        let mut node = start();
        machine.run(&node, "chronik topic create orders -p 1 && seq 100 | chronik produce orders");
        machine.shell(&format!("kill -STOP {0}; cp -a fast snapshot; kill -CONT {0}", node.id()));
        if is_of_earlier_run {
            drop(node);
            node = start();
        }

        machine.run(&node, "seq 101 200 | chronik produce orders");
        chronik_env::http::post_form(&format!("http://{admin}/flush"), None, "").unwrap();
        let noted = machine.shell("cat a/journal-position");
        machine.run(&node, "chronik produce orders only-in-the-journal");
        wait_until("a later position", || machine.shell("cat a/journal-position") != noted);
        drop(node);

        machine.shell("mv fast original; cp -a snapshot fast");
        if is_of_earlier_run {
            machine.refuses("a", &[JOURNAL], "if that one is lost, remove a/journal-starts");
            machine.shell("rm a/journal-starts");
        }
        machine.refuses_journal(
            "a",
            &[JOURNAL],
            "if you still have the original, use that instead",
        );
        // The first remedy, on a copy of the node.
        machine.shell("cp -a a second");
        assert_eq!(count(&machine.start("second", &["journal.dir=original"])), 201);

        let journal = |verb| {
            let program = env!("CARGO_BIN_EXE_chronik");
            machine.shell(&format!(
                "env -i {program} journal {verb} --data-dir a --override {JOURNAL}"
            ))
        };
        assert!(journal("inspect").contains("DAMAGED"));
        assert!(journal("skip").contains("have the offsets below 200."));
        for expected in [200, 201] {
            let node = start();
            assert_eq!(count(&node), expected);
            machine.run(&node, "chronik produce orders later");
            chronik_env::http::post_form(&format!("http://{admin}/flush"), None, "").unwrap();
        }
    }
}

#[test]
fn a_second_journal_is_refused_until_it_is_removed() {
    const FILES: &str = "for name in journal metadata-snapshots incarnations features";
    let machine = Machine::with_records("dir-journals", &[]);
    // The files that release 0.10.0 writes with `log.dirs=b,a`.
    machine.shell("mkdir other; cp b/meta.properties other");
    let other = machine.start("other", &[]);
    wait_until("the features are stored", || machine.0.0.join("other/features").exists());
    drop(other);
    machine.shell(&format!("{FILES}; do mv other/$name b; done"));
    machine.refuses("a,b", &[], "two journals, a/journal and b/journal");
    machine.refuses("b,a", &[], "docs/operations.md#two-journals");
    machine.shell(&format!("{FILES}; do mv b/$name other; done"));
    machine.has_all_records("b,a", &[]);
}

#[test]
fn a_replaced_second_disk_is_filled_from_the_other_replicas() {
    let disks = Directory::new("dir-lost-disks");
    let [a, b, old] = ["a", "b", "old"].map(|name| disks.0.join(name));
    let dirs = format!("log.dirs={},{}", a.display(), b.display());
    let mut cluster = Cluster::start_each("dir-lost", [&[FLUSH_SOON, &dirs], &[], &[]]);
    cluster.run("topic create orders -p 2 -r 3");
    let lines: String = (0..3_000).map(|n| format!("{n:01000}\n")).collect();
    for partition in 0..2 {
        let mut produce = cluster.command(&format!("produce orders -p {partition}"));
        let mut produce = produce.stdin(Stdio::piped()).spawn_guarded();
        produce.stdin.take().unwrap().write_all(lines.as_bytes()).unwrap();
        assert!(produce.wait().unwrap().success());
    }
    let partition = (0..2).find(|n| b.join(format!("orders-{n}")).exists()).unwrap();
    cluster.kill(1);
    fs::rename(&b, &old).unwrap();

    cluster.start_node(1, &[&dirs]);
    cluster.wait_for_output("partition list --under-replicated", "orders");
    cluster.run(&format!("produce orders -p {partition} last"));
    let health = wait_for_text("cluster health", "log.dirs.lost=", || {
        String::from_utf8(cluster.command("cluster health").output().unwrap().stdout).unwrap()
    });
    let remedy = health.split_whitespace().find(|word| word.starts_with("log.dirs.lost=")).unwrap();
    cluster.kill(1);
    cluster.start_node(1, &[&dirs, remedy.trim_end_matches('.')]);
    wait_until("the new directory has a journal", || b.join("volume-journal").exists());
    cluster.wait_until_healthy();
    assert_eq!(cluster.run("partition verify"), "");

    cluster.kill(1);
    cluster.start_node(1, &[&format!("{dirs},{}", old.display())]);
    cluster.wait_for_log(1, "old was given up as lost");
    cluster.kill(1);
    cluster.start_node(1, &[&dirs]);
    cluster.wait_until_healthy();
    cluster.run(&format!("partition move orders:{partition} --to 1 --yes"));
    cluster.expect("partition list orders -f %{replicas}", 0, "[1]");
    assert!(cluster.run(&format!("consume orders -p {partition} --all")) == lines + "last\n");
}

#[test]
fn a_disk_returns_after_a_start_without_it() {
    let mut cluster = Cluster::start("dir-late-mount", &[]);
    // A node that has not become a voter yet would join again like a new one.
    cluster.wait_for_output("cluster voters -f %{node}", "3");
    cluster.run("topic create replicated -p 1 -r 3");
    cluster.run("topic create orders -p 1 -r 1");
    cluster.run("partition move orders:0 --to 3 --yes");
    cluster.expect("partition list orders -f %{replicas}", 0, "[3]");
    cluster.run("produce orders only-copy");
    let [mount, disk] = ["3", "disk"].map(|name| cluster.directory.0.join(name));
    cluster.kill(3);
    fs::rename(&mount, &disk).unwrap();
    cluster.start_node(3, &[]);
    cluster.wait_for_log(3, "connected to a leader");
    cluster.accept_loss("orders-0");
    cluster.kill(3);
    fs::remove_dir_all(&mount).unwrap();
    fs::rename(&disk, &mount).unwrap();
    cluster.start_node(3, &[]);
    cluster.wait_for_log(3, "docs/operations.md#data-directories");
    let log = fs::read_to_string(cluster.directory.0.join("3.log")).unwrap();
    let remedy = log.split(' ').find(|word| word.starts_with("log.dirs.lost=")).unwrap();
    cluster.kill(3);
    cluster.start_node(3, &[remedy]);
    // The empty directory can have had records.
    cluster.accept_loss("orders-0");
    cluster.expect("consume orders --all", 0, "only-copy");
}

#[test]
fn a_topic_with_flush_messages_loses_nothing_on_a_node_with_write_caching() {
    let machine = Machine(Directory::new("dir-flush-messages"));
    let node = machine.start("a", &["write.caching=all"]);
    machine.run(&node, "chronik topic create orders -p 1 -c flush.messages=1");
    machine.run(&node, "for batch in 1 2 3 4 5; do seq 60 | chronik produce orders; done");
    drop(node);
    let node = machine.start("a", &["write.caching=all"]);
    assert_eq!(machine.run(&node, "chronik consume orders --all | wc -l").trim(), "300");
}

impl Machine {
    /// The setting that gives up a directory.
    fn give_up(&self, dir: &str) -> String {
        let id = self.shell(&format!("sed -n s/directory.id=//p {dir}/meta.properties"));
        format!("log.dirs.lost={}", id.trim())
    }

    /// Stops a node in order.
    fn stop(&self, node: &Node) {
        self.shell(&format!("kill {}", node.id()));
        let contents = || fs::read_to_string(self.0.0.join("a/directory-contents")).unwrap();
        wait_until("the node records its directories", || contents().contains("final="));
    }
}

#[test]
fn a_drained_directory_stays_empty_and_is_removed_without_a_loss() {
    for settings in [&[][..], &[ONE_JOURNAL]] {
        let machine = Machine::with_records("dir-drain", settings);
        let node = machine.start("a,b", settings);
        machine.run(&node, "chronik topic create idle -p 4 && chronik topic create later -p 4");
        machine.run(&node, "chronik partition move-dir idle:0 --node 1 --to b --yes");
        machine.run(&node, "chronik partition drain-dir b --node 1 --yes");
        let fill = |topic: &str| {
            format!("for p in 0 1 2 3; do {RECORDS} | chronik produce {topic} -p $p; done")
        };
        machine.run(&node, &fill("idle"));
        for (command, text) in [
            ("partition move-dir orders --node 1 --to b --yes", "b is cordoned"),
            ("partition drain-dir a --node 1 --yes", "no other data directory"),
            ("config set broker/1 cordoned.log.dirs=typo --yes", "entries of log.dirs: a, b"),
        ] {
            let output = node.shell(&format!("chronik {command}"), &machine.0.0);
            assert!(output.code != 0 && output.text.contains(text), "{}", output.text);
        }
        drop(node);
        let node = machine.start("a,b", settings);
        machine.run(&node, &fill("later"));
        machine.stop(&node);
        drop(node);

        machine.refuses("a", settings, "It had no records. To give it up");
        let node = machine.start("a", &[settings, &[&machine.give_up("b")]].concat());
        for topic in ["orders", "idle", "later"] {
            let count = machine.run(&node, &format!("chronik consume {topic} --all | wc -l"));
            assert_eq!(count.trim(), "12000", "{topic}");
        }
        machine.run(&node, "chronik topic create new");
    }
}

#[test]
fn the_replicas_of_a_lost_directory_are_named_before_and_after_they_are_given_up() {
    let machine = Machine::with_records("dir-named", &[]);
    machine.stop(&machine.start("a,b", &[]));
    let names = machine.shell("ls b | grep ^orders-").trim().replace('\n', ", ");
    machine.refuses("a", &[], &format!("of this node: {names}"));
    let node = machine.start("a", &[&machine.give_up("b")]);
    wait_for_text("the events", &names, || {
        node.shell("chronik events | grep 'given up'", &machine.0.0).text
    });
}

#[test]
fn a_node_whose_file_cordons_all_directories_gets_no_topics() {
    let machine = Machine(Directory::new("dir-all-cordoned"));
    let node = machine.start("a,b", &["cordoned.log.dirs=*"]);
    let create = || node.shell("chronik topic create orders", &machine.0.0);
    assert!(create().text.contains("cordoned"));
    machine.run(&node, "chronik config set broker/1 cordoned.log.dirs=a --yes");
    machine.run(&node, "chronik topic create orders");
}

#[test]
fn a_quiet_node_ends_when_its_directory_or_journal_is_unmounted() {
    for (mount, settings) in [("a", &[][..]), ("fast", &["journal.dir=fast"])] {
        let machine = Machine(Directory::new("dir-unmounted"));
        let node = machine.start("a", settings);
        machine.run(&node, "chronik cluster health --wait 20s");
        machine.shell(&format!("mv {mount} disk; mkdir {mount}"));
        wait_until("the node ends", || TcpStream::connect(&node.address).is_err());
    }
}

#[test]
fn relative_directories_are_listed_as_absolute_ones_and_have_both_names() {
    let directory = Directory::new("relative-dirs");
    let mut program = Command::new(env!("CARGO_BIN_EXE_chronik"));
    program.env_clear().current_dir(&directory.0);
    let settings =
        ["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener=", "schema.registry.listener="];
    let node = Node::start_command(&mut program, "./one,two".as_ref(), &settings);
    let run = |command: &str| {
        let output = node.shell(&format!("chronik {command}"), &directory.0);
        assert_eq!(output.code, 0, "{command}: {}", output.text);
        output.text
    };
    let absolute = |name| directory.0.canonicalize().unwrap().join(name).display().to_string();
    run("produce orders first");

    for (target, listed) in [("two", "two"), ("./one", "one"), (&absolute("two"), "two")] {
        run(&format!("partition move-dir orders --node 1 --to {target} --wait"));
        let dirs = run("partition dirs orders");
        assert!(dirs.contains(&absolute(listed)), "{target}: {dirs}");
    }

    run("partition drain-dir two --node 1 --yes");
    assert!(run("partition dirs orders").contains(&absolute("one")));
}

impl Machine {
    /// The name of the data directory of each replica of a topic.
    fn listed_dirs(&self, node: &Node, topic: &str) -> String {
        let listed = self.run(node, &format!("chronik partition dirs {topic} -f json"));
        let replicas: Vec<serde_json::Value> = serde_json::from_str(&listed).unwrap();
        let name = |replica: &serde_json::Value| replica["directory"].as_str()?.chars().last();
        replicas.iter().filter_map(name).collect()
    }
}

#[test]
fn replicas_without_records_are_listed_where_their_records_will_be() {
    for settings in [&[][..], &[ONE_JOURNAL]] {
        let machine = Machine(Directory::new("dir-planned"));
        let node = machine.start("a,b", settings);
        machine.run(&node, "chronik topic create orders -p 5");
        let listed = machine.listed_dirs(&node, "orders");
        assert!((2..=3).contains(&listed.matches('b').count()), "{listed}");

        // In this order, a choice at the first write would give other directories.
        let fill = format!("for p in 3 1 4 2 0; do {RECORDS} | chronik produce orders -p $p; done");
        machine.run(&node, &fill);
        assert_eq!(machine.listed_dirs(&node, "orders"), listed);

        machine.run(&node, "chronik topic create before -p 4");
        machine.run(&node, "chronik config set broker/1 cordoned.log.dirs=b --yes");
        machine.run(&node, "chronik topic create after -p 4");
        assert!(machine.listed_dirs(&node, "before").contains('b'));
        assert_eq!(machine.listed_dirs(&node, "after"), "aaaa");
    }
}

#[test]
fn the_throttle_holds_for_the_move_of_records_that_are_not_flushed_yet() {
    let machine = Machine(Directory::new("dir-throttled"));
    let node = machine.start("a,b", &["memory.unflushed.bytes=268435456"]);
    let throttle = "replica.alter.log.dirs.io.max.bytes.per.second";
    machine.run(&node, &format!("chronik config set broker/1 {throttle}=1 --yes"));
    machine.run(&node, "chronik topic create orders -p 1");
    machine.run(&node, "seq -f %01000.0f 7000 | chronik produce orders");
    let target = if machine.listed_dirs(&node, "orders") == "a" { "b" } else { "a" };

    machine.run(&node, &format!("chronik partition move-dir orders --node 1 --to {target} --yes"));
    let replica = || machine.run(&node, "chronik partition dirs orders -f json");
    let has_begun = |listed: &String| !listed.contains("\"copied_bytes\": 0");
    let listed = wait_for("the first step of the move", replica, has_begun);
    assert!(!listed.contains("\"moving_to\": null"), "{listed}");

    machine.run(&node, &format!("chronik config unset broker/1 {throttle} --yes"));
    wait_for_text("the end of the move", "\"moving_to\": null", replica);
    assert_eq!(machine.listed_dirs(&node, "orders"), target);
    assert_eq!(machine.run(&node, "chronik consume orders --all | wc -l").trim(), "7000");
}

#[test]
fn a_move_holds_for_replicas_without_records_after_a_restart() {
    let machine = Machine(Directory::new("dir-idle-move"));
    let node = machine.start("a,b", &[]);
    machine.run(
        &node,
        "chronik topic create idle -p 6 && chronik partition move-dir idle --node 1 --to b --wait",
    );
    machine.stop(&node);
    drop(node);

    let node = machine.start("a,b", &[]);
    machine.run(&node, "for p in 0 1 2 3 4 5; do chronik produce idle first -p $p; done");
    assert_eq!(machine.listed_dirs(&node, "idle"), "bbbbbb");
}

#[test]
fn the_move_of_a_replica_without_records_ends_with_its_topic() {
    let machine = Machine(Directory::new("dir-idle-deleted"));
    let node = machine.start("a,b", &[]);
    machine.run(
        &node,
        "chronik topic create idle -p 6 && chronik partition move-dir idle --node 1 --to b --wait",
    );
    let requests = || machine.shell("ls b/.moving");
    assert!(requests().contains("idle-"));

    machine.run(&node, "chronik topic delete idle --yes");

    wait_for("the end of the requests", requests, |names| !names.contains("idle-"));
}

#[test]
fn a_move_fails_for_the_replicas_of_an_offline_directory() {
    let machine = Machine::with_records("dir-offline-move", &[]);
    machine.shell("mv b away");
    let node = machine.start("a,b", &[]);

    let output = node.shell("chronik partition move-dir orders --node 1 --to a", &machine.0.0);
    assert!(output.code != 0 && output.text.contains("is offline"), "{}", output.text);
}

#[test]
fn the_command_line_shows_the_default_of_a_throttle() {
    let machine = Machine(Directory::new("default-throttle"));
    let node = machine.start("a", &[]);
    let value =
        machine.run(&node, "chronik config get broker/1 follower.replication.throttled.rate");
    assert_eq!(value.trim(), i64::MAX.to_string());
}
