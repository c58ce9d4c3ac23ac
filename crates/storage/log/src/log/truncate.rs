//! Truncation of a log: at its end, as a whole (reset), or at its start (DeleteRecords, retention).
//!
//! **Invariants**
//! - The truncation is journaled before any later change of the log. Files are changed only after
//!   it is durable.
//! - A truncation waits for a running flush only if it reaches below the flushed end offset.
//!   Otherwise the flush detects it and discards its result.
//! - A truncation removes complete batches.
//! - Damage neither prevents a truncation nor moves it. If it hides the boundary, the segment keeps its bytes. It
//!   is then neither read nor continued until its repair has removed the later batches.
//!
//! **Not here:** removal of files (`cleanup::retention`, `flush`).

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_journal::JournalRecord;
use chronik_types::{LeaderEpoch, Offset, Purged};

use crate::compaction::state::CompactionState;
use crate::error::{DiskError, StorageStopped, TruncateError};
use crate::log::offsets::Offsets;
use crate::log::{Log, LogState, WrittenLog};
use crate::producers::loader::LoadedProducers;
use crate::producers::state::ProducerState;
use crate::producers::transactions::Transactions;
use crate::segment::scan::SegmentScan;
use crate::segment::{Segment, index_entries, path_of};
use crate::volume::open_files::OpenFiles;

impl Log {
    /// Removes all records from `end` on. A batch that contains `end` and earlier offsets is
    /// removed too. At the log end offset, only leader epochs without a record are removed; above
    /// it, nothing changes. Blocks if `end` is below the flushed end offset: waits for a running
    /// flush and reads a segment.
    ///
    /// # Errors
    /// [`TruncateError::OutOfRange`] below the log start offset; see [`TruncateError`].
    pub fn truncate(self: &Arc<Self>, end: Offset) -> Result<(), TruncateError> {
        {
            let mut state = self.lock();
            if !self.needs_truncation(&state, end)? {
                return self.remove_empty_epochs(&mut state, end);
            }
            if end >= state.flushed_end() {
                let boundary = match &state.written {
                    Some(written) => written.tail.boundary(end),
                    None => end,
                };
                return self.truncate_at(&mut state, boundary, None);
            }
        }
        // Below the flushed end offset, no flush may write while the segments change.
        let _files = self.lock_files();
        let shared = Arc::clone(&self.shared);
        loop {
            let (dir, segment, generation) = {
                let mut state = self.lock();
                if !self.needs_truncation(&state, end)? {
                    return Ok(());
                }
                let Some(written) = &state.written else { return Ok(()) };
                let generation = written.generation.load(Ordering::Acquire);
                // The segment to truncate contains the record before `end`.
                let before_end = Offset(end.0.saturating_sub(1));
                let segment = written.segments.from(before_end).first().copied();
                let segment = segment.filter(|segment| segment.base < end);
                let (Some(dir), Some(segment)) = (written.segments.dir.clone(), segment) else {
                    return self.truncate_at(
                        &mut state,
                        end,
                        Some(BatchBoundary { end, in_segment: None, reached: end }),
                    );
                };
                (dir, segment, generation)
            };
            let found = match find_boundary(&shared.files, &dir, &segment, end) {
                Err(error) if error.damaged_segment().is_some() => {
                    self.suspect(&error);
                    BatchBoundary::behind_damage(&segment, end)
                }
                found => found?,
            };
            let mut state = self.lock();
            let unchanged = state
                .written
                .as_ref()
                .is_some_and(|written| written.generation.load(Ordering::Acquire) == generation);
            if unchanged {
                return self.truncate_at(&mut state, found.end, Some(found));
            }
        }
    }

