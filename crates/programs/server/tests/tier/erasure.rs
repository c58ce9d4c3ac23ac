//! Erasure of journals and of the rows of tables. `tests/tables/test_erasure.py` also searches the store.

use std::{fs, path::Path};

use super::{Store, json};
use crate::{mirror::Site, wait::wait_for};

/// The files below a directory that contain a text.
fn files_with(path: &Path, text: &str) -> Vec<String> {
    let Ok(entries) = fs::read_dir(path) else {
        let bytes = fs::read(path).unwrap_or_default();
        let has_text = bytes.windows(text.len()).any(|part| part == text.as_bytes());
        return Vec::from_iter(has_text.then(|| path.display().to_string()));
    };
    entries.flatten().flat_map(|entry| files_with(&entry.path(), text)).collect()
}

#[test]
fn deleted_records_leave_the_journal_of_a_quiet_node() {
    let site = Site::start(
        "erase-journal",
        &["journal.erase.interval.ms=1000", "log.segment.delete.delay.ms=0"],
    );
    let data = site.directory.0.join("data");
    site.run("topic create kept gone && chronik produce kept value-to-keep && chronik produce gone value-to-erase");
    // A search can miss the record while it moves from the journal to its segment.
    wait_for(
        "the record on disk",
        || files_with(&data, "value-to-erase"),
        |files| !files.is_empty(),
    );

    site.run("topic delete gone --yes");
    wait_for("the erasure", || files_with(&data, "value-to-erase"), Vec::is_empty);
    site.expect("consume kept --all", 0, "value-to-keep");
}

