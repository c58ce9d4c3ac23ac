//! Conversion of a group with members, from the classic to the consumer type and back.
//!
//! The generation becomes the epoch and the other way round, and each member keeps its partitions.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_config_keys::GroupConfig;
use chronik_metadata::MetadataImage;
use chronik_protocol::records::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, ConsumerProtocolTopicPartition,
    decode_consumer_protocol,
};
use chronik_types::ErrorCode;

use super::classic_members::{classic_subscription, encode_assignment, rack, with_topic_ids};
use super::ownership::{AssignedPartitions, OwnedPartitions, Ownership};
use super::{ClassicParameters, Consumer, ConsumerGroup, Member, Subscription, reconciliation};
use crate::group::assignor::Assignment;
use crate::group::call::Call;
use crate::group::classic::record::StoredGroup;
use crate::group::classic::{self, CONSUMER_PROTOCOL_TYPE, ClassicGroup, GroupState};
use crate::group::group_type::Membership as _;
use crate::group::modern::{Current, MemberMetadata, MemberState, Protocol as _};
use crate::group::rebalance_report::RebalanceCause;
use crate::group::record::{duration, to_millis};
use crate::group::state::{Group, Groups};
use crate::group::{GroupError, MemberId};

/// The most bytes of members with which a group becomes a classic one. The records of a conversion must fit into
/// one batch; otherwise the member whose removal causes it could never be removed.
const DOWNGRADE_BYTES_MAX: usize = 8 << 20;
/// A reason why a classic group cannot be converted.
const MALFORMED: &str = "a member has a malformed subscription or assignment";

/// Converts the group if it is a classic group with members.
pub(super) fn upgrade(
    call: &mut Call<'_>,
    groups: &mut Groups,
    id: &str,
    config: &GroupConfig,
) -> Result<(), GroupError> {
    let Some(group) = groups.get_mut(id) else { return Ok(()) };
    let Some(classic) = group.get::<ClassicGroup>().filter(|classic| !classic.is_empty()) else {
        return Ok(());
    };

    let consumers = ConsumerGroup::new(group.id.clone(), classic.generation);
    let members = if !config.migration_policy().upgrade {
        Err("group.consumer.migration.policy does not permit it")
    } else if !classic.uses_consumer_protocol() {
        Err("its members are not consumers")
    } else if classic.member_count() > config.consumer().members_max {
        Err("it has more members than group.consumer.max.size permits")
    } else {
        upgraded_members(call.image, classic, consumers.group_epoch())
    };
    let members = members.map_err(|reason| {
        let message = format!(
            "Cannot convert the classic group {id} to a consumer group: {reason}. Stop its \
             members first, or use group.protocol=classic."
        );
        GroupError::new(ErrorCode::GroupIdNotFound, message)
    })?;

    let is_current = classic.state() == GroupState::Stable && assigns_all(call.image, &members);
    group.change_type(call, consumers);
    if let Some(consumers) = group.get_mut::<ConsumerGroup>() {
        consumers.adopt(call, members, is_current);
    }
    Ok(())
}

/// Whether each subscribed partition is in a target. Even a stable classic group can have others: between the two
/// rounds of a cooperative rebalance, and until its leader notices new partitions.
fn assigns_all(image: &MetadataImage, members: &[Member]) -> bool {
    let names: BTreeSet<_> =
        members.iter().flat_map(|member| member.metadata.subscription.topics.iter()).collect();
    let topics = names.into_iter().filter_map(|name| image.topic_named(name));
    let subscribed: usize = topics.map(|topic| topic.partitions.len()).sum();
    subscribed == members.iter().map(|member| member.target.len()).sum::<usize>()
}

