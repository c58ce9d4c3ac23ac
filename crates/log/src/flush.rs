//! Flush: writes the tails of logs to segment files, so that the journal can reuse the space.
//!
//! ```text
//! plan (locked) ─► write (no lock) ─► sync all logs of the batch ─► commit (locked): FLUSHED
//! ```
//!
//! **Invariants**
//! - The log with the oldest unflushed record is flushed first. This limits the age of journal
//!   files.
//! - Only durable records and direct writes are flushed. `FLUSHED` is journaled after the files and their directories
//!   are synced.
//! - If the log was truncated during the flush, the flush is aborted. Its files are overwritten or
//!   removed later.
//! - The next round repeats a failed write. A failed sync stops the volume.
//!
//! **Not here:** the contents of segments (`segment::active`), the threads of a flush (`flush::batch`), writing the files
//! (`flush::files`), flushes before there is pressure (`flush::spread`).

pub(crate) mod batch;
pub(crate) mod blocked_journal;
pub(crate) mod dirty_logs;
pub(crate) mod files;
pub(crate) mod speed;
pub(crate) mod spread;
pub(crate) mod stall;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use chronik_journal::{FlushRecord, JournalRecord, LogId, Lsn, Reservation};
use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, Timestamp, TopicPartition};

use crate::config::LogConfig;
use crate::error::{FlushError, StorageStopped};
use crate::flush::files::FlushedFiles;
use crate::log::leader_epochs::LeaderEpochs;
use crate::log::offsets::Offsets;
use crate::log::{Log, LogState, WrittenLog};
use crate::mutations;
use crate::segment::active::ActiveSegment;
use crate::volume::dirs::dir_name;
use crate::volume::{SharedVolume, Volume};

/// Maximum number of logs whose files are synced together.
pub(crate) const LOGS_PER_BATCH: usize = 64;
/// The distance between the producer snapshots of direct writes, which few logs have, with large batches.
const DIRECT_SNAPSHOT_BYTES: u64 = 64 << 20;
/// Limit for the bytes of batches in one round.
const ROUND_BYTES_MAX: usize = 256 << 20;
/// The metadata log is flushed this often while it grows by the size of a journal file: every 2 MiB by default.
const METADATA_FLUSHES_PER_FILE: usize = 32;

/// The result of a flush round.
#[derive(Debug, Default)]
pub struct FlushReport {
    /// Logs flushed to segments.
    pub flushed_logs: usize,
    /// Bytes of batches written to segments.
    pub flushed_bytes: usize,
    /// Direct writes of logs that withheld appends.
    pub direct_writes: usize,
    /// Logs whose unflushed batches were copied to the head of the journal.
    pub copied_logs: usize,
    /// Bytes of batches that were copied.
    pub copied_bytes: usize,
    /// The most threads that have shared a batch of logs.
    pub flushers: usize,
    /// Errors. The affected logs are unchanged.
    pub errors: Vec<FlushError>,
}

impl FlushReport {
    pub(crate) fn add(&mut self, other: Self) {
        self.flushed_logs += other.flushed_logs;
        self.flushed_bytes += other.flushed_bytes;
        self.direct_writes += other.direct_writes;
        self.copied_logs += other.copied_logs;
        self.copied_bytes += other.copied_bytes;
        self.flushers = self.flushers.max(other.flushers);
        self.errors.extend(other.errors);
    }
}

/// The flush of one log.
pub(crate) struct FlushPlan {
    pub(crate) log: Arc<Log>,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) from: Offset,
    pub(crate) end: Offset,
    pub(crate) batches: Vec<Bytes>,
    pub(crate) bytes: usize,
    pub(crate) active: Option<ActiveSegment>,
    /// Whether the end of the last segment must first be read from its files.
    pub(crate) active_unloaded: bool,
    pub(crate) stale: BTreeSet<String>,
    /// Set if a producer snapshot must be written, because the log has or had a producer.
    pub(crate) producers: Option<crate::producers::loader::ProducerLoader>,
    pub(crate) newest_snapshot: Option<Offset>,
    /// Whether this flush must sync the directory of the log, because a crash can have left it
    /// unsynced.
    pub(crate) dir_unsynced: bool,
    /// Whether all records are below the log start offset, so that no segment is needed.
    skipped: bool,
    /// Whether this flush closes the active segment and creates an empty one.
    pub(crate) closes_segment: bool,
    /// The time of day at which the flush was planned.
    pub(crate) time: Timestamp,
    /// Whether the producer snapshot can wait for a later flush, if this one continues a segment. The producer
    /// state is then read from the headers of the batches after the last snapshot.
    pub(crate) postpones_snapshot: bool,
    /// Whether the log has cached appends. They can take seconds of a slow disk.
    pub(crate) is_cached: bool,
    /// Set for a direct write: the value of [`WithheldAppends::journaled`] when it was planned.
    pub(crate) withheld: Option<u64>,
    /// The `FLUSHED` record. The active segment is set after the files are written.
    pub(crate) flush_record: FlushRecord,
    pub(crate) reservation: Option<Reservation>,
    generation: u64,
}

