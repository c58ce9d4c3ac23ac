//! Records: their reading, selection, placement, writing and copy, and their conversion from and to files.
//!
//! The command line and the console share this crate, so that both read and write the same bytes.
//!
//! **Invariant:** a tombstone has the bytes and the partition of the keys that a search for the same text finds, or it is refused.
//!
//! **Not here:** schemas (`registry-client`), options and output (`cli`, `console`).

pub mod copy;
pub mod envelope;
pub mod export;
pub mod filter;
pub mod formats;
pub mod keys;
pub mod load;
pub mod merge;
pub mod placement;
mod sample;
pub mod schema_use;
pub mod select;
pub mod tombstones;
pub mod write;
