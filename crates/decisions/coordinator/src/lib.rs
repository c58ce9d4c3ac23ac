//! Coordinator state machines. The inputs are requests, replayed records and the time; the outputs are new
//! records and responses.
//!
//! A [`Shard`] is the state whose records are in one partition of an internal topic. It has no I/O,
//! clock or randomness. A driver calls it with requests, the time and the metadata image, appends
//! the records that it returns, sends the responses and carries out the actions.
//!
//! **Invariants**
//! - Every request gets exactly one response, in the [`Effects`] of its call or of a later call.
//! - A response that depends on records is sent after they are replicated ([`Release`]).
//! - The records of one call are appended as one batch, or not at all. Then the call is reverted (`undo`).
//!
//! **Not here:** authorization, FindCoordinator, splitting a request over shards, the log (all in
//! `chronik-coordinator-runtime`).

mod effects;
pub mod group;
mod mutations;
mod partition;
mod persistent_map;
mod request;
mod shard;
pub mod share_state;
#[cfg(test)]
mod tests;
mod timers;
mod topic_changes;
pub mod transaction;
mod undo;

pub use effects::{AppendFailure, CompletedResponse, Effects, Record, Release};
pub use partition::partition_of;
pub use request::{ClientConnection, ClientInfo, PendingRequests, Request, RequestId, Response};
pub use shard::{CallContext, Now, Phase, ReplayError, Shard};
pub use topic_changes::TopicChanges;
