//! `chronik topic copy`.

use super::safeguards::{fill_as_librdkafka, with_payments};
use crate::inputs::Shell;

#[test]
fn only_committed_records_are_copied() {
    let shell = with_payments("copy-committed");
    shell.expect("chronik topic copy payments copy --dry-run", 0, "Would copy 2 records to copy.");
    shell.expect("chronik topic copy payments missing", 8, "`chronik topic create missing -p 1`");

    shell.expect("chronik topic copy payments copy -g c", 0, "leaves out the last 1 offset");
    shell.run("chronik transaction abort open --yes && chronik produce payments later");
    shell.run("chronik consume payments --committed --from start -n 3");
    shell.expect("chronik topic copy payments copy -g c", 0, "Copied 1 record");
    shell.expect("chronik topic copy payments copy -g c", 0, "Copied 0 records.");

    assert_eq!(shell.run("chronik consume copy --all"), "plain\npaid\nlater\n");
    shell.expect("chronik group describe c -f json", 0, r#""lag": 0"#);
}

#[test]
fn keys_stay_with_the_partitioner_of_their_producers() {
    let shell = Shell::start("copy-placement", &[]);
    fill_as_librdkafka(&shell, "t");
    shell.run("chronik topic create same -p 6 && chronik topic create fewer direct -p 4");
    shell.run("seq 20 | sed 's/$/:v/' | chronik produce direct -K : --partitioner librdkafka");

    shell.run("chronik topic copy t same && chronik topic copy t fewer");
    let places =
        |topic: &str| shell.run(&format!(r"chronik consume {topic} --all -f '%k %p\n' | sort"));
    assert_eq!(places("same"), places("t"));
    assert_eq!(places("fewer"), places("direct"));

    // Now no hash fits the keys of the target.
    shell.run("chronik produce fewer -k 1 -p 0 v && chronik produce fewer -k 1 -p 1 v");
    shell.expect("chronik topic copy t fewer", 0, "That of librdkafka is used.");
}

#[test]
fn an_interrupted_copy_continues_without_a_gap_or_a_duplicate() {
    let shell = Shell::start("copy-interrupted", &[]);
    shell.run("chronik topic create t u && seq 3000 | chronik produce t");

    let first = "chronik topic copy t u -g c --rate 20 & chronik consume u --from start -n 3 > /dev/null; kill $!; wait $!";
    shell.expect(first, 9, "Group c has the progress");
    shell.run("chronik topic copy t u -g c");
    assert_eq!(shell.run("chronik consume u --all"), shell.run("seq 3000"));
}

#[test]
fn a_failure_does_not_move_the_group_over_records() {
    let shell = Shell::start("copy-failures", &[]);
    shell.run(
        "chronik topic create t u && chronik topic create compacted -c cleanup.policy=compact",
    );
    shell.run("seq 5 | chronik produce t");

    shell.expect("chronik topic copy t compacted -g c", 1, "compacted-0");
    shell.expect(
        "chronik topic copy t u -g c --yes --filter '.value.id > 1'",
        1,
        "first at t-0 offset 0",
    );
    shell.expect("chronik topic copy t u -g c --to 2", 0, "Copied 2 records");
    shell.expect("chronik topic copy t u -g c --to 1", 0, "Copied 0 records");

    shell.run("chronik topic trim t --before 3 --yes");
    shell.expect("chronik topic copy t u -g c --filter '.value > 4'", 9, "t-0: offsets 2 to 2");
    assert_eq!(shell.run("chronik consume u --all"), "1\n2\n5\n");
}

#[test]
fn dead_letters_return_to_their_partition() {
    let shell = Shell::start("copy-letters", &[]);
    shell.run("chronik topic create jobs -p 5 -c retention.ms=1h && chronik topic create dead");
    let headers = "-H __dlq.errors.topic=jobs -H __dlq.errors.partition=3 -H __dlq.errors.offset=7";
    for line in [r#"{"value": null}"#, r#"{"value": "job", "timestamp": 1000}"#] {
        shell.run(&format!("echo '{line}' | chronik produce dead --json {headers}"));
    }

    let replay = "chronik topic copy dead --to-header __dlq.errors.topic -g replay";
    let output = shell.expect(replay, 9, "Copied 1 record: jobs-3 offset 0");
    assert!(
        output.contains("jobs-3 offset 7") && output.contains("can delete the copies at once"),
        "{output}"
    );

    shell.run("chronik produce dead other");
    shell.expect(replay, 1, "dead-0 offset 2: the record has no header __dlq.errors.topic");
    shell.expect(
        &format!(r#"{replay} --filter '.headers | has("__dlq.errors.topic")'"#),
        0,
        "Copied 0",
    );
}

#[test]
fn each_remedy_continues_at_the_record_that_has_failed() {
    let shell = Shell::start("copy-remedies", &[]);
    shell.run(
        "chronik topic create t u && chronik produce t -k 10a x && chronik produce t -k 101 y",
    );
    shell.run("head -c 2000000 /dev/zero | chronik produce t -k 10b -z zstd && chronik produce t -k 10c z");
    let copy = |options: &str| format!("chronik topic copy t u -g c {options}");

    shell.expect(&copy(r#"--filter '.key | startswith("10")'"#), 9, "tostring");
    shell.expect(&copy(r#"--filter '.key | tostring | startswith("10")'"#), 9, "`-z zstd`");
    shell.expect(&copy("-z zstd"), 0, "Copied 2 records");
    assert_eq!(shell.run("chronik consume u --all -f '%k '"), "10a 101 10b 10c ");
}

#[test]
fn the_group_of_an_application_is_not_moved_by_accident() {
    let shell = Shell::start("copy-groups", &[]);
    shell.run("chronik topic create t u && seq 5 | chronik produce t && chronik consume t -g billing --from start -n 2");

    shell.expect("chronik topic copy t u -g billing", 2, "will skip the records");
    shell.expect("chronik topic copy t u -g billing --yes", 0, "Copied 3 records");
    shell.expect(
        "chronik topic create v && chronik topic copy t v -g billing",
        2,
        "to this target",
    );
    shell.expect(
        "chronik topic copy t u -g expired",
        0,
        "has no offsets, so the copy begins at the first record",
    );
}

#[test]
fn the_retries_of_a_refused_copy_add_no_duplicates() {
    let shell = Shell::start("copy-refused", &[]);
    shell.run(
        "chronik topic create t -p 2 && chronik topic create u -p 2 -c cleanup.policy=compact",
    );
    shell.run(
        "chronik produce t -p 1 without-key && seq 50 | sed 's/$/:v/' | chronik produce t -K :",
    );

    shell.expect("chronik topic copy t u -g c", 9, "begins at t-1 offset 0");
    // The refusal can end an attempt before it has copied all of the other partition. Each such attempt copies a record.
    let attempt = |_| shell.node.shell("chronik topic copy t u -g c", &shell.directory.0);
    let refused = (0..50).map(attempt).find(|output| output.code != 9).unwrap();
    assert!(refused.code == 1 && refused.text.contains(".key != null"), "{refused:?}");

    shell.run("chronik topic copy t u -g c --filter '.key != null'");
    assert_eq!(shell.run("chronik consume u --all | wc -l"), "50\n");
}