/// The part of a log that is flushed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlushExtent {
    /// All durable records.
    Durable,
    /// All records if the log withholds appends; otherwise the durable ones.
    Withheld,
    /// The same for appends that no client waits for.
    Cached,
    /// As `Cached` if the log has many cached appends, and otherwise as `Durable`.
    Background,
}

/// The logs that a round flushes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlushScope {
    /// Logs that occupy memory or old journal files, until the pressure ends.
    Pressure,
    /// All logs, to segments.
    All,
}

impl Volume {
    /// Runs a flush round: continues deletions, writes cached appends that are due, and flushes logs if memory or the
    /// journal is filling up. The metadata log has a lower limit of its own. Blocks.
    pub fn flush_round(&self) -> FlushReport {
        let mut report = FlushReport::default();
        if self.shared.is_stopped() {
            return report;
        }
        if let Err(error) = self.shared.continue_deletions() {
            report.errors.push(error.into());
        }
        self.shared.write_cached(FlushScope::Pressure, &mut report);
        if let Some(log) = self.log(TopicPartition::METADATA)
            && log.is_metadata_flush_due()
        {
            self.shared.lock_and_flush(&[log], FlushExtent::Durable, &mut report);
        }
        if self.shared.under_pressure() {
            self.shared.flush(FlushScope::Pressure, &mut report);
        } else {
            self.shared.spread_flush(&mut report);
        }
        self.shared.report_blocked_journal(&report);
        self.shared.admission.grant_waiting();
        report
    }

    /// Flushes all acknowledged records to segments, for backups, tests and `kafka-dump-log`. Blocks.
    ///
    /// # Errors
    /// The first error. The other logs are flushed anyway.
    pub fn flush_all(&self) -> Result<(), FlushError> {
        let mut report = FlushReport::default();
        self.shared.continue_deletions()?;
        self.shared.write_cached(FlushScope::All, &mut report);
        self.shared.flush(FlushScope::All, &mut report);
        if self.shared.is_stopped() {
            report.errors.push(StorageStopped.into());
        }
        self.shared.admission.grant_waiting();
        report.errors.into_iter().next().map_or(Ok(()), Err)
    }
}

impl Log {
    /// Flushes the durable records of this log.
    pub(crate) fn flush(self: &Arc<Self>) -> Result<(), FlushError> {
        let mut report = FlushReport::default();
        let _files = self.lock_files();
        if self.shared.is_stopped() {
            return Err(StorageStopped.into());
        }
        self.shared.flush_batch(&[Arc::clone(self)], FlushExtent::Durable, &mut report);
        report.errors.into_iter().next().map_or(Ok(()), Err)
    }
}

