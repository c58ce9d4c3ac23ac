//! Golden files of the records of `__share_group_state`.

use chronik_golden::check;
use chronik_types::{LeaderEpoch, Offset, Timestamp, TopicId, TopicPartition, Uuid};

use super::{change, range};
use crate::share_state::StoredDelivery::{Acknowledged, Archived, Archiving, Available};
use crate::share_state::record::{self, StateRecord};
use crate::share_state::shard::SharePartition;
use crate::share_state::{SharePartitionKey, StateEpoch, StoredState};
use crate::{Record, ReplayError};

fn key() -> SharePartitionKey {
    let tp = TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 3 };
    SharePartitionKey { group: "g".into(), tp }
}

fn partition() -> SharePartition {
    let ranges = vec![
        range(10, 11, Available, 1),
        range(12, 12, Archiving, 5),
        range(20, 29, Acknowledged, 2),
        range(30, 30, Archived, 3),
    ];
    let epoch = StateEpoch { group_epoch: 4, created: Timestamp(5) };
    SharePartition {
        state: StoredState { epoch, start: Some(Offset(10)), ranges },
        leader_epoch: LeaderEpoch(6),
        snapshot_epoch: 8,
        snapshot_offset: Offset(99),
        updates: 0,
    }
}

#[test]
fn each_record() {
    let key = key();
    let change = change(Some(10), &[range(20, 29, Acknowledged, 2)]);
    let update = record::update(&key, &partition(), &change);
    for (name, written, decoded) in [
        (
            "snapshot",
            record::snapshot(&key, &partition(), Timestamp(9)),
            StateRecord::Snapshot(partition()),
        ),
        ("update", update, StateRecord::Update(LeaderEpoch(6), change)),
        ("tombstone", record::tombstone(&key), StateRecord::Tombstone),
    ] {
        check("coordinator/share-state-0", &format!("{name} key"), &written.key);
        written.value.iter().for_each(|value| check("coordinator/share-state-0", name, value));
        let read = record::decode(Offset(99), &written.key, written.value.as_ref());
        assert_eq!(read, Ok((key.clone(), decoded)));
    }
}

#[test]
fn the_end_of_a_delay_keeps_its_layout() {
    let mut delayed = range(20, 29, Available, 2);
    delayed.delay_end = Some(Timestamp(7_000));
    let change = change(Some(10), &[delayed]);
    let written = record::update(&key(), &partition(), &change);
    check("coordinator/share-state-delay", "update", written.value.as_ref().unwrap());

    let read = record::decode(Offset(99), &written.key, written.value.as_ref());
    assert_eq!(read, Ok((key(), StateRecord::Update(LeaderEpoch(6), change))));
}

#[test]
fn invalid_and_newer_records_are_refused() {
    let decode =
        |written: Record| record::decode(Offset::ZERO, &written.key, written.value.as_ref());
    let reversed = change(None, &[range(5, 4, Available, 1)]);
    let error = decode(record::update(&key(), &partition(), &reversed));
    assert!(matches!(error, Err(ReplayError::Inconsistent(_))), "{error:?}");
    let newer = Record { value: Some(vec![0, 1].into()), ..record::tombstone(&key()) };
    assert!(matches!(decode(newer), Err(ReplayError::Newer(_))));
    let unknown = Record { key: vec![0, 2].into(), value: None };
    assert_eq!(decode(unknown), Err(ReplayError::UnknownType(2)));
}

#[test]
fn the_state_partition_is_that_of_kafka() {
    let expected = crate::partition_of("g:BwcHBwcHBwcHBwcHBwcHBw:3", 50);
    assert_eq!(key().state_partition(50), expected);
}
