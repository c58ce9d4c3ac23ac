//! Log in memory, compacted by the decisions that also rewrite segments.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use chronik_env::Rng;
use chronik_protocol::batch::{BatchHeader, TransactionResult, records, verify_crc};
use chronik_types::{LeaderEpoch, Offset, ProducerId};

use super::generated::{GeneratedLog, Values};
use crate::append::parse_marker;
use crate::compaction::aborted::AbortedRange;
use crate::compaction::filter::BatchFilter;
use crate::compaction::key_map::KeyMap;
use crate::compaction::producers::ProducerBatches;
use crate::compaction::rewriter::{CompactedBatch, Rewriter};
use crate::compaction::round::CompactionRound;
use crate::producers::Producers;
use crate::producers::transactions::AbortedTransaction;

const BATCH_BYTES_MAX: usize = 1 << 20;

pub(crate) struct RoundOptions {
    pub now: i64,
    pub delete_retention_ms: i64,
    pub keys_max: usize,
    pub purges: bool,
    pub expired: Option<i64>,
}

#[derive(Clone, Default)]
pub(crate) struct MemoryLog {
    pub batches: Vec<(BatchHeader, Bytes)>,
    aborted: Vec<AbortedTransaction>,
    compacted_end: Offset,
    pub purged_end: Offset,
}

impl MemoryLog {
    pub fn new(generated: &GeneratedLog) -> Self {
        let (batches, aborted) = (generated.batches.clone(), generated.aborted.clone());
        Self { batches, aborted, ..Self::default() }
    }

    /// The content that was read from a log.
    pub fn read(
        batches: Vec<(BatchHeader, Bytes)>,
        aborted: Vec<AbortedTransaction>,
        purged_end: Offset,
    ) -> Self {
        Self { batches, aborted, purged_end, ..Self::default() }
    }

    pub fn records(&self) -> usize {
        self.batches.iter().map(|(header, _)| header.record_count as usize).sum()
    }

    /// The start of a random batch up to `end`, or `end`.
    pub fn boundary_below(&self, rng: &Rng, end: Offset) -> Offset {
        let starts = self.batches.iter().map(|(header, _)| header.base_offset);
        let starts: Vec<_> = starts.filter(|start| *start < end).chain([end]).collect();
        starts[rng.below(starts.len() as u64) as usize]
    }

    /// Compacts the log up to `end`, in as many rounds as needed. Returns their number.
    pub fn compact(&mut self, end: Offset, options: &RoundOptions) -> Result<u64, String> {
        let mut rounds = 0;
        while self.compacted_end < end {
            let dirty_from = self.compacted_end;
            self.round(end, options)?;
            if self.compacted_end == dirty_from {
                return Err("the round made no progress".into());
            }
            rounds += 1;
        }
        Ok(rounds)
    }

    fn round(&mut self, end: Offset, options: &RoundOptions) -> Result<(), String> {
        let aborted = AbortedRange::new(self.aborted.clone());
        let keys = KeyMap::new(options.keys_max, 0.9, &[7; 16]);
        let mut round = CompactionRound::new(keys, self.compacted_end);
        let is_dirty = |(header, _): &&(BatchHeader, Bytes)| {
            (self.compacted_end..end).contains(&header.base_offset)
        };
        for (header, bytes) in self.batches.iter().filter(is_dirty) {
            if !round.add(header, bytes, &aborted, BATCH_BYTES_MAX).unwrap() {
                break;
            }
        }
        let mut producers = Producers::default();
        for (header, bytes) in self.batches.iter().filter(|(h, _)| h.base_offset < round.end) {
            let is_expired = options.expired == Some(header.producer_id.0);
            producers.apply(header, parse_marker(header, bytes), if is_expired { 0 } else { 1 });
        }
        producers.expire(1, 1);
        let filter = BatchFilter {
            producers: ProducerBatches::new(&producers, &round.markers),
            now: options.now,
            delete_retention_ms: options.delete_retention_ms,
            purges: options.purges,
            decompressed_bytes_max: BATCH_BYTES_MAX,
            round,
        };
        let mut rewriter = Rewriter::new(filter);
        let mut written: Vec<CompactedBatch> = Vec::new();
        let mut emit = |batch| written.push(batch);
        for (header, bytes) in &self.batches {
            rewriter.push(header, bytes, &aborted, &mut emit).unwrap();
        }
        rewriter.finish(&mut emit);
        self.aborted = written.iter().filter_map(|batch| batch.aborted).collect();
        self.batches = written.into_iter().map(|batch| (batch.header, batch.bytes)).collect();
        self.compacted_end = rewriter.filter.round.end;
        self.purged_end = self.purged_end.max(rewriter.progress.purged_end);
        Ok(())
    }

