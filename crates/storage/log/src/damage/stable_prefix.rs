//! Stable prefix: the records before the damage of a segment that read_committed consumers can receive.
//!
//! Damage can hide the producer state, and with it the last stable offset, or prevent the check of a transaction index.
//! The batches before the damage still show which transactions have ended there, and how.
//!
//! **Invariant:** each transaction that begins in the prefix has an intact marker below the high watermark. So the
//! prefix ends at or below the last stable offset, whatever the damaged batches were.

use std::sync::Arc;

use chronik_types::Offset;

use crate::error::{DiskError, ReadError};
use crate::log::{Log, LogState};
use crate::producers::transactions::{AbortedTransaction, Transactions};
use crate::read::aborted::ordered;

/// The transactions of a log before the damage of one segment.
#[derive(Debug)]
pub(crate) struct StablePrefix {
    generation: Option<u64>,
    /// The base offset of the damaged segment.
    segment: Offset,
    /// The offset from which batches were read. The transaction indexes have the earlier markers.
    read_from: Offset,
    /// The offset after the batches that were read.
    read_end: Offset,
    /// The start of the oldest transaction that is open at `read_end`.
    first_open: Option<Offset>,
    ended: Transactions,
    aborted: Vec<AbortedTransaction>,
}

impl StablePrefix {
    /// The offset after the prefix; `None` if the segments have changed since it was read.
    pub(crate) fn end(&self, state: &LogState) -> Option<Offset> {
        let replicated_end = self.read_end.min(state.offsets.high_watermark());
        let end = self.ended.last_stable(self.first_open, replicated_end);
        (state.generation() == self.generation).then_some(end)
    }
}

impl Log {
    /// The prefix that an earlier read has found, if it contains `offset`.
    pub(crate) fn stable_prefix_with(&self, offset: Offset) -> Option<Arc<StablePrefix>> {
        let state = self.lock();
        let prefix = state.written.as_ref()?.damage.stable_prefix.as_ref()?;
        (offset < prefix.end(&state)?).then(|| Arc::clone(prefix))
    }

    /// Finds the prefix before the damage of the segment with this base offset, unless it is known. Blocks: reads the
    /// headers of that segment.
    pub(crate) fn find_stable_prefix(&self, segment: Offset) -> Result<(), DiskError> {
        let state = self.lock_readable();
        let generation = state.generation();
        let Some(written) = &state.written else { return Ok(()) };
        let is_same =
            |known: &Arc<StablePrefix>| known.generation == generation && known.segment == segment;
        if written.damage.stable_prefix.as_ref().is_some_and(is_same) {
            return Ok(());
        }

        let Some((_, segment_end, _)) = written.segments.find(segment) else { return Ok(()) };
        // A transaction whose marker is above the high watermark is not stable yet, so these markers are read too.
        let low = segment.min(state.offsets.high_watermark());
        let loader = written.segments.transaction_loader(&self.shared, segment_end, low);
        drop(state);

        let loaded = loader.until_damage().load()?;
        let prefix = StablePrefix {
            generation,
            segment,
            read_from: loaded.from,
            read_end: loaded.end,
            first_open: loaded.producers.first_open_transaction(),
            ended: Transactions::restored(&loaded.ended, loaded.end),
            aborted: loaded.aborted,
        };
        if let Some(written) = &mut self.lock().written {
            written.damage.stable_prefix = Some(Arc::new(prefix));
        }
        Ok(())
    }

    /// As [`Log::aborted_transactions`], for offsets in `prefix`.
    pub(crate) fn aborted_in_prefix(
        &self,
        prefix: &StablePrefix,
        from: Offset,
        end: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let overlaps = |aborted: &&AbortedTransaction| {
            aborted.first_offset < end && aborted.last_offset >= from
        };
        let mut found: Vec<_> = prefix.aborted.iter().filter(overlaps).copied().collect();

        if from < prefix.read_from {
            let view = self.segment_view(from)?;
            let indexed = self.read_aborted(&view, from..prefix.read_from, end)?;
            found.extend(indexed.ok_or(ReadError::Changed)?);
        }
        Ok(ordered(found))
    }
}
