//! Creation of the topics that a client names.

use std::time::Duration;

use chronik_config_keys::SCHEMA_REGISTRY_MANAGED;
use chronik_controller::{AWAITS_BROKERS, CreateTopics, Request, Response};
use chronik_core::controller::auto_create::{
    AUTO_CREATE_TIMEOUT, internal_topic, log_failures, with_defaults,
};
use chronik_types::ErrorCode;
use chronik_types::internal_topics::{
    AUDIT, CONSUMER_OFFSETS, HISTORY, SCHEMAS, SHARE_GROUP_STATE, TRANSACTION_STATE,
};

use crate::api::topics::topic_view::TopicView;
use crate::request::context::RequestContext;

/// The longest wait for the commit of a creation that the controller has accepted.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The controller creates the topics only when further brokers have joined.
pub(crate) struct Postponed;

/// Creates topics that a client requested by name, and waits briefly until they have leaders.
pub(crate) async fn auto_create(ctx: &RequestContext, names: Vec<String>) -> Result<(), Postponed> {
    let view = TopicView::of(&ctx.broker);
    let is_coming = |name: &String| {
        view.topics().topic_named(name).is_some() || ctx.broker.reserved_topics.contains(name)
    };
    let (mut accepted, absent): (Vec<String>, Vec<String>) = names.into_iter().partition(is_coming);
    if !absent.is_empty() {
        accepted.extend(create(ctx, absent).await?);
    }

    // With `metadata.acks=leader`, the response precedes the commit, and only committed topics have leaders.
    let mut committed = ctx.broker.committed.clone();
    let all_committed = committed
        .wait_for(|state| accepted.iter().all(|name| state.image.topic_named(name).is_some()));
    let _ = tokio::time::timeout(COMMIT_TIMEOUT, all_committed).await;
    Ok(())
}

/// Creates topics with the defaults of the broker, and returns those that the controller has now. Errors are
/// only logged, because the client retries its request.
async fn create(ctx: &RequestContext, names: Vec<String>) -> Result<Vec<String>, Postponed> {
    let broker = &ctx.broker;
    let mut topics = Vec::with_capacity(names.len());
    for name in names {
        topics.extend(match name.as_str() {
            AUDIT | HISTORY | CONSUMER_OFFSETS | SHARE_GROUP_STATE | TRANSACTION_STATE => {
                internal_topic(broker, &name)
            }
            // A mirror or another registry writes it, and the broker's defaults would delete schemas.
            SCHEMAS => internal_topic(broker, &name).map(|mut topic| {
                topic.configs.retain(|(key, _)| key != SCHEMA_REGISTRY_MANAGED);
                topic
            }),
            _ => Some(with_defaults(broker, name)),
        });
    }
    // The client sends its request again, so exceeding the quota can be an error.
    let change = CreateTopics { topics, validate_only: false, client: ctx.mutating_client(0) };
    let deadline = broker.after(AUTO_CREATE_TIMEOUT);
    let (response, _) = ctx.send_limited(Request::CreateTopics(change), deadline).await;

    let mut accepted = Vec::new();
    if let Ok(Response::CreateTopics(Ok(results))) = &response {
        let existing = results.iter().filter(|topic| match &topic.result {
            Ok(_) => true,
            Err(error) => error.code == ErrorCode::TopicAlreadyExists,
        });
        accepted.extend(existing.map(|topic| topic.name.clone()));
    }
    let is_postponed =
        matches!(&response, Ok(Response::CreateTopics(Err(error))) if error.code == AWAITS_BROKERS);
    log_failures(response);
    if is_postponed { Err(Postponed) } else { Ok(accepted) }
}
