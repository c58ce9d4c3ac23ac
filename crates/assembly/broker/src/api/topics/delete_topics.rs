//! DeleteTopics: deletes topics by name, or by ID from version 6 on.

use chronik_controller::{
    ApiError, DeleteTopicResult, DeleteTopics, Request, Response, TopicReference,
    is_saved_at_deletion, safeguards,
};
use chronik_core::controller::code_of;
use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{DeletableTopicResult, DeleteTopicsRequest, DeleteTopicsResponse};
use chronik_types::{ErrorCode, Monotonic, TopicId};

use crate::Broker;
use crate::request::context::RequestContext;

/// The first version that identifies topics by name or ID.
const BY_ID: i16 = 6;
/// The first version with an error code for `delete.topic.enable=false`.
const WITH_DELETION_DISABLED: i16 = 3;
/// The first version with an error for an exceeded mutation quota.
const WITH_QUOTA_ERROR: i16 = 5;

/// Handles DeleteTopics.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: DeleteTopicsRequest<'_>,
) -> DeleteTopicsResponse<'static> {
    let broker = &ctx.broker;
    let deadline = broker.deadline(request.timeout_ms);
    let topics: Vec<TopicReference> = if ctx.version >= BY_ID {
        let of = |name: Option<std::borrow::Cow<'_, str>>, id| TopicReference {
            name: name.map(|name| name.into_owned()),
            topic_id: TopicId(id),
        };
        request.topics.into_iter().map(|topic| of(topic.name, topic.topic_id)).collect()
    } else {
        let of = |name: std::borrow::Cow<'_, str>| TopicReference {
            name: Some(name.into_owned()),
            topic_id: TopicId::ZERO,
        };
        request.topic_names.into_iter().map(of).collect()
    };
    let requested = topics.clone();
    let client = ctx.mutating_client(WITH_QUOTA_ERROR);
    let safeguards = safeguards(&broker.options.controller());
    let change = Request::DeleteTopics(DeleteTopics { topics, client, safeguards });
    let (mut response, throttle_time_ms) = ctx.send_limited(change, deadline).await;
    if let Ok(Response::DeleteTopics(Ok(results))) = &mut response {
        wait_for_closing(broker, results, deadline).await;
    }
    let responses = match response {
        Ok(Response::DeleteTopics(Ok(results))) => results
            .into_iter()
            .map(|result| {
                let (code, message) = match result.result {
                    Ok(()) => (ErrorCode::None, None),
                    Err(error) => (error.code, error.message),
                };
                topic_result(result.name, result.topic_id, code, message)
            })
            .collect(),
        Ok(Response::DeleteTopics(Err(error))) => {
            let disabled = error.code == ErrorCode::TopicDeletionDisabled;
            let code = if disabled && ctx.version < WITH_DELETION_DISABLED {
                ErrorCode::InvalidRequest
            } else {
                error.code
            };
            all(requested, code, error.message)
        }
        other => all(requested, code_of(&other), None),
    };
    DeleteTopicsResponse { throttle_time_ms, responses }
}

/// Waits until the topics with a backup are gone, so that the client can create them again. The controller has only
/// begun their deletion.
async fn wait_for_closing(broker: &Broker, results: &mut [DeleteTopicResult], deadline: Monotonic) {
    let options = broker.options.controller();
    let mut committed = broker.committed.clone();
    for deleted in results.iter_mut().filter(|deleted| deleted.result.is_ok()) {
        // With `metadata.acks=leader`, the image need not show the closing yet.
        let is_pending = |image: &MetadataImage| {
            let topic = image.topic(deleted.topic_id);
            topic.is_some_and(|topic| {
                image.is_closing(topic.id) || is_saved_at_deletion(&options, image, topic)
            })
        };
        let gone = committed.wait_for(|now| !is_pending(&now.image));
        if tokio::time::timeout(deadline.since(broker.now()), gone).await.is_err() {
            let message =
                "The deletion continues when the last records of the topic are in the backup.";
            deleted.result = Err(ApiError::new(ErrorCode::RequestTimedOut, message));
        }
    }
}

fn all(
    topics: Vec<TopicReference>,
    code: ErrorCode,
    message: Option<String>,
) -> Vec<DeletableTopicResult<'static>> {
    topics.into_iter().map(|t| topic_result(t.name, t.topic_id, code, message.clone())).collect()
}

fn topic_result(
    name: Option<String>,
    topic_id: TopicId,
    code: ErrorCode,
    message: Option<String>,
) -> DeletableTopicResult<'static> {
    DeletableTopicResult {
        name: name.map(Into::into),
        topic_id: topic_id.0,
        error_code: code.code(),
        error_message: message.map(Into::into),
    }
}
