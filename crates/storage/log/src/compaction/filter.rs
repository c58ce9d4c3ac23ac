//! Compaction round, second pass: decides which records and batch headers remain.
//!
//! A record remains if it has the latest offset of its key. These remain in addition:
//! - tombstones and transaction markers, for `delete.retention.ms` after their first compaction, so
//!   that consumers read them. The end of this time is stored in the batch (KIP-534).
//! - a marker, as long as any batch of its transaction remains, even an empty one. Otherwise the
//!   transaction would be open in a replica that is filled from this log.
//! - the headers of the batches that the producer state depends on.
//!
//! **Invariants**: records of aborted transactions do not remain in the part that the round covers.
//! Batches behind it are not changed.

use std::collections::BTreeSet;

use bytes::BytesMut;
use chronik_protocol::batch::{
    BatchHeader, RebuildError, RecordRef, records, with_records, without_records,
};
use chronik_types::{Offset, ProducerId};

use crate::compaction::aborted::AbortedRange;
use crate::compaction::producers::ProducerBatches;
use crate::compaction::round::{CompactionRound, excess_bytes};
use crate::mutations;

/// The part of a batch that remains.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Remainder {
    All,
    Part(BytesMut),
    Nothing,
}

/// The filter for the batches of one round.
pub(crate) struct BatchFilter {
    pub(crate) round: CompactionRound,
    pub(crate) producers: ProducerBatches,
    pub(crate) now: i64,
    pub(crate) delete_retention_ms: i64,
    /// Whether old tombstones and markers are removed.
    pub(crate) purges: bool,
    pub(crate) decompressed_bytes_max: usize,
}

/// Facts from the batches that the filter has already processed, from the log start on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FilterProgress {
    /// Producers with a remaining batch in a transaction whose marker follows.
    unfinished: BTreeSet<ProducerId>,
    /// The offset after the last tombstone or marker that was removed.
    pub(crate) purged_end: Offset,
    /// The [`excess_bytes`] that no step has counted yet.
    pub(crate) excess_bytes: u64,
}

impl FilterProgress {
    fn purged(&mut self, offset: Offset) {
        self.purged_end = self.purged_end.max(offset.next());
    }
}

impl BatchFilter {
    /// The remainder of the next batch.
    ///
    /// # Errors
    /// If the batch is malformed.
    pub(crate) fn apply(
        &self,
        progress: &mut FilterProgress,
        header: &BatchHeader,
        batch: &[u8],
        aborted: &AbortedRange,
    ) -> Result<Remainder, RebuildError> {
        if header.base_offset >= self.round.end {
            return Ok(Remainder::All);
        }
        if header.attributes.is_control() {
            return self.apply_marker(progress, header, batch);
        }
        let is_aborted = aborted.contains(header) && !mutations::map_aborted_keys();
        let mut remainder = if is_aborted || header.record_count == 0 {
            Remainder::Nothing
        } else {
            self.apply_records(progress, batch)?
        };
        if remainder == Remainder::Nothing && self.producers.contains(header) {
            let is_empty = header.record_count == 0;
            remainder =
                if is_empty { Remainder::All } else { Remainder::Part(without_records(header)) };
        }
        if header.attributes.is_transactional() && remainder != Remainder::Nothing {
            progress.unfinished.insert(header.producer_id);
        }
        Ok(remainder)
    }

    fn apply_marker(
        &self,
        progress: &mut FilterProgress,
        header: &BatchHeader,
        batch: &[u8],
    ) -> Result<Remainder, RebuildError> {
        // Kafka's cleaner leaves the header of a removed marker for its producer epoch. It ends no transaction.
        if header.record_count == 0 {
            let is_needed = self.producers.ends_with(header);
            return Ok(if is_needed { Remainder::All } else { Remainder::Nothing });
        }
        let has_data = progress.unfinished.remove(&header.producer_id);
        if has_data && !mutations::remove_markers_before_data() {
            return Ok(Remainder::All);
        }
        if !header.attributes.has_delete_horizon() {
            let marker = records(batch, self.decompressed_bytes_max)?;
            let all = vec![true; marker.iter().count()];
            return Ok(Remainder::Part(with_records(&marker, &all, Some(self.new_horizon()))?));
        }
        if !self.can_purge(header) || self.producers.ends_with(header) {
            return Ok(Remainder::All);
        }
        progress.purged(header.last_offset());
        Ok(Remainder::Nothing)
    }

    fn apply_records(
        &self,
        progress: &mut FilterProgress,
        batch: &[u8],
    ) -> Result<Remainder, RebuildError> {
        let records = records(batch, self.decompressed_bytes_max)?;
        progress.excess_bytes += excess_bytes(batch, &records);
        let header = records.header();
        let can_purge = self.can_purge(header);
        let (mut retained, mut has_tombstones) = (Vec::new(), false);
        for record in records.iter() {
            let record = record?;
            let is_tombstone = record.value.is_none();
            let mut remains = self.is_latest(&record);
            if remains && is_tombstone && can_purge {
                progress.purged(record.offset);
                remains = false;
            }
            has_tombstones |= remains && is_tombstone;
            retained.push(remains);
        }
        let needs_horizon = has_tombstones && !header.attributes.has_delete_horizon();
        if retained.iter().all(|remains| *remains) && !needs_horizon {
            return Ok(Remainder::All);
        }
        if !retained.contains(&true) {
            return Ok(Remainder::Nothing);
        }
        let horizon = needs_horizon.then(|| self.new_horizon());
        Ok(Remainder::Part(with_records(&records, &retained, horizon)?))
    }

    /// Whether no later record has the same key. Records without a key are removed, as in Kafka.
    fn is_latest(&self, record: &RecordRef<'_>) -> bool {
        let latest = |key| self.round.keys.latest(key).is_none_or(|latest| latest <= record.offset);
        record.key.is_some_and(latest)
    }

    fn new_horizon(&self) -> i64 {
        self.now.saturating_add(self.delete_retention_ms)
    }

    /// Whether the time for which tombstones and markers of this batch remain has passed.
    fn can_purge(&self, header: &BatchHeader) -> bool {
        self.purges && header.attributes.has_delete_horizon() && header.base_timestamp <= self.now
    }
}
