//! Replication messages between leaders and followers.
//!
//! A message has a kind, a head (Protocol Buffers, see `wire`) and, for [`ToFollower::Data`], a payload of
//! record batches. A follower opens the streams and sends [`ToLeader`]; the leader sends [`ToFollower`].
//!
//! **Invariants**: decoding never panics, and allocates memory only in proportion to the received bytes.
//! Unknown fields are skipped; unknown kinds are errors. Partitions are identified by topic ID.
//!
//! **Not here:** framing, size limits and checksums (`chronik-peer`).

use bytes::Bytes;
use chronik_protocol::node_messages::replication as kind;
use chronik_types::{BrokerEpoch, ErrorCode, LeaderEpoch, Offset, Purged, TopicPartition};

use crate::divergence::LogPosition;
use crate::store::ObjectRange;
use crate::subscription::SubscriptionId;

pub use crate::wire::DecodeError;

/// The kind of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u16)]
#[allow(missing_docs, reason = "documented at the messages of the same name")]
pub enum MessageKind {
    Open = kind::OPEN,
    Opened = kind::OPENED,
    Subscribe = kind::SUBSCRIBE,
    Subscribed = kind::SUBSCRIBED,
    Data = kind::DATA,
    Acks = kind::ACKS,
    Watermarks = kind::WATERMARKS,
    Unsubscribe = kind::UNSUBSCRIBE,
    Ended = kind::ENDED,
    Credit = kind::CREDIT,
    Pause = kind::PAUSE,
    ThrottleRequest = kind::THROTTLE_REQUEST,
    ThrottleGrant = kind::THROTTLE_GRANT,
    StoredData = kind::STORED_DATA,
    ReadsStore = kind::READS_STORE,
}

impl MessageKind {
    /// The kind with this number.
    #[must_use]
    pub fn from_number(number: u16) -> Option<Self> {
        let kinds = [
            Self::Open,
            Self::Opened,
            Self::Subscribe,
            Self::Subscribed,
            Self::Data,
            Self::Acks,
            Self::Watermarks,
            Self::Unsubscribe,
            Self::Ended,
            Self::Credit,
            Self::Pause,
            Self::ThrottleRequest,
            Self::ThrottleGrant,
            Self::StoredData,
            Self::ReadsStore,
        ];
        kinds.into_iter().find(|kind| *kind as u16 == number)
    }
}

/// A message from a follower to a leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ToLeader {
    /// Opens a stream; its first message.
    Open(OpenRequest),
    /// Requests subscriptions.
    Subscribe(Vec<PartitionSubscribe>),
    /// Acknowledges durable records.
    Acks(Vec<PartitionAck>),
    /// Ends subscriptions.
    Unsubscribe(Vec<PartitionUnsubscribe>),
    /// Grants credit for this many bytes of records on this stream.
    Credit(u64),
    /// Pauses the records of subscriptions, because the follower has exceeded a quota or is short of memory.
    Pause(Vec<PartitionPause>),
    /// The response to [`ToFollower::ThrottleRequest`].
    ThrottleGrant(ThrottleGrant),
    /// Whether the follower can read replication objects now. Until its first such message, it cannot.
    ReadsStore(bool),
}

/// A message from a leader to a follower.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ToFollower {
    /// The response to [`ToLeader::Open`].
    Opened(OpenResponse),
    /// Responses to [`ToLeader::Subscribe`], in any order and grouping.
    Subscribed(Vec<PartitionSubscribeResponse>),
    /// Records. The payload of the message has the batches of all partitions, in the order of the head.
    Data(DataHeader),
    /// High watermarks and log start offsets that changed without new records.
    Watermarks(Vec<PartitionWatermark>),
    /// Ends subscriptions.
    Ended(Vec<EndedSubscription>),
    /// Requests credit for the replicas with this throttle that are not in sync.
    ThrottleRequest(FollowerThrottle),
    /// Records whose payload is a range of a replication object. Only on a [`StreamKind::Store`].
    StoredData(DataHeader, ObjectRange),
}

/// Opens a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenRequest {
    /// The kind of the stream.
    pub stream: StreamKind,
    /// The broker epoch of the follower.
    pub broker_epoch: BrokerEpoch,
    /// A random ID, the same for all streams of a session.
    pub session: u64,
    /// The bytes of records that may be in flight on this stream.
    pub window: u64,
}

/// The kind of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamKind {
    /// Carries new records and all other messages.
    Live,
    /// Carries the records that a follower missed, read from segments.
    CatchUp,
    /// Carries the new records that go through the object store, so that other records do not wait for the store.
    Store,
}

/// Accepts a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenResponse {
    /// The broker epoch of the leader.
    pub broker_epoch: BrokerEpoch,
}

/// Requests a subscription to one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionSubscribe {
    /// The partition.
    pub tp: TopicPartition,
    /// The leader epoch in which the follower follows.
    pub leader_epoch: LeaderEpoch,
    /// The ID of the new subscription.
    pub subscription: SubscriptionId,
    /// The position of the follower's log.
    pub log: LogPosition,
    /// The high watermark of the follower.
    pub high_watermark: Offset,
}

