//! Calls to the leader of `_schemas`, which can be this node.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use chronik_core::control::{self, kind};
use chronik_metadata::MetadataImage;
use chronik_peer::Message;
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{BrokerId, ErrorCode, LeaderEpoch, Offset, TopicId};

use super::leader;
use crate::registry::Registry;

/// The error for a position at which the log does not end (append), or that it does not contain (read).
pub(super) const OTHER_RECORDS: ErrorCode = ErrorCode::OffsetOutOfRange;
/// The longest wait of the leader, for new records or for the replication of a batch. It delays the stop of a leader
/// that has no successor.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(2);
/// The time limit of a call.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Identifies a prefix of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogPrefix {
    /// Zero if there is no topic.
    pub topic_id: TopicId,
    pub end: Offset,
    /// The leader epoch of the offset before `end`.
    pub last_epoch: LeaderEpoch,
}

impl LogPrefix {
    pub fn empty(topic_id: TopicId) -> Self {
        Self { topic_id, end: Offset::ZERO, last_epoch: LeaderEpoch::NONE }
    }
}

/// A request for committed batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadSchemas {
    /// The records that the sender has.
    pub after: LogPrefix,
    /// The leader epoch in the metadata of the sender.
    pub leader_epoch: LeaderEpoch,
    /// 0 requests only the offsets.
    pub max_bytes: u32,
    /// Whether the leader waits for records if it has no new ones.
    pub waits: bool,
}

/// The state of the leader's log after a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SchemaBatches {
    /// The records that the sender has with these batches.
    pub read: LogPrefix,
    pub leader_epoch: LeaderEpoch,
    pub log_start: Offset,
    pub log_end: Offset,
    /// The last stable offset.
    pub stable_end: Offset,
    /// Whether `stable_end` includes all records that earlier leaders have committed.
    pub is_current: bool,
    /// Compaction has removed tombstones below this offset.
    pub purged_end: Offset,
}

/// The partition of the registry in a metadata image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Source {
    pub topic_id: TopicId,
    /// `None` also if the leader has a release without a registry.
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
}

impl Source {
    /// `None` if the topic does not exist.
    pub fn of(image: &MetadataImage) -> Option<Self> {
        let topic = image.topic_named(SCHEMAS)?;
        let state = topic.partitions.get(0)?;
        let leader = image.broker(state.leader).map(|leader| leader.id);
        Some(Self { topic_id: topic.id, leader, leader_epoch: state.leader_epoch })
    }

    /// The same in the committed image of this node.
    pub fn current(registry: &Registry) -> Option<Self> {
        Self::of(&registry.core.committed.borrow().image)
    }

    /// Reads the batches after a prefix.
    pub async fn read(
        self,
        registry: &Registry,
        after: LogPrefix,
        max_bytes: u32,
        waits: bool,
    ) -> Result<(SchemaBatches, Bytes), ErrorCode> {
        let request = ReadSchemas { after, leader_epoch: self.leader_epoch, max_bytes, waits };
        if self.leader == Some(registry.core.options.node_id) {
            return leader::read(registry, request).await;
        }

        let core = &registry.core;
        let leader = self.leader.ok_or(ErrorCode::LeaderNotAvailable)?;
        let response =
            core.call(leader, (kind::READ_SCHEMAS, &request), None, core.after(TIMEOUT)).await;
        let response = response.map_err(|_| ErrorCode::NetworkException)?;
        let state = control::decode_response(kind::SCHEMAS, &response)
            .unwrap_or(Err(ErrorCode::UnsupportedVersion));
        Ok((state?, response.payload.concat().into()))
    }
}

/// Handles the read or append of another node; `None` if the message is malformed.
pub(crate) async fn handle(registry: &Registry, message: &Message) -> Option<Message> {
    if message.kind == kind::READ_SCHEMAS {
        let request = control::decode_request(kind::READ_SCHEMAS, message).ok()?;
        let (state, payload) = match leader::read(registry, request).await {
            Ok((state, batches)) => (Ok(state), vec![batches]),
            Err(error) => (Err(error), Vec::new()),
        };
        return Some(control::encode(kind::SCHEMAS, &state, message.version).with_payload(payload));
    }

    let response = leader::APPEND.handle(&registry.core, message).await?;
    if control::decode_response(kind::APPENDED, &response) == Ok(Err::<(), _>(OTHER_RECORDS)) {
        registry.is_contended.store(true, Ordering::Relaxed);
    }
    Some(response)
}

chronik_core::messages! {
    struct LogPrefix { 1 = topic_id, 2 = end, 3 = last_epoch }
    struct ReadSchemas { 1 = after, 2 = leader_epoch, 3 = max_bytes, 4 = waits }
    struct SchemaBatches {
        1 = read, 2 = leader_epoch, 3 = log_start, 4 = log_end, 5 = stable_end, 6 = is_current,
        7 = purged_end,
    }
}
