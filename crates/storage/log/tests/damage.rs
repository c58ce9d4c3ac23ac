//! Corrupt files and orphaned logs: errors name the file, and the journal can still reuse its
//! space.

#![allow(clippy::unwrap_used, reason = "clippy does not recognize the helpers as test code")]

use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use chronik_env::{
    CrashKind, Disk as _, DiskCallKind, DiskFault, Env, ManualClock, OpenMode, Rng, SimDisk,
};
use chronik_journal::{JournalWriter, StepOutcome, WriteClass};
use chronik_log::{
    AppendOrigin, CompactionOptions, FetchedBatches, JournalCompletions, Log, LogConfig,
    LogListener, LogRead, Options, ReadLimit, Volume,
};
use chronik_protocol::batch::{BatchBuilder, TimestampType};
use chronik_protocol::validate::{BatchRules, TopicCompression, ValidBatch, validate_batch};
use chronik_types::{
    BrokerId, DirectoryId, LeaderEpoch, Monotonic, Offset, Timestamp, TopicId, TopicPartition, Uuid,
};

const NOW: Timestamp = Timestamp(1_700_000_000_000);

const EIO: i32 = 5;

struct NoListener;

impl LogListener for NoListener {
    fn on_durable(&self, _: Offset) {}
}

struct TestStorage {
    storage: Volume,
    completions: JournalCompletions,
    writer: JournalWriter,
    log: Arc<Log>,
}

impl TestStorage {
    fn open(disk: SimDisk) -> Self {
        Self::open_with(disk, partition(0))
    }

    /// Opens the log of this partition only. Other logs stay unopened.
    fn open_with(disk: SimDisk, opened: TopicPartition) -> Self {
        Self::open_flushing(disk, opened, 64 << 10)
    }

    /// Logs with less than `small` unflushed bytes are copied instead of flushed.
    fn open_flushing(disk: SimDisk, opened: TopicPartition, small: usize) -> Self {
        let env = Env {
            disk: Arc::new(disk),
            clock: Arc::new(ManualClock::new(NOW)),
            rng: Rng::from_seed(1),
        };
        let mut options = Options::new(vec!["/data/a".into()], journal_options());
        options.flush_small_bytes = small;
        let (storage, completions, _, writer) = Volume::open_stepped(env, options).unwrap();
        let log = open_log(&storage, opened);
        Self { storage, completions, writer, log }
    }

    fn sync_journal(&mut self) {
        while self.writer.step() == StepOutcome::Durable {
            self.completions.drain();
        }
        self.completions.drain();
    }

    fn append(&mut self) {
        let log = Arc::clone(&self.log);
        self.append_to(&log);
    }

    fn append_to(&mut self, log: &Arc<Log>) {
        let mut permit = self.storage.try_admit(WriteClass::Client, 4096).unwrap();
        let batch = batch(time_of(log.end()));
        log.append_as_leader(&mut permit, batch, LeaderEpoch(0), AppendOrigin::Client).unwrap();
        self.sync_journal();
    }

    /// Writes three times the size of the journal, so that it must reuse all older files.
    fn fill_the_journal(&mut self) {
        let begun = self.storage.stats().journal.files_begun;
        while self.storage.stats().journal.files_begun < begun + 24 {
            self.append();
            self.storage.flush_round();
            self.sync_journal();
        }
    }

    /// Writes until the journal is more than half full and only unopened logs keep it from
    /// shrinking.
    fn fill_half_the_journal(&mut self) {
        while self.storage.stats().journal.used_bytes <= (512 << 10) / 2 + (64 << 10) {
            self.append();
            self.storage.flush_round();
            self.sync_journal();
        }
    }

    /// Whether the storage reports that unopened logs block the journal.
    fn is_journal_blocked(&self) -> bool {
        is_ready(self.storage.journal_blocked())
    }

    /// Returns the offset after the records that were read.
    fn read(&self, from: Offset) -> Result<Offset, String> {
        self.fetch(from).map(|fetched| fetched.next_offset)
    }

    /// Returns the offset of the first record that was read.
    fn first_read(&self, from: Offset) -> Result<Offset, String> {
        self.fetch(from).map(|fetched| fetched.first_offset)
    }

    /// The log start offset after a retention for which the records before `kept` have expired.
    fn start_after_retention(&self, kept: i64) -> Offset {
        let retention_ms = NOW.0 - time_of(Offset(kept)).0;
        self.log.set_config(Arc::new(LogConfig { retention_ms, ..log_config() }));
        self.storage.retention_round();
        self.log.start()
    }

