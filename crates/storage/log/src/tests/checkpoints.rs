//! Tests of the files that most flushes do not sync: indexes, producer snapshots and the epoch checkpoint.

use std::sync::Arc;

use chronik_env::{CrashKind, DiskCallKind, DiskFault, SimDisk};
use chronik_protocol::batch::BatchBuilder;
use chronik_types::{Offset, ProducerEpoch, ProducerId, Timestamp};
use parking_lot::Mutex;

use super::flushing::TestStorage;
use crate::{LogConfig, LogRead, ReadLimit};

fn open(disk: SimDisk) -> TestStorage {
    let test = TestStorage::with_options(disk, |options| {
        options.checkpoint_bytes = 10_000;
        options.journal.max_bytes = 8 << 20;
    })
    .unwrap();
    let config =
        LogConfig { segment_bytes: 25_000, index_interval_bytes: 0, ..LogConfig::default() };
    test.log.set_config(Arc::new(config));
    test
}

/// Appends and flushes about 1,000 bytes of an idempotent producer.
fn flush_one(test: &mut TestStorage, epoch: i32) {
    let end = test.log.end().0;
    let builder = BatchBuilder::new().producer(ProducerId(1), ProducerEpoch(0), end as i32);
    test.append_built(builder, epoch, Timestamp(end), &[0; 950]);
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
}

/// The suffixes or names of the files of the log that a flush syncs.
fn synced_by_flush(test: &mut TestStorage, epoch: i32) -> Vec<String> {
    let synced = Arc::new(Mutex::new(Vec::new()));
    let names = Arc::clone(&synced);
    test.disk.set_hook(move |call| {
        let is_sync = matches!(call.kind, DiskCallKind::Sync | DiskCallKind::SyncDir);
        if is_sync && !call.path.starts_with("/data/journal") {
            let name = call.path.extension().or(call.path.file_name()).unwrap();
            names.lock().push(name.to_string_lossy().into_owned());
        }
        DiskFault::None
    });
    flush_one(test, epoch);
    test.disk.clear_faults();
    synced.lock().clone()
}

#[test]
fn most_flushes_sync_one_file() {
    let mut test = open(SimDisk::new(1));
    flush_one(&mut test, 1);
    let synced: Vec<_> = (1..20).map(|_| synced_by_flush(&mut test, 1)).collect();
    assert!(synced.iter().filter(|files| **files == ["log"]).count() >= 16, "{synced:?}");
    for suffix in ["index", "timeindex", "producers"] {
        assert!(synced.iter().flatten().any(|file| file == suffix), "{suffix}: {synced:?}");
    }
    assert!(synced_by_flush(&mut test, 2).contains(&"leader-epoch-checkpoint".to_owned()));
}

#[test]
pub(super) fn power_cuts_cause_no_report_of_damage_and_lose_no_producer() {
    for seed in 0..20 {
        let mut test = open(SimDisk::new(seed));
        for _ in 0..4 {
            (0..seed + 7).for_each(|_| flush_one(&mut test, 1));
            let end = test.log.end();
            test.disk.crash(CrashKind::PowerCut);
            test = open(test.disk);
            assert_eq!(test.log.producers().unwrap()[0].last_sequence, end.0 as i32 - 1);
            for offset in (0..end.0).map(Offset) {
                let limit = ReadLimit { max_bytes: 1, end, at_least_one: true };
                let LogRead::Segment(read) = test.log.read(offset, limit).unwrap() else {
                    panic!("offset {offset} is in memory");
                };
                assert_eq!(read.run().unwrap().next_offset, offset.next());
            }
            // The scrubber would close the gaps that the next rounds must cope with.
            if seed % 2 == 0 {
                scrub(&test);
            }
        }
        flush_one(&mut test, 1);
        scrub(&test);
        assert_eq!(test.storage.stats().rebuilt_files, 0, "seed {seed}");
    }
}

fn scrub(test: &TestStorage) {
    let segments = test.log.lock().written.as_ref().unwrap().segments.list().to_vec();
    for segment in segments {
        test.log.check_derived_files(segment.base).unwrap();
    }
}

#[test]
fn index_that_lacks_synced_entries_is_damaged() {
    use chronik_env::Disk as _;
    let mut test = open(SimDisk::new(1));
    (0..15).for_each(|_| flush_one(&mut test, 1));
    for suffix in ["index", "timeindex"] {
        let path = format!("/data/a/topic-0/00000000000000000000.{suffix}");
        test.disk.open(path.as_ref(), chronik_env::OpenMode::CREATE).unwrap().set_len(24).unwrap();
    }
    assert_eq!(test.log.check_derived_files(Offset::ZERO).unwrap(), 2);
}
