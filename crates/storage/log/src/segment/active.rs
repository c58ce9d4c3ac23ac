//! Active segment: the write state of the last segment, and the data that a flush writes to it.
//!
//! Only [`ActiveSegment::load`] accesses files.
//!
//! **Invariants**
//! - Write positions are computed from the journal, not from file lengths. So a failed or aborted
//!   write can be repeated.
//! - The offset index gets an entry for the first batch after more than `index.interval.bytes`. The
//!   time index gets the maximum timestamp with each of these entries and at the end of the
//!   segment. This is Kafka's rule, which `kafka-dump-log` checks.

use std::path::Path;

use bytes::Bytes;
use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, Timestamp};

use crate::config::LogConfig;
use crate::error::DiskError;
use crate::mutations;
use crate::producers::transactions::AbortedTransaction;
use crate::segment::scan::SegmentScan;
use crate::segment::{Segment, index_entries, offset_index, path_of, time_index, txn_index};
use crate::volume::open_files::OpenFiles;

/// Limit for reading an index file.
const INDEX_BYTES_MAX: u64 = 256 << 20;

/// The last segment of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ActiveSegment {
    pub(crate) base: Offset,
    pub(crate) bytes: u64,
    pub(crate) index_entries: u64,
    pub(crate) time_entries: u64,
    txn_entries: u64,
    last_time: Option<time_index::Entry>,
    bytes_since_entry: u64,
    /// The position and the last offset of the last batch, until the first write after [`ActiveSegment::load`].
    loaded_last: Option<(u64, Offset)>,
    pub(crate) max_timestamp: i64,
    /// Last offset of the batch with the maximum timestamp.
    offset_of_max: Offset,
    /// Maximum timestamp of the first batch, from which `segment.ms` is measured.
    pub(crate) first_timestamp: Option<i64>,
    /// If that batch has no timestamp, the time of the first flush into the segment in this run.
    first_flushed_at: Option<Timestamp>,
    /// Whether a flush since the start has truncated the files to their valid length.
    trimmed: bool,
}

/// The data to write to the files of one segment.
#[derive(Debug)]
pub(crate) struct SegmentWrite {
    pub(crate) base: Offset,
    /// Whether the write creates the segment.
    pub(crate) created: bool,
    pub(crate) log_at: u64,
    pub(crate) log: Vec<Bytes>,
    pub(crate) index_at: u64,
    pub(crate) index: Vec<u8>,
    pub(crate) time_at: u64,
    pub(crate) time: Vec<u8>,
    /// The last entry before `time_at`, which must be written again in place.
    pub(crate) rewritten_time_entry: Option<time_index::Entry>,
    pub(crate) txn_at: u64,
    pub(crate) txn: Vec<u8>,
    /// Whether the files can contain data of an aborted flush behind these positions.
    pub(crate) trim: bool,
    /// Whether the write completes the segment.
    closes: bool,
}

impl SegmentWrite {
    /// Whether the offset index and the time index must be durable with this write.
    pub(crate) fn syncs_indexes(&self, checkpoint_bytes: u64) -> bool {
        let end = self.log_at + self.log.iter().map(|batch| batch.len() as u64).sum::<u64>();
        let passes_checkpoint =
            checkpoint_bytes == 0 || self.log_at / checkpoint_bytes != end / checkpoint_bytes;
        (self.closes && !mutations::close_without_index_sync())
            || (self.trim && !self.created)
            || passes_checkpoint
    }
}

impl ActiveSegment {
    pub(crate) fn create(base: Offset) -> Self {
        Self {
            base,
            bytes: 0,
            index_entries: 0,
            time_entries: 0,
            txn_entries: 0,
            last_time: None,
            bytes_since_entry: 0,
            loaded_last: None,
            max_timestamp: -1,
            offset_of_max: base,
            first_timestamp: None,
            first_flushed_at: None,
            trimmed: false,
        }
    }

    /// Loads the state of the last segment, which has `bytes` valid bytes and ends at `end`. Reads
    /// the indexes and the batches from the last time index entry on.
    ///
    /// # Errors
    /// If data is missing, or if the last batch does not end at `end`.
    pub(crate) fn load(
        files: &OpenFiles,
        dir: &Path,
        segment: &Segment,
        end: Offset,
    ) -> Result<Self, DiskError> {
        let mut active = Self::create(segment.base);
        active.bytes = segment.bytes;
        let relative_end = end.since(segment.base);
        let (entries, last) = index_entries::below(files, dir, segment, end)?;
        active.index_entries = entries;
        let scan_from = last.map_or(0, |entry| u64::try_from(entry.position).unwrap_or(0));
        active.load_time_index(files, dir, relative_end)?;
        let path = path_of(dir, segment.base, "txnindex");
        let aborted = txn_index::decode(&read_index(files, &path)?, segment.base, end);
        active.txn_entries = aborted.len() as u64;
        // The time index can lack its last entries, and with them the maximum timestamp.
        let from = active.position_before(files, dir, active.offset_of_max)?.min(scan_from);
        active.scan_tail(files, dir, from, end)?;
        active.bytes_since_entry = active.bytes - scan_from;
        Ok(active)
    }

