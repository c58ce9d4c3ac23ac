//! Appends: check the producer state, assign offsets, submit to the journal and publish to readers,
//! in one step.
//!
//! **Invariants**
//! - Append capacity is reserved before offsets are assigned. After that, an append cannot fail.
//! - The producer state changes together with the log, so a duplicate gets the original offset even
//!   if the first append is not durable yet.
//! - A batch is stored as it was received, except for the base offset and the leader epoch.
//!
//! **Not here:** validation of batches (`chronik-protocol`), waiting for durability and replicas
//! (`broker`).

pub(crate) mod admission;
pub(crate) mod backpressure;
pub(crate) mod direct_write;
pub(crate) mod heavy_topics;
mod route;
pub(crate) mod write_caching;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_protocol::batch::{
    BatchHeader, EndTransactionMarker, TimestampType, assign_base_offset, batches, records,
};
use chronik_protocol::validate::ValidBatch;
use chronik_types::{LeaderEpoch, Offset, Timestamp, TransactionProtocol};

use self::route::{Route, Situation};
use crate::append::admission::{AppendPermit, MemoryReservation};
use crate::append::direct_write::WithheldAppend;
use crate::append::write_caching::WriteCaching;
use crate::error::{AppendError, StorageStopped};
use crate::log::tail::TailBatch;
use crate::log::{Log, LogState, WrittenLog};
use crate::producers::{AppendedMarker, Producers, SequenceCheck};

/// The source of an append, which determines the checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOrigin {
    /// A produce request of a client: sequence numbers, producer epochs and transactions are
    /// checked.
    Client,
    /// As [`Self::Client`], but a transaction can begin with the first sequence number of the producer's last batch.
    /// The caller has ruled out that the batch is a late copy of that one.
    ReusingClient,
    /// A coordinator of this cluster. Producer epochs and transactions of offset commits are
    /// checked; they have no sequence numbers.
    Coordinator,
    /// A transaction marker.
    Marker(MarkerChecks),
    /// A batch without a producer that was derived from all records of the log. It is appended only if the log still
    /// has exactly those.
    Conditional {
        /// The expected log end offset.
        end: Offset,
        /// The expected leader epoch of the offset before `end`.
        last_epoch: LeaderEpoch,
    },
}

/// What distinguishes a new transaction marker from a late copy of an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkerChecks {
    /// The offset of the Prepare record in the log of the coordinator; `None` for a manual abort.
    pub prepare_offset: Option<Offset>,
    /// In version 2, the end of each transaction increments the producer epoch.
    pub protocol: TransactionProtocol,
}

/// The result of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendInfo {
    /// Offset of the first record.
    pub base_offset: Offset,
    /// Offset of the last record.
    pub last_offset: Offset,
    /// The log start offset.
    pub log_start: Offset,
    /// The time of the append if the topic uses LogAppendTime; [`Timestamp::NONE`] otherwise.
    pub log_append_time: Timestamp,
    /// The log already contained the batch or the marker; the offsets are those of the first append.
    pub duplicate: bool,
}

/// A batch with its assigned offsets.
struct PreparedBatch {
    header: BatchHeader,
    bytes: Bytes,
    charge: usize,
}

impl Log {
    /// Appends a validated batch as the leader in `epoch`. The batch is readable when this returns;
    /// the listener reports when it is durable. The first append of an idempotent producer after a
    /// start can read the producer state from disk, and a retry in a transaction can read its original.
    ///
    /// # Errors
    /// See [`AppendError`]. Nothing has been written in this case.
    pub fn append_as_leader(
        self: &Arc<Self>,
        permit: &mut AppendPermit,
        batch: ValidBatch,
        epoch: LeaderEpoch,
        origin: AppendOrigin,
    ) -> Result<AppendInfo, AppendError> {
        let marker = parse_marker(&batch.header, &batch.batch);
        let mut state = self.lock();
        if batch.header.is_idempotent() || state.config.write_caching != WriteCaching::Off {
            state = self.load_producers(state)?;
        }
        let (mut state, has_stored_records) = match origin {
            AppendOrigin::Client | AppendOrigin::ReusingClient => {
                self.compare_with_stored(state, &batch.header, &batch.batch)?
            }
            _ => (state, false),
        };
        let checked =
            LeaderAppend { header: &batch.header, has_stored_records, marker, epoch, origin };
        if let Some(duplicate) = self.check(&mut state, &checked)? {
            return Ok(duplicate);
        }
        let (base, last) = next_offsets(&state, &batch.header)?;
        let header = BatchHeader { base_offset: base, leader_epoch: epoch, ..batch.header };
        let mut bytes = batch.batch;
        assign_base_offset(&mut bytes, base, epoch);
        let prepared = PreparedBatch::new(header, bytes.freeze(), permit);
        let appended = AppendInfo {
            base_offset: base,
            last_offset: last,
            log_start: state.offsets.start(),
            log_append_time: append_time(&header, header.max_timestamp),
            duplicate: false,
        };
        let is_acknowledged = self.append_prepared(&mut state, permit, vec![(prepared, marker)])?;
        if let (AppendOrigin::Marker(checks), Some(marker)) = (origin, marker) {
            state.remember_marker(&header, marker, checks);
        }
        self.finish_append(state, is_acknowledged);
        Ok(appended)
    }

