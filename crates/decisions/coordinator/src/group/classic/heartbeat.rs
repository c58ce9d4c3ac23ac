//! Heartbeat: renews the session of a member and reports a rebalance.

use chronik_protocol::messages::{HeartbeatRequest, HeartbeatResponse};
use chronik_types::ErrorCode;

use super::group::ClassicGroup;
use crate::group::call::Call;
use crate::group::consumer::{ConsumerGroup, classic_members};
use crate::group::state::Groups;
use crate::group::{Effects, GroupShard};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

impl Request<GroupShard> for HeartbeatRequest<'_> {
    type Response = HeartbeatResponse;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<HeartbeatResponse>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let code = heartbeat(call, groups, self).err().unwrap_or(ErrorCode::None);
            call.respond_immediately(id, response(code));
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> HeartbeatResponse {
        match code {
            // After an error the member would rejoin, so every load would cause a rebalance.
            ErrorCode::CoordinatorLoadInProgress => response(ErrorCode::None),
            code => response(code),
        }
    }
}

impl Response for HeartbeatResponse {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = response(failure.code());
    }
}

fn heartbeat(
    call: &mut Call<'_>,
    groups: &mut Groups,
    request: &HeartbeatRequest<'_>,
) -> Result<(), ErrorCode> {
    if request.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let id = &*request.group_id;
    let Some(group) = groups.get(id).and_then(|group| group.get::<ClassicGroup>()) else {
        let consumers = groups.get_mut(id).and_then(|group| group.get_mut::<ConsumerGroup>());
        return classic_members::heartbeat(
            call,
            consumers.ok_or(ErrorCode::UnknownMemberId)?,
            request,
        );
    };
    group.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
    if request.generation_id != group.generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    call.renew_session(group, &request.member_id);
    if group.is_preparing() { Err(ErrorCode::RebalanceInProgress) } else { Ok(()) }
}

fn response(code: ErrorCode) -> HeartbeatResponse {
    HeartbeatResponse { error_code: code.code(), ..HeartbeatResponse::default() }
}