impl SharedVolume {
    /// Flushes the logs of `scope`.
    fn flush(self: &Arc<Self>, scope: FlushScope, report: &mut FlushReport) {
        // Records that arrive during the round belong to the next one. Otherwise producers could
        // extend this round without limit.
        let newest = self.dirty.newest();
        let mut needs_memory = false;
        let extent = match scope {
            FlushScope::Pressure => FlushExtent::Background,
            FlushScope::All => FlushExtent::Durable,
        };
        // A small flush costs as much as a large one but frees little memory. Small logs are
        // flushed last, unless they occupy old journal files.
        for include_small in [false, true] {
            let mut after: Option<(Lsn, LogId)> = None;
            loop {
                // Once memory is short, the round frees it down to a quarter, so that the next round is not due at once.
                let was_short =
                    needs_memory || self.memory_is_filling() || self.admission.is_contended();
                needs_memory = was_short && self.admission.used() > self.admission.bytes_max() / 4;
                let is_relieved = !needs_memory && !self.journal_needs_flush();
                let enough = scope == FlushScope::Pressure
                    && (report.flushed_bytes >= ROUND_BYTES_MAX || is_relieved);
                if enough || self.is_stopped() {
                    return;
                }
                let mut logs = self.dirty.oldest(after, LOGS_PER_BATCH);
                logs.retain(|((lsn, _), _)| Some(*lsn) <= newest);
                let Some((last, _)) = logs.last() else { break };
                after = Some(*last);
                let selected: Vec<Arc<Log>> = logs
                    .into_iter()
                    .filter(|((oldest, _), log)| {
                        scope == FlushScope::All
                            || (needs_memory || self.is_in_excess_file(*oldest))
                                && self.must_flush(log, *oldest, include_small, report)
                    })
                    .map(|(_, log)| log)
                    .collect();
                if !selected.is_empty() {
                    self.spread.end_pass();
                }
                self.lock_and_flush(&selected, extent, report);
                self.write_cached(FlushScope::Pressure, report);
            }
        }
    }

    /// Waits for other work on the files of these logs, and flushes them.
    pub(crate) fn lock_and_flush(
        self: &Arc<Self>,
        logs: &[Arc<Log>],
        extent: FlushExtent,
        report: &mut FlushReport,
    ) {
        // This flush would send their withheld appends to the journal, and so write them twice. With paced writes
        // those are many megabytes. The direct write flushes the whole log anyway.
        let skips_direct =
            extent == FlushExtent::Background && self.journal.bulk_budget().is_shared();
        let mut logs = logs.to_vec();
        logs.retain(|log| !(skips_direct && log.awaits_direct_write()));

        let files = self.file_locks.of(logs.iter().map(Arc::as_ref));
        if !self.is_stopped() {
            self.flush_batch(&logs, extent, report);
        }
        drop(files);
        self.admission.grant_waiting();
    }

    /// Whether to flush a log now. A small log that occupies an old journal file is copied to the
    /// head of the journal instead.
    fn must_flush(
        &self,
        log: &Arc<Log>,
        oldest: Lsn,
        include_small: bool,
        report: &mut FlushReport,
    ) -> bool {
        // A log whose damage prevents flushes must not keep the journal from reusing its files.
        let is_small =
            log.unflushed_bytes() < self.options.flush_small_bytes || log.lock().is_unflushable();
        let occupies_old_file = self.is_in_excess_file(oldest);
        if !is_small {
            return true;
        }
        if !occupies_old_file {
            return include_small;
        }
        let copy_bytes_max = self.options.journal.file_bytes as usize / 4;
        let bytes_max = copy_bytes_max.saturating_sub(report.copied_bytes);
        match self.copy_forward(log, bytes_max) {
            Some(bytes) => {
                report.copied_logs += 1;
                report.copied_bytes += bytes;
                false
            }
            None => true,
        }
    }

    /// Whether more than half of the journal is in use.
    pub(crate) fn journal_is_filling(&self) -> bool {
        self.journal.stats().used_bytes > self.options.journal.max_bytes / 2
    }

    /// Whether a record keeps the journal above half of its size. The file that is being written does not count.
    pub(crate) fn is_in_excess_file(&self, lsn: Lsn) -> bool {
        lsn.file < self.current_file()
            && self.journal.last_excess_file().is_some_and(|last| lsn.file <= last)
    }

    /// Whether a flush would free journal files that are needed.
    pub(crate) fn journal_needs_flush(&self) -> bool {
        self.dirty.oldest_lsn().is_some_and(|oldest| self.is_in_excess_file(oldest))
    }

    /// Whether a flush would free needed memory or journal space.
    pub(crate) fn under_pressure(&self) -> bool {
        let is_needed = self.memory_is_filling() || self.admission.is_contended();
        is_needed && (self.dirty.len() > 0 || self.cached.next_due().is_some())
            || self.journal_needs_flush()
    }

    /// Whether more than half of the memory for unflushed batches is in use.
    pub(crate) fn memory_is_filling(&self) -> bool {
        self.admission.used() > self.admission.bytes_max() / 2
    }

