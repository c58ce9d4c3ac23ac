//! SyncGroup: distributes the assignment that the group leader computed.

use std::borrow::Cow;
use std::collections::HashMap;

use bytes::Bytes;
use chronik_protocol::messages::{SyncGroupRequest, SyncGroupResponse};
use chronik_types::ErrorCode;

use super::group::{ClassicGroup, GroupState};
use super::member::{Member, WaitingRequest};
use super::rebalance;
use crate::group::call::Call;
use crate::group::consumer::classic_members;
use crate::group::deadline::Timer;
use crate::group::state::Groups;
use crate::group::{Effects, GroupId, GroupShard, MemberId, owned};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

impl Request<GroupShard> for SyncGroupRequest<'_> {
    type Response = SyncGroupResponse<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            if let Err(code) = sync_group(call, groups, id, self) {
                call.respond(id, error_response(code));
            }
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        error_response(code)
    }
}

impl Response for SyncGroupResponse<'static> {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = error_response(failure.code());
    }
}

fn sync_group(
    call: &mut Call<'_>,
    groups: &mut Groups,
    id: RequestId<SyncGroupResponse<'static>>,
    request: &SyncGroupRequest<'_>,
) -> Result<(), ErrorCode> {
    if request.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let group = groups.get_mut(&*request.group_id).ok_or(ErrorCode::UnknownMemberId)?;
    if let Some(consumers) = group.get() {
        let response = classic_members::sync(call, consumers, request)?;
        call.respond(id, response);
        return Ok(());
    }
    let group = group.get_mut::<ClassicGroup>().ok_or(ErrorCode::UnknownMemberId)?;
    let member = group.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
    let member = MemberId::clone(&member.id);
    if request.generation_id != group.generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    let differs = |requested: &Option<Cow<'_, str>>, actual: Option<&str>| {
        requested.as_deref().is_some_and(|requested| Some(requested) != actual)
    };
    if differs(&request.protocol_type, group.protocol_type.as_deref())
        || differs(&request.protocol_name, group.protocol.as_deref())
    {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }
    match group.state() {
        GroupState::Empty => Err(ErrorCode::UnknownMemberId),
        GroupState::PreparingRebalance(_) => Err(ErrorCode::RebalanceInProgress),
        GroupState::CompletingRebalance => {
            mark_synced(call, group, &member);
            call.defer(group, &member, WaitingRequest::Sync(id));
            if group.is_leader(&member) {
                assign(call, group, request);
            }
            Ok(())
        }
        GroupState::Stable => {
            mark_synced(call, group, &member);
            if let Some(member) = group.member(&member) {
                call.respond(id, assignment_response(group, member));
            }
            Ok(())
        }
    }
}

fn mark_synced(call: &mut Call<'_>, group: &mut ClassicGroup, member: &MemberId) {
    group.unsynced.remove(member);
    if group.unsynced.is_empty() {
        call.timers.cancel(Timer::Sync(GroupId::clone(&group.id)));
    }
}

/// Appends the assignment by the group leader and responds to all waiting members.
fn assign(call: &mut Call<'_>, group: &mut ClassicGroup, request: &SyncGroupRequest<'_>) {
    let mut assigned: HashMap<&str, &[u8]> =
        request.assignments.iter().map(|to| (&*to.member_id, &*to.assignment)).collect();
    let members: Vec<_> = group.members().map(|member| MemberId::clone(&member.id)).collect();
    for member in &members {
        let assignment = assigned.remove(&**member).map(Bytes::copy_from_slice);
        group.set_assignment(member, assignment.unwrap_or_default());
    }
    group.transition_to(GroupState::Stable, call.now.wall);
    rebalance::report(call, group);
    call.append_group(group);
    call.schedule_expiry_check(&group.id);
    for member in &members {
        call.complete_sync(group, member, assignment_response);
    }
}

fn assignment_response(group: &ClassicGroup, member: &Member) -> SyncGroupResponse<'static> {
    SyncGroupResponse {
        protocol_type: group.protocol_type.as_deref().map(owned),
        protocol_name: group.protocol.as_deref().map(owned),
        assignment: Cow::Owned(member.assignment.to_vec()),
        ..SyncGroupResponse::default()
    }
}

pub(super) fn error_response(code: ErrorCode) -> SyncGroupResponse<'static> {
    SyncGroupResponse { error_code: code.code(), ..SyncGroupResponse::default() }
}
