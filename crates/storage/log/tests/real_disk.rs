//! The storage on real files, with the journal thread and concurrent tasks.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "clippy does not recognize the helpers as test code"
)]

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Env;
use chronik_journal::WriteClass;
use chronik_log::{
    AppendOrigin, FlushError, Log, LogConfig, LogListener, LogRead, MarkerChecks, OpenError,
    Options, ReadLimit, TransactionStart, Volume, WriteCaching,
};
use chronik_protocol::batch::{
    BatchBuilder, BatchHeader, EndTransactionMarker, TransactionResult, batches,
    end_transaction_marker,
};
use chronik_protocol::validate::ValidBatch;
use chronik_types::{
    BrokerId, DirectoryId, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp, TopicId,
    TopicPartition, TransactionProtocol, Uuid,
};
use tokio::sync::watch;

struct DurableEnd(watch::Sender<Offset>);

impl LogListener for DurableEnd {
    fn on_durable(&self, durable_end: Offset) {
        self.0.send_if_modified(|end| {
            let moved = durable_end > *end;
            *end = durable_end.max(*end);
            moved
        });
    }
}

fn options(root: &Path) -> Options {
    let (cluster, node) = (Uuid::from_entropy([1; 16]), BrokerId(1));
    let directory = DirectoryId(Uuid::from_entropy([2; 16]));
    let mut journal =
        chronik_journal::JournalOptions::new(root.join("journal"), cluster, node, directory);
    journal.file_bytes = 1 << 20;
    journal.first_file_bytes = 1 << 20;
    journal.max_bytes = 8 << 20;
    journal.reserve_bytes = 2 << 20;
    journal.free_bytes_floor = 0;
    let mut options = Options::new(vec![root.join("data")], journal);
    options.unflushed_bytes_max = 2 << 20;
    options.cached_bytes_max = 256 << 10;
    // As on a large machine.
    options.flushers = 8;
    // The tests must not depend on the speed of the disk.
    options.flusher_bytes_per_second = 0;
    options
}

/// An empty directory for one test.
fn root(name: &str) -> PathBuf {
    let root = match chronik_env::env_var("CHRONIK_KEEP") {
        Some(keep) => PathBuf::from(keep).join(name),
        None => Path::new(env!("CARGO_TARGET_TMPDIR")).join(name),
    };
    let disk = Env::real().disk;
    if disk.exists(&root) {
        disk.remove_dir_all(&root).unwrap();
    }
    disk.create_dir_all(&root).unwrap();
    root
}

fn partition(index: i32) -> TopicPartition {
    TopicPartition { topic_id: TopicId(Uuid::from_entropy([9; 16])), partition: index }
}

fn open(
    storage: &Volume,
    index: i32,
    config: &Arc<LogConfig>,
) -> (Arc<Log>, watch::Receiver<Offset>) {
    let (sender, receiver) = watch::channel(Offset::ZERO);
    let listener = Arc::new(DurableEnd(sender));
    let config = Arc::clone(config);
    let log = storage.open_log(partition(index), "orders", config, WriteClass::Client, listener);
    (log.unwrap(), receiver)
}

fn valid(bytes: bytes::BytesMut) -> ValidBatch {
    let header = BatchHeader::parse(&bytes).unwrap();
    ValidBatch {
        batch: bytes,
        header,
        max_timestamp: Timestamp(header.max_timestamp),
        offset_of_max_timestamp_delta: 0,
    }
}

async fn append(
    storage: &Volume,
    log: &Arc<Log>,
    batch: ValidBatch,
    origin: AppendOrigin,
) -> Offset {
    let deadline = Env::real().clock.monotonic().after(Duration::from_secs(60));
    let bytes = batch.batch.len();
    let mut permit = storage.admit(WriteClass::Client, bytes, deadline).await.unwrap();
    log.append_as_leader(&mut permit, batch, LeaderEpoch(0), origin).unwrap().last_offset
}

async fn fill(storage: Volume, log: Arc<Log>, mut durable: watch::Receiver<Offset>, id: i64) {
    for sequence in 0..300 {
        let mut builder = BatchBuilder::new().producer(ProducerId(id), ProducerEpoch(0), sequence);
        let time = Timestamp(1_700_000_000_000 + i64::from(sequence));
        let value = vec![sequence as u8; 500 + (sequence as usize * 37) % 3_000];
        builder.append(time, Some(b"key"), Some(&value), &[]).unwrap();
        let batch = valid(builder.build().unwrap());
        let last = append(&storage, &log, batch, AppendOrigin::Client).await;
        durable.wait_for(|end| *end > last).await.unwrap();
        log.advance_high_watermark(log.durable_end());
    }
}

