//! Protocol version 1: the positional encoding of control messages. It exists only for the rolling
//! upgrade from release 5822e3e, and never changes.
//!
//! ```text
//! struct      number of fields (u8), then the fields in order
//! enum        number of the variant (u8), then its fields in order
//! number      big-endian, as wide as its type
//! string      length in bytes (u32), UTF-8
//! list        number of elements (u32), then the elements
//! ```
//!
//! **Invariants**
//! - Decoding never panics, and allocates in proportion to the bytes it has read.
//! - A message with an unknown field or variant, with fewer fields or with trailing bytes does not
//!   decode.

use std::borrow::Cow;
use std::sync::Arc;

use chronik_config_keys::{is_schema_key, is_table_key};
use chronik_controller::*;
use chronik_coordinator::share_state::{Outcome as StateOutcome, StateRequest};
use chronik_metadata::{
    BrokerList, FeatureRange, InternalEndpoint, Listener, ProducerIdBlock, StorageHealth,
};
use chronik_peer::{FeatureLevels, Release};
use chronik_security::acl::{
    Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType,
};
use chronik_security::sasl::ScramCredential;
use chronik_types::{
    BrokerEpoch, BrokerId, DirectoryId, ErrorCode, LeaderEpoch, Offset, ProducerId, TopicId,
    TransactionProtocol, Uuid,
};

use super::DecodeError;
use super::detour::Detour;
use super::feature_requests::{FEATURE_REQUESTS, FEATURE_RESPONSES};
use crate::controller::forwarding::{ForwardOutcome, ForwardedRequest};
use crate::controller::unclean_recovery::logs::LogExtents;
use crate::node::outdated_image::NewerImage;

/// The release of nodes with this protocol version, which do not send it.
pub(crate) fn release() -> Release {
    let features = [
        ("metadata.version", 7, 33),
        ("eligible.leader.replicas.version", 0, 1),
        ("transaction.version", 0, 2),
        ("chronik.metadata.version", 0, 1),
    ];
    let levels = |(name, min, max): (&str, _, _)| FeatureLevels { name: name.to_owned(), min, max };
    Release { version: "0.1.0".to_owned(), features: features.map(levels).into() }
}

/// A value that can be encoded, and decoded from the front of a slice.
pub trait Positional: Sized {
    /// Appends the encoding to `out`.
    fn encode(&self, out: &mut Vec<u8>);

    /// Decodes a value and advances `input` past it.
    ///
    /// # Errors
    /// [`DecodeError`]; the position of `input` is then undefined.
    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError>;

    /// Decodes a value from `bytes`, which must not contain anything else.
    ///
    /// # Errors
    /// [`DecodeError`]
    fn from_bytes(mut bytes: &[u8]) -> Result<Self, DecodeError> {
        let value = Self::decode(&mut bytes)?;
        if bytes.is_empty() { Ok(value) } else { Err(DecodeError) }
    }
}

/// Implements [`Positional`] for a struct with all its fields, or for an enum with all its variants.
/// The numbers of variants are part of the encoding. A field after a semicolon exists only in later versions.
#[doc(hidden)]
#[macro_export]
macro_rules! layout {
    (struct $name:ident { $($field:ident),+ $(,)? $(; $later:ident)* }) => {
        const _: () = {
        use $crate::control::{DecodeError, version_1::Positional};

        impl Positional for $name {
            fn encode(&self, out: &mut Vec<u8>) {
                let Self { $($field,)+ $($later: _,)* } = self;
                out.push([$(stringify!($field)),+].len() as u8);
                $(Positional::encode($field, out);)+
            }

            fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
                let fields: u8 = Positional::decode(input)?;
                if usize::from(fields) != [$(stringify!($field)),+].len() {
                    return Err(DecodeError);
                }
                Ok(Self { $($field: Positional::decode(input)?,)+ $($later: Default::default(),)* })
            }
        }
        };
    };
    (enum $name:ident {
        $($number:literal = $variant:ident $(($value:ident))? $({ $($field:ident),+ })?),+ $(,)?
        $(_ => $registered:ident)?
    }) => {
        const _: () = {
        use $crate::control::{DecodeError, version_1::Positional};

        impl Positional for $name {
            fn encode(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant $(($value))? $({ $($field),+ })? => {
                        out.push($number);
                        $(Positional::encode($value, out);)?
                        $($(Positional::encode($field, out);)+)?
                    })+
                    $(other => $registered.put_in_version_1(other, out),)?
                }
            }

            fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
                let variant: u8 = Positional::decode(input)?;
                match variant {
                    $($number => {
                        $(let $value = Positional::decode(input)?;)?
                        $($(let $field = Positional::decode(input)?;)+)?
                        Ok(Self::$variant $(($value))? $({ $($field),+ })?)
                    })+
                    _ => Err(DecodeError),
                }
            }
        }
        };
    };
}

