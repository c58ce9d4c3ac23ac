//! Tests of the distribution of flushes over time.

use std::sync::Arc;

use chronik_env::SimDisk;

use super::flushing::TestStorage;

const LOGS: u8 = 20;
const APPENDS: usize = 2_000;

/// Appends to all logs in turn, beside a log with a single record. Returns the logs flushed after each append.
fn flushes(memory_bytes: usize, journal_bytes: u64, small_bytes: usize) -> Vec<usize> {
    let test = TestStorage::with_options(SimDisk::new(1), |options| {
        options.flush_small_bytes = small_bytes;
        options.unflushed_bytes_max = memory_bytes;
        options.journal.max_bytes = journal_bytes;
    });
    let mut test = test.unwrap();
    test.append(1);
    let open = |test: &TestStorage, n| test.open_log(10 + n, &format!("topic{n}"));
    let logs: Vec<_> = (0..LOGS).map(|n| open(&test, n)).collect();

    let mut flushes = Vec::new();
    for log in logs.iter().cycle().take(APPENDS) {
        test.log = Arc::clone(log);
        test.append_value(1, &[0; 1_000]);
        test.sync_journal();
        let shared = &test.storage.shared;
        if shared.under_pressure() || shared.is_spread_flush_due() {
            flushes.push(test.storage.flush_round().flushed_logs);
        }
        assert!(test.storage.stats().journal.used_bytes < journal_bytes / 8 * 5);
    }

    let test = test.crash();
    let records: i64 = (0..LOGS).map(|n| open(&test, n).end().0).sum();
    assert_eq!(records, APPENDS as i64);
    flushes
}

#[test]
fn logs_that_fill_the_memory_together_are_flushed_one_by_one() {
    let flushes = flushes(600_000, 64 << 20, 1_000);
    assert_eq!(flushes.iter().max(), Some(&1));
    assert!(flushes.iter().sum::<usize>() < APPENDS / 10, "{flushes:?}");
}

#[test]
fn logs_that_fill_the_journal_together_are_flushed_one_by_one() {
    let flushes = flushes(64 << 20, 4 << 20, 1_000);
    assert_eq!(flushes.iter().max(), Some(&1));
    assert!(flushes.iter().sum::<usize>() <= APPENDS / 10, "{flushes:?}");
}

#[test]
fn a_pass_for_the_journal_does_not_block_one_for_the_memory() {
    // The first pass finds only small logs, and would last until the memory is half full.
    let flushes = flushes(700_000, 4 << 20, 50_000);
    assert_eq!(flushes.iter().max(), Some(&1));
}
