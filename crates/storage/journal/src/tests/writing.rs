//! Tests of group commit, admission and file recycling.

use std::pin::pin;
use std::task::{Context, Waker};
use std::time::Duration;

use chronik_env::{CrashKind, Disk as _, DiskCallKind, DiskFault};
use chronik_types::Offset;

use super::harness::{TestJournal, append, batch};
use crate::{FlushRecord, JournalRecord, LogId, Lsn, ReserveError, StepOutcome, WriteClass};

const EINVAL: i32 = 22;

fn flushed(lsn: Lsn, end: i64) -> JournalRecord {
    JournalRecord::Flushed(FlushRecord { lsn, end: Offset(end), ..FlushRecord::default() })
}

#[test]
fn one_sync_covers_a_thousand_logs() {
    let mut test = TestJournal::new(1);
    test.options.file_bytes = 1 << 20;
    test.options.first_file_bytes = 1 << 20;
    test.options.max_bytes = 4 << 20;
    test.reopen(CrashKind::Process);
    let logs: Vec<LogId> = (0..1_000).map(|_| test.new_log()).collect();
    for log in &logs {
        test.submit(*log, vec![append(0, batch(0, 8))]);
    }
    let before = test.disk.calls(DiskCallKind::Sync);
    test.step();
    assert_eq!(test.writer.step(), StepOutcome::Idle);
    let stats = test.journal().stats();
    assert_eq!((stats.groups, stats.syncs, stats.records), (1, 1, 1_000));
    // One for the new file, one for its header, one for the group.
    assert_eq!(test.disk.calls(DiskCallKind::Sync) - before, 3);
    assert_eq!(test.reports.lock().groups.len(), 1);
}

#[test]
fn group_is_not_reported_durable_before_its_sync() {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    test.submit(log, vec![append(0, batch(0, 8))]);
    test.step();
    test.submit(log, vec![append(1, batch(1, 8))]);
    test.disk.fault_nth(DiskCallKind::Sync, 1, DiskFault::Fail(5));
    assert_eq!(test.writer.step(), StepOutcome::Stopped);
    let reports = test.reports.lock();
    assert_eq!(reports.groups.len(), 1);
    assert!(reports.failed.as_ref().unwrap().contains("sync"));
}

#[test]
fn write_error_stops_the_journal_and_full_disk_is_retried() {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    test.submit(log, vec![append(0, batch(0, 8))]);
    test.disk.set_capacity(1_000);
    assert_eq!(test.writer.step(), StepOutcome::WaitingForSpace);
    assert_eq!(
        test.journal().try_reserve(WriteClass::Client, 1).err(),
        Some(ReserveError::DiskFull)
    );
    test.disk.set_capacity(u64::MAX);
    assert_eq!(test.writer.step(), StepOutcome::Durable);
    assert_eq!(test.reports.lock().freed, 1, "the sink is notified after a refused reservation");
    test.submit(log, vec![append(1, batch(1, 8))]);
    test.disk.fault_nth(DiskCallKind::Write, 1, DiskFault::Fail(28));
    assert_eq!(test.writer.step(), StepOutcome::WaitingForSpace);
    assert_eq!(test.writer.step(), StepOutcome::Durable);
    test.submit(log, vec![append(2, batch(2, 8))]);
    test.disk.fault_nth(DiskCallKind::Write, 1, DiskFault::Fail(5));
    assert_eq!(test.writer.step(), StepOutcome::Stopped);
    assert!(test.reports.lock().failed.is_some());
    assert_eq!(
        test.journal().try_reserve(WriteClass::Metadata, 1).err(),
        Some(ReserveError::Stopped)
    );
}

fn recovered_records(test: &mut TestJournal, log: LogId) -> usize {
    test.reopen(CrashKind::PowerCut).logs[&log].records.len()
}

