//! Tests of the files of a compaction: crashes at every disk call, truncations and resets.

use chronik_env::{Clock as _, CrashKind, DiskCallKind, DiskFault, Rng, SimDisk};
use chronik_journal::LogId;
use chronik_types::{LeaderEpoch, Offset, Purged};

use super::disk_log::{DiskLog, OPTIONS};
use super::generated::GeneratedLog;
use super::{check, check_from};
use crate::compaction::schedule::Backlog;
use crate::compaction::{CompactionOptions, CompactionStep, swap};
use crate::{CompactionError, LogConfig, mutations};

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 1_500,
        index_interval_bytes: 200,
        retention_ms: -1,
        cleanup_compact: true,
        min_cleanable_ratio: 0.1,
        delete_retention_ms: 1_000,
        ..LogConfig::default()
    }
}

/// A log that was compacted once, with tombstones that the next compaction removes.
fn prepared(seed: u64) -> (GeneratedLog, DiskLog) {
    let generated = GeneratedLog::new(&Rng::from_seed(seed), 120);
    let mut disk_log = DiskLog::open(SimDisk::new(seed), 1_000, config()).unwrap();
    disk_log.fill(&generated, 0..70);
    disk_log.compact().unwrap();
    disk_log.clock.advance(std::time::Duration::from_secs(2));
    disk_log.fill(&generated, 70..120);
    (generated, disk_log)
}

fn check_content(seed: u64, generated: &GeneratedLog, log: &DiskLog) -> Result<(), String> {
    check(&Rng::from_seed(seed), generated, &log.content()?, None)
}

/// Cuts the power after this many disk calls of a compaction. Returns `None` if it needed fewer.
fn crash_after(seed: u64, calls: u64, kind: CrashKind) -> Option<Result<(), String>> {
    let (generated, mut disk_log) = prepared(seed);
    disk_log.disk.cut_power_after(calls);
    let compacted = disk_log.compact();
    if disk_log.disk.has_power() {
        disk_log.disk.cancel_power_cut();
        assert!(compacted.unwrap() > 0 && disk_log.log.position().purged.end > Offset::ZERO);
        return None;
    }
    let recovered = || {
        let mut recovered = disk_log.crash(kind)?;
        recovered.sync_journal();
        recovered.log.advance_high_watermark(recovered.log.end());
        check_content(seed, &generated, &recovered)?;
        recovered.compact().map_err(|error| error.to_string())?;
        check_content(seed, &generated, &recovered)?;
        match recovered.temporary_files().as_slice() {
            [] => Ok(()),
            left => Err(format!("left after the recovery: {left:?}")),
        }
    };
    Some(recovered())
}

fn crash_everywhere(seed: u64, kind: CrashKind) -> Result<u64, String> {
    let mut calls = 0;
    while let Some(recovered) = crash_after(seed, calls, kind) {
        recovered.map_err(|error| format!("seed {seed}, crash after {calls} calls: {error}"))?;
        calls += 1;
    }
    Ok(calls)
}

#[test]
fn compaction_merges_segments_and_keeps_the_content() {
    let (generated, mut disk_log) = prepared(3);
    disk_log.log.set_config(LogConfig { segment_bytes: 20_000, ..config() }.into());
    assert!(disk_log.compact().unwrap() > 0);
    assert_eq!(disk_log.segments(), 2, "one compacted segment and the active one");
    check_content(3, &generated, &disk_log).unwrap();
    assert_eq!(disk_log.temporary_files(), [""; 0]);
    assert_eq!(disk_log.compact().unwrap(), 0, "there is nothing left to compact");
    let reopened = disk_log.crash(CrashKind::PowerCut).unwrap();
    check_content(3, &generated, &reopened).unwrap();
    assert!(reopened.log.position().compacted_end > Offset::ZERO, "it is journaled");
}

#[test]
fn a_segment_that_disappears_during_its_replacement_does_not_stop_the_storage() {
    const ENOENT: i32 = 2;
    let (generated, mut disk_log) = prepared(3);
    disk_log.disk.set_hook(|call| {
        let is_first = call.path.ends_with("00000000000000000000.log");
        let is_gone = is_first && call.kind == DiskCallKind::Remove;
        if is_gone { DiskFault::Fail(ENOENT) } else { DiskFault::None }
    });
    assert!(disk_log.compact().unwrap() > 0);
    check_content(3, &generated, &disk_log).unwrap();
}

