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