    /// Starts a write at the end of the valid data.
    pub(crate) fn begin_write(&mut self, created: bool) -> SegmentWrite {
        let trim = !std::mem::replace(&mut self.trimmed, true);
        SegmentWrite {
            base: self.base,
            created,
            log_at: self.bytes,
            log: Vec::new(),
            index_at: self.index_entries * offset_index::ENTRY_BYTES as u64,
            index: Vec::new(),
            time_at: self.time_entries * time_index::ENTRY_BYTES as u64,
            time: Vec::new(),
            rewritten_time_entry: self.last_time.filter(|_| trim),
            txn_at: self.txn_entries * txn_index::ENTRY_BYTES as u64,
            txn: Vec::new(),
            trim,
            closes: false,
        }
    }

    /// Continues the segment. If a power failure has removed the last entries of its indexes, the last batch gets one:
    /// an index that ends too early counts as damaged.
    pub(crate) fn continue_write(&mut self, config: &LogConfig) -> SegmentWrite {
        let mut write = self.begin_write(false);
        if let Some((at, offset)) = self.loaded_last.take()
            && self.bytes_since_entry.saturating_sub(self.bytes - at) > config.index_interval_bytes
        {
            self.add_entries(&mut write, at, offset);
        }
        write
    }

    /// Whether this batch must start a new segment. `jitter_ms` is the jitter of the current
    /// segment.
    pub(crate) fn must_roll(
        &self,
        header: &BatchHeader,
        config: &LogConfig,
        jitter_ms: i64,
        now: Timestamp,
    ) -> bool {
        if self.bytes == 0 {
            return false;
        }
        let too_large = self.bytes + u64::from(header.batch_bytes) > config.segment_bytes;
        let offset_too_large = header.last_offset().since(self.base) > i64::from(i32::MAX);
        let age_max = config.segment_ms.saturating_sub(jitter_ms);
        let too_old = match self.first_timestamp {
            Some(first @ 0..) => header.max_timestamp.saturating_sub(first) > age_max,
            _ => self.first_flushed_at.is_some_and(|first| now.millis_since(first) > age_max),
        };
        let index_full = (self.index_entries + 1) * offset_index::ENTRY_BYTES as u64
            > config.segment_index_bytes;
        // Reserves an entry for the end of the segment.
        let time_index_full =
            (self.time_entries + 2) * time_index::ENTRY_BYTES as u64 > config.segment_index_bytes;
        too_large || offset_too_large || too_old || index_full || time_index_full
    }

    /// Starts `segment.ms` by the clock, as in Kafka, if the first batch has no timestamp.
    pub(crate) fn on_flush(&mut self, now: Timestamp) {
        if self.first_timestamp.is_some_and(|first| first < 0) {
            self.first_flushed_at.get_or_insert(now);
        }
    }

    /// Adds a batch to the write.
    pub(crate) fn add(
        &mut self,
        write: &mut SegmentWrite,
        header: &BatchHeader,
        batch: &Bytes,
        config: &LogConfig,
    ) {
        self.add_header(write, header, config);
        write.log.push(batch.clone());
    }

    /// Adds the index entries of a batch to the write.
    pub(crate) fn add_header(
        &mut self,
        write: &mut SegmentWrite,
        header: &BatchHeader,
        config: &LogConfig,
    ) {
        self.track_timestamp(header);
        if self.bytes_since_entry > config.index_interval_bytes {
            self.add_entries(write, self.bytes, header.last_offset());
        }
        self.bytes += u64::from(header.batch_bytes);
        self.bytes_since_entry += u64::from(header.batch_bytes);
    }

    /// Adds the entries of both indexes for the batch at position `at`.
    fn add_entries(&mut self, write: &mut SegmentWrite, at: u64, last_offset: Offset) {
        // A compacted segment can be larger than a position in the index.
        let Ok(position) = i32::try_from(at) else { return };
        let offset = relative(last_offset, self.base);
        write.index.extend_from_slice(&offset_index::Entry { offset, position }.encode());
        self.index_entries += 1;
        self.bytes_since_entry = self.bytes - at;
        self.add_time(write);
    }

    /// Adds an aborted transaction whose marker is the last batch of the write.
    pub(crate) fn add_aborted(
        &mut self,
        write: &mut SegmentWrite,
        transaction: &AbortedTransaction,
    ) {
        write.txn.extend_from_slice(&txn_index::encode(transaction));
        self.txn_entries += 1;
    }

    /// Completes the segment: the time index gets its maximum timestamp.
    pub(crate) fn finish(&mut self, write: &mut SegmentWrite) {
        self.add_time(write);
        write.closes = true;
    }

    pub(crate) fn segment(&self) -> Segment {
        let max_timestamp = Some(self.max_timestamp);
        Segment { base: self.base, bytes: self.bytes, max_timestamp }
    }

