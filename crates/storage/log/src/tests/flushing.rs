//! Tests of flushes and of copies within the journal.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use chronik_env::{CrashKind, DiskCallKind, DiskFault, Env, ManualClock, Rng, SimDisk};
use chronik_journal::{JournalOptions, JournalWriter, StepOutcome, WriteClass};
use chronik_protocol::batch::{BatchBuilder, assign_base_offset};
use chronik_types::{
    BrokerId, DirectoryId, LeaderEpoch, Offset, Timestamp, TopicId, TopicPartition, Uuid,
};

use crate::append::admission::AdmissionOutcome;
use crate::{
    FlushError, JournalCompletions, Log, LogConfig, LogError, LogListener, Options, Volume,
};

/// The highest offset that was reported as durable.
#[derive(Default)]
pub(super) struct TestListener(AtomicI64);

impl LogListener for TestListener {
    fn on_durable(&self, durable_end: Offset) {
        self.0.fetch_max(durable_end.0, Ordering::Relaxed);
    }
}

/// A storage with one log and a journal that the test steps.
pub(super) struct TestStorage {
    pub(super) disk: SimDisk,
    pub(super) clock: Arc<ManualClock>,
    pub(super) storage: Volume,
    completions: JournalCompletions,
    writer: JournalWriter,
    pub(super) log: Arc<Log>,
    listener: Arc<TestListener>,
}

pub(super) fn journal_options() -> JournalOptions {
    let (dir, directory) = ("/data/journal".into(), DirectoryId(Uuid([2; 16])));
    let mut journal = JournalOptions::new(dir, Uuid([1; 16]), BrokerId(1), directory);
    journal.file_bytes = 64 << 10;
    journal.first_file_bytes = 64 << 10;
    journal.max_bytes = 256 << 10;
    journal.reserve_bytes = 64 << 10;
    journal.free_bytes_floor = 0;
    journal
}

impl TestStorage {
    pub(super) fn open(disk: SimDisk) -> Self {
        Self::with_direct_writes(disk, usize::MAX)
    }

    fn with_direct_writes(disk: SimDisk, direct_write_bytes: usize) -> Self {
        Self::try_open(disk, direct_write_bytes).unwrap()
    }

    pub(super) fn try_open(disk: SimDisk, direct_write_bytes: usize) -> Result<Self, LogError> {
        Self::with_options(disk, |options| options.direct_write_bytes = direct_write_bytes)
    }

    pub(super) fn with_options(
        disk: SimDisk,
        change: impl FnOnce(&mut Options),
    ) -> Result<Self, LogError> {
        let clock = Arc::new(ManualClock::new(Timestamp(1)));
        let env = Env {
            disk: Arc::new(disk.clone()),
            clock: Arc::<ManualClock>::clone(&clock),
            rng: Rng::from_seed(1),
        };
        let mut options = Options::new(vec!["/data/a".into(), "/data/b".into()], journal_options());
        options.unsynced_bytes_max = 10_000;
        options.checkpoint_bytes = 0;
        change(&mut options);
        let (storage, completions, _, writer) = Volume::open_stepped(env, options).unwrap();
        let id = TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 0 };
        let config = Arc::new(LogConfig::default());
        let listener = Arc::<TestListener>::default();
        let class = WriteClass::Client;
        let log = storage.open_log(id, "topic", config, class, Arc::clone(&listener) as _)?;
        Ok(Self { disk, clock, log, storage, completions, writer, listener })
    }

    /// The highest offset that was reported as durable.
    pub(super) fn acknowledged(&self) -> Offset {
        Offset(self.listener.0.load(Ordering::Relaxed))
    }

    pub(super) fn append(&self, epoch: i32) {
        self.append_value(epoch, b"value");
    }

    pub(super) fn append_value(&self, epoch: i32, value: &[u8]) {
        self.append_built(BatchBuilder::new(), epoch, Timestamp(1), value);
    }

    pub(super) fn append_built(
        &self,
        mut builder: BatchBuilder,
        epoch: i32,
        time: Timestamp,
        value: &[u8],
    ) {
        builder.append(time, None, Some(value), &[]).unwrap();
        let mut bytes = builder.build().unwrap();
        assign_base_offset(&mut bytes, self.log.end(), LeaderEpoch(epoch));
        let mut permit = self.storage.try_admit(WriteClass::Client, bytes.len()).unwrap();
        self.log.append_at(&mut permit, bytes).unwrap();
    }

    /// Opens another log.
    pub(super) fn open_log(&self, id: u8, topic: &str) -> Arc<Log> {
        let id = TopicPartition { topic_id: TopicId(Uuid([id; 16])), partition: 0 };
        let listener = Arc::clone(&self.listener) as _;
        self.storage.open_log(id, topic, Arc::default(), WriteClass::Client, listener).unwrap()
    }

    pub(super) fn sync_journal(&mut self) {
        while self.writer.step() == StepOutcome::Durable {}
        self.completions.drain();
    }

    /// Makes the first write of this run durable, before which nothing is acknowledged early.
    pub(super) fn unseal(&mut self) {
        self.storage.shared.journal.save_vote(bytes::Bytes::from_static(b"vote"));
        self.sync_journal();
    }

    fn copy_forward(&self) -> Option<usize> {
        self.storage.shared.copy_forward(&self.log, usize::MAX)
    }

    pub(super) fn crash(self) -> Self {
        let Self { disk, clock: _, storage, completions, writer, log, listener: _ } = self;
        disk.crash(CrashKind::PowerCut);
        drop((storage, completions, writer, log));
        Self::open(disk)
    }
}

