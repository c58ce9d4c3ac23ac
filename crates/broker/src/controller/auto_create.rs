//! Automatic topic creation: topics that a client names, and those of the cluster itself.

use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::SCHEMA_REGISTRY_MANAGED;
use chronik_controller::{CreatableTopic, CreateTopics, Request, Response};
use chronik_types::internal_topics::{
    AUDIT, CONSUMER_OFFSETS, HISTORY, SCHEMAS, SHARE_GROUP_STATE, TRANSACTION_STATE,
};
use chronik_types::{ErrorCode, TopicId};

use crate::Broker;
use crate::controller::ControllerError;
use crate::request::context::RequestContext;

/// Timeout for automatic topic creation.
const AUTO_CREATE_TIMEOUT: Duration = Duration::from_secs(15);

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
    let deadline = broker.env.clock.monotonic().after(AUTO_CREATE_TIMEOUT);
    log_failures(ctx.send_limited(Request::CreateTopics(change), deadline).await.0);
}

/// Creates a topic of this cluster, such as `__consumer_offsets`.
pub(crate) async fn create_internal_topic(broker: &Arc<Broker>, name: &str) {
    create(broker, internal_topic(broker, name)).await;
}

/// Creates a topic that this broker needs for a client, with the defaults of the broker and one setting.
pub(crate) async fn create_topic(broker: &Arc<Broker>, name: &str, (key, value): (&str, &str)) {
    let configs = vec![(key.to_owned(), Some(value.to_owned()))];
    create(broker, CreatableTopic { configs, ..with_defaults(broker, name.to_owned()) }).await;
}

fn with_defaults(broker: &Broker, name: String) -> CreatableTopic {
    let topic_id = TopicId(broker.env.rng.uuid());
    CreatableTopic {
        name,
        topic_id,
        num_partitions: -1,
        replication_factor: -1,
        ..Default::default()
    }
}

async fn create(broker: &Broker, topic: CreatableTopic) {
    let change = CreateTopics { topics: vec![topic], validate_only: false, client: None };
    let deadline = broker.env.clock.monotonic().after(AUTO_CREATE_TIMEOUT);
    log_failures(broker.controller.send(Request::CreateTopics(change), deadline).await);
}

fn internal_topic(broker: &Broker, name: &str) -> CreatableTopic {
    let image = broker.committed.borrow().image.clone();
    let topic_id = TopicId(broker.env.rng.uuid());
    let options = broker.options.controller();
    match name {
        TRANSACTION_STATE => chronik_controller::transaction_state(&options, &image, topic_id),
        SHARE_GROUP_STATE => chronik_controller::share_group_state(&options, &image, topic_id),
        AUDIT => chronik_controller::audit_log(&options, &image, topic_id),
        HISTORY => chronik_controller::event_log(&options, &image, topic_id),
        SCHEMAS => chronik_controller::schemas(&options, &image, topic_id),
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
