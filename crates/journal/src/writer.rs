//! Journal writer: builds a group, writes it, syncs it and reports it durable; one group at a time.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::fair_queue::FairQueue;
use crate::files::JournalFiles;
use crate::frame::FRAME_BYTES;
use crate::group::{DurableEffect, Group};
use crate::shared::{JournalShared, RunState};
use crate::writer_error::WriterError;
use crate::{DurableGroup, DurableSink, Journal, JournalError};

/// Syncs that take at least this long are counted separately.
const SLOW_SYNC_MICROS: u64 = 1_000_000;

/// Outcome of one step of the writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepOutcome {
    /// A group became durable.
    Durable,
    /// Nothing is queued.
    Idle,
    /// The disk is full; retry the step later.
    WaitingForSpace,
    /// The journal has stopped, by a shutdown or a failure.
    Stopped,
}

/// The completed part of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepProgress {
    /// A group was written; the next part syncs it.
    Written,
    /// A group was synced; the next part reports it.
    Synced,
    /// The step is complete.
    Done(StepOutcome),
}

/// State machine of the journal, driven by a thread, a test or a simulation.
///
/// # Invariants
///
/// - At most one group is written and not yet synced.
/// - No group is reported durable before its sync has returned.
pub struct JournalWriter {
    pub(crate) shared: Arc<JournalShared>,
    pub(crate) files: JournalFiles,
    sink: Box<dyn DurableSink>,
    pub(crate) queue: FairQueue,
    /// The moving average of the time for the write and the sync of a group.
    pub(crate) group_time: Duration,
    /// The last vote, repeated at the start of every file.
    pub(crate) vote: Option<Bytes>,
    /// The group that is being written, or that waits for disk space.
    pending: Option<PendingGroup>,
    /// Whether the journal ends with a seal, or is empty.
    sealed: bool,
    stopped: bool,
}

/// A group that is built and not yet reported durable.
struct PendingGroup {
    group: Group,
    /// The group seals the journal.
    is_seal: bool,
    stage: GroupStage,
    write_micros: u64,
    sync_micros: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GroupStage {
    Built,
    Written,
    Synced,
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
        Self { shared, files, sink, queue, group_time, vote, pending: None, sealed, stopped: false }
    }

    /// A handle of this journal.
    #[must_use]
    pub fn journal(&self) -> Journal {
        Journal { shared: Arc::clone(&self.shared) }
    }

    /// Writes one group of queued submissions and makes it durable.
    pub fn step(&mut self) -> StepOutcome {
        loop {
            if let StepProgress::Done(outcome) = self.advance_step() {
                return outcome;
            }
        }
    }

    /// Does one part of [`JournalWriter::step`], so that a simulation can let time pass between the
    /// parts.
    pub fn advance_step(&mut self) -> StepProgress {
        if self.stopped {
            return StepProgress::Done(StepOutcome::Stopped);
        }
        let in_flight =
            self.pending.as_ref().is_some_and(|pending| pending.stage != GroupStage::Built);
        let stopping = if in_flight {
            false
        } else {
            self.check_free_space();
            self.take_submissions()
        };
        let outcome = match self.advance(stopping) {
            Ok(progress) => return progress,
            Err(WriterError::DiskFull) if stopping => {
                // The queued submissions were not acknowledged, so the journal can stop without
                // writing them.
                self.stop();
                StepOutcome::Stopped
            }
            Err(WriterError::DiskFull) => {
                self.shared.queue.lock().waiting_for_space = true;
                StepOutcome::WaitingForSpace
            }
            Err(WriterError::Failed(error)) => {
                self.fail(&error);
                StepOutcome::Stopped
            }
        };
        StepProgress::Done(outcome)
    }

    /// Moves submissions from the shared queue to the writer's. Returns whether the journal is
    /// stopping.
    fn take_submissions(&mut self) -> bool {
        let mut queue = self.shared.queue.lock();
        let queue = &mut *queue;
        self.queue.append(&mut queue.metadata, &mut queue.others);
        queue.state == RunState::Stopping
    }