    /// A replica with the original records below `at` and the compacted ones from there on.
    pub fn continued_from(&self, generated: &GeneratedLog, at: Offset) -> Self {
        let own = generated.batches.iter().filter(|(header, _)| header.base_offset < at);
        let mut batches: Vec<_> = own.cloned().collect();
        let end = batches.last().map_or(at, |(header, _)| header.next_offset());
        batches.extend(self.batches.iter().filter(|(h, _)| h.base_offset >= end).cloned());
        let mut log = Self { batches, ..Self::default() };
        let mut producers = Producers::default();
        for (header, bytes) in &log.batches {
            if let Some(ended) = producers.apply(header, parse_marker(header, bytes), 0) {
                log.aborted.extend(crate::producers::transactions::aborted(&ended, None));
            }
        }
        log
    }

    /// Offsets are contiguous, and leader epochs start at the same offsets as in the original log.
    pub fn check_offsets(&self, generated: &GeneratedLog) -> Result<(), String> {
        let starts = |batches: &[(BatchHeader, Bytes)]| {
            let mut starts: BTreeMap<LeaderEpoch, Offset> = BTreeMap::new();
            for (header, _) in batches {
                starts.entry(header.leader_epoch).or_insert(header.base_offset);
            }
            starts
        };
        let mut next = Offset::ZERO;
        for (header, bytes) in &self.batches {
            verify_crc(bytes).map_err(|error| error.to_string())?;
            if header.base_offset != next {
                return Err(format!("batch at {}, not at {next}", header.base_offset));
            }
            next = header.next_offset();
        }
        if next != generated.end || starts(&self.batches) != starts(&generated.batches) {
            return Err("the log has another end or other leader epochs".into());
        }
        Ok(())
    }

    /// The final value of each key for a read_committed consumer that starts at `start`.
    pub fn final_values(&self, start: i64, end: Offset) -> Values {
        let mut aborted: Vec<_> =
            self.aborted.iter().filter(|t| t.last_offset.0 >= start).collect();
        aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
        let mut aborting: BTreeSet<ProducerId> = BTreeSet::new();
        let mut values = Values::new();
        let is_read =
            |header: &BatchHeader| header.last_offset().0 >= start && header.base_offset < end;
        for (header, bytes) in self.batches.iter().filter(|(header, _)| is_read(header)) {
            while aborted.last().is_some_and(|t| t.first_offset <= header.last_offset()) {
                aborting.extend(aborted.pop().map(|transaction| transaction.producer_id));
            }
            if header.attributes.is_control() {
                let marker = parse_marker(header, bytes).unwrap();
                if marker.result == TransactionResult::Abort {
                    aborting.remove(&header.producer_id);
                }
                continue;
            }
            if header.attributes.is_transactional() && aborting.contains(&header.producer_id) {
                continue;
            }
            for record in records(bytes, BATCH_BYTES_MAX).unwrap().iter().map(Result::unwrap) {
                if record.offset.0 < start {
                    continue;
                }
                let key = record.key.unwrap()[0];
                match record.value {
                    Some(value) => {
                        values.insert(key, u64::from_be_bytes(value.try_into().unwrap()))
                    }
                    None => values.remove(&key),
                };
            }
        }
        values
    }

    fn rebuilt_producers(&self) -> Producers {
        let mut producers = Producers::default();
        for (header, bytes) in &self.batches {
            producers.apply(header, parse_marker(header, bytes), 0);
        }
        producers
    }

    /// The producer state that is rebuilt from the log equals the original one, except for timestamps.
    pub fn check_producers(
        &self,
        generated: &GeneratedLog,
        expired: Option<i64>,
    ) -> Result<(), String> {
        let state = |producers: &Producers| -> BTreeMap<i64, _> {
            let entries = producers.iter().map(|(id, producer)| {
                let batches = producer.batches.iter();
                let batches: Vec<_> = batches
                    .map(|b| (b.first_sequence, b.last_sequence, b.last_offset, b.offset_delta))
                    .collect();
                let (coordinator, open) = (producer.coordinator_epoch, producer.transaction_start);
                (id, (producer.epoch, batches, coordinator, open))
            });
            entries.filter(|(id, _)| Some(*id) != expired).collect()
        };
        let (expected, found) = (state(&generated.producers), state(&self.rebuilt_producers()));
        if found != expected {
            return Err(format!("{found:?}, not {expected:?}"));
        }
        self.check_open_transactions(generated)
    }

    pub fn check_open_transactions(&self, generated: &GeneratedLog) -> Result<(), String> {
        let expected = generated.producers.first_open_transaction();
        let found = self.rebuilt_producers().first_open_transaction();
        if found == expected { Ok(()) } else { Err(format!("open: {found:?}, not {expected:?}")) }
    }
}
