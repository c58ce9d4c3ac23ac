//! The index of the keys in a file: sorted entries in blocks, then a directory of the blocks.
//!
//! It lies between the last row group and the footer, where readers of Parquet do not look. So it is stored, checked
//! and deleted with its file, and needs no recovery of its own.

use std::io;
use std::ops::{Range, RangeInclusive};

use super::KeyHash;
use crate::{Error, Result};

const ENTRY_BYTES: usize = 16;
const BLOCK_ENTRIES: usize = 256;
const BLOCK_BYTES: usize = ENTRY_BYTES * BLOCK_ENTRIES;
/// The first 8 bytes of a block, and its CRC.
const DIRECTORY_ENTRY_BYTES: usize = 12;
/// A request costs more than this many further bytes.
const GAP_BYTES_MAX: u64 = 128 << 10;
const LOW_24_BITS: u32 = (1 << 24) - 1;
/// Keeps the position of a row within its 24 bits.
pub(crate) const ROWS_MAX: usize = 1 << 23;

/// The hash of a key, then the partition of its record and the position of its row, with 24 bits each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IndexEntry(u128);

impl IndexEntry {
    pub fn new(hash: KeyHash, partition: i32, row: u64) -> Self {
        assert!(row <= LOW_24_BITS.into(), "rounds and rewrites limit the rows of a keyed file");
        let key = u128::from(hash.high) << 16 | u128::from(hash.low);
        let partition = partition.cast_unsigned() & LOW_24_BITS;
        Self(key << 48 | u128::from(partition) << 24 | u128::from(row))
    }

    pub fn hash(self) -> KeyHash {
        KeyHash { high: (self.0 >> 64) as u64, low: (self.0 >> 48) as u16 }
    }

    pub fn partition(self) -> i32 {
        ((self.0 >> 24) as u32 & LOW_24_BITS).cast_signed()
    }

    pub fn row(self) -> u64 {
        (self.0 as u32 & LOW_24_BITS).into()
    }
}

/// The place of an index, which the footer has as text.
#[derive(Clone, Copy, Debug)]
pub struct IndexLocation {
    start: u64,
    entries: u64,
    directory_crc: u32,
}

impl IndexLocation {
    /// Writes an index that begins at this position of its file.
    pub(crate) fn write(
        mut entries: Vec<IndexEntry>,
        start: u64,
        mut out: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<Self> {
        entries.sort_unstable();
        let mut directory = Vec::new();
        for block in entries.chunks(BLOCK_ENTRIES) {
            let bytes: Vec<u8> = block.iter().flat_map(|entry| entry.0.to_be_bytes()).collect();
            directory.extend(bytes.iter().take(8));
            directory.extend(chronik_types::crc32c(&bytes).to_be_bytes());
            out(&bytes)?;
        }

        out(&directory)?;
        Ok(Self {
            start,
            entries: entries.len() as u64,
            directory_crc: chronik_types::crc32c(&directory),
        })
    }

    pub(crate) fn text(&self) -> String {
        format!("{} {} {}", self.start, self.entries, self.directory_crc)
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(' ');
        Some(Self {
            start: parts.next()?.parse().ok()?,
            entries: parts.next()?.parse().ok()?,
            directory_crc: parts.next()?.parse().ok()?,
        })
    }

    pub(crate) fn blocks(&self) -> Range<u64> {
        self.start..self.start + self.entries * ENTRY_BYTES as u64
    }

    /// The bytes for [`KeyIndex::read`].
    #[must_use]
    pub fn directory(&self) -> Range<u64> {
        let start = self.blocks().end;
        start..start + self.entries.div_ceil(BLOCK_ENTRIES as u64) * DIRECTORY_ENTRY_BYTES as u64
    }
}

/// The directory of an index. It takes about a byte for 16 keys.
#[derive(Debug)]
pub struct KeyIndex {
    location: IndexLocation,
    directory: Vec<DirectoryEntry>,
}

#[derive(Debug)]
struct DirectoryEntry {
    /// [`KeyHash::high`] of the first entry of the block.
    first_hash: u64,
    crc: u32,
}

/// A block, as the directory describes it.
pub(crate) struct Block {
    pub bytes: Range<u64>,
    /// The bounds of [`KeyHash::high`]. The entries of one key can continue in the next block.
    pub hashes: RangeInclusive<u64>,
    crc: u32,
}

impl KeyIndex {
    /// Checks and decodes a directory.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn read(location: IndexLocation, bytes: &[u8]) -> Result<Self> {
        if chronik_types::crc32c(bytes) != location.directory_crc {
            return Err(Error::Checksum);
        }

        let entry = |bytes: &[u8]| {
            Some(DirectoryEntry {
                first_hash: u64::from_be_bytes(*bytes.first_chunk()?),
                crc: u32::from_be_bytes(*bytes.last_chunk()?),
            })
        };
        let directory = bytes.chunks(DIRECTORY_ENTRY_BYTES).map(entry).collect::<Option<_>>();
        Ok(Self { location, directory: directory.ok_or(Error::Malformed)? })
    }

    pub(crate) fn blocks(&self) -> impl Iterator<Item = Block> {
        let all = self.location.blocks();
        self.directory.iter().enumerate().map(
            move |(number, &DirectoryEntry { first_hash, crc })| {
                let start = all.start + (number * BLOCK_BYTES) as u64;
                let last_hash =
                    self.directory.get(number + 1).map_or(u64::MAX, |next| next.first_hash);
                Block {
                    bytes: start..all.end.min(start + BLOCK_BYTES as u64),
                    hashes: first_hash..=last_hash,
                    crc,
                }
            },
        )
    }
}

impl Block {
    pub fn entries(&self, bytes: &[u8]) -> Result<impl Iterator<Item = IndexEntry>> {
        if chronik_types::crc32c(bytes) != self.crc {
            return Err(Error::Checksum);
        }
        Ok(bytes.as_chunks().0.iter().map(|entry| IndexEntry(u128::from_be_bytes(*entry))))
    }
}

/// Joins sorted ranges that are close to each other.
pub(crate) fn coalesce(ranges: impl Iterator<Item = Range<u64>>) -> Vec<Range<u64>> {
    let mut joined: Vec<Range<u64>> = Vec::new();
    for range in ranges {
        match joined.last_mut() {
            Some(last) if range.start <= last.end + GAP_BYTES_MAX => {
                last.end = last.end.max(range.end)
            }
            _ => joined.push(range),
        }
    }
    joined
}
