//! Conversion of a batch to the stored form: in place, recompressed, or with corrected offset deltas.

use bytes::{BufMut, BytesMut};
use chronik_types::{ErrorCode, Timestamp};

use super::records::{RecordSummary, check_contents, check_records};
use super::{BatchRules, ContentCheck, InvalidBatch, TopicCompression, ValidBatch};
use crate::batch::{
    BatchError, BatchHeader, HEADER_BYTES, RecordError, SliceSource, StreamSource, TimestampType,
};
use crate::compression::{CompressionType, compress, decompress};
use crate::varint::{read_varint, read_varlong, varint_bytes, write_varint};

/// Checks the records of a batch with a valid header, and converts the batch if necessary.
pub(super) fn to_stored_form(
    batch: &mut BytesMut,
    header: BatchHeader,
    codec: CompressionType,
    rules: &BatchRules,
    check: Option<ContentCheck<'_>>,
) -> Result<ValidBatch, InvalidBatch> {
    let (target, level) = target(&header, codec, rules.compression);
    let stored = batch.get(HEADER_BYTES..).unwrap_or_default();
    if target == codec && check.is_none() {
        let summary = match codec {
            CompressionType::None => check_records(&mut SliceSource::new(stored), &header, rules)?,
            _ => {
                let bound = rules.decompression_limit();
                check_records(&mut StreamSource::new(codec, stored, bound)?, &header, rules)?
            }
        };
        if summary.consecutive {
            return Ok(in_place(std::mem::take(batch), header, &summary, rules));
        }
        let plain = decompressed_records(codec, stored, rules)?;
        let renumbered = renumber(plain.as_deref().unwrap_or(stored), header.record_count)?;
        return Ok(rebuild(
            header,
            &summary,
            rules,
            target,
            &compressed_records(target, level, renumbered)?,
        ));
    }
    let plain = decompressed_records(codec, stored, rules)?;
    let plain = plain.as_deref().unwrap_or(stored);
    let summary = check_records(&mut SliceSource::new(plain), &header, rules)?;
    if let Some(check) = check {
        check_contents(plain, &header, rules, check)?;
    }
    if summary.consecutive && target == codec {
        return Ok(in_place(std::mem::take(batch), header, &summary, rules));
    }
    if summary.consecutive && target == CompressionType::None {
        return Ok(rebuild(header, &summary, rules, target, plain));
    }
    let records = if summary.consecutive {
        compress(target, level, plain).map_err(compression_error)?
    } else {
        compressed_records(target, level, renumber(plain, header.record_count)?)?
    };
    Ok(rebuild(header, &summary, rules, target, &records))
}

/// The compression type and level of the stored batch.
fn target(
    header: &BatchHeader,
    codec: CompressionType,
    compression: TopicCompression,
) -> (CompressionType, Option<i32>) {
    match compression {
        TopicCompression::Fixed { codec: target, level } => {
            // Uncompressed control batches stay uncompressed.
            let keep = codec == CompressionType::None && header.attributes.is_control();
            (if keep { codec } else { target }, level)
        }
        TopicCompression::Producer => (codec, None),
    }
}

/// Decompresses the records; `None` if they are not compressed.
fn decompressed_records(
    codec: CompressionType,
    stored: &[u8],
    rules: &BatchRules,
) -> Result<Option<Vec<u8>>, InvalidBatch> {
    match codec {
        CompressionType::None => Ok(None),
        _ => Ok(Some(
            decompress(codec, stored, rules.decompression_limit()).map_err(BatchError::from)?,
        )),
    }
}

fn compressed_records(
    codec: CompressionType,
    level: Option<i32>,
    plain: Vec<u8>,
) -> Result<Vec<u8>, InvalidBatch> {
    match codec {
        CompressionType::None => Ok(plain),
        _ => compress(codec, level, &plain).map_err(compression_error),
    }
}

fn compression_error(error: impl std::fmt::Display) -> InvalidBatch {
    InvalidBatch::new(ErrorCode::UnknownServerError, error.to_string())
}

/// The stored header, except for length and CRC.
fn stored_header(header: &BatchHeader, summary: &RecordSummary, rules: &BatchRules) -> BatchHeader {
    BatchHeader {
        // Only compaction sets the delete horizon.
        attributes: header
            .attributes
            .with_timestamp_type(rules.timestamp_type)
            .with_delete_horizon(false),
        max_timestamp: max_timestamp(summary, rules).0.0,
        ..*header
    }
}

/// The max timestamp for the header and the time index, and the offset delta of its record.
fn max_timestamp(summary: &RecordSummary, rules: &BatchRules) -> (Timestamp, i32) {
    match rules.timestamp_type {
        TimestampType::CreateTime => (Timestamp(summary.max_timestamp), summary.index_of_max),
        TimestampType::LogAppendTime => (rules.now, 0),
    }
}

/// The fast path: writes the header only if it changes.
fn in_place(
    mut batch: BytesMut,
    header: BatchHeader,
    summary: &RecordSummary,
    rules: &BatchRules,
) -> ValidBatch {
    let mut stored = stored_header(&header, summary, rules);
    if stored != header {
        stored.write_with_crc(&mut batch);
    }
    finish(batch, stored, summary, rules)
}

fn rebuild(
    header: BatchHeader,
    summary: &RecordSummary,
    rules: &BatchRules,
    codec: CompressionType,
    records: &[u8],
) -> ValidBatch {
    let mut stored = stored_header(&header, summary, rules);
    stored.attributes = stored.attributes.with_compression_type(codec);
    let mut batch = BytesMut::zeroed(HEADER_BYTES);
    batch.put_slice(records);
    // A batch that exceeds the length field also exceeds `max.message.bytes`.
    stored.batch_bytes = u32::try_from(batch.len()).unwrap_or(u32::MAX);
    stored.write_with_crc(&mut batch);
    finish(batch, stored, summary, rules)
}

fn finish(
    batch: BytesMut,
    header: BatchHeader,
    summary: &RecordSummary,
    rules: &BatchRules,
) -> ValidBatch {
    let (max_timestamp, offset_of_max_timestamp_delta) = max_timestamp(summary, rules);
    ValidBatch { batch, header, max_timestamp, offset_of_max_timestamp_delta }
}

/// Sets the offset delta of each record to its index. Does not fail in practice, because the records
/// were scanned before.
fn renumber(plain: &[u8], record_count: i32) -> Result<Vec<u8>, BatchError> {
    let mut out = Vec::with_capacity(plain.len());
    let mut rest = plain;
    for offset_delta in 0..record_count {
        let length = read_varint(&mut rest).map_err(RecordError::from)?;
        let size = usize::try_from(length).map_err(|_| RecordError::Length { length })?;
        let (body, after) = rest.split_at_checked(size).ok_or(RecordError::Truncated)?;
        rest = after;
        let mut parts = body.get(1..).ok_or(RecordError::Truncated)?;
        read_varlong(&mut parts).map_err(RecordError::from)?;
        let front = body.get(..body.len() - parts.len()).unwrap_or_default();
        read_varint(&mut parts).map_err(RecordError::from)?;
        let size = front.len() + varint_bytes(offset_delta) + parts.len();
        write_varint(&mut out, i32::try_from(size).map_err(|_| RecordError::Length { length })?);
        out.put_slice(front);
        write_varint(&mut out, offset_delta);
        out.put_slice(parts);
    }
    Ok(out)
}
