//! Tests of a storage with two volumes.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::task::{Context, Poll, Waker};

use chronik_env::{CrashKind, Disk as _, DiskCallKind, DiskFault, Env, ManualClock, Rng, SimDisk};
use chronik_journal::{JournalWriter, StepOutcome, WriteClass};
use chronik_protocol::batch::{BatchBuilder, assign_base_offset};
use chronik_types::internal_topics::METADATA_TOPIC;
use chronik_types::{
    DirectoryId, LeaderEpoch, Offset, Purged, Timestamp, TopicId, TopicPartition, Uuid,
};

use super::flushing::journal_options;
use crate::{
    DirMove, DirMoveStep, JournalCompletions, Log, LogConfig, LogError, LogListener, LogRead,
    MissingVolume, Options, ReadLimit, SeparationError, Storage, VOLUME_JOURNAL, Volume,
    VolumeHealth,
};

const A: &str = "/data/a";
const B: &str = "/data/b";
const ID: DirectoryId = DirectoryId(Uuid([3; 16]));

const fn tp(partition: i32) -> TopicPartition {
    TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition }
}

#[derive(Default)]
struct Acknowledged(AtomicI64);

impl LogListener for Acknowledged {
    fn on_durable(&self, durable_end: Offset) {
        self.0.fetch_max(durable_end.0, Ordering::Relaxed);
    }
}

/// A storage whose journals the test steps.
struct Node {
    disk: SimDisk,
    storage: Storage,
    journals: Vec<(JournalWriter, JournalCompletions)>,
    acknowledged: Arc<Acknowledged>,
}

impl Node {
    /// Opens the primary volume only.
    fn primary(disk: &SimDisk) -> Self {
        let is_shared =
            |dir: &&str| *dir == A || !disk.exists(&Path::new(dir).join(VOLUME_JOURNAL));
        let mut options = Options::new(
            [A, B].into_iter().filter(is_shared).map(Into::into).collect(),
            journal_options(),
        );
        options.unflushed_bytes_max = 100_000;
        let (volume, completions, _, writer) = Volume::open_stepped(env(disk), options).unwrap();
        let storage = Storage::new(volume);
        let journals = vec![(writer, completions)];
        Self { disk: disk.clone(), storage, journals, acknowledged: Arc::default() }
    }

    fn add_second(&mut self) -> Option<Volume> {
        let options = self.storage.options_of(Path::new(B), ID);
        let (volume, completions, _, writer) =
            Volume::open_stepped(env(&self.disk), options).ok()?;
        self.storage.add(volume.clone());
        self.journals.push((writer, completions));
        Some(volume)
    }

    /// The steps of a start; `None` if one fails.
    fn start(disk: &SimDisk) -> Option<Self> {
        Self::primary(disk).complete_start()
    }

    fn complete_start(mut self) -> Option<Self> {
        if self.storage.primary().dirs().len() == 2 {
            self.storage.separate(Path::new(B), ID).ok()?;
        }
        self.add_second()?;
        self.storage.resolve_conflicts();
        self.flush();
        self.disk.has_power().then_some(self)
    }

    fn crash(self, kind: CrashKind) -> SimDisk {
        self.disk.crash(kind);
        self.disk.clone()
    }

    fn sync(&mut self, volume: usize) {
        let (writer, completions) = &mut self.journals[volume];
        while writer.step() == StepOutcome::Durable {}
        completions.drain();
    }

    fn sync_all(&mut self) {
        (0..self.journals.len()).for_each(|volume| self.sync(volume));
    }

    fn flush(&mut self) {
        self.sync_all();
        _ = self.storage.flush_all();
        self.sync_all();
    }

    fn try_open(&self, partition: TopicPartition) -> Result<Arc<Log>, LogError> {
        let name = if partition == TopicPartition::METADATA { METADATA_TOPIC } else { "topic" };
        let config = Arc::new(LogConfig { segment_bytes: 2_000, ..LogConfig::default() });
        self.storage.open_log(
            partition,
            name,
            config,
            WriteClass::Client,
            Arc::clone(&self.acknowledged) as _,
        )
    }

