//! Lag of the groups that this node coordinates, for metrics and minute summaries.
//!
//! ```text
//! coordinator: committed or start offsets ─► leader of each partition: its end, time of the first unread record
//! ```
//!
//! **Invariants**
//! - The time of a record is requested once while a group stays at it, unless the record has been deleted.
//! - The lag in a partition without a responding leader is unknown, never 0.

pub mod unread;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::group::GroupPosition;
use chronik_coordinator_runtime::share_groups;
use chronik_core::control::kind;
use chronik_metadata::MetadataImage;
use chronik_types::{BrokerId, Offset, Timestamp, TopicPartition};
use futures_util::future::join_all;
use parking_lot::Mutex;

use crate::Monitoring;
use crate::lag::unread::{ReadPosition, Unread};

const TIMEOUT: Duration = Duration::from_secs(2);
/// Limit of the positions in one request.
const POSITIONS_AT_ONCE: usize = 2_000;

/// The unread records of one or more partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lag {
    /// The offsets after the committed ones, without those of deleted records and those that a share group has completed.
    pub records: i64,
    /// The age of the oldest unread record; `None` if it has not been read yet.
    pub millis: Option<i64>,
}

impl Lag {
    pub const NONE: Self = Self { records: 0, millis: Some(0) };

    /// `None` without parts.
    pub fn total(parts: impl Iterator<Item = Self>) -> Option<Self> {
        parts.reduce(|a, b| Self {
            records: a.records.saturating_add(b.records),
            // A partition without lag says nothing about the age in another one.
            millis: match (a.millis, b.millis) {
                (Some(0), None) | (None, Some(0)) => None,
                (a, b) => a.max(b),
            },
        })
    }
}

/// The lag of a group in one partition.
#[derive(Debug)]
pub struct PartitionLag {
    pub position: GroupPosition,
    pub lag: Option<Lag>,
}

type Position = (TopicPartition, Offset);

/// A consumer group or a share group in one partition.
struct GroupReader {
    position: GroupPosition,
    /// The records after the position that a share group has completed.
    completed: i64,
}

/// The state between measurements.
#[derive(Default)]
pub struct LagMeter {
    /// The time of the first unread record at each position of the last measurement.
    times: Mutex<HashMap<Position, Timestamp>>,
}

impl LagMeter {
    /// The lags of all groups. Those of one group follow each other, by topic.
    pub async fn measure(&self, monitoring: &Arc<Monitoring>) -> Vec<PartitionLag> {
        let image = monitoring.core.image();
        let readers = group_readers(monitoring, &image).await;

        let mut by_leader: BTreeMap<BrokerId, BTreeSet<Position>> = BTreeMap::new();
        // A fenced broker remains the leader of partitions with one replica.
        let can_respond = |leader| image.broker(leader).is_some_and(|broker| !broker.fenced);
        for reader in &readers {
            let GroupPosition { tp, offset, .. } = &reader.position;
            if let Some(state) = image.partition(*tp).filter(|state| can_respond(state.leader)) {
                by_leader.entry(state.leader).or_default().insert((*tp, *offset));
            }
        }
        let known = self.times.lock().clone();
        let unread_at = request_all(monitoring, by_leader, &known).await;

        let now = monitoring.core.env.clock.wall();
        let mut times = HashMap::new();
        let mut lags = Vec::with_capacity(readers.len());
        for GroupReader { position, completed } in readers {
            let at = (position.tp, position.offset);
            let lag = unread_at.get(&at).map(|unread| {
                let unfinished = unread.end.since(position.offset).saturating_sub(completed);
                let records = unfinished.min(unread.end.since(unread.start)).max(0);
                if records == 0 || unread.has_no_records {
                    return Lag { records, ..Lag::NONE };
                }

                let time = unread.time_ms.map(Timestamp).or_else(|| known.get(&at).copied());
                if let Some(time) = time {
                    times.insert(at, time);
                }
                // Records can have no timestamp.
                let time = time.filter(|time| time.0 >= 0);
                Lag { records, millis: time.map(|time| now.millis_since(time).max(0)) }
            });
            lags.push(PartitionLag { position, lag });
        }

        *self.times.lock() = times;
        lags
    }
}

/// The committed offsets of the consumer groups of this coordinator, and the start offsets of its share groups.
async fn group_readers(monitoring: &Monitoring, image: &MetadataImage) -> Vec<GroupReader> {
    let mut readers = Vec::new();
    for position in monitoring.coordinators.groups.positions(image).await {
        readers.push(GroupReader { position, completed: 0 });
    }

    for share in share_groups::positions(&monitoring.coordinators).await {
        let tp = share.key.tp;
        let Some(topic) = image.topic(tp.topic_id) else { continue };
        let position = GroupPosition {
            group: share.key.group,
            topic: topic.name.clone(),
            tp,
            offset: share.start,
        };
        readers.push(GroupReader { position, completed: share.completed });
    }
    readers
}

/// Asks all leaders at once. The time of a record is not requested if it is `known`.
async fn request_all(
    monitoring: &Monitoring,
    by_leader: BTreeMap<BrokerId, BTreeSet<Position>>,
    known: &HashMap<Position, Timestamp>,
) -> HashMap<Position, Unread> {
    let requests = by_leader
        .into_iter()
        .map(|(leader, positions)| request(monitoring, leader, positions, known));
    join_all(requests).await.into_iter().flatten().collect()
}

/// The responses of one leader, until it fails to respond.
async fn request(
    monitoring: &Monitoring,
    leader: BrokerId,
    positions: BTreeSet<Position>,
    known: &HashMap<Position, Timestamp>,
) -> Vec<(Position, Unread)> {
    let mut found = Vec::with_capacity(positions.len());
    for part in Vec::from_iter(positions).chunks(POSITIONS_AT_ONCE) {
        let position = |at @ (tp, offset): &Position| ReadPosition {
            topic_id: tp.topic_id,
            partition: tp.partition,
            offset: *offset,
            needs_time: !known.contains_key(at),
        };
        let request: Vec<_> = part.iter().map(position).collect();
        let Some(response) = call(monitoring, leader, &request).await else { break };
        found.extend(part.iter().zip(response).filter_map(|(at, unread)| Some((*at, unread?))));
    }
    found
}

#[allow(clippy::ptr_arg, reason = "only a Vec can be encoded")]
async fn call(
    monitoring: &Monitoring,
    leader: BrokerId,
    request: &Vec<ReadPosition>,
) -> Option<Vec<Option<Unread>>> {
    if leader == monitoring.core.options.node_id {
        return Some(unread::describe(&monitoring.core, request).await);
    }
    let deadline = monitoring.core.after(TIMEOUT);
    monitoring.core.ask(leader, (kind::DESCRIBE_UNREAD, request), kind::UNREAD, deadline).await.ok()
}

/// The high watermarks of the partitions whose leaders respond.
pub async fn high_watermarks(
    monitoring: &Monitoring,
    partitions: &[TopicPartition],
) -> BTreeMap<TopicPartition, Offset> {
    let image = monitoring.core.image();
    let mut by_leader: BTreeMap<BrokerId, BTreeSet<Position>> = BTreeMap::new();
    for tp in partitions {
        if let Some(state) = image.partition(*tp).filter(|state| image.is_active(state.leader)) {
            // No record follows this offset, so none is read.
            by_leader.entry(state.leader).or_default().insert((*tp, Offset(i64::MAX)));
        }
    }

    let unread_at = request_all(monitoring, by_leader, &HashMap::new()).await;
    unread_at.into_iter().map(|((tp, _), unread)| (tp, unread.end)).collect()
}
