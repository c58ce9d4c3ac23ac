//! JoinGroup: adds a member to a group, or lets a member rejoin.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use chronik_types::{ErrorCode, Uuid};

use super::group::{ClassicGroup, GroupState};
use super::member::{JoinParameters, Member, WaitingRequest};
use super::rebalance::{self, generation_response};
use crate::group::call::Call;
use crate::group::consumer::classic_members;
use crate::group::rebalance_report::RebalanceCause;
use crate::group::record::duration;
use crate::group::state::Groups;
use crate::group::{Effects, GroupShard, GroupType, MemberId, client_host, owned};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

/// From this version on, a new dynamic member first gets a member ID (KIP-394).
const MEMBER_ID_REQUIRED_FROM: i16 = 4;
/// From this version on, the response can make the group leader skip the assignment (KIP-814).
const SKIP_ASSIGNMENT_FROM: i16 = 9;
/// Maximum length of a string in a record.
const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// A JoinGroup request, versions 0 to 9.
#[derive(Clone, Copy, Debug)]
pub struct JoinGroup<'r> {
    /// The decoded request.
    pub request: &'r JoinGroupRequest<'r>,
    /// A random UUID for the member ID of a new member.
    pub member_uuid: Uuid,
}

impl Request<GroupShard> for JoinGroup<'_> {
    type Response = JoinGroupResponse<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        let join = Join {
            id,
            member_id: &self.request.member_id,
            instance: self.request.group_instance_id.as_deref(),
            client,
            member_uuid: self.member_uuid,
            parameters: parameters(self.request, client.api_version),
        };
        shard.call(ctx, |call, groups| {
            if let Err(JoinError(code, member_id)) = validate(call, groups, self.request, &join) {
                call.respond(id, error_response(code, &member_id));
            }
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        error_response(code, &self.request.member_id)
    }
}

impl Response for JoinGroupResponse<'static> {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = error_response(failure.code(), &self.member_id);
    }
}

/// A JoinGroup request with the parameters that the following functions need.
pub(in crate::group) struct Join<'r> {
    pub id: RequestId<JoinGroupResponse<'static>>,
    pub member_id: &'r str,
    pub instance: Option<&'r str>,
    pub client: &'r ClientInfo<'r>,
    pub member_uuid: Uuid,
    pub parameters: JoinParameters,
}

impl Join<'_> {
    /// Whether the client must join again with the member ID of the response.
    pub fn needs_member_id(&self) -> bool {
        self.member_id.is_empty()
            && self.instance.is_none()
            && self.client.api_version >= MEMBER_ID_REQUIRED_FROM
    }
}

/// An error code and the member ID for the response.
pub(in crate::group) struct JoinError(pub ErrorCode, /* member ID */ pub String);

/// Validates the request and finds or creates the group.
fn validate(
    call: &mut Call<'_>,
    groups: &mut Groups,
    request: &JoinGroupRequest<'_>,
    join: &Join<'_>,
) -> Result<(), JoinError> {
    let error = |code| Err(JoinError(code, join.member_id.to_owned()));
    if request.group_id.is_empty() {
        return error(ErrorCode::InvalidGroupId);
    }
    let session = join.parameters.session_timeout;
    let (min, max) = (call.config.session_timeout_min, call.config.session_timeout_max);
    if request.session_timeout_ms < 0 || session < min || session > max {
        return error(ErrorCode::InvalidSessionTimeout);
    }
    let name_bytes = join.instance.unwrap_or(join.client.client_id).len();
    if name_bytes + 1 + UUID_STRING_BYTES > STRING_BYTES_MAX {
        return error(ErrorCode::InvalidRequest);
    }
    let id = &*request.group_id;
    let inconsistent = || JoinError(ErrorCode::InconsistentGroupProtocol, String::new());
    if let Some(group) = groups.get_mut(id) {
        if let Some(classic) = group.get_mut() {
            return join_group(call, classic, join);
        }
        match (group.membership.group_type(), group.membership.is_empty()) {
            (GroupType::Consumer, false) => return classic_members::join(call, group, join),
            (GroupType::Consumer | GroupType::Streams, true) => {}
            _ => return Err(inconsistent()),
        }
    }
    // Check these before the group is stored, so that a rejected request leaves no empty group.
    if !join.member_id.is_empty() {
        return error(ErrorCode::UnknownMemberId);
    }
    let mut classic = ClassicGroup::new(id.into(), Some(call.now.wall));
    if !classic.supports(&join.parameters) {
        return Err(inconsistent());
    }
    match groups.get_mut(id) {
        Some(group) => {
            classic.generation = group.membership.epoch();
            group.change_type(call, classic);
            // The record keeps the generation, so that no later one is below an epoch of the previous type.
            call.append_group(group.get_mut().ok_or_else(inconsistent)?);
        }
        None => call.create_group(groups, id).map_err(|code| JoinError(code, String::new()))?,
    }
    let classic = groups.get_mut(id).and_then(|group| group.get_mut());
    join_group(call, classic.ok_or_else(inconsistent)?, join)
}