#[test]
fn full_key_map_causes_more_rounds() {
    let (generated, mut disk_log) = prepared(3);
    let options = CompactionOptions { key_map_bytes: 6 * 24, ..OPTIONS };
    assert_eq!(disk_log.compact_with(&options).unwrap(), 1);
    check_content(3, &generated, &disk_log).unwrap();
    let compacted_end = disk_log.log.position().compacted_end;
    assert!(compacted_end > Offset(150), "{compacted_end}");
}

/// An idle coordinator log is compacted completely, because its active segment is closed.
#[test]
fn active_segment_of_a_coordinator_log_is_closed() {
    let mut calls = 0;
    loop {
        let (generated, mut disk_log) = prepared(3);
        disk_log.compact().unwrap();
        if let Some(written) = &mut disk_log.log.lock().written {
            written.compaction.closes_segment = true;
        }
        disk_log.disk.cut_power_after(calls);
        let flushed = disk_log.log.flush();
        let is_complete = disk_log.disk.has_power();
        if is_complete {
            disk_log.disk.cancel_power_cut();
            flushed.unwrap();
            disk_log.sync_journal();
            disk_log.compact().unwrap();
            assert_eq!(disk_log.log.position().compacted_end, generated.stable_end());
        }
        let mut reopened = disk_log.crash(CrashKind::PowerCut).unwrap();
        check_content(3, &generated, &reopened).unwrap();
        // The log continues in the empty segment.
        let more = GeneratedLog::continued(&generated, &Rng::from_seed(9), 30);
        reopened.fill(&more, generated.batches.len()..more.batches.len());
        check_content(3, &more, &reopened).unwrap();
        if is_complete {
            return;
        }
        calls += 1;
    }
}

#[test]
fn crash_at_every_disk_call_keeps_the_content() {
    for (seed, kind) in
        [(3, CrashKind::PowerCut), (4, CrashKind::PowerCut), (5, CrashKind::Process)]
    {
        let calls = crash_everywhere(seed, kind).unwrap();
        assert!(calls > 50, "the compaction has only {calls} disk calls");
    }
}

#[test]
fn crashes_detect_mutations_of_the_replacement() {
    for mutation in ["swap_without_decision", "compact_active_segment"] {
        mutations::enable(Some(mutation));
        let error = (1..20).find_map(|seed| crash_everywhere(seed, CrashKind::PowerCut).err());
        mutations::enable(None);
        println!("{mutation}: {error:?}");
        assert!(error.is_some(), "{mutation} is not detected");
    }
}

#[test]
fn truncation_reset_and_deletion_cancel_a_compaction() {
    let cancelled = |cancel: &dyn Fn(&DiskLog)| {
        let (_, disk_log) = prepared(3);
        let mut compaction = disk_log.storage.start_compaction(&OPTIONS).unwrap();
        compaction.step().unwrap();
        cancel(&disk_log);
        let stepped = compaction.step();
        assert!(matches!(stepped, Err(CompactionError::Cancelled)), "{stepped:?}");
    };
    cancelled(&|test| test.log.truncate(Offset(test.log.end().0 - 1)).unwrap());
    cancelled(&|test| {
        test.log.reset(Offset(5), LeaderEpoch(90), Purged::default()).unwrap();
    });
    cancelled(&|test| test.storage.delete_log(test.log.partition()).unwrap());
}

#[test]
fn deletion_before_the_sync_of_a_segment_does_not_stop_the_storage() {
    let (_, mut disk_log) = prepared(3);
    let closed = disk_log.log.closed_segments().unwrap().unwrap();
    let candidate = closed.candidate(disk_log.clock.wall().0, OPTIONS).unwrap();
    let output = candidate.create_output(Offset(0), 100).unwrap();
    disk_log.storage.delete_log(disk_log.log.partition()).unwrap();
    disk_log.sync_journal();
    disk_log.storage.flush_round();
    let synced = candidate.sync_output(&output);
    assert!(matches!(synced, Err(CompactionError::Cancelled)), "{synced:?}");
}

