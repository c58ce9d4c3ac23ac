//! Partition log: a sequence of batches that is durable through the journal and readable from
//! memory or from segments.
//!
//! **Invariants**
//! - One mutex serializes all changes to a log: append, truncation, start and completion of a
//!   flush. It is never held while a file is read or written.
//! - Records of a log enter the journal in the order in which they changed the state, because they
//!   are submitted under this mutex.
//! - A log that was never written has no journal ID, no file and no [`WrittenLog`].
//!
//! **Not here:** the order of the offsets (`log::offsets`), appends (`append`), reads (`read`, `read::lookup`),
//! truncation (`log::truncate`), writing of segments (`flush`), leadership (`broker`).

pub(crate) mod current_volume;
pub(crate) mod leader_epochs;
pub(crate) mod offsets;
pub(crate) mod size;
pub(crate) mod tail;
pub(crate) mod tickets;
pub(crate) mod truncate;
mod written;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use chronik_journal::{DurableRecord, JournalRecord, WriteClass};
use chronik_types::{LeaderEpoch, Offset, Purged, Timestamp, TopicPartition};
use parking_lot::{Condvar, Mutex, MutexGuard};

pub(crate) use self::written::WrittenLog;
use crate::append::write_caching::WriteCaching;
use crate::cleanup::failures::Cleanup;
use crate::config::LogConfig;
use crate::error::{AppendError, DiskError};
use crate::log::current_volume::CurrentVolume;
use crate::log::leader_epochs::LeaderEpochs;
use crate::log::offsets::Offsets;
use crate::mutations;
use crate::producers::verification::Verifications;
use crate::producers::{ProducerSummary, Producers};
use crate::volume::{SharedVolume, Volume};

/// Receives changes of the durable end offset and the log start offset of a log.
pub trait LogListener: Send + Sync {
    /// All records below `durable_end` are durable on this broker, or with `write.caching` at least
    /// in memory. Called without the lock of the log, in order, by the completions task; with
    /// `write.caching` also by the appending task. After a truncation or a reset, the same or a
    /// lower offset can follow.
    fn on_durable(&self, durable_end: Offset);

    /// Whether this replica applies `retention.ms` and `retention.bytes`. Otherwise its owner sets the log start offset.
    fn applies_retention(&self) -> bool {
        true
    }

    /// Retention has advanced the log start offset to `start`. Called without the lock of the log.
    fn on_start_moved(&self, start: Offset) {
        let _ = start;
    }

    /// Compaction is about to remove tombstones or transaction markers below `end`. Returns `false` if
    /// another replica is reading them. Called without the lock of the log, but while readers of its
    /// segments wait: the listener must not wait for them.
    fn on_purge(&self, end: Offset) -> bool {
        let _ = end;
        true
    }
}

/// The offsets of a log at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogOffsets {
    /// The log start offset: the first offset that can be read.
    pub start: Offset,
    /// The log end offset: the offset of the next record.
    pub end: Offset,
    /// The durable end offset: everything below it is synced to the local disk.
    pub durable: Offset,
    /// The high watermark: everything below it is on every in-sync replica.
    pub high_watermark: Offset,
    /// The last stable offset: everything below it belongs to no open transaction. At most the high
    /// watermark. `None` if it requires the producer state, which is on disk; see
    /// [`Log::last_stable_offset`].
    pub last_stable: Option<Offset>,
}

/// The offsets and the leader epoch that replicas compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogPosition {
    /// The log start offset.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The durable end offset, or with `write.caching=all` the end of the acknowledged records; [`Offset::UNKNOWN`]
    /// after a reset that is not durable yet.
    pub durable: Offset,
    /// The latest leader epoch; [`LeaderEpoch::NONE`] if there is none.
    pub last_epoch: LeaderEpoch,
    /// The tombstones and transaction markers that compaction has removed.
    pub purged: Purged,
    /// Everything below this offset has been compacted.
    pub compacted_end: Offset,
}

/// A partition log: batches that are durable through the journal, and read from memory or segments.
pub struct Log {
    pub(crate) shared: CurrentVolume,
    pub(crate) partition: TopicPartition,
    pub(crate) topic: Arc<str>,
    pub(crate) class: WriteClass,
    pub(crate) listener: Arc<dyn LogListener>,
    state: Mutex<LogState>,
    /// Notified when compaction has replaced segments.
    pub(crate) replaced: Condvar,
    /// Set by [`Log::store_high_watermark_later`], and cleared just before the high watermark is journaled.
    pub(crate) is_high_watermark_unstored: AtomicBool,
}

