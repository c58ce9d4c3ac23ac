//! Check and rebuild of the offset index and the time index of a segment.

use std::path::Path;

use chronik_protocol::batch::BatchHeader;
use chronik_types::Offset;

use crate::config::LogConfig;
use crate::error::{DiskError, ReadError};
use crate::log::Log;
use crate::segment::active::{ActiveSegment, SegmentWrite};
use crate::segment::scan::SegmentScan;
use crate::segment::view::{SegmentView, ViewedSegment};
use crate::segment::{offset_index, path_of, time_index};

/// The result of the check of both indexes of a segment.
pub(super) struct IndexCheck {
    pub(super) damaged_files: usize,
    /// Whether the segment has a transactional batch.
    pub(super) has_transactions: bool,
}

/// The part of an active segment whose index entries are synced. A power failure can remove later entries, which
/// does not count as damage.
#[derive(Clone, Copy)]
struct SyncedPart {
    bytes: u64,
    /// Whether the stored offset index has the entries of this part.
    has_positions: bool,
    /// Whether the stored time index has the entries of this part.
    has_times: bool,
}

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
    /// The entries of the stored offset index that no batch has matched yet.
    unmatched_positions: &'a [u8],
    /// The entries of the stored time index that no batch has matched yet.
    unmatched_times: &'a [u8],
    /// The position in the last matched entry of the offset index.
    matched_position: u64,
    last_batch_position: u64,
    /// The last matched entry of the time index.
    matched_time: [u8; time_index::ENTRY_BYTES],
    /// `None` if the indexes must be complete.
    synced: Option<SyncedPart>,
}

impl<'a> DerivedIndexes<'a> {
    fn new(base: Offset, config: &'a LogConfig, stored: &'a [Vec<u8>; 2], verifies: bool) -> Self {
        let mut segment = ActiveSegment::create(base);
        let write = segment.begin_write(true);
        let [stored_positions, stored_times] = stored;
        Self {
            config,
            verifies,
            segment,
            write,
            end: base,
            has_transactions: false,
            unmatched_positions: stored_positions,
            unmatched_times: stored_times,
            matched_position: 0,
            last_batch_position: 0,
            matched_time: Default::default(),
            synced: None,
        }
    }

    /// Reads the further batches of the segment, which has `bytes` and ends at `end`.
    fn extend(&mut self, log: &Log, dir: &Path, bytes: u64, end: Offset) -> Result<(), DiskError> {
        let path = path_of(dir, self.segment.base, "log");
        let file = log.shared.files.read(&path)?;
        let mut scan =
            SegmentScan::new(&file, &path, self.segment.bytes, bytes).starting_at(self.end);

        while let Some((at, header)) = scan.next()? {
            if self.verifies {
                scan.batch(at, &header)?;
            }
            self.segment.add_header(&mut self.write, &header, self.config);
            self.has_transactions |= header.attributes.is_transactional();
            self.match_stored(at, &header);
        }

        self.end = end;
        scan.check_end(end)
    }

    /// Passes the next entry of each stored index if it describes the batch at the position `at`.
    fn match_stored(&mut self, at: u64, header: &BatchHeader) {
        self.last_batch_position = at;
        let offset = i32::try_from(header.last_offset().since(self.segment.base)).unwrap_or(-1);
        let entry = offset_index::Entry { offset, position: i32::try_from(at).unwrap_or(-1) };
        if let Some(rest) = self.unmatched_positions.strip_prefix(&entry.encode()) {
            self.unmatched_positions = rest;
            self.matched_position = at;
        }

        let time_entry = self.segment.time_entry().encode();
        if let Some(rest) = self.unmatched_times.strip_prefix(&time_entry) {
            self.unmatched_times = rest;
            self.matched_time = time_entry;
        }

        if let Some(synced) = self.synced
            && self.segment.bytes <= synced.bytes
        {
            self.synced = Some(SyncedPart {
                bytes: synced.bytes,
                has_positions: self.has_last_positions(),
                has_times: self.matched_time.as_slice() >= self.last_time(),
            });
        }
    }

    /// The content of the offset index and of the time index.
    fn finish(&mut self, is_closed: bool) -> [&[u8]; 2] {
        if is_closed {
            self.segment.finish(&mut self.write);
        }
        [&self.write.index, &self.write.time]
    }

    /// Whether each stored index has an entry that matches no batch, or ends too early.
    fn damaged(&self, stored: &[Vec<u8>; 2]) -> [bool; 2] {
        let [_, stored_times] = stored;
        let are_positions_intact = self.synced.is_some_and(|synced| synced.has_positions)
            || (self.unmatched_positions.is_empty() && self.has_last_positions());
        let are_times_intact = self.synced.is_some_and(|synced| synced.has_times)
            || (self.unmatched_times.is_empty() && stored_times.ends_with(self.last_time()));
        [!are_positions_intact, !are_times_intact]
    }

    /// Whether the stored offset index has an entry within `index.interval.bytes` of the last batch.
    fn has_last_positions(&self) -> bool {
        self.last_batch_position - self.matched_position <= self.config.index_interval_bytes
    }

    /// The last derived entry of the time index. Encoded entries have the order of their timestamps.
    fn last_time(&self) -> &[u8] {
        self.write.time.rchunks(time_index::ENTRY_BYTES).next().unwrap_or_default()
    }
}

impl Log {
    /// Compares the indexes of a segment with its batches, and writes those again that differ.
    pub(super) fn check_indexes(
        &self,
        view: &SegmentView,
        viewed: &ViewedSegment,
    ) -> Result<IndexCheck, ReadError> {
        let shared = &self.shared;
        let dir = view.dir();
        let base = viewed.segment.base;
        let config = self.config();
        let paths = ["index", "timeindex"].map(|suffix| path_of(dir, base, suffix));
        let stored = paths.each_ref().map(|path| shared.read_derived(path));

        // The headers of the batches suffice for the comparison.
        let mut derived = DerivedIndexes::new(base, &config, &stored, false);
        if !viewed.is_closed()
            && let Some(unsynced) =
                viewed.segment.bytes.checked_rem(shared.options.checkpoint_bytes)
        {
            let bytes = viewed.segment.bytes - unsynced;
            derived.synced = Some(SyncedPart { bytes, has_positions: true, has_times: true });
        }
        derived.extend(self, dir, viewed.segment.bytes, viewed.end)?;
        if derived.finish(viewed.is_closed()) == stored {
            // A reader can have a handle of a file that was replaced.
            paths.iter().for_each(|path| shared.files.forget(path));
            return Ok(IndexCheck { damaged_files: 0, has_transactions: derived.has_transactions });
        }
        let damaged = derived.damaged(&stored);

        // The segment itself can be the damaged file, so new indexes come only from batches with correct checksums.
        let mut derived = DerivedIndexes::new(base, &config, &stored, true);
        derived.extend(self, dir, viewed.segment.bytes, viewed.end)?;

        // Only the batches that were flushed meanwhile are read with the lock.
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
        Ok(IndexCheck { damaged_files: rebuilt?, has_transactions: derived.has_transactions })
    }
}
