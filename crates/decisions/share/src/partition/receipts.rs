//! Locks without a session: a worker settles each record by its receipt, which names one delivery.
//!
//! **Invariants**
//! - Such a lock ends only by its settlement, by its time, or with the share partition.
//! - Unlike an acknowledgement, a settlement concerns one record, and fails also below the start offset. So a worker learns
//!   whether its own delivery has counted.

use std::sync::Arc;
use std::time::Duration;

use chronik_types::{ErrorCode, Monotonic, Offset, Timestamp, Uuid};

use super::acknowledge::{AcknowledgeError, RENEWAL_DISABLED};
use super::{SharePartition, after_delay, after_failure, dead};
use crate::ShareConfig;
use crate::ranges::{DeadLetterCause, Delivery, Outcome, RecordState, len};

/// It is longer than the 36 characters of a member ID, so no member can name such an owner.
const HOLDER_PREFIX: &str = "the holder of the receipts of the delivery ";
const NOT_LOCKED: AcknowledgeError = AcknowledgeError {
    code: ErrorCode::InvalidRecordState,
    message: "The record is not locked for this user and receipt.",
};

/// The owner of the locks of one delivery. It takes the place of a member ID.
#[derive(Clone, Debug)]
pub struct ReceiptHolder(Arc<str>);

impl ReceiptHolder {
    /// `delivery_id` is random. A delivery count could repeat, for example after a change of the leader.
    #[must_use]
    pub fn new(delivery_id: Uuid, principal: &str) -> Self {
        Self(format!("{HOLDER_PREFIX}{delivery_id} to {principal}").into())
    }

    /// Its name in the acquisition of records.
    #[must_use]
    pub fn as_member(&self) -> &Arc<str> {
        &self.0
    }
}

/// What the holder of a receipt does with its record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Settlement {
    /// The record is done.
    Accept,
    /// The attempt has failed.
    Release {
        /// Replaces the retry delay of the group.
        delay: Option<Delay>,
        /// For a later dead letter.
        reason: Option<Arc<str>>,
    },
    /// The record is given up.
    Reject {
        /// For its dead letter.
        reason: Option<Arc<str>>,
    },
    /// The lock starts again.
    Renew,
    /// The record has not reached a worker, so this was no attempt.
    Withdraw,
    /// The offset has no record.
    Skip,
}

/// The time that a worker has chosen before the next attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delay {
    /// From the release on.
    pub duration: Duration,
    /// The time of day after it, which is stored.
    pub end: Timestamp,
}

impl Settlement {
    /// Whether its result depends on the next write.
    #[must_use]
    pub fn needs_write(&self) -> bool {
        !matches!(self, Self::Renew | Self::Withdraw)
    }
}

impl SharePartition {
    /// From now on, completed records take no room in the window. Jobs over HTTP are often long, and Kafka's rule would
    /// let one of them stop its partition.
    pub fn serve_receipts(&mut self) {
        self.serves_receipts = true;
    }

    /// The number of records that holders of receipts have locked.
    #[must_use]
    pub fn receipt_locks(&self) -> u64 {
        let has_receipt = |delivery: &Delivery| match &delivery.state {
            RecordState::Acquired(lock) => lock.member.starts_with(HOLDER_PREFIX),
            _ => false,
        };
        let locked = self.ranges.iter().filter(|(_, delivery)| has_receipt(delivery));
        locked.map(|(span, _)| len(&span).unsigned_abs()).sum()
    }

