//! Scan of a segment that continues after damage.
//!
//! **Invariant:** the results cover the offsets and the bytes of the segment once, in order.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use chronik_env::{DiskFile, OpenMode};
use chronik_protocol::batch::{BatchHeader, HEADER_BYTES, verify_crc};
use chronik_types::{LeaderEpoch, Offset};

use crate::error::{DiskError, ReadError};
use crate::log::Log;
use crate::segment::path_of;

/// Bytes per read.
pub(super) const READ_BYTES: u64 = if cfg!(test) { 1 << 10 } else { 1 << 20 };
/// The unit in which a disk fails to read.
const SECTOR_BYTES: usize = 4 << 10;
/// A larger batch is read only if another one follows it, because its length can be damaged.
const LARGE_BATCH_BYTES: u64 = 16 << 20;

/// A segment, or the offsets before the first one if its predecessor is missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) offsets: Range<Offset>,
    /// `None` for the offsets before the first segment.
    pub(super) bytes: Option<u64>,
    pub(super) is_active: bool,
}

/// The flushed part of a log at one moment. Unlike a `SegmentView`, it needs no intact file.
#[derive(Clone)]
pub(super) struct FlushedLog {
    pub(super) dir: Arc<Path>,
    pub(super) start: Offset,
    pub(super) extents: Arc<[Extent]>,
    generation: u64,
    epochs: Arc<[(LeaderEpoch, Offset)]>,
}

impl Log {
    /// `None` if the log has no segment.
    pub(super) fn flushed(&self) -> Result<Option<FlushedLog>, ReadError> {
        let state = self.lock_readable();
        if state.closed {
            return Err(ReadError::Closed);
        }
        let Some(written) = &state.written else { return Ok(None) };
        let segments = &written.segments;
        let start = state.offsets.start();
        let list = segments.list();
        let (Some(dir), Some(first)) = (&segments.dir, list.first()) else { return Ok(None) };

        let mut extents = Vec::with_capacity(list.len() + 1);
        if start < first.base {
            extents.push(Extent { offsets: start..first.base, bytes: None, is_active: false });
        }
        for (index, segment) in list.iter().enumerate() {
            extents.push(Extent {
                offsets: segment.base..segments.end_of(index),
                bytes: Some(segment.bytes),
                is_active: index + 1 == list.len(),
            });
        }

        Ok(Some(FlushedLog {
            dir: Arc::clone(dir),
            start,
            extents: extents.into(),
            generation: written.generation.load(Ordering::Acquire),
            epochs: state.epochs.entries().into(),
        }))
    }
}

impl FlushedLog {
    /// Whether the files of `earlier` still exist with their content, in the same directory.
    pub(super) fn continues(&self, earlier: &Self) -> bool {
        self.generation == earlier.generation && self.dir == earlier.dir
    }

    /// The extents from the one that contains `offset`, or all if it is below the first.
    pub(super) fn from(&self, offset: Offset) -> &[Extent] {
        let after = self.extents.partition_point(|extent| extent.offsets.start <= offset);
        self.extents.get(after.saturating_sub(1)..).unwrap_or_default()
    }

    /// The leader epoch of `offset` if it is known, and the start of the next epoch.
    pub(super) fn epoch_at(&self, offset: Offset) -> (Option<LeaderEpoch>, Option<Offset>) {
        let next = self.epochs.partition_point(|(_, start)| *start <= offset);
        let current = next.checked_sub(1).and_then(|index| self.epochs.get(index));
        (current.map(|(epoch, _)| *epoch), self.epochs.get(next).map(|(_, start)| *start))
    }

    /// Whether a batch has the leader epoch of its offsets.
    pub(super) fn has_epoch_of(&self, header: &BatchHeader) -> bool {
        self.epoch_at(header.last_offset()).0.is_none_or(|epoch| epoch == header.leader_epoch)
    }
}

/// A part of a segment.
pub(super) enum Part {
    Intact(BatchHeader, Bytes),
    /// Either range can be empty.
    Damaged {
        offsets: Range<Offset>,
        bytes: Range<u64>,
    },
}

