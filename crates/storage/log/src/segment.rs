//! Segments of a log: files in Kafka's format, named after their first offset.
//!
//! ```text
//! <log.dir>/<topic>-<partition>/00000000000000000000.log        batches
//!                               00000000000000000000.index      offset → position, sparse
//!                               00000000000000000000.timeindex  timestamp → offset, sparse
//!                               00000000000000000000.txnindex   aborted transactions
//!                               00000000000000001234.producers  producer state at this offset
//!                               00000000000000001234.snapshot   the same in Kafka's format
//!                               leader-epoch-checkpoint, partition.metadata
//! ```
//!
//! **Invariants**
//! - The length of the last segment comes from the journal, not from the file. Data behind `bytes`
//!   comes from an incomplete flush and is overwritten.
//! - All other segments are as long as their files.
//! - Obsolete files are removed before the next flush of the log is journaled.
//!
//! **Not here:** rolling and writing segments (`segment::active`), reading them (`segment::view`).

pub(crate) mod active;
pub(crate) mod checkpoint;
pub(crate) mod index_entries;
pub(crate) mod offset_index;
pub(crate) mod scan;
pub(crate) mod time_index;
pub(crate) mod txn_index;
pub(crate) mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_types::Offset;

use crate::producers::transactions::AbortedTransaction;
use crate::segment::active::ActiveSegment;
use crate::segment::txn_index::AbortedChecksum;

/// Suffixes of the files of a segment.
pub(crate) const SEGMENT_SUFFIXES: [&str; 4] = ["log", "index", "timeindex", "txnindex"];
/// Suffixes of the files of a producer snapshot.
pub(crate) const PRODUCER_SUFFIXES: [&str; 3] = ["producers", "noproducers", "snapshot"];

/// The name of a file for `offset`, as in Kafka.
pub(crate) fn file_name(offset: Offset, suffix: &str) -> String {
    format!("{:020}.{suffix}", offset.0)
}

/// The offset and the suffix in a file name.
pub(crate) fn parse_file_name(name: &str) -> Option<(Offset, &str)> {
    let (digits, suffix) = name.split_once('.')?;
    let is_number = digits.len() == 20 && digits.bytes().all(|digit| digit.is_ascii_digit());
    let offset = is_number.then(|| digits.parse().ok()).flatten()?;
    Some((Offset(offset), suffix))
}

/// A segment of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    pub(crate) base: Offset,
    /// Bytes of valid batches.
    pub(crate) bytes: u64,
    /// The maximum timestamp, if it is known; -1 if no record has a timestamp.
    pub(crate) max_timestamp: Option<i64>,
}

/// The flushed part of a log.
#[derive(Debug)]
pub(crate) struct Segments {
    /// The directory of the log; `None` before the first flush.
    pub(crate) dir: Option<Arc<Path>>,
    /// Recovery found the directory, and no flush has synced it yet: after another crash, created
    /// names can disappear and removed names can reappear.
    pub(crate) dir_unsynced: bool,
    /// Like `dir_unsynced`, for files that a truncation or reset in the journal made obsolete.
    pub(crate) truncated_unsynced: bool,
    list: Vec<Segment>,
    end: Offset,
    /// The write state of the last segment; loaded on first use.
    pub(crate) active: Option<Box<ActiveSegment>>,
    /// The checksums of the transaction indexes, by base offset, as far as they are known.
    aborted: BTreeMap<Offset, AbortedChecksum>,
    /// Offsets of the producer snapshots, in order.
    pub(crate) snapshots: Vec<Offset>,
    /// Snapshots that recovery found: they can be incomplete or unsynced.
    unsynced: BTreeSet<Offset>,
    /// Names of invalid files, left by a truncation or an aborted flush. They are removed before
    /// the next flush is journaled.
    pub(crate) stale: BTreeSet<String>,
    /// Names of files that became obsolete with the last flush or the last change of the log start
    /// offset. They are removed after the change is durable, because until then recovery can need
    /// them.
    pub(crate) retired: BTreeSet<String>,
}

impl Segments {
    /// No segments; the flushed part of the log ends at `end`.
    pub(crate) fn empty(end: Offset) -> Self {
        Self {
            dir: None,
            dir_unsynced: false,
            truncated_unsynced: false,
            list: Vec::new(),
            end,
            active: None,
            aborted: BTreeMap::new(),
            snapshots: Vec::new(),
            unsynced: BTreeSet::new(),
            stale: BTreeSet::new(),
            retired: BTreeSet::new(),
        }
    }

    pub(crate) fn recovered(
        dir: Arc<Path>,
        list: Vec<Segment>,
        end: Offset,
        snapshots: Vec<Offset>,
        stale: BTreeSet<String>,
    ) -> Self {
        Self {
            dir: Some(dir),
            dir_unsynced: true,
            truncated_unsynced: false,
            list,
            end,
            active: None,
            aborted: BTreeMap::new(),
            unsynced: snapshots.iter().copied().collect(),
            snapshots,
            stale,
            retired: BTreeSet::new(),
        }
    }

    /// The flushed end offset.
    pub(crate) fn end(&self) -> Offset {
        self.end
    }

