//! Coordinator runtime: runs the shards of an internal topic whose partitions this broker leads.
//!
//! ```text
//! request ─► Shard::handle ─► records ─► append ─► replicated ─► responses, actions
//!               ▲
//!            timers
//! ```
//!
//! **Invariants**
//! - One task at a time calls a shard, and appends its records before the next call. So the records in
//!   the log have the order of the calls.
//! - The records of a call are one batch: the log contains all of them or none.
//! - A shard serves requests only after its whole log was replayed.
//! - A shard lasts as long as the leadership of its partition. When another broker leads, waiting
//!   requests get NOT_COORDINATOR.
//!
//! **Not here:** the decisions (`chronik-coordinator`), checks that the topics of a request exist
//! (`api`).

mod fair_lock;
pub mod groups;
mod load;
pub(crate) mod marker_queue;
pub mod marker_sender;
pub mod running_clock;
mod runtime;
mod shard_driver;
pub mod share_state;
pub mod transactions;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use chronik_coordinator::{ClientConnection, ClientInfo, Shard};

use crate::Coordinators;

pub use groups::GroupCoordinator;
pub(crate) use marker_queue::ShardTerm;
pub(crate) use marker_sender::MarkerSender;
pub(crate) use running_clock::RunningClock;
pub use runtime::{Coordinator, PendingResponse, TermStart};
pub use share_state::ShareCoordinator;
pub(crate) use transactions::TransactionCoordinator;

/// A shard whose actions the broker carries out.
pub trait ExecuteActions: Shard {
    /// Starts the actions of a call; their records are replicated. The shard can be locked, so work that waits or
    /// sends a request to it needs a task.
    fn execute(runtime: &Arc<Coordinators>, shard: ShardTerm, actions: Vec<Self::Action>);
}

/// The client of requests that a broker sends to a coordinator.
pub fn internal_client() -> ClientInfo<'static> {
    let host = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
    ClientInfo { client_id: "", host, api_version: 0, connection: ClientConnection::default() }
}