    /// Appends batches that already have offsets and epochs: entries of the metadata log, or
    /// batches from the leader. Either all or none of them become durable.
    ///
    /// # Errors
    /// See [`AppendError`]. Nothing has been written in this case.
    pub fn append_at(
        self: &Arc<Self>,
        permit: &mut AppendPermit,
        bytes: impl Into<Bytes>,
    ) -> Result<AppendInfo, AppendError> {
        let bytes = bytes.into();
        let mut state = self.lock();
        if state.config.write_caching == WriteCaching::All {
            // Without the producer state, the batches are acknowledged when they are durable.
            state = self.load_producers(state).unwrap_or_else(|_| self.lock());
        }
        state.check_appendable()?;
        let mut next = state.offsets.end();
        let mut epoch = state.epochs.latest().unwrap_or(LeaderEpoch::NONE);
        let mut prepared = Vec::new();
        let mut batch_iter = batches(&bytes);
        for batch in batch_iter.by_ref() {
            let (header, slice) = batch.map_err(|_| AppendError::Malformed)?;
            if header.base_offset != next {
                return Err(AppendError::NotContiguous { end: next, found: header.base_offset });
            }
            if header.leader_epoch < epoch {
                let found = header.leader_epoch;
                return Err(AppendError::StaleEpoch { current: epoch, found });
            }
            if header.last_offset_delta < 0 || header.last_offset().0 == i64::MAX {
                return Err(AppendError::Malformed);
            }
            (next, epoch) = (header.next_offset(), header.leader_epoch);
            let marker = parse_marker(&header, slice);
            prepared.push((PreparedBatch::new(header, bytes.slice_ref(slice), permit), marker));
        }
        let (Some((first, _)), Some((last, _))) = (prepared.first(), prepared.last()) else {
            return Err(AppendError::Malformed);
        };
        if !batch_iter.rest().is_empty() {
            return Err(AppendError::Malformed);
        }
        let appended = AppendInfo {
            base_offset: first.header.base_offset,
            last_offset: last.header.last_offset(),
            log_start: state.offsets.start(),
            log_append_time: append_time(&last.header, last.header.max_timestamp),
            duplicate: false,
        };
        let is_acknowledged = self.append_prepared(&mut state, permit, prepared)?;
        self.finish_append(state, is_acknowledged);
        Ok(appended)
    }

    /// Checks an append of the leader. Returns the original append if the batch is a duplicate.
    fn check(
        &self,
        state: &mut LogState,
        append: &LeaderAppend<'_>,
    ) -> Result<Option<AppendInfo>, AppendError> {
        state.check_appendable()?;
        if let Some(current) = state.epochs.latest().filter(|current| append.epoch < *current) {
            return Err(AppendError::StaleEpoch { current, found: append.epoch });
        }
        if let AppendOrigin::Conditional { end, last_epoch } = append.origin
            && (end != state.offsets.end()
                || state.epochs.contradicts(last_epoch, Offset(end.0.saturating_sub(1))))
        {
            return Err(AppendError::ConditionFailed);
        }
        if !append.header.is_idempotent() {
            return Ok(None);
        }
        let now = self.shared.env.clock.wall().0;
        let loaded = state.written.as_mut().and_then(|written| written.producers.loaded_mut());
        if let Some(producers) = loaded
            && matches!(append.origin, AppendOrigin::Client | AppendOrigin::ReusingClient)
        {
            let count_max = self.shared.options.producers_per_log_max;
            producers.make_room(append.header.producer_id, now, count_max)?;
        }
        state.check_producer(append, now)
    }

