//! Tests of the memory and the directories of deleted logs.

use std::sync::Arc;

use chronik_env::{Disk as _, OpenMode, SimDisk};
use chronik_journal::WriteClass;
use chronik_types::{TopicId, TopicPartition, Uuid};

use super::flushing::TestStorage;
use crate::LogConfig;

#[test]
fn no_table_keeps_an_entry_of_a_deleted_log() {
    let mut test = TestStorage::open(SimDisk::new(1));
    let storage = test.storage.clone();
    let unused = Arc::clone(&test.log);
    let entries = || {
        let shared = &storage.shared;
        let registry = storage.shared.registry.read();
        [
            ("journal", shared.journal.log_count()),
            ("logs by ID", registry.by_id.capacity() / 16),
            ("open logs", registry.open.capacity() / 16),
            ("cached bytes", shared.cache.bytes()),
            ("dirty logs", shared.dirty.len()),
            ("compaction schedule", shared.compactions.entries()),
        ]
    };
    let before = entries();
    let mut logs = Vec::new();
    let config = Arc::new(LogConfig { cleanup_compact: true, ..LogConfig::default() });
    for number in 0..40 {
        let partition =
            TopicPartition { topic_id: TopicId(Uuid([100 + number; 16])), partition: 0 };
        let name = format!("topic{number}");
        let listener = Arc::clone(&unused.listener);
        let opened =
            storage.open_log(partition, &name, Arc::clone(&config), WriteClass::Client, listener);
        test.log = opened.unwrap();
        test.append(0);
        logs.push((partition, Arc::downgrade(&test.log)));
        if number == 20 {
            test.sync_journal();
            storage.flush_all().unwrap();
        }
    }
    test.log = unused;
    test.sync_journal();
    assert!(entries().iter().zip(&before).all(|(now, before)| now > before), "{:?}", entries());
    for (partition, _) in &logs {
        storage.delete_log(*partition).unwrap();
    }
    test.sync_journal();
    assert!(storage.flush_round().errors.is_empty());
    assert_eq!(entries(), before);
    assert!(logs.iter().all(|(_, log)| log.strong_count() == 0));
    assert_eq!(test.crash().storage.shared.journal.log_count(), 0);
}

#[test]
fn a_name_in_another_case_gets_its_directory_only_after_the_deletion() {
    // The simulated disk only appears to ignore case.
    let disk = SimDisk::new(1);
    disk.create_dir_all("/data/a".as_ref()).unwrap();
    disk.open("/data/a/.LOCK".as_ref(), OpenMode::CREATE).unwrap();
    let mut test = TestStorage::open(disk);
    test.append(0);
    test.sync_journal();
    test.log.flush().unwrap();

    let first = test.log.partition;
    test.log = test.open_log(8, "Topic");
    test.append(0);
    test.sync_journal();
    assert!(test.log.flush().unwrap_err().to_string().contains("ignores case"));
    assert_eq!(test.storage.shared.dirs.names(), ["topic-0"]);

    test.storage.delete_log(first).unwrap();
    test.sync_journal();
    test.log.flush().unwrap();
    assert_eq!(test.storage.shared.dirs.names(), ["Topic-0"]);
}
