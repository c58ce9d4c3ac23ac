//! Repair: writes damaged segments again, with their intact batches and those of other replicas.
//!
//! Replicas compact independently. One that has removed a tombstone or a transaction marker has also
//! removed the earlier records that needed it, and another one can still have them. Therefore:
//!
//! **Invariants**
//! - The new log changes from the batches of one replica to those of another only at an offset from which
//!   the latter has all tombstones and markers. If a range does not allow this, the log is copied from its
//!   start.
//! - The old files are unchanged until the new ones are durable.

mod commit;
mod output;

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use chronik_journal::LogId;
use chronik_protocol::batch::{BatchHeader, batches, placeholder, verify_crc};
use chronik_types::{BrokerId, Offset};

use crate::damage::check::Damage;
use crate::damage::copy::{IntactBatches, SourceVersion};
use crate::damage::repair::output::RepairedSegment;
use crate::damage::scan::{Extent, FlushedLog, Part, READ_BYTES};
use crate::damage::unproven::UnprovenTransaction;
use crate::error::RepairError;
use crate::log::Log;
use crate::mutations;
use crate::read::split_placeholder;

/// The bytes of the old segment that one step reads.
const STEP_BYTES: u64 = 16 * READ_BYTES;

/// The records that a repair replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairScope {
    /// The damaged ones of one segment.
    Range,
    /// All from the log start to the damage, and to the last tombstone that compaction has removed.
    FromStart,
    /// As `Range`, for an operator who gives up records: deleted keys can reappear. The oldest damage must be first, or its
    /// transactions take the offsets that later ones need for their markers.
    Skip,
    /// The step before `Skip` in a compacted log: takes the copies that `Range` refuses, so that the skip knows their transactions.
    AnyCopy,
}

/// The state of a repair after a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RepairStep {
    /// Intact batches were copied.
    Worked,
    /// These records are needed: see [`Repair::fill`] and [`Repair::give_up`].
    Needs(Range<Offset>),
    /// The repair waits for the journal.
    JournalPending,
    /// The segments are replaced.
    Finished,
}

/// The origin of the last copied batch.
#[derive(Clone, Copy, PartialEq, Eq)]
struct LastCopy {
    source: BrokerId,
    version: SourceVersion,
    /// The offset after the batch.
    end: Offset,
}

/// A running repair of one log. The log is not compacted while this exists.
pub struct Repair {
    log: Arc<Log>,
    id: LogId,
    flushed: FlushedLog,
    scope: RepairScope,
    /// The old segments that are still to be written again.
    waiting: VecDeque<Extent>,
    current: Option<RepairedSegment>,
    /// The new segments that are synced, under temporary names.
    written: Vec<RepairedSegment>,
    /// The offsets that [`RepairStep::Needs`] names.
    needed: Range<Offset>,
    last_copy: Option<LastCopy>,
    /// The first copied offset.
    copied_from: Option<Offset>,
    /// The offset below which the copied records can lack tombstones and markers.
    purged_end: Offset,
    /// Records stay missing.
    has_gap: bool,
    unproven: Vec<UnprovenTransaction>,
    is_journaled: bool,
    is_finished: bool,
}

impl Log {
    /// The scope in which `damage` can be repaired with the batches of a replica in this `version`.
    #[must_use]
    pub fn repair_scope(&self, damage: &Damage, version: SourceVersion) -> RepairScope {
        let Range { start, end } = damage.offsets;
        let own = self.position();

        // The new log changes to the other replica at `start`, and back to this one at `end`.
        let source_has_tombstones = version.purged_end <= start || start <= own.start;
        let own_has_tombstones = own.purged.end <= end;
        let fits = source_has_tombstones && own_has_tombstones;

        let is_range = start == end || fits || mutations::repair_range_of_compacted_log();
        if is_range && !mutations::discard_whole_replica() {
            RepairScope::Range
        } else {
            RepairScope::FromStart
        }
    }

