//! Reads records and markers with their batches, as a `read_committed` consumer.

use std::time::Duration;

use chronik_protocol::batch::{ControlRecordType, batches, records, verify_crc};
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{FetchPartition, FetchPartitionData, FetchRequest, FetchTopic};
use chronik_types::{ErrorCode, TopicPartition};

use super::consumer::{AbortedRecords, Isolation};
use super::record;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::NodeId;
use crate::simulation::history::log::{Content, Entry, Log};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Sends one fetch request. Returns the error code and the high watermark.
pub async fn fetch(
    cluster: &mut Cluster,
    node: NodeId,
    tp: TopicPartition,
    log: &mut Log,
    max_wait_ms: i32,
) -> Option<(i16, i64)> {
    let partition = FetchPartition {
        partition: tp.partition,
        current_leader_epoch: cluster.epoch(tp),
        fetch_offset: log.next,
        partition_max_bytes: 64 << 10,
        ..FetchPartition::default()
    };
    let topic = FetchTopic {
        topic_id: tp.topic_id.0,
        partitions: vec![partition],
        ..FetchTopic::default()
    };
    let request = FetchRequest {
        max_wait_ms,
        min_bytes: max_wait_ms.signum(),
        isolation_level: Isolation::ReadCommitted as i8,
        max_bytes: 256 << 10,
        topics: vec![topic],
        ..FetchRequest::default()
    };
    let response = cluster.ask(node, (17, REQUEST_TIMEOUT), &request, |response| {
        let data = response.responses.first()?.partitions.first()?;
        if data.error_code == ErrorCode::None.code() {
            append(log, data);
        }
        Some((data.error_code, data.high_watermark))
    });
    response.await?
}

/// Adds the batches of a response.
pub fn append(log: &mut Log, data: &FetchPartitionData<'_>) {
    log.start = log.start.max(data.log_start_offset);
    let Records::Borrowed(bytes) = data.records else { return };
    let mut aborted = AbortedRecords::new(data);
    // An incomplete batch at the size limit is read by the next request.
    for (header, batch) in batches(bytes).map_while(Result::ok) {
        verify_crc(batch).expect("fetched records are valid");
        let is_control = header.attributes.is_control();
        let is_aborted = aborted.contain(&header, batch) && !is_control;
        for record in &records(batch, 1 << 20).expect("fetched records are valid") {
            let record = record.expect("fetched records are valid");
            let content = match is_control {
                true => Content::Marker(record.key.and_then(ControlRecordType::from_key)),
                false => Content::Record(record::token(&record)),
            };
            let producer = header.producer_id.0;
            let batch = (header.crc, header.leader_epoch.0);
            let is_batch_thinned = header.record_count <= header.last_offset_delta;
            log.entries.insert(
                record.offset.0,
                Entry { content, producer, batch, is_batch_thinned, is_aborted },
            );
        }
        log.next = log.next.max(header.next_offset().0);
    }
}
