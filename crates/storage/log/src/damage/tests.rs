//! Tests of checks and repairs, with replicas on simulated disks.

mod reading;
mod transactions;
mod truncation;

use std::io::IoSlice;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use chronik_env::{CrashKind, Disk as _, DiskCallKind, DiskFault, OpenMode, Rng, SimDisk};
use chronik_journal::WriteClass;
use chronik_protocol::batch::placeholder;
use chronik_types::mutations::is_detected_by;
use chronik_types::{BrokerId, LeaderEpoch, Offset};

use crate::compaction::tests::disk_log::DiskLog;
use crate::compaction::tests::generated::GeneratedLog;
use crate::{
    AppendError, Damage, LogConfig, LogRead, ReadLimit, RepairError, RepairScope, RepairStep,
    UnprovenTransaction,
};

const DIR: &str = "/data/a/topic-0";
const BATCHES: usize = 60;

fn config(cleanup_compact: bool) -> LogConfig {
    LogConfig {
        segment_bytes: 1_500,
        index_interval_bytes: 200,
        retention_ms: -1,
        cleanup_compact,
        min_cleanable_ratio: 0.1,
        delete_retention_ms: 1_000,
        ..LogConfig::default()
    }
}

fn generated(seed: u64) -> GeneratedLog {
    GeneratedLog::new(&Rng::from_seed(seed), BATCHES as u64)
}

/// A replica with nothing in memory.
fn replica(seed: u64, generated: &GeneratedLog, compact: bool) -> DiskLog {
    let mut log = DiskLog::open(SimDisk::new(seed), 1_000, config(compact)).unwrap();
    log.fill(generated, 0..generated.batches.len());
    log.crash(CrashKind::Process).unwrap()
}

/// The paths and lengths of the files with this suffix.
fn files(log: &DiskLog, suffix: &str) -> Vec<(PathBuf, u64)> {
    let entries = log.disk.read_dir(DIR.as_ref()).unwrap().into_iter();
    let files = entries.filter(|entry| entry.name.ends_with(suffix));
    let mut files: Vec<_> =
        files.map(|entry| (Path::new(DIR).join(entry.name), entry.len)).collect();
    files.sort();
    files
}

fn overwrite(log: &DiskLog, path: &Path, at: u64, bytes: &[u8]) {
    let file = log.disk.open(path, OpenMode::READ_WRITE).unwrap();
    file.write_all_at(&[IoSlice::new(bytes)], at).unwrap();
    file.sync_data().unwrap();
}

fn truncate(log: &DiskLog, path: &Path, bytes: u64) {
    let file = log.disk.open(path, OpenMode::READ_WRITE).unwrap();
    file.set_len(bytes).unwrap();
    file.sync_all().unwrap();
}

/// Overwrites the batches with these indexes by zeros, in a log that was not compacted.
fn erase(log: &DiskLog, generated: &GeneratedLog, indexes: Range<usize>) {
    for index in indexes {
        let mut at: u64 = generated.batches[..index].iter().map(|(_, b)| b.len() as u64).sum();
        for (path, bytes) in files(log, ".log") {
            if at < bytes {
                overwrite(log, &path, at, &vec![0; generated.batches[index].1.len()]);
                break;
            }
            at -= bytes;
        }
    }
}

fn offsets_of(generated: &GeneratedLog, indexes: Range<usize>) -> Vec<i64> {
    let batches = &generated.batches[indexes];
    batches.iter().flat_map(|(header, _)| header.base_offset.0..header.next_offset().0).collect()
}

fn damage(log: &DiskLog) -> Vec<Damage> {
    let mut found = Vec::new();
    let mut at = Offset::ZERO;
    loop {
        let mut check = log.log.check_segment(at).unwrap().unwrap();
        found.extend(std::iter::repeat_with(|| check.step(500).unwrap()).flatten().next().unwrap());
        if check.is_active() {
            return found;
        }
        at = check.offsets().end;
    }
}

fn damaged_offsets(log: &DiskLog) -> Vec<i64> {
    damage(log).iter().flat_map(|damage| damage.offsets.start.0..damage.offsets.end.0).collect()
}

