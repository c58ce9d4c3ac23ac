//! Members of a consumer group that use the classic protocol.
//!
//! JoinGroup takes the place of their heartbeat: it lists the owned partitions and returns the member epoch as the
//! generation, at once and without a group leader. SyncGroup returns the assignment. Heartbeat makes a member
//! rejoin when it has a step to take.

use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::MetadataImage;
use chronik_protocol::codec::Versioned as _;
use chronik_protocol::messages::{
    HeartbeatRequest, HeartbeatTopicPartitions, JoinGroupResponse, MemberIdentity,
    SyncGroupRequest, SyncGroupResponse,
};
use chronik_protocol::records::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, ConsumerProtocolTopicPartition,
    decode_consumer_protocol,
};
use chronik_types::ErrorCode;

use super::heartbeat::subscription_cause;
use super::{ClassicParameters, ConsumerGroup, Member, Subscription, conversion, reconciliation};
use crate::group::assignor::Assignment;
use crate::group::call::Call;
use crate::group::classic::{CONSUMER_PROTOCOL_TYPE, Join, JoinError};
use crate::group::modern::{Identity, MemberState, topic_names};
use crate::group::rebalance_report::RebalanceCause;
use crate::group::record::{encode, to_millis};
use crate::group::state::Group;
use crate::group::{GroupError, MemberId, owned};

/// Handles JoinGroup for a consumer group with members.
pub(in crate::group) fn join(
    call: &mut Call<'_>,
    group: &mut Group,
    join: &Join<'_>,
) -> Result<(), JoinError> {
    let error = |code| JoinError(code, String::new());
    let inconsistent = || error(ErrorCode::InconsistentGroupProtocol);
    let consumers = group.get_mut::<ConsumerGroup>().ok_or_else(inconsistent)?;

    let config = call.group_config(&consumers.id);
    let policy = config.migration_policy();
    let settings = config.consumer();
    if !policy.upgrade && !policy.downgrade {
        return Err(inconsistent());
    }

    let generated = join.member_id.is_empty().then(|| join.member_uuid.to_string());
    let member_id = generated.as_deref().unwrap_or(join.member_id);
    let sender = Identity { member_id, instance: join.instance };
    consumers.validate_size(sender, settings.members_max).map_err(|full| error(full.code))?;

    let parameters = &join.parameters;
    let is_supported = *parameters.protocol_type == *CONSUMER_PROTOCOL_TYPE
        && parameters.protocols.iter().any(|(name, _)| is_common_protocol(consumers, name));
    if !is_supported {
        return Err(inconsistent());
    }
    let (protocol, metadata) = parameters.protocols.first().ok_or_else(inconsistent)?;

    if join.needs_member_id() {
        return Err(JoinError(ErrorCode::MemberIdRequired, member_id.to_owned()));
    }
    let sent: ConsumerProtocolSubscription<'_> =
        decode_consumer_protocol(metadata).map_err(|_| inconsistent())?;
    let before = admit(call, consumers, sender, generated.is_some())
        .map_err(|unknown| error(unknown.code))?;

    let session_timeout = parameters.session_timeout;
    let classic = ClassicParameters { session_timeout, protocols: parameters.protocols.clone() };
    let subscription = classic_subscription(&sent, classic);
    let cause = subscription_cause(consumers, &before, &subscription);
    let is_replacement = join.instance.is_some()
        && consumers.member(member_id).is_some()
        && !before.uses_classic_protocol();
    let metadata = before.metadata.updated(
        join.client,
        join.instance,
        rack(&sent),
        to_millis(parameters.rebalance_timeout),
        subscription,
    );
    let member = consumers.set_metadata(call, &before, metadata);
    let cause = cause.map(|cause| cause(member.name()));

    let response = |generation_id, protocol: &str| JoinGroupResponse {
        generation_id,
        protocol_type: Some(CONSUMER_PROTOCOL_TYPE.into()),
        protocol_name: Some(owned(protocol)),
        member_id: owned(member_id),
        ..JoinGroupResponse::default()
    };
    if is_replacement
        && let Some(classic) =
            conversion::downgrade_after_replacement(call, group, &member, cause.clone())
    {
        let protocol = classic.protocol.as_deref().unwrap_or(protocol);
        call.respond(join.id, response(classic.generation, protocol));
        return Ok(());
    }

    let consumers = group.get_mut::<ConsumerGroup>().ok_or_else(inconsistent)?;
    let is_changed = cause.is_some();
    consumers.advance_epoch(call, cause);
    reconciliation::update_target(call, consumers, &config, settings.assignment_interval);
    let reported = with_topic_ids(call.image, &sent.owned_partitions);
    reconciliation::reconcile(call, consumers, member_id, Some(&reported), is_changed);

    call.start_session(&consumers.id, &member.id, session_timeout);
    consumers.start_rebalance_timer(call, &member);
    let epoch = consumers.member(member_id).map_or(0, |member| member.current.epoch);
    call.respond(join.id, response(epoch, protocol));
    Ok(())
}

