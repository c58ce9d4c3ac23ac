//! Batches of a compacted segment: the remainders of its old batches, and placeholders.
//!
//! **Invariants**: the offsets have no gap. A placeholder replaces consecutive removed batches of one
//! leader epoch.

use bytes::Bytes;
use chronik_protocol::batch::{BatchHeader, RebuildError, placeholder};
use chronik_types::{LeaderEpoch, Offset};

use crate::compaction::aborted::AbortedRange;
use crate::compaction::filter::{BatchFilter, FilterProgress, Remainder};
use crate::mutations;
use crate::producers::transactions::AbortedTransaction;

/// A batch of the new segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CompactedBatch {
    pub(crate) header: BatchHeader,
    pub(crate) bytes: Bytes,
    /// The transaction that this marker has aborted.
    pub(crate) aborted: Option<AbortedTransaction>,
}

/// Removed batches that a placeholder will replace.
#[derive(Clone, Copy, Debug)]
struct RemovedRange {
    first: Offset,
    end: Offset,
    epoch: LeaderEpoch,
}

impl RemovedRange {
    /// The range with the next batch, unless a placeholder cannot cover both.
    fn extended(&self, header: &BatchHeader) -> Option<Self> {
        let fits = header.last_offset().since(self.first) <= i64::from(i32::MAX);
        (fits && header.leader_epoch == self.epoch)
            .then(|| Self { end: header.next_offset(), ..*self })
    }
}

/// Rewrites the batches of a log in order, from the log start on.
pub(crate) struct Rewriter {
    pub(crate) filter: BatchFilter,
    pub(crate) progress: FilterProgress,
    removed: Option<RemovedRange>,
}

impl Rewriter {
    pub(crate) fn new(filter: BatchFilter) -> Self {
        Self { filter, progress: FilterProgress::default(), removed: None }
    }

    /// Continues with the batch after which the progress was `before`.
    pub(crate) fn restart(&mut self, before: &FilterProgress) {
        self.progress = before.clone();
        self.removed = None;
    }

    /// Processes the next batch and passes the batches of the new segment to `emit`. Returns whether
    /// anything was removed or changed.
    ///
    /// # Errors
    /// If the batch is malformed.
    pub(crate) fn push(
        &mut self,
        header: &BatchHeader,
        batch: &Bytes,
        aborted: &AbortedRange,
        emit: &mut impl FnMut(CompactedBatch),
    ) -> Result<bool, RebuildError> {
        let remainder = self.filter.apply(&mut self.progress, header, batch, aborted)?;
        let (bytes, is_changed) = match remainder {
            Remainder::Nothing => {
                self.remove(header, emit);
                return Ok(!header.is_placeholder());
            }
            Remainder::All => (batch.clone(), false),
            Remainder::Part(bytes) => (bytes.freeze(), true),
        };
        self.finish(emit);
        let header = BatchHeader::of(&bytes)?;
        let is_listed =
            !mutations::drop_aborted_entries() || header.base_offset < self.filter.round.end;
        let is_marker = header.attributes.is_control() && is_listed;
        let aborted = is_marker.then(|| aborted.ended_at(header.last_offset())).flatten();
        emit(CompactedBatch { header, bytes, aborted });
        Ok(is_changed)
    }

    /// Completes a segment: emits the placeholder for the last removed batches.
    pub(crate) fn finish(&mut self, emit: &mut impl FnMut(CompactedBatch)) {
        let Some(RemovedRange { first, end, epoch }) = self.removed.take() else { return };
        let delta = i32::try_from(end.since(first) - 1).unwrap_or(i32::MAX);
        let bytes = placeholder(first, delta, epoch).freeze();
        if let Ok(header) = BatchHeader::of(&bytes) {
            emit(CompactedBatch { header, bytes, aborted: None });
        }
    }

    fn remove(&mut self, header: &BatchHeader, emit: &mut impl FnMut(CompactedBatch)) {
        if let Some(extended) = self.removed.and_then(|removed| removed.extended(header)) {
            self.removed = Some(extended);
            return;
        }
        self.finish(emit);
        let (first, end) = (header.base_offset, header.next_offset());
        self.removed = Some(RemovedRange { first, end, epoch: header.leader_epoch });
    }
}