    /// Removes all records. The empty log continues at `start`, in `epoch`. `purged` describes the
    /// tombstones and transaction markers that the following records lack. Waits for a running flush.
    ///
    /// # Errors
    /// See [`TruncateError`].
    pub fn reset(
        self: &Arc<Self>,
        start: Offset,
        epoch: LeaderEpoch,
        purged: Purged,
    ) -> Result<(), TruncateError> {
        let _files = self.lock_files();
        let shared = Arc::clone(&self.shared);
        let mut state = self.lock();
        self.check_open(&state)?;
        let written = self.ensure_written(&mut state);
        let record = JournalRecord::ResetTo { start, epoch, purged };
        let ticket = shared
            .submit_record(self.class, written, record)
            .map_err(TruncateError::NoJournalSpace)?;
        written.tickets.on_reset(ticket, start);
        written.bump_generation();
        written.tail.clear();
        written.memory.resize(0);
        written.segments.reset(start);
        shared.compactions.retry(written.id);
        written.compaction =
            CompactionState { purged, compacted_end: start, ..CompactionState::default() };
        written.producers = ProducerState::default();
        written.transactions = Transactions::new(start);
        // A new segment can get the base offset of the damaged one.
        state.unflushable_segment = None;
        state.offsets = Offsets::empty(start);
        state.epochs.truncate_from_end(Offset(i64::MIN));
        state.epochs.assign(epoch, start);
        drop(state);
        shared.admission.grant_waiting();
        Ok(())
    }

    /// Advances the log start offset, for DeleteRecords or a purge of the metadata log. A later
    /// retention round removes the files, after the new start is durable. Nothing changes at or
    /// below the current start. The caller checks that a client may delete up to `start`.
    ///
    /// # Errors
    /// [`TruncateError::OutOfRange`] above the log end offset; see [`TruncateError`].
    pub fn set_start(self: &Arc<Self>, start: Offset) -> Result<(), TruncateError> {
        let mut state = self.lock();
        self.check_open(&state)?;
        if start <= state.offsets.start() {
            return Ok(());
        }
        if start > state.offsets.end() {
            return Err(TruncateError::OutOfRange {
                offset: start,
                start: state.offsets.start(),
                end: state.offsets.end(),
            });
        }
        self.advance_start(&mut state, start)
    }

    pub(crate) fn advance_start(
        self: &Arc<Self>,
        state: &mut LogState,
        start: Offset,
    ) -> Result<(), TruncateError> {
        let written = self.ensure_written(state);
        let record = JournalRecord::StartOffset { start };
        let ticket = self
            .shared
            .submit_record(self.class, written, record)
            .map_err(TruncateError::NoJournalSpace)?;
        written.tickets.on_start(ticket);
        let flushed_end = written.segments.end();
        written.tail.drop_below(start.min(flushed_end));
        state.offsets.advance_start(start);
        state.epochs.truncate_from_start(start);
        Ok(())
    }

    /// Removes leader epochs that started at the log end offset and have no record.
    fn remove_empty_epochs(
        self: &Arc<Self>,
        state: &mut LogState,
        end: Offset,
    ) -> Result<(), TruncateError> {
        if end != state.offsets.end() || !state.epochs.starts_at(end) {
            return Ok(());
        }
        if state.written.is_some() {
            return self.truncate_at(state, end, None);
        }
        state.epochs.truncate_from_end(end);
        Ok(())
    }

    fn check_open(&self, state: &LogState) -> Result<(), TruncateError> {
        if state.closed {
            return Err(TruncateError::Closed);
        }
        if self.shared.is_stopped() {
            return Err(StorageStopped.into());
        }
        Ok(())
    }

    fn needs_truncation(&self, state: &LogState, end: Offset) -> Result<bool, TruncateError> {
        self.check_open(state)?;
        if end < state.offsets.start() {
            return Err(TruncateError::OutOfRange {
                offset: end,
                start: state.offsets.start(),
                end: state.offsets.end(),
            });
        }
        Ok(end < state.offsets.end())
    }

