//! Reader of the batches of a segment for compaction. It bypasses the page cache, so that it does not
//! evict the data of consumers.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use chronik_env::{DIRECT_ALIGNMENT, Disk, DiskFile};
use chronik_protocol::batch::{BatchHeader, HEADER_BYTES, verify_crc};
use chronik_types::Offset;

use crate::error::DiskError;
use crate::segment::scan::{check_continues, check_end};

/// Reads the batches of one segment for compaction, and bypasses the page cache.
pub(crate) struct SegmentReader {
    path: PathBuf,
    file: Arc<dyn DiskFile>,
    /// The end of the valid batches.
    end: u64,
    position: u64,
    /// The offsets that are not read yet. A rewrite would hide a gap behind a placeholder.
    offsets: Range<Offset>,
    /// Minimum size of a read.
    read_bytes: usize,
    /// The data from `position` on.
    window: Bytes,
}

impl SegmentReader {
    /// Opens a segment file with `bytes` of batches that cover `offsets`.
    pub(crate) fn open(
        disk: &dyn Disk,
        path: &Path,
        bytes: u64,
        offsets: Range<Offset>,
        read_bytes: usize,
    ) -> Result<Self, DiskError> {
        let file = disk.open_uncached(path).map_err(DiskError::io(path))?;
        Ok(Self {
            path: path.to_owned(),
            file,
            end: bytes,
            position: 0,
            offsets,
            read_bytes,
            window: Bytes::new(),
        })
    }

    /// The next batch; `None` at the end of the segment.
    pub(crate) fn next(&mut self) -> Result<Option<(BatchHeader, Bytes)>, DiskError> {
        let passed = Some(self.offsets.start);
        if self.position >= self.end {
            return check_end(&self.path, self.end, passed, self.offsets.end).map(|()| None);
        }
        self.fill(HEADER_BYTES)?;
        let corrupt = |why| DiskError::corrupt(&self.path, self.position, why);
        let header =
            BatchHeader::parse(&self.window).map_err(|_| corrupt("invalid batch header"))?;
        let bytes = header.batch_bytes as usize;
        if self.position + bytes as u64 > self.end {
            return Err(corrupt("the batch extends beyond the end of the segment"));
        }
        check_continues(&self.path, self.position, passed, &header)?;
        self.fill(bytes)?;
        if self.window.len() < bytes {
            return Err(DiskError::corrupt(&self.path, self.position, "the file is too short"));
        }
        let batch = self.window.split_to(bytes);
        // The records get a new checksum when they are rewritten.
        verify_crc(&batch).map_err(|_| {
            DiskError::corrupt(&self.path, self.position, "the checksum of the batch is wrong")
        })?;
        self.position += bytes as u64;
        self.offsets.start = header.next_offset();
        Ok(Some((header, batch)))
    }

    /// Reads until the window has `bytes`, or the file ends.
    fn fill(&mut self, bytes: usize) -> Result<(), DiskError> {
        let carried = std::mem::take(&mut self.window);
        if carried.len() >= bytes {
            self.window = carried;
            return Ok(());
        }
        // Earlier reads ended at an aligned position, or at the end of the file.
        let from = self.position + carried.len() as u64;
        let missing =
            (bytes - carried.len()).max(self.read_bytes).next_multiple_of(DIRECT_ALIGNMENT);
        // The carried bytes end at an aligned address, where the read begins.
        let padding = carried.len().next_multiple_of(DIRECT_ALIGNMENT) - carried.len();
        let total = padding + carried.len() + missing;
        let mut memory = vec![0; total + DIRECT_ALIGNMENT];
        let aligned = memory.as_ptr().align_offset(DIRECT_ALIGNMENT).min(DIRECT_ALIGNMENT);
        let start = aligned + padding;
        let mut filled = 0;
        if let Some(view) = memory.get_mut(start..aligned + total) {
            let (head, rest) = view.split_at_mut(carried.len());
            head.copy_from_slice(&carried);
            filled = self.file.read_at(rest, from).map_err(DiskError::io(&self.path))?;
        }
        self.window = Bytes::from(memory).slice(start..start + carried.len() + filled);
        Ok(())
    }
}
