//! Reads for the repair of another replica. They need nothing but the batches themselves to be intact.

use std::ops::Range;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use chronik_types::Offset;

use crate::damage::scan::{DamageScan, Extent, FlushedLog, Part};
use crate::error::{DiskError, ReadError};
use crate::log::Log;
use crate::mutations;
use crate::read::{ReadLimit, split_placeholder};
use crate::segment::{Segment, index_entries};

/// What compaction has done to the log from which batches were read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SourceVersion {
    /// Tombstones and transaction markers below this offset can be missing.
    pub purged_end: Offset,
    /// Changes when segments of the log are replaced.
    pub generation: u64,
}

/// Consecutive intact batches of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IntactBatches {
    /// Each has one or more complete batches.
    pub chunks: Vec<Bytes>,
    /// The state of the log after the read.
    pub version: SourceVersion,
}

impl Log {
    /// Reads about `max_bytes` of consecutive batches below the high watermark, from the first intact one
    /// that overlaps `offsets`. Blocks.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn read_intact(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
    ) -> Result<IntactBatches, ReadError> {
        let before = self.source_version();
        let own = self.offsets();
        let committed =
            if mutations::repair_above_high_watermark() { own.end } else { own.high_watermark };
        let offsets = offsets.start.max(own.start)..offsets.end.min(committed);

        let mut chunks = Vec::new();
        let mut from = offsets.start;
        if let Some(flushed) = self.flushed()? {
            for extent in flushed.from(from) {
                if !chunks.is_empty() || from >= offsets.end {
                    break;
                }
                chunks = self.read_extent(&flushed, extent, from..offsets.end, max_bytes)?;
                from = from.max(extent.offsets.end);
            }
        }

        // The segments have none of the batches, so the tail must have the remaining offsets.
        if chunks.is_empty() && from < offsets.end {
            let state = self.lock();
            let tail = state.written.as_ref().map(|written| &written.tail);
            let tail = tail.filter(|tail| tail.first().is_some_and(|first| first <= from));
            let limit = ReadLimit { max_bytes, end: committed, at_least_one: true };
            chunks = tail.ok_or(ReadError::Changed)?.read(from, &limit).chunks;
        }

        let version = self.source_version();
        if version != before {
            return Err(ReadError::Changed);
        }
        Ok(IntactBatches { chunks, version })
    }

    fn source_version(&self) -> SourceVersion {
        self.lock().written.as_ref().map_or_else(SourceVersion::default, |written| SourceVersion {
            purged_end: written.compaction.purged.end,
            generation: written.generation.load(Ordering::Acquire),
        })
    }

    /// Reads the first run of intact batches in `offsets` from one segment, and reports damage that it meets.
    fn read_extent(
        &self,
        flushed: &FlushedLog,
        extent: &Extent,
        offsets: Range<Offset>,
        max_bytes: usize,
    ) -> Result<Vec<Bytes>, DiskError> {
        let base = extent.offsets.start;
        let mut scan = DamageScan::open(self, flushed, extent)?;

        // The index only saves time. If it cannot be read, the scan begins at the start of the segment.
        let segment = Segment { base, bytes: extent.bytes.unwrap_or(0), max_timestamp: None };
        let files = &self.shared.files;
        if let Ok((_, Some(entry))) =
            index_entries::below(files, &flushed.dir, &segment, offsets.start)
        {
            scan.skip_to(u64::try_from(entry.position).unwrap_or(0))?;
        }

        let mut chunks = Vec::new();
        let mut bytes = 0;
        while bytes < max_bytes {
            match scan.next()? {
                Some(Part::Intact(header, _)) if header.last_offset() < offsets.start => {}
                Some(Part::Intact(header, batch)) if header.base_offset < offsets.end => {
                    bytes += batch.len();
                    chunks.push(split_placeholder(&header, offsets.start).unwrap_or(batch));
                }
                Some(Part::Damaged { .. }) => {
                    self.shared.suspects.add(self.partition, Some(base));
                    if !chunks.is_empty() {
                        break;
                    }
                }
                Some(Part::Intact(..)) | None => break,
            }
        }
        Ok(chunks)
    }
}
