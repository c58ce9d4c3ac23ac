//! Inputs and effects of a partition leader.

use std::time::Duration;

use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, MinIsr, Monotonic, Offset};

use crate::divergence::LogPosition;
use crate::subscription::SubscriptionId;

/// The initial state of a leader.
#[derive(Clone, Copy, Debug)]
pub struct LeaderInit<'a> {
    /// The ID of this broker.
    pub broker_id: BrokerId,
    /// The partition in the committed image.
    pub partition: PartitionView<'a>,
    /// `min.insync.replicas`.
    pub min_isr: MinIsr,
    /// `replica.lag.time.max.ms`.
    pub replica_lag_time_max: Duration,
    /// The position of the log of this replica. The leader epoch starts at its end.
    pub log: LogPosition,
    /// The last high watermark of this replica.
    pub high_watermark: Offset,
    /// Replicas that this broker has already proposed in this partition epoch, while the partition was idle.
    pub proposed: &'a [BrokerId],
}

/// The committed state of a partition.
#[derive(Clone, Copy, Debug)]
pub struct PartitionView<'a> {
    /// All replicas.
    pub replicas: &'a [BrokerId],
    /// The number of replicas that limits `min.insync.replicas`, by the same rule as in the controller.
    pub min_isr_limit: usize,
    /// The in-sync set and its epochs.
    pub isr: IsrView<'a>,
}

/// A committed in-sync set.
#[derive(Clone, Copy, Debug)]
pub struct IsrView<'a> {
    /// The members.
    pub isr: &'a [BrokerId],
    /// The leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch. It increases with each change of the partition.
    pub partition_epoch: i32,
}

/// The actions that the driver has to perform after a call to a leader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct LeaderEffects {
    /// The new high watermark, if it advanced.
    pub high_watermark: Option<Offset>,
    /// A proposal to send to the controller.
    pub proposal: Option<IsrProposal>,
    /// The content to send to each subscribed follower.
    pub push: PushContent,
}

impl LeaderEffects {
    /// These effects with at least `push`.
    pub(crate) fn with(self, push: PushContent) -> Self {
        Self { push: self.push.max(push), ..self }
    }
}

/// The content that a leader has to send to its followers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum PushContent {
    /// Nothing.
    #[default]
    Nothing,
    /// The high watermark and the log start offset.
    Watermarks,
    /// New records, with the watermarks.
    Records,
}

/// A proposed in-sync set, to be sent to the controller in an AlterPartition request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrProposal {
    /// The epoch of the leader.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch that the proposal is based on.
    pub partition_epoch: i32,
    /// The members, each with the broker epoch of its accepted subscription. The epoch is -1 if there is no
    /// subscription, and for the leader, whose epoch is in the request.
    pub new_isr: Vec<(BrokerId, BrokerEpoch)>,
}

/// The outcome of a proposal.
#[derive(Clone, Copy, Debug)]
pub enum ProposalOutcome<'a> {
    /// The proposed set is committed. Contains the committed state.
    Committed(IsrView<'a>),
    /// The controller responded with an error, which does not always mean that the proposal is not
    /// committed. For a request that was not sent, the error is [`ErrorCode::NotController`].
    Refused(ErrorCode),
    /// The proposal may be committed: the request timed out, the connection was lost, or the response
    /// was invalid.
    Unknown,
}

/// The state of one follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerStatus {
    /// The broker.
    pub id: BrokerId,
    /// Whether it is in the committed in-sync set.
    pub in_sync: bool,
    /// The accepted subscription.
    pub subscription: Option<SubscriptionId>,
    /// Everything below this offset was acknowledged in this subscription.
    pub durable: Option<Offset>,
    /// The time since which it has lacked records or a subscription. `None` if it does not lag.
    pub lagging_since: Option<Monotonic>,
}
