//! Benchmark of group commit, compared with a plain write and sync on the same disk.
//!
//! `cargo run --release -p chronik-journal --example groupcommit -- DIR [SECONDS]`
//!
//! In the baseline, one thread repeatedly overwrites 4 KiB of a prepared file and syncs it. In the
//! other runs, each thread submits 1 KiB to the journal and waits until it is durable before the
//! next submission.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::print_stdout,
    reason = "a benchmark"
)]

use std::collections::HashMap;
use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, Thread};
use std::time::Duration;

use bytes::Bytes;
use chronik_env::{Env, OpenMode};
use chronik_journal::{
    DurableGroup, DurableSink, FlushRecord, Journal, JournalError, JournalOptions, JournalRecord,
    LogId, Lsn, WriteClass, open,
};
use chronik_types::{
    BrokerId, DirectoryId, LeaderEpoch, Monotonic, Offset, TopicId, TopicPartition, Uuid,
};
use parking_lot::Mutex;

/// The last durable ticket and position of a client's logs.
#[derive(Default)]
struct Waiter {
    durable: AtomicU64,
    file: AtomicU64,
    position: AtomicU64,
}

type Waiters = HashMap<LogId, (Arc<Waiter>, Option<Thread>)>;

#[derive(Clone, Default)]
struct Sink {
    waiters: Arc<Mutex<Waiters>>,
}

impl DurableSink for Sink {
    fn group_durable(&mut self, group: DurableGroup) {
        let waiters = self.waiters.lock();
        for record in group.records {
            let Some((waiter, thread)) = waiters.get(&record.log) else {
                continue;
            };
            waiter.file.store(record.lsn.file, Ordering::Relaxed);
            waiter.position.store(record.lsn.position.into(), Ordering::Relaxed);
            waiter.durable.store(record.ticket, Ordering::Release);
            if let Some(thread) = thread {
                thread.unpark();
            }
        }
    }

    fn space_freed(&mut self) {}

    fn failed(&mut self, error: &JournalError) {
        eprintln!("{error}");
        std::process::exit(1);
    }
}

fn report(name: &str, latencies: &mut [u64], took: Duration) {
    latencies.sort_unstable();
    let at = |share: f64| latencies[((latencies.len() - 1) as f64 * share) as usize];
    println!(
        "{name:<34} {:>8.0}/s  p50 {:>5} us  p99 {:>6} us  p99.9 {:>6} us",
        latencies.len() as f64 / took.as_secs_f64(),
        at(0.5),
        at(0.99),
        at(0.999),
    );
}

fn baseline(env: &Env, dir: &Path, seconds: u64) {
    let path = dir.join("baseline");
    let file = env.disk.open(&path, OpenMode::CREATE).unwrap();
    file.write_all_at(&[IoSlice::new(&vec![0; 64 << 20])], 0).unwrap();
    file.sync_all().unwrap();
    let block = [7; 4096];
    let begin = env.clock.monotonic();
    let mut latencies = Vec::new();
    let mut position = 0;
    while env.clock.monotonic().since(begin) < Duration::from_secs(seconds) {
        let before = env.clock.monotonic();
        file.write_all_at(&[IoSlice::new(&block)], position).unwrap();
        file.sync_data().unwrap();
        latencies.push(micros(env, before));
        position = (position + 4096) % (64 << 20);
    }
    report("write 4 KiB + fdatasync", &mut latencies, env.clock.monotonic().since(begin));
    env.disk.remove_file(&path).unwrap();
}

fn micros(env: &Env, since: Monotonic) -> u64 {
    u64::try_from(env.clock.monotonic().since(since).as_micros()).unwrap()
}

fn client(env: &Env, journal: &Journal, sink: &Sink, logs: usize, seconds: u64) -> Vec<u64> {
    let waiter = Arc::new(Waiter::default());
    let batch = Bytes::from(vec![7; 1024]);
    let ids: Vec<LogId> = (0..logs)
        .map(|_| {
            let topic_id = TopicId(Uuid(env.rng.bytes()));
            journal.new_log(TopicPartition { topic_id, partition: 0 })
        })
        .collect();
    for id in &ids {
        sink.waiters.lock().insert(*id, (Arc::clone(&waiter), Some(thread::current())));
    }
    let mut latencies = Vec::new();
    let begin = env.clock.monotonic();
    let mut offset = 0;
    while offset == 0 || env.clock.monotonic().since(begin) < Duration::from_secs(seconds) {
        let before = env.clock.monotonic();
        let Ok(reservation) = journal.try_reserve(WriteClass::Client, 1024) else {
            flush(journal, &waiter, &ids);
            thread::park_timeout(Duration::from_millis(1));
            continue;
        };
        let log = ids[offset % ids.len()];
        let base_offset = Offset(offset as i64);
        let append = JournalRecord::Append {
            base_offset,
            last_offset: base_offset,
            epoch: LeaderEpoch(0),
            batch: batch.clone(),
            crc: None,
        };
        let ticket = journal.submit(reservation, WriteClass::Client, log, vec![append]);
        while waiter.durable.load(Ordering::Acquire) < ticket {
            thread::park();
        }
        latencies.push(micros(env, before));
        offset += 1;
        if offset.is_multiple_of(1_000) {
            flush(journal, &waiter, &ids);
        }
    }
    flush(journal, &waiter, &ids);
    latencies
}

