//! LeaveGroup: removes members from a group.

use chronik_protocol::messages::{
    LeaveGroupRequest, LeaveGroupResponse, MemberIdentity, MemberResponse,
};
use chronik_types::ErrorCode;

use super::call::Call;
use super::classic_group::{Group, GroupState};
use super::member::Member;
use super::rebalance_report::RebalanceCause;
use super::shard::Groups;
use super::{Effects, GroupShard, MemberId, owned, rebalance};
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
    if let Some(group) = groups.get_mut(&*request.group_id) {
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
    group: &mut Group,
    identity: &MemberIdentity<'_>,
) -> Result<Option<Member>, ErrorCode> {
    let instance = identity.group_instance_id.as_deref();
    let member = if identity.member_id.is_empty() {
        // An admin client removes a static member by its instance ID only.
        let member = instance.and_then(|instance| group.static_member(instance));
        MemberId::clone(member.ok_or(ErrorCode::UnknownMemberId)?)
    } else if group.pending_members.contains(&*identity.member_id) {
        remove_pending_member(call, group, &identity.member_id);
        return Ok(None);
    } else {
        MemberId::clone(&group.validate_member(&identity.member_id, instance)?.id)
    };
    Ok(call.remove_member(group, &member, ErrorCode::UnknownMemberId))
}

/// Removes a member ID that no JoinGroup has used yet.
pub(super) fn remove_pending_member(call: &mut Call<'_>, group: &mut Group, member: &str) {
    if let Some(member) = group.pending_members.take(member) {
        call.end_session(group, &member);
    }
}

fn error_response(code: ErrorCode) -> LeaveGroupResponse<'static> {
    LeaveGroupResponse { error_code: code.code(), ..LeaveGroupResponse::default() }
}
