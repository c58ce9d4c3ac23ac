//! Tests of all checks with their error codes and order, and of the stored form of valid batches.

use proptest::prelude::*;

use chronik_types::{Offset, ProducerEpoch, ProducerId};

use super::*;
use crate::batch::tests::{
    MALFORMED, TestRecord, any_codec, any_record, build, read_all, update_crc,
};
use crate::batch::{BatchBuilder, HEADER_BYTES, verify_crc};

const NOW: i64 = 50_000;

/// The rules of a topic with default configuration.
fn rules() -> BatchRules {
    BatchRules {
        now: Timestamp(NOW),
        timestamp_type: TimestampType::CreateTime,
        before_max_ms: i64::MAX,
        after_max_ms: 3_600_000,
        compression: TopicCompression::Producer,
        max_message_bytes: 1 << 20,
        segment_bytes: 1 << 30,
        compacted: false,
        client: true,
        produce_version: 13,
        max_decompressed_bytes: 1 << 20,
        max_record_bytes: usize::MAX,
    }
}

fn record(timestamp: i64) -> TestRecord {
    TestRecord { timestamp, key: Some(b"k".into()), value: Some(b"value".into()), headers: vec![] }
}

fn keyless(timestamp: i64) -> TestRecord {
    TestRecord { key: None, ..record(timestamp) }
}

fn batch_of(records: &[TestRecord]) -> BytesMut {
    build(BatchBuilder::new(), records)
}

fn three() -> BytesMut {
    batch_of(&[record(100), record(300), record(200)])
}

/// `three` with the bytes at `at` replaced, and an updated CRC.
fn three_with(at: usize, value: &[u8]) -> BytesMut {
    let mut batch = three();
    batch[at..at + value.len()].copy_from_slice(value);
    update_crc(&mut batch);
    batch
}

fn error_of(batch: BytesMut, rules: &BatchRules) -> ErrorCode {
    validate_batch(batch, rules).expect_err("must be rejected").error
}

/// Replaces the records of a batch and keeps the other fields of its header.
fn with_records(batch: &[u8], codec: CompressionType, records: &[u8]) -> BytesMut {
    let compressed = match codec {
        CompressionType::None => records.to_vec(),
        _ => crate::compression::compress(codec, None, records).unwrap(),
    };
    let mut out = BytesMut::from(&batch[..HEADER_BYTES]);
    out.extend_from_slice(&compressed);
    let length = out.len() as i32 - 12;
    out[8..12].copy_from_slice(&length.to_be_bytes());
    out[21..23].copy_from_slice(&i16::from(codec.id()).to_be_bytes());
    update_crc(&mut out);
    out
}

/// Checks the invariants of a validated batch.
fn assert_valid(valid: &ValidBatch) {
    verify_crc(&valid.batch).unwrap();
    assert_eq!(BatchHeader::of(&valid.batch).as_ref(), Ok(&valid.header));
    let records = read_all(&valid.batch).unwrap();
    assert!(!records.is_empty());
    assert_eq!(valid.header.record_count as usize, records.len());
    assert_eq!(valid.header.last_offset_delta, valid.header.record_count - 1);
    for (index, (offset, _)) in records.iter().enumerate() {
        assert_eq!(offset.since(valid.header.base_offset), index as i64);
    }
    assert_eq!(valid.max_timestamp.0, valid.header.max_timestamp);
    let greatest = records.iter().map(|(_, r)| r.timestamp).max().unwrap();
    assert_eq!(valid.max_timestamp.0, greatest.max(-1));
    let first = records.iter().position(|(_, r)| r.timestamp == greatest).unwrap() as i32;
    assert_eq!(valid.offset_of_max_timestamp_delta, if greatest > -1 { first } else { -1 });
}

#[test]
fn valid_batch_is_unchanged_and_not_copied() {
    for codec in CompressionType::ALL {
        let batch = build(
            BatchBuilder::new().compression(codec, None).producer(
                ProducerId(1),
                ProducerEpoch(0),
                0,
            ),
            &[record(100), record(300), record(300)],
        );
        let (copy, address) = (batch.clone(), batch.as_ptr());
        let valid = validate_batch(batch, &rules()).unwrap();
        assert_eq!(valid.batch, copy, "{codec}");
        assert_eq!(valid.batch.as_ptr(), address, "{codec}");
        assert_eq!(valid.max_timestamp, Timestamp(300));
        assert_eq!(valid.offset_of_max_timestamp_delta, 1);
        assert_valid(&valid);
    }
}

