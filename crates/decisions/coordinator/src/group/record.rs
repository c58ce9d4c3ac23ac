//! Records of `__consumer_offsets`. They have Kafka's schemas, because tools read this topic.
//!
//! This file has the keys, and committed offsets: OffsetCommit (key 1, value 4, or value 1 with an expiry time).
//! All versions are read. Each group type has a file for its values.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_protocol::codec::Reader;
use chronik_protocol::records::{OffsetCommitKey, OffsetCommitValue, RecordKey};
use chronik_types::{Offset, PartitionId, Timestamp, TopicId};

use super::GroupId;
use super::offsets::CommittedOffset;
use crate::shard::decode_record_value;
pub(super) use crate::shard::encode_message as encode;
use crate::{Record, ReplayError};

const OFFSET_COMMIT_VALUE: i16 = 4;
/// The only version of OffsetCommit values with an expiry time. It has no topic ID.
const OFFSET_COMMIT_VALUE_WITH_EXPIRY: i16 = 1;

/// A decoded record. A tombstone has no value.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum DecodedRecord {
    Offset {
        group: GroupId,
        topic: Arc<str>,
        partition: PartitionId,
        value: Option<CommittedOffset>,
    },
    /// A record of a group type, with the version of its key. The value is not decoded.
    Group { group: GroupId, kind: i16 },
}

/// Decodes the record at `offset` of the log.
pub(super) fn decode(
    offset: Offset,
    key: &[u8],
    value: Option<&Bytes>,
) -> Result<DecodedRecord, ReplayError> {
    match RecordKey::decode(key)? {
        RecordKey::OffsetCommit(key) => {
            let value = value.map(|value| decode_offset(offset, value)).transpose()?;
            let (group, topic) = (key.group.as_ref().into(), key.topic.as_ref().into());
            Ok(DecodedRecord::Offset { group, topic, partition: key.partition, value })
        }
        key => {
            let kind = key.version();
            let group = key.group_id().ok_or(ReplayError::UnknownType(kind))?.into();
            Ok(DecodedRecord::Group { group, kind })
        }
    }
}

fn decode_offset(record: Offset, value: &[u8]) -> Result<CommittedOffset, ReplayError> {
    let value: OffsetCommitValue<'_> = decode_record_value("the committed offset", value)?;
    Ok(CommittedOffset {
        record,
        topic_id: TopicId(value.topic_id),
        offset: value.offset,
        leader_epoch: value.leader_epoch,
        metadata: value.metadata.as_ref().into(),
        committed_at: Timestamp(value.commit_timestamp),
        expires_at: (value.expire_timestamp != -1).then_some(Timestamp(value.expire_timestamp)),
        is_copied: value.is_copied,
    })
}

/// The record of a committed offset, or its tombstone.
pub(super) fn encode_offset(
    group: &str,
    topic: &str,
    partition: PartitionId,
    offset: Option<&CommittedOffset>,
) -> Record {
    let key = OffsetCommitKey { group: group.into(), topic: topic.into(), partition };
    let value = offset.map(|offset| {
        let mut value = OffsetCommitValue {
            offset: offset.offset,
            metadata: Cow::Borrowed(&offset.metadata),
            commit_timestamp: offset.committed_at.0,
            ..OffsetCommitValue::default()
        };
        match offset.expires_at {
            None => {
                value.leader_epoch = offset.leader_epoch;
                value.topic_id = offset.topic_id.0;
                value.is_copied = offset.is_copied;
                encode(&value, OFFSET_COMMIT_VALUE)
            }
            Some(expires_at) => {
                value.expire_timestamp = expires_at.0;
                encode(&value, OFFSET_COMMIT_VALUE_WITH_EXPIRY)
            }
        }
    });
    Record { key: encode(&key, RecordKey::OFFSET_COMMIT), value }
}

/// The key of a record of a group type: its version, the group, and for some kinds a `name` such as the member ID.
pub(super) fn encode_key(kind: i16, group: &str, name: Option<&str>) -> Bytes {
    let mut key = Vec::with_capacity(6 + group.len() + name.map_or(0, str::len));
    key.extend(kind.to_be_bytes());
    for text in std::iter::once(group).chain(name) {
        let length = i16::try_from(text.len());
        assert!(length.is_ok(), "the strings of requests fit into keys");
        key.extend(length.unwrap_or_default().to_be_bytes());
        key.extend(text.as_bytes());
    }
    key.into()
}

/// The `name` in a valid key of [`encode_key`]; empty if it has none.
pub(super) fn key_name(key: &[u8]) -> Cow<'_, str> {
    let mut reader = Reader::new(key.get(2..).unwrap_or_default());
    let mut text = || {
        let length = usize::try_from(reader.i16().ok()?).ok()?;
        reader.take(length).ok()
    };
    String::from_utf8_lossy(text().and_then(|_| text()).unwrap_or_default())
}

/// The duration of a timeout in a request or record; zero if it is negative.
pub(super) fn duration(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
}

pub(super) fn to_millis(timeout: Duration) -> i32 {
    i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX)
}

pub(super) fn non_empty(text: &str) -> Option<Arc<str>> {
    (!text.is_empty()).then(|| text.into())
}
