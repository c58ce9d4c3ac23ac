//! Client that creates and deletes topics, and the requests that change configurations.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{
    CreatableTopic, CreatableTopicConfig, CreatePartitionsRequest, CreatePartitionsTopic,
    CreateTopicsRequest, DeleteTopicState, DeleteTopicsRequest,
    IncrementalAlterConfigsAlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResource,
};
use chronik_types::{ErrorCode, Uuid};

use super::{Phase, Stage, note, pause};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::Topic;
use crate::simulation::plan::{self, AdminPlan, TopicPlan, between};
use crate::simulation::trace;

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Types of the resources with a configuration.
pub const TOPIC_RESOURCE: i8 = 2;
pub const BROKER_RESOURCE: i8 = 4;
pub const GROUP_RESOURCE: i8 = 32;

/// Outcome of a topic creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Created {
    Yes,
    No,
    Unknown,
}

pub fn note_created(stage: &Stage, id: Uuid, plan: &TopicPlan) {
    trace::count("topics");
    let mut topics = stage.history.topics.borrow_mut();
    let topic = topics.entry(id).or_default();
    *topic = Topic {
        name: plan.name.clone(),
        created: Some(trace::now()),
        is_compacted: plan.is_compacted(),
        ..topic.clone()
    };
}

/// Creates a topic through a random broker, and adds it to the history.
pub async fn create(stage: &Stage, cluster: &mut Cluster, who: &str, plan: &TopicPlan) -> Created {
    match send_creation(cluster, who, plan).await {
        Some((ErrorCode::None, id)) => {
            note_created(stage, id, plan);
            Created::Yes
        }
        Some((ErrorCode::RequestTimedOut | ErrorCode::TopicAlreadyExists, _)) | None => {
            Created::Unknown
        }
        Some(_) => Created::No,
    }
}

/// Sends CreateTopics to a random broker. Returns the code and the topic ID of the response.
pub async fn send_creation(
    cluster: &mut Cluster,
    who: &str,
    plan: &TopicPlan,
) -> Option<(ErrorCode, Uuid)> {
    const VERSION: i16 = 7;
    let config = |(name, value): &(&'static str, String)| CreatableTopicConfig {
        name: (*name).into(),
        value: Some(value.clone().into()),
    };
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: plan.name.as_str().into(),
            num_partitions: plan.partitions,
            replication_factor: plan.replication,
            configs: plan.configs.iter().map(config).collect(),
            ..CreatableTopic::default()
        }],
        timeout_ms: REQUEST_TIMEOUT.as_millis() as i32 - 500,
        validate_only: false,
    };
    let node = cluster.any_node();
    let Ok(frame) = cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await else {
        note(who, format_args!("creates {} at {node}: no response", plan.name));
        return None;
    };
    let (_, response) = decode_response::<CreateTopicsRequest<'_>>(&frame, VERSION)
        .expect("the response to CreateTopics is valid");
    let result = response.topics.first().expect("the response has one topic");
    let code = ErrorCode::from_code(result.error_code).unwrap_or(ErrorCode::UnknownServerError);
    note(who, format_args!("creates {} at {node}: {code} {}", plan.name, result.topic_id));
    Some((code, result.topic_id))
}

/// Sends CreatePartitions to a random broker. Returns the code of the response.
pub async fn add_second_partition(
    cluster: &mut Cluster,
    who: &str,
    topic: &str,
) -> Option<ErrorCode> {
    let topic = CreatePartitionsTopic { name: topic.into(), count: 2, assignments: None };
    let request =
        CreatePartitionsRequest { topics: vec![topic], timeout_ms: 2_000, validate_only: false };
    let node = cluster.any_node();
    let code =
        cluster.ask(node, (3, REQUEST_TIMEOUT), &request, |it| it.results[0].error_code).await;
    note(who, format_args!("adds a partition: {code:?}"));
    code.and_then(ErrorCode::from_code)
}

