//! The credit of a leader for the replicas that one follower throttles.
//!
//! The quota of a follower is shared by all its leaders, and a pause would reach them only after they have filled their
//! windows. So a leader requests credit first, and the follower takes it from its quota.
//!
//! **Invariants**
//! - At most one request is open.
//! - A batch may be larger than the credit. Later grants pay for the rest, so the excess is never more than that.

use std::collections::BTreeSet;
use std::time::Duration;

use chronik_types::Monotonic;

use crate::outbox::{OutboxSlot, PendingSend};
use crate::subscription::SubscriptionId;

/// Credit that was not used for this long expires, because the next move can have a lower throttle.
const IDLE_TIME_MAX: Duration = Duration::from_secs(3);

/// The bytes that a leader may still send for the replicas that one follower throttles.
#[derive(Debug, Default)]
pub struct ThrottleCredit {
    /// Negative after a batch that was larger than the credit.
    bytes: i64,
    used_at: Monotonic,
    is_requested: bool,
    /// The subscriptions that wait for credit, in the order of their turns.
    queue: Vec<(OutboxSlot, SubscriptionId)>,
    /// The members of `queue`.
    queued: BTreeSet<SubscriptionId>,
}

impl ThrottleCredit {
    /// The size limit of the next records. With 0, they must wait.
    pub fn available(&mut self, now: Monotonic) -> u64 {
        if now.since(self.used_at) >= IDLE_TIME_MAX {
            self.bytes = self.bytes.min(0);
        }
        u64::try_from(self.bytes).unwrap_or(0)
    }

    /// Subtracts the bytes of records that were sent.
    pub fn spend(&mut self, bytes: u64, now: Monotonic) {
        self.bytes = self.bytes.saturating_sub_unsigned(bytes);
        self.used_at = now;
    }

    /// Lets a subscription wait for credit. Returns whether the driver has to send a request.
    pub fn wait(&mut self, pending: &PendingSend) -> bool {
        if self.queued.insert(pending.subscription) {
            self.queue.push((pending.slot, pending.subscription));
        }
        !std::mem::replace(&mut self.is_requested, true)
    }

    /// Adds the bytes of a grant whose delay has passed.
    pub fn grant(&mut self, bytes: u64, now: Monotonic) {
        self.bytes = self.bytes.saturating_add_unsigned(bytes);
        self.used_at = now;
        self.is_requested = false;
    }

    /// Takes the waiting subscriptions, which the driver has to queue in the outbox again.
    pub fn take_waiting(&mut self) -> Vec<(OutboxSlot, SubscriptionId)> {
        self.queued.clear();
        std::mem::take(&mut self.queue)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unused_credit_expires_but_a_debt_stays() {
        let at = |seconds| Monotonic(Duration::from_secs(seconds));
        let mut credit = ThrottleCredit::default();
        credit.grant(100, at(0));
        assert_eq!(credit.available(at(1)), 100);
        assert_eq!(credit.available(at(10)), 0);

        credit.grant(100, at(10));
        credit.spend(250, at(10));
        assert_eq!(credit.available(at(20)), 0);
        credit.grant(200, at(20));
        assert_eq!(credit.available(at(20)), 50);
    }
}