#[test]
fn page_cache_is_used_when_direct_open_is_refused() {
    let mut test = TestJournal::new(1);
    test.options.recycle = false;
    test.reopen(CrashKind::Process);
    let log = test.new_log();
    // The first call creates the file.
    test.disk.fault_nth(DiskCallKind::Open, 2, DiskFault::Fail(EINVAL));
    test.submit(log, vec![append(0, batch(0, 30_000))]);
    test.step();
    assert!(!test.writer.files.direct_io.enabled && !test.journal().stats().direct);
    let opened = test.disk.calls(DiskCallKind::Open);
    test.submit(log, vec![append(1, batch(1, 30_000))]);
    test.step();
    assert_eq!(test.writer.files.begun, 2);
    assert_eq!(
        test.disk.calls(DiskCallKind::Open) - opened,
        7,
        "to create and to fill the file, for four writes at once, and for the end mark: direct I/O is not retried"
    );
    assert_eq!(recovered_records(&mut test, log), 2);
}

#[test]
fn refused_direct_write_is_repeated_through_page_cache_before_sync() {
    for refused in ["header", "group"] {
        let mut test = TestJournal::new(1);
        let log = test.new_log();
        if refused == "group" {
            test.submit(log, vec![append(0, batch(0, 8))]);
            test.step();
        }
        assert!(test.writer.files.direct_io.enabled && test.journal().stats().direct);
        // The first write fills the new file with zeros.
        let nth = if refused == "group" { 1 } else { 2 };
        test.disk.fault_nth(
            DiskCallKind::Write,
            nth,
            DiskFault::Short { bytes: 4_096, errno: EINVAL },
        );
        let syncs = test.journal().stats().syncs;
        test.submit(log, vec![append(1, batch(1, 9_000))]);
        test.step();
        assert!(
            !test.writer.files.direct_io.enabled && !test.journal().stats().direct,
            "{refused}"
        );
        assert_eq!(test.journal().stats().syncs, syncs + 1);
        test.submit(log, vec![append(2, batch(2, 8))]);
        test.step();
        // Writes already use the page cache, so the error is final.
        test.disk.fault_nth(DiskCallKind::Write, 1, DiskFault::Fail(EINVAL));
        test.submit(log, vec![append(3, batch(3, 8))]);
        assert_eq!(test.writer.step(), StepOutcome::Stopped);
        assert_eq!(recovered_records(&mut test, log), if refused == "group" { 3 } else { 2 });
    }
}

#[test]
fn records_are_recovered_from_a_disk_that_refuses_each_direct_call() {
    let mut test = TestJournal::new(1);
    test.disk.refuse_direct_io();
    let log = test.new_log();
    test.submit(log, vec![append(0, batch(0, 9_000))]);
    test.step();
    assert_eq!(recovered_records(&mut test, log), 1);
}

#[test]
fn clients_are_refused_while_disk_is_low_and_notified_afterwards() {
    let mut test = TestJournal::new(1);
    test.options.free_bytes_floor = 1 << 20;
    test.reopen(CrashKind::Process);
    let journal = test.journal();
    drop(journal.try_reserve(WriteClass::Client, 1).unwrap());
    test.disk.set_capacity(1 << 19);
    drop(journal.try_reserve(WriteClass::Client, 1).unwrap());
    test.clock.advance(Duration::from_millis(300));
    assert_eq!(journal.try_reserve(WriteClass::Client, 1).err(), Some(ReserveError::DiskFull));
    assert!(journal.try_reserve(WriteClass::Internal, 1).is_ok());
    assert!(journal.try_reserve(WriteClass::Metadata, 1).is_ok());
    test.disk.set_capacity(u64::MAX);
    assert_eq!(test.writer.step(), StepOutcome::Idle);
    assert_eq!(test.reports.lock().freed, 0, "the last check is still valid");
    test.clock.advance(Duration::from_millis(300));
    assert_eq!(test.writer.step(), StepOutcome::Idle);
    assert_eq!(test.reports.lock().freed, 1);
    assert!(journal.try_reserve(WriteClass::Client, 1).is_ok());
}

