//! Batch header: reading and changing the first 61 bytes of a record batch.

use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::RecordError;
use crate::compression::{CompressionType, DecompressError, UnknownCompressionType};

/// The length of the batch header.
pub const HEADER_BYTES: usize = 61;

/// The bytes that the length field does not include: the base offset and the length itself.
const LENGTH_OVERHEAD: usize = 12;

/// The magic of the only supported batch format.
const MAGIC: i8 = 2;

/// The position of each field.
pub(crate) mod field {
    pub(crate) const BASE_OFFSET: usize = 0;
    pub(crate) const LENGTH: usize = 8;
    pub(crate) const LEADER_EPOCH: usize = 12;
    pub(crate) const MAGIC: usize = 16;
    pub(crate) const CRC: usize = 17;
    pub(crate) const ATTRIBUTES: usize = 21;
    pub(crate) const LAST_OFFSET_DELTA: usize = 23;
    pub(crate) const BASE_TIMESTAMP: usize = 27;
    pub(crate) const MAX_TIMESTAMP: usize = 35;
    pub(crate) const PRODUCER_ID: usize = 43;
    pub(crate) const PRODUCER_EPOCH: usize = 51;
    pub(crate) const BASE_SEQUENCE: usize = 53;
    pub(crate) const RECORD_COUNT: usize = 57;
}

/// The timestamp type of a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TimestampType {
    /// Each record has the timestamp of the producer.
    #[default]
    CreateTime,
    /// All records have the max timestamp of the batch: the time of the append.
    LogAppendTime,
}

/// The attributes of a batch. Unknown bits are preserved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Attributes(pub i16);

impl Attributes {
    const COMPRESSION: i16 = 0x07;
    const LOG_APPEND_TIME: i16 = 0x08;
    const TRANSACTIONAL: i16 = 0x10;
    const CONTROL: i16 = 0x20;
    const DELETE_HORIZON: i16 = 0x40;

    /// The compression type of the records.
    ///
    /// # Errors
    /// The compression type is unknown.
    pub fn compression_type(self) -> Result<CompressionType, UnknownCompressionType> {
        CompressionType::from_id((self.0 & Self::COMPRESSION) as u8)
    }

    /// The timestamp type.
    #[must_use]
    pub fn timestamp_type(self) -> TimestampType {
        if self.0 & Self::LOG_APPEND_TIME == 0 {
            TimestampType::CreateTime
        } else {
            TimestampType::LogAppendTime
        }
    }

    /// Whether the batch belongs to a transaction.
    #[must_use]
    pub fn is_transactional(self) -> bool {
        self.0 & Self::TRANSACTIONAL != 0
    }

    /// Whether the records are control records, which clients do not return to applications.
    #[must_use]
    pub fn is_control(self) -> bool {
        self.0 & Self::CONTROL != 0
    }

    /// Whether the base timestamp is the delete horizon: the time when compaction can delete
    /// tombstones (KIP-534).
    #[must_use]
    pub fn has_delete_horizon(self) -> bool {
        self.0 & Self::DELETE_HORIZON != 0
    }

    /// Sets the compression type.
    #[must_use]
    pub fn with_compression_type(self, codec: CompressionType) -> Self {
        Self(self.0 & !Self::COMPRESSION | i16::from(codec.id()))
    }

    /// Sets the timestamp type.
    #[must_use]
    pub fn with_timestamp_type(self, timestamp_type: TimestampType) -> Self {
        self.with(Self::LOG_APPEND_TIME, timestamp_type == TimestampType::LogAppendTime)
    }

    /// Sets the transactional bit.
    #[must_use]
    pub fn with_transactional(self, transactional: bool) -> Self {
        self.with(Self::TRANSACTIONAL, transactional)
    }

    /// Sets the control bit.
    #[must_use]
    pub fn with_control(self, control: bool) -> Self {
        self.with(Self::CONTROL, control)
    }

