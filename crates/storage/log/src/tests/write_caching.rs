//! Tests of `write.caching=all`.

use std::sync::Arc;
use std::time::Duration;

use chronik_env::{CrashKind, DiskCallKind, DiskFault, SimDisk};
use chronik_protocol::batch::BatchBuilder;
use chronik_types::{Offset, ProducerEpoch, ProducerId, Timestamp};

use super::flushing::TestStorage;
use crate::flush::FlushExtent;
use crate::{FlushReport, LogConfig, WriteCaching};

fn cached() -> Arc<LogConfig> {
    Arc::new(LogConfig { write_caching: WriteCaching::All, ..LogConfig::default() })
}

/// A log with one flushed record. 20,000 cached bytes are written at once, and 2,048 go to a segment when they are due.
fn open() -> TestStorage {
    let test = TestStorage::with_options(SimDisk::new(1), |options| {
        options.flush_small_bytes = 4_096;
        options.unflushed_bytes_max = 200_000;
        options.journal.max_bytes = 2 << 20;
    });
    let mut test = test.unwrap();
    test.log.set_config(cached());
    test.append(1);
    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
    test
}

/// Returns the number of logs that were written to segments.
fn pass(test: &mut TestStorage, millis: u64) -> usize {
    test.clock.advance(Duration::from_millis(millis));
    let report = test.storage.flush_round();
    test.sync_journal();
    report.direct_writes
}

#[test]
fn appends_are_acknowledged_at_once_and_durable_after_a_second() {
    for (bytes, direct_writes) in [(10, 0), (3_000, 1)] {
        let mut test = open();
        test.append_value(1, &vec![0; bytes]);
        assert_eq!((test.acknowledged(), test.log.position().durable), (Offset(2), Offset(2)));
        assert_eq!((pass(&mut test, 999), test.log.durable_end()), (0, Offset(1)));
        assert_eq!((pass(&mut test, 1), test.log.durable_end()), (direct_writes, Offset(2)));
        assert_eq!(test.crash().log.end(), Offset(2));
    }
}

#[test]
fn large_amounts_skip_the_journal_and_later_appends_keep_their_time() {
    let mut test = open();
    let journaled = test.storage.stats().journal.bytes;
    (0..2).for_each(|_| test.append_value(1, &[0; 11_000]));
    assert_eq!(test.storage.write_directly().direct_writes, 1);
    pass(&mut test, 500);
    assert!(test.storage.stats().journal.bytes - journaled <= 4_096);
    test.append(1);
    pass(&mut test, 500);
    assert_eq!(test.log.durable_end(), Offset(3));
    pass(&mut test, 500);
    assert_eq!(test.log.durable_end(), Offset(4));
}

#[test]
fn appends_are_written_early_for_memory_and_wait_for_a_disk_that_is_behind() {
    let mut test = open();
    (0..16).for_each(|_| test.append_value(1, &[0; 10_000]));
    assert_eq!((test.acknowledged(), test.log.position().durable), (Offset(16), Offset(16)));
    assert_eq!((pass(&mut test, 0), test.acknowledged()), (1, Offset(17)));
}

#[test]
fn appends_that_cannot_be_written_to_a_segment_are_journaled() {
    let mut test = open();
    test.append_value(1, &[0; 3_000]);
    test.disk.set_hook(|call| {
        match call.kind == DiskCallKind::Write && !call.path.starts_with("/data/journal") {
            true => DiskFault::Fail(5),
            false => DiskFault::None,
        }
    });
    assert_eq!((pass(&mut test, 1_000), test.log.durable_end()), (0, Offset(2)));
}

#[test]
fn small_appends_do_not_fill_the_journal_with_reservations() {
    let mut test = open();
    for _ in 0..1_000 {
        test.append(1);
        pass(&mut test, 0);
    }
    assert!(test.log.durable_end() > Offset(900));
}

#[test]
fn flush_of_all_logs_includes_cached_appends() {
    let test = open();
    test.append(1);
    test.storage.flush_all().unwrap();
    assert_eq!(test.log.lock().flushed_end(), Offset(2));
}

#[test]
fn appends_do_not_wait_for_all_deletions() {
    let mut test = open();
    let cached = Arc::clone(&test.log);
    for id in 10..30 {
        test.log = test.open_log(id, &format!("deleted{id}"));
        test.append(1);
        test.sync_journal();
        test.storage.flush_all().unwrap();
    }
    for partition in test.storage.written_logs().into_iter().filter(|tp| *tp != cached.partition())
    {
        test.storage.delete_log(partition).unwrap();
    }
    test.sync_journal();
    test.log = cached;
    test.append(1);
    let clock = Arc::clone(&test.clock);
    test.disk.set_hook(move |call| {
        if call.kind == DiskCallKind::SyncDir {
            clock.advance(Duration::from_millis(50));
        }
        DiskFault::None
    });
    let deletions = |test: &TestStorage| test.storage.shared.deletions.lock().len();
    pass(&mut test, 1_000);
    assert_eq!((test.log.durable_end(), deletions(&test)), (Offset(2), 18));
    (0..9).for_each(|_| _ = pass(&mut test, 0));
    assert_eq!(deletions(&test), 0);
}