    /// Copies the unflushed batches of a log to the head of the journal, in one group with a
    /// `FLUSHED` record that makes the originals obsolete. Does nothing for large logs and for logs
    /// with pending records: replay would read a pending record before the copies of earlier
    /// batches. Returns the number of copied bytes.
    pub(crate) fn copy_forward(&self, log: &Arc<Log>, bytes_max: usize) -> Option<usize> {
        // The `FLUSHED` record of a running flush would not cover the copies.
        let _files = self.file_locks.try_of(log)?;
        let mut state = log.lock();
        let flushed_end = state.flushed_end();
        let small_bytes =
            if state.is_unflushable() { usize::MAX } else { self.options.flush_small_bytes };
        let LogState { offsets, epochs, written, closed, .. } = &mut *state;
        let end = offsets.end();
        let written = written.as_mut().filter(|_| self.owns(log))?;
        let bytes = written.tail.bytes(flushed_end, end);
        // Files from before a reset, or from an aborted flush, would become valid with the new
        // `FLUSHED` record.
        let uncommitted = written.segments.dir.is_none()
            && self.dirs.is_uncommitted(&dir_name(&log.topic, log.partition.partition));
        let clean = written.segments.stale.is_empty()
            && !written.segments.truncated_unsynced
            && !uncommitted;
        let is_idle =
            written.tickets.are_all_durable() && written.withheld.is_empty() && clean && !*closed;
        let is_small = bytes < small_bytes && bytes <= bytes_max && bytes > 0;
        if !is_idle || !is_small {
            return None;
        }
        let records = written.state_records(self, offsets, epochs, written.lsns.durable);
        let ticket = self.submit_records(log.class, written, records).ok()?;
        written.tickets.on_copy(ticket);
        written.compaction.journaled =
            (written.compaction.purged, written.compaction.compacted_end);
        if let Some(oldest) = written.lsns.oldest_unflushed.take() {
            self.dirty.remove(oldest, written.id);
        }
        drop(state);
        self.counters.copied_logs.fetch_add(1, Ordering::Relaxed);
        self.counters.copied_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        Some(bytes)
    }
}

impl Log {
    /// Whether this is the metadata log, and enough of it is unflushed. Without this limit, the history of the
    /// metadata would fill the memory for unflushed records.
    pub(crate) fn is_metadata_flush_due(&self) -> bool {
        let bytes_max = self.shared.options.journal.file_bytes as usize / METADATA_FLUSHES_PER_FILE;
        self.partition == TopicPartition::METADATA && self.unflushed_bytes() >= bytes_max
    }

    /// Bytes of batches that are not in segments.
    pub(crate) fn unflushed_bytes(&self) -> usize {
        let state = self.lock();
        let flushed_end = state.flushed_end();
        let written = state.written.as_ref();
        written.map_or(0, |written| written.tail.bytes(flushed_end, state.offsets.end()))
    }

