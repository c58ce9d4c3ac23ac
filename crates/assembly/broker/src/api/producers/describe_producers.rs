//! DescribeProducers: the active producers of a partition.

use chronik_controller::validate_topic_name;
use chronik_core::error::{RequestError, read_error_code};
use chronik_log::ProducerSummary;
use chronik_protocol::messages::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, ProducerState,
    TopicResponse,
};
use chronik_types::ErrorCode;

use crate::Broker;
use crate::request::context::RequestContext;

/// Handles DescribeProducers.
pub(crate) async fn handle<'r>(
    ctx: &RequestContext,
    request: DescribeProducersRequest<'r>,
) -> DescribeProducersResponse<'r> {
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
        for index in topic.partition_indexes {
            partitions.push(response(index, describe(&ctx.broker, &topic.name, index).await));
        }
        topics.push(TopicResponse { name: topic.name, partitions });
    }
    DescribeProducersResponse { topics, ..Default::default() }
}

async fn describe(
    broker: &Broker,
    topic: &str,
    index: i32,
) -> Result<Vec<ProducerSummary>, RequestError> {
    validate_topic_name(topic).map_err(|error| {
        RequestError::with_message(ErrorCode::InvalidTopicException, error.to_string())
    })?;
    if broker.committed.borrow().image.topic_named(topic).is_none() {
        let message = "This server does not host this topic.";
        return Err(RequestError::with_message(ErrorCode::UnknownTopicOrPartition, message));
    }
    let partition = broker.partitions.replica_by_name(topic, index)?;
    let tp = partition.tp;
    let producers = broker.reader.run(move || partition.log.producers()).await;
    producers.map_err(|error| read_error_code(broker, tp, &error.into()).into())
}

fn response(
    partition_index: i32,
    producers: Result<Vec<ProducerSummary>, RequestError>,
) -> PartitionResponse<'static> {
    let (code, error_message, producers) = match producers {
        Ok(producers) => (ErrorCode::None, None, producers),
        Err(error) => (error.code, error.message, Vec::new()),
    };
    PartitionResponse {
        partition_index,
        error_code: code.code(),
        error_message,
        active_producers: producers.into_iter().map(state).collect(),
    }
}

fn state(producer: ProducerSummary) -> ProducerState {
    ProducerState {
        producer_id: producer.producer_id.0,
        producer_epoch: i32::from(producer.epoch.0),
        last_sequence: producer.last_sequence,
        last_timestamp: producer.last_timestamp,
        coordinator_epoch: producer.coordinator_epoch,
        current_txn_start_offset: producer.transaction_start.map_or(-1, |offset| offset.0),
    }
}