#[test]
fn copy_forward_waits_for_pending_records() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.append(1);
    test.append(2);
    test.sync_journal();
    test.log.begin_epoch(LeaderEpoch(4)).unwrap();
    assert_eq!(
        test.copy_forward(),
        None,
        "replay would read the epoch before batches of earlier epochs"
    );
    test.sync_journal();
    assert!(test.copy_forward().is_some());
    test.sync_journal();
    let test = test.crash();
    assert_eq!(test.log.end(), Offset(2));
    for (epoch, end) in [(1, 1), (2, 2), (4, 2)] {
        let expected = (LeaderEpoch(epoch), Offset(end));
        assert_eq!(test.log.end_offset_for_epoch(LeaderEpoch(epoch)), expected);
    }
}

#[test]
fn flush_reports_that_the_storage_has_stopped() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.append(1);
    test.sync_journal();
    // The journal stops first; the storage does not know it yet.
    test.storage.shared.journal.shutdown();
    let flushed = test.storage.flush_all();
    assert!(matches!(flushed, Err(FlushError::Stopped(_))), "{flushed:?}");
}

#[test]
fn failing_flushes_count_as_stalled_until_one_succeeds() {
    const EIO: i32 = 5;
    let mut test = TestStorage::open(SimDisk::new(1));
    assert_eq!(test.storage.flush_stalled_for(), Duration::ZERO);
    while !test.storage.shared.under_pressure() {
        test.append_value(1, &[7; 16_000]);
        test.sync_journal();
    }
    assert_eq!(test.storage.flush_stalled_for(), Duration::ZERO);
    test.disk.fault_chance(DiskCallKind::Write, 1.0, DiskFault::Fail(EIO));
    test.clock.advance(Duration::from_secs(30));
    assert_eq!(test.storage.flush_round().flushed_logs, 0);
    assert_eq!(test.storage.flush_stalled_for(), Duration::from_secs(30));
    test.disk.clear_faults();
    assert_eq!(test.storage.flush_round().flushed_logs, 1);
    assert_eq!(test.storage.flush_stalled_for(), Duration::ZERO);
}

#[test]
fn metadata_does_not_wait_behind_internal_topics() {
    let test = TestStorage::open(SimDisk::new(1));
    let admission = &test.storage.shared.admission;
    let mut permits = Vec::new();
    let waiting = loop {
        match admission.request(WriteClass::Internal, 4_096).unwrap() {
            AdmissionOutcome::Granted(permit) => permits.push(permit),
            AdmissionOutcome::Queued(waiting) => break waiting,
        }
    };
    assert!(test.storage.try_admit(WriteClass::Metadata, 1).is_some());
    drop(waiting);
}

#[test]
fn topic_with_the_longest_name_is_deleted_and_created_again() {
    use chronik_env::Disk as _;
    let mut test = TestStorage::open(SimDisk::new(1));
    let name = "n".repeat(249);
    for id in [8, 9] {
        let id = TopicPartition { topic_id: TopicId(Uuid([id; 16])), partition: 99_999 };
        let (config, listener) = (Arc::default(), Arc::clone(&test.listener));
        test.log = test.storage.open_log(id, &name, config, WriteClass::Client, listener).unwrap();
        test.append(1);
        test.sync_journal();
        test.storage.flush_all().unwrap();
        test.storage.delete_log(id).unwrap();
        test.sync_journal();
        test.storage.flush_round();
    }
    let entries = test.disk.read_dir("/data/a".as_ref()).unwrap();
    assert!(!entries.iter().any(|entry| entry.name.starts_with('n')), "{entries:?}");
}