#[macro_export]
macro_rules! layouts {
    ($($keyword:ident $name:ident $parts:tt)+) => { $($crate::layout!($keyword $name $parts);)+ };
}

layouts! {
    enum ForwardOutcome {
        1 = Completed { response, visible_at },
        2 = NotController,
        3 = Unknown,
        4 = Unsupported,
        5 = RightsChanged,
    }
    enum Request {
        1 = Bootstrap(request),
        2 = CreateTopics(request),
        3 = CreatePartitions(request),
        4 = DeleteTopics(request),
        5 = AlterConfigs(request),
        6 = IncrementalAlterConfigs(request),
        7 = RegisterBroker(request),
        8 = BrokerHeartbeat(request),
        9 = UnregisterBroker(request),
        10 = AllocateProducerIds(request),
        11 = AlterPartition(request),
        26 = TransferLeadership(request),
        12 = ElectLeaders(request),
        13 = AlterPartitionReassignments(request),
        14 = UpdateFeatures(request),
        15 = AlterScramCredentials(request),
        16 = CreateAcls(request),
        17 = DeleteAcls(request),
        18 = AlterClientQuotas(request),
        29 = AlterOfflineReplicas(request),
        31 = AlterRole(request),
        33 = ReportIncompleteLeader(request),
        _ => FEATURE_REQUESTS
    }
    enum Response {
        1 = Bootstrap,
        2 = CreateTopics(result),
        3 = CreatePartitions(results),
        4 = DeleteTopics(result),
        5 = AlterConfigs(results),
        6 = IncrementalAlterConfigs(results),
        7 = RegisterBroker(result),
        8 = BrokerHeartbeat(result),
        9 = UnregisterBroker(result),
        10 = AllocateProducerIds(result),
        11 = AlterPartition(result),
        26 = TransferLeadership(result),
        12 = ElectLeaders(results),
        13 = AlterPartitionReassignments(results),
        14 = UpdateFeatures(result),
        15 = AlterScramCredentials(results),
        16 = CreateAcls(results),
        17 = DeleteAcls(results),
        18 = AlterClientQuotas(results),
        29 = AlterOfflineReplicas(result),
        31 = AlterRole(result),
        33 = ReportIncompleteLeader(result),
        19 = Throttled { response, throttle_time_ms },
        _ => FEATURE_RESPONSES
    }
    struct AllocateProducerIds { broker_id, broker_epoch }
    struct AlterClientQuotas { entities, validate_only }
    struct QuotaChanges { entity, quotas }
    struct ResourceName { resource_type, name }
    struct AlterConfigs { resources, validate_only }
    struct IncrementalAlterConfigs { resources, validate_only }
    struct ConfigChange { name, operation, value }
    struct AlterConfigsResult { resource, result }
    struct AlterPartition { broker_id, broker_epoch, partitions; unconnected }
    struct AlterPartitionData {
        topic_id, partition, leader_epoch, partition_epoch, new_isr, recovering,
    }
    struct AlterPartitionResult { topic_id, partition, result }
    struct PartitionState { leader, leader_epoch, isr, recovering, partition_epoch }
    struct AlterPartitionReassignments { partitions, allow_replication_factor_change }
    struct ReassignPartition { topic, partition, replicas }
    struct ReassignResult { topic, partition, result }
    struct AlterScramCredentials { changes, unknown_user_key }
    struct ScramChange { user, mechanism, credential }
    struct Bootstrap { cluster_id, features, users, unknown_user_key }
    struct BrokerHeartbeat { broker_id, broker_epoch, is_caught_up, wants_fence, wants_shutdown; disk_full; disk_stalled; disk_was_stalled; has_crashed; cordoned; ignores_case; sync_micros; disk_slow; file }
    struct BrokerHeartbeatReply { is_caught_up, is_fenced, should_shut_down }
    struct CreateAcls { acls }
    struct DeleteAcls { filters }
    struct CreatePartitions { topics, validate_only, client }
    struct CreatePartitionsTopic { name, count, assignments }
    struct CreateTopics { topics, validate_only, client }
    struct CreatableTopic {
        name, topic_id, num_partitions, replication_factor, assignments, configs,
    }
    struct ReplicaAssignment { partition, brokers }
    struct CreateTopicResult { name, result }
    struct EffectiveConfig { name, value, source, is_sensitive }
    struct DeleteTopics { topics, client; safeguards }
    struct TopicReference { name, topic_id }
    struct DeleteTopicResult { name, topic_id, result }
    enum ElectionType { 0 = Preferred, 1 = Unclean, 2 = Recovery, 3 = AcceptLoss }
    struct ElectLeaders { election, partitions; best }
    struct ElectLeaderResult { topic, partition, result }
    struct RegisterBroker {
        broker_id, cluster_id, incarnation, listeners, internal, rack, directories, features,
        earlier_incarnations, storage, clean_shutdown; cached_topics; was_running
    }
    // A node with version 1 rejects this one as unknown.
    struct TransferLeadership { broker_id, broker_epoch, topic_id, partition, leader_epoch, to }
    struct UpdateFeatures { updates, validate_only }
    struct FeatureUpdate { name, level, upgrade_type }
    struct FeatureRange { name, min, max }
    struct InternalEndpoint { host, port }
    struct Listener { name, host, port, security_protocol }
    struct ProducerIdBlock { first, len }
    struct Acl { resource_type, pattern_type, resource, principal, host, operation, permission }
    struct AclFilter { resource_type, pattern, resource, principal, host, operation, permission }
    enum PatternFilter { 1 = Any, 2 = Match, 3 = Exact(pattern) }
    struct ScramCredential { salt, iterations, stored_key, server_key }
    enum StorageHealth { 0 = Lossy, 1 = Intact }
    enum TransactionProtocol { 1 = V1, 2 = V2 }
    struct ApiError { code, message }
    struct MutatingClient { user, client_id, strict }
}

