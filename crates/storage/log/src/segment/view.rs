//! View of a log's segments for readers: created under the lock and read without it.
//!
//! **Invariants**
//! - A result is valid only if the generation of the log is unchanged, because a flush can overwrite
//!   the files after a truncation.
//! - Indexes have no checksums, so an entry is used only if it matches the batch that it names.
//!   Otherwise the search starts earlier in the segment, and the index is rebuilt (`derived`).
//! - No offset is skipped: a gap between batches or segments is corruption. So is a leader epoch
//!   that differs from the epochs of the log. No checksum covers either.
//! - Damage at the end of the last segment fails only the reads that reach it.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use chronik_env::DiskFile;
use chronik_protocol::batch::{BatchHeader, batches, verify_crc};
use chronik_types::Offset;

use crate::derived::Suspect;
use crate::error::{DiskError, ReadError};
use crate::log::leader_epochs::LeaderEpochs;
use crate::log::{Log, WrittenLog};
use crate::mutations;
use crate::read::{FetchedBatches, ReadLimit, split_placeholder};
use crate::segment::active::ActiveSegment;
use crate::segment::offset_index::Entry;
use crate::segment::scan::SegmentScan;
use crate::segment::{Segment, offset_index, path_of, time_index};
use crate::volume::SharedVolume;

/// The entries of a last segment whose state cannot be loaded. Each one is checked before its use.
const ALL_ENTRIES: (u64, u64) = (u64::MAX, u64::MAX);

/// A segment in a view.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ViewedSegment {
    pub(crate) segment: Segment,
    /// The end offset, exclusive.
    pub(crate) end: Offset,
    /// The number of usable offset index and time index entries; `None` in a closed segment.
    entries: Option<(u64, u64)>,
}

impl ViewedSegment {
    /// Whether a later segment exists.
    pub(crate) fn is_closed(&self) -> bool {
        self.entries.is_none()
    }
}

/// The segments of a log at one moment.
pub(crate) struct SegmentView {
    shared: Arc<SharedVolume>,
    dir: Arc<Path>,
    segments: Vec<ViewedSegment>,
    end: Offset,
    epochs: LeaderEpochs,
    index_interval_bytes: u64,
    generation: Arc<AtomicU64>,
    view_generation: u64,
}

impl Log {
    /// The segments from the one that contains `from`. The first call reads the end of the last
    /// segment.
    pub(crate) fn segment_view(&self, from: Offset) -> Result<SegmentView, ReadError> {
        self.segment_view_with(from, |_| ()).map(|(view, ())| view)
    }

    /// As [`Log::segment_view`], with a value that `read` returns under the same lock.
    pub(crate) fn segment_view_with<T>(
        &self,
        from: Offset,
        read: impl Fn(&mut WrittenLog) -> T,
    ) -> Result<(SegmentView, T), ReadError> {
        loop {
            let mut state = self.lock_readable();
            if state.closed {
                return Err(ReadError::Closed);
            }
            if from < state.offsets.start() || from > state.offsets.end() {
                let (start, end) = (state.offsets.start(), state.offsets.end());
                return Err(ReadError::OutOfRange { offset: from, start, end });
            }
            let index_interval_bytes = state.config.index_interval_bytes;
            let epochs = state.epochs.between(from, state.flushed_end());
            let written = state.written.as_mut().ok_or(ReadError::Changed)?;
            let value = read(written);
            let segments = &written.segments;
            let generation = Arc::clone(&written.generation);
            let view_generation = generation.load(Ordering::Acquire);
            let Some(dir) = segments.dir.clone() else { return Err(ReadError::Changed) };
            let Some(last) = segments.list().last().copied() else {
                return Err(ReadError::Changed);
            };
            let end = segments.end();
            let (entries, newest) = match &segments.active {
                Some(active) => {
                    ((active.index_entries, active.time_entries), Some(active.max_timestamp))
                }
                None if written.damage.of_active_in == Some(view_generation) => (ALL_ENTRIES, None),
                None => {
                    drop(state);
                    self.load_active(&dir, &last, end, view_generation)?;
                    continue;
                }
            };
            let first = segments.list().len() - segments.from(from).len();
            let viewed = |(at, segment): (usize, &Segment)| {
                let end = segments.end_of(first + at);
                if segment.base == last.base {
                    let segment = Segment { max_timestamp: newest, ..*segment };
                    return ViewedSegment { segment, end, entries: Some(entries) };
                }
                ViewedSegment { segment: *segment, end, entries: None }
            };
            let segments = segments.from(from).iter().enumerate().map(viewed).collect();
            let shared = Arc::clone(&self.shared);
            let view = SegmentView {
                shared,
                dir,
                segments,
                end,
                epochs,
                index_interval_bytes,
                generation,
                view_generation,
            };
            return Ok((view, value));
        }
    }

