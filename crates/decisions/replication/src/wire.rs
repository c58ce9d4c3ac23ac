//! Wire format of the message heads, in Protocol Buffers.
//!
//! **Invariants**: the tag of a field is never reused, and its type never changes.
//!
//! Entries are grouped by topic, so that a message does not repeat the topic ID for each partition. All
//! messages share one type of entry, and each uses the fields it needs; an absent field is zero. A field
//! that can be -1 is zigzag-encoded (`sint32`).

use chronik_types::{
    BrokerEpoch, ErrorCode, LeaderEpoch, LogVersion, Offset, PartitionId, Purged, TopicId,
    TopicPartition, Uuid,
};
use prost::Message;

use crate::divergence::LogPosition;
use crate::messages::{
    DataHeader, EndedSubscription, FollowerThrottle, LeaderWatermarks, MessageKind, OpenRequest,
    OpenResponse, PartitionAck, PartitionData, PartitionPause, PartitionSubscribe,
    PartitionSubscribeResponse, PartitionUnsubscribe, PartitionWatermark, StreamKind,
    SubscribeResponse, ThrottleGrant, ToFollower, ToLeader,
};
use crate::store::{ObjectId, ObjectRange};
use crate::subscription::SubscriptionId;

/// The reason why a message cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The kind is unknown, or belongs to the other direction.
    #[error("unexpected kind of replication message: {0:#06x}")]
    Kind(u16),
    /// The head is not a valid protobuf message.
    #[error("malformed head of a replication message: {0}")]
    Head(#[from] prost::DecodeError),
    /// A required field has an unknown value.
    #[error("unknown {0} in a replication message")]
    Unknown(&'static str),
    /// The length of the payload is not the sum of the lengths in the head.
    #[error("payload length of a data message differs from its head")]
    Payload,
}

#[derive(Clone, PartialEq, Message)]
struct WireTopics {
    #[prost(message, repeated, tag = "1")]
    topics: Vec<WireTopic>,
}

#[derive(Clone, PartialEq, Message)]
struct WireStoredData {
    #[prost(message, repeated, tag = "1")]
    topics: Vec<WireTopic>,
    #[prost(fixed64, tag = "2")]
    object: u64,
    #[prost(uint32, tag = "3")]
    start: u32,
    #[prost(fixed32, tag = "4")]
    checksum: u32,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct WireReadsStore {
    #[prost(bool, tag = "1")]
    reads_store: bool,
}

#[derive(Clone, PartialEq, Message)]
struct WireTopic {
    /// The first eight bytes of the topic ID, big-endian.
    #[prost(fixed64, tag = "1")]
    id_high: u64,
    /// The last eight bytes.
    #[prost(fixed64, tag = "2")]
    id_low: u64,
    #[prost(message, repeated, tag = "3")]
    partitions: Vec<WirePartition>,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct WirePartition {
    #[prost(int32, tag = "1")]
    partition: i32,
    #[prost(fixed64, tag = "2")]
    subscription: u64,
    /// The leader epoch in which the subscription is valid.
    #[prost(sint32, tag = "3")]
    leader_epoch: i32,
    /// The log start offset.
    #[prost(int64, tag = "4")]
    start: i64,
    /// The log end offset, the end offset of an epoch, or the offset of the first record.
    #[prost(int64, tag = "5")]
    end: i64,
    #[prost(int64, tag = "6")]
    durable: i64,
    /// The last epoch of a log, or the epoch in which the logs diverge.
    #[prost(sint32, tag = "7")]
    epoch: i32,
    #[prost(int64, tag = "8")]
    high_watermark: i64,
    #[prost(uint32, tag = "9")]
    bytes: u32,
    /// A Kafka error code.
    #[prost(sint32, tag = "10")]
    code: i32,
    /// The response to a subscription: see [`outcome`].
    #[prost(uint32, tag = "11")]
    outcome: u32,
    #[prost(int64, tag = "12")]
    purged_end: i64,
    /// The version of the log from which the follower is refilled.
    #[prost(uint64, tag = "13")]
    source: u64,
    #[prost(int64, tag = "14")]
    compacted_end: i64,
    #[prost(uint32, tag = "15")]
    millis: u32,
}

impl WirePartition {
    fn purged(&self) -> Purged {
        Purged { end: Offset(self.purged_end), source: LogVersion(self.source) }
    }
}

/// Values of [`WirePartition::outcome`].
mod outcome {
    pub(super) const ACCEPTED: u32 = 1;
    pub(super) const DIVERGES: u32 = 2;
    pub(super) const RESET: u32 = 3;
    pub(super) const REFUSED: u32 = 4;
}

#[derive(Clone, Copy, PartialEq, Message)]
struct WireOpen {
    /// 1: live; 2: catch-up; 3: store.
    #[prost(uint32, tag = "1")]
    stream: u32,
    #[prost(sint64, tag = "2")]
    broker_epoch: i64,
    #[prost(fixed64, tag = "3")]
    session: u64,
    #[prost(uint64, tag = "4")]
    window: u64,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct WireOpened {
    #[prost(sint64, tag = "1")]
    broker_epoch: i64,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct WireCredit {
    #[prost(uint64, tag = "1")]
    bytes: u64,
}

/// A request has only the first two fields.
#[derive(Clone, Copy, PartialEq, Message)]
struct WireThrottle {
    #[prost(bool, tag = "1")]
    is_listed: bool,
    #[prost(bool, tag = "2")]
    is_automatic_move: bool,
    #[prost(uint64, tag = "3")]
    bytes: u64,
    #[prost(uint32, tag = "4")]
    delay_millis: u32,
}

impl WireThrottle {
    fn of(throttle: FollowerThrottle) -> Self {
        let FollowerThrottle { is_listed, is_automatic_move } = throttle;
        Self { is_listed, is_automatic_move, ..Self::default() }
    }

    fn throttle(self) -> FollowerThrottle {
        FollowerThrottle { is_listed: self.is_listed, is_automatic_move: self.is_automatic_move }
    }
}

/// An entry of a message, which is encoded as a [`WirePartition`].
trait WireEntry: Sized {
    fn tp(&self) -> TopicPartition;
    fn to_wire(&self) -> WirePartition;
    fn from_wire(tp: TopicPartition, wire: &WirePartition) -> Result<Self, DecodeError>;
}

fn encode_entries<E: WireEntry>(entries: &[E]) -> Vec<u8> {
    WireTopics { topics: to_topics(entries) }.encode_to_vec()
}

fn decode_entries<E: WireEntry>(head: &[u8]) -> Result<Vec<E>, DecodeError> {
    from_topics(WireTopics::decode(head)?.topics)
}

fn encode_stored_data(data: &DataHeader, range: &ObjectRange) -> Vec<u8> {
    let ObjectRange { object, start, checksum, .. } = *range;
    WireStoredData { topics: to_topics(&data.parts), object: object.0, start, checksum }
        .encode_to_vec()
}

fn decode_stored_data(head: &[u8]) -> Result<ToFollower, DecodeError> {
    let WireStoredData { topics, object, start, checksum } = WireStoredData::decode(head)?;
    let data = DataHeader { parts: from_topics(topics)? };
    let bytes = u32::try_from(data.payload_bytes()).map_err(|_| DecodeError::Payload)?;
    let range = ObjectRange { object: ObjectId(object), start, bytes, checksum };
    Ok(ToFollower::StoredData(data, range))
}

fn to_topics<E: WireEntry>(entries: &[E]) -> Vec<WireTopic> {
    let mut topics: Vec<WireTopic> = Vec::new();
    let mut last = None;
    for entry in entries {
        let TopicPartition { topic_id, partition } = entry.tp();
        if last != Some(topic_id) {
            last = Some(topic_id);
            let id = u128::from_be_bytes(topic_id.0.0);
            topics.push(WireTopic {
                id_high: (id >> 64) as u64,
                id_low: id as u64,
                partitions: vec![],
            });
        }
        if let Some(topic) = topics.last_mut() {
            topic.partitions.push(WirePartition { partition, ..entry.to_wire() });
        }
    }
    topics
}

fn from_topics<E: WireEntry>(topics: Vec<WireTopic>) -> Result<Vec<E>, DecodeError> {
    let mut entries = Vec::with_capacity(topics.iter().map(|topic| topic.partitions.len()).sum());
    for topic in topics {
        let id = u128::from(topic.id_high) << 64 | u128::from(topic.id_low);
        let topic_id = TopicId(Uuid(id.to_be_bytes()));
        for wire in &topic.partitions {
            let partition: PartitionId = wire.partition;
            entries.push(E::from_wire(TopicPartition { topic_id, partition }, wire)?);
        }
    }
    Ok(entries)
}

fn code(code: i32) -> Result<ErrorCode, DecodeError> {
    let known = i16::try_from(code).ok().and_then(ErrorCode::from_code);
    known.ok_or(DecodeError::Unknown("error code"))
}

fn wire_code(code: ErrorCode) -> i32 {
    i32::from(code.code())
}

impl ToLeader {
    /// Encodes the message to its kind and head.
    #[must_use]
    pub fn encode(&self) -> (MessageKind, Vec<u8>) {
        match self {
            Self::Open(open) => {
                let stream = match open.stream {
                    StreamKind::Live => 1,
                    StreamKind::CatchUp => 2,
                    StreamKind::Store => 3,
                };
                let OpenRequest { broker_epoch, session, window, .. } = *open;
                let wire = WireOpen { stream, broker_epoch: broker_epoch.0, session, window };
                (MessageKind::Open, wire.encode_to_vec())
            }
            Self::Subscribe(entries) => (MessageKind::Subscribe, encode_entries(entries)),
            Self::Acks(entries) => (MessageKind::Acks, encode_entries(entries)),
            Self::Unsubscribe(entries) => (MessageKind::Unsubscribe, encode_entries(entries)),
            Self::Credit(bytes) => {
                (MessageKind::Credit, WireCredit { bytes: *bytes }.encode_to_vec())
            }
            Self::Pause(entries) => (MessageKind::Pause, encode_entries(entries)),
            Self::ThrottleGrant(grant) => {
                let ThrottleGrant { throttle, bytes, delay_millis } = *grant;
                let wire = WireThrottle { bytes, delay_millis, ..WireThrottle::of(throttle) };
                (MessageKind::ThrottleGrant, wire.encode_to_vec())
            }
            Self::ReadsStore(reads_store) => {
                let wire = WireReadsStore { reads_store: *reads_store };
                (MessageKind::ReadsStore, wire.encode_to_vec())
            }
        }
    }

    /// Decodes a message from its kind and head.
    ///
    /// # Errors
    /// See [`DecodeError`].
    pub fn decode(kind: u16, head: &[u8]) -> Result<Self, DecodeError> {
        match MessageKind::from_number(kind) {
            Some(MessageKind::Open) => {
                let WireOpen { stream, broker_epoch, session, window } = WireOpen::decode(head)?;
                let stream = match stream {
                    1 => StreamKind::Live,
                    2 => StreamKind::CatchUp,
                    3 => StreamKind::Store,
                    _ => return Err(DecodeError::Unknown("stream kind")),
                };
                let broker_epoch = BrokerEpoch(broker_epoch);
                Ok(Self::Open(OpenRequest { stream, broker_epoch, session, window }))
            }
            Some(MessageKind::Subscribe) => Ok(Self::Subscribe(decode_entries(head)?)),
            Some(MessageKind::Acks) => Ok(Self::Acks(decode_entries(head)?)),
            Some(MessageKind::Unsubscribe) => Ok(Self::Unsubscribe(decode_entries(head)?)),
            Some(MessageKind::Credit) => Ok(Self::Credit(WireCredit::decode(head)?.bytes)),
            Some(MessageKind::Pause) => Ok(Self::Pause(decode_entries(head)?)),
            Some(MessageKind::ReadsStore) => {
                Ok(Self::ReadsStore(WireReadsStore::decode(head)?.reads_store))
            }
            Some(MessageKind::ThrottleGrant) => {
                let wire = WireThrottle::decode(head)?;
                let WireThrottle { bytes, delay_millis, .. } = wire;
                Ok(Self::ThrottleGrant(ThrottleGrant {
                    throttle: wire.throttle(),
                    bytes,
                    delay_millis,
                }))
            }
            _ => Err(DecodeError::Kind(kind)),
        }
    }
}

impl ToFollower {
    /// Encodes the message to its kind and head.
    #[must_use]
    pub fn encode(&self) -> (MessageKind, Vec<u8>) {
        match self {
            Self::Opened(opened) => {
                let wire = WireOpened { broker_epoch: opened.broker_epoch.0 };
                (MessageKind::Opened, wire.encode_to_vec())
            }
            Self::Subscribed(entries) => (MessageKind::Subscribed, encode_entries(entries)),
            Self::Data(data) => (MessageKind::Data, encode_entries(&data.parts)),
            Self::Watermarks(entries) => (MessageKind::Watermarks, encode_entries(entries)),
            Self::Ended(entries) => (MessageKind::Ended, encode_entries(entries)),
            Self::StoredData(data, range) => {
                (MessageKind::StoredData, encode_stored_data(data, range))
            }
            Self::ThrottleRequest(throttle) => {
                (MessageKind::ThrottleRequest, WireThrottle::of(*throttle).encode_to_vec())
            }
        }
    }

    /// Decodes a message from its kind and head.
    ///
    /// # Errors
    /// See [`DecodeError`].
    pub fn decode(kind: u16, head: &[u8]) -> Result<Self, DecodeError> {
        match MessageKind::from_number(kind) {
            Some(MessageKind::Opened) => {
                let broker_epoch = BrokerEpoch(WireOpened::decode(head)?.broker_epoch);
                Ok(Self::Opened(OpenResponse { broker_epoch }))
            }
            Some(MessageKind::Subscribed) => Ok(Self::Subscribed(decode_entries(head)?)),
            Some(MessageKind::Data) => Ok(Self::Data(DataHeader { parts: decode_entries(head)? })),
            Some(MessageKind::Watermarks) => Ok(Self::Watermarks(decode_entries(head)?)),
            Some(MessageKind::Ended) => Ok(Self::Ended(decode_entries(head)?)),
            Some(MessageKind::StoredData) => decode_stored_data(head),
            Some(MessageKind::ThrottleRequest) => {
                Ok(Self::ThrottleRequest(WireThrottle::decode(head)?.throttle()))
            }
            _ => Err(DecodeError::Kind(kind)),
        }
    }
}

impl WireEntry for PartitionSubscribe {
    fn tp(&self) -> TopicPartition {
        self.tp
    }

    fn to_wire(&self) -> WirePartition {
        WirePartition {
            subscription: self.subscription.0,
            leader_epoch: self.leader_epoch.0,
            start: self.log.start.0,
            end: self.log.end.0,
            durable: self.log.durable.0,
            epoch: self.log.last_epoch.0,
            purged_end: self.log.purged.end.0,
            source: self.log.purged.source.0,
            compacted_end: self.log.compacted_end.0,
            high_watermark: self.high_watermark.0,
            ..WirePartition::default()
        }
    }

    fn from_wire(tp: TopicPartition, wire: &WirePartition) -> Result<Self, DecodeError> {
        let log = LogPosition {
            start: Offset(wire.start),
            end: Offset(wire.end),
            durable: Offset(wire.durable),
            last_epoch: LeaderEpoch(wire.epoch),
            purged: wire.purged(),
            compacted_end: Offset(wire.compacted_end),
        };
        let leader_epoch = LeaderEpoch(wire.leader_epoch);
        Ok(Self {
            tp,
            leader_epoch,
            subscription: SubscriptionId(wire.subscription),
            log,
            high_watermark: Offset(wire.high_watermark),
        })
    }
}

impl WireEntry for PartitionSubscribeResponse {
    fn tp(&self) -> TopicPartition {
        self.tp
    }

    fn to_wire(&self) -> WirePartition {
        let wire = WirePartition { subscription: self.subscription.0, ..WirePartition::default() };
        match self.response {
            SubscribeResponse::Accepted(LeaderWatermarks { high_watermark, log_start }) => {
                WirePartition {
                    outcome: outcome::ACCEPTED,
                    high_watermark: high_watermark.0,
                    start: log_start.0,
                    ..wire
                }
            }
            SubscribeResponse::Diverges { epoch, end } => {
                WirePartition { outcome: outcome::DIVERGES, epoch: epoch.0, end: end.0, ..wire }
            }
            SubscribeResponse::Reset { start, purged } => WirePartition {
                outcome: outcome::RESET,
                start: start.0,
                purged_end: purged.end.0,
                source: purged.source.0,
                ..wire
            },
            SubscribeResponse::Refused(code) => {
                WirePartition { outcome: outcome::REFUSED, code: wire_code(code), ..wire }
            }
        }
    }

    fn from_wire(tp: TopicPartition, wire: &WirePartition) -> Result<Self, DecodeError> {
        let response = match wire.outcome {
            outcome::ACCEPTED => SubscribeResponse::Accepted(LeaderWatermarks {
                high_watermark: Offset(wire.high_watermark),
                log_start: Offset(wire.start),
            }),
            outcome::DIVERGES => SubscribeResponse::Diverges {
                epoch: LeaderEpoch(wire.epoch),
                end: Offset(wire.end),
            },
            outcome::RESET => {
                SubscribeResponse::Reset { start: Offset(wire.start), purged: wire.purged() }
            }
            outcome::REFUSED => SubscribeResponse::Refused(code(wire.code)?),
            _ => return Err(DecodeError::Unknown("subscribe outcome")),
        };
        Ok(Self { tp, subscription: SubscriptionId(wire.subscription), response })
    }
}

impl WireEntry for PartitionData {
    fn tp(&self) -> TopicPartition {
        self.tp
    }

    fn to_wire(&self) -> WirePartition {
        WirePartition {
            subscription: self.subscription.0,
            leader_epoch: self.leader_epoch.0,
            end: self.base_offset.0,
            bytes: self.bytes,
            high_watermark: self.high_watermark.0,
            start: self.log_start.0,
            ..WirePartition::default()
        }
    }

    fn from_wire(tp: TopicPartition, wire: &WirePartition) -> Result<Self, DecodeError> {
        Ok(Self {
            tp,
            leader_epoch: LeaderEpoch(wire.leader_epoch),
            subscription: SubscriptionId(wire.subscription),
            base_offset: Offset(wire.end),
            bytes: wire.bytes,
            high_watermark: Offset(wire.high_watermark),
            log_start: Offset(wire.start),
        })
    }
}

impl WireEntry for PartitionAck {
    fn tp(&self) -> TopicPartition {
        self.tp
    }

    fn to_wire(&self) -> WirePartition {
        WirePartition {
            subscription: self.subscription.0,
            leader_epoch: self.leader_epoch.0,
            start: self.log_start.0,
            durable: self.durable.0,
            ..WirePartition::default()
        }
    }

    fn from_wire(tp: TopicPartition, wire: &WirePartition) -> Result<Self, DecodeError> {
        Ok(Self {
            tp,
            leader_epoch: LeaderEpoch(wire.leader_epoch),
            subscription: SubscriptionId(wire.subscription),
            durable: Offset(wire.durable),
            log_start: Offset(wire.start),
        })
    }
}

impl WireEntry for PartitionWatermark {
    fn tp(&self) -> TopicPartition {
        self.tp
    }

    fn to_wire(&self) -> WirePartition {
        WirePartition {
            subscription: self.subscription.0,
            high_watermark: self.high_watermark.0,
            start: self.log_start.0,
            ..WirePartition::default()
        }
    }

    fn from_wire(tp: TopicPartition, wire: &WirePartition) -> Result<Self, DecodeError> {
        Ok(Self {
            tp,
            subscription: SubscriptionId(wire.subscription),
            high_watermark: Offset(wire.high_watermark),
            log_start: Offset(wire.start),
        })
    }
}

impl WireEntry for PartitionUnsubscribe {
    fn tp(&self) -> TopicPartition {
        self.tp
    }

    fn to_wire(&self) -> WirePartition {
        WirePartition { subscription: self.subscription.0, ..WirePartition::default() }
    }

    fn from_wire(tp: TopicPartition, wire: &WirePartition) -> Result<Self, DecodeError> {
        Ok(Self { tp, subscription: SubscriptionId(wire.subscription) })
    }
}

impl WireEntry for PartitionPause {
    fn tp(&self) -> TopicPartition {
        self.tp
    }

    fn to_wire(&self) -> WirePartition {
        let (subscription, millis) = (self.subscription.0, self.millis);
        WirePartition { subscription, millis, ..WirePartition::default() }
    }

    fn from_wire(tp: TopicPartition, wire: &WirePartition) -> Result<Self, DecodeError> {
        Ok(Self { tp, subscription: SubscriptionId(wire.subscription), millis: wire.millis })
    }
}

impl WireEntry for EndedSubscription {
    fn tp(&self) -> TopicPartition {
        self.tp
    }

    fn to_wire(&self) -> WirePartition {
        WirePartition {
            subscription: self.subscription.0,
            code: wire_code(self.code),
            ..WirePartition::default()
        }
    }

    fn from_wire(tp: TopicPartition, wire: &WirePartition) -> Result<Self, DecodeError> {
        let subscription = SubscriptionId(wire.subscription);
        Ok(Self { tp, subscription, code: code(wire.code)? })
    }
}
