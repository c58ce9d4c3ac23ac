//! CreateTopics.

use chronik_controller::{
    CreatableTopic, CreateTopicResult, CreateTopics, ReplicaAssignment, Request, Response,
};
use chronik_core::controller::code_of;
use chronik_protocol::messages::{
    self, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use chronik_types::{BrokerId, ErrorCode, TopicId};

use crate::Broker;
use crate::request::context::RequestContext;

/// The first version with an error for an exceeded mutation quota.
const WITH_QUOTA_ERROR: i16 = 6;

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
