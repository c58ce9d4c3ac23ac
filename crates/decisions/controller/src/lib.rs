//! Controller: turns requests into metadata records and responses. Pure: no I/O, no clock, no
//! randomness.
//!
//! It has the structure of Kafka's quorum controller. It handles requests one at a time against the
//! *speculative* image: the committed image with all proposed records. Each request produces records,
//! which are proposed, and a response, which is sent when the records have the required durability.
//!
//! # How a driver uses it
//!
//! The controller runs on the Raft leader. A single task owns it and makes all calls.
//!
//! ```text
//!            elected, and the blank entry of the new term is applied
//!                       │ activate(now, term, committed image)
//!                       ▼
//!  request ──► handle(context, request) ──► Outcome { response, release }     keep the response
//!                       │
//!                       ▼   whenever Raft accepts a proposal (several requests share one)
//!                 next_batch() ──► MetadataBatch ──► propose to Raft, in this order
//!                       │
//!        synced locally ├─► leader_synced(sequence)      ┐ send the responses whose
//!        entry applied  ├─► applied(image)               ┘ `release` is reached
//!   proposal rejected   └─► deactivate(): the outcome of all later requests is unknown
//!          or lost                        (REQUEST_TIMED_OUT); then activate again
//! ```
//!
//! - A response with [`Release::Now`] is sent immediately. One with [`Release::After`] is sent when the
//!   batch with that sequence has the required [`Durability`]: synced by the leader, or committed and
//!   applied. Before the driver sends a response on the leader's sync, it checks
//!   [`LeaderGate::is_open`]; if the gate is closed, the response waits for the commit.
//! - Without a leader lease, no batch can be proposed. The driver queues incoming requests in order
//!   until the lease is valid again or the requests time out. When the lease is valid again, it calls
//!   [`Controller::lease_returned`].
//! - The driver calls [`Controller::on_deadline`] at [`Controller::next_deadline`]. This fences the
//!   brokers whose sessions have expired.
//! - Metadata responses to clients take topics from [`Controller::acknowledged`] and everything else
//!   from the committed image, never from the speculative image.
//! - Right after each activation, the driver calls [`Controller::migrate`].
//! - First start: when the committed image has no cluster ID after the activation, the driver handles
//!   a [`Request::Bootstrap`].
//!
//! **Invariants**
//! - The speculative image is the committed image with the proposed batches replayed in order.
//! - Every record is replayed on the speculative image before it is proposed, so the replay of an
//!   accepted batch cannot fail.
//! - The in-sync set of a partition is a subset of its replicas and contains its leader. Its epochs
//!   never decrease. Topic names are unique.
//! - An active broker is unfenced and not in controlled shutdown. Only active brokers lead or are in
//!   in-sync sets, with two exceptions: the last member of an in-sync set, and the only replica of a
//!   partition.
//!
//! **Not here:** Raft, clocks, waiting and the network (`chronik-raft`, the broker's controller
//! runtime); the records and their replay (`chronik-metadata`).

mod acknowledged;
mod auto_rebalance;
mod balance;
mod broker_lifecycle;
mod config_rules;
mod controller;
mod cross_rack;
mod data_loss;
mod default_min_isr;
mod default_replicas;
mod deletions;
mod disk_faults;
mod durability;
mod error;
mod features;
mod file_settings;
mod handlers;
mod internal_topics;
mod metadata_update;
mod migration;
mod mirrors;
mod mutation_quota;
mod mutations;
mod new_partitions;
mod options;
mod outage;
mod overridden_settings;
mod partition_change;
mod placement;
mod proposals;
mod quorum_recovery;
mod request;
mod request_bytes;
mod schema_topic;
mod sessions;
mod slow_disks;
mod stop_check;
mod tables;
#[cfg(test)]
mod testing;
mod tiers;
mod topic_configs;
mod topic_name;
pub mod unclean_recovery;

pub use auto_rebalance::{REBALANCE_STATE, RebalanceState, has_automatic_moves};
pub use config_rules::check_static_value;
pub use controller::{Controller, NotActive, Outcome};
pub use default_min_isr::has_implicit_minimum_of_one;
pub use default_replicas::{AWAITS_BROKERS, Voter, unset_replication_factor};
pub use deletions::{
    SAFEGUARD_KEYS, check_unprotected, is_protected, is_saved, is_saved_at_deletion, safeguards,
};
pub use disk_faults::disks_allow_in_isr;
pub use durability::{Durability, LeaderGate, MetadataAcks, Release};
pub use error::ApiError;
pub use features::{
    CURRENT_LEVEL, FEATURES, PREVIOUS_LEVEL, RECORD_VERSION, SupportedFeature, initial_features,
    protocol_version, supported_features,
};
pub use file_settings::FileSettings;
pub use handlers::*;
pub use internal_topics::{
    audit_log, consumer_offsets, event_log, is_internal, replication_factor_key, schemas,
    share_group_state, transaction_state,
};
pub use migration::{MigrationRefusal, check_migration};
pub use mirrors::{check_may_lose_records, check_mirror_name, read_only_message};
pub use mutation_quota::MutatingClient;
pub use options::Options;
pub use overridden_settings::{OverriddenSetting, StoredIn, overridden_settings};
pub use quorum_recovery::{RecoveredImage, recover_image};
pub use request::{Context, Request, Response};
pub use request_bytes::REQUEST_BYTES_MAX;
pub use schema_topic::{GIVE_BACK, is_managed, is_managed_by};
pub use slow_disks::{RETURN_WAIT_MAX, SLOW_SYNC_TIME};
pub use stop_check::{StopOutage, outages_of_stop, required_in_sync};
pub use tables::has_running_table;
pub use tiers::is_compacted;
pub use topic_name::{InvalidTopicName, validate_topic_name};