    /// Sets the delete horizon bit.
    #[must_use]
    pub fn with_delete_horizon(self, horizon: bool) -> Self {
        self.with(Self::DELETE_HORIZON, horizon)
    }

    fn with(self, bit: i16, on: bool) -> Self {
        if on { Self(self.0 | bit) } else { Self(self.0 & !bit) }
    }
}

/// Bytes are not a valid record batch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The bytes are shorter than a batch header.
    #[error("{have} bytes are too short for a batch header of {HEADER_BYTES} bytes")]
    TooShort {
        /// The number of bytes.
        have: usize,
    },
    /// The length field is shorter than a batch header.
    #[error("invalid batch length {length}")]
    BadLength {
        /// The length field, which does not include the first 12 bytes.
        length: i32,
    },
    /// The slice is not exactly one batch.
    #[error("expected one batch of {batch_bytes} bytes, found {have} bytes")]
    WrongSlice {
        /// The length of the batch according to its header.
        batch_bytes: u32,
        /// The number of bytes.
        have: usize,
    },
    /// The batch does not have the format of Kafka 0.11 and later.
    #[error("unsupported batch magic {0}")]
    BadMagic(i8),
    /// The batch is corrupt.
    #[error("CRC mismatch: stored {stored:08x}, computed {computed:08x}")]
    BadCrc {
        /// The CRC in the header.
        stored: u32,
        /// The CRC of the bytes.
        computed: u32,
    },
    /// The record count is negative.
    #[error("invalid record count {0}")]
    BadRecordCount(i32),
    /// Bytes follow the last record.
    #[error("trailing bytes after {0} records")]
    TrailingBytes(i32),
    /// The compression type is unknown.
    #[error(transparent)]
    UnknownCompressionType(#[from] UnknownCompressionType),
    /// A record is malformed.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The records cannot be decompressed, or exceed the limit.
    #[error(transparent)]
    Decompress(#[from] DecompressError),
}

impl BatchError {
    /// Whether the records exceed the limit for their decompression.
    #[must_use]
    pub fn is_over_limit(&self) -> bool {
        matches!(self, Self::Decompress(DecompressError::TooLarge { .. }))
    }
}

/// The header of a record batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchHeader {
    /// The offset of the record with offset delta 0, which compaction can have removed.
    pub base_offset: Offset,
    /// The length of the batch in bytes, including the header.
    pub batch_bytes: u32,
    /// The leader epoch of the append; -1 in Produce requests.
    pub leader_epoch: LeaderEpoch,
    /// The CRC-32C of all bytes from the attributes on.
    pub crc: u32,
    /// Compression type, timestamp type and flags.
    pub attributes: Attributes,
    /// The last offset minus the base offset. Compaction does not change it.
    pub last_offset_delta: i32,
    /// The base of the timestamp deltas, in milliseconds.
    pub base_timestamp: i64,
    /// The greatest timestamp of the records, or the append time; in milliseconds.
    pub max_timestamp: i64,
    /// The producer id; -1 without idempotence.
    pub producer_id: ProducerId,
    /// The producer epoch; -1 without idempotence.
    pub producer_epoch: ProducerEpoch,
    /// The sequence number of the first record; -1 without idempotence.
    pub base_sequence: i32,
    /// The number of records; can be 0 after compaction.
    pub record_count: i32,
}

impl BatchHeader {
    /// Whether the records are compressed.
    #[must_use]
    pub fn is_compressed(&self) -> bool {
        self.attributes.compression_type() != Ok(CompressionType::None)
    }

