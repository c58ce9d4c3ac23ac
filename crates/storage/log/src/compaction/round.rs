//! Compaction round, first pass: maps each key in the dirty part of a log to its latest offset.
//!
//! **Invariants**
//! - Records of aborted transactions and control records do not enter the map. The caller adds only
//!   batches whose transaction has ended.
//! - A full map ends the round before the batch that does not fit. Another round covers the rest.

use std::collections::BTreeMap;

use chronik_env::DecompressionBudget;
use chronik_protocol::batch::{BatchError, BatchHeader, BatchRecords, records};
use chronik_types::{Offset, ProducerId};

use crate::compaction::aborted::AbortedRange;
use crate::compaction::key_map::KeyMap;
use crate::mutations;

/// The decompressed bytes beyond those of an ordinary batch. They count as the work of a step, because a few small
/// batches could otherwise keep it busy for minutes.
pub(crate) fn excess_bytes(batch: &[u8], records: &BatchRecords<'_>) -> u64 {
    let ordinary = DecompressionBudget::ordinary_limit(batch.len());
    records.bytes().len().saturating_sub(ordinary) as u64
}

/// The keys of one round.
pub(crate) struct CompactionRound {
    pub(crate) keys: KeyMap,
    /// The end of the part that the map covers.
    pub(crate) end: Offset,
    /// The last marker of each producer in this part.
    pub(crate) markers: BTreeMap<ProducerId, Offset>,
    /// The [`excess_bytes`] that no step has counted yet.
    pub(crate) excess_bytes: u64,
}

impl CompactionRound {
    /// Starts a round at the start of the dirty part.
    pub(crate) fn new(keys: KeyMap, dirty_from: Offset) -> Self {
        Self { keys, end: dirty_from, markers: BTreeMap::new(), excess_bytes: 0 }
    }

    /// Adds the next batch. Returns `false` if its keys do not fit into the map.
    ///
    /// # Errors
    /// If the batch is malformed, or its records exceed `decompressed_bytes_max`.
    pub(crate) fn add(
        &mut self,
        header: &BatchHeader,
        batch: &[u8],
        aborted: &AbortedRange,
        decompressed_bytes_max: usize,
    ) -> Result<bool, BatchError> {
        if header.attributes.is_control() {
            // A control batch without a record has no coordinator epoch, so the marker before it is still needed.
            if header.record_count > 0 {
                self.markers.insert(header.producer_id, header.base_offset);
            }
        } else if !aborted.contains(header) || mutations::map_aborted_keys() {
            let records = records(batch, decompressed_bytes_max)?;
            self.excess_bytes += excess_bytes(batch, &records);
            for record in records.iter() {
                let record = record?;
                // Records that were produced before the topic was compacted can have no key.
                let fits = record.key.is_none_or(|key| self.keys.insert(key, record.offset));
                if !fits {
                    return Ok(false);
                }
            }
        }
        self.end = header.next_offset();
        Ok(true)
    }
}
