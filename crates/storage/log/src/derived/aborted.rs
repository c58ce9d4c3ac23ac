//! Check and rebuild of the transaction index of a segment.
//!
//! The file has no checksum, and a missing entry would show aborted records to consumers. So entries
//! are used only if they match a checksum in memory ([`AbortedChecksum`]). It comes from the flush that
//! wrote them or, on their first use after a start or a compaction, from the batches.

use std::ops::Range;

use chronik_types::Offset;

use crate::error::ReadError;
use crate::log::Log;
use crate::producers::transactions::AbortedTransaction;
use crate::segment::active::read_index;
use crate::segment::path_of;
use crate::segment::txn_index::{self, AbortedChecksum};
use crate::segment::view::{SegmentView, ViewedSegment};

impl Log {
    /// The aborted transactions of a segment with a marker at or above `from`.
    pub(crate) fn aborted_in_segment(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
        from: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let mut aborted = match self.intact_aborted(view, viewed, from)? {
            Some(aborted) => aborted,
            None => {
                let aborted = self.derive_segment(view, viewed)?;
                if let Err(ReadError::Disk(error)) = self.replace_aborted(view, viewed, &aborted)
                    && self.shared.damage_log.allows(&*self.shared.env.clock)
                {
                    tracing::warn!(%error, "failed to rebuild a transaction index; reading without it");
                }
                aborted
            }
        };
        aborted.retain(|transaction| transaction.last_offset >= from);
        Ok(aborted)
    }

    /// Whether a lookup can end before this segment, to avoid reading its batches: its index is not
    /// checked yet, and none of its transactions has begun below `end`.
    pub(crate) fn can_end_lookup_at(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
        end: Offset,
    ) -> Result<bool, ReadError> {
        let base = viewed.segment.base;
        let loader = self.if_unchanged(view, |written| {
            let is_checked = written.segments.aborted_checksum(base).from <= base;
            (base >= end && !is_checked)
                .then(|| written.segments.transaction_loader(&self.shared, base, base))
        })?;
        let Some(loader) = loader else { return Ok(false) };
        Ok(loader.load()?.producers.first_open_transaction().is_none_or(|first| first >= end))
    }

    /// Rebuilds the transaction index of a segment if it has wrong entries. Returns the number of damaged files.
    pub(super) fn check_transaction_index(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
        has_transactions: bool,
    ) -> Result<usize, ReadError> {
        let base = viewed.segment.base;
        let path = path_of(view.dir(), base, "txnindex");
        self.shared.files.forget(&path);

        let aborted = if !has_transactions {
            Vec::new()
        } else if let Some(stored) = self.intact_aborted(view, viewed, base)? {
            stored
        } else {
            self.derive_segment(view, viewed)?
        };

        if self.shared.read_derived(&path) == txn_index::encode_all(&aborted) {
            return Ok(0);
        }
        self.replace_aborted(view, viewed, &aborted)
    }

    /// The entries of the file, if those from `from` on are correct.
    fn intact_aborted(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
        from: Offset,
    ) -> Result<Option<Vec<AbortedTransaction>>, ReadError> {
        let base = viewed.segment.base;
        let known = || {
            self.if_unchanged(view, |written| {
                let end = written.segments.find(base).map_or(viewed.end, |(_, end, _)| end);
                (written.segments.aborted_checksum(base), end)
            })
        };

        let (mut checksum, mut end) = known()?;
        let from = from.max(base);
        if checksum.from > from {
            // The checksum does not cover these entries yet, so it is extended from the batches.
            let (markers, aborted) = self.derive_aborted(view, from..checksum.from, false)?;
            self.if_unchanged(view, |written| written.segments.learn_aborted(&markers, &aborted))?;
            (checksum, end) = known()?;
        }

        let bytes = read_index(&self.shared.files, &path_of(view.dir(), base, "txnindex"));
        let mut stored = txn_index::decode(&bytes.unwrap_or_default(), base, end);
        let is_intact = AbortedChecksum::of(checksum.from, &stored) == checksum;
        stored.retain(|transaction| transaction.last_offset < viewed.end);
        Ok(is_intact.then_some(stored))
    }

    /// The aborted transactions of a segment, from batches with correct checksums.
    fn derive_segment(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let markers = viewed.segment.base..viewed.end;
        let (_, mut aborted) = self.derive_aborted(view, markers.clone(), true)?;
        aborted.retain(|transaction| markers.contains(&transaction.last_offset));
        Ok(aborted)
    }

    /// Reads the batches between the producer snapshots around `markers`. Returns their offsets and
    /// the transactions that they abort.
    fn derive_aborted(
        &self,
        view: &SegmentView,
        markers: Range<Offset>,
        verifies: bool,
    ) -> Result<(Range<Offset>, Vec<AbortedTransaction>), ReadError> {
        let (loader, end) = self.if_unchanged(view, |written| {
            let segments = &written.segments;
            let next = segments.snapshots.iter().copied().find(|at| *at >= markers.end);
            let end = next.unwrap_or(segments.end());
            (segments.transaction_loader(&self.shared, end, markers.start), end)
        })?;
        let loaded = loader.verifying(verifies).load()?;
        Ok((loaded.from..end, loaded.aborted))
    }

    /// Writes the index, with `aborted` for the offsets in `viewed`. Returns the number of damaged files.
    fn replace_aborted(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
        aborted: &[AbortedTransaction],
    ) -> Result<usize, ReadError> {
        let base = viewed.segment.base;
        let _files = self.lock_viewed_files(view)?;
        let current = self.if_unchanged(view, |written| written.segments.find(base))?;
        let (_, end, is_closed) = current.ok_or(ReadError::Changed)?;

        // A flush can have extended the segment before the files were locked.
        let mut aborted = aborted.to_vec();
        let flushed = viewed.end..end;
        if !flushed.is_empty() {
            let (_, newer) = self.derive_aborted(view, flushed.clone(), true)?;
            aborted.extend(newer.into_iter().filter(|entry| flushed.contains(&entry.last_offset)));
        }

        let path = path_of(view.dir(), base, "txnindex");
        let bytes = self.shared.read_derived(&path);
        let stored = txn_index::decode(&bytes, base, end);
        let is_whole = !is_closed || stored.len() * txn_index::ENTRY_BYTES == bytes.len();
        // Compaction keeps the entries of transactions whose first records it has removed.
        let is_compacted = self.config().cleanup_compact || base < self.position().compacted_end;
        // It writes none for markers below the log start offset.
        let start = self.start();
        let mut needed = aborted.iter().filter(|transaction| transaction.last_offset >= start);
        let has_entries = stored == aborted
            || (is_compacted && needed.all(|transaction| is_listed(&stored, transaction)));
        let is_intact = is_whole && has_entries;

        // The state in memory is updated also if the file cannot be written.
        let replaced =
            self.shared.replace_derived(&path, &txn_index::encode_all(&aborted), !is_intact);
        self.if_unchanged(view, |written| {
            written.segments.set_aborted(base, &aborted);
            written.segments.reload_active(base);
        })?;
        Ok(replaced?)
    }
}

/// Whether an index has an entry with the marker and the producer of `transaction`.
fn is_listed(index: &[AbortedTransaction], transaction: &AbortedTransaction) -> bool {
    let position = index.binary_search_by_key(&transaction.last_offset, |entry| entry.last_offset);
    let entry = position.ok().and_then(|position| index.get(position));
    entry.is_some_and(|entry| entry.producer_id == transaction.producer_id)
}
