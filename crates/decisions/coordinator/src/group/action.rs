//! Actions of a group shard: work for the broker.

use super::Rebalance;

/// Work that a group shard asks the broker to do.
#[derive(Clone, Debug)]
pub enum GroupAction {
    /// Reports a completed rebalance.
    Report(Rebalance),
    /// Carries out the initializations and deletions that this share group lists, until none is left.
    SettleSharePartitions(std::sync::Arc<str>),
}
