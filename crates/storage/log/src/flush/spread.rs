//! Spread flush: flushes logs one by one as new records arrive, before memory or the journal run short.
//!
//! Logs with equal traffic fill the memory together. If all were flushed then, their writes would take all operations
//! of a small disk for seconds, and each acknowledgement would wait behind them.
//!
//! A *pass* begins earlier, and lists the logs with unflushed records. It advances with the bytes that are appended,
//! and not with the time, like a spread checkpoint of a database. So it writes no faster than the producers do, and
//! needs no knowledge of the disk.
//!
//! **Invariant:** nothing depends on a pass. If it falls behind, the flush under pressure takes over (`flush`).

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_journal::{LogId, Lsn};
use parking_lot::Mutex;

use crate::error::FlushError;
use crate::flush::{FlushExtent, FlushReport, LOGS_PER_BATCH};
use crate::volume::{SharedVolume, Volume};

/// A pass begins when this share of the memory for unflushed records is used. The pressure begins at a half.
const MEMORY_START: f64 = 0.375;
/// A pass lasts until this share of that memory has been appended. It frees memory meanwhile, so that with even
/// traffic the use peaks at 0.44.
const MEMORY_LENGTH: f64 = 0.6;
/// A pass also begins when an unflushed record is followed by this share of the journal, and lasts until the same
/// share has been written again. The oldest file is free only at its end, which is before the pressure begins.
const JOURNAL_LENGTH: f64 = 0.2;

/// The current pass of a volume.
#[derive(Default)]
pub(crate) struct SpreadFlush(Mutex<Option<Pass>>);

impl SpreadFlush {
    /// Ends the pass, after another flush has outdated its list.
    pub(crate) fn end_pass(&self) {
        *self.0.lock() = None;
    }
}

struct Pass {
    begin: Appended,
    /// Whether it was planned to free memory. Otherwise it can omit the logs that fill the memory later.
    frees_memory: bool,
    /// Oldest first.
    logs: VecDeque<ScheduledLog>,
}

struct ScheduledLog {
    /// The key in [`DirtyLogs`](crate::flush::dirty_logs::DirtyLogs), which changes if something else flushes the log.
    key: (Lsn, LogId),
    /// The share of the pass, from 0 to 1, after which the log is flushed.
    due: f64,
}

/// The bytes that appends have taken since the start of the node.
#[derive(Clone, Copy)]
struct Appended {
    memory: u64,
    journal: u64,
}

/// A log with unflushed records, as [`Volume::unflushed_logs`] has found it.
#[derive(Clone, Copy, Debug)]
pub struct UnflushedLog(LogId);

impl Volume {
    /// The open logs with records in the journal, oldest first, for a caller that spreads their flushes over time.
    #[must_use]
    pub fn unflushed_logs(&self) -> Vec<UnflushedLog> {
        let dirty = self.shared.dirty.oldest(None, usize::MAX);
        dirty.into_iter().map(|((_, id), _)| UnflushedLog(id)).collect()
    }

    /// Flushes these logs, unless they have been deleted or moved. Blocks.
    ///
    /// # Errors
    /// The first error. The other logs are flushed anyway.
    pub fn flush_logs(&self, unflushed: &[UnflushedLog]) -> Result<(), FlushError> {
        let mut report = FlushReport::default();
        for batch in unflushed.chunks(LOGS_PER_BATCH) {
            let logs: Vec<_> =
                batch.iter().filter_map(|log| self.shared.log_by_id(log.0)).collect();
            self.shared.lock_and_flush(&logs, FlushExtent::Background, &mut report);
        }
        report.errors.into_iter().next().map_or(Ok(()), Err)
    }
}

impl SharedVolume {
    /// Whether [`SharedVolume::spread_flush`] has something to do.
    pub(crate) fn is_spread_flush_due(&self) -> bool {
        match &*self.spread.0.lock() {
            Some(pass) if !self.is_outdated(pass) => {
                self.elapsed(pass) >= pass.logs.front().map_or(1.0, |next| next.due)
            }
            _ => self.needs_pass(),
        }
    }

