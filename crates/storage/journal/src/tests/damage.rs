//! Tests of damaged files: torn ends, corruption, and accepted damage.

use std::path::PathBuf;

use bytes::Bytes;
use chronik_env::{CrashKind, Disk as _};
use chronik_types::Offset;
use proptest::prelude::*;

use super::harness::{TestJournal, append, batch};
use crate::{
    Damage, FlushRecord, InspectItem, JournalOpenError, JournalRecord, LogId, Lsn, SkipPlan,
    clear_lossy, inspect, skip_damage,
};

/// Three groups in one file, at positions 4096, 8192 and 12288.
fn three_groups() -> (TestJournal, LogId) {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    for offset in 0..3 {
        test.submit(log, vec![append(offset, batch(offset, 100))]);
        test.step();
    }
    (test, log)
}

fn file() -> PathBuf {
    PathBuf::from("/data/journal/0000000000.journal")
}

/// Changes more than can be corrected.
fn destroy(test: &TestJournal, position: u64) {
    (position..position + 2).for_each(|at| test.disk.flip_bits(&file(), at, 1).unwrap());
}

/// Accepts the damage, and keeps the records behind it.
fn skip_and_keep(test: &TestJournal) -> SkipPlan {
    let plan = SkipPlan::new(&test.disk, &test.options, &|_| Ok([].into())).unwrap();
    plan.accept(&test.disk, &|_| true, &|_| true).unwrap();
    plan
}

/// The batches of a log after a recovery.
fn batches(test: &TestJournal, log: LogId) -> Vec<Bytes> {
    let (recovery, _) = test.try_open().unwrap();
    let batch = |(_, record): &(Lsn, JournalRecord)| match record {
        JournalRecord::Append { batch, .. } => batch.clone(),
        other => panic!("{other:?}"),
    };
    recovery.logs[&log].records.iter().map(batch).collect()
}

fn corrupt(test: &TestJournal) -> Damage {
    match test.try_open() {
        Err(JournalOpenError::Corrupt { damage, .. }) => damage,
        Err(other) => panic!("{other}"),
        Ok(_) => panic!("recovery does not detect the damage"),
    }
}

#[test]
fn damage_in_last_group_is_a_torn_end_and_earlier_damage_is_corruption() {
    let (test, log) = three_groups();
    test.disk.flip_bits(&file(), 12_288 + 200, 1).unwrap();
    let (recovery, _) = test.try_open().unwrap();
    assert_eq!(recovery.logs[&log].records.len(), 2);
    assert!(!recovery.clean);

    let (test, _) = three_groups();
    test.disk.flip_bits(&file(), 8_192 + 200, 1).unwrap();
    assert_eq!(corrupt(&test), Damage::Group { file: 1, position: 8_192 });
}

#[test]
fn any_damage_in_a_sealed_journal_is_corruption() {
    let (mut test, _) = three_groups();
    test.shutdown();
    test.disk.flip_bits(&file(), 12_288 + 200, 1).unwrap();
    assert_eq!(corrupt(&test), Damage::Group { file: 1, position: 12_288 });
}

#[test]
fn damage_in_last_group_of_an_older_file_is_corruption() {
    let (mut test, log) = three_groups();
    test.reopen(CrashKind::PowerCut);
    test.submit(log, vec![append(3, batch(3, 100))]);
    test.step();
    test.disk.flip_bits(&file(), 12_288, 1).unwrap();
    assert_eq!(corrupt(&test), Damage::Group { file: 1, position: 12_288 });
}

#[test]
fn missing_file_is_corruption() {
    let (mut test, log) = three_groups();
    test.reopen(CrashKind::PowerCut);
    test.submit(log, vec![append(3, batch(3, 100))]);
    test.step();
    test.disk.remove_file(&file()).unwrap();
    assert_eq!(corrupt(&test), Damage::Missing { file: 1 });
}

