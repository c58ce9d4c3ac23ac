//! The parts of a file that are in memory.

use std::ops::Range;

use bytes::{Buf as _, Bytes};
use parquet::errors::ParquetError;
use parquet::file::reader::{ChunkReader, Length};

/// Ranges of one file.
#[derive(Default)]
pub struct Downloaded(Vec<Placed>);

impl Downloaded {
    /// Adds the bytes at this position.
    pub fn add(&mut self, start: u64, bytes: Bytes) {
        self.0.push(Placed { start, bytes });
    }

    /// `None` unless one part has the whole range.
    #[must_use]
    pub fn get(&self, range: &Range<u64>) -> Option<Bytes> {
        self.0.iter().find_map(|part| part.slice(range))
    }
}

/// Bytes of a file, with the position of the first.
pub(super) struct Placed {
    pub start: u64,
    pub bytes: Bytes,
}

impl Placed {
    fn slice(&self, range: &Range<u64>) -> Option<Bytes> {
        let is_inside =
            self.start <= range.start && range.start <= range.end && range.end <= self.len();
        if !is_inside {
            return None;
        }
        Some(
            self.bytes
                .slice((range.start - self.start) as usize..(range.end - self.start) as usize),
        )
    }
}

impl Length for Placed {
    /// The position after the last byte, because readers use the positions in the whole file.
    fn len(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }
}

impl ChunkReader for Placed {
    type T = bytes::buf::Reader<Bytes>;

    fn get_read(&self, start: u64) -> Result<Self::T, ParquetError> {
        self.get_bytes(start, self.len().saturating_sub(start) as usize).map(Bytes::reader)
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes, ParquetError> {
        self.slice(&(start..start.saturating_add(length as u64)))
            .ok_or_else(|| ParquetError::EOF("a page leaves its chunk".to_owned()))
    }
}
