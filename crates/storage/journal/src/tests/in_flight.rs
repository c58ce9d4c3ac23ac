//! Tests of several groups in flight.

use std::path::Path;
use std::sync::Arc;

use chronik_env::{CrashKind, DiskFault};
use parking_lot::Mutex;

use super::harness::{TestJournal, append, batch};
use crate::file_header::{GROUPS_IN_FLIGHT_MAX, HEADER_BYTES};
use crate::{GroupWrite, InspectItem, JournalOpenError, LogId, StepOutcome, inspect};

const FIRST_FILE: &str = "/data/journal/0000000000.journal";

fn journal() -> (TestJournal, LogId) {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    (test, log)
}

fn begin(test: &mut TestJournal, log: LogId, offset: i64) -> Option<GroupWrite> {
    test.submit(log, vec![append(offset, batch(offset, 10))]);
    test.writer.begin().ok()
}

#[test]
fn the_groups_in_flight_are_limited() {
    let (mut test, log) = journal();
    let writes: Vec<_> = (0..9).filter_map(|offset| begin(&mut test, log, offset)).collect();
    assert_eq!(writes.len(), GROUPS_IN_FLIGHT_MAX);
}

#[test]
fn a_synced_group_waits_for_the_earlier_one_whose_stall_stays_visible() {
    let (mut test, log) = journal();
    let first = begin(&mut test, log, 0).unwrap();
    let since = test.journal().stats().writing_since;
    test.clock.advance(std::time::Duration::from_secs(1));
    let second = begin(&mut test, log, 1).unwrap();
    test.writer.finish(second);
    assert!(test.reports.lock().groups.is_empty());
    assert_eq!(test.journal().stats().writing_since, since);
    test.writer.finish(first);
    assert_eq!(test.reports.lock().groups.len(), 2);
    assert_eq!(test.journal().stats().writing_since, None);
}

#[test]
#[should_panic(expected = "is out of order")]
fn a_group_that_overtakes_another_one_fails_an_assertion() {
    let (mut test, log) = journal();
    let _first = begin(&mut test, log, 0).unwrap();
    let second = begin(&mut test, log, 1).unwrap();

    test.writer.in_flight.swap(0, 1);
    test.writer.finish(second);
}

#[test]
fn a_shutdown_seals_the_journal_after_the_groups_in_flight() {
    let (mut test, log) = journal();
    let write = begin(&mut test, log, 0).unwrap();
    test.journal().shutdown();
    assert_eq!(test.writer.step(), StepOutcome::Idle);
    assert_eq!(test.writer.finish(write), StepOutcome::Durable);
    assert_eq!(test.writer.step(), StepOutcome::Stopped);
    assert!(test.reopen(CrashKind::PowerCut).clean);
}

#[test]
fn an_invalid_group_is_damage_only_if_a_later_one_names_it_as_durable() {
    for has_proof in [false, true] {
        let (mut test, log) = journal();
        let writes = [0, 1].map(|offset| begin(&mut test, log, offset).unwrap());
        for write in writes {
            test.writer.finish(write);
        }
        if has_proof {
            test.submit(log, vec![append(2, batch(2, 10))]);
            test.step();
        }
        test.disk.crash(CrashKind::PowerCut);
        test.disk.flip_bits(Path::new(FIRST_FILE), u64::from(HEADER_BYTES) + 70, 1).unwrap();
        let mut items = Vec::new();
        inspect(&test.disk, &test.options.dir, 0, &mut |item| items.push(item)).unwrap();
        let position = HEADER_BYTES;
        let later = 2 * HEADER_BYTES;
        let expected = if has_proof {
            InspectItem::Gap { position, later }
        } else {
            InspectItem::Torn { position, later }
        };
        assert_eq!(items[1], expected);
        match test.try_open() {
            Ok((recovered, _)) => assert!(!has_proof && recovered.logs.is_empty()),
            Err(error) => assert!(has_proof && matches!(error, JournalOpenError::Corrupt { .. })),
        }
    }
}

#[test]
fn the_start_of_a_file_counts_as_a_write_that_can_stall() {
    let (mut test, log) = journal();
    let journal = test.journal();
    let seen = Arc::new(Mutex::new(Vec::new()));
    let calls = Arc::clone(&seen);
    test.submit(log, vec![append(0, batch(0, 10))]);
    test.disk.set_hook(move |_| {
        calls.lock().push(journal.stats().writing_since.is_some());
        DiskFault::None
    });
    test.step();
    test.disk.clear_faults();
    assert!(seen.lock().len() > 4 && !seen.lock().contains(&false), "{seen:?}");
}