    fn advance(&mut self, stopping: bool) -> Result<StepProgress, WriterError> {
        if self.pending.is_none() {
            let group = self.next_group()?;
            self.set_pending(group, false);
        }
        if self.pending.is_none() && stopping {
            if self.sealed {
                self.stop();
                return Ok(StepProgress::Done(StepOutcome::Stopped));
            }
            self.ensure_file_space(FRAME_BYTES + 1)?;
            let seal = self.seal_group();
            self.set_pending(seal, true);
        }
        self.advance_pending()
    }

    fn set_pending(&mut self, group: Option<Group>, is_seal: bool) {
        let stage = GroupStage::Built;
        self.pending = group.map(|group| PendingGroup {
            group,
            is_seal,
            stage,
            write_micros: 0,
            sync_micros: 0,
        });
    }

    /// Moves the pending group to its next stage: written, synced, reported.
    fn advance_pending(&mut self) -> Result<StepProgress, WriterError> {
        let Some(pending) = &mut self.pending else {
            return Ok(StepProgress::Done(StepOutcome::Idle));
        };
        let clock = &self.shared.clock;
        match pending.stage {
            GroupStage::Built => {
                let begin = clock.monotonic();
                self.shared.stats.lock().writing_since = Some(begin);
                self.files.write(&pending.group)?;
                pending.stage = GroupStage::Written;
                pending.write_micros = micros(clock.monotonic().since(begin));
                Ok(StepProgress::Written)
            }
            GroupStage::Written => {
                let begin = clock.monotonic();
                self.files.sync(&pending.group)?;
                pending.stage = GroupStage::Synced;
                pending.sync_micros = micros(clock.monotonic().since(begin));
                self.sealed = pending.is_seal;
                Ok(StepProgress::Synced)
            }
            GroupStage::Synced => {
                let Some(pending) = self.pending.take() else {
                    return Ok(StepProgress::Done(StepOutcome::Idle));
                };
                self.complete(pending.group, pending.write_micros, pending.sync_micros);
                if pending.is_seal {
                    self.stop();
                    return Ok(StepProgress::Done(StepOutcome::Stopped));
                }
                Ok(StepProgress::Done(StepOutcome::Durable))
            }
        }
    }

    /// Applies a durable group to the table of logs, reports it, and releases its space.
    fn complete(&mut self, group: Group, write_micros: u64, sync_micros: u64) {
        if !group.effects.is_empty() {
            let mut table = self.shared.table.lock();
            for (log, lsn, effect) in group.effects {
                match effect {
                    DurableEffect::Flushed(flushed) => table.apply_flush_record(log, lsn, flushed),
                    DurableEffect::Drop => table.apply_drop(log),
                }
            }
        }
        let time = Duration::from_micros(write_micros.saturating_add(sync_micros));
        self.group_time = (self.group_time * 7 + time) / 8;
        let submissions = group.records.chunk_by(|a, b| a.ticket == b.ticket).count();
        let records = group.records.len() as u64;
        if records > 0 {
            self.sink.group_durable(DurableGroup { lsn: group.lsn, records: group.records });
        }
        self.retire_files();
        {
            let mut stats = self.shared.stats.lock();
            stats.writing_since = None;
            stats.groups += 1;
            stats.syncs += 1;
            stats.records += records;
            stats.bytes += u64::from(group.padded);
            stats.write_times.add(write_micros);
            stats.sync_times.add(sync_micros);
            if sync_micros >= SLOW_SYNC_MICROS {
                stats.slow_syncs += 1;
                stats.slow_sync_micros += sync_micros;
            }
            stats.flush_records_repeated += group.repeated;
            stats.files_begun = self.files.begun;
            stats.files_recycled = self.files.recycled;
            stats.direct = self.files.direct_io.enabled;
        }
        let used = self.files.used_bytes();
        let notify = {
            let mut queue = self.shared.queue.lock();
            queue.reserved = queue.reserved.saturating_sub(group.cost);
            queue.waiting = queue.waiting.saturating_sub(submissions);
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

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
