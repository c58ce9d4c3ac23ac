//! Tests with the batches that Kafka's cleaner leaves in a log.

use bytes::{Bytes, BytesMut};
use chronik_env::{CrashKind, SimDisk};
use chronik_journal::WriteClass;
use chronik_protocol::batch::{
    BatchBuilder, BatchHeader, EndTransactionMarker, TransactionResult, assign_base_offset,
    end_transaction_marker, records, with_records, without_records,
};
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp};

use super::disk_log::DiskLog;
use super::memory_log::{MemoryLog, RoundOptions};
use crate::LogConfig;

const NOW: i64 = 1_000;
const PRODUCER: ProducerId = ProducerId(5);

fn data(mut builder: BatchBuilder, keys: &[u8]) -> BytesMut {
    for key in keys {
        builder.append(Timestamp(NOW), Some(&[*key]), Some(&[0; 200]), &[]).unwrap();
    }
    builder.build().unwrap()
}

fn transactional(key: u8) -> BytesMut {
    data(BatchBuilder::new().producer(PRODUCER, ProducerEpoch(0), 0).transactional(), &[key])
}

fn marker(epoch: i16) -> BytesMut {
    let marker = EndTransactionMarker { result: TransactionResult::Commit, coordinator_epoch: 3 };
    end_transaction_marker(marker, PRODUCER, ProducerEpoch(epoch), Timestamp(NOW)).unwrap()
}

fn emptied(batch: &[u8]) -> BytesMut {
    without_records(&BatchHeader::of(batch).unwrap())
}

/// The batches with consecutive offsets from 0.
fn numbered(batches: impl IntoIterator<Item = BytesMut>) -> Vec<(BatchHeader, Bytes)> {
    let mut end = Offset::ZERO;
    let number = |mut batch: BytesMut| {
        assign_base_offset(&mut batch, end, LeaderEpoch::ZERO);
        let header = BatchHeader::of(&batch).unwrap();
        end = header.next_offset();
        (header, batch.freeze())
    };
    batches.into_iter().map(number).collect()
}

/// Compacts the batches twice, so that markers can be removed. Returns the offsets of the control batches.
fn remaining_control_batches(batches: Vec<BytesMut>, expired: Option<i64>) -> Vec<i64> {
    let mut batches = numbered(batches);
    let end = batches.last().unwrap().0.next_offset();
    for now in [NOW, 2 * NOW] {
        let mut log = MemoryLog::read(batches, Vec::new(), Offset::ZERO);
        let options =
            RoundOptions { now, delete_retention_ms: 0, keys_max: 100, purges: true, expired };
        log.compact(end, &options).unwrap();
        batches = log.batches;
    }
    let control = batches.iter().filter(|(header, _)| header.attributes.is_control());
    control.map(|(header, _)| header.base_offset.0).collect()
}

#[test]
fn an_empty_control_batch_remains_while_the_producer_state_depends_on_it() {
    let empty = |epoch| emptied(&marker(epoch));
    assert_eq!(remaining_control_batches(vec![empty(1)], None), [0]);
    assert_eq!(remaining_control_batches(vec![empty(1)], Some(PRODUCER.0)), [0; 0]);
    assert_eq!(remaining_control_batches(vec![empty(1), marker(2)], None), [1]);
    // Only the marker has the coordinator epoch.
    assert_eq!(remaining_control_batches(vec![marker(1), empty(2)], None), [0, 1]);
}

#[test]
fn an_empty_control_batch_ends_no_transaction() {
    let batches = vec![transactional(1), emptied(&marker(0)), marker(0)];
    assert_eq!(remaining_control_batches(batches, Some(PRODUCER.0)), [2]);
}

#[test]
fn a_log_with_thinned_and_empty_batches_is_compacted_and_recovered() {
    let config = LogConfig {
        segment_bytes: 1_500,
        retention_ms: -1,
        cleanup_compact: true,
        ..LogConfig::default()
    };
    let mut disk_log = DiskLog::open(SimDisk::new(1), NOW, config).unwrap();
    let whole = data(BatchBuilder::new(), &[1, 2, 3]);
    let thinned = with_records(&records(&whole, 1 << 20).unwrap(), &[false, true, false], None);
    let idempotent =
        data(BatchBuilder::new().producer(ProducerId(6), ProducerEpoch(0), 0), &[4, 5]);
    let cleaned = [thinned.unwrap(), emptied(&idempotent), emptied(&marker(7))];
    let later = (0..20).map(|_| data(BatchBuilder::new(), &[9]));
    let written = numbered(cleaned.into_iter().chain(later));
    for (_, batch) in &written {
        let mut permit = disk_log.storage.try_admit(WriteClass::Client, batch.len()).unwrap();
        disk_log.log.append_at(&mut permit, batch.clone()).unwrap();
    }
    disk_log.flush();
    assert!(disk_log.compact().unwrap() > 0);

    let disk_log = disk_log.crash(CrashKind::PowerCut).unwrap();
    let content = disk_log.content().unwrap();
    assert_eq!(content.batches[..3], written[..3]);
    assert!(content.records() < 21, "{}", content.records());
    let producers = disk_log.log.producers().unwrap();
    let states: Vec<_> =
        producers.iter().map(|one| (one.producer_id.0, one.epoch.0, one.last_sequence)).collect();
    assert_eq!(states, [(5, 7, -1), (6, 0, 1)]);
}
