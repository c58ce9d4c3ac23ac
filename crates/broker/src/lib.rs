//! Broker node: runs the state machines of the cluster and serves the Kafka APIs.
//!
//! ```text
//! frame ─► request/router ─► api/… ─┬─► partition      produce, fetch, offsets
//!                                   ├─► controller     metadata changes
//!                                   ├─► coordinator    consumer groups
//!                                   └─► committed metadata image (all other reads)
//! ```
//!
//! **Invariants**
//! - The data plane (leadership, produce, fetch) uses the committed metadata image only.
//! - Only `partition/offset_waiters` releases responses that wait for durability or replication.
//! - All requests pass `request/handler`, and all errors of other crates become Kafka error codes in
//!   `request/error`.
//!
//! **Not here:** sockets (`chronik-net`), files (`chronik-log`), decisions (`chronik-controller`,
//! `chronik-coordinator`, `chronik-replication`).

mod api;
mod audit;
mod authentication;
mod authorization;
mod broker;
mod control;
mod controller;
mod coordinator;
mod error;
mod event;
mod feature;
mod features;
mod fetch_sessions;
#[doc(hidden)]
pub mod fuzzing;
mod internal_log;
mod leader_append;
mod librdkafka;
mod metrics;
mod mirror;
mod monitoring;
mod mutations;
mod node;
mod partition;
mod problem;
mod producer_ids;
mod reader;
mod repair;
mod replication;
mod request;
mod schema_registry;
mod share;
mod share_groups;
mod share_state;
mod state;
mod tasks;
#[cfg(test)]
mod testing;
mod tier;
mod transaction;

pub use authentication::http_logins::HttpLogins;
pub use monitoring::measurements::TrafficReport;
pub use monitoring::metrics::clients::{ClientName, ClientReport, Usage};
pub use monitoring::metrics::disk_times::DiskTimes;
pub use monitoring::metrics::recent_requests::{ApiLatency, Latency, SlowRequest};
pub use node::Node;
pub use node::broker_lifecycle::RegistrationError;
pub use node::identity::{Identity, IdentityError};
pub use node::meta_properties::MetaProperties;
pub use node::metadata_log::MetadataEntry;
pub use node::options::{Endpoint, Options};
pub use node::primary_directory::{find_journal, find_primary_directory};
pub use node::start::{StartError, Starting};
pub use node::stopped::{QuorumRecoveryPlan, StoppedNode, StoppedNodeError};
pub use schema_registry::SchemaRegistry;
pub use share::states::QueueReport;
pub use tier::{TierLimits, TierOptions};

pub(crate) use broker::{Broker, NodeEndpoint};

pub(crate) use state::Core;
