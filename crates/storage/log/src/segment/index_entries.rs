//! Valid entries of a segment's offset index.
//!
//! **Invariants**: the position of the last valid entry is that of the batch with its offset. An
//! aborted flush can leave damaged entries with plausible values. All entries before a valid one
//! are valid, because a completed flush wrote them.

use std::path::Path;

use chronik_types::Offset;

use crate::error::DiskError;
use crate::segment::active::read_index;
use crate::segment::offset_index::{ENTRY_BYTES, Entry, valid_prefix};
use crate::segment::scan::SegmentScan;
use crate::segment::{Segment, path_of};
use crate::volume::open_files::OpenFiles;

/// The number of valid entries of `segment` below `end`, and the last of them.
pub(crate) fn below(
    files: &OpenFiles,
    dir: &Path,
    segment: &Segment,
    end: Offset,
) -> Result<(u64, Option<Entry>), DiskError> {
    let bytes = read_index(files, &path_of(dir, segment.base, "index"))?;
    let relative_end = end.since(segment.base).max(0);
    let mut index = bytes.as_slice();
    loop {
        let (count, last) = valid_prefix(index, segment.bytes, relative_end);
        let Some(entry) = last else { return Ok((0, None)) };
        if matches_batch(files, dir, segment, &entry)? {
            return Ok((count, last));
        }
        let before = usize::try_from(count.saturating_sub(1)).unwrap_or(0) * ENTRY_BYTES;
        index = index.get(..before).unwrap_or_default();
    }
}

/// Whether the batch at the position of the entry has the offset of the entry.
fn matches_batch(
    files: &OpenFiles,
    dir: &Path,
    segment: &Segment,
    entry: &Entry,
) -> Result<bool, DiskError> {
    let path = path_of(dir, segment.base, "log");
    let file = files.read(&path)?;
    let at = u64::try_from(entry.position).unwrap_or(0);
    match SegmentScan::new(&file, &path, at, segment.bytes).next() {
        Ok(found) => Ok(found.is_some_and(|(_, header)| {
            header.last_offset().since(segment.base) == i64::from(entry.offset)
        })),
        Err(DiskError::Corrupt(_)) => Ok(false),
        Err(error) => Err(error),
    }
}