/// Implements [`Positional`] for contents that are sent only in later versions. They have no encoding.
#[macro_export]
macro_rules! later_versions {
    ($($name:ty),+) => {$(
        impl $crate::control::version_1::Positional for $name {
            fn encode(&self, _: &mut Vec<u8>) {}

            fn decode(_: &mut &[u8]) -> Result<Self, $crate::control::DecodeError> {
                Err($crate::control::DecodeError)
            }
        }
    )+};
}

later_versions!(
    StateRequest,
    StateOutcome,
    AlterOfflineReplicas,
    AlterRole,
    ReportIncompleteLeader
);
later_versions!(chronik_types::TopicPartition, LogExtents, NewerImage, Detour);

/// The number of fields of [`CreatedTopic`].
const CREATED_TOPIC_FIELDS: u8 = 4;

/// Without the keys of later releases, with which a node of this version cannot decode the response.
impl Positional for CreatedTopic {
    fn encode(&self, out: &mut Vec<u8>) {
        let mut configs = self.configs.to_vec();
        let is_later = |key: &str| {
            is_schema_key(key)
                || is_table_key(key)
                || ["deletion.protection", "cross.rack.replication"].contains(&key)
        };
        configs.retain(|config| !is_later(&config.name));
        let sizes = (self.num_partitions, self.replication_factor);
        ((CREATED_TOPIC_FIELDS, self.topic_id), (sizes, configs)).encode(out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        if u8::decode(input)? != CREATED_TOPIC_FIELDS {
            return Err(DecodeError);
        }
        let (topic_id, ((num_partitions, replication_factor), configs)) =
            Positional::decode(input)?;
        Ok(Self { topic_id, num_partitions, replication_factor, configs })
    }
}

/// Its fields follow each other without their number.
impl Positional for ForwardedRequest {
    fn encode(&self, out: &mut Vec<u8>) {
        self.timeout_ms.encode(out);
        self.acls.encode(out);
        self.request.encode(out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        let (timeout_ms, (acls, request)) = Positional::decode(input)?;
        Ok(Self { timeout_ms, acls, request })
    }
}

/// The response in [`Response::Throttled`], which is of another kind: the depth of a message is limited.
impl Positional for Box<Response> {
    fn encode(&self, out: &mut Vec<u8>) {
        Response::encode(self, out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        const THROTTLED: u8 = 19;
        if input.first() == Some(&THROTTLED) {
            return Err(DecodeError);
        }
        Response::decode(input).map(Self::new)
    }
}

macro_rules! numbers {
    ($($number:ty),+) => {$(
        impl Positional for $number {
            fn encode(&self, out: &mut Vec<u8>) {
                out.extend(self.to_be_bytes());
            }

            fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
                let (bytes, rest) = input.split_first_chunk().ok_or(DecodeError)?;
                *input = rest;
                Ok(Self::from_be_bytes(*bytes))
            }
        }
    )+};
}

numbers!(u8, u16, u32, u64, i8, i16, i32, i64, f64);

/// Newtypes, which are encoded as their inner value.
macro_rules! newtypes {
    ($($name:ident),+) => {$(
        impl Positional for $name {
            fn encode(&self, out: &mut Vec<u8>) {
                self.0.encode(out);
            }

            fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
                Positional::decode(input).map(Self)
            }
        }
    )+};
}

newtypes!(BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, Offset, ProducerId, TopicId);

/// Types with Kafka's numbers.
macro_rules! numbered {
    ($($name:ident),+) => {$(
        impl Positional for $name {
            fn encode(&self, out: &mut Vec<u8>) {
                self.code().encode(out);
            }

            fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
                Self::from_code(Positional::decode(input)?).ok_or(DecodeError)
            }
        }
    )+};
}

