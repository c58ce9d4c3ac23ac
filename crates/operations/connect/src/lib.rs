//! Kafka Connect through its REST API: the states of connectors, their changes, and the reasons of their failures.
//!
//! ```text
//!  file ─► Plan: differences, validation ─┐
//!  control, offsets ──────────────────────┼─► Cluster ─► the configured workers
//!  states, diagnosis ◄─ secrets are masked ┘
//! ```
//!
//! **Invariants**
//! - Connect returns passwords in clear text. No public type or error of this module contains one.
//! - Only configured URLs get requests, and no redirect is followed.
//! - A change is sent again only after Connect has refused it during a rebalance.
//!
//! Names, states and messages are the text of workers. Callers escape them for their output.
//!
//! **Not here:** the rights of users (`console`), the choice of a cluster for a command (`cli`), the problems of a node (`server`).

mod bad_record;
mod client;
mod control;
mod converter;
mod diagnosis;
mod error;
mod failed_converter;
mod file;
mod lost_records;
mod offsets;
mod plan;
mod plugins;
mod record_format;
mod remedy;
mod sample;
mod secrets;
pub mod settings;
mod state;
mod subscription;
mod workers;

use std::collections::BTreeMap;

pub use self::{
    client::{Cluster, Options},
    control::{Action, STEADY_TIME},
    diagnosis::{CHECKS, ConnectorDiagnosis, Kafka},
    error::{Error, Result},
    file::{ConnectorFile, FILE_BYTES_MAX},
    offsets::{ChangedOffsets, ConnectorOffset, OffsetChange, SinkSeek},
    plan::{ConnectorDifference, Plan},
    plugins::{Plugin, PluginKey},
    secrets::{MASK, mask_patterns},
    state::{ConnectorDescription, ConnectorHealth, ConnectorPart, ConnectorSummary},
    subscription::SinkPartitions,
    workers::announced_workers,
};

/// The keys of a connector with their values.
pub type Config = BTreeMap<String, String>;

/// The requests that one operation sends at the same time.
pub const CONCURRENCY: usize = 8;

const CLASS: &str = "connector.class";
const NAME: &str = "name";
