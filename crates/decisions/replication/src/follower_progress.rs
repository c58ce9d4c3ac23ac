//! Acknowledgements and in-sync state of one follower, as its leader tracks them.

use chronik_types::{BrokerEpoch, BrokerId, Monotonic, Offset};

use crate::subscription::SubscriptionId;

/// The acknowledgements and the in-sync state of one follower, as its leader tracks them.
#[derive(Clone, Debug)]
pub(crate) struct FollowerProgress {
    pub(crate) id: BrokerId,
    /// Whether it is in the committed in-sync set.
    pub(crate) in_committed_isr: bool,
    /// Whether the proposal in flight adds it to the in-sync set.
    pub(crate) addition_proposed: bool,
    /// Whether an earlier proposal of unknown outcome adds it and may still be committed.
    pub(crate) addition_uncertain: bool,
    /// The accepted subscription.
    pub(crate) subscription: Option<AcceptedSubscription>,
    /// The latest of three times: the append of the first record that it has not acknowledged, the end
    /// of its last subscription, and the start of its membership. `None` if it does not lag. Set only
    /// for members of the maximal in-sync set.
    pub(crate) lagging_since: Option<Monotonic>,
    /// Whether the driver has found its broker unreachable. Set only for members of the committed in-sync set
    /// without a subscription.
    pub(crate) is_unreachable: bool,
}

/// A subscription that the leader accepted and that has not ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AcceptedSubscription {
    pub(crate) id: SubscriptionId,
    pub(crate) broker_epoch: BrokerEpoch,
    /// Everything below this offset was acknowledged in this subscription.
    pub(crate) durable: Offset,
    /// The log start offset of the follower.
    pub(crate) log_start: Offset,
}

impl FollowerProgress {
    pub(crate) fn new(id: BrokerId) -> Self {
        Self {
            id,
            in_committed_isr: false,
            addition_proposed: false,
            addition_uncertain: false,
            subscription: None,
            lagging_since: None,
            is_unreachable: false,
        }
    }

    /// Whether it is in the maximal in-sync set: the committed set and all additions that may be
    /// committed.
    pub(crate) fn in_maximal_isr(&self) -> bool {
        self.in_committed_isr || self.addition_proposed || self.addition_uncertain
    }

    /// Whether it is in the committed in-sync set, but has no subscription.
    pub(crate) fn is_unsubscribed_member(&self) -> bool {
        self.in_committed_isr && self.subscription.is_none()
    }

    /// Everything below this offset was acknowledged; `None` without a subscription.
    pub(crate) fn durable(&self) -> Option<Offset> {
        self.subscription.map(|subscription| subscription.durable)
    }

    /// Whether it is subscribed and has acknowledged everything below `end`.
    pub(crate) fn is_caught_up_to(&self, end: Offset) -> bool {
        self.durable().is_some_and(|durable| durable >= end)
    }
}