    /// The maximum timestamp of a segment in `view`; -1 if no record has a timestamp. The first call
    /// for a segment of an earlier run reads its last batches.
    pub(crate) fn max_timestamp(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
    ) -> Result<i64, ReadError> {
        if let Some(known) = viewed.segment.max_timestamp {
            return Ok(known);
        }
        let read = view.read_max_timestamp(viewed);
        let mut state = self.lock();
        let written = state.written.as_mut().filter(|_| !view.has_changed());
        let written = written.ok_or(ReadError::Changed)?;
        let max_timestamp = read.inspect_err(|error| self.suspect(error))?;
        // A flush can have extended the last segment meanwhile.
        if viewed.is_closed() {
            written.segments.cache_max_timestamp(viewed.segment.base, max_timestamp);
        }
        Ok(max_timestamp)
    }

    /// The time from which the age of a segment counts: its `max_timestamp` or, as in Kafka, the last write of its
    /// file if its records have no timestamps. -1 if it has no records.
    pub(crate) fn age_start(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
        max_timestamp: i64,
    ) -> Result<i64, ReadError> {
        if max_timestamp >= 0 || viewed.segment.bytes == 0 {
            return Ok(max_timestamp);
        }

        let path = path_of(&view.dir, viewed.segment.base, "log");
        let file = self.shared.files.read(&path)?;
        let mut scan = SegmentScan::new(&file, &path, 0, viewed.segment.bytes);
        while let Some((_, header)) = scan.next()? {
            if header.record_count > 0 {
                let modified = file.modified().map_err(DiskError::io(&path))?;
                return Ok(modified.map_or(-1, |time| time.0));
            }
        }
        Ok(-1)
    }