/// The state of a log that its mutex protects.
pub(crate) struct LogState {
    pub(crate) config: Arc<LogConfig>,
    pub(crate) offsets: Offsets,
    pub(crate) epochs: LeaderEpochs,
    pub(crate) verifications: Verifications,
    /// Deleted or closed: every operation fails.
    pub(crate) closed: bool,
    /// The base offset of a damaged segment that has made a flush fail.
    pub(crate) unflushable_segment: Option<Offset>,
    /// The offsets of the holds.
    pub(crate) holds: Vec<Offset>,
    /// See [`Log::set_reader_position`].
    pub(crate) reader_position: Offset,
    /// `None` until the first record is journaled.
    pub(crate) written: Option<Box<WrittenLog>>,
}

impl LogState {
    /// The last stable offset; `None` while the producer state is on disk, because any transaction
    /// can be open.
    pub(crate) fn last_stable(&self) -> Option<Offset> {
        let Some(written) = &self.written else { return Some(self.offsets.high_watermark()) };
        let first_open = match written.producers.loaded() {
            Some(producers) => producers.first_open_transaction(),
            None if mutations::stable_without_producers() => None,
            None => return None,
        };
        let stable = written.transactions.last_stable(first_open, self.offsets.high_watermark());
        Some(stable.max(self.offsets.start()))
    }

    fn offsets(&self) -> LogOffsets {
        LogOffsets {
            start: self.offsets.start(),
            end: self.offsets.end(),
            durable: self.offsets.durable(),
            high_watermark: self.offsets.high_watermark(),
            last_stable: self.last_stable(),
        }
    }

    pub(crate) fn check_appendable(&self) -> Result<(), AppendError> {
        if self.closed {
            return Err(AppendError::Closed);
        }
        if self.is_unflushable() { Err(AppendError::Damaged) } else { Ok(()) }
    }

    /// Whether damage prevents flushes. No repair follows for a segment that retention has removed.
    pub(crate) fn is_unflushable(&self) -> bool {
        let (Some(base), Some(written)) = (self.unflushable_segment, &self.written) else {
            return false;
        };
        written.segments.find(base).is_some()
    }

    /// The offset after the last record in segments.
    pub(crate) fn flushed_end(&self) -> Offset {
        self.written.as_ref().map_or(self.offsets.start(), |written| written.segments.end())
    }
}

impl Log {
    pub(crate) fn new(
        volume: Volume,
        partition: TopicPartition,
        topic: Arc<str>,
        class: WriteClass,
        listener: Arc<dyn LogListener>,
        state: LogState,
    ) -> Self {
        Self {
            shared: CurrentVolume::new(volume),
            partition,
            topic,
            class,
            listener,
            state: Mutex::new(state),
            replaced: Condvar::new(),
            is_high_watermark_unstored: AtomicBool::new(false),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, LogState> {
        self.state.lock()
    }

    /// Locks the log when its segment files can be read: waits while compaction replaces them.
    pub(crate) fn lock_readable(&self) -> MutexGuard<'_, LogState> {
        let mut state = self.lock();
        while state.written.as_ref().is_some_and(|written| written.compaction.is_replacing) {
            self.replaced.wait(&mut state);
        }
        state
    }

    /// The partition of the log.
    #[must_use]
    pub fn partition(&self) -> TopicPartition {
        self.partition
    }

    /// The volume, which grants the capacity for appends.
    #[must_use]
    pub fn volume(&self) -> &Volume {
        self.shared.get()
    }

    /// The name of the topic.
    #[must_use]
    pub fn topic(&self) -> &str {
        &self.topic
    }

    /// The log start offset.
    #[must_use]
    pub fn start(&self) -> Offset {
        self.lock().offsets.start()
    }

    /// The log end offset: the offset of the next record.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.lock().offsets.end()
    }

    /// The durable end offset: everything below it is synced to the local disk.
    #[must_use]
    pub fn durable_end(&self) -> Offset {
        self.lock().offsets.durable()
    }

    /// The durable end offset, or with `write.caching=all` the end of the acknowledged records.
    #[must_use]
    pub fn acknowledged_end(&self) -> Offset {
        self.lock().offsets.acknowledged()
    }

