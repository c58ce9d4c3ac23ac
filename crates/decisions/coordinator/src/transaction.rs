//! Transactions: producer IDs and epochs of transactional IDs, and the state of their transactions, stored in
//! `__transaction_state`.
//!
//! ```text
//!          add partition           EndTxn, timeout, InitProducerId          all markers replicated
//!  Empty ───────────────► Ongoing ─────────────────────────────────► Prepare ────────────────────► Complete
//!    ▲                       ▲                                                                      │   │
//!    │                       └───────────────────────── add partition ──────────────────────────────┘   │
//!    └───────────────────────────────────────────────── InitProducerId ─────────────────────────────────┘
//! ```
//!
//! **Invariants**
//! - An active shard applies new records with the same function as a load, so a load restores the same state.
//! - Markers are sent after the Prepare record is replicated. So every later coordinator ends the transaction
//!   with the same result.
//! - Clients never get the epoch [`i16::MAX`]: the coordinator needs it to fence the last producer of an ID.
//! - Requests wait only for a transaction in Prepare, and are handled in the order of their arrival.
//!
//! Each request has a file with its handler.
//!
//! **Not here:** sending markers (`chronik-coordinator-runtime`); transactional offsets ([`group`](crate::group)).

mod add_partitions;
mod admin;
mod call;
mod closed_topic;
mod config;
mod deadline;
mod end_transaction;
mod init_producer_id;
mod markers;
mod partition_set;
mod producer;
mod record;
mod shard;
mod state;
mod waiting;

#[cfg(test)]
pub(crate) mod tests;

use std::sync::Arc;

use chronik_types::ErrorCode;

pub use add_partitions::AddPartitions;
pub use admin::unknown_states;
pub use closed_topic::AbortTransactionsOf;
pub use config::TransactionCoordinatorConfig;
pub use end_transaction::EndTransaction;
pub use init_producer_id::InitProducerId;
pub use markers::{MarkersWritten, TransactionMarkers, WrittenMarker};
pub use producer::ProducerIdentity;
pub use shard::TransactionShard;

use crate::{AppendFailure, Response};

/// `transactional.id`: the ID that a producer keeps when it restarts.
pub type TransactionalId = Arc<str>;

type Effects = crate::Effects<TransactionMarkers>;

/// The reason why a request of a producer has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The error code for the client.
    Code(ErrorCode),
    /// The producer has used a newer connection, or can have used another coordinator, so this can be a late copy.
    /// The connection must be closed without a response.
    SupersededConnection,
}

impl From<ErrorCode> for Rejection {
    fn from(code: ErrorCode) -> Self {
        Self::Code(code)
    }
}

impl<T: std::fmt::Debug + Send + 'static> Response for Result<T, Rejection> {
    fn append_failed(&mut self, failure: AppendFailure) {
        if self.is_ok() {
            *self = Err(failure.code().into());
        }
    }
}
