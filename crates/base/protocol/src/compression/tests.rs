use proptest::prelude::*;

use super::*;

const COMPRESSED: [CompressionType; 4] =
    [CompressionType::Gzip, CompressionType::Snappy, CompressionType::Lz4, CompressionType::Zstd];

/// Random bytes, runs of one byte, and repeated words.
fn content() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        proptest::collection::vec(any::<u8>(), 0..2000),
        (any::<u8>(), 0usize..200_000).prop_map(|(byte, count)| vec![byte; count]),
        (proptest::collection::vec(b'a'..b'e', 1..50), 1usize..4000)
            .prop_map(|(word, times)| word.repeat(times)),
    ]
}

fn decompress_error(codec: CompressionType, bytes: &[u8], max_bytes: usize) -> DecompressError {
    decompress(codec, bytes, max_bytes).expect_err("must fail")
}

#[test]
fn ids_map_to_compression_types() {
    for (id, codec) in CompressionType::ALL.into_iter().enumerate() {
        assert_eq!(usize::from(codec.id()), id);
        assert_eq!(CompressionType::from_id(id as u8), Ok(codec));
    }
    assert_eq!(CompressionType::from_id(5), Err(UnknownCompressionType(5)));
}

#[test]
fn levels_are_clamped_to_the_range_of_the_codec() {
    let bytes = b"chronik".repeat(100);
    for codec in COMPRESSED {
        for level in [i32::MIN, -1, 0, 1, 9, 19, i32::MAX] {
            let compressed = compress(codec, Some(level), &bytes).unwrap();
            assert_eq!(
                decompress(codec, &compressed, bytes.len()).unwrap(),
                bytes,
                "{codec} {level}"
            );
        }
    }
}

#[test]
fn decompression_limit_is_exact() {
    let bytes = vec![7; 100_000];
    for codec in CompressionType::ALL {
        let compressed = compress(codec, None, &bytes).unwrap();
        assert_eq!(decompress(codec, &compressed, 100_000).unwrap(), bytes, "{codec}");
        let too_large = DecompressError::TooLarge { limit: 99_999 };
        assert_eq!(decompress_error(codec, &compressed, 99_999), too_large, "{codec}");
    }
}