#[test]
fn recreated_log_is_not_removed_with_the_deleted_one() {
    const EIO: i32 = 5;
    let mut test = TestStorage::open(SimDisk::new(1));
    test.append(1);
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.storage.delete_log(test.log.partition()).unwrap();
    let id = TopicPartition { topic_id: TopicId(Uuid([8; 16])), partition: 0 };
    let (config, class) = (Arc::new(LogConfig::default()), WriteClass::Client);
    test.log =
        test.storage.open_log(id, "topic", config, class, Arc::clone(&test.listener) as _).unwrap();
    test.append(1);
    test.sync_journal();
    // The directory of the deleted log is renamed, but not removed.
    test.disk.fault_chance(DiskCallKind::Remove, 1.0, DiskFault::Fail(EIO));
    test.storage.flush_round();
    test.disk.clear_faults();
    test.log.flush().unwrap();
    test.storage.flush_all().unwrap();
    test.sync_journal();
    let test = test.crash();
    assert!(test.storage.written_logs().contains(&id));
    let log = test.storage.open_log(
        id,
        "topic",
        Arc::default(),
        WriteClass::Client,
        Arc::clone(&test.listener) as _,
    );
    assert_eq!(log.unwrap().end(), Offset(1));
}

#[test]
fn returned_log_is_not_removed_with_the_deleted_one() {
    let mut test = TestStorage::open(SimDisk::new(1));
    // The records of another log keep the journal file that contains the deletion.
    let id = TopicPartition { topic_id: TopicId(Uuid([8; 16])), partition: 0 };
    let open = |test: &TestStorage, id, topic| {
        let listener = Arc::clone(&test.listener) as _;
        test.storage.open_log(id, topic, Arc::default(), WriteClass::Client, listener).unwrap()
    };
    let other = open(&test, id, "other");
    let log = std::mem::replace(&mut test.log, other);
    test.append(1);
    test.log = log;
    test.append(1);
    test.sync_journal();
    let partition = test.log.partition();
    test.log.flush().unwrap();
    test.sync_journal();
    test.storage.delete_log(partition).unwrap();
    test.sync_journal();
    let mut test = test.crash();
    test.append(1);
    test.sync_journal();
    let mut test = test.crash();
    test.log.flush().unwrap();
    test.sync_journal();
    test.storage.flush_round();
    test.sync_journal();
    let test = test.crash();
    assert_eq!(test.log.end(), Offset(1));
    assert!(test.log.flush().is_ok());
}

#[test]
fn flush_of_deleted_records_leaves_no_active_segment() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.append(1);
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.append(1);
    test.sync_journal();
    test.log.advance_high_watermark(test.log.end());
    test.log.set_start(test.log.end()).unwrap();
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
    let mut test = test.crash();
    test.append(1);
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
    assert_eq!(test.crash().log.end(), Offset(3));
}

#[test]
fn flush_during_a_copy_within_the_journal_does_not_cover_the_copies() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.append(1);
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.append(1);
    test.sync_journal();
    assert!(test.copy_forward().is_some());
    // As before a compaction of the active segment.
    test.log.lock().written.as_mut().unwrap().compaction.closes_segment = true;
    test.log.flush().unwrap();
    test.sync_journal();
    assert_eq!(test.crash().log.end(), Offset(2));
}

#[test]
fn retention_removes_the_segments_of_a_busy_log() {
    let mut test = TestStorage::open(SimDisk::new(1));
    let config = LogConfig { segment_bytes: 100, retention_bytes: 0, ..LogConfig::default() };
    test.log.set_config(Arc::new(config));
    let mut removed = 0;
    for _ in 0..5 {
        test.append(1);
        test.append(1);
        test.sync_journal();
        test.log.advance_high_watermark(test.log.end());
        test.storage.flush_all().unwrap();
        test.sync_journal();
        let report = test.storage.retention_round();
        assert_eq!(report.moved_logs, 1);
        removed += report.removed_segments;
        test.sync_journal();
    }
    assert!(removed >= 4, "{removed} segments");
}

#[test]
fn direct_write_of_the_full_size_permits_one_smaller_write() {
    let mut test = TestStorage::with_direct_writes(SimDisk::new(1), 4_000);
    let direct_writes = [10, 3_000, 5_000, 3_000, 3_000, 5_000, 10, 3_000].map(|bytes| {
        test.append_value(1, &vec![0; bytes]);
        let report = test.storage.write_directly();
        test.sync_journal();
        assert_eq!(test.acknowledged(), test.log.end());
        report.direct_writes
    });
    assert_eq!(direct_writes, [0, 0, 1, 1, 0, 1, 0, 0]);
    assert_eq!(test.crash().log.end(), Offset(8));
}

