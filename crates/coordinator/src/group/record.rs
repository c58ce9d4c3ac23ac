//! Records of `__consumer_offsets`. They have Kafka's schemas, because tools read this topic.
//!
//! This crate writes OffsetCommit (key 1, value 4, or value 1 with an expiry time) and GroupMetadata
//! (key 2, value 3). It reads all versions of both.
//!
//! **Invariant:** decoding reverses encoding, so a load restores a stable group completely.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_protocol::codec::Encode;
use chronik_protocol::records::{
    ConsumerProtocolSubscription, GroupMetadataKey, GroupMetadataValue, MemberMetadata,
    OffsetCommitKey, OffsetCommitValue, RecordKey, decode_consumer_protocol, encode_versioned,
};
use chronik_types::{Offset, PartitionId, Timestamp, TopicId};

use super::classic_group::Group;
use super::member::Member;
use super::offsets::CommittedOffset;
use super::{GroupId, MemberId};
use crate::shard::decode_record_value;
use crate::{Record, ReplayError};

const GROUP_METADATA_VALUE: i16 = 3;
const OFFSET_COMMIT_VALUE: i16 = 4;
/// The only version of OffsetCommit values with an expiry time. It has no topic ID.
const OFFSET_COMMIT_VALUE_WITH_EXPIRY: i16 = 1;

/// The generation and the members of a group, as stored in the log.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct StoredGroup {
    pub(super) protocol_type: Option<Arc<str>>,
    pub(super) generation: i32,
    pub(super) protocol: Option<Arc<str>>,
    pub(super) leader: Option<MemberId>,
    /// The time when the group entered its state; `None` in old versions of the record.
    pub(super) state_since: Option<Timestamp>,
    /// The members. Each has only the elected protocol.
    pub(super) members: Vec<Member>,
}

/// A decoded record. A tombstone has no value.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum DecodedRecord {
    Offset {
        group: GroupId,
        topic: Arc<str>,
        partition: PartitionId,
        value: Option<CommittedOffset>,
    },
    Group {
        group: GroupId,
        value: Option<StoredGroup>,
    },
}

impl DecodedRecord {
    /// The group of the record.
    pub(super) fn group(&self) -> &GroupId {
        match self {
            Self::Offset { group, .. } | Self::Group { group, .. } => group,
        }
    }
}

/// Decodes the record at `offset` of the log. The byte fields of the result share the memory of `value`.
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
        RecordKey::GroupMetadata(key) => {
            let value = value.map(|value| decode_group(&key.group, value)).transpose()?;
            Ok(DecodedRecord::Group { group: key.group.as_ref().into(), value })
        }
        other => Err(ReplayError::UnknownType(other.version())),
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
    })
}

fn decode_group(group: &str, bytes: &Bytes) -> Result<StoredGroup, ReplayError> {
    let value: GroupMetadataValue<'_> = decode_record_value("the group record", bytes)?;
    let inconsistent = |flaw| ReplayError::Inconsistent(format!("group {group} has {flaw}"));
    let (mut ids, mut instances) = (BTreeSet::new(), BTreeSet::new());
    for member in &value.members {
        if !ids.insert(&member.member_id) {
            return Err(inconsistent("a duplicate member ID"));
        }
        if member.group_instance_id.as_ref().is_some_and(|instance| !instances.insert(instance)) {
            return Err(inconsistent("a duplicate instance ID"));
        }
    }
    if !value.members.is_empty() && value.protocol.is_none() {
        return Err(inconsistent("members without a protocol"));
    }
    let protocol: Option<Arc<str>> = value.protocol.as_deref().map(Into::into);
    let members = value.members.iter().map(|member| stored_member(member, &protocol, bytes));
    Ok(StoredGroup {
        members: members.collect(),
        protocol_type: non_empty(&value.protocol_type),
        generation: value.generation,
        leader: value.leader.as_deref().map(Into::into),
        state_since: (value.current_state_timestamp != -1)
            .then_some(Timestamp(value.current_state_timestamp)),
        protocol,
    })
}

fn stored_member(
    member: &MemberMetadata<'_>,
    protocol: &Option<Arc<str>>,
    bytes: &Bytes,
) -> Member {
    let session_timeout = duration(member.session_timeout);
    let metadata = share(bytes, &member.subscription);
    Member {
        id: member.member_id.as_ref().into(),
        instance: member.group_instance_id.as_deref().map(Into::into),
        client_id: member.client_id.as_ref().into(),
        client_host: member.client_host.as_ref().into(),
        rebalance_timeout: match member.rebalance_timeout {
            // Version 0 has no rebalance timeout.
            -1 => session_timeout,
            timeout => duration(timeout),
        },
        session_timeout,
        protocols: protocol.iter().map(|name| (Arc::clone(name), metadata.clone())).collect(),
        assignment: share(bytes, &member.assignment),
        waiting: None,
        is_new: false,
    }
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

/// The record of the group's generation and members.
pub(super) fn encode_group(group: &Group) -> Record {
    let members = group.members().map(|member| MemberMetadata {
        member_id: Cow::Borrowed(&member.id),
        group_instance_id: member.instance.as_deref().map(Cow::Borrowed),
        client_id: Cow::Borrowed(&member.client_id),
        client_host: Cow::Borrowed(&member.client_host),
        rebalance_timeout: to_millis(member.rebalance_timeout),
        session_timeout: to_millis(member.session_timeout),
        subscription: Cow::Borrowed(
            group
                .protocol
                .as_deref()
                .and_then(|protocol| member.metadata(protocol))
                .map_or(&[][..], |metadata| metadata),
        ),
        assignment: Cow::Borrowed(&member.assignment),
    });
    let value = GroupMetadataValue {
        protocol_type: Cow::Borrowed(group.protocol_type.as_deref().unwrap_or_default()),
        generation: group.generation,
        protocol: group.protocol.as_deref().map(Cow::Borrowed),
        leader: group.leader.as_deref().map(Cow::Borrowed),
        current_state_timestamp: group.state_since().map_or(-1, |since| since.0),
        members: members.collect(),
    };
    Record {
        value: Some(encode(&value, GROUP_METADATA_VALUE)),
        ..encode_group_tombstone(&group.id)
    }
}

/// The tombstone of a group.
pub(super) fn encode_group_tombstone(group: &str) -> Record {
    let key = GroupMetadataKey { group: group.into() };
    Record { key: encode(&key, RecordKey::GROUP_METADATA), value: None }
}

/// The topics in the metadata of a consumer; `None` if the metadata cannot be decoded.
pub(super) fn subscribed_topics(metadata: &[u8]) -> Option<Vec<Arc<str>>> {
    let subscription: ConsumerProtocolSubscription<'_> = decode_consumer_protocol(metadata).ok()?;
    Some(subscription.topics.iter().map(|topic| topic.as_ref().into()).collect())
}

/// The duration of a timeout in a request or record; zero if it is negative.
pub(super) fn duration(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
}

fn to_millis(timeout: Duration) -> i32 {
    i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX)
}

fn non_empty(text: &str) -> Option<Arc<str>> {
    (!text.is_empty()).then(|| text.into())
}

fn share(whole: &Bytes, part: &[u8]) -> Bytes {
    if part.is_empty() { Bytes::new() } else { whole.slice_ref(part) }
}

fn encode(message: &impl Encode, version: i16) -> Bytes {
    // Encoding cannot fail: strings come from requests with the same length limit, and JoinGroup limits
    // member IDs.
    let encoded = encode_versioned(message, version);
    assert!(encoded.is_ok(), "a record can be encoded: {encoded:?}");
    encoded.unwrap_or_default()
}