/// Runs one repair, and calls `between` before each step.
fn repair_with(
    log: &mut DiskLog,
    damage: &Damage,
    scope: RepairScope,
    sources: &[&DiskLog],
    mut between: impl FnMut(&mut DiskLog),
) -> Result<Vec<UnprovenTransaction>, RepairError> {
    let mut repair = log.log.begin_repair(damage, scope)?;
    loop {
        between(log);
        match repair.step()? {
            RepairStep::Worked => {}
            RepairStep::JournalPending => log.sync_journal(),
            RepairStep::Finished => return Ok(repair.unproven_transactions().to_vec()),
            RepairStep::Needs(needed) => {
                let copies = (1..).map(BrokerId).zip(sources).filter_map(|(id, source)| {
                    let copy = source.log.read_intact(needed.clone(), 300).unwrap();
                    Some((repair.first_of(id, &copy)?, id, copy))
                });
                match copies.min_by_key(|(first, ..)| *first) {
                    Some((_, id, copy)) => repair.fill(id, &copy)?,
                    None => repair.give_up(needed.end)?,
                }
            }
        }
    }
}

/// Repairs all that the sources have.
fn repair(log: &mut DiskLog, sources: &[&DiskLog]) -> Result<(), RepairError> {
    let version = sources[0].log.read_intact(Offset::ZERO..Offset::ZERO, 1).unwrap().version;
    'check: for _ in 0..100 {
        for damage in damage(log).iter().rev() {
            let scope = log.log.repair_scope(damage, version);
            match repair_with(log, damage, scope, sources, |_| ()) {
                Err(RepairError::NoCopy) => {}
                Err(error) => return Err(error),
                Ok(_) => continue 'check,
            }
        }
        return Ok(());
    }
    panic!("the repairs do not end: {:?}", damage(log));
}

fn content(log: &DiskLog) -> Vec<u8> {
    let mut at = log.log.start();
    let end = log.log.end();
    let mut content = Vec::new();
    while at < end {
        let limit = ReadLimit { max_bytes: 1 << 20, end, at_least_one: true };
        let fetched = match log.log.read(at, limit).unwrap() {
            LogRead::Memory(fetched) => fetched,
            LogRead::Segment(read) => read.run().unwrap(),
        };
        content.extend(fetched.chunks.concat());
        at = fetched.next_offset;
    }
    content
}

fn assert_content(log: &DiskLog, generated: &GeneratedLog, case: &str) {
    assert_eq!(damage(log), [], "{case}");
    let batches: Vec<Bytes> = generated.batches.iter().map(|(_, batch)| batch.clone()).collect();
    assert!(content(log) == batches.concat(), "{case}");
    assert_eq!(log.temporary_files(), [""; 0], "{case}");
}

/// Restarts a replica, which may have to be made openable.
fn restart(log: DiskLog, kind: CrashKind) -> DiskLog {
    let mut log = log.crash_with(kind, true).unwrap();
    log.sync_journal();
    log.log.advance_high_watermark(log.log.end());
    log
}

#[test]
fn a_wrong_bit_anywhere_in_a_segment_damages_exactly_its_batch() {
    let generated = generated(1);
    let log = replica(1, &generated, false);
    let mut owners = generated.batches.iter().enumerate().flat_map(|(n, (_, b))| vec![n; b.len()]);
    for (path, bytes) in files(&log, ".log") {
        for (at, index) in (0..bytes).zip(&mut owners).filter(|(_, index)| index % 10 == 9) {
            let bit = 1 << ((at + index as u64) % 8);
            log.disk.flip_bits(&path, at, bit).unwrap();
            let expected = offsets_of(&generated, index..index + 1);
            assert_eq!(damaged_offsets(&log), expected, "{path:?} at {at}");
            log.disk.flip_bits(&path, at, bit).unwrap();
        }
    }
    assert_eq!(damage(&log), []);
}