    fn open(&self, partition: TopicPartition) -> Arc<Log> {
        self.try_open(partition).unwrap()
    }

    /// Opens a new log in this directory.
    fn create_in(&self, dir: &str, partition: TopicPartition) -> Arc<Log> {
        self.storage.request_dir_move(partition, "topic", Path::new(dir)).unwrap();
        let log = self.open(partition);
        assert_eq!(self.dir_of(partition), Path::new(dir));
        log
    }

    fn dir_of(&self, partition: TopicPartition) -> std::path::PathBuf {
        self.storage.log_size(partition, "topic").log_dir.unwrap()
    }

    fn complete_move(&mut self, log: &Arc<Log>) {
        let mut moving = self.storage.begin_dir_move(Arc::clone(log));
        while !matches!(moving.step(3_000).unwrap(), DirMoveStep::Moved(_) | DirMoveStep::Ended) {
            self.sync_all();
        }
        self.flush();
    }
}

fn env(disk: &SimDisk) -> Env {
    let seed = disk.calls(DiskCallKind::Open);
    Env {
        disk: Arc::new(disk.clone()),
        clock: Arc::new(ManualClock::new(Timestamp(1))),
        rng: Rng::from_seed(seed),
    }
}

fn batch(offset: Offset) -> bytes::BytesMut {
    let mut builder = BatchBuilder::new();
    builder.append(Timestamp(1), None, Some(&[offset.0 as u8; 500]), &[]).unwrap();
    let mut bytes = builder.build().unwrap();
    assign_base_offset(&mut bytes, offset, LeaderEpoch(1));
    bytes
}

/// Appends batches while the volume takes them.
fn append(log: &Arc<Log>, count: usize) {
    for _ in 0..count {
        let bytes = batch(log.end());
        let Some(mut permit) = log.volume().try_admit(WriteClass::Client, bytes.len()) else {
            return;
        };
        _ = log.append_at(&mut permit, bytes);
    }
}

/// Checks all records, and returns the end offset.
fn verified_end(log: &Arc<Log>) -> i64 {
    for at in (log.start().0..log.end().0).map(Offset) {
        let limit = ReadLimit { max_bytes: 1, end: log.end(), at_least_one: true };
        let fetched = match log.read(at, limit).unwrap() {
            LogRead::Memory(fetched) => fetched,
            LogRead::Segment(read) => read.run().unwrap(),
        };
        assert_eq!(fetched.chunks.concat(), batch(at));
    }
    log.end().0
}

/// A node with one journal, and logs with flushed and unflushed records in both directories.
fn with_one_journal(seed: u64) -> SimDisk {
    let mut node = Node::primary(&SimDisk::new(seed));
    let logs = [
        node.open(TopicPartition::METADATA),
        node.create_in(A, tp(0)),
        node.create_in(B, tp(1)),
        node.create_in(B, tp(2)),
    ];
    logs.iter().for_each(|log| append(log, 8));
    node.flush();
    logs.iter().for_each(|log| append(log, 3));
    logs[2].truncate(Offset(6)).unwrap();
    append(&logs[2], 5);
    node.storage.delete_log(tp(2)).unwrap();
    node.sync_all();
    let disk = node.crash(CrashKind::PowerCut);
    // As in releases up to 0.10.0.
    let [from, to] = [A, B].map(|dir| Path::new(dir).join(format!("{METADATA_TOPIC}-0")));
    disk.rename(&from, &to).unwrap();
    disk
}

#[test]
fn a_separation_continues_after_a_crash_at_any_step() {
    for calls in 0.. {
        let mut is_complete = true;
        for kind in [CrashKind::PowerCut, CrashKind::Process] {
            let disk = with_one_journal(calls);
            let node = Node::primary(&disk);
            disk.cut_power_after(calls);
            is_complete &= node.complete_start().is_some();
            disk.crash(kind);
            let node =
                Node::start(&Node::start(&disk).unwrap().crash(CrashKind::PowerCut)).unwrap();
            let [first, second] = &node.storage.volumes()[..] else { panic!("two volumes") };
            assert_eq!(
                first.written_logs(),
                [TopicPartition::METADATA, tp(0)],
                "after {calls} calls"
            );
            assert_eq!(second.written_logs(), [tp(1)], "after {calls} calls");
            for partition in [TopicPartition::METADATA, tp(0), tp(1)] {
                assert_eq!(verified_end(&node.open(partition)), 11, "after {calls} calls");
            }
            assert!(!disk.exists(Path::new("/data/b/topic-2")));
        }
        if is_complete {
            return assert!(calls > 30);
        }
    }
}

