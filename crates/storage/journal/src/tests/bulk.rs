//! Tests of bulk submissions beside light ones.

use chronik_env::CrashKind;

use super::harness::{TestJournal, append, batch};
use crate::{JournalRecord, LogId, StepOutcome, WriteClass};

fn journal() -> (TestJournal, [LogId; 2]) {
    let mut test = TestJournal::new(1);
    test.options.file_bytes = 4 << 20;
    test.options.first_file_bytes = 4 << 20;
    test.options.max_bytes = 16 << 20;
    test.reopen(CrashKind::PowerCut);
    let logs = [test.new_log(), test.new_log()];
    (test, logs)
}

fn submit(test: &TestJournal, class: WriteClass, log: LogId, record: JournalRecord) -> u64 {
    let reservation = test.journal().try_reserve(class, 0).unwrap();
    test.journal().submit(reservation, class, log, vec![record])
}

fn small(offset: i64) -> JournalRecord {
    append(offset, batch(offset, 10))
}

fn take_durable(test: &TestJournal) -> Vec<u64> {
    let groups = std::mem::take(&mut test.reports.lock().groups);
    groups.iter().flat_map(|group| &group.records).map(|record| record.ticket).collect()
}

#[test]
fn a_light_append_passes_the_bulk_of_other_logs_but_not_that_of_its_own() {
    let (mut test, [heavy, light]) = journal();
    let hold = test.journal().bulk_budget().hold();
    let first = submit(&test, WriteClass::Bulk, heavy, small(0));
    let second = submit(&test, WriteClass::Client, heavy, small(1));
    let other = submit(&test, WriteClass::Client, light, small(0));

    test.step();
    assert_eq!(take_durable(&test), [other]);
    assert_eq!(test.writer.step(), StepOutcome::Idle);

    drop(hold);
    test.step();
    assert_eq!(take_durable(&test), [first, second]);
}

#[test]
fn only_a_shared_disk_gets_bulk_in_pieces() {
    for (is_shared, groups, appends) in [(false, 1, 6), (true, 3, 3)] {
        let (mut test, [heavy, light]) = journal();
        let light_writes = if is_shared { 2 } else { 1 };
        for offset in 0..light_writes {
            test.clock.advance(std::time::Duration::from_secs(1));
            submit(&test, WriteClass::Client, light, small(offset));
            test.step();
            take_durable(&test);
        }
        for offset in 0..6 {
            submit(&test, WriteClass::Bulk, heavy, append(offset, batch(offset, 512 << 10)));
        }

        let in_flight: Vec<_> = std::iter::from_fn(|| test.writer.begin().ok()).collect();
        assert_eq!(in_flight.len(), groups);
        for write in in_flight {
            test.writer.finish(write);
        }
        assert_eq!(take_durable(&test).len(), appends);
    }
}

#[test]
fn a_deletion_and_a_shutdown_wait_for_no_budget() {
    let (mut test, [deleted, kept]) = journal();
    let _hold = test.journal().bulk_budget().hold();
    submit(&test, WriteClass::Bulk, kept, small(0));
    submit(&test, WriteClass::Bulk, deleted, small(0));
    let dropped = submit(&test, WriteClass::Client, deleted, JournalRecord::Drop);
    test.step();
    assert_eq!(take_durable(&test), [dropped]);

    test.shutdown();
    assert_eq!(test.journal().reserved_bytes(), 0);
    assert_eq!(test.reopen(CrashKind::PowerCut).logs[&kept].records.len(), 1);
}

#[test]
fn recovery_reads_past_the_empty_group_of_a_probe() {
    let (mut test, [log, _]) = journal();
    for offset in 0..2 {
        test.journal().probe().unwrap();
        test.step();
        submit(&test, WriteClass::Client, log, small(offset));
        test.step();
    }

    assert_eq!(test.journal().stats().groups, 4);
    assert_eq!(test.reopen(CrashKind::PowerCut).logs[&log].records.len(), 2);
}
