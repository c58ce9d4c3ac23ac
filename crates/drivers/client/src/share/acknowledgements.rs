//! Acknowledgements that wait for a request, as ranges of offsets.

use std::{collections::BTreeMap, ops::RangeInclusive};

use chronik_protocol::messages::AcknowledgementBatch;

use super::PartitionKey;

/// The type of the acknowledgement of an offset without a record.
pub(super) const GAP: i8 = 0;
/// The type of an acknowledgement that restarts the lock of a record.
pub(super) const RENEW: i8 = 4;

/// Offsets with the type of their acknowledgement.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Acknowledgement {
    offsets: RangeInclusive<i64>,
    kind: i8,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Acknowledgements(BTreeMap<PartitionKey, Vec<Acknowledgement>>);

impl Acknowledgements {
    pub fn partitions(&self) -> impl Iterator<Item = PartitionKey> {
        self.0.keys().copied()
    }

    pub fn contains(&self, key: PartitionKey) -> bool {
        self.0.contains_key(&key)
    }

    pub fn has_renewals(&self) -> bool {
        self.0.values().flatten().any(|range| range.kind == RENEW)
    }

    pub fn append(&mut self, other: Self) {
        for (key, ranges) in other.0 {
            self.0.entry(key).or_default().extend(ranges);
        }
    }

    pub fn add(&mut self, key: PartitionKey, offsets: RangeInclusive<i64>, kind: i8) {
        if offsets.is_empty() {
            return;
        }

        let ranges = self.0.entry(key).or_default();
        let follows = |last: &&mut Acknowledgement| {
            last.kind == kind && last.offsets.end().checked_add(1) == Some(*offsets.start())
        };
        match ranges.last_mut().filter(follows) {
            Some(last) => last.offsets = *last.offsets.start()..=*offsets.end(),
            None => ranges.push(Acknowledgement { offsets, kind }),
        }
    }

    /// The batches of a partition, in the order of their offsets.
    pub fn batches(&self, key: PartitionKey) -> Vec<AcknowledgementBatch> {
        let batches = self.0.get(&key).into_iter().flatten().map(|range| AcknowledgementBatch {
            first_offset: *range.offsets.start(),
            last_offset: *range.offsets.end(),
            acknowledge_types: vec![range.kind],
        });
        let mut batches: Vec<_> = batches.collect();
        batches.sort_by_key(|batch| batch.first_offset);
        batches
    }

    /// Removes a partition. Returns the number of its records with an outcome.
    pub fn take(&mut self, key: PartitionKey) -> u64 {
        let ranges = self.0.remove(&key).into_iter().flatten();
        let outcomes = ranges.filter(|range| !matches!(range.kind, GAP | RENEW));
        outcomes
            .map(|range| range.offsets.end().abs_diff(*range.offsets.start()).saturating_add(1))
            .sum()
    }

    pub fn take_all(&mut self) -> u64 {
        Vec::from_iter(self.partitions()).into_iter().map(|key| self.take(key)).sum()
    }
}