/// Divides a segment into intact batches and the damaged parts between them.
pub(super) struct DamageScan {
    pub(super) path: PathBuf,
    log: FlushedLog,
    file: Option<Arc<dyn DiskFile>>,
    file_bytes: u64,
    /// The positions and offsets that are not scanned yet.
    positions: Range<u64>,
    offsets: Range<Offset>,
    /// The file is missing, and no part has shown it yet.
    is_missing: bool,
    /// The result of the last read, which began at the position `window_at`.
    window: Bytes,
    window_at: u64,
}

impl DamageScan {
    /// Opens the file by its name: an open file can have been removed or replaced.
    pub(super) fn open(
        log: &Log,
        flushed: &FlushedLog,
        extent: &Extent,
    ) -> Result<Self, DiskError> {
        let path = path_of(&flushed.dir, extent.offsets.start, "log");
        let opened = extent.bytes.map(|_| log.shared.env.disk.open(&path, OpenMode::READ));
        let file = match opened.transpose().map_err(DiskError::io(&path)) {
            Err(error) if error.damaged_segment().is_some() => None,
            opened => opened?,
        };

        let file_bytes = file.as_ref().map_or(Ok(0), |file| file.len());
        Ok(Self {
            file_bytes: file_bytes.map_err(DiskError::io(&path))?,
            is_missing: file.is_none(),
            positions: 0..extent.bytes.unwrap_or(0),
            offsets: extent.offsets.clone(),
            log: flushed.clone(),
            window: Bytes::new(),
            window_at: 0,
            file,
            path,
        })
    }

    /// Continues at `position`, where a batch starts.
    pub(super) fn skip_to(&mut self, position: u64) -> Result<(), DiskError> {
        if let Some(header) = self.header_at(position)? {
            self.positions.start = position;
            self.offsets.start = header.base_offset;
        }
        Ok(())
    }

    /// Continues where the scan `earlier` of the same segment has ended.
    pub(super) fn after(mut self, earlier: &Extent) -> Self {
        self.positions.start = earlier.bytes.unwrap_or(0);
        self.offsets.start = earlier.offsets.end;
        self.is_missing = false;
        self
    }

    /// The position of the next part.
    pub(super) fn position(&self) -> u64 {
        self.positions.start
    }

    /// The next part; `None` at the end.
    pub(super) fn next(&mut self) -> Result<Option<Part>, DiskError> {
        let at = self.positions.start;
        let from = self.offsets.start;
        let is_missing = std::mem::take(&mut self.is_missing);
        if self.positions.is_empty() && self.offsets.is_empty() && !is_missing {
            return Ok(None);
        }

        let first = self.header_at(at)?;
        if let Some(header) = first.filter(|header| header.base_offset == from)
            && let Some(batch) = self.intact(at, &header)?
        {
            self.positions.start += batch.len() as u64;
            self.offsets.start = header.next_offset();
            return Ok(Some(Part::Intact(header, batch)));
        }

        let next_intact = self.search(first)?;
        let (position, offset) = next_intact.unwrap_or((self.positions.end, self.offsets.end));
        self.positions.start = position;
        self.offsets.start = offset;
        let bytes = at.min(self.file_bytes)..position.min(self.file_bytes);
        Ok(Some(Part::Damaged { offsets: from..offset, bytes }))
    }