#[test]
fn clients_cannot_use_the_reserve_and_get_space_when_a_file_is_retired() {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    let journal = test.journal();
    let mut offset = 0;
    let refused = loop {
        match journal.try_reserve(WriteClass::Client, 4_000) {
            Ok(reservation) => {
                journal.submit(
                    reservation,
                    WriteClass::Client,
                    log,
                    vec![append(offset, batch(0, 4_000))],
                );
                test.step();
                offset += 1;
            }
            Err(refused) => break refused,
        }
    };
    assert_eq!(refused, ReserveError::JournalFull);
    assert!(journal.stats().used_bytes + 8_192 > (256 - 64) << 10);
    assert!(journal.try_reserve(WriteClass::Internal, 4_000).is_ok());
    assert!(journal.try_reserve(WriteClass::Metadata, 4_000).is_ok());
    assert_eq!(journal.oldest_unrecyclable(), Some((1, vec![log])));
    let last = test.reports.lock().groups.last().unwrap().lsn;
    test.submit(log, vec![flushed(last, offset)]);
    test.step();
    assert!(journal.oldest_unrecyclable().is_none());
    assert!(test.reports.lock().freed > 0);
    assert!(journal.try_reserve(WriteClass::Client, 4_000).is_ok());
}

#[test]
fn metadata_class_has_a_higher_but_bounded_limit() {
    let test = TestJournal::new(1);
    let journal = test.journal();
    let mut reservations = Vec::new();
    while let Ok(reservation) = journal.try_reserve(WriteClass::Metadata, 4_000) {
        reservations.push(reservation);
    }
    assert!(
        journal.stats().queue_bytes > (256 + 64 - 16) << 10,
        "above the limit of other classes"
    );
    assert!(journal.stats().queue_bytes <= (256 + 64) << 10, "but bounded");
    while journal.try_reserve(WriteClass::Internal, 4_000).is_err() {
        reservations.pop();
    }
    assert!(journal.stats().queue_bytes < (256 - 8) << 10);
}

#[test]
fn full_journal_accepts_flush_records() {
    let mut test = TestJournal::new(1);
    let (log, journal) = (test.new_log(), test.journal());
    let mut offset = 0;
    while let Ok(reservation) = journal.try_reserve(WriteClass::Metadata, 20_000) {
        let record = append(offset, batch(offset, 20_000));
        journal.submit(reservation, WriteClass::Metadata, log, vec![record]);
        test.step();
        offset += 1;
    }
    let all = test.reports.lock().groups.last().unwrap().lsn;
    let reservation = journal.reserve_for_reclaim(100).unwrap();
    journal.submit(reservation, WriteClass::Metadata, log, vec![flushed(all, offset)]);
    test.step();
    assert!(journal.stats().used_bytes <= 64 << 10, "{:?}", journal.stats());
    assert!(journal.try_reserve(WriteClass::Client, 20_000).is_ok());
}

/// The flush record that makes the oldest file obsolete fills the current file, so that the flush records to repeat need a new
/// file. No submission starts it, because clients wait for space.
#[test]
fn full_journal_whose_current_file_is_full_frees_space_without_submissions() {
    let mut test = TestJournal::new(1);
    let (idle, busy, journal) = (test.new_log(), test.new_log(), test.journal());
    for (log, offset) in [(idle, 0), (busy, 0)] {
        test.submit(log, vec![append(offset, batch(offset, 100))]);
        test.step();
    }
    let lsn = test.reports.lock().groups[0].lsn;
    test.submit(idle, vec![flushed(lsn, 1)]);
    test.step();
    let mut offset = 1;
    while journal.stats().used_bytes < (256 - 4) << 10 {
        test.submit(busy, vec![append(offset, batch(offset, 100))]);
        test.step();
        offset += 1;
    }
    assert_eq!(journal.try_reserve(WriteClass::Client, 100).err(), Some(ReserveError::JournalFull));
    let lsn = test.reports.lock().groups.last().unwrap().lsn;
    test.submit(busy, vec![flushed(lsn, offset)]);
    while test.writer.step() == StepOutcome::Durable {}
    assert!(test.reports.lock().freed > 0);
    assert!(journal.try_reserve(WriteClass::Client, 100).is_ok(), "{:?}", journal.stats());
    assert!(test.reopen(CrashKind::PowerCut).logs[&idle].flushed.is_some());
}

/// Every start uses a new file, so recovery must truncate the file of the previous run.
#[test]
fn crash_uses_only_the_space_of_written_groups() {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    for offset in 0..30 {
        test.submit(log, vec![append(offset, batch(offset, 8))]);
        test.step();
        let kind = if offset % 2 == 0 { CrashKind::PowerCut } else { CrashKind::Process };
        let recovery = test.reopen(kind);
        assert_eq!(recovery.logs[&log].records.len() as i64, offset + 1);
        assert_eq!(test.journal().stats().used_bytes, (offset as u64 + 1) * (8 << 10));
    }
}

