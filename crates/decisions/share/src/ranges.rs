//! Ranges: the delivery state of consecutive offsets, stored once for all that have the same.
//!
//! **Invariants**
//! - The ranges cover the offsets from `start` to `end` without gaps.
//! - Neighbors have different states.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::Range;
use std::sync::Arc;

use chronik_types::{Monotonic, Offset, Timestamp};

/// Consecutive offsets.
pub(crate) type Span = Range<Offset>;

/// The number of offsets.
pub(crate) fn len(span: &Span) -> i64 {
    span.end.since(span.start).max(0)
}

/// The reason why a record goes to the dead-letter topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeadLetterCause {
    /// A member has rejected it.
    Rejected,
    /// Its last delivery has failed.
    OutOfAttempts,
}

/// An acquisition lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lock {
    pub member: Arc<str>,
    pub deadline: Monotonic,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RecordState {
    Available,
    /// Available from this time on.
    Delayed(Monotonic),
    Acquired(Lock),
    /// Waits for its dead letter.
    Archiving(DeadLetterCause),
    Acknowledged,
    Archived,
}

/// The types of acknowledgements that end a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The offset has no record.
    Gap,
    Accept,
    Release,
    Reject,
}

/// Whether the state store has the last change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteStatus {
    Written,
    /// The change is part of the next write.
    Unwritten,
    /// The change is part of the write in flight.
    Writing,
}

/// The delivery state of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Delivery {
    pub state: RecordState,
    /// The number of deliveries, the current one included.
    pub count: i16,
    /// The number of records that were acquired together in the first delivery; 0 after the last one.
    pub batch_len: i64,
    pub write: WriteStatus,
    /// The acknowledgement that has led to `state`, until it is written.
    pub pending: Option<PendingOutcome>,
    /// The last reason that a worker has given for a failure. It is not stored.
    pub reason: Option<Arc<str>>,
    /// The end of the delay that a worker has chosen in its last release, for the next leader.
    pub delay_end: Option<Timestamp>,
}

/// An acknowledgement that the state store does not have yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PendingOutcome {
    pub outcome: Outcome,
    /// The lock that applies again if the write fails.
    pub lock: Lock,
}

impl Delivery {
    /// A record that was never delivered.
    pub const NEW: Self = Self {
        state: RecordState::Available,
        count: 0,
        batch_len: 0,
        write: WriteStatus::Written,
        pending: None,
        reason: None,
        delay_end: None,
    };

    pub fn is_acquirable(&self) -> bool {
        self.state == RecordState::Available && self.pending.is_none()
    }

    /// Whether nothing more happens to the record, provided that its state is written.
    pub fn is_complete(&self) -> bool {
        matches!(self.state, RecordState::Acknowledged | RecordState::Archived)
    }

    /// The lock, if `member` owns the record.
    pub fn lock_of(&self, member: &str) -> Option<&Lock> {
        match &self.state {
            RecordState::Acquired(lock) if *lock.member == *member => Some(lock),
            _ => None,
        }
    }

    /// The time at which the state changes by itself.
    pub fn deadline(&self) -> Option<Monotonic> {
        match &self.state {
            RecordState::Delayed(deadline) | RecordState::Acquired(Lock { deadline, .. }) => {
                Some(*deadline)
            }
            _ => None,
        }
    }

    /// The same with another state, which need not be written.
    pub fn with(&self, state: RecordState) -> Self {
        Self { state, ..self.clone() }
    }

    /// The same with another state, which must be written.
    pub fn changed_to(&self, state: RecordState) -> Self {
        Self { state, write: WriteStatus::Unwritten, ..self.clone() }
    }

    /// The same after an acknowledgement by the owner of `lock`.
    pub fn acknowledged(&self, lock: Lock, outcome: Outcome, state: RecordState) -> Self {
        Self { pending: Some(PendingOutcome { outcome, lock }), ..self.changed_to(state) }
    }

    /// The same with another end of its lock.
    pub fn renewed(&self, lock: Lock, deadline: Monotonic) -> Self {
        self.with(RecordState::Acquired(Lock { deadline, ..lock }))
    }

    /// The same as before a delivery that has not reached its owner.
    pub fn unacquired(&self) -> Self {
        Self { count: self.count - 1, ..self.with(RecordState::Available) }
    }
}

/// The delivery state of each offset in the window of a share partition.
#[derive(Debug)]
pub(crate) struct Ranges {
    start: Offset,
    /// The first offset and the state of each range, by the offset after it.
    by_end: BTreeMap<Offset, (Offset, Delivery)>,
}

impl Ranges {
    pub fn new(start: Offset) -> Self {
        Self { start, by_end: BTreeMap::new() }
    }

    pub fn start(&self) -> Offset {
        self.start
    }

    pub fn end(&self) -> Offset {
        self.by_end.last_key_value().map_or(self.start, |(end, _)| *end)
    }

    pub fn all(&self) -> Span {
        self.start..self.end()
    }

    pub fn iter(&self) -> impl Iterator<Item = (Span, &Delivery)> {
        self.by_end.iter().map(|(end, (first, delivery))| (*first..*end, delivery))
    }

    /// The parts of the ranges that are in `span`.
    pub fn within(&self, span: Span) -> impl Iterator<Item = (Span, &Delivery)> {
        let later = self.by_end.range((Excluded(span.start), Unbounded));
        later
            .map(move |(end, (first, state))| (span.start.max(*first)..span.end.min(*end), state))
            .take_while(|(part, _)| !part.is_empty())
    }

    /// Adds records that were never delivered, up to `end`.
    pub fn extend_to(&mut self, end: Offset) {
        self.set(self.end()..end, Delivery::NEW);
    }

    /// Forgets the offsets below `start`, which is the end of a range.
    pub fn remove_below(&mut self, start: Offset) {
        while let Some(first) = self.by_end.first_entry().filter(|first| *first.key() <= start) {
            self.start = *first.key();
            first.remove();
        }
    }

    /// Sets the state of offsets that are in the ranges or directly after them.
    pub fn set(&mut self, mut span: Span, delivery: Delivery) {
        if span.is_empty() {
            return;
        }
        debug_assert!(self.start <= span.start && span.start <= self.end(), "a gap in the ranges");

        self.split_at(span.start);
        self.split_at(span.end);
        let inside = (Excluded(span.start), Included(span.end));
        while let Some(end) = self.by_end.range(inside).next().map(|(end, _)| *end) {
            self.by_end.remove(&end);
        }

        // Neighbors must have different states, so an equal one on either side is joined with the new
        // range.
        if let Some((first, before)) = self.by_end.get(&span.start)
            && *before == delivery
        {
            let end = std::mem::replace(&mut span.start, *first);
            self.by_end.remove(&end);
        }
        match self.by_end.range_mut((Excluded(span.end), Unbounded)).next() {
            Some((_, (first, after))) if *after == delivery => *first = span.start,
            _ => drop(self.by_end.insert(span.end, (span.start, delivery))),
        }
    }

    /// Makes `offset` the boundary of a range.
    fn split_at(&mut self, offset: Offset) {
        let containing = self.by_end.range_mut((Excluded(offset), Unbounded)).next();
        if let Some((_, (first, delivery))) = containing.filter(|(_, (first, _))| *first < offset) {
            let before = (std::mem::replace(first, offset), delivery.clone());
            self.by_end.insert(offset, before);
        }
    }
}