    /// Prepares the flush of a log. `None` if there is nothing to flush, or if a truncation or a copy
    /// within the journal is not durable yet.
    pub(crate) fn plan_flush(
        self: &Arc<Self>,
        volume: &SharedVolume,
        extent: FlushExtent,
    ) -> Option<FlushPlan> {
        let mut state = self.lock();
        let LogState { offsets, epochs, written, config, closed, .. } = &mut *state;
        let written = written.as_mut().filter(|_| volume.owns(self))?;
        written.moving.frozen_for.take_if(|target| target.is_offline());
        if written.moving.frozen_for.is_some() {
            volume.journal_withheld(self.class, written);
            return None;
        }
        let closes_segment = written.compaction.closes_segment;
        let has_large_cache = volume.has_large_cache(written, offsets.end());
        let includes_withheld = match extent {
            FlushExtent::Durable => false,
            FlushExtent::Background => has_large_cache,
            FlushExtent::Withheld | FlushExtent::Cached => !written.withheld.is_empty(),
        };
        let is_direct = includes_withheld
            && (written.tickets.are_all_durable()
                || mutations::write_directly_before_the_journal());
        if includes_withheld && has_large_cache && !is_direct {
            // A flush of only the durable records would send the cached ones to the journal.
            return None;
        }
        let is_flushed = written.lsns.oldest_unflushed.is_none()
            && !is_direct
            && written.segments.stale.is_empty()
            && written.compaction.is_journaled()
            && !closes_segment;
        let is_copied = written.tickets.copy_is_durable();
        if *closed || is_flushed || !written.tickets.truncation_is_durable() || !is_copied {
            return None;
        }
        written.lsns.oldest_after_plan = None;
        let from = written.segments.end();
        let end = if is_direct { offsets.end() } else { offsets.durable().max(from) };
        if mutations::forget_aborted_before_flush() {
            written.newest_aborted().drop_below(end);
        }
        let mut batches: Vec<Bytes> =
            written.tail.range(from, end).map(|batch| batch.bytes.clone()).collect();
        let newest_snapshot = written.segments.snapshots.last().copied();
        let bytes = batches.iter().map(Bytes::len).sum();
        let headers = || batches.iter().filter_map(|batch| BatchHeader::parse(batch).ok());
        let producers = ((end > from || closes_segment)
            && (newest_snapshot.is_some() || headers().any(|header| header.is_idempotent())))
        .then(|| written.segments.producer_loader(&self.shared, from, from));
        let snapshot_bytes = if is_direct && extent == FlushExtent::Withheld {
            DIRECT_SNAPSHOT_BYTES
        } else {
            self.shared.options.checkpoint_bytes
        };
        // The aborted transactions of a segment result from the producer state.
        let postpones_snapshot = newest_snapshot.is_some()
            && ((written.flushed_after_snapshot + bytes) as u64) < snapshot_bytes
            && !headers().any(|header| header.attributes.is_control());
        // Records below a durable log start offset need no segment, unless the producer state at
        // the end depends on them.
        let known_at_end = written.segments.producers_known_at(end);
        let skipped = end <= offsets.start()
            && written.tickets.start_is_durable()
            && producers.is_none()
            && known_at_end;
        if skipped {
            batches.clear();
        }
        Some(FlushPlan {
            log: Arc::clone(self),
            config: Arc::clone(config),
            from,
            end,
            bytes: if skipped { 0 } else { bytes },
            batches,
            active: written.segments.active.as_deref().cloned(),
            active_unloaded: written.segments.active.is_none()
                && !written.segments.list().is_empty(),
            stale: written.removable_files(),
            producers,
            newest_snapshot,
            dir_unsynced: written.segments.dir_unsynced,
            skipped,
            closes_segment,
            time: self.shared.env.clock.wall(),
            postpones_snapshot,
            is_cached: written.withheld.due().is_some(),
            withheld: is_direct.then_some(written.withheld.journaled),
            flush_record: FlushRecord {
                lsn: written.lsns.durable,
                start: offsets.start().min(end),
                end,
                epochs: epochs.up_to(end),
                active_segment: None,
                high_watermark: offsets.high_watermark().min(end),
                purged: written.compaction.purged,
                compacted_end: written.compaction.compacted_end,
            },
            reservation: None,
            generation: written.generation.load(Ordering::Acquire),
        })
    }

    /// Records that a flush of this log failed or was aborted, so that its files are invalid.
    pub(crate) fn abort_flush(&self, done: &FlushedFiles) {
        let mut state = self.lock();
        if let Some(written) = &mut state.written {
            written.abort_flush(done);
        }
    }