/// A disk that fails at the first group of every run leaves an empty file each time.
#[test]
fn journal_full_of_empty_files_recovers_its_space() {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    test.submit(log, vec![append(0, batch(0, 8))]);
    test.step();
    let last = test.reports.lock().groups.last().unwrap().lsn;
    test.submit(log, vec![flushed(last, 1)]);
    test.step();
    for _ in 0..200 {
        test.reopen(CrashKind::PowerCut);
        let Ok(reservation) = test.journal().try_reserve(WriteClass::Metadata, 0) else {
            break;
        };
        test.journal().submit(reservation, WriteClass::Metadata, log, vec![append(1, batch(1, 8))]);
        let mut has_header = false;
        test.disk.set_hook(move |call| {
            let is_write = call.kind == DiskCallKind::Write;
            let fails = is_write && has_header && call.position > 0;
            has_header |= is_write && call.position == 0 && call.bytes <= 4_096;
            if fails { DiskFault::Fail(5) } else { DiskFault::None }
        });
        assert_eq!(test.writer.step(), StepOutcome::Stopped);
        test.disk.clear_faults();
    }
    assert_eq!(
        test.journal().try_reserve(WriteClass::Metadata, 0).err(),
        Some(ReserveError::JournalFull),
        "the journal is not full"
    );
    while test.writer.step() == StepOutcome::Durable {}
    assert!(test.journal().stats().used_bytes <= 64 << 10, "{:?}", test.journal().stats());
    let recovery = test.reopen(CrashKind::PowerCut);
    assert_eq!(recovery.logs[&log].flushed.as_ref().map(|flushed| flushed.end), Some(Offset(1)));
}

#[test]
fn reservation_can_be_released_in_parts_or_whole() {
    let test = TestJournal::new(1);
    let journal = test.journal();
    let mut whole = journal.try_reserve(WriteClass::Client, 30_000).unwrap();
    let reserved = journal.stats().queue_bytes;
    let part = whole.split(10_000);
    assert_eq!(journal.stats().queue_bytes, reserved);
    drop(part);
    assert!(journal.stats().queue_bytes < reserved);
    drop(whole);
    assert_eq!(journal.stats().queue_bytes, 0);
    assert_eq!(journal.try_reserve(WriteClass::Client, 70_000).err(), Some(ReserveError::TooLarge));
}

#[test]
fn batches_larger_than_a_file_are_recovered_and_their_files_are_removed() {
    let mut test = TestJournal::new(1);
    test.options.max_bytes = 1 << 20;
    test.reopen(CrashKind::PowerCut);
    let log = test.new_log();
    for offset in 0..20 {
        let large = batch(offset, 200_000);
        let reservation = test.journal().try_reserve(WriteClass::Client, large.len()).unwrap();
        test.journal().submit(reservation, WriteClass::Client, log, vec![append(offset, large)]);
        test.step();
        if offset < 19 {
            let lsn = test.reports.lock().groups.last().unwrap().lsn;
            test.submit(log, vec![flushed(lsn, offset + 1)]);
            test.step();
        }
    }
    let files = test.disk.read_dir(&test.options.dir).unwrap();
    assert!(files.iter().map(|file| file.len).sum::<u64>() <= 1 << 20, "{files:?}");
    let recovered = test.reopen(CrashKind::PowerCut);
    let [(_, JournalRecord::Append { batch: last, .. })] = &recovered.logs[&log].records[..] else {
        panic!("not one append")
    };
    assert!(*last == batch(19, 200_000));
}

