//! Client that commits increasing offsets for its own group and reads them back.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use chronik_types::{ErrorCode, TopicPartition, Uuid};

use super::{Stage, note, pause, some_partition};
use crate::simulation::cluster::Cluster;
use crate::simulation::trace;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
const VERSION: i16 = 9;

pub async fn run(stage: Rc<Stage>, rng: Rng, group: String) {
    let mut cluster = stage.client(&rng, &group);
    while stage.is_working() {
        pause(&rng, Duration::from_millis(150)).await;
        // Offsets are removed with their topic, so only permanent topics are used.
        let is_fixed = |id: &Uuid| cluster.topics[id].name.contains("fixed-");
        let Some(tp) = some_partition(&cluster, is_fixed) else {
            cluster.refresh().await;
            continue;
        };
        let Some(node) = cluster.coordinator(&group).await else { continue };
        if rng.chance(0.5) {
            let last =
                stage.history.groups.borrow().get(&(group.clone(), tp)).map_or(0, |one| one.sent);
            commit(&stage, &mut cluster, &group, tp, last + 1, node).await;
        } else {
            fetch(&stage, &mut cluster, &group, tp, node).await;
        }
    }
}

/// Commits an offset of this partition. Returns whether it was acknowledged.
pub async fn commit(
    stage: &Stage,
    cluster: &mut Cluster,
    group: &str,
    tp: TopicPartition,
    offset: i64,
    node: u64,
) -> bool {
    let consumer = (group.to_owned(), tp);
    stage.history.commit_offset(consumer.clone(), offset, false);
    let request = OffsetCommitRequest { group_id: group.into(), ..OffsetCommitRequest::default() };
    let Some(code) = send_commit(stage, cluster, request, tp, offset, node).await else {
        return false;
    };
    note(group, format_args!("commits {tp} {offset} at {node}: {code}"));
    if code == ErrorCode::None {
        trace::count("committed");
        stage.history.commit_offset(consumer, offset, true);
    }
    code == ErrorCode::None
}

/// Reads a committed offset and checks it. `None` if there is no response.
pub async fn fetch(
    stage: &Stage,
    cluster: &mut Cluster,
    group: &str,
    tp: TopicPartition,
    node: u64,
) -> Option<i64> {
    let key = (group.to_owned(), tp);
    let before = stage.history.groups.borrow().get(&key).copied().unwrap_or_default();
    let offset = send_fetch(stage, cluster, group, tp, node).await?;
    if offset < before.acked && cluster.is_former_coordinator(group, node).await {
        return None;
    }
    if offset < before.acked || offset > before.sent {
        trace::violation(format_args!(
            "node {node} returned the committed offset {tp} {offset} for {group}, but {} was \
             acknowledged and {} sent",
            before.acked, before.sent
        ));
    }
    stage.history.groups.borrow_mut().entry(key).or_default().found = offset;
    Some(offset)
}

fn topic_name(stage: &Stage, tp: TopicPartition) -> String {
    stage.history.topics.borrow()[&tp.topic_id.0].name.clone()
}

/// Sends `request` with one offset. `None` if there is no response.
pub async fn send_commit(
    stage: &Stage,
    cluster: &mut Cluster,
    mut request: OffsetCommitRequest<'_>,
    tp: TopicPartition,
    offset: i64,
    node: u64,
) -> Option<ErrorCode> {
    request.topics.push(OffsetCommitRequestTopic {
        name: topic_name(stage, tp).into(),
        partitions: vec![OffsetCommitRequestPartition {
            partition_index: tp.partition,
            committed_offset: offset,
            ..OffsetCommitRequestPartition::default()
        }],
        ..Default::default()
    });
    let frame = cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await.ok()?;
    let (_, response) = decode_response::<OffsetCommitRequest<'_>>(&frame, VERSION)
        .expect("the response to OffsetCommit is valid");
    let code = response.topics[0].partitions[0].error_code;
    Some(ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError))
}

/// Reads a committed offset, which is 0 if there is none. `None` after an error.
pub async fn send_fetch(
    stage: &Stage,
    cluster: &mut Cluster,
    group: &str,
    tp: TopicPartition,
    node: u64,
) -> Option<i64> {
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: group.into(),
            topics: Some(vec![OffsetFetchRequestTopics {
                name: topic_name(stage, tp).into(),
                partition_indexes: vec![tp.partition],
                ..Default::default()
            }]),
            ..OffsetFetchRequestGroup::default()
        }],
        // The coordinator responds only when transactions with offsets of the group have ended.
        require_stable: true,
        ..OffsetFetchRequest::default()
    };
    let frame = cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await.ok()?;
    let (_, response) = decode_response::<OffsetFetchRequest<'_>>(&frame, VERSION)
        .expect("the response to OffsetFetch is valid");
    let found = &response.groups[0];
    if found.error_code != ErrorCode::None.code() {
        return None;
    }
    let partition = &found.topics[0].partitions[0];
    if partition.error_code != ErrorCode::None.code() {
        return None;
    }
    let offset = partition.committed_offset.max(0);
    note(group, format_args!("fetches {tp} at {node}: {offset}"));
    Some(offset)
}
