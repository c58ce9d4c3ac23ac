//! Scan of a segment file: reads the headers of its batches.
//!
//! **Invariant:** each batch starts where the previous one ends. No checksum covers the base offset, so
//! this is its only check.

use std::cmp::Ordering;
use std::path::Path;
use std::sync::Arc;

use chronik_env::DiskFile;
use chronik_protocol::batch::{BatchHeader, HEADER_BYTES, verify_crc};
use chronik_types::Offset;

use crate::error::DiskError;
use crate::mutations;

/// Bytes per read: about the distance between two index entries.
const READ_BYTES: u64 = 16 << 10;

/// A scan of the batch headers in `[position, end)` of a file.
pub(crate) struct SegmentScan<'a> {
    file: &'a Arc<dyn DiskFile>,
    path: &'a Path,
    position: u64,
    end: u64,
    /// The end offset of the last batch.
    passed: Option<Offset>,
    buffer: Vec<u8>,
    buffer_at: u64,
}

impl<'a> SegmentScan<'a> {
    pub(crate) fn new(
        file: &'a Arc<dyn DiskFile>,
        path: &'a Path,
        position: u64,
        end: u64,
    ) -> Self {
        Self { file, path, position, end, passed: None, buffer: Vec::new(), buffer_at: position }
    }

    /// The next batch header and its position; `None` at the end.
    pub(crate) fn next(&mut self) -> Result<Option<(u64, BatchHeader)>, DiskError> {
        if self.position == self.end {
            return Ok(None);
        }
        let at = self.position;
        if !self.has_header() {
            self.fill()?;
        }
        let skip = usize::try_from(at - self.buffer_at).unwrap_or(usize::MAX);
        let bytes = self.buffer.get(skip..).unwrap_or_default();
        let header = BatchHeader::parse(bytes)
            .map_err(|_| DiskError::corrupt(self.path, at, "invalid batch header"))?;
        let next = at.saturating_add(u64::from(header.batch_bytes));
        if next > self.end {
            return Err(DiskError::corrupt(
                self.path,
                at,
                "the batch extends beyond the end of the segment",
            ));
        }
        check_continues(self.path, at, self.passed, &header)?;
        self.passed = Some(header.next_offset());
        self.position = next;
        Ok(Some((at, header)))
    }

    /// The header that [`SegmentScan::next`] returns next.
    pub(crate) fn peek(&mut self) -> Result<Option<BatchHeader>, DiskError> {
        let before = (self.position, self.passed);
        let header = self.next()?.map(|(_, header)| header);
        (self.position, self.passed) = before;
        Ok(header)
    }

    /// The position of the next batch.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Requires the next batch to start at `offset`.
    pub(crate) fn starting_at(self, offset: Offset) -> Self {
        Self { passed: Some(offset), ..self }
    }

    /// Checks, after the last batch, that the segment ends at `end`.
    pub(crate) fn check_end(&self, end: Offset) -> Result<(), DiskError> {
        check_end(self.path, self.end, self.passed, end)
    }

    /// Reads the complete batch that [`SegmentScan::next`] has returned, and checks its checksum.
    pub(crate) fn batch(&self, at: u64, header: &BatchHeader) -> Result<Vec<u8>, DiskError> {
        let mut bytes = vec![0; header.batch_bytes as usize];
        self.file.read_exact_at(&mut bytes, at).map_err(DiskError::io(self.path))?;
        verify_crc(&bytes)
            .map_err(|_| DiskError::corrupt(self.path, at, "the checksum of the batch is wrong"))?;
        Ok(bytes)
    }

    /// Checks the length and the last offset in the header that [`SegmentScan::next`] has returned. The next header
    /// confirms both, and so does the checksum.
    pub(crate) fn confirm(&mut self, at: u64, header: &BatchHeader) -> Result<(), DiskError> {
        match self.peek() {
            Ok(Some(_)) => Ok(()),
            Ok(None) | Err(_) => self.batch(at, header).map(drop),
        }
    }

    fn has_header(&self) -> bool {
        let buffered = self.buffer_at + self.buffer.len() as u64;
        self.position >= self.buffer_at && self.position + HEADER_BYTES as u64 <= buffered
    }

    fn fill(&mut self) -> Result<(), DiskError> {
        let bytes = (self.end - self.position).min(READ_BYTES);
        self.buffer.resize(usize::try_from(bytes).unwrap_or(0), 0);
        let read = self.file.read_at(&mut self.buffer, self.position);
        let read = read.map_err(DiskError::io(self.path))?;
        self.buffer.truncate(read);
        self.buffer_at = self.position;
        Ok(())
    }
}

/// Checks that the batch at position `at` starts at the end offset of the previous one, if that is known.
pub(crate) fn check_continues(
    path: &Path,
    at: u64,
    passed: Option<Offset>,
    header: &BatchHeader,
) -> Result<(), DiskError> {
    let why = match passed.map(|passed| header.base_offset.cmp(&passed)) {
        Some(Ordering::Less) => "the base offset is lower than the previous offset",
        Some(Ordering::Greater) => "the base offset is higher than the next offset",
        Some(Ordering::Equal) | None => return Ok(()),
    };
    Err(DiskError::corrupt(path, at, why))
}

/// Checks that the last batch of a file with `bytes` ends at `end`, where the next segment starts.
pub(crate) fn check_end(
    path: &Path,
    bytes: u64,
    passed: Option<Offset>,
    end: Offset,
) -> Result<(), DiskError> {
    if passed == Some(end) || mutations::ignore_segment_gaps() {
        return Ok(());
    }
    let why = "records are missing: the file is cut short, or the next segment file is missing";
    Err(DiskError::corrupt(path, bytes, why))
}
