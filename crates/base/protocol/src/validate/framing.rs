//! Checks before the records: a single batch, its length, CRC and header.

use chronik_types::{ErrorCode, ProducerEpoch};

use super::{BatchRules, InvalidBatch};
use crate::batch::{Attributes, BatchError, BatchHeader, verify_crc};
use crate::compression::CompressionType;

/// The bytes that the length field does not include.
const LENGTH_OVERHEAD: usize = 12;
/// Kafka's minimum of the length field, from the oldest message format. Smaller values mean that the
/// bytes are corrupt.
const LENGTH_MIN: i32 = 14;
/// The bytes up to and including the magic. A shorter batch is partial.
const BYTES_TO_MAGIC: usize = 17;
const MAGIC: i8 = 2;
const ATTRIBUTES_AT: usize = 21;
/// The first Produce version that supports zstd (KIP-110).
const ZSTD_VERSION_MIN: i16 = 7;

/// The length of the batch at the start of `bytes`, which must be the only complete one.
pub(super) fn only_batch(bytes: &[u8], rules: &BatchRules) -> Result<usize, InvalidBatch> {
    let Some((batch_bytes, magic)) = peek(bytes)? else {
        return Err(invalid("no complete record batch for the partition"));
    };
    if magic != MAGIC {
        return Err(invalid(
            "unsupported message format; only record batches of magic 2 are supported",
        ));
    }
    if rules.client && rules.produce_version < ZSTD_VERSION_MIN {
        let attributes = bytes.get(ATTRIBUTES_AT..).and_then(|from| from.first_chunk());
        let attributes = Attributes(attributes.copied().map_or(0, i16::from_be_bytes));
        if attributes.compression_type() == Ok(CompressionType::Zstd) {
            return Err(InvalidBatch::new(
                ErrorCode::UnsupportedCompressionType,
                "zstd requires Produce version 7",
            ));
        }
    }
    if peek(bytes.get(batch_bytes..).unwrap_or_default())?.is_some() {
        return Err(invalid("more than one record batch for the partition"));
    }
    Ok(batch_bytes)
}

/// Client batches must have the base offset 0.
pub(super) fn check_base_offset(bytes: &[u8], rules: &BatchRules) -> Result<(), InvalidBatch> {
    let base_offset = bytes.first_chunk().copied().map_or(0, i64::from_be_bytes);
    if rules.client && base_offset != 0 {
        return Err(invalid("the base offset must be 0"));
    }
    Ok(())
}

/// Length and magic of the batch at the start of `bytes`; `None` if it is partial.
fn peek(bytes: &[u8]) -> Result<Option<(usize, i8)>, InvalidBatch> {
    let Some(length) = bytes.get(8..).and_then(|from| from.first_chunk()) else {
        return Ok(None);
    };
    let length = i32::from_be_bytes(*length);
    if length < LENGTH_MIN {
        return Err(corrupt(&BatchError::BadLength { length }));
    }
    let Some(magic) = bytes.get(BYTES_TO_MAGIC - 1) else { return Ok(None) };
    let magic = magic.cast_signed();
    if !(0..=MAGIC).contains(&magic) {
        return Err(corrupt(&BatchError::BadMagic(magic)));
    }
    let batch_bytes = LENGTH_OVERHEAD + length.unsigned_abs() as usize;
    Ok((batch_bytes <= bytes.len()).then_some((batch_bytes, magic)))
}

/// Checks `max.message.bytes`.
pub(super) fn check_size(batch_bytes: usize, rules: &BatchRules) -> Result<(), InvalidBatch> {
    if batch_bytes <= rules.max_message_bytes {
        return Ok(());
    }
    Err(InvalidBatch::new(
        ErrorCode::MessageTooLarge,
        format!(
            "batch of {batch_bytes} bytes exceeds max.message.bytes ({})",
            rules.max_message_bytes
        ),
    ))
}

/// Checks the length of the batch and its CRC.
pub(super) fn check_bytes(batch: &[u8]) -> Result<BatchHeader, InvalidBatch> {
    verify_crc(batch).and_then(|()| BatchHeader::of(batch)).map_err(|error| corrupt(&error))
}

/// Checks the fields of the header.
pub(super) fn check_header(header: &BatchHeader, rules: &BatchRules) -> Result<(), InvalidBatch> {
    if header.last_offset_delta < 0 {
        return Err(invalid("invalid last offset delta"));
    }
    // The record count is therefore at least 1.
    if i64::from(header.last_offset_delta) + 1 != i64::from(header.record_count) {
        return Err(invalid("last offset delta and record count do not match"));
    }
    if rules.client {
        if header.attributes.is_control() {
            return Err(invalid("clients cannot write control records"));
        }
        if header.is_idempotent() && header.base_sequence < 0 {
            return Err(invalid("batch with a producer id, but without a sequence number"));
        }
    }
    if header.is_idempotent() && header.producer_epoch < ProducerEpoch::ZERO {
        return Err(invalid("batch with a producer id, but without a producer epoch"));
    }
    if header.attributes.is_transactional() && !header.is_idempotent() {
        return Err(invalid("transactional batch without a producer id"));
    }
    Ok(())
}

fn invalid(message: &'static str) -> InvalidBatch {
    InvalidBatch::new(ErrorCode::InvalidRecord, message)
}

fn corrupt(error: &BatchError) -> InvalidBatch {
    InvalidBatch::new(ErrorCode::CorruptMessage, error.to_string())
}
