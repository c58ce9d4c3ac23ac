//! Check of a segment: reads all its batches, and lists the damaged offsets.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use chronik_types::Offset;

use crate::damage::scan::{DamageScan, FlushedLog, Part};
use crate::error::ReadError;
use crate::log::Log;
use crate::segment::path_of;

/// Consecutive records of a log that are damaged or missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The segment file, which can be missing.
    pub file: PathBuf,
    /// The offset in the name of the file.
    pub segment: Offset,
    /// The position of the first damaged byte in the file.
    pub position: u64,
    /// Empty if the records are intact, but the file has other bytes too, or is missing without records.
    pub offsets: Range<Offset>,
}

/// The running check of one segment. It reads in steps, so that the caller can limit its rate.
pub struct SegmentCheck {
    log: Arc<Log>,
    flushed: FlushedLog,
    scan: DamageScan,
    offsets: Range<Offset>,
    is_active: bool,
    damage: Vec<Damage>,
}

impl Log {
    /// Starts the check of the segment that contains `offset`, or of the first one. `None` if the log has
    /// no segment. Blocks.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn check_segment(
        self: &Arc<Self>,
        offset: Offset,
    ) -> Result<Option<SegmentCheck>, ReadError> {
        let Some(flushed) = self.flushed()? else { return Ok(None) };
        let mut extents = flushed.from(offset).iter();
        let Some(extent) = extents.find(|extent| extent.bytes.is_some()).cloned() else {
            return Ok(None);
        };

        // The offsets before the first segment have no file to scan, so the check of that segment reports them.
        let mut damage = Vec::new();
        if let Some(missing) = flushed.extents.first()
            && missing.bytes.is_none()
            && missing.offsets.end == extent.offsets.start
        {
            damage.push(Damage {
                file: path_of(&flushed.dir, missing.offsets.start, "log"),
                segment: missing.offsets.start,
                position: 0,
                offsets: missing.offsets.clone(),
            });
        }

        Ok(Some(SegmentCheck {
            log: Arc::clone(self),
            scan: DamageScan::open(self, &flushed, &extent)?,
            damage,
            offsets: extent.offsets,
            is_active: extent.is_active,
            flushed,
        }))
    }
}

impl SegmentCheck {
    /// The offsets of the segment.
    #[must_use]
    pub fn offsets(&self) -> Range<Offset> {
        self.offsets.clone()
    }

    /// Whether the segment is the last one.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.is_active
    }

    /// The bytes that are checked.
    #[must_use]
    pub fn checked_bytes(&self) -> u64 {
        self.scan.position()
    }

    /// Checks about `bytes`. At the end of the segment, returns its damage, and that of a missing first
    /// segment before it. Blocks.
    ///
    /// # Errors
    /// [`ReadError::Changed`] if the log has changed, which can look like damage; see [`ReadError`].
    pub fn step(&mut self, bytes: u64) -> Result<Option<Vec<Damage>>, ReadError> {
        let until = self.scan.position().saturating_add(bytes.max(1));
        while self.scan.position() < until {
            match self.scan.next()? {
                Some(Part::Intact(..)) => {}
                Some(Part::Damaged { offsets, bytes }) => self.add(offsets, &bytes),
                None => return self.finish().map(Some),
            }
        }
        Ok(None)
    }

    fn add(&mut self, offsets: Range<Offset>, bytes: &Range<u64>) {
        // If a closed segment ends cleanly but too early, the remaining offsets belong to a missing file after it.
        let is_after_file = bytes.is_empty()
            && bytes.start > 0
            && bytes.start == self.scan.position()
            && offsets.end == self.offsets.end
            && !self.is_active;
        let segment = if is_after_file { offsets.start } else { self.offsets.start };
        let file = path_of(&self.flushed.dir, segment, "log");
        let position = if is_after_file { 0 } else { bytes.start };

        // Records below the log start offset are not needed.
        let from = offsets.start.max(self.flushed.start).min(offsets.end);
        self.damage.push(Damage { file, segment, position, offsets: from..offsets.end });
    }

    fn finish(&mut self) -> Result<Vec<Damage>, ReadError> {
        let log = &self.log;
        let now = log.flushed()?.ok_or(ReadError::Changed)?;
        if !self.damage.is_empty() && !now.continues(&self.flushed) {
            // A file that has changed during the scan can look damaged.
            return Err(ReadError::Changed);
        }
        if self.offsets.end <= now.start && !self.is_active {
            // Retention removes the segment.
            return Ok(Vec::new());
        }

        let base = self.offsets.start;
        let is_segment_intact = self.damage.iter().all(|damage| damage.segment < base);
        if is_segment_intact {
            // An operator can have put back an intact file.
            log.shared.files.forget(&self.scan.path);
            let mut state = log.lock();
            state.unflushable_segment.take_if(|segment| *segment == base);
            if let Some(written) = state.written.as_mut().filter(|_| self.is_active) {
                written.damage.of_active_in = None;
            }
        }
        Ok(std::mem::take(&mut self.damage))
    }
}
