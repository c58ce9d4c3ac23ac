//! The new version of one segment, under the temporary names of a compaction.

use std::io::IoSlice;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use chronik_env::OpenMode;
use chronik_protocol::batch::BatchHeader;
use chronik_types::Offset;

use crate::compaction::rewriter::CompactedBatch;
use crate::compaction::segment_output::SegmentOutput;
use crate::damage::known_transactions::{KnownTransactions, read_aborted};
use crate::damage::lost_commits::{self, LostCommit};
use crate::damage::placeholders;
use crate::damage::scan::{DamageScan, Extent, FlushedLog, Part, READ_BYTES};
use crate::damage::unproven::{OpenTransactions, UnprovenTransaction};
use crate::error::{DiskError, RepairError};
use crate::log::Log;
use crate::producers::transactions::AbortedTransaction;
use crate::segment::{Segment, path_of};

/// The scan of an old segment, and the new segment that receives its intact batches and the copied ones.
pub(super) struct RepairedSegment {
    log: Arc<Log>,
    flushed: FlushedLog,
    extent: Extent,
    /// The offsets of the new segment so far.
    pub(super) offsets: Range<Offset>,
    scan: DamageScan,
    is_scanned: bool,
    /// Created with the first batch, which can start below the log start offset.
    output: Option<SegmentOutput>,
    bytes: u64,
    /// The entries of the old transaction index.
    aborted: Vec<AbortedTransaction>,
    /// The markers that lost offsets must still get.
    commits: Vec<LostCommit>,
    /// The open transactions at the end of the new segment. Only a skip tracks them.
    open: Option<OpenTransactions>,
    /// The first offset and the bytes of the current damage, until they are kept in a file.
    damaged: Option<(Offset, Range<u64>)>,
}

impl RepairedSegment {
    pub(super) fn open(
        log: &Arc<Log>,
        flushed: &FlushedLog,
        extent: Extent,
    ) -> Result<Self, DiskError> {
        let start = extent.offsets.start;
        Ok(Self {
            log: Arc::clone(log),
            flushed: flushed.clone(),
            offsets: start..start,
            scan: DamageScan::open(log, flushed, &extent)?,
            is_scanned: false,
            output: None,
            bytes: 0,
            // If all markers are restored, the first read rebuilds the index.
            aborted: read_aborted(log, flushed, &extent.offsets).unwrap_or_default(),
            open: None,
            commits: Vec::new(),
            damaged: None,
            extent,
        })
    }

    /// Prepares to give up records. Reads at least the whole segment.
    pub(super) fn prepare_skip(&mut self) -> Result<(), RepairError> {
        let log = &self.log;
        let flushed = &self.flushed;
        let extent = &self.extent;
        self.aborted = read_aborted(log, flushed, &extent.offsets)?;
        let known = KnownTransactions::load(log, flushed, extent)?;
        self.commits = lost_commits::find(log, flushed, &extent.offsets, &known)?;
        self.open = Some(OpenTransactions::new(known));
        Ok(())
    }

    /// Keeps the index entries of markers that stay missing, for a later skip.
    pub(super) fn leave_gap(&mut self, lost: &Range<Offset>) -> Result<(), RepairError> {
        for transaction in &read_aborted(&self.log, &self.flushed, lost)? {
            self.output()?.add_aborted(transaction);
        }
        Ok(())
    }

    /// Replaces lost records by placeholders and markers.
    pub(super) fn skip(
        &mut self,
        lost: Range<Offset>,
    ) -> Result<Vec<UnprovenTransaction>, RepairError> {
        let unproven = self.open.as_mut().map(|open| open.take_unproven(&lost));
        self.cover(lost)?;
        Ok(unproven.unwrap_or_default())
    }

    pub(super) fn position(&self) -> u64 {
        self.scan.position()
    }

    /// The next part of the old segment.
    pub(super) fn next_part(&mut self) -> Result<Option<Part>, DiskError> {
        if self.is_scanned { Ok(None) } else { self.scan.next() }
    }

    /// Uses no batch of the old segment. Returns the needed offsets.
    pub(super) fn copy_all(&mut self) -> Result<Range<Offset>, RepairError> {
        self.is_scanned = true;
        self.begin_damage(self.extent.offsets.clone(), 0..0)
    }

    /// Returns the offsets of a damage that are needed: those from the log start offset on.
    pub(super) fn begin_damage(
        &mut self,
        offsets: Range<Offset>,
        bytes: Range<u64>,
    ) -> Result<Range<Offset>, RepairError> {
        self.damaged = Some((offsets.start, bytes));
        if offsets.end <= self.flushed.start {
            self.cover(offsets.clone())?;
        }
        Ok(offsets.start.max(self.flushed.start).min(offsets.end)..offsets.end)
    }

    /// Whether the segment is full, and `needed` are the offsets of missing segments after it. They get
    /// their own repair, because a file cannot hold any number of segments.
    pub(super) fn ends_before(&self, needed: &Range<Offset>) -> bool {
        let is_full = self.bytes >= self.log.config().segment_bytes;
        is_full && self.extent.bytes.is_none() && needed.end == self.extent.offsets.end
    }

