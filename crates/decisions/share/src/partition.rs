//! Share partition: the delivery state of the records of one partition for one group.
//!
//! ```text
//!         start offset                      end
//!  ── completed ──┤ acquired │ acknowledged │ available ├── never delivered ──
//!                 └─────────────── window ──────────────┘
//! ```
//!
//! **Invariants**
//! - Only [`SharePartition::change`] changes the state of records, so each lock and delay has its timer and each change
//!   its write.
//! - At most one write is in flight. The changes meanwhile are merged into the next one.
//! - Acquisitions are not written.

pub(crate) mod acknowledge;
pub(crate) mod acquire;
#[cfg(test)]
pub(crate) mod model;
pub(crate) mod receipts;
#[cfg(test)]
mod tests;
mod write;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_types::{Monotonic, Offset};

use crate::ranges::{DeadLetterCause, Delivery, Ranges, RecordState, Span, WriteStatus, len};
use crate::{Counts, ShareConfig};

/// The state machine that decides which records of a partition are delivered to the members of one group.
#[derive(Debug)]
pub struct SharePartition {
    ranges: Ranges,
    /// No lock or delay ends earlier.
    next_deadline: Option<Monotonic>,
    /// Whether a range can be [`WriteStatus::Unwritten`].
    has_unwritten: bool,
    /// See [`Self::serve_receipts`].
    serves_receipts: bool,
    counts: Counts,
}

/// Records that wait for their dead letters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetters {
    /// The records.
    pub offsets: Range<Offset>,
    /// The number of their deliveries.
    pub delivery_count: i16,
    /// The way in which their last delivery has ended.
    pub cause: DeadLetterCause,
    /// The text of a worker.
    pub reason: Option<Arc<str>>,
}

/// The numbers of records in each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// All records below this offset are completed.
    pub start: Offset,
    /// Acknowledged or archived, from the start offset on.
    pub completed: u64,
    /// Acquired.
    pub in_flight: u64,
    /// Available, delayed or acquired after a failed delivery.
    pub retried: u64,
    /// The part of `retried` that waits for the end of its delay.
    pub delayed: u64,
    /// Waiting for their dead letters.
    pub archiving: u64,
    /// Whether `share.partition.max.record.locks` keeps new records from being acquired.
    pub is_window_full: bool,
}

