//! First pass of a round over the files of a log.

use chronik_types::Offset;

use crate::compaction::batch_source::BatchSource;
use crate::compaction::candidate::Candidate;
use crate::compaction::key_map::{KeyMap, SLOT_BYTES};
use crate::compaction::round::CompactionRound;
use crate::error::CompactionError;

/// First pass of a compaction round: reads the dirty part of a log into the key map.
pub(crate) struct Mapping {
    pub(crate) round: CompactionRound,
    source: BatchSource,
    dirty_from: Offset,
}

/// The state after a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MappingStep {
    Reading,
    /// The round covers the dirty part, or the map is full.
    Complete,
    /// The map has no space for the keys of the first batch, which has this number of records.
    TooSmall {
        records: usize,
    },
}

impl Mapping {
    /// Starts a round at `dirty_from`, with space for at least `keys_min` keys.
    pub(crate) fn new(candidate: &Candidate, dirty_from: Offset, keys_min: usize) -> Self {
        let (end, options) = (candidate.range.end, &candidate.options);
        let dirty = candidate.segments.iter().filter(|s| s.end > dirty_from && s.end <= end);
        let slots = options.key_map_bytes / SLOT_BYTES;
        let keys_max = (slots as f64 * options.load_factor) as usize;
        // There are at most as many keys as offsets.
        let offsets = usize::try_from(end.since(dirty_from)).unwrap_or(usize::MAX);
        let keys_max = keys_max.max(keys_min).min(offsets);
        let secret = candidate.log.shared.env.rng.bytes();
        let keys = KeyMap::new(keys_max, options.load_factor, &secret);
        let round = CompactionRound::new(keys, dirty_from);
        Self { round, source: BatchSource::new(dirty), dirty_from }
    }

    /// Reads batches until the step has processed enough `bytes`.
    pub(crate) fn step(
        &mut self,
        candidate: &Candidate,
        bytes: &mut u64,
    ) -> Result<MappingStep, CompactionError> {
        while *bytes < candidate.options.io_bytes as u64 {
            let Some((header, batch)) = self.source.next(candidate)? else {
                return Ok(MappingStep::Complete);
            };
            *bytes += batch.len() as u64;
            if header.last_offset() < self.dirty_from {
                continue;
            }
            let bytes_max = candidate.options.decompressed_batch_bytes_max;
            let added = self.round.add(&header, &batch, self.source.aborted(), bytes_max);
            *bytes += std::mem::take(&mut self.round.excess_bytes);
            if !added.map_err(CompactionError::unreadable(&header))? {
                let is_empty = self.round.end == self.dirty_from;
                let records = usize::try_from(header.record_count).unwrap_or(0);
                let too_small = MappingStep::TooSmall { records };
                return Ok(if is_empty { too_small } else { MappingStep::Complete });
            }
        }
        Ok(MappingStep::Reading)
    }
}
