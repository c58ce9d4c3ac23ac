//! Tests of incomplete and outdated copies of a journal, which must not pass for a crash.

use std::io::IoSlice;
use std::path::PathBuf;

use chronik_env::{CrashKind, Disk as _, OpenMode};

use super::harness::{TestJournal, append, batch};
use crate::file_header::{FileHeader, HeaderBlock, read_block};
use crate::reader::read_first_block;
use crate::{Damage, InspectItem, JournalOpenError, LogId, SkipPlan, inspect, skip_damage};

/// Each record has a group of two blocks, after the header block of its file.
const GROUP_BYTES: u64 = 8_192;
const HEADER_BYTES: u64 = 4_096;

fn file(slot: u8) -> PathBuf {
    format!("/data/journal/{slot:010}.journal").into()
}

fn write(test: &mut TestJournal, log: LogId, offsets: std::ops::Range<i64>) {
    for offset in offsets {
        test.submit(log, vec![append(offset, batch(offset, 5_000))]);
        test.step();
    }
}

/// Two files with three records each. The second run has not ended.
fn two_files() -> (TestJournal, LogId) {
    let mut test = TestJournal::new(1);
    test.reopen(CrashKind::Process);
    let log = test.new_log();
    write(&mut test, log, 0..3);
    test.reopen(CrashKind::Process);
    write(&mut test, log, 3..6);
    (test, log)
}

/// The same with the headers of an earlier release.
fn two_files_of(version: u32) -> (TestJournal, LogId) {
    let (test, log) = two_files();
    for path in [file(0), file(1)] {
        let block = read_first_block(&test.disk, &path).unwrap();
        let HeaderBlock::Valid(header) = read_block(&block) else { panic!("{path:?}") };
        let earlier = FileHeader { version, ..header }.encode();

        let written = test.disk.open(&path, OpenMode::READ_WRITE).unwrap();
        written.write_all_at(&[IoSlice::new(&earlier)], 0).unwrap();
        written.sync_data().unwrap();
    }
    (test, log)
}

fn shorten(test: &TestJournal, bytes: u64) {
    let newest = test.disk.open(&file(1), OpenMode::READ_WRITE).unwrap();
    newest.set_len(bytes).unwrap();
    newest.sync_data().unwrap();
}

fn remove(test: &TestJournal, path: &std::path::Path) {
    test.disk.remove_file(path).unwrap();
    test.disk.sync_dir(&test.options.dir).unwrap();
}

/// The number of recovered records, or the damage. `inspect` must agree.
fn outcome(test: &TestJournal, log: LogId) -> Result<usize, Damage> {
    let mut is_marked = false;
    let mut visit = |item: InspectItem| is_marked |= item.to_string().contains("DAMAGED");
    inspect(&test.disk, &test.options.dir, test.options.durable_group, &mut visit).unwrap();

    let outcome = match test.try_open() {
        Ok((recovery, _)) => Ok(recovery.logs[&log].records.len()),
        Err(JournalOpenError::Corrupt { damage, .. }) => Err(damage),
        Err(other) => panic!("{other}"),
    };
    assert_eq!(is_marked, outcome.is_err());
    outcome
}

/// The ways in which the newest file can have been left.
const ENDINGS: [fn(&mut TestJournal); 4] = [
    TestJournal::shutdown,
    |test| test.disk.crash(CrashKind::Process),
    |test| test.disk.crash(CrashKind::PowerCut),
    |test| _ = test.reopen(CrashKind::PowerCut),
];

#[test]
fn a_shortened_file_has_all_records_or_is_damaged() {
    let records_end = HEADER_BYTES + 3 * GROUP_BYTES;
    for end in ENDINGS {
        for bytes in (HEADER_BYTES..records_end + 3 * 4_096).step_by(1_024) {
            let (mut test, log) = two_files();
            end(&mut test);
            shorten(&test, bytes);

            match outcome(&test, log) {
                Ok(records) => assert_eq!(records, 6, "{bytes}"),
                // Behind the last group, a whole block of zeros shows that nothing is lost.
                Err(_) => assert!(bytes < records_end + 4_096, "{bytes}"),
            }
        }
    }
}

#[test]
fn a_missing_newest_file_is_damage_in_each_format() {
    for version in [1, 4, 5] {
        for bytes in [None, Some(0), Some(100)] {
            let (test, log) = two_files_of(version);
            test.disk.crash(CrashKind::Process);
            match bytes {
                Some(bytes) => shorten(&test, bytes),
                None => remove(&test, &file(1)),
            }
            assert_eq!(outcome(&test, log), Err(Damage::Missing { file: 2 }));
        }
    }
}

#[test]
fn zeros_in_place_of_the_last_groups_of_a_closed_file_are_damage() {
    let (mut test, log) = two_files_of(4);
    test.shutdown();
    let position = HEADER_BYTES + 2 * GROUP_BYTES;
    let newest = test.disk.open(&file(1), OpenMode::READ_WRITE).unwrap();
    newest.write_all_at(&[IoSlice::new(&vec![0; 4 * 4_096])], position).unwrap();
    assert_eq!(outcome(&test, log), Err(Damage::Group { file: 2, position: position as u32 }));
}

