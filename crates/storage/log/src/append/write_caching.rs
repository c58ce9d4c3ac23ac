//! Write caching: appends that are acknowledged before they are durable.
//!
//! ```text
//! append ─► acknowledged ─┬─ `Leader` ─► journal, at once
//!                         └─ `All` ─► withheld ─┬─ many bytes ─► direct write
//!                                               └─ due, or memory is needed ─► segment, or the journal if small
//! ```
//!
//! **Invariants**
//! - Only acknowledged appends wait in memory. They are due after [`Options::cached_time`](crate::Options::cached_time).
//! - A large amount that is due waits for the previous write of its log. Through the journal it would be written twice.
//! - `flush.ms` shortens that time, and `flush.messages` limits the acknowledged records that are not durable.
//! - No record of an open transaction, and no marker, is acknowledged before it is durable: a crash would remove a
//!   part of a committed transaction, or a marker that its coordinator does not repeat.
//! - Nothing is acknowledged early before this run has written to the journal: the seal of the last run would hide the loss.
//! - The first append of a log is journaled. The directory of a deleted log is replaced only after that.
//!
//! **Not here:** the withheld appends and their order in the journal (`append::direct_write`), the consequences of a crash for
//! elections (`controller`).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use chronik_journal::LogId;
use chronik_types::{Monotonic, Offset};
use parking_lot::Mutex;

use crate::flush::{FlushExtent, FlushReport, FlushScope, LOGS_PER_BATCH};
use crate::log::{Log, LogState, WrittenLog};
use crate::volume::{SharedVolume, Volume};

/// With [`WriteCaching::All`], the cached appends of a log are written before they are due when they reach this
/// multiple of [`Options::unsynced_bytes_max`](crate::Options::unsynced_bytes_max).
const WRITE_FACTOR: usize = 2;
/// Above this multiple of the same option, appends wait for the disk.
const LIMIT_FACTOR: usize = 16;

/// `write.caching`: the replicas that acknowledge an append when it is in the memory of their process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WriteCaching {
    /// No replica: an append is acknowledged when it is durable.
    #[default]
    Off,
    /// The leader. Its records are journaled at once.
    Leader,
    /// Leader and followers. Their records are written later, and mostly without the journal.
    All,
}

/// The logs with cached appends. Each log is listed once, no later than the time at which its oldest append is due.
#[derive(Default)]
pub(crate) struct CachedLogs(Mutex<BTreeMap<(Monotonic, LogId), Arc<Log>>>);

impl CachedLogs {
    /// The time at which a flush round must run.
    pub(crate) fn next_due(&self) -> Option<Monotonic> {
        self.0.lock().first_key_value().map(|((due, _), _)| *due)
    }

    pub(crate) fn clear(&self) {
        // Dropping the last reference to a log takes other locks, so this lock is released first.
        let logs = std::mem::take(&mut *self.0.lock());
        drop(logs);
    }

    fn due_by(&self, until: Monotonic) -> Vec<Arc<Log>> {
        let logs = self.0.lock();
        let due = logs.iter().take_while(|((due, _), _)| *due <= until);
        due.map(|(_, log)| Arc::clone(log)).collect()
    }

    fn pop(&self, until: Monotonic) -> Option<Arc<Log>> {
        let mut logs = self.0.lock();
        logs.first_entry().filter(|first| first.key().0 <= until).map(|first| first.remove())
    }
}

/// The acknowledged appends of a topic with `flush.ms` that were not durable at the last append, oldest first. They
/// can be withheld or in the journal.
#[derive(Default)]
pub(crate) struct SyncDeadlines(VecDeque<SyncDeadline>);

struct SyncDeadline {
    /// The offset after the append.
    end: Offset,
    time: Monotonic,
}

impl SyncDeadlines {
    pub(crate) fn push(&mut self, end: Offset, time: Monotonic) {
        self.0.push_back(SyncDeadline { end, time });
    }

    /// Forgets the appends that have become durable or were truncated.
    pub(crate) fn keep_unsynced(&mut self, durable: Offset, log_end: Offset) {
        while self.0.pop_front_if(|oldest| oldest.end <= durable).is_some() {}
        while self.0.pop_back_if(|newest| newest.end > log_end).is_some() {}
    }
}

