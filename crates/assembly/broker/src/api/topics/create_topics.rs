//! CreateTopics.

use std::time::Duration;

use chronik_controller::{
    AWAITS_BROKERS, CreatableTopic, CreateTopicResult, CreateTopics, ReplicaAssignment, Request,
    Response,
};
use chronik_core::controller::{ControllerError, code_of};
use chronik_protocol::messages::{
    self, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use chronik_types::{BrokerId, ErrorCode, Monotonic, TopicId};

use crate::Broker;
use crate::request::context::RequestContext;

/// The first version with an error for an exceeded mutation quota.
const WITH_QUOTA_ERROR: i16 = 6;
/// The longest pause before a postponed request is sent again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Handles CreateTopics.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: CreateTopicsRequest<'_>,
) -> CreateTopicsResponse<'static> {
    let broker = &ctx.broker;
    let deadline = broker.deadline(request.timeout_ms);
    let names: Vec<String> = request.topics.iter().map(|topic| topic.name.to_string()).collect();
    let topics = request.topics.into_iter().map(|t| creatable(broker, t)).collect();
    let client = ctx.mutating_client(WITH_QUOTA_ERROR);
    let change = CreateTopics { topics, validate_only: request.validate_only, client };
    let (response, throttle_time_ms) = send_until_brokers_join(ctx, change, deadline).await;
    let topics = match response {
        Ok(Response::CreateTopics(Ok(results))) => results.into_iter().map(result).collect(),
        Ok(Response::CreateTopics(Err(error))) => {
            names.into_iter().map(|name| failed(name, error.code, error.message.clone())).collect()
        }
        other => {
            let code = code_of(&other);
            names.into_iter().map(|name| failed(name, code, None)).collect()
        }
    };
    CreateTopicsResponse { throttle_time_ms, topics }
}

/// Repeats the request while the controller waits for further brokers, because most clients would not repeat it.
async fn send_until_brokers_join(
    ctx: &RequestContext,
    change: CreateTopics,
    deadline: Monotonic,
) -> (Result<Response, ControllerError>, i32) {
    loop {
        let sent = ctx.send_limited(Request::CreateTopics(change.clone()), deadline).await;
        let is_postponed = matches!(
            &sent.0,
            Ok(Response::CreateTopics(Err(error))) if error.code == AWAITS_BROKERS
        );

        // The reason must reach the client before its own timeout.
        if !is_postponed || ctx.broker.after(2 * RETRY_INTERVAL) >= deadline {
            return sent;
        }

        let mut committed = ctx.broker.committed.clone();
        committed.mark_unchanged();
        if let Ok(Err(_stopped)) = tokio::time::timeout(RETRY_INTERVAL, committed.changed()).await {
            return sent;
        }
    }
}

fn creatable(broker: &Broker, topic: messages::CreatableTopic<'_>) -> CreatableTopic {
    CreatableTopic {
        name: topic.name.into_owned(),
        topic_id: TopicId(broker.env.rng.uuid()),
        num_partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: topic
            .assignments
            .into_iter()
            .map(|a| ReplicaAssignment {
                partition: a.partition_index,
                brokers: a.broker_ids.into_iter().map(BrokerId).collect(),
            })
            .collect(),
        configs: topic
            .configs
            .into_iter()
            .map(|c| (c.name.into_owned(), c.value.map(|value| value.into_owned())))
            .collect(),
    }
}

fn result(result: CreateTopicResult) -> CreatableTopicResult<'static> {
    let created = match result.result {
        Ok(created) => created,
        Err(error) => return failed(result.name, error.code, error.message),
    };
    let configs = created.configs.iter().map(|config| CreatableTopicConfigs {
        name: config.name.clone(),
        value: config.value.clone(),
        read_only: false,
        config_source: config.source,
        is_sensitive: config.is_sensitive,
    });
    CreatableTopicResult {
        name: result.name.into(),
        topic_id: created.topic_id.0,
        error_code: ErrorCode::None.code(),
        error_message: None,
        num_partitions: created.num_partitions,
        replication_factor: created.replication_factor,
        configs: Some(configs.collect()),
        ..Default::default()
    }
}

fn failed(name: String, code: ErrorCode, message: Option<String>) -> CreatableTopicResult<'static> {
    CreatableTopicResult {
        name: name.into(),
        error_code: code.code(),
        error_message: message.map(Into::into),
        ..Default::default()
    }
}
