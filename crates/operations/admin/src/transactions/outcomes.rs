//! The outcomes of the transactions of records that were read with `read_uncommitted`.
//!
//! Brokers name aborted transactions only to readers of committed records. So the records are read again in that way: one that
//! is missing below the last stable offset was aborted.

use std::{collections::BTreeMap, time::Duration};

use chronik_client::{
    Client, ConsumedRecord, Fetched, Isolation, PartitionName, Range, ReadOptions, Reader,
};
use chronik_types::Monotonic;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Result, extent};

/// A record that is further ahead begins a new read, so that rare matches do not cause a second search of the topic.
const GAP_OFFSETS_MAX: i64 = 1_000;
/// The time for which a last stable offset counts as current. A large open transaction then needs few requests.
const STABLE_END_AGE_MAX: Duration = Duration::from_millis(50);

/// What became of the transaction of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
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
        let mut sorted: Vec<_> = records.iter().filter(|record| record.is_transactional).collect();
        sorted.sort_by_key(|record| (&record.partition, record.offset));

        let mut lookups = FuturesUnordered::new();
        for of_partition in sorted.chunk_by(|a, b| a.partition == b.partition) {
            lookups.push(look_up_in_order(client, of_partition.iter().map(|one| **one).collect()));
        }
        while let Some(found) = lookups.next().await {
            self.0.extend(found?.0);
        }
        Ok(())
    }
}

async fn look_up_in_order(client: &Client, records: Vec<&ConsumedRecord>) -> Result<Outcomes> {
    let mut reader = OutcomeReader::new(client.clone());
    let mut found = Outcomes::default();
    for record in records {
        if let Some(outcome) = reader.outcome_of(record).await? {
            found.0.insert((record.partition.clone(), record.offset), outcome);
        }
    }
    Ok(found)
}

/// Finds the outcomes of any number of records. If their offsets rise in each partition, it reads each batch once.
pub struct OutcomeReader {
    client: Client,
    stable_ends: BTreeMap<PartitionName, StableEnd>,
    reads: BTreeMap<PartitionName, CommittedRead>,
}

#[derive(Clone, Copy)]
struct StableEnd {
    /// `None` for a partition without a leader.
    offset: Option<i64>,
    read_at: Monotonic,
}

/// A read of the committed records of one partition, with its last response.
struct CommittedRead {
    reader: Reader,
    end: i64,
    /// The offsets that the response covers.
    covered: std::ops::Range<i64>,
    /// The offsets of its records; `None` if they were deleted meanwhile, so that their absence proves nothing.
    committed: Option<Vec<i64>>,
}

impl OutcomeReader {
    /// Takes a client that is only used for reading.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client, stable_ends: BTreeMap::new(), reads: BTreeMap::new() }
    }

    /// `None` for a record without a transaction. The caller can stop waiting at any time.
    ///
    /// # Errors
    /// See [`crate::Error`].
    pub async fn outcome_of(
        &mut self,
        record: &ConsumedRecord,
    ) -> Result<Option<TransactionOutcome>> {
        let ConsumedRecord { partition, offset, is_transactional, .. } = record;
        if !is_transactional {
            return Ok(None);
        }
        let Some(end) = self.stable_end(partition, *offset).await? else {
            return Ok(Some(TransactionOutcome::Unknown));
        };
        if *offset >= end {
            return Ok(Some(TransactionOutcome::Pending));
        }

        if self.reads.get(partition).is_some_and(|read| !read.reaches(*offset)) {
            self.reads.remove(partition);
        }
        let begin = || CommittedRead::new(&self.client, partition, *offset, end);
        let read = self.reads.entry(partition.clone()).or_insert_with(begin);
        read.outcome_at(partition, *offset).await.map(Some)
    }

    async fn stable_end(&mut self, partition: &PartitionName, offset: i64) -> Result<Option<i64>> {
        let clock = &self.client.env().clock;
        if let Some(known) = self.stable_ends.get(partition)
            && (known.offset > Some(offset)
                || clock.monotonic().since(known.read_at) < STABLE_END_AGE_MAX)
        {
            return Ok(known.offset);
        }

        let partitions = std::slice::from_ref(partition);
        let extents = extent::read(&self.client, partitions, Isolation::ReadCommitted).await?;
        let offset = extents.get(partition).and_then(|extent| extent.end);
        self.stable_ends
            .insert(partition.clone(), StableEnd { offset, read_at: clock.monotonic() });
        Ok(offset)
    }
}

impl CommittedRead {
    fn new(client: &Client, partition: &PartitionName, from: i64, end: i64) -> Self {
        let range = Range { partition: partition.clone(), from, end: Some(end) };
        let options = ReadOptions { isolation: Isolation::ReadCommitted, ..ReadOptions::default() };
        let reader = Reader::with_connections_of(client.clone(), vec![range], options);
        Self { reader, end, covered: from..from, committed: None }
    }

    fn reaches(&self, offset: i64) -> bool {
        let limit = self.covered.end.saturating_add(GAP_OFFSETS_MAX).min(self.end);
        (self.covered.start..limit).contains(&offset)
    }

    async fn outcome_at(
        &mut self,
        partition: &PartitionName,
        offset: i64,
    ) -> Result<TransactionOutcome> {
        while offset >= self.covered.end {
            self.committed = match self.reader.next().await? {
                Some(Fetched::Records { records, .. }) => {
                    Some(records.iter().map(|record| record.offset).collect())
                }
                Some(Fetched::Reset { .. }) | None => None,
            };
            self.covered = self.covered.end..self.reader.next_offset(partition).unwrap_or(self.end);
        }

        Ok(match &self.committed {
            Some(offsets) if offsets.binary_search(&offset).is_ok() => {
                TransactionOutcome::Committed
            }
            Some(_) => TransactionOutcome::Aborted,
            None => TransactionOutcome::Unknown,
        })
    }
}
