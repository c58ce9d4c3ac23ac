//! CreatePartitions: adds partitions to existing topics.

use chronik_controller::{CreatePartitions, CreatePartitionsTopic, Request, Response};
use chronik_core::controller::code_of;
use chronik_protocol::messages::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopicResult,
};
use chronik_types::{BrokerId, ErrorCode};

use crate::request::context::RequestContext;

/// The first version with an error for an exceeded mutation quota.
const WITH_QUOTA_ERROR: i16 = 3;

/// Handles CreatePartitions.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: CreatePartitionsRequest<'_>,
) -> CreatePartitionsResponse<'static> {
    let broker = &ctx.broker;
    let deadline = broker.deadline(request.timeout_ms);
    let topics: Vec<_> = request
        .topics
        .into_iter()
        .map(|topic| CreatePartitionsTopic {
            name: topic.name.into_owned(),
            count: topic.count,
            assignments: topic.assignments.map(|assignments| {
                let brokers = |ids: Vec<i32>| ids.into_iter().map(BrokerId).collect();
                assignments.into_iter().map(|a| brokers(a.broker_ids)).collect()
            }),
        })
        .collect();
    let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
    let client = ctx.mutating_client(WITH_QUOTA_ERROR);
    let change = CreatePartitions { topics, validate_only: request.validate_only, client };
    let request = Request::CreatePartitions(change);
    let (response, throttle_time_ms) = ctx.send_limited(request, deadline).await;
    let results = match response {
        Ok(Response::CreatePartitions(results)) => results
            .into_iter()
            .map(|(name, result)| match result {
                Ok(()) => topic_result(name, ErrorCode::None, None),
                Err(error) => topic_result(name, error.code, error.message),
            })
            .collect(),
        other => {
            let code = code_of(&other);
            names.into_iter().map(|name| topic_result(name, code, None)).collect()
        }
    };
    CreatePartitionsResponse { throttle_time_ms, results }
}

fn topic_result(
    name: String,
    code: ErrorCode,
    message: Option<String>,
) -> CreatePartitionsTopicResult<'static> {
    CreatePartitionsTopicResult {
        name: name.into(),
        error_code: code.code(),
        error_message: message.map(Into::into),
    }
}
