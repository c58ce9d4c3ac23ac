//! Subscription IDs.

use std::fmt;

/// Identifies one subscription of one follower to one partition. A follower never reuses an ID, not even
/// after a restart, so that a message of an earlier subscription is recognized as stale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SubscriptionId(pub u64);

impl fmt::Display for SubscriptionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Generates subscription IDs.
#[derive(Debug)]
pub struct SubscriptionIds {
    next: u64,
}

impl SubscriptionIds {
    /// Starts at a random number, so that a restarted process does not reuse IDs.
    #[must_use]
    pub fn starting_at(entropy: u64) -> Self {
        Self { next: entropy }
    }

    /// Returns an unused ID.
    pub fn next_id(&mut self) -> SubscriptionId {
        let id = SubscriptionId(self.next);
        self.next = self.next.wrapping_add(1);
        id
    }
}
