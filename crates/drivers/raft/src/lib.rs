//! openraft adapters for the metadata log: log store, vote, state machine, network, membership.
//!
//! The metadata log is an ordinary partition log (`__chronik_metadata`, partition 0): one Raft
//! entry is one record batch, a log index is an offset, a term is a leader epoch, and the vote is a
//! record in the same journal. This crate implements openraft's traits on that log and publishes
//! the committed metadata image.
//!
//! **Not here:** which metadata records to propose (`chronik-controller`); running the controller
//! and sending its responses (`chronik-core`).

mod abstention;
mod addresses;
mod append_times;
pub mod bootstrap;
mod committed_entries;
mod damage;
mod departed_voters;
mod duplicates;
mod durability_waiters;
mod election_pause;
mod endpoint;
mod entry_codec;
mod foreign_log;
#[doc(hidden)]
pub mod fuzzing;
mod inbound;
mod join;
mod leader_crash;
mod lease;
mod log_reader;
mod log_store;
mod membership;
mod mutations;
mod network;
mod node;
mod previous_leader;
mod proposal;
mod quorum;
mod reachability;
mod recent_entries;
mod settings;
mod snapshot_file;
mod state_machine;
mod stored_quorum;
mod stored_state;
#[cfg(test)]
mod tests;
mod tick;
mod transfer;
mod type_config;
mod vote_codec;
mod voted_marker;

pub use abstention::AbstentionStatus;
pub use committed_entries::{CommittedEntry, EntryContent};
pub use damage::FileCheck;
pub use departed_voters::DepartedVoters;
pub use duplicates::DuplicateError;
pub use lease::{LeadershipStatus, Lease};
pub use log_store::ElectionCounts;
pub use membership::MembershipError;
pub use node::{Leadership, MetadataNode, Options, StartError};
pub use previous_leader::PreviousLeader;
pub use proposal::{AppliedFuture, LeaderSyncedFuture, PendingProposal, ProposeError};
pub use quorum::{FollowerLag, QuorumMember};
pub use settings::{ElectionTimeouts, InvalidSettings, SnapshotSettings};
pub use snapshot_file::check_snapshot_format;
pub use state_machine::CommittedImage;
pub use stored_quorum::StoredQuorum;
pub use transfer::TransferError;
pub use type_config::Member;