    /// The state of a written log, created before its first journal record.
    fn ensure_written<'s>(self: &Arc<Self>, state: &'s mut LogState) -> &'s mut WrittenLog {
        let start = state.offsets.start();
        state.written.get_or_insert_with(|| {
            let id = self.shared.journal.new_log(self.partition);
            self.shared.register(id, self);
            Box::new(WrittenLog::new(id, self.shared.admission.charge_recovered(0), start))
        })
    }

    /// Truncates at a batch boundary. `flushed` is set if the boundary is in a segment.
    fn truncate_at(
        self: &Arc<Self>,
        state: &mut LogState,
        end: Offset,
        flushed: Option<BatchBoundary>,
    ) -> Result<(), TruncateError> {
        let old_end = state.offsets.end();
        let now = self.shared.env.clock.wall().0;
        let written = self.ensure_written(state);
        let record = JournalRecord::TruncateTo { end };
        let ticket = self
            .shared
            .submit_record(self.class, written, record)
            .map_err(TruncateError::NoJournalSpace)?;
        written.tickets.on_truncation(ticket, end);
        written.bump_generation();
        let unflushed_from = written.segments.end().max(end);
        let freed = written.tail.charge(unflushed_from, old_end);
        written.tail.truncate(end);
        if flushed.is_some() && !written.tail.continues_at(end) {
            // The boundary comes from a segment, whose headers can be damaged. The remaining batches are only cached.
            written.tail.clear();
        }
        written.memory.release(freed);
        if let Some(boundary) = flushed {
            written.segments.truncate(boundary.end, boundary.in_segment);
            self.shared.compactions.retry(written.id);
        }
        written.compaction.compacted_end = written.compaction.compacted_end.min(end);
        written.rebuild_producers(end, now);
        // A new segment can get the base offset of a damaged one that is removed here.
        state.unflushable_segment.take_if(|base| *base >= end);
        state.offsets.truncate(end);
        state.epochs.truncate_from_end(end);
        Ok(())
    }
}

impl WrittenLog {
    /// Restores the producer state at `end`: from the tail if the log has no producer snapshot,
    /// otherwise from disk on first use.
    pub(crate) fn rebuild_producers(&mut self, end: Offset, now: i64) {
        if !self.segments.snapshots.is_empty() {
            self.producers = ProducerState::OnDisk;
            return;
        }
        self.set_producers(LoadedProducers::default(), end, now);
    }
}

/// A batch boundary in the segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BatchBoundary {
    pub(crate) end: Offset,
    /// Base offset of the segment that contains the boundary, and the position in its file.
    pub(crate) in_segment: Option<(Offset, u64)>,
    /// The end of the batches before the boundary. Lower than `end` if records between them are
    /// missing.
    pub(crate) reached: Offset,
}

impl BatchBoundary {
    /// The boundary at `end` if its position in a damaged segment is unknown. No byte is removed: intact batches
    /// can be the only copy, and later ones contradict a wrong base offset.
    pub(crate) fn behind_damage(segment: &Segment, end: Offset) -> Self {
        Self { end, in_segment: Some((segment.base, segment.bytes)), reached: end }
    }
}

/// Finds the last batch boundary at or below `target` in a segment that starts below it. Needs no
/// bytes behind the boundary, where the file can be incomplete.
pub(crate) fn find_boundary(
    files: &OpenFiles,
    dir: &Path,
    segment: &Segment,
    target: Offset,
) -> Result<BatchBoundary, DiskError> {
    let boundary =
        |end, at, reached| BatchBoundary { end, in_segment: Some((segment.base, at)), reached };
    let (_, last) = index_entries::below(files, dir, segment, target)?;
    let from = last.map_or(0, |entry| u64::try_from(entry.position).unwrap_or(0));
    let path = path_of(dir, segment.base, "log");
    let file = files.read(&path)?;
    let mut scan = SegmentScan::new(&file, &path, from, segment.bytes);
    if last.is_none() {
        // No checksum covers a base offset, and the truncation removes the later batches that would contradict a wrong one.
        scan = scan.starting_at(segment.base);
    }

    let (mut position, mut reached) = (from, segment.base);
    while let Some((at, header)) = scan.next()? {
        if header.next_offset() >= target {
            scan.confirm(at, &header)?;
        }
        if header.last_offset() >= target {
            return Ok(boundary(header.base_offset, at, header.base_offset));
        }

        position = at + u64::from(header.batch_bytes);
        reached = header.next_offset();
        if reached == target {
            break;
        }
    }
    Ok(boundary(target, position, reached))
}