#[test]
fn a_directory_is_not_separated_while_that_of_a_log_is_missing() {
    let disk = with_one_journal(1);
    disk.remove_file(Path::new("/data/b/topic-1/partition.metadata")).unwrap();
    let node = Node::primary(&disk);
    assert!(matches!(node.storage.separate(Path::new(B), ID), Err(SeparationError::Damaged)));
    assert_eq!(verified_end(&node.open(tp(1))), 11);
}

/// Moves a log while it gets appends, until the power fails. Returns the acknowledged end, and whether it has moved.
fn move_until_power_fails(seed: u64, calls: u64, (from, to): (&str, &str)) -> (SimDisk, i64, bool) {
    let mut node = Node::start(&SimDisk::new(seed)).unwrap();
    let log = node.create_in(from, tp(0));
    append(&log, 8);
    // In a third of the runs the log has no directory.
    if !seed.is_multiple_of(3) {
        node.flush();
    }
    node.sync_all();
    node.storage.request_dir_move(tp(0), "topic", Path::new(to)).unwrap();
    let mut moving = node.storage.begin_dir_move(Arc::clone(&log));
    let rng = Rng::from_seed(seed);
    node.disk.cut_power_after(calls);
    let mut has_moved = false;
    while node.disk.has_power() && !has_moved {
        append(&log, 1);
        node.sync(rng.below(2) as usize);
        has_moved = matches!(moving.step(3_000), Ok(DirMoveStep::Moved(_)));
    }
    append(&log, 1);
    node.sync_all();
    let acknowledged = node.acknowledged.0.load(Ordering::Relaxed);
    let has_moved = node.disk.has_power();
    assert!(!has_moved || acknowledged == log.end().0, "all appends are acknowledged");
    (node.crash(CrashKind::PowerCut), acknowledged, has_moved)
}

#[test]
pub(super) fn each_volume_with_a_moving_log_has_all_acknowledged_records() {
    for seed in 0..6 {
        let (from, to) = if seed % 2 == 0 { (A, B) } else { (B, A) };
        for calls in 0.. {
            let (disk, acknowledged, has_moved) = move_until_power_fails(seed, calls, (from, to));
            let mut node = Node::primary(&disk);
            node.add_second().unwrap();
            for volume in node.storage.volumes().iter().filter(|volume| volume.has_log(tp(0))) {
                let alone = Storage::new(volume.clone());
                let listener = Arc::new(Acknowledged::default());
                let log = alone
                    .open_log(tp(0), "topic", Arc::default(), WriteClass::Client, listener)
                    .unwrap();
                assert!(verified_end(&log) >= acknowledged, "seed {seed}, {calls} calls");
            }
            let mut node = Node::start(&node.crash(CrashKind::PowerCut)).unwrap();
            let log = node.open(tp(0));
            node.complete_move(&log);
            assert!(verified_end(&log) >= acknowledged, "seed {seed}, {calls} calls");
            assert_eq!(node.dir_of(tp(0)), Path::new(to), "seed {seed}, {calls} calls");
            assert!(!disk.exists(&Path::new(from).join("topic-0")), "seed {seed}, {calls} calls");
            if has_moved {
                break;
            }
        }
    }
}

