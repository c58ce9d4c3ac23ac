//! Gaps that skipped damage leaves in the records of a log. Pure.
//!
//! A log that other replicas have ends at its first gap, and copies the rest from its leader. A *kept* log has no such
//! source: appends without a batch stand for the lost offsets, so the records behind them keep theirs.

use std::ops::Range;

use bytes::Bytes;
use chronik_types::{LeaderEpoch, Offset};

use crate::{JournalRecord, Lsn, RecoveredLog};

/// The records of a log, without gaps.
struct Contiguous {
    records: Vec<(Lsn, JournalRecord)>,
    end: Offset,
    /// Whether records are dropped, until a later run continues the log at `end`.
    is_cut: bool,
}

/// Removes the gaps of a log. In the journal files up to `kept_through`, appends without a batch fill them. In later
/// files, the records after a gap are dropped, because the log copies them from its leader.
pub fn close(log: &mut RecoveredLog, kept_through: u64) {
    let end = log.flushed.as_ref().map_or(Offset::ZERO, |flushed| flushed.end);
    let mut closed = Contiguous { records: Vec::new(), end, is_cut: false };
    for (lsn, record) in std::mem::take(&mut log.records) {
        if lsn.file <= kept_through {
            closed.fill(lsn, proven_end(&record));
            closed.add(lsn, record);
        } else if lost_offsets(&record).is_some() {
            closed.is_cut = true;
        } else {
            closed.add(lsn, record);
        }
    }
    log.records = closed.records;
}

/// The offsets of an append that has lost its batch.
pub fn lost_offsets(record: &JournalRecord) -> Option<Range<Offset>> {
    match record {
        JournalRecord::Append { base_offset, last_offset, batch, .. } if batch.is_empty() => {
            Some(*base_offset..last_offset.next())
        }
        _ => None,
    }
}

/// The offset that the log had reached before this record.
fn proven_end(record: &JournalRecord) -> Offset {
    match record {
        JournalRecord::Append { base_offset, .. } => *base_offset,
        JournalRecord::TruncateTo { end } => *end,
        JournalRecord::EpochStart { start, .. } | JournalRecord::StartOffset { start } => *start,
        JournalRecord::HighWatermark { offset } => *offset,
        JournalRecord::ResetTo { .. } | JournalRecord::Flushed(_) | JournalRecord::Drop => {
            Offset::ZERO
        }
    }
}

impl Contiguous {
    /// Adds a record, unless a gap separates it from the end of the log.
    fn add(&mut self, lsn: Lsn, record: JournalRecord) {
        match record {
            JournalRecord::Append { base_offset, last_offset, .. } => {
                if base_offset < self.end && !self.is_cut {
                    // A log appends below its end only after a truncation, so the entry of that truncation is lost.
                    self.truncate(lsn, base_offset);
                }
                self.is_cut = base_offset != self.end;
                if !self.is_cut {
                    self.end = last_offset.next();
                }
            }
            JournalRecord::TruncateTo { end } if end <= self.end => return self.truncate(lsn, end),
            JournalRecord::ResetTo { start, .. } => {
                self.is_cut = false;
                self.end = start;
            }
            JournalRecord::EpochStart { start, .. } if start == self.end => self.is_cut = false,
            _ => {}
        }

        if !self.is_cut {
            self.records.push((lsn, record));
        }
    }

    /// Extends the log to `end` with lost offsets.
    fn fill(&mut self, lsn: Lsn, end: Offset) {
        if end > self.end {
            let lost = JournalRecord::Append {
                base_offset: self.end,
                last_offset: Offset(end.0 - 1),
                epoch: LeaderEpoch::NONE,
                batch: Bytes::new(),
                crc: None,
            };
            self.add(lsn, lost);
        }
    }

    /// Ends the log exactly at `end`.
    fn truncate(&mut self, lsn: Lsn, end: Offset) {
        // A truncation removes whole batches, but `end` can be within an append that stands for several lost ones.
        // That append is removed, and its offsets below `end` are filled again.
        let begins_below = |record: &&JournalRecord| match record {
            JournalRecord::Append { base_offset, .. } => *base_offset < end,
            _ => false,
        };
        let last = self.records.iter().map(|(_, record)| record).rfind(begins_below);
        let split = last.and_then(lost_offsets).filter(|lost| end < lost.end);

        self.is_cut = false;
        self.end = split.map_or(end, |lost| lost.start);
        self.records.push((lsn, JournalRecord::TruncateTo { end: self.end }));
        self.fill(lsn, end);
    }
}
