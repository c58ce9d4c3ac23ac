//! Records of `__share_group_state`. They have Kafka's schemas, because tools read this topic.

use bytes::Bytes;
use chronik_protocol::codec::DecodeError;
use chronik_protocol::records::{ShareSnapshotValue, ShareStateKey, ShareUpdateValue, StateBatch};
use chronik_types::{LeaderEpoch, Offset, Timestamp, TopicId, TopicPartition};

use super::shard::SharePartition;
use super::{SharePartitionKey, StateChange, StateEpoch, StoredDelivery, StoredRange, StoredState};
use crate::shard::{decode_record_value, encode_message};
use crate::{Record, ReplayError};

/// Kafka's numbers of the states.
const STATES: [(i8, StoredDelivery); 4] = [
    (0, StoredDelivery::Available),
    (2, StoredDelivery::Acknowledged),
    (3, StoredDelivery::Archiving),
    (4, StoredDelivery::Archived),
];

/// A decoded value.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum StateRecord {
    Snapshot(SharePartition),
    Update(LeaderEpoch, StateChange),
    Tombstone,
}

pub(super) fn snapshot(
    key: &SharePartitionKey,
    partition: &SharePartition,
    now: Timestamp,
) -> Record {
    let state = &partition.state;
    let value = ShareSnapshotValue {
        snapshot_epoch: partition.snapshot_epoch,
        state_epoch: state.epoch.group_epoch,
        leader_epoch: partition.leader_epoch.0,
        start_offset: state.start.unwrap_or(Offset::UNKNOWN).0,
        delivery_complete_count: complete_count(state),
        create_timestamp: state.epoch.created.0,
        write_timestamp: now.0,
        state_batches: batches(&state.ranges),
    };
    Record { key: encode_key(key, ShareStateKey::SNAPSHOT), value: Some(encode_message(&value, 0)) }
}

/// The record of a change that has been applied to `partition`.
pub(super) fn update(
    key: &SharePartitionKey,
    partition: &SharePartition,
    change: &StateChange,
) -> Record {
    let value = ShareUpdateValue {
        snapshot_epoch: partition.snapshot_epoch,
        leader_epoch: partition.leader_epoch.0,
        start_offset: partition.state.start.unwrap_or(Offset::UNKNOWN).0,
        delivery_complete_count: complete_count(&partition.state),
        state_batches: batches(&change.ranges),
    };
    Record { key: encode_key(key, ShareStateKey::UPDATE), value: Some(encode_message(&value, 0)) }
}

pub(super) fn tombstone(key: &SharePartitionKey) -> Record {
    Record { key: encode_key(key, ShareStateKey::SNAPSHOT), value: None }
}

fn encode_key(SharePartitionKey { group, tp }: &SharePartitionKey, version: i16) -> Bytes {
    let group_id = (&**group).into();
    encode_message(
        &ShareStateKey { group_id, topic_id: tp.topic_id.0, partition: tp.partition },
        version,
    )
}

/// Only tools read this field; a load counts the ranges.
fn complete_count(state: &StoredState) -> i32 {
    if state.start.is_none() {
        return -1;
    }
    i32::try_from(state.completed()).unwrap_or(-1)
}

fn batches(ranges: &[StoredRange]) -> Vec<StateBatch> {
    let batch = |range: &StoredRange| StateBatch {
        first_offset: range.first.0,
        last_offset: range.last.0,
        delivery_state: STATES
            .iter()
            .find(|(_, state)| *state == range.state)
            .map_or(0, |(number, _)| *number),
        delivery_count: range.delivery_count,
        delay_end_ms: range.delay_end.unwrap_or(Timestamp::NONE).0,
    };
    ranges.iter().map(batch).collect()
}

/// Decodes the record at `offset`.
pub(super) fn decode(
    offset: Offset,
    key: &[u8],
    value: Option<&Bytes>,
) -> Result<(SharePartitionKey, StateRecord), ReplayError> {
    let (version, key) = ShareStateKey::decode_with_version(key).map_err(|error| match error {
        DecodeError::UnsupportedVersion(version) => ReplayError::UnknownType(version),
        error => error.into(),
    })?;

    let record = match (version, value) {
        (_, None) => StateRecord::Tombstone,
        (ShareStateKey::SNAPSHOT, Some(value)) => {
            let value: ShareSnapshotValue =
                decode_record_value("the share snapshot record", value)?;
            let created = Timestamp(value.create_timestamp);
            let epoch = StateEpoch { group_epoch: value.state_epoch, created };
            let mut state = StoredState { epoch, ..StoredState::default() };
            state.merge(&change(value.start_offset, &value.state_batches)?);
            StateRecord::Snapshot(SharePartition {
                state,
                leader_epoch: LeaderEpoch(value.leader_epoch),
                snapshot_epoch: value.snapshot_epoch,
                snapshot_offset: offset,
                updates: 0,
            })
        }
        (_, Some(value)) => {
            let value: ShareUpdateValue = decode_record_value("the share update record", value)?;
            let change = change(value.start_offset, &value.state_batches)?;
            StateRecord::Update(LeaderEpoch(value.leader_epoch), change)
        }
    };

    let tp = TopicPartition { topic_id: TopicId(key.topic_id), partition: key.partition };
    Ok((SharePartitionKey { group: key.group_id.as_ref().into(), tp }, record))
}

fn change(start: i64, batches: &[StateBatch]) -> Result<StateChange, ReplayError> {
    let range = |batch: &StateBatch| {
        let &(_, state) = STATES.iter().find(|(number, _)| *number == batch.delivery_state)?;
        Some(StoredRange {
            first: Offset(batch.first_offset),
            last: Offset(batch.last_offset),
            state,
            delivery_count: batch.delivery_count,
            delay_end: Some(Timestamp(batch.delay_end_ms)).filter(|end| *end != Timestamp::NONE),
        })
    };

    let start = Some(Offset(start)).filter(|start| *start != Offset::UNKNOWN);
    let ranges: Option<_> = batches.iter().map(range).collect();
    let change = ranges.map(|ranges| StateChange { start, ranges }).filter(StateChange::is_valid);
    change.ok_or_else(|| {
        ReplayError::Inconsistent("a share partition has an invalid offset or state".to_owned())
    })
}