    /// Publishes the batches to readers, and submits them to the journal unless the log withholds appends.
    /// Returns whether they are acknowledged at once.
    fn append_prepared(
        self: &Arc<Self>,
        state: &mut LogState,
        permit: &mut AppendPermit,
        prepared: Vec<(PreparedBatch, Option<EndTransactionMarker>)>,
    ) -> Result<bool, AppendError> {
        if self.shared.is_stopped() {
            return Err(StorageStopped.into());
        }

        let bytes = prepared.iter().map(|(prepared, _)| prepared.bytes.len()).sum();
        let (reservation, mut memory) = self.shared.admission.take(permit, bytes)?;
        memory.resize(prepared.iter().map(|(prepared, _)| prepared.charge).sum());

        // Nothing can fail from here on.
        let is_heavy = self.count_append(permit, bytes);
        let awaits_direct_write = self.withholds_append(state, bytes, is_heavy);
        let is_first = state.written.is_none();
        let base = state.offsets.end();
        self.publish(state, prepared, memory);
        let end = state.offsets.end();
        assert!(base < end, "an append to {self:?} has records");

        let written = state.written_after_append();
        // Withheld appends can still go to the journal, and a small one after them must not make them all light.
        written.is_heavy = is_heavy || (written.is_heavy && !written.withheld.is_empty());

        let is_acknowledged = self.acknowledge_early(state, base);
        let caching = if is_acknowledged { state.config.write_caching } else { WriteCaching::Off };
        let cached_time = self.cached_time(state);
        let written = state.written_after_append();
        match route::choose(Situation { caching, is_first, awaits_direct_write }) {
            Route::Journal => {
                self.shared.journal_append(reservation, self.class, written, base, end)
            }
            Route::Withheld => {
                self.withhold(written, WithheldAppend { base, end, reservation, due: None })
            }
            Route::Cached => {
                let due = Some(self.shared.env.clock.monotonic().after(cached_time));
                self.withhold(written, WithheldAppend { base, end, reservation, due });
            }
        }
        Ok(is_acknowledged)
    }

    /// Adds the batches to the tail and to the producer state.
    fn publish(
        self: &Arc<Self>,
        state: &mut LogState,
        prepared: Vec<(PreparedBatch, Option<EndTransactionMarker>)>,
        memory: MemoryReservation,
    ) {
        let written = match &mut state.written {
            Some(written) => {
                written.memory.merge(memory);
                written
            }
            none => {
                let id = self.shared.journal.new_log(self.partition);
                // Registered before the submission, so that the completion finds the log.
                self.shared.register(id, self);
                none.insert(Box::new(WrittenLog::new(id, memory, state.offsets.start())))
            }
        };

        let now = self.shared.env.clock.wall().0;
        for (prepared, marker) in prepared {
            let header = prepared.header;
            assert_eq!(header.base_offset, state.offsets.end(), "a batch begins at the log end");
            assert!(
                state.epochs.latest().is_none_or(|latest| header.leader_epoch >= latest),
                "the leader epochs of {} decrease at {header:?}",
                self.partition
            );

            state.epochs.assign(header.leader_epoch, header.base_offset);
            state.offsets.advance_end(header.next_offset());
            written.tail.push(TailBatch::new(&header, prepared.bytes, prepared.charge));
            if header.is_idempotent() {
                written.apply_to_producers(&header, marker, now);
                state.verifications.on_append(&header);
            }
        }

        if let Some(producers) = written.producers.loaded_mut() {
            producers.evict_idle(self.shared.options.producers_per_log_max);
        }
    }

    /// Acknowledges the append from `base` on before it is durable, if `write.caching` allows that. Returns whether it does.
    fn acknowledge_early(&self, state: &mut LogState, base: Offset) -> bool {
        let durable = state.offsets.durable();
        state.written_after_append().caching.sync_deadlines.keep_unsynced(durable, base);
        if !self.acknowledges_unsynced(state) {
            return false;
        }

        if state.config.write_caching == WriteCaching::All {
            state.offsets.cache_all();
        }
        if state.config.has_flush_time() {
            let due = self.shared.env.clock.monotonic().after(self.cached_time(state));
            let deadline = due.after(state.config.flush_time);
            let end = state.offsets.end();
            state.written_after_append().caching.sync_deadlines.push(end, deadline);
        }
        true
    }

    /// The time for which a cached append stays only in memory.
    fn cached_time(&self, state: &LogState) -> Duration {
        self.shared.options.cached_time.min(state.config.flush_time)
    }

    fn finish_append(&self, state: parking_lot::MutexGuard<'_, LogState>, is_acknowledged: bool) {
        let end = state.offsets.end();
        drop(state);
        if is_acknowledged {
            // Cached appends cause no group of the journal, after which this is checked otherwise.
            if self.shared.cache_is_filling() {
                self.shared.request_flush();
            }
            self.notify_durable(end);
        }
    }
}

impl LogState {
    fn written_after_append(&mut self) -> &mut WrittenLog {
        let Some(written) = &mut self.written else { unreachable!("an append creates this state") };
        written
    }

