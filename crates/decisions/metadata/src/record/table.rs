//! Records of tables. `docs/formats/tables.md` describes their files.

use std::fmt;

use super::WireUuid;

/// The committed state of a table, without its positions.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct TablePointer {
    /// The name of its topic, unique among tables.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Its own ID.
    #[prost(message, required, tag = "2")]
    pub table_id: WireUuid,
    /// The topic that it reads. It can be deleted.
    #[prost(message, required, tag = "3")]
    pub topic_id: WireUuid,
    /// `append`, `latest` or `debezium`.
    #[prost(string, tag = "4")]
    pub mode: String,
    /// `day`, `hour` or `none`.
    #[prost(string, tag = "5")]
    pub partition_by: String,
    /// Increases with each commit; 0 before the first.
    #[prost(uint64, tag = "6")]
    pub generation: u64,
    /// The name of Iceberg's metadata file in the store; empty before the first commit.
    #[prost(string, tag = "7")]
    pub metadata_file: String,
    /// The time of the commit, in milliseconds since the Unix epoch.
    #[prost(int64, tag = "8")]
    pub committed_ms: i64,
    /// The number of rows.
    #[prost(uint64, tag = "9")]
    pub rows: u64,
    /// The number of rows with an error that were ever written.
    #[prost(uint64, tag = "10")]
    pub error_rows: u64,
    /// The number of data and delete files of the current snapshot.
    #[prost(uint64, tag = "11")]
    pub files: u64,
    /// Their size.
    #[prost(uint64, tag = "12")]
    pub bytes: u64,
    /// The number of offsets that were deleted before they were read.
    #[prost(uint64, tag = "13")]
    pub lost_offsets: u64,
    /// How often a log has lost records that the table has.
    #[prost(uint64, tag = "14")]
    pub divergences: u64,
    /// The time at which one of these two last increased.
    #[prost(int64, tag = "15")]
    pub gap_ms: i64,
    /// Without use. Releases up to 0.14.0 have stored the time at which a field last got a further column.
    #[prost(int64, tag = "16")]
    pub conflict_ms: i64,
}

/// The next record that a table needs from one partition.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct TablePosition {
    /// The index of the partition.
    #[prost(int32, tag = "1")]
    pub partition: i32,
    /// The offset.
    #[prost(int64, tag = "2")]
    pub offset: i64,
    /// The leader epoch of the offset before it; -1 if it is unknown.
    #[prost(sint32, tag = "3")]
    pub epoch: i32,
    /// The offset below which the replica that was read has removed tombstones, if that is above `offset`; otherwise 0.
    #[prost(int64, tag = "4")]
    pub purged_end: i64,
    /// With a `purged_end`, the broker of that replica.
    #[prost(int32, tag = "5")]
    pub replica: i32,
    /// Whether the table has rows of the partition that the log has lost.
    #[prost(bool, tag = "6")]
    pub has_own_rows: bool,
    /// The start of a range with all unread or unchecked offsets that an operator has given up.
    #[prost(int64, tag = "7")]
    pub given_up_start: i64,
    /// The end of that range; 0 without one.
    #[prost(int64, tag = "8")]
    pub given_up_end: i64,
    /// After missed tombstones, the number of offsets before `offset` whose rows must still be compared with the log.
    #[prost(int64, tag = "9")]
    pub unchecked: i64,
}

/// Creates a table, or replaces its pointer and some of its positions.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct TableCommit {
    /// The new pointer.
    #[prost(message, required, tag = "1")]
    pub pointer: TablePointer,
    /// The changed positions, at most [`Self::POSITIONS_MAX`].
    #[prost(message, repeated, tag = "2")]
    pub positions: Vec<TablePosition>,
}

impl TableCommit {
    /// Keeps a record far below the size limit of a request.
    pub const POSITIONS_MAX: usize = 10_000;
}

/// Drops a table.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct RemoveTable {
    /// An existing table.
    #[prost(string, tag = "1")]
    pub name: String,
}

/// The key that signs the tokens of the catalog of tables.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
#[prost(skip_debug)]
pub struct TableTokenKey {
    /// Random bytes.
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
}

impl fmt::Debug for TableTokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TableTokenKey")
    }
}
