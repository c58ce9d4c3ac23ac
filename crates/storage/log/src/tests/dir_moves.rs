//! Tests of moves between data directories.

use std::path::Path;
use std::sync::Arc;

use chronik_env::{CrashKind, Disk as _, DiskCallKind, DiskFault, SimDisk};
use chronik_types::Offset;

use super::flushing::TestStorage;
use crate::{DirMove, DirMoveError, DirMoveStep, LogConfig, LogRead, ReadLimit};

const SOURCE: &str = "/data/a";
const TARGET: &str = "/data/b";

/// Appends and flushes five batches.
fn grow(test: &mut TestStorage, epoch: i32) {
    for _ in 0..5 {
        test.append_value(epoch, &[epoch as u8; 700]);
    }
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
}

/// A log with several segments, whose move has been requested.
fn moving(seed: u64) -> (TestStorage, DirMove) {
    let mut test = TestStorage::open(SimDisk::new(seed));
    let config =
        LogConfig { segment_bytes: 4_000, index_interval_bytes: 1, ..LogConfig::default() };
    test.log.set_config(Arc::new(config));
    (0..3).for_each(|_| grow(&mut test, 1));
    request(&test, TARGET).unwrap();
    let moving = DirMove::new(Arc::clone(&test.log));
    (test, moving)
}

fn request(test: &TestStorage, target: &str) -> Result<(), DirMoveError> {
    test.storage.request_dir_move(test.log.partition(), "topic", Path::new(target))
}

fn complete(moving: &mut DirMove) -> Result<DirMoveStep, DirMoveError> {
    loop {
        match moving.step(3_000)? {
            DirMoveStep::Copied(_) => {}
            last => return Ok(last),
        }
    }
}

fn content(test: &TestStorage) -> Vec<u8> {
    let mut at = test.log.start();
    let end = test.log.end();
    let mut bytes = Vec::new();
    while at < end {
        let limit = ReadLimit { max_bytes: 1, end, at_least_one: true };
        let fetched = match test.log.read(at, limit).unwrap() {
            LogRead::Memory(fetched) => fetched,
            LogRead::Segment(read) => read.run().unwrap(),
        };
        bytes.extend(fetched.chunks.concat());
        at = fetched.next_offset;
    }
    bytes
}

/// Checks that the log is in `dir`, and that no other copy remains.
fn assert_only_in(test: &TestStorage, dir: &str) {
    test.storage.flush_all().unwrap();
    for data_dir in [SOURCE, TARGET] {
        let list = |dir: &Path| test.disk.read_dir(dir).unwrap_or_default().into_iter();
        let mut dirs = list(Path::new(data_dir))
            .filter(|entry| entry.is_dir)
            .map(|entry| entry.name)
            .collect::<Vec<_>>();
        dirs.retain(|name| list(&Path::new(data_dir).join(name)).count() > 0);
        assert_eq!(dirs, Vec::from_iter((data_dir == dir).then_some("topic-0")), "{data_dir}");
    }
    let size = test.storage.log_size(test.log.partition(), "topic");
    assert_eq!((size.log_dir, size.future), (Some(dir.into()), None));
}

#[test]
fn a_move_includes_appends_truncations_and_retention_during_the_copy() {
    let (mut test, mut moving) = moving(1);
    let copied = |test: &TestStorage| {
        test.storage.log_size(test.log.partition(), "topic").future.unwrap().bytes
    };
    moving.step(9_000).unwrap();
    test.log.truncate(Offset(7)).unwrap();
    (0..3).for_each(|_| grow(&mut test, 2));
    moving.step(9_000).unwrap();
    let before = copied(&test);
    test.log.advance_high_watermark(Offset(6));
    test.log.set_start(Offset(6)).unwrap();
    grow(&mut test, 3);
    test.storage.retention_round();
    assert!(!test.disk.exists(Path::new("/data/a/topic-0/00000000000000000000.log")));
    moving.step(1).unwrap();
    assert!(copied(&test) > before / 3, "retention does not restart the copy");
    assert_eq!(complete(&mut moving).unwrap(), DirMoveStep::Moved(TARGET.into()));
    grow(&mut test, 4);
    let expected = content(&test);
    drop(moving);
    let test = test.crash();
    assert_eq!(content(&test), expected);
    assert_only_in(&test, TARGET);
}

#[test]
fn a_move_continues_after_a_power_failure_at_any_step() {
    for calls in 0.. {
        let (test, mut first) = moving(calls);
        let expected = content(&test);
        test.disk.cut_power_after(calls);
        let is_complete = complete(&mut first).is_ok();
        drop(first);
        let test = test.crash();
        assert_eq!(content(&test), expected, "after {calls} calls");
        complete(&mut DirMove::new(Arc::clone(&test.log))).unwrap();
        assert_only_in(&test, TARGET);
        assert_eq!(content(&test.crash()), expected, "after {calls} calls");
        if is_complete {
            return assert!(calls > 30);
        }
    }
}

#[test]
fn a_process_crash_during_the_change_and_a_later_power_failure_lose_nothing() {
    for rename in 1..=3 {
        let (test, mut moving) = moving(rename);
        let expected = content(&test);
        let disk = test.disk.clone();
        disk.fault_nth(DiskCallKind::Rename, rename, DiskFault::Fail(5));
        assert!(complete(&mut moving).is_err() && test.storage.stopped().borrow().is_some());
        disk.crash(CrashKind::Process);
        drop((test, moving));
        let test = TestStorage::open(disk).crash();
        complete(&mut DirMove::new(Arc::clone(&test.log))).unwrap();
        assert_eq!(content(&test), expected);
        assert_only_in(&test, TARGET);
    }
}

#[test]
fn the_current_directory_cancels_a_move() {
    let (test, mut moving) = moving(1);
    moving.step(3_000).unwrap();
    assert!(matches!(request(&test, "/data/c"), Err(DirMoveError::UnknownDir(_))));
    request(&test, SOURCE).unwrap();
    assert_eq!(complete(&mut moving).unwrap(), DirMoveStep::Ended);
    assert_only_in(&test, SOURCE);
    test.disk.set_capacity(1);
    assert!(matches!(request(&test, TARGET), Err(DirMoveError::NoSpace(_))));
}

#[test]
fn a_log_without_a_directory_gets_it_in_the_target() {
    let test = TestStorage::open(SimDisk::new(1));
    request(&test, TARGET).unwrap();
    let mut test = test.crash();
    grow(&mut test, 1);
    assert_eq!(DirMove::new(Arc::clone(&test.log)).step(1).unwrap(), DirMoveStep::Ended);
    assert_only_in(&test, TARGET);
}