    /// Checks a batch of a producer. Returns the original append if the batch is a duplicate.
    fn check_producer(
        &mut self,
        append: &LeaderAppend<'_>,
        now: i64,
    ) -> Result<Option<AppendInfo>, AppendError> {
        let LeaderAppend { header, has_stored_records, marker, epoch, origin } = *append;
        let loaded = self.written.as_mut().and_then(|written| written.producers.loaded_mut());
        if let Some(producers) = loaded {
            producers.expire_one(header.producer_id, now, self.config.producer_id_expiration_ms);
        }

        let unknown = Producers::default();
        let loaded = self.written.as_ref().and_then(|written| written.producers.loaded());
        let producers = loaded.unwrap_or(&unknown);
        let duplicate = |base_offset, last_offset, timestamp| AppendInfo {
            base_offset,
            last_offset,
            log_start: self.offsets.start(),
            log_append_time: append_time(header, timestamp),
            duplicate: true,
        };
        match (origin, marker) {
            (AppendOrigin::ReusingClient, _) if producers.begins_with_last_sequence(header) => {}
            (AppendOrigin::Client | AppendOrigin::ReusingClient, _) => {
                let checked = producers.check_sequence(header, has_stored_records)?;
                if let SequenceCheck::Duplicate(first) = checked {
                    let (base, last) = (first.base_offset(), first.last_offset);
                    return Ok(Some(duplicate(base, last, first.timestamp)));
                }
            }
            (AppendOrigin::Marker(checks), Some(marker)) => {
                let existing = producers.check_marker(header, marker, checks)?;
                return Ok(existing.map(|at| duplicate(at, at, header.max_timestamp)));
            }
            (AppendOrigin::Coordinator | AppendOrigin::Conditional { .. }, _) => {}
            (AppendOrigin::Marker(_), None) => return Ok(None),
        }
        if header.attributes.is_transactional()
            && !producers.has_open_transaction(header.producer_id, header.producer_epoch)?
        {
            let is_known = producers.contains(header.producer_id);
            self.verifications.check(header, epoch, is_known)?;
        }
        Ok(None)
    }

    fn remember_marker(
        &mut self,
        header: &BatchHeader,
        marker: EndTransactionMarker,
        checks: MarkerChecks,
    ) {
        let Some(prepare_offset) = checks.prepare_offset else { return };
        let loaded = self.written.as_mut().and_then(|written| written.producers.loaded_mut());
        if let Some(producers) = loaded {
            let coordinator_epoch = marker.coordinator_epoch;
            let offset = header.base_offset;
            let marker = AppendedMarker { coordinator_epoch, prepare_offset, offset };
            producers.remember_marker(header.producer_id, marker);
        }
    }
}

/// An append of the leader before offsets are assigned.
struct LeaderAppend<'a> {
    header: &'a BatchHeader,
    /// Whether it has the records of the stored batch with its sequence numbers.
    has_stored_records: bool,
    marker: Option<EndTransactionMarker>,
    epoch: LeaderEpoch,
    origin: AppendOrigin,
}

impl PreparedBatch {
    fn new(header: BatchHeader, bytes: Bytes, permit: &AppendPermit) -> Self {
        // A slice that is less than half of the request would keep the whole buffer allocated, so
        // it gets its own allocation.
        let len = bytes.len();
        if len.saturating_mul(2) < permit.requested_bytes() {
            Self { header, bytes: Bytes::copy_from_slice(&bytes), charge: len }
        } else {
            Self { header, bytes, charge: len.max(permit.requested_bytes()) }
        }
    }
}

/// First and last offset of a batch that is appended next.
fn next_offsets(state: &LogState, header: &BatchHeader) -> Result<(Offset, Offset), AppendError> {
    if header.last_offset_delta < 0 {
        return Err(AppendError::Malformed);
    }
    let base = state.offsets.end();
    // The next offset must exist too: it becomes the log end offset.
    match base.checked_add(i64::from(header.last_offset_delta)) {
        Some(last) if last.0 < i64::MAX => Ok((base, last)),
        _ => Err(AppendError::OffsetsExhausted),
    }
}

fn append_time(header: &BatchHeader, timestamp: i64) -> Timestamp {
    match header.attributes.timestamp_type() {
        TimestampType::LogAppendTime => Timestamp(timestamp),
        TimestampType::CreateTime => Timestamp::NONE,
    }
}

/// Limit for decompressing a marker, which has ten bytes of key and value.
const MARKER_BYTES_MAX: usize = 4 << 10;

/// The transaction marker in a control batch of a producer; `None` for other batches.
pub(crate) fn parse_marker(header: &BatchHeader, batch: &[u8]) -> Option<EndTransactionMarker> {
    if !header.attributes.is_control() || !header.is_idempotent() {
        return None;
    }
    let records = records(batch, MARKER_BYTES_MAX).ok()?;
    let first = records.iter().next()?.ok()?;
    EndTransactionMarker::parse(first.key?, first.value?)
}
