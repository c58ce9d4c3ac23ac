//! Direct writes: large amounts of new records go to segments without the journal.
//!
//! ```text
//! append ─► withheld ─► segment, synced ─► FLUSHED, synced ─► durable
//!              └─► journal, if few bytes are withheld or the segment cannot be written now
//! ```
//!
//! Everything that passes through the journal is written twice. An append is therefore withheld from
//! the journal if [`Options::direct_write_bytes`](crate::Options::direct_write_bytes) of its log are
//! not durable yet, itself included. When all journaled records of the log are durable, the withheld
//! appends are written to a segment, if they have at least that size.
//!
//! **Invariants**
//! - Withheld appends are the last ones of their log. They are journaled before any other record of
//!   the log.
//! - Withheld appends keep their journal space, so journaling them cannot fail.
//! - A direct write starts when all journaled records of the log are durable, so that its `FLUSHED`
//!   record covers them.
//! - Direct writes that run at the same time use different directories.
//!
//! **Not here:** writing the files (`flush`, `flush::files`).

use std::collections::VecDeque;
use std::sync::Arc;

use chronik_journal::{Reservation, WriteClass};
use chronik_types::{Monotonic, Offset};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::flush::{FlushExtent, FlushReport};
use crate::log::{Log, LogState, WrittenLog};
use crate::volume::{SharedVolume, Volume};

/// Maximum size of the unflushed part of a log that withholds appends, as a multiple of the minimum
/// size of a direct write. They wait until all of it is in a segment.
const UNFLUSHED_WRITES_MAX: usize = 32;

/// Maximum number of logs that wait for a direct write. Each needs its own syncs, and the appends of the
/// last one wait for all.
const WAITING_LOGS_MAX: usize = 32;

/// After a direct write of the full size, the next one can be smaller by this factor. The amounts of a steady
/// load vary, and an append that is journaled also delays the next direct write.
const FOLLOWING_WRITE_DIVISOR: usize = 2;

/// On an excluded disk, direct writes can be smaller by this factor. Beside another program, each write of the journal
/// waits for the queue of the disk, while all bytes of a direct write wait together.
const EXCLUDED_WRITE_DIVISOR: usize = 8;

/// The appends of a log that were not submitted to the journal.
#[derive(Default)]
pub(crate) struct WithheldAppends {
    appends: VecDeque<WithheldAppend>,
    /// The number of times that withheld appends were journaled. This aborts a running direct write.
    pub(crate) journaled: u64,
    /// Ticket of the last `FLUSHED` record of a direct write, and the end offset that is durable
    /// with it.
    written: Option<(u64, Offset)>,
    /// Size of the last direct write; 0 if an append was journaled since.
    written_bytes: usize,
}

pub(crate) struct WithheldAppend {
    pub(crate) base: Offset,
    pub(crate) end: Offset,
    pub(crate) reservation: Reservation,
    /// Set if the append is already acknowledged: the time until which it can wait (`append::write_caching`).
    pub(crate) due: Option<Monotonic>,
}

impl WithheldAppends {
    pub(crate) fn is_empty(&self) -> bool {
        self.appends.is_empty()
    }

    /// The time of the oldest cached append.
    pub(crate) fn due(&self) -> Option<Monotonic> {
        self.appends.iter().find_map(|append| append.due)
    }

    /// Whether all appends are acknowledged, so that no client waits for them.
    pub(crate) fn are_cached(&self) -> bool {
        self.appends.back().is_some_and(|last| last.due.is_some())
    }

    /// Records that a direct write up to `end` is durable with the record of this ticket.
    pub(crate) fn written(&mut self, end: Offset, bytes: usize, ticket: u64) {
        self.written_bytes = bytes;
        while self.appends.front().is_some_and(|append| append.end <= end) {
            self.appends.pop_front();
        }
        self.written = Some((ticket, end));
    }

    /// The minimum size of the next direct write, if `configured` is the full size.
    fn bytes_min(&self, configured: usize) -> usize {
        match self.written_bytes >= configured {
            true => configured / FOLLOWING_WRITE_DIVISOR,
            false => configured,
        }
    }

    /// The end offset that a direct write has made durable with the record of this ticket.
    pub(crate) fn durable_with(&mut self, ticket: u64) -> Option<Offset> {
        self.written.take_if(|(of, _)| *of == ticket).map(|(_, end)| end)
    }
}

