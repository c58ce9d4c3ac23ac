//! Compaction of one log, in steps that take less than a millisecond.
//!
//! ```text
//!  ┌─► map the keys of the dirty part ─► rewrite a group of segments ─► replace them ─┐
//!  │                                                ▲                                 │
//!  │ the key map was full                           └──────── more groups ────────────┤
//!  └──────────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! **Invariants**
//! - Groups are replaced in the order of their offsets. Each state in between is a valid log.
//! - Appends, and reads from memory, never wait for a compaction. Flushes and reads from segments wait
//!   only while files are renamed.
//! - A truncation, reset or deletion of the log cancels the compaction and does not wait for it.
//!
//! **Not here:** the selection of the log (`schedule`), the speed of the steps (`broker`).

use std::collections::VecDeque;
use std::sync::atomic::Ordering;

use chronik_journal::LogId;
use chronik_types::{Offset, TopicPartition};

use crate::cleanup::failures::Cleanup;
use crate::compaction::candidate::Candidate;
use crate::compaction::erasure::Erasure;
use crate::compaction::filter::BatchFilter;
use crate::compaction::group_rewrite::{GroupRewrite, GroupStep};
use crate::compaction::mapping::{Mapping, MappingStep};
use crate::compaction::producers::ProducerBatches;
use crate::compaction::replacement::Replacement;
use crate::compaction::rewriter::Rewriter;
use crate::compaction::round::CompactionRound;
use crate::compaction::selection::{ClosedSegment, groups};
use crate::error::CompactionError;
use crate::segment::Segment;

/// Limits of a compaction.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CompactionOptions {
    /// Memory for the key map.
    pub key_map_bytes: usize,
    /// The ratio of used slots at which the key map is full.
    pub load_factor: f64,
    /// Size of reads, writes and steps. A sync of the journal can wait for one of them.
    pub io_bytes: usize,
    /// Maximum size of the decompressed records of a batch.
    pub decompressed_batch_bytes_max: usize,
}

/// The result of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompactionStep {
    /// The compaction continues with the next step.
    Worked {
        /// Bytes that were read and written.
        bytes: u64,
    },
    /// The next step needs a journal record that is not durable yet.
    JournalPending,
    /// The compaction is complete.
    Finished,
}

/// A running compaction. It ends when it is dropped.
pub struct Compaction {
    id: LogId,
    candidate: Candidate,
    phase: Phase,
}

enum Phase {
    Map(Box<Mapping>),
    Rewrite(Box<Rewrite>),
    /// The new segment is written and replaces the group.
    Replace(Box<Rewrite>, Segment),
    /// The only phase of the erasure of deleted records.
    Erase(Box<Erasure>),
    Finished,
}

/// The second pass of a round.
struct Rewrite {
    rewriter: Rewriter,
    group: GroupRewrite,
    /// The groups after this one.
    groups: VecDeque<Vec<ClosedSegment>>,
}

impl Drop for Compaction {
    fn drop(&mut self) {
        self.candidate.log.shared.compactions.ended(self.id);
    }
}

impl Compaction {
    pub(crate) fn new(id: LogId, candidate: Candidate) -> Self {
        let mapping = Mapping::new(&candidate, candidate.range.dirty_from, 0);
        let phase = Phase::Map(Box::new(mapping));
        Self { id, candidate, phase }
    }

    pub(crate) fn erasing(id: LogId, candidate: Candidate, erasure: Erasure) -> Self {
        Self { id, candidate, phase: Phase::Erase(Box::new(erasure)) }
    }

    /// The partition of the log.
    #[must_use]
    pub fn partition(&self) -> TopicPartition {
        self.candidate.log.partition
    }

    /// Reads and writes [`CompactionOptions::io_bytes`]. Blocks.
    ///
    /// # Errors
    /// See [`CompactionError`]. The compaction has ended; the groups that it has replaced stay.
    pub fn step(&mut self) -> Result<CompactionStep, CompactionError> {
        self.candidate.check_current().inspect_err(|_| self.candidate.remove_output())?;
        let mut bytes = 0;
        let is_erasure = matches!(self.phase, Phase::Erase(_));
        let stepped = match std::mem::replace(&mut self.phase, Phase::Finished) {
            Phase::Map(mapping) => self.map(mapping, &mut bytes),
            Phase::Rewrite(rewrite) => self.rewrite(rewrite, &mut bytes),
            Phase::Replace(rewrite, segment) => self.replace(rewrite, segment),
            Phase::Erase(mut erasure) => {
                erasure.step(&mut self.candidate, &mut bytes).map(|is_complete| {
                    Some(if is_complete { Phase::Finished } else { Phase::Erase(erasure) })
                })
            }
            Phase::Finished => return Ok(CompactionStep::Finished),
        };
        match stepped {
            Ok(Some(phase)) => {
                self.phase = phase;
                let counters = &self.candidate.log.shared.counters;
                counters.compacted_bytes.fetch_add(bytes, Ordering::Relaxed);
                Ok(CompactionStep::Worked { bytes })
            }
            Ok(None) => Ok(CompactionStep::JournalPending),
            Err(error) => {
                // Files can disappear while they are read.
                let error = self.candidate.check_current().err().unwrap_or(error);
                self.candidate.remove_output();
                let log = &self.candidate.log;
                if is_erasure {
                    // Its caller reports the failure and repeats it. Damage is repaired meanwhile.
                    if let CompactionError::Disk(error) = &error {
                        log.suspect(error);
                    }
                    return Err(error);
                }
                if !matches!(error, CompactionError::Cancelled) {
                    log.shared.compactions.postpone(self.id);
                }
                log.shared.on_compaction_error(self.id, log, &error);
                Err(error)
            }
        }
    }

