//! Values of the records of consumer groups, in Kafka's schemas.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::records::{
    AssignedTopicPartitions, ClassicMemberMetadata, ClassicProtocol,
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue,
    ConsumerGroupMetadataValue, ConsumerGroupRegularExpressionValue,
    ConsumerGroupTargetAssignmentMemberValue, RecordKey,
};
use chronik_types::Timestamp;

use super::ownership::{AssignedPartitions, Ownership};
use super::{ClassicParameters, Consumer, Subscription, patterns};
use crate::ReplayError;
use crate::group::assignor::{Assignment, Assignor};
use crate::group::modern::wire::{loaded_assignment, partitions_of, stored_assignment};
use crate::group::modern::{
    Current, Decoded, MemberMetadata, MemberState, TopicNames, topic_names,
};
use crate::group::record::{duration, encode, non_empty, to_millis};
use crate::shard::decode_record_value;

/// The version of all values.
const VERSION: i16 = 0;
/// The states of a member, by their number in records.
const STATES: [MemberState; 3] =
    [MemberState::Stable, MemberState::Unrevoked, MemberState::Unreleased];

pub(super) fn encode_group(epoch: i32, metadata_hash: i64) -> Bytes {
    encode(&ConsumerGroupMetadataValue { epoch, metadata_hash }, VERSION)
}

pub(super) fn encode_member(metadata: &MemberMetadata<Subscription>) -> Bytes {
    let Subscription { topics, pattern, assignor, classic } = &metadata.subscription;
    let classic = classic.as_ref().map(|classic| {
        let protocols = classic.protocols.iter().map(|(name, metadata)| ClassicProtocol {
            name: Cow::Borrowed(name),
            metadata: Cow::Borrowed(metadata),
        });
        let session_timeout_ms = to_millis(classic.session_timeout);
        ClassicMemberMetadata { session_timeout_ms, supported_protocols: protocols.collect() }
    });

    let value = ConsumerGroupMemberMetadataValue {
        instance_id: metadata.instance.as_deref().map(Cow::Borrowed),
        rack_id: metadata.rack.as_deref().map(Cow::Borrowed),
        client_id: Cow::Borrowed(&metadata.client_id),
        client_host: Cow::Borrowed(&metadata.client_host),
        subscribed_topic_names: borrowed(topics),
        subscribed_topic_regex: Some(Cow::Borrowed(pattern.as_deref().unwrap_or_default())),
        rebalance_timeout_ms: metadata.rebalance_timeout_ms,
        server_assignor: assignor.map(|assignor| Cow::Borrowed(assignor.name())),
        classic_member_metadata: classic,
    };
    encode(&value, VERSION)
}

pub(super) fn encode_target(target: &Assignment) -> Bytes {
    let topic_partitions = stored_assignment(target);
    encode(&ConsumerGroupTargetAssignmentMemberValue { topic_partitions }, VERSION)
}

pub(super) fn encode_current(current: &Current<Ownership>) -> Bytes {
    let state = (0..).zip(STATES).find(|(_, state)| *state == current.state);
    let value = ConsumerGroupCurrentMemberAssignmentValue {
        member_epoch: current.epoch,
        previous_member_epoch: current.previous_epoch,
        state: state.map_or(0, |(number, _)| number),
        assigned_partitions: stored_partitions(&current.assignment.assigned),
        partitions_pending_revocation: stored_partitions(&current.assignment.revoking),
    };
    encode(&value, VERSION)
}

/// The topics that match a pattern. Kafka's version of the metadata image has no use here.
pub(super) fn encode_matches(topics: &TopicNames, at: Timestamp) -> Bytes {
    let value = ConsumerGroupRegularExpressionValue {
        topics: borrowed(topics),
        version: 0,
        timestamp: at.0,
    };
    encode(&value, VERSION)
}