    fn fetch(&self, from: Offset) -> Result<FetchedBatches, String> {
        let limit = ReadLimit { max_bytes: 1 << 16, end: self.log.end(), at_least_one: true };
        match self.log.read(from, limit).map_err(|error| error.to_string())? {
            LogRead::Memory(fetched) => Ok(fetched),
            LogRead::Segment(job) => job.run().map_err(|error| error.to_string()),
        }
    }
}

fn journal_options() -> chronik_journal::JournalOptions {
    let ids = (Uuid([1; 16]), BrokerId(1), DirectoryId(Uuid([2; 16])));
    let mut journal =
        chronik_journal::JournalOptions::new("/data/journal".into(), ids.0, ids.1, ids.2);
    journal.file_bytes = 64 << 10;
    journal.first_file_bytes = 64 << 10;
    journal.max_bytes = 512 << 10;
    journal.group_bytes_max = 16 << 10;
    journal.reserve_bytes = 64 << 10;
    journal.free_bytes_floor = 0;
    journal
}

fn is_ready(future: impl Future) -> bool {
    std::pin::pin!(future).poll(&mut Context::from_waker(Waker::noop())).is_ready()
}

fn partition(partition: i32) -> TopicPartition {
    TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition }
}

fn other_topic() -> TopicPartition {
    TopicPartition { topic_id: TopicId(Uuid([8; 16])), partition: 0 }
}

fn open_log(storage: &Volume, partition: TopicPartition) -> Arc<Log> {
    open_log_as(WriteClass::Client, storage, partition)
}

fn log_config() -> LogConfig {
    LogConfig {
        segment_bytes: 1_200,
        index_interval_bytes: 200,
        segment_index_bytes: 400,
        ..LogConfig::default()
    }
}

fn open_log_as(class: WriteClass, storage: &Volume, partition: TopicPartition) -> Arc<Log> {
    let listener = Arc::new(NoListener);
    let topic = if partition == other_topic() { "u" } else { "t" };
    storage.open_log(partition, topic, Arc::new(log_config()), class, listener).unwrap()
}

/// The timestamp of a record. The records before offset 1,000 are in the past.
fn time_of(offset: Offset) -> Timestamp {
    Timestamp(NOW.0 - 1_000 + offset.0)
}

fn batch(time: Timestamp) -> ValidBatch {
    let mut builder = BatchBuilder::new();
    builder.append(time, Some(b"k"), Some(&[b'v'; 100]), &[]).unwrap();
    let rules = BatchRules {
        now: NOW,
        timestamp_type: TimestampType::CreateTime,
        before_max_ms: i64::MAX,
        after_max_ms: i64::MAX,
        compression: TopicCompression::Producer,
        max_message_bytes: 1 << 20,
        segment_bytes: 1 << 20,
        compacted: false,
        client: true,
        produce_version: 9,
        max_decompressed_bytes: 1 << 20,
        max_record_bytes: usize::MAX,
    };
    validate_batch(builder.build().unwrap(), &rules).unwrap()
}

/// Records of the log in [`with_segments`], and of each of its segments.
const RECORDS: i64 = 24;
const SEGMENT_RECORDS: i64 = 7;

/// A stopped storage with a log of several segments.
fn with_segments() -> SimDisk {
    let disk = SimDisk::new(1);
    let mut test = TestStorage::open(disk.clone());
    for _ in 0..RECORDS {
        test.append();
    }
    test.log.advance_high_watermark(test.log.end());
    test.storage.flush_all().unwrap();
    test.sync_journal();
    disk.crash(CrashKind::Process);
    disk
}

fn segment_file(base: i64, extension: &str) -> PathBuf {
    format!("/data/a/t-0/{base:020}.{extension}").into()
}

/// A log with several segments, where the first index entry or batch is overwritten.
fn with_corruption(extension: &str, position: u64, with: &[u8]) -> TestStorage {
    let disk = with_segments();
    let file = disk.open(&segment_file(0, extension), OpenMode::READ_WRITE).unwrap();
    file.write_all_at(&[IoSlice::new(with)], position).unwrap();
    file.sync_data().unwrap();
    TestStorage::open(disk)
}

