//! The flush of a batch of logs, which several threads can share.
//!
//! One thread copies about 1 GB/s into the page cache. While it keeps up, few logs are due at once. If it falls behind,
//! the batches grow, and further *flushers* take logs from them.
//!
//! **Invariants**
//! - One flusher takes a log through all steps of its flush. The caller holds the file locks until all have ended.
//! - The flushers take the logs in the order of the batch.
//!
//! **Not here:** which logs are flushed, and the steps for one log (`flush`).

use std::collections::{HashSet, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_env::try_concurrently;
use chronik_journal::{ReserveError, WriteClass};
use parking_lot::Mutex;

use crate::error::{FlushError, StorageStopped};
use crate::flush::files::{FlushFiles, FlushedFiles};
use crate::flush::speed::FlushSpeed;
use crate::flush::{FlushExtent, FlushReport};
use crate::log::Log;
use crate::volume::SharedVolume;

/// A further flusher needs one of this many parts of the memory for unflushed records: at least 1 MiB by default.
/// For less, its thread and its syncs would cost more than they gain.
const FLUSHER_PARTS: usize = 256;

/// The logs of one flush.
pub(crate) struct FlushBatch<'l> {
    pub(crate) extent: FlushExtent,
    /// The threads that share the logs, and the limits of a flush. At least one.
    pub(crate) flushers: usize,
    waiting: Mutex<VecDeque<&'l Arc<Log>>>,
}

impl<'l> FlushBatch<'l> {
    /// The number of logs that no flusher has taken yet.
    pub(crate) fn waiting_logs(&self) -> usize {
        self.waiting.lock().len()
    }

    fn take_log(&self) -> Option<&'l Arc<Log>> {
        self.waiting.lock().pop_front()
    }
}

impl SharedVolume {
    /// Writes these logs, syncs their files and journals the result. The caller has locked their files.
    pub(crate) fn flush_batch(
        self: &Arc<Self>,
        logs: &[Arc<Log>],
        extent: FlushExtent,
        report: &mut FlushReport,
    ) {
        // A second plan of a log would add the same segments again.
        let mut seen = HashSet::new();
        let distinct = logs.iter().filter(|log| seen.insert(Arc::as_ptr(log)));
        let waiting = Mutex::new(distinct.collect());
        let flushers = self.flushers_for(logs);
        let batch = FlushBatch { extent, flushers, waiting };
        report.flushers = report.flushers.max(flushers);

        let began = self.env.clock.monotonic();
        let bytes_before = report.flushed_bytes;
        let total = Mutex::new(report);
        let Ok(()) = try_concurrently("flush", flushers, &vec![(); flushers], |()| {
            let own = self.flush_waiting(&batch);
            total.lock().add(own);
            Ok::<_, Infallible>(())
        });

        // Direct writes run at the same time, so each has only a part of the disk.
        if extent != FlushExtent::Withheld {
            let bytes = total.lock().flushed_bytes - bytes_before;
            let time = self.env.clock.monotonic().since(began);
            self.update_flush_speed(|speed| speed.on_flushed(bytes, time));
        }
    }

    /// Changes the measured speed, and applies the limit of the memory that follows from it.
    pub(crate) fn update_flush_speed(&self, change: impl FnOnce(&mut FlushSpeed)) {
        let mut speed = self.flush_speed.lock();
        change(&mut speed);
        self.admission.set_bytes_max(speed.memory_bytes());
    }

    fn flushers_for(&self, logs: &[Arc<Log>]) -> usize {
        // A simulated disk permits only one thread.
        let permitted = self.options.flushers.min(self.env.disk.concurrent_syncs()).min(logs.len());
        if permitted <= 1 {
            return 1;
        }
        // If the disk is the limit, more flushers only lengthen the queue in front of the journal's writes.
        if self.journal.is_saturated() || self.journal.bulk_budget().is_paced() {
            return 1;
        }

        let for_disk = self.flush_speed.lock().flushers(self.options.flusher_bytes_per_second);
        let bytes: usize = logs.iter().map(|log| log.unflushed_bytes()).sum();
        let bytes_each = self.admission.bytes_max().div_ceil(FLUSHER_PARTS).max(1);
        (bytes / bytes_each).clamp(1, permitted).min(for_disk)
    }

    /// The work of one flusher: takes logs until none waits.
    fn flush_waiting(self: &Arc<Self>, batch: &FlushBatch<'_>) -> FlushReport {
        let mut report = FlushReport::default();
        self.flush_next(batch, &mut report);
        while batch.waiting_logs() > 0 && !self.is_stopped() {
            self.admission.grant_waiting();
            self.flush_next(batch, &mut report);
        }
        report
    }

    /// Takes the first of the waiting logs, and flushes them together.
    fn flush_next(self: &Arc<Self>, batch: &FlushBatch<'_>, report: &mut FlushReport) {
        let mut files = FlushFiles::new(self, batch);
        let mut written = Vec::new();
        let mut planned_bytes = 0;
        // Memory is freed only at the end. On a slow disk, producers would wait for seconds for a larger amount.
        let bytes_max = self.admission.bytes_max() / 16 / batch.flushers;
        while planned_bytes <= bytes_max
            && let Some(log) = batch.take_log()
        {
            let Some(mut plan) = log.plan_flush(self, batch.extent) else { continue };
            planned_bytes += plan.bytes;
            // Without journal space for `FLUSHED`, writing the files is useless.
            match self.reserve_flush_record(&plan.flush_record) {
                Ok(reservation) => plan.reservation = Some(reservation),
                Err(ReserveError::Stopped) => {
                    report.errors.push(StorageStopped.into());
                    batch.waiting.lock().clear();
                    break;
                }
                Err(refused) => {
                    log.journal_withheld();
                    report.errors.push(FlushError::NoJournalSpace(refused));
                    continue;
                }
            }
            let mut done = FlushedFiles::default();
            match files.write(&plan, &mut done) {
                Ok(()) => written.push((plan, done)),
                Err(error) => {
                    log.abort_flush(&done);
                    // Each group of a filling journal starts a round, so known damage would flood the log.
                    let is_known = log.lock().is_unflushable();
                    // The metadata log has no repair that would end the refusal of appends.
                    if log.class != WriteClass::Metadata && error.is_of_read() {
                        log.suspect_after_flush(&error);
                    }
                    log.journal_withheld();
                    if !is_known {
                        tracing::warn!(
                            topic = log.topic(), %error,
                            "failed to flush a log; the next round retries it"
                        );
                    }
                    report.errors.push(error.into());
                }
            }
        }
        if let Err(error) = files.sync() {
            // After a failed sync, the page cache and the disk can differ.
            self.stop(format!("failed to sync segment files: {error}"));
            report.errors.push(error.into());
            return;
        }
        for (mut plan, done) in written {
            let bytes = plan.bytes;
            let log = Arc::clone(&plan.log);
            if log.commit_flush(&mut plan, done) {
                report.flushed_logs += 1;
                report.direct_writes += usize::from(plan.withheld.is_some());
                report.flushed_bytes += bytes;
                self.counters.flushed_logs.fetch_add(1, Ordering::Relaxed);
                self.counters.flushed_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
            } else {
                log.journal_withheld();
            }
        }
    }
}
