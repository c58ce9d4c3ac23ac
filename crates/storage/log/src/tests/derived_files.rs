//! Property test: after any damage to derived files, a log gives the same results as before, and the
//! files are rebuilt.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_env::{CrashKind, Disk as _, OpenMode, Rng, SimDisk};
use chronik_journal::WriteClass;
use chronik_protocol::batch::{
    BatchBuilder, EndTransactionMarker, TransactionResult, assign_base_offset, batches,
    end_transaction_marker,
};
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp};

use super::flushing::TestStorage;
use crate::{LogConfig, LogRead, ReadError, ReadLimit};

const DIR: &str = "/data/a/topic-0";
const BATCHES: i64 = 60;
const KINDS: [&str; 7] = [
    ".index",
    ".timeindex",
    ".txnindex",
    ".producers",
    ".snapshot",
    "leader-epoch-checkpoint",
    "partition.metadata",
];

#[derive(Clone, Copy, Debug)]
enum Damage {
    Bit,
    Zeros,
    Truncated,
    Extended,
    Missing,
}

const DAMAGES: [Damage; 5] =
    [Damage::Bit, Damage::Zeros, Damage::Truncated, Damage::Extended, Damage::Missing];

fn config() -> LogConfig {
    LogConfig { segment_bytes: 1_200, index_interval_bytes: 150, ..LogConfig::default() }
}

fn restart(test: TestStorage) -> TestStorage {
    test.disk.crash(CrashKind::Process);
    let test = TestStorage::open(test.disk);
    test.log.set_config(Arc::new(config()));
    test
}

/// Appends and flushes batches of three transactional producers, with timestamps in random order.
fn append(test: &mut TestStorage, rng: &Rng, count: i64) {
    for n in 1..=count {
        let end = test.log.end();
        let producer = ProducerId(rng.below(3) as i64);
        let epoch = ProducerEpoch(0);
        let time = Timestamp(end.0 * 10 + rng.below(200) as i64);
        let mut batch = if rng.chance(0.35) {
            let result =
                if rng.chance(0.7) { TransactionResult::Abort } else { TransactionResult::Commit };
            let marker = EndTransactionMarker { result, coordinator_epoch: 1 };
            end_transaction_marker(marker, producer, epoch, time).unwrap()
        } else {
            let mut builder =
                BatchBuilder::new().producer(producer, epoch, end.0 as i32).transactional();
            builder.append(time, Some(b"key"), Some(b"value"), &[]).unwrap();
            builder.build().unwrap()
        };
        assign_base_offset(&mut batch, end, LeaderEpoch(end.0 as i32 / 25));
        let mut permit = test.storage.try_admit(WriteClass::Client, batch.len()).unwrap();
        test.log.append_at(&mut permit, batch).unwrap();
        test.log.advance_high_watermark(test.log.end());
        if n == count || rng.chance(0.1) {
            test.sync_journal();
            test.storage.flush_all().unwrap();
            test.sync_journal();
        }
    }
    // Removes the snapshots that the last flush has made obsolete.
    test.log.set_config(Arc::new(LogConfig { retention_ms: -1, ..config() }));
    test.storage.retention_round();
}

fn written(seed: u64) -> TestStorage {
    let mut test = TestStorage::open(SimDisk::new(seed));
    test.log.set_config(Arc::new(config()));
    append(&mut test, &Rng::from_seed(seed), BATCHES);
    test
}

fn files(disk: &SimDisk) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = disk.read_dir(Path::new(DIR)).unwrap().into_iter();
    let paths = paths.map(|entry| Path::new(DIR).join(entry.name));
    paths.map(|path| (path.clone(), disk.read(&path, 1 << 20).unwrap())).collect()
}

fn of_kind(disk: &SimDisk, kind: &str) -> Vec<PathBuf> {
    files(disk).into_keys().filter(|path| path.to_str().unwrap().ends_with(kind)).collect()
}