#[test]
fn partial_several_and_unsupported_batches_have_the_error_codes_of_kafka() {
    let batch = three();
    let truncated = |at| BytesMut::from(&batch[..at]);
    for at in [0, 11, 12, 16, 17, 60, batch.len() - 1] {
        assert_eq!(
            error_of(truncated(at), &rules()),
            ErrorCode::InvalidRecord,
            "truncated to {at}"
        );
    }
    let mut two = batch.clone();
    two.extend_from_slice(&batch);
    assert_eq!(error_of(two.clone(), &rules()), ErrorCode::InvalidRecord);
    // A partial batch after the first one is dropped.
    two.truncate(two.len() - 1);
    assert_eq!(validate_batch(two, &rules()).unwrap().batch, batch);

    for length in [-1i32, 0, 13] {
        let corrupt = three_with(8, &length.to_be_bytes());
        assert_eq!(error_of(corrupt, &rules()), ErrorCode::CorruptMessage, "length {length}");
        let mut second_corrupt = batch.clone();
        second_corrupt.extend_from_slice(&[0; 8]);
        second_corrupt.extend_from_slice(&length.to_be_bytes());
        assert_eq!(error_of(second_corrupt, &rules()), ErrorCode::CorruptMessage);
    }
    // The minimum length of the oldest format, but shorter than a header.
    let mut short = three_with(8, &20i32.to_be_bytes());
    short.truncate(32);
    assert_eq!(error_of(short, &rules()), ErrorCode::CorruptMessage);

    for (magic, code) in [
        (0, ErrorCode::InvalidRecord),
        (1, ErrorCode::InvalidRecord),
        (3, ErrorCode::CorruptMessage),
        (0xFF, ErrorCode::CorruptMessage),
    ] {
        assert_eq!(error_of(three_with(16, &[magic]), &rules()), code, "magic {magic}");
    }
}

#[test]
fn invalid_header_fields_have_their_error_code() {
    let transactional = 0x10i16.to_be_bytes();
    let control = 0x20i16.to_be_bytes();
    let cases: [(&str, usize, &[u8], ErrorCode); 13] = [
        ("base offset", 0, &1i64.to_be_bytes(), ErrorCode::InvalidRecord),
        ("codec 5", 21, &5i16.to_be_bytes(), ErrorCode::UnsupportedCompressionType),
        ("not gzip", 21, &1i16.to_be_bytes(), ErrorCode::InvalidRecord),
        ("control", 21, &control, ErrorCode::InvalidRecord),
        ("transactional", 21, &transactional, ErrorCode::InvalidRecord),
        ("last offset delta", 23, &(-1i32).to_be_bytes(), ErrorCode::InvalidRecord),
        ("last offset delta", 23, &3i32.to_be_bytes(), ErrorCode::InvalidRecord),
        ("base timestamp", 27, &i64::MAX.to_be_bytes(), ErrorCode::InvalidRecord),
        (
            "no epoch",
            43,
            &[0, 0, 0, 0, 0, 0, 0, 1, 0xFF, 0xFF, 0, 0, 0, 0],
            ErrorCode::InvalidRecord,
        ),
        ("no sequence", 43, &[0, 0, 0, 0, 0, 0, 0, 1, 0, 0], ErrorCode::InvalidRecord),
        ("count 0", 57, &0i32.to_be_bytes(), ErrorCode::InvalidRecord),
        ("count -1", 57, &(-1i32).to_be_bytes(), ErrorCode::InvalidRecord),
        ("count 4", 57, &4i32.to_be_bytes(), ErrorCode::InvalidRecord),
    ];
    for (name, at, value, code) in cases {
        assert_eq!(error_of(three_with(at, value), &rules()), code, "{name}");
    }
    // Last offset delta and count match, but not the number of records.
    for count in [0i32, 2, 4, i32::MAX] {
        let mut batch = three_with(57, &count.to_be_bytes());
        batch[23..27].copy_from_slice(&(count - 1).to_be_bytes());
        update_crc(&mut batch);
        assert_eq!(error_of(batch, &rules()), ErrorCode::InvalidRecord, "count {count}");
    }
    // No records, with a matching header.
    let mut none = three_with(57, &0i32.to_be_bytes());
    none[23..27].copy_from_slice(&(-1i32).to_be_bytes());
    assert_eq!(
        error_of(with_records(&none, CompressionType::None, &[]), &rules()),
        ErrorCode::InvalidRecord
    );
    let mut damaged = three();
    let last = damaged.len() - 1;
    damaged[last] ^= 1;
    assert_eq!(error_of(damaged, &rules()), ErrorCode::CorruptMessage);
}

