//! Record of a classic group: GroupMetadata (key 2). This crate writes value 3 and reads all versions.
//!
//! **Invariant:** decoding reverses encoding, so a load restores a stable group completely.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::records::{GroupMetadataValue, MemberMetadata, RecordKey};
use chronik_types::Timestamp;

use super::group::ClassicGroup;
use super::member::Member;
use crate::group::MemberId;
use crate::group::record::{self, duration, encode_key, non_empty, to_millis};
use crate::shard::decode_record_value;
use crate::{Record, ReplayError};

const GROUP_METADATA_VALUE: i16 = 3;

/// The generation and the members of a group, as stored in the log.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::group) struct StoredGroup {
    pub(in crate::group) protocol_type: Option<Arc<str>>,
    pub(in crate::group) generation: i32,
    pub(in crate::group) protocol: Option<Arc<str>>,
    pub(in crate::group) leader: Option<MemberId>,
    /// The time when the group entered its state; `None` in old versions of the record.
    pub(in crate::group) state_since: Option<Timestamp>,
    /// The members. Each has only the elected protocol.
    pub(in crate::group) members: Vec<Member>,
}

/// Decodes the value of the record. The byte fields of the result share its memory.
pub(in crate::group) fn decode(group: &str, bytes: &Bytes) -> Result<StoredGroup, ReplayError> {
    let value: GroupMetadataValue<'_> = decode_record_value("the group record", bytes)?;

    let inconsistent = |flaw| ReplayError::Inconsistent(format!("group {group} has {flaw}"));
    let mut ids = BTreeSet::new();
    let mut instances = BTreeSet::new();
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

/// The record of the group's generation and members.
pub(in crate::group) fn encode(group: &ClassicGroup) -> Record {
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

    // Without a leader, a load starts the rebalance again.
    let leader = if group.is_preparing() { None } else { group.leader.as_deref() };
    let value = GroupMetadataValue {
        protocol_type: Cow::Borrowed(group.protocol_type.as_deref().unwrap_or_default()),
        generation: group.generation,
        protocol: group.protocol.as_deref().map(Cow::Borrowed),
        leader: leader.map(Cow::Borrowed),
        current_state_timestamp: group.state_since().map_or(-1, |since| since.0),
        members: members.collect(),
    };
    Record {
        value: Some(record::encode(&value, GROUP_METADATA_VALUE)),
        ..encode_tombstone(&group.id)
    }
}

/// The tombstone of a group.
pub(in crate::group) fn encode_tombstone(group: &str) -> Record {
    Record { key: encode_key(RecordKey::GROUP_METADATA, group, None), value: None }
}

fn share(whole: &Bytes, part: &[u8]) -> Bytes {
    if part.is_empty() { Bytes::new() } else { whole.slice_ref(part) }
}