fn join_group(
    call: &mut Call<'_>,
    group: &mut ClassicGroup,
    join: &Join<'_>,
) -> Result<(), JoinError> {
    if !has_capacity(call, group, join.member_id) {
        // After the size limit was lowered, the members that join last are removed.
        if let Some(member) = group.member(join.member_id).map(|member| member.id.clone()) {
            call.remove_member(group, &member, ErrorCode::GroupMaxSizeReached);
        } else if group.pending_members.remove(join.member_id).is_some() {
            call.end_session(&group.id, &join.member_id.into());
        }
        rebalance::complete_if_all_joined(call, group);
        return Err(JoinError(ErrorCode::GroupMaxSizeReached, String::new()));
    }
    if !group.supports(&join.parameters) {
        let code = ErrorCode::InconsistentGroupProtocol;
        return Err(JoinError(code, join.member_id.to_owned()));
    }
    if join.member_id.is_empty() {
        join_new_member(call, group, join)
    } else {
        rejoin(call, group, join)
    }
}

/// Whether the size limit permits the member to join. During the join phase, only members that have joined
/// count, because the others may not rejoin.
fn has_capacity(call: &Call<'_>, group: &ClassicGroup, member_id: &str) -> bool {
    let member = group.member(member_id);
    let max = call.config.group_members_max;
    match group.state() {
        GroupState::Empty => true,
        GroupState::PreparingRebalance(_) => {
            member.is_some_and(Member::is_joining) || group.joining() < max
        }
        GroupState::CompletingRebalance | GroupState::Stable => {
            member.is_some() || group.member_count() < max
        }
    }
}

fn join_new_member(
    call: &mut Call<'_>,
    group: &mut ClassicGroup,
    join: &Join<'_>,
) -> Result<(), JoinError> {
    let name = join.instance.unwrap_or(join.client.client_id);
    let member_id = MemberId::from(format!("{name}-{}", uuid_string(join.member_uuid)));
    if let Some(instance) = join.instance {
        match group.static_member(instance).cloned() {
            Some(old) => replace_static_member(call, group, join, &old, &member_id),
            None => add_member(call, group, join, member_id),
        }
        return Ok(());
    }
    if join.needs_member_id() {
        call.start_session(&group.id, &member_id, join.parameters.session_timeout);
        group.pending_members.insert(MemberId::clone(&member_id), ());
        return Err(JoinError(ErrorCode::MemberIdRequired, member_id.to_string()));
    }
    add_member(call, group, join, member_id);
    Ok(())
}

fn rejoin(call: &mut Call<'_>, group: &mut ClassicGroup, join: &Join<'_>) -> Result<(), JoinError> {
    if join.instance.is_none() && group.pending_members.contains_key(join.member_id) {
        add_member(call, group, join, join.member_id.into());
        return Ok(());
    }
    let member = group
        .validate_member(join.member_id, join.instance)
        .map_err(|code| JoinError(code, join.member_id.to_owned()))?;
    let member_id = MemberId::clone(&member.id);
    let is_unchanged = member.protocols == join.parameters.protocols;
    let is_leader = group.is_leader(&member_id);
    match group.state() {
        // The client did not receive the previous response.
        GroupState::CompletingRebalance if is_unchanged => {
            respond_with_generation(call, group, join, &member_id, is_leader);
        }
        // The leader is excluded: it rejoins without changes when it needs a rebalance, for example after
        // partitions were added to a topic.
        GroupState::Stable if is_unchanged && !is_leader => {
            respond_with_generation(call, group, join, &member_id, false);
        }
        _ => {
            let cause = if is_unchanged {
                RebalanceCause::Requested(member.name())
            } else {
                RebalanceCause::SubscriptionChanged(member.name())
            };
            update_and_defer(call, group, join, &member_id);
            rebalance::prepare_or_complete(call, group, cause);
        }
    }
    Ok(())
}

fn respond_with_generation(
    call: &mut Call<'_>,
    group: &ClassicGroup,
    join: &Join<'_>,
    member_id: &MemberId,
    with_members: bool,
) {
    if let Some(member) = group.member(member_id) {
        call.respond(join.id, generation_response(group, member, with_members));
    }
}

