//! Group frame: header, directory of entries, payloads, padding to 4 KiB.
//!
//! ```text
//! 0        64                  64 + directory        bytes          next multiple of 4096
//! | header | entry entry entry | payload payload ... | 0 0 0 0 0 0 0 |
//! ```
//!
//! One CRC covers the header, one the directory, and each entry with a payload contains the
//! payload's CRC, so that the writer never reads a payload.

use crate::crc::salted;
use crate::field_reader::FieldReader;

/// Alignment of groups; each is padded to a multiple of it.
pub const BLOCK_BYTES: u32 = 4096;
/// Bytes of the header.
pub const FRAME_BYTES: usize = 64;

const MAGIC: [u8; 4] = *b"CGRP";
/// The version of this header. The file header has the version of the entries.
const VERSION: u32 = 1;

/// The header of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameHeader {
    /// The salt of this use of the file.
    pub salt: u64,
    /// The number of the group, never assigned twice.
    pub group: u64,
    /// The sequence of the file.
    pub file: u64,
    /// The position of the group in the file.
    pub position: u32,
    /// Bytes of header, directory and payloads.
    pub bytes: u32,
    /// Bytes of the directory.
    pub directory_bytes: u32,
    /// Number of entries.
    pub count: u32,
    /// Salted CRC of the directory.
    pub directory_crc: u32,
    /// The number of groups before this one that were not yet durable when it was built.
    pub in_flight: u32,
}

impl FrameHeader {
    /// Encodes the header.
    pub fn encode(&self) -> [u8; FRAME_BYTES] {
        let mut body = Vec::with_capacity(FRAME_BYTES);
        body.extend_from_slice(&VERSION.to_le_bytes());
        body.extend_from_slice(&self.group.to_le_bytes());
        body.extend_from_slice(&self.file.to_le_bytes());
        body.extend_from_slice(&self.position.to_le_bytes());
        body.extend_from_slice(&self.bytes.to_le_bytes());
        body.extend_from_slice(&self.directory_bytes.to_le_bytes());
        body.extend_from_slice(&self.count.to_le_bytes());
        body.extend_from_slice(&self.directory_crc.to_le_bytes());
        body.extend_from_slice(&self.in_flight.to_le_bytes());
        body.resize(FRAME_BYTES - 16, 0);
        let mut header = [0; FRAME_BYTES];
        let crc = salted(self.salt, &body).to_le_bytes();
        let salt = self.salt.to_le_bytes();
        let bytes = MAGIC.iter().chain(&crc).chain(&salt).chain(&body);
        for (target, byte) in header.iter_mut().zip(bytes) {
            *target = *byte;
        }
        header
    }

    /// Decodes the header at the start of `bytes`; `None` unless salt, file and position match.
    pub fn decode(bytes: &[u8], salt: u64, file: u64, position: u32) -> Option<Self> {
        let mut fields = FieldReader(bytes.get(..FRAME_BYTES)?);
        if fields.bytes()? != MAGIC {
            return None;
        }
        let crc = fields.u32()?;
        if fields.u64()? != salt || crc != salted(salt, fields.0) || fields.u32()? != VERSION {
            return None;
        }
        let header = Self {
            salt,
            group: fields.u64()?,
            file: fields.u64()?,
            position: fields.u32()?,
            bytes: fields.u32()?,
            directory_bytes: fields.u32()?,
            count: fields.u32()?,
            directory_crc: fields.u32()?,
            in_flight: fields.u32()?,
        };
        let body = header.bytes.checked_sub(u32::try_from(FRAME_BYTES).ok()?)?;
        let fits = header.directory_bytes <= body && header.count <= header.directory_bytes;
        (header.file == file && header.position == position && fits).then_some(header)
    }

    /// Whether group `number` was durable when this one was built.
    pub fn follows_durable(&self, number: u64) -> bool {
        number.saturating_add(self.in_flight.into()) < self.group
    }

    /// Bytes with padding; saturates, so that an invalid length fits in no file.
    pub fn padded(&self) -> u32 {
        padded(self.bytes)
    }
}

/// Rounds `bytes` up to whole blocks; saturates.
pub fn padded(bytes: u32) -> u32 {
    bytes.checked_next_multiple_of(BLOCK_BYTES).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> FrameHeader {
        FrameHeader {
            salt: 0xABCD,
            group: 12,
            file: 3,
            position: 8192,
            bytes: 5000,
            directory_bytes: 100,
            count: 2,
            directory_crc: 99,
            in_flight: 3,
        }
    }

    #[test]
    fn header_is_valid_only_with_its_salt_file_and_position() {
        let bytes = header().encode();
        assert_eq!(FrameHeader::decode(&bytes, 0xABCD, 3, 8192), Some(header()));
        assert_eq!(FrameHeader::decode(&bytes, 0xABCE, 3, 8192), None);
        assert_eq!(FrameHeader::decode(&bytes, 0xABCD, 4, 8192), None);
        assert_eq!(FrameHeader::decode(&bytes, 0xABCD, 3, 4096), None);
        for at in 0..FRAME_BYTES {
            let mut damaged = bytes;
            damaged[at] ^= 0x10;
            assert_eq!(FrameHeader::decode(&damaged, 0xABCD, 3, 8192), None);
        }
    }

    #[test]
    fn padding_rounds_up_to_blocks_and_saturates() {
        assert_eq!((padded(1), padded(4096), padded(4097)), (4096, 4096, 8192));
        assert_eq!(padded(u32::MAX), u32::MAX);
    }
}
