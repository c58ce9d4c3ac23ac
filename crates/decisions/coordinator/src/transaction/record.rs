//! Records of `__transaction_state`. They have Kafka's schemas, because tools read this topic.
//!
//! This crate writes version 1 of the values, and reads all versions.
//!
//! **Invariant:** decoding reverses encoding.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::batch::TransactionResult::{Abort, Commit};
use chronik_protocol::codec::DecodeError;
use chronik_protocol::records::{
    PartitionsSchema, TransactionLogKey, TransactionLogValue, decode_versioned,
};
use chronik_types::{ProducerEpoch, ProducerId, Timestamp, TransactionProtocol};

use super::partition_set::PartitionSet;
use super::state::{State, StoredTransaction};
use super::{ProducerIdentity, TransactionalId};
use crate::shard::{decode_record_value, encode_message};
use crate::{Record, ReplayError};

const KEY: i16 = 0;
const VALUE: i16 = 1;
/// Kafka's levels of `transaction.version` for the protocols.
const V1: i16 = 0;
const V2: i16 = 2;

/// Encodes the state of a transactional ID, or its tombstone.
pub(super) fn encode(id: &str, stored: Option<&StoredTransaction>) -> Record {
    let key = TransactionLogKey { transactional_id: id.into() };
    Record { key: encode_message(&key, KEY), value: stored.map(encode_value) }
}

fn encode_value(stored: &StoredTransaction) -> Bytes {
    let partitions = stored.partitions.topics().map(|(topic, partitions)| PartitionsSchema {
        topic: Cow::Borrowed(topic),
        partition_ids: partitions.iter().copied().collect(),
    });
    let value = TransactionLogValue {
        producer_id: stored.producer.id.0,
        previous_producer_id: stored.previous.map_or(ProducerId::NONE.0, |previous| previous.id.0),
        next_producer_id: stored.next_id.unwrap_or(ProducerId::NONE).0,
        client_transaction_version: match stored.protocol {
            TransactionProtocol::V1 => V1,
            TransactionProtocol::V2 => V2,
        },
        next_producer_epoch: ProducerEpoch::NONE.0,
        last_producer_epoch: stored.previous.map_or(ProducerEpoch::NONE.0, |p| p.epoch.0),
        producer_epoch: stored.producer.epoch.0,
        transaction_timeout_ms: stored.timeout_ms,
        transaction_status: status(stored.state),
        transaction_partitions: match stored.state {
            State::Empty => None,
            _ => Some(partitions.collect()),
        },
        transaction_last_update_timestamp_ms: stored.updated_at.0,
        transaction_start_timestamp_ms: stored.started_at.unwrap_or(Timestamp::NONE).0,
    };
    encode_message(&value, VALUE)
}

/// Decodes a record. A tombstone has no value.
pub(super) fn decode(
    key: &[u8],
    value: Option<&Bytes>,
) -> Result<(TransactionalId, Option<StoredTransaction>), ReplayError> {
    let key: TransactionLogKey<'_> = decode_versioned(key).map_err(|error| match error {
        DecodeError::UnsupportedVersion(version) => ReplayError::UnknownType(version),
        error => error.into(),
    })?;
    let stored = value.map(|value| decode_value(&key.transactional_id, value)).transpose()?;
    Ok((key.transactional_id.as_ref().into(), stored))
}

fn decode_value(id: &str, value: &[u8]) -> Result<StoredTransaction, ReplayError> {
    let value: TransactionLogValue<'_> = decode_record_value("the transaction record", value)?;
    let inconsistent =
        |flaw| ReplayError::Inconsistent(format!("transactional ID {id} has {flaw}"));
    if value.producer_id < 0 || value.producer_epoch < 0 {
        return Err(inconsistent("no producer"));
    }
    let mut partitions = PartitionSet::default();
    for topic in value.transaction_partitions.unwrap_or_default() {
        let name: Arc<str> = topic.topic.as_ref().into();
        topic.partition_ids.iter().for_each(|partition| partitions.insert(&name, *partition));
    }
    let state = state(value.transaction_status).ok_or_else(|| inconsistent("an unknown state"))?;
    let is_open = matches!(state, State::Ongoing | State::Prepare(_));
    if !is_open && !partitions.is_empty() {
        return Err(inconsistent("partitions without a transaction"));
    }
    let identity = |id, epoch| {
        let identity = ProducerIdentity { id: ProducerId(id), epoch: ProducerEpoch(epoch) };
        (id >= 0 && epoch >= 0).then_some(identity)
    };
    let timestamp = value.transaction_start_timestamp_ms;
    Ok(StoredTransaction {
        state,
        producer: ProducerIdentity {
            id: ProducerId(value.producer_id),
            epoch: ProducerEpoch(value.producer_epoch),
        },
        previous: identity(value.previous_producer_id, value.last_producer_epoch),
        next_id: (value.next_producer_id >= 0).then_some(ProducerId(value.next_producer_id)),
        protocol: match value.client_transaction_version {
            ..V2 => TransactionProtocol::V1,
            _ => TransactionProtocol::V2,
        },
        timeout_ms: value.transaction_timeout_ms,
        partitions,
        started_at: (timestamp >= 0).then_some(Timestamp(timestamp)),
        updated_at: Timestamp(value.transaction_last_update_timestamp_ms),
    })
}

fn status(state: State) -> i8 {
    match state {
        State::Empty => 0,
        State::Ongoing => 1,
        State::Prepare(Commit) => 2,
        State::Prepare(Abort) => 3,
        State::Complete(Commit) => 4,
        State::Complete(Abort) => 5,
    }
}

fn state(status: i8) -> Option<State> {
    Some(match status {
        0 => State::Empty,
        1 => State::Ongoing,
        2 => State::Prepare(Commit),
        3 => State::Prepare(Abort),
        4 => State::Complete(Commit),
        5 => State::Complete(Abort),
        _ => return None,
    })
}