/// The members of a classic group as members of a consumer group, or the reason why they cannot be
/// converted.
fn upgraded_members(
    image: &MetadataImage,
    classic: &ClassicGroup,
    epoch: i32,
) -> Result<Vec<Member>, &'static str> {
    // A member that waits for its first response may not know its ID. It owns nothing, and joins again.
    let known = || classic.members().filter(|member| !member.is_new);

    // All assignments are claimed first, so they take precedence over what members have owned
    // before.
    let mut claimed = OwnedPartitions::default();
    let mut targets = Vec::new();
    for member in known() {
        let assignment: ConsumerProtocolAssignment<'_> = match member.assignment.is_empty() {
            true => ConsumerProtocolAssignment::default(),
            false => decode_consumer_protocol(&member.assignment).map_err(|_| MALFORMED)?,
        };
        if assignment.user_data.is_some_and(|data| !data.is_empty()) {
            return Err("its assignor sends data to the members, which the broker cannot compute");
        }
        targets.push(claim(image, &mut claimed, &assignment.assigned_partitions));
    }

    let mut members = Vec::new();
    for (member, target) in known().zip(targets) {
        let elected = classic.protocol.as_deref().and_then(|protocol| member.metadata(protocol));
        let metadata = elected.or(member.protocols.first().map(|(_, metadata)| metadata));
        let sent: ConsumerProtocolSubscription<'_> = metadata
            .and_then(|metadata| decode_consumer_protocol(metadata).ok())
            .ok_or(MALFORMED)?;

        // After a cooperative rebalance, the member can still be reading what it has owned before.
        let revoking = claim(image, &mut claimed, &sent.owned_partitions);
        let state = if revoking.is_empty() { MemberState::Stable } else { MemberState::Unrevoked };
        let assignment = Ownership {
            assigned: AssignedPartitions::since(target.clone(), epoch),
            revoking: AssignedPartitions::since(revoking, epoch),
        };
        let current = Current { epoch, previous_epoch: epoch, state, assignment };
        members.push(Member {
            id: member.id.clone(),
            metadata: Arc::new(upgraded_metadata(member, &sent)),
            target,
            current,
        });
    }
    Ok(members)
}

/// Adds the existing partitions of `topics` to `claimed`, and returns those that were still free. A
/// partition that two members claim thus belongs to the first.
fn claim(
    image: &MetadataImage,
    claimed: &mut OwnedPartitions,
    topics: &[ConsumerProtocolTopicPartition<'_>],
) -> Assignment {
    let topics = with_topic_ids(image, topics);
    let free: Assignment = reconciliation::partitions(&topics)
        .filter(|tp| !claimed.contains(*tp) && image.partition(*tp).is_some())
        .collect();
    for tp in free.iter() {
        claimed.set(tp, true);
    }
    free
}

fn upgraded_metadata(
    member: &classic::Member,
    sent: &ConsumerProtocolSubscription<'_>,
) -> MemberMetadata<Subscription> {
    let parameters = ClassicParameters {
        session_timeout: member.session_timeout,
        protocols: member.protocols.clone(),
    };
    MemberMetadata {
        instance: member.instance.clone(),
        rack: rack(sent).map(Into::into),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        rebalance_timeout_ms: to_millis(member.rebalance_timeout),
        subscription: classic_subscription(sent, parameters),
    }
}

/// Removes members from a consumer group; `leaving` is sorted. If only members of the classic protocol remain,
/// the group becomes a classic group and rebalances.
pub(in crate::group) fn remove_members(
    call: &mut Call<'_>,
    group: &mut Group,
    leaving: &[MemberId],
    cause: RebalanceCause,
) {
    debug_assert!(leaving.is_sorted(), "a conversion finds leaving members by binary search");

    if downgrade(call, group, leaving, Some(cause.clone())).is_none()
        && let Some(consumers) = group.get_mut::<ConsumerGroup>()
    {
        consumers.remove_members(call, leaving, cause);
    }
}

/// Converts the group if `successor` has replaced its last member of the consumer protocol. It needs no rebalance
/// if there is no `cause` and all other members have their target.
pub(super) fn downgrade_after_replacement<'g>(
    call: &mut Call<'_>,
    group: &'g mut Group,
    successor: &Member,
    cause: Option<RebalanceCause>,
) -> Option<&'g ClassicGroup> {
    let consumers = group.get_mut::<ConsumerGroup>()?;
    let is_current = Consumer::refresh(consumers, call) == consumers.metadata_hash()
        && consumers.target_epoch() == consumers.group_epoch()
        && consumers.unreconciled()
            == usize::from(!successor.is_reconciled_to(consumers.target_epoch()));

    let cause = match cause {
        None if !is_current => Some(RebalanceCause::Converted),
        cause => cause,
    };
    downgrade(call, group, &[], cause)
}

