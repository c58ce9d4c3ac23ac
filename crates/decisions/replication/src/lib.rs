//! Replication of a partition: state machines of its leader and its followers, and their messages. Pure:
//! events and the time are arguments, effects are results.
//!
//! ```text
//!  follower                                       leader
//!  Follower::subscribe ── Subscribe ────────────► Leader::on_subscribe
//!  Follower::on_subscribed ◄──────── Subscribed ──┘   if the logs differ: truncate, subscribe again
//!                                                  ┌─ Leader::on_append
//!  Follower::check_data ◄───────────────── Data ──┘   sent while the leader syncs its own log
//!  Follower::on_appended, fsync
//!  Follower::on_durable ── Acks ────────────────► Leader::on_ack ─► the high watermark advances
//!  Follower::on_watermark ◄───────── Watermarks ──┘
//! ```
//!
//! A partition with one replica does not need this crate: its high watermark is its durable end offset.
//! A partition without records needs no [`Leader`]: the driver accepts its subscriptions, creates a
//! `Leader` for the first append and passes the subscriptions to it.
//!
//! **Invariants**
//! - Everything below the high watermark is durable on every replica that can be elected.
//! - An acknowledgement counts only for its own subscription.
//! - While a subscription is accepted, the follower's log is a prefix of the leader's.
//!
//! **Not here:** reading and appending records, streams, waiting requests (the replication driver in
//! `chronik-core`); elections and validation of in-sync sets (`chronik-controller`); framing of messages
//! (`chronik-peer`).

mod append_times;
mod credit;
mod divergence;
mod follower;
mod follower_acks;
mod follower_progress;
mod leader;
mod messages;
mod mutations;
mod outbox;
pub mod store;
mod subscription;
#[cfg(test)]
mod tests;
mod throttle_credit;
mod wire;

pub use credit::{Credit, CreditWindow};
pub use divergence::{EpochIndex, LogPosition};
pub use follower::{DataError, Follower, FollowerUpdate, SubscribeOutcome};
pub use follower_acks::AckBatch;
pub use leader::{
    FollowerStatus, IsrProposal, IsrView, Leader, LeaderEffects, LeaderInit, PartitionView,
    ProposalOutcome, PushContent,
};
pub use messages::{
    DataHeader, DecodeError, EndedSubscription, FollowerThrottle, LeaderWatermarks, MessageKind,
    OpenRequest, OpenResponse, PartitionAck, PartitionData, PartitionPause, PartitionSubscribe,
    PartitionSubscribeResponse, PartitionUnsubscribe, PartitionWatermark, StreamKind,
    SubscribeResponse, ThrottleGrant, ToFollower, ToLeader,
};
pub use outbox::{Outbox, OutboxSlot, PendingSend};
pub use subscription::{SubscriptionId, SubscriptionIds};
pub use throttle_credit::ThrottleCredit;
