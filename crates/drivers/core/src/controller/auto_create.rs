//! Automatic topic creation: the topics of the cluster itself, and those that it needs for clients.

use std::str::FromStr;
use std::time::Duration;

use chronik_controller::{
    AWAITS_BROKERS, CreatableTopic, CreateTopics, Request, Response, replication_factor_key,
};
use chronik_types::internal_topics::{
    AUDIT, HISTORY, SCHEMAS, SHARE_GROUP_STATE, TRANSACTION_STATE,
};
use chronik_types::{ErrorCode, TopicId};

use crate::Core;
use crate::controller::ControllerError;

/// Timeout for automatic topic creation.
pub const AUTO_CREATE_TIMEOUT: Duration = Duration::from_secs(15);

/// Creates a topic of this cluster, such as `__consumer_offsets`. The caller repeats this until the topic exists.
pub async fn create_internal_topic(core: &Core, name: &str) {
    if let Some(topic) = internal_topic(core, name) {
        create(core, topic).await;
    }
}

/// Creates a topic that this broker needs for a client, with the defaults of the broker and one setting.
pub async fn create_topic(core: &Core, name: &str, (key, value): (&str, &str)) {
    let configs = vec![(key.to_owned(), Some(value.to_owned()))];
    create(core, CreatableTopic { configs, ..with_defaults(core, name.to_owned()) }).await;
}

/// A topic with the defaults that the file of this broker sets. As in Kafka, the controller supplies the others.
pub fn with_defaults(core: &Core, name: String) -> CreatableTopic {
    // With another number of partitions, a restore could not join the records of a key.
    let image = core.image();
    let deletions = image.deleted_topics().map(|deleted| &deleted.record);
    let restorable = deletions.filter(|deleted| deleted.name == name && !deleted.is_replaced);
    let earlier = restorable
        .max_by_key(|deleted| deleted.time_ms)
        .map(|deleted| deleted.definition.partitions);

    let topic_id = TopicId(core.env.rng.uuid());
    CreatableTopic {
        name,
        topic_id,
        num_partitions: earlier.or_else(|| configured(core, "num.partitions")).unwrap_or(-1),
        replication_factor: configured_replication_factor(core).unwrap_or(-1),
        ..Default::default()
    }
}

/// `default.replication.factor`, if the file of this broker sets it.
pub fn configured_replication_factor(core: &Core) -> Option<i16> {
    configured(core, "default.replication.factor")
}

fn configured<T: FromStr>(core: &Core, key: &str) -> Option<T> {
    core.options.static_configs.get(key)?.trim().parse().ok()
}

async fn create(core: &Core, topic: CreatableTopic) {
    let change = CreateTopics { topics: vec![topic], validate_only: false, client: None };
    let deadline = core.after(AUTO_CREATE_TIMEOUT);
    log_failures(core.controller.send(Request::CreateTopics(change), deadline).await);
}

/// The definition of a topic of this cluster; `None` while it should wait for further brokers.
pub fn internal_topic(core: &Core, name: &str) -> Option<CreatableTopic> {
    if expects_more_brokers(core, name) {
        return None;
    }

    let image = core.image();
    let options = core.options.controller();

    let topic_id = TopicId(core.env.rng.uuid());
    Some(match name {
        TRANSACTION_STATE => chronik_controller::transaction_state(&options, &image, topic_id),
        SHARE_GROUP_STATE => chronik_controller::share_group_state(&options, &image, topic_id),
        AUDIT => chronik_controller::audit_log(&options, &image, topic_id),
        HISTORY => chronik_controller::event_log(&options, &image, topic_id),
        SCHEMAS => chronik_controller::schemas(&options, &image, topic_id),
        _ => chronik_controller::consumer_offsets(&options, &image, topic_id),
    })
}

/// Whether a broker that has just started waits for further brokers, before it creates an internal topic.
///
/// The replicas of such a topic are limited to the brokers, and separate controllers do not know their number. A
/// replication factor in the file suggests it, and otherwise the number of voters. The cluster can also stay smaller,
/// so the wait ends. The topic then gains its replicas when further brokers join.
fn expects_more_brokers(core: &Core, name: &str) -> bool {
    let options = core.options.controller();
    let since_join = core.joined_at.get().map(|joined| core.now().since(*joined));
    if core.options.cluster.roles.controller || since_join >= Some(options.brokers_wait) {
        return false;
    }

    let key = replication_factor_key(name);
    let mut expected = usize::try_from(options.number(key)).unwrap_or(1);
    if !core.options.static_configs.contains_key(key) {
        let voters = core.metadata.members().iter().filter(|member| member.voter).count();
        expected = expected.min(voters);
    }
    core.image().brokers().count() < expected
}

pub fn log_failures(response: Result<Response, ControllerError>) {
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
        Ok(Response::CreateTopics(Err(error))) if error.code == AWAITS_BROKERS => {
            tracing::info!(%error, "postponed the automatic creation of topics");
        }
        Ok(Response::CreateTopics(Err(error))) => {
            tracing::warn!(%error, "failed to create topics automatically");
        }
        Ok(_) | Err(ControllerError::RightsChanged) => {}
        Err(error) => tracing::warn!(%error, "failed to create topics automatically"),
    }
}