/// Whether all members of the classic protocol support this client-side assignor.
fn is_common_protocol(group: &ConsumerGroup, name: &Arc<str>) -> bool {
    let supporters = group.own.classic_protocols.get(name).copied().unwrap_or(0);
    supporters == group.own.classic_members
}

/// The member of a JoinGroup. A static member without a member ID replaces its predecessor.
fn admit(
    call: &mut Call<'_>,
    group: &mut ConsumerGroup,
    sender: Identity<'_>,
    is_new: bool,
) -> Result<Arc<Member>, GroupError> {
    let Some(instance) = sender.instance else { return Ok(group.member_or_new(sender.member_id)) };
    if !is_new {
        return group.validate_member(sender).cloned();
    }

    match group.static_member(instance).cloned() {
        Some(old) => Ok(group.replace_static_member(call, &old, sender.member_id)),
        None => Ok(group.member_or_new(sender.member_id)),
    }
}

/// Handles SyncGroup.
pub(in crate::group) fn sync(
    call: &mut Call<'_>,
    group: &ConsumerGroup,
    request: &SyncGroupRequest<'_>,
) -> Result<SyncGroupResponse<'static>, ErrorCode> {
    let sender =
        Identity { member_id: &request.member_id, instance: request.group_instance_id.as_deref() };
    let (member, classic) = validate(group, sender, request.generation_id)?;

    let protocol = classic.protocols.first().map(|(name, _)| &**name);
    if request.protocol_type.as_deref().is_some_and(|name| name != CONSUMER_PROTOCOL_TYPE)
        || request.protocol_name.as_deref().is_some_and(|name| Some(name) != protocol)
    {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }

    // A member that must revoke partitions learns them from this response.
    if member.current.epoch < group.target_epoch() && member.current.state != MemberState::Unrevoked
    {
        return Err(require_rejoin(call, group, &member));
    }

    call.timers.cancel(group.rebalance_timer(&member.id));
    call.start_session(&group.id, &member.id, classic.session_timeout);
    let assignment =
        encode_assignment(call.image, &member.current.assignment.assigned.partitions, &classic);
    Ok(SyncGroupResponse {
        protocol_type: request.protocol_type.as_deref().map(owned),
        protocol_name: request.protocol_name.as_deref().map(owned),
        assignment: assignment.to_vec().into(),
        ..SyncGroupResponse::default()
    })
}

/// Handles Heartbeat.
pub(in crate::group) fn heartbeat(
    call: &mut Call<'_>,
    group: &mut ConsumerGroup,
    request: &HeartbeatRequest<'_>,
) -> Result<(), ErrorCode> {
    let sender =
        Identity { member_id: &request.member_id, instance: request.group_instance_id.as_deref() };
    let (member, classic) = validate(group, sender, request.generation_id)?;
    call.start_session(&group.id, &member.id, classic.session_timeout);

    // The group may have no other member whose heartbeat computes the target.
    let config = call.group_config(&group.id);
    group.advance_epoch(call, None);
    reconciliation::update_target(call, group, &config, config.consumer().assignment_interval);

    let must_rejoin = member.current.epoch < group.target_epoch()
        || match member.current.state {
            MemberState::Stable => false,
            MemberState::Unrevoked => true,
            MemberState::Unreleased => !reconciliation::waits_for_release(group, &member),
        };
    if must_rejoin { Err(require_rejoin(call, group, &member)) } else { Ok(()) }
}

