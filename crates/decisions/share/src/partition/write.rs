//! Stored state of a share partition: its load, and the writes of changes.

use std::time::Duration;

use chronik_coordinator::share_state::{StateChange, StoredDelivery, StoredRange};
use chronik_types::{Monotonic, Offset, Timestamp};

use super::{SharePartition, after_delay, available_after};
use crate::ranges::{
    DeadLetterCause, Delivery, Outcome, Ranges, RecordState, Span, WriteStatus, len,
};
use crate::{Counts, ShareConfig, mutations};

/// With receipts, each completed record is stored and kept as this, whatever its outcome and its attempts were. Any number
/// of them can follow an unfinished record, so they must join into one range. The store ranks this state above all others.
const COMPLETED: Delivery = Delivery {
    state: RecordState::Archived,
    count: 1,
    batch_len: 0,
    write: WriteStatus::Written,
    pending: None,
    reason: None,
    delay_end: None,
};

impl SharePartition {
    /// A share partition with the stored state. Records between the ranges are available. The retry delays of the group
    /// start again, because only the ends of workers' delays are stored. `wall_time` is the time of day at `now`.
    #[must_use]
    pub fn load(
        start: Offset,
        stored: &[StoredRange],
        now: Monotonic,
        wall_time: Timestamp,
        config: &ShareConfig,
    ) -> Self {
        let ranges = Ranges::new(start);
        let counts = Counts::default();
        let mut this = Self {
            ranges,
            next_deadline: None,
            has_unwritten: false,
            // Otherwise a delayed job would stop the members of the group until a worker with receipts comes.
            serves_receipts: stored.iter().any(|range| range.delay_end.is_some()),
            counts,
        };

        for range in stored {
            let span = range.first..range.last.next();
            let count = range.delivery_count;
            let rest_ms = range.delay_end.map(|end| end.millis_since(wall_time));
            let rest = rest_ms.map(|ms| Duration::from_millis(u64::try_from(ms).unwrap_or(0)));
            let state = match range.state {
                StoredDelivery::Available => match rest {
                    Some(rest) => after_delay(rest, now),
                    None => available_after(count, now, config),
                },
                // The cause is not stored.
                StoredDelivery::Archiving if count >= config.delivery_limit => {
                    RecordState::Archiving(DeadLetterCause::OutOfAttempts)
                }
                StoredDelivery::Archiving => RecordState::Archiving(DeadLetterCause::Rejected),
                StoredDelivery::Acknowledged => RecordState::Acknowledged,
                StoredDelivery::Archived => RecordState::Archived,
            };
            let loaded =
                written(&Delivery { state, count, batch_len: len(&span), ..Delivery::NEW });

            let gap = this.ranges.end()..span.start;
            this.ranges.extend_to(span.end);
            if mutations::complete_gaps() {
                this.change(gap, |_, _, delivery| Some(delivery.with(RecordState::Archived)));
            }
            this.change(span, |_, _, _| Some(loaded.clone()));
        }

        this.advance_start();
        this
    }

    /// Whether [`Self::begin_write`] has changes to return.
    #[must_use]
    pub fn has_unwritten(&self) -> bool {
        self.has_unwritten
    }

    /// The changes that are not written, with the start offset that results from them. [`Self::end_write`] must follow
    /// before the next call.
    pub fn begin_write(&mut self) -> StateChange {
        let start = self.expected_start();
        let ranges = self.unwritten_from(start);

        self.change(self.ranges.all(), |_, _, delivery| {
            let is_included = delivery.write == WriteStatus::Unwritten;
            is_included.then(|| Delivery { write: WriteStatus::Writing, ..delivery.clone() })
        });
        self.has_unwritten = false;

        if mutations::advance_start_before_write() {
            self.ranges.remove_below(start);
        }
        StateChange { start: Some(start), ranges }
    }

