//! Records of tiered storage and backup. `docs/formats/tier.md` describes the objects.

use super::WireUuid;

/// The purpose of the objects of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, ::prost::Enumeration)]
#[repr(i32)]
pub enum TierKind {
    /// The partition has no objects any more. Its pointer keeps only the generation.
    Off = 0,
    /// Clients read them, and the pointer has the log start offset.
    Tiered = 1,
    /// The log is complete on disk, and only a restore reads them.
    Backup = 2,
}

/// The name and the content of an object.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct TierObject {
    /// The cluster that has written it.
    #[prost(message, required, tag = "1")]
    pub cluster_id: WireUuid,
    /// The generation of the pointer that has added it.
    #[prost(uint64, tag = "2")]
    pub generation: u64,
    /// The number of the newest catalog at the time of the upload.
    #[prost(uint64, tag = "3")]
    pub catalog: u64,
    /// The random part of the name.
    #[prost(fixed64, tag = "4")]
    pub random: u64,
    /// The position of the trailer, which is the size of the blocks.
    #[prost(uint64, tag = "5")]
    pub trailer_position: u64,
    /// The size of the trailer.
    #[prost(uint32, tag = "6")]
    pub trailer_bytes: u32,
    /// The CRC-32C of the trailer.
    #[prost(fixed32, tag = "7")]
    pub trailer_crc: u32,
    /// The first offset.
    #[prost(int64, tag = "8")]
    pub first: i64,
    /// The offset after the last record.
    #[prost(int64, tag = "9")]
    pub end: i64,
    /// The size of the batches.
    #[prost(uint64, tag = "10")]
    pub bytes: u64,
    /// The highest timestamp; -1 if there is none.
    #[prost(sint64, tag = "11")]
    pub max_timestamp: i64,
    /// Whether offsets, size and timestamp include the single objects that its trailer lists.
    #[prost(bool, tag = "12")]
    pub is_list: bool,
    /// The topic under whose ID it is stored, if the restore of a topic has taken it over from that one.
    #[prost(message, optional, tag = "13")]
    pub origin: Option<WireUuid>,
}

/// The objects of a partition.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct TierPointer {
    /// An existing topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
    /// The index of an existing partition.
    #[prost(int32, tag = "2")]
    pub partition: i32,
    /// [`TierKind`].
    #[prost(enumeration = "TierKind", tag = "3")]
    pub kind: i32,
    /// Increases with each change, except one that only advances `log_start` within the objects.
    #[prost(uint64, tag = "4")]
    pub generation: u64,
    /// The log start offset.
    #[prost(int64, tag = "5")]
    pub log_start: i64,
    /// The tier end: the offset after the last record in the objects; `log_start` without objects.
    #[prost(int64, tag = "6")]
    pub end: i64,
    /// The leader epoch of the last record; -1 without objects.
    #[prost(sint32, tag = "7")]
    pub last_epoch: i32,
    /// The size of the batches in the objects from `oldest` to `newest`.
    #[prost(uint64, tag = "8")]
    pub bytes: u64,
    /// Their highest timestamp; -1 if there is none.
    #[prost(sint64, tag = "9")]
    pub max_timestamp: i64,
    /// The time of the last upload, in milliseconds since the Unix epoch.
    #[prost(int64, tag = "10")]
    pub uploaded_ms: i64,
    /// The first object. It can end before `log_start` until the next retention round.
    #[prost(message, optional, tag = "11")]
    pub oldest: Option<TierObject>,
    /// The last object, whose trailer lists the others.
    #[prost(message, optional, tag = "12")]
    pub newest: Option<TierObject>,
    /// Whether a restore has yet to load the objects of a backup into the log, or to append the markers of a tier.
    #[prost(bool, tag = "13")]
    pub is_restoring: bool,
    /// The lowest generation of its objects, if `oldest` can have a higher one after a repair; otherwise 0.
    #[prost(uint64, tag = "14")]
    pub first_generation: u64,
    /// The number of transactions with records in the objects and a marker after them. The last trailer has them.
    #[prost(uint32, tag = "15")]
    pub open_transactions: u32,
    /// The time at which a backup has last begun at the start of its log; 0 if it is unknown.
    #[prost(int64, tag = "16")]
    pub copied_ms: i64,
    /// The list of all objects at each restore. It leads to the objects of an earlier cluster if later lists are lost.
    #[prost(message, repeated, tag = "17")]
    pub restored: Vec<TierObject>,
    /// The offset up to which the log of a backup was compacted at `copied_ms`.
    #[prost(int64, tag = "18")]
    pub compacted_end: i64,
}

/// Turns the pointers of a topic off, and starts their next generation.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct ClearTier {
    /// An existing topic.
    #[prost(message, required, tag = "1")]
    pub topic_id: WireUuid,
}

/// The name of a catalog: a snapshot of the image in the object store.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ::prost::Message)]
pub struct TierCatalog {
    /// Higher than those of earlier catalogs.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// The time, in milliseconds since the Unix epoch.
    #[prost(int64, tag = "2")]
    pub time_ms: i64,
    /// Distinguishes the catalogs of clusters with the same ID.
    #[prost(fixed64, tag = "3")]
    pub random: u64,
}

/// The state of the whole cluster in the object store.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct TierState {
    /// The catalogs with lower numbers are deleted.
    #[prost(uint64, tag = "1")]
    pub first_catalog: u64,
    /// An operator has overruled the catalogs of other clusters up to this number.
    #[prost(uint64, tag = "2")]
    pub claimed: u64,
    /// The restore that has filled this cluster.
    #[prost(message, optional, tag = "3")]
    pub restore: Option<TierRestore>,
    /// A collection with this base has begun, so earlier catalogs can lack objects. Set from level 12 on.
    #[prost(uint64, tag = "4")]
    pub collected: u64,
}

/// The steps of a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, ::prost::Enumeration)]
#[repr(i32)]
pub enum RestoreState {
    /// Settings, rights and topics are created.
    Creating = 0,
    /// The leaders load the backups, and the groups adapt their offsets.
    Loading = 1,
    /// The topics accept writes.
    Done = 2,
}

/// A restore.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct TierRestore {
    /// The cluster that has written the catalog.
    #[prost(message, required, tag = "1")]
    pub cluster_id: WireUuid,
    /// The catalog.
    #[prost(message, required, tag = "2")]
    pub catalog: TierCatalog,
    /// [`RestoreState`].
    #[prost(enumeration = "RestoreState", tag = "3")]
    pub state: i32,
    /// While it is loading, the partitions of `__consumer_offsets` whose groups are within the restored ends. Those of
    /// `__share_group_state` continue their numbers.
    #[prost(int32, repeated, tag = "4")]
    pub settled_shards: Vec<i32>,
    /// The earlier clusters whose objects this one deletes.
    #[prost(message, repeated, tag = "5")]
    pub taken_over: Vec<TakenOver>,
    /// Whether the offsets of missing and damaged objects are left out of the backups that it loads.
    #[prost(bool, tag = "6")]
    pub skips_missing: bool,
}

/// A cluster that a restore has taken over.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct TakenOver {
    /// Its ID.
    #[prost(message, required, tag = "1")]
    pub cluster_id: WireUuid,
    /// The number of the catalog that the restore has stored under this ID. A later one ends the takeover.
    #[prost(uint64, tag = "2")]
    pub catalog: u64,
}
