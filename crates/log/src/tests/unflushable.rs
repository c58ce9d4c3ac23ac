//! Tests of logs that refuse appends because a damaged segment prevents their flushes.

use chronik_env::SimDisk;
use chronik_types::{LeaderEpoch, Offset, Purged};

use super::flushing::TestStorage;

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
