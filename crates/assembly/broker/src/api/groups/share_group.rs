//! ShareGroupHeartbeat and ShareGroupDescribe: the members of share groups.

use std::sync::Arc;

use chronik_coordinator::group::{DescribeShareGroup, GroupError};
use chronik_features::queues::jobs::workers;
use chronik_metadata::{GroupFeature, MetadataImage, Topic};
use chronik_protocol::messages::{
    DescribedAssignment, DescribedTopicPartitions, ShareGroupDescribeMember,
    ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
};
use chronik_types::ErrorCode;

use super::describe::describe_each;
use super::is_enabled;
use crate::HTTP_CLIENT_ID;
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
    let mut groups =
        describe_each(ctx, GroupFeature::ShareGroups, ids, with_operations, DescribeShareGroup)
            .await;

    let found = groups.iter().filter(|group| group.error_code == ErrorCode::None.code());
    let found = found.map(|group| group.group_id.to_string()).collect();
    let worked = workers::in_cluster(&ctx.broker.features.queues, found).await;
    let image = ctx.broker.image();
    for group in &mut groups {
        let of_group = worked.iter().filter(|one| one.group == group.group_id);
        let topics = Vec::from_iter(of_group.filter_map(|one| image.topic_named(&one.topic)));
        if !topics.is_empty() {
            group.group_state = "Stable".into();
            group.members.push(http_member(&topics, group.group_epoch));
        }
    }
    ShareGroupDescribeResponse { groups, ..Default::default() }
}

/// One member that stands for all workers over HTTP. Without it, operators and tools would take their group for unused.
fn http_member(topics: &[&Arc<Topic>], epoch: i32) -> ShareGroupDescribeMember<'static> {
    let assigned = |topic: &&Arc<Topic>| DescribedTopicPartitions {
        topic_id: topic.id.0,
        topic_name: topic.name.to_string().into(),
        partitions: (0..).take(topic.partitions.len()).collect(),
    };
    ShareGroupDescribeMember {
        member_id: "http-workers".into(),
        rack_id: None,
        member_epoch: epoch,
        client_id: HTTP_CLIENT_ID.into(),
        client_host: "any node".into(),
        subscribed_topic_names: topics.iter().map(|topic| topic.name.to_string().into()).collect(),
        assignment: DescribedAssignment { topic_partitions: topics.iter().map(assigned).collect() },
    }
}
