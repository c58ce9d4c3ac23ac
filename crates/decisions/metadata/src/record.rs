//! Records of the metadata log, as Protocol Buffers messages.
//!
//! **Tags are permanent**: a tag is never reused and never gets another type. New records and
//! fields require a new level of the feature `chronik.metadata.version`, because a node that does not
//! know them stops (see [`crate::decode_batch`]).
//!
//! Fields that can be -1 for "none" use zigzag encoding (`sint32`), so that -1 takes one byte.

mod applied_default;
mod console_session;
mod deleted_topic;
mod mirror;
mod partition_changes;
mod role;
mod security;
mod table;
mod tier;

use chronik_types::{DirectoryId, TopicId, Uuid};

pub use applied_default::AppliedDefault;
pub use console_session::{ConsoleSession, RemoveConsoleSession};
pub use deleted_topic::{
    ClosedLog, DeletedTopic, Forget, SavedPosition, SavedState, TopicDefinition, TopicRestore,
};
pub use mirror::{
    FinalOffset, Halt, Marked, Mirror, MirrorMark, MirrorState, MirroredPartition, MirroredTopic,
    RemoveMirror,
};
pub use partition_changes::{PartitionChanges, PartitionChangesBuilder};
pub use role::RoleEntry;
pub use security::{
    AccessControlEntry, ClientQuota, QuotaEntityPart, RemoveScramCredential, ScramCredential,
    UnknownUserKey,
};
pub use table::{RemoveTable, TableCommit, TablePointer, TablePosition, TableTokenKey};
pub use tier::{
    ClearTier, RestoreState, TakenOver, TierCatalog, TierKind, TierObject, TierPointer,
    TierRestore, TierState,
};

/// An entry of the metadata log: the records of one or several requests, applied atomically.
///
/// The active controller numbers its batches within a term. A batch whose `previous_sequence` is
/// not the last applied one is ignored ([`crate::MetadataImage::apply_batch`]).
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct MetadataBatch {
    /// The Raft term of the active controller.
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// The number of this batch in the term, from 1. Numbers of lost proposals are not reused.
    #[prost(uint64, tag = "2")]
    pub sequence: u64,
    /// The `sequence` of the batch before it in the same term; 0 for the first.
    #[prost(uint64, tag = "3")]
    pub previous_sequence: u64,
    /// The records, in order.
    #[prost(message, repeated, tag = "4")]
    pub records: Vec<MetadataRecord>,
    /// The authors of the records that clients requested, in order. They do not affect the image.
    #[prost(message, repeated, tag = "5")]
    pub authors: Vec<Author>,
}

impl MetadataBatch {
    /// The changes in order, each with the principal of its author.
    pub fn changes(&self) -> impl Iterator<Item = (&Change, Option<&str>)> {
        self.records.iter().zip(0u64..).filter_map(|(record, index)| {
            let author = self.authors.get(self.authors.partition_point(|one| one.end <= index));
            let author = author.filter(|author| author.start <= index);
            Some((record.change.as_ref()?, author.map(|author| author.principal.as_str())))
        })
    }
}

/// The client that requested consecutive records of a batch.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Author {
    /// Its principal, such as `User:alice`.
    #[prost(string, tag = "1")]
    pub principal: String,
    /// The time at which the active controller handled the request, in milliseconds since the Unix epoch.
    #[prost(int64, tag = "2")]
    pub time_ms: i64,
    /// The index of the first record.
    #[prost(uint64, tag = "3")]
    pub start: u64,
    /// The index after the last record.
    #[prost(uint64, tag = "4")]
    pub end: u64,
}

/// A record of the metadata log.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct MetadataRecord {
    /// The change; `None` if this version does not know the record type.
    #[prost(
        oneof = "Change",
        tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47"
    )]
    pub change: Option<Change>,
}

impl From<Change> for MetadataRecord {
    fn from(change: Change) -> Self {
        Self { change: Some(change) }
    }
}

