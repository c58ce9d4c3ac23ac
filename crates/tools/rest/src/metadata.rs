//! Brokers, topics and partitions, in version 2.

use std::collections::BTreeMap;

use axum::{extract::Path, response::Response};
use chronik_admin::{
    extent,
    settings::{self, Target},
};
use chronik_client::{Isolation, Partition, PartitionName, Topic, Topics};
use chronik_security::acl::Operation;
use serde::Serialize;
use serde_json::json;
use utoipa::ToSchema;

use crate::{
    body::{V2, v2},
    error::{ApiError, Result, code},
    sessions::Session,
};

#[derive(Serialize, ToSchema)]
#[schema(as = Partition)]
struct ShownPartition {
    partition: i32,
    /// -1 without a leader.
    leader: i32,
    replicas: Vec<ShownReplica>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = Replica)]
struct ShownReplica {
    broker: i32,
    leader: bool,
    in_sync: bool,
}

#[derive(Serialize, ToSchema)]
struct BrokerList {
    brokers: Vec<i32>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = Topic)]
struct ShownTopic {
    name: String,
    configs: BTreeMap<String, Option<String>>,
    partitions: Vec<ShownPartition>,
}

#[derive(Serialize, ToSchema)]
struct OffsetRange {
    beginning_offset: i64,
    /// The offset after the last record.
    end_offset: i64,
}

fn shown(partition: &Partition) -> ShownPartition {
    let replica = |broker: &i32| ShownReplica {
        broker: *broker,
        leader: partition.leader == Some(*broker),
        in_sync: partition.in_sync.contains(broker),
    };
    ShownPartition {
        partition: partition.index,
        leader: partition.leader.unwrap_or(-1),
        replicas: partition.replicas.iter().map(replica).collect(),
    }
}

pub(crate) fn find_partition(topic: &Topic, index: i32) -> Result<&Partition> {
    topic.partitions.iter().find(|partition| partition.index == index).ok_or_else(|| {
        let text = format!(
            "Topic {} has no partition {index}; the last is {}.",
            topic.name,
            topic.partitions.len() - 1
        );
        ApiError::new(code::UNKNOWN_PARTITION, text)
    })
}

/// Checks that the proxy answers.
///
/// Balancers check this address, so it fails like the others while the proxy cannot serve callers.
#[utoipa::path(
    get, path = "/", operation_id = "getRoot",
    responses((status = OK, body = Object, content_type = V2))
)]
pub(crate) async fn root(_session: Session) -> Response {
    v2(&json!({}))
}

/// Lists the IDs of the brokers.
#[utoipa::path(
    get, path = "/brokers", operation_id = "listBrokers",
    responses((status = OK, body = BrokerList, content_type = V2))
)]
pub(crate) async fn brokers(session: Session) -> Result<Response> {
    let brokers = session.client.metadata(Topics::None).await?.brokers;
    Ok(v2(&BrokerList { brokers: brokers.iter().map(|broker| broker.id).collect() }))
}

/// Lists the names of the topics, without the internal ones.
#[utoipa::path(
    get, path = "/topics", operation_id = "listTopics",
    responses((status = OK, body = Vec<String>, content_type = V2))
)]
pub(crate) async fn topics(session: Session) -> Result<Response> {
    let all = session.client.metadata(Topics::All).await?.topics;
    Ok(v2(&Vec::from_iter(all.iter().filter(|topic| !topic.is_internal).map(|topic| &*topic.name))))
}

/// Describes the settings and partitions of a topic.
#[utoipa::path(
    get, path = "/topics/{topic}", operation_id = "getTopic",
    responses((status = OK, body = ShownTopic, content_type = V2))
)]
pub(crate) async fn topic(session: Session, Path(name): Path<String>) -> Result<Response> {
    let topic = session.topic(&name).await?;
    session.require_on_topic(Operation::DescribeConfigs, &name).await?;
    let described = settings::describe_one(&session.client, &Target::Topic(name.clone())).await?;

    let configs = described.into_iter().map(|setting| (setting.key, setting.value)).collect();
    let partitions = Vec::from_iter(topic.partitions.iter().map(shown));
    Ok(v2(&ShownTopic { name, configs, partitions }))
}

/// Lists the partitions of a topic.
#[utoipa::path(
    get, path = "/topics/{topic}/partitions", operation_id = "listPartitions",
    responses((status = OK, body = Vec<ShownPartition>, content_type = V2))
)]
pub(crate) async fn partitions(session: Session, Path(name): Path<String>) -> Result<Response> {
    Ok(v2(&Vec::from_iter(session.topic(&name).await?.partitions.iter().map(shown))))
}

/// Describes a partition.
#[utoipa::path(
    get, path = "/topics/{topic}/partitions/{partition}", operation_id = "getPartition",
    responses((status = OK, body = ShownPartition, content_type = V2))
)]
pub(crate) async fn partition(
    session: Session,
    Path((name, index)): Path<(String, i32)>,
) -> Result<Response> {
    Ok(v2(&shown(find_partition(&session.topic(&name).await?, index)?)))
}

/// Gets the range of offsets of a partition.
#[utoipa::path(
    get, path = "/topics/{topic}/partitions/{partition}/offsets", operation_id = "getPartitionOffsets",
    responses((status = OK, body = OffsetRange, content_type = V2))
)]
pub(crate) async fn offsets(
    session: Session,
    Path((name, index)): Path<(String, i32)>,
) -> Result<Response> {
    find_partition(&session.topic(&name).await?, index)?;
    let partition = PartitionName::new(name, index);
    let extents =
        extent::read(&session.client, std::slice::from_ref(&partition), Isolation::ReadUncommitted)
            .await?;

    let known = extents.get(&partition).and_then(|extent| extent.start.zip(extent.end));
    let (start, end) = known
        .ok_or_else(|| ApiError::new(code::UNAVAILABLE, format!("{partition} has no leader.")))?;
    Ok(v2(&OffsetRange { beginning_offset: start, end_offset: end }))
}