impl Volume {
    /// Sends small amounts of cached appends to the journal if they are due for `delay` or longer. Call this during a
    /// long flush round: on a saturated disk, it reaches a quiet log only after the megabytes of all busy ones.
    pub fn journal_delayed_caches(&self, delay: Duration) {
        let until = Monotonic(self.shared.env.clock.monotonic().0.saturating_sub(delay));
        for log in self.shared.cached.due_by(until) {
            let mut state = log.lock();
            let end = state.offsets.end();
            let Some(written) = &mut state.written else { continue };

            let is_delayed = written.withheld.due().is_some_and(|due| due <= until);
            if is_delayed && !log.shared.has_large_cache(written, end) {
                log.shared.journal_withheld(log.class, written);
            }
        }
    }
}

impl SharedVolume {
    /// Whether cached appends must be written before their time. Each keeps a reservation in the journal, which for
    /// a small one is much larger than its memory.
    pub(crate) fn cache_is_filling(&self) -> bool {
        self.memory_is_filling()
            || self.journal.reserved_bytes() > self.options.journal.max_bytes / 8
    }

    /// This amount of cached appends of a log is written before it is due.
    pub(crate) fn early_write_bytes(&self) -> usize {
        self.options.unsynced_bytes_max * WRITE_FACTOR
    }

    /// A smaller amount of cached appends is not worth a sync of its own, and goes to the journal.
    fn cached_write_bytes_min(&self) -> usize {
        self.options.flush_small_bytes / 2
    }

    /// Whether a log that ends at `end` has enough cached appends for a write to a segment.
    pub(crate) fn has_large_cache(&self, written: &WrittenLog, end: Offset) -> bool {
        written.withheld.due().is_some()
            && written.withheld_bytes(end) >= self.cached_write_bytes_min()
    }

    /// Writes the cached appends that are due, and the oldest others until the pressure ends; or all of them.
    pub(crate) fn write_cached(self: &Arc<Self>, scope: FlushScope, report: &mut FlushReport) {
        let now = self.env.clock.monotonic();
        let small_bytes = match scope {
            FlushScope::Pressure => self.cached_write_bytes_min(),
            FlushScope::All => 0,
        };
        if scope == FlushScope::All {
            // Logs that wait for their previous write are not listed.
            let logs: Vec<_> = self.registry.read().by_id.values().map(Arc::clone).collect();
            for log in logs {
                if let Some(written) = &mut log.lock().written {
                    log.list_as_cached(written);
                }
            }
        }

        while !self.is_stopped() {
            let is_early = scope == FlushScope::All
                || self.cache_is_filling()
                || self.admission.is_contended();
            let until = if is_early { now.after(self.options.cached_time) } else { now };
            let logs = self.take_due_logs(until, small_bytes);
            if logs.is_empty() {
                return;
            }

            self.lock_and_flush(&logs, FlushExtent::Cached, report);
            // A log that could not be written now must not keep its appends any longer.
            for log in &logs {
                match scope {
                    FlushScope::Pressure => log.journal_overdue(until),
                    FlushScope::All => log.journal_withheld(),
                }
            }
        }
    }

    /// Takes the logs for one flush from those whose cached appends are due by `until`.
    fn take_due_logs(&self, until: Monotonic, small_bytes: usize) -> Vec<Arc<Log>> {
        let mut logs = Vec::new();
        let mut bytes = 0;
        while logs.len() < LOGS_PER_BATCH
            && bytes < self.admission.bytes_max() / 8
            && let Some(log) = self.cached.pop(until)
        {
            if let Some(due_bytes) = log.take_cached(until, small_bytes) {
                bytes += due_bytes;
                logs.push(log);
            }
        }
        logs
    }
}

impl Log {
    /// Whether all appends so far are acknowledged although they are not durable.
    pub(crate) fn acknowledges_unsynced(&self, state: &LogState) -> bool {
        let bytes_max = match state.config.write_caching {
            WriteCaching::Off => return false,
            WriteCaching::Leader => self.shared.options.unsynced_bytes_max,
            WriteCaching::All => self.shared.options.unsynced_bytes_max * LIMIT_FACTOR,
        };
        let unsynced_records = state.offsets.end().since(state.offsets.durable());
        if unsynced_records >= state.config.flush_messages || state.config.flush_time.is_zero() {
            return false;
        }

        state.written.as_ref().is_some_and(|written| {
            // During a change of the volume it can be unknown for long which journal keeps the log.
            written.moving.deferred.is_none()
                && self.shared.has_durable_group()
                && !self.misses_flush_time(written)
                && written
                    .producers
                    .loaded()
                    .is_some_and(|producers| producers.first_open_transaction().is_none())
                && written.transactions.markers_are_durable(state.offsets.durable())
                && written.tail.bytes(state.offsets.durable(), state.offsets.end()) <= bytes_max
        })
    }