/// Submits flush records for all durable records of these logs.
fn flush(journal: &Journal, waiter: &Waiter, ids: &[LogId]) {
    let lsn = Lsn {
        file: waiter.file.load(Ordering::Relaxed),
        position: u32::try_from(waiter.position.load(Ordering::Relaxed)).unwrap(),
    };
    for id in ids {
        let Ok(reservation) = journal.try_reserve(WriteClass::Metadata, 0) else {
            return;
        };
        let flushed = FlushRecord { lsn, ..FlushRecord::default() };
        journal.submit(
            reservation,
            WriteClass::Metadata,
            *id,
            vec![JournalRecord::Flushed(flushed)],
        );
    }
}

fn main() {
    let mut arguments = std::env::args().skip(1);
    let dir = PathBuf::from(arguments.next().unwrap_or_else(|| ".".into())).join("groupcommit");
    let seconds = arguments.next().and_then(|text| text.parse().ok()).unwrap_or(3);
    let env = Env::real();
    let _ = env.disk.remove_dir_all(&dir);
    env.disk.create_dir_all_durably(&dir).unwrap();
    baseline(&env, &dir, seconds);
    let options = JournalOptions::new(
        dir.join("journal"),
        Uuid([1; 16]),
        BrokerId(1),
        DirectoryId(Uuid([2; 16])),
    );
    let begin = env.clock.monotonic();
    let (_, opened) = open(&env, options.clone()).unwrap();
    let sink = Sink::default();
    let journal = opened.start(Box::new(sink.clone())).unwrap();
    println!("opened in {} us", micros(&env, begin));
    let mut first = client(&env, &journal, &sink, 1, 0);
    report("first record", &mut first, env.clock.monotonic().since(begin));
    println!("first record durable {} us after opening began", micros(&env, begin));
    for (threads, logs) in [(1, 1), (1, 1000), (10, 1), (64, 1), (64, 16)] {
        let before = journal.stats();
        let begin = env.clock.monotonic();
        let running: Vec<_> = (0..threads)
            .map(|_| {
                let (env, journal, sink) = (env.clone(), journal.clone(), sink.clone());
                thread::spawn(move || client(&env, &journal, &sink, logs, seconds))
            })
            .collect();
        let mut latencies: Vec<u64> =
            running.into_iter().flat_map(|thread| thread.join().unwrap()).collect();
        let took = env.clock.monotonic().since(begin);
        report(&format!("{threads} threads, {logs} logs each"), &mut latencies, took);
        let after = journal.stats();
        let groups = (after.groups - before.groups).max(1);
        println!(
            "{:<34} {groups:>8} groups, {:.1} records each; write {} us, sync {} us on average",
            "",
            (after.records - before.records) as f64 / groups as f64,
            (after.write_times.micros - before.write_times.micros) / groups,
            (after.sync_times.micros - before.sync_times.micros) / groups,
        );
    }
    journal.shutdown();
    println!("{:?}", journal.stats());
    let begin = env.clock.monotonic();
    let (recovery, _) = open(&env, options.clone()).unwrap();
    println!("{} MiB recovered in {} us", recovery.bytes_read >> 20, micros(&env, begin));
    recover(&env, &dir, options);
    env.disk.remove_dir_all(&dir).unwrap();
}

/// Measures the recovery of a journal with 1 GiB of unflushed records.
fn recover(env: &Env, dir: &Path, options: JournalOptions) {
    let options = JournalOptions { dir: dir.join("full"), max_bytes: 2 << 30, ..options };
    let (_, opened) = open(env, options.clone()).unwrap();
    let sink = Sink::default();
    let journal = opened.start(Box::new(sink.clone())).unwrap();
    let id = journal.new_log(TopicPartition { topic_id: TopicId(Uuid([9; 16])), partition: 0 });
    let waiter = Arc::new(Waiter::default());
    sink.waiters.lock().insert(id, (Arc::clone(&waiter), Some(thread::current())));
    let batch = Bytes::from(vec![9; 64 << 10]);
    let mut last = 0;
    for offset in (0..16_384).map(Offset) {
        let reservation = journal.try_reserve(WriteClass::Client, batch.len()).unwrap();
        let epoch = LeaderEpoch(0);
        let (base_offset, last_offset, batch) = (offset, offset, batch.clone());
        let append = JournalRecord::Append { base_offset, last_offset, epoch, batch, crc: None };
        last = journal.submit(reservation, WriteClass::Client, id, vec![append]);
    }
    while waiter.durable.load(Ordering::Acquire) < last {
        thread::park();
    }
    journal.shutdown();
    let begin = env.clock.monotonic();
    let (recovery, _) = open(env, options).unwrap();
    let took = micros(env, begin);
    println!("{} MiB of unflushed records recovered in {took} us", recovery.bytes_read >> 20);
}
