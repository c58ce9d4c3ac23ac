//! Produce response: the outcome of each partition.

use std::borrow::Cow;
use std::sync::Arc;

use chronik_core::error::RequestError;
use chronik_core::partition::Partition;
use chronik_core::partition::offset_waiters::AckCondition;
use chronik_protocol::messages::{
    BatchIndexAndErrorMessage, PartitionProduceResponse, ProduceLeaderIdAndEpoch,
    ProduceNodeEndpoint, ProduceResponse, TopicProduceResponse,
};
use chronik_types::{ErrorCode, Offset, TopicId, Uuid};

use crate::NodeEndpoint;
use crate::api::records::leader_hint::{LeaderHints, TopicRef};
use crate::request::context::RequestContext;

/// The first version with current leaders in errors (KIP-951).
const WITH_LEADERS: i16 = 10;

/// A topic of the request.
pub(super) struct RequestedTopic {
    pub name: String,
    pub id: TopicId,
}

/// The outcome of one partition. `topic` is an index into the topics of the request.
pub(super) struct PartitionOutcome {
    pub topic: usize,
    pub index: i32,
    pub result: Result<Appended, RejectedAppend>,
}

/// A batch that was not appended.
pub(super) struct RejectedAppend {
    pub error: RequestError,
    /// Known only if the log rejected the batch.
    pub log_start: Offset,
}

impl From<RequestError> for RejectedAppend {
    fn from(error: RequestError) -> Self {
        Self { error, log_start: Offset::UNKNOWN }
    }
}

impl RejectedAppend {
    /// A batch that the log of `partition` rejected. As in Kafka, the response contains the log start offset
    /// only for errors in the records.
    pub fn by_log(error: RequestError, partition: &Partition) -> Self {
        let log_start = match error.code {
            ErrorCode::CorruptMessage
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::MessageTooLarge
            | ErrorCode::RecordListTooLarge
            | ErrorCode::KafkaStorageError => Offset::UNKNOWN,
            _ => partition.log_start(),
        };
        Self { error, log_start }
    }
}

pub(super) struct Appended {
    pub partition: Arc<Partition>,
    pub base_offset: Offset,
    pub log_append_time: i64,
    pub log_start: Offset,
    /// The offset after the last record.
    pub end: Offset,
    pub release: AckCondition,
}

/// Builds the response when the outcomes are final.
pub(super) fn response(
    ctx: &RequestContext,
    topics: Vec<RequestedTopic>,
    outcomes: Vec<PartitionOutcome>,
) -> ProduceResponse<'static> {
    let mut leaders = LeaderHints::new(ctx);
    let mut responses: Vec<TopicProduceResponse<'_>> = topics
        .into_iter()
        .map(|topic| TopicProduceResponse {
            name: Cow::Owned(topic.name),
            topic_id: topic.id.0,
            partition_responses: Vec::new(),
        })
        .collect();
    for outcome in outcomes {
        let Some(topic) = responses.get_mut(outcome.topic) else { continue };
        let mut partition = partition_response(outcome.index, outcome.result);
        let code = ErrorCode::from_code(partition.error_code).unwrap_or(ErrorCode::None);
        if code.is_error() {
            ctx.count_usage(|usage| usage.errors += 1);
        }
        let named = match topic.topic_id {
            Uuid::ZERO => TopicRef::Name(&topic.name),
            id => TopicRef::Id(TopicId(id)),
        };
        let leader = (ctx.version >= WITH_LEADERS)
            .then(|| leaders.leader(code, named, outcome.index))
            .flatten();
        if let Some((leader, epoch)) = leader {
            let leader = ProduceLeaderIdAndEpoch { leader_id: leader.0, leader_epoch: epoch.0 };
            partition.current_leader = leader;
        }
        topic.partition_responses.push(partition);
    }
    let node = |node: NodeEndpoint| ProduceNodeEndpoint {
        node_id: node.id.0,
        host: node.host.into(),
        port: i32::from(node.port),
        rack: node.rack.map(Cow::Owned),
    };
    let node_endpoints = leaders.into_nodes().map(node).collect();
    ProduceResponse { responses, node_endpoints, ..Default::default() }
}

fn partition_response(
    index: i32,
    result: Result<Appended, RejectedAppend>,
) -> PartitionProduceResponse<'static> {
    let appended = match result {
        Ok(appended) => appended,
        Err(rejected) => return rejected_response(index, rejected),
    };
    // After a timeout, the records are still in the log and can still be replicated.
    let replicated = matches!(appended.release, AckCondition::Replicated(_));
    let code = if appended.partition.is_released(appended.release) {
        match replicated && appended.partition.is_under_min_isr() {
            true => ErrorCode::NotEnoughReplicasAfterAppend,
            false => ErrorCode::None,
        }
    } else if appended.partition.has_ended() {
        let error = RequestError::from(ErrorCode::NotLeaderOrFollower);
        return rejected_response(index, error.into());
    } else {
        ErrorCode::RequestTimedOut
    };
    PartitionProduceResponse {
        index,
        error_code: code.code(),
        base_offset: appended.base_offset.0,
        log_append_time_ms: appended.log_append_time,
        log_start_offset: appended.log_start.0,
        ..Default::default()
    }
}

fn rejected_response(index: i32, rejected: RejectedAppend) -> PartitionProduceResponse<'static> {
    let RejectedAppend { error, log_start } = rejected;
    let records = error.records.into_iter();
    PartitionProduceResponse {
        index,
        error_code: error.code.code(),
        base_offset: -1,
        log_append_time_ms: -1,
        log_start_offset: log_start.0,
        record_errors: records
            .map(|(batch_index, message)| BatchIndexAndErrorMessage {
                batch_index,
                batch_index_error_message: Some(message),
            })
            .collect(),
        error_message: error.message,
        ..Default::default()
    }
}