    /// The position and base offset of the first intact batch after the damage at the current position.
    fn search(&mut self, damaged: Option<BatchHeader>) -> Result<Option<(u64, Offset)>, DiskError> {
        let from = self.positions.start;
        let offset = self.offsets.start;

        // If only the records of a batch are damaged, its header shows where the next batch begins.
        if let Some(damaged) = damaged {
            let at = from + u64::from(damaged.batch_bytes);
            let next = Offset(offset.0.saturating_add(i64::from(damaged.last_offset_delta) + 1));
            if let Some(header) = self.header_at(at)?.filter(|header| header.base_offset == next)
                && next > offset
                && self.intact(at, &header)?.is_some()
            {
                return Ok(Some((at, next)));
            }
        }

        // Otherwise the next batch can begin at any byte.
        let end = self.positions.end.min(self.file_bytes);
        for at in from..end {
            let Some(header) = self.header_at(at)? else { continue };
            // No checksum covers the base offset, and a record can contain a batch. The next header
            // contradicts both.
            if self.offsets.contains(&header.base_offset)
                && self.is_followed(at, &header)?
                && self.intact(at, &header)?.is_some()
            {
                return Ok(Some((at, header.base_offset)));
            }
        }
        Ok(None)
    }

    /// Whether the file ends after this batch, or continues with later offsets.
    fn is_followed(&mut self, at: u64, header: &BatchHeader) -> Result<bool, DiskError> {
        let next = at + u64::from(header.batch_bytes);
        let is_last = next + HEADER_BYTES as u64 > self.positions.end.min(self.file_bytes);
        let follows = |next: BatchHeader| next.base_offset >= header.next_offset();
        Ok(is_last || self.header_at(next)?.is_some_and(follows))
    }

    /// The batch at `at`, if it is intact except possibly for its base offset.
    fn intact(&mut self, at: u64, header: &BatchHeader) -> Result<Option<Bytes>, DiskError> {
        let bytes = u64::from(header.batch_bytes);
        let fits = at + bytes <= self.positions.end
            && header.last_offset_delta >= 0
            && header.next_offset() <= self.offsets.end;
        if !fits
            || !self.log.has_epoch_of(header)
            || (bytes > LARGE_BATCH_BYTES && !self.is_followed(at, header)?)
        {
            return Ok(None);
        }

        let range = self.fill(at, bytes)?;
        let batch = self.window.slice(range);
        Ok(verify_crc(&batch).is_ok().then_some(batch))
    }

    fn header_at(&mut self, at: u64) -> Result<Option<BatchHeader>, DiskError> {
        let range = self.fill(at, HEADER_BYTES as u64)?;
        Ok(self.window.get(range).and_then(|bytes| BatchHeader::parse(bytes).ok()))
    }

    /// Up to `bytes` from `at`; fewer at the end of the file.
    pub(super) fn read(&mut self, at: u64, bytes: u64) -> Result<Bytes, DiskError> {
        self.fill(at, bytes).map(|range| self.window.slice(range))
    }

    /// Reads up to `bytes` from `at` into the window. Returns their place in it.
    fn fill(&mut self, at: u64, bytes: u64) -> Result<Range<usize>, DiskError> {
        let file_end = self.file_bytes.min(self.positions.end);
        let end = (at + bytes).min(file_end);
        let Some(file) = &self.file else { return Ok(0..0) };
        if at >= end {
            return Ok(0..0);
        }

        if at < self.window_at || end > self.window_at + self.window.len() as u64 {
            let len = ((at + READ_BYTES).clamp(end, file_end) - at) as usize;
            self.window = match file.read_bytes(len, at).map_err(DiskError::io(&self.path)) {
                Err(error) if error.damaged_segment().is_some() => readable(&**file, at, len),
                read => read?,
            };
            self.window_at = at;
        }
        Ok((at - self.window_at) as usize..(end - self.window_at) as usize)
    }
}

/// The bytes from `at`, with zeros for the sectors that cannot be read.
fn readable(file: &dyn DiskFile, at: u64, len: usize) -> Bytes {
    let mut bytes = vec![0; len];
    let first = (SECTOR_BYTES - (at % SECTOR_BYTES as u64) as usize).min(len);
    let (head, rest) = bytes.split_at_mut(first);

    let mut position = at;
    for sector in std::iter::once(head).chain(rest.chunks_mut(SECTOR_BYTES)) {
        if file.read_exact_at(sector, position).is_err() {
            sector.fill(0);
        }
        position += sector.len() as u64;
    }
    bytes.into()
}