/// The record types.
#[derive(Clone, PartialEq, ::prost::Oneof)]
pub enum Change {
    /// Changes nothing.
    #[prost(message, tag = "1")]
    NoOp(NoOp),
    /// Sets the cluster id; written once.
    #[prost(message, tag = "2")]
    ClusterId(ClusterId),
    /// Sets the finalized level of a feature.
    #[prost(message, tag = "3")]
    FeatureLevel(FeatureLevel),
    /// Registers a broker, or its next incarnation.
    #[prost(message, tag = "4")]
    RegisterBroker(RegisterBroker),
    /// Removes a broker.
    #[prost(message, tag = "5")]
    UnregisterBroker(BrokerIdAndEpoch),
    /// Fences a broker whose session expired.
    #[prost(message, tag = "6")]
    FenceBroker(BrokerIdAndEpoch),
    /// Unfences a broker.
    #[prost(message, tag = "7")]
    UnfenceBroker(BrokerIdAndEpoch),
    /// Marks a broker as shutting down.
    #[prost(message, tag = "8")]
    BrokerInControlledShutdown(BrokerIdAndEpoch),
    /// Creates a topic without partitions.
    #[prost(message, tag = "9")]
    Topic(Topic),
    /// Creates or replaces a partition.
    #[prost(message, tag = "10")]
    Partition(Partition),
    /// Creates partitions of one topic.
    #[prost(message, tag = "11")]
    AddPartitions(AddPartitions),
    /// Changes fields of a partition.
    #[prost(message, tag = "12")]
    PartitionChange(PartitionChange),
    /// Deletes a topic with its partitions and configuration.
    #[prost(message, tag = "13")]
    RemoveTopic(RemoveTopic),
    /// Sets or deletes one configuration value.
    #[prost(message, tag = "14")]
    Config(Config),
    /// Allocates producer ids.
    #[prost(message, tag = "15")]
    ProducerIds(ProducerIds),
    /// Counters of the image; written in snapshots only.
    #[prost(message, tag = "16")]
    Counters(Counters),
    /// Sets the SCRAM credential of a user.
    #[prost(message, tag = "17")]
    ScramCredential(ScramCredential),
    /// Deletes the SCRAM credential of a user.
    #[prost(message, tag = "18")]
    RemoveScramCredential(RemoveScramCredential),
    /// Sets the key for the salts of unknown users; written once.
    #[prost(message, tag = "19")]
    UnknownUserKey(UnknownUserKey),
    /// Creates an access control entry.
    #[prost(message, tag = "20")]
    CreateAcl(AccessControlEntry),
    /// Deletes an access control entry.
    #[prost(message, tag = "21")]
    DeleteAcl(AccessControlEntry),
    /// Sets or removes a quota.
    #[prost(message, tag = "22")]
    ClientQuota(ClientQuota),
    /// Sets whether a disk of a broker is full or stalled.
    #[prost(message, tag = "23")]
    BrokerDisk(BrokerDisk),
    /// Records a recovery from the loss of the quorum; written in snapshots only.
    #[prost(message, tag = "24")]
    QuorumRecovery(QuorumRecovery),
    /// Creates a mirror, or replaces its definition.
    #[prost(message, boxed, tag = "25")]
    Mirror(Box<Mirror>),
    /// Deletes a mirror. Its topics become ordinary ones.
    #[prost(message, tag = "26")]
    RemoveMirror(RemoveMirror),
    /// Sets the mirror and the state of a topic.
    #[prost(message, tag = "27")]
    MirroredTopic(MirroredTopic),
    /// Sets what the leader of a mirrored partition has reported.
    #[prost(message, boxed, tag = "28")]
    MirroredPartition(Box<MirroredPartition>),
    /// Sets or removes a mark of a mirror.
    #[prost(message, boxed, tag = "29")]
    MirrorMark(Box<MirrorMark>),
    /// Sets the pointer to the objects of a partition.
    #[prost(message, boxed, tag = "30")]
    TierPointer(Box<TierPointer>),
    /// Gives up the objects of a topic.
    #[prost(message, tag = "31")]
    ClearTier(ClearTier),
    /// Adds a catalog.
    #[prost(message, tag = "32")]
    TierCatalog(TierCatalog),
    /// Sets the state of the cluster in the object store.
    #[prost(message, boxed, tag = "33")]
    TierState(Box<TierState>),
    /// Changes fields of many partitions.
    #[prost(message, tag = "34")]
    PartitionChanges(PartitionChanges),
    /// Creates a table, or commits its next state.
    #[prost(message, boxed, tag = "35")]
    TableCommit(Box<TableCommit>),
    /// Drops a table.
    #[prost(message, tag = "36")]
    RemoveTable(RemoveTable),
    /// Sets the key for the tokens of the catalog of tables.
    #[prost(message, tag = "37")]
    TableTokenKey(TableTokenKey),
    /// Creates a role, or adds a member.
    #[prost(message, tag = "38")]
    CreateRoleEntry(RoleEntry),
    /// Removes a member, or deletes a role with its members.
    #[prost(message, tag = "39")]
    DeleteRoleEntry(RoleEntry),
    /// Creates or replaces a session of the web console.
    #[prost(message, tag = "40")]
    ConsoleSession(ConsoleSession),
    /// Ends a session of the web console.
    #[prost(message, tag = "41")]
    RemoveConsoleSession(RemoveConsoleSession),
    /// Begins to save a topic for its deletion, or replaces that record.
    #[prost(message, boxed, tag = "42")]
    DeletedTopic(Box<DeletedTopic>),
    /// Adds to what is saved of such a topic.
    #[prost(message, boxed, tag = "43")]
    SavedState(Box<SavedState>),
    /// Removes what is saved of a topic. If that is closing, it accepts writes again.
    #[prost(message, tag = "44")]
    ForgetDeletedTopic(Forget),
    /// Begins the restore of a topic, or replaces its record.
    #[prost(message, boxed, tag = "45")]
    TopicRestore(Box<TopicRestore>),
    /// Removes that record.
    #[prost(message, tag = "46")]
    ForgetTopicRestore(Forget),
    /// Sets or removes a value that the controller has taken from the files of the nodes.
    #[prost(message, tag = "47")]
    AppliedDefault(AppliedDefault),
}