#[test]
fn only_a_journal_of_an_earlier_release_opens_without_its_mark() {
    let mark = PathBuf::from("/data/journal/end");
    let (test, log) = two_files_of(4);
    remove(&test, &mark);
    assert_eq!(outcome(&test, log), Ok(6));

    let (test, log) = two_files();
    remove(&test, &mark);
    assert_eq!(outcome(&test, log), Err(Damage::Missing { file: 3 }));
}

#[test]
fn a_truncation_by_an_earlier_release_is_no_damage() {
    let (test, log) = two_files_of(4);
    shorten(&test, HEADER_BYTES + 3 * GROUP_BYTES);
    assert_eq!(outcome(&test, log), Ok(6));
}

#[test]
fn a_damaged_mark_costs_nothing() {
    for at in 0..64 {
        let (mut test, log) = two_files();
        test.reopen(CrashKind::PowerCut);
        test.disk.flip_bits("/data/journal/end".as_ref(), at, 1).unwrap();
        assert_eq!(outcome(&test, log), Ok(6));
    }
}

#[test]
fn after_a_skip_each_recovery_has_the_same_gap_and_the_later_records() {
    type Loss = fn(&TestJournal);
    let losses: [(Loss, i64); 3] = [
        (|test| shorten(test, HEADER_BYTES + GROUP_BYTES + 100), 4),
        (|test| remove(test, &file(1)), 3),
        (|test| remove(test, "/data/journal/end".as_ref()), 6),
    ];
    for (lose, remaining) in losses {
        for end in [ENDINGS[0], ENDINGS[1], ENDINGS[3]] {
            let (mut test, log) = two_files();
            end(&mut test);
            lose(&test);
            let plan = SkipPlan::new(&test.disk, &test.options, &|_| Ok([].into())).unwrap();
            assert!(plan.has_unknown_entries);
            assert_eq!(skip_damage(&test.disk, &test.options).unwrap().len(), 1);

            for written in remaining..remaining + 2 {
                test.reopen(CrashKind::Process);
                let recovery = test.reopen(CrashKind::PowerCut);
                assert!(recovery.lossy && recovery.has_gaps);
                assert_eq!(recovery.logs[&log].records.len() as i64, written);
                write(&mut test, log, written..written + 1);
            }
            assert_eq!(skip_damage(&test.disk, &test.options).unwrap(), []);
        }
    }
}

/// The paths and the content of all files of the journal.
fn snapshot(test: &TestJournal) -> Vec<(PathBuf, Vec<u8>)> {
    let dir = &test.options.dir;
    let paths = test.disk.read_dir(dir).unwrap().into_iter().map(|entry| dir.join(entry.name));
    paths.map(|path| (path.clone(), test.disk.read(&path, u64::MAX).unwrap())).collect()
}

/// Replaces the journal of a crashed node by `files`. The node has noted its last durable group elsewhere.
fn restore(test: &mut TestJournal, files: &[(PathBuf, Vec<u8>)]) {
    test.options.durable_group = test.journal().last_durable_group();
    test.disk.crash(CrashKind::PowerCut);
    for (path, _) in snapshot(test) {
        remove(test, &path);
    }
    for (path, bytes) in files {
        test.disk.write_atomically(path, bytes).unwrap();
    }
}

#[test]
fn an_earlier_snapshot_is_damage_until_it_is_skipped() {
    // The snapshot lacks one group, several, or whole files.
    for later in [1, 2, 9] {
        for end in [None, Some(ENDINGS[0]), Some(ENDINGS[3])] {
            let (mut test, log) = two_files();
            if let Some(end) = end {
                end(&mut test);
            }
            let files = snapshot(&test);
            if end.is_some() {
                test.reopen(CrashKind::Process);
            }
            write(&mut test, log, 6..6 + later);
            restore(&mut test, &files);

            assert!(matches!(outcome(&test, log), Err(Damage::Group { file: 2, .. })));
            assert!(snapshot(&test) == files, "a refused start has changed a file");
            assert_eq!(skip_damage(&test.disk, &test.options).unwrap().len(), 1);

            // A power cut can undo each later change of the noted group.
            for written in 6..8 {
                test.reopen(CrashKind::Process);
                let recovery = test.reopen(CrashKind::PowerCut);
                assert!(recovery.lossy && recovery.has_gaps && !recovery.clean);
                assert_eq!(recovery.logs[&log].records.len() as i64, written);
                write(&mut test, log, written..written + 1);
            }
            assert_eq!(skip_damage(&test.disk, &test.options).unwrap(), []);
        }
    }
}

#[test]
fn a_journal_without_files_continues_above_the_durable_group() {
    let (mut test, _) = two_files();
    restore(&mut test, &[]);
    test.reopen(CrashKind::PowerCut);
    let log = test.new_log();
    write(&mut test, log, 0..1);
    assert_eq!(test.reopen(CrashKind::PowerCut).logs[&log].records.len(), 1);
}