    /// Starts the repair of `damage` and of the other damage in its segment. Blocks.
    ///
    /// # Errors
    /// [`RepairError::Changed`] while a compaction ends; see [`RepairError`].
    pub fn begin_repair(
        self: &Arc<Self>,
        damage: &Damage,
        scope: RepairScope,
    ) -> Result<Repair, RepairError> {
        // A copy from the start replaces segments up to the purged end offset, so the segments must reach it.
        let purged_end = self.position().purged.end;
        if scope == RepairScope::FromStart && purged_end > self.lock().flushed_end() {
            self.flush()?;
        }

        let _files = self.lock_files();
        let flushed = self.flushed()?.ok_or(RepairError::Changed)?;
        let state = self.lock();
        let written = state.written.as_ref().ok_or(RepairError::Changed)?;

        let end = damage.offsets.end.max(written.compaction.purged.end);
        let waiting: VecDeque<Extent> = match scope {
            RepairScope::FromStart => {
                let extents = flushed.from(flushed.start).iter();
                extents.take_while(|extent| extent.offsets.start < end).cloned().collect()
            }
            _ => extent_of(&flushed, damage).into_iter().collect(),
        };
        let is_complete = waiting.back().is_some_and(|last| last.offsets.end >= end);
        if waiting.is_empty() || (scope == RepairScope::FromStart && !is_complete) {
            return Err(RepairError::Changed);
        }

        if !self.shared.compactions.exclude(written.id) {
            // Ends the compaction at its next step.
            written.bump_generation();
            return Err(RepairError::Changed);
        }

        Ok(Repair {
            log: Arc::clone(self),
            id: written.id,
            needed: flushed.start..flushed.start,
            flushed,
            scope,
            waiting,
            current: None,
            written: Vec::new(),
            last_copy: None,
            copied_from: None,
            purged_end: Offset::ZERO,
            has_gap: false,
            unproven: Vec::new(),
            is_journaled: false,
            is_finished: false,
        })
    }
}

/// The segment of `damage`, which has no file if it follows the end of another one.
fn extent_of(log: &FlushedLog, damage: &Damage) -> Option<Extent> {
    let extent = log.from(damage.segment).first()?;
    let offsets = damage.segment..extent.offsets.end;
    if offsets == extent.offsets {
        return Some(extent.clone());
    }
    let is_missing = extent.offsets.start < offsets.start && offsets.end == damage.offsets.end;
    (is_missing && !extent.is_active).then_some(Extent { offsets, bytes: None, is_active: false })
}

impl Repair {
    /// Continues the repair. Blocks.
    ///
    /// # Errors
    /// See [`RepairError`]. The log is unchanged.
    pub fn step(&mut self) -> Result<RepairStep, RepairError> {
        if self.is_finished {
            return Ok(RepairStep::Finished);
        }
        let Some(current) = &mut self.current else {
            let Some(extent) = self.waiting.pop_front() else { return self.commit() };
            self.begin_segment(extent)?;
            return Ok(RepairStep::Worked);
        };

        if !self.needed.is_empty() {
            if self.scope == RepairScope::FromStart || !current.ends_before(&self.needed) {
                return Ok(RepairStep::Needs(self.needed.clone()));
            }
            // The new segment ends here. The transaction index that it replaces can have entries for later offsets.
            match current.leave_gap(&self.needed) {
                // Only a skip needs these entries.
                Err(RepairError::UnreadableIndex(_)) => {}
                kept => kept?,
            }
            self.needed.start = self.needed.end;
        }

        let until = current.position() + STEP_BYTES;
        while current.position() < until && self.needed.is_empty() {
            match current.next_part()? {
                Some(Part::Intact(header, batch)) => current.add(&header, batch)?,
                Some(Part::Damaged { offsets, bytes }) => {
                    self.needed = current.begin_damage(offsets, bytes)?;
                }
                None => {
                    current.sync()?;
                    self.written.extend(self.current.take());
                    break;
                }
            }
        }
        Ok(RepairStep::Worked)
    }

    fn begin_segment(&mut self, extent: Extent) -> Result<(), RepairError> {
        let mut segment = RepairedSegment::open(&self.log, &self.flushed, extent)?;
        match self.scope {
            RepairScope::FromStart => self.needed = segment.copy_all()?,
            RepairScope::Skip => segment.prepare_skip()?,
            RepairScope::Range | RepairScope::AnyCopy => {}
        }
        self.current = Some(segment);
        Ok(())
    }