    /// The high watermark that [`Log::advance_high_watermark`] has set.
    #[must_use]
    pub fn high_watermark(&self) -> Offset {
        self.lock().offsets.high_watermark()
    }

    /// The last stable offset: the high watermark, or the start of the oldest transaction without a
    /// marker below it. Reads the producer state if it is on disk.
    ///
    /// # Errors
    /// If the producer state cannot be read.
    pub fn last_stable_offset(&self) -> Result<Offset, DiskError> {
        let state = self.lock_with_producers()?;
        let Some(last_stable) = state.last_stable() else {
            unreachable!("the producer state of {} is in memory", self.partition)
        };
        Ok(last_stable)
    }

    /// The latest leader epoch of the log, with or without a record; [`LeaderEpoch::NONE`] if there
    /// is none.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.lock().epochs.latest().unwrap_or(LeaderEpoch::NONE)
    }

    /// The offsets and the leader epoch that replicas compare, at one moment.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        let state = self.lock();
        let written = state.written.as_ref();
        let unsynced = written.is_some_and(|written| written.tickets.is_reset_pending());
        LogPosition {
            start: state.offsets.start(),
            end: state.offsets.end(),
            durable: if unsynced { Offset::UNKNOWN } else { state.offsets.acknowledged() },
            last_epoch: state.epochs.latest().unwrap_or(LeaderEpoch::NONE),
            purged: written.map_or(Purged::default(), |written| written.compaction.purged),
            compacted_end: written.map_or(Offset::ZERO, |written| written.compaction.compacted_end),
        }
    }

    /// All offsets at one moment.
    #[must_use]
    pub fn offsets(&self) -> LogOffsets {
        self.lock().offsets()
    }

    /// Advances the high watermark to `to`, at most to the log end offset, and returns the new
    /// offsets. It never decreases.
    pub fn advance_high_watermark(&self, to: Offset) -> LogOffsets {
        let mut state = self.lock();
        state.offsets.advance_high_watermark(to);
        let high_watermark = state.offsets.high_watermark();
        if let Some(written) = &mut state.written {
            written.transactions.forget_replicated(high_watermark);
        }
        self.schedule_compaction(&mut state);
        state.offsets()
    }

    /// Starts a leader epoch at the log end offset. The epoch is journaled if the log has been
    /// written; otherwise the first batch contains it.
    ///
    /// # Errors
    /// [`AppendError::StaleEpoch`] if the log has a newer epoch; [`AppendError::Closed`].
    pub fn begin_epoch(&self, epoch: LeaderEpoch) -> Result<(), AppendError> {
        let mut state = self.lock();
        if state.closed {
            return Err(AppendError::Closed);
        }
        if let Some(current) = state.epochs.latest().filter(|current| epoch < *current) {
            return Err(AppendError::StaleEpoch { current, found: epoch });
        }
        let end = state.offsets.end();
        if !state.epochs.assign(epoch, end) {
            return Ok(());
        }
        if let Some(written) = &mut state.written {
            // Without journal space the epoch is only in memory. This is safe, because the first
            // batch of the epoch contains it.
            let record = JournalRecord::EpochStart { epoch, start: end };
            if let Err(refused) = self.shared.submit_record(self.class, written, record) {
                tracing::debug!(%refused, "no journal space for a leader epoch; its first batch contains it");
            }
        }
        Ok(())
    }

    /// The response to OffsetForLeaderEpoch: the largest epoch up to `epoch` and its end offset, or
    /// (-1, -1) if the epoch is unknown.
    #[must_use]
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        let state = self.lock();
        state.epochs.end_offset_for(epoch, state.offsets.end())
    }

    /// The leader epoch of the record at `offset`, or the last one; [`LeaderEpoch::NONE`] before the first one.
    #[must_use]
    pub fn epoch_at(&self, offset: Offset) -> LeaderEpoch {
        let state = self.lock();
        let started = state.epochs.entries().iter().rfind(|(_, start)| *start <= offset);
        started.map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch)
    }

    /// The leader epochs of this log and their start offsets, in ascending order.
    #[must_use]
    pub fn epoch_starts(&self) -> Vec<(LeaderEpoch, Offset)> {
        self.lock().epochs.entries().to_vec()
    }

    /// The idempotent and transactional producers of this log. Reads the producer state if it is on
    /// disk.
    ///
    /// # Errors
    /// If the producer state cannot be read.
    pub fn producers(&self) -> Result<Vec<ProducerSummary>, DiskError> {
        let state = self.lock_with_producers()?;
        let loaded = state.written.as_ref().and_then(|written| written.producers.loaded());
        Ok(loaded.map_or_else(Vec::new, Producers::summaries))
    }

    /// The number of open transactions whose last record was appended before `time`, by the clock of
    /// this broker. Zero while the producer state is on disk.
    #[must_use]
    pub fn transactions_idle_since(&self, time: Timestamp) -> usize {
        let state = self.lock();
        let loaded = state.written.as_ref().and_then(|written| written.producers.loaded());
        loaded.map_or(0, |producers| producers.transactions_idle_since(time.0))
    }

    /// Bytes of batches between start and end, in segments and in memory.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        let state = self.lock();
        let Some(written) = &state.written else { return 0 };
        let unflushed = written.tail.bytes(written.segments.end(), state.offsets.end());
        written.segments.bytes().saturating_add(unflushed as u64)
    }

    /// Replaces the configuration. It applies to later operations.
    pub fn set_config(&self, config: Arc<LogConfig>) {
        let mut state = self.lock();
        if !config.cleanup_compact {
            self.shared.cleanup_failures.end(self.partition, Cleanup::Compaction);
        }
        let caches_less = config.write_caching != WriteCaching::All
            || config.flush_messages < state.config.flush_messages
            || config.flush_time < state.config.flush_time;
        if let Some(written) = &mut state.written
            && caches_less
            && written.withheld.due().is_some()
        {
            // The new settings also protect the records that are cached now.
            self.shared.journal_withheld(self.class, written);
        }
        state.config = config;
        self.schedule_compaction(&mut state);
    }

    /// The current configuration.
    #[must_use]
    pub fn config(&self) -> Arc<LogConfig> {
        Arc::clone(&self.lock().config)
    }

    /// Processes the records of this log in a durable group. Returns the durable end offset if it has changed.
    pub(crate) fn on_records_durable(
        self: &Arc<Self>,
        volume: &SharedVolume,
        records: &[DurableRecord],
    ) -> Option<Offset> {
        let mut state = self.lock();
        if !volume.owns(self) {
            return None;
        }
        if let Some(deferred) =
            state.written.as_mut().and_then(|written| written.moving.deferred.as_mut())
        {
            deferred.extend(records);
            return None;
        }
        self.apply_durable(&mut state, records)
    }

    pub(crate) fn apply_durable(
        self: &Arc<Self>,
        state: &mut LogState,
        records: &[DurableRecord],
    ) -> Option<Offset> {
        self.schedule_compaction(state);
        let advance = |completed| self.advance_durable(state, completed);
        let durable = records.iter().filter_map(advance).last();
        self.write_withheld(state);
        durable
    }

    fn advance_durable(
        self: &Arc<Self>,
        state: &mut LogState,
        completed: &DurableRecord,
    ) -> Option<Offset> {
        let LogState { offsets, closed, written, .. } = state;
        let (end, closed) = (offsets.end(), *closed);
        let written = written.as_mut()?;
        let written_directly = written.withheld.durable_with(completed.ticket);
        written.lsns.durable = written.lsns.durable.max(completed.lsn);
        let requires_flush =
            written.tickets.on_durable(completed.ticket) || completed.end.is_some();

        if closed {
            // The `DROP` record may be durable now. A flush round then removes the files.
            self.shared.request_flush();
            return None;
        }

        if requires_flush {
            if written.lsns.oldest_after_plan.is_none() {
                written.lsns.oldest_after_plan = Some(completed.lsn);
            }
            if written.lsns.oldest_unflushed.is_none() {
                written.lsns.oldest_unflushed = Some(completed.lsn);
                self.shared.dirty.insert(completed.lsn, written.id, self);
            }
        } else if written_directly.is_none() {
            return None;
        }

        let appended = completed.end.or(written_directly).map(|appended| appended.min(end));
        let durable = written.tickets.durable_end(completed.ticket, appended)?;
        let completes_reset = written.tickets.complete_reset();
        if durable < state.offsets.durable()
            || (durable == state.offsets.durable() && !completes_reset)
        {
            return None;
        }
        state.offsets.advance_durable(durable);
        Some(durable)
    }

    pub(crate) fn notify_durable(&self, durable_end: Offset) {
        self.listener.on_durable(durable_end);
    }
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Log")
            .field("topic", &self.topic)
            .field("partition", &self.partition)
            .finish_non_exhaustive()
    }
}
