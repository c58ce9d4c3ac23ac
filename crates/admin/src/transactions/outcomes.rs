//! The outcomes of the transactions of records that were read with `read_uncommitted`.
//!
//! Brokers name aborted transactions only to readers of committed records. So the records are read again in that way: one that
//! is missing below the last stable offset was aborted.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use chronik_client::{
    Client, ConsumedRecord, Fetched, Isolation, PartitionName, Range, ReadOptions, Reader,
};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Result, extent};

/// Records that are further apart are fetched separately, so that rare matches do not cause a second search of the topic.
const SPAN_OFFSETS: i64 = 1_000;

/// What became of the transaction of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "snake_case")]
pub enum TransactionOutcome {
    /// All consumers receive the record.
    Committed,
    /// Consumers with `read_committed` skip the record.
    Aborted,
    /// The transaction or an earlier one of the partition is open.
    Pending,
    /// The lookup has failed or has not ended.
    Unknown,
}

/// The outcomes that are known, by partition and offset.
#[derive(Debug, Default)]
pub struct Outcomes(BTreeMap<(PartitionName, i64), TransactionOutcome>);

type Offsets = BTreeMap<PartitionName, BTreeSet<i64>>;

impl Outcomes {
    /// `None` for a record without a transaction.
    #[must_use]
    pub fn of(&self, record: &ConsumedRecord) -> Option<TransactionOutcome> {
        let known = self.0.get(&(record.partition.clone(), record.offset)).copied();
        record.is_transactional.then(|| known.unwrap_or(TransactionOutcome::Unknown))
    }

    /// Looks up records with a client that is only used for reading. What is found stays if the caller stops waiting.
    ///
    /// # Errors
    /// See [`crate::Error`].
    pub async fn look_up(&mut self, client: &Client, records: &[&ConsumedRecord]) -> Result<()> {
        let mut left = Offsets::new();
        for record in records.iter().filter(|record| record.is_transactional) {
            left.entry(record.partition.clone()).or_default().insert(record.offset);
        }
        if left.is_empty() {
            return Ok(());
        }

        let partitions: Vec<PartitionName> = left.keys().cloned().collect();
        let extents = extent::read(client, &partitions, Isolation::ReadCommitted).await?;
        for (partition, offsets) in &mut left {
            let Some(last_stable) = extents.get(partition).and_then(|extent| extent.end) else {
                offsets.clear();
                continue;
            };
            for offset in offsets.split_off(&last_stable) {
                self.0.insert((partition.clone(), offset), TransactionOutcome::Pending);
            }
        }

        while left.values().any(|offsets| !offsets.is_empty()) {
            self.read_again(client, take_spans(&mut left)).await?;
        }
        Ok(())
    }

    async fn read_again(&mut self, client: &Client, mut wanted: Offsets) -> Result<()> {
        let ranges = wanted.iter().filter_map(|(partition, offsets)| {
            Some(Range {
                partition: partition.clone(),
                from: *offsets.first()?,
                end: Some(offsets.last()? + 1),
            })
        });
        let options = ReadOptions { isolation: Isolation::ReadCommitted, ..ReadOptions::default() };
        let mut reader = Reader::with_connections_of(client.clone(), ranges.collect(), options);

        let mut committed = HashSet::new();
        while let Some(fetched) = reader.next().await? {
            match fetched {
                Fetched::Records { records, .. } => {
                    committed.extend(records.into_iter().map(|one| (one.partition, one.offset)));
                }
                // Retention has deleted records meanwhile, so their absence proves nothing.
                Fetched::Reset { partition, .. } => drop(wanted.remove(&partition)),
            }
        }

        for (partition, offsets) in wanted {
            for offset in offsets {
                let place = (partition.clone(), offset);
                let outcome = match committed.contains(&place) {
                    true => TransactionOutcome::Committed,
                    false => TransactionOutcome::Aborted,
                };
                self.0.insert(place, outcome);
            }
        }
        Ok(())
    }
}

/// Removes the lowest offsets of each partition, as far as they are near each other.
fn take_spans(left: &mut Offsets) -> Offsets {
    let mut spans = Offsets::new();
    for (partition, offsets) in left {
        let Some(&first) = offsets.first() else { continue };
        let later = offsets.split_off(&first.saturating_add(SPAN_OFFSETS));
        spans.insert(partition.clone(), std::mem::replace(offsets, later));
    }
    spans
}
