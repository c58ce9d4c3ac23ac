//! Producer state of a log: sequence numbers, epochs and open transactions (KIP-98, KIP-360).
//!
//! The leader checks a batch and then applies it. Recovery, flushes and followers only apply
//! batches, with the same function. No file access.
//!
//! **Invariants**
//! - The state contains the last [`BATCHES_KEPT`] batches of each producer's current epoch, oldest
//!   first.
//! - The first offset of an open transaction is at or below the offsets of all its records.
//! - Only a marker or a truncation removes an open transaction.
//!
//! **Not here:** the state on disk (`producers::snapshot`), the verification of transactions
//! (`producers::verification`).

pub(crate) mod loader;
pub(crate) mod repeated_batch;
pub(crate) mod snapshot;
pub(crate) mod state;
pub(crate) mod transactions;
pub(crate) mod verification;

use std::collections::{BTreeMap, BTreeSet};

use chronik_protocol::batch::{BatchHeader, EndTransactionMarker as Marker, TransactionResult};
use chronik_types::{Offset, ProducerEpoch, ProducerId, TransactionProtocol};

use crate::append::MarkerChecks;
use crate::error::AppendError;
use crate::mutations;

/// Maximum number of batches in flight per producer (`max.in.flight.requests.per.connection`).
pub(crate) const BATCHES_KEPT: usize = 5;
/// After this idle time a producer can be forgotten for a new one. Clients retry a batch for at most five minutes by
/// default.
const REPLACEABLE_AFTER_MS: i64 = 300_000;
/// The time between two searches for such producers.
const SEARCH_INTERVAL_MS: u64 = 1_000;

/// The sequence numbers and offsets of a producer's batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BatchMetadata {
    /// Sequence of its first record.
    pub first_sequence: i32,
    /// Sequence of its last record.
    pub last_sequence: i32,
    /// Offset of its last record.
    pub last_offset: Offset,
    /// Last offset minus base offset.
    pub offset_delta: i32,
    /// Maximum timestamp, in milliseconds.
    pub timestamp: i64,
}

impl BatchMetadata {
    /// Offset of its first record.
    #[must_use]
    pub fn base_offset(&self) -> Offset {
        Offset(self.last_offset.0.saturating_sub(i64::from(self.offset_delta)))
    }
}

/// The state of one producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProducerEntry {
    pub(crate) epoch: ProducerEpoch,
    /// Batches of the current epoch, oldest first, at most [`BATCHES_KEPT`].
    pub(crate) batches: Vec<BatchMetadata>,
    /// The maximum timestamp of its batches, in milliseconds.
    pub(crate) last_timestamp: i64,
    /// The time of its last append by the clock of this broker, or of reading the batch again. The
    /// expiration uses this time, because the timestamps of an active producer can be years old.
    pub(crate) last_seen: i64,
    /// Epoch of the coordinator that wrote the last marker; -1 if there is none.
    pub(crate) coordinator_epoch: i32,
    /// First offset of the open transaction.
    pub(crate) transaction_start: Option<Offset>,
    /// The last marker, if this leader appended it for a transaction coordinator. Only in memory:
    /// after a restart, a repeated marker is appended again, which is harmless.
    pub(crate) last_marker: Option<AppendedMarker>,
    /// Whether the last marker was an abort that has kept the epoch, so that batches of that transaction can arrive
    /// late. A snapshot does not tell, so this is true until the first marker after it.
    pub(crate) can_follow_abort: bool,
}

/// A marker that this leader appended for a transaction coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AppendedMarker {
    pub(crate) coordinator_epoch: i32,
    /// The offset of the Prepare record in the log of the coordinator.
    pub(crate) prepare_offset: Offset,
    /// The offset of the marker in this log.
    pub(crate) offset: Offset,
}

impl ProducerEntry {
    fn new(epoch: ProducerEpoch) -> Self {
        Self {
            epoch,
            batches: Vec::new(),
            last_timestamp: -1,
            last_seen: -1,
            coordinator_epoch: -1,
            transaction_start: None,
            last_marker: None,
            can_follow_abort: false,
        }
    }

    /// The next expected sequence number; 0 if the epoch has no batch.
    fn next_sequence(&self) -> i32 {
        match self.batches.last() {
            Some(last) if last.last_sequence < i32::MAX => last.last_sequence + 1,
            _ => 0,
        }
    }

    /// The stored batch whose first sequence number a transactional batch has. After a reuse of that number, it is the
    /// newest one.
    fn batch_like(&self, header: &BatchHeader) -> Option<&BatchMetadata> {
        if !header.attributes.is_transactional() || header.producer_epoch != self.epoch {
            return None;
        }
        self.batches.iter().rfind(|batch| batch.first_sequence == header.base_sequence)
    }