    /// Settles one record.
    ///
    /// # Errors
    /// If `holder` does not own the record, or the group allows no renewal.
    pub fn settle(
        &mut self,
        holder: &ReceiptHolder,
        offset: Offset,
        settlement: &Settlement,
        now: Monotonic,
        config: &ShareConfig,
    ) -> Result<(), AcknowledgeError> {
        self.expire(now, config);
        if !self.ranges.all().contains(&offset) {
            return Err(NOT_LOCKED);
        }

        let record = offset..offset.next();
        let current = self.ranges.within(record.clone()).next();
        let lock = current.and_then(|(_, delivery)| delivery.lock_of(holder.as_member()));
        let lock = lock.ok_or(NOT_LOCKED)?.clone();
        if *settlement == Settlement::Renew && !config.allows_renewal {
            return Err(RENEWAL_DISABLED);
        }

        self.change(record, |counts, records, delivery| {
            let lock = lock.clone();
            let (outcome, state, reason) = match settlement {
                Settlement::Accept => (Outcome::Accept, RecordState::Acknowledged, &None),
                Settlement::Skip => (Outcome::Gap, RecordState::Archived, &None),
                Settlement::Release { delay, reason } => {
                    (Outcome::Release, after_release(delivery.count, *delay, now, config), reason)
                }
                Settlement::Reject { reason } => {
                    (Outcome::Reject, dead(DeadLetterCause::Rejected, config), reason)
                }
                Settlement::Withdraw => return Some(delivery.unacquired()),
                Settlement::Renew => {
                    counts.renewed += records;
                    return Some(delivery.renewed(lock, now.after(config.lock_duration)));
                }
            };
            let reason = reason.clone().or_else(|| delivery.reason.clone());
            let delay_end = match settlement {
                Settlement::Release { delay: Some(delay), .. } => Some(delay.end),
                _ => None,
            };
            Some(Delivery { reason, delay_end, ..delivery.acknowledged(lock, outcome, state) })
        });
        Ok(())
    }
}

/// The state of a record that is released in its delivery number `count`.
fn after_release(
    count: i16,
    delay: Option<Delay>,
    now: Monotonic,
    config: &ShareConfig,
) -> RecordState {
    match delay.filter(|_| count < config.delivery_limit) {
        Some(delay) => after_delay(delay.duration, now),
        None => after_failure(count, now, config),
    }
}

#[cfg(test)]
mod tests {
    use chronik_coordinator::share_state::StoredState;

    use super::*;
    use crate::AcquireLimits;
    use crate::partition::tests::CONFIG;

    struct Queue {
        share: SharePartition,
        config: ShareConfig,
        now: Monotonic,
        deliveries: u8,
        stored: StoredState,
    }

    impl Queue {
        fn new(config: ShareConfig) -> Self {
            let now = Monotonic::default();
            let mut share = SharePartition::load(Offset::ZERO, &[], now, Timestamp(0), &config);
            share.serve_receipts();
            Self { share, config, now, deliveries: 0, stored: StoredState::default() }
        }

        /// The holder, the offset and the delivery count of the next record.
        fn take(&mut self) -> (ReceiptHolder, i64, i16) {
            self.deliveries = self.deliveries.wrapping_add(1);
            let holder = ReceiptHolder::new(Uuid([self.deliveries; 16]), "User:ann");
            let limits = AcquireLimits { max_records: 1, is_exact: true, batch_size: 1 };

            self.share.expire(self.now, &self.config);
            let mut selection = self.share.begin_selection(limits, &self.config);
            let next = self.share.next_selectable(&selection).expect("the window has room");
            self.share.select(&mut selection, next..next.next());
            let acquired = self.share.acquire(selection, holder.as_member(), self.now);
            (holder, next.0, acquired[0].delivery_count)
        }

        fn settle(&mut self, holder: &ReceiptHolder, offset: i64, settlement: Settlement) -> bool {
            let result =
                self.share.settle(holder, Offset(offset), &settlement, self.now, &self.config);
            self.stored.merge(&self.share.begin_write());
            self.share.end_write(true);
            result.is_ok()
        }
    }

    #[test]
    fn a_receipt_counts_once_and_only_for_its_user_and_delivery() {
        let mut queue = Queue::new(CONFIG);
        let (late, ..) = queue.take();
        queue.now = queue.now.after(CONFIG.lock_duration);
        let (current, offset, count) = queue.take();
        assert_eq!((offset, count, queue.share.receipt_locks()), (0, 2, 1));

        let other_user = ReceiptHolder::new(Uuid([2; 16]), "User:bob");
        assert!(!queue.settle(&other_user, 0, Settlement::Accept));
        assert!(!queue.settle(&late, 0, Settlement::Accept));
        for offset in [-1, 1, i64::MAX] {
            assert!(!queue.settle(&current, offset, Settlement::Accept));
        }
        assert!(queue.settle(&current, 0, Settlement::Accept));
        assert!(!queue.settle(&current, 0, Settlement::Accept));
        assert_eq!(queue.share.receipt_locks(), 0);
    }

