//! Marker sender: sends the transaction markers of all shards to partition leaders, and reports the written ones
//! to the shards.
//!
//! **Not here:** the queue (`marker_queue`), writing markers (`transaction::markers`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::transaction::{MarkersWritten, TransactionMarkers, WrittenMarker};
use chronik_types::ErrorCode;
use parking_lot::Mutex;

use crate::Coordinators;
use crate::coordinator::internal_client;
use crate::coordinator::marker_queue::{
    MarkerMessage, MarkerQueue, QueuedMarker, ShardTerm, split,
};
use crate::transaction::markers;

/// The maximum wait for the replication of the markers in a message. It is short, because one slow partition
/// delays the report of all others. A repeated marker is not written again.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);
/// The time after which a marker is sent again, unless the metadata image changes earlier.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Sends queued transaction markers to the partition leaders, and reports the written ones.
#[derive(Default)]
pub(crate) struct MarkerSender {
    queue: Mutex<MarkerQueue>,
}

impl MarkerSender {
    /// Sends markers. Their Prepare records must be replicated.
    pub(super) fn send(
        runtime: &Arc<Coordinators>,
        shard: ShardTerm,
        markers: impl IntoIterator<Item = TransactionMarkers>,
    ) {
        let markers = markers.into_iter().flat_map(|markers| split(shard, markers));
        Self::enqueue(runtime, markers);
    }

    /// Sends the markers again that have no leader or were not written. Called for each new metadata image.
    pub fn retry(runtime: &Arc<Coordinators>) {
        let waiting = runtime.marker_sender.queue.lock().take_waiting();
        if waiting.is_empty() {
            return;
        }
        // After a load, another shard sends the markers, with a new epoch.
        let terms = runtime.transactions.terms();
        Self::enqueue(runtime, waiting.into_iter().filter(|marker| terms.contains(&marker.shard)));
    }

    fn enqueue(runtime: &Arc<Coordinators>, markers: impl Iterator<Item = QueuedMarker>) {
        let image = runtime.core.image();
        let mut unnecessary = Vec::new();
        Self::update(runtime, |queue| {
            unnecessary.extend(markers.filter_map(|marker| queue.add(marker, &image)));
        });
        if !unnecessary.is_empty() {
            let runtime = Arc::clone(runtime);
            tokio::spawn(async move { report(&runtime, &unnecessary).await });
        }
    }

    /// Changes the queue. Then sends the messages that are possible, and schedules a retry if markers wait.
    fn update(runtime: &Arc<Coordinators>, change: impl FnOnce(&mut MarkerQueue)) {
        let (messages, must_retry) = {
            let mut queue = runtime.marker_sender.queue.lock();
            change(&mut queue);
            (queue.take_messages(), queue.schedule_retry())
        };
        for message in messages {
            tokio::spawn(deliver(Arc::clone(runtime), message));
        }
        if must_retry {
            let runtime = Arc::clone(runtime);
            tokio::spawn(async move {
                tokio::time::sleep(RETRY_DELAY).await;
                runtime.marker_sender.queue.lock().retry_due();
                Self::retry(&runtime);
            });
        }
    }
}

async fn deliver(runtime: Arc<Coordinators>, message: MarkerMessage) {
    let MarkerMessage { lane, queued, markers } = message;
    let deadline = runtime.core.after(WRITE_TIMEOUT);
    let results = markers::send(&runtime, lane.broker, markers, deadline).await;
    let results = results.unwrap_or_else(|error| {
        tracing::debug!(broker = %lane.broker, %error, "no response to transaction markers");
        vec![Err(ErrorCode::NetworkException); queued.len()]
    });
    let (mut written, mut failed) = (Vec::new(), Vec::new());
    for (marker, result) in queued.into_iter().zip(results) {
        match result {
            // The log contains a newer epoch of the producer, so this transaction is not open there.
            Ok(()) | Err(ErrorCode::InvalidProducerEpoch) => written.push(marker),
            Err(code) => {
                tracing::debug!(?marker, %code, "transaction marker not written");
                failed.push(marker);
            }
        }
    }
    MarkerSender::update(&runtime, |queue| queue.completed(lane, failed));
    report(&runtime, &written).await;
}

/// Reports markers to their shards.
async fn report(runtime: &Arc<Coordinators>, markers: &[QueuedMarker]) {
    let mut by_shard: BTreeMap<ShardTerm, Vec<WrittenMarker>> = BTreeMap::new();
    for marker in markers {
        by_shard.entry(marker.shard).or_default().push(marker.written());
    }
    for (shard, written) in by_shard {
        let request = MarkersWritten(&written);
        let reported =
            runtime.transactions.submit_to(runtime, internal_client(), shard.partition, &request);
        // Otherwise another broker has become the coordinator, and sends the markers again.
        let _ = reported.await;
    }
}
