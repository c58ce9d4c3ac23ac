//! Records of mirrors, which copy topics of another cluster (the source).

use std::fmt;

use super::{AccessControlEntry, ClientQuota, WireUuid};

/// The definition of a mirror.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
#[prost(skip_debug)]
pub struct Mirror {
    /// The name, unique among mirrors.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Distinguishes the mirror from earlier ones with this name.
    #[prost(message, required, tag = "2")]
    pub id: WireUuid,
    /// Increases with each change of the definition.
    #[prost(uint64, tag = "3")]
    pub version: u64,
    /// The time of the creation, in milliseconds since the Unix epoch.
    #[prost(int64, tag = "4")]
    pub created_ms: i64,
    /// The cluster id of the source.
    #[prost(string, tag = "5")]
    pub source_cluster_id: String,
    /// Addresses, stores and login of the source, as an envelope of `chronik-security`.
    #[prost(bytes = "vec", tag = "6")]
    pub sealed_source: Vec<u8>,
    /// The addresses in the envelope, for descriptions.
    #[prost(string, repeated, tag = "7")]
    pub bootstrap: Vec<String>,
    /// Whether the connections use TLS, for descriptions.
    #[prost(bool, tag = "8")]
    pub uses_tls: bool,
    /// The login mechanism, for descriptions; empty without a login.
    #[prost(string, tag = "9")]
    pub mechanism: String,
    /// Patterns of the topics to copy; all if there is none.
    #[prost(string, repeated, tag = "10")]
    pub include: Vec<String>,
    /// Patterns of the topics not to copy.
    #[prost(string, repeated, tag = "11")]
    pub exclude: Vec<String>,
    /// The limit for all brokers together; 0 for none.
    #[prost(int64, tag = "12")]
    pub max_bytes_per_second: i64,
    /// Whether access control entries and quotas are copied.
    #[prost(bool, tag = "13")]
    pub copies_acls: bool,
    /// Whether requests to the source are suspended.
    #[prost(bool, tag = "14")]
    pub is_paused: bool,
    /// Whether the whole mirror was cut over, so that it copies no new topics, entries or quotas.
    #[prost(bool, tag = "15")]
    pub has_ended: bool,
}

impl fmt::Debug for Mirror {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Mirror");
        fields.field("name", &self.name).field("version", &self.version).finish_non_exhaustive()
    }
}

/// Deletes a mirror.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct RemoveMirror {
    /// The name.
    #[prost(string, tag = "1")]
    pub name: String,
}

/// The state of a mirrored topic. It never returns to an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, ::prost::Enumeration)]
#[repr(i32)]
pub enum MirrorState {
    /// The leaders copy the records of the source.
    Copying = 0,
    /// The leaders fix the final offsets, and then the groups adapt their offsets.
    Stopping = 1,
    /// The topic accepts writes.
    Promoted = 2,
}

/// The mirror and the state of a topic.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct MirroredTopic {
    /// An existing topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// The name of an existing mirror.
    #[prost(string, tag = "2")]
    pub mirror: String,
    /// The id of the topic in the source; zero if the source has none.
    #[prost(message, required, tag = "3")]
    pub source_topic_id: WireUuid,
    /// [`MirrorState`].
    #[prost(enumeration = "MirrorState", tag = "4")]
    pub state: i32,
    /// The time of the creation, in milliseconds since the Unix epoch.
    #[prost(int64, tag = "5")]
    pub created_ms: i64,
    /// Whether the cutover does without the source.
    #[prost(bool, tag = "6")]
    pub is_failover: bool,
    /// While it is stopping, the partitions of `__consumer_offsets` whose groups have their final offsets.
    #[prost(int32, repeated, tag = "7")]
    pub settled_shards: Vec<i32>,
    /// The number of committed offsets that the cutover has lowered.
    #[prost(uint32, tag = "8")]
    pub lowered_offsets: u32,
}

/// What the leaders of a mirrored partition have reported.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct MirroredPartition {
    /// A mirrored topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// The index of an existing partition.
    #[prost(int32, tag = "2")]
    pub partition: i32,
    /// In a compacted topic, a time without lag, in milliseconds since the Unix epoch; 0 for none.
    #[prost(int64, tag = "3")]
    pub caught_up_ms: i64,
    /// The reason why the copy has stopped for good.
    #[prost(message, optional, tag = "4")]
    pub halt: Option<Halt>,
    /// The end of the log at the cutover.
    #[prost(message, optional, tag = "5")]
    pub final_offset: Option<FinalOffset>,
    /// The leader epoch with which the cutover began; 0 before. Batches of this or a later one are not copies.
    #[prost(int32, tag = "6")]
    pub cutover_epoch: i32,
}

/// The reason why the copy of a partition has stopped for good.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Halt {
    /// The kind of the cause, such as `diverged`.
    #[prost(string, tag = "1")]
    pub kind: String,
    /// A sentence with the details.
    #[prost(string, tag = "2")]
    pub text: String,
}

/// The end of a log at the cutover.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct FinalOffset {
    /// The offset of the first record after the cutover.
    #[prost(int64, tag = "1")]
    pub offset: i64,
    /// The number of markers directly before it, which abort the transactions that were open.
    #[prost(uint32, tag = "2")]
    pub aborted: u32,
    /// The last known high watermark of the source; -1 if there is none.
    #[prost(sint64, tag = "3")]
    pub source_end: i64,
}

/// A mark of a mirror.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct MirrorMark {
    /// The name of an existing mirror.
    #[prost(string, tag = "1")]
    pub mirror: String,
    /// Whether the mark is set or removed.
    #[prost(bool, tag = "2")]
    pub is_set: bool,
    /// Its object.
    #[prost(oneof = "Marked", tags = "3, 4, 5, 6, 7, 8, 9, 10, 11")]
    pub marked: Option<Marked>,
}

/// The object of a mark.
#[derive(Clone, PartialEq, ::prost::Oneof)]
pub enum Marked {
    /// An entry that the mirror has created, and may delete.
    #[prost(message, tag = "3")]
    Acl(AccessControlEntry),
    /// A quota that the mirror has set, and may change. It has no value here.
    #[prost(message, tag = "4")]
    Quota(ClientQuota),
    /// The name of a topic that was deleted after its cutover, and is not copied again.
    #[prost(string, tag = "5")]
    DeletedTopic(String),
    /// A role or a member that the mirror has created, and may delete.
    #[prost(message, tag = "6")]
    Role(super::RoleEntry),
    /// A user, a group of users or a role, with its type, whose rights no longer follow the source. Level 12, as the next ones.
    #[prost(string, tag = "7")]
    MovedPrincipal(String),
    /// A group whose offsets no longer follow the source.
    #[prost(string, tag = "8")]
    MovedGroup(String),
    /// An entry that only one cluster has, because an earlier release has kept it or left it out.
    #[prost(message, tag = "9")]
    ExemptAcl(AccessControlEntry),
    /// A member that an earlier release has kept.
    #[prost(message, tag = "10")]
    ExemptMember(super::RoleEntry),
    /// The mirror itself: all that an earlier release has kept has its mark. The value is `true`.
    #[prost(bool, tag = "11")]
    AllExemptions(bool),
}