/// Converts the group without the `leaving` members, if that is possible. With a `cause` it rebalances.
fn downgrade<'g>(
    call: &mut Call<'_>,
    group: &'g mut Group,
    leaving: &[MemberId],
    cause: Option<RebalanceCause>,
) -> Option<&'g ClassicGroup> {
    let consumers = group.get::<ConsumerGroup>()?;
    if !can_downgrade(call, consumers, leaving) {
        return None;
    }

    let members = consumers.members().filter(|member| leaving.binary_search(&member.id).is_err());
    let members =
        members.filter_map(|member| downgraded_member(call.image, member, cause.is_some()));
    let mut classic = ClassicGroup::new(group.id.clone(), None);
    classic.restore(StoredGroup {
        protocol_type: Some(CONSUMER_PROTOCOL_TYPE.into()),
        generation: consumers.group_epoch(),
        protocol: None,
        leader: None,
        state_since: Some(call.now.wall),
        members: members.collect(),
    });
    classic.protocol = Some(classic.elect_protocol()?);
    classic.update_subscriptions();
    classic.ensure_leader();

    group.change_type(call, classic);
    let classic = group.get_mut::<ClassicGroup>()?;
    classic.activate(call);
    if let Some(cause) = cause {
        classic::rebalance::prepare(call, classic, cause);
    }
    call.append_group(classic);
    Some(classic)
}

/// Whether only members of the classic protocol remain without the `leaving` ones, and the settings
/// and limits permit a classic group of them.
fn can_downgrade(call: &Call<'_>, group: &ConsumerGroup, leaving: &[MemberId]) -> bool {
    let is_classic =
        |id: &&MemberId| group.member(id).is_some_and(|member| member.uses_classic_protocol());
    let remaining = group.member_count() - leaving.len();
    let remaining_classic = group.own.classic_members - leaving.iter().filter(is_classic).count();
    if remaining == 0 || remaining_classic < remaining {
        return false;
    }

    if remaining > call.config.group_members_max
        || !call.group_config(&group.id).migration_policy().downgrade
    {
        return false;
    }

    let bytes: usize = group.members().map(|member| stored_bytes(&group.id, member)).sum();
    bytes <= DOWNGRADE_BYTES_MAX
}

/// An estimate of what a member adds to the records of a conversion: three tombstones, and its part of the group.
fn stored_bytes(group: &str, member: &Member) -> usize {
    let protocols =
        member.metadata.subscription.classic.iter().flat_map(|classic| &classic.protocols);
    // The assignment can name the topics of the subscription again.
    let metadata = protocols.map(|(_, metadata)| 2 * metadata.len()).max().unwrap_or(0);
    4 * (group.len() + member.id.len() + member.target.len())
        + member.metadata.client_id.len()
        + metadata
}

/// The member in a classic group, with its target as its assignment. If the group `rebalances`, the
/// assignment is instead what the member owns, because a conversion during the rebalance needs to
/// know that.
fn downgraded_member(
    image: &MetadataImage,
    member: &Member,
    rebalances: bool,
) -> Option<classic::Member> {
    let metadata = &member.metadata;
    let classic = metadata.subscription.classic.as_ref()?;
    let partitions = match rebalances {
        true => member.current.assignment.iter().collect(),
        false => member.target.clone(),
    };
    Some(classic::Member {
        id: member.id.clone(),
        instance: metadata.instance.clone(),
        client_id: metadata.client_id.clone(),
        client_host: metadata.client_host.clone(),
        rebalance_timeout: duration(metadata.rebalance_timeout_ms),
        session_timeout: classic.session_timeout,
        protocols: classic.protocols.clone(),
        assignment: encode_assignment(image, &partitions, classic),
        waiting: None,
        is_new: false,
    })
}