#[test]
fn accepted_damage_is_skipped_and_marks_the_journal_lossy() {
    let (mut test, log) = three_groups();
    let other = test.new_log();
    test.submit(other, vec![append(0, batch(9, 100))]);
    test.step();
    destroy(&test, 8_192 + 200);
    let damage = Damage::Group { file: 1, position: 8_192 };
    assert_eq!(skip_damage(&test.disk, &test.options).unwrap(), [damage]);
    let (recovery, _) = test.try_open().unwrap();
    assert!(recovery.lossy);
    // The damaged log keeps the records before the gap; the other log keeps all.
    assert_eq!(recovery.logs[&log].records.len(), 1);
    assert_eq!(recovery.logs[&other].records.len(), 1);
    assert_eq!(skip_damage(&test.disk, &test.options).unwrap(), []);
    clear_lossy(&test.disk, &test.options.dir).unwrap();
    assert!(!test.try_open().unwrap().0.lossy, "the damage is still skipped");
}

#[test]
fn appends_after_skipped_damage_survive_the_next_recovery() {
    let (mut test, log) = three_groups();
    destroy(&test, 8_192 + 200);
    skip_damage(&test.disk, &test.options).unwrap();
    test.reopen(CrashKind::PowerCut);
    for offset in 1..4 {
        test.submit(log, vec![append(offset, batch(offset + 10, 100))]);
        test.step();
    }
    let (recovery, _) = test.try_open().unwrap();
    assert_eq!(recovery.logs[&log].records.len(), 4);
}

#[test]
fn one_wrong_byte_in_a_small_group_loses_nothing() {
    // The header, the mapping, the entry and the batch.
    for at in 0..64 + 29 + 37 + 108 {
        let (test, log) = three_groups();
        test.disk.flip_bits(&file(), 4_096 + at, (at % 255) as u8 + 1).unwrap();
        let plan = skip_and_keep(&test);
        assert!(
            plan.damage.len() == 1 && plan.losses.is_empty() && !plan.has_unknown_entries,
            "{at}"
        );
        assert_eq!(batches(&test, log), [0, 1, 2].map(|offset| batch(offset, 100)), "{at}");
    }
}

#[test]
fn a_kept_log_loses_only_the_damaged_entry_in_every_later_recovery() {
    for (at, has_unknown_entries) in [(0, true), (70, true), (200, false)] {
        let (mut test, log) = three_groups();
        destroy(&test, 8_192 + at);
        let plan = skip_and_keep(&test);
        assert_eq!(plan.losses[0].offsets, [Offset(1)..Offset(2)]);
        assert_eq!(plan.has_unknown_entries, has_unknown_entries);
        let skip = test.disk.read(&test.options.dir.join("skip"), 1 << 10).unwrap();
        chronik_golden::check("node/journal-skip-2", "file", &skip);

        test.reopen(CrashKind::PowerCut);
        test.submit(log, vec![append(3, batch(3, 100))]);
        test.step();
        assert_eq!(
            batches(&test, log),
            [batch(0, 100), Bytes::new(), batch(2, 100), batch(3, 100)]
        );
    }
}

#[test]
fn the_other_entries_of_a_damaged_group_remain() {
    let mut test = TestJournal::new(1);
    let logs = [test.new_log(), test.new_log()];
    for log in logs {
        test.submit(log, vec![append(0, batch(0, 2_000))]);
    }
    test.shutdown();
    test.disk.flip_bits(&file(), 4_096 + 1_000, 1).unwrap();
    assert_eq!(skip_and_keep(&test).losses.len(), 1);
    assert_eq!(logs.map(|log| batches(&test, log)), [[Bytes::new()], [batch(0, 2_000)]]);
}

#[test]
fn records_whose_mapping_is_lost_use_a_later_one() {
    let (mut test, log) = three_groups();
    for offset in 3..20 {
        test.submit(log, vec![append(offset, batch(offset, 100))]);
        test.step();
    }
    destroy(&test, 4_096);
    assert_eq!(skip_and_keep(&test).losses[0].offsets, [Offset(0)..Offset(1)]);
    assert_eq!(batches(&test, log).len(), 20);
}

