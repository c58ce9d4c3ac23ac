//! Timestamp lookup in a batch, for ListOffsets.
//!
//! Compressed batches are decompressed incrementally, without keeping the records, up to `max_decompressed_bytes`.

use chronik_types::{Offset, Timestamp};

use super::scan::{RecordSource, ScannedRecord, scan_record};
use super::{
    BatchError, BatchHeader, HEADER_BYTES, RecordError, SliceSource, StreamSource, TimestampType,
};
use crate::compression::CompressionType;

/// Finds the first record with an offset of at least `from` and a timestamp of at least `target`.
///
/// # Errors
/// [`BatchError`] if the batch is malformed. Bytes after the found record are not checked.
pub fn find_timestamp(
    batch: &[u8],
    target: Timestamp,
    from: Offset,
    max_decompressed_bytes: usize,
) -> Result<Option<(Offset, Timestamp)>, BatchError> {
    let header = BatchHeader::of(batch)?;
    // The max timestamp is correct, because it was validated at the append.
    if header.max_timestamp < target.0 || header.last_offset() < from {
        return Ok(None);
    }
    let mut found = None;
    for_each(batch, &header, max_decompressed_bytes, |offset, timestamp| {
        if offset >= from && timestamp >= target {
            found = Some((offset, timestamp));
        }
        found.is_none()
    })?;
    Ok(found)
}

/// Finds the first record with the greatest timestamp (KIP-734); `None` for a batch without records.
///
/// # Errors
/// [`BatchError`] if the batch is malformed. Bytes after the found record are not checked.
pub fn find_max_timestamp(
    batch: &[u8],
    max_decompressed_bytes: usize,
) -> Result<Option<(Offset, Timestamp)>, BatchError> {
    let header = BatchHeader::of(batch)?;
    let mut greatest: Option<(Offset, Timestamp)> = None;
    for_each(batch, &header, max_decompressed_bytes, |offset, timestamp| {
        if greatest.is_none_or(|(_, max)| timestamp > max) {
            greatest = Some((offset, timestamp));
        }
        // With LogAppendTime, all timestamps are equal.
        header.attributes.timestamp_type() == TimestampType::CreateTime
    })?;
    Ok(greatest)
}

/// Calls `visit` with offset and timestamp of each record until it returns false.
fn for_each(
    batch: &[u8],
    header: &BatchHeader,
    max_decompressed_bytes: usize,
    visit: impl FnMut(Offset, Timestamp) -> bool,
) -> Result<(), BatchError> {
    if header.record_count == 0 {
        // Empty batches after compaction can have a compression type without compressed data.
        return Ok(());
    }
    let stored = batch.get(HEADER_BYTES..).unwrap_or_default();
    match header.attributes.compression_type()? {
        CompressionType::None => scan(&mut SliceSource::new(stored), header, visit),
        codec => {
            scan(&mut StreamSource::new(codec, stored, max_decompressed_bytes)?, header, visit)
        }
    }
}

fn scan(
    source: &mut impl RecordSource,
    header: &BatchHeader,
    mut visit: impl FnMut(Offset, Timestamp) -> bool,
) -> Result<(), BatchError> {
    for _ in 0..header.record_count {
        let record = scan_record(source)?;
        let (offset, timestamp) =
            offset_and_timestamp(header, &record).ok_or(RecordError::OutOfRange)?;
        if !visit(offset, timestamp) {
            break;
        }
    }
    Ok(())
}

fn offset_and_timestamp(
    header: &BatchHeader,
    record: &ScannedRecord,
) -> Option<(Offset, Timestamp)> {
    let timestamp = match header.attributes.timestamp_type() {
        TimestampType::LogAppendTime => header.max_timestamp,
        TimestampType::CreateTime => header.base_timestamp.checked_add(record.timestamp_delta)?,
    };
    let offset = header.base_offset.checked_add(i64::from(record.offset_delta))?;
    Some((offset, Timestamp(timestamp)))
}