    /// Reads the header at the start of `bytes`, which can contain less than the full batch.
    ///
    /// # Errors
    /// [`BatchError::TooShort`], [`BatchError::BadLength`], [`BatchError::BadMagic`].
    pub fn parse(bytes: &[u8]) -> Result<Self, BatchError> {
        let head: &[u8; HEADER_BYTES] =
            bytes.first_chunk().ok_or(BatchError::TooShort { have: bytes.len() })?;
        let magic = i8::from_be_bytes(get(head, field::MAGIC));
        if magic != MAGIC {
            return Err(BatchError::BadMagic(magic));
        }
        let length = i32::from_be_bytes(get(head, field::LENGTH));
        let batch_bytes = batch_bytes(length)?;
        Ok(Self {
            base_offset: Offset(i64::from_be_bytes(get(head, field::BASE_OFFSET))),
            batch_bytes,
            leader_epoch: LeaderEpoch(i32::from_be_bytes(get(head, field::LEADER_EPOCH))),
            crc: u32::from_be_bytes(get(head, field::CRC)),
            attributes: Attributes(i16::from_be_bytes(get(head, field::ATTRIBUTES))),
            last_offset_delta: i32::from_be_bytes(get(head, field::LAST_OFFSET_DELTA)),
            base_timestamp: i64::from_be_bytes(get(head, field::BASE_TIMESTAMP)),
            max_timestamp: i64::from_be_bytes(get(head, field::MAX_TIMESTAMP)),
            producer_id: ProducerId(i64::from_be_bytes(get(head, field::PRODUCER_ID))),
            producer_epoch: ProducerEpoch(i16::from_be_bytes(get(head, field::PRODUCER_EPOCH))),
            base_sequence: i32::from_be_bytes(get(head, field::BASE_SEQUENCE)),
            record_count: i32::from_be_bytes(get(head, field::RECORD_COUNT)),
        })
    }

    /// Reads the header of `batch`, which must be exactly one batch.
    ///
    /// # Errors
    /// Those of [`BatchHeader::parse`], and [`BatchError::WrongSlice`].
    pub fn of(batch: &[u8]) -> Result<Self, BatchError> {
        let header = Self::parse(batch)?;
        if header.batch_bytes as usize != batch.len() {
            return Err(BatchError::WrongSlice {
                batch_bytes: header.batch_bytes,
                have: batch.len(),
            });
        }
        Ok(header)
    }

    /// The offset of the last record, which compaction can have removed. Saturating.
    #[must_use]
    pub fn last_offset(&self) -> Offset {
        Offset(self.base_offset.0.saturating_add(i64::from(self.last_offset_delta)))
    }

    /// The offset after the batch. Saturating.
    #[must_use]
    pub fn next_offset(&self) -> Offset {
        self.last_offset().next()
    }

    /// The sequence number of the last record; -1 without idempotence. Wraps to 0 after `i32::MAX`.
    #[must_use]
    pub fn last_sequence(&self) -> i32 {
        if self.base_sequence < 0 {
            return -1;
        }
        let sum = i64::from(self.base_sequence) + i64::from(self.last_offset_delta);
        sum.rem_euclid(1 << 31) as i32
    }

    /// Whether the batch has a producer id.
    #[must_use]
    pub fn is_idempotent(&self) -> bool {
        self.producer_id > ProducerId::NONE
    }

    /// Overwrites the header at the start of `batch`. Does nothing if `batch` is too short.
    pub(crate) fn write(&self, batch: &mut [u8]) {
        let length = self.batch_bytes.saturating_sub(LENGTH_OVERHEAD as u32);
        put(batch, field::BASE_OFFSET, self.base_offset.0.to_be_bytes());
        put(batch, field::LENGTH, length.to_be_bytes());
        put(batch, field::LEADER_EPOCH, self.leader_epoch.0.to_be_bytes());
        put(batch, field::MAGIC, MAGIC.to_be_bytes());
        put(batch, field::CRC, self.crc.to_be_bytes());
        put(batch, field::ATTRIBUTES, self.attributes.0.to_be_bytes());
        put(batch, field::LAST_OFFSET_DELTA, self.last_offset_delta.to_be_bytes());
        put(batch, field::BASE_TIMESTAMP, self.base_timestamp.to_be_bytes());
        put(batch, field::MAX_TIMESTAMP, self.max_timestamp.to_be_bytes());
        put(batch, field::PRODUCER_ID, self.producer_id.0.to_be_bytes());
        put(batch, field::PRODUCER_EPOCH, self.producer_epoch.0.to_be_bytes());
        put(batch, field::BASE_SEQUENCE, self.base_sequence.to_be_bytes());
        put(batch, field::RECORD_COUNT, self.record_count.to_be_bytes());
    }

