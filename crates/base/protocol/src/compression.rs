//! Compression of record batches, compatible with Kafka's clients.
//!
//! | codec | encoder | decoder |
//! |---|---|---|
//! | gzip | one member | one or several members |
//! | snappy | xerial framing, blocks of 32 KiB (as Java) | xerial framing; raw blocks (as librdkafka) |
//! | lz4 | one frame, independent blocks of 64 KiB, no checksums (as Java) | one frame with independent blocks |
//! | zstd | one frame with content size | frames with a window of at most 128 MiB |
//!
//! Data that Java consumers cannot read (lz4 with dependent blocks or dictionaries, larger zstd windows)
//! is an error here, so that all clients can read stored batches.
//!
//! **Invariants**: decompression never returns more bytes than its limit. Its memory is limited by the
//! window of the codec and the length of the input, not by lengths in the input.
//!
//! **Not here**: the compression type of a topic (`validate`).

mod lz4;
mod snappy;
mod stream;
#[cfg(test)]
mod tests;

pub use stream::{Decompressor, decompress};

use std::io::Write as _;

/// The compression type of a record batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum CompressionType {
    /// No compression.
    #[default]
    None,
    /// gzip (RFC 1952).
    Gzip,
    /// Snappy.
    Snappy,
    /// LZ4 frames.
    Lz4,
    /// Zstandard frames (KIP-110).
    Zstd,
}

/// The compression type in the attributes of a batch is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown compression type {0}")]
pub struct UnknownCompressionType(pub u8);

/// Decompression failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecompressError {
    /// The data is malformed.
    #[error("malformed {codec} data: {reason}")]
    Corrupt {
        /// The compression type.
        codec: CompressionType,
        /// The error of the decoder.
        reason: String,
    },
    /// The decompressed data exceeds the limit.
    #[error("decompressed data exceeds {limit} bytes")]
    TooLarge {
        /// The limit in bytes.
        limit: usize,
    },
}

/// Compression failed. This happens only when memory is exhausted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{codec} compression failed: {reason}")]
pub struct CompressError {
    /// The compression type.
    pub codec: CompressionType,
    /// The error of the encoder.
    pub reason: String,
}

impl CompressionType {
    /// All compression types, ordered by id.
    pub const ALL: [Self; 5] = [Self::None, Self::Gzip, Self::Snappy, Self::Lz4, Self::Zstd];

    /// The id in the attributes of a batch.
    #[must_use]
    pub fn id(self) -> u8 {
        match self {
            Self::None => 0,
            Self::Gzip => 1,
            Self::Snappy => 2,
            Self::Lz4 => 3,
            Self::Zstd => 4,
        }
    }

    /// The compression type with this id.
    ///
    /// # Errors
    /// The id is unknown.
    pub fn from_id(id: u8) -> Result<Self, UnknownCompressionType> {
        Self::ALL.get(usize::from(id)).copied().ok_or(UnknownCompressionType(id))
    }

    /// The name in `compression.type`; `none` for no compression.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Gzip => "gzip",
            Self::Snappy => "snappy",
            Self::Lz4 => "lz4",
            Self::Zstd => "zstd",
        }
    }
}

impl std::fmt::Display for CompressionType {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

/// Compresses `bytes`. `level` is `compression.<codec>.level`, or `None` for the default; it is clamped
/// to the range of the codec. lz4 and snappy ignore it.
///
/// # Errors
/// Memory is exhausted.
pub fn compress(
    codec: CompressionType,
    level: Option<i32>,
    bytes: &[u8],
) -> Result<Vec<u8>, CompressError> {
    let failed = |e: &dyn std::fmt::Display| CompressError { codec, reason: e.to_string() };
    match codec {
        CompressionType::None => Ok(bytes.to_vec()),
        CompressionType::Gzip => gzip(level, bytes).map_err(|e| failed(&e)),
        CompressionType::Snappy => snappy::compress(bytes).map_err(|e| failed(&e)),
        CompressionType::Lz4 => lz4::compress(bytes).map_err(|e| failed(&e)),
        CompressionType::Zstd => {
            let range = zstd::compression_level_range();
            let level = level.map_or(zstd::DEFAULT_COMPRESSION_LEVEL, |level| {
                level.clamp(*range.start(), *range.end())
            });
            zstd::bulk::compress(bytes, level).map_err(|e| failed(&e))
        }
    }
}

fn gzip(level: Option<i32>, bytes: &[u8]) -> std::io::Result<Vec<u8>> {
    // In Kafka, -1 is the default level.
    let level = match level {
        None | Some(-1) => flate2::Compression::default(),
        Some(level) => flate2::Compression::new(level.clamp(1, 9).unsigned_abs()),
    };
    let mut encoder = flate2::write::GzEncoder::new(Vec::with_capacity(bytes.len() / 2), level);
    encoder.write_all(bytes)?;
    encoder.finish()
}