fn add_member(call: &mut Call<'_>, group: &mut ClassicGroup, join: &Join<'_>, member_id: MemberId) {
    let member = Member {
        id: MemberId::clone(&member_id),
        instance: join.instance.map(Into::into),
        client_id: join.client.client_id.into(),
        client_host: client_host(join.client),
        rebalance_timeout: join.parameters.rebalance_timeout,
        session_timeout: join.parameters.session_timeout,
        protocols: join.parameters.protocols.clone(),
        assignment: Bytes::new(),
        waiting: None,
        is_new: true,
    };
    let cause = RebalanceCause::Joined(member.name());
    rebalance::extend_initial_delay(group);
    group.add(member, &join.parameters.protocol_type);
    call.start_session(&group.id, &member_id, call.config.new_member_join_timeout);
    call.defer(group, &member_id, WaitingRequest::Join(join.id, join.client.api_version));
    // The member must already be in the group, because its rebalance timeout limits the initial delay.
    rebalance::prepare_or_complete(call, group, cause);
}

/// Updates the member from the request, and defers the response until the end of the join phase.
fn update_and_defer(
    call: &mut Call<'_>,
    group: &mut ClassicGroup,
    join: &Join<'_>,
    member_id: &MemberId,
) {
    call.defer(group, member_id, WaitingRequest::Join(join.id, join.client.api_version));
    group.update(member_id, |member| {
        member.protocols.clone_from(&join.parameters.protocols);
        member.rebalance_timeout = join.parameters.rebalance_timeout;
        member.session_timeout = join.parameters.session_timeout;
    });
}

/// Gives a new member ID to a static member that restarted, and fences the old ID (KIP-345).
fn replace_static_member(
    call: &mut Call<'_>,
    group: &mut ClassicGroup,
    join: &Join<'_>,
    old: &MemberId,
    new: &MemberId,
) {
    let old_leader = group.leader.clone();
    call.end_session(&group.id, old);
    let Some(before) = group.rename_member(old, new) else { return };
    call.reject_waiting(&before, ErrorCode::FencedInstanceId);
    if before.is_new {
        group.update(new, |member| member.is_new = false);
    }
    update_and_defer(call, group, join, new);
    match group.state() {
        GroupState::Stable if group.elect_protocol() == group.protocol => {
            group.update_subscriptions();
            call.append_group(group);
            call.complete_join(group, new, |group, member, version| {
                let can_skip = version >= SKIP_ASSIGNMENT_FROM;
                let is_leader = group.is_leader(&member.id);
                let mut response = generation_response(group, member, is_leader && can_skip);
                response.skip_assignment = is_leader && can_skip;
                if !can_skip {
                    // An older client cannot skip the assignment, so the response does not name it as leader.
                    response.leader = owned(old_leader.as_deref().unwrap_or_default());
                }
                response
            });
        }
        GroupState::PreparingRebalance(_) => rebalance::complete_if_all_joined(call, group),
        // During the sync phase, the group leader may already have assigned partitions to the old ID.
        _ => rebalance::prepare(call, group, RebalanceCause::Restarted(before.name())),
    }
}

fn parameters(request: &JoinGroupRequest<'_>, version: i16) -> JoinParameters {
    let mut protocols: Vec<(Arc<str>, Bytes)> = Vec::with_capacity(request.protocols.len());
    let mut names = BTreeSet::new();
    for protocol in &request.protocols {
        // If a protocol name is repeated, the first one applies.
        if names.insert(&*protocol.name) {
            let metadata = Bytes::copy_from_slice(&protocol.metadata);
            protocols.push((protocol.name.as_ref().into(), metadata));
        }
    }
    let session_timeout = duration(request.session_timeout_ms);
    let rebalance_timeout = match version {
        0 => session_timeout,
        _ => duration(request.rebalance_timeout_ms),
    };
    let protocol_type = request.protocol_type.as_ref().into();
    JoinParameters { protocol_type, protocols, rebalance_timeout, session_timeout }
}

pub(super) fn error_response(code: ErrorCode, member_id: &str) -> JoinGroupResponse<'static> {
    JoinGroupResponse {
        error_code: code.code(),
        member_id: owned(member_id),
        ..JoinGroupResponse::default()
    }
}

const UUID_STRING_BYTES: usize = 36;

/// The UUID in the format of `java.util.UUID.toString`, as in Kafka's member IDs.
fn uuid_string(uuid: Uuid) -> String {
    let n = u128::from_be_bytes(uuid.0);
    format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        n >> 96,
        (n >> 80) & 0xFFFF,
        (n >> 64) & 0xFFFF,
        (n >> 48) & 0xFFFF,
        n & 0xFFFF_FFFF_FFFF
    )
}
