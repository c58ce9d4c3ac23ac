//! Journal writer: builds groups, and reports them as durable in their order.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use chronik_types::Monotonic;

use crate::compression::Saturation;
use crate::fair_queue::FairQueue;
use crate::files::JournalFiles;
use crate::frame::FRAME_BYTES;
use crate::group::DurableEffect;
use crate::group_write::{GroupWrite, Stage};
use crate::pacing::BulkTurn;
use crate::shared::{JournalShared, RunState};
use crate::writer_error::WriterError;
use crate::{BulkWriter, DurableGroup, DurableSink, Journal, JournalError};

/// Syncs that take at least this long are counted separately.
const SLOW_SYNC_MICROS: u64 = 1_000_000;

/// Outcome of one step of the writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepOutcome {
    /// A group was synced.
    Durable,
    /// Nothing is queued, or it must wait for the groups in flight or for the budget of bulk writes.
    Idle,
    /// The disk is full; retry the step later.
    WaitingForSpace,
    /// The journal has stopped, by a shutdown or a failure.
    Stopped,
}

/// State machine of the journal, driven by a thread, a test or a simulation.
///
/// # Invariants
///
/// - The groups in flight have consecutive numbers, and are in the current file.
/// - No group is reported durable before its sync and those of all earlier groups have returned.
/// - After a failed sync, no further group is reported.
pub struct JournalWriter {
    pub(crate) shared: Arc<JournalShared>,
    pub(crate) files: JournalFiles,
    sink: Box<dyn DurableSink>,
    pub(crate) queue: FairQueue,
    pub(crate) bulk: BulkWriter,
    /// Determined once for each attempt to begin a group.
    pub(crate) bulk_turn: BulkTurn,
    /// The moving average of the time for the write and the sync of a group.
    pub(crate) group_time: Duration,
    saturation: Saturation,
    /// The last vote, repeated at the start of every file.
    pub(crate) vote: Option<Bytes>,
    /// The groups that are built and not yet reported durable, oldest first.
    pub(crate) in_flight: VecDeque<InFlight>,
    /// Whether the last group is a seal, or the journal is empty.
    sealed: bool,
    pub(crate) stopped: bool,
}

pub(crate) struct InFlight {
    number: u64,
    bytes: u32,
    pub bulk_bytes: usize,
    /// The start of its last attempt.
    pub since: Monotonic,
    /// Set by [`JournalWriter::finish`].
    returned: Option<GroupWrite>,
}

impl InFlight {
    fn is_synced(&self) -> bool {
        self.returned.as_ref().is_some_and(|write| matches!(write.stage, Stage::Synced))
    }

    /// Whether the full disk has refused it.
    pub fn is_refused(&self) -> bool {
        self.returned.is_some() && !self.is_synced()
    }
}

impl JournalWriter {
    pub(crate) fn new(
        shared: Arc<JournalShared>,
        files: JournalFiles,
        vote: Option<Bytes>,
        sealed: bool,
        sink: Box<dyn DurableSink>,
    ) -> Self {
        let (queue, group_time) = (FairQueue::default(), Duration::ZERO);
        Self {
            bulk: shared.bulk.writer(),
            bulk_turn: BulkTurn::Now { bytes: 0 },
            shared,
            files,
            sink,
            queue,
            group_time,
            saturation: Saturation::default(),
            vote,
            in_flight: VecDeque::new(),
            sealed,
            stopped: false,
        }
    }

    /// A handle of this journal.
    #[must_use]
    pub fn journal(&self) -> Journal {
        Journal { shared: Arc::clone(&self.shared) }
    }

    /// Writes one group of queued submissions and makes it durable.
    pub fn step(&mut self) -> StepOutcome {
        match self.begin() {
            Ok(write) => self.finish(write),
            Err(outcome) => outcome,
        }
    }

    /// Builds the next group, or returns the one that the full disk has refused. The caller can run
    /// it without the writer, and must pass it to [`Self::finish`].
    ///
    /// # Errors
    ///
    /// The reason why no group can begin now.
    pub fn begin(&mut self) -> Result<GroupWrite, StepOutcome> {
        if self.stopped {
            return Err(StepOutcome::Stopped);
        }
        self.check_free_space();
        let stopping = self.take_submissions();
        let since = self.shared.clock.monotonic();
        let write = match self.in_flight.iter_mut().find(|flight| flight.is_refused()) {
            Some(refused) => {
                refused.since = since;
                refused.returned.take()
            }
            None => self.next_write(stopping, since).map_err(|error| self.handle_error(error))?,
        };
        self.publish_oldest_write();
        write.ok_or(if self.stopped { StepOutcome::Stopped } else { StepOutcome::Idle })
    }