/// Calls `check` with the log after each kind of damage to one file of its first segment.
fn with_each_damage(extension: &str, check: impl Fn(TestStorage, &str)) {
    let path = segment_file(0, extension);
    let bytes = with_segments().read(&path, 1 << 20).unwrap().len() as u64;
    assert!(bytes > 0);
    for at in 0..bytes {
        for bit in [0x01, 0x20, 0x80] {
            let disk = with_segments();
            disk.flip_bits(&path, at, bit).unwrap();
            check(TestStorage::open(disk), &format!("{extension}: bit {bit} of byte {at}"));
        }
        let disk = with_segments();
        disk.open(&path, OpenMode::READ_WRITE).unwrap().set_len(at).unwrap();
        check(TestStorage::open(disk), &format!("{extension}: only {at} bytes"));
    }
}

fn without_segment(base: i64) -> TestStorage {
    let disk = with_segments();
    disk.remove_file(&segment_file(base, "log")).unwrap();
    TestStorage::open(disk)
}

#[test]
fn a_damaged_index_changes_no_result_and_deletes_no_record() {
    for extension in ["index", "timeindex"] {
        with_each_damage(extension, |test, damage| {
            for offset in (0..SEGMENT_RECORDS).map(Offset) {
                assert_eq!(test.first_read(offset), Ok(offset), "{damage}");
                let found = test.log.offset_for_timestamp(time_of(offset), test.log.end()).run();
                assert_eq!(found.unwrap().map(|found| found.offset), Some(offset), "{damage}");
            }
            // The last record of the segment is just young enough.
            assert_eq!(test.start_after_retention(SEGMENT_RECORDS - 1), Offset(0), "{damage}");
            let start = test.start_after_retention(SEGMENT_RECORDS);
            assert_eq!(start, Offset(SEGMENT_RECORDS), "{damage}");
        });
    }
}

#[test]
fn a_read_never_skips_the_records_of_a_missing_segment() {
    for base in [0, SEGMENT_RECORDS] {
        let test = without_segment(base);
        for offset in 0..RECORDS {
            let read = test.first_read(Offset(offset));
            if (base..base + SEGMENT_RECORDS).contains(&offset) {
                assert!(read.unwrap_err().contains("missing"), "offset {offset}");
            } else {
                assert_eq!(read, Ok(Offset(offset)));
            }
        }
        let lookup = test.log.offset_for_timestamp(time_of(Offset(base + 1)), test.log.end());
        assert!(lookup.run().is_err());
    }
}

/// Other replicas have the missing records, and would follow the log start offset.
#[test]
fn retention_passes_a_missing_segment_only_when_a_later_one_has_expired() {
    let test = without_segment(SEGMENT_RECORDS);
    assert_eq!(test.start_after_retention(SEGMENT_RECORDS + 1), Offset(0));
    assert_eq!(test.start_after_retention(3 * SEGMENT_RECORDS), Offset(3 * SEGMENT_RECORDS));
}

#[test]
fn a_batch_with_a_higher_base_offset_is_not_read() {
    let length = batch(NOW).batch.len() as u64;
    for offset in 0..SEGMENT_RECORDS {
        let test = with_corruption("log", offset as u64 * length, &(offset + 1).to_be_bytes());
        assert!(test.read(Offset(offset)).is_err(), "offset {offset}");
        if offset > 0 {
            assert_eq!(test.read(Offset(0)), Ok(Offset(offset)));
        }
    }
}

#[test]
fn compaction_does_not_cover_a_missing_segment() {
    let test = without_segment(SEGMENT_RECORDS);
    test.log.set_config(Arc::new(LogConfig { cleanup_compact: true, ..log_config() }));
    let options = CompactionOptions {
        key_map_bytes: 1 << 16,
        load_factor: 0.9,
        io_bytes: 1 << 16,
        decompressed_batch_bytes_max: 1 << 20,
    };
    assert!(test.storage.start_compaction(&options).is_none());
}

#[test]
fn batch_with_decreasing_offset_is_not_read() {
    // The base offset of the second batch, which no checksum covers.
    let length = batch(NOW).batch.len() as u64;
    let test = with_corruption("log", length, &0i64.to_be_bytes());
    assert_eq!(test.read(Offset(0)), Ok(Offset(1)));
    let error = test.read(Offset(1)).unwrap_err();
    assert!(error.contains("lower than the previous offset"), "{error}");
}

/// The logs of partitions 1 and 2, which nothing opens after the restart. Both have records that
/// are only in the journal. The first was never flushed and has no directory.
fn orphaned_logs() -> SimDisk {
    let disk = SimDisk::new(1);
    let mut test = TestStorage::open_with(disk.clone(), partition(2));
    test.append();
    test.storage.flush_all().unwrap();
    test.sync_journal();
    test.append();
    let unflushed = open_log(&test.storage, partition(1));
    test.append_to(&unflushed);
    disk.crash(CrashKind::Process);
    disk
}