#[test]
fn tombstones_remain_while_a_coordinator_reads_the_log() {
    let (generated, mut disk_log) = prepared(3);
    let purged = disk_log.log.position().purged;
    let hold = disk_log.log.hold_purges();
    assert!(disk_log.compact().unwrap() > 0);
    assert_eq!(disk_log.log.position().purged, purged);
    check_content(3, &generated, &disk_log).unwrap();
    drop(hold);
}

#[test]
fn retention_and_compaction_stay_below_the_lowest_hold_until_it_ends() {
    let (_, mut disk_log) = prepared(3);
    let log = std::sync::Arc::clone(&disk_log.log);
    let middle = Offset(log.end().0 * 7 / 8);
    let (first, second) = (log.hold(Offset::ZERO), log.hold(middle));
    assert_eq!(disk_log.compact().unwrap(), 0);
    drop(first);
    assert!(disk_log.compact().unwrap() > 0);
    assert!(log.position().compacted_end <= middle);

    log.set_config(LogConfig { cleanup_delete: true, retention_bytes: 0, ..config() }.into());
    disk_log.storage.retention_round();
    assert!(log.start() <= middle);
    drop(second);
    disk_log.storage.retention_round();
    assert!(log.start() > middle);
}

#[test]
fn retention_between_steps_keeps_later_records_and_leaves_no_temporary_files() {
    let mut cancelled_with_files = 0;
    'runs: for steps in 0..1_000 {
        let (generated, mut disk_log) = prepared(3);
        let both = LogConfig { cleanup_delete: true, retention_bytes: 2_000, ..config() };
        disk_log.log.set_config(both.into());
        let mut compaction = disk_log.storage.start_compaction(&OPTIONS).unwrap();
        for _ in 0..steps {
            if compaction.step().unwrap() == CompactionStep::Finished {
                break 'runs;
            }
            disk_log.sync_journal();
        }
        let had_files = !disk_log.temporary_files().is_empty();
        // The first round advances the log start offset, the second removes the segments.
        for _ in 0..2 {
            assert!(disk_log.storage.retention_round().errors.is_empty());
            disk_log.sync_journal();
        }
        if let Err(error) = disk_log.run(&mut compaction) {
            assert!(matches!(error, CompactionError::Cancelled), "{error}");
            cancelled_with_files += usize::from(had_files);
        }
        drop(compaction);
        assert_eq!(disk_log.temporary_files(), [""; 0], "after {steps} steps");
        disk_log.sync_journal();
        disk_log.compact().unwrap();
        let start = disk_log.log.start().0;
        check_from([start], &generated, &disk_log.content().unwrap()).unwrap();
        let reopened = disk_log.crash(CrashKind::PowerCut).unwrap();
        check_from([start], &generated, &reopened.content().unwrap()).unwrap();
    }
    assert!(cancelled_with_files > 0);
}

#[test]
fn temporary_files_of_a_decided_swap_remain() {
    let (_, disk_log) = prepared(3);
    let closed = disk_log.log.closed_segments().unwrap().unwrap();
    let candidate = closed.candidate(disk_log.clock.wall().0, OPTIONS).unwrap();
    candidate.create_output(Offset(0), 100).unwrap();
    swap::decide(&disk_log.log.shared.env, &candidate.dir, Offset(0), Offset(1)).unwrap();
    candidate.remove_output();
    assert_eq!(disk_log.temporary_files().len(), 4);
}

#[test]
fn log_without_disk_space_runs_after_less_dirty_logs() {
    let (_, mut disk_log) = prepared(3);
    disk_log.disk.set_capacity(0);
    assert!(matches!(disk_log.compact(), Err(CompactionError::DiskFull { .. })));
    let failed = disk_log.log.lock().written.as_ref().unwrap().id;
    let schedule = &disk_log.log.shared.compactions;
    for (id, dirty_ratio) in [(failed, 0.9), (LogId(99), 0.6)] {
        schedule.checked(id, Some(Backlog { dirty_ratio, dirty_bytes: 10 }), None);
    }
    assert_eq!([schedule.start(), schedule.start()], [Some(LogId(99)), Some(failed)]);
}