fn damage_randomly(log: &DiskLog, rng: &Rng) -> String {
    let segments = files(log, ".log");
    let Some((path, bytes)) = segments.get(rng.below(segments.len().max(1) as u64) as usize) else {
        return String::new();
    };
    let kind = rng.below(9);
    let at = rng.below((*bytes).max(1));
    match kind {
        0 | 1 if *bytes > 0 => log.disk.flip_bits(path, at, 1 << rng.below(8)).unwrap(),
        2 | 3 => overwrite(log, path, at, &vec![0; 512.min(bytes - at) as usize]),
        4 | 5 => truncate(log, path, at),
        6 | 7 => log.disk.remove_file(path).unwrap(),
        _ => {
            log.disk.remove_dir_all(DIR.as_ref()).unwrap();
            log.disk.create_dir_all_durably(DIR.as_ref()).unwrap();
        }
    }
    format!(" kind {kind} in {path:?} at {at};")
}

#[test]
fn each_kind_of_damage_is_repaired_and_the_log_continues() {
    for seed in 1..=40 {
        let rng = Rng::from_seed(seed);
        let generated = generated(seed);
        let source = replica(seed, &generated, false);
        let mut log = replica(seed, &generated, false);
        let mut case = format!("seed {seed}:");
        (0..=rng.below(3)).for_each(|_| case += &damage_randomly(&log, &rng));
        if seed % 2 == 0 {
            log = restart(log, CrashKind::Process);
        }
        repair(&mut log, &[&source]).unwrap();
        assert_content(&log, &generated, &case);
        let more = GeneratedLog::continued(&generated, &rng, 20);
        log.fill(&more, BATCHES..BATCHES + 20);
        assert_content(&restart(log, CrashKind::PowerCut), &more, &case);
    }
}

#[test]
fn replicas_with_damage_in_different_places_repair_each_other() {
    let generated = generated(2);
    let [mut a, mut b, mut c] = [1, 2, 3].map(|seed| replica(seed, &generated, false));
    erase(&a, &generated, 5..30);
    erase(&b, &generated, 0..12);
    erase(&b, &generated, 20..BATCHES);
    erase(&c, &generated, 12..20);
    repair(&mut a, &[&b, &c]).unwrap();
    repair(&mut b, &[&c, &a]).unwrap();
    repair(&mut c, &[&a]).unwrap();
    for log in [&a, &b, &c] {
        assert_content(log, &generated, "");
        assert_eq!(files(log, ".damaged"), []);
    }
}

#[test]
fn two_replicas_keep_their_intact_batches() {
    let generated = generated(2);
    let [mut a, b] = [1, 2].map(|seed| replica(seed, &generated, false));
    erase(&a, &generated, 8..9);
    erase(&b, &generated, 3..4);
    repair(&mut a, &[&b]).unwrap();
    assert_content(&a, &generated, "");
}

#[test]
fn only_the_records_without_a_copy_stay_damaged_until_they_are_skipped() {
    let generated = generated(3);
    let [mut a, mut b] = [1, 2].map(|seed| replica(seed, &generated, false));
    erase(&a, &generated, 2..9);
    erase(&b, &generated, 4..6);
    repair(&mut a, &[&b]).unwrap();
    assert_eq!(damaged_offsets(&a), offsets_of(&generated, 4..6));
    assert_eq!(files(&a, ".damaged").len(), 1);
    let lost = damage(&a).remove(0);
    repair_with(&mut a, &lost, RepairScope::Skip, &[&b], |_| ()).unwrap();
    repair(&mut b, &[&a]).unwrap();
    let a = restart(a, CrashKind::PowerCut);
    assert_eq!((damage(&a), damage(&b)), (vec![], vec![]));
    let content = content(&a);
    assert!(content == self::content(&b));
    let has = |batch: &Bytes| content.windows(batch.len()).any(|bytes| bytes == &batch[..]);
    let lost: Vec<_> = (0..BATCHES).filter(|index| !has(&generated.batches[*index].1)).collect();
    assert_eq!(lost, [4, 5]);
    assert_eq!(files(&b, ".damaged").len(), 1);
}

