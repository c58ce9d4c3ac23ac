//! Second pass of a round over the files of one group of segments, which becomes one segment.

use chronik_types::Offset;

use crate::compaction::batch_source::BatchSource;
use crate::compaction::candidate::Candidate;
use crate::compaction::filter::FilterProgress;
use crate::compaction::rewriter::Rewriter;
use crate::compaction::segment_output::SegmentOutput;
use crate::compaction::selection::ClosedSegment;
use crate::error::CompactionError;
use crate::segment::Segment;

/// Second pass of a compaction round: rewrites one group of segments as a single segment.
pub(crate) struct GroupRewrite {
    segments: Vec<ClosedSegment>,
    source: BatchSource,
    /// The state of the filter at the start of the group.
    before: FilterProgress,
    /// `None` while nothing was removed from the only segment of the group.
    output: Option<SegmentOutput>,
}

/// The state after a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupStep {
    Writing,
    /// The segment loses nothing and is kept.
    Unchanged,
    /// The files of the new segment are synced.
    Written(Segment),
}

impl GroupRewrite {
    pub(crate) fn new(
        candidate: &Candidate,
        segments: Vec<ClosedSegment>,
        rewriter: &Rewriter,
    ) -> Result<Self, CompactionError> {
        let (source, before) = (BatchSource::new(&segments), rewriter.progress.clone());
        let mut group = Self { segments, source, before, output: None };
        if group.segments.len() > 1 {
            group.output = Some(candidate.create_output(group.base(), group.bytes())?);
        }
        Ok(group)
    }

    pub(crate) fn base(&self) -> Offset {
        self.segments.first().map_or(Offset::ZERO, |segment| segment.base)
    }

    pub(crate) fn end(&self) -> Offset {
        self.segments.last().map_or(Offset::ZERO, |segment| segment.end)
    }

    fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.bytes).sum()
    }

    /// The offset after the last removed tombstone or marker, if the group loses any.
    pub(crate) fn purged_end(&self, rewriter: &Rewriter) -> Option<Offset> {
        let end = rewriter.progress.purged_end;
        // Groups are processed in the order of their offsets.
        (end > self.before.purged_end).then_some(end)
    }

    /// Starts the group again, and writes a new segment.
    pub(crate) fn restart(
        &mut self,
        candidate: &Candidate,
        rewriter: &mut Rewriter,
    ) -> Result<(), CompactionError> {
        rewriter.restart(&self.before);
        self.source = BatchSource::new(&self.segments);
        self.output = Some(candidate.create_output(self.base(), self.bytes())?);
        Ok(())
    }

    /// Reads and writes batches until the step has processed enough `bytes`.
    pub(crate) fn step(
        &mut self,
        candidate: &Candidate,
        rewriter: &mut Rewriter,
        bytes: &mut u64,
    ) -> Result<GroupStep, CompactionError> {
        while *bytes < candidate.options.io_bytes as u64 {
            let Some((header, batch)) = self.source.next(candidate)? else {
                return self.finish(candidate, rewriter);
            };
            *bytes += batch.len() as u64;
            let mut compacted = Vec::new();
            let mut emit = |batch| compacted.push(batch);
            let changed = rewriter.push(&header, &batch, self.source.aborted(), &mut emit);
            *bytes += std::mem::take(&mut rewriter.progress.excess_bytes);
            let is_changed = changed.map_err(CompactionError::unreadable(&header))?;
            match &mut self.output {
                Some(output) => {
                    for batch in compacted {
                        *bytes += batch.bytes.len() as u64;
                        output.add(&batch)?;
                    }
                }
                None if is_changed => self.restart(candidate, rewriter)?,
                None => {}
            }
        }
        Ok(GroupStep::Writing)
    }

    fn finish(
        &mut self,
        candidate: &Candidate,
        rewriter: &mut Rewriter,
    ) -> Result<GroupStep, CompactionError> {
        let mut last = None;
        rewriter.finish(&mut |batch| last = Some(batch));
        let Some(output) = &mut self.output else { return Ok(GroupStep::Unchanged) };
        if let Some(batch) = last {
            output.add(&batch)?;
        }
        let segment = output.finish()?;
        candidate.sync_output(output)?;
        Ok(GroupStep::Written(segment))
    }
}
