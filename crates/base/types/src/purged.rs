//! Tombstones and transaction markers that compaction has removed from a log.

use crate::{LeaderEpoch, Offset};

/// The removed tombstones and transaction markers of one replica. A replica that lacks records below
/// `end` would keep deleted keys and open transactions, so it must be refilled from the log start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Purged {
    /// All of them were below this offset.
    pub end: Offset,
    /// The version of the leader's log from which this replica was last refilled. If a refill was
    /// interrupted, it can continue only with the same version.
    pub source: LogVersion,
}

/// Identifies a partition log between two removals of tombstones or transaction markers by its leader.
/// It is unique over all leaders of the partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogVersion(pub u64);

impl LogVersion {
    /// The version after `removals` in the leader epoch `epoch`. It differs from the default.
    #[must_use]
    pub fn new(epoch: LeaderEpoch, removals: u32) -> Self {
        let epoch = u64::from(epoch.0.unsigned_abs()) + 1;
        Self(epoch << 32 | u64::from(removals))
    }
}