/// Handles LeaveGroup, with which an admin client can also remove members of the consumer protocol. Returns the
/// error code for each member.
pub(in crate::group) fn leave(
    call: &mut Call<'_>,
    group: &mut Group,
    identities: &[MemberIdentity<'_>],
) -> Vec<ErrorCode> {
    let mut leaving: Vec<MemberId> = Vec::new();
    let mut cause = None;
    let mut codes = Vec::with_capacity(identities.len());
    for identity in identities {
        match leaving_member(group, identity) {
            Ok(member) => {
                leaving.push(MemberId::clone(&member.id));
                cause.get_or_insert_with(|| RebalanceCause::Left(member.name()));
                codes.push(ErrorCode::None);
            }
            Err(code) => codes.push(code),
        }
    }

    if let Some(cause) = cause {
        leaving.sort_unstable();
        leaving.dedup();
        conversion::remove_members(call, group, &leaving, cause);
    }
    codes
}

/// The member that an entry of LeaveGroup names. For a static member, the instance ID is enough.
fn leaving_member<'g>(
    group: &'g Group,
    identity: &MemberIdentity<'_>,
) -> Result<&'g Arc<Member>, ErrorCode> {
    let consumers = group.get::<ConsumerGroup>().ok_or(ErrorCode::UnknownMemberId)?;
    let member_id = &*identity.member_id;
    match identity.group_instance_id.as_deref() {
        Some(instance) if member_id.is_empty() => {
            consumers.static_member(instance).ok_or(ErrorCode::UnknownMemberId)
        }
        instance => {
            consumers.validate_member(Identity { member_id, instance }).map_err(|error| error.code)
        }
    }
}

/// The member of a SyncGroup or Heartbeat.
fn validate(
    group: &ConsumerGroup,
    sender: Identity<'_>,
    generation: i32,
) -> Result<(Arc<Member>, Arc<ClassicParameters>), ErrorCode> {
    let member = group.validate_member(sender).map_err(|error| error.code)?;
    let classic = member.metadata.subscription.classic.clone().ok_or(ErrorCode::UnknownMemberId)?;
    if generation != member.current.epoch {
        return Err(ErrorCode::IllegalGeneration);
    }
    Ok((Arc::clone(member), classic))
}

/// Starts the time limit for the next JoinGroup of the member. Returns the code that makes it rejoin.
fn require_rejoin(call: &mut Call<'_>, group: &ConsumerGroup, member: &Member) -> ErrorCode {
    if call.timers.get(&group.rebalance_timer(&member.id)).is_none() {
        group.start_rebalance_timer(call, member);
    }
    ErrorCode::RebalanceInProgress
}

pub(super) fn classic_subscription(
    sent: &ConsumerProtocolSubscription<'_>,
    classic: ClassicParameters,
) -> Subscription {
    let topics = topic_names(&sent.topics);
    let classic = Some(Arc::new(classic));
    Subscription { topics, pattern: None, assignor: None, classic }
}

pub(super) fn rack<'s>(sent: &'s ConsumerProtocolSubscription<'_>) -> Option<&'s str> {
    sent.rack_id.as_deref().filter(|rack| !rack.is_empty())
}

/// The partitions in topics that exist.
pub(super) fn with_topic_ids(
    image: &MetadataImage,
    topics: &[ConsumerProtocolTopicPartition<'_>],
) -> Vec<HeartbeatTopicPartitions> {
    let existing = topics.iter().filter_map(|topic| {
        let topic_id = image.topic_named(&topic.topic)?.id.0;
        Some(HeartbeatTopicPartitions { topic_id, partitions: topic.partitions.clone() })
    });
    existing.collect()
}

/// An assignment in the classic protocol, with the version of the member's subscription.
pub(super) fn encode_assignment(
    image: &MetadataImage,
    assignment: &Assignment,
    classic: &ClassicParameters,
) -> Bytes {
    let topics = assignment.topics().filter_map(|(id, partitions)| {
        let topic = (*image.topic(id)?.name).into();
        Some(ConsumerProtocolTopicPartition { topic, partitions: partitions.to_vec() })
    });

    let version = classic.protocols.first().and_then(|(_, metadata)| metadata.first_chunk());
    let version = version.map_or(0, |bytes| i16::from_be_bytes(*bytes));
    let assignment =
        ConsumerProtocolAssignment { assigned_partitions: topics.collect(), user_data: None };
    encode(&assignment, version.clamp(0, ConsumerProtocolAssignment::MAX))
}