/// A UUID.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct WireUuid {
    /// The first eight bytes, big-endian.
    #[prost(fixed64, tag = "1")]
    pub high: u64,
    /// The last eight bytes, big-endian.
    #[prost(fixed64, tag = "2")]
    pub low: u64,
}

impl From<Uuid> for WireUuid {
    fn from(uuid: Uuid) -> Self {
        let bits = u128::from_be_bytes(uuid.0);
        Self { high: (bits >> 64) as u64, low: bits as u64 }
    }
}

impl From<WireUuid> for Uuid {
    fn from(wire: WireUuid) -> Self {
        Self((u128::from(wire.high) << 64 | u128::from(wire.low)).to_be_bytes())
    }
}

impl From<TopicId> for WireUuid {
    fn from(id: TopicId) -> Self {
        id.0.into()
    }
}

impl From<WireUuid> for TopicId {
    fn from(wire: WireUuid) -> Self {
        Self(wire.into())
    }
}

impl From<DirectoryId> for WireUuid {
    fn from(id: DirectoryId) -> Self {
        id.0.into()
    }
}

impl From<WireUuid> for DirectoryId {
    fn from(wire: WireUuid) -> Self {
        Self(wire.into())
    }
}

/// Changes nothing.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct NoOp {}

/// The cluster id, generated by the first active controller.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ClusterId {
    /// A UUID in text form.
    #[prost(string, tag = "1")]
    pub cluster_id: String,
}

/// The finalized level of a feature.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct FeatureLevel {
    /// The feature name, such as `metadata.version`.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The level, within i16; 0 disables the feature.
    #[prost(sint32, tag = "2")]
    pub level: i32,
}