pub(super) fn decode(
    consumer: &mut Consumer,
    kind: i16,
    name: &str,
    value: &[u8],
) -> Result<Decoded<Consumer>, ReplayError> {
    Ok(match kind {
        RecordKey::CONSUMER_GROUP_METADATA => {
            let ConsumerGroupMetadataValue { epoch, metadata_hash } =
                decode_record_value("the consumer group", value)?;
            Decoded::Group { epoch, metadata_hash }
        }
        RecordKey::CONSUMER_GROUP_MEMBER_METADATA => {
            Decoded::Member(member(decode_record_value("the group member", value)?))
        }
        RecordKey::CONSUMER_GROUP_TARGET_ASSIGNMENT_MEMBER => {
            let value: ConsumerGroupTargetAssignmentMemberValue =
                decode_record_value("the target assignment", value)?;
            Decoded::Target(loaded_assignment(&value.topic_partitions))
        }
        RecordKey::CONSUMER_GROUP_CURRENT_MEMBER_ASSIGNMENT => {
            Decoded::Current(current(&decode_record_value("the current assignment", value)?)?)
        }
        patterns::KIND => {
            let value: ConsumerGroupRegularExpressionValue<'_> =
                decode_record_value("the subscription pattern", value)?;
            patterns::load(consumer, name, topic_names(&value.topics));
            Decoded::Own
        }
        kind => return Err(ReplayError::UnknownType(kind)),
    })
}

fn member(value: ConsumerGroupMemberMetadataValue<'_>) -> MemberMetadata<Subscription> {
    // The default of the field has no protocols.
    let classic =
        value.classic_member_metadata.filter(|classic| !classic.supported_protocols.is_empty());
    let classic = classic.map(|classic| {
        let protocols = classic.supported_protocols.iter();
        let protocols = protocols
            .map(|protocol| ((*protocol.name).into(), Bytes::copy_from_slice(&protocol.metadata)));
        let session_timeout = duration(classic.session_timeout_ms);
        Arc::new(ClassicParameters { session_timeout, protocols: protocols.collect() })
    });

    MemberMetadata {
        instance: value.instance_id.as_deref().map(Into::into),
        rack: value.rack_id.as_deref().map(Into::into),
        client_id: (*value.client_id).into(),
        client_host: (*value.client_host).into(),
        rebalance_timeout_ms: value.rebalance_timeout_ms,
        subscription: Subscription {
            topics: topic_names(&value.subscribed_topic_names),
            pattern: value.subscribed_topic_regex.as_deref().and_then(non_empty),
            assignor: value.server_assignor.as_deref().and_then(Assignor::from_name),
            classic,
        },
    }
}

fn current(
    value: &ConsumerGroupCurrentMemberAssignmentValue,
) -> Result<Current<Ownership>, ReplayError> {
    let state = usize::try_from(value.state).ok().and_then(|number| STATES.get(number));
    let unknown = || ReplayError::Inconsistent(format!("a member has the state {}", value.state));
    let epoch = value.member_epoch;
    Ok(Current {
        epoch,
        previous_epoch: value.previous_member_epoch,
        state: *state.ok_or_else(unknown)?,
        assignment: Ownership {
            assigned: loaded_partitions(&value.assigned_partitions, epoch),
            revoking: loaded_partitions(&value.partitions_pending_revocation, epoch),
        },
    })
}

fn stored_partitions(assigned: &AssignedPartitions) -> Vec<AssignedTopicPartitions> {
    let mut epochs = assigned.iter().map(|(_, epoch)| epoch);
    let topics = assigned.partitions.topics().map(|(id, partitions)| AssignedTopicPartitions {
        topic_id: id.0,
        partitions: partitions.to_vec(),
        assignment_epochs: Some(epochs.by_ref().take(partitions.len()).collect()),
    });
    topics.collect()
}

/// Records of Kafka before 4.3 have no assignment epochs; the member epoch replaces them.
fn loaded_partitions(topics: &[AssignedTopicPartitions], member_epoch: i32) -> AssignedPartitions {
    let partitions = topics.iter().flat_map(|topic| {
        let stored = topic.assignment_epochs.iter().flatten().copied();
        let epochs = stored.chain(std::iter::repeat(member_epoch.max(0)));
        partitions_of(topic.topic_id, &topic.partitions).zip(epochs)
    });
    partitions.collect()
}

fn borrowed(names: &TopicNames) -> Vec<Cow<'_, str>> {
    names.iter().map(|name| Cow::Borrowed(&**name)).collect()
}