/// Reads the whole log in small parts and returns producer IDs and sequence numbers.
fn read_all(log: &Arc<Log>) -> Vec<(i64, i32)> {
    let (mut from, end) = (log.start(), log.end());
    let mut found = Vec::new();
    while from < end {
        let limit = ReadLimit { max_bytes: 10_000, end, at_least_one: true };
        let fetched = match log.read(from, limit).unwrap() {
            LogRead::Memory(fetched) => fetched,
            LogRead::Segment(job) => job.run().unwrap(),
        };
        assert!(fetched.next_offset > from, "the read returns a batch");
        for batch in fetched.chunks.iter().flat_map(|chunk| batches(chunk)) {
            let (header, bytes) = batch.unwrap();
            chronik_protocol::batch::verify_crc(bytes).unwrap();
            found.push((header.producer_id.0, header.base_sequence));
        }
        from = fetched.next_offset;
    }
    found
}

fn flush_task(storage: &Volume) -> tokio::task::JoinHandle<()> {
    let storage = storage.clone();
    tokio::spawn(async move {
        let mut stopped = storage.stopped();
        loop {
            tokio::select! {
                () = storage.flush_needed() => {}
                _ = stopped.changed() => return,
            }
            let round = storage.clone();
            let report = chronik_env::blocking(move || round.flush_round()).await;
            // The shutdown can interrupt a round.
            let is_stopped = |error: &FlushError| matches!(error, FlushError::Stopped(_));
            assert!(report.errors.iter().all(is_stopped), "{:?}", report.errors);
        }
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_producers_with_little_memory_lose_nothing() {
    let root = root("many_producers");
    let config =
        Arc::new(LogConfig { segment_bytes: 200_000, retention_ms: -1, ..LogConfig::default() });
    for run in 0..3 {
        let (storage, completions, report) = Volume::open(Env::real(), options(&root)).unwrap();
        assert!(report.clean, "the previous run was shut down");
        assert!(matches!(Volume::open(Env::real(), options(&root)), Err(OpenError::Locked { .. })));
        let completions = tokio::spawn(completions.run());
        let flush = flush_task(&storage);
        let logs: Vec<_> = (0..4).map(|index| open(&storage, index, &config)).collect();
        let mut tasks = Vec::new();
        for (index, (log, durable)) in logs.iter().enumerate() {
            let expected = 300 * run as usize;
            assert_eq!(read_all(log).len(), expected, "partition {index}, run {run}");
            let id = 100 * run as i64 + index as i64;
            tasks.push(tokio::spawn(fill(storage.clone(), Arc::clone(log), durable.clone(), id)));
        }
        for task in tasks {
            task.await.unwrap();
        }
        for (index, (log, _)) in logs.iter().enumerate() {
            let found = read_all(log);
            let id = 100 * run as i64 + index as i64;
            let own: Vec<i32> =
                found.iter().filter(|(by, _)| *by == id).map(|(_, sequence)| *sequence).collect();
            assert_eq!(own, (0..300).collect::<Vec<_>>());
        }
        assert!(storage.stats().flushed_bytes > 0, "the memory limit is smaller than the data");
        storage.shutdown();
        flush.await.unwrap();
        completions.abort();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_direct_writes_keep_all_records_in_order() {
    let options = Options { direct_write_bytes: 2_000, ..options(&root("direct")) };
    let config = Arc::new(LogConfig { segment_bytes: 200_000, ..LogConfig::default() });
    let (storage, completions, _) = Volume::open(Env::real(), options).unwrap();
    tokio::spawn(completions.run());
    let flush = flush_task(&storage);
    let (count, direct_writes) = watch::channel(0);
    for (storage, count) in std::iter::repeat_n((storage.clone(), count), 4) {
        tokio::spawn(async move {
            loop {
                storage.direct_write_needed().await;
                let storage = storage.clone();
                let report = chronik_env::blocking(move || storage.write_directly()).await;
                count.send_modify(|count| *count += report.direct_writes);
            }
        });
    }
    let logs = [0, 1].map(|index| open(&storage, index, &config));
    let mut producers = tokio::task::JoinSet::new();
    for ((log, durable), id) in logs.iter().flat_map(|log| (0..3).map(move |id| (log, id))) {
        producers.spawn(fill(storage.clone(), Arc::clone(log), durable.clone(), id));
    }
    producers.join_all().await;
    let expected = Vec::from_iter((0..3).flat_map(|id| (0..300).map(move |at| (id, at))));
    for (log, _) in &logs {
        let mut found = read_all(log);
        found.sort_by_key(|(id, _)| *id);
        assert_eq!(found, expected);
    }
    assert!(*direct_writes.borrow() > 0);
    storage.shutdown();
    flush.await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn cached_appends_during_flushes_are_stored_once() {
    let options = Options {
        cached_time: Duration::from_millis(1),
        flush_small_bytes: 0,
        ..options(&root("cached"))
    };
    let write_caching = WriteCaching::All;
    let config =
        Arc::new(LogConfig { segment_bytes: 20_000, write_caching, ..LogConfig::default() });
    let (storage, completions, _) = Volume::open(Env::real(), options).unwrap();
    tokio::spawn(completions.run());
    let flush = flush_task(&storage);
    let logs: Vec<_> = (0..16).map(|index| open(&storage, index, &config)).collect();
    let mut producers = tokio::task::JoinSet::new();
    for (log, acknowledged) in &logs {
        producers.spawn(fill(storage.clone(), Arc::clone(log), acknowledged.clone(), 1));
    }
    producers.join_all().await;
    for (log, _) in &logs {
        let mut ticks = tokio::time::interval(Duration::from_millis(5));
        let is_durable = async {
            while log.durable_end() < log.end() {
                ticks.tick().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), is_durable).await.unwrap();
        assert_eq!(read_all(log), Vec::from_iter((0..300).map(|at| (1, at))));
        assert_eq!(log.size_bytes(), logs[0].0.size_bytes());
    }
    storage.shutdown();
    flush.await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn several_flushers_write_each_log_once() {
    let root = root("flushers");
    let options = || {
        // The records take a little more than half of this memory.
        let mut options =
            Options { unflushed_bytes_max: 13 << 20, flush_small_bytes: 0, ..options(&root) };
        options.journal.max_bytes = 64 << 20;
        options
    };
    let config = Arc::new(LogConfig { segment_bytes: 50_000, ..LogConfig::default() });
    let (storage, completions, _) = Volume::open(Env::real(), options()).unwrap();
    let completions = tokio::spawn(completions.run());
    let logs: Vec<_> = (0..12).map(|index| open(&storage, index, &config)).collect();
    let mut producers = tokio::task::JoinSet::new();
    for (log, durable) in &logs {
        producers.spawn(fill(storage.clone(), Arc::clone(log), durable.clone(), 1));
    }
    producers.join_all().await;

    // No flush has kept up, so many logs are due at once.
    let flusher = storage.clone();
    let report = chronik_env::blocking(move || flusher.flush_round()).await;
    assert!(report.errors.is_empty() && report.flushers > 1, "{report:?}");
    assert_eq!(report.flushed_bytes as u64, storage.stats().flushed_bytes);
    storage.shutdown();
    completions.abort();
    drop((logs, storage));
    let _ = completions.await;

    let (storage, _, _) = Volume::open(Env::real(), options()).unwrap();
    for index in 0..12 {
        let (log, _) = open(&storage, index, &config);
        assert_eq!(read_all(&log), Vec::from_iter((0..300).map(|at| (1, at))));
    }
    storage.shutdown();
}

/// With `CHRONIK_KEEP=dir`, the files are kept there, so that `kafka-dump-log` can read them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_have_kafkas_names_and_layout() {
    let root = root("files");
    let config =
        Arc::new(LogConfig { segment_bytes: 60_000, retention_ms: -1, ..LogConfig::default() });
    let (storage, completions, _) = Volume::open(Env::real(), options(&root)).unwrap();
    let completions = tokio::spawn(completions.run());
    let (log, mut durable) = open(&storage, 0, &config);
    fill(storage.clone(), Arc::clone(&log), durable.clone(), 7).await;
    let transactional =
        BatchBuilder::new().producer(ProducerId(8), ProducerEpoch(0), 0).transactional();
    let mut builder = transactional;
    builder.append(Timestamp(1_700_000_001_000), None, Some(b"aborted"), &[]).unwrap();
    let start = TransactionStart {
        producer_id: ProducerId(8),
        producer_epoch: ProducerEpoch(0),
        first_sequence: 0,
        protocol: TransactionProtocol::V1,
    };
    let guard = log.begin_verification(&start, LeaderEpoch(0)).unwrap().unwrap();
    assert!(log.confirm_verification(guard, 3));
    append(&storage, &log, valid(builder.build().unwrap()), AppendOrigin::Client).await;
    let marker = EndTransactionMarker { result: TransactionResult::Abort, coordinator_epoch: 3 };
    let (id, epoch) = (ProducerId(8), ProducerEpoch(0));
    let marker = end_transaction_marker(marker, id, epoch, Timestamp(1_700_000_001_001)).unwrap();
    let protocol = TransactionProtocol::V1;
    let checks = MarkerChecks { prepare_offset: Some(Offset(1)), protocol };
    let last = append(&storage, &log, valid(marker), AppendOrigin::Marker(checks)).await;
    durable.wait_for(|end| *end > last).await.unwrap();
    let flusher = storage.clone();
    chronik_env::blocking(move || flusher.flush_all()).await.unwrap();

    let dir = root.join("data").join("orders-0");
    let disk = Env::real().disk;
    let names: Vec<String> =
        disk.read_dir(&dir).unwrap().into_iter().map(|entry| entry.name).collect();
    let count = |suffix: &str| names.iter().filter(|name| name.ends_with(suffix)).count();
    assert!(count(".log") > 5, "{names:?}");
    assert_eq!(count(".index"), count(".log"), "{names:?}");
    assert_eq!(count(".timeindex"), count(".log"), "{names:?}");
    assert_eq!(count(".txnindex"), 1, "{names:?}");
    assert!(count(".snapshot") > 0 && names.contains(&"00000000000000000000.log".to_owned()));
    let read = |name: &str| String::from_utf8(disk.read(&dir.join(name), 1_000).unwrap()).unwrap();
    assert_eq!(read("leader-epoch-checkpoint"), "0\n1\n0 0\n");
    let topic = partition(0).topic_id;
    assert_eq!(read("partition.metadata"), format!("version: 0\ntopic_id: {topic}\n"));
    storage.shutdown();
    completions.abort();
}