#[test]
fn log_waits_for_its_running_direct_write() {
    let mut test = TestStorage::with_direct_writes(SimDisk::new(1), 4_000);
    test.append(1);
    test.sync_journal();
    test.append_value(1, &[0; 5_000]);
    let queue = &test.storage.shared.direct_writes;
    let (running, _) = queue.begin().unwrap();
    test.append_value(1, &[0; 5_000]);
    assert_eq!(test.storage.write_directly().direct_writes, 0);
    queue.end(&running);
    assert_eq!(test.storage.write_directly().direct_writes, 1);
}

#[test]
fn direct_write_waits_only_for_the_files_of_its_own_log() {
    let mut test = TestStorage::with_direct_writes(SimDisk::new(1), 4_000);
    test.append(1);
    test.sync_journal();
    for (locked, direct_writes) in [(test.open_log(8, "other"), 1), (Arc::clone(&test.log), 0)] {
        let _files = locked.lock_files();
        test.append_value(1, &[0; 5_000]);
        assert_eq!(test.storage.write_directly().direct_writes, direct_writes);
        test.sync_journal();
        assert_eq!(test.acknowledged(), test.log.end());
    }
}

#[test]
fn log_is_not_copied_within_the_journal_during_its_flush() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.append(1);
    test.sync_journal();
    let _files = test.log.lock_files();
    assert_eq!(test.copy_forward(), None);
}

#[test]
fn write_caching_waits_for_a_disk_that_is_behind() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.unseal();
    test.log.set_config(Arc::new(LogConfig {
        write_caching: crate::WriteCaching::Leader,
        ..LogConfig::default()
    }));
    (0..3).for_each(|_| test.append_value(1, &[0; 4_000]));
    assert_eq!(test.acknowledged(), Offset(2));
    test.sync_journal();
    assert_eq!(test.acknowledged(), Offset(3));
    test.append_value(1, &[0; 4_000]);
    assert_eq!(test.acknowledged(), Offset(4));
}

#[test]
fn a_measurement_of_free_space_that_hangs_blocks_no_other_admission() {
    let test = TestStorage::open(SimDisk::new(1));
    let (storage, (sender, admitted)) = (test.storage.clone(), std::sync::mpsc::channel());
    test.disk.set_hook(move |_| {
        let (storage, (done, result)) = (storage.clone(), std::sync::mpsc::channel());
        std::thread::spawn(move || done.send(storage.try_admit(WriteClass::Client, 1).is_some()));
        sender.send(result.recv_timeout(Duration::from_secs(30))).unwrap();
        DiskFault::None
    });
    test.clock.advance(Duration::from_secs(1));
    assert!(test.storage.try_admit(WriteClass::Client, 1).is_some());
    test.disk.clear_faults();
    assert_eq!(admitted.try_recv(), Ok(Ok(true)));
}

#[test]
fn deletion_removes_the_directory_of_an_aborted_first_flush() {
    use chronik_env::Disk as _;
    let mut test = TestStorage::open(SimDisk::new(1));
    test.append(1);
    test.sync_journal();
    test.disk.fault_chance(DiskCallKind::Write, 1.0, DiskFault::Fail(5));
    assert!(test.storage.flush_all().is_err());
    test.disk.clear_faults();
    assert!(test.disk.exists("/data/a/topic-0".as_ref()));
    test.storage.delete_log(test.log.partition()).unwrap();
    test.sync_journal();
    test.storage.flush_round();
    assert!(!test.disk.exists("/data/a/topic-0".as_ref()));
}

#[test]
fn start_requests_a_round_for_interrupted_deletions() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.append(1);
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.storage.delete_log(test.log.partition()).unwrap();
    test.sync_journal();
    let test = test.crash();
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    assert!(std::pin::pin!(test.storage.flush_needed()).poll(&mut context).is_ready());
}

#[test]
fn the_metadata_log_leaves_the_memory_without_pressure() {
    let mut test = TestStorage::open(SimDisk::new(1));
    let (class, listener) = (WriteClass::Metadata, Arc::<TestListener>::default());
    test.log = test
        .storage
        .open_log(TopicPartition::METADATA, "metadata", Arc::default(), class, listener)
        .unwrap();
    test.append(1);
    test.sync_journal();
    assert_eq!(test.storage.flush_round().flushed_logs, 0);

    test.append_value(1, &[0; 4_096]);
    test.sync_journal();
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    assert!(std::pin::pin!(test.storage.flush_needed()).poll(&mut context).is_ready());
    assert_eq!(test.storage.flush_round().flushed_logs, 1);

    test.append_value(1, &[0; 4_096]);
    test.sync_journal();
    assert_eq!(test.storage.flush_round().flushed_logs, 1);
    assert_eq!(test.log.lock().written.as_ref().unwrap().tail.first(), Some(Offset(2)));
    assert_eq!(test.storage.shared.cache.bytes(), 0);
}

