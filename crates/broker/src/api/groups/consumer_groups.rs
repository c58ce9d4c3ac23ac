//! ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848), and the matching of subscription patterns.

use std::collections::BTreeSet;

use chronik_coordinator::Request as _;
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

use crate::Broker;
use crate::api::groups::group_admin::GROUP_OPERATIONS;
use crate::request::context::RequestContext;

/// Handles ConsumerGroupHeartbeat.
pub(crate) async fn heartbeat(
    ctx: &RequestContext,
    request: ConsumerGroupHeartbeatRequest<'_>,
) -> ConsumerGroupHeartbeatResponse<'static> {
    let broker = &ctx.broker;
    if !is_enabled(broker) {
        return GroupError::from(ErrorCode::UnsupportedVersion).into();
    }
    // Only a request of version 0 can lack a member ID.
    let member_uuid =
        if request.member_id.is_empty() { broker.env.rng.uuid() } else { Uuid::default() };
    let mut matches = None;
    // With matches, the shard asks for no others.
    loop {
        let heartbeat =
            ConsumerGroupHeartbeat { request: &request, member_uuid, matches: matches.as_ref() };
        match broker.groups.request(broker, ctx.into(), &request.group_id, &heartbeat).await {
            HeartbeatOutcome::Response(response, query) => {
                if let Some(query) = query {
                    tokio::spawn(refresh(ctx.clone(), query));
                }
                return response;
            }
            HeartbeatOutcome::NewPattern(query) => match run(ctx.clone(), query).await {
                Ok(found) => matches = Some(found),
                Err(error) => return error.into(),
            },
        }
    }
}

/// Sends the current matches of a pattern to its group. After a failure, the group repeats the query.
async fn refresh(ctx: RequestContext, query: PatternQuery) {
    if let Ok(matches) = run(ctx.clone(), query).await {
        let broker = &ctx.broker;
        broker.groups.request(broker, (&ctx).into(), &matches.group, &matches).await;
    }
}

/// Runs a query with the rights of the client, on a thread that serves no requests.
async fn run(ctx: RequestContext, query: PatternQuery) -> Result<PatternMatches, GroupError> {
    let slot = ctx.broker.pattern_slots.clone().acquire_owned().await;
    let image = ctx.broker.committed.borrow().image.clone();
    let work = move || {
        // The thread continues if the client disconnects.
        let _slot = slot;
        query.run(&image, |topic| ctx.allows_topic(Operation::Describe, topic))
    };
    chronik_env::background(work).await
}

/// Handles ConsumerGroupDescribe. The response contains each group once.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: ConsumerGroupDescribeRequest<'_>,
) -> ConsumerGroupDescribeResponse<'static> {
    let broker = &ctx.broker;
    let mut response = ConsumerGroupDescribeResponse::default();
    let mut seen = BTreeSet::new();
    for id in request.group_ids.iter().filter(|id| seen.insert(*id)) {
        let describe = DescribeConsumerGroup(id);
        let mut group = if !is_enabled(broker) {
            describe.error_response(ErrorCode::UnsupportedVersion, ctx.version)
        } else if id.is_empty() {
            describe.error_response(ErrorCode::InvalidGroupId, ctx.version)
        } else {
            broker.groups.request(broker, ctx.into(), id, &describe).await
        };
        if request.include_authorized_operations && group.error_code == ErrorCode::None.code() {
            group.authorized_operations = GROUP_OPERATIONS;
        }
        response.groups.push(group);
    }
    response
}

fn is_enabled(broker: &Broker) -> bool {
    let settings = &broker.options.groups.settings;
    settings.is_enabled(&broker.committed.borrow().image, GroupFeature::ConsumerGroups)
}