#[test]
fn batches_that_are_flushed_during_a_repair_are_kept() {
    let generated = generated(4);
    let more = GeneratedLog::continued(&generated, &Rng::from_seed(1), 40);
    for batches_per_step in [1, 5] {
        let source = replica(1, &generated, false);
        let mut log = replica(1, &generated, false);
        let (path, bytes) = files(&log, ".log").pop().unwrap();
        log.disk.flip_bits(&path, bytes - 1, 1).unwrap();
        let found = damage(&log).remove(0);
        let mut next = BATCHES;
        let append = |log: &mut DiskLog| {
            log.fill(&more, next..next + batches_per_step);
            next += batches_per_step;
        };
        repair_with(&mut log, &found, RepairScope::Range, &[&source], append).unwrap();
        log.fill(&more, next..BATCHES + 40);
        assert_content(&restart(log, CrashKind::PowerCut), &more, "");
    }
}

#[test]
fn a_log_that_cannot_be_flushed_refuses_appends_until_its_repair() {
    let generated = generated(5);
    let more = GeneratedLog::continued(&generated, &Rng::from_seed(1), 2);
    let source = replica(1, &generated, false);
    let mut log = replica(1, &generated, false);
    erase(&log, &generated, BATCHES - 1..BATCHES);
    let append = |log: &mut DiskLog, index: usize| {
        let batch = more.batches[index].1.clone();
        let permit = log.storage.try_admit(WriteClass::Client, batch.len());
        let appended = log.log.append_at(&mut permit.unwrap(), batch);
        log.sync_journal();
        appended
    };
    append(&mut log, BATCHES).unwrap();
    log.storage.flush_all().unwrap_err();
    assert!(matches!(append(&mut log, BATCHES + 1), Err(AppendError::Damaged)));
    repair(&mut log, &[&source]).unwrap();
    log.fill(&more, BATCHES + 1..BATCHES + 2);
    assert_content(&log, &more, "");
}

#[test]
fn an_unreadable_sector_is_damage() {
    let generated = generated(6);
    let log = replica(1, &generated, false);
    let (path, _) = files(&log, ".log").remove(1);
    let failing = path.clone();
    log.disk.set_hook(move |call| match call.kind == DiskCallKind::Read && call.path == failing {
        true => DiskFault::Fail(5),
        false => DiskFault::None,
    });
    assert_eq!(damage(&log).into_iter().map(|damage| damage.file).collect::<Vec<_>>(), [path]);
}

#[test]
fn damage_below_the_log_start_needs_no_copy() {
    let generated = generated(7);
    let [mut log, mut source] = [1, 2].map(|seed| replica(seed, &generated, false));
    let (header, _) = generated.batches[3..].iter().find(|(h, _)| h.last_offset_delta > 0).unwrap();
    for replica in [&mut log, &mut source] {
        replica.log.set_start(header.last_offset()).unwrap();
        replica.sync_journal();
    }
    erase(&log, &generated, 1..2);
    repair(&mut log, &[&source]).unwrap();
    assert_eq!(damage(&log), []);
    log.disk.remove_file(&files(&log, ".log")[0].0).unwrap();
    let mut log = restart(log, CrashKind::Process);
    repair(&mut log, &[&source]).unwrap();
    assert!(content(&log) == content(&source));
}

/// A deposed leader has other records at the same offsets.
#[test]
fn uncommitted_records_of_another_replica_are_not_copied() {
    let generated = generated(8);
    let mut deposed = DiskLog::open(SimDisk::new(1), 1_000, config(false)).unwrap();
    deposed.fill(&generated, 0..BATCHES - 1);
    let (header, batch) = generated.batches.last().unwrap();
    let mut other = batch.to_vec();
    chronik_protocol::batch::assign_base_offset(&mut other, header.base_offset, LeaderEpoch(99));
    let permit = deposed.storage.try_admit(WriteClass::Client, other.len());
    deposed.log.append_at(&mut permit.unwrap(), other).unwrap();
    let mut log = replica(1, &generated, false);
    erase(&log, &generated, BATCHES - 1..BATCHES);
    let before = files(&log, ".log");
    let found = damage(&log).remove(0);
    assert_eq!(deposed.log.read_intact(found.offsets.clone(), 1).unwrap().chunks.len(), 0);
    let repaired = repair_with(&mut log, &found, RepairScope::Range, &[&deposed], |_| ());
    assert!(matches!(repaired, Err(RepairError::NoCopy)));
    assert_eq!(files(&log, ".log"), before);
}