/// The registration of a broker. Each incarnation has a new broker epoch.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct RegisterBroker {
    /// `node.id`.
    #[prost(int32, tag = "1")]
    pub broker_id: i32,
    /// The epoch of this incarnation.
    #[prost(int64, tag = "2")]
    pub broker_epoch: i64,
    /// The incarnation id, generated at each start of the process.
    #[prost(message, required, tag = "3")]
    pub incarnation: WireUuid,
    /// The advertised listeners.
    #[prost(message, repeated, tag = "4")]
    pub listeners: Vec<Listener>,
    /// `broker.rack`.
    #[prost(string, optional, tag = "5")]
    pub rack: Option<String>,
    /// The data directories.
    #[prost(message, repeated, tag = "6")]
    pub directories: Vec<WireUuid>,
    /// The feature levels that the broker supports.
    #[prost(message, repeated, tag = "7")]
    pub features: Vec<SupportedFeature>,
    /// [`StorageHealth`].
    #[prost(enumeration = "StorageHealth", tag = "8")]
    pub storage: i32,
    /// Whether the broker is fenced; each incarnation starts fenced.
    #[prost(bool, tag = "9")]
    pub fenced: bool,
    /// Whether the broker is shutting down.
    #[prost(bool, tag = "10")]
    pub in_controlled_shutdown: bool,
    /// The endpoint for connections of other nodes.
    #[prost(message, optional, tag = "11")]
    pub internal: Option<InternalEndpoint>,
    /// Whether all volumes of the broker are full.
    #[prost(bool, tag = "12")]
    pub disk_full: bool,
    /// Whether a disk of the broker does not complete writes, or has only just recovered.
    #[prost(bool, tag = "13")]
    pub disk_stalled: bool,
    /// Whether all data directories of the broker are cordoned, so that it gets no new replicas.
    #[prost(bool, tag = "14")]
    pub cordoned: bool,
    /// Whether a data directory of the broker takes names that differ only in case for the same name.
    #[prost(bool, tag = "15")]
    pub ignores_case: bool,
    /// [`DiskSpeed`].
    #[prost(enumeration = "DiskSpeed", tag = "16")]
    pub disk_speed: i32,
}

/// The state of the disks of a broker.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct BrokerDisk {
    /// The broker.
    #[prost(message, required, tag = "1")]
    pub broker: BrokerIdAndEpoch,
    /// See [`RegisterBroker::disk_full`].
    #[prost(bool, tag = "2")]
    pub full: bool,
    /// See [`RegisterBroker::disk_stalled`].
    #[prost(bool, tag = "3")]
    pub stalled: bool,
    /// See [`RegisterBroker::cordoned`].
    #[prost(bool, tag = "4")]
    pub cordoned: bool,
    /// See [`RegisterBroker::ignores_case`].
    #[prost(bool, tag = "5")]
    pub ignores_case: bool,
    /// [`DiskSpeed`].
    #[prost(enumeration = "DiskSpeed", tag = "6")]
    pub speed: i32,
}

/// How the disks of a broker compare with those of the others, and what the cluster does about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, ::prost::Enumeration)]
#[repr(i32)]
pub enum DiskSpeed {
    /// None is much slower.
    Normal = 0,
    /// One is much slower, and the broker keeps its partitions.
    Slow = 1,
    /// One is much slower, and the broker stays out of the in-sync sets that do not need it.
    Excluded = 2,
    /// The broker was excluded, and returns to all in-sync sets.
    Returning = 3,
}

/// The recoveries from the loss of the quorum.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct QuorumRecovery {
    /// The Raft term with which the last recovery continued.
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// The nodes that an operator has declared lost, in all recoveries.
    #[prost(message, repeated, tag = "2")]
    pub lost: Vec<LostNode>,
}

/// A node that cannot return with this directory.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct LostNode {
    /// `node.id`.
    #[prost(int32, tag = "1")]
    pub node_id: i32,
    /// Its first data directory.
    #[prost(message, required, tag = "2")]
    pub directory: WireUuid,
}

/// The endpoint of a node for connections of other nodes.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct InternalEndpoint {
    /// A host name or address.
    #[prost(string, tag = "1")]
    pub host: String,
    /// The port, within u16.
    #[prost(uint32, tag = "2")]
    pub port: u32,
}