    /// The first needed offset that the `copy` of the replica `source` provides; `None` if it has none
    /// that this log can use.
    #[must_use]
    pub fn first_of(&self, source: BrokerId, copy: &IntactBatches) -> Option<Offset> {
        let (header, batch) = batches(copy.chunks.first()?).next()?.ok()?;
        let at = header.base_offset.max(self.needed.start);

        // Where the new log changes to this source, the source must have all later tombstones. There is no change at
        // the log start, or after a batch of the same source and version.
        let continues = self.last_copy == Some(LastCopy { source, version: copy.version, end: at });
        let has_tombstones = at <= self.flushed.start || copy.version.purged_end <= at || continues;
        let fits = match self.scope {
            RepairScope::Range => {
                has_tombstones && self.log.position().purged.end <= self.needed.end
                    || mutations::repair_range_of_compacted_log()
            }
            RepairScope::FromStart => has_tombstones && at == self.needed.start,
            RepairScope::Skip | RepairScope::AnyCopy => true,
        };
        (fits && self.is_usable(&header, batch, at)).then_some(at)
    }

    /// Whether a batch of another replica can be the one at the offset `at`.
    fn is_usable(&self, header: &BatchHeader, batch: &[u8], at: Offset) -> bool {
        let contains_offset = (header.base_offset..header.next_offset()).contains(&at);
        if !contains_offset || at >= self.needed.end {
            return false;
        }

        // A placeholder can be shortened at both ends, and the first batch of a log can begin below its start.
        let start_fits =
            header.base_offset == at || header.is_placeholder() || at <= self.flushed.start;
        let end_fits = header.next_offset() <= self.needed.end || header.is_placeholder();
        let has_same_epoch =
            self.flushed.has_epoch_of(header) || mutations::repair_above_high_watermark();
        start_fits && end_fits && has_same_epoch && verify_crc(batch).is_ok()
    }

    /// Adds the batches of the replica `source`. Needed records before them are given up. Blocks.
    ///
    /// # Errors
    /// [`RepairError::NoCopy`] if it has no [`Repair::first_of`]; see [`RepairError`].
    pub fn fill(&mut self, source: BrokerId, copy: &IntactBatches) -> Result<(), RepairError> {
        let first = self.first_of(source, copy).ok_or(RepairError::NoCopy)?;
        self.give_up(first)?;
        self.copied_from.get_or_insert(first);

        let sliced = copy.chunks.iter().flat_map(|chunk| {
            batches(chunk).flatten().map(|(header, batch)| (header, chunk.slice_ref(batch)))
        });
        for (mut header, mut batch) in sliced {
            let Range { start, end } = self.needed;
            if !self.is_usable(&header, &batch, start) {
                break;
            }

            // Placeholders have other boundaries in each replica.
            if header.next_offset() > end {
                header.last_offset_delta =
                    i32::try_from(end.since(header.base_offset) - 1).unwrap_or(0);
                batch =
                    placeholder(header.base_offset, header.last_offset_delta, header.leader_epoch)
                        .freeze();
            }
            let batch = split_placeholder(&header, start).unwrap_or(batch);
            let header = BatchHeader::of(&batch).map_err(|_| RepairError::NoCopy)?;

            let current = self.current.as_mut().ok_or(RepairError::Changed)?;
            current.add_copy(&header, batch)?;
            self.needed.start = header.next_offset();
        }

        self.last_copy = Some(LastCopy { source, version: copy.version, end: self.needed.start });
        if copy.version.purged_end > first {
            self.purged_end = self.purged_end.max(copy.version.purged_end.min(self.needed.start));
        }
        Ok(())
    }

    /// Gives up the needed records below `end`. They stay missing; with [`RepairScope::Skip`], placeholders
    /// replace them. The damaged bytes are kept in another file. Blocks.
    ///
    /// # Errors
    /// [`RepairError::NoCopy`] if the log is copied from its start; see [`RepairError`].
    pub fn give_up(&mut self, end: Offset) -> Result<(), RepairError> {
        let lost = self.needed.start..end.min(self.needed.end);
        if lost.is_empty() {
            return Ok(());
        }
        if self.scope == RepairScope::FromStart {
            return Err(RepairError::NoCopy);
        }

        let current = self.current.as_mut().ok_or(RepairError::Changed)?;
        current.keep_damaged_bytes()?;
        self.needed.start = lost.end;
        if self.scope == RepairScope::Skip {
            self.unproven.extend(current.skip(lost)?);
        } else {
            current.leave_gap(&lost)?;
            self.has_gap = true;
        }
        Ok(())
    }

    /// The transactions whose marker can be among the records that were given up.
    #[must_use]
    pub fn unproven_transactions(&self) -> &[UnprovenTransaction] {
        &self.unproven
    }
}
