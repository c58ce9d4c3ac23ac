//! Coordinator shard: interface of the state machine for one partition of an internal topic.

use bytes::Bytes;
use chronik_metadata::MetadataImage;
use chronik_protocol::codec::{Decode, DecodeError, Encode, Versioned};
use chronik_protocol::records::{decode_versioned, encode_versioned};
use chronik_types::{ErrorCode, Monotonic, NewerFormat, Offset, ProducerId, Timestamp};

use crate::{
    AppendFailure, ClientInfo, Effects, PendingRequests, Request, RequestId, TopicChanges,
};

/// The state whose records are in one partition of [`Shard::TOPIC`].
///
/// ```text
///   Loading --activate()--> Active --resign()--> Resigned
/// ```
/// A shard exists until the broker loses the leadership of the partition. When the broker leads the partition
/// again, the driver creates a new shard and replays the log.
///
/// The driver appends [`Effects::records`] before the next call on the same shard. If the append fails, the
/// next call is [`Shard::append_failed`].
pub trait Shard: Sized + Send + 'static {
    /// The settings of the coordinator.
    type Config: Clone + Send + Sync + 'static;

    /// Work that the shard asks its driver to do, such as a message to another node. A result returns as a
    /// [`Request`]. Actions are lost when the shard resigns, so [`Shard::activate`] repeats the unfinished ones.
    type Action: std::fmt::Debug + Send + 'static;

    /// The internal topic that holds the records.
    const TOPIC: &'static str;

    /// The configuration key that limits the number of groups or transactional IDs.
    const LIMIT_KEY: &'static str;

    /// Creates a shard without state, in [`Phase::Loading`].
    fn new(config: Self::Config) -> Self;

    /// The current phase.
    fn phase(&self) -> Phase;

    /// Applies the record at `offset` of the log. A record with a `producer` belongs to a transaction and
    /// takes effect when the transaction commits.
    ///
    /// # Errors
    /// When the record has an unknown type or a newer version, or is malformed. The state is unchanged.
    fn replay(
        &mut self,
        offset: Offset,
        producer: Option<ProducerId>,
        key: &[u8],
        value: Option<&Bytes>,
    ) -> Result<(), ReplayError>;

    /// Applies the marker that ends the transaction of `producer`. The default is correct for shards whose
    /// records are never in a transaction.
    fn end_transaction(&mut self, _producer: ProducerId, _is_committed: bool) {}

    /// Ends the replay of the whole log. A shard can decode values only now, because most are replaced by later
    /// ones.
    ///
    /// # Errors
    /// As [`Shard::replay`], with the offset of the record. The shard cannot be used.
    fn end_replay(&mut self) -> Result<(), (Offset, ReplayError)> {
        Ok(())
    }

    /// Starts to serve requests, after [`Shard::end_replay`].
    fn activate(&mut self, ctx: CallContext<'_>) -> Effects<Self::Action>;

    /// Handles a request, or rejects it if the shard is not active.
    fn handle<R: Request<Self>>(
        &mut self,
        ctx: CallContext<'_>,
        id: RequestId<R::Response>,
        request: &R,
        client: &ClientInfo<'_>,
    ) -> Effects<Self::Action> {
        let code = match self.phase() {
            Phase::Active => return request.handle(self, ctx, id, client),
            Phase::Loading => ErrorCode::CoordinatorLoadInProgress,
            Phase::Resigned => ErrorCode::NotCoordinator,
        };
        let mut effects = Effects::default();
        effects.respond(id, request.error_response(code, client.api_version));
        effects
    }

    /// Notifies an active shard of changed topics, in the order of the changes. Earlier calls can already have
    /// seen them in their image.
    fn on_topics_changed(&mut self, _: CallContext<'_>, _: &TopicChanges) -> Effects<Self::Action> {
        Effects::default()
    }

    /// The time of the next call of [`Shard::on_deadline`].
    fn next_deadline(&self) -> Option<Monotonic>;

    /// Handles the earliest timer that is due, if any.
    fn on_deadline(&mut self, ctx: CallContext<'_>) -> Effects<Self::Action>;

    /// Reverts the call that returned `effects`, because its records were not appended. The
    /// responses become errors.
    fn append_failed(
        &mut self,
        ctx: CallContext<'_>,
        effects: Effects<Self::Action>,
        failure: AppendFailure,
    ) -> Effects<Self::Action>;

    /// Stops the shard after a change of the partition leader: rejects all waiting requests and drops the
    /// state.
    fn resign(&mut self) -> Effects<Self::Action>;

    /// Asserts the invariants of the shard. The time is proportional to its size.
    fn check(&self);
}

/// The part of a limit for the cluster that applies to one shard of this topic.
pub(crate) fn share_of(limit: usize, image: &MetadataImage, topic: &str) -> usize {
    limit.div_ceil(image.topic_named(topic).map_or(1, |topic| topic.partitions.len().max(1)))
}

/// The phase of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The log is being replayed.
    Loading,
    /// The shard serves requests.
    Active,
    /// Another broker leads the partition.
    Resigned,
}

/// The time and the environment of a call.
#[derive(Clone, Copy, Debug)]
pub struct CallContext<'c> {
    /// The time.
    pub now: Now,
    /// The newest committed metadata image of this broker.
    pub image: &'c MetadataImage,
    /// The log end offset. The first record of this call gets it.
    pub log_end: Offset,
    /// The high watermark. A failover keeps the records below it.
    pub high_watermark: Offset,
    /// The requests that have no response yet.
    pub requests: &'c dyn PendingRequests,
}

/// The time of a call. Timers use the monotonic clock, records the wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Now {
    /// The monotonic time; it never decreases between calls.
    pub monotonic: Monotonic,
    /// The wall clock time; it can jump.
    pub wall: Timestamp,
    /// The time by which offsets and transactional IDs expire. It is earlier if other nodes do not confirm `wall`.
    pub cleanup: Timestamp,
}

/// The reason why a record cannot be replayed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// The shard has no state for this type of record. The driver can skip the record.
    #[error("unknown record type {0}")]
    UnknownType(i16),
    /// The value has a newer version. Skipping the record would lose state.
    #[error(transparent)]
    Newer(#[from] NewerFormat),
    /// The key or the value does not match its schema.
    #[error("malformed record: {0}")]
    Malformed(#[from] DecodeError),
    /// The fields of the record contradict each other.
    #[error("inconsistent record: {0}")]
    Inconsistent(String),
}

/// Decodes the value of a record; `name` describes the record in an error.
pub(crate) fn decode_record_value<'a, M: Decode<'a> + Versioned>(
    name: &'static str,
    value: &'a [u8],
) -> Result<M, ReplayError> {
    decode_versioned(value).map_err(|error| match error {
        DecodeError::UnsupportedVersion(found) if found > M::MAX => {
            NewerFormat { format: name, found: found as u32, supported: M::MAX as u32 }.into()
        }
        error => error.into(),
    })
}

/// Encodes the key or the value of a record.
pub(crate) fn encode_message(message: &impl Encode, version: i16) -> Bytes {
    // Encoding cannot fail: strings come from requests with the same length limit, and JoinGroup limits member IDs.
    let encoded = encode_versioned(message, version);
    assert!(encoded.is_ok(), "a record can be encoded: {encoded:?}");
    encoded.unwrap_or_default()
}
