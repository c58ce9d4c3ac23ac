//! StreamsGroupHeartbeat, StreamsGroupDescribe and StreamsGroupTopologyDescriptionUpdate (KIP-1071, KIP-1331), and
//! the creation of the internal topics of an application.

use std::time::Duration;

use chronik_controller::{
    CreatableTopic, CreateTopics, Request, Response, is_internal, validate_topic_name,
};
use chronik_coordinator::Request as _;
use chronik_coordinator::group::DescribeStreamsGroup;
use chronik_metadata::GroupFeature;
use chronik_protocol::messages::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse, StreamsGroupTopologyDescriptionUpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse, StreamsTopicInfo,
};
use chronik_types::internal_topics::is_internal_log;
use chronik_types::{ErrorCode, TopicId};

use super::describe::describe_each;
use super::is_enabled;
use crate::authorization::described_groups::DescribedGroup;
use crate::authorization::streams_groups::topology_topics;
use crate::request::context::RequestContext;

/// The time for which a heartbeat waits for the creation of topics. The next heartbeat tries again.
const CREATION_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of topics that a message names.
const NAMES_MAX: usize = 3;
/// The status of a topology description that the broker does not have.
const NOT_STORED: i8 = 1;

/// Handles StreamsGroupHeartbeat.
pub(crate) async fn heartbeat(
    ctx: &RequestContext,
    request: StreamsGroupHeartbeatRequest<'_>,
) -> StreamsGroupHeartbeatResponse<'static> {
    let broker = &ctx.broker;
    if !is_enabled(broker, GroupFeature::StreamsGroups) {
        return request.error_response(ErrorCode::UnsupportedVersion, ctx.version).response;
    }
    if let Some(message) = unusable_topics(&request) {
        let error = request.error_response(ErrorCode::StreamsInvalidTopology, ctx.version);
        return StreamsGroupHeartbeatResponse {
            error_message: Some(message.into()),
            ..error.response
        };
    }

    let mut outcome = broker
        .coordinators
        .groups
        .request(&broker.coordinators, ctx.into(), &request.group_id, &request)
        .await;

    // With the clone, a change of rights does not repeat the heartbeat, which has had its effect.
    if !outcome.missing_topics.is_empty()
        && let Some(reason) = create_topics(&ctx.clone(), &outcome.missing_topics).await
    {
        outcome.add_creation_failure(&reason);
    }
    outcome.response
}

/// The reason why no application can use the topics of the request.
fn unusable_topics(request: &StreamsGroupHeartbeatRequest<'_>) -> Option<String> {
    let select = |is_unusable: fn(&str) -> bool| {
        let names = topology_topics(request).filter(|name| is_unusable(name)).take(NAMES_MAX);
        let names: Vec<_> = names.map(|name| format!("'{name:.300}'")).collect();
        (!names.is_empty()).then(|| names.join(", "))
    };

    if let Some(names) = select(|name| is_internal(name) && !is_internal_log(name)) {
        return Some(format!("A topology cannot use the internal topics {names}."));
    }
    let names = select(|name| validate_topic_name(name).is_err())?;
    Some(format!("The topology has the invalid topic names {names}."))
}

/// Creates topics with the rights and the quota of the client. Returns the reason for a failure.
async fn create_topics(ctx: &RequestContext, topics: &[StreamsTopicInfo<'_>]) -> Option<String> {
    let denied = ctx.denied_creations(topics.iter().map(|topic| &*topic.name).collect());
    if !denied.is_empty() {
        let names: Vec<_> = denied.into_iter().take(NAMES_MAX).collect();
        return Some(format!("Unauthorized to CREATE on topics {}.", names.join(", ")));
    }

    let env = &ctx.broker.env;
    let topics = topics.iter().map(|topic| CreatableTopic {
        name: topic.name.to_string(),
        topic_id: TopicId(env.rng.uuid()),
        num_partitions: topic.partitions,
        replication_factor: if topic.replication_factor == 0 {
            -1
        } else {
            topic.replication_factor
        },
        assignments: Vec::new(),
        configs: (topic.topic_configs.iter())
            .map(|config| (config.key.to_string(), Some(config.value.to_string())))
            .collect(),
    });
    let client = ctx.mutating_client(0);
    let change = Request::CreateTopics(CreateTopics {
        topics: topics.collect(),
        validate_only: false,
        client,
    });

    let deadline = env.clock.monotonic().after(CREATION_TIMEOUT);
    let failure = match ctx.send_limited(change, deadline).await.0 {
        Ok(Response::CreateTopics(Ok(results))) => {
            let failures = results.into_iter().filter_map(|topic| {
                // The heartbeat of another member can have created the topic.
                let error = topic
                    .result
                    .err()
                    .filter(|error| error.code != ErrorCode::TopicAlreadyExists)?;
                Some(format!("{} ({error})", topic.name))
            });
            failures.take(NAMES_MAX).collect::<Vec<_>>().join(", ")
        }
        Ok(Response::CreateTopics(Err(error))) => error.to_string(),
        Ok(_) => String::new(),
        Err(error) => error.to_string(),
    };
    (!failure.is_empty()).then(|| format!("Creation failed: {failure}."))
}

/// Handles StreamsGroupDescribe.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: StreamsGroupDescribeRequest<'_>,
) -> StreamsGroupDescribeResponse<'static> {
    let ids = &request.group_ids;
    let with_operations = request.include_authorized_operations;
    let mut groups =
        describe_each(ctx, GroupFeature::StreamsGroups, ids, with_operations, DescribeStreamsGroup)
            .await;
    if request.include_topology_description {
        for group in groups.iter_mut().filter(|group| group.is_found()) {
            group.topology_description_status = NOT_STORED;
        }
    }
    StreamsGroupDescribeResponse { groups, ..Default::default() }
}

/// Handles StreamsGroupTopologyDescriptionUpdate, as Kafka does without a plug-in. No heartbeat asks for it.
pub(crate) async fn update_description(
    _: &RequestContext,
    _: StreamsGroupTopologyDescriptionUpdateRequest<'_>,
) -> StreamsGroupTopologyDescriptionUpdateResponse<'static> {
    StreamsGroupTopologyDescriptionUpdateResponse {
        error_code: ErrorCode::UnsupportedVersion.code(),
        error_message: Some("The broker does not store descriptions of topologies.".into()),
        ..Default::default()
    }
}
