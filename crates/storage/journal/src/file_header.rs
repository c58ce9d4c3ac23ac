//! File header: identifies one use of a journal file, and names the oldest live file.
//!
//! The first 4 KiB block holds two copies, each within one sector. A crash during the write of a
//! new header leaves the old header or the new one, and one damaged sector leaves the other copy.

use chronik_types::{BrokerId, DirectoryId, Uuid};

use crate::crc::crc32c;
use crate::field_reader::FieldReader;

/// Bytes of the header block; the first group follows it.
pub const HEADER_BYTES: u32 = 4096;
/// The format version of new files. Those of earlier versions are only read.
pub const VERSION: u32 = JournalFormat::V5 as u32;
/// The limit of groups that are written and not yet durable.
pub const GROUPS_IN_FLIGHT_MAX: usize = 4;

const MAGIC: [u8; 8] = *b"CHRONIKJ";
/// Bytes of a copy: magic, CRC and fields.
const COPY_BYTES: usize = 512;
/// Position of the second copy.
const SECOND_COPY_AT: usize = 2048;

/// A format version of journal files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum JournalFormat {
    /// Entries have one of two layouts.
    V1 = 1,
    /// Entries have the long layout.
    V2 = 2,
    /// Several groups can be in flight.
    V3 = 3,
    /// Batches can be compressed.
    V4 = 4,
    /// The file `end` exists, and names the file before a recovery truncates it. High watermarks have their own entries.
    V5 = 5,
}

impl JournalFormat {
    pub(crate) fn groups_in_flight_max(self) -> usize {
        if self >= Self::V3 { GROUPS_IN_FLIGHT_MAX } else { 1 }
    }
}

/// Fields of the header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileHeader {
    /// Format version.
    pub version: u32,
    /// The cluster that owns the journal.
    pub cluster_id: Uuid,
    /// The data directory that owns the journal.
    pub directory_id: DirectoryId,
    /// The node that owns the journal.
    pub node_id: BrokerId,
    /// Sequence number of this use of the file, from 1.
    pub sequence: u64,
    /// Random number of this use of the file; part of the CRCs of its groups.
    pub salt: u64,
    /// The number of the first group in this file.
    pub first_group: u64,
    /// The number of the last group in the previous file; 0 if there is none.
    pub previous_last_group: u64,
    /// The sequence of the oldest file that recovery must read.
    pub oldest_live: u64,
    /// Above every log id in earlier files.
    pub next_log: u64,
    /// Bytes of the file.
    pub file_bytes: u32,
}

/// Content of the first block of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeaderBlock {
    /// Zeros or no bytes: the file was prepared and never used.
    Unused,
    /// A valid header.
    Valid(FileHeader),
    /// A header with a newer format version than this program reads.
    Newer(u32),
    /// Neither copy is valid.
    Damaged,
}

impl FileHeader {
    /// The format of a header that is valid.
    pub fn format(&self) -> JournalFormat {
        match self.version {
            1 => JournalFormat::V1,
            2 => JournalFormat::V2,
            3 => JournalFormat::V3,
            4 => JournalFormat::V4,
            _ => JournalFormat::V5,
        }
    }

    /// Encodes the first block.
    pub fn encode(&self) -> Vec<u8> {
        let mut body = Vec::with_capacity(COPY_BYTES);
        body.extend_from_slice(&self.version.to_le_bytes());
        body.extend_from_slice(&self.cluster_id.0);
        body.extend_from_slice(&self.directory_id.0.0);
        body.extend_from_slice(&self.node_id.0.to_le_bytes());
        body.extend_from_slice(&self.sequence.to_le_bytes());
        body.extend_from_slice(&self.salt.to_le_bytes());
        body.extend_from_slice(&self.first_group.to_le_bytes());
        body.extend_from_slice(&self.previous_last_group.to_le_bytes());
        body.extend_from_slice(&self.oldest_live.to_le_bytes());
        body.extend_from_slice(&self.next_log.to_le_bytes());
        body.extend_from_slice(&self.file_bytes.to_le_bytes());
        body.resize(COPY_BYTES - 12, 0);
        let mut copy = Vec::with_capacity(HEADER_BYTES as usize);
        copy.extend_from_slice(&MAGIC);
        copy.extend_from_slice(&crc32c(&body).to_le_bytes());
        copy.extend_from_slice(&body);
        let mut block = copy.clone();
        block.resize(SECOND_COPY_AT, 0);
        block.extend_from_slice(&copy);
        block.resize(HEADER_BYTES as usize, 0);
        block
    }

