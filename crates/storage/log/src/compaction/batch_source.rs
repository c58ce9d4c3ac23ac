//! Batches of consecutive segments, with the aborted transactions that overlap them.

use std::collections::VecDeque;

use bytes::Bytes;
use chronik_protocol::batch::BatchHeader;

use crate::compaction::aborted::AbortedRange;
use crate::compaction::candidate::Candidate;
use crate::compaction::segment_reader::SegmentReader;
use crate::compaction::selection::ClosedSegment;
use crate::error::ReadError;
use crate::segment::path_of;

/// Reads the batches of consecutive segments, with the aborted transactions that overlap them.
#[derive(Default)]
pub(crate) struct BatchSource {
    segments: VecDeque<ClosedSegment>,
    current: Option<(ClosedSegment, SegmentReader)>,
    /// The aborted transactions that overlap the current segment. Read for its first transactional
    /// batch.
    aborted: AbortedRange,
    has_aborted: bool,
}

impl BatchSource {
    pub(crate) fn new<'a>(segments: impl IntoIterator<Item = &'a ClosedSegment>) -> Self {
        Self { segments: segments.into_iter().copied().collect(), ..Self::default() }
    }

    /// The next batch; `None` at the end of the last segment. Its transaction has ended.
    pub(crate) fn next(
        &mut self,
        candidate: &Candidate,
    ) -> Result<Option<(BatchHeader, Bytes)>, ReadError> {
        let Candidate { log, dir, options, .. } = candidate;
        loop {
            let (segment, reader) = match &mut self.current {
                Some(current) => current,
                none => {
                    let Some(segment) = self.segments.pop_front() else { return Ok(None) };
                    let path = path_of(dir, segment.base, "log");
                    let disk = &*log.shared.env.disk;
                    (self.aborted, self.has_aborted) = (AbortedRange::default(), false);
                    let reader = SegmentReader::open(
                        disk,
                        &path,
                        segment.bytes,
                        segment.base..segment.end,
                        options.io_bytes,
                    )?;
                    none.insert((segment, reader))
                }
            };
            let Some((header, batch)) = reader.next()? else {
                self.current = None;
                continue;
            };
            if header.attributes.is_transactional() && !self.has_aborted {
                let from = segment.base.max(log.start());
                let aborted = log.aborted_transactions(from, segment.end)?;
                (self.aborted, self.has_aborted) = (AbortedRange::new(aborted), true);
            }
            return Ok(Some((header, batch)));
        }
    }

    /// The aborted transactions that overlap the segment of the last batch.
    pub(crate) fn aborted(&self) -> &AbortedRange {
        &self.aborted
    }
}