/// Sets keys of a resource with this type and name. Returns whether this has succeeded.
pub async fn set_configs(
    cluster: &mut Cluster,
    who: &str,
    (resource_type, name): (i8, &str),
    configs: &[(&str, impl AsRef<str>)],
) -> bool {
    const VERSION: i16 = 1;
    let configs = configs.iter().map(|(name, value)| IncrementalAlterConfigsAlterableConfig {
        name: (*name).into(),
        config_operation: 0,
        value: Some(value.as_ref().into()),
    });
    let request = IncrementalAlterConfigsRequest {
        resources: vec![IncrementalAlterConfigsResource {
            resource_type,
            resource_name: name.into(),
            configs: configs.collect(),
        }],
        validate_only: false,
    };
    let node = cluster.any_node();
    let Ok(frame) = cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await else {
        return false;
    };
    let (_, response) = decode_response::<IncrementalAlterConfigsRequest<'_>>(&frame, VERSION)
        .expect("the response to IncrementalAlterConfigs is valid");
    let result = &response.responses[0];
    let code = ErrorCode::from_code(result.error_code).unwrap_or(ErrorCode::UnknownServerError);
    note(who, format_args!("configures {name}: {code} {:?}", result.error_message));
    code == ErrorCode::None
}

pub async fn delete(stage: &Stage, cluster: &mut Cluster, who: &str, id: Uuid) {
    const VERSION: i16 = 6;
    if let Some(topic) = stage.history.topics.borrow_mut().get_mut(&id) {
        topic.delete_sent = true;
    }
    let request = DeleteTopicsRequest {
        topics: vec![DeleteTopicState { name: None, topic_id: id }],
        topic_names: Vec::new(),
        timeout_ms: REQUEST_TIMEOUT.as_millis() as i32 - 500,
    };
    let node = cluster.any_node();
    let Ok(frame) = cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await else {
        note(who, format_args!("deletes {id} at {node}: no response"));
        return;
    };
    let (_, response) = decode_response::<DeleteTopicsRequest<'_>>(&frame, VERSION)
        .expect("the response to DeleteTopics is valid");
    let result = response.responses.first().expect("the response has one topic");
    let code = ErrorCode::from_code(result.error_code).unwrap_or(ErrorCode::UnknownServerError);
    note(who, format_args!("deletes {id} at {node}: {code}"));
    // This is the first deletion request for the topic.
    if code == ErrorCode::UnknownTopicId && !stage.plan.fast_path {
        trace::violation(format_args!("topic {id} is lost after its creation was acknowledged"));
    }
    if code == ErrorCode::None
        && let Some(topic) = stage.history.topics.borrow_mut().get_mut(&id)
    {
        trace::count("topics_deleted");
        topic.deleted = true;
    }
}

pub async fn run(stage: Rc<Stage>, rng: Rng, who: String, admin: AdminPlan) {
    let mut cluster = stage.client(&rng, &who);
    let replication = stage.plan.nodes.min(3);
    let mut number = 0;
    let mut own: Vec<Uuid> = Vec::new();
    // A fast client would never leave enough time to probe all topics.
    let lasts = |phase| if admin.is_fast { phase <= Phase::Chaos } else { stage.is_working() };
    while lasts(stage.phase.get()) {
        pause(&rng, admin.pause).await;
        if own.len() >= admin.topics_max || rng.chance(0.4) && !own.is_empty() {
            let id = own.swap_remove(rng.below(own.len() as u64) as usize);
            delete(&stage, &mut cluster, &who, id).await;
            continue;
        }
        // Some names are reused.
        number = if rng.chance(0.3) { number } else { number + 1 };
        let plan = TopicPlan {
            name: format!("{who}-{number}"),
            partitions: between(&rng, 1, 3) as i32,
            replication: replication as i16,
            configs: plan::min_isr(stage.plan.default_min_isr()),
        };
        let before: Vec<_> = stage.history.topics.borrow().keys().copied().collect();
        if create(&stage, &mut cluster, &who, &plan).await == Created::Yes {
            let topics = stage.history.topics.borrow();
            let new =
                topics.iter().filter(|(id, topic)| !before.contains(id) && topic.name == plan.name);
            own.extend(new.map(|(id, _)| *id));
        }
    }
}