#[test]
pub(super) fn truncated_records_do_not_return_in_another_volume() {
    let mut node = Node::start(&SimDisk::new(1)).unwrap();
    let log = node.create_in(A, tp(0));
    append(&log, 8);
    node.flush();
    log.reset(Offset(20), LeaderEpoch(1), Purged::default()).unwrap();
    append(&log, 2);
    node.storage.request_dir_move(tp(0), "topic", Path::new(B)).unwrap();
    // The reset is not durable, so no flush removes the files.
    let mut moving = node.storage.begin_dir_move(Arc::clone(&log));
    while moving.step(3_000).unwrap() != DirMoveStep::JournalPending {}
    assert!(!node.disk.exists(Path::new("/data/b/topic-0/00000000000000000000.log")));
    node.sync(1);
    let node = Node::start(&node.crash(CrashKind::PowerCut)).unwrap();
    let log = node.open(tp(0));
    assert_eq!((log.start(), verified_end(&log)), (Offset(20), 22));
}

#[test]
fn a_log_that_moves_back_and_forth_leaves_no_memory_or_journal_space_in_use() {
    let mut node = Node::start(&SimDisk::new(1)).unwrap();
    let log = node.create_in(A, tp(0));
    for dir in [B, A, B, A].repeat(10) {
        let bytes = batch(log.end());
        let mut permit = log.volume().try_admit(WriteClass::Client, bytes.len()).unwrap();
        node.storage.request_dir_move(tp(0), "topic", Path::new(dir)).unwrap();
        node.complete_move(&log);
        log.append_at(&mut permit, bytes).unwrap();
        log.begin_epoch(LeaderEpoch(1)).unwrap();
    }
    node.flush();
    let stats = node.storage.stats();
    assert_eq!((stats.unflushed_bytes, stats.journal.queue_bytes, stats.dirty_logs), (0, 0, 0));
    assert!(
        node.storage.volumes().iter().all(|volume| volume
            .shared
            .journal
            .oldest_unrecyclable()
            .is_none())
    );
    assert_eq!(
        verified_end(&Node::start(&node.crash(CrashKind::PowerCut)).unwrap().open(tp(0))),
        40
    );
}

/// A log with unflushed records whose state has just been submitted to the journal of `to`.
fn in_handover(from: &str, to: &str) -> (Node, Arc<Log>, DirMove) {
    let mut node = Node::start(&SimDisk::new(1)).unwrap();
    let log = node.create_in(from, tp(0));
    append(&log, 8);
    node.flush();
    node.storage.request_dir_move(tp(0), "topic", Path::new(to)).unwrap();
    let mut moving = node.storage.begin_dir_move(Arc::clone(&log));
    moving.step(1 << 20).unwrap();
    append(&log, 2);
    node.sync_all();
    assert_eq!(moving.step(1 << 20).unwrap(), DirMoveStep::JournalPending);
    append(&log, 1);
    (node, log, moving)
}

#[test]
fn a_target_that_stalls_in_a_handover_leaves_the_source_working_and_complete() {
    let (mut node, log, mut moving) = in_handover(A, B);
    _ = log.volume().set_health(VolumeHealth::Stalled);
    while moving.step(1).is_ok() {
        node.sync(0);
    }
    assert!(node.storage.is_offline(tp(0)) && node.storage.primary().failure().is_none());
    node.storage.primary().flush_all().unwrap();
    node.sync(0);
    assert!(node.storage.primary().shared.journal.oldest_unrecyclable().is_none());
    assert_eq!(verified_end(&Node::primary(&node.crash(CrashKind::PowerCut)).open(tp(0))), 10);
}

#[test]
fn cached_appends_before_a_handover_do_not_wait_for_the_target() {
    let mut node = Node::start(&SimDisk::new(1)).unwrap();
    let log = node.create_in(A, tp(0));
    log.set_config(Arc::new(LogConfig {
        write_caching: crate::WriteCaching::All,
        ..LogConfig::default()
    }));
    append(&log, 3);
    node.storage.request_dir_move(tp(0), "topic", Path::new(B)).unwrap();
    assert_eq!(
        node.storage.begin_dir_move(log).step(1 << 20).unwrap(),
        DirMoveStep::JournalPending
    );
    node.sync(0);
    assert_eq!(verified_end(&Node::primary(&node.crash(CrashKind::PowerCut)).open(tp(0))), 3);
}

