//! Batch builder, for batches that the broker writes itself and for tests.

use bytes::BytesMut;
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp};

use super::record::{RecordFields, write_record};
use super::{Attributes, BatchHeader, HEADER_BYTES, Header, TimestampType};
use crate::compression::{CompressError, CompressionType, compress};

/// A batch cannot be built.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BuildError {
    /// The batch has no records.
    #[error("batch without records")]
    Empty,
    /// The length of a record or of the batch exceeds 32 bits.
    #[error("batch or record exceeds 2 GiB")]
    TooLarge,
    /// The difference of two timestamps exceeds 64 bits.
    #[error("timestamp difference out of range")]
    TimestampRange,
    /// The offset delta is not greater than the previous one.
    #[error("offset delta {0} is not greater than the previous one")]
    OffsetDelta(i32),
    /// The compression failed.
    #[error(transparent)]
    Compress(#[from] CompressError),
}

/// Builds a record batch. Defaults are those of a Produce request: base offset 0, leader epoch -1 and
/// timestamps of the producer.
#[derive(Clone, Debug)]
pub struct BatchBuilder {
    header: BatchHeader,
    codec: CompressionType,
    level: Option<i32>,
    log_append_time: Option<Timestamp>,
    /// Space for the header, followed by the uncompressed records.
    batch: BytesMut,
}

impl Default for BatchBuilder {
    fn default() -> Self {
        Self::new()
    }
}

impl BatchBuilder {
    /// An empty batch without compression and idempotence.
    #[must_use]
    pub fn new() -> Self {
        let header = BatchHeader {
            base_offset: Offset::ZERO,
            batch_bytes: HEADER_BYTES as u32,
            leader_epoch: LeaderEpoch::NONE,
            crc: 0,
            attributes: Attributes::default(),
            last_offset_delta: -1,
            base_timestamp: -1,
            max_timestamp: -1,
            producer_id: ProducerId::NONE,
            producer_epoch: ProducerEpoch::NONE,
            base_sequence: -1,
            record_count: 0,
        };
        let batch = BytesMut::zeroed(HEADER_BYTES);
        Self { header, codec: CompressionType::None, level: None, log_append_time: None, batch }
    }

    /// Sets the base offset.
    #[must_use]
    pub fn base_offset(mut self, base_offset: Offset) -> Self {
        self.header.base_offset = base_offset;
        self
    }

    /// Sets the leader epoch.
    #[must_use]
    pub fn leader_epoch(mut self, epoch: LeaderEpoch) -> Self {
        self.header.leader_epoch = epoch;
        self
    }

    /// Sets the compression type and level; see [`compress`].
    #[must_use]
    pub fn compression(mut self, codec: CompressionType, level: Option<i32>) -> Self {
        self.codec = codec;
        self.level = level;
        self
    }

    /// Sets the producer id, producer epoch and base sequence.
    #[must_use]
    pub fn producer(mut self, id: ProducerId, epoch: ProducerEpoch, base_sequence: i32) -> Self {
        self.header.producer_id = id;
        self.header.producer_epoch = epoch;
        self.header.base_sequence = base_sequence;
        self
    }

    /// Marks the batch as part of a transaction.
    #[must_use]
    pub fn transactional(mut self) -> Self {
        self.header.attributes = self.header.attributes.with_transactional(true);
        self
    }

    /// Marks the batch as a control batch.
    #[must_use]
    pub fn control(mut self) -> Self {
        self.header.attributes = self.header.attributes.with_control(true);
        self
    }

    /// Sets the append time, which replaces the timestamps of all records.
    #[must_use]
    pub fn log_append_time(mut self, time: Timestamp) -> Self {
        self.log_append_time = Some(time);
        self
    }

    /// Appends a record.
    ///
    /// # Errors
    /// [`BuildError::TooLarge`], [`BuildError::TimestampRange`]; the batch is then unchanged.
    pub fn append(
        &mut self,
        timestamp: Timestamp,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header<'_>],
    ) -> Result<(), BuildError> {
        let delta = self.header.last_offset_delta.checked_add(1).ok_or(BuildError::TooLarge)?;
        self.append_at(delta, timestamp, key, value, headers)
    }

    /// Appends a record with an offset delta that can leave a gap, as after compaction.
    ///
    /// # Errors
    /// Those of [`BatchBuilder::append`], and [`BuildError::OffsetDelta`].
    pub fn append_at(
        &mut self,
        offset_delta: i32,
        timestamp: Timestamp,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header<'_>],
    ) -> Result<(), BuildError> {
        if offset_delta <= self.header.last_offset_delta {
            return Err(BuildError::OffsetDelta(offset_delta));
        }
        let first = self.header.record_count == 0;
        let base = if first { timestamp.0 } else { self.header.base_timestamp };
        let timestamp_delta = timestamp.0.checked_sub(base).ok_or(BuildError::TimestampRange)?;
        let fields = RecordFields { timestamp_delta, offset_delta, key, value, headers };
        write_record(&mut self.batch, &fields).ok_or(BuildError::TooLarge)?;
        self.header.base_timestamp = base;
        self.header.max_timestamp =
            if first { timestamp.0 } else { self.header.max_timestamp.max(timestamp.0) };
        self.header.last_offset_delta = offset_delta;
        // No overflow: the offset deltas are distinct, so the count is at most the last one plus 1.
        self.header.record_count += 1;
        Ok(())
    }

    /// The number of records.
    #[must_use]
    pub fn record_count(&self) -> i32 {
        self.header.record_count
    }

    /// The current length of the batch, before compression.
    #[must_use]
    pub fn batch_bytes(&self) -> usize {
        self.batch.len()
    }

    /// Builds the batch.
    ///
    /// # Errors
    /// [`BuildError::Empty`], [`BuildError::TooLarge`], [`BuildError::Compress`].
    pub fn build(self) -> Result<BytesMut, BuildError> {
        let Self { mut header, codec, level, log_append_time, mut batch } = self;
        if header.record_count == 0 {
            return Err(BuildError::Empty);
        }
        if codec != CompressionType::None {
            let plain = batch.split_off(HEADER_BYTES);
            batch.extend_from_slice(&compress(codec, level, &plain)?);
        }
        header.attributes = header.attributes.with_compression_type(codec);
        if let Some(time) = log_append_time {
            header.attributes = header.attributes.with_timestamp_type(TimestampType::LogAppendTime);
            header.max_timestamp = time.0;
        }
        header.batch_bytes =
            i32::try_from(batch.len()).map_err(|_| BuildError::TooLarge)?.unsigned_abs();
        header.write_with_crc(&mut batch);
        Ok(batch)
    }
}
