//! Golden files of the files in the directory of a log.

use std::path::Path;

use chronik_env::{Disk as _, SimDisk};
use chronik_golden::check;
use chronik_journal::WriteClass;
use chronik_protocol::batch::{
    self, BatchBuilder, BatchHeader, EndTransactionMarker, Header, TransactionResult,
    end_transaction_marker,
};
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp, TopicId, Uuid};

use super::flushing::TestStorage;
use crate::AbortedTransaction;
use crate::append::parse_marker;
use crate::producers::{BatchMetadata, ProducerEntry, Producers, snapshot};
use crate::segment::{checkpoint, offset_index, time_index, txn_index};

#[test]
fn segment() {
    let mut builder = BatchBuilder::new()
        .base_offset(Offset(1))
        .leader_epoch(LeaderEpoch(3))
        .producer(ProducerId(4), ProducerEpoch(5), 6)
        .transactional();
    let header = Header { key: b"name", value: Some(b"text") };
    builder.append(Timestamp(700), Some(b"key"), Some(b"value"), &[header]).unwrap();
    builder.append_at(8, Timestamp(709), None, None, &[]).unwrap();
    let appended = builder.build().unwrap();
    let mut test = TestStorage::open(SimDisk::new(1));
    test.append(2);
    let mut permit = test.storage.try_admit(WriteClass::Client, appended.len()).unwrap();
    test.log.append_at(&mut permit, appended).unwrap();
    test.sync_journal();
    test.storage.flush_all().unwrap();

    let dir = Path::new("/data/a/topic-0");
    let mut names: Vec<_> = test.disk.read_dir(dir).unwrap().into_iter().map(|e| e.name).collect();
    names.sort();
    check("log/segment-2", "file names", names.join("\n").as_bytes());
    let bytes = test.disk.read(&dir.join("00000000000000000000.log"), 1 << 10).unwrap();
    check("log/segment-2", "batches", &bytes);

    let (found, stored) = batch::batches(&bytes).nth(1).unwrap().unwrap();
    batch::verify_crc(stored).unwrap();
    assert!(found.attributes.is_transactional());
    assert_eq!((found.base_offset, found.leader_epoch), (Offset(1), LeaderEpoch(3)));
    assert_eq!((found.producer_id.0, found.producer_epoch.0, found.base_sequence), (4, 5, 6));
    assert_eq!((found.last_offset(), found.max_timestamp), (Offset(9), 709));
    let records = batch::records(stored, stored.len()).unwrap();
    let records: Vec<_> =
        records.iter().map(Result::unwrap).map(|r| (r.offset.0, r.key, r.value)).collect();
    assert_eq!(records, [(1, Some(&b"key"[..]), Some(&b"value"[..])), (9, None, None)]);
}

#[test]
fn transaction_markers() {
    for (name, result) in
        [("abort", TransactionResult::Abort), ("commit", TransactionResult::Commit)]
    {
        let marker = EndTransactionMarker { result, coordinator_epoch: 2 };
        let bytes =
            end_transaction_marker(marker, ProducerId(3), ProducerEpoch(4), Timestamp(5)).unwrap();
        check("log/transaction-marker-0", name, &bytes);
        assert_eq!(parse_marker(&BatchHeader::of(&bytes).unwrap(), &bytes), Some(marker));
    }
}

#[test]
fn indexes() {
    let entry = offset_index::Entry { offset: 0x0102, position: 0x0A0B0C };
    check("log/index-0", "entry", &entry.encode());
    assert_eq!(offset_index::Entry::decode(&entry.encode()), entry);

    let entry = time_index::Entry { timestamp: 0x0102_0304, offset: 7 };
    check("log/timeindex-0", "entry", &entry.encode());
    assert_eq!(time_index::Entry::decode(&entry.encode()), entry);

    let entry = AbortedTransaction {
        producer_id: ProducerId(1),
        first_offset: Offset(2),
        last_offset: Offset(3),
        last_stable_offset: Offset(4),
    };
    let bytes = txn_index::encode(&entry);
    check("log/txnindex-0", "entry", &bytes);
    assert_eq!(txn_index::decode(&bytes, Offset(0), Offset(4)), [entry]);
    assert_eq!(txn_index::decode(&bytes, Offset(0), Offset(3)), []);
}

#[test]
fn producer_snapshots() {
    let batch = |n: i32| BatchMetadata {
        first_sequence: n,
        last_sequence: n + 1,
        last_offset: Offset(i64::from(n) + 2),
        offset_delta: n + 3,
        timestamp: i64::from(n) + 4,
    };
    let open = ProducerEntry {
        epoch: ProducerEpoch(3),
        batches: vec![batch(0x10), batch(0x20)],
        last_timestamp: 4,
        last_seen: 5,
        coordinator_epoch: 6,
        transaction_start: Some(Offset(7)),
        last_marker: None,
        can_follow_abort: true,
    };
    let mut producers = Producers::default();
    producers.insert(8, ProducerEntry { batches: vec![], transaction_start: None, ..open });
    producers.insert(9, open);
    let bytes = snapshot::encode(&producers);
    check("log/producers-1", "two producers", &bytes);
    check("log/snapshot-1", "two producers", &snapshot::encode_kafka(&producers));
    assert_eq!(snapshot::decode(&bytes), Ok(producers));
}

#[test]
fn text_files() {
    let topic = TopicId(Uuid(*b"0123456789abcdef"));
    let text = checkpoint::partition_metadata(topic);
    check("log/partition-metadata-0", "topic", text.as_bytes());
    assert_eq!(checkpoint::parse_partition_metadata(&text), Some(topic));

    let epochs = [(LeaderEpoch(1), Offset(4)), (LeaderEpoch(3), Offset(17))];
    let text = checkpoint::leader_epochs(&epochs);
    check("log/leader-epoch-checkpoint-0", "two epochs", text.as_bytes());
}