impl SharePartition {
    /// The time at which [`Self::expire`] must be called.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Monotonic> {
        self.next_deadline
    }

    /// Ends the locks and delays whose time is over.
    pub fn expire(&mut self, now: Monotonic, config: &ShareConfig) {
        if self.next_deadline.is_none_or(|deadline| deadline > now) {
            return;
        }

        self.change(self.ranges.all(), |counts, records, delivery| {
            if delivery.deadline()? > now {
                return None;
            }
            Some(match delivery.state {
                RecordState::Acquired(_) => {
                    counts.expired += records;
                    fail(delivery, records, counts, now, config)
                }
                _ => delivery.with(RecordState::Available),
            })
        });
        self.next_deadline = self.ranges.iter().filter_map(|(_, state)| state.deadline()).min();
    }

    /// Releases the records of a member whose session has ended.
    pub fn release_member(&mut self, member: &str, now: Monotonic, config: &ShareConfig) {
        self.change(self.ranges.all(), |counts, records, delivery| {
            delivery.lock_of(member)?;
            counts.released += records;
            Some(fail(delivery, records, counts, now, config))
        });
    }

    /// The records whose dead letters can be written, because the state store has them as archiving.
    pub fn dead_letters(&self) -> impl Iterator<Item = DeadLetters> {
        self.ranges.iter().filter_map(|(offsets, delivery)| match delivery.state {
            RecordState::Archiving(cause) if delivery.write == WriteStatus::Written => {
                let reason = delivery.reason.clone();
                Some(DeadLetters { offsets, delivery_count: delivery.count, cause, reason })
            }
            _ => None,
        })
    }

    /// Completes records of [`Self::dead_letters`].
    pub fn archive(&mut self, offsets: Range<Offset>) {
        self.change(offsets, |_, _, delivery| {
            let is_archiving = matches!(delivery.state, RecordState::Archiving(_));
            is_archiving.then(|| delivery.changed_to(RecordState::Archived))
        });
    }

    /// What has happened since the last call.
    pub fn take_counts(&mut self) -> Counts {
        std::mem::take(&mut self.counts)
    }

    /// Whether a load of the stored state would result in the same deliveries. A load starts retry delays again.
    #[must_use]
    pub fn can_unload(&self, config: &ShareConfig) -> bool {
        self.ranges.iter().all(|(_, delivery)| {
            if delivery.write != WriteStatus::Written {
                return false;
            }
            delivery.is_complete()
                || (delivery.is_acquirable() && config.delay_after(delivery.count).is_zero())
        })
    }

    /// The current numbers of records.
    #[must_use]
    pub fn summary(&self, config: &ShareConfig) -> Summary {
        self.summary_from(self.ranges.start(), config)
    }

    /// The same without the records below `first`.
    #[must_use]
    pub fn summary_from(&self, first: Offset, config: &ShareConfig) -> Summary {
        let start = self.ranges.start().max(first);
        let is_window_full = self.room(config) <= 0;
        let mut summary = Summary { start, is_window_full, ..Summary::default() };

        let end = self.ranges.end();
        for (span, delivery) in self.ranges.within(start.min(end)..end) {
            let records = len(&span).unsigned_abs();
            let failures = match delivery.state {
                RecordState::Available => delivery.count,
                RecordState::Delayed(_) => {
                    summary.delayed += records;
                    delivery.count
                }
                RecordState::Acquired(_) => {
                    summary.in_flight += records;
                    delivery.count - 1
                }
                RecordState::Archiving(_) => {
                    summary.archiving += records;
                    0
                }
                RecordState::Acknowledged | RecordState::Archived => {
                    summary.completed += records;
                    0
                }
            };
            if failures > 0 {
                summary.retried += records;
            }
        }
        summary
    }

    /// The first offset that is not completed if all writes succeed.
    fn expected_start(&self) -> Offset {
        let open = self.ranges.iter().find(|(_, delivery)| !delivery.is_complete());
        open.map_or(self.ranges.end(), |(span, _)| span.start)
    }

    /// The number of offsets by which the window can grow.
    fn room(&self, config: &ShareConfig) -> i64 {
        // Members need not wait for the write of other members' acknowledgements.
        let window = self.expected_start()..self.ranges.end();
        if config.retry_delay.is_zero() && !self.serves_receipts {
            return config.record_locks_max - len(&window);
        }

        // A delayed record or a long job must not stop the others. Each completed range counts once, which bounds the
        // state. With receipts, all of them are alike and join, so there is at most one after each unfinished record.
        let used = |(span, delivery): (Span, &Delivery)| match delivery.is_complete() {
            false => len(&span),
            true if self.serves_receipts => 0,
            true => 1,
        };
        config.record_locks_max - self.ranges.within(window).map(used).sum::<i64>()
    }

    /// Replaces the state of each range in `span` for which `transition` returns one. Its arguments are the counters,
    /// the number of records and their state.
    fn change(
        &mut self,
        span: Span,
        mut transition: impl FnMut(&mut Counts, u64, &Delivery) -> Option<Delivery>,
    ) {
        let changes = self.ranges.within(span).filter_map(|(span, delivery)| {
            let next = transition(&mut self.counts, len(&span).unsigned_abs(), delivery)?;
            Some((span, next))
        });

        for (span, delivery) in changes.collect::<Vec<_>>() {
            self.next_deadline = self.next_deadline.into_iter().chain(delivery.deadline()).min();
            self.has_unwritten |= delivery.write == WriteStatus::Unwritten;
            self.ranges.set(span, delivery);
        }
    }
}

/// Ends a delivery without an acknowledgement. The records can be acquired again before this is written.
fn fail(
    delivery: &Delivery,
    records: u64,
    counts: &mut Counts,
    now: Monotonic,
    config: &ShareConfig,
) -> Delivery {
    if delivery.count >= config.delivery_limit {
        counts.out_of_attempts += records;
    }
    delivery.changed_to(after_failure(delivery.count, now, config))
}

/// The state of a record after `count` failed deliveries.
fn after_failure(count: i16, now: Monotonic, config: &ShareConfig) -> RecordState {
    match count >= config.delivery_limit {
        true => dead(DeadLetterCause::OutOfAttempts, config),
        false => available_after(count, now, config),
    }
}

fn available_after(count: i16, now: Monotonic, config: &ShareConfig) -> RecordState {
    after_delay(config.delay_after(count), now)
}

fn after_delay(delay: Duration, now: Monotonic) -> RecordState {
    if delay.is_zero() { RecordState::Available } else { RecordState::Delayed(now.after(delay)) }
}

/// The state of a record that is not delivered again, although no member has accepted it.
fn dead(cause: DeadLetterCause, config: &ShareConfig) -> RecordState {
    if config.has_dead_letters { RecordState::Archiving(cause) } else { RecordState::Archived }
}
