//! Records of modern groups, and the load of a group from them.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::records::ConsumerGroupTargetAssignmentMetadataValue as TargetEpochValue;
use chronik_types::Timestamp;

use super::group::FIRST_EPOCH;
use super::{Current, Member, MemberMetadata, ModernGroup, Protocol};
use crate::ReplayError;
use crate::group::group_type::Membership;
use crate::group::load::StoredRecord;
use crate::group::record::{encode, key_name};
use crate::group::{GroupId, MemberId};
use crate::shard::decode_record_value;

/// The versions of the keys that each type of modern group has, beside that of its group record.
#[derive(Clone, Copy, Debug)]
pub(in crate::group) struct RecordKinds {
    /// The metadata of a member.
    pub member: i16,
    /// The epoch and the time of the target. All types have the same schema for it.
    pub target_epoch: i16,
    /// The target of a member.
    pub target: i16,
    /// The current assignment of a member.
    pub current: i16,
}

/// The part of a record that is not the state of the [`Protocol`].
#[derive(Debug)]
pub(in crate::group) enum Decoded<P: Protocol> {
    Group {
        epoch: i32,
        metadata_hash: i64,
    },
    Member(MemberMetadata<P::Subscription>),
    Target(P::Target),
    Current(Current<P::Assignment>),
    /// A record of which nothing is common to all types.
    Own,
}

pub(super) fn encode_target_epoch(epoch: i32, time: Option<Timestamp>) -> Bytes {
    let assignment_timestamp = time.map_or(0, |time| time.0);
    encode(&TargetEpochValue { assignment_epoch: epoch, assignment_timestamp }, 0)
}

/// Builds a group from the last values of its keys. A member that lacks a record has the defaults, and is
/// removed with the others when its session expires.
pub(in crate::group) fn load<P: Protocol>(
    id: &GroupId,
    records: &[StoredRecord],
) -> Result<Box<dyn Membership>, ReplayError> {
    let mut group = ModernGroup::<P>::new(GroupId::clone(id), FIRST_EPOCH);
    group.is_stored = true;

    let mut members: BTreeMap<MemberId, Member<P>> = BTreeMap::new();
    let mut time = None;
    for StoredRecord { kind, key, value, .. } in records {
        if *kind == P::KINDS.target_epoch {
            let value: TargetEpochValue = decode_record_value("the target epoch", value)?;
            group.target_epoch = value.assignment_epoch;
            time =
                (value.assignment_timestamp != 0).then_some(Timestamp(value.assignment_timestamp));
            continue;
        }

        let name = key_name(key);
        match group.own.decode(*kind, &name, value)? {
            Decoded::Group { epoch, metadata_hash } => {
                group.epoch = epoch;
                group.metadata_hash = metadata_hash;
            }
            Decoded::Member(metadata) => member(&mut members, &name).metadata = Arc::new(metadata),
            Decoded::Target(target) => member(&mut members, &name).target = target,
            Decoded::Current(current) => member(&mut members, &name).current = current,
            Decoded::Own => {}
        }
    }

    // Even if a record is missing, member epoch ≤ target epoch ≤ group epoch must hold.
    let epochs = members.values().map(|member| member.current.epoch);
    group.target_epoch = epochs.fold(group.target_epoch.max(FIRST_EPOCH), i32::max);
    group.epoch = group.epoch.max(group.target_epoch);

    if members.is_empty() {
        group.empty_since = time;
    } else {
        group.target_time = time;
    }
    for member in members.into_values() {
        group.insert_interned(member);
    }
    Ok(Box::new(group))
}

fn member<'m, P: Protocol>(
    members: &'m mut BTreeMap<MemberId, Member<P>>,
    id: &str,
) -> &'m mut Member<P> {
    members.entry(id.into()).or_insert_with_key(|id| Member::new(MemberId::clone(id)))
}
