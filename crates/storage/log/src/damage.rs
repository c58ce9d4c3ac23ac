//! Damaged segments: finding their damaged offsets, and replacing these by the batches of another
//! replica.
//!
//! ```text
//! failed read ─► suspects ─► SegmentCheck ─► Damage ─► Repair ◄─ IntactBatches ◄─ other replica
//! ```
//!
//! **Invariants**
//! - A batch is intact if its checksum is right, it continues its predecessor, and it has the leader
//!   epoch of its offsets. Batches of two replicas with the same offset and epoch have the same records.
//! - No intact batch is removed, and damaged bytes are removed only if their records are restored.
//!
//! **Not here:** the other replicas, and the time of a check or a repair (`broker`).

mod check;
mod copy;
mod known_transactions;
mod lost_commits;
mod placeholders;
mod repair;
mod scan;
mod stable_prefix;
mod suspects;
#[cfg(test)]
mod tests;
mod unopenable;
mod unproven;

pub use check::{Damage, SegmentCheck};
pub use copy::{IntactBatches, SourceVersion};
pub use repair::{Repair, RepairScope, RepairStep};
pub(crate) use stable_prefix::StablePrefix;
pub(crate) use suspects::Suspects;
pub use unproven::UnprovenTransaction;