    /// Runs the rest of a group. Reports it, and those after it that are synced, unless an earlier one is in flight.
    pub fn finish(&mut self, mut write: GroupWrite) -> StepOutcome {
        if self.stopped {
            return StepOutcome::Stopped;
        }
        write.run();
        let error = match std::mem::replace(&mut write.stage, Stage::Built) {
            Stage::Failed(error) => Some(error),
            synced => {
                write.stage = synced;
                None
            }
        };
        let number = write.group.number;
        if let Some(flight) = self.in_flight.iter_mut().find(|flight| flight.number == number) {
            if error.is_none() {
                let time = self.shared.clock.monotonic().since(flight.since);
                self.group_time = (self.group_time * 7 + time) / 8;
            }
            flight.returned = Some(write);
        }
        if let Some(error) = error {
            return self.handle_error(error);
        }
        while let Some(write) = self.take_durable() {
            self.complete(write);
        }
        if self.sealed {
            self.files.close_end_mark();
            self.stop();
            return StepOutcome::Stopped;
        }
        StepOutcome::Durable
    }

    /// Moves submissions from the shared queue to the writer's. Returns whether the journal is
    /// stopping.
    fn take_submissions(&mut self) -> bool {
        let mut queue = self.shared.queue.lock();
        let queue = &mut *queue;
        self.queue.append(&mut queue.metadata, &mut queue.others);
        queue.state == RunState::Stopping
    }

    fn next_write(
        &mut self,
        stopping: bool,
        since: Monotonic,
    ) -> Result<Option<GroupWrite>, WriterError> {
        if self.sealed && !self.in_flight.is_empty() {
            return Ok(None);
        }
        self.bulk_turn = self.next_bulk_turn(stopping);
        let mut group = self.next_group()?;
        if group.is_some() {
            self.sealed = false;
        } else if stopping && self.in_flight.is_empty() {
            if self.sealed {
                self.stop();
                return Ok(None);
            }
            self.ensure_file_space(FRAME_BYTES + 1)?;
            (group, self.sealed) = (self.seal_group(), true);
        }
        Ok(group.and_then(|group| {
            let handle = self.files.allocate(&group)?;
            if let Some(previous) = self.in_flight.back() {
                assert_consecutive(previous.number, group.number);
            }
            if group.load.bulk_bytes > 0 {
                self.bulk.wrote(group.load.bulk_bytes + group.padding);
                if self.queue.next_bulk().is_none() {
                    self.bulk.caught_up();
                }
            }
            self.in_flight.push_back(InFlight {
                number: group.number,
                bytes: group.padded,
                bulk_bytes: group.load.bulk_bytes,
                since,
                returned: None,
            });
            Some(GroupWrite::new(group, handle, Arc::clone(&self.shared.clock)))
        }))
    }

    /// Removes the oldest group in flight, if it is synced.
    fn take_durable(&mut self) -> Option<GroupWrite> {
        let at = self.in_flight.iter().position(InFlight::is_synced);
        let at = at.filter(|at| *at == 0 || crate::mutations::report_out_of_order())?;
        self.in_flight.remove(at)?.returned
    }

    pub(crate) fn publish_oldest_write(&self) {
        self.shared.stats.lock().writing_since = self.in_flight.front().map(|flight| flight.since);
    }

    fn handle_error(&mut self, error: WriterError) -> StepOutcome {
        match error {
            WriterError::DiskFull => {
                let mut queue = self.shared.queue.lock();
                if queue.state != RunState::Stopping {
                    queue.waiting_for_space = true;
                    return StepOutcome::WaitingForSpace;
                }
                drop(queue);
                // The queued submissions were not acknowledged, so the journal can stop without
                // writing them.
                self.stop();
            }
            WriterError::Failed(error) => self.fail(&error),
        }
        StepOutcome::Stopped
    }