/// Whether acknowledged records can be missing on a broker after its restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, ::prost::Enumeration)]
#[repr(i32)]
pub enum StorageHealth {
    /// Acknowledged records can be missing: the disk is new, restored or damaged.
    Lossy = 0,
    /// All acknowledged records are present.
    Intact = 1,
}

/// An advertised listener of a broker.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Listener {
    /// The listener name.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The advertised host.
    #[prost(string, tag = "2")]
    pub host: String,
    /// The advertised port, within u16.
    #[prost(uint32, tag = "3")]
    pub port: u32,
    /// The security protocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
    #[prost(int32, tag = "4")]
    pub security_protocol: i32,
}

/// The range of feature levels that a node supports, inclusive.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SupportedFeature {
    /// The feature name, such as `metadata.version`.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The lowest level, within i16.
    #[prost(sint32, tag = "2")]
    pub min: i32,
    /// The highest level, within i16.
    #[prost(sint32, tag = "3")]
    pub max: i32,
}

/// Identifies one incarnation of a broker.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct BrokerIdAndEpoch {
    /// The broker.
    #[prost(int32, tag = "1")]
    pub broker_id: i32,
    /// The epoch of the incarnation.
    #[prost(int64, tag = "2")]
    pub broker_epoch: i64,
}

/// A topic.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Topic {
    /// The id.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// The name, unique among topics.
    #[prost(string, tag = "2")]
    pub name: String,
}

/// A partition with all its fields. Written in snapshots.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Partition {
    /// An existing topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// The partition index: an existing one or the next one.
    #[prost(int32, tag = "2")]
    pub partition: i32,
    /// The replicas, in order of preference.
    #[prost(int32, repeated, tag = "3")]
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    #[prost(int32, repeated, tag = "4")]
    pub isr: Vec<i32>,
    /// The leader; -1 for none.
    #[prost(sint32, tag = "5")]
    pub leader: i32,
    /// The leader epoch.
    #[prost(int32, tag = "6")]
    pub leader_epoch: i32,
    /// Increases with each change of this partition.
    #[prost(int32, tag = "7")]
    pub partition_epoch: i32,
    /// Whether the leader has not yet recovered from an unclean election (KIP-704).
    #[prost(bool, tag = "8")]
    pub recovering: bool,
    /// Eligible leader replicas (KIP-966).
    #[prost(int32, repeated, tag = "9")]
    pub elr: Vec<i32>,
    /// Former eligible leader replicas, removed after an unclean shutdown (KIP-966).
    #[prost(int32, repeated, tag = "10")]
    pub last_known_elr: Vec<i32>,
    /// Replicas that the current reassignment adds.
    #[prost(int32, repeated, tag = "11")]
    pub adding_replicas: Vec<i32>,
    /// Replicas that the current reassignment removes.
    #[prost(int32, repeated, tag = "12")]
    pub removing_replicas: Vec<i32>,
    /// The data directory of each replica; empty if the brokers have one directory each.
    #[prost(message, repeated, tag = "13")]
    pub directories: Vec<WireUuid>,
    /// Replicas whose data directory has failed or is stalled.
    #[prost(int32, repeated, tag = "14")]
    pub offline: Vec<i32>,
    /// The leader epoch that began with the last unclean election.
    #[prost(int32, optional, tag = "15")]
    pub unclean_epoch: Option<i32>,
    /// Whether acknowledged records may be lost, and no operator has accepted that. From [`crate::CURRENT_LEVEL`] on.
    #[prost(bool, tag = "16")]
    pub has_unaccepted_loss: bool,
}

/// New partitions of one topic. The leader of each is its first in-sync replica.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct AddPartitions {
    /// An existing topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// The index of the first new partition; equal to the number of existing partitions.
    #[prost(int32, tag = "2")]
    pub first_partition: i32,
    /// The number of replicas of each partition; at least 1.
    #[prost(uint32, tag = "3")]
    pub replication_factor: u32,
    /// The replicas of the first partition in order of preference, then of the second, and so on.
    #[prost(int32, repeated, tag = "4")]
    pub replicas: Vec<i32>,
    /// Fenced brokers, which are not in the in-sync replicas of the new partitions.
    #[prost(int32, repeated, tag = "5")]
    pub out_of_sync: Vec<i32>,
    /// The first leader epoch; 0 except in mirrored topics.
    #[prost(int32, tag = "6")]
    pub leader_epoch: i32,
}

