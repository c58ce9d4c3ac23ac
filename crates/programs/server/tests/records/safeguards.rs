//! Results of `produce` and `consume` that would be wrong without an error.

use crate::{inputs::Shell, program::Cluster, transactions::transact};

/// The topic `payments`, with one record each of an aborted, a committed and an open transaction.
pub fn with_payments(name: &str) -> Shell {
    let shell = Shell::start(name, &[]);
    shell.run("chronik topic create payments copy && chronik produce payments plain");
    for (id, commits) in [("failed", Some(false)), ("paid", Some(true))] {
        transact(&shell.node, id, ("payments", id), 0, || commits);
    }
    shell.run("chronik consume payments --committed --from start -n 2");
    transact(&shell.node, "open", ("payments", "open"), 0, || None);
    shell
}

/// Six partitions, with the keys 1 to 20 where librdkafka puts them.
pub fn fill_as_librdkafka(shell: &Shell, topic: &str) {
    shell.run(&format!("chronik topic create {topic} -p 6"));
    shell.run(&format!(
        "seq 20 | sed 's/$/:v/' | chronik produce {topic} -K : --partitioner librdkafka"
    ));
}

#[test]
fn a_pipe_commits_no_aborted_or_open_record() {
    let shell = with_payments("outcomes");

    let lines = shell.run("chronik consume payments --all --json");
    let marks: Vec<_> = lines
        .lines()
        .map(|line| line.split_once(r#""transaction":"#).map(|(_, mark)| mark))
        .collect();
    assert_eq!(marks, [None, Some(r#""aborted"}"#), None, Some(r#""pending"}"#)]);
    for format in ["table", "csv", "parquet"] {
        let note = "1 record of aborted transactions and 1 record of open transactions";
        shell.expect(&format!("chronik consume payments --all -f {format} > /dev/null"), 0, note);
    }

    let copy = "chronik consume payments --all --json | chronik produce copy --json";
    let output = shell.expect(copy, 9, "left out 1 record of open transactions");
    assert!(output.contains("Left out 1 record of aborted transactions."), "{output}");
    assert_eq!(shell.run("chronik consume copy --all"), "plain\npaid\n");
    shell.expect(
        "chronik consume payments --to 5 --json | chronik produce copy --json",
        0,
        "Left out 1",
    );
}

#[test]
fn a_tombstone_reaches_the_partition_of_its_key() {
    let shell = Shell::start("tombstones", &[]);
    fill_as_librdkafka(&shell, "t");
    // CRC32 of "1" is 0x83dcefb7.
    assert_eq!(
        shell.run(r"chronik consume t --all -k 1 -f '%p\n'"),
        format!("{}\n", 0x83dc_efb7_u32 % 6)
    );

    shell.expect("seq 20 | chronik produce t --tombstone", 0, "the partitioner of librdkafka");
    let places =
        shell.run(r"chronik consume t --all -f '%k %p\n' | sort | uniq -c | grep -c ' 2 '");
    assert_eq!(places, "20\n");

    let line = r#"echo '{"key": "1", "value": null}' | chronik produce t --json -q"#;
    shell.expect(line, 0, "can miss the partition that has its key");
    shell.run("chronik topic alter t -p 7 --yes");
    let partition = 0x83dc_efb7_u32 % 6;
    shell.expect(
        "chronik produce t -k 1 --tombstone",
        0,
        &format!("Produced 1 record: t-{partition} "),
    );
}

#[test]
fn a_filter_that_fails_is_reported() {
    let shell = Shell::start("filter-failures", &[]);
    shell
        .run(r#"printf '%s\n' '101:{"name":"ann"}' '102:{"name":"bob"}' | chronik produce t -K :"#);

    for range in ["--all", "-n 1", "--all -f csv"] {
        let command = format!(r#"chronik consume t {range} --filter '.key | startswith("10")'"#);
        let output = shell.expect(&command, 1, "failed for 2 of 2 records");
        assert!(output.contains("tostring"), "{output}");
    }
    shell.expect(
        r#"chronik consume t --all --filter '.key | tostring | startswith("10")'"#,
        0,
        "bob",
    );

    shell.run("chronik produce t 'ann as text'");
    let output = shell.expect(
        r#"chronik consume t --all --filter '.value | contains("ann")'"#,
        0,
        "failed for 2 of 3",
    );
    assert!(output.contains("ann as text"), "{output}");
}

#[test]
fn records_with_a_rate_are_sent_while_the_command_runs() {
    let shell = Shell::start("rate", &[]);
    shell.run("chronik topic create t && seq 500 > lines");

    // The producer needs more than eight minutes, so it is still running when it is killed.
    let script = "chronik produce t --rate 1 --file lines & timeout 60 chronik consume t --from start -n 2 && kill $!";
    assert_eq!(shell.run(script), "1\n2\n");
}

#[test]
fn the_commits_of_a_group_without_members_are_seen() {
    let shell = Shell::start("checkpoints", &[]);
    shell.run("seq 100000 | chronik produce t && chronik group seek job --topic t --to start -y");
    shell.expect("chronik why group job --for 100ms", 0, "has committed no offset");

    let checkpoints = "while [ ! -e done ]; do chronik group seek job --to +1 -y > /dev/null; done";
    let script = format!(
        "({checkpoints}) & until chronik why group job --for 1s | grep 'are read'; do :; done; touch done; wait"
    );
    shell.expect(&format!("timeout 60 bash -c \"{script}\""), 0, "but commits offsets");
}

#[test]
fn new_topics_and_single_replicas_are_named() {
    let shell = Shell::start("created", &[]);
    shell.expect("chronik produce t x", 0, "Created topic t with 1 partition.");
    assert!(!shell.run("chronik produce t x && chronik topic create u").contains("Warning"));
    assert!(!shell.run("chronik produce t x").contains("Created"));

    let cluster = Cluster::start("single-replica", &[]);
    cluster.expect("topic create safe -r 3 --dry-run", 0, "3 replicas");
    let warnings =
        |arguments| String::from_utf8(cluster.command(arguments).output().unwrap().stderr).unwrap();
    assert!(
        warnings("topic create alone -r 1").contains("`chronik topic alter alone --replicas 3`")
    );
    assert_eq!(warnings("topic create safe -r 3"), "");
}