    /// Adds a batch of another replica.
    pub(super) fn add_copy(
        &mut self,
        header: &BatchHeader,
        batch: Bytes,
    ) -> Result<(), RepairError> {
        if self.output.is_none() && self.extent.bytes.is_none() {
            self.offsets.start = self.offsets.start.min(header.base_offset);
        }
        self.cover(self.offsets.end..header.base_offset.min(self.flushed.start))?;

        if header.is_placeholder() {
            // A placeholder restores no record, so the damaged bytes can be all that is left of them.
            self.keep_damaged_bytes()?;
        }
        self.add(header, batch)
    }

    /// Adds placeholders up to the end of `offsets`.
    fn cover(&mut self, offsets: Range<Offset>) -> Result<(), RepairError> {
        let from =
            if offsets.start <= self.flushed.start { self.offsets.end } else { offsets.start };
        for batch in
            placeholders::cover(&self.flushed, from..offsets.end, &self.aborted, &mut self.commits)
        {
            let header = BatchHeader::of(&batch).map_err(|_| RepairError::NoCopy)?;
            self.add(&header, batch)?;
        }
        Ok(())
    }

    pub(super) fn add(&mut self, header: &BatchHeader, bytes: Bytes) -> Result<(), RepairError> {
        // An abort marker keeps its entry in the transaction index.
        let position =
            self.aborted.binary_search_by_key(&header.last_offset(), |entry| entry.last_offset);
        let aborted = match position {
            Ok(index) if header.attributes.is_control() => self.aborted.get(index).copied(),
            _ => None,
        };

        if let Some(open) = &mut self.open {
            open.add(header);
        }
        self.bytes += bytes.len() as u64;
        self.offsets.end = header.next_offset();
        Ok(self.output()?.add(&CompactedBatch { header: *header, bytes, aborted })?)
    }

    fn output(&mut self) -> Result<&mut SegmentOutput, RepairError> {
        let output = match self.output.take() {
            Some(output) => output,
            None => self.create()?,
        };
        Ok(self.output.insert(output))
    }

    fn create(&self) -> Result<SegmentOutput, RepairError> {
        let log = &self.log;
        let dir = &self.flushed.dir;
        let shared = &log.shared;

        // With this lock, the directory belongs to this log and not to a new one of the same name.
        let _files = log.lock_files();
        let now = log.flushed()?.filter(|now| now.continues(&self.flushed));
        shared.restore_dir(dir, log.partition, now.ok_or(RepairError::Changed)?.start)?;

        let bytes = self.extent.bytes.unwrap_or(0);
        let free = shared.env.disk.free_bytes(dir).map_err(DiskError::io(dir))?;
        if free < bytes.saturating_add(shared.options.journal.free_bytes_floor) {
            return Err(RepairError::DiskFull { bytes });
        }
        Ok(SegmentOutput::create(&shared.env, dir, self.offsets.start, &log.config(), READ_BYTES)?)
    }

    /// Copies the bytes of the current damage to `<first offset>.damaged`, which nothing removes.
    pub(super) fn keep_damaged_bytes(&mut self) -> Result<(), RepairError> {
        let Some((offset, bytes)) = self.damaged.take().filter(|(_, bytes)| !bytes.is_empty())
        else {
            return Ok(());
        };
        // Creating the output also restores a missing directory.
        self.output()?;

        let path = path_of(&self.flushed.dir, offset, "damaged");
        let opened = self.log.shared.env.disk.open(&path, OpenMode::CREATE);
        let file = opened.map_err(DiskError::io(&path))?;
        for at in bytes.clone().step_by(READ_BYTES as usize) {
            let chunk = self.scan.read(at, READ_BYTES.min(bytes.end - at))?;
            let written = file.write_all_at(&[IoSlice::new(&chunk)], at - bytes.start);
            written.map_err(DiskError::io(&path))?;
        }
        Ok(file.sync_data().map_err(DiskError::io(&path))?)
    }

    /// Writes and syncs the batches so far.
    pub(super) fn sync(&mut self) -> Result<(), RepairError> {
        let output = self.output()?;
        output.flush()?;
        Ok(output.sync()?)
    }

    /// Adds the batches that were flushed to the old segment during the repair, and syncs the files. The
    /// caller has locked the files.
    pub(super) fn finish(&mut self, now: &FlushedLog) -> Result<Segment, RepairError> {
        let current = now.from(self.extent.offsets.start).first().ok_or(RepairError::Changed)?;
        // Retention can have removed the segment.
        let still_exists = current.offsets.start < self.extent.offsets.end
            || *current == self.extent
            || self.extent.is_active;
        if !still_exists {
            return Err(RepairError::Changed);
        }
        if self.extent.is_active && current.offsets != self.extent.offsets {
            self.add_newly_flushed(now, current)?;
        }

        let output = self.output.as_mut().ok_or(RepairError::Changed)?;
        let segment = output.finish()?;
        output.sync()?;
        Ok(segment)
    }

    /// Adds the batches by which the active segment has grown to the extent `grown`.
    fn add_newly_flushed(&mut self, now: &FlushedLog, grown: &Extent) -> Result<(), RepairError> {
        if grown.offsets.start != self.extent.offsets.start {
            return Err(RepairError::Changed);
        }

        let reopened = Self::open(&self.log, now, grown.clone())?;
        let mut scan = reopened.scan.after(&self.extent);
        self.aborted = reopened.aborted;
        while let Some(part) = scan.next()? {
            let Part::Intact(header, batch) = part else { return Err(RepairError::Changed) };
            self.add(&header, batch)?;
        }
        Ok(())
    }
}
