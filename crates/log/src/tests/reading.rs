//! Tests of reads from segments.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use chronik_env::{DiskCallKind, DiskFault, SimDisk};
use chronik_protocol::batch::batches;
use chronik_types::Offset;

use super::flushing::TestStorage;
use crate::{LogConfig, LogRead, ReadLimit};

#[test]
fn a_read_returns_all_batches_that_fit_and_reads_little_of_the_next() {
    let mut test = TestStorage::open(SimDisk::new(1));
    for bytes in [20_000, 20_000, 10, 2_000, 20_000, 3_000, 3_000, 10, 20_000] {
        test.append_value(1, &vec![0; bytes]);
    }
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
    let test = test.crash();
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
        let Ok(LogRead::Segment(read)) = test.log.read(Offset::ZERO, limit) else { panic!() };
        read.run().unwrap()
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
