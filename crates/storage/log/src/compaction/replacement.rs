//! Replacement of a group of segments in a running log.
//!
//! **Invariants**
//! - The purged end offset is durable before a tombstone or marker is removed. No reader that needs
//!   them is between them and the log start.
//! - The generation of the log changes before the first file. Readers wait until the last one.
//! - After the decision, a failed file operation stops the storage: the files of the log are between
//!   two states, and recovery completes the replacement.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_types::Offset;

use crate::compaction::candidate::Candidate;
use crate::compaction::segment_output::SegmentOutput;
use crate::compaction::selection::ClosedSegment;
use crate::compaction::swap;
use crate::error::{CompactionError, DiskError, StorageStopped};
use crate::log::{Log, LogState, WrittenLog};
use crate::mutations;
use crate::producers::Producers;
use crate::segment::{SEGMENT_SUFFIXES, Segment, path_of};

/// The result of an attempt to replace a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replacement {
    Complete,
    /// The purged end offset is not durable yet.
    JournalPending,
    /// A follower or a coordinator still needs tombstones or markers of the group.
    PurgeRefused,
}

/// Keeps compaction from removing tombstones and transaction markers while a coordinator reads a log
/// from its start.
#[derive(Debug)]
pub struct PurgeHold {
    _hold: Option<Arc<()>>,
}

impl Log {
    /// Starts a hold, which ends when it is dropped.
    #[must_use]
    pub fn hold_purges(&self) -> PurgeHold {
        let state = self.lock();
        PurgeHold { _hold: state.written.as_ref().map(|w| Arc::clone(&w.compaction.purge_holds)) }
    }

    /// Whether no reader needs the tombstones and markers below `end`.
    pub(crate) fn may_purge(&self, end: Offset) -> bool {
        let is_held = |written: &WrittenLog| Arc::strong_count(&written.compaction.purge_holds) > 1;
        let is_held = self.lock().written.as_deref().is_some_and(is_held);
        !is_held && self.listener.on_purge(end)
    }

    /// Removes the files of new segments that replace nothing.
    pub(crate) fn remove_temporary_files(&self, dir: &Path) {
        let shared = &self.shared;
        let _files = self.lock_files();
        // The directory of a closed log can belong to a new log of the same name.
        if shared.is_stopped() || self.lock().closed {
            return;
        }
        if let Err(error) = swap::remove_temporary(&shared.env, dir) {
            tracing::warn!(%error, "failed to remove the temporary files of a segment");
        }
    }
}

/// Marks the segments of a log as being replaced, until it is dropped.
pub(crate) struct Replacing<'a> {
    log: &'a Log,
}

impl<'a> Replacing<'a> {
    /// Changes the generation of the log, and makes its readers wait.
    pub(crate) fn begin(log: &'a Log) -> Self {
        if let Some(written) = &mut log.lock().written {
            written.compaction.is_replacing = true;
            written.bump_generation();
        }
        Self { log }
    }
}

impl Drop for Replacing<'_> {
    fn drop(&mut self) {
        if let Some(written) = &mut self.log.lock().written {
            written.compaction.is_replacing = false;
        }
        self.log.replaced.notify_all();
    }
}

