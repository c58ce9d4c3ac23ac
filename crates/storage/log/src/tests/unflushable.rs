//! Tests of logs that refuse appends because a damaged segment prevents their flushes.

use std::path::Path;
use std::sync::Arc;

use chronik_env::{Disk as _, SimDisk};
use chronik_journal::WriteClass;
use chronik_protocol::batch::{BatchBuilder, assign_base_offset};
use chronik_types::{LeaderEpoch, Offset, Purged, Timestamp, TopicPartition};

use super::flushing::{TestListener, TestStorage, journal_options};

/// A log with two records in a segment for which a flush has failed.
fn unflushable_log() -> TestStorage {
    let mut test = TestStorage::open(SimDisk::new(1));
    append_and_flush(&mut test);
    append_and_flush(&mut test);
    test.log.lock().unflushable_segment = Some(Offset(0));
    assert!(test.log.lock().check_appendable().is_err());
    test
}

fn append_and_flush(test: &mut TestStorage) {
    test.append(1);
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
}

#[test]
fn appends_continue_when_the_damaged_segment_is_removed() {
    let removals: [fn(&mut TestStorage); 4] = [
        |test| test.log.reset(Offset(9), LeaderEpoch(1), Purged::default()).unwrap(),
        |test| test.log.reset(Offset(0), LeaderEpoch(1), Purged::default()).unwrap(),
        |test| test.log.truncate(Offset(0)).unwrap(),
        |test| {
            test.log.set_start(Offset(2)).unwrap();
            for _ in 0..2 {
                test.sync_journal();
                assert!(test.storage.retention_round().errors.is_empty());
            }
        },
    ];
    for remove in removals {
        let mut test = unflushable_log();
        remove(&mut test);

        let end = test.log.end();
        append_and_flush(&mut test);
        append_and_flush(&mut test);
        assert_eq!(test.log.end().0, end.0 + 2);
    }
}

#[test]
fn appends_stay_refused_while_a_part_of_that_segment_remains() {
    let test = unflushable_log();
    test.log.truncate(Offset(1)).unwrap();
    assert!(test.log.lock().check_appendable().is_err());
}

/// Appends to the metadata log until the journal has written twice its size. Returns whether all were admitted.
fn metadata_log_passes_the_journal(test: &mut TestStorage) -> bool {
    let listener = Arc::<TestListener>::default();
    let class = WriteClass::Metadata;
    let opened =
        test.storage.open_log(TopicPartition::METADATA, "meta", Arc::default(), class, listener);
    let log = opened.unwrap();

    while test.storage.stats().journal.bytes < 2 * journal_options().max_bytes {
        let mut builder = BatchBuilder::new();
        builder.append(Timestamp(1), None, Some(b"a change"), &[]).unwrap();
        let mut batch = builder.build().unwrap();
        assign_base_offset(&mut batch, log.end(), LeaderEpoch(1));

        test.storage.flush_round();
        let Some(mut permit) = test.storage.try_admit(class, batch.len()) else { return false };
        log.append_at(&mut permit, batch).unwrap();
        test.sync_journal();
    }
    true
}

#[test]
fn the_metadata_log_continues_while_a_damaged_log_blocks_the_journal() {
    let mut test = TestStorage::open(SimDisk::new(1));
    append_and_flush(&mut test);
    // These records are too large for a copy within the journal.
    test.append_value(1, &[7; 20 << 10]);
    test.sync_journal();
    let segment = Path::new("/data/a/topic-0/00000000000000000000.log");
    test.disk.write_atomically(segment, &[0; 73]).unwrap();

    // After a start, the first flush reads the end of the segment.
    let mut test = test.crash();
    assert!(metadata_log_passes_the_journal(&mut test));
    assert!(test.log.lock().is_unflushable());
    assert!(test.storage.try_admit(WriteClass::Internal, 1).is_none(), "others keep their limit");

    // A node that starts with this journal must register before it can repair the log.
    let mut test = test.crash();
    assert!(metadata_log_passes_the_journal(&mut test));
    assert_eq!(test.log.end(), Offset(2));
}

#[test]
fn the_metadata_log_continues_while_an_unopened_log_blocks_the_journal() {
    let mut test = TestStorage::open(SimDisk::new(1));
    let unopened = test.open_log(8, "unopened");
    let tp = unopened.partition();
    test.log = unopened;
    test.append(1);
    test.sync_journal();

    let mut test = test.crash();
    assert!(metadata_log_passes_the_journal(&mut test));
    assert_eq!(test.storage.logs_blocking_journal(), [tp]);
}
