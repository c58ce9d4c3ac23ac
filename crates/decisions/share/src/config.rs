//! Settings of a share group that concern the delivery of its records.

use std::time::Duration;

/// The effective settings of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareConfig {
    /// `share.record.lock.duration.ms`.
    pub lock_duration: Duration,
    /// `share.delivery.count.limit`.
    pub delivery_limit: i16,
    /// `share.partition.max.record.locks`.
    pub record_locks_max: i64,
    /// `share.renew.acknowledge.enable`.
    pub allows_renewal: bool,
    /// `share.retry.delay.ms`.
    pub retry_delay: Duration,
    /// `share.retry.delay.max.ms`. It does not shorten the first delay.
    pub retry_delay_max: Duration,
    /// Whether records that are rejected or have no attempt left go to a dead-letter topic.
    pub has_dead_letters: bool,
}

impl ShareConfig {
    /// The time for which a record is not delivered after `count` failed deliveries.
    pub(crate) fn delay_after(&self, count: i16) -> Duration {
        let Ok(doublings) = u32::try_from(i32::from(count) - 1) else { return Duration::ZERO };
        let delay = self.retry_delay.saturating_mul(2_u32.saturating_pow(doublings));
        delay.min(self.retry_delay_max.max(self.retry_delay))
    }

    /// The number of records that are acquired together after `count` failed deliveries, if it is limited. `batch_len`
    /// is that number in the first delivery.
    ///
    /// A record that crashes its consumer would otherwise use up the attempts of all records around it.
    pub(crate) fn throttle(&self, count: i16, batch_len: i64) -> Option<i64> {
        if self.is_last_retry(count) {
            return Some(1);
        }

        // Once half of the attempts have failed, each failure halves the number of records.
        let from = (self.delivery_limit - self.delivery_limit / 2).max(2);
        let halvings = u32::try_from(i32::from(count) - i32::from(from)).ok()? + 1;
        Some(batch_len.checked_shr(halvings).unwrap_or(0).max(1))
    }

    /// Whether a record has one attempt left after `count` failed deliveries, and has had one.
    pub(crate) fn is_last_retry(&self, count: i16) -> bool {
        count > 0 && count >= self.delivery_limit - 1
    }
}