    pub(crate) fn list(&self) -> &[Segment] {
        &self.list
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.list.iter().map(|segment| segment.bytes).sum()
    }

    /// Base offset and length of the last segment, for `FLUSHED`.
    pub(crate) fn active_segment(&self) -> Option<(Offset, u64)> {
        self.list.last().map(|segment| (segment.base, segment.bytes))
    }

    /// The end offset of the segment at `index`.
    pub(crate) fn end_of(&self, index: usize) -> Offset {
        self.list.get(index + 1).map_or(self.end, |next| next.base)
    }

    /// The segments from the one that contains `from`.
    pub(crate) fn from(&self, from: Offset) -> &[Segment] {
        let after = self.list.partition_point(|segment| segment.base <= from);
        self.list.get(after.saturating_sub(1)..).unwrap_or_default()
    }

    /// The segment at `base`, its end offset, and whether it is closed.
    pub(crate) fn find(&self, base: Offset) -> Option<(Segment, Offset, bool)> {
        let index = self.list.binary_search_by_key(&base, |segment| segment.base).ok()?;
        Some((*self.list.get(index)?, self.end_of(index), index + 1 < self.list.len()))
    }

    /// Records that an index of the segment at `base` was replaced.
    pub(crate) fn reload_active(&mut self, base: Offset) {
        self.active.take_if(|active| active.base == base);
    }

    /// The checksum of the transaction index of the segment at `base`.
    pub(crate) fn aborted_checksum(&self, base: Offset) -> AbortedChecksum {
        let end = || self.find(base).map_or(self.end, |(_, end, _)| end);
        self.aborted.get(&base).copied().unwrap_or_else(|| AbortedChecksum::of(end(), &[]))
    }

    /// Sets the checksum of the transaction index of the segment at `base`.
    pub(crate) fn set_aborted(&mut self, base: Offset, aborted: &[AbortedTransaction]) {
        self.aborted.insert(base, AbortedChecksum::of(base, aborted));
    }

    /// Extends the checksums of the transaction indexes by all transactions that end in `markers`.
    pub(crate) fn learn_aborted(
        &mut self,
        markers: &Range<Offset>,
        aborted: &[AbortedTransaction],
    ) {
        let overlapping = self.from(markers.start).iter().map(|segment| segment.base);
        for base in overlapping.take_while(|base| *base < markers.end).collect::<Vec<_>>() {
            let mut checksum = self.aborted_checksum(base);
            if checksum.from <= markers.end {
                checksum.add(aborted, markers.start.max(base)..checksum.from);
                self.aborted.insert(base, checksum);
            }
        }
    }

    /// Records a flush up to `end`: the new length of the last segment and new segments.
    pub(crate) fn flushed(
        &mut self,
        end: Offset,
        written: &[Segment],
        active: Option<Box<ActiveSegment>>,
        aborted: &[AbortedTransaction],
    ) {
        let ends = written.iter().skip(1).map(|next| next.base).chain([end]);
        for (segment, end) in written.iter().zip(ends) {
            let from = segment.base.max(self.end);
            let checksum = self.aborted.entry(segment.base);
            checksum.or_insert_with(|| AbortedChecksum::of(from, &[])).add(aborted, from..end);
            match self.list.last_mut() {
                Some(last) if last.base == segment.base => *last = *segment,
                _ => self.list.push(*segment),
            }
        }
        self.end = end;
        self.active = active;
    }

    /// Replaces the segments from `segment` to `end` by one. Returns the base offsets of the old ones.
    pub(crate) fn replace(&mut self, segment: Segment, end: Offset) -> Vec<Offset> {
        let from = self.list.partition_point(|old| old.base < segment.base);
        let to = self.list.partition_point(|old| old.base < end);
        self.aborted.retain(|base, _| !(segment.base..end).contains(base));
        self.list.splice(from..to, [segment]).map(|old| old.base).collect()
    }

    /// Truncates at `end`. `boundary` is the base offset of the segment that contains `end`, and
    /// the position in its file; `None` if `end` is the end of a segment.
    pub(crate) fn truncate(&mut self, end: Offset, boundary: Option<(Offset, u64)>) {
        while self.list.last().is_some_and(|segment| segment.base >= end) {
            if let Some(segment) = self.list.pop() {
                self.discard_segment(segment.base);
            }
        }
        if let (Some(last), Some((base, position))) = (self.list.last_mut(), boundary)
            && last.base == base
        {
            *last = Segment { base, bytes: position, max_timestamp: None };
            self.aborted.remove(&base);
        }
        while self.snapshots.last().is_some_and(|at| *at > end) {
            if let Some(at) = self.snapshots.pop() {
                self.discard_snapshot(at);
            }
        }
        self.end = end;
        self.active = None;
    }

    /// Removes everything. The log continues at `start`.
    pub(crate) fn reset(&mut self, start: Offset) {
        for segment in std::mem::take(&mut self.list) {
            self.discard_segment(segment.base);
        }
        for at in std::mem::take(&mut self.snapshots) {
            self.discard_snapshot(at);
        }
        // The log can create new files with these names.
        self.stale.append(&mut self.retired);
        self.end = start;
        self.active = None;
    }

