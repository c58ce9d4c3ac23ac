//! Batches of a fetch response as appends to the local log: checked, without gaps, and with ascending epochs.

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use chronik_protocol::batch::{BatchHeader, assign_base_offset, batches, placeholder, verify_crc};
use chronik_types::{LeaderEpoch, Offset};

use crate::cause::{Cause, CauseKind};

/// The position of the format version in a batch, and in the messages of the formats 0 and 1.
const MAGIC_AT: usize = 16;
/// The journal has an entry for each batch, and reserves space for their headers in proportion to the bytes.
const BATCHES_PER_APPEND_MAX: usize = 256;
/// The placeholders of a larger gap would not fit into one append. No log has that many offsets.
const GAP_MAX: i64 = 1 << 42;

/// Limits of the local cluster.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The size of the largest batch that the journal accepts.
    pub batch_bytes: usize,
    /// The size at which an append ends.
    pub append_bytes: usize,
    /// The producer IDs that this cluster will assign.
    pub producer_ids: Range<i64>,
}

/// The appends for one response.
#[derive(Debug)]
pub struct Appends {
    done: Vec<Bytes>,
    /// The append that still takes batches.
    open: BytesMut,
    open_batches: usize,
    /// The log end offset after them.
    pub end: Offset,
    /// The epoch of their last batch.
    pub epoch: LeaderEpoch,
}

impl Appends {
    /// An empty list of appends, for a log with this end and last epoch.
    #[must_use]
    pub fn after(end: Offset, epoch: LeaderEpoch) -> Self {
        let epoch = epoch.max(LeaderEpoch::ZERO);
        Self { done: Vec::new(), open: BytesMut::new(), open_batches: 0, end, epoch }
    }

    /// Adds placeholders up to `end`.
    pub fn fill(&mut self, end: Offset) -> Result<(), Cause> {
        if end.0.saturating_sub(self.end.0) > GAP_MAX {
            return Err(corrupt(self.end, format_args!("the next offset is {end}")));
        }
        while self.end < end {
            let delta = i32::try_from(end.since(self.end) - 1).unwrap_or(i32::MAX);
            self.open.extend_from_slice(&placeholder(self.end, delta, self.epoch));
            self.end = Offset(self.end.0 + i64::from(delta) + 1);
        }
        Ok(())
    }

    /// Adds a checked batch, in one append with the placeholders before it. `remaining` bytes follow at most.
    pub fn push(
        &mut self,
        header: &BatchHeader,
        batch: &[u8],
        remaining: usize,
        limits: &Limits,
    ) -> Result<(), Cause> {
        if self.open.len() + batch.len() > limits.append_bytes
            || self.open_batches >= BATCHES_PER_APPEND_MAX
        {
            self.close();
        }

        // A large append gets its memory at once, so that it is not copied while it grows.
        let expected_bytes = batch.len() + remaining;
        if self.open.is_empty() && expected_bytes > limits.append_bytes / 2 {
            let append_bytes = limits.append_bytes.min(batch.len() * BATCHES_PER_APPEND_MAX);
            self.open.reserve(expected_bytes.min(append_bytes));
        }

        self.fill(header.base_offset)?;
        let at = self.open.len();
        self.open.extend_from_slice(batch);
        self.end = header.next_offset();
        // The epochs of a log must not decrease, so a batch with a lower one gets that of its predecessor.
        self.epoch = self.epoch.max(header.leader_epoch);
        assign_base_offset(self.open.split_at_mut(at).1, header.base_offset, self.epoch);
        self.open_batches += 1;
        Ok(())
    }

    fn close(&mut self) {
        self.open_batches = 0;
        if !self.open.is_empty() {
            // The log keeps the buffer and counts only its length.
            let mut append = Vec::from(std::mem::take(&mut self.open));
            append.shrink_to_fit();
            self.done.push(append.into());
        }
    }

    /// The appends, in order.
    #[must_use]
    pub fn finish(mut self) -> Vec<Bytes> {
        self.close();
        self.done
    }
}

pub(crate) fn corrupt(at: Offset, reason: impl std::fmt::Display) -> Cause {
    CauseKind::CorruptBatch
        .because(format!("The source returns a damaged batch at offset {at}: {reason}."))
}

/// The first batch of `records`, which continue the log at `at`. `None` if it is incomplete.
pub(crate) fn next_batch<'r>(
    records: &'r [u8],
    at: Offset,
    limits: &Limits,
) -> Result<Option<(BatchHeader, &'r [u8])>, Cause> {
    // A message of an old format can be shorter than a batch header.
    if let Some(magic @ (0 | 1)) = records.get(MAGIC_AT) {
        let text = format!(
            "The records from offset {at} on have the message format {magic} of Kafka before 0.11."
        );
        return Err(CauseKind::OldFormat.because(text));
    }

    let Some(parsed) = batches(records).next() else { return Ok(None) };
    let (header, batch) = parsed.map_err(|error| corrupt(at, error))?;
    verify_crc(batch).map_err(|error| corrupt(at, error))?;
    if header.base_offset < Offset::ZERO || header.last_offset_delta < 0 || header.record_count < 0
    {
        return Err(corrupt(at, "its offsets are negative"));
    }

    if batch.len() > limits.batch_bytes {
        let text = format!(
            "The batch at offset {} has {} bytes; the journal accepts {}.",
            header.base_offset,
            batch.len(),
            limits.batch_bytes
        );
        return Err(CauseKind::BatchTooLarge.because(text));
    }
    if limits.producer_ids.contains(&header.producer_id.0) {
        let text = format!(
            "The batch at offset {} has the producer ID {}, which this cluster will assign, too.",
            header.base_offset, header.producer_id
        );
        return Err(CauseKind::ProducerIdConflict.because(text));
    }
    Ok(Some((header, batch)))
}

/// Checks the leader epoch, which the CRC does not cover, against that of the source.
pub(crate) fn check_epoch(header: &BatchHeader, epoch: LeaderEpoch) -> Result<(), Cause> {
    if header.leader_epoch > epoch && epoch >= LeaderEpoch::ZERO {
        return Err(corrupt(
            header.base_offset,
            format_args!("its leader epoch {} is in the future", header.leader_epoch),
        ));
    }
    Ok(())
}
