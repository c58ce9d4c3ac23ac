//! Erasure of the deleted records in the first segment of a log, which later records keep on the disk.
//!
//! **Invariants**
//! - Each batch keeps its header and its offsets, and each marker stays. So the producer state, the transactions and
//!   the leader epochs that follow from the segment do not change.
//! - Only records below a durable log start offset are erased.
//!
//! **Not here:** the time of an erasure (`core`).

use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::batch::{BatchHeader, without_records_before};
use chronik_types::Offset;

use crate::compaction::aborted::AbortedRange;
use crate::compaction::batch_source::BatchSource;
use crate::compaction::candidate::Candidate;
use crate::compaction::rewriter::CompactedBatch;
use crate::compaction::run::{Compaction, CompactionOptions};
use crate::compaction::segment_output::SegmentOutput;
use crate::compaction::selection::{ClosedSegment, CompactionRange};
use crate::error::CompactionError;
use crate::log::Log;

impl Log {
    /// The offset below which the disk has no records of this log. It is the log start offset if no deleted record is left.
    #[must_use]
    pub fn erased_end(&self) -> Offset {
        let state = self.lock();
        let start = state.offsets.start();
        let Some(written) = &state.written else { return start };
        let first =
            written.segments.list().first().map_or(written.segments.end(), |first| first.base);
        first.max(written.compaction.erased_end).min(start)
    }

    /// Begins to erase the records below the log start offset. `None` if the log is not ready for that, and the caller
    /// must try again later. Blocks.
    ///
    /// # Errors
    /// See [`CompactionError`].
    pub fn begin_erasure(
        self: &Arc<Self>,
        options: CompactionOptions,
    ) -> Result<Option<Compaction>, CompactionError> {
        if self.close_segment_with_start() {
            self.flush()?;
            return Ok(None);
        }

        let (config, start) = {
            let state = self.lock();
            (Arc::clone(&state.config), state.offsets.start())
        };
        let (view, (id, is_ready)) =
            self.segment_view_with(start, |written| (written.id, written.may_remove()))?;
        // Retention removes a segment that ends at the start, and a move would begin again.
        let first = view.segments().first().filter(|first| first.segment.base < start);
        let Some(first) =
            first.filter(|_| is_ready && view.segments().len() > 1 && !self.is_moving())
        else {
            return Ok(None);
        };

        // The markers below the start stay too, so the new transaction index needs all entries of the old one.
        let aborted =
            AbortedRange::new(self.aborted_in_segment(&view, first, first.segment.base)?);
        let segment = ClosedSegment {
            base: first.segment.base,
            end: first.end,
            bytes: first.segment.bytes,
            max_timestamp: -1,
        };
        let candidate = Candidate {
            log: Arc::clone(self),
            config,
            dir: Arc::clone(view.dir()),
            generation: view.generation(),
            segments: vec![segment],
            range: CompactionRange {
                dirty_from: segment.base,
                end: segment.end,
                clean_bytes: 0,
                dirty_bytes: segment.bytes,
            },
            options,
        };
        let is_free = self.shared.compactions.exclude(id);
        Ok(is_free
            .then(|| Compaction::erasing(id, candidate, Erasure::new(segment, start, aborted))))
    }

    /// Lets the next flush close the active segment if the log starts in it. Recovery truncates that segment to its
    /// flushed length, so it cannot be replaced.
    fn close_segment_with_start(&self) -> bool {
        let mut state = self.lock();
        let start = state.offsets.start();
        let Some(written) = &mut state.written else { return false };
        let active =
            written.segments.list().last().map_or(written.segments.end(), |last| last.base);
        written.compaction.closes_segment |= active < start;
        active < start
    }
}

/// The rewrite of one segment.
pub(crate) struct Erasure {
    segment: ClosedSegment,
    start: Offset,
    /// The transactions that the markers of the segment have aborted.
    aborted: AbortedRange,
    source: BatchSource,
    /// `None` until a deleted record is found. After a restart, the segment can be erased already.
    output: Option<SegmentOutput>,
}

impl Erasure {
    fn new(segment: ClosedSegment, start: Offset, aborted: AbortedRange) -> Self {
        Self { segment, start, aborted, source: BatchSource::new([&segment]), output: None }
    }

    /// Reads and writes batches until the step has processed enough `bytes`. Returns whether the erasure is complete.
    pub(crate) fn step(
        &mut self,
        candidate: &mut Candidate,
        bytes: &mut u64,
    ) -> Result<bool, CompactionError> {
        while *bytes < candidate.options.io_bytes as u64 {
            let next = self.source.next(candidate)?;
            let is_needed = |(header, _): &(BatchHeader, Bytes)| {
                self.output.is_some() || header.base_offset < self.start
            };
            let Some((header, batch)) = next.filter(is_needed) else {
                self.finish(candidate)?;
                return Ok(true);
            };
            *bytes += batch.len() as u64;

            let erased = self.without_deleted(&header, &batch, candidate)?;
            let Some(output) = &mut self.output else {
                if erased.is_some() {
                    self.source = BatchSource::new([&self.segment]);
                    self.output =
                        Some(candidate.create_output(self.segment.base, self.segment.bytes)?);
                }
                continue;
            };

            let is_marker = header.attributes.is_control();
            let aborted = is_marker.then(|| self.aborted.ended_at(header.last_offset())).flatten();
            let batch = erased.unwrap_or(batch);
            let header = BatchHeader::of(&batch).map_err(CompactionError::unreadable(&header))?;
            *bytes += batch.len() as u64;
            output.add(&CompactedBatch { header, bytes: batch, aborted })?;
        }
        Ok(false)
    }

    /// The new bytes of a batch; `None` if it has no deleted record.
    fn without_deleted(
        &self,
        header: &BatchHeader,
        batch: &[u8],
        candidate: &Candidate,
    ) -> Result<Option<Bytes>, CompactionError> {
        if header.attributes.is_control() {
            return Ok(None);
        }
        let erased = without_records_before(
            batch,
            self.start,
            candidate.options.decompressed_batch_bytes_max,
        );
        Ok(erased.map_err(CompactionError::unreadable(header))?.map(Bytes::from))
    }

    fn finish(&mut self, candidate: &mut Candidate) -> Result<(), CompactionError> {
        if let Some(output) = &mut self.output {
            let segment = output.finish()?;
            candidate.sync_output(output)?;
            // No tombstone or marker is removed, so the replacement cannot be refused or postponed.
            candidate.replace(segment, self.segment.end, None)?;
        }
        candidate.set_erased(self.start)
    }
}