    /// The number of segments that end at or below `start`, and the base offset of the next one.
    pub(crate) fn below(&self, start: Offset) -> (usize, Offset) {
        let ends_below = |index: usize| self.end_of(index) <= start;
        let count = (0..self.list.len()).take_while(|index| ends_below(*index)).count();
        (count, self.list.get(count).map_or(self.end, |segment| segment.base))
    }

    /// Removes the segments that end at or below `start`. Returns whether there were any.
    pub(crate) fn drop_below(&mut self, start: Offset) -> bool {
        let (count, _) = self.below(start);
        let removed: Vec<Segment> = self.list.drain(..count).collect();
        for segment in &removed {
            self.aborted.remove(&segment.base);
            self.retired.extend(SEGMENT_SUFFIXES.map(|suffix| file_name(segment.base, suffix)));
        }
        if self.list.is_empty() {
            self.active = None;
        }
        !removed.is_empty()
    }

    /// Whether the producer state at `at` is known without reading earlier batches.
    pub(crate) fn producers_known_at(&self, at: Offset) -> bool {
        let is_synced = self.snapshots.contains(&at) && !self.unsynced.contains(&at);
        self.snapshots.is_empty() || is_synced
    }

    /// Whether no file would show the offsets of the log after the removal of the segments below `start`.
    pub(crate) fn leaves_no_file(&self, start: Offset) -> bool {
        let (count, _) = self.below(start);
        count > 0 && count == self.list.len() && self.snapshots.is_empty()
    }

    /// Adds snapshots that a flush has written.
    pub(crate) fn add_snapshots(&mut self, at: impl Iterator<Item = Offset>) {
        let at: Vec<Offset> = at.collect();
        self.unsynced.retain(|snapshot| !at.contains(snapshot));
        self.snapshots.extend(at);
        self.snapshots.sort_unstable();
        self.snapshots.dedup();
        // These names can be those of earlier, obsolete snapshots.
        let Self { snapshots, stale, retired, .. } = self;
        let is_no_snapshot = |name: &String| match parse_file_name(name) {
            Some((at, suffix)) => !(PRODUCER_SUFFIXES.contains(&suffix) && snapshots.contains(&at)),
            None => true,
        };
        stale.retain(is_no_snapshot);
        retired.retain(is_no_snapshot);
    }

    /// Keeps the snapshots at the start of a segment, those above the high watermark, and the two
    /// newest ones at or below it, because truncations never go below the high watermark.
    pub(crate) fn prune_snapshots(&mut self, high_watermark: Offset) {
        let replicated = self.snapshots.partition_point(|at| *at <= high_watermark);
        let needs_producers = replicated.saturating_sub(2);
        let Self { snapshots, list, .. } = self;
        let mut index = 0;
        let mut removed = Vec::new();
        snapshots.retain(|at| {
            index += 1;
            let keep = index > needs_producers || list.iter().any(|segment| segment.base == *at);
            if !keep {
                removed.push(*at);
            }
            keep
        });
        for at in removed {
            self.retire_snapshot(at);
        }
    }

    /// Removes all snapshots, because the log has no producers any more.
    pub(crate) fn drop_snapshots(&mut self) {
        for at in std::mem::take(&mut self.snapshots) {
            self.retire_snapshot(at);
        }
    }

    /// Marks the new segments of an aborted flush as invalid.
    pub(crate) fn discard_created(&mut self, created: impl IntoIterator<Item = Offset>) {
        for base in created {
            if !self.list.iter().any(|segment| segment.base == base) {
                self.discard_segment(base);
            }
        }
    }

    /// Marks the files of a snapshot as invalid, unless a valid snapshot has the same offset.
    pub(crate) fn discard_snapshot(&mut self, at: Offset) {
        if self.snapshots.contains(&at) {
            return;
        }
        self.stale.extend(PRODUCER_SUFFIXES.map(|suffix| file_name(at, suffix)));
    }

    /// Records that these files were removed.
    pub(crate) fn forget_removed(&mut self, names: &BTreeSet<String>) {
        self.stale.retain(|name| !names.contains(name));
        self.retired.retain(|name| !names.contains(name));
    }

    pub(crate) fn cache_max_timestamp(&mut self, base: Offset, max_timestamp: i64) {
        let found = self.list.iter_mut().find(|segment| segment.base == base);
        if let Some(segment) = found {
            segment.max_timestamp = Some(max_timestamp);
        }
    }

    fn retire_snapshot(&mut self, at: Offset) {
        self.retired.extend(PRODUCER_SUFFIXES.map(|suffix| file_name(at, suffix)));
    }

    fn discard_segment(&mut self, base: Offset) {
        self.aborted.remove(&base);
        self.stale.extend(SEGMENT_SUFFIXES.map(|suffix| file_name(base, suffix)));
    }
}

/// The path of a file in the directory of a log.
pub(crate) fn path_of(dir: &Path, offset: Offset, suffix: &str) -> PathBuf {
    dir.join(file_name(offset, suffix))
}
