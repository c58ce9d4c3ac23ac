//! Tests of a heavy topic beside a light one.

use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use chronik_env::{CrashKind, SimDisk};
use chronik_types::{Monotonic, Offset};

use super::flushing::TestStorage;
use crate::{Log, LogConfig, LogRead, ReadLimit, WriteCaching};

const NEVER: Monotonic = Monotonic(Duration::from_secs(1_000));

fn with_light_write(memory_bytes: usize) -> TestStorage {
    let mut test = TestStorage::with_options(SimDisk::new(1), |options| {
        options.unflushed_bytes_max = memory_bytes;
        options.unsynced_bytes_max = 500_000;
        options.journal.file_bytes = 1 << 20;
        options.journal.max_bytes = 8 << 20;
    })
    .unwrap();
    for _ in 0..2 {
        test.clock.advance(Duration::from_secs(1));
        test.append(0);
        test.sync_journal();
    }
    test
}

/// A heavy topic has 85 % of the memory.
fn nearly_full() -> TestStorage {
    let mut test = with_light_write(1_000_000);
    for number in 0..5 {
        test.append_value(0, &(0..170_000).map(|at| (at % 251) as u8 ^ number).collect::<Vec<_>>());
    }
    test.sync_journal();
    test
}

fn is_admitted_at_once(log: &Log) -> bool {
    let admitted = pin!(log.admit_client(100, NEVER)).poll(&mut Context::from_waker(Waker::noop()));
    matches!(admitted, Poll::Ready(Ok(_)))
}

#[tokio::test]
async fn the_last_memory_is_kept_for_light_topics() {
    let test = nearly_full();
    let light = test.open_log(8, "light");
    assert!(!is_admitted_at_once(&test.log) && test.log.needs_replication_pause());
    assert!(is_admitted_at_once(&light) && !light.needs_replication_pause());

    test.storage.flush_all().unwrap();
    assert!(is_admitted_at_once(&test.log) && !test.log.needs_replication_pause());
}

#[tokio::test]
async fn a_heavy_producer_waits_while_its_log_has_a_long_queue() {
    let mut test = with_light_write(100_000_000);
    for _ in 0..5 {
        assert!(is_admitted_at_once(&test.log));
        test.append_value(0, &vec![0; 500_000]);
    }
    assert!(!is_admitted_at_once(&test.log));

    test.sync_journal();
    assert!(is_admitted_at_once(&test.log));
}

#[tokio::test]
async fn cached_appends_beyond_one_write_are_a_queue_too() {
    let mut test = with_light_write(100_000_000);
    test.log
        .set_config(LogConfig { write_caching: WriteCaching::All, ..LogConfig::default() }.into());
    for _ in 0..7 {
        assert!(is_admitted_at_once(&test.log));
        test.append_value(0, &vec![0; 500_000]);
    }
    assert_eq!(test.acknowledged(), test.log.end());
    assert!(!is_admitted_at_once(&test.log));

    test.storage.write_directly();
    test.sync_journal();
    assert!(is_admitted_at_once(&test.log));
}

#[tokio::test]
async fn a_heavy_topic_alone_gets_all_memory() {
    let test = nearly_full();
    test.clock.advance(Duration::from_secs(10));
    test.append_value(0, &[0; 50_000]);
    assert!(is_admitted_at_once(&test.log) && !test.log.needs_replication_pause());
}

#[test]
fn batches_that_are_flushed_in_pieces_stay_whole() {
    let read = |log: &std::sync::Arc<Log>| {
        let limit = ReadLimit { max_bytes: 1 << 20, end: log.end(), at_least_one: true };
        match log.read(Offset::ZERO, limit).unwrap() {
            LogRead::Memory(fetched) => fetched.chunks.concat(),
            LogRead::Segment(read) => read.run().unwrap().chunks.concat(),
        }
    };
    let mut test = nearly_full();
    let appended = read(&test.log);
    test.storage.flush_all().unwrap();
    test.sync_journal();

    test.disk.crash(CrashKind::PowerCut);
    let reopened = TestStorage::open(test.disk.clone());
    assert!(appended.len() > 850_000 && read(&reopened.log) == appended);
}
