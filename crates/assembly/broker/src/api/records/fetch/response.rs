//! Fetch response.

use std::borrow::Cow;
use std::time::Duration;

use chronik_core::metrics::racks::TrafficKind;
use chronik_core::reader::isolation::IsolationLevel;
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{
    AbortedTransaction, FetchEpochEndOffset, FetchLeaderIdAndEpoch, FetchNodeEndpoint,
    FetchPartition, FetchPartitionData, FetchRequest, FetchResponse, FetchTopic,
    FetchableTopicResponse,
};
use chronik_types::{BrokerId, ErrorCode, Offset};

use crate::NodeEndpoint;
use crate::api::records::fetch::{BY_TOPIC_ID, FetchParams, FetchedPartition};
use crate::api::records::leader_hint::{LeaderHints, TopicRef};
use crate::fetch_sessions::{PartitionResult, SessionKind, TopicKey};
use crate::request::context::RequestContext;
use crate::request::quotas::millis;

/// The first version with current leaders in errors (KIP-951).
const WITH_LEADERS: i16 = 16;

/// The response to an unknown isolation level, as in Kafka.
pub(super) fn unknown_isolation(
    by_topic_id: bool,
    request: &FetchRequest<'_>,
) -> FetchResponse<'static> {
    let error_code = ErrorCode::UnknownServerError.code();
    let partition = |partition: &FetchPartition| FetchPartitionData {
        partition_index: partition.partition,
        error_code,
        high_watermark: Offset::UNKNOWN.0,
        ..Default::default()
    };
    let topic = |topic: &FetchTopic<'_>| FetchableTopicResponse {
        topic: topic.topic.to_string().into(),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(partition).collect(),
    };
    let topics = if by_topic_id { &[][..] } else { &request.topics };
    FetchResponse {
        error_code,
        session_id: request.session_id,
        responses: topics.iter().map(topic).collect(),
        ..Default::default()
    }
}

/// The response to a client that has exceeded its quota: without records, which the client requests again. As in Kafka,
/// it opens no session.
pub(super) fn throttled(session: SessionKind, wait: Duration) -> FetchResponse<'static> {
    let session_id = match session {
        SessionKind::Incremental(id) => id,
        SessionKind::Full | SessionKind::Sessionless => 0,
    };
    FetchResponse { session_id, throttle_time_ms: millis(wait), ..Default::default() }
}

/// Builds the response. In an incremental session it omits unchanged partitions.
pub(super) fn response(
    ctx: &RequestContext,
    session: SessionKind,
    params: &FetchParams,
    fetched: Vec<FetchedPartition>,
) -> FetchResponse<'static> {
    let broker = &ctx.broker;
    let by_topic_id = ctx.version >= BY_TOPIC_ID;
    let results: Vec<_> = fetched
        .iter()
        .map(|part| {
            let result = PartitionResult {
                error: part.error.is_error(),
                bytes: part.bytes,
                high_watermark: part.high_watermark.0,
                log_start: part.log_start.0,
                diverging: part.diverging.is_some(),
                preferred_replica: part.preferred_replica.is_some(),
            };
            (part.request.clone(), result)
        })
        .collect();
    let now = broker.now();
    ctx.count_fetch(now, fetched.iter().any(|part| part.is_partial));
    count_partitions(ctx, params, &fetched);
    let draw = || i32::from_be_bytes(broker.env.rng.bytes::<4>());
    let (session_id, included) =
        broker.fetch_sessions.finish((now, ctx.principal()), session, by_topic_id, &results, draw);
    let mut responses: Vec<FetchableTopicResponse<'_>> = Vec::new();
    let mut last: Option<TopicKey> = None;
    let mut leaders = LeaderHints::new(ctx);
    for (part, _) in fetched.into_iter().zip(included).filter(|(_, included)| *included) {
        if last.as_ref() != Some(&part.request.topic) {
            last = Some(part.request.topic.clone());
            responses.push(topic_response(&part.request.topic));
        }
        if let Some(topic) = responses.last_mut() {
            let leader = leader_of(&mut leaders, ctx.version, &part);
            // librdkafka can stop fetching if the follower that it reads from names itself as the new leader. Without
            // the hint, it asks for metadata. Only clients with a rack read from followers.
            let leader = leader.filter(|leader| {
                params.rack.is_empty() || leader.leader_id != broker.options.node_id.0
            });
            topic.partitions.push(partition_data(part, params, leader));
        }
    }
    let node = |node: NodeEndpoint| FetchNodeEndpoint {
        node_id: node.id.0,
        host: node.host.into(),
        port: i32::from(node.port),
        rack: node.rack.map(Cow::Owned),
    };
    // As in Kafka, replicas receive no endpoints.
    let nodes: Vec<_> =
        if params.claims_replica { Vec::new() } else { leaders.into_nodes().map(node).collect() };
    FetchResponse { session_id, responses, node_endpoints: nodes, ..Default::default() }
}

