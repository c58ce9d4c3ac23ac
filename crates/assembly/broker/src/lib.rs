//! Broker node: serves the Kafka APIs, and assembles a node from the core, the coordinators, the features and monitoring.
//!
//! ```text
//! frame ─► request/router ─► api/… ─┬─► partitions     produce, fetch, offsets
//!                                   ├─► controller     metadata changes
//!                                   ├─► coordinators   groups, transactions
//!                                   ├─► features       queues, mirrors, tier
//!                                   └─► committed metadata image (all other reads)
//! ```
//!
//! **Invariant:** all requests pass `request/handler` and their authorization.
//!
//! **Not here:** sockets (`chronik-net`); partitions, replication and the controller (`chronik-core`).

mod api;
mod authentication;
mod authorization;
mod broker;
mod fetch_sessions;
mod first_batches;
#[doc(hidden)]
pub mod fuzzing;
mod late_requests;
mod librdkafka;
mod mutations;
mod node;
mod producer_ids;
mod refused_sequences;
mod request;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

pub use crate::node::Node;
pub use crate::node::broker_lifecycle::RegistrationError;
pub use crate::node::identity::{Identity, IdentityError};
pub use crate::node::journal_position::noted_durable_group;
pub use crate::node::journal_skip::{JournalSkip, OtherCopies};
pub use crate::node::meta_properties::MetaProperties;
pub use crate::node::metadata_log::MetadataEntry;
pub use crate::node::primary_directory::{find_journal, find_primary_directory};
pub use crate::node::start::{StartError, Starting};
pub use crate::node::stopped::{QuorumRecoveryPlan, StoppedNode, StoppedNodeError};
pub use crate::request::callers::{CallerError, ProxyCaller};
pub use authentication::http_logins::HttpLogins;
pub use chronik_core::node::options::{Endpoint, Options};
pub use chronik_features as features;
pub use chronik_features::queues::states::QueueReport;
pub use chronik_features::registry::SchemaRegistry;
pub use chronik_features::tables::{TableCatalog, TableOptions};
pub use chronik_log::{VOLUME_JOURNAL, rebuild_flush_records};
pub use chronik_monitoring::measurements::TrafficReport;
pub use chronik_monitoring::metrics::clients::{ClientName, ClientReport, Usage};
pub use chronik_monitoring::metrics::disk_times::DiskTimes;
pub use chronik_monitoring::metrics::recent_requests::{ApiLatency, Latency, SlowRequest};

/// The client ID of the HTTP proxy, by which quotas and the lists of clients know it.
pub const HTTP_CLIENT_ID: &str = "chronik-http";

pub(crate) use broker::{Broker, NodeEndpoint};