#[test]
fn due_appends_of_a_log_without_a_directory_are_journaled() {
    let mut test = open();
    test.log = test.open_log(8, "new");
    test.log.set_config(cached());
    test.append(1);
    test.sync_journal();
    test.append_value(1, &[0; 3_000]);
    assert_eq!((pass(&mut test, 1_000), test.log.durable_end()), (0, Offset(2)));
}

/// An append can schedule a log again while its batch is collected.
#[test]
fn log_that_is_due_twice_is_written_once() {
    let test = open();
    test.log
        .set_config(Arc::new(LogConfig { segment_bytes: 4_000, ..LogConfig::clone(&cached()) }));
    (0..3).for_each(|_| test.append_value(1, &[0; 3_000]));
    let bytes = test.log.size_bytes();
    let logs = [&test.log; 2].map(Arc::clone);
    test.storage.shared.lock_and_flush(&logs, FlushExtent::Cached, &mut FlushReport::default());
    assert_eq!((test.log.size_bytes(), test.storage.stats().flushed_logs), (bytes, 2));
}

#[test]
fn transaction_waits_for_the_disk_but_not_for_the_time() {
    let mut test = open();
    test.append(1);
    let builder = BatchBuilder::new().producer(ProducerId(1), ProducerEpoch(0), 0).transactional();
    test.append_built(builder, 1, Timestamp(1), b"value");
    assert_eq!((test.acknowledged(), test.log.position().durable), (Offset(2), Offset(2)));
    test.storage.write_directly();
    test.sync_journal();
    assert_eq!(test.log.durable_end(), Offset(3));
}

#[test]
fn truncated_records_are_no_longer_acknowledged() {
    let test = open();
    (0..2).for_each(|_| test.append(1));
    test.log.truncate(Offset(2)).unwrap();
    assert_eq!(test.log.position().durable, Offset(2));
}

#[test]
fn end_of_the_setting_and_shutdown_make_everything_durable() {
    let ends: [fn(&TestStorage); 2] =
        [|test| test.log.set_config(Arc::default()), |test| test.storage.shutdown()];
    for end in ends {
        let mut test = open();
        test.append(1);
        end(&test);
        test.sync_journal();
        assert_eq!(test.crash().log.end(), Offset(2));
    }
}

#[test]
fn successor_does_not_remove_a_log_whose_deletion_is_not_durable() {
    let mut test = open();
    test.storage.delete_log(test.log.partition()).unwrap();
    test.log = test.open_log(8, "topic");
    test.log.set_config(cached());
    test.append_value(1, &[0; 30_000]);
    test.storage.write_directly();
    test.disk.crash(CrashKind::PowerCut);
    let test = TestStorage::open(test.disk);
    assert_eq!(test.log.check_derived_files(Offset::ZERO).unwrap(), 0);
}

#[test]
fn nothing_is_acknowledged_early_while_the_journal_ends_with_the_seal_of_the_last_run() {
    for write_caching in [WriteCaching::Leader, WriteCaching::All] {
        let mut test = open();
        test.storage.shutdown();
        test.sync_journal();
        let mut test = test.crash();
        test.log.set_config(Arc::new(LogConfig { write_caching, ..LogConfig::default() }));
        test.append(1);
        assert!(test.acknowledged() < Offset(2));
        test.sync_journal();
        test.append(1);
        assert_eq!(test.acknowledged(), Offset(3));
    }
}

#[test]
fn flush_messages_limits_the_acknowledged_records_that_a_crash_loses() {
    for write_caching in [WriteCaching::Leader, WriteCaching::All] {
        for flush_messages in [1, 2, 5] {
            let mut test = open();
            test.log.set_config(Arc::new(LogConfig {
                write_caching,
                flush_messages,
                ..LogConfig::default()
            }));
            (0..8).for_each(|_| test.append(1));
            assert_eq!(test.acknowledged().since(test.log.durable_end()), flush_messages - 1);

            test.storage.write_directly();
            test.sync_journal();
            assert_eq!(test.acknowledged(), Offset(9));
            assert_eq!(test.crash().log.end(), Offset(9));
        }
    }
}

