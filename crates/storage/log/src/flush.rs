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
//! This file selects the logs of a round. The steps for one log are `decision`, `plan`, `files` and `commit`.
//!
//! **Not here:** the contents of segments (`segment::active`), the threads of a flush (`batch`), flushes before there is
//! pressure (`spread`).

pub(crate) mod batch;
pub(crate) mod blocked_journal;
mod commit;
mod copy;
mod decision;
pub(crate) mod dirty_logs;
pub(crate) mod files;
mod plan;
pub(crate) mod speed;
pub(crate) mod spread;
pub(crate) mod stall;

use std::sync::Arc;

use chronik_journal::{LogId, Lsn};
use chronik_types::TopicPartition;

pub(crate) use self::decision::FlushExtent;
pub(crate) use self::plan::FlushPlan;
use crate::error::{FlushError, StorageStopped};
use crate::log::Log;
use crate::volume::{SharedVolume, Volume};

/// Maximum number of logs whose files are synced together.
pub(crate) const LOGS_PER_BATCH: usize = 64;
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
}
