//! ShareGroupHeartbeat and ShareGroupDescribe: the members of share groups.

use std::collections::BTreeSet;

use chronik_coordinator::group::{DescribeShareGroup, GroupError};
use chronik_metadata::{GroupFeature, MetadataImage};
use chronik_protocol::messages::{
    ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupDescribedGroup,
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use chronik_types::ErrorCode;

use super::group_admin::GROUP_OPERATIONS;
use crate::request::context::RequestContext;

/// The image for a request; `None` if share groups are not enabled.
pub(super) fn enabled_image(ctx: &RequestContext) -> Option<MetadataImage> {
    let image = ctx.broker.committed.borrow().image.clone();
    ctx.broker
        .options
        .groups
        .settings
        .is_enabled(&image, GroupFeature::ShareGroups)
        .then_some(image)
}

/// Handles ShareGroupHeartbeat.
pub(crate) async fn heartbeat(
    ctx: &RequestContext,
    request: ShareGroupHeartbeatRequest<'_>,
) -> ShareGroupHeartbeatResponse<'static> {
    if enabled_image(ctx).is_none() {
        return GroupError::from(ErrorCode::UnsupportedVersion).into();
    }
    ctx.broker.groups.request(&ctx.broker, ctx.into(), &request.group_id, &request).await
}

/// Handles ShareGroupDescribe. The response contains each group once.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: ShareGroupDescribeRequest<'_>,
) -> ShareGroupDescribeResponse<'static> {
    let (broker, is_enabled) = (&ctx.broker, enabled_image(ctx).is_some());
    let mut response = ShareGroupDescribeResponse::default();
    let mut seen = BTreeSet::new();
    for id in request.group_ids.iter().filter(|id| seen.insert(*id)) {
        let refused = |code: ErrorCode| ShareGroupDescribedGroup {
            group_id: id.to_string().into(),
            error_code: code.code(),
            ..Default::default()
        };
        let mut group = match is_enabled {
            false => refused(ErrorCode::UnsupportedVersion),
            true if id.is_empty() => refused(ErrorCode::InvalidGroupId),
            true => broker.groups.request(broker, ctx.into(), id, &DescribeShareGroup(id)).await,
        };
        if request.include_authorized_operations && group.error_code == ErrorCode::None.code() {
            group.authorized_operations = GROUP_OPERATIONS;
        }
        response.groups.push(group);
    }
    response
}