#[test]
fn write_caching_acknowledges_nothing_during_a_handover() {
    let (node, log, _moving) = in_handover(A, B);
    log.set_config(Arc::new(LogConfig {
        write_caching: crate::WriteCaching::All,
        ..LogConfig::default()
    }));
    append(&log, 1);
    assert_eq!(node.acknowledged.0.load(Ordering::Relaxed), 10);
}

#[test]
fn a_source_that_stalls_in_a_handover_leaves_the_target_working() {
    let (mut node, log, mut moving) = in_handover(B, A);
    let source = node.storage.volumes().pop().unwrap();
    _ = source.set_health(VolumeHealth::Stalled);
    node.sync(0);
    assert_eq!(moving.step(1).unwrap(), DirMoveStep::SourceFailed(B.into()));
    assert_eq!(
        (log.durable_end(), node.storage.partitions_on(&source)),
        (Offset(10), BTreeSet::new())
    );
    moving.give_up_source();
    assert_eq!(moving.step(1).unwrap(), DirMoveStep::Moved(A.into()));
    assert_eq!(log.durable_end(), Offset(11));
}

#[test]
fn a_directory_that_was_moved_by_hand_is_named_and_not_replaced() {
    let mut node = Node::start(&SimDisk::new(1)).unwrap();
    append(&node.create_in(A, tp(0)), 8);
    node.flush();
    let disk = node.crash(CrashKind::Process);
    disk.rename(Path::new("/data/a/topic-0"), Path::new("/data/b/topic-0")).unwrap();
    let error = Node::start(&disk).unwrap().storage.make_openable(tp(0), "topic").unwrap_err();
    assert!(error.to_string().contains("move it back"), "{error}");
    assert!(!disk.exists(Path::new("/data/a/topic-0")));
}

#[test]
fn a_failed_volume_keeps_its_logs_and_gets_no_new_ones() {
    let mut node = Node::start(&SimDisk::new(1)).unwrap();
    let logs = [node.create_in(A, tp(0)), node.create_in(B, tp(1)), node.create_in(B, tp(2))];
    logs.iter().for_each(|log| append(log, 1));
    node.sync_all();
    node.storage.delete_log(tp(2)).unwrap();
    node.disk.set_hook(
        |call| if call.path.starts_with(B) { DiskFault::Fail(5) } else { DiskFault::None },
    );
    logs.iter().for_each(|log| append(log, 1));
    node.sync_all();
    assert_eq!([&logs[0], &logs[1]].map(|log| log.durable_end().0), [2, 1]);
    assert_eq!(node.storage.failed_dirs()[0].0, Path::new(B));
    assert_eq!(node.storage.partitions_on(logs[1].volume()), [tp(1), tp(2)].into());
    assert!(node.try_open(tp(2)).is_err(), "its deletion is not durable");
    for partition in (3..6).map(tp) {
        assert_eq!(node.open(partition).volume().dirs(), [Path::new(A)]);
    }
}

#[test]
fn a_stalled_volume_takes_neither_the_memory_nor_the_stream_of_another() {
    let node = Node::start(&SimDisk::new(1)).unwrap();
    let stalled = node.create_in(B, tp(1));
    node.create_in(A, tp(0));
    let held: Vec<_> =
        std::iter::from_fn(|| stalled.volume().try_admit(WriteClass::Replica, 10_000)).collect();
    assert_eq!(held.len(), 6, "half of the limit, and the reserve of replicas");
    _ = stalled.volume().set_health(VolumeHealth::Stalled);
    let admitted = std::pin::pin!(
        node.storage.admit_replicas([(tp(1), 10_000), (tp(0), 40_000)].into_iter(), 50_000)
    );
    let Poll::Ready(mut permits) = admitted.poll(&mut Context::from_waker(Waker::noop())) else {
        panic!("it waits")
    };
    assert!(permits.of_part(0).is_err() && permits.of_part(1).is_ok());
}

#[test]
pub(super) fn a_log_that_can_be_on_a_missing_volume_is_not_created() {
    let node = Node::primary(&Node::start(&SimDisk::new(1)).unwrap().crash(CrashKind::Process));
    for partitions in [None, Some(Arc::new([tp(0)].into()))] {
        let missing = MissingVolume { dir: B.into(), id: ID, reason: "".into(), partitions };
        node.storage.set_missing_volumes(vec![missing]);
        assert!(node.storage.is_written(tp(0)) && node.storage.has_log(tp(0)));
        assert!(matches!(node.try_open(tp(0)), Err(LogError::Offline(_))));
    }
    node.open(tp(1));
}