#[test]
fn damage_that_an_earlier_release_has_accepted_keeps_its_effect() {
    let (test, log) = three_groups();
    test.disk.flip_bits(&file(), 8_192 + 200, 1).unwrap();
    test.disk.write_atomically(&test.options.dir.join("skip"), b"group 1 8192\n").unwrap();
    assert_eq!(batches(&test, log), [batch(0, 100)]);
}

#[test]
fn files_of_another_node_or_a_newer_version_are_rejected() {
    let (test, _) = three_groups();
    let mut other = test.options.clone();
    other.node_id = chronik_types::BrokerId(77);
    let error = crate::open(&test.env, other).err().unwrap();
    assert!(error.to_string().contains("belongs to another node"), "{error}");
    let mut header = [0; 512];
    let opened = test.disk.open(&file(), chronik_env::OpenMode::READ_WRITE).unwrap();
    opened.read_exact_at(&mut header, 0).unwrap();
    header[12] = 9;
    let crc = crate::crc::crc32c(&header[12..]);
    header[8..12].copy_from_slice(&crc.to_le_bytes());
    opened.write_all_at(&[std::io::IoSlice::new(&header)], 0).unwrap();
    let error = test.try_open().err().unwrap();
    assert!(error.to_string().contains("newer version of Chronik (format 9;"), "{error}");
}

#[test]
fn inspection_lists_every_group_and_the_damage() {
    let (test, _) = three_groups();
    let listing = || {
        let mut lines = String::new();
        inspect(&test.disk, &test.options.dir, 0, &mut |item: InspectItem| {
            lines += &format!("{item}\n");
        })
        .unwrap();
        lines
    };
    let text = listing();
    assert!(text.contains("12288 group 3, 4096 bytes"), "{text}");
    assert!(text.contains("log 1 append 2..=2 epoch 0, 108 bytes"), "{text}");
    assert!(text.contains("16384 end"), "{text}");
    test.disk.flip_bits(&file(), 4_096, 1).unwrap();
    let text = listing();
    assert!(text.contains("4096 DAMAGED: the next valid group is at 8192"), "{text}");
}

#[test]
fn batch_with_a_copy_of_a_group_does_not_forge_one() {
    // The batch contains a copy of a valid group at a block boundary.
    let (mut test, log) = three_groups();
    let mut copy = vec![0; 4_096];
    let opened = test.disk.open(&file(), chronik_env::OpenMode::READ).unwrap();
    opened.read_exact_at(&mut copy, 12_288).unwrap();
    let mut batch = vec![0; 3 * 4_096];
    for at in 0..2 * 4_096 {
        batch[at + 4_000] = copy[at % 4_096];
    }
    test.submit(log, vec![append(3, batch.into())]);
    test.step();
    let (recovery, _) = test.try_open().unwrap();
    assert_eq!(recovery.logs[&log].records.len(), 4);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn random_damage_neither_panics_nor_creates_records(
        changes in prop::collection::vec((0u64..20_480, any::<u8>()), 1..30),
    ) {
        let (mut test, log) = three_groups();
        let lsn = Lsn { file: 1, position: 4_096 };
        test.submit(log, vec![JournalRecord::Flushed(FlushRecord { lsn, ..FlushRecord::default() })]);
        test.step();
        for (position, mask) in changes {
            test.disk.flip_bits(&file(), position, mask).unwrap();
        }
        let _ = inspect(&test.disk, &test.options.dir, 0, &mut |_| {});
        if let Ok((recovery, _)) = test.try_open() {
            for (_, record) in recovery.logs.get(&log).map_or(&[][..], |log| &log.records) {
                let JournalRecord::Append { base_offset, batch: found, .. } = record else {
                    panic!("{record:?}");
                };
                prop_assert_eq!(found, &batch(base_offset.0, 100));
            }
        }
    }
}
