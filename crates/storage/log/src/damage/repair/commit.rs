//! End of a repair: the new segments replace the damaged ones.
//!
//! **Invariants**
//! - The journal knows what the copied batches lack, and that they are not compacted, before the
//!   replacement. The exception is a log that cannot be flushed before it.
//! - The journal has the length of the last segment. If a crash follows a change of this length, the next
//!   start finds damage at the end of the segment, and repairs it.

use std::sync::Arc;

use chronik_types::Offset;

use crate::compaction::replacement::Replacing;
use crate::compaction::swap;
use crate::damage::repair::{Repair, RepairStep};
use crate::error::{FlushError, RepairError, StorageStopped};
use crate::segment::{SEGMENT_SUFFIXES, Segment, file_name};

/// A new segment, which replaces the old ones from its base offset up to `end`.
struct Replacement {
    segment: Segment,
    end: Offset,
}

impl Repair {
    /// Replaces the damaged segments as soon as the journal allows it.
    pub(super) fn commit(&mut self) -> Result<RepairStep, RepairError> {
        // A repair that has restored no record and leaves a gap would improve nothing.
        if self.has_gap && self.copied_from.is_none() {
            return Err(RepairError::NoCopy);
        }
        if !self.journal_compaction_state()? {
            return Ok(RepairStep::JournalPending);
        }

        self.replace()?;
        self.is_finished = true;
        if let Err(error) = self.flush() {
            tracing::debug!(%error, "a repaired log is flushed later");
        }
        Ok(RepairStep::Finished)
    }

    /// Flushes the log, unless the journal already has its compaction state.
    fn flush(&self) -> Result<(), FlushError> {
        if self.log.lock().written.as_ref().is_none_or(|written| written.compaction.is_journaled())
        {
            return Ok(());
        }
        self.log.flush()
    }

    /// Returns whether the journal has all that must be durable before files change.
    fn journal_compaction_state(&mut self) -> Result<bool, RepairError> {
        if self.log.shared.is_stopped() {
            return Err(StorageStopped.into());
        }

        {
            let mut state = self.log.lock();
            let written = state.written.as_mut().ok_or(RepairError::Changed)?;
            let compaction = &mut written.compaction;
            compaction.purged.end = compaction.purged.end.max(self.purged_end);
            if let Some(copied_from) = self.copied_from {
                // The other replica can have compacted less than this one.
                compaction.compacted_end = compaction.compacted_end.min(copied_from);
            }

            if !written.tickets.truncation_is_durable()
                || !written.tickets.start_is_durable()
                || !written.tickets.flush_is_durable()
            {
                return Ok(false);
            }
            if self.is_journaled || written.compaction.is_journaled() {
                return Ok(true);
            }
        }

        match self.flush() {
            // The damage itself prevents the flush, so the replacement must come first.
            Err(FlushError::Disk(error)) if error.damaged_segment().is_some() => {}
            flushed => flushed?,
        }
        self.is_journaled = true;
        Ok(false)
    }

    /// Puts the new segments in place of the old ones, on disk and then in memory.
    ///
    /// This loses no record that was flushed during the repair:
    /// the files are locked and have not been replaced since the repair began, and the
    /// new segments are synced first, with the batches that were flushed meanwhile.
    fn replace(&mut self) -> Result<(), RepairError> {
        debug_assert!(
            self.waiting.is_empty() && self.current.is_none(),
            "a repair replaces segments before it has written all of them"
        );
        let log = Arc::clone(&self.log);
        let _files = log.lock_files();
        let now = log.flushed()?.ok_or(RepairError::Changed)?;
        if !now.continues(&self.flushed) || log.shared.is_stopped() {
            return Err(RepairError::Changed);
        }

        let mut replacements = Vec::new();
        for repaired in &mut self.written {
            let segment = repaired.finish(&now)?;
            // An empty segment replaces itself.
            let end = repaired.offsets.end.max(segment.base.next());
            replacements.push(Replacement { segment, end });
        }
        log.shared.sync_dir(&self.flushed.dir)?;

        let _replacing = Replacing::begin(&log);
        // A reader can still need the tombstones and markers that the copied batches lack.
        if self.purged_end > Offset::ZERO && !log.may_purge(self.purged_end) {
            return Err(RepairError::Changed);
        }
        self.swap_files(&replacements)?;
        self.update_segments(replacements)
    }

    /// Renames the new files. If that fails halfway, the volume stops.
    fn swap_files(&self, replacements: &[Replacement]) -> Result<(), RepairError> {
        let shared = &self.log.shared;
        let dir = &self.flushed.dir;
        let swapped = match replacements {
            [Replacement { segment, end }] => {
                swap::decide(&shared.env, dir, segment.base, *end)?;
                shared.sync_dir(dir)?;
                swap::complete(&shared.env, dir, segment.base, *end)
            }
            _ => swap::replace_all(&shared.env, dir),
        };
        if let Err(error) = swapped {
            shared.stop(format!("failed to replace segments: {error}"));
            return Err(error.into());
        }

        shared.files.forget_below(dir);
        Ok(())
    }

    /// Makes the state of the log describe the new files.
    fn update_segments(&self, replacements: Vec<Replacement>) -> Result<(), RepairError> {
        let mut state = self.log.lock();
        state.unflushable_segment = None;
        let written = state.written.as_mut().ok_or(RepairError::Changed)?;
        let active = written.segments.active_segment();

        for Replacement { segment, end } in replacements {
            written.segments.replace(segment, end);
            let names = SEGMENT_SUFFIXES.map(|suffix| file_name(segment.base, suffix));
            written.segments.forget_removed(&names.into());
            // The batches in memory can have other boundaries than those in the new segment.
            written.tail.drop_below(end.min(written.segments.end()));
        }

        written.segments.active = None;
        if written.segments.active_segment() != active {
            // The next flush must journal the new length of the last segment.
            written.compaction.forget_journaled();
        }
        Ok(())
    }
}

impl Drop for Repair {
    fn drop(&mut self) {
        let shared = &self.log.shared;
        if !self.is_finished {
            self.log.remove_temporary_files(&self.flushed.dir);
        }
        shared.compactions.include(self.id);
    }
}