    /// Completes a flush whose files are synced by journaling `FLUSHED`. Returns `false` if the log
    /// was truncated during the flush.
    pub(crate) fn commit_flush(self: &Arc<Self>, plan: &mut FlushPlan, done: FlushedFiles) -> bool {
        let mut state = self.lock();
        let LogState { offsets, written, closed, .. } = &mut *state;
        let Some(written) = written.as_mut() else { return false };
        let is_changed = written.generation.load(Ordering::Acquire) != plan.generation
            || plan.withheld.is_some_and(|journaled| journaled != written.withheld.journaled);
        let reservation = plan.reservation.take().filter(|_| !*closed && !is_changed);
        let Some(reservation) = reservation else {
            written.abort_flush(&done);
            return false;
        };
        if plan.withheld.is_none() {
            // The record can contain the leader epoch that begins with these appends.
            self.shared.journal_withheld(self.class, written);
        }
        let mut flush_record = plan.flush_record.clone();
        flush_record.active_segment = match done.segments.last() {
            // Skipped records leave a gap after the last segment, so that it cannot be continued.
            _ if plan.skipped => None,
            Some(last) => Some((last.base, last.bytes)),
            None => written.segments.active_segment(),
        };
        let records = vec![JournalRecord::Flushed(flush_record)];
        let ticket = self.shared.submit(reservation, self.class, written, records);
        written.tickets.on_flush(ticket);
        if plan.withheld.is_some() {
            written.withheld.written(plan.end, plan.bytes, ticket);
        }
        let FlushRecord { purged, compacted_end, .. } = plan.flush_record;
        written.compaction.journaled = (purged, compacted_end);
        written.compaction.closes_segment &= !plan.closes_segment;
        written.segments.forget_removed(&plan.stale);
        if let Some(dir) = &done.dir {
            if written.segments.dir.is_none() {
                self.shared.dirs.set_committed(&dir_name(&self.topic, self.partition.partition));
            }
            written.segments.dir = Some(Arc::clone(dir));
            written.segments.dir_unsynced = false;
            written.segments.truncated_unsynced = false;
        }
        let charge = written.tail.charge(plan.from, plan.end);
        written.segments.flushed(
            plan.end,
            &done.segments,
            done.active.map(Box::new),
            &done.aborted,
        );
        if plan.skipped {
            written.segments.drop_below(plan.end);
        }
        if done.no_producers_left {
            written.segments.drop_snapshots();
        }
        written.flushed_after_snapshot += plan.bytes;
        if !done.snapshots.is_empty() {
            written.flushed_after_snapshot = 0;
        }
        written.segments.add_snapshots(done.snapshots.iter().map(|snapshot| snapshot.at));
        written.segments.prune_snapshots(offsets.high_watermark());
        written.newest_aborted().forget_flushed(plan.end);
        written.memory.release(charge);
        if plan.withheld.is_none() {
            self.shared.counters.freed_memory.fetch_add(charge as u64, Ordering::Relaxed);
        }
        // The quorum has its own cache. The entries of this flush stay until the next one, for the history of changes.
        let is_cached = self.partition != TopicPartition::METADATA;
        let start = offsets.start().min(plan.end);
        written.tail.drop_below(if is_cached { start } else { start.max(plan.from) });
        if let Some(oldest) = written.lsns.oldest_unflushed.take() {
            self.shared.dirty.remove(oldest, written.id);
        }
        written.lsns.oldest_unflushed = written.lsns.oldest_after_plan;
        if let Some(oldest) = written.lsns.oldest_unflushed {
            self.shared.dirty.insert(oldest, written.id, self);
        }
        let end = plan.end;
        drop(state);
        if is_cached && charge > 0 {
            self.shared.cache.add(self, end, charge);
        }
        true
    }
}

impl WrittenLog {
    /// The records from which recovery gets the whole log. They replace those up to `lsn` in the journal of `volume`.
    pub(crate) fn state_records(
        &self,
        volume: &SharedVolume,
        offsets: &Offsets,
        epochs: &LeaderEpochs,
        lsn: Lsn,
    ) -> Vec<JournalRecord> {
        let (start, flushed_end, end) = (offsets.start(), self.segments.end(), offsets.end());
        let mut records = vec![JournalRecord::Flushed(FlushRecord {
            lsn,
            start: start.min(flushed_end),
            end: flushed_end,
            epochs: epochs.up_to(flushed_end),
            active_segment: self.segments.active_segment(),
            high_watermark: offsets.high_watermark().min(flushed_end),
            purged: self.compaction.purged,
            compacted_end: self.compaction.compacted_end,
        })];
        records.extend(self.tail.range(flushed_end, end).map(|batch| batch.journal_record()));
        if let Some((epoch, at)) = epochs.entries().last().filter(|(_, at)| *at == end) {
            records.push(JournalRecord::EpochStart { epoch: *epoch, start: *at });
        }
        if start > flushed_end {
            records.push(JournalRecord::StartOffset { start });
        }
        if offsets.high_watermark() > flushed_end && volume.stores_high_watermarks() {
            records.push(JournalRecord::HighWatermark { offset: offsets.high_watermark() });
        }
        records
    }

    /// Marks the files of an aborted flush as invalid: the next flush removes new files and
    /// truncates the others. Obsolete files can still exist.
    fn abort_flush(&mut self, done: &FlushedFiles) {
        self.segments.active = None;
        self.segments.discard_created(done.created());
        done.snapshots.iter().for_each(|snapshot| self.segments.discard_snapshot(snapshot.at));
    }
}