    fn map(
        &self,
        mut mapping: Box<Mapping>,
        bytes: &mut u64,
    ) -> Result<Option<Phase>, CompactionError> {
        let phase = match mapping.step(&self.candidate, bytes)? {
            MappingStep::Reading => Phase::Map(mapping),
            MappingStep::Complete => return self.begin_rewrite(mapping.round),
            MappingStep::TooSmall { records } => {
                let from = mapping.round.end;
                Phase::Map(Box::new(Mapping::new(&self.candidate, from, records)))
            }
        };
        Ok(Some(phase))
    }

    fn begin_rewrite(&self, round: CompactionRound) -> Result<Option<Phase>, CompactionError> {
        let Candidate { log, config, segments, options, .. } = &self.candidate;
        let now = log.shared.cleanup_time().0;
        let mut producers = self.candidate.producers_at(round.end)?;
        producers.expire(now, config.producer_id_expiration_ms);
        let covered = segments.partition_point(|segment| segment.base < round.end);
        let covered = segments.get(..covered).unwrap_or_default();
        let groups = groups(covered, config.segment_bytes);
        let filter = BatchFilter {
            producers: ProducerBatches::new(&producers, &round.markers),
            round,
            now,
            delete_retention_ms: config.delete_retention_ms,
            purges: true,
            decompressed_bytes_max: options.decompressed_batch_bytes_max,
        };
        let groups = groups.into_iter().map(<[ClosedSegment]>::to_vec).collect();
        self.next_group(Rewriter::new(filter), groups)
    }

    /// Starts the next group, or the next round, or ends the compaction.
    fn next_group(
        &self,
        rewriter: Rewriter,
        mut groups: VecDeque<Vec<ClosedSegment>>,
    ) -> Result<Option<Phase>, CompactionError> {
        if let Some(segments) = groups.pop_front() {
            let group = GroupRewrite::new(&self.candidate, segments, &rewriter)?;
            return Ok(Some(Phase::Rewrite(Box::new(Rewrite { rewriter, group, groups }))));
        }
        let compacted_end: Offset = rewriter.filter.round.end;
        self.candidate.set_compacted(compacted_end)?;
        if compacted_end < self.candidate.range.end {
            drop(rewriter);
            let next = Mapping::new(&self.candidate, compacted_end, 0);
            return Ok(Some(Phase::Map(Box::new(next))));
        }
        let log = &self.candidate.log;
        log.shared.counters.compacted_logs.fetch_add(1, Ordering::Relaxed);
        log.shared.cleanup_failures.end(log.partition, Cleanup::Compaction);
        Ok(Some(Phase::Finished))
    }

    fn rewrite(
        &self,
        mut rewrite: Box<Rewrite>,
        bytes: &mut u64,
    ) -> Result<Option<Phase>, CompactionError> {
        let Rewrite { rewriter, group, .. } = &mut *rewrite;
        match group.step(&self.candidate, rewriter, bytes)? {
            GroupStep::Writing => Ok(Some(Phase::Rewrite(rewrite))),
            GroupStep::Unchanged => self.next_group(rewrite.rewriter, rewrite.groups),
            GroupStep::Written(segment) => Ok(Some(Phase::Replace(rewrite, segment))),
        }
    }

    /// Replaces the group by the new segment. `None` if a journal record must become durable first.
    fn replace(
        &mut self,
        mut rewrite: Box<Rewrite>,
        segment: Segment,
    ) -> Result<Option<Phase>, CompactionError> {
        let Rewrite { rewriter, group, .. } = &mut *rewrite;
        let purged_end = group.purged_end(rewriter);
        match self.candidate.replace(segment, group.end(), purged_end)? {
            Replacement::Complete => self.next_group(rewrite.rewriter, rewrite.groups),
            Replacement::JournalPending => {
                self.phase = Phase::Replace(rewrite, segment);
                Ok(None)
            }
            Replacement::PurgeRefused => {
                rewriter.filter.purges = false;
                group.restart(&self.candidate, rewriter)?;
                Ok(Some(Phase::Rewrite(rewrite)))
            }
        }
    }
}