impl WrittenLog {
    /// The size of the withheld appends of a log that ends at `end`.
    pub(crate) fn withheld_bytes(&self, end: Offset) -> usize {
        self.withheld.appends.front().map_or(0, |first| self.tail.bytes(first.base, end))
    }
}

/// The logs that wait for a direct write.
#[derive(Default)]
pub(crate) struct DirectWriteQueue {
    logs: Mutex<QueuedLogs>,
    needed: Notify,
}

#[derive(Default)]
struct QueuedLogs {
    /// In the order of their arrival, each log once.
    waiting: VecDeque<Arc<Log>>,
    /// The same for logs whose appends are all acknowledged. On a saturated disk, their writes take seconds.
    cached: VecDeque<Arc<Log>>,
    running: Vec<Arc<Log>>,
}

impl DirectWriteQueue {
    pub(crate) fn push(&self, log: &Arc<Log>) {
        let QueuedLogs { waiting, cached, .. } = &mut *self.logs.lock();
        cached.retain(|other| !Arc::ptr_eq(other, log));
        if !waiting.iter().any(|other| Arc::ptr_eq(other, log)) {
            waiting.push_back(Arc::clone(log));
            self.needed.notify_one();
        }
    }

    /// Queues a log behind all those for which a client waits.
    pub(crate) fn push_cached(&self, log: &Arc<Log>) {
        let QueuedLogs { waiting, cached, .. } = &mut *self.logs.lock();
        if !waiting.iter().chain(&*cached).any(|other| Arc::ptr_eq(other, log)) {
            cached.push_back(Arc::clone(log));
            self.needed.notify_one();
        }
    }

    /// Takes the first log whose directory is not in use, and returns it with the number of logs that still wait.
    pub(crate) fn begin(&self) -> Option<(Arc<Log>, usize)> {
        let QueuedLogs { waiting, cached, running } = &mut *self.logs.lock();
        // A deleted log and its successor have the same directory.
        let is_free = |log: &Arc<Log>| {
            let name = (log.partition.partition, log.topic());
            running.iter().all(|other| (other.partition.partition, other.topic()) != name)
        };
        let take_from =
            |queue: &mut VecDeque<Arc<Log>>| queue.remove(queue.iter().position(is_free)?);
        let log = take_from(waiting).or_else(|| take_from(cached))?;
        running.push(Arc::clone(&log));
        Some((log, waiting.len()))
    }

    pub(crate) fn end(&self, log: &Arc<Log>) {
        self.logs.lock().running.retain(|other| !Arc::ptr_eq(other, log));
    }

    pub(crate) fn clear(&self) {
        let mut logs = self.logs.lock();
        logs.waiting.clear();
        logs.cached.clear();
    }
}

impl Volume {
    /// See [`Options::direct_writers`](crate::Options::direct_writers).
    #[must_use]
    pub fn direct_writers(&self) -> usize {
        self.shared.options.direct_writers
    }

    /// Completes when [`Volume::write_directly`] is needed.
    pub async fn direct_write_needed(&self) {
        self.shared.direct_writes.needed.notified().await;
    }

    /// Writes the withheld appends of logs to segments, or to the journal if other work on the files
    /// is running. Blocks until no log waits. Several threads can call this at the same time.
    pub fn write_directly(&self) -> FlushReport {
        let mut report = FlushReport::default();
        let shared = &self.shared;
        while let Some((log, waiting)) = shared.direct_writes.begin() {
            match shared.file_locks.try_of(&log).filter(|_| waiting < WAITING_LOGS_MAX) {
                _ if shared.is_stopped() => {}
                Some(_files) => {
                    shared.flush_batch(&[Arc::clone(&log)], FlushExtent::Withheld, &mut report);
                }
                None => log.give_up_direct_write(),
            }
            shared.direct_writes.end(&log);
            shared.admission.grant_waiting();
            if !report.errors.is_empty() {
                // The report must not grow while a disk keeps failing.
                shared.direct_writes.needed.notify_one();
                break;
            }
        }
        report
    }
}

impl SharedVolume {
    /// The full size of a direct write.
    fn direct_write_bytes(&self) -> usize {
        match self.journal.bulk_budget().is_excluded() {
            true => self.options.direct_write_bytes / EXCLUDED_WRITE_DIVISOR,
            false => self.options.direct_write_bytes,
        }
    }