    /// Whether a busy disk has delayed a due append by more than the `flush.ms` of its topic. The next append then
    /// waits for the disk, which gives the log precedence over other cached ones.
    fn misses_flush_time(&self, written: &WrittenLog) -> bool {
        let oldest = written.caching.sync_deadlines.0.front();
        oldest.is_some_and(|oldest| self.shared.env.clock.monotonic() > oldest.time)
    }

    /// Schedules the write of the withheld appends for the time at which they are due. If their `bytes` are many, it
    /// also requests a direct write at once.
    pub(crate) fn schedule_cached(self: &Arc<Self>, written: &mut WrittenLog, bytes: usize) {
        let shared = &self.shared;
        if bytes >= shared.early_write_bytes() && written.tickets.are_all_durable() {
            shared.direct_writes.push_cached(self);
        }

        // The log is listed when its previous write is durable. Until then, a flush round could do nothing for it.
        let awaits_previous_write =
            bytes >= shared.cached_write_bytes_min() && !written.tickets.are_all_durable();
        if !awaits_previous_write {
            self.list_as_cached(written);
        }
    }

    /// Adds the log to [`CachedLogs`], unless it is there.
    fn list_as_cached(self: &Arc<Self>, written: &mut WrittenLog) {
        let shared = &self.shared;
        let Some(due) = written.withheld.due() else { return };
        if written.caching.is_listed {
            return;
        }
        written.caching.is_listed = true;
        let mut logs = shared.cached.0.lock();
        logs.insert((due, written.id), Arc::clone(self));
        if logs.keys().next() == Some(&(due, written.id)) {
            // The flush task must learn the time.
            shared.request_flush();
        }
    }

    /// Called when the log has left [`CachedLogs`]. Returns the bytes that the caller must flush to a segment.
    /// `None` if no append is due, or if the appends go to the journal, as those below `small_bytes` do.
    fn take_cached(self: &Arc<Self>, until: Monotonic, small_bytes: usize) -> Option<usize> {
        let mut state = self.lock();
        let end = state.offsets.end();
        let written = state.written.as_mut()?;
        written.caching.is_listed = false;
        if written.withheld.due()? > until {
            self.list_as_cached(written);
            return None;
        }

        let bytes = written.withheld_bytes(end);
        // A first flush takes many syncs, which the due appends of other logs would wait for.
        let is_small_first =
            written.segments.dir.is_none() && bytes < self.shared.options.unsynced_bytes_max;
        if bytes < small_bytes || (small_bytes > 0 && is_small_first) {
            self.shared.journal_withheld(self.class, written);
            return None;
        }
        Some(bytes)
    }

    fn journal_overdue(&self, until: Monotonic) {
        let mut state = self.lock();
        let end = state.offsets.end();
        let Some(written) = &mut state.written else { return };
        if written.withheld.due().is_none_or(|due| due > until) {
            return;
        }

        // The completion of the previous write lists the log again, or has just done so.
        let is_retried = !written.tickets.are_all_durable() || written.caching.is_listed;
        if !(is_retried && self.shared.has_large_cache(written, end)) {
            self.shared.journal_withheld(self.class, written);
        }
    }

    /// Called if a direct write cannot begin now. The appends go to the journal, unless a flush round can write them:
    /// if no client waits for them, or only a producer that is faster than the disk.
    pub(crate) fn give_up_direct_write(self: &Arc<Self>) {
        let mut state = self.lock();
        let end = state.offsets.end();
        let Some(written) = &mut state.written else { return };

        let bytes_max = self.shared.options.unsynced_bytes_max * LIMIT_FACTOR;
        let can_wait = written.withheld.are_cached() || written.withheld_bytes(end) > bytes_max / 2;
        if can_wait && self.shared.has_large_cache(written, end) {
            self.list_as_cached(written);
        } else {
            self.shared.journal_withheld(self.class, written);
        }
    }
}
