//! Incremental decompression with a limit.

use std::io::{self, Read as _};

use super::{CompressionType, DecompressError, lz4, snappy};

/// The maximum window size of zstd frames, as a power of two: 128 MiB, as in Kafka's clients. The decoder
/// touches only as much of the window as it has decompressed.
const ZSTD_WINDOW_LOG_MAX: u32 = 27;

/// The initial buffer size of [`decompress`].
const INITIAL_BYTES: usize = 32 * 1024;
/// Up to this size the buffer of [`decompress`] doubles. Then it grows in steps of this size.
const STEP_BYTES: usize = 4 << 20;
/// The capacity of a buffer that exceeds [`STEP_BYTES`], so that it is not moved. Unused capacity takes no memory.
const LARGE_CAPACITY: usize = 128 << 20;

/// Decompresses data incrementally, up to a limit.
pub struct Decompressor<'a> {
    codec: CompressionType,
    inner: Inner<'a>,
    /// The number of decompressed bytes.
    produced: usize,
    limit: usize,
    finished: bool,
}

enum Inner<'a> {
    None(&'a [u8]),
    Gzip(Box<flate2::bufread::MultiGzDecoder<&'a [u8]>>),
    Snappy(snappy::Blocks<'a>),
    Lz4(Box<lz4_flex::frame::FrameDecoder<&'a [u8]>>),
    Zstd(Box<zstd::stream::read::Decoder<'static, &'a [u8]>>),
}

impl<'a> Decompressor<'a> {
    /// Creates a decompressor for `bytes` with a limit for the decompressed length.
    ///
    /// # Errors
    /// [`DecompressError::Corrupt`] if the start of `bytes` is malformed.
    pub fn new(
        codec: CompressionType,
        bytes: &'a [u8],
        limit: usize,
    ) -> Result<Self, DecompressError> {
        let inner = match codec {
            CompressionType::None => Inner::None(bytes),
            CompressionType::Gzip => {
                Inner::Gzip(Box::new(flate2::bufread::MultiGzDecoder::new(bytes)))
            }
            CompressionType::Snappy => Inner::Snappy(snappy::Blocks::new(bytes, limit)?),
            CompressionType::Lz4 => Inner::Lz4(Box::new(lz4::decoder(bytes)?)),
            CompressionType::Zstd => {
                Inner::Zstd(Box::new(zstd_decoder(bytes).map_err(|e| corrupt(codec, &e))?))
            }
        };
        Ok(Self { codec, inner, produced: 0, limit, finished: false })
    }

    /// Writes decompressed bytes to `out`. Returns their number, which is 0 only at the end or if `out` is
    /// empty.
    ///
    /// # Errors
    /// [`DecompressError`]; the decompressor must not be used afterwards.
    pub fn read(&mut self, out: &mut [u8]) -> Result<usize, DecompressError> {
        if self.finished || out.is_empty() {
            return Ok(0);
        }
        let read = match &mut self.inner {
            Inner::None(bytes) => bytes.read(out),
            Inner::Gzip(decoder) => decoder.read(out),
            Inner::Snappy(blocks) => Ok(blocks.read(out)?),
            Inner::Lz4(decoder) => lz4::read(decoder, out),
            Inner::Zstd(decoder) => decoder.read(out),
        };
        let count = read.map_err(|e| corrupt(self.codec, &e))?;
        // The lz4 decoder would continue with a following frame, but Kafka's clients do not.
        self.finished = count == 0;
        self.produced = self.produced.saturating_add(count);
        if self.produced > self.limit {
            return Err(DecompressError::TooLarge { limit: self.limit });
        }
        Ok(count)
    }
}

impl std::fmt::Debug for Decompressor<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Decompressor")
            .field("codec", &self.codec)
            .field("produced", &self.produced)
            .field("limit", &self.limit)
            .finish_non_exhaustive()
    }
}

/// Decompresses all of `bytes`, up to `max_bytes`.
///
/// # Errors
/// [`DecompressError`].
pub fn decompress(
    codec: CompressionType,
    bytes: &[u8],
    max_bytes: usize,
) -> Result<Vec<u8>, DecompressError> {
    let mut source = Decompressor::new(codec, bytes, max_bytes)?;
    let mut out = Vec::new();
    let mut filled = 0;
    loop {
        if filled == out.len() {
            // One byte more than the limit shows that it is exceeded.
            let left = (max_bytes - filled).saturating_add(1);
            if filled == STEP_BYTES {
                out.reserve_exact(left.min(LARGE_CAPACITY));
            }
            out.resize(filled + filled.clamp(INITIAL_BYTES, STEP_BYTES).min(left), 0);
        }
        let count = source.read(out.get_mut(filled..).unwrap_or_default())?;
        if count == 0 {
            out.truncate(filled);
            return Ok(out);
        }
        filled += count;
    }
}

fn zstd_decoder(bytes: &[u8]) -> io::Result<zstd::stream::read::Decoder<'static, &[u8]>> {
    let mut decoder = zstd::stream::read::Decoder::with_buffer(bytes)?;
    decoder.window_log_max(ZSTD_WINDOW_LOG_MAX)?;
    Ok(decoder)
}

fn corrupt(codec: CompressionType, error: &io::Error) -> DecompressError {
    DecompressError::Corrupt { codec, reason: error.to_string() }
}
