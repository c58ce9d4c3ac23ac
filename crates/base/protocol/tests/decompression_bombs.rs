//! Memory test for batches that decompress to far more than the limit. Runs in its own process, because
//! it measures the peak memory of the process.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may fail")]

use std::io::Write;

use bytes::BytesMut;
use chronik_protocol::batch::{BatchBuilder, TimestampType};
use chronik_protocol::compression::{CompressionType, compress};
use chronik_protocol::validate::{BatchRules, TopicCompression, validate_batch};
use chronik_types::{ErrorCode, Timestamp};

const BOMB_BYTES: usize = 256 << 20;
const LIMIT_BYTES: usize = 4 << 20;
/// The decompressed records (twice while a vector grows), a window and a block.
const MEMORY_MAX: usize = 24 << 20;

/// The peak memory of this process.
fn peak_memory() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<usize>().unwrap() * 1024
}

/// A record with a value of zeros, compressed incrementally to save memory.
fn bomb(codec: CompressionType) -> Vec<u8> {
    match codec {
        CompressionType::None => Vec::new(),
        CompressionType::Gzip => {
            let mut out = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
            write_record(&mut out);
            out.finish().unwrap()
        }
        CompressionType::Lz4 => {
            use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
            let info =
                FrameInfo::new().block_size(BlockSize::Max4MB).block_mode(BlockMode::Independent);
            let mut out = FrameEncoder::with_frame_info(info, Vec::new());
            write_record(&mut out);
            out.finish().unwrap()
        }
        CompressionType::Zstd => {
            // The maximum window size. The decoder touches only the decompressed part.
            let mut out = zstd::stream::write::Encoder::new(Vec::new(), 3).unwrap();
            out.window_log(27).unwrap();
            write_record(&mut out);
            out.finish().unwrap()
        }
        CompressionType::Snappy => snappy_bomb(),
    }
}

fn snappy_bomb() -> Vec<u8> {
    let head = [record_head(), vec![0; 32 << 10]].concat();
    let mut out = compress(CompressionType::Snappy, None, &head).unwrap();
    let piece = compress(CompressionType::Snappy, None, &vec![0; 1 << 20]).unwrap();
    for _ in 0..BOMB_BYTES >> 20 {
        out.extend_from_slice(&piece);
    }
    out
}

/// One raw block: a zero, followed by copies of the last 64 bytes.
fn raw_snappy_bomb() -> Vec<u8> {
    let mut out = Vec::new();
    let mut length = BOMB_BYTES + 1;
    while length >= 0x80 {
        out.push((length & 0x7F) as u8 | 0x80);
        length >>= 7;
    }
    out.extend_from_slice(&[length as u8, 0, 0]);
    for _ in 0..BOMB_BYTES / 64 {
        out.extend_from_slice(&[63 << 2 | 2, 1, 0]);
    }
    out
}

/// The start of a record up to its value: length, attributes, deltas, no key, value length.
fn record_head() -> Vec<u8> {
    let mut value_length = Vec::new();
    chronik_protocol::varint::write_varint(&mut value_length, BOMB_BYTES as i32);
    let mut head = Vec::new();
    let body = 4 + value_length.len() + BOMB_BYTES + 1;
    chronik_protocol::varint::write_varint(&mut head, body as i32);
    head.extend_from_slice(&[0, 0, 0, 1]);
    head.extend_from_slice(&value_length);
    head
}

fn write_record(out: &mut impl Write) {
    out.write_all(&record_head()).unwrap();
    let zeros = vec![0; 64 << 10];
    for _ in 0..BOMB_BYTES / zeros.len() {
        out.write_all(&zeros).unwrap();
    }
    out.write_all(&[0]).unwrap();
}

/// A batch with the record count 1 and these record bytes.
fn batch_around(codec: CompressionType, records: &[u8]) -> BytesMut {
    let mut builder = BatchBuilder::new();
    builder.append(Timestamp(0), None, None, &[]).unwrap();
    let mut batch = builder.build().unwrap();
    batch.truncate(61);
    batch.extend_from_slice(records);
    let length = batch.len() as i32 - 12;
    batch[8..12].copy_from_slice(&length.to_be_bytes());
    batch[21..23].copy_from_slice(&i16::from(codec.id()).to_be_bytes());
    let crc = chronik_types::crc32c(&batch[21..]);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
    batch
}

fn rules(compression: TopicCompression) -> BatchRules {
    BatchRules {
        now: Timestamp(0),
        timestamp_type: TimestampType::CreateTime,
        before_max_ms: i64::MAX,
        after_max_ms: i64::MAX,
        compression,
        max_message_bytes: usize::MAX,
        segment_bytes: usize::MAX,
        compacted: false,
        client: true,
        produce_version: 13,
        max_decompressed_bytes: LIMIT_BYTES,
        max_record_bytes: usize::MAX,
    }
}

#[test]
fn too_large_batches_are_rejected_with_limited_memory() {
    let bombs = [
        CompressionType::Gzip,
        CompressionType::Snappy,
        CompressionType::Lz4,
        CompressionType::Zstd,
    ]
    .map(|c| (c, bomb(c)));
    let raw = (CompressionType::Snappy, raw_snappy_bomb());
    for (codec, records) in bombs.into_iter().chain([raw]) {
        let batch = batch_around(codec, &records);
        let recompress = TopicCompression::Fixed { codec: CompressionType::None, level: None };
        for compression in [TopicCompression::Producer, recompress] {
            let copy = batch.clone();
            let before = peak_memory();
            let error = validate_batch(copy, &rules(compression)).unwrap_err();
            let growth = peak_memory() - before;
            assert_eq!(error.error, ErrorCode::MessageTooLarge, "{codec}");
            assert!(growth <= MEMORY_MAX, "{codec}: {growth} bytes");
        }
    }
}