    /// Flushes the next logs that are due. Their flush records cause a group of the journal, and so the next call.
    pub(crate) fn spread_flush(self: &Arc<Self>, report: &mut FlushReport) {
        // Planned without the lock, which the completions of the journal need.
        let has_pass = self.spread.0.lock().as_ref().is_some_and(|pass| !self.is_outdated(pass));
        if !has_pass && self.needs_pass() {
            let pass = self.plan_pass();
            *self.spread.0.lock() = Some(pass);
        }

        let mut current = self.spread.0.lock();
        let Some(pass) = &mut *current else { return };
        let elapsed = self.elapsed(pass);
        let mut logs = Vec::new();
        while logs.len() < LOGS_PER_BATCH
            && let Some(next) = pass.logs.pop_front_if(|next| next.due <= elapsed)
        {
            logs.extend(self.dirty.get(next.key));
        }
        // Also an empty pass has its full length, because planning one visits all unflushed logs.
        if pass.logs.is_empty() && elapsed >= 1.0 {
            *current = None;
        }
        drop(current);

        if !logs.is_empty() {
            self.lock_and_flush(&logs, FlushExtent::Background, report);
        }
    }

    fn is_outdated(&self, pass: &Pass) -> bool {
        !pass.frees_memory && self.needs_memory_soon()
    }

    fn needs_pass(&self) -> bool {
        let Some(oldest) = self.dirty.oldest_lsn().filter(|_| self.has_durable_group()) else {
            return false;
        };
        let journal = &self.options.journal;
        let later_bytes =
            self.current_file().saturating_sub(oldest.file) * u64::from(journal.file_bytes);
        self.needs_memory_soon() || later_bytes as f64 >= journal.max_bytes as f64 * JOURNAL_LENGTH
    }

    fn needs_memory_soon(&self) -> bool {
        self.admission.used() as f64 > self.admission.bytes_max() as f64 * MEMORY_START
    }

    /// Gives each log a part of the pass in proportion to its unflushed bytes.
    fn plan_pass(&self) -> Pass {
        let dirty = self.dirty.oldest(None, usize::MAX);
        let mut sizes: Vec<_> =
            dirty.iter().map(|(key, log)| (*key, log.unflushed_bytes())).collect();

        // A small flush costs as much as a large one. Small logs are copied out of old journal files instead, so
        // they are flushed only if they hold much of the memory.
        let is_large = |bytes: &usize| *bytes >= self.options.flush_small_bytes;
        let mut total: usize = sizes.iter().map(|(_, bytes)| bytes).sum();
        let large: usize = sizes.iter().map(|(_, bytes)| *bytes).filter(is_large).sum();
        let frees_memory = self.needs_memory_soon();
        if !frees_memory || large >= total / 4 * 3 {
            sizes.retain(|(_, bytes)| is_large(bytes));
            total = large;
        }

        let mut logs = VecDeque::with_capacity(sizes.len());
        let mut earlier = 0;
        for (key, bytes) in sizes {
            logs.push_back(ScheduledLog { key, due: earlier as f64 / total.max(1) as f64 });
            earlier += bytes;
        }
        Pass { begin: self.appended(), frees_memory, logs }
    }

    /// The share of a pass that has elapsed, by the resource that fills faster.
    fn elapsed(&self, pass: &Pass) -> f64 {
        let now = self.appended();
        let memory = now.memory.saturating_sub(pass.begin.memory) as f64;
        let journal = now.journal.saturating_sub(pass.begin.journal) as f64;
        let by_memory = memory / (self.admission.bytes_max() as f64 * MEMORY_LENGTH);
        let by_journal = journal / (self.options.journal.max_bytes as f64 * JOURNAL_LENGTH);
        by_memory.max(by_journal)
    }

    fn appended(&self) -> Appended {
        let freed = self.counters.freed_memory.load(Ordering::Relaxed);
        Appended {
            memory: self.admission.used() as u64 + freed,
            journal: self.journal.stats().bytes,
        }
    }
}