    /// Applies a durable group to the table of logs, reports it, and releases its space.
    fn complete(&mut self, write: GroupWrite) {
        assert!(matches!(write.stage, Stage::Synced), "a group is reported only after its sync");
        assert!(!self.stopped, "a stopped journal reports no group");
        if let Some(next) = self.in_flight.front() {
            assert_consecutive(write.group.number, next.number);
        }

        let GroupWrite { group, handle, began, write_time, sync_time, .. } = write;
        let (write_micros, sync_micros) = (micros(write_time), micros(sync_time));
        self.files.release(handle);
        self.saturation.add_group(group.padded, write_time + sync_time);
        self.shared.is_saturated.store(self.saturation.is_saturated(), Ordering::Relaxed);
        self.shared.bulk.on_group(write_time + sync_time, group.load.has_light);
        self.shared.last_durable_group.store(group.number, Ordering::Release);
        if !group.effects.is_empty() {
            let mut table = self.shared.table.lock();
            for (log, lsn, effect) in group.effects {
                match effect {
                    DurableEffect::Flushed(flushed) => table.apply_flush_record(log, lsn, flushed),
                    DurableEffect::Drop => table.apply_drop(log),
                }
            }
        }

        let records = group.records.len() as u64;
        if records > 0 {
            self.sink.group_durable(DurableGroup { lsn: group.lsn, records: group.records });
        }
        self.retire_files();
        self.publish_oldest_write();
        {
            let mut stats = self.shared.stats.lock();
            stats.groups += 1;
            stats.syncs += 1;
            stats.records += records;
            stats.bytes += u64::from(group.padded);
            stats.saved_bytes += group.saved_bytes as u64;
            stats.saturated_bytes = self.saturation.saturated_bytes;
            stats.write_times.add(write_micros);
            stats.sync_times.add(sync_micros);
            stats.add_busy_time(began, write_time + sync_time);
            stats.last_group_began = began;
            stats.last_group_time = write_time + sync_time;
            if sync_micros >= SLOW_SYNC_MICROS {
                stats.slow_syncs += 1;
                stats.slow_sync_micros += sync_micros;
            }
            stats.flush_records_repeated += group.repeated;
            stats.files_begun = self.files.begun;
            stats.files_recycled = self.files.recycled;
            stats.direct = self.files.direct_io.enabled;
        }
        // The reservations of the groups in flight are not released yet.
        let in_flight: u64 = self.in_flight.iter().map(|flight| u64::from(flight.bytes)).sum();
        let used = self.files.used_bytes().saturating_sub(in_flight);
        let notify = {
            let mut queue = self.shared.queue.lock();
            queue.reserved = queue.reserved.saturating_sub(group.cost);

            queue.used = used;
            queue.waiting_for_space = false;
            std::mem::take(&mut queue.reservation_refused)
        };
        if notify {
            self.sink.space_freed();
        }
    }

    /// Retires the oldest files that contain no records that recovery needs.
    fn retire_files(&mut self) {
        let mut table = self.shared.table.lock();
        let mut retired = false;
        while let Some(oldest) = self.files.live.front().map(|file| file.sequence) {
            let needed = (table.has_unflushed(oldest) && !crate::mutations::recycle_unflushed())
                || (table.has_flush_records(oldest) && !crate::mutations::forget_flush_records());
            if self.files.is_current(oldest) || needed {
                break;
            }
            table.retire(oldest);
            self.files.retire_oldest();
            retired = true;
        }
        drop(table);
        if retired {
            self.publish_live_files();
        }
    }

    pub(crate) fn publish_live_files(&self) {
        let live: VecDeque<u64> = self.files.live.iter().map(|file| file.sequence).collect();
        *self.shared.live.lock() = live;
    }

    /// Notifies the sink when the filesystem has free space again.
    fn check_free_space(&mut self) {
        if !self.shared.queue.lock().disk_low {
            return;
        }
        self.shared.check_free_space();
        let recovered = {
            let mut queue = self.shared.queue.lock();
            !queue.disk_low && std::mem::take(&mut queue.reservation_refused)
        };
        if recovered {
            self.sink.space_freed();
        }
    }

    fn stop(&mut self) {
        self.stopped = true;
        self.files.preparer.stop();
        let mut queue = self.shared.queue.lock();
        queue.state = RunState::Stopped;
        queue.metadata.clear();
        queue.others.clear();
    }

    fn fail(&mut self, error: &JournalError) {
        tracing::error!(%error, "journal stopped after a disk error; check the disk, then restart");
        self.stop();
        self.sink.failed(error);
    }
}

/// Recovery ends at the first missing group, so a group that overtakes another one would be acknowledged and then lost.
fn assert_consecutive(group: u64, next: u64) {
    assert_eq!(next.wrapping_sub(group), 1, "journal group {next} is out of order after {group}");
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
