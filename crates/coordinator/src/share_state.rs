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
//!
//! **Not here:** acquisition locks and sessions (`chronik-share`); the list of the share partitions of a group
//! (`group`).

mod config;
mod messages;
mod state;

pub use config::ShareStateConfig;
pub use messages::{
    InitialState, Open, Operation, Outcome, Replace, SharePartitionKey, SharePosition,
    StateRequest, StateSummary, Write,
};
pub use state::{StateChange, StateEpoch, StoredDelivery, StoredRange, StoredState};