#[test]
fn the_metadata_log_is_reset_although_the_journal_is_full() {
    let test = TestStorage::open(SimDisk::new(1));
    let (class, listener) = (WriteClass::Metadata, Arc::<TestListener>::default());
    let log = test
        .storage
        .open_log(TopicPartition::METADATA, "metadata", Arc::default(), class, listener)
        .unwrap();
    let _full: Vec<_> = std::iter::from_fn(|| test.storage.try_admit(class, 1)).collect();
    let reset =
        |log: &Arc<Log>| log.reset(Offset(5), LeaderEpoch(1), chronik_types::Purged::default());
    assert!(reset(&test.log).is_err());
    reset(&log).unwrap();
}

#[test]
fn an_expired_segment_is_deleted_up_to_the_high_watermark() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.log.set_config(Arc::new(LogConfig { retention_ms: 1_000, ..LogConfig::default() }));
    (0..3).for_each(|_| test.append(1));
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.log.advance_high_watermark(Offset(2));
    for start in [0, 2] {
        test.clock.advance(Duration::from_millis(600));
        test.storage.retention_round();
        assert_eq!(test.log.start(), Offset(start));
    }
}

#[test]
fn a_flush_leaves_the_last_bytes_of_the_disk() {
    let with_floor = |options: &mut Options| options.journal.free_bytes_floor = 1 << 20;
    let mut test = TestStorage::with_options(SimDisk::new(1), with_floor).unwrap();
    test.append_value(1, &[0; 20_000]);
    test.sync_journal();
    let free = || chronik_env::Disk::free_bytes(&test.disk, "/data/a".as_ref()).unwrap();
    test.disk.set_capacity(1 << 30);
    test.disk.set_capacity((1 << 30) - free() + 80_000);
    assert!(test.storage.flush_all().is_err());
    assert!(free() >= 64 << 10);

    test.disk.set_capacity(1 << 30);
    test.storage.flush_all().unwrap();
}

#[test]
fn a_rebuilt_flush_record_follows_retention_and_assumes_compaction() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.log.set_config(Arc::new(LogConfig {
        segment_bytes: 100,
        retention_bytes: 100,
        ..LogConfig::default()
    }));
    (0..5).for_each(|_| test.append(1));
    test.sync_journal();
    test.log.advance_high_watermark(Offset(5));
    test.storage.flush_all().unwrap();
    let (env, dirs, partition) =
        (test.storage.shared.env.clone(), test.storage.dirs(), test.log.partition);
    let rebuild = |flushed| {
        let log =
            chronik_journal::RecoveredLog { partition, flushed, records: vec![], dropped: false };
        crate::rebuild_flush_records(&env, &dirs, &[(partition, &log)].into())
            .unwrap()
            .remove(&partition)
    };
    let first = rebuild(None).unwrap();
    assert_eq!([first.start, first.purged.end, first.end], [0, 4, 5].map(Offset));
    assert_eq!(rebuild(Some(first.clone())), None);

    for _ in 0..2 {
        test.sync_journal();
        test.storage.retention_round();
    }
    assert_eq!(rebuild(Some(first)).unwrap().start, Offset(3));

    test.log.set_config(Arc::new(LogConfig { retention_bytes: 0, ..LogConfig::default() }));
    for _ in 0..2 {
        test.sync_journal();
        test.storage.retention_round();
    }
    let emptied = rebuild(None).unwrap();
    assert_eq!((emptied.start, emptied.end, emptied.active_segment), (Offset(5), Offset(5), None));
}

#[test]
fn a_segment_without_timestamps_rolls_by_the_clock() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.log.set_config(Arc::new(LogConfig { segment_ms: 1_000, ..LogConfig::default() }));
    for segments in [1, 1, 2, 2, 3] {
        test.append_built(BatchBuilder::new(), 0, Timestamp::NONE, b"value");
        test.sync_journal();
        test.log.flush().unwrap();
        assert_eq!(test.log.lock().written.as_ref().unwrap().segments.list().len(), segments);
        test.clock.advance(Duration::from_millis(600));
    }
}
