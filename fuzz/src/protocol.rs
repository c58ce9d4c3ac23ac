//! Fuzz targets for client data: requests of every API and version, record batches, compressed records.

use bytes::BytesMut;
use chronik_protocol::api::SUPPORTED_APIS;
use chronik_protocol::batch::{self, TimestampType};
use chronik_protocol::compression::{CompressionType, decompress};
use chronik_protocol::header::{RequestPrefix, parse_request_header};
use chronik_protocol::messages::AnyRequest;
use chronik_protocol::validate::{BatchRules, TopicCompression, validate_batch};
use chronik_types::Timestamp;

use crate::take;

/// Size limit of decompressed data.
const DECOMPRESSED_MAX: usize = 1 << 20;
const NOW: i64 = 1_700_000_000_000;

/// Decodes the input as a frame, then as the body of an API and version that the input selects.
pub fn requests(mut data: &[u8]) {
    let _ = RequestPrefix::parse(data);
    if let Ok((header, body)) = parse_request_header(data) {
        let version = header.prefix.api_version;
        let _ = AnyRequest::decode(header.key, version, &data[body..]);
    }
    let (key, api) = SUPPORTED_APIS[usize::from(take(&mut data)) % SUPPORTED_APIS.len()];
    let versions = usize::from(api.max.unsigned_abs()) + 1;
    let version = i16::try_from(usize::from(take(&mut data)) % versions).unwrap_or(0);
    if api.supports(version) {
        let _ = AnyRequest::decode(key, version, data);
    }
}

/// Validates the input as a produced batch, first unchanged, then with a correct length and CRC.
pub fn batches(mut data: &[u8]) {
    let choice = take(&mut data);
    let rules = BatchRules {
        now: Timestamp(NOW),
        timestamp_type: match choice & 1 {
            0 => TimestampType::CreateTime,
            _ => TimestampType::LogAppendTime,
        },
        before_max_ms: i64::MAX,
        after_max_ms: 3_600_000,
        compression: match choice >> 4 {
            0..=9 => TopicCompression::Producer,
            n => TopicCompression::Fixed { codec: codec(n), level: None },
        },
        max_message_bytes: 1 << 20,
        segment_bytes: 1 << 20,
        compacted: choice & 2 != 0,
        client: choice & 4 == 0,
        produce_version: if choice & 8 == 0 { 9 } else { 3 },
        max_decompressed_bytes: DECOMPRESSED_MAX,
        max_record_bytes: usize::MAX,
    };
    walk(data);
    let _ = validate_batch(BytesMut::from(data), &rules);
    let sealed = sealed(data);
    if let Ok(valid) = validate_batch(BytesMut::from(&sealed[..]), &rules) {
        check_accepted(&valid.batch);
    }
}

/// Reads batches as the broker does for its own logs.
fn walk(data: &[u8]) {
    for found in batch::batches(data) {
        let Ok((header, bytes)) = found else { return };
        let _ = (batch::verify_crc(bytes), batch::find_max_timestamp(bytes, usize::MAX));
        let _ = batch::find_timestamp(bytes, Timestamp(NOW), header.base_offset, usize::MAX);
        let Ok(records) = batch::records(bytes, DECOMPRESSED_MAX) else { continue };
        for record in &records {
            let Ok(record) = record else { break };
            let _ = record.headers.count();
        }
    }
}

/// Checks that an accepted batch is complete and its records are readable and counted correctly.
fn check_accepted(stored: &[u8]) {
    batch::verify_crc(stored).expect("a stored batch has a good CRC");
    let mut found = batch::batches(stored);
    let (header, bytes) = found.next().expect("one batch").expect("a valid one");
    assert_eq!(bytes.len(), stored.len());
    // Recompressed records can exceed the limit for incoming records.
    let records = batch::records(bytes, 2 * DECOMPRESSED_MAX).expect("readable");
    let mut delta = 0;
    for record in &records {
        let record = record.expect("a valid record");
        assert_eq!(record.offset.0, header.base_offset.0 + delta);
        delta += 1;
    }
    assert_eq!(delta, i64::from(header.record_count));
    assert_eq!(delta - 1, i64::from(header.last_offset_delta));
}

fn sealed(data: &[u8]) -> Vec<u8> {
    const LENGTH_AT: usize = 8;
    const MAGIC_AT: usize = 16;
    const CRC_AT: usize = 17;
    const COVERED_FROM: usize = 21;
    let mut batch = data.to_vec();
    if batch.len() < COVERED_FROM {
        return batch;
    }
    let length = u32::try_from(batch.len() - 12).unwrap_or(u32::MAX);
    batch[..LENGTH_AT].fill(0);
    batch[LENGTH_AT..LENGTH_AT + 4].copy_from_slice(&length.to_be_bytes());
    batch[MAGIC_AT] = 2;
    let crc = chronik_types::crc32c(&batch[COVERED_FROM..]);
    batch[CRC_AT..COVERED_FROM].copy_from_slice(&crc.to_be_bytes());
    batch
}

/// Decompresses the input.
pub fn decompression(mut data: &[u8]) {
    let codec = codec(take(&mut data));
    let bound = usize::from(take(&mut data)) << 12;
    if let Ok(plain) = decompress(codec, data, bound) {
        assert!(plain.len() <= bound);
    }
}

fn codec(n: u8) -> CompressionType {
    CompressionType::ALL[usize::from(n) % CompressionType::ALL.len()]
}
