//! ShareGroupHeartbeat: joins a group, renews the session, takes the target, or leaves.

use std::sync::Arc;

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use chronik_types::{ErrorCode, TopicId, TopicPartition};

use super::{Share, ShareGroup, partitions};
use crate::group::assignor::{Assignment, Subscriber, simple};
use crate::group::call::Call;
use crate::group::modern::wire::{heartbeat_assignment, require_text};
use crate::group::modern::{
    self, Current, Identity, JOIN_EPOCH, LEAVE_EPOCH, MemberState, Subscriptions, contains_topic,
    topic_names,
};
use crate::group::rebalance_report::RebalanceCause;
use crate::group::record::to_millis;
use crate::group::state::Groups;
use crate::group::{Effects, GroupError, GroupShard, owned};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

type HeartbeatResponse = ShareGroupHeartbeatResponse<'static>;

/// The longest member ID, in UTF-16 units as in Kafka: a UUID as text.
const MEMBER_ID_MAX: usize = 36;

impl From<GroupError> for HeartbeatResponse {
    fn from(GroupError { code, message }: GroupError) -> Self {
        Self { error_code: code.code(), error_message: message, ..Self::default() }
    }
}

impl Response for HeartbeatResponse {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = GroupError::from(failure.code()).into();
    }
}

/// Version 1.
impl Request<GroupShard> for ShareGroupHeartbeatRequest<'_> {
    type Response = HeartbeatResponse;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<HeartbeatResponse>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        let decide = |call: &mut Call<'_>, groups: &mut Groups| {
            validate(self)?;
            let group = modern::open::<Share>(call, groups, &self.group_id, self.member_epoch)?;
            match self.member_epoch {
                LEAVE_EPOCH => leave(call, group, self),
                _ => heartbeat(call, group, self, client),
            }
        };
        shard.try_call(ctx, id, decide, HeartbeatResponse::from)
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> HeartbeatResponse {
        GroupError::from(code).into()
    }
}

fn heartbeat(
    call: &mut Call<'_>,
    group: &mut ShareGroup,
    request: &ShareGroupHeartbeatRequest<'_>,
    client: &ClientInfo<'_>,
) -> Result<HeartbeatResponse, GroupError> {
    let settings = call.group_config(&group.id).share();
    let sender = Identity { member_id: &request.member_id, instance: None };
    let before = group.admit(call, sender, request.member_epoch, settings.members_max, |_| true)?;

    let old = &before.metadata.subscription;
    let named = request.subscribed_topic_names.as_ref();
    let topics = named.map_or_else(|| old.clone(), topic_names);
    let cause: Option<fn(String) -> RebalanceCause> = match group.member(&before.id) {
        _ if topics == *old => None,
        Some(_) => Some(RebalanceCause::SubscriptionChanged),
        None => Some(RebalanceCause::Joined),
    };
    let metadata = before.metadata.updated(client, None, request.rack_id.as_deref(), -1, topics);
    let member = group.set_metadata(call, &before, metadata);

    let cause = match cause {
        Some(cause) => Some(cause(member.name())),
        None if has_unassigned(group, call.image) => Some(RebalanceCause::PartitionsInitialized),
        None => None,
    };
    let previous_epoch = group.group_epoch();
    group.advance_epoch(call, cause);
    if group.is_target_due(call, settings.assignment_interval) {
        update_target(call, group);
    }

    let has_new_group_epoch = group.group_epoch() != previous_epoch;
    reconcile(call, group, &member.id, has_new_group_epoch);
    partitions::initialize_subscribed(group, call);
    group.finish_heartbeat(call, &member.id, settings.session_timeout);

    let current = &group.member(&member.id).unwrap_or(&member).current;
    // Clients send their topics again after an error or a lost response.
    let needs_assignment = named.is_some() || current.assignment != before.current.assignment;
    Ok(HeartbeatResponse {
        member_id: Some(owned(&member.id)),
        member_epoch: current.epoch,
        heartbeat_interval_ms: to_millis(settings.heartbeat_interval),
        assignment: needs_assignment.then(|| heartbeat_assignment(&current.assignment)),
        ..HeartbeatResponse::default()
    })
}