    /// Loads the state of the last segment from its files, unless the log changes meanwhile. Damage is no error,
    /// because only flushes need that state.
    fn load_active(
        &self,
        dir: &Path,
        segment: &Segment,
        end: Offset,
        view_generation: u64,
    ) -> Result<(), DiskError> {
        let loaded = ActiveSegment::load(&self.shared.files, dir, segment, end);
        let mut state = self.lock();
        let Some(written) = &mut state.written else { return Ok(()) };
        let unchanged = written.generation.load(Ordering::Acquire) == view_generation
            && written.segments.active_segment() == Some((segment.base, segment.bytes));
        if !unchanged {
            return Ok(());
        }

        match loaded {
            Ok(active) => written.segments.active = Some(Box::new(active)),
            Err(error) if error.damaged_segment().is_some() => {
                written.damage.of_active_in = Some(view_generation);
                self.suspect(&error);
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl SegmentView {
    pub(crate) fn segments(&self) -> &[ViewedSegment] {
        &self.segments
    }

    pub(crate) fn dir(&self) -> &Arc<Path> {
        &self.dir
    }

    /// The generation of the log in which the segments exist.
    pub(crate) fn generation(&self) -> u64 {
        self.view_generation
    }

    /// The end offset of the last segment.
    pub(crate) fn end(&self) -> Offset {
        self.end
    }

    /// Whether the log was truncated or reset since the view was created, which invalidates results.
    pub(crate) fn has_changed(&self) -> bool {
        self.generation.load(Ordering::Acquire) != self.view_generation
    }

    /// Reads complete batches of one segment, from the one that contains `from`. `None` if the
    /// segment ends before it.
    pub(crate) fn read(
        &self,
        viewed: &ViewedSegment,
        from: Offset,
        limit: &ReadLimit,
    ) -> Result<Option<FetchedBatches>, DiskError> {
        let path = path_of(&self.dir, viewed.segment.base, "log");
        let file = self.shared.files.read(&path)?;
        let mut scan = self.scan_before(&file, &path, viewed, from)?;
        let mut fetched = FetchedBatches::empty(from);
        // A power failure can have left a gap in the index.
        let gap = self.index_interval_bytes.saturating_add(self.shared.options.checkpoint_bytes);
        let next_entry = scan.position().saturating_add(gap);
        let mut is_indexed = true;
        let (at, first) = loop {
            match scan.next()? {
                Some((at, header)) if header.last_offset() >= from => break (at, header),
                Some((at, _)) => is_indexed = at <= next_entry,
                None => return scan.check_end(viewed.end).map(|()| None),
            }
        };
        if !is_indexed && i32::try_from(at).is_ok() {
            self.suspect_indexes(viewed);
        }
        if self.epochs.contradicts(first.leader_epoch, first.last_offset()) {
            return Err(DiskError::corrupt(&path, at, "the leader epoch of the batch is wrong"));
        }
        if first.last_offset() >= limit.end {
            // A damaged last offset looks the same, and its readers would wait for these records forever.
            scan.confirm(at, &first)?;
            return Ok(Some(fetched));
        }
        let first_bytes = first.batch_bytes as usize;
        if !fetched.fits(first_bytes, limit) {
            return Ok(Some(fetched));
        }
        let len = self.read_length(viewed, at, first_bytes, limit.max_bytes)?;
        let mut bytes = file.read_bytes(len, at).map_err(DiskError::io(&path))?;
        let (whole, next) = valid_prefix(&bytes, limit.end, &self.epochs);
        bytes.truncate(whole);
        // Only the returned bytes are counted, and a response can wait for a slow client.
        if whole < len / 2 {
            bytes = Bytes::copy_from_slice(&bytes);
        }
        // The first batch is complete and within the limit, so only corruption leaves no batch.
        let next = next
            .ok_or_else(|| DiskError::corrupt(&path, at, "the checksum of the batch is wrong"))?;
        if let Some(split) = split_placeholder(&first, from) {
            fetched.push(from, first.next_offset(), split);
            bytes = bytes.slice(first_bytes..);
        }
        if !bytes.is_empty() {
            fetched.push(first.base_offset, next, bytes);
        }
        Ok(Some(fetched))
    }

    /// The number of bytes to read from the batch at `at`. With large batches, a read of `max_bytes` would include
    /// much of a batch that does not fit.
    fn read_length(
        &self,
        viewed: &ViewedSegment,
        at: u64,
        first_bytes: usize,
        max_bytes: usize,
    ) -> Result<usize, DiskError> {
        let mut end = at.saturating_add(max_bytes as u64).min(viewed.segment.bytes);
        if end < viewed.segment.bytes && first_bytes as u64 > self.index_interval_bytes {
            let is_before_end =
                |entry: Entry| u64::try_from(entry.position).is_ok_and(|at| at <= end);
            let entry = self.index_entry(viewed, is_before_end)?;
            let indexed = entry.map_or(0, |entry| u64::try_from(entry.position).unwrap_or(0));
            // A batch that starts later than this has its own entry.
            if indexed >= at {
                end = end.min(indexed.saturating_add(self.index_interval_bytes));
            }
        }
        Ok(usize::try_from(end - at).unwrap_or(max_bytes).max(first_bytes))
    }

    /// The first batch that matches, from the one that contains `from`.
    pub(crate) fn find(
        &self,
        viewed: &ViewedSegment,
        from: Offset,
        matches: impl Fn(&BatchHeader) -> bool,
    ) -> Result<Option<(BatchHeader, Vec<u8>)>, DiskError> {
        let path = path_of(&self.dir, viewed.segment.base, "log");
        let file = self.shared.files.read(&path)?;
        let mut scan = self.scan_before(&file, &path, viewed, from)?;
        while let Some((at, header)) = scan.next()? {
            if header.last_offset() >= from && matches(&header) {
                return Ok(Some((header, scan.batch(at, &header)?)));
            }
        }
        scan.check_end(viewed.end).map(|()| None)
    }

    /// The header of the batch that contains `offset`. Damage to its records does not matter.
    fn header_at(
        &self,
        viewed: &ViewedSegment,
        offset: Offset,
    ) -> Result<Option<BatchHeader>, DiskError> {
        let path = path_of(&self.dir, viewed.segment.base, "log");
        let file = self.shared.files.read(&path)?;
        let mut scan = self.scan_before(&file, &path, viewed, offset)?;
        while let Some((_, header)) = scan.next()? {
            if header.last_offset() >= offset {
                return Ok(Some(header));
            }
        }
        scan.check_end(viewed.end).map(|()| None)
    }

    /// Checks that the first segment contains `from`.
    pub(crate) fn check_start(&self, from: Offset) -> Result<(), DiskError> {
        match self.segments.first().filter(|first| first.segment.base > from) {
            Some(first) if !mutations::ignore_segment_gaps() => {
                let path = path_of(&self.dir, first.segment.base, "log");
                Err(DiskError::corrupt(&path, 0, "the segment file before this one is missing"))
            }
            _ => Ok(()),
        }
    }

    /// The maximum timestamp of a segment, from batches with correct checksums: the one that the last
    /// time index entry names, and all later ones.
    pub(crate) fn read_max_timestamp(&self, viewed: &ViewedSegment) -> Result<i64, DiskError> {
        let indexed = self.time_entry(viewed, i64::MAX)?.map_or(-1, |entry| entry.timestamp);
        if mutations::retention_trusts_index() && viewed.is_closed() {
            return Ok(indexed);
        }
        let from = self.offset_before_time(viewed, i64::MAX)?;
        let path = path_of(&self.dir, viewed.segment.base, "log");
        let file = self.shared.files.read(&path)?;
        let mut scan = self.scan_before(&file, &path, viewed, from)?;
        let mut max = -1;
        while let Some((at, header)) = scan.next()? {
            if header.last_offset() >= from {
                scan.batch(at, &header)?;
                max = max.max(header.max_record_timestamp());
            }
        }
        scan.check_end(viewed.end)?;
        if viewed.is_closed() && max != indexed {
            self.suspect_indexes(viewed);
        }
        Ok(max)
    }

    /// An offset at or before all records of the segment with a timestamp of at least `target`.
    pub(crate) fn offset_before_time(
        &self,
        viewed: &ViewedSegment,
        target: i64,
    ) -> Result<Offset, DiskError> {
        let base = viewed.segment.base;
        let Some(entry) = self.time_entry(viewed, target)? else { return Ok(base) };
        let offset = Offset(base.0.saturating_add(entry.offset.into()));
        let is_named = |header: &BatchHeader| {
            header.last_offset() == offset && header.max_timestamp == entry.timestamp
        };
        let is_within = (base..viewed.end).contains(&offset);
        if is_within && self.header_at(viewed, offset)?.as_ref().is_some_and(is_named) {
            return Ok(offset);
        }
        self.suspect_indexes(viewed);
        Ok(base)
    }

    /// See [`time_index::lookup`].
    fn time_entry(
        &self,
        viewed: &ViewedSegment,
        target: i64,
    ) -> Result<Option<time_index::Entry>, DiskError> {
        let path = path_of(&self.dir, viewed.segment.base, "timeindex");
        let file = match self.shared.files.read(&path) {
            Ok(file) => file,
            Err(error) if error.is_not_found() => return Ok(None),
            Err(error) => return Err(error),
        };
        let len = file.len().map_err(DiskError::io(&path))?;
        let in_file = len / time_index::ENTRY_BYTES as u64;
        let entries = viewed.entries.map_or(in_file, |(_, entries)| entries.min(in_file));
        time_index::lookup(&*file, entries, target).map_err(DiskError::io(&path))
    }

    /// A scan of the segment's `file` that starts at or before the batch that contains `from`.
    fn scan_before<'a>(
        &self,
        file: &'a Arc<dyn DiskFile>,
        path: &'a Path,
        viewed: &ViewedSegment,
        from: Offset,
    ) -> Result<SegmentScan<'a>, DiskError> {
        let Segment { base, bytes, .. } = viewed.segment;
        let mut target = from.since(base);
        while let Some(entry) =
            self.index_entry(viewed, |entry| i64::from(entry.offset) <= target)?
        {
            let offset = i64::from(entry.offset);
            if let Some(at) = u64::try_from(entry.position).ok().filter(|at| *at < bytes) {
                let mut scan = SegmentScan::new(file, path, at, bytes);
                match scan.peek() {
                    Ok(Some(first)) if first.last_offset().since(base) == offset => {
                        return Ok(scan);
                    }
                    Ok(_) | Err(DiskError::Corrupt(_)) => {}
                    Err(error) => return Err(error),
                }
            }
            self.suspect_indexes(viewed);
            target = offset - 1;
        }
        Ok(SegmentScan::new(file, path, 0, bytes).starting_at(base))
    }

    /// See [`offset_index::lookup`].
    fn index_entry(
        &self,
        viewed: &ViewedSegment,
        is_before: impl Fn(Entry) -> bool,
    ) -> Result<Option<Entry>, DiskError> {
        let path = path_of(&self.dir, viewed.segment.base, "index");
        let file = match self.shared.files.read(&path) {
            Ok(file) => file,
            Err(error) if error.is_not_found() => return Ok(None),
            Err(error) => return Err(error),
        };
        let len = file.len().map_err(DiskError::io(&path))?;
        let in_file = len / offset_index::ENTRY_BYTES as u64;
        let entries = viewed.entries.map_or(in_file, |(entries, _)| entries.min(in_file));
        offset_index::lookup(&*file, entries, is_before).map_err(DiskError::io(&path))
    }

    fn suspect_indexes(&self, viewed: &ViewedSegment) {
        self.shared.rebuilds.suspect(&self.dir, Suspect::Indexes(viewed.segment.base));
    }
}

/// The length of the complete, valid batches at the start of `bytes` that end below `end`, and the
/// end offset of the last one.
fn valid_prefix(bytes: &[u8], end: Offset, epochs: &LeaderEpochs) -> (usize, Option<Offset>) {
    let (mut valid_bytes, mut next): (_, Option<Offset>) = (0, None);
    for batch in batches(bytes) {
        let Ok((header, slice)) = batch else { break };
        // The checksum does not cover the offsets and the epoch.
        if header.last_offset() >= end
            || next.is_some_and(|next| header.base_offset != next)
            || epochs.contradicts(header.leader_epoch, header.last_offset())
        {
            break;
        }
        // Batches before a corrupt one are returned; a read that starts at the corrupt batch fails.
        // The check takes about 30 ns per KiB.
        if verify_crc(slice).is_err() {
            break;
        }
        valid_bytes += slice.len();
        next = Some(header.next_offset());
    }
    (valid_bytes, next)
}