    #[test]
    fn a_withdrawal_is_no_attempt() {
        let mut queue = Queue::new(CONFIG);
        for _ in 0..10 {
            let (holder, offset, count) = queue.take();
            assert_eq!((offset, count), (0, 1));
            assert!(queue.settle(&holder, 0, Settlement::Withdraw));
        }
    }

    #[test]
    fn a_long_job_does_not_stop_the_others() {
        let mut queue = Queue::new(CONFIG);
        let (long, ..) = queue.take();
        for expected in 1..5 * CONFIG.record_locks_max {
            let (holder, offset, _) = queue.take();
            assert_eq!(offset, expected);
            assert!(queue.settle(&holder, offset, Settlement::Accept));
        }
        assert!(queue.settle(&long, 0, Settlement::Accept));
    }

    #[test]
    fn the_next_leader_keeps_the_rest_of_a_delay() {
        let mut queue = Queue::new(CONFIG);
        let delay = Some(Delay { duration: Duration::from_secs(7), end: Timestamp(7_000) });
        let (holder, ..) = queue.take();
        let release = Settlement::Release { delay, reason: None };
        queue.share.settle(&holder, Offset::ZERO, &release, queue.now, &CONFIG).unwrap();
        let stored = queue.share.begin_write().ranges;

        let now = queue.now;
        let load =
            |time| SharePartition::load(Offset::ZERO, &stored, now, Timestamp(time), &CONFIG);
        assert_eq!(load(5_000).next_deadline(), Some(now.after(Duration::from_secs(2))));
        assert_eq!(load(9_000).summary(&CONFIG).delayed, 0);
        assert!(load(5_000).serves_receipts);
    }

    #[test]
    fn the_state_behind_a_long_job_does_not_grow_with_mixed_outcomes() {
        let mut queue = Queue::new(CONFIG);
        queue.take();
        let release = Settlement::Release { delay: None, reason: None };
        let outcomes =
            [Settlement::Accept, release, Settlement::Accept, Settlement::Reject { reason: None }];
        for outcome in outcomes.iter().cycle().take(1_000) {
            let (holder, offset, _) = queue.take();
            assert!(queue.settle(&holder, offset, outcome.clone()));
        }
        assert_eq!((queue.share.ranges.iter().count(), queue.stored.ranges.len()), (2, 1));
    }

    #[test]
    fn only_unfinished_records_fill_the_window() {
        let mut queue = Queue::new(CONFIG);
        for _ in 1..CONFIG.record_locks_max {
            queue.take();
            let (holder, offset, _) = queue.take();
            queue.settle(&holder, offset, Settlement::Accept);
        }
        queue.take();
        assert!(queue.share.summary(&CONFIG).is_window_full);
    }

    #[test]
    fn a_release_has_its_delay_and_the_dead_letter_the_last_reason() {
        let mut queue =
            Queue::new(ShareConfig { delivery_limit: 2, has_dead_letters: true, ..CONFIG });
        let delay = Delay { duration: Duration::from_secs(7), end: Timestamp(7_000) };
        let (holder, ..) = queue.take();
        queue.settle(
            &holder,
            0,
            Settlement::Release { delay: Some(delay), reason: Some("busy".into()) },
        );
        assert_eq!(queue.take().1, 1);

        queue.now = queue.now.after(delay.duration);
        let (holder, offset, _) = queue.take();
        assert_eq!(offset, 0);
        queue.settle(&holder, 0, Settlement::Release { delay: Some(delay), reason: None });
        let letters = queue.share.dead_letters().next().unwrap();
        assert_eq!(
            (letters.cause, letters.reason),
            (DeadLetterCause::OutOfAttempts, Some("busy".into()))
        );
    }
}