#[test]
fn flush_ms_shortens_the_time_in_memory() {
    let mut test = open();
    let flush_time = Duration::from_millis(50);
    test.log.set_config(Arc::new(LogConfig { flush_time, ..LogConfig::clone(&cached()) }));
    test.append(1);
    pass(&mut test, 49);
    assert_eq!((test.acknowledged(), test.log.durable_end()), (Offset(2), Offset(1)));
    pass(&mut test, 1);
    assert_eq!(test.crash().log.end(), Offset(2));
}

#[test]
fn overdue_appends_wait_for_the_previous_write_instead_of_being_written_twice() {
    let mut test = open();
    let journaled = test.storage.stats().journal.bytes;
    test.append_value(1, &[0; 21_000]);
    assert_eq!(test.storage.write_directly().direct_writes, 1);

    // The journal has not made that write durable when the next append is due.
    test.append_value(1, &[0; 15_000]);
    assert_eq!(pass(&mut test, 1_000), 0);
    assert_eq!(pass(&mut test, 0), 1);
    assert_eq!(test.storage.stats().journal.bytes - journaled, 2 * 4_096);
    assert_eq!(test.crash().log.end(), Offset(3));
}

#[test]
fn cached_appends_wait_for_other_work_on_their_files() {
    let mut test = open();
    test.append_value(1, &[0; 21_000]);
    let files = test.log.lock_files();
    assert_eq!(test.storage.write_directly().direct_writes, 0);
    drop(files);

    assert_eq!(pass(&mut test, 1_000), 1);
    assert_eq!(test.crash().log.end(), Offset(2));
}

#[test]
fn a_write_that_a_client_waits_for_precedes_cached_ones() {
    let test = open();
    let other = test.open_log(10, "other");
    let queue = &test.storage.shared.direct_writes;
    queue.push_cached(&test.log);
    queue.push_cached(&other);
    queue.push(&other);

    let order = std::iter::from_fn(|| queue.begin()).map(|(log, _)| log.topic().to_owned());
    assert_eq!(order.collect::<Vec<_>>(), ["other", "topic"]);
}

#[test]
fn appends_wait_for_a_disk_that_misses_the_flush_time() {
    let mut test = open();
    let flush_time = Duration::from_millis(100);
    test.log.set_config(Arc::new(LogConfig { flush_time, ..LogConfig::clone(&cached()) }));
    test.append_value(1, &[0; 3_000]);
    test.clock.advance(3 * flush_time);
    test.append(1);
    assert_eq!(test.acknowledged(), Offset(2));

    test.storage.write_directly();
    test.sync_journal();
    assert_eq!(test.log.durable_end(), Offset(3));
}

#[test]
fn appends_wait_for_a_journal_that_misses_the_flush_time() {
    for write_caching in [WriteCaching::Leader, WriteCaching::All] {
        let mut test = open();
        let flush_time = Duration::from_millis(100);
        test.log.set_config(Arc::new(LogConfig {
            write_caching,
            flush_time,
            ..LogConfig::default()
        }));
        test.append(1);
        test.clock.advance(flush_time);
        test.storage.flush_round();

        test.clock.advance(2 * flush_time);
        test.append(1);
        assert_eq!(test.acknowledged(), Offset(2), "{write_caching:?}");

        test.sync_journal();
        test.append(1);
        assert_eq!(test.acknowledged(), Offset(4), "{write_caching:?}");
    }
}

#[test]
fn only_small_caches_overtake_a_long_flush_round() {
    for (bytes, durable) in [(10, Offset(2)), (3_000, Offset(1))] {
        let mut test = open();
        test.append_value(1, &vec![0; bytes]);
        for expected in [Offset(1), durable] {
            test.clock.advance(Duration::from_secs(1));
            test.storage.journal_delayed_caches(Duration::from_millis(500));
            test.sync_journal();
            assert_eq!(test.log.durable_end(), expected, "{bytes} bytes");
        }
        assert_eq!(test.crash().log.end(), durable);
    }
}

#[test]
fn a_large_first_flush_skips_the_journal() {
    let mut test = open();
    test.log = test.open_log(10, "new");
    test.log.set_config(cached());
    test.append(1);
    test.sync_journal();

    test.append_value(1, &[0; 15_000]);
    assert_eq!(pass(&mut test, 1_000), 1);
    assert_eq!(test.crash().open_log(10, "new").end(), Offset(2));
}

#[test]
fn memory_is_freed_during_a_long_flush() {
    let mut test = open();
    for (id, topic) in [(10, "first"), (11, "second")] {
        test.log = test.open_log(id, topic);
        test.append_value(1, &[0; 20_000]);
        test.sync_journal();
    }

    let storage = test.storage.clone();
    test.disk.set_hook(move |call| {
        if call.path.to_string_lossy().contains("second-0") {
            assert!(storage.shared.admission.used() < 40_000);
        }
        DiskFault::None
    });
    test.storage.flush_all().unwrap();
    assert_eq!(test.log.lock().flushed_end(), Offset(1));
}
