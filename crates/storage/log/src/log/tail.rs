//! Tail of a log: its newest batches in memory, both unflushed and cached ones.
//!
//! ```text
//!   start ≤ first ──── cached ──── flushed_end ──── unflushed ──── end
//!           (may be dropped)                  (kept until a flush)
//! ```
//!
//! **Invariants**
//! - Batches are complete and contiguous.
//! - Batches at or above the flushed end offset are removed only by a truncation.
//!
//! **Not here:** the memory limits (`admission` for unflushed batches, `cache` for flushed ones).

use std::collections::VecDeque;

use bytes::Bytes;
use chronik_journal::{JournalRecord, batch_crc};
use chronik_protocol::batch::BatchHeader;
use chronik_types::{LeaderEpoch, Offset};

use crate::read::{FetchedBatches, ReadLimit, split_placeholder};

/// A batch in memory.
#[derive(Clone, Debug)]
pub(crate) struct TailBatch {
    pub(crate) base: Offset,
    /// The last offset of the batch, inclusive.
    pub(crate) last: Offset,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) max_timestamp: i64,
    pub(crate) bytes: Bytes,
    /// Bytes of memory that the batch keeps allocated.
    pub(crate) charge: usize,
    /// Bytes of all earlier batches of this tail.
    position: usize,
}

impl TailBatch {
    pub(crate) fn new(header: &BatchHeader, bytes: Bytes, charge: usize) -> Self {
        Self {
            base: header.base_offset,
            last: header.last_offset(),
            epoch: header.leader_epoch,
            max_timestamp: header.max_record_timestamp(),
            bytes,
            charge,
            position: 0,
        }
    }

    /// The record with which the journal stores the batch.
    pub(crate) fn journal_record(&self) -> JournalRecord {
        JournalRecord::Append {
            base_offset: self.base,
            last_offset: self.last,
            epoch: self.epoch,
            crc: batch_crc(&self.bytes),
            batch: self.bytes.clone(),
        }
    }

    pub(crate) fn next(&self) -> Offset {
        self.last.next()
    }
}

/// The tail of a log.
#[derive(Debug, Default)]
pub(crate) struct Tail {
    batches: VecDeque<TailBatch>,
}

impl Tail {
    /// The base offset of the first batch in memory.
    pub(crate) fn first(&self) -> Option<Offset> {
        self.batches.front().map(|batch| batch.base)
    }

    /// Whether a batch with this base offset can be pushed.
    pub(crate) fn continues_at(&self, base: Offset) -> bool {
        self.batches.back().is_none_or(|last| last.next() == base)
    }

    pub(crate) fn push(&mut self, mut batch: TailBatch) {
        if let Some(last) = self.batches.back() {
            assert_eq!(last.next(), batch.base, "batches of a tail are contiguous");
            batch.position = last.position + last.bytes.len();
        }
        self.batches.push_back(batch);
    }

    pub(crate) fn clear(&mut self) {
        self.batches = VecDeque::new();
    }

    /// Removes batches that contain `end` or later offsets, and returns the new end offset. It is
    /// lower than `end` if `end` was inside a batch.
    pub(crate) fn truncate(&mut self, end: Offset) -> Offset {
        let mut ends_at = end;
        while self.batches.back().is_some_and(|batch| batch.last >= end) {
            if let Some(batch) = self.batches.pop_back() {
                ends_at = ends_at.min(batch.base);
            }
        }
        ends_at
    }

    /// The batch boundary at which a truncation to `end` takes place.
    pub(crate) fn boundary(&self, end: Offset) -> Offset {
        match self.batches.get(self.position(end)) {
            Some(batch) if batch.base < end => batch.base,
            _ => end,
        }
    }

    /// Drops the batches below `end` and returns the freed memory in bytes.
    pub(crate) fn drop_below(&mut self, end: Offset) -> usize {
        let mut freed: usize = 0;
        while self.batches.front().is_some_and(|batch| batch.last < end) {
            freed += self.batches.pop_front().map_or(0, |batch| batch.charge);
        }
        if self.batches.is_empty() {
            self.batches = VecDeque::new();
        } else if self.batches.capacity() > 64 && self.batches.len() * 4 < self.batches.capacity() {
            self.batches.shrink_to(self.batches.len() * 2);
        }
        freed
    }

    /// The batches in `[from, end)`. Both offsets must be batch boundaries.
    pub(crate) fn range(&self, from: Offset, end: Offset) -> impl Iterator<Item = &TailBatch> {
        let at = self.position(from);
        self.batches.range(at..).take_while(move |batch| batch.last < end)
    }

    /// Bytes of the batches in `[from, end)`.
    pub(crate) fn bytes(&self, from: Offset, end: Offset) -> usize {
        self.position_of(end).saturating_sub(self.position_of(from))
    }

    /// Bytes of memory that the batches in `[from, end)` keep allocated.
    pub(crate) fn charge(&self, from: Offset, end: Offset) -> usize {
        self.range(from, end).map(|batch| batch.charge).sum()
    }

    /// Reads complete batches from the one that contains `from`, up to the limit.
    pub(crate) fn read(&self, from: Offset, limit: &ReadLimit) -> FetchedBatches {
        let mut fetched = FetchedBatches::empty(from);
        let at = self.position(from);
        for batch in self.batches.range(at..) {
            if batch.last >= limit.end || !fetched.fits(batch.bytes.len(), limit) {
                break;
            }
            let header =
                (batch.base < from).then(|| BatchHeader::parse(&batch.bytes).ok()).flatten();
            match header.and_then(|header| split_placeholder(&header, from)) {
                Some(split) => fetched.push(from, batch.next(), split),
                None => fetched.push(batch.base, batch.next(), batch.bytes.clone()),
            }
        }
        fetched
    }

    /// Bytes of the batches below `offset`, and of batches that were dropped before.
    fn position_of(&self, offset: Offset) -> usize {
        match self.batches.get(self.position(offset)) {
            Some(batch) => batch.position,
            None => self.batches.back().map_or(0, |last| last.position + last.bytes.len()),
        }
    }

    /// Index of the first batch that ends at or above `offset`.
    fn position(&self, offset: Offset) -> usize {
        // Most offsets are near the end, whose batches are in the CPU cache. Each batch has at least one offset.
        let Some(newest) = self.batches.back() else { return 0 };
        let distance = usize::try_from(newest.next().0.saturating_sub(offset.0)).unwrap_or(0);
        let (mut low, mut high) = (self.batches.len().saturating_sub(distance), self.batches.len());
        while low < high {
            let middle = low.midpoint(high);
            match self.batches.get(middle).is_some_and(|batch| batch.last < offset) {
                true => low = middle + 1,
                false => high = middle,
            }
        }
        low
    }
}
