//! Transaction markers: appends them to the partitions that this broker leads, and sends them to other
//! leaders.
//!
//! **Invariants**
//! - A marker is reported as written only when it is replicated. A repeated marker is not appended again, but
//!   waits for the one that exists.
//! - Markers use the journal space that is reserved for internal topics, so that a full disk does not hold
//!   back the last stable offset.
//!
//! **Not here:** the checks of epochs and repetitions (`chronik-log`), retries (`coordinator`).

use std::sync::Arc;
use std::time::Duration;

use chronik_core::control::{self, kind};
use chronik_core::error::RequestError;
use chronik_journal::WriteClass;
use chronik_log::{AppendOrigin, MarkerChecks};
use chronik_peer::{CallError, Message};
use chronik_protocol::batch::{
    BatchHeader, EndTransactionMarker, TransactionResult, end_transaction_marker,
};
use chronik_protocol::validate::ValidBatch;
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{BrokerId, ErrorCode, Monotonic, ProducerEpoch, Timestamp, TopicPartition};
use futures_util::future::join_all;

use crate::transaction::messages::{TransactionMarker, WriteMarkers, WrittenMarkers};
use crate::{Coordinators, mutations};

impl TransactionMarker {
    /// The origin for the append of the marker.
    pub fn origin(&self) -> AppendOrigin {
        let (prepare_offset, protocol) = (self.prepare_offset, self.protocol);
        AppendOrigin::Marker(MarkerChecks { prepare_offset, protocol })
    }

    /// The batch of the marker.
    pub fn batch(&self, now: Timestamp) -> Result<ValidBatch, ErrorCode> {
        let result =
            if self.is_commit { TransactionResult::Commit } else { TransactionResult::Abort };
        let marker = EndTransactionMarker { result, coordinator_epoch: self.coordinator_epoch };
        let epoch = ProducerEpoch(self.producer_epoch);
        let batch = end_transaction_marker(marker, self.producer_id, epoch, now);
        let batch = batch.map_err(|_| ErrorCode::UnknownServerError)?;
        let header = BatchHeader::of(&batch).map_err(|_| ErrorCode::UnknownServerError)?;
        Ok(ValidBatch { batch, header, max_timestamp: now, offset_of_max_timestamp_delta: 0 })
    }
}

/// Appends markers to partitions that this broker leads, and waits until they are replicated.
pub async fn write(
    runtime: &Arc<Coordinators>,
    markers: Vec<TransactionMarker>,
    deadline: Monotonic,
) -> Vec<Result<(), ErrorCode>> {
    join_all(markers.iter().map(|marker| write_one(runtime, marker, deadline))).await
}

async fn write_one(
    runtime: &Arc<Coordinators>,
    marker: &TransactionMarker,
    deadline: Monotonic,
) -> Result<(), ErrorCode> {
    let tp = TopicPartition { topic_id: marker.topic_id, partition: marker.partition };
    let partition = runtime.core.partitions.by_id(tp).map_err(|error| error.code)?;
    partition.check_epoch(marker.leader_epoch)?;
    if !partition.accepts_markers() {
        // No transaction of this cluster has a record here, and those of the source must not be aborted by hand.
        return marker.prepare_offset.map(|_| ()).ok_or(ErrorCode::PolicyViolation);
    }
    let batch = marker.batch(runtime.core.env.clock.wall())?;
    let end = if *partition.topic == *CONSUMER_OFFSETS {
        // The loaded groups must receive the marker in the order of the log.
        runtime.groups.append_marker(runtime, marker, batch).await?
    } else {
        let permit =
            partition.log.volume().admit(WriteClass::Internal, batch.batch.len(), deadline).await;
        let mut permit = permit.map_err(|error| RequestError::from(error).code)?;
        let appended = partition.append_own(&mut permit, batch, marker.origin());
        appended.map_err(|error| error.code)?.last_offset.next()
    };
    if mutations::report_markers_before_replicated() {
        return Ok(());
    }
    runtime.core.until_replicated(&partition, end, deadline).await
}

/// Writes markers to partitions that `node` leads, which can be this broker.
///
/// # Errors
/// If there is no answer; the markers may have been written.
pub async fn send(
    runtime: &Arc<Coordinators>,
    node: BrokerId,
    markers: Vec<TransactionMarker>,
    deadline: Monotonic,
) -> Result<Vec<Result<(), ErrorCode>>, CallError> {
    if node == runtime.core.options.node_id {
        return Ok(write(runtime, markers, deadline).await);
    }
    let count = markers.len();
    // The receiver needs a part of the time for its response. Otherwise one marker that cannot be replicated would
    // make those of other transactions fail, too.
    let timeout = deadline.since(runtime.core.now()) / 2;
    let timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
    let request = (kind::WRITE_MARKERS, &WriteMarkers { markers, timeout_ms });
    match runtime.core.ask::<WrittenMarkers>(node, request, kind::WRITTEN_MARKERS, deadline).await?
    {
        written if written.results.len() == count => Ok(written.results),
        _ => Err(CallError::Unknown("the response is malformed".to_owned())),
    }
}

/// Handles markers from the transaction coordinator on another node; `None` if the message is malformed.
pub(crate) async fn handle(runtime: &Arc<Coordinators>, message: &Message) -> Option<Message> {
    let WriteMarkers { markers, timeout_ms } =
        control::decode_request(kind::WRITE_MARKERS, message).ok()?;
    let deadline = runtime.core.after(Duration::from_millis(timeout_ms));
    let image = runtime.core.image();
    let results = if runtime.core.is_registered(&image) {
        write(runtime, markers, deadline).await
    } else {
        // On a new disk, a marker would be the first record of the log, and this log differs from all others.
        vec![Err(ErrorCode::NotLeaderOrFollower); markers.len()]
    };
    Some(control::encode(kind::WRITTEN_MARKERS, &WrittenMarkers { results }, message.version))
}
