//! Deleted records of a partition leader: tombstones and transaction markers that compaction removes, and
//! records below the log start offset.
//!
//! A replica that has an old value but never receives its tombstone would restore the deleted key when it
//! becomes leader. Without the marker of a transaction, it would keep the transaction open. Therefore a
//! follower that lacks purged records is reset, and refilled from the log start.
//!
//! An interrupted refill continues only if this leader has purged nothing since its start. The purged end
//! offset does not show this: the marker of a transaction is removed after its last record, so that later
//! markers can be removed first.
//!
//! **Invariants**: nothing is purged while a subscribed follower is below the purged end offset.

use chronik_types::{BrokerId, LogVersion, Offset, Purged};

use super::Leader;
use crate::divergence::LogPosition;
use crate::mutations;
use crate::subscription::SubscriptionId;

impl Leader {
    /// Compaction is about to remove tombstones or markers below `end`. Returns `false` if a subscribed
    /// follower has not received everything below this offset.
    pub fn on_purge(&mut self, end: Offset) -> bool {
        let end = self.purged_end.max(end);
        let subscribed = self.followers.iter().filter_map(|follower| follower.durable());
        let is_received = subscribed.min().is_none_or(|durable| durable >= end);
        if is_received || mutations::purge_before_received() {
            self.purged_end = end;
            self.purges += 1;
            return true;
        }
        false
    }

    /// Whether a follower with this log lacks purged records.
    pub(super) fn lacks_purged(&self, log: &LogPosition) -> bool {
        log.end < self.purged_end
            && log.purged.source != self.version()
            && !mutations::ignore_purged_end()
    }

    /// The purged records that a follower lacks if it is refilled now.
    pub(super) fn purged(&self) -> Purged {
        Purged { end: self.purged_end, source: self.version() }
    }

    fn version(&self) -> LogVersion {
        LogVersion::new(self.leader_epoch, self.purges)
    }

    /// Handles the log start offset that a follower reports. Returns whether it advanced.
    pub fn on_follower_start(
        &mut self,
        from: BrokerId,
        subscription: SubscriptionId,
        log_start: Offset,
    ) -> bool {
        let follower = self.followers.iter_mut().find(|follower| follower.id == from);
        let accepted = follower.and_then(|follower| follower.subscription.as_mut());
        match accepted.filter(|accepted| accepted.id == subscription) {
            Some(accepted) if log_start > accepted.log_start => {
                accepted.log_start = log_start;
                true
            }
            _ => false,
        }
    }

    /// The lowest log start offset of this replica and of the followers for which `is_live` is true. `None`
    /// if one of them is not subscribed.
    pub fn low_watermark(&self, is_live: impl Fn(BrokerId) -> bool) -> Option<Offset> {
        let live = self.followers.iter().filter(|follower| is_live(follower.id));
        live.map(|follower| follower.subscription.map(|accepted| accepted.log_start))
            .try_fold(self.log_start, |lowest, start| Some(lowest.min(start?)))
    }
}