/// A replica that has removed its tombstones, and one that has not compacted.
fn compacted_pair(seed: u64) -> (GeneratedLog, DiskLog, DiskLog) {
    let generated = GeneratedLog::new(&Rng::from_seed(seed), 120);
    let mut compacted = DiskLog::open(SimDisk::new(seed), 1_000, config(true)).unwrap();
    for range in [0..70, 70..95, 95..120] {
        compacted.clock.advance(Duration::from_secs(2));
        compacted.fill(&generated, range);
        compacted.compact().unwrap();
    }
    let uncompacted = replica(seed, &generated, true);
    (generated, restart(compacted, CrashKind::Process), uncompacted)
}

fn assert_values(log: &DiskLog, generated: &GeneratedLog, case: &str) {
    assert_eq!(damage(log), [], "{case}");
    let values = log.content().unwrap().final_values(0, generated.stable_end());
    assert_eq!(values, generated.final_values(0), "{case}");
}

#[test]
fn the_repair_of_a_compacted_log_restores_no_deleted_key() {
    for seed in 5..=8 {
        for case in 0..4 {
            let (generated, compacted, uncompacted) = compacted_pair(seed);
            let (mut log, source) =
                if case % 2 == 0 { (compacted, uncompacted) } else { (uncompacted, compacted) };
            let segments = files(&log, ".log");
            let (path, bytes) = &segments[case / 2 * segments.len() / 2];
            overwrite(&log, path, 0, &vec![0; *bytes as usize]);
            repair(&mut log, &[&source]).unwrap();
            let case = format!("seed {seed}, case {case}");
            assert_values(&log, &generated, &case);
            log.sync_journal();
            let mut log = restart(log, CrashKind::PowerCut);
            for _ in 0..2 {
                log.clock.advance(Duration::from_secs(2));
                log.compact().unwrap();
            }
            assert_values(&log, &generated, &case);
        }
    }
}

/// Cuts the power after each `stride` disk calls of a repair. Afterwards the log has its old damage, or none.
fn crash_everywhere(
    stride: usize,
    prepare: impl Fn() -> (DiskLog, DiskLog),
    check: impl Fn(&DiskLog, &str),
) -> u64 {
    let (_, source) = prepare();
    let version = source.log.read_intact(Offset::ZERO..Offset::ZERO, 1).unwrap().version;
    for calls in (0..).step_by(stride) {
        let (mut log, _) = prepare();
        let before = damage(&log);
        let scope = log.log.repair_scope(&before[0], version);
        log.disk.cut_power_after(calls);
        let repaired = repair_with(&mut log, &before[0], scope, &[&source], |_| ());
        if log.disk.has_power() {
            repaired.unwrap();
            return calls;
        }
        let case = format!("crash after {calls} calls");
        let mut log = restart(log, CrashKind::PowerCut);
        let after = damage(&log);
        assert!(after == before || after.is_empty(), "{case}: {after:?}");
        repair(&mut log, &[&source]).unwrap();
        check(&log, &case);
    }
    0
}

#[test]
fn a_crash_at_any_step_of_a_repair_loses_nothing() {
    let generated = generated(9);
    for indexes in [20..21, BATCHES - 1..BATCHES] {
        let prepare = || {
            let log = replica(1, &generated, false);
            erase(&log, &generated, indexes.clone());
            (log, replica(2, &generated, false))
        };
        assert!(
            crash_everywhere(1, prepare, |log, case| assert_content(log, &generated, case)) > 20
        );
    }
}

#[test]
fn a_crash_during_a_copy_leaves_the_old_or_the_new_log() {
    let (generated, ..) = compacted_pair(3);
    let prepare = || {
        let (_, log, source) = compacted_pair(3);
        overwrite(&log, &files(&log, ".log")[0].0, 0, &[0; 61]);
        (log, source)
    };
    assert!(crash_everywhere(3, prepare, |log, case| assert_values(log, &generated, case)) > 50);
}

