//! Topics as Iceberg tables: columns, files and the decisions of their writer. Pure: no I/O, no clock, no randomness.
//!
//! ```text
//! record ─► decoder ─► columns, rows ─► Parquet file ─► manifests, snapshot ─► metadata file ◄─ pointer
//! ```
//!
//! **Invariants**
//! - Each record becomes a row, or removes one. What the columns cannot hold stays in its row as bytes.
//! - Columns are only added or widened. The column with the name of a field has all its numbers, if one type holds them.
//! - No file is changed, no name is used twice, and no byte of the store is parsed before a checksum has confirmed it.
//!
//! **Not here:** the pointer (`chronik-metadata`), its fencing (`chronik-controller`), requests to the store and to
//! leaders (`chronik-features`). `docs/formats/tables.md` describes the formats.

mod batch;
mod columns;
mod debezium;
mod decoder;
mod envelope;
pub mod erasure;
mod export;
pub mod garbage;
mod iceberg;
mod keys;
pub mod maintenance;
mod mutations;
pub mod names;
pub mod parquet_file;
mod partitions;
pub mod position;
mod record;
mod rewrite;
mod rows;
pub mod survey;
#[cfg(test)]
mod tests;

pub use batch::{Batch, BatchOptions, Encoded, NewFile, positions_by_file};
pub use chronik_config_keys::TableMode;
pub use columns::{Columns, Misfit, Widening};
pub use decoder::{Decoder, RowSettings};
pub use export::Export;
pub use iceberg::{
    Changes, Content, DataFile, Deletion, DeletionOutcome, Manifest, ManifestFile, Metadata,
    SNAPSHOTS_MAX, State,
};
pub use keys::{IndexLocation, KeyIndex, Keys, Matches, RemovalFile, Removals};
pub use record::{Part, Record, Schemas};
pub use rewrite::{Purpose, Rewrite, RewriteInput, RewriteOptions};

/// The version of the files of a table: the property `chronik.format`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TableFormat {
    /// It is only read. The next commit has the newer format.
    V1 = 1,
    /// With numbered metadata files, entries for removed files, indexes of keys and remembered deletions.
    V2 = 2,
}

/// A file cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Its checksum is wrong.
    #[error("its checksum is wrong")]
    Checksum,
    /// It does not have the layout that this version writes.
    #[error("its content is malformed")]
    Malformed,
    /// A record of an [`Export`] was not there in its first pass.
    #[error("a record needs a column that the first read has not found")]
    NewColumn,
    /// A rewrite has found numbers that a widened column does not hold.
    #[error("the new type of a column does not hold its earlier numbers")]
    Misfit(Misfit),
    /// `table.value.format` needs a schema that the subject of the values lacks.
    #[error("its subject has no Protobuf schema")]
    NoProtobufSchema,
    /// It names a message that this schema lacks.
    #[error(transparent)]
    NoProtobufMessage(chronik_schema::Error),
    /// A later version has written it.
    #[error(transparent)]
    Newer(#[from] chronik_types::NewerFormat),
    /// An error of the library for Parquet.
    #[error(transparent)]
    Parquet(#[from] parquet::errors::ParquetError),
    /// An error in a metadata file.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

type Result<T, E = Error> = std::result::Result<T, E>;
