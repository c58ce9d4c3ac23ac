//! WriteTxnMarkers: ends transactions that an operator aborts. Transaction coordinators use the protocol
//! between nodes instead.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chronik_coordinator_runtime::transaction::markers;
use chronik_coordinator_runtime::transaction::messages::TransactionMarker;
use chronik_core::audit::Change;
use chronik_protocol::messages::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use chronik_types::{
    ErrorCode, LeaderEpoch, Monotonic, PartitionId, ProducerId, TransactionProtocol,
};

use crate::request::context::RequestContext;

/// The maximum wait for the replication of the markers; Kafka's `request.timeout.ms`.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Handles WriteTxnMarkers.
pub(crate) async fn handle<'r>(
    ctx: &RequestContext,
    request: WriteTxnMarkersRequest<'r>,
) -> WriteTxnMarkersResponse<'r> {
    let deadline = ctx.broker.after(TIMEOUT);
    let mut results = Vec::with_capacity(request.markers.len());
    for mut marker in request.markers {
        // A repeated partition gets one marker and one result.
        let mut partitions: BTreeMap<_, BTreeSet<PartitionId>> = BTreeMap::new();
        for topic in std::mem::take(&mut marker.topics) {
            partitions.entry(topic.name).or_default().extend(topic.partition_indexes);
        }
        let mut topics = Vec::with_capacity(partitions.len());
        for (name, indexes) in partitions {
            let written = write(ctx, &marker, name, indexes, deadline).await;
            record_marker(ctx, &marker, &written);
            topics.push(written);
        }
        results.push(WritableTxnMarkerResult { producer_id: marker.producer_id, topics });
    }
    WriteTxnMarkersResponse { markers: results }
}

/// Adds a marker to the audit log and the event log. An abort hides the records of its transaction for good.
fn record_marker(
    ctx: &RequestContext,
    marker: &WritableTxnMarker<'_>,
    written: &WritableTxnMarkerTopicResult<'_>,
) {
    let WritableTxnMarkerTopicResult { name, partitions } = written;
    let end = if marker.transaction_result { "commit" } else { "abort" };
    let verb = format!("{end} transaction of producer {} in", marker.producer_id);
    let change = Change::new(&verb, [name]).about("topic", name);
    let results =
        partitions.iter().map(|one| (format!("{name}-{}", one.partition_index), one.error_code));
    ctx.record_results(&change, results);
}

/// Writes a marker to partitions of one topic.
async fn write<'r>(
    ctx: &RequestContext,
    marker: &WritableTxnMarker<'r>,
    name: Cow<'r, str>,
    indexes: BTreeSet<PartitionId>,
    deadline: Monotonic,
) -> WritableTxnMarkerTopicResult<'r> {
    let image = ctx.broker.image();
    let topic = image.topic_named(&name);
    // The size of the topic limits the number of concurrent appends.
    let (known, unknown): (Vec<PartitionId>, Vec<PartitionId>) = indexes
        .into_iter()
        .partition(|index| topic.and_then(|topic| topic.partitions.get(*index)).is_some());
    let topic_id = topic.map(|topic| topic.id);
    let results = match topic_id {
        None => Vec::new(),
        Some(topic_id) => {
            let to_partition = |partition: &PartitionId| TransactionMarker {
                topic_id,
                partition: *partition,
                leader_epoch: LeaderEpoch::NONE,
                producer_id: ProducerId(marker.producer_id),
                producer_epoch: marker.producer_epoch,
                is_commit: marker.transaction_result,
                protocol: match marker.transaction_version {
                    ..2 => TransactionProtocol::V1,
                    _ => TransactionProtocol::V2,
                },
                coordinator_epoch: marker.coordinator_epoch,
                prepare_offset: None,
            };
            let markers = known.iter().map(to_partition).collect();
            markers::write(&ctx.broker.coordinators, markers, deadline).await
        }
    };
    let unknown = unknown.into_iter().map(|index| (index, Err(ErrorCode::UnknownTopicOrPartition)));
    let results = known.into_iter().zip(results).chain(unknown);
    let partitions = results.map(|(partition_index, result)| WritableTxnMarkerPartitionResult {
        partition_index,
        error_code: result.err().unwrap_or(ErrorCode::None).code(),
    });
    WritableTxnMarkerTopicResult { name, partitions: partitions.collect() }
}