    /// Submits the withheld appends of a log to the journal.
    pub(crate) fn journal_withheld(&self, class: WriteClass, written: &mut WrittenLog) {
        let appends = std::mem::take(&mut written.withheld.appends);
        written.withheld.journaled += u64::from(!appends.is_empty());
        for WithheldAppend { base, end, reservation, .. } in appends {
            self.journal_append(reservation, class, written, base, end);
        }
    }

    /// Submits the batches of one append, which are already in the tail, to the journal.
    pub(crate) fn journal_append(
        &self,
        reservation: Reservation,
        class: WriteClass,
        written: &mut WrittenLog,
        base: Offset,
        end: Offset,
    ) {
        written.withheld.written_bytes = 0;
        let records = written.tail.range(base, end).map(|batch| batch.journal_record()).collect();
        let class = if written.is_heavy { WriteClass::Bulk } else { class };
        self.submit(reservation, class, written, records);
    }
}

impl Log {
    /// Whether an append of `bytes` is withheld from the journal.
    pub(crate) fn withholds_append(&self, state: &LogState, bytes: usize, is_heavy: bool) -> bool {
        let Some(written) = &state.written else { return false };
        // The direct writes of heavy topics can take seconds, and one of a light topic would wait behind them.
        let can_wait = || is_heavy || !self.shared.journal.bulk_budget().is_paced();
        !written.withheld.is_empty()
            || (self.prefers_direct_writes(state, bytes)
                && self.can_wait_for_unflushed_part(state)
                && can_wait())
    }

    /// Whether this is a log of a heavy topic whose clients wait for withheld appends.
    pub(crate) fn awaits_direct_write(&self) -> bool {
        self.lock().written.as_ref().is_some_and(|written| {
            written.is_heavy && !written.withheld.is_empty() && written.withheld.due().is_none()
        })
    }

    /// Withholds an append from the journal.
    pub(crate) fn withhold(self: &Arc<Self>, written: &mut WrittenLog, append: WithheldAppend) {
        let end = append.end;
        written.withheld.appends.push_back(append);
        if written.withheld.are_cached() {
            self.schedule_cached(written, written.withheld_bytes(end));
        } else if written.tickets.are_all_durable() {
            self.shared.direct_writes.push(self);
        }
    }

    /// Submits the withheld appends to the journal.
    pub(crate) fn journal_withheld(&self) {
        if let Some(written) = &mut self.lock().written {
            self.shared.journal_withheld(self.class, written);
        }
    }

    /// Whether so much of this log is not durable yet, with an append of `bytes`, that a direct write
    /// is cheaper.
    fn prefers_direct_writes(&self, state: &LogState, bytes: usize) -> bool {
        let Some(written) = &state.written else { return false };
        let waiting =
            written.tail.bytes(state.offsets.durable(), state.offsets.end()).saturating_add(bytes);
        self.class == WriteClass::Client
            && waiting >= written.withheld.bytes_min(self.shared.direct_write_bytes())
    }

    fn can_wait_for_unflushed_part(&self, state: &LogState) -> bool {
        let unflushed =
            |written: &WrittenLog| written.tail.bytes(written.segments.end(), state.offsets.end());
        let bytes_max = self.shared.options.direct_write_bytes.saturating_mul(UNFLUSHED_WRITES_MAX);

        // The journal of an excluded disk is no faster way, see `EXCLUDED_WRITE_DIVISOR`.
        state.written.as_deref().map_or(0, unflushed) <= bytes_max
            || self.shared.journal.bulk_budget().is_excluded()
    }

    /// Called when a journaled record of this log has become durable: decides whether withheld appends
    /// are written to a segment or to the journal.
    pub(crate) fn write_withheld(self: &Arc<Self>, state: &mut LogState) {
        if state.closed {
            return;
        }
        // A log can withhold appends only when most of it is in segments.
        let needs_flush =
            self.prefers_direct_writes(state, 0) && !self.can_wait_for_unflushed_part(state);
        let end = state.offsets.end();
        let Some(written) = &mut state.written else { return };
        if written.withheld.is_empty() {
            if needs_flush {
                self.shared.direct_writes.push(self);
            }
            return;
        }
        let bytes = written.withheld_bytes(end);
        if written.withheld.are_cached() {
            return self.schedule_cached(written, bytes);
        }
        if !written.tickets.are_all_durable() {
            return;
        }
        if bytes < written.withheld.bytes_min(self.shared.direct_write_bytes()) {
            self.shared.journal_withheld(self.class, written);
        } else {
            self.shared.direct_writes.push(self);
        }
    }
}
