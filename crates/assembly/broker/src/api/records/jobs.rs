//! The private APIs with which the HTTP proxy serves queues. Their locks belong to a user and a delivery, so they outlive
//! connections, tokens and the node of the proxy.

#[cfg(test)]
mod layout_tests;
pub(crate) mod receive;
pub(crate) mod settle;

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_coordinator_runtime::share_groups;
use chronik_features::queues::jobs::depth::{self, Depth};
use chronik_metadata::{GroupFeature, Topic};
use chronik_protocol::messages::{
    CountJobsRequest, CountJobsResponse, OpenQueueRequest, OpenQueueResponse,
};
use chronik_security::acl::Operation;
use chronik_types::{ErrorCode, Offset, TopicId, TopicPartition};

use crate::api::groups::is_enabled;
use crate::request::context::RequestContext;

/// Handles OpenQueue.
pub(crate) async fn open(
    ctx: &RequestContext,
    request: OpenQueueRequest<'_>,
) -> OpenQueueResponse<'static> {
    let opened = async {
        let topic = find_topic(ctx, TopicId(request.topic_id), Operation::Read)?;
        let group = Arc::from(&*request.group_id);
        let first_offsets = Vec::from_iter(request.first_offsets.iter().copied().map(Offset));
        share_groups::open_topic(&ctx.broker.coordinators, &group, &topic, &first_offsets).await
    };

    let (code, message) = match opened.await {
        Ok(()) => (ErrorCode::None, None),
        // A missing group would have been created.
        Err(ErrorCode::GroupIdNotFound) => (ErrorCode::InconsistentGroupProtocol, None),
        Err(code @ ErrorCode::UnknownServerError) => {
            (code, Some("The state of the group is lost; set its start with `chronik group seek`."))
        }
        Err(code @ ErrorCode::UnsupportedVersion) => (code, Some("Share groups are not enabled.")),
        Err(code @ ErrorCode::PolicyViolation) => (
            code,
            Some("The broker has too many groups; delete some, or increase group.max.count."),
        ),
        Err(code) => (code, None),
    };
    OpenQueueResponse {
        error_code: code.code(),
        error_message: message.map(Into::into),
        ..Default::default()
    }
}

/// Handles CountJobs.
pub(crate) async fn count(
    ctx: &RequestContext,
    request: CountJobsRequest<'_>,
) -> CountJobsResponse {
    let counted = async {
        let topic = find_topic(ctx, TopicId(request.topic_id), Operation::Describe)?;
        let group = Arc::from(&*request.group_id);
        let partitions = existing_partitions(&topic, &request.partitions)?;
        depth::of(&ctx.broker.features.queues, &group, &partitions).await
    };

    let mut response = CountJobsResponse::default();
    match counted.await {
        Ok(depths) => {
            for Depth { waiting, in_flight, delayed } in depths {
                response.waiting += waiting;
                response.in_flight += in_flight;
                response.delayed += delayed;
            }
        }
        Err(code) => response.error_code = code.code(),
    }
    response
}

/// Checks that share groups are enabled, and that the client has this right on the topic.
fn find_topic(
    ctx: &RequestContext,
    id: TopicId,
    operation: Operation,
) -> Result<Arc<Topic>, ErrorCode> {
    if !is_enabled(&ctx.broker, GroupFeature::ShareGroups) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let topic = ctx.broker.committed.borrow().image.topic(id).cloned();
    let topic = topic.ok_or(ErrorCode::UnknownTopicId)?;
    ctx.check_topic(operation, &topic.name, TopicId::default())?;
    Ok(topic)
}

/// Each of these partitions once.
fn existing_partitions(topic: &Topic, indexes: &[i32]) -> Result<Vec<TopicPartition>, ErrorCode> {
    // The client can know of a new partition before this broker does.
    if indexes.iter().any(|index| topic.partitions.get(*index).is_none()) {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    let distinct = BTreeSet::from_iter(indexes.iter().copied());
    Ok(distinct
        .into_iter()
        .map(|partition| TopicPartition { topic_id: topic.id, partition })
        .collect())
}