    /// Overwrites the header and updates the CRC. `batch` must be exactly one batch.
    pub(crate) fn write_with_crc(&mut self, batch: &mut [u8]) {
        self.write(batch);
        self.crc = compute_crc(batch);
        put(batch, field::CRC, self.crc.to_be_bytes());
    }
}

/// Sets the base offset and leader epoch of a batch. The CRC stays valid, because it does not cover
/// them. Does nothing if `batch` is shorter than a header.
pub fn assign_base_offset(batch: &mut [u8], base_offset: Offset, epoch: LeaderEpoch) {
    if batch.len() >= HEADER_BYTES {
        put(batch, field::BASE_OFFSET, base_offset.0.to_be_bytes());
        put(batch, field::LEADER_EPOCH, epoch.0.to_be_bytes());
    }
}

/// Verifies the CRC of `batch`, which must be exactly one batch.
///
/// # Errors
/// Those of [`BatchHeader::of`], and [`BatchError::BadCrc`].
pub fn verify_crc(batch: &[u8]) -> Result<(), BatchError> {
    let header = BatchHeader::of(batch)?;
    let computed = compute_crc(batch);
    if header.crc == computed {
        Ok(())
    } else {
        Err(BatchError::BadCrc { stored: header.crc, computed })
    }
}

/// The CRC-32C (Castagnoli) of the bytes that the CRC field covers.
pub(crate) fn compute_crc(batch: &[u8]) -> u32 {
    chronik_types::crc32c(batch.get(field::ATTRIBUTES..).unwrap_or_default())
}

/// Iterates over the batches in `bytes`. Ignores a partial batch at the end. The iterator ends after
/// an error.
#[must_use]
pub fn batches(bytes: &[u8]) -> Batches<'_> {
    Batches { rest: bytes }
}

/// See [`batches`].
#[derive(Clone, Debug)]
pub struct Batches<'a> {
    rest: &'a [u8],
}

impl<'a> Batches<'a> {
    /// The remaining bytes. After the last batch, they are the partial batch at the end.
    #[must_use]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    fn step(&mut self) -> Result<Option<(BatchHeader, &'a [u8])>, BatchError> {
        if self.rest.len() < HEADER_BYTES {
            return Ok(None);
        }
        let header = BatchHeader::parse(self.rest)?;
        let Some((batch, rest)) = self.rest.split_at_checked(header.batch_bytes as usize) else {
            return Ok(None);
        };
        self.rest = rest;
        Ok(Some((header, batch)))
    }
}

impl<'a> Iterator for Batches<'a> {
    type Item = Result<(BatchHeader, &'a [u8]), BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        let step = self.step();
        if step.is_err() {
            self.rest = &[];
        }
        step.transpose()
    }
}

fn batch_bytes(length: i32) -> Result<u32, BatchError> {
    u32::try_from(length)
        .ok()
        .map(|length| length + LENGTH_OVERHEAD as u32)
        .filter(|bytes| *bytes as usize >= HEADER_BYTES)
        .ok_or(BatchError::BadLength { length })
}

/// The field at position `at`. All callers use positions within the header, so the default is unused.
fn get<const N: usize>(head: &[u8; HEADER_BYTES], at: usize) -> [u8; N] {
    head.get(at..).and_then(|from| from.first_chunk()).copied().unwrap_or([0; N])
}

fn put<const N: usize>(batch: &mut [u8], at: usize, value: [u8; N]) {
    if let Some(field) = batch.get_mut(at..).and_then(|from| from.first_chunk_mut()) {
        *field = value;
    }
}
