//! Consumer groups: membership by Kafka's classic protocol (JoinGroup, SyncGroup, Heartbeat,
//! LeaveGroup) and committed offsets, stored in `__consumer_offsets`.
//!
//! **Invariants**
//! - An active shard applies new records with the same function as a load, so a load restores the same
//!   state.
//! - Every prefix of the log can be loaded.
//!
//! Each request has a file with its handler and its error response. `rebalance` contains the join phase and
//! the sync phase, which the membership requests share.

mod action;
mod admin;
mod assignor;
mod call;
mod classic_group;
mod config;
mod deadline;
mod heartbeat;
mod join;
mod leave;
mod member;
mod offset_commit;
mod offset_expiry;
mod offset_fetch;
mod offsets;
mod pattern;
mod rebalance;
mod rebalance_report;
mod record;
mod settings;
mod shard;
mod sync;
mod undo;

#[cfg(test)]
pub(crate) mod tests;

use std::borrow::Cow;
use std::sync::Arc;

pub use action::GroupAction;
pub use assignor::Assignor;
pub use config::GroupCoordinatorConfig;
pub use join::JoinGroup;
pub use offset_commit::TransactionalOffsetCommit;
pub use offset_fetch::OffsetFetch;
pub use pattern::{PatternError, TopicPattern};
pub use rebalance_report::Rebalance;
pub use settings::GroupSettings;
pub use shard::{GroupPosition, GroupShard};

type Effects = crate::Effects<GroupAction>;
type GroupId = Arc<str>;
type MemberId = Arc<str>;
/// `group.instance.id`: the ID that a static member keeps when it restarts (KIP-345).
type InstanceId = Arc<str>;

/// Copies a string into a response.
fn owned(text: &str) -> Cow<'static, str> {
    Cow::Owned(text.to_owned())
}