#[test]
fn coordinators_can_append_control_batches_with_any_base_offset() {
    let mut control = three_with(0, &8i64.to_be_bytes());
    control[21..23].copy_from_slice(&0x30i16.to_be_bytes());
    control[43..53].copy_from_slice(&[0, 0, 0, 0, 0, 0, 0, 1, 0, 0]);
    update_crc(&mut control);
    // The batch stays uncompressed, regardless of the topic configuration.
    let compression = TopicCompression::Fixed { codec: CompressionType::Zstd, level: None };
    let internal = BatchRules { client: false, compression, ..rules() };
    let valid = validate_batch(control.clone(), &internal).unwrap();
    assert_eq!(valid.batch, control);
    assert_eq!(valid.header.base_offset, Offset(8));
}

#[test]
fn checks_have_the_order_of_kafka() {
    let small = BatchRules { max_message_bytes: 61, ..rules() };
    let mut wrong = three_with(0, &1i64.to_be_bytes());
    wrong[57..61].copy_from_slice(&0i32.to_be_bytes());
    // Base offset, length, CRC and record count are invalid.
    assert_eq!(error_of(wrong.clone(), &small), ErrorCode::InvalidRecord);
    wrong[..8].copy_from_slice(&0i64.to_be_bytes());
    assert_eq!(error_of(wrong.clone(), &small), ErrorCode::MessageTooLarge);
    assert_eq!(error_of(wrong.clone(), &rules()), ErrorCode::CorruptMessage);
    update_crc(&mut wrong);
    assert_eq!(error_of(wrong, &rules()), ErrorCode::InvalidRecord);
    // `segment.bytes` is checked last, after the records.
    let tiny = BatchRules { segment_bytes: 61, compacted: true, ..rules() };
    assert_eq!(error_of(batch_of(&[keyless(1)]), &tiny), ErrorCode::InvalidRecord);
    assert_eq!(error_of(three(), &tiny), ErrorCode::RecordListTooLarge);
}

#[test]
fn size_limits_are_inclusive() {
    let bytes = three().len();
    let exact = BatchRules { max_message_bytes: bytes, segment_bytes: bytes, ..rules() };
    validate_batch(three(), &exact).unwrap();
    let less = BatchRules { max_message_bytes: bytes - 1, ..rules() };
    assert_eq!(error_of(three(), &less), ErrorCode::MessageTooLarge);
    let less = BatchRules { segment_bytes: bytes - 1, ..rules() };
    assert_eq!(error_of(three(), &less), ErrorCode::RecordListTooLarge);

    // The limit also applies after recompression.
    let large = TestRecord { value: Some(vec![7; 2000]), ..record(1) };
    let compressed = build(BatchBuilder::new().compression(CompressionType::Zstd, None), &[large]);
    let plain = TopicCompression::Fixed { codec: CompressionType::None, level: None };
    let rules = BatchRules { compression: plain, max_message_bytes: 1000, ..rules() };
    assert!(compressed.len() < 1000);
    assert_eq!(error_of(compressed, &rules), ErrorCode::MessageTooLarge);
}

#[test]
fn zstd_requires_produce_version_7() {
    let batch = build(BatchBuilder::new().compression(CompressionType::Zstd, None), &[record(1)]);
    let at = |produce_version, client| BatchRules { produce_version, client, ..rules() };
    assert_eq!(error_of(batch.clone(), &at(6, true)), ErrorCode::UnsupportedCompressionType);
    validate_batch(batch.clone(), &at(7, true)).unwrap();
    validate_batch(batch, &at(0, false)).unwrap();
}

