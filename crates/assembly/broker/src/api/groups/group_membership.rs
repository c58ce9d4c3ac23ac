//! JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
//!
//! The responses to JoinGroup and SyncGroup are deferred: they can wait for other members without delaying
//! later requests of the connection.

use std::future::Future;

use chronik_coordinator::group::JoinGroup;
use chronik_coordinator::{Request, Response};
use chronik_coordinator_runtime::coordinator::PendingResponse;
use chronik_protocol::messages::{
    HeartbeatRequest, HeartbeatResponse, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest,
    LeaveGroupResponse, SyncGroupRequest, SyncGroupResponse,
};
use chronik_types::ErrorCode;

use crate::request::context::RequestContext;
use crate::request::handler::Deferred;

/// From this version on, SyncGroup must contain the protocol of the group.
const SYNC_PROTOCOL_FROM: i16 = 5;
/// From this version on, the protocol in a JoinGroup response can be null.
const NULLABLE_PROTOCOL_FROM: i16 = 7;

/// Handles JoinGroup.
pub(crate) async fn join(
    ctx: &RequestContext,
    request: JoinGroupRequest<'_>,
) -> Deferred<impl Future<Output = JoinGroupResponse<'static>> + Send + use<>> {
    let broker = &ctx.broker;
    let version = ctx.version;
    let join = JoinGroup { request: &request, member_uuid: broker.env.rng.uuid() };
    let error = |code| join.error_response(code, version);
    let submitted = broker
        .coordinators
        .groups
        .submit(&broker.coordinators, ctx.into(), &request.group_id, &join)
        .await;
    let (submitted, not_coordinator) = (submitted.map_err(error), error(ErrorCode::NotCoordinator));
    Deferred::Response(async move {
        let response = completed(submitted, not_coordinator).await;
        let is_error = response.error_code != ErrorCode::None.code();
        match is_error && version >= NULLABLE_PROTOCOL_FROM {
            true => JoinGroupResponse { protocol_name: None, ..response },
            false => response,
        }
    })
}

/// Handles SyncGroup.
pub(crate) async fn sync(
    ctx: &RequestContext,
    request: SyncGroupRequest<'_>,
) -> Deferred<impl Future<Output = SyncGroupResponse<'static>> + Send + use<>> {
    let broker = &ctx.broker;
    let error = |code| request.error_response(code, ctx.version);
    let has_protocol = request.protocol_type.is_some() && request.protocol_name.is_some();
    let submitted = if ctx.version >= SYNC_PROTOCOL_FROM && !has_protocol {
        Err(ErrorCode::InconsistentGroupProtocol)
    } else {
        broker
            .coordinators
            .groups
            .submit(&broker.coordinators, ctx.into(), &request.group_id, &request)
            .await
    };
    Deferred::Response(completed(submitted.map_err(error), error(ErrorCode::NotCoordinator)))
}

/// Waits for a response, or returns `not_coordinator` if another broker becomes the coordinator.
async fn completed<M: Response>(submitted: Result<PendingResponse<M>, M>, not_coordinator: M) -> M {
    match submitted {
        Ok(pending) => pending.response().await.unwrap_or(not_coordinator),
        Err(error) => error,
    }
}

/// Handles Heartbeat.
pub(crate) async fn heartbeat(
    ctx: &RequestContext,
    request: HeartbeatRequest<'_>,
) -> HeartbeatResponse {
    let broker = &ctx.broker;
    broker
        .coordinators
        .groups
        .request(&broker.coordinators, ctx.into(), &request.group_id, &request)
        .await
}

/// Handles LeaveGroup.
pub(crate) async fn leave(
    ctx: &RequestContext,
    request: LeaveGroupRequest<'_>,
) -> LeaveGroupResponse<'static> {
    let broker = &ctx.broker;
    broker
        .coordinators
        .groups
        .request(&broker.coordinators, ctx.into(), &request.group_id, &request)
        .await
}
