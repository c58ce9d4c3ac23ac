//! Heartbeat: renews the session of a member and reports a rebalance.

use chronik_protocol::messages::{HeartbeatRequest, HeartbeatResponse};
use chronik_types::ErrorCode;

use super::Effects;
use super::GroupShard;
use super::call::Call;
use super::shard::Groups;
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
    groups: &Groups,
    request: &HeartbeatRequest<'_>,
) -> Result<(), ErrorCode> {
    if request.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let group = groups.get(&*request.group_id).ok_or(ErrorCode::UnknownMemberId)?;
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