/// The response to one subscription request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionSubscribeResponse {
    /// The partition.
    pub tp: TopicPartition,
    /// The requested subscription.
    pub subscription: SubscriptionId,
    /// The decision of the leader.
    pub response: SubscribeResponse,
}

/// The decision of a leader about a subscription request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubscribeResponse {
    /// The follower's log is a prefix of the leader's. Records follow from its end on.
    Accepted(LeaderWatermarks),
    /// The logs diverge. The follower truncates its log and subscribes again.
    Diverges {
        /// The largest epoch in the leader's log that is not above the last epoch of the follower.
        epoch: LeaderEpoch,
        /// The end offset of that epoch.
        end: Offset,
    },
    /// The follower's log cannot be used. The follower resets it and subscribes again.
    Reset {
        /// The log start offset of the leader.
        start: Offset,
        /// The tombstones and transaction markers that the leader's log lacks.
        purged: Purged,
    },
    /// The broker refuses the subscription; a later request may succeed.
    Refused(ErrorCode),
}

/// The offsets that a follower adopts from its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderWatermarks {
    /// The high watermark of the leader.
    pub high_watermark: Offset,
    /// The log start offset of the leader.
    pub log_start: Offset,
}

/// The head of a data message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DataHeader {
    /// The records in the payload. A partition can occur more than once.
    pub parts: Vec<PartitionData>,
}

/// The records of one partition in a data message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionData {
    /// The partition.
    pub tp: TopicPartition,
    /// The leader epoch of the sender.
    pub leader_epoch: LeaderEpoch,
    /// The subscription.
    pub subscription: SubscriptionId,
    /// The offset of the first record, which is the log end offset of the follower.
    pub base_offset: Offset,
    /// The size of the batches in the payload.
    pub bytes: u32,
    /// The high watermark of the leader.
    pub high_watermark: Offset,
    /// The log start offset of the leader.
    pub log_start: Offset,
}

/// Acknowledges the durable records of one partition, and a new log start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionAck {
    /// The partition.
    pub tp: TopicPartition,
    /// The leader epoch in which the follower follows.
    pub leader_epoch: LeaderEpoch,
    /// The subscription.
    pub subscription: SubscriptionId,
    /// Everything below this offset is durable on the follower.
    pub durable: Offset,
    /// The log start offset of the follower.
    pub log_start: Offset,
}

/// The high watermark and log start offset of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionWatermark {
    /// The partition.
    pub tp: TopicPartition,
    /// The subscription.
    pub subscription: SubscriptionId,
    /// The high watermark of the leader.
    pub high_watermark: Offset,
    /// The log start offset of the leader.
    pub log_start: Offset,
}

/// A subscription that the follower ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionUnsubscribe {
    /// The partition.
    pub tp: TopicPartition,
    /// The subscription.
    pub subscription: SubscriptionId,
}

/// A subscription whose records the follower does not want for some time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionPause {
    /// The partition.
    pub tp: TopicPartition,
    /// The subscription.
    pub subscription: SubscriptionId,
    /// The length of the pause, in milliseconds.
    pub millis: u32,
}

/// The reasons why a quota of the follower can apply to a replica. Only the follower knows its rates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FollowerThrottle {
    /// The replica is in `follower.replication.throttled.replicas`.
    pub is_listed: bool,
    /// The replica is being added during automatic moves.
    pub is_automatic_move: bool,
}

/// Credit for throttled replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleGrant {
    /// The throttle in the request.
    pub throttle: FollowerThrottle,
    /// The bytes of records that the leader may send.
    pub bytes: u64,
    /// The time until the credit is valid, in milliseconds.
    pub delay_millis: u32,
}

/// A subscription that the leader ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndedSubscription {
    /// The partition.
    pub tp: TopicPartition,
    /// The subscription.
    pub subscription: SubscriptionId,
    /// The reason.
    pub code: ErrorCode,
}

impl DataHeader {
    /// The size of the payload.
    #[must_use]
    pub fn payload_bytes(&self) -> u64 {
        self.parts.iter().map(|part| u64::from(part.bytes)).sum()
    }

    /// Splits the payload into the batches of each part.
    ///
    /// # Errors
    /// [`DecodeError::Payload`] if the length of the payload is not the sum of the lengths in the head.
    pub fn split(self, mut payload: Bytes) -> Result<Vec<(PartitionData, Bytes)>, DecodeError> {
        let mut split = Vec::with_capacity(self.parts.len());
        for part in self.parts {
            let bytes = usize::try_from(part.bytes).map_err(|_| DecodeError::Payload)?;
            if bytes > payload.len() {
                return Err(DecodeError::Payload);
            }
            split.push((part, payload.split_to(bytes)));
        }
        if payload.is_empty() { Ok(split) } else { Err(DecodeError::Payload) }
    }
}