#[test]
fn records_of_compacted_topics_need_a_key() {
    for codec in CompressionType::ALL {
        let records = [record(1), keyless(2), record(3), keyless(4)];
        let batch = || build(BatchBuilder::new().compression(codec, None), &records);
        validate_batch(batch(), &rules()).unwrap();
        let compacted = BatchRules { compacted: true, ..rules() };
        let rejected = validate_batch(batch(), &compacted).unwrap_err();
        assert_eq!(rejected.error, ErrorCode::InvalidRecord);
        let at: Vec<_> = rejected.record_errors.iter().map(|r| r.batch_index).collect();
        assert_eq!(at, [1, 3], "{codec}");

        let old = BatchRules { produce_version: 7, ..compacted };
        let rejected = validate_batch(batch(), &old).unwrap_err();
        assert_eq!((rejected.error, rejected.record_errors), (ErrorCode::InvalidRecord, vec![]));
    }
    // An empty key is valid.
    let empty = TestRecord { key: Some(vec![]), ..record(1) };
    validate_batch(batch_of(&[empty]), &BatchRules { compacted: true, ..rules() }).unwrap();
}

#[test]
fn number_of_record_errors_is_limited() {
    let many: Vec<_> = (0..1000).map(keyless).collect();
    let rejected =
        validate_batch(batch_of(&many), &BatchRules { compacted: true, ..rules() }).unwrap_err();
    assert_eq!(rejected.record_errors.len(), MAX_RECORD_ERRORS);
    assert!(rejected.message.ends_with("a missing key"), "{}", rejected.message);
}

#[test]
fn create_time_must_be_in_the_configured_range() {
    let bounded = BatchRules { before_max_ms: 100, after_max_ms: 10, ..rules() };
    for (timestamp, ok) in [
        (NOW - 100, true),
        (NOW - 101, false),
        (NOW + 10, true),
        (NOW + 11, false),
        (-1, true),
        (-2, false),
        (i64::MIN, false),
        (i64::MAX, false),
    ] {
        let result = validate_batch(batch_of(&[record(timestamp)]), &bounded);
        assert_eq!(result.is_ok(), ok, "{timestamp}");
        if let Err(rejected) = result {
            assert_eq!(rejected.error, ErrorCode::InvalidTimestamp);
            assert_eq!(rejected.record_errors.len(), 1);
        }
        let append_time = BatchRules { timestamp_type: TimestampType::LogAppendTime, ..bounded };
        validate_batch(batch_of(&[record(timestamp)]), &append_time).unwrap();
    }
    // An invalid timestamp has priority over missing keys, unless the same record has no key.
    let compacted = BatchRules { compacted: true, ..bounded };
    for mixed in [[keyless(NOW), record(0)], [record(0), keyless(NOW)]] {
        assert_eq!(error_of(batch_of(&mixed), &compacted), ErrorCode::InvalidTimestamp);
    }
    assert_eq!(error_of(batch_of(&[keyless(0)]), &compacted), ErrorCode::InvalidRecord);
}

#[test]
fn producer_cannot_set_the_append_time() {
    let with_append_time =
        build(BatchBuilder::new().log_append_time(Timestamp(NOW)), &[record(NOW)]);
    let append_time = BatchRules { timestamp_type: TimestampType::LogAppendTime, ..rules() };
    assert_eq!(error_of(with_append_time.clone(), &append_time), ErrorCode::InvalidTimestamp);
    // With CreateTime, the attribute is cleared, as in Kafka.
    let create_time = BatchRules { timestamp_type: TimestampType::CreateTime, ..rules() };
    let valid = validate_batch(with_append_time, &create_time).unwrap();
    assert_eq!(valid.header.attributes.timestamp_type(), TimestampType::CreateTime);
}

