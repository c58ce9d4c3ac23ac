//! The stored state of one share partition: its start offset, and the delivery of the records from there on.

use chronik_types::{Offset, Timestamp};

/// The durable states of a record, in the order of its progress. An acquisition is not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoredDelivery {
    /// The record can be acquired.
    Available,
    /// The record waits for its dead letter.
    Archiving,
    /// A member has accepted the record.
    Acknowledged,
    /// The record is not delivered again, although no member has accepted it.
    Archived,
}

/// Consecutive offsets with the same state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredRange {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// The state of the records.
    pub state: StoredDelivery,
    /// The number of times that the records were acquired.
    pub delivery_count: i16,
    /// The end of the delay that a worker has chosen for available records. The retry delay of a group is not stored.
    pub delay_end: Option<Timestamp>,
}

/// Identifies one initialization of a share partition. A reset changes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateEpoch {
    /// The group epoch at the initialization; Kafka's state epoch.
    pub group_epoch: i32,
    /// The time of the initialization. It distinguishes resets in one group epoch, and groups with the same ID.
    pub created: Timestamp,
}

impl Default for StateEpoch {
    fn default() -> Self {
        Self { group_epoch: 0, created: Timestamp::NONE }
    }
}

/// The state of a share partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredState {
    /// The initialization that the state belongs to.
    pub epoch: StateEpoch,
    /// The records below this offset are complete. `None` until a leader has applied `share.auto.offset.reset`.
    pub start: Option<Offset>,
    /// Sorted and disjoint, from the start offset on. Other offsets are available and were never delivered.
    pub ranges: Vec<StoredRange>,
}

/// A change of the state of a share partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StateChange {
    /// The start offset after the change; `None` if it stays.
    pub start: Option<Offset>,
    /// The ranges that have changed, in any order.
    pub ranges: Vec<StoredRange>,
}

impl StateChange {
    /// Whether all offsets can be in a log.
    pub(super) fn is_valid(&self) -> bool {
        let is_valid = |range: &StoredRange| {
            Offset::ZERO <= range.first && range.first <= range.last && range.last.0 < i64::MAX
        };
        self.start.is_none_or(|start| start >= Offset::ZERO) && self.ranges.iter().all(is_valid)
    }
}

impl StoredRange {
    fn progress(&self) -> (StoredDelivery, i16, Option<Timestamp>) {
        (self.state, self.delivery_count, self.delay_end)
    }
}

impl StoredState {
    /// Applies a change. The start offset and each record keep the greater progress.
    pub fn merge(&mut self, change: &StateChange) {
        self.start = self.start.max(change.start);
        for range in &change.ranges {
            self.merge_range(range);
        }

        // All records below the start offset are complete, so they need no ranges.
        let Some(start) = self.start else { return };
        self.ranges.drain(..self.ranges.partition_point(|range| range.last < start));
        if let Some(range) = self.ranges.first_mut() {
            range.first = range.first.max(start);
        }
    }

    fn merge_range(&mut self, new: &StoredRange) {
        // The affected ranges include the adjacent ones, which are joined if they have the same
        // state.
        let from = self.ranges.partition_point(|old| old.last.next() < new.first);
        let to = self.ranges.partition_point(|old| old.first <= new.last.next());

        let mut merged: Vec<StoredRange> = Vec::new();
        let mut add = |first: i64, last: i64, like: &StoredRange| match merged.last_mut() {
            _ if first > last => {}
            Some(end) if end.last.0 + 1 == first && end.progress() == like.progress() => {
                end.last = Offset(last);
            }
            _ => merged.push(StoredRange { first: Offset(first), last: Offset(last), ..*like }),
        };

        let first = new.first.0;
        let last = new.last.0;
        let mut next = first;
        for old in self.ranges.iter().take(to).skip(from) {
            // In order: the part of `old` before `new`, the part of `new` before `old`, their
            // overlap, and the part of `old` after `new`. `add` ignores the parts that are empty.
            let greater = if old.progress() > new.progress() { old } else { new };
            add(old.first.0, old.last.0.min(first - 1), old);
            add(next, last.min(old.first.0 - 1), new);
            add(first.max(old.first.0), last.min(old.last.0), greater);
            add(old.first.0.max(last + 1), old.last.0, old);
            next = old.last.0 + 1;
        }
        add(next, last, new);

        self.ranges.splice(from..to, merged);
    }

    /// Removes the state of the offsets from `end` on.
    pub(super) fn truncate(&mut self, end: Offset) {
        self.start = self.start.map(|start| start.min(end));
        self.ranges.truncate(self.ranges.partition_point(|range| range.first < end));
        if let Some(range) = self.ranges.last_mut() {
            range.last = range.last.min(Offset(end.0 - 1));
        }
    }

    /// The number of complete records from the start offset on.
    #[must_use]
    pub fn completed(&self) -> i64 {
        let complete = self.ranges.iter().filter(|range| range.state > StoredDelivery::Archiving);
        complete.map(|range| range.last.next().since(range.first)).sum()
    }
}
