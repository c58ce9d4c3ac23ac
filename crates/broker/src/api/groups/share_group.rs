//! ShareGroupHeartbeat and ShareGroupDescribe: the members of share groups.

use chronik_coordinator::group::{DescribeShareGroup, GroupError};
use chronik_metadata::{GroupFeature, MetadataImage};
use chronik_protocol::messages::{
    ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
};
use chronik_types::ErrorCode;

use super::describe::describe_each;
use super::is_enabled;
use crate::request::context::RequestContext;

/// The image for a request; `None` if share groups are not enabled.
pub(super) fn enabled_image(ctx: &RequestContext) -> Option<MetadataImage> {
    let image = || ctx.broker.image();
    is_enabled(&ctx.broker, GroupFeature::ShareGroups).then(image)
}

/// Handles ShareGroupHeartbeat.
pub(crate) async fn heartbeat(
    ctx: &RequestContext,
    request: ShareGroupHeartbeatRequest<'_>,
) -> ShareGroupHeartbeatResponse<'static> {
    if !is_enabled(&ctx.broker, GroupFeature::ShareGroups) {
        return GroupError::from(ErrorCode::UnsupportedVersion).into();
    }
    ctx.broker
        .coordinators
        .groups
        .request(&ctx.broker.coordinators, ctx.into(), &request.group_id, &request)
        .await
}

/// Handles ShareGroupDescribe.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: ShareGroupDescribeRequest<'_>,
) -> ShareGroupDescribeResponse<'static> {
    let ids = &request.group_ids;
    let with_operations = request.include_authorized_operations;
    let groups =
        describe_each(ctx, GroupFeature::ShareGroups, ids, with_operations, DescribeShareGroup)
            .await;
    ShareGroupDescribeResponse { groups, ..Default::default() }
}
