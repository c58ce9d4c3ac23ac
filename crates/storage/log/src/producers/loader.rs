//! Loading of the producer state at an offset, from a snapshot and the batches after it.
//!
//! **Invariants**
//! - A damaged or missing snapshot is replaced by an older one. Without any, the state results from
//!   the remaining batches, as in a new replica.
//! - No transaction begins or ends with a batch whose checksum is wrong, and no offset is skipped.

use std::path::Path;
use std::sync::Arc;

use chronik_types::Offset;

use crate::append::parse_marker;
use crate::derived::Suspect;
use crate::error::DiskError;
use crate::producers::snapshot;
use crate::producers::transactions::{AbortedTransaction, aborted};
use crate::producers::{EndedTransaction, Producers};
use crate::segment::scan::SegmentScan;
use crate::segment::{Segment, Segments, index_entries, path_of};
use crate::volume::SharedVolume;

/// The files from which the producer state at an offset can be loaded: snapshots and segments.
pub(crate) struct ProducerLoader {
    shared: Arc<SharedVolume>,
    dir: Option<Arc<Path>>,
    /// Usable snapshots, newest first.
    snapshots: Vec<Offset>,
    segments: Vec<Segment>,
    /// Start offset if there is no snapshot.
    base: Offset,
    at: Offset,
    /// Whether the checksums of all batches are checked.
    verifies: bool,
    /// Whether damage ends the batches that are read, instead of failing the load.
    stops_at_damage: bool,
}

/// The producer state at an offset.
#[derive(Default)]
pub(crate) struct LoadedProducers {
    pub(crate) producers: Producers,
    /// The offset from which batches were read.
    pub(crate) from: Offset,
    /// The offset after the batches that were read.
    pub(crate) end: Offset,
    /// Transactions that ended in the batches that were read.
    pub(crate) ended: Vec<EndedTransaction>,
    /// Those of them that were aborted.
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// Whether compaction has removed some of these batches.
    is_compacted: bool,
}

impl Segments {
    /// Prepares loading the producer state at `at`, which is at most the flushed end offset. Uses a
    /// snapshot at or below `low`, so that all transactions that ended after `low` are found.
    pub(crate) fn producer_loader(
        &self,
        shared: &Arc<SharedVolume>,
        at: Offset,
        low: Offset,
    ) -> ProducerLoader {
        // If there is no snapshot, the log has no producers. If all snapshots are above `at`, the
        // segments contain the complete state.
        let segments = if self.snapshots.is_empty() { &[] } else { self.list() };
        self.loader(shared, segments, at, low)
    }

    /// As [`Segments::producer_loader`], but also finds the transactions of expired producers.
    pub(crate) fn transaction_loader(
        &self,
        shared: &Arc<SharedVolume>,
        at: Offset,
        low: Offset,
    ) -> ProducerLoader {
        self.loader(shared, self.list(), at, low)
    }

    fn loader(
        &self,
        shared: &Arc<SharedVolume>,
        segments: &[Segment],
        at: Offset,
        low: Offset,
    ) -> ProducerLoader {
        let base = self.list().first().map_or(self.end(), |segment| segment.base);
        // The batches after an older snapshot are deleted.
        let usable = base..=at.min(low).max(base);
        let snapshots = self.snapshots.iter().rev().filter(|at| usable.contains(at));
        ProducerLoader {
            shared: Arc::clone(shared),
            dir: self.dir.clone(),
            snapshots: snapshots.copied().collect(),
            segments: segments.to_vec(),
            base,
            at,
            verifies: false,
            stops_at_damage: false,
        }
    }
}

impl ProducerLoader {
    /// Sets whether the checksums of all batches are checked.
    pub(crate) fn verifying(self, verifies: bool) -> Self {
        Self { verifies, ..self }
    }

    /// Lets the load return the state before the first damage that it meets.
    pub(crate) fn until_damage(self) -> Self {
        Self { stops_at_damage: true, ..self }
    }

    /// Loads the state. Blocks; reads nothing if the log never had a producer.
    pub(crate) fn load(&self) -> Result<LoadedProducers, DiskError> {
        let Some(dir) = &self.dir else { return Ok(LoadedProducers::default()) };

        let mut is_damaged = false;
        for at in self.snapshots.iter().copied() {
            let Some(producers) = snapshot::read(&self.shared.env, dir, at)? else {
                self.shared.rebuilds.suspect(dir, Suspect::Snapshot(at));
                is_damaged = true;
                continue;
            };

            let loaded = self.replay(dir, at, producers, is_damaged)?;
            // Compaction can have removed the marker of a transaction that is open in an old snapshot.
            let stays_open =
                loaded.producers.first_open_transaction().is_some_and(|first| first < at);
            if is_damaged && loaded.is_compacted && stays_open {
                break;
            }
            return Ok(loaded);
        }

        self.replay(dir, self.base, Producers::default(), is_damaged)
    }

    /// Applies the batches from `from` on to `producers`.
    fn replay(
        &self,
        dir: &Path,
        from: Offset,
        producers: Producers,
        is_rebuild: bool,
    ) -> Result<LoadedProducers, DiskError> {
        let mut loaded =
            LoadedProducers { producers, from, end: from, ..LoadedProducers::default() };
        let ends = self.segments.iter().skip(1).map(|next| next.base).chain([self.at]);
        for (segment, end) in self.segments.iter().zip(ends) {
            let end = end.min(self.at);
            if segment.base.max(from) >= end {
                continue;
            }
            match self.apply_segment(dir, segment, end, self.verifies || is_rebuild, &mut loaded) {
                Err(error) if self.stops_at_damage && error.damaged_segment().is_some() => break,
                applied => applied?,
            }
        }
        Ok(loaded)
    }

    /// Applies the batches of a segment below `end`.
    fn apply_segment(
        &self,
        dir: &Path,
        segment: &Segment,
        end: Offset,
        verifies: bool,
        loaded: &mut LoadedProducers,
    ) -> Result<(), DiskError> {
        let path = path_of(dir, segment.base, "log");
        let file = self.shared.files.read(&path)?;
        let (_, entry) = index_entries::below(&self.shared.files, dir, segment, loaded.from)?;
        let mut scan = match entry.and_then(|entry| u64::try_from(entry.position).ok()) {
            Some(at) => SegmentScan::new(&file, &path, at, segment.bytes),
            None => SegmentScan::new(&file, &path, 0, segment.bytes).starting_at(segment.base),
        };

        let now = self.shared.env.clock.wall().0;
        while let Some((at, header)) = scan.next()? {
            loaded.is_compacted |= header.is_placeholder();
            if header.base_offset >= loaded.from {
                // The last header before the damage can be a part of it, and claim the offsets of later batches.
                if self.stops_at_damage {
                    scan.confirm(at, &header)?;
                }

                let producers = &mut loaded.producers;
                // A batch that begins or ends a transaction is always read, which checks its checksum.
                let ends_transaction = header.attributes.is_control();
                let begins_transaction = header.attributes.is_transactional()
                    && !producers.is_in_transaction(header.producer_id);
                let is_read = verifies || ends_transaction || begins_transaction;
                let batch = if is_read { scan.batch(at, &header)? } else { Vec::new() };
                if let Some(ended) = producers.apply(&header, parse_marker(&header, &batch), now) {
                    loaded.aborted.extend(aborted(&ended, producers.first_open_transaction()));
                    loaded.ended.push(ended);
                }
                loaded.end = header.next_offset();
            }
            if header.next_offset() >= end {
                return Ok(());
            }
        }
        scan.check_end(end)
    }
}
