//! Topics as Iceberg tables: columns, files and the decisions of their writer. Pure: no I/O, no clock, no randomness.
//!
//! ```text
//! record ─► decoder ─► columns, rows ─► Parquet file ─► manifests, snapshot ─► metadata file ◄─ pointer
//! ```
//!
//! **Invariants**
//! - Each record becomes a row, or removes one. What the columns cannot hold stays in its row as bytes.
//! - Columns are only added or widened.
//! - No file is changed, no name is used twice, and no byte of the store is parsed before a checksum has confirmed it.
//!
//! **Not here:** the pointer (`chronik-metadata`), its fencing (`chronik-controller`), requests to the store and to
//! leaders (`chronik-features`). `docs/formats/tables.md` describes the formats.

mod batch;
mod columns;
mod decoder;
mod iceberg;
mod keys;
pub mod maintenance;
mod mutations;
pub mod names;
pub mod parquet_file;
pub mod position;
mod rows;
#[cfg(test)]
mod tests;

pub use batch::{Batch, Encoded, Export, NewFile};
pub use chronik_config_keys::TableMode;
pub use columns::Columns;
pub use decoder::{Decoder, Part, Record, Schemas};
pub use iceberg::{Changes, Content, DataFile, Manifest, ManifestFile, Metadata, State};
pub use keys::Keys;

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