#[test]
pub(super) fn a_volume_that_returns_gives_up_logs_that_were_created_again() {
    let mut node = Node::start(&SimDisk::new(1)).unwrap();
    (0..2).for_each(|partition| append(&node.create_in(B, tp(partition)), 8));
    node.flush();
    let mut node = Node::primary(&node.crash(CrashKind::Process));
    append(&node.open(tp(0)), 2);
    node.flush();
    let mut node = Node::primary(&node.crash(CrashKind::Process));
    node.add_second().unwrap().retire_all_except(&BTreeSet::from([tp(1)])).unwrap();
    node.storage.resolve_conflicts();
    assert_eq!([tp(0), tp(1)].map(|partition| verified_end(&node.open(partition))), [2, 8]);
}

#[test]
fn a_volume_that_is_unmounted_stops_and_keeps_its_records() {
    let mut node = Node::start(&SimDisk::new(1)).unwrap();
    append(&node.create_in(B, tp(0)), 8);
    let mounted = Path::new(B);
    let detached = Path::new("/data/detached");
    node.sync_all();
    node.disk.rename(mounted, detached).unwrap();
    node.disk.create_dir_all(mounted).unwrap();
    // A start before the mount has left this file.
    drop(node.disk.lock_exclusive(&mounted.join(".lock")).unwrap());
    node.flush();
    assert!(node.storage.is_offline(tp(0)) && node.disk.read_dir(mounted).unwrap().len() == 1);
    let disk = node.crash(CrashKind::Process);
    disk.remove_dir_all(mounted).unwrap();
    disk.rename(detached, mounted).unwrap();
    assert_eq!(verified_end(&Node::start(&disk).unwrap().open(tp(0))), 8);
}

#[test]
fn a_handover_waits_for_the_end_of_a_stall() {
    for (from, to) in [(A, B), (B, A)] {
        let mut node = Node::start(&SimDisk::new(1)).unwrap();
        let log = node.create_in(from, tp(0));
        append(&log, 8);
        node.flush();
        node.storage.request_dir_move(tp(0), "topic", Path::new(to)).unwrap();
        let second = node.storage.volumes().pop().unwrap();
        _ = second.set_health(VolumeHealth::Stalled);
        let mut moving = node.storage.begin_dir_move(Arc::clone(&log));
        let steps: Vec<_> = (0..20).map(|_| moving.step(1 << 20).unwrap()).collect();
        assert_eq!((steps.last(), second.failure()), (Some(&DirMoveStep::Busy), None));
        _ = second.set_health(VolumeHealth::Working);
        drop(moving);
        node.complete_move(&log);
        assert_eq!(verified_end(&log), 8);
    }
}

#[test]
fn a_moved_log_survives_if_the_journal_of_the_source_loses_its_deletion() {
    let mut node = Node::start(&SimDisk::new(1)).unwrap();
    let log = node.create_in(B, tp(0));
    append(&log, 8);
    node.flush();
    let journal = Path::new(B).join(VOLUME_JOURNAL);
    let paths =
        node.disk.read_dir(&journal).unwrap().into_iter().map(|entry| journal.join(entry.name));
    let earlier: Vec<_> =
        paths.map(|path| (node.disk.read(&path, 1 << 20).unwrap(), path)).collect();
    node.storage.request_dir_move(tp(0), "topic", Path::new(A)).unwrap();
    node.complete_move(&log);
    node.flush();
    node.storage.volumes()[1].flush_round();
    assert!(!node.disk.exists(&Path::new(B).join("topic-0")));

    let disk = node.crash(CrashKind::PowerCut);
    earlier.iter().for_each(|(bytes, path)| disk.write_atomically(path, bytes).unwrap());
    assert_eq!(verified_end(&Node::start(&disk).unwrap().open(tp(0))), 8);
}
