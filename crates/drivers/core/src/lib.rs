//! The core of a broker: partitions, the read path, replication, the controller and its client, and the means with which
//! other parts run tasks, call nodes and report.
//!
//! **Invariants**
//! - It knows no feature. Features reach it through [`Core`], and it asks them through [`feature::Feature`].
//! - The data plane (leadership, appends, reads) uses the committed metadata image only.
//! - Only `partition/offset_waiters` releases responses that wait for durability or replication.
//! - All errors of the storage become Kafka error codes in `error`.
//!
//! **Not here:** requests of clients (`chronik-broker`), files (`chronik-log`), decisions (`chronik-controller`,
//! `chronik-replication`).

#![allow(
    missing_docs,
    reason = "only the crates of the broker use these items, and most names say enough"
)]

pub mod audit;
pub mod control;
pub mod controller;
pub mod error;
pub mod event;
pub mod feature;
pub mod internal_log;
pub mod leader_append;
pub mod metrics;
mod mutations;
pub mod node;
pub mod partition;
pub mod problem;
pub mod reader;
pub mod replication;
pub mod state;
pub mod tasks;

pub use state::{Core, CoreParts};