/// Changes the file in place, so that open handles see it. Returns whether it has changed.
fn damage(disk: &SimDisk, path: &Path, damage: Damage, rng: &Rng) -> bool {
    let before = disk.read(path, 1 << 20).unwrap();
    let mut bytes = before.clone();
    let at = rng.below(before.len() as u64) as usize;
    match damage {
        Damage::Bit => bytes[at] ^= 1 << rng.below(8),
        Damage::Zeros => bytes.iter_mut().skip(at).take(16).for_each(|byte| *byte = 0),
        Damage::Truncated => bytes.truncate(at),
        Damage::Extended => bytes.extend(rng.bytes::<40>()),
        Damage::Missing => return disk.remove_file(path).is_ok(),
    }
    let file = disk.open(path, OpenMode::READ_WRITE).unwrap();
    file.set_len(bytes.len() as u64).unwrap();
    file.write_all_at(&[std::io::IoSlice::new(&bytes)], 0).unwrap();
    bytes != before
}

fn read(test: &TestStorage, from: i64) -> Result<Vec<u8>, ReadError> {
    let limit = ReadLimit { max_bytes: 1, end: test.log.end(), at_least_one: true };
    let fetched = match test.log.read(Offset(from), limit)? {
        LogRead::Memory(fetched) => fetched,
        LogRead::Segment(read) => read.run()?,
    };
    Ok(fetched.chunks.concat())
}

/// Everything that clients can learn from the log, from offset `first` on and then from the start.
fn results(test: &TestStorage, first: i64) -> Vec<String> {
    let log = &test.log;
    let end = test.log.end();
    let at = |from: i64| {
        let aborted = log.aborted_transactions(Offset(from), Offset(from + 1)).unwrap();
        let by_time = log.offset_for_timestamp(Timestamp(from * 12), end).run().unwrap();
        format!("{from}: {aborted:?} {by_time:?} {:x?}", read(test, from).unwrap())
    };
    let mut results: Vec<_> = (first..end.0).chain(0..first).map(at).collect();
    results.push(format!("{:?} {:?}", log.last_stable_offset().unwrap(), log.producers().unwrap()));
    results.push(format!("{:?}", log.offset_of_max_timestamp(end).run().unwrap()));
    results
}

/// The log start offset after retention at the time `now`.
fn retained(test: &TestStorage, now: u64) -> Offset {
    test.clock.advance(std::time::Duration::from_millis(now));
    test.log.set_config(Arc::new(LogConfig { retention_ms: 0, ..config() }));
    assert!(test.storage.retention_round().errors.is_empty());
    test.log.start()
}

fn scrub(test: &TestStorage) -> usize {
    let bases = of_kind(&test.disk, ".log");
    let base = |path: &PathBuf| path.file_stem().unwrap().to_str().unwrap().parse().unwrap();
    bases.iter().map(|path| test.log.check_derived_files(Offset(base(path))).unwrap()).sum()
}

#[test]
fn damaged_derived_files_change_no_result_and_are_rebuilt() {
    for seed in 0..6 {
        // Damage while the log is open or closed, with or without later appends.
        let restarts = seed % 3 != 0;
        let appends = seed % 2 * 20;
        let continued = |mut test: TestStorage| {
            test = if restarts { restart(test) } else { test };
            append(&mut test, &Rng::from_seed(seed + 1), appends as i64);
            test
        };
        let rng = Rng::from_seed(seed).fork("damage");
        let first = rng.below(BATCHES as u64) as i64;
        let now = rng.below(1_000);
        let intact = continued(written(seed));
        let expected = results(&intact, first);
        assert_eq!((scrub(&intact), intact.storage.stats().rebuilt_files), (0, 0), "seed {seed}");
        let expected_files = files(&intact.disk);
        let start = retained(&intact, now);
        for (kind, how) in KINDS.into_iter().flat_map(|kind| DAMAGES.map(|how| (kind, how))) {
            let test = written(seed);
            let paths = of_kind(&test.disk, kind);
            let path = &paths[rng.below(paths.len() as u64) as usize];
            let is_changed = damage(&test.disk, path, how, &rng);
            let case = format!("seed {seed}: {how:?} {path:?}");
            println!("{case}");
            let test = continued(test);
            if rng.chance(0.25) {
                assert_eq!(retained(&test, now), start, "{case}");
                continue;
            }
            assert_eq!(results(&test, first), expected, "{case}");
            scrub(&test);
            assert_eq!(scrub(&test), 0, "{case}");
            if appends == 0 {
                assert_eq!(files(&test.disk), expected_files, "{case}");
                // Such damage can look like an outdated file, or like the rest of an aborted flush.
                let is_silent =
                    kind == "leader-epoch-checkpoint" || matches!(how, Damage::Extended);
                let rebuilt = test.storage.stats().rebuilt_files;
                assert!(rebuilt == u64::from(is_changed) || is_silent, "{case}: {rebuilt}");
            }
            assert_eq!(results(&restart(test), first), expected, "{case}");
        }
    }
}