    /// Whether a batch with this header can be a retry of `stored`, as far as the headers tell.
    fn can_be_retry(&self, stored: &BatchMetadata, header: &BatchHeader) -> bool {
        let is_open = self.transaction_start.is_some_and(|start| start <= stored.last_offset);
        is_open && stored.last_sequence == header.last_sequence()
    }

    fn expired(&self, now: i64, expiration_ms: i64) -> bool {
        self.transaction_start.is_none() && now.saturating_sub(self.last_seen) >= expiration_ms
    }
}

/// The state of one producer, for DescribeProducers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerSummary {
    /// The producer.
    pub producer_id: ProducerId,
    /// The current epoch.
    pub epoch: ProducerEpoch,
    /// The last sequence number; -1 if the epoch has no batch.
    pub last_sequence: i32,
    /// The maximum timestamp of its batches, in milliseconds.
    pub last_timestamp: i64,
    /// Epoch of the coordinator that wrote the last marker; -1 if there is none.
    pub coordinator_epoch: i32,
    /// First offset of the open transaction.
    pub transaction_start: Option<Offset>,
}

/// A transaction that a marker has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EndedTransaction {
    pub(crate) producer_id: ProducerId,
    pub(crate) first: Offset,
    /// The offset of the marker.
    pub(crate) last: Offset,
    pub(crate) aborted: bool,
}

/// The result of checking a client's batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SequenceCheck {
    Next,
    /// The log already contains the batch, with these offsets.
    Duplicate(BatchMetadata),
}

/// The producer state of one log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Producers {
    by_id: BTreeMap<i64, ProducerEntry>,
    /// First offset and producer ID of each open transaction.
    open: BTreeSet<(Offset, i64)>,
    /// The time of the last search for producers that can be replaced.
    searched_at: i64,
}

impl Producers {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (i64, &ProducerEntry)> {
        self.by_id.iter().map(|(id, producer)| (*id, producer))
    }

    pub(crate) fn insert(&mut self, id: i64, producer: ProducerEntry) {
        self.open.extend(producer.transaction_start.map(|start| (start, id)));
        self.by_id.insert(id, producer);
    }

    /// The state of the producer of a batch; `None` if it is unknown.
    ///
    /// # Errors
    /// If the log contains a newer epoch of the producer.
    fn producer_of(
        &self,
        id: ProducerId,
        epoch: ProducerEpoch,
    ) -> Result<Option<&ProducerEntry>, AppendError> {
        let producer = self.by_id.get(&id.0);
        match producer.filter(|producer| epoch < producer.epoch) {
            Some(newer) => {
                Err(AppendError::InvalidProducerEpoch { current: newer.epoch.0, found: epoch.0 })
            }
            None => Ok(producer),
        }
    }

    /// Whether a producer has an open transaction in this epoch.
    ///
    /// # Errors
    /// If the log contains a newer epoch of the producer, or an open transaction of an older one,
    /// which the batch must not join.
    pub(crate) fn has_open_transaction(
        &self,
        id: ProducerId,
        epoch: ProducerEpoch,
    ) -> Result<bool, AppendError> {
        let producer = self.producer_of(id, epoch)?;
        match producer.filter(|producer| producer.transaction_start.is_some()) {
            Some(open) if open.epoch != epoch && !mutations::join_older_transaction() => {
                Err(AppendError::InvalidTxnState)
            }
            open => Ok(open.is_some()),
        }
    }

    /// The epoch of the coordinator that wrote the last marker of a producer; -1 if there is none.
    pub(crate) fn coordinator_epoch(&self, id: ProducerId) -> i32 {
        self.by_id.get(&id.0).map_or(-1, |producer| producer.coordinator_epoch)
    }

    /// Whether this producer has an open transaction, in any epoch.
    pub(crate) fn is_in_transaction(&self, id: ProducerId) -> bool {
        self.by_id.get(&id.0).is_some_and(|producer| producer.transaction_start.is_some())
    }

    /// Whether the state contains this producer.
    pub(crate) fn contains(&self, id: ProducerId) -> bool {
        self.by_id.contains_key(&id.0)
    }

    /// The batch of the open transaction of which a batch with this header can be a retry.
    pub(crate) fn original_of(&self, header: &BatchHeader) -> Option<BatchMetadata> {
        let producer = self.by_id.get(&header.producer_id.0)?;
        producer.batch_like(header).filter(|stored| producer.can_be_retry(stored, header)).copied()
    }

    /// The last batch of a producer, if a transactional batch with this header has its first sequence number.
    pub(crate) fn last_batch_like(&self, header: &BatchHeader) -> Option<BatchMetadata> {
        let producer = self.by_id.get(&header.producer_id.0)?;
        producer.batch_like(header).filter(|like| producer.batches.last() == Some(like)).copied()
    }

