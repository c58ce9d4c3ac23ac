//! Share state: the durable state of share partitions, in `__share_group_state` (KIP-932).
//!
//! ```text
//! group coordinator ── Replace ──► share state shard ◄── Open, Write ── partition leader
//! ```
//!
//! **Invariants**
//! - A share partition has state from its initialization until its deletion. A partition leader never creates it.
//! - Writes are idempotent and commutative, so one that is late or repeated changes nothing that is newer.
//! - After a leader has opened a share partition, older leaders cannot change it.
//! - The log is never compacted. It can start at [`RequiredOffset`].
//!
//! **Not here:** acquisition locks and sessions (`chronik-share`); the list of the share partitions of a group
//! (`group`).

mod config;
mod messages;
mod operations;
mod pruning;
mod record;
mod restore;
mod shard;
mod state;
#[cfg(test)]
pub(crate) mod tests;

pub use config::ShareStateConfig;
pub use messages::{
    InitialState, Open, Operation, Outcome, Replace, SharePartitionKey, SharePosition,
    StateRequest, StateSummary, Write, coordinator_epoch,
};
pub use operations::{Outcomes, StateRequests};
pub use pruning::RequiredOffset;
pub use restore::{IsLowered, LowerStates};
pub use shard::ShareStateShard;
pub use state::{StateChange, StateEpoch, StoredDelivery, StoredRange, StoredState};