#[test]
fn reads_restore_a_directory_with_only_log_files() {
    for seed in 0..4 {
        let test = written(seed);
        let expected = results(&test, 0);
        for path in files(&test.disk).keys().filter(|path| path.extension() != Some("log".as_ref()))
        {
            test.disk.remove_file(path).unwrap();
        }
        let test = restart(test);
        assert_eq!(results(&test, 0), expected, "seed {seed}");
        for kind in KINDS {
            assert!(!of_kind(&test.disk, kind).is_empty(), "seed {seed}: {kind}");
        }
    }
}

#[test]
fn results_are_correct_while_a_full_disk_prevents_the_rebuild() {
    let test = written(1);
    let expected = results(&test, 0);
    for path in
        [".index", ".txnindex", ".producers"].iter().flat_map(|kind| of_kind(&test.disk, kind))
    {
        test.disk.remove_file(&path).unwrap();
    }
    let test = restart(test);
    test.disk.set_capacity(0);
    assert_eq!(results(&test, 0), expected);
    assert_eq!(test.storage.stats().rebuilt_files, 0);
}

#[test]
fn another_index_interval_is_no_damage() {
    let test = restart(written(1));
    test.log.set_config(Arc::new(LogConfig { index_interval_bytes: 400, ..config() }));
    assert_eq!(test.log.check_derived_files(Offset(0)).unwrap(), 0);
}

#[test]
fn batch_with_a_wrong_leader_epoch_is_not_read() {
    let test = restart(written(1));
    let path = &of_kind(&test.disk, ".log")[0];
    let first = read(&test, 0).unwrap().len() as u64;
    test.disk.flip_bits(path, first + 15, 1).unwrap();
    assert!(read(&test, 1).unwrap_err().to_string().contains("leader epoch"));
    let limit = ReadLimit { max_bytes: 1 << 20, end: test.log.end(), at_least_one: true };
    let Ok(LogRead::Segment(all)) = test.log.read(Offset(0), limit) else { panic!() };
    assert_eq!(batches(&all.run().unwrap().chunks.concat()).count(), 1);
}

#[test]
fn wrong_length_of_a_segment_deletes_no_record() {
    let test = written(1);
    let retention_bytes = test.log.size_bytes() as i64;
    let file = test.disk.open(&of_kind(&test.disk, ".log")[2], OpenMode::READ_WRITE).unwrap();
    file.set_len(1 << 16).unwrap();
    let test = restart(test);
    test.log.set_config(Arc::new(LogConfig { retention_bytes, ..config() }));
    test.storage.retention_round();
    assert_eq!(test.log.start(), Offset(0));
}

#[test]
fn retention_removes_a_damaged_segment_that_a_missing_snapshot_needs() {
    let test = written(1);
    let segments = of_kind(&test.disk, ".log");
    let (second, _) =
        crate::segment::parse_file_name(segments[1].file_name().unwrap().to_str().unwrap())
            .unwrap();
    let producers = test.log.producers().unwrap().len();
    test.disk.remove_file(&segments[1].with_extension("producers")).unwrap();
    test.disk.open(&segments[0], OpenMode::READ_WRITE).unwrap().set_len(100).unwrap();
    let mut test = restart(test);

    test.log.advance_high_watermark(test.log.end());
    test.log.set_start(second).unwrap();
    test.sync_journal();
    let report = test.storage.retention_round();

    assert!(report.errors.is_empty(), "{report:?}");
    assert_eq!(of_kind(&test.disk, ".log"), segments[1..]);
    assert_eq!(restart(test).log.producers().unwrap().len(), producers);
}