    /// Whether a batch with this header begins a transaction with the first sequence number of the batch before it.
    pub(crate) fn begins_with_last_sequence(&self, header: &BatchHeader) -> bool {
        self.last_batch_like(header).is_some() && !self.is_in_transaction(header.producer_id)
    }

    /// Whether a batch with this header repeats a stored one, behind which are batches that can be late.
    pub(crate) fn precedes_suspect_batches(&self, header: &BatchHeader) -> bool {
        let Some(producer) = self.by_id.get(&header.producer_id.0) else { return false };
        let is_followed = |stored: &BatchMetadata| producer.batches.last() != Some(stored);
        producer.can_follow_abort && producer.batch_like(header).is_some_and(is_followed)
    }

    /// Checks the producer epoch and the sequence numbers of a client's batch. `has_stored_records` tells whether it has
    /// the records of the batch that [`Self::original_of`] returns.
    pub(crate) fn check_sequence(
        &self,
        header: &BatchHeader,
        has_stored_records: bool,
    ) -> Result<SequenceCheck, AppendError> {
        // An unknown producer can start at any sequence number: its state can have expired or been
        // deleted.
        let Some(producer) = self.producer_of(header.producer_id, header.producer_epoch)? else {
            return Ok(SequenceCheck::Next);
        };
        let same_epoch = header.producer_epoch == producer.epoch;
        let (first, last) = (header.base_sequence, header.last_sequence());
        // After an abort, librdkafka reuses the sequence numbers of a batch whose response was lost. If the new records
        // were acknowledged as a duplicate, the next transaction would commit without them.
        if producer.batch_like(header).is_some() && !has_stored_records {
            return Err(AppendError::SequenceOfEndedTransaction {
                producer_id: header.producer_id.0,
                found: first,
            });
        }
        let is_same = |b: &&BatchMetadata| b.first_sequence == first && b.last_sequence == last;
        if same_epoch && let Some(batch) = producer.batches.iter().rfind(is_same) {
            return Ok(SequenceCheck::Duplicate(*batch));
        }
        let expected = if same_epoch { producer.next_sequence() } else { 0 };
        if first != expected {
            return Err(AppendError::OutOfOrderSequence {
                producer_id: header.producer_id.0,
                expected,
                found: first,
            });
        }
        if producer.transaction_start.is_some() && !header.attributes.is_transactional() {
            return Err(AppendError::InvalidTxnState);
        }
        Ok(SequenceCheck::Next)
    }

    /// Checks the epochs of a transaction marker. Returns the offset of the existing marker if this
    /// one is a repetition. A marker without an open transaction is valid, because the log of the
    /// next leader can contain the transaction.
    pub(crate) fn check_marker(
        &self,
        header: &BatchHeader,
        marker: Marker,
        checks: MarkerChecks,
    ) -> Result<Option<Offset>, AppendError> {
        let known = self.by_id.get(&header.producer_id.0);
        let is_open = known.is_some_and(|producer| producer.transaction_start.is_some());
        if !is_open && mutations::skip_markers_without_transaction() {
            return Ok(Some(Offset::ZERO));
        }
        let Some(producer) = known else { return Ok(None) };
        if marker.coordinator_epoch < producer.coordinator_epoch {
            return Err(AppendError::TransactionCoordinatorFenced {
                current: producer.coordinator_epoch,
                found: marker.coordinator_epoch,
            });
        }
        let is_repetition = |last: &AppendedMarker| {
            last.coordinator_epoch == marker.coordinator_epoch
                && checks.prepare_offset.is_some_and(|offset| offset <= last.prepare_offset)
        };
        let repeated = producer.last_marker.filter(is_repetition);
        if let Some(last) = repeated.filter(|_| !mutations::ignore_prepare_offset()) {
            return Ok(Some(last.offset));
        }
        let requires_new_epoch = checks.protocol == TransactionProtocol::V2
            && (is_open || mutations::reject_repeated_markers());
        let oldest = producer.epoch.0.saturating_add(i16::from(requires_new_epoch));
        if header.producer_epoch.0 < oldest {
            return Err(AppendError::InvalidProducerEpoch {
                current: producer.epoch.0,
                found: header.producer_epoch.0,
            });
        }
        Ok(None)
    }

    /// Remembers a marker that was appended for a transaction coordinator.
    pub(crate) fn remember_marker(&mut self, id: ProducerId, marker: AppendedMarker) {
        if let Some(producer) = self.by_id.get_mut(&id.0) {
            producer.last_marker = Some(marker);
        }
    }

