//! LZ4 frames as Java clients write them, and a check that Java clients can read a frame.

use std::io::{self, Read as _, Write as _};

use lz4_flex::frame::{BlockMode, BlockSize, Error, FrameDecoder, FrameEncoder, FrameInfo};

use super::{CompressionType, DecompressError};

const MAGIC: [u8; 4] = 0x184D_2204_u32.to_le_bytes();
const BLOCKS_INDEPENDENT: u8 = 0b0010_0000;
const DICTIONARY: u8 = 0b0000_0001;

pub(super) fn compress(bytes: &[u8]) -> Result<Vec<u8>, Error> {
    let info = FrameInfo::new().block_size(BlockSize::Max64KB).block_mode(BlockMode::Independent);
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::with_capacity(bytes.len() / 2));
    encoder.write_all(bytes)?;
    // Otherwise the header of a frame with one block gets the size of the content, which Java does not write.
    encoder.flush()?;
    encoder.finish()
}

/// A decoder for the frame at the start of `bytes`. Takes at most 8 MiB: two buffers of one block.
pub(super) fn decoder(bytes: &[u8]) -> Result<FrameDecoder<&[u8]>, DecompressError> {
    let malformed = |reason: &str| DecompressError::Corrupt {
        codec: CompressionType::Lz4,
        reason: reason.to_owned(),
    };
    let Some((magic, [flags, ..])) = bytes.split_first_chunk::<4>() else {
        return Err(malformed("truncated frame header"));
    };
    if *magic != MAGIC {
        return Err(malformed("no LZ4 frame"));
    }
    if flags & BLOCKS_INDEPENDENT == 0 || flags & DICTIONARY != 0 {
        return Err(malformed(
            "dependent blocks and dictionaries are not supported by Kafka's clients",
        ));
    }
    Ok(FrameDecoder::new(bytes))
}

/// Reads from a frame. For Java, an empty uncompressed block ends the frame; the library rejects that block.
pub(super) fn read(decoder: &mut FrameDecoder<&[u8]>, out: &mut [u8]) -> io::Result<usize> {
    decoder.read(out).or_else(|error| {
        match error.get_ref().and_then(|cause| cause.downcast_ref()) {
            Some(Error::InvalidBlockInfo) => Ok(0),
            _ => Err(error),
        }
    })
}
