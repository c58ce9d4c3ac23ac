//! Compaction: retains the latest record of each key.

mod aborted;
mod batch_source;
mod candidate;
mod erasure;
mod filter;
mod group_rewrite;
mod key_map;
mod mapping;
mod producers;
pub(crate) mod replacement;
pub(crate) mod rewriter;
mod round;
mod run;
pub(crate) mod schedule;
pub(crate) mod segment_output;
mod segment_reader;
mod selection;
mod start;
pub(crate) mod state;
pub(crate) mod swap;
#[cfg(test)]
pub(crate) mod tests;

pub use replacement::PurgeHold;
pub use run::{Compaction, CompactionOptions, CompactionStep};