    /// Applies a batch with assigned offsets. `now` is the time of the append, or of reading the
    /// batch again. Returns the transaction that a marker has ended.
    pub(crate) fn apply(
        &mut self,
        header: &BatchHeader,
        marker: Option<Marker>,
        now: i64,
    ) -> Option<EndedTransaction> {
        if !header.is_idempotent() {
            return None;
        }
        let id = header.producer_id.0;
        let epoch = header.producer_epoch;
        let producer = self.by_id.entry(id).or_insert_with(|| ProducerEntry::new(epoch));
        let has_same_epoch = producer.epoch == epoch;
        if !has_same_epoch {
            producer.epoch = epoch;
            producer.can_follow_abort = false;
            producer.batches.clear();
        }
        producer.last_timestamp = producer.last_timestamp.max(header.max_timestamp);
        producer.last_seen = producer.last_seen.max(now);
        if header.attributes.is_control() {
            let marker = marker?;
            producer.coordinator_epoch = marker.coordinator_epoch;
            producer.can_follow_abort = has_same_epoch && marker.result == TransactionResult::Abort;
            let first = producer.transaction_start.take()?;
            self.open.remove(&(first, id));
            return Some(EndedTransaction {
                producer_id: header.producer_id,
                first,
                last: header.last_offset(),
                aborted: marker.result == TransactionResult::Abort,
            });
        }
        if producer.batches.len() == BATCHES_KEPT {
            producer.batches.remove(0);
        }
        producer.batches.push(BatchMetadata {
            first_sequence: header.base_sequence,
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp: header.max_timestamp,
        });
        if header.attributes.is_transactional() && producer.transaction_start.is_none() {
            producer.transaction_start = Some(header.base_offset);
            self.open.insert((header.base_offset, id));
        }
        None
    }

    /// First offset of the oldest open transaction.
    pub(crate) fn first_open_transaction(&self) -> Option<Offset> {
        self.open.first().map(|(first, _)| *first)
    }

    /// The number of open transactions whose last record was appended before this time.
    pub(crate) fn transactions_idle_since(&self, time: i64) -> usize {
        let producers = self.open.iter().filter_map(|(_, id)| self.by_id.get(id));
        producers.filter(|producer| producer.last_seen < time).count()
    }

    /// Removes producers that have been idle for `expiration_ms` and have no open transaction.
    pub(crate) fn expire(&mut self, now: i64, expiration_ms: i64) {
        self.by_id.retain(|_, producer| !producer.expired(now, expiration_ms));
    }

    /// Removes this producer if it has expired.
    pub(crate) fn expire_one(&mut self, id: ProducerId, now: i64, expiration_ms: i64) {
        if self.by_id.get(&id.0).is_some_and(|producer| producer.expired(now, expiration_ms)) {
            self.by_id.remove(&id.0);
        }
    }

    /// Checks that the producer is known or that there are fewer than `count_max`, if necessary without the idle ones.
    ///
    /// # Errors
    /// If the state of an active producer would have to be removed. Its retries would be stored as duplicates.
    pub(crate) fn make_room(
        &mut self,
        id: ProducerId,
        now: i64,
        count_max: usize,
    ) -> Result<(), AppendError> {
        if self.by_id.len() < count_max || self.contains(id) {
            return Ok(());
        }
        if now.abs_diff(self.searched_at) >= SEARCH_INTERVAL_MS {
            self.searched_at = now;
            self.expire(now, REPLACEABLE_AFTER_MS);
        }
        match self.by_id.len() < count_max {
            true => Ok(()),
            false => Err(AppendError::TooManyProducers { count_max }),
        }
    }

    /// Removes the producers that have been idle for longest, down to `count_max`. Producers with
    /// an open transaction stay.
    pub(crate) fn evict_idle(&mut self, count_max: usize) {
        let excess = self.by_id.len().saturating_sub(count_max);
        if excess == 0 {
            return;
        }
        // Removes more than necessary, so that not every new producer causes a scan.
        let excess = excess + count_max / 16;
        let mut idle: Vec<(i64, i64)> = self
            .by_id
            .iter()
            .filter(|(_, producer)| producer.transaction_start.is_none())
            .map(|(id, producer)| (producer.last_seen, *id))
            .collect();
        idle.sort_unstable();
        for (_, id) in idle.into_iter().take(excess) {
            self.by_id.remove(&id);
        }
    }

    pub(crate) fn summaries(&self) -> Vec<ProducerSummary> {
        let summary = |(id, producer): (&i64, &ProducerEntry)| ProducerSummary {
            producer_id: ProducerId(*id),
            epoch: producer.epoch,
            last_sequence: producer.batches.last().map_or(-1, |batch| batch.last_sequence),
            last_timestamp: producer.last_timestamp,
            coordinator_epoch: producer.coordinator_epoch,
            transaction_start: producer.transaction_start,
        };
        self.by_id.iter().map(summary).collect()
    }
}
