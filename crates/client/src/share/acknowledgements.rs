//! Acknowledgements that wait for a request, as ranges of offsets.

use std::{collections::BTreeMap, ops::RangeInclusive};

use chronik_protocol::messages::AcknowledgementBatch;

use super::PartitionKey;

/// The types of acknowledgements that are not outcomes: an offset without a record, and a new lock.
pub(super) const GAP: i8 = 0;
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
        self.0.values().flatten().any(|one| one.kind == RENEW)
    }

    pub fn append(&mut self, other: Self) {
        for (key, all) in other.0 {
            self.0.entry(key).or_default().extend(all);
        }
    }

    pub fn add(&mut self, key: PartitionKey, offsets: RangeInclusive<i64>, kind: i8) {
        if offsets.is_empty() {
            return;
        }
        let all = self.0.entry(key).or_default();
        let follows = |last: &&mut Acknowledgement| {
            last.kind == kind && last.offsets.end().checked_add(1) == Some(*offsets.start())
        };
        match all.last_mut().filter(follows) {
            Some(last) => last.offsets = *last.offsets.start()..=*offsets.end(),
            None => all.push(Acknowledgement { offsets, kind }),
        }
    }

    /// The batches of a partition, in the order of their offsets.
    pub fn batches(&self, key: PartitionKey) -> Vec<AcknowledgementBatch> {
        let batches = self.0.get(&key).into_iter().flatten().map(|one| AcknowledgementBatch {
            first_offset: *one.offsets.start(),
            last_offset: *one.offsets.end(),
            acknowledge_types: vec![one.kind],
        });
        let mut batches: Vec<_> = batches.collect();
        batches.sort_by_key(|batch| batch.first_offset);
        batches
    }

    /// Removes a partition. Returns the number of its records with an outcome.
    pub fn take(&mut self, key: PartitionKey) -> u64 {
        let all = self.0.remove(&key).into_iter().flatten();
        let outcomes = all.filter(|one| !matches!(one.kind, GAP | RENEW));
        outcomes.map(|one| one.offsets.end().abs_diff(*one.offsets.start()).saturating_add(1)).sum()
    }

    pub fn take_all(&mut self) -> u64 {
        Vec::from_iter(self.partitions()).into_iter().map(|key| self.take(key)).sum()
    }
}
