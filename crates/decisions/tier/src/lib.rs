//! Formats and decisions of tiered storage and backup. Pure: no I/O, no clock, no randomness.
//!
//! ```text
//! pointer ─► newest object ─► its trailer lists earlier objects, and lists of them ─► blocks of batches
//! catalog: the image, with all pointers
//! ```
//!
//! **Invariants**
//! - The objects of a pointer have all offsets from its log start to its end, each once.
//! - An object can enter a tier only with the pointer of its generation, and no name is used twice.
//! - No byte of the store is used before a checksum has confirmed it, except the trailer that replaces a lost one.
//!
//! **Not here:** the records (`chronik-metadata`), their fencing (`chronik-controller`), requests to the store
//! (`chronik-features`). `docs/formats/tier.md` describes the formats.

pub mod catalog;
mod cause;
pub mod garbage;
mod index;
mod keep;
mod local_retention;
mod mutations;
pub mod names;
mod object;
mod ownership;
mod pacing;
mod pointer;
mod retention;
mod retention_round;
mod shared_pause;
#[cfg(test)]
mod tests;
pub mod undo;
mod upload;

pub use cause::{Cause, CauseKind};
pub use index::{Objects, Recovered, clip, earlier_after, slice};
pub use keep::KeepReason;
pub use local_retention::{LocalDeletion, UnverifiedDeletion};
pub use object::{
    Aborted, Block, Damage, ObjectBuilder, OpenTransaction, Sizes, Trailer, lost_markers,
};
pub use ownership::Listing;
pub use pacing::{ReadPace, TransferTime, Window};
pub use pointer::{LocalLog, continues, has_gap, must_copy_again, with_object, with_start};
pub use retention::{ExpiryPolicy, Retention, Trimmed, UploadedAt, check_local_expiry};
pub use retention_round::{RetentionRound, RetentionWork, TierExit, as_backup, without_backup};
pub use shared_pause::SharedPause;
pub use upload::{Pending, SeenEnds, Upload, UploadTimes};
