//! ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848), and the matching of subscription patterns.

use chronik_coordinator::group::{
    ConsumerGroupHeartbeat, DescribeConsumerGroup, GroupError, HeartbeatOutcome, PatternMatches,
    PatternQuery,
};
use chronik_metadata::GroupFeature;
use chronik_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
};
use chronik_security::acl::Operation;
use chronik_types::{ErrorCode, Uuid};

use super::describe::describe_each;
use super::is_enabled;
use crate::request::context::RequestContext;

/// Handles ConsumerGroupHeartbeat.
pub(crate) async fn heartbeat(
    ctx: &RequestContext,
    request: ConsumerGroupHeartbeatRequest<'_>,
) -> ConsumerGroupHeartbeatResponse<'static> {
    let broker = &ctx.broker;
    if !is_enabled(broker, GroupFeature::ConsumerGroups) {
        return GroupError::from(ErrorCode::UnsupportedVersion).into();
    }

    // Only a request of version 0 can lack a member ID.
    let member_uuid =
        if request.member_id.is_empty() { broker.env.rng.uuid() } else { Uuid::default() };
    let mut matches = None;
    // The loop runs at most twice: a heartbeat with the matches of its pattern gets a response.
    loop {
        let heartbeat =
            ConsumerGroupHeartbeat { request: &request, member_uuid, matches: matches.as_ref() };
        match broker
            .coordinators
            .groups
            .request(&broker.coordinators, ctx.into(), &request.group_id, &heartbeat)
            .await
        {
            HeartbeatOutcome::Response(response, query) => {
                if let Some(query) = query {
                    tokio::spawn(refresh(ctx.clone(), query));
                }
                return response;
            }
            HeartbeatOutcome::NewPattern(query) => match run(ctx.clone(), query).await {
                Ok(matched) => matches = Some(matched),
                Err(error) => return error.into(),
            },
        }
    }
}

/// Sends the current matches of a pattern to its group. After a failure, the group repeats the query.
async fn refresh(ctx: RequestContext, query: PatternQuery) {
    if let Ok(matches) = run(ctx.clone(), query).await {
        let broker = &ctx.broker;
        broker
            .coordinators
            .groups
            .request(&broker.coordinators, (&ctx).into(), &matches.group, &matches)
            .await;
    }
}

/// Runs a query with the rights of the client, on a thread that serves no requests.
async fn run(ctx: RequestContext, query: PatternQuery) -> Result<PatternMatches, GroupError> {
    let slot = ctx.broker.pattern_slots.clone().acquire_owned().await;
    let image = ctx.broker.image();
    let work = move || {
        // The thread continues if the client disconnects.
        let _slot = slot;
        query.run(&image, |topic| ctx.allows_topic(Operation::Describe, topic))
    };
    chronik_env::background(work).await
}

/// Handles ConsumerGroupDescribe.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: ConsumerGroupDescribeRequest<'_>,
) -> ConsumerGroupDescribeResponse<'static> {
    let ids = &request.group_ids;
    let with_operations = request.include_authorized_operations;
    let groups = describe_each(
        ctx,
        GroupFeature::ConsumerGroups,
        ids,
        with_operations,
        DescribeConsumerGroup,
    )
    .await;
    ConsumerGroupDescribeResponse { groups, ..Default::default() }
}
