//! Groups: their members and committed offsets, stored in `__consumer_offsets`.
//!
//! A group is its offsets and one [`GroupType`] (`state`). Each type has a folder; `modern` has what all types but
//! `classic` have in common.
//!
//! **Invariants**
//! - A load restores the offsets, a stable classic group, and a group of another type in any state.
//! - Every prefix of the log can be loaded, compacted or not.
//! - A request that concerns one member or a few offsets does not copy the group.

mod action;
mod admin;
mod assignor;
mod call;
mod classic;
mod config;
mod consumer;
mod deadline;
mod error;
mod group_type;
mod late_offsets;
mod load;
mod mirrored_offsets;
mod modern;
mod offset_commit;
mod offset_expiry;
mod offset_fetch;
mod offsets;
mod pattern;
mod rebalance_report;
mod record;
mod restore;
mod saved_positions;
mod settings;
mod shard;
mod share;
mod state;
mod streams;
mod topic_history;

#[cfg(test)]
pub(crate) mod tests;

use std::borrow::Cow;
use std::sync::Arc;

pub use action::GroupAction;
pub use assignor::Assignor;
pub use classic::JoinGroup;
pub use config::GroupCoordinatorConfig;
pub use consumer::{
    ConsumerGroupHeartbeat, DescribeConsumerGroup, HeartbeatOutcome, PatternMatches, PatternQuery,
};
pub use error::GroupError;
pub use group_type::GroupType;
pub use mirrored_offsets::{
    CopiedOffset, Copies, CopyLastOffsets, CopyOffsets, ListCopies, LowerOffsets, MirroredOffset,
    OffsetsChanged, ReplaceOffsets,
};
pub use offset_commit::TransactionalOffsetCommit;
pub use offset_fetch::OffsetFetch;
pub use pattern::{PatternError, TopicPattern};
pub use rebalance_report::Rebalance;
pub use restore::EmptyGroups;
pub use saved_positions::{ListPositions, RestorePositions, TopicReaders};
pub use settings::GroupSettings;
pub use shard::{GroupPosition, GroupShard};
pub use share::{ChangeSharePartitions, DescribeShareGroup, ShareChange, SharePartitions};
pub use streams::{DescribeStreamsGroup, StreamsHeartbeatOutcome};

use crate::ClientInfo;

type Effects = crate::Effects<GroupAction>;
type GroupId = Arc<str>;
type MemberId = Arc<str>;
/// `group.instance.id`: the ID that a static member keeps when it restarts (KIP-345).
type InstanceId = Arc<str>;

/// Copies a string into a response.
fn owned(text: &str) -> Cow<'static, str> {
    Cow::Owned(text.to_owned())
}

/// The address of a client in records and descriptions, in the format of Java's `InetAddress.toString`.
fn client_host(client: &ClientInfo<'_>) -> Arc<str> {
    format!("/{}", client.host).into()
}

/// The name of a member for people.
fn member_name(client_id: &str, client_host: &str) -> String {
    format!("{client_id} ({})", client_host.trim_start_matches('/'))
}