fn directories(disk: &SimDisk) -> Vec<String> {
    let entries = disk.read_dir(Path::new("/data/a")).unwrap();
    let mut names: Vec<_> =
        entries.into_iter().filter(|entry| entry.is_dir).map(|entry| entry.name).collect();
    names.sort();
    names
}

fn retire_orphaned_logs(disk: &SimDisk) -> TestStorage {
    let mut test = TestStorage::open_with(disk.clone(), other_topic());
    test.storage.retire_orphaned_log(partition(1)).unwrap();
    test.storage.retire_orphaned_log(partition(2)).unwrap();
    test.sync_journal();
    test.fill_the_journal();
    test.sync_journal();
    assert_eq!(test.storage.written_logs(), [other_topic()]);
    test
}

#[test]
fn orphaned_logs_are_retired_if_the_first_has_no_directory() {
    let disk = orphaned_logs();
    drop(retire_orphaned_logs(&disk));
    let names = directories(&disk);
    let stray = |prefix: &str| {
        names.iter().any(|name| name.starts_with(prefix) && name.ends_with("-stray"))
    };
    assert!(stray("t-2.") && !names.contains(&"t-2".to_owned()), "{names:?}");
}

#[test]
fn orphaned_log_without_directory_does_not_block_the_journal() {
    // The state after a crash between the rename and the `DROP` record.
    let disk = orphaned_logs();
    disk.rename(Path::new("/data/a/t-2"), Path::new("/data/a/t-2.0-stray")).unwrap();
    disk.sync_dir(Path::new("/data/a")).unwrap();
    drop(retire_orphaned_logs(&disk));
    assert!(directories(&disk).contains(&"t-2.0-stray".to_owned()));
}

#[test]
fn corrupt_orphaned_log_keeps_its_directory_and_does_not_block_the_journal() {
    let disk = orphaned_logs();
    let segment = Path::new("/data/a/t-2").join(format!("{:020}.log", 0));
    disk.open(&segment, OpenMode::READ_WRITE).unwrap().set_len(10).unwrap();
    drop(retire_orphaned_logs(&disk));
    let names = directories(&disk);
    assert!(names.iter().any(|name| name.starts_with("t-2.") && name.ends_with("-stray")));
}

#[test]
fn corrupt_log_is_empty_after_deletion() {
    let disk = orphaned_logs();
    disk.remove_dir_all(Path::new("/data/a/t-2")).unwrap();
    let mut test = TestStorage::open_with(disk.clone(), other_topic());
    let opened = test.storage.open_log(
        partition(2),
        "t",
        Arc::default(),
        WriteClass::Client,
        Arc::new(NoListener),
    );
    let error = opened.map(|log| log.end()).unwrap_err().to_string();
    assert!(error.contains("directory of the log is missing"), "{error}");
    test.storage.delete_log(partition(2)).unwrap();
    test.sync_journal();
    test.storage.flush_round();
    assert_eq!(open_log(&test.storage, partition(2)).end(), Offset(0));
}

/// The unopened log of partition 2 blocks a journal that is half full.
fn with_blocked_journal(disk: &SimDisk) -> TestStorage {
    let mut test = TestStorage::open_with(disk.clone(), other_topic());
    // Its records are in the same journal file as those of partition 2.
    test.storage.delete_log(partition(1)).unwrap();
    test.sync_journal();
    test.storage.flush_round();
    assert_eq!(test.storage.logs_blocking_journal(), [], "the journal is almost empty");
    assert!(!test.is_journal_blocked());
    test.fill_half_the_journal();
    assert_eq!(test.storage.logs_blocking_journal(), [partition(2)]);
    assert!(test.is_journal_blocked());
    test
}

#[test]
fn unopened_log_is_reported_as_blocking_the_journal_until_it_is_opened() {
    let mut test = with_blocked_journal(&orphaned_logs());
    let idle = open_log(&test.storage, partition(2));
    assert_eq!(test.storage.logs_blocking_journal(), []);
    test.fill_the_journal();
    assert_eq!(idle.end(), Offset(2));
}