#[test]
fn mutations_of_the_repair_are_detected() {
    let detected_by: [(&str, fn()); 3] = [
        ("repair_above_high_watermark", uncommitted_records_of_another_replica_are_not_copied),
        ("discard_whole_replica", two_replicas_keep_their_intact_batches),
        ("repair_range_of_compacted_log", the_repair_of_a_compacted_log_restores_no_deleted_key),
    ];
    for (mutation, test) in detected_by {
        assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
    }
}

#[test]
fn a_segment_that_is_repaired_without_its_snapshot_loses_no_producer() {
    let generated = generated(1);
    let source = replica(1, &generated, false);
    let mut log = DiskLog::open(SimDisk::new(1), 1_000, config(false)).unwrap();
    log.fill(&generated, 0..BATCHES - 1);
    let (segment, _) = files(&log, ".log").remove(1);
    let snapshot = segment.with_extension("producers");
    assert!(log.disk.exists(&snapshot));

    // While the segment is missing, a flush takes its snapshot for an obsolete one.
    log.disk.remove_file(&segment).unwrap();
    let mut log = restart(log, CrashKind::Process);
    log.fill(&generated, BATCHES - 1..generated.batches.len());
    repair(&mut log, &[&source]).unwrap();
    log.storage.retention_round();
    assert!(log.disk.exists(&segment));
    assert!(!log.disk.exists(&snapshot));

    // The snapshot is needed only when the earlier segments are removed.
    let base = Offset(segment.file_stem().unwrap().to_str().unwrap().parse().unwrap());
    log.log.set_start(base).unwrap();
    log.sync_journal();
    assert!(log.storage.retention_round().errors.is_empty());
    let read = |replica: &DiskLog| replica.disk.read(&snapshot, 1 << 20).unwrap();
    assert_eq!(read(&log), read(&source));
}

/// A log whose batches are also in memory, with the file and the base offset of its second segment.
fn cached_log(seed: u64) -> (DiskLog, PathBuf, Offset) {
    let mut log = DiskLog::open(SimDisk::new(seed), 1_000, config(false)).unwrap();
    log.fill(&generated(seed), 0..BATCHES);

    let (path, _) = files(&log, ".log").swap_remove(1);
    let base = Offset(path.file_stem().unwrap().to_str().unwrap().parse().unwrap());
    (log, path, base)
}

#[test]
fn a_truncation_does_not_trust_the_first_base_offset_of_a_segment() {
    let (log, path, base) = cached_log(1);
    overwrite(&log, &path, 0, &base.next().0.to_be_bytes());

    log.log.truncate(base.next()).unwrap();
    assert_eq!(damaged_offsets(&log), [base.0]);
}

#[test]
fn a_log_continues_after_a_truncation_at_a_damaged_last_offset() {
    const LAST_OFFSET_DELTA_AT: u64 = 23;
    for seed in 0..10 {
        let (log, path, base) = cached_log(seed);
        let end = base.next();
        overwrite(&log, &path, LAST_OFFSET_DELTA_AT, &0_i32.to_be_bytes());
        log.log.truncate(end).unwrap();

        let batch = placeholder(end, 0, log.log.leader_epoch());
        let mut permit = log.storage.try_admit(WriteClass::Client, batch.len()).unwrap();
        assert_eq!(log.log.append_at(&mut permit, batch).unwrap().base_offset, end);
    }
}

#[test]
fn compaction_resumes_after_a_reset_or_a_truncation_has_removed_the_damage() {
    let generated = generated(1);
    for is_reset in [true, false] {
        let mut log = replica(1, &generated, true);
        erase(&log, &generated, 1..2);
        log.flush();
        assert!(!matches!(log.compact(), Ok(1..)));
        assert_eq!(log.storage.cleanup_failures().len(), 1);

        match is_reset {
            true => log.log.reset(Offset::ZERO, LeaderEpoch::NONE, Default::default()).unwrap(),
            false => log.log.truncate(Offset::ZERO).unwrap(),
        }
        log.flush();
        log.fill(&generated, 0..BATCHES);

        assert!(log.compact().unwrap() > 0);
        assert!(log.storage.cleanup_failures().is_empty());
    }
}