#[test]
fn rows_are_erased_by_key_and_by_value() {
    let store = Store::new("erase-rows");
    let site = store.start("erase-rows", &[]);
    site.run("topic create people -c table.enable=true");
    for (key, mail) in [("1", "ann"), ("2", "bob"), ("1", "ann"), ("3", "cat")] {
        site.run(&format!(r#"produce people -K : <<< '{key}:{{"mail":"{mail}"}}'"#));
    }
    site.run("produce people 'cat is no JSON'");
    let rows = || json(&site, "table status people")[0]["rows"].clone();

    site.expect("table erase people", 2, "--key");
    site.expect("table erase people --where name=ann", 1, "has no column name");
    site.expect("table erase people --key 1 --dry-run", 0, "Would erase 2 rows");
    site.expect("table erase people --key 1", 2, "--yes");
    assert_eq!(rows(), 5);

    let output = site.expect("table erase people --key 1 --yes", 0, "Erased 2 rows");
    assert!(output.contains("The topic still has their offsets in 1 partition"), "{output}");
    site.expect("table erase people --key 1 --yes", 0, "No row of the table people matches");

    site.run("topic trim people --before 4 --yes");
    let output = site.expect(
        "table erase people --where mail=cat --yes",
        0,
        "The topic no longer has their records",
    );
    assert!(output.contains("also occurs in 1 other row"), "{output}");
    assert_eq!(rows(), 2);

    site.run("produce people '{}' && chronik table sync people");
    assert_eq!(rows(), 3);
    site.expect("table verify people --deep", 0, "No fault");
}

#[test]
fn an_erasure_compares_json_and_counts_what_may_remain() {
    let store = Store::new("erase-forms");
    let site = store.start("erase-forms", &[]);
    site.run("topic create people -c table.enable=true");
    site.run(r#"produce people -k '{"id":42}' '{"mail":"zoë"}'"#);
    site.run(r#"produce people -k zoë '{"mail":"bob"}'"#);
    site.run(r#"produce people -k c -H to=zoë '{"mail":"cat"}'"#);
    site.run(r#"produce people -k d '{"mail":"dan","note":"{\"cc\":\"zo\\u00eb\"}"}'"#);

    site.expect(r#"table erase people --key '{ "id": 42 }' --dry-run"#, 0, "Would erase 1 row");
    site.expect("table erase people --where mail=zoë --dry-run", 0, "also occurs in 3 other rows");
    site.expect("table erase people --key zoë --dry-run", 0, "also occurs in 3 other rows");
    site.expect("table erase people --key absent --yes", 0, "Warning: no row matches");

    crate::transactions::transact(&site.node, "open", ("people", "{}"), 0, || None);
    site.run(r#"produce people -k late '{"mail":"eve"}'"#);
    site.expect(
        "table erase people --key late --yes",
        0,
        "has not read 2 offsets behind an open transaction",
    );
}

#[test]
fn trimmed_records_leave_their_segment_and_their_object_although_later_ones_stay() {
    let store = Store::new("erase-trimmed");
    // The first upload can come at any time. One batch, and so one object, has the records on both sides of the trim.
    let intervals = ["journal.erase.interval.ms=1000", "remote.log.upload.interval.ms=3600000"];
    let site = store.start("erase-trimmed", &[&intervals[..], &[super::BACKUP]].concat());
    site.run("topic create people -c retention.ms=365d -c compression.type=uncompressed");
    let values = ["first-to-erase", "second-to-erase", "kept"];
    crate::single_requests::produce_batch(&site, "people", &values);
    crate::transactions::transact(&site.node, "shop", ("people", "aborted"), 0, || Some(false));
    site.run("tier sync && chronik produce people last && chronik tier sync");
    let [old_object] = files_with(&store.0.0, "-to-erase").try_into().unwrap();

    site.run("topic trim people --before 2 --yes && chronik topic alter people -c segment.ms=1000");

    let data = site.directory.0.join("data");
    wait_for("the erasure on the disk", || files_with(&data, "-to-erase"), Vec::is_empty);
    wait_for("the copy", || files_with(&store.0.0, "kept"), |objects| objects.len() == 2);
    site.run("produce people sync && chronik tier sync");
    // The collector would do this after the delete delay, which is at least an hour.
    fs::remove_file(old_object).unwrap();
    assert_eq!(files_with(&store.0.0, "-to-erase"), [""; 0]);
    let committed = "--all --committed -q -f '%o %s,'";
    assert_eq!(site.run(&format!("consume people {committed}")), "2 kept,5 last,6 sync,");
    site.expect("tier verify --deep", 0, "No fault");

    site.run("produce people more && chronik topic delete people --yes && chronik topic restore people --yes");
    assert_eq!(site.run(&format!("consume people {committed}")), "2 kept,5 last,6 sync,7 more,");
}

#[test]
fn a_trim_beyond_the_first_object_erases_the_start_of_the_next() {
    let store = Store::new("erase-second");
    let site =
        store.start("erase-second", &["remote.log.upload.interval.ms=3600000", super::BACKUP]);
    site.run("topic create people -c retention.ms=365d -c compression.type=uncompressed");
    site.run("produce people first && chronik tier sync");
    crate::single_requests::produce_batch(&site, "people", &["to-erase", "kept"]);
    site.run("tier sync && chronik produce people last && chronik tier sync");
    let [old_object] = files_with(&store.0.0, "to-erase").try_into().unwrap();

    site.run("topic trim people --before 2 --yes && chronik topic alter people -c segment.ms=1000");

    wait_for("the copy", || files_with(&store.0.0, "kept"), |objects| objects.len() == 2);
    assert_eq!(files_with(&store.0.0, "to-erase"), [old_object]);
    assert_eq!(site.run("consume people --all -q -f '%o %s,'"), "2 kept,3 last,");
}

#[test]
fn a_node_deletes_the_log_of_a_topic_that_was_deleted_without_it_and_reports_other_orphans() {
    let mut cluster = crate::program::Cluster::start("missed-deletion", &[]);
    cluster.run("topic create gone moved -p 1 -r 3");
    cluster.run("produce gone value");
    cluster.run("produce moved moved-value");
    cluster.stop(3);
    cluster.run("topic delete gone --yes");
    cluster.run("partition move moved:0 --to 1,2 --yes");

    cluster.start_node(3, &[]);

    cluster.retry_until("doctor", 0, "belongs to none of its replicas");
    let data = cluster.directory.0.join("3");
    let entries = fs::read_dir(&data).unwrap().map(|entry| entry.unwrap().path());
    let strays: Vec<_> =
        entries.filter(|path| path.to_str().unwrap().ends_with("-stray")).collect();
    let [stray] = strays.try_into().unwrap();
    assert_eq!(files_with(&stray, "moved-value").len(), 1);

    fs::remove_dir_all(stray).unwrap();
    wait_for(
        "the end of the notice",
        || cluster.run("cluster health"),
        |text| !text.contains("-stray"),
    );
}
