//! Validation of produced record batches, and their conversion to the stored form.
//!
//! The checks have the order of Kafka's `LogValidator` and its callers, so that clients receive the same
//! error codes:
//!
//! 1. exactly one batch (`INVALID_RECORD`) of magic 2, no zstd before Produce version 7
//!    (`UNSUPPORTED_COMPRESSION_TYPE`); then base offset 0 in client requests (`INVALID_RECORD`)
//! 2. at most `max.message.bytes` (`MESSAGE_TOO_LARGE`)
//! 3. at least the length of a header, and the CRC (`CORRUPT_MESSAGE`)
//! 4. matching offset range and record count; no control batch and a sequence number in client requests
//!    (`INVALID_RECORD`)
//! 5. each record: structure, and a key in compacted topics (`INVALID_RECORD`); timestamp
//!    (`INVALID_TIMESTAMP`); then the [`ContentCheck`] of the caller, if any (`INVALID_RECORD`)
//! 6. after a change of compression: the length again; at most `segment.bytes` (`RECORD_LIST_TOO_LARGE`)
//!
//! **Fast path**: a batch that keeps its compression type and has the offset deltas 0, 1, 2, … stays in
//! its buffer. Its records are scanned once without allocations per record. The header and CRC are
//! written only if the timestamp type or max timestamp changes. All other batches are rebuilt.
//!
//! Differences from Kafka:
//! - Records that cannot be decompressed are `INVALID_RECORD` (Kafka: `UNKNOWN_SERVER_ERROR`), records
//!   that exceed the decompression limit `MESSAGE_TOO_LARGE`, and unknown compression types
//!   `UNSUPPORTED_COMPRESSION_TYPE`.
//! - Offset deltas that are not consecutive are corrected in uncompressed batches, too (Kafka stores
//!   them).
//! - A transactional batch requires a producer id, and a producer id requires an epoch.
//! - The delete horizon attribute is cleared, because only compaction sets it.
//!
//! **Invariants**: a [`ValidBatch`] has a correct CRC, at least one record, the offset deltas 0..count,
//! a `last_offset_delta` of count - 1, and the greatest timestamp of its records (or the append time) as
//! `max_timestamp`. Later code does not check the records again.
//!
//! **Not here**: sequence numbers against the producer state, transactions, offsets (the log);
//! authorization, `acks` and `min.insync.replicas` (the broker).

mod conversion;
mod framing;
mod records;
#[cfg(test)]
mod tests;

use std::borrow::Cow;

use bytes::BytesMut;
use chronik_types::{ErrorCode, Timestamp};

use crate::batch::{BatchError, BatchHeader, RecordRef, TimestampType};
use crate::compression::{CompressionType, DecompressError};

/// The `compression.type` of a topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TopicCompression {
    /// `producer`: keep the compression type of the producer.
    #[default]
    Producer,
    /// A fixed compression type; [`CompressionType::None`] for `uncompressed`.
    Fixed {
        /// The compression type.
        codec: CompressionType,
        /// `compression.<codec>.level`; `None` for the default.
        level: Option<i32>,
    },
}

/// The topic configuration and the request parameters for the validation.
#[derive(Clone, Copy, Debug)]
pub struct BatchRules {
    /// The current time of the leader.
    pub now: Timestamp,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub after_max_ms: i64,
    /// `compression.type` and its level.
    pub compression: TopicCompression,
    /// `max.message.bytes`: the maximum length of the received and of the stored batch.
    pub max_message_bytes: usize,
    /// `segment.bytes`.
    pub segment_bytes: usize,
    /// Whether `cleanup.policy` contains `compact`, so that each record needs a key.
    pub compacted: bool,
    /// Whether a client sent the batch; false for appends of the broker's coordinators.
    pub client: bool,
    /// The version of the Produce request; unused if `client` is false.
    pub produce_version: i16,
    /// The maximum length of the decompressed records.
    pub max_decompressed_bytes: usize,
    /// `max.decompressed.message.bytes`: the maximum length of one record in a compressed batch.
    pub max_record_bytes: usize,
}

impl BatchRules {
    /// The maximum length of the decompressed records of a batch that can be stored.
    #[must_use]
    pub fn decompression_limit(&self) -> usize {
        match self.compression {
            TopicCompression::Fixed { codec: CompressionType::None, .. } => {
                self.max_decompressed_bytes.min(self.max_message_bytes)
            }
            _ => self.max_decompressed_bytes,
        }
    }
}