    fn decode(copy: &[u8]) -> HeaderBlock {
        let mut fields = FieldReader(copy);
        let magic = fields.bytes::<8>();
        let crc = fields.u32();
        if copy.iter().all(|byte| *byte == 0) {
            return HeaderBlock::Unused;
        }
        if magic != Some(MAGIC) || crc != Some(crc32c(fields.0)) {
            return HeaderBlock::Damaged;
        }
        match Self::decode_body(fields) {
            Some(header) if header.version > VERSION => HeaderBlock::Newer(header.version),
            Some(header) => HeaderBlock::Valid(header),
            None => HeaderBlock::Damaged,
        }
    }

    fn decode_body(mut fields: FieldReader<'_>) -> Option<Self> {
        Some(Self {
            version: fields.u32()?,
            cluster_id: Uuid(fields.bytes()?),
            directory_id: DirectoryId(Uuid(fields.bytes()?)),
            node_id: BrokerId(fields.i32()?),
            sequence: fields.u64()?,
            salt: fields.u64()?,
            first_group: fields.u64()?,
            previous_last_group: fields.u64()?,
            oldest_live: fields.u64()?,
            next_log: fields.u64()?,
            file_bytes: fields.u32()?,
        })
    }
}

/// Decodes the first block of a file, which may be incomplete. If both copies are valid, the one
/// with the higher sequence is used.
pub fn read_block(block: &[u8]) -> HeaderBlock {
    let copy =
        |at: usize| block.get(at..at + COPY_BYTES).map_or(HeaderBlock::Unused, FileHeader::decode);
    match (copy(0), copy(SECOND_COPY_AT)) {
        (HeaderBlock::Newer(version), _) | (_, HeaderBlock::Newer(version)) => {
            HeaderBlock::Newer(version)
        }
        (HeaderBlock::Valid(a), HeaderBlock::Valid(b)) => {
            HeaderBlock::Valid(if a.sequence >= b.sequence { a } else { b })
        }
        (HeaderBlock::Valid(header), _) | (_, HeaderBlock::Valid(header)) => {
            HeaderBlock::Valid(header)
        }
        // The first header was only partly written: one copy is damaged and the other one empty.
        (HeaderBlock::Unused, _) | (_, HeaderBlock::Unused) => HeaderBlock::Unused,
        (HeaderBlock::Damaged, HeaderBlock::Damaged) => HeaderBlock::Damaged,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(sequence: u64) -> FileHeader {
        FileHeader {
            version: VERSION,
            cluster_id: Uuid([1; 16]),
            directory_id: DirectoryId(Uuid([2; 16])),
            node_id: BrokerId(3),
            sequence,
            salt: 5,
            first_group: 6,
            previous_last_group: 4,
            oldest_live: 2,
            next_log: 9,
            file_bytes: 1 << 20,
        }
    }

    #[test]
    fn one_damaged_copy_is_tolerated_and_two_are_detected() {
        let mut block = header(7).encode();
        assert_eq!(block.len(), 4096);
        assert_eq!(read_block(&block), HeaderBlock::Valid(header(7)));
        block[40] ^= 1;
        assert_eq!(read_block(&block), HeaderBlock::Valid(header(7)));
        block[SECOND_COPY_AT + 3] ^= 1;
        assert_eq!(read_block(&block), HeaderBlock::Damaged);
    }

    #[test]
    fn torn_header_write_leaves_the_old_or_the_new_header() {
        let (old, new) = (header(7).encode(), header(8).encode());
        let mut torn = old.clone();
        torn[..512].copy_from_slice(&new[..512]);
        assert_eq!(read_block(&torn), HeaderBlock::Valid(header(8)));
    }

    #[test]
    fn incomplete_first_header_counts_as_unused() {
        let block = header(1).encode();
        for len in 0..512 {
            let mut torn = vec![0; 4096];
            torn[..len].copy_from_slice(&block[..len]);
            // The last bytes of a copy are zeros, so a long enough prefix is a valid copy.
            assert_ne!(read_block(&torn), HeaderBlock::Damaged);
        }
    }

    #[test]
    fn unused_short_and_newer_blocks_are_distinguished() {
        assert_eq!(read_block(&[0; 4096]), HeaderBlock::Unused);
        assert_eq!(read_block(&[]), HeaderBlock::Unused);
        let newer = FileHeader { version: VERSION + 1, ..header(1) };
        assert_eq!(read_block(&newer.encode()), HeaderBlock::Newer(VERSION + 1));
    }
}