impl Candidate {
    /// The state of the log, if it was not truncated, reset or deleted.
    fn current<'s>(&self, state: &'s mut LogState) -> Result<&'s mut WrittenLog, CompactionError> {
        if self.log.shared.is_stopped() {
            return Err(StorageStopped.into());
        }
        let written = state.written.as_deref_mut().filter(|_| !state.closed);
        let generation = |written: &WrittenLog| written.generation.load(Ordering::Acquire);
        written
            .filter(|written| generation(written) == self.generation)
            .ok_or(CompactionError::Cancelled)
    }

    /// Fails if the log was truncated, reset or deleted.
    pub(crate) fn check_current(&self) -> Result<(), CompactionError> {
        self.current(&mut self.log.lock()).map(|_| ())
    }

    /// The producer state at an offset.
    pub(crate) fn producers_at(&self, at: Offset) -> Result<Producers, CompactionError> {
        let loader = {
            let mut state = self.log.lock();
            self.current(&mut state)?.segments.producer_loader(&self.log.shared, at, at)
        };
        Ok(loader.load()?.producers)
    }

    /// Creates the files of a new segment for `bytes` of batches.
    pub(crate) fn create_output(
        &self,
        base: Offset,
        bytes: u64,
    ) -> Result<SegmentOutput, CompactionError> {
        let shared = &self.log.shared;
        let free = shared.env.disk.free_bytes(&self.dir).map_err(DiskError::io(&self.dir))?;
        if free < bytes.saturating_add(shared.options.journal.free_bytes_floor) {
            return Err(CompactionError::DiskFull { bytes });
        }
        // With this lock, the directory belongs to this log and not to a new one of the same name.
        let _files = self.log.lock_files();
        self.check_current()?;
        Ok(SegmentOutput::create(
            &shared.env,
            &self.dir,
            base,
            &self.config,
            self.options.io_bytes as u64,
        )?)
    }

    /// Syncs the files of a new segment and their names.
    pub(crate) fn sync_output(&self, output: &SegmentOutput) -> Result<(), CompactionError> {
        let shared = &self.log.shared;
        if let Err(error) = output.sync() {
            shared.stop(format!("failed to sync a compacted segment: {error}"));
            return Err(error.into());
        }
        // The deletion of the log renames the directory. A failed sync would stop the storage.
        let _files = self.log.lock_files();
        self.check_current()?;
        Ok(shared.sync_dir(&self.dir)?)
    }

    /// Removes the files of a new segment that replaces nothing.
    pub(crate) fn remove_output(&self) {
        self.log.remove_temporary_files(&self.dir);
    }

    /// Records that everything below `end` is compacted.
    pub(crate) fn set_compacted(&self, end: Offset) -> Result<(), CompactionError> {
        self.current(&mut self.log.lock())?.compaction.compacted_end = end;
        self.journal()
    }

    /// Records that no record below `end` is left in the segments.
    pub(crate) fn set_erased(&self, end: Offset) -> Result<(), CompactionError> {
        self.current(&mut self.log.lock())?.compaction.erased_end = end;
        Ok(())
    }

    /// Replaces the segments from `segment` to `end` by `segment`, whose files are synced. `purged_end`
    /// is the offset after the last tombstone or marker that this removes.
    pub(crate) fn replace(
        &mut self,
        segment: Segment,
        end: Offset,
        purged_end: Option<Offset>,
    ) -> Result<Replacement, CompactionError> {
        if let Some(purged_end) = purged_end {
            if !self.may_purge(purged_end)? {
                return Ok(Replacement::PurgeRefused);
            }
            if !self.journal_purge(purged_end)? {
                return Ok(Replacement::JournalPending);
            }
        }
        let log = Arc::clone(&self.log);
        let shared = &log.shared;
        let _files = log.lock_files();
        {
            let mut state = log.lock();
            let written = self.current(&mut state)?;
            written.compaction.is_replacing = true;
            written.bump_generation();
            self.generation = written.generation.load(Ordering::Acquire);
        }
        let _replacing = Replacing { log: &log };
        // Readers that start from here on read the new segment.
        if let Some(purged_end) = purged_end
            && !self.may_purge(purged_end)?
        {
            return Ok(Replacement::PurgeRefused);
        }
        swap::decide(&shared.env, &self.dir, segment.base, end)?;
        if !mutations::swap_without_decision() {
            shared.sync_dir(&self.dir)?;
        }
        if let Err(error) = swap::complete(&shared.env, &self.dir, segment.base, end) {
            shared.stop(format!("failed to replace segments: {error}"));
            return Err(error.into());
        }
        let mut state = log.lock();
        let Some(written) = &mut state.written else { return Err(CompactionError::Cancelled) };
        for old in written.segments.replace(segment, end) {
            SEGMENT_SUFFIXES.iter().for_each(|s| shared.files.forget(&path_of(&self.dir, old, s)));
        }
        // The batches in memory can have other boundaries than those in the new segment.
        written.tail.drop_below(end);
        let Segment { base, bytes, max_timestamp } = segment;
        let max_timestamp = max_timestamp.unwrap_or(-1);
        let replaced = |old: &ClosedSegment| (base..end).contains(&old.base);
        let at = self.segments.iter().position(replaced).unwrap_or(0);
        self.segments.retain(|old| !replaced(old));
        self.segments.insert(at, ClosedSegment { base, end, bytes, max_timestamp });
        Ok(Replacement::Complete)
    }

    /// Whether no reader needs the tombstones and markers below `end`.
    fn may_purge(&self, end: Offset) -> Result<bool, CompactionError> {
        self.check_current().map(|()| self.log.may_purge(end))
    }

    /// Journals the purged end offset. Returns whether it is durable.
    fn journal_purge(&self, end: Offset) -> Result<bool, CompactionError> {
        {
            let mut state = self.log.lock();
            let written = self.current(&mut state)?;
            let compaction = &mut written.compaction;
            compaction.purged.end = compaction.purged.end.max(end);
            let (journaled, _) = compaction.journaled;
            if journaled.end >= end {
                return Ok(written.tickets.flush_is_durable());
            }
        }
        self.journal()?;
        Ok(false)
    }

    /// Flushes the log, because `FLUSHED` contains its compaction state.
    fn journal(&self) -> Result<(), CompactionError> {
        Ok(self.log.flush()?)
    }
}
