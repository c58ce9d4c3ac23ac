//! Acquisition: selects records while the driver reads their batches, and then locks them all at once.
//!
//! ```text
//! begin_selection ─► next_selectable ─► the driver reads the batch ─► select, or skip ─┐
//!                           ▲──────────────────────────────────────────────────────────┘─► acquire
//! ```
//!
//! **Invariants**
//! - A selection changes nothing, so it can be dropped at any time.
//! - The driver has one selection of a share partition at a time. Other calls can come between its steps.

use std::ops::Range;
use std::sync::Arc;

use chronik_types::{Monotonic, Offset};

use super::SharePartition;
use crate::ShareConfig;
use crate::ranges::{Delivery, Lock, RecordState, Span, len};

/// The limits of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcquireLimits {
    /// The number of records.
    pub max_records: i64,
    /// Whether `max_records` is not rounded up to the end of a batch (KIP-1206).
    pub is_exact: bool,
    /// An acquired range with this number of records ends with its batch.
    pub batch_size: i64,
}

/// Consecutive records that a member has acquired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcquiredRange {
    /// The records.
    pub offsets: Range<Offset>,
    /// The number of their deliveries, this one included.
    pub delivery_count: i16,
}

impl AcquiredRange {
    /// The number of offsets.
    #[must_use]
    pub fn records(&self) -> i64 {
        len(&self.offsets)
    }
}

/// The records that a request is going to acquire.
#[derive(Debug)]
pub struct Selection {
    /// `max_records` is the number that is left.
    limits: AcquireLimits,
    config: ShareConfig,
    /// The number of offsets by which the window can still grow.
    room: i64,
    /// The offsets below this one are decided.
    position: Offset,
    /// The delivery count of the selected records, if they have failed so often that they are delivered apart.
    throttled_count: Option<i16>,
    /// Whether the response has records of other partitions.
    has_other_records: bool,
    selected: Vec<AcquiredRange>,
    skipped: Vec<Span>,
}

impl Selection {
    /// Notes that the response has records of other partitions, so that no record gets its last attempt in it.
    pub fn follow_other_records(&mut self) {
        self.has_other_records = true;
    }

    /// Whether the selected record has its last attempt, so that the response must have no other.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        self.throttled_count.is_some_and(|count| self.config.is_last_retry(count))
    }

    /// Passes over offsets, from the next selectable one on, that have no records for the group: they are deleted,
    /// aborted, or transaction markers. They will be archived.
    pub fn skip(&mut self, offsets: Range<Offset>) {
        self.position = offsets.end;
        match self.skipped.last_mut() {
            Some(last) if last.end == offsets.start => last.end = offsets.end,
            _ => self.skipped.push(offsets),
        }
    }

    /// Whether records in this state can be acquired together with the selected ones.
    fn admits(&self, delivery: &Delivery) -> bool {
        match self.throttled_count {
            Some(count) => delivery.count == count,
            None if self.has_other_records && self.config.is_last_retry(delivery.count) => false,
            None => self.selected.is_empty() || self.throttle(delivery).is_none(),
        }
    }

    fn throttle(&self, delivery: &Delivery) -> Option<i64> {
        self.config.throttle(delivery.count, delivery.batch_len)
    }

    /// Adds as many offsets as the limits permit. `may_split` is set at the start of a batch. As in Kafka, a range
    /// also ends with the window.
    fn add(&mut self, span: &Span, delivery: &Delivery, window_end: Offset, may_split: bool) {
        // The first throttled records lower the limits for the rest of the selection.
        if self.throttled_count.is_none()
            && let Some(max) = self.throttle(delivery)
        {
            self.throttled_count = Some(delivery.count);
            self.limits.max_records = self.limits.max_records.min(max);
            self.limits.is_exact = true;
        }

        let AcquireLimits { max_records, is_exact, batch_size } = self.limits;
        let is_new = span.start >= window_end;
        let max = if is_new { max_records.min(self.room) } else { max_records };
        let records = if is_exact { len(span).min(max) } else { len(span) };
        if records <= 0 {
            return;
        }

        // After a part of a batch, later offsets would overtake its rest.
        self.limits.max_records = if records < len(span) { 0 } else { max_records - records };
        if is_new {
            self.room -= records;
        }

        let offsets = span.start..Offset(span.start.0 + records);
        let delivery_count = delivery.count.saturating_add(1);
        if let Some(last) = self.selected.last_mut() {
            let is_continued =
                last.offsets.end == offsets.start && last.delivery_count == delivery_count;
            let is_full = may_split && !is_exact && last.records() >= batch_size;
            if is_continued && !is_full && span.start != window_end {
                last.offsets.end = offsets.end;
                return;
            }
        }
        self.selected.push(AcquiredRange { offsets, delivery_count });
    }
}