fn leader_of(
    leaders: &mut LeaderHints<'_>,
    version: i16,
    part: &FetchedPartition,
) -> Option<FetchLeaderIdAndEpoch> {
    let topic = match &part.request.topic {
        TopicKey::Name(name) => TopicRef::Name(name),
        TopicKey::Id(id) => TopicRef::Id(*id),
    };
    let (leader, epoch) = (version >= WITH_LEADERS)
        .then(|| leaders.leader(part.error, topic, part.request.partition))
        .flatten()?;
    Some(FetchLeaderIdAndEpoch { leader_id: leader.0, leader_epoch: epoch.0 })
}

fn topic_response(key: &TopicKey) -> FetchableTopicResponse<'static> {
    match key {
        TopicKey::Name(name) => {
            FetchableTopicResponse { topic: name.to_string().into(), ..Default::default() }
        }
        TopicKey::Id(id) => FetchableTopicResponse { topic_id: id.0, ..Default::default() },
    }
}

fn partition_data(
    part: FetchedPartition,
    params: &FetchParams,
    leader: Option<FetchLeaderIdAndEpoch>,
) -> FetchPartitionData<'static> {
    let diverging = part
        .diverging
        .map(|(epoch, end)| FetchEpochEndOffset { epoch: epoch.0, end_offset: end.0 });
    FetchPartitionData {
        partition_index: part.request.partition,
        error_code: part.error.code(),
        high_watermark: part.high_watermark.0,
        last_stable_offset: part.last_stable.0,
        log_start_offset: part.log_start.0,
        diverging_epoch: diverging.unwrap_or_default(),
        current_leader: leader.unwrap_or_default(),
        aborted_transactions: match part.error {
            ErrorCode::None if params.isolation == IsolationLevel::ReadCommitted => {
                let aborted = part.aborted.iter().map(|aborted| AbortedTransaction {
                    producer_id: aborted.producer_id.0,
                    first_offset: aborted.first_offset.0,
                });
                Some(aborted.collect())
            }
            // Kafka sends an empty list if it has no log for the partition.
            ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId => Some(Vec::new()),
            _ => None,
        },
        preferred_read_replica: part.preferred_replica.unwrap_or(BrokerId::NONE).0,
        // Never null: librdkafka breaks on it (KAFKA-18646).
        records: Records::Chunks(part.chunks),
        ..Default::default()
    }
}

/// Adds a response to the usage of the client and to the traffic of the node.
fn count_partitions(ctx: &RequestContext, params: &FetchParams, fetched: &[FetchedPartition]) {
    let errors = fetched.iter().filter(|part| part.error.is_error()).count() as u64;
    let segment_bytes: usize =
        fetched.iter().filter(|part| part.is_from_segment).map(|part| part.bytes).sum();
    ctx.count_usage(|usage| {
        usage.errors += errors;
        usage.segment_bytes += segment_bytes as u64;
    });
    let traffic = &ctx.broker.metrics.traffic;
    for part in fetched {
        let Some(partition) = &part.partition else { continue };
        traffic.consumed(ctx.client_id.as_deref(), partition, part.bytes as u64);
    }

    let bytes: usize = fetched.iter().map(|part| part.bytes).sum();
    let rack = Some(params.rack.as_str()).filter(|rack| !rack.is_empty());
    ctx.count_rack_traffic(TrafficKind::Fetch, rack, bytes as u64);
}
