//! Tests of reads from segments.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use chronik_env::{DiskCallKind, DiskFault, SimDisk};
use chronik_journal::WriteClass;
use chronik_protocol::batch::{BatchBuilder, HEADER_BYTES, assign_base_offset, batches};
use chronik_types::{LeaderEpoch, Offset, Timestamp};

use super::flushing::TestStorage;
use crate::{LogConfig, LogRead, ReadError, ReadLimit, SegmentRead};

const SEGMENT: &str = "/data/a/topic-0/00000000000000000000.log";

/// A log whose batches have values of these sizes, and are only in a segment.
fn flushed(sizes: &[usize]) -> TestStorage {
    let mut test = TestStorage::open(SimDisk::new(1));
    for bytes in sizes {
        test.append_value(1, &vec![0; *bytes]);
    }
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
    test.crash()
}

fn segment_read(test: &TestStorage, from: i64, limit: ReadLimit) -> SegmentRead {
    match test.log.read(Offset(from), limit).unwrap() {
        LogRead::Segment(read) => read,
        LogRead::Memory(fetched) => panic!("in memory: {fetched:?}"),
    }
}

#[test]
fn a_read_returns_all_batches_that_fit_and_reads_little_of_the_next() {
    let test = flushed(&[20_000, 20_000, 10, 2_000, 20_000, 3_000, 3_000, 10, 20_000]);
    let last_read = Arc::new(AtomicU64::new(0));
    let recorded = Arc::clone(&last_read);
    test.disk.set_hook(move |call| {
        if call.kind == DiskCallKind::Read {
            recorded.store(call.bytes, Ordering::Relaxed);
        }
        DiskFault::None
    });
    let read = |max_bytes| {
        let limit = ReadLimit { max_bytes, end: test.log.end(), at_least_one: true };
        segment_read(&test, 0, limit).run().unwrap()
    };
    let all = read(usize::MAX).chunks.concat();
    let mut bytes = 0;
    let sizes: Vec<usize> = batches(&all).map(|batch| batch.unwrap().1.len()).collect();
    assert_eq!(sizes.len(), 9);
    for (size, next) in sizes.iter().zip(&sizes[1..]) {
        bytes += size;
        for max_bytes in [bytes, bytes + next - 1] {
            assert_eq!(read(max_bytes).bytes, bytes);
            let unused = last_read.load(Ordering::Relaxed) - bytes as u64;
            assert!(unused <= LogConfig::default().index_interval_bytes, "{unused} of {max_bytes}");
        }
    }
}

#[test]
fn a_lookup_by_timestamp_reports_a_damaged_record_as_damage_of_its_segment() {
    let test = flushed(&[100, 100]);
    let path = Path::new(SEGMENT);
    let end = test.log.end();
    let lookups =
        [test.log.offset_for_timestamp(Timestamp(0), end), test.log.offset_of_max_timestamp(end)];
    for lookup in lookups {
        assert_eq!(lookup.clone().run().unwrap().unwrap().offset, Offset::ZERO);
        for at in HEADER_BYTES as u64..HEADER_BYTES as u64 + 10 {
            test.disk.flip_bits(path, at, 2).unwrap();
            let found = lookup.clone().run();
            let Err(ReadError::Disk(error)) = found else { panic!("byte {at}: {found:?}") };
            assert_eq!(error.damaged_segment(), Some(Offset::ZERO));
            test.disk.flip_bits(path, at, 2).unwrap();
        }
    }
}

#[test]
fn a_lookup_by_timestamp_needs_no_records_of_the_batch_that_the_index_names() {
    let mut test = TestStorage::open(SimDisk::new(1));
    test.log.set_config(Arc::new(LogConfig { index_interval_bytes: 1, ..LogConfig::default() }));
    let mut ends = vec![0];
    for offset in 0..3 {
        let mut builder = BatchBuilder::new();
        builder.append(Timestamp(10 * offset), None, Some(b"value"), &[]).unwrap();
        let mut batch = builder.build().unwrap();
        assign_base_offset(&mut batch, Offset(offset), LeaderEpoch(0));
        ends.push(ends.last().unwrap() + batch.len() as u64);
        let mut permit = test.storage.try_admit(WriteClass::Client, batch.len()).unwrap();
        test.log.append_at(&mut permit, batch).unwrap();
    }
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
    test.disk.flip_bits(Path::new(SEGMENT), ends[2] - 2, 1).unwrap();
    let found = test.log.offset_for_timestamp(Timestamp(15), test.log.end()).run();
    assert_eq!(found.unwrap().unwrap().offset, Offset(2));
}
