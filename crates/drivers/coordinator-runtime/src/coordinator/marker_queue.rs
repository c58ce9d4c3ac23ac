//! Queue of outstanding transaction markers, by the broker that must write them.
//!
//! ```text
//! add ─► lane of the leader ─► message ─► written
//!  ▲ └─► waiting for a leader      │ error
//!  └───────── retry ◄──────────────┘
//! ```
//!
//! **Invariants**
//! - A broker gets few messages at a time, so that the markers of all transactions and shards share them.
//! - Repeated markers have a lane of their own: a partition that cannot replicate delays no other transaction.
//! - A marker is unnecessary only if its partition is missing in the metadata image. This image is at least as
//!   new as the election of the coordinator, so the topic was deleted.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use chronik_coordinator::transaction::{TransactionMarkers, WrittenMarker};
use chronik_metadata::MetadataImage;
use chronik_protocol::batch::TransactionResult;
use chronik_types::{BrokerId, LeaderEpoch, PartitionId};

use crate::mutations;
use crate::transaction::messages::TransactionMarker;

/// The maximum number of concurrent messages of a lane. While one waits for its sync, the next one is written.
const MESSAGES_MAX: usize = 2;
/// The maximum number of markers in a message.
const MARKERS_MAX: usize = 5_000;

/// The shard that has sent a marker or another action: its partition, and the leader epoch of its load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ShardTerm {
    pub partition: PartitionId,
    pub coordinator_epoch: LeaderEpoch,
}

/// A marker for one partition.
#[derive(Clone, Debug)]
pub(super) struct QueuedMarker {
    pub shard: ShardTerm,
    /// The markers of the transaction, without the partitions.
    transaction: Arc<TransactionMarkers>,
    topic: Arc<str>,
    partition: PartitionId,
    is_repeated: bool,
}

/// The markers of a transaction, one for each partition.
pub(super) fn split(
    shard: ShardTerm,
    mut markers: TransactionMarkers,
) -> impl Iterator<Item = QueuedMarker> {
    let partitions = std::mem::take(&mut markers.partitions);
    let transaction = Arc::new(markers);
    partitions.into_iter().map(move |(topic, partition)| QueuedMarker {
        shard,
        transaction: Arc::clone(&transaction),
        topic,
        partition,
        is_repeated: false,
    })
}

impl QueuedMarker {
    /// The report for the shard.
    pub fn written(&self) -> WrittenMarker {
        WrittenMarker {
            transactional_id: Arc::clone(&self.transaction.transactional_id),
            prepare_offset: self.transaction.prepare_offset,
            topic: Arc::clone(&self.topic),
            partition: self.partition,
        }
    }

    fn route(&self, image: &MetadataImage) -> Route {
        let topic = image.topic_named(&self.topic);
        let partition =
            topic.and_then(|topic| Some((topic.id, topic.partitions.get(self.partition)?)));
        let Some((topic_id, state)) = partition else { return Route::Deleted };
        if state.leader == BrokerId::NONE {
            let is_skipped = mutations::skip_partitions_without_leader();
            return if is_skipped { Route::Deleted } else { Route::NoLeader };
        }
        let marker = TransactionMarker {
            topic_id,
            partition: self.partition,
            leader_epoch: state.leader_epoch,
            producer_id: self.transaction.producer.id,
            producer_epoch: self.transaction.producer.epoch.0,
            is_commit: self.transaction.result == TransactionResult::Commit,
            protocol: self.transaction.protocol,
            coordinator_epoch: self.shard.coordinator_epoch.0,
            prepare_offset: Some(self.transaction.prepare_offset),
        };
        Route::Leader(state.leader, marker)
    }
}

enum Route {
    Leader(BrokerId, TransactionMarker),
    NoLeader,
    Deleted,
}

/// Markers for one broker. Repeated ones are separate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LaneId {
    pub broker: BrokerId,
    is_repeated: bool,
}

#[derive(Debug, Default)]
struct Lane {
    queued: VecDeque<(QueuedMarker, TransactionMarker)>,
    messages: usize,
}

/// A message to a broker.
#[derive(Debug)]
pub(super) struct MarkerMessage {
    pub lane: LaneId,
    pub queued: Vec<QueuedMarker>,
    pub markers: Vec<TransactionMarker>,
}

/// Outstanding transaction markers, in one lane for each partition leader.
#[derive(Debug, Default)]
pub(super) struct MarkerQueue {
    lanes: BTreeMap<LaneId, Lane>,
    /// Markers that are sent again after a change of the metadata image or a delay.
    waiting: Vec<QueuedMarker>,
    /// Whether the delay is running.
    is_retry_scheduled: bool,
}

impl MarkerQueue {
    /// Adds a marker. Returns it if it is unnecessary.
    pub fn add(&mut self, marker: QueuedMarker, image: &MetadataImage) -> Option<QueuedMarker> {
        match marker.route(image) {
            Route::Leader(broker, message) => {
                let lane = LaneId { broker, is_repeated: marker.is_repeated };
                self.lanes.entry(lane).or_default().queued.push_back((marker, message));
                None
            }
            Route::NoLeader => {
                self.waiting.push(marker);
                None
            }
            Route::Deleted => Some(marker),
        }
    }

    /// Removes and returns the messages that can be sent now. Each requires a call of
    /// [`MarkerQueue::completed`].
    pub fn take_messages(&mut self) -> Vec<MarkerMessage> {
        let mut messages = Vec::new();
        for (id, lane) in &mut self.lanes {
            while lane.messages < MESSAGES_MAX && !lane.queued.is_empty() {
                lane.messages += 1;
                let count = lane.queued.len().min(MARKERS_MAX);
                let (queued, markers) = lane.queued.drain(..count).unzip();
                messages.push(MarkerMessage { lane: *id, queued, markers });
            }
        }
        messages
    }

    /// Ends a message. `failed` are its markers that must be sent again.
    pub fn completed(&mut self, lane: LaneId, failed: impl IntoIterator<Item = QueuedMarker>) {
        let repeated =
            failed.into_iter().map(|marker| QueuedMarker { is_repeated: true, ..marker });
        self.waiting.extend(repeated);
        if let Some(current) = self.lanes.get_mut(&lane) {
            current.messages -= 1;
            if current.messages == 0 && current.queued.is_empty() {
                self.lanes.remove(&lane);
            }
        }
    }

    /// Whether the caller must start a delay, at whose end it calls [`MarkerQueue::retry_due`].
    pub fn schedule_retry(&mut self) -> bool {
        let is_needed = !self.waiting.is_empty() && !self.is_retry_scheduled;
        self.is_retry_scheduled |= is_needed;
        is_needed
    }

    /// Ends the delay.
    pub fn retry_due(&mut self) {
        self.is_retry_scheduled = false;
    }

    /// Removes and returns the markers that wait for another attempt.
    pub fn take_waiting(&mut self) -> Vec<QueuedMarker> {
        std::mem::take(&mut self.waiting)
    }
}

#[cfg(test)]
pub(crate) mod tests;
