//! LeaveGroup: removes members from a group.

use std::sync::Arc;

use chronik_protocol::messages::{
    LeaveGroupRequest, LeaveGroupResponse, MemberIdentity, MemberResponse,
};
use chronik_types::ErrorCode;

use super::group::{ClassicGroup, GroupState};
use super::member::Member;
use super::rebalance;
use crate::group::call::Call;
use crate::group::consumer::classic_members;
use crate::group::rebalance_report::RebalanceCause;
use crate::group::state::Groups;
use crate::group::{Effects, GroupShard, GroupType, MemberId, owned};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

/// From this version on, a request contains several members.
const BATCH_FROM: i16 = 3;

impl Request<GroupShard> for LeaveGroupRequest<'_> {
    type Response = LeaveGroupResponse<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let response = match self.group_id.is_empty() {
                true => error_response(ErrorCode::InvalidGroupId),
                false => leave_group(call, groups, self, client.api_version),
            };
            call.respond(id, response);
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        error_response(code)
    }
}

impl Response for LeaveGroupResponse<'static> {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = error_response(failure.code());
    }
}

fn leave_group(
    call: &mut Call<'_>,
    groups: &mut Groups,
    request: &LeaveGroupRequest<'_>,
    version: i16,
) -> LeaveGroupResponse<'static> {
    let one = [MemberIdentity { member_id: request.member_id.clone(), ..Default::default() }];
    let is_batch = version >= BATCH_FROM;
    let members = if is_batch { &request.members[..] } else { &one };
    let mut codes = vec![ErrorCode::UnknownMemberId; members.len()];
    let mut group = groups.get_mut(&*request.group_id);
    if let Some(group) = group.take_if(|group| group.membership.group_type() == GroupType::Consumer)
    {
        codes = classic_members::leave(call, group, members);
    } else if let Some(group) = group.and_then(|group| group.get_mut::<ClassicGroup>()) {
        let mut left = None;
        for (code, member) in codes.iter_mut().zip(members) {
            *code = match leave(call, group, member) {
                Ok(member) => {
                    left = left.or(member);
                    ErrorCode::None
                }
                Err(code) => code,
            };
        }
        match (group.state(), left) {
            (GroupState::CompletingRebalance | GroupState::Stable, Some(member)) => {
                rebalance::prepare(call, group, RebalanceCause::Left(member.name()));
            }
            _ => rebalance::complete_if_all_joined(call, group),
        }
    }
    let mut response = LeaveGroupResponse::default();
    if is_batch {
        let results = codes.iter().zip(members).map(|(code, member)| MemberResponse {
            member_id: owned(&member.member_id),
            group_instance_id: member.group_instance_id.as_deref().map(owned),
            error_code: code.code(),
        });
        response.members = results.collect();
    } else if let Some(code) = codes.first() {
        response.error_code = code.code();
    }
    response
}

/// Removes a member. Returns it, unless it had only a pending member ID.
fn leave(
    call: &mut Call<'_>,
    group: &mut ClassicGroup,
    identity: &MemberIdentity<'_>,
) -> Result<Option<Arc<Member>>, ErrorCode> {
    let instance = identity.group_instance_id.as_deref();
    let member = if identity.member_id.is_empty() {
        // An admin client removes a static member by its instance ID only.
        let member = instance.and_then(|instance| group.static_member(instance));
        MemberId::clone(member.ok_or(ErrorCode::UnknownMemberId)?)
    } else if group.pending_members.contains_key(&*identity.member_id) {
        remove_pending_member(call, group, &identity.member_id);
        return Ok(None);
    } else {
        MemberId::clone(&group.validate_member(&identity.member_id, instance)?.id)
    };
    Ok(call.remove_member(group, &member, ErrorCode::UnknownMemberId))
}

/// Removes a member ID that no JoinGroup has used yet.
pub(super) fn remove_pending_member(call: &mut Call<'_>, group: &mut ClassicGroup, member: &str) {
    if group.pending_members.remove(member).is_some() {
        call.end_session(&group.id, &member.into());
    }
}

fn error_response(code: ErrorCode) -> LeaveGroupResponse<'static> {
    LeaveGroupResponse { error_code: code.code(), ..LeaveGroupResponse::default() }
}