#[test]
fn flush_record_of_an_idle_log_survives_recycling() {
    let mut test = TestJournal::new(1);
    let (idle, busy) = (test.new_log(), test.new_log());
    test.submit(idle, vec![append(0, batch(0, 100))]);
    test.step();
    let lsn = test.reports.lock().groups.last().unwrap().lsn;
    test.submit(idle, vec![flushed(lsn, 1)]);
    test.step();
    for offset in 0..400 {
        test.submit(busy, vec![append(offset, batch(0, 4_000))]);
        test.step();
        let lsn = test.reports.lock().groups.last().unwrap().lsn;
        test.submit(busy, vec![flushed(lsn, offset + 1)]);
        test.step();
    }
    let stats = test.journal().stats();
    assert!(stats.files_recycled > 20 && stats.flush_records_repeated > 10, "{stats:?}");
    assert!(stats.used_bytes <= 256 << 10);
    assert!(test.disk.read_dir(&test.options.dir).unwrap().len() <= 5);
    let recovery = test.reopen(CrashKind::PowerCut);
    let flushed = recovery.logs[&idle].flushed.as_ref().unwrap();
    assert_eq!((flushed.end, flushed.lsn), (Offset(1), lsn));
    assert!(recovery.next_log > busy);
}

#[test]
fn submission_larger_than_a_group_stays_one_unit() {
    let mut test = TestJournal::new(1);
    test.options.group_bytes_max = 4_096;
    test.reopen(CrashKind::Process);
    let log = test.new_log();
    let records = (0..5).map(|offset| append(offset, batch(offset, 5_000))).collect();
    test.submit(log, records);
    test.submit(log, vec![append(5, batch(5, 10))]);
    test.step();
    assert_eq!(test.reports.lock().groups[0].records.len(), 5);
    test.step();
    assert_eq!(test.reopen(CrashKind::PowerCut).logs[&log].records.len(), 6);
}

#[test]
fn last_vote_is_recovered() {
    let mut test = TestJournal::new(1);
    for vote in [b"one", b"two"] {
        test.journal().save_vote(vote.as_slice().into());
        test.step();
    }
    let log = test.reports.lock().groups[1].records[0].log;
    assert_eq!(log, LogId::JOURNAL);
    assert_eq!(test.reopen(CrashKind::PowerCut).vote.unwrap().as_ref(), b"two");
}

#[test]
fn dropped_log_is_recovered_as_dropped() {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    test.submit(log, vec![append(0, batch(0, 10))]);
    test.submit(log, vec![JournalRecord::Drop]);
    test.step();
    assert!(test.journal().oldest_unrecyclable().is_none());
    let recovery = test.reopen(CrashKind::PowerCut);
    assert!(recovery.logs[&log].dropped && recovery.logs[&log].records.is_empty());
    assert!(test.journal().new_log(chronik_types::TopicPartition::METADATA) > log);
}

#[test]
fn disk_without_space_for_a_whole_file_gets_a_small_one() {
    let mut test = TestJournal::new(1);
    (test.options.file_bytes, test.options.first_file_bytes, test.options.max_bytes) =
        (1 << 20, 1 << 20, 4 << 20);
    test.reopen(CrashKind::Process);
    let log = test.new_log();
    test.submit(log, vec![append(0, batch(0, 8))]);
    test.disk.set_capacity(600 << 10);
    assert_eq!(test.writer.step(), StepOutcome::Durable);
    assert_eq!(recovered_records(&mut test, log), 1);
}

#[test]
fn journal_that_is_unmounted_starts_no_file_in_the_mount_point() {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    test.submit(log, vec![append(0, batch(0, 8))]);
    test.step();
    test.reopen(CrashKind::Process);
    chronik_env::Disk::rename(&test.disk, &test.options.dir, "/detached".as_ref()).unwrap();
    chronik_env::Disk::create_dir_all(&test.disk, &test.options.dir).unwrap();
    test.submit(log, vec![append(1, batch(1, 8))]);
    assert_eq!(test.writer.step(), StepOutcome::Stopped);
}

#[test]
fn gathered_submissions_wake_the_writer_when_their_task_waits() {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    let shared = &test.writer.shared;
    let is_asleep = || shared.queue.lock().writer_asleep;
    shared.prepare_to_sleep().unwrap();

    let appends = pin!(async {
        test.submit(log, vec![append(0, batch(0, 10))]);
        test.submit(log, vec![append(1, batch(1, 10))]);
        assert!(is_asleep());
        std::future::pending::<()>().await;
    });
    let mut gathered = pin!(crate::gather(appends));
    assert!(gathered.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    assert!(!is_asleep());

    // The next task of this thread does not gather.
    shared.queue.lock().writer_asleep = true;
    test.submit(log, vec![append(2, batch(2, 10))]);
    assert!(!is_asleep());
}
