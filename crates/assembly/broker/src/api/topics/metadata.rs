//! Metadata: brokers and topics; creates missing topics if the client and the broker allow it.

use std::borrow::Cow;
use std::collections::HashSet;
use std::sync::Arc;

use chronik_controller::{is_internal, validate_topic_name};
use chronik_metadata::{MetadataImage, Partition, Topic};
use chronik_protocol::messages::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic,
};
use chronik_types::{BrokerId, ErrorCode, TopicId, Uuid};

use crate::Broker;
use crate::api::topics::auto_create;
use crate::api::topics::topic_view::TopicView;
use crate::request::context::RequestContext;

/// The first version that lists replicas on brokers that are not active. Older versions omit them.
const WITH_OFFLINE_REPLICAS: i16 = 1;
/// The first version with an error code for a leader that lacks the listener of the client.
const WITH_LISTENER_NOT_FOUND: i16 = 6;
/// The first version that identifies topics by name or ID.
const BY_TOPIC_ID: i16 = 12;
/// The value of authorized operations that were not requested.
const NOT_REQUESTED: i32 = i32::MIN;
/// All operations on a topic, as bits of Kafka's numbers: read, write, create, delete, alter, describe,
/// describe configs, alter configs. Without an authorizer every client has all of them.
pub(crate) const TOPIC_OPERATIONS: i32 = 0b110111111000;
/// All operations on the cluster: create, alter, describe, cluster action, describe configs, alter
/// configs, idempotent write.
pub(crate) const CLUSTER_OPERATIONS: i32 = 0b1111110100000;

/// Handles Metadata.
pub(crate) async fn handle<'r>(
    ctx: &RequestContext,
    request: MetadataRequest<'r>,
) -> MetadataResponse<'r> {
    let broker = &ctx.broker;
    if ctx.version < BY_TOPIC_ID
        && let Some(topics) = &request.topics
        && topics.iter().any(|topic| topic.name.is_none() || topic.topic_id != Uuid::ZERO)
    {
        return topic_ids_not_supported(topics);
    }
    ctx.await_pending_failover().await;
    let mut view = TopicView::of(broker);
    let all = match &request.topics {
        None => true,
        // Version 0 has no null list; its empty list requests all topics.
        Some(topics) => topics.is_empty() && ctx.version == 0,
    };
    let topics = if all {
        let mut topics = Vec::new();
        for topic in view.topics().topics_by_name() {
            topics.push(present(broker, ctx, &view, topic));
            tokio::task::coop::consume_budget().await;
        }
        topics
    } else {
        let requested = request.topics.unwrap_or_default();
        let create = request.allow_auto_topic_creation && broker.options.auto_create_topics;
        let mut topics = named(broker, ctx, &view, &requested);
        let missing = missing_names(&topics, &view.committed);
        if create && !missing.is_empty() {
            // Kafka reports such a topic as unknown, which ends the first subscription of kafkajs.
            let created = auto_create::auto_create(ctx, missing).await;
            view = TopicView::of(broker);
            topics = named(broker, ctx, &view, &requested);
            if let Err(auto_create::Postponed) = created {
                report_as_leaderless(&mut topics);
            }
        }
        topics
    };
    let topics = topics
        .into_iter()
        .map(|mut topic: MetadataResponseTopic<'r>| {
            let requested = request.include_topic_authorized_operations;
            let known = topic.error_code == ErrorCode::None.code();
            topic.topic_authorized_operations =
                if requested && known { TOPIC_OPERATIONS } else { NOT_REQUESTED };
            topic
        })
        .collect();
    let with_operations =
        request.include_cluster_authorized_operations && (8..=10).contains(&ctx.version);
    MetadataResponse {
        brokers: brokers(broker, ctx, &view.committed),
        cluster_id: Some(broker.cluster_id.to_string().into()),
        controller_id: controller(broker, &view.committed),
        topics,
        cluster_authorized_operations: if with_operations {
            CLUSTER_OPERATIONS
        } else {
            NOT_REQUESTED
        },
        ..Default::default()
    }
}

/// The response to a request by topic ID in a version whose schema has IDs but does not allow them.
fn topic_ids_not_supported(topics: &[MetadataRequestTopic<'_>]) -> MetadataResponse<'static> {
    let invalid = |topic: &MetadataRequestTopic<'_>| {
        let name = topic.name.as_deref().unwrap_or_default().to_owned();
        absent(Some(name.into()), topic.topic_id, ErrorCode::InvalidRequest)
    };
    MetadataResponse { topics: topics.iter().map(invalid).collect(), ..Default::default() }
}

/// The broker for administrative requests. Clients cannot connect to a node that is only a controller, so this broker
/// forwards their requests to it.
pub(crate) fn controller(broker: &Broker, image: &MetadataImage) -> i32 {
    let leader = broker.controller_id();
    let is_only_controller = leader.0 >= 0 && image.broker(leader).is_none();
    if is_only_controller { broker.options.node_id.0 } else { leader.0 }
}

/// The brokers that the client can use and that have its listener.
fn brokers(
    broker: &Broker,
    ctx: &RequestContext,
    image: &MetadataImage,
) -> Vec<MetadataResponseBroker<'static>> {
    let (now, software) = (broker.now(), ctx.connection.software());
    let listed = image.brokers().filter(|registration| {
        !registration.fenced || broker.lost_brokers.is_listed(registration.id, software, now)
    });
    listed
        .filter_map(|registration| broker.endpoint_of(registration.id, ctx))
        .map(|node| MetadataResponseBroker {
            node_id: node.id.0,
            host: node.host.into(),
            port: i32::from(node.port),
            rack: node.rack.map(Cow::Owned),
        })
        .collect()
}