#[test]
fn append_time_is_set_in_place() {
    let rules = BatchRules { timestamp_type: TimestampType::LogAppendTime, ..rules() };
    let batch = three();
    let address = batch.as_ptr();
    let valid = validate_batch(batch, &rules).unwrap();
    assert_eq!(valid.batch.as_ptr(), address);
    assert_eq!(valid.max_timestamp, Timestamp(NOW));
    assert_eq!(valid.offset_of_max_timestamp_delta, 0);
    assert!(read_all(&valid.batch).unwrap().iter().all(|(_, r)| r.timestamp == NOW));
    assert_valid(&valid);
}

#[test]
fn wrong_max_timestamp_and_delete_horizon_are_corrected_in_place() {
    for batch in [three_with(35, &9i64.to_be_bytes()), three_with(21, &0x40i16.to_be_bytes())] {
        let address = batch.as_ptr();
        let valid = validate_batch(batch, &rules()).unwrap();
        assert_eq!(valid.batch, three());
        assert_eq!(valid.batch.as_ptr(), address);
    }
    let without_timestamps = validate_batch(batch_of(&[record(-1), record(-1)]), &rules()).unwrap();
    assert_eq!(without_timestamps.offset_of_max_timestamp_delta, -1);
    assert_valid(&without_timestamps);
}

#[test]
fn offset_deltas_become_consecutive() {
    let mut builder = BatchBuilder::new();
    for delta in [0, 300, 301] {
        builder.append_at(delta, Timestamp(5), Some(b"k"), Some(b"v"), &[]).unwrap();
    }
    let gaps = builder.build().unwrap();
    let records = gaps[HEADER_BYTES..].to_vec();
    let mut header = gaps;
    header[23..27].copy_from_slice(&2i32.to_be_bytes());
    for codec in CompressionType::ALL {
        for target in CompressionType::ALL {
            let batch = with_records(&header, codec, &records);
            let compression = TopicCompression::Fixed { codec: target, level: None };
            let valid = validate_batch(batch, &BatchRules { compression, ..rules() }).unwrap();
            assert_valid(&valid);
            assert_eq!(valid.header.attributes.compression_type(), Ok(target));
        }
        let valid = validate_batch(with_records(&header, codec, &records), &rules()).unwrap();
        assert_valid(&valid);
        assert_eq!(valid.header.attributes.compression_type(), Ok(codec));
    }
}

#[test]
fn malformed_records_are_rejected_with_all_codecs() {
    let mut header = three();
    header[23..27].copy_from_slice(&0i32.to_be_bytes());
    header[57..61].copy_from_slice(&1i32.to_be_bytes());
    for codec in CompressionType::ALL {
        for (name, records) in MALFORMED {
            let batch = with_records(&header, codec, records);
            assert_eq!(error_of(batch, &rules()), ErrorCode::InvalidRecord, "{codec} {name}");
            let other = if codec == CompressionType::Gzip {
                CompressionType::None
            } else {
                CompressionType::Gzip
            };
            let compression = TopicCompression::Fixed { codec: other, level: None };
            let rules = BatchRules { compression, ..rules() };
            let batch = with_records(&header, codec, records);
            assert_eq!(error_of(batch, &rules), ErrorCode::InvalidRecord, "{codec} {name}");
        }
        let batch = with_records(&header, codec, &[12, 0, 0, 0, 1, 1, 0]);
        validate_batch(batch, &rules()).unwrap();
    }
}

#[test]
fn decompression_limit_is_enforced() {
    let large = TestRecord { value: Some(vec![0; 3 << 20]), ..record(1) };
    let bytes = batch_of(std::slice::from_ref(&large)).len() - HEADER_BYTES;
    for codec in [
        CompressionType::Gzip,
        CompressionType::Snappy,
        CompressionType::Lz4,
        CompressionType::Zstd,
    ] {
        let batch =
            || build(BatchBuilder::new().compression(codec, None), std::slice::from_ref(&large));
        for compression in [
            TopicCompression::Producer,
            TopicCompression::Fixed { codec: CompressionType::Gzip, level: None },
        ] {
            let exact = BatchRules { max_decompressed_bytes: bytes, compression, ..rules() };
            validate_batch(batch(), &exact).unwrap();
            let less = BatchRules { max_decompressed_bytes: bytes - 1, ..exact };
            assert_eq!(error_of(batch(), &less), ErrorCode::MessageTooLarge, "{codec}");
        }
    }
}

