//! Record checks: scans the records of a batch once, and collects the values for the header.

use std::borrow::Cow;

use chronik_types::ErrorCode;

use super::{BatchRules, ContentCheck, InvalidBatch, MAX_RECORD_ERRORS, RejectedRecord};
use crate::batch::{
    BatchError, BatchHeader, RecordError, RecordSource, ScannedRecord, TimestampType, read_record,
    scan_record,
};

/// The first Produce version with record errors in the response (KIP-467).
const RECORD_ERRORS_VERSION_MIN: i16 = 8;

/// Values collected from all records of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RecordSummary {
    /// The greatest timestamp; -1 without timestamps.
    pub(super) max_timestamp: i64,
    /// The index of the first record with the greatest timestamp; -1 without timestamps.
    pub(super) index_of_max: i32,
    /// Whether the offset deltas are 0, 1, 2, …
    pub(super) consecutive: bool,
}

/// Checks the records. Their number must equal the record count of the header.
pub(super) fn check_records(
    source: &mut impl RecordSource,
    header: &BatchHeader,
    rules: &BatchRules,
) -> Result<RecordSummary, InvalidBatch> {
    let mut summary = RecordSummary { max_timestamp: -1, index_of_max: -1, consecutive: true };
    let mut rejected = RejectedRecords::default();
    let is_compressed = header.is_compressed();
    for index in 0..header.record_count {
        let record = scan_record(source)?;
        if is_compressed && record.bytes > rules.max_record_bytes {
            let (bytes, max) = (record.bytes, rules.max_record_bytes);
            let message =
                format!("record of {bytes} bytes exceeds max.decompressed.message.bytes ({max})");
            return Err(InvalidBatch::new(ErrorCode::InvalidRecord, message));
        }
        let timestamp = header
            .base_timestamp
            .checked_add(record.timestamp_delta)
            .ok_or(BatchError::Record(RecordError::OutOfRange))?;
        if let Some(reason) = reject_reason(&record, timestamp, header, rules) {
            rejected.add(index, reason, rules);
        }
        if timestamp > summary.max_timestamp {
            summary.max_timestamp = timestamp;
            summary.index_of_max = index;
        }
        summary.consecutive &= record.offset_delta == index;
    }
    if !source.at_end()? {
        return Err(BatchError::TrailingBytes(header.record_count).into());
    }
    rejected.into_result().map(|()| summary)
}

/// Applies `check` to decompressed records that have passed [`check_records`]. The message of the batch contains the
/// first reason, because most clients show only that.
pub(super) fn check_contents(
    mut records: &[u8],
    header: &BatchHeader,
    rules: &BatchRules,
    check: ContentCheck<'_>,
) -> Result<(), InvalidBatch> {
    let mut rejected = Vec::new();
    for batch_index in 0..header.record_count {
        let record = read_record(&mut records, header).map_err(BatchError::from)?;
        if let Err(reason) = check(&record) {
            rejected.push(RejectedRecord { batch_index, message: reason.into() });
            if rejected.len() == MAX_RECORD_ERRORS {
                break;
            }
        }
    }
    let Some(first) = rejected.first() else { return Ok(()) };
    let message = format!("record {} of the batch: {}", first.batch_index, first.message);
    if rules.produce_version < RECORD_ERRORS_VERSION_MIN {
        rejected.clear();
    }
    let invalid = InvalidBatch::new(ErrorCode::InvalidRecord, message);
    Err(InvalidBatch { record_errors: rejected, ..invalid })
}

/// The reason why a record is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RejectReason {
    MissingKey,
    TimestampOutOfRange(i64),
    AppendTimeSet,
}

/// Returns the first reason to reject a record, in Kafka's order.
fn reject_reason(
    record: &ScannedRecord,
    timestamp: i64,
    header: &BatchHeader,
    rules: &BatchRules,
) -> Option<RejectReason> {
    if rules.compacted && !record.has_key {
        return Some(RejectReason::MissingKey);
    }
    if rules.timestamp_type == TimestampType::CreateTime && timestamp != -1 {
        let age = i128::from(rules.now.0) - i128::from(timestamp);
        let out_of_range =
            age > i128::from(rules.before_max_ms) || -age > i128::from(rules.after_max_ms);
        return out_of_range.then_some(RejectReason::TimestampOutOfRange(timestamp));
    }
    // With CreateTime, the attribute is cleared instead.
    let append_time_set = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
    append_time_set.then_some(RejectReason::AppendTimeSet)
}

/// The rejected records. Counts all of them and lists some.
#[derive(Debug, Default)]
struct RejectedRecords {
    count: usize,
    by_timestamp: bool,
    listed: Vec<RejectedRecord>,
}

impl RejectedRecords {
    fn add(&mut self, batch_index: i32, reason: RejectReason, rules: &BatchRules) {
        self.count += 1;
        self.by_timestamp |= reason != RejectReason::MissingKey;
        if rules.produce_version < RECORD_ERRORS_VERSION_MIN
            || self.listed.len() >= MAX_RECORD_ERRORS
        {
            return;
        }
        let message = match reason {
            RejectReason::MissingKey => Cow::Borrowed("record without key in a compacted topic"),
            RejectReason::AppendTimeSet => {
                Cow::Borrowed("record with append time set by the producer")
            }
            RejectReason::TimestampOutOfRange(timestamp) => Cow::Owned(format!(
                "timestamp {timestamp} out of range [{}, {}]",
                rules.now.0.saturating_sub(rules.before_max_ms),
                rules.now.0.saturating_add(rules.after_max_ms)
            )),
        };
        self.listed.push(RejectedRecord { batch_index, message });
    }

    /// An invalid timestamp has priority over missing keys, as in Kafka.
    fn into_result(self) -> Result<(), InvalidBatch> {
        if self.count == 0 {
            return Ok(());
        }
        let (error, reason) = if self.by_timestamp {
            (ErrorCode::InvalidTimestamp, "invalid timestamp")
        } else {
            (ErrorCode::InvalidRecord, "a missing key")
        };
        let message = format!("One or more records have been rejected due to {reason}");
        Err(InvalidBatch { record_errors: self.listed, ..InvalidBatch::new(error, message) })
    }
}
