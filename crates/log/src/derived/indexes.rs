//! Check and rebuild of the offset index and the time index of a segment.

use std::path::Path;

use chronik_types::Offset;

use crate::config::LogConfig;
use crate::error::{DiskError, ReadError};
use crate::log::Log;
use crate::segment::active::{ActiveSegment, SegmentWrite};
use crate::segment::scan::SegmentScan;
use crate::segment::view::{SegmentView, ViewedSegment};
use crate::segment::{offset_index, path_of, time_index};

/// The indexes that a flush would write for the batches that were read, and a comparison with the
/// stored ones. Intact indexes can differ: after a change of `index.interval.bytes`, or a truncation.
struct DerivedIndexes<'a> {
    config: &'a LogConfig,
    /// Whether the checksums of the batches are checked.
    verifies: bool,
    segment: ActiveSegment,
    write: SegmentWrite,
    end: Offset,
    has_transactions: bool,
    /// The stored entries that no batch has matched yet.
    unmatched: [&'a [u8]; 2],
    /// The position in the last matched entry of the offset index, and that of the last batch.
    positions: (u64, u64),
    /// The last matched entry of the time index.
    matched_time: [u8; time_index::ENTRY_BYTES],
    /// The position from which a power failure can have removed entries, and whether each index is intact before it.
    unsynced: Option<(u64, [bool; 2])>,
}

impl<'a> DerivedIndexes<'a> {
    fn new(base: Offset, config: &'a LogConfig, stored: &'a [Vec<u8>; 2], verifies: bool) -> Self {
        let mut segment = ActiveSegment::create(base);
        let write = segment.begin_write(true);
        let unmatched = stored.each_ref().map(Vec::as_slice);
        let end = base;
        let has_transactions = false;
        let positions = (0, 0);
        let matched_time = Default::default();
        let unsynced = None;
        Self {
            config,
            verifies,
            segment,
            write,
            end,
            has_transactions,
            unmatched,
            positions,
            matched_time,
            unsynced,
        }
    }

    /// Reads the further batches of the segment, which has `bytes` and ends at `end`.
    fn extend(&mut self, log: &Log, dir: &Path, bytes: u64, end: Offset) -> Result<(), DiskError> {
        let base = self.segment.base;
        let path = path_of(dir, base, "log");
        let file = log.shared.files.read(&path)?;
        let mut scan =
            SegmentScan::new(&file, &path, self.segment.bytes, bytes).starting_at(self.end);
        while let Some((at, header)) = scan.next()? {
            if self.verifies {
                scan.batch(at, &header)?;
            }
            self.segment.add_header(&mut self.write, &header, self.config);
            self.has_transactions |= header.attributes.is_transactional();
            let offset = i32::try_from(header.last_offset().since(base)).unwrap_or(-1);
            let entry = offset_index::Entry { offset, position: i32::try_from(at).unwrap_or(-1) };
            let [index, time] = &mut self.unmatched;
            if let Some(rest) = index.strip_prefix(&entry.encode()) {
                *index = rest;
                self.positions.0 = at;
            }
            let entry = self.segment.time_entry().encode();
            if let Some(rest) = time.strip_prefix(&entry) {
                *time = rest;
                self.matched_time = entry;
            }
            self.positions.1 = at;
            if let Some((from, _)) = self.unsynced.filter(|(from, _)| self.segment.bytes <= *from) {
                let has_times = self.matched_time.as_slice() >= self.last_time();
                self.unsynced = Some((from, [self.has_last_positions(), has_times]));
            }
        }
        self.end = end;
        scan.check_end(end)
    }

    /// The content of both files.
    fn finish(&mut self, is_closed: bool) -> [&[u8]; 2] {
        if is_closed {
            self.segment.finish(&mut self.write);
        }
        [&self.write.index, &self.write.time]
    }

    /// Whether each stored index has an entry that matches no batch, or ends too early.
    fn damaged(&self, [_, stored_time]: &[Vec<u8>; 2]) -> [bool; 2] {
        let [index, time] = self.unmatched;
        let [has_positions, has_times] = self.unsynced.map_or([false; 2], |(_, intact)| intact);
        [
            !has_positions && (!index.is_empty() || !self.has_last_positions()),
            !has_times && (!time.is_empty() || !stored_time.ends_with(self.last_time())),
        ]
    }

    fn has_last_positions(&self) -> bool {
        let (indexed, last) = self.positions;
        last - indexed <= self.config.index_interval_bytes
    }

    /// The last derived entry of the time index. Encoded entries have the order of their timestamps.
    fn last_time(&self) -> &[u8] {
        self.write.time.rchunks(time_index::ENTRY_BYTES).next().unwrap_or_default()
    }
}

impl Log {
    /// Returns the number of damaged files, and whether the segment has a transactional batch.
    pub(super) fn check_indexes(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
    ) -> Result<(usize, bool), ReadError> {
        let shared = &self.shared;
        let dir = view.dir();
        let base = viewed.segment.base;
        let config = self.config();
        let paths = ["index", "timeindex"].map(|suffix| path_of(dir, base, suffix));
        let stored = paths.each_ref().map(|path| shared.read_derived(path));
        let mut derived = DerivedIndexes::new(base, &config, &stored, false);
        let bytes = viewed.segment.bytes;
        let unsynced = bytes.checked_rem(shared.options.checkpoint_bytes);
        derived.unsynced =
            unsynced.filter(|_| !viewed.is_closed()).map(|unsynced| (bytes - unsynced, [true; 2]));
        derived.extend(self, dir, viewed.segment.bytes, viewed.end)?;
        if derived.finish(viewed.is_closed()) == stored {
            // A reader can have a handle of a file that was replaced.
            paths.iter().for_each(|path| shared.files.forget(path));
            return Ok((0, derived.has_transactions));
        }
        let damaged = derived.damaged(&stored);
        let mut derived = DerivedIndexes::new(base, &config, &stored, true);
        derived.extend(self, dir, viewed.segment.bytes, viewed.end)?;

        let _files = self.lock_viewed_files(view)?;
        let current = self.if_unchanged(view, |written| written.segments.find(base))?;
        let (segment, end, is_closed) = current.ok_or(ReadError::Changed)?;
        derived.extend(self, dir, segment.bytes, end)?;
        let mut rebuilt = Ok(0);
        for ((path, bytes), is_damaged) in paths.iter().zip(derived.finish(is_closed)).zip(damaged)
        {
            if shared.read_derived(path) != bytes {
                rebuilt = rebuilt.and_then(|count| {
                    shared.replace_derived(path, bytes, is_damaged).map(|new| count + new)
                });
            }
        }
        self.if_unchanged(view, |written| written.segments.reload_active(base))?;
        Ok((rebuilt?, derived.has_transactions))
    }
}