numbered!(Operation, PatternType, Permission, ResourceType);

impl Positional for Uuid {
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend(self.0);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        let (bytes, rest) = input.split_first_chunk().ok_or(DecodeError)?;
        *input = rest;
        Ok(Self(*bytes))
    }
}

impl Positional for bool {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push((*self).into());
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        match u8::decode(input)? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(DecodeError),
        }
    }
}

impl Positional for () {
    fn encode(&self, _: &mut Vec<u8>) {}

    fn decode(_: &mut &[u8]) -> Result<Self, DecodeError> {
        Ok(())
    }
}

/// Encodes errors only, so [`ErrorCode::None`] does not decode.
impl Positional for ErrorCode {
    fn encode(&self, out: &mut Vec<u8>) {
        self.code().encode(out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        let code = Self::from_code(i16::decode(input)?);
        code.filter(|code| *code != Self::None).ok_or(DecodeError)
    }
}

fn encode_length(length: usize, out: &mut Vec<u8>) {
    // A longer value does not decode; the size limit of frames between nodes is much smaller.
    u32::try_from(length).unwrap_or(u32::MAX).encode(out);
}

fn encode_text(text: &str, out: &mut Vec<u8>) {
    encode_length(text.len(), out);
    out.extend(text.as_bytes());
}

fn decode_text<'i>(input: &mut &'i [u8]) -> Result<&'i str, DecodeError> {
    let length = usize::try_from(u32::decode(input)?).map_err(|_| DecodeError)?;
    let (text, rest) = input.split_at_checked(length).ok_or(DecodeError)?;
    *input = rest;
    std::str::from_utf8(text).map_err(|_| DecodeError)
}

impl Positional for Arc<str> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.to_string().encode(out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        String::decode(input).map(Into::into)
    }
}

impl Positional for String {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_text(self, out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        decode_text(input).map(str::to_owned)
    }
}

impl Positional for Cow<'static, str> {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_text(self, out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        String::decode(input).map(Self::Owned)
    }
}

impl<T: Positional> Positional for Option<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.is_some().encode(out);
        if let Some(value) = self {
            value.encode(out);
        }
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        bool::decode(input)?.then(|| T::decode(input)).transpose()
    }
}

impl<T: Positional, E: Positional> Positional for Result<T, E> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.is_ok().encode(out);
        match self {
            Ok(value) => value.encode(out),
            Err(error) => error.encode(out),
        }
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        if bool::decode(input)? { T::decode(input).map(Ok) } else { E::decode(input).map(Err) }
    }
}

impl<A: Positional, B: Positional> Positional for (A, B) {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
        self.1.encode(out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        Ok((A::decode(input)?, B::decode(input)?))
    }
}

fn encode_list<T: Positional>(list: &[T], out: &mut Vec<u8>) {
    encode_length(list.len(), out);
    list.iter().for_each(|element| element.encode(out));
}

/// `collect` on results does not preallocate, so memory grows with the decoded elements.
fn decode_list<T: Positional, L: FromIterator<T>>(input: &mut &[u8]) -> Result<L, DecodeError> {
    let length = u32::decode(input)?;
    // Every element takes at least a byte.
    if usize::try_from(length).map_or(true, |length| length > input.len()) {
        return Err(DecodeError);
    }
    (0..length).map(|_| T::decode(input)).collect()
}

impl<T: Positional> Positional for Vec<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self, out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        decode_list(input)
    }
}

impl<T: Positional> Positional for Arc<[T]> {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self, out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        decode_list(input)
    }
}

impl Positional for BrokerList {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self, out);
    }

    fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        decode_list(input)
    }
}
