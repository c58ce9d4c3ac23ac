//! OffsetCommit: stores offsets of a consumer group.

use chronik_core::audit::Change;
use chronik_protocol::messages::{
    OffsetCommitRequest, OffsetCommitResponse, OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
};
use chronik_types::ErrorCode;

use crate::Broker;
use crate::api::groups::group_admin::offsets_change;
use crate::api::groups::{TOPIC_IDS_FROM, topic_name};
use crate::request::context::RequestContext;

/// Handles OffsetCommit. Partitions that do not exist get an error; the others are sent to the group.
pub(crate) async fn handle(
    ctx: &RequestContext,
    mut request: OffsetCommitRequest<'_>,
) -> OffsetCommitResponse<'static> {
    let broker = &ctx.broker;
    let has_topic_ids = ctx.version >= TOPIC_IDS_FROM;
    if has_topic_ids {
        for topic in &mut request.topics {
            topic.name = topic_name(broker, topic.topic_id).into();
        }
    }
    let mut response = remove_unknown_partitions(broker, &mut request, has_topic_ids);
    if request.topics.is_empty() && !response.topics.is_empty() {
        return response;
    }

    let seek = request.is_seek.then(|| describe_seek(&request));
    let pending = seek.as_ref().map(|change| ctx.begin_change(change));
    let committed = broker
        .coordinators
        .groups
        .request(&broker.coordinators, ctx.into(), &request.group_id, &request)
        .await;
    if let Some(pending) = pending {
        pending.settle();
    }

    if let Some(change) = &seek {
        let partitions = committed.topics.iter().flat_map(|topic| &topic.partitions);
        let codes = partitions.map(|partition| partition.error_code);
        ctx.record_results(change, change.objects().iter().cloned().zip(codes));
    }
    set_codes(&mut response, &committed);
    response
}

/// The commits of applications are no changes for the audit log, so only a request that says so counts as a seek.
fn describe_seek(request: &OffsetCommitRequest<'_>) -> Change {
    let moves = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| {
            format!("{}-{} to offset {}", topic.name, one.partition_index, one.committed_offset)
        })
    });
    offsets_change("move", &request.group_id, moves)
}

/// Removes the partitions that do not exist. Returns the response that contains an error for all partitions of the
/// request.
pub(crate) fn remove_unknown_partitions(
    broker: &Broker,
    request: &mut OffsetCommitRequest<'_>,
    has_topic_ids: bool,
) -> OffsetCommitResponse<'static> {
    let topics = request.topics.iter().map(|topic| {
        let unknown = match has_topic_ids && topic.name.is_empty() {
            true => ErrorCode::UnknownTopicId,
            false => ErrorCode::UnknownTopicOrPartition,
        };
        OffsetCommitResponseTopic {
            name: topic.name.to_string().into(),
            topic_id: topic.topic_id,
            partitions: topic
                .partitions
                .iter()
                .map(|partition| OffsetCommitResponsePartition {
                    partition_index: partition.partition_index,
                    error_code: unknown.code(),
                })
                .collect(),
        }
    });
    let response = OffsetCommitResponse { topics: topics.collect(), ..Default::default() };
    for topic in &mut request.topics {
        topic.partitions.retain(|part| broker.exists(&topic.name, part.partition_index));
    }
    request.topics.retain(|topic| !topic.partitions.is_empty());
    response
}

/// Copies the error codes of `committed`, which has some of the partitions in the same order.
pub(crate) fn set_codes(
    response: &mut OffsetCommitResponse<'_>,
    committed: &OffsetCommitResponse<'_>,
) {
    let codes = committed.topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|partition| (&*topic.name, partition.partition_index, partition.error_code))
    });
    let mut codes = codes.peekable();
    for topic in &mut response.topics {
        for partition in &mut topic.partitions {
            let key = (&*topic.name, partition.partition_index);
            if let Some((.., code)) = codes.next_if(|(name, index, _)| (*name, *index) == key) {
                partition.error_code = code;
            }
        }
    }
}
