//! CreateTopics and automatic topic creation.

use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{
    CreatableTopic, CreateTopicResult, CreateTopics, ReplicaAssignment, Request, Response,
};
use chronik_protocol::messages::{
    self, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use chronik_types::internal_topics::{AUDIT, CONSUMER_OFFSETS, HISTORY, TRANSACTION_STATE};
use chronik_types::{BrokerId, ErrorCode, TopicId};

use crate::Broker;
use crate::controller::{ControllerError, code_of};
use crate::request::context::RequestContext;

/// The first version with an error for an exceeded mutation quota.
const WITH_QUOTA_ERROR: i16 = 6;
/// Timeout for automatic topic creation.
const AUTO_CREATE_TIMEOUT: Duration = Duration::from_secs(15);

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
    let request = Request::CreateTopics(change);
    let (response, throttle_time_ms) = ctx.send_limited(request, deadline).await;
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

/// Creates topics that a client requested by name, with the defaults of the broker. Errors are only logged,
/// because the client retries its request.
pub(crate) async fn auto_create(ctx: &RequestContext, names: Vec<String>) {
    let broker = &ctx.broker;
    let mut topics = Vec::with_capacity(names.len());
    for name in names {
        topics.push(match name.as_str() {
            AUDIT | HISTORY | CONSUMER_OFFSETS | TRANSACTION_STATE => internal_topic(broker, &name),
            _ => CreatableTopic {
                name,
                topic_id: TopicId(broker.env.rng.uuid()),
                num_partitions: -1,
                replication_factor: -1,
                ..Default::default()
            },
        });
    }
    // The client sends its request again, so exceeding the quota can be an error.
    let change = CreateTopics { topics, validate_only: false, client: ctx.mutating_client(0) };
    let deadline = broker.env.clock.monotonic().after(AUTO_CREATE_TIMEOUT);
    log_failures(ctx.send_limited(Request::CreateTopics(change), deadline).await.0);
}

/// Creates a topic of this cluster, such as `__consumer_offsets`.
pub(crate) async fn create_internal_topic(broker: &Arc<Broker>, name: &str) {
    let topics = vec![internal_topic(broker, name)];
    let change = CreateTopics { topics, validate_only: false, client: None };
    let deadline = broker.env.clock.monotonic().after(AUTO_CREATE_TIMEOUT);
    log_failures(broker.controller.send(Request::CreateTopics(change), deadline).await);
}

fn internal_topic(broker: &Broker, name: &str) -> CreatableTopic {
    let image = broker.committed.borrow().image.clone();
    let topic_id = TopicId(broker.env.rng.uuid());
    let options = broker.options.controller();
    match name {
        TRANSACTION_STATE => chronik_controller::transaction_state(&options, &image, topic_id),
        AUDIT => chronik_controller::audit_log(&options, &image, topic_id),
        HISTORY => chronik_controller::event_log(&options, &image, topic_id),
        _ => chronik_controller::consumer_offsets(&options, &image, topic_id),
    }
}

fn log_failures(response: Result<Response, ControllerError>) {
    match response {
        Ok(Response::CreateTopics(Ok(results))) => {
            for result in results {
                if let Err(error) = result.result
                    && error.code != ErrorCode::TopicAlreadyExists
                {
                    tracing::warn!(topic = result.name, %error, "failed to create a topic automatically");
                }
            }
        }
        Ok(Response::CreateTopics(Err(error))) => {
            tracing::warn!(%error, "failed to create topics automatically");
        }
        Ok(_) | Err(ControllerError::RightsChanged) => {}
        Err(error) => tracing::warn!(%error, "failed to create topics automatically"),
    }
}
