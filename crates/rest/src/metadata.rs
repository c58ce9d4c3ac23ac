//! Brokers, topics and partitions, in version 2.

use std::collections::BTreeMap;

use axum::{extract::Path, response::Response};
use chronik_admin::{
    extent,
    rights::Right,
    settings::{self, Target},
};
use chronik_client::{Isolation, Partition, PartitionName, Topic, Topics};
use chronik_security::acl::Operation;
use serde::Serialize;
use serde_json::json;

use crate::{
    body::v2,
    error::{ApiError, Result, code},
    sessions::Session,
};

#[derive(Serialize)]
struct ShownPartition {
    partition: i32,
    /// -1 without a leader.
    leader: i32,
    replicas: Vec<ShownReplica>,
}

#[derive(Serialize)]
struct ShownReplica {
    broker: i32,
    leader: bool,
    in_sync: bool,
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

pub(crate) async fn root() -> Response {
    v2(&json!({}))
}

pub(crate) async fn brokers(session: Session) -> Result<Response> {
    let brokers = session.client.metadata(Topics::None).await?.brokers;
    Ok(v2(&json!({"brokers": Vec::from_iter(brokers.iter().map(|broker| broker.id))})))
}

pub(crate) async fn topics(session: Session) -> Result<Response> {
    let all = session.client.metadata(Topics::All).await?.topics;
    Ok(v2(&Vec::from_iter(all.iter().filter(|topic| !topic.is_internal).map(|topic| &*topic.name))))
}

pub(crate) async fn topic(session: Session, Path(name): Path<String>) -> Result<Response> {
    let topic = session.topic(&name).await?;
    session.require(Right::topic(Operation::DescribeConfigs, &name)).await?;
    let described = settings::describe_one(&session.client, &Target::Topic(name)).await?;

    let configs: BTreeMap<_, _> =
        described.iter().map(|setting| (&setting.key, &setting.value)).collect();
    let partitions = Vec::from_iter(topic.partitions.iter().map(shown));
    Ok(v2(&json!({"name": &*topic.name, "configs": configs, "partitions": partitions})))
}

pub(crate) async fn partitions(session: Session, Path(name): Path<String>) -> Result<Response> {
    Ok(v2(&Vec::from_iter(session.topic(&name).await?.partitions.iter().map(shown))))
}

pub(crate) async fn partition(
    session: Session,
    Path((name, index)): Path<(String, i32)>,
) -> Result<Response> {
    Ok(v2(&shown(find_partition(&session.topic(&name).await?, index)?)))
}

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
    Ok(v2(&json!({"beginning_offset": start, "end_offset": end})))
}
