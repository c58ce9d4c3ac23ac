//! Creation of the topics that a client names.

use chronik_config_keys::SCHEMA_REGISTRY_MANAGED;
use chronik_controller::{CreateTopics, Request};
use chronik_core::controller::auto_create::{
    AUTO_CREATE_TIMEOUT, internal_topic, log_failures, with_defaults,
};
use chronik_types::internal_topics::{
    AUDIT, CONSUMER_OFFSETS, HISTORY, SCHEMAS, SHARE_GROUP_STATE, TRANSACTION_STATE,
};

use crate::request::context::RequestContext;

/// Creates topics that a client requested by name, with the defaults of the broker. Errors are only logged,
/// because the client retries its request.
pub(crate) async fn auto_create(ctx: &RequestContext, names: Vec<String>) {
    let broker = &ctx.broker;
    let mut topics = Vec::with_capacity(names.len());
    for name in names {
        topics.push(match name.as_str() {
            AUDIT | HISTORY | CONSUMER_OFFSETS | SHARE_GROUP_STATE | TRANSACTION_STATE => {
                internal_topic(broker, &name)
            }
            SCHEMAS => {
                // A mirror or another registry writes it, and the broker's defaults would delete schemas.
                let mut topic = internal_topic(broker, &name);
                topic.configs.retain(|(key, _)| key != SCHEMA_REGISTRY_MANAGED);
                topic
            }
            _ => with_defaults(broker, name),
        });
    }
    // The client sends its request again, so exceeding the quota can be an error.
    let change = CreateTopics { topics, validate_only: false, client: ctx.mutating_client(0) };
    let deadline = broker.after(AUTO_CREATE_TIMEOUT);
    log_failures(ctx.send_limited(Request::CreateTopics(change), deadline).await.0);
}