fn named<'r>(
    broker: &Arc<Broker>,
    ctx: &RequestContext,
    view: &TopicView,
    requested: &[MetadataRequestTopic<'r>],
) -> Vec<MetadataResponseTopic<'r>> {
    let mut topics = Vec::with_capacity(requested.len());
    let mut seen = HashSet::new();
    for topic in requested {
        let id = TopicId(topic.topic_id);
        // The Java client sends an ID with an empty name instead of null.
        let by_id = ctx.version >= BY_TOPIC_ID && (topic.name.is_none() || !id.is_zero());
        let found = match &topic.name {
            Some(name) if !by_id => view.topics().topic_named(name),
            _ => view.topics().topic(id),
        };
        let known = found.map_or(id, |topic| topic.id);
        let unknown_name = topic.name.clone().filter(|_| !by_id && found.is_none());
        if !seen.insert((known, unknown_name)) {
            continue;
        }
        topics.push(match (found, topic.name.clone()) {
            (Some(topic), _) => present(broker, ctx, view, topic),
            (None, Some(name)) if !by_id => {
                let code = if validate_topic_name(&name).is_ok() {
                    ErrorCode::UnknownTopicOrPartition
                } else {
                    ErrorCode::InvalidTopicException
                };
                absent(Some(name), Uuid::ZERO, code)
            }
            (None, _) => absent(None, id.0, ErrorCode::UnknownTopicId),
        });
    }
    topics
}

/// Marks the unknown topics as being created. Producers fail their records if a topic stays unknown for long.
fn report_as_leaderless(topics: &mut [MetadataResponseTopic<'_>]) {
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    for topic in topics.iter_mut().filter(|topic| topic.error_code == unknown) {
        topic.error_code = ErrorCode::LeaderNotAvailable.code();
    }
}

/// The valid names that no committed topic has. Another request can be creating such a topic already.
fn missing_names(topics: &[MetadataResponseTopic<'_>], committed: &MetadataImage) -> Vec<String> {
    let invalid = ErrorCode::InvalidTopicException.code();
    let valid = topics.iter().filter(|topic| topic.error_code != invalid);
    let names = valid.filter_map(|topic| topic.name.as_deref());
    names.filter(|name| committed.topic_named(name).is_none()).map(str::to_owned).collect()
}

fn absent(
    name: Option<Cow<'_, str>>,
    topic_id: Uuid,
    code: ErrorCode,
) -> MetadataResponseTopic<'_> {
    MetadataResponseTopic { error_code: code.code(), name, topic_id, ..Default::default() }
}

fn present<'r>(
    broker: &Broker,
    ctx: &RequestContext,
    view: &TopicView,
    topic: &Topic,
) -> MetadataResponseTopic<'r> {
    let of = |(index, partition): (i32, &Partition)| {
        let state = view.state(topic, index, partition);
        describe(broker, ctx, &view.committed, index, &state)
    };
    MetadataResponseTopic {
        error_code: ErrorCode::None.code(),
        name: Some(topic.name.to_string().into()),
        topic_id: topic.id.0,
        is_internal: is_internal(&topic.name),
        partitions: topic.partitions.iter().map(of).collect(),
        ..Default::default()
    }
}

fn describe(
    broker: &Broker,
    ctx: &RequestContext,
    image: &MetadataImage,
    index: i32,
    partition: &Partition,
) -> MetadataResponsePartition {
    let is_active =
        |id: &BrokerId| image.is_active(*id) && !partition.offline_replicas().contains(id);
    let ids = |list: &[BrokerId]| list.iter().map(|id| id.0).collect::<Vec<_>>();
    let reachable = broker.endpoint_of(partition.leader, ctx).is_some();
    let code = if !partition.has_leader() || !image.is_active(partition.leader) {
        ErrorCode::LeaderNotAvailable
    } else if !reachable && ctx.version >= WITH_LISTENER_NOT_FOUND {
        ErrorCode::ListenerNotFound
    } else if !reachable {
        ErrorCode::LeaderNotAvailable
    } else {
        ErrorCode::None
    };
    let offline: Vec<i32> =
        partition.replicas.iter().filter(|id| !is_active(id)).map(|id| id.0).collect();
    let (replica_nodes, isr_nodes, code) = if ctx.version < WITH_OFFLINE_REPLICAS {
        let present =
            |list: &[BrokerId]| list.iter().filter(|id| is_active(id)).map(|id| id.0).collect();
        let code = if offline.is_empty() { code } else { ErrorCode::ReplicaNotAvailable };
        (present(&partition.replicas), present(&partition.isr), code)
    } else {
        (ids(&partition.replicas), ids(&partition.isr), code)
    };
    let leader =
        if code == ErrorCode::LeaderNotAvailable { BrokerId::NONE } else { partition.leader };
    MetadataResponsePartition {
        error_code: code.code(),
        partition_index: index,
        leader_id: leader.0,
        leader_epoch: partition.leader_epoch.0,
        replica_nodes,
        isr_nodes,
        offline_replicas: offline,
    }
}
