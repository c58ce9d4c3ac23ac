//! Records of topics that were deleted with a backup, and of the restores of single topics.

use std::collections::BTreeMap;

use super::{TierPointer, WireUuid};

/// A topic with objects in the store, from the request for its deletion until the collector removes these. While the
/// topic still exists, it is *closing*: it refuses writes, and the brokers save what a restore needs.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct DeletedTopic {
    /// Its ID.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// Its name, which another topic can have now.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The client that has requested the deletion, such as `User:alice`.
    #[prost(string, tag = "3")]
    pub principal: String,
    /// The time of that request, in milliseconds since the Unix epoch.
    #[prost(int64, tag = "4")]
    pub time_ms: i64,
    /// Whether a restore takes its records over. Only that restore ends the closing with a deletion.
    #[prost(bool, tag = "5")]
    pub is_replaced: bool,
    /// Whether its records are in the store, so that groups cannot commit offsets any more.
    #[prost(bool, tag = "6")]
    pub refuses_commits: bool,
    /// The number of the first catalog after the deletion; 0 while it is closing.
    #[prost(uint64, tag = "7")]
    pub next_catalog: u64,
    /// The topic at its deletion.
    #[prost(message, required, tag = "8")]
    pub definition: TopicDefinition,
}

/// What creates a topic again.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct TopicDefinition {
    /// The number of partitions.
    #[prost(int32, tag = "1")]
    pub partitions: i32,
    /// The lowest number of replicas of a partition.
    #[prost(int32, tag = "2")]
    pub replication_factor: i32,
    /// The highest leader epoch.
    #[prost(int32, tag = "3")]
    pub leader_epoch: i32,
    /// The own settings of the topic.
    #[prost(btree_map = "string, string", tag = "4")]
    pub configs: BTreeMap<String, String>,
}

/// Adds to what is saved of a [`DeletedTopic`]. An entry replaces the earlier one of its partition and group.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SavedState {
    /// The topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// The logs after their last write.
    #[prost(message, repeated, tag = "2")]
    pub logs: Vec<ClosedLog>,
    /// The positions of groups.
    #[prost(message, repeated, tag = "3")]
    pub positions: Vec<SavedPosition>,
    /// The partitions of `__consumer_offsets` whose groups have their last positions saved.
    #[prost(int32, repeated, tag = "4")]
    pub final_shards: Vec<i32>,
    /// The pointers; only in snapshots, because the replay of the deletion takes them from the topic.
    #[prost(message, repeated, tag = "5")]
    pub pointers: Vec<TierPointer>,
}

/// The offsets that the leader of a closing partition has on its disk.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct ClosedLog {
    /// The index of the partition.
    #[prost(int32, tag = "1")]
    pub partition: i32,
    /// The local start.
    #[prost(int64, tag = "2")]
    pub start: i64,
    /// The log end offset.
    #[prost(int64, tag = "3")]
    pub end: i64,
    /// The number of transaction markers directly before `end`.
    #[prost(uint32, tag = "4")]
    pub markers: u32,
}

/// The next offset that a group reads in a partition.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SavedPosition {
    /// The group.
    #[prost(string, tag = "1")]
    pub group: String,
    /// The index of the partition.
    #[prost(int32, tag = "2")]
    pub partition: i32,
    /// The committed offset, or the start offset of a share group.
    #[prost(int64, tag = "3")]
    pub offset: i64,
    /// The string that the client has stored with it.
    #[prost(string, tag = "4")]
    pub metadata: String,
    /// Whether it is a share group.
    #[prost(bool, tag = "5")]
    pub is_share_group: bool,
}

/// The restore of one topic into the running cluster. It stays until the collector works with a catalog from after its
/// end, because no earlier one shows that the new topic uses old objects.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct TopicRestore {
    /// The new topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// The topic whose records return.
    #[prost(message, required, tag = "2")]
    pub source_id: WireUuid,
    /// Its name.
    #[prost(string, tag = "3")]
    pub source_name: String,
    /// The time that the client has asked for; none for the state at the deletion.
    #[prost(int64, optional, tag = "4")]
    pub at_ms: Option<i64>,
    /// The replaced topic, whose records follow the restored ones.
    #[prost(message, optional, tag = "5")]
    pub newer_id: Option<WireUuid>,
    /// The leader epoch that those records get.
    #[prost(int32, tag = "6")]
    pub newer_epoch: i32,
    /// The topics under whose IDs it uses objects.
    #[prost(message, repeated, tag = "7")]
    pub origins: Vec<WireUuid>,
    /// The partitions of `__consumer_offsets` whose groups do not have their positions yet.
    #[prost(int32, repeated, tag = "8")]
    pub unsettled_shards: Vec<i32>,
    /// The time at which it has begun, in milliseconds since the Unix epoch.
    #[prost(int64, tag = "9")]
    pub began_ms: i64,
    /// The number of the first catalog after its end; 0 while it runs.
    #[prost(uint64, tag = "10")]
    pub next_catalog: u64,
}

/// Names the record of a deletion or of a restore, for its removal.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct Forget {
    /// The topic of that record.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
}