/// A check of the key, value and headers of each record. It returns the reason to reject one.
pub type ContentCheck<'c> = &'c mut dyn FnMut(&RecordRef<'_>) -> Result<(), String>;

/// A validated batch, ready for the assignment of offset and leader epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValidBatch {
    /// The batch to store. The received buffer, unless the batch was rebuilt.
    pub batch: BytesMut,
    /// The header of `batch`.
    pub header: BatchHeader,
    /// The greatest timestamp of the records, or the append time; -1 without timestamps.
    pub max_timestamp: Timestamp,
    /// The offset delta of the first record with the max timestamp; -1 without timestamps.
    pub offset_of_max_timestamp_delta: i32,
}

/// A record that is not accepted (KIP-467).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejectedRecord {
    /// The index in the batch, from 0.
    pub batch_index: i32,
    /// The reason.
    pub message: Cow<'static, str>,
}

/// A batch is not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{error}: {message}")]
pub struct InvalidBatch {
    /// The error code for the response.
    pub error: ErrorCode,
    /// The error message for the response (version 8 and later).
    pub message: Cow<'static, str>,
    /// The rejected records, at most [`MAX_RECORD_ERRORS`]; empty before Produce version 8.
    pub record_errors: Vec<RejectedRecord>,
    /// Whether the batch was rejected in step 1, before the checks of the partition log.
    pub before_log: bool,
    /// Whether the records exceed [`BatchRules::decompression_limit`].
    pub is_over_limit: bool,
}

/// The maximum number of rejected records in a response. Limits the response to a malformed request.
pub const MAX_RECORD_ERRORS: usize = 100;

/// Validates the batch in `bytes` and converts it to the stored form.
///
/// Drops a partial batch after the first one, as Kafka does.
///
/// # Errors
/// [`InvalidBatch`]; a single invalid record rejects the batch.
pub fn validate_batch(mut bytes: BytesMut, rules: &BatchRules) -> Result<ValidBatch, InvalidBatch> {
    take_valid_batch(&mut bytes, rules)
}

/// Like [`validate_batch`]. A batch that exceeds the decompression limit stays in `bytes`, for an attempt with a
/// higher one.
///
/// # Errors
/// [`InvalidBatch`].
pub fn take_valid_batch(
    bytes: &mut BytesMut,
    rules: &BatchRules,
) -> Result<ValidBatch, InvalidBatch> {
    take_checked_batch(bytes, rules, None)
}

/// Like [`take_valid_batch`], and applies `check` to each record. A batch that the check rejects stays in `bytes`.
///
/// # Errors
/// [`InvalidBatch`].
pub fn take_checked_batch(
    bytes: &mut BytesMut,
    rules: &BatchRules,
    check: Option<ContentCheck<'_>>,
) -> Result<ValidBatch, InvalidBatch> {
    let batch_bytes = framing::only_batch(bytes, rules).map_err(InvalidBatch::before_log)?;
    framing::check_base_offset(bytes, rules)?;
    bytes.truncate(batch_bytes);
    framing::check_size(batch_bytes, rules)?;
    let header = framing::check_bytes(bytes)?;
    let codec = header.attributes.compression_type().map_err(|error| {
        InvalidBatch::new(ErrorCode::UnsupportedCompressionType, error.to_string())
    })?;
    framing::check_header(&header, rules)?;
    let valid = conversion::to_stored_form(bytes, header, codec, rules, check)?;
    framing::check_size(valid.batch.len(), rules)?;
    if valid.batch.len() > rules.segment_bytes {
        return Err(InvalidBatch::new(
            ErrorCode::RecordListTooLarge,
            format!(
                "batch of {} bytes exceeds segment.bytes ({})",
                valid.batch.len(),
                rules.segment_bytes
            ),
        ));
    }
    Ok(valid)
}

impl InvalidBatch {
    fn new(error: ErrorCode, message: impl Into<Cow<'static, str>>) -> Self {
        Self {
            error,
            message: message.into(),
            record_errors: Vec::new(),
            before_log: false,
            is_over_limit: false,
        }
    }

    fn before_log(self) -> Self {
        Self { before_log: true, ..self }
    }
}

impl From<BatchError> for InvalidBatch {
    /// The error of a batch with a valid CRC. It is never the retriable `CORRUPT_MESSAGE`, because a
    /// retry would send the same bytes. After `MESSAGE_TOO_LARGE`, clients can split the batch.
    fn from(error: BatchError) -> Self {
        let code = match &error {
            BatchError::Decompress(DecompressError::TooLarge { .. }) => ErrorCode::MessageTooLarge,
            BatchError::UnknownCompressionType(_) => ErrorCode::UnsupportedCompressionType,
            _ => ErrorCode::InvalidRecord,
        };
        Self { is_over_limit: error.is_over_limit(), ..Self::new(code, error.to_string()) }
    }
}
