//! DescribeTopicPartitions: topics by name, in pages (KIP-966).

use std::collections::BTreeSet;

use chronik_controller::{Options, is_internal, required_in_sync, validate_topic_name};
use chronik_metadata::{MetadataImage, Partition, Topic};
use chronik_protocol::messages::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use chronik_types::{BrokerId, ErrorCode};

use crate::api::topics::metadata::TOPIC_OPERATIONS;
use crate::api::topics::topic_view::TopicView;
use crate::authorization::topics::is_cursor_invalid;
use crate::request::context::RequestContext;

/// Maximum number of partitions in a response (`max.request.partition.size.limit`).
const PARTITIONS_MAX: i32 = 2_000;

/// Handles DescribeTopicPartitions.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: DescribeTopicPartitionsRequest<'_>,
) -> DescribeTopicPartitionsResponse<'static> {
    let broker = &ctx.broker;
    if is_cursor_invalid(&request) {
        return invalid_cursor(&request);
    }
    let view = TopicView::of(broker);
    let image = view.topics();
    let all = request.topics.is_empty();
    let names: BTreeSet<String> = if all {
        image.topics_by_name().map(|topic| topic.name.to_string()).collect()
    } else {
        request.topics.iter().map(|topic| topic.name.to_string()).collect()
    };
    let (from, first) = match &request.cursor {
        Some(cursor) => (cursor.topic_name.to_string(), cursor.partition_index),
        None => (String::new(), 0),
    };
    let mut left = request.response_partition_limit.clamp(1, PARTITIONS_MAX);
    let options = request.include_required_in_sync.then(|| broker.options.controller());
    let mut topics = Vec::new();
    let mut next_cursor = None;
    for name in names.range(from.clone()..) {
        let start = if *name == from { first } else { 0 };
        if left == 0 {
            next_cursor = Some(cursor(name, start));
            break;
        }
        let Some(topic) = image.topic_named(name) else {
            topics.extend(absent(name, all));
            continue;
        };
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let end = start.saturating_add(left).min(count);
        left -= (end - start).max(0);
        topics.push(present(&view, topic, start, end, options.as_ref()));
        if end < count {
            next_cursor = Some(cursor(name, end));
            break;
        }
    }
    DescribeTopicPartitionsResponse { topics, next_cursor, ..Default::default() }
}

/// The response has no top-level error code, so each topic has the error.
fn invalid_cursor(
    request: &DescribeTopicPartitionsRequest<'_>,
) -> DescribeTopicPartitionsResponse<'static> {
    let topic = |name: &str| DescribeTopicPartitionsResponseTopic {
        error_code: ErrorCode::InvalidRequest.code(),
        name: Some(name.to_owned().into()),
        ..Default::default()
    };
    let topics = request.topics.iter().map(|requested| topic(&requested.name)).collect();
    DescribeTopicPartitionsResponse { topics, ..Default::default() }
}

fn cursor(name: &str, partition_index: i32) -> Cursor<'static> {
    Cursor { topic_name: name.to_owned().into(), partition_index }
}

/// The entry of a topic that does not exist. `None` if the request is for all topics, because the topic was
/// deleted meanwhile.
fn absent(name: &str, all: bool) -> Option<DescribeTopicPartitionsResponseTopic<'static>> {
    let code = if validate_topic_name(name).is_ok() {
        ErrorCode::UnknownTopicOrPartition
    } else {
        ErrorCode::InvalidTopicException
    };
    (!all).then(|| DescribeTopicPartitionsResponseTopic {
        error_code: code.code(),
        name: Some(name.to_owned().into()),
        topic_authorized_operations: TOPIC_OPERATIONS,
        ..Default::default()
    })
}

/// With `options`, each partition has the number of in-sync replicas that it requires.
fn present(
    view: &TopicView,
    topic: &Topic,
    start: i32,
    end: i32,
    options: Option<&Options>,
) -> DescribeTopicPartitionsResponseTopic<'static> {
    let required = options.map(|options| required_in_sync(options, &view.committed, topic));
    let describe = |index| {
        let state = view.state(topic, index, topic.partitions.get(index)?);
        let required = required.as_ref().map_or(0, |required| required(&state));
        Some(describe(&view.committed, index, &state, required))
    };
    let partitions = (start..end).filter_map(describe).collect();
    DescribeTopicPartitionsResponseTopic {
        error_code: ErrorCode::None.code(),
        name: Some(topic.name.to_string().into()),
        topic_id: topic.id.0,
        is_internal: is_internal(&topic.name),
        partitions,
        topic_authorized_operations: TOPIC_OPERATIONS,
    }
}

fn describe(
    image: &MetadataImage,
    index: i32,
    partition: &Partition,
    required_in_sync: usize,
) -> DescribeTopicPartitionsResponsePartition {
    let ids = |list: &[BrokerId]| list.iter().map(|id| id.0).collect::<Vec<_>>();
    let is_offline =
        |id: &&BrokerId| !image.is_active(**id) || partition.offline_replicas().contains(id);
    let offline = partition.replicas.iter().filter(is_offline).map(|id| id.0);
    let last_known = partition.extra().map_or(&[][..], |extra| &extra.last_known_elr);
    DescribeTopicPartitionsResponsePartition {
        // Unlike in Metadata, a partition without a leader has no error.
        error_code: ErrorCode::None.code(),
        partition_index: index,
        required_in_sync: i32::try_from(required_in_sync).unwrap_or(i32::MAX),
        leader_id: image.active_leader(partition).unwrap_or(BrokerId::NONE).0,
        leader_epoch: partition.leader_epoch.0,
        replica_nodes: ids(&partition.replicas),
        isr_nodes: ids(&partition.isr),
        eligible_leader_replicas: Some(ids(partition.elr())),
        last_known_elr: Some(ids(last_known)),
        offline_replicas: offline.collect(),
    }
}