    /// The time index entry for the batches so far.
    pub(crate) fn time_entry(&self) -> time_index::Entry {
        let offset = relative(self.offset_of_max, self.base);
        time_index::Entry { timestamp: self.max_timestamp, offset }
    }

    fn add_time(&mut self, write: &mut SegmentWrite) {
        if self.max_timestamp <= self.last_time.map_or(-1, |last| last.timestamp) {
            return;
        }
        let entry = self.time_entry();
        write.time.extend_from_slice(&entry.encode());
        self.last_time = Some(entry);
        self.time_entries += 1;
    }

    fn track_timestamp(&mut self, header: &BatchHeader) {
        if header.record_count > 0 {
            self.first_timestamp.get_or_insert(header.max_timestamp);
        }
        if header.max_record_timestamp() > self.max_timestamp {
            self.max_timestamp = header.max_timestamp;
            self.offset_of_max = header.last_offset();
        }
    }

    /// Loads the valid time index entries. The last one can come from an aborted flush that
    /// completed the segment, so it must match a batch. It is also written again with the first
    /// write, because it can be in the page cache only.
    fn load_time_index(
        &mut self,
        files: &OpenFiles,
        dir: &Path,
        relative_end: i64,
    ) -> Result<(), DiskError> {
        let bytes = read_index(files, &path_of(dir, self.base, "timeindex"))?;
        let mut entries = time_index::valid_prefix(&bytes, relative_end);
        while let Some(last) = entries.last() {
            if self.matches_batch(files, dir, last)? {
                self.max_timestamp = last.timestamp;
                self.offset_of_max = Offset(self.base.0.saturating_add(i64::from(last.offset)));
                break;
            }
            entries.pop();
        }
        self.time_entries = entries.len() as u64;
        self.last_time = entries.last().copied();
        Ok(())
    }

    fn matches_batch(
        &self,
        files: &OpenFiles,
        dir: &Path,
        entry: &time_index::Entry,
    ) -> Result<bool, DiskError> {
        let target = i64::from(entry.offset);
        let from = self.position_before(files, dir, Offset(self.base.0.saturating_add(target)))?;
        let path = path_of(dir, self.base, "log");
        let file = files.read(&path)?;
        let mut scan = SegmentScan::new(&file, &path, from, self.bytes);
        while let Some((_, header)) = scan.next()? {
            let last = header.last_offset().since(self.base);
            if last >= target {
                return Ok(last == target && header.max_timestamp == entry.timestamp);
            }
        }
        Ok(false)
    }

    /// A position at or before the batch that contains `target`.
    fn position_before(
        &self,
        files: &OpenFiles,
        dir: &Path,
        target: Offset,
    ) -> Result<u64, DiskError> {
        let (_, entry) = index_entries::below(files, dir, &self.segment(), target.next())?;
        Ok(entry.map_or(0, |entry| u64::try_from(entry.position).unwrap_or(0)))
    }

    /// Reads the batches from position `from` on and checks that they end at `end`.
    fn scan_tail(
        &mut self,
        files: &OpenFiles,
        dir: &Path,
        from: u64,
        end: Offset,
    ) -> Result<(), DiskError> {
        let path = path_of(dir, self.base, "log");
        let file = files.read(&path)?;
        let mut first = SegmentScan::new(&file, &path, 0, self.bytes);
        while let Some((_, header)) = first.next()? {
            if header.record_count > 0 {
                self.first_timestamp = Some(header.max_timestamp);
                break;
            }
        }
        let mut scan = SegmentScan::new(&file, &path, from, self.bytes);
        let mut next = self.base;
        while let Some((at, header)) = scan.next()? {
            self.loaded_last = Some((at, header.last_offset()));
            if header.max_record_timestamp() > self.max_timestamp {
                self.max_timestamp = header.max_timestamp;
                self.offset_of_max = header.last_offset();
            }
            next = header.next_offset();
        }
        if self.bytes > 0 && next != end {
            return Err(DiskError::corrupt(
                &path,
                self.bytes,
                "the last batch does not end at the flushed end offset",
            ));
        }
        Ok(())
    }
}

fn relative(offset: Offset, base: Offset) -> i32 {
    i32::try_from(offset.since(base)).unwrap_or(i32::MAX)
}

/// Reads an index file. A missing file counts as empty, because empty files are not synced.
pub(crate) fn read_index(files: &OpenFiles, path: &Path) -> Result<Vec<u8>, DiskError> {
    let file = match files.read(path) {
        Ok(file) => file,
        Err(error) if error.is_not_found() => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let len = file.len().map_err(DiskError::io(path))?.min(INDEX_BYTES_MAX);
    let mut bytes = vec![0; usize::try_from(len).unwrap_or(0)];
    let read = file.read_at(&mut bytes, 0).map_err(DiskError::io(path))?;
    bytes.truncate(read);
    Ok(bytes)
}