#[test]
fn the_limit_of_a_record_applies_to_compressed_batches() {
    let two = [record(1), TestRecord { value: Some(vec![0; 1000]), ..record(2) }];
    // Attributes, timestamp and offset deltas, key, lengths of value and headers.
    let bytes = 1000 + 8;
    for codec in [CompressionType::None, CompressionType::Gzip, CompressionType::Zstd] {
        let batch = || build(BatchBuilder::new().compression(codec, None), &two);
        let exact = BatchRules { max_record_bytes: bytes, ..rules() };
        validate_batch(batch(), &exact).unwrap();
        let less = BatchRules { max_record_bytes: bytes - 1, ..exact };
        match codec {
            CompressionType::None => drop(validate_batch(batch(), &less).unwrap()),
            _ => assert_eq!(error_of(batch(), &less), ErrorCode::InvalidRecord, "{codec}"),
        }
    }
}

fn any_rules() -> impl Strategy<Value = BatchRules> {
    let compression = prop_oneof![
        Just(TopicCompression::Producer),
        any_codec().prop_map(|codec| TopicCompression::Fixed { codec, level: None }),
    ];
    (compression, any::<bool>(), any::<bool>()).prop_map(|(compression, append, client)| {
        let timestamp_type =
            if append { TimestampType::LogAppendTime } else { TimestampType::CreateTime };
        BatchRules { compression, timestamp_type, client, ..rules() }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn valid_batches_keep_their_records(
        records in proptest::collection::vec(any_record(), 1..20),
        codec in any_codec(),
        rules in any_rules(),
    ) {
        let batch = build(BatchBuilder::new().compression(codec, None), &records);
        let valid = validate_batch(batch, &rules).unwrap();
        let expected = match rules.compression {
            TopicCompression::Producer => codec,
            TopicCompression::Fixed { codec, .. } => codec,
        };
        prop_assert_eq!(valid.header.attributes.compression_type(), Ok(expected));
        prop_assert_eq!(valid.header.attributes.timestamp_type(), rules.timestamp_type);
        let stored: Vec<_> = read_all(&valid.batch).unwrap().into_iter().map(|(_, r)| r).collect();
        let append_time = rules.timestamp_type == TimestampType::LogAppendTime;
        let expected: Vec<_> = records
            .into_iter()
            .map(|r| if append_time { TestRecord { timestamp: NOW, ..r } } else { r })
            .collect();
        prop_assert_eq!(stored, expected);
        if !append_time {
            assert_valid(&valid);
        }
    }

    /// Damaged batches with a correct CRC, as a client could send them.
    #[test]
    fn damaged_batches_are_rejected_or_valid(
        records in proptest::collection::vec(any_record(), 1..5),
        codec in any_codec(),
        flips in proptest::collection::vec((any::<prop::sample::Index>(), 1u8..), 1..4),
        inside in any::<bool>(),
        rules in any_rules(),
    ) {
        let rules = BatchRules { timestamp_type: TimestampType::CreateTime, ..rules };
        let mut batch = build(BatchBuilder::new(), &records);
        let flip = |bytes: &mut [u8]| for (at, bits) in &flips {
            let at = at.index(bytes.len());
            bytes[at] ^= bits;
        };
        // Damage in the records before compression, or anywhere in the encoded batch.
        let mut plain = batch[HEADER_BYTES..].to_vec();
        if inside {
            flip(&mut plain);
        }
        batch = with_records(&batch, codec, &plain);
        if !inside {
            flip(&mut batch);
            update_crc(&mut batch);
        }
        if let Ok(valid) = validate_batch(batch, &rules) {
            assert_valid(&valid);
        }
    }

    #[test]
    fn random_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200), rules in any_rules()) {
        let _ = validate_batch(BytesMut::from(&bytes[..]), &rules);
        // The same bytes after a valid header.
        for codec in CompressionType::ALL {
            let mut batch = with_records(&three(), CompressionType::None, &bytes);
            batch[21..23].copy_from_slice(&i16::from(codec.id()).to_be_bytes());
            update_crc(&mut batch);
            let _ = validate_batch(batch, &rules);
        }
    }
}