#[test]
fn recovered_log_is_written_while_it_is_opened() {
    let disk = orphaned_logs();
    let test = TestStorage::open_with(disk.clone(), other_topic());
    let storage = test.storage.clone();
    let (report, reports) = std::sync::mpsc::channel();
    disk.set_hook(move |_| {
        let is_listed = storage.written_logs().contains(&partition(2));
        let is_written = storage.is_written(partition(2)) && is_listed;
        report.send((storage.has_log(partition(2)), is_written)).unwrap();
        DiskFault::None
    });
    open_log(&test.storage, partition(2));
    disk.clear_faults();
    assert_eq!(reports.try_iter().min(), Some((true, true)));
    test.storage.delete_log(partition(2)).unwrap();
    assert!(!test.storage.has_log(partition(2)) && !test.storage.is_written(partition(2)));
}

/// Idle logs that have filled the journal, including the reserve that clients cannot use.
fn full_journal_of_idle_logs() -> SimDisk {
    let disk = SimDisk::new(1);
    let mut test = TestStorage::open(disk.clone());
    for at in 1.. {
        let class = WriteClass::Metadata;
        let log = open_log_as(class, &test.storage, partition(at));
        for _ in 0..16 {
            let Some(mut permit) = test.storage.try_admit(class, 4_096) else {
                disk.crash(CrashKind::Process);
                return disk;
            };
            log.append_as_leader(&mut permit, batch(NOW), LeaderEpoch(0), AppendOrigin::Client)
                .unwrap();
            test.sync_journal();
        }
    }
    disk
}

#[tokio::test]
async fn waiting_append_causes_idle_logs_to_be_opened() {
    // With a limit of 0, logs are flushed instead of copied, so that only the waiting request
    // causes the next round.
    let mut test = TestStorage::open_flushing(full_journal_of_idle_logs(), other_topic(), 0);
    let storage = test.storage.clone();
    let deadline = Monotonic::default().after(Duration::from_secs(3_600));
    let mut admitted = std::pin::pin!(storage.admit(WriteClass::Client, 4_096, deadline));
    let mut opened = 0;
    while !is_ready(admitted.as_mut()) {
        assert!(
            is_ready(storage.flush_needed()),
            "no flush round is requested after {opened} logs"
        );
        storage.flush_round();
        if test.is_journal_blocked() {
            for partition in storage.logs_blocking_journal() {
                open_log(&storage, partition);
                opened += 1;
            }
        }
        test.sync_journal();
    }
    assert!(opened > 1, "opening {opened} log was enough");
}

#[test]
fn corrupt_log_blocks_the_journal_until_it_is_deleted() {
    let disk = orphaned_logs();
    disk.remove_dir_all(Path::new("/data/a/t-2")).unwrap();
    let mut test = with_blocked_journal(&disk);
    let open_again = || {
        let (config, listener) = (Arc::default(), Arc::new(NoListener));
        test.storage.open_log(partition(2), "t", config, WriteClass::Client, listener)
    };
    assert!(open_again().is_err());
    assert_eq!(test.storage.logs_blocking_journal(), [partition(2)], "the log stays unopened");
    test.storage.delete_log(partition(2)).unwrap();
    test.sync_journal();
    assert_eq!(test.storage.logs_blocking_journal(), []);
    test.fill_the_journal();
}

#[test]
fn retiring_an_orphaned_log_can_be_repeated_after_a_failed_rename() {
    for corrupt in [false, true] {
        let disk = orphaned_logs();
        if corrupt {
            let segment = Path::new("/data/a/t-2").join(format!("{:020}.log", 0));
            disk.open(&segment, OpenMode::READ_WRITE).unwrap().set_len(10).unwrap();
        }
        let mut test = TestStorage::open_with(disk.clone(), other_topic());
        disk.fault_nth(DiskCallKind::Rename, 1, DiskFault::Fail(EIO));
        test.storage.retire_orphaned_log(partition(2)).unwrap_err();
        assert!(directories(&disk).contains(&"t-2".to_owned()), "corrupt: {corrupt}");
        test.storage.retire_orphaned_log(partition(2)).unwrap();
        test.storage.retire_orphaned_log(partition(1)).unwrap();
        test.sync_journal();
        test.fill_the_journal();
        let names = directories(&disk);
        let is_stray = |name: &String| name.starts_with("t-2.") && name.ends_with("-stray");
        assert!(names.iter().any(is_stray), "corrupt: {corrupt}, {names:?}");
        assert!(!names.contains(&"t-2".to_owned()), "corrupt: {corrupt}, {names:?}");
        assert_eq!(test.storage.written_logs(), [other_topic()]);
    }
}
