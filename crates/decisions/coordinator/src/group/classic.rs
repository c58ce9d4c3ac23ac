//! Classic groups: membership by JoinGroup, SyncGroup, Heartbeat and LeaveGroup. A member, the group leader,
//! computes the assignment.
//!
//! Each request has a file with its handler and its error response; it passes requests for a consumer group on.
//! `rebalance` contains the join phase and the sync phase, which the requests share.

mod call;
mod describe;
mod group;
mod heartbeat;
mod join;
mod leave;
mod member;
mod membership;
pub(super) mod rebalance;
pub(super) mod record;
mod sync;

pub(super) use group::{CONSUMER_PROTOCOL_TYPE, ClassicGroup, GroupState};
pub use join::JoinGroup;
pub(super) use join::{Join, JoinError};
pub(super) use member::Member;
pub(super) use membership::{after_undo, load};