#[test]
fn snappy_and_lz4_use_the_framing_of_java() {
    let bytes = vec![7; 100_000];
    let snappy = compress(CompressionType::Snappy, None, &bytes).unwrap();
    assert!(snappy.starts_with(b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01"));
    // 100 000 bytes are four blocks of at most 32 KiB.
    let mut blocks = 0;
    let mut rest = &snappy[16..];
    while !rest.is_empty() {
        let length = u32::from_be_bytes(rest[..4].try_into().unwrap()) as usize;
        assert!(snap::raw::decompress_len(&rest[4..4 + length]).unwrap() <= 32 * 1024);
        rest = &rest[4 + length..];
        blocks += 1;
    }
    assert_eq!(blocks, 4);

    for length in [1, 64 << 10, bytes.len()] {
        let lz4 = compress(CompressionType::Lz4, None, &bytes[..length]).unwrap();
        // Version 1, independent blocks, no checksums, no size; blocks of 64 KiB.
        assert_eq!(lz4[..6], [0x04, 0x22, 0x4D, 0x18, 0x60, 0x40], "{length} bytes");
    }
}

#[test]
fn an_empty_uncompressed_block_ends_an_lz4_frame_as_in_java() {
    let mut frame = compress(CompressionType::Lz4, None, b"records").unwrap();
    let end_mark = frame.split_off(frame.len() - 4);
    frame.extend(0x8000_0000_u32.to_le_bytes());
    frame.extend(end_mark);
    assert_eq!(decompress(CompressionType::Lz4, &frame, 100).unwrap(), b"records");
}

#[test]
fn raw_snappy_block_is_decompressed() {
    let bytes = b"librdkafka ".repeat(1000);
    let raw = snap::raw::Encoder::new().compress_vec(&bytes).unwrap();
    assert_eq!(decompress(CompressionType::Snappy, &raw, bytes.len()).unwrap(), bytes);
    let limit = bytes.len() - 1;
    assert_eq!(
        decompress_error(CompressionType::Snappy, &raw, limit),
        DecompressError::TooLarge { limit }
    );
}

#[test]
fn concatenated_streams_are_decompressed() {
    for codec in [CompressionType::Gzip, CompressionType::Snappy, CompressionType::Zstd] {
        let mut compressed = compress(codec, None, b"one ").unwrap();
        compressed.extend(compress(codec, None, b"two").unwrap());
        assert_eq!(decompress(codec, &compressed, 7).unwrap(), b"one two", "{codec}");
        assert_eq!(decompress_error(codec, &compressed, 6), DecompressError::TooLarge { limit: 6 });
    }
    // Java's reader stops after the first lz4 frame.
    let mut compressed = compress(CompressionType::Lz4, None, b"one ").unwrap();
    compressed.extend(compress(CompressionType::Lz4, None, b"two").unwrap());
    assert_eq!(decompress(CompressionType::Lz4, &compressed, 100).unwrap(), b"one ");
    let mut source = Decompressor::new(CompressionType::Lz4, &compressed, 100).unwrap();
    let mut window = [0; 100];
    for count in [4, 0, 0] {
        assert_eq!(source.read(&mut window).unwrap(), count);
    }
}

#[test]
fn lz4_data_that_java_cannot_read_is_an_error() {
    use lz4_flex::frame::{BlockMode, FrameEncoder, FrameInfo};
    let info = FrameInfo::new().block_mode(BlockMode::Linked);
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(&[7; 200_000]).unwrap();
    let linked = encoder.finish().unwrap();
    assert!(matches!(
        decompress_error(CompressionType::Lz4, &linked, 1 << 20),
        DecompressError::Corrupt { .. }
    ));

    // The legacy format has another magic, directly followed by the length of the first block. Here
    // this length has the bit of independent blocks at the position of the frame flags.
    let block = lz4_flex::block::compress(&[7; 22_000]);
    let mut legacy = 0x184C_2102_u32.to_le_bytes().to_vec();
    legacy.extend_from_slice(&(block.len() as u32).to_le_bytes());
    legacy.extend_from_slice(&block);
    assert_ne!(legacy[4] & 0x20, 0);
    assert!(matches!(
        decompress_error(CompressionType::Lz4, &legacy, 1 << 20),
        DecompressError::Corrupt { .. }
    ));

    let mut dictionary = compress(CompressionType::Lz4, None, b"x").unwrap();
    dictionary[4] |= 1;
    assert!(matches!(
        decompress_error(CompressionType::Lz4, &dictionary, 1 << 20),
        DecompressError::Corrupt { .. }
    ));
}

#[test]
fn lz4_checksums_are_verified() {
    use lz4_flex::frame::{FrameEncoder, FrameInfo};
    let info = FrameInfo::new().content_checksum(true).block_checksums(true);
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(b"checked").unwrap();
    let mut compressed = encoder.finish().unwrap();
    assert_eq!(decompress(CompressionType::Lz4, &compressed, 7).unwrap(), b"checked");
    *compressed.last_mut().unwrap() ^= 1;
    assert!(matches!(
        decompress_error(CompressionType::Lz4, &compressed, 7),
        DecompressError::Corrupt { .. }
    ));
}

#[test]
fn snappy_block_with_invalid_length_allocates_no_memory() {
    // A decompressed length of 4 GiB - 1 in six bytes, raw and framed.
    let raw = [0xFF, 0xFF, 0xFF, 0xFF, 0x0F, 0x00];
    let mut framed = compress(CompressionType::Snappy, None, b"").unwrap();
    framed.extend_from_slice(&6u32.to_be_bytes());
    framed.extend_from_slice(&raw);
    for malformed in [&raw[..], &framed] {
        let reason = "invalid block length".to_owned();
        let expected = DecompressError::Corrupt { codec: CompressionType::Snappy, reason };
        assert_eq!(decompress_error(CompressionType::Snappy, malformed, usize::MAX), expected);
    }
}

#[test]
fn snappy_stream_version_0_is_an_error() {
    let mut compressed = compress(CompressionType::Snappy, None, b"x").unwrap();
    compressed[11] = 0;
    assert!(matches!(
        decompress_error(CompressionType::Snappy, &compressed, 1),
        DecompressError::Corrupt { .. }
    ));
}

#[test]
fn too_large_zstd_window_is_an_error() {
    // A frame header with a window descriptor of 2^(10 + n), then one raw block of one byte.
    let frame = |exponent: u8| {
        [0x28, 0xB5, 0x2F, 0xFD, 0x00, exponent << 3, 0x09, 0x00, 0x00, b'x'].to_vec()
    };
    assert_eq!(decompress(CompressionType::Zstd, &frame(17), 1).unwrap(), b"x");
    assert!(matches!(
        decompress_error(CompressionType::Zstd, &frame(18), 1),
        DecompressError::Corrupt { .. }
    ));
}

#[test]
fn truncated_data_never_decompresses_completely() {
    let bytes = b"some words that repeat, repeat, repeat. ".repeat(2000);
    for codec in COMPRESSED {
        let compressed = compress(codec, None, &bytes).unwrap();
        for length in [0, 1, 5, compressed.len() / 2, compressed.len() - 9] {
            let out = decompress(codec, &compressed[..length], 1 << 20);
            assert!(
                out.is_err() || out.unwrap().len() < bytes.len(),
                "{codec} truncated to {length}"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn all_codecs_round_trip(bytes in content()) {
        for codec in CompressionType::ALL {
            let compressed = compress(codec, None, &bytes).unwrap();
            prop_assert_eq!(&decompress(codec, &compressed, bytes.len()).unwrap(), &bytes);
        }
    }

    #[test]
    fn incremental_decompression_equals_decompress(bytes in content(), window_bytes in 1usize..5000) {
        for codec in CompressionType::ALL {
            let compressed = compress(codec, None, &bytes).unwrap();
            let mut source = Decompressor::new(codec, &compressed, bytes.len()).unwrap();
            let mut out = Vec::new();
            let mut window = vec![0; window_bytes];
            loop {
                let count = source.read(&mut window).unwrap();
                if count == 0 {
                    break;
                }
                out.extend_from_slice(&window[..count]);
            }
            prop_assert_eq!(&out, &bytes);
        }
    }

    #[test]
    fn damaged_data_does_not_panic_or_exceed_the_limit(
        bytes in proptest::collection::vec(b'a'..b'f', 1..4000),
        flips in proptest::collection::vec((any::<prop::sample::Index>(), 1u8..), 1..4),
    ) {
        for codec in COMPRESSED {
            let mut compressed = compress(codec, None, &bytes).unwrap();
            for (at, bits) in &flips {
                let at = at.index(compressed.len());
                compressed[at] ^= bits;
            }
            if let Ok(out) = decompress(codec, &compressed, 10_000) {
                prop_assert!(out.len() <= 10_000);
            }
        }
    }

    #[test]
    fn random_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..500)) {
        for codec in COMPRESSED {
            let _ = decompress(codec, &bytes, 10_000);
            // With a valid header, the bytes reach the parser of the codec.
            let mut framed = compress(codec, None, b"").unwrap();
            framed.truncate(if codec == CompressionType::Lz4 { 7 } else { 16 });
            framed.extend_from_slice(&bytes);
            let _ = decompress(codec, &framed, 10_000);
        }
    }
}