/// A change of a partition. Fields that are `None` do not change. Each change increments the partition
/// epoch.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct PartitionChange {
    /// An existing topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// The index of an existing partition.
    #[prost(int32, tag = "2")]
    pub partition: i32,
    /// The leader; -1 for none. A value increments the leader epoch, even if the leader is the same.
    #[prost(sint32, optional, tag = "3")]
    pub leader: Option<i32>,
    /// The in-sync replicas.
    #[prost(message, optional, tag = "4")]
    pub isr: Option<BrokerIds>,
    /// The replicas, in order of preference.
    #[prost(message, optional, tag = "5")]
    pub replicas: Option<BrokerIds>,
    /// See [`Partition::recovering`].
    #[prost(bool, optional, tag = "6")]
    pub recovering: Option<bool>,
    /// See [`Partition::elr`].
    #[prost(message, optional, tag = "7")]
    pub elr: Option<BrokerIds>,
    /// See [`Partition::last_known_elr`].
    #[prost(message, optional, tag = "8")]
    pub last_known_elr: Option<BrokerIds>,
    /// See [`Partition::adding_replicas`].
    #[prost(message, optional, tag = "9")]
    pub adding_replicas: Option<BrokerIds>,
    /// See [`Partition::removing_replicas`].
    #[prost(message, optional, tag = "10")]
    pub removing_replicas: Option<BrokerIds>,
    /// See [`Partition::directories`].
    #[prost(message, optional, tag = "11")]
    pub directories: Option<DirectoryIds>,
    /// A higher leader epoch, for a mirrored partition.
    #[prost(int32, optional, tag = "12")]
    pub leader_epoch: Option<i32>,
    /// See [`Partition::offline`].
    #[prost(message, optional, tag = "13")]
    pub offline: Option<BrokerIds>,
    /// Whether the new leader epoch becomes [`Partition::unclean_epoch`].
    #[prost(bool, tag = "14")]
    pub is_unclean: bool,
    /// See [`Partition::has_unaccepted_loss`].
    #[prost(bool, optional, tag = "15")]
    pub has_unaccepted_loss: Option<bool>,
}

/// A list of brokers, which can be empty.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BrokerIds {
    /// The broker ids.
    #[prost(int32, repeated, tag = "1")]
    pub ids: Vec<i32>,
}

/// A list of data directories, which can be empty.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct DirectoryIds {
    /// The directory ids, in the order of the replicas.
    #[prost(message, repeated, tag = "1")]
    pub ids: Vec<WireUuid>,
}

/// Deletes a topic.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct RemoveTopic {
    /// The topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
}

/// Sets or deletes one configuration value.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Config {
    /// The resource type: 2 topic, 4 broker, 16 client metrics, 32 group.
    #[prost(int32, tag = "1")]
    pub resource_type: i32,
    /// The topic name, the broker id (empty for the default of all brokers), or the group id.
    #[prost(string, tag = "2")]
    pub resource_name: String,
    /// The configuration key.
    #[prost(string, tag = "3")]
    pub name: String,
    /// The value; `None` deletes it.
    #[prost(string, optional, tag = "4")]
    pub value: Option<String>,
}

/// Allocates the producer ids below `next_producer_id` to a broker.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct ProducerIds {
    /// The broker.
    #[prost(int32, tag = "1")]
    pub broker_id: i32,
    /// The epoch of its incarnation.
    #[prost(int64, tag = "2")]
    pub broker_epoch: i64,
    /// The first producer id that is not allocated.
    #[prost(int64, tag = "3")]
    pub next_producer_id: i64,
}

/// The counters of an image.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct Counters {
    /// The broker epoch of the next registration.
    #[prost(int64, tag = "1")]
    pub next_broker_epoch: i64,
    /// The first producer id that is not allocated.
    #[prost(int64, tag = "2")]
    pub next_producer_id: i64,
}
