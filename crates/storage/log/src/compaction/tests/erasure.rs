//! Tests of the erasure of trimmed records, with crashes at every disk call.

use chronik_env::{CrashKind, Disk as _, Rng, SimDisk};
use chronik_protocol::batch::{batches, records};
use chronik_types::Offset;

use super::disk_log::{DiskLog, OPTIONS};
use super::generated::GeneratedLog;
use crate::{CompactionError, LogConfig};

const DIR: &str = "/data/a/topic-0";

/// A log with one segment, whose start is in the middle of that segment.
fn trimmed(seed: u64) -> (GeneratedLog, DiskLog) {
    let generated = GeneratedLog::new(&Rng::from_seed(seed), 60);
    let config = LogConfig { index_interval_bytes: 200, retention_ms: -1, ..LogConfig::default() };
    let mut disk_log = DiskLog::open(SimDisk::new(seed), 1_000, config).unwrap();
    disk_log.fill(&generated, 0..60);
    disk_log.log.set_start(Offset(generated.stable_end().0 / 2)).unwrap();
    disk_log.flush();
    (generated, disk_log)
}

/// The first call closes the active segment, and the second rewrites it.
fn erase(disk_log: &mut DiskLog) -> Result<(), CompactionError> {
    for _ in 0..2 {
        if let Some(mut erasure) = disk_log.log.begin_erasure(OPTIONS)? {
            disk_log.run(&mut erasure)?;
        }
        disk_log.sync_journal();
    }
    Ok(())
}

/// The offsets of the records in the segment files, without markers.
fn offsets_on_disk(disk: &SimDisk) -> Vec<Offset> {
    let mut offsets = Vec::new();
    for entry in disk.read_dir(DIR.as_ref()).unwrap() {
        if !entry.name.contains(".log") {
            continue;
        }
        let content = disk.read(format!("{DIR}/{}", entry.name).as_ref(), 1 << 20).unwrap();
        let data =
            batches(&content).flatten().filter(|(header, _)| !header.attributes.is_control());
        for (_, batch) in data {
            offsets.extend(records(batch, 1 << 20).unwrap().iter().map(|r| r.unwrap().offset));
        }
    }
    offsets.sort_unstable();
    offsets
}

fn check_values(generated: &GeneratedLog, disk_log: &DiskLog) {
    let start = disk_log.log.start().0;
    let found = disk_log.content().unwrap().final_values(start, generated.stable_end());
    assert_eq!(found, generated.final_values(start));
}

#[test]
fn only_the_records_below_the_start_leave_the_disk() {
    for seed in 1..=20 {
        let (generated, mut disk_log) = trimmed(seed);
        let start = disk_log.log.start();
        let mut expected = offsets_on_disk(&disk_log.disk);
        expected.retain(|offset| *offset >= start);
        let aborted = |disk: &SimDisk| {
            disk.read(format!("{DIR}/00000000000000000000.txnindex").as_ref(), 1 << 20).ok()
        };
        let earlier = aborted(&disk_log.disk);

        erase(&mut disk_log).unwrap();

        assert_eq!(aborted(&disk_log.disk), earlier, "seed {seed}");
        assert_eq!(offsets_on_disk(&disk_log.disk), expected, "seed {seed}");
        assert_eq!(disk_log.log.erased_end(), start, "seed {seed}");
        check_values(&generated, &disk_log);
    }
}

#[test]
fn a_crash_at_any_disk_call_keeps_the_later_records_and_the_erasure_continues() {
    for (seed, kind) in
        [(3, CrashKind::PowerCut), (4, CrashKind::PowerCut), (5, CrashKind::Process)]
    {
        for calls in 0.. {
            let (generated, mut disk_log) = trimmed(seed);
            let start = disk_log.log.start();
            let mut expected = offsets_on_disk(&disk_log.disk);
            assert!(expected[0] < start, "seed {seed} trims nothing");
            expected.retain(|offset| *offset >= start);

            disk_log.disk.cut_power_after(calls);
            let erased = erase(&mut disk_log);
            if disk_log.disk.has_power() {
                disk_log.disk.cancel_power_cut();
                erased.unwrap();
                assert!(calls > 10, "the erasure has only {calls} disk calls");
                break;
            }

            let mut recovered = disk_log.crash(kind).unwrap();
            recovered.flush();
            assert_eq!((recovered.log.start(), recovered.log.end()), (start, generated.end));
            check_values(&generated, &recovered);
            erase(&mut recovered).unwrap();
            check_values(&generated, &recovered);
            assert_eq!(offsets_on_disk(&recovered.disk), expected, "seed {seed}, call {calls}");
            assert_eq!(recovered.temporary_files(), [""; 0]);
        }
    }
}