    /// The changes from `start` on that are not written. Neighbors with the same stored state are joined.
    fn unwritten_from(&self, start: Offset) -> Vec<StoredRange> {
        let mut ranges: Vec<StoredRange> = Vec::new();
        for (span, delivery) in self.ranges.within(start..self.ranges.end()) {
            if delivery.write != WriteStatus::Unwritten {
                continue;
            }

            let next = if self.serves_receipts && delivery.is_complete() {
                stored(&span, &COMPLETED)
            } else {
                stored(&span, delivery)
            };
            if let Some(previous) = ranges.last_mut()
                && previous.last.next() == next.first
                && previous.state == next.state
                && previous.delivery_count == next.delivery_count
                && previous.delay_end == next.delay_end
            {
                previous.last = next.last;
            } else {
                ranges.push(next);
            }
        }
        ranges
    }

    /// Applies the result of the write in flight. After a failure, the records of its acknowledgements are acquired
    /// again, and its other changes become part of the next write.
    pub fn end_write(&mut self, is_written: bool) {
        let serves_receipts = self.serves_receipts;
        let confirmed = |delivery: &Delivery| {
            if serves_receipts && delivery.is_complete() { COMPLETED } else { written(delivery) }
        };
        self.change(self.ranges.all(), |counts, records, delivery| {
            if delivery.write != WriteStatus::Writing {
                return None;
            }
            Some(match (is_written, &delivery.pending) {
                (true, None) => confirmed(delivery),
                (true, Some(pending)) => {
                    count_outcome(counts, records, pending.outcome, &delivery.state);
                    confirmed(delivery)
                }
                (false, None) => delivery.changed_to(delivery.state.clone()),
                (false, Some(pending)) => {
                    let mut lock = pending.lock.clone();
                    if mutations::lose_lock_after_failed_write() {
                        lock.deadline = Monotonic(Duration::MAX);
                    }
                    written(&delivery.with(RecordState::Acquired(lock)))
                }
            })
        });
        self.advance_start();
    }

    /// Forgets the completed records at the start of the window. Their completion must be written, because
    /// a failed write gives acknowledged records back to their member.
    fn advance_start(&mut self) {
        let is_done = |state: &Delivery| state.is_complete() && state.write == WriteStatus::Written;
        let done = self.ranges.iter().take_while(|(_, delivery)| is_done(delivery)).last();
        if let Some(end) = done.map(|(span, _)| span.end) {
            self.ranges.remove_below(end);
        }
    }
}

fn written(delivery: &Delivery) -> Delivery {
    let written = Delivery { write: WriteStatus::Written, pending: None, ..delivery.clone() };
    // Completed ranges can then be joined.
    if written.is_complete() {
        Delivery { batch_len: 0, reason: None, delay_end: None, ..written }
    } else {
        written
    }
}

fn stored(span: &Span, delivery: &Delivery) -> StoredRange {
    let (state, delivery_count) = match delivery.state {
        RecordState::Available | RecordState::Delayed(_) => {
            (StoredDelivery::Available, delivery.count)
        }
        // The previous delivery has failed, and the next one began before that was written.
        RecordState::Acquired(_) => (StoredDelivery::Available, delivery.count - 1),
        RecordState::Archiving(_) => (StoredDelivery::Archiving, delivery.count),
        RecordState::Acknowledged => (StoredDelivery::Acknowledged, delivery.count),
        RecordState::Archived => (StoredDelivery::Archived, delivery.count),
    };
    let delay_end = delivery.delay_end.filter(|_| state == StoredDelivery::Available);
    StoredRange {
        first: span.start,
        last: Offset(span.end.0 - 1),
        state,
        delivery_count,
        delay_end,
    }
}

fn count_outcome(counts: &mut Counts, records: u64, outcome: Outcome, state: &RecordState) {
    match outcome {
        Outcome::Gap => {}
        Outcome::Accept => counts.accepted += records,
        Outcome::Reject => counts.rejected += records,
        Outcome::Release => {
            counts.released += records;
            if matches!(state, RecordState::Archiving(_) | RecordState::Archived) {
                counts.out_of_attempts += records;
            }
        }
    }
}
