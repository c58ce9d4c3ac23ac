//! The intact entries of a damaged group.
//!
//! Each payload has its own CRC, so it is lost alone. But all entries depend on the header and the directory, and
//! other records on small payloads: votes, metadata and transaction markers. One wrong byte in these is corrected.

use std::io;

use bytes::Bytes;

use super::{FileReader, ReadGroup, payload_of};
use crate::crc::{correct_byte, crc32c, salted};
use crate::frame::{BLOCK_BYTES, FRAME_BYTES, FrameHeader};

/// The largest payload that is corrected. At this size, other damage looks like one wrong byte in 1 of 16,000 cases.
const CORRECTED_PAYLOAD_BYTES: usize = 1 << 10;
/// The same for a directory, which must also decode and describe the payloads.
const CORRECTED_DIRECTORY_BYTES: usize = 64 << 10;

impl FileReader {
    /// Reads the damaged group `number` at `position`. `None` if its entries are unknown.
    pub fn salvage(&mut self, position: u32, number: u64) -> io::Result<Option<ReadGroup>> {
        let block = self.view(position, BLOCK_BYTES)?;
        let header =
            self.corrected_header(&block, position).filter(|header| header.group == number);
        let Some(header) = header else { return Ok(None) };
        let bytes = self.view(position, header.padded())?;
        if bytes.len() < header.padded() as usize {
            return Ok(None);
        }

        let mut rest = bytes.slice(FRAME_BYTES..);
        let directory = rest.split_to(header.directory_bytes as usize);
        let difference = salted(header.salt, &directory) ^ header.directory_crc;
        let directory = corrected(directory, difference, CORRECTED_DIRECTORY_BYTES);
        let Some(directory) = directory else { return Ok(None) };
        let Some(mut entries) = self.decode_directory(&header, &directory) else {
            return Ok(None);
        };

        for located in &mut entries {
            let Some(expected) = payload_of(&located.entry) else { continue };
            let payload = rest.split_to(expected.bytes as usize);
            let difference = crc32c(&payload) ^ expected.crc;
            located.payload =
                corrected(payload, difference, CORRECTED_PAYLOAD_BYTES).unwrap_or_default();
        }
        Ok(Some(ReadGroup { header, entries, bytes }))
    }

    /// Tries each value of each byte, because the CRC does not cover the whole header.
    fn corrected_header(&self, block: &[u8], position: u32) -> Option<FrameHeader> {
        let stored: [u8; FRAME_BYTES] = *block.first_chunk()?;
        for at in 0..FRAME_BYTES {
            for flipped_bits in 0..=u8::MAX {
                let mut candidate = stored;
                *candidate.get_mut(at)? ^= flipped_bits;
                let header = FrameHeader::decode(
                    &candidate,
                    self.header.salt,
                    self.header.sequence,
                    position,
                );
                if header.is_some() {
                    return header;
                }
            }
        }
        None
    }
}

/// The original of `bytes`, whose CRC has this `difference` from the stored one.
fn corrected(bytes: Bytes, difference: u32, bytes_max: usize) -> Option<Bytes> {
    if difference == 0 {
        return Some(bytes);
    }
    if bytes.len() > bytes_max {
        return None;
    }

    let mut copy = bytes.to_vec();
    correct_byte(&mut copy, difference).then(|| copy.into())
}