/// Whether the target is of the group epoch, but lacks subscribed partitions that have been initialized since.
fn has_unassigned(group: &mut ShareGroup, image: &MetadataImage) -> bool {
    if group.own.is_target_complete || group.target_epoch() < group.group_epoch() {
        return false;
    }

    let assigned: Assignment = group.members().flat_map(|member| member.target.iter()).collect();
    let own = &mut group.own;
    let is_subscribed = |id| image.topic(id).is_some_and(|topic| own.topics.contains(&topic.name));
    let is_complete = own
        .lists
        .initialized
        .topics()
        .all(|(id, partitions)| assigned.partitions(id) == partitions || !is_subscribed(id));
    own.is_target_complete = is_complete;
    !is_complete
}

fn update_target(call: &mut Call<'_>, group: &mut ShareGroup) {
    let lists = group.members().map(|member| [Some(&member.metadata.subscription)]);
    let subscriptions = Subscriptions::resolve(call.image, lists);
    let members = group.members().zip(subscriptions.iter());
    let members: Vec<_> = members
        .map(|(member, topics)| Subscriber { instance_id: None, topics, previous: &member.target })
        .collect();

    let targets = simple::assign(&members, &group.own.lists.initialized);
    group.set_targets(call, targets);
    group.own.is_target_complete = true;
}

/// Gives the member its target. While that is outdated, the member keeps only the topics to which it still subscribes.
fn reconcile(call: &mut Call<'_>, group: &mut ShareGroup, id: &str, has_new_group_epoch: bool) {
    let Some(member) = group.member(id) else { return };
    let epoch = group.target_epoch();
    if member.current.epoch == epoch && !has_new_group_epoch {
        return;
    }

    let is_subscribed = |id: TopicId| {
        call.image
            .topic(id)
            .is_some_and(|topic| contains_topic(&member.metadata.subscription, &topic.name))
    };
    let topics = member.target.topics().filter(|(id, _)| is_subscribed(*id));
    let assignment = topics
        .flat_map(|(topic_id, partitions)| {
            partitions.iter().map(move |&partition| TopicPartition { topic_id, partition })
        })
        .collect();

    let current = match member.current.epoch == epoch {
        true => Current { assignment, ..member.current.clone() },
        false => member.current.next(epoch, MemberState::Stable, assignment),
    };
    group.set_current(call, id, current);
}

fn leave(
    call: &mut Call<'_>,
    group: &mut ShareGroup,
    request: &ShareGroupHeartbeatRequest<'_>,
) -> Result<HeartbeatResponse, GroupError> {
    let sender = Identity { member_id: &request.member_id, instance: None };
    let member = Arc::clone(group.validate_member(sender)?);
    let cause = RebalanceCause::Left(member.name());
    group.remove_members(call, std::slice::from_ref(&member.id), cause);

    let member_id = Some(owned(&member.id));
    Ok(HeartbeatResponse { member_id, member_epoch: LEAVE_EPOCH, ..HeartbeatResponse::default() })
}

fn validate(request: &ShareGroupHeartbeatRequest<'_>) -> Result<(), GroupError> {
    if !(1..=MEMBER_ID_MAX).contains(&request.member_id.encode_utf16().count()) {
        return Err(ErrorCode::InvalidRequest.into());
    }
    require_text("MemberId", Some(&request.member_id))?;
    require_text("GroupId", Some(&request.group_id))?;
    require_text("RackId", request.rack_id.as_deref())?;

    match request.member_epoch {
        JOIN_EPOCH if request.subscribed_topic_names.as_ref().is_none_or(Vec::is_empty) => {
            Err(GroupError::invalid("A joining member must subscribe to a topic."))
        }
        epoch if epoch < LEAVE_EPOCH => {
            Err(GroupError::invalid("MemberEpoch must be at least -1."))
        }
        _ => Ok(()),
    }
}