impl SharePartition {
    /// The offset that a request would acquire first; `None` if the window is full and has no available record.
    #[must_use]
    pub fn next_offset(&self, config: &ShareConfig) -> Option<Offset> {
        match self.ranges.iter().find(|(_, delivery)| delivery.is_acquirable()) {
            Some((available, _)) => Some(available.start),
            None if self.room(config) > 0 => Some(self.ranges.end()),
            None => None,
        }
    }

    /// An empty selection.
    #[must_use]
    pub fn begin_selection(&self, limits: AcquireLimits, config: &ShareConfig) -> Selection {
        Selection {
            limits,
            config: *config,
            room: self.room(config),
            position: self.ranges.start(),
            throttled_count: None,
            has_other_records: false,
            selected: Vec::new(),
            skipped: Vec::new(),
        }
    }

    /// The next offset that can be selected; `None` if the selection is complete.
    #[must_use]
    pub fn next_selectable(&self, selection: &Selection) -> Option<Offset> {
        if selection.limits.max_records <= 0 {
            return None;
        }
        let end = self.ranges.end();
        let mut rest = self.ranges.within(selection.position..end);
        match rest.find(|(_, delivery)| delivery.is_acquirable()) {
            Some((span, delivery)) => selection.admits(delivery).then_some(span.start),
            None => (selection.room > 0 && selection.admits(&Delivery::NEW))
                .then_some(selection.position.max(end)),
        }
    }

    /// Whether an offset has failed so often that it is delivered apart from most of its batch.
    #[must_use]
    pub fn is_throttled(&self, selection: &Selection, offset: Offset) -> bool {
        self.ranges
            .within(offset..offset.next())
            .any(|(_, delivery)| selection.throttle(delivery).is_some())
    }

    /// Selects the available records among `offsets`, which reach from the next selectable offset to the end of its
    /// batch.
    pub fn select(&self, selection: &mut Selection, offsets: Range<Offset>) {
        selection.position = offsets.end;
        let end = self.ranges.end();
        let never_delivered = Delivery::NEW;
        let known = self.ranges.within(offsets.clone()).filter(|(_, state)| state.is_acquirable());
        let new = Some(offsets.start.max(end)..offsets.end).filter(|span| !span.is_empty());

        for (span, delivery) in known.chain(new.map(|span| (span, &never_delivered))) {
            if !selection.admits(delivery) {
                selection.limits.max_records = 0;
                return;
            }
            selection.add(&span, delivery, end, span.start == offsets.start);
        }
    }

    /// Locks the selected records for a member, and archives the skipped ones.
    pub fn acquire(
        &mut self,
        selection: Selection,
        member: &Arc<str>,
        now: Monotonic,
    ) -> Vec<AcquiredRange> {
        self.ranges.extend_to(selection.position);

        // No delivery is lost here: the skipped offsets have no records for the group.
        for span in selection.skipped {
            self.change(span, |_, _, delivery| {
                delivery.is_acquirable().then(|| delivery.changed_to(RecordState::Archived))
            });
        }

        let deadline = now.after(selection.config.lock_duration);
        for range in &selection.selected {
            self.change(range.offsets.clone(), |_, _, delivery| {
                debug_assert!(delivery.is_acquirable(), "two selections at a time");
                let state = RecordState::Acquired(Lock { member: Arc::clone(member), deadline });
                let batch_len =
                    if delivery.count == 0 { range.records() } else { delivery.batch_len };
                Some(Delivery {
                    count: range.delivery_count,
                    batch_len,
                    delay_end: None,
                    ..delivery.with(state)
                })
            });
        }
        selection.selected
    }

    /// Reverts [`Self::acquire`] for records that are not sent to the member.
    pub fn unacquire(&mut self, member: &str, acquired: &[AcquiredRange]) {
        for range in acquired {
            self.change(range.offsets.clone(), |_, _, delivery| {
                // With another count, the lock has ended and the member has acquired the records again.
                if delivery.lock_of(member).is_none() || delivery.count != range.delivery_count {
                    return None;
                }
                Some(delivery.unacquired())
            });
        }
    }
}
