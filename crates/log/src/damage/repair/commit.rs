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
use crate::segment::{SEGMENT_SUFFIXES, file_name};

impl Repair {
    pub(super) fn commit(&mut self) -> Result<RepairStep, RepairError> {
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

    fn flush(&self) -> Result<(), FlushError> {
        if self.log.lock().written.as_ref().is_none_or(|w| w.compaction.is_journaled()) {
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
            let compacted_end = compaction.compacted_end;
            compaction.compacted_end = compacted_end.min(self.copied_from.unwrap_or(compacted_end));
            if !written.truncation_is_durable()
                || !written.start_is_durable()
                || written.durable_ticket < written.flush_ticket
            {
                return Ok(false);
            }
            if self.is_journaled || written.compaction.is_journaled() {
                return Ok(true);
            }
        }
        match self.flush() {
            Err(FlushError::Disk(error)) if error.damaged_segment().is_some() => {}
            flushed => flushed?,
        }
        self.is_journaled = true;
        Ok(false)
    }

    fn replace(&mut self) -> Result<(), RepairError> {
        let log = Arc::clone(&self.log);
        let shared = &log.shared;
        let dir = Arc::clone(&self.flushed.dir);
        let _files = log.lock_files();
        let now = log.flushed()?.filter(|now| now.continues(&self.flushed));
        let now = now.filter(|_| !shared.is_stopped()).ok_or(RepairError::Changed)?;
        let mut replaced = Vec::new();
        for repaired in &mut self.written {
            let segment = repaired.finish(&now)?;
            // An empty segment replaces itself.
            replaced.push((segment, repaired.offsets.end.max(segment.base.next())));
        }
        shared.sync_dir(&dir)?;
        let _replacing = Replacing::begin(&log);
        if self.purged_end > Offset::ZERO && !log.may_purge(self.purged_end) {
            return Err(RepairError::Changed);
        }
        let swapped = match replaced.as_slice() {
            [(segment, end)] => {
                swap::decide(&shared.env, &dir, segment.base, *end)?;
                shared.sync_dir(&dir)?;
                swap::complete(&shared.env, &dir, segment.base, *end)
            }
            _ => swap::replace_all(&shared.env, &dir),
        };
        if let Err(error) = swapped {
            shared.stop(format!("failed to replace segments: {error}"));
            return Err(error.into());
        }
        shared.files.forget_below(&dir);
        let mut state = log.lock();
        state.unflushable_segment = None;
        let written = state.written.as_mut().ok_or(RepairError::Changed)?;
        let active = written.segments.active_segment();
        for (segment, end) in replaced {
            written.segments.replace(segment, end);
            let names = SEGMENT_SUFFIXES.map(|suffix| file_name(segment.base, suffix));
            written.segments.forget_removed(&names.into());
            // The batches in memory can have other boundaries than those in the new segment.
            written.tail.drop_below(end.min(written.segments.end()));
        }
        written.segments.active = None;
        if written.segments.active_segment() != active {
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
