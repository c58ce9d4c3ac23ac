//! Simulated partition log. Like the real log it is durable through a journal: a crash keeps a prefix of the
//! operations, not of the records.

use std::collections::VecDeque;

use chronik_types::{LeaderEpoch, Offset, Purged};

use super::compaction::{Compacted, REMOVED};
use crate::{EpochIndex, LogPosition, mutations};

/// A record: its leader epoch and a unique value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SimRecord {
    pub epoch: i32,
    pub value: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct LogContent {
    start: i64,
    records: VecDeque<SimRecord>,
    /// The leader epochs with their first offsets.
    epochs: Vec<(i32, i64)>,
    purged: Purged,
    compacted_end: i64,
}

#[derive(Clone, Debug)]
enum Operation {
    Append(SimRecord),
    Truncate(i64),
    Reset(i64, Purged),
    SetStart(i64),
    BeginEpoch(i32),
}

impl LogContent {
    fn end(&self) -> i64 {
        self.start + self.records.len() as i64
    }

    fn apply(&mut self, operation: &Operation) {
        match *operation {
            Operation::Append(record) => {
                self.begin_epoch(record.epoch);
                self.records.push_back(record);
            }
            Operation::Truncate(to) => {
                self.records.truncate((to - self.start) as usize);
                self.compacted_end = self.compacted_end.min(to);
                while self.epochs.last().is_some_and(|(_, first)| *first >= to) {
                    self.epochs.pop();
                }
            }
            Operation::Reset(start, purged) => *self = Self { start, purged, ..Self::default() },
            Operation::SetStart(start) => {
                while self.start < start {
                    self.records.pop_front();
                    self.start += 1;
                }
                let started = self.epochs.partition_point(|(_, first)| *first <= start);
                if started > 0 {
                    self.epochs.drain(..started - 1);
                    self.epochs[0].1 = start;
                }
            }
            Operation::BeginEpoch(epoch) => self.begin_epoch(epoch),
        }
    }

    fn begin_epoch(&mut self, epoch: i32) {
        if self.epochs.last().is_some_and(|(latest, _)| epoch <= *latest) {
            return;
        }
        let end = self.end();
        while self.epochs.last().is_some_and(|(_, first)| *first >= end) {
            self.epochs.pop();
        }
        self.epochs.push((epoch, end));
    }
}

/// A log on a simulated disk, with operations that are not synced yet.
#[derive(Clone, Debug, Default)]
pub struct SimLog {
    disk: LogContent,
    unsynced: VecDeque<Operation>,
    memory: LogContent,
    durable: i64,
}

impl SimLog {
    pub fn start(&self) -> i64 {
        self.memory.start
    }

    pub fn end(&self) -> i64 {
        self.memory.end()
    }

    pub fn last_epoch(&self) -> i32 {
        self.memory.epochs.last().map_or(-1, |(epoch, _)| *epoch)
    }

    pub fn record(&self, offset: i64) -> Option<SimRecord> {
        let index = usize::try_from(offset - self.memory.start).ok()?;
        self.memory.records.get(index).copied()
    }

    pub fn position(&self) -> LogPosition {
        let has_unsynced_reset = self.unsynced.iter().any(|op| matches!(op, Operation::Reset(..)));
        let durable =
            if has_unsynced_reset && !mutations::is_enabled("acknowledge_reset_before_sync") {
                Offset::UNKNOWN
            } else {
                Offset(self.durable)
            };
        LogPosition {
            start: Offset(self.start()),
            end: Offset(self.end()),
            durable,
            last_epoch: LeaderEpoch(self.last_epoch()),
            purged: self.memory.purged,
            compacted_end: Offset(self.memory.compacted_end),
        }
    }

    /// Offsets and values of the records below `end`.
    pub fn records_below(&self, end: i64) -> Vec<(i64, u64)> {
        let values = self.memory.records.iter().map(|record| record.value);
        (self.start()..end).zip(values).collect()
    }

    /// Applies a compaction up to `end`. All operations must be synced.
    pub fn compact(&mut self, end: i64, compacted: &Compacted) {
        assert!(self.unsynced.is_empty());
        for content in [&mut self.disk, &mut self.memory] {
            for offset in &compacted.removed {
                content.records[(offset - content.start) as usize].value = REMOVED;
            }
            content.purged.end = content.purged.end.max(Offset(compacted.purged_end));
            content.compacted_end = content.compacted_end.max(end);
        }
    }

    pub fn append(&mut self, record: SimRecord) {
        assert!(record.epoch >= self.last_epoch(), "the leader epoch of a record decreased");
        self.perform(Operation::Append(record));
    }

    pub fn truncate(&mut self, to: i64) {
        assert!(to >= self.start() && to <= self.end());
        self.perform(Operation::Truncate(to));
        self.durable = self.durable.min(to);
    }

    pub fn reset(&mut self, start: i64, purged: Purged) {
        self.perform(Operation::Reset(start, purged));
        self.durable = start;
    }

    pub fn set_start(&mut self, start: i64) {
        assert!(start <= self.end());
        if start > self.start() {
            self.perform(Operation::SetStart(start));
        }
    }

    pub fn begin_epoch(&mut self, epoch: i32) {
        assert!(epoch >= self.last_epoch());
        self.perform(Operation::BeginEpoch(epoch));
    }

    /// Whether this value is on disk at `offset`, or was removed there.
    pub fn is_on_disk(&self, offset: i64, value: Option<u64>) -> bool {
        if offset < self.disk.start {
            return true;
        }
        let index = (offset - self.disk.start) as usize;
        let found = self.disk.records.get(index).map(|record| record.value);
        found == value || found == Some(REMOVED)
    }

    /// The number of operations that are not synced.
    pub fn unsynced(&self) -> usize {
        self.unsynced.len()
    }

    /// Syncs the first `count` operations.
    pub fn sync(&mut self, count: usize) {
        for operation in self.unsynced.drain(..count) {
            self.disk.apply(&operation);
        }
        // Records that an unsynced operation removes are not durable.
        let mut end = self.disk.end();
        for operation in &self.unsynced {
            match operation {
                Operation::Truncate(to) => end = end.min(*to),
                Operation::Reset(start, _) => end = *start,
                _ => {}
            }
        }
        self.durable = end.min(self.end());
    }

    /// Crashes. The first `survivors` of the unsynced operations are kept.
    pub fn crash(&mut self, survivors: usize) {
        self.sync(survivors.min(self.unsynced.len()));
        self.unsynced.clear();
        self.memory = self.disk.clone();
        self.durable = self.disk.end();
    }

    pub fn wipe(&mut self) {
        *self = Self::default();
    }

    fn perform(&mut self, operation: Operation) {
        self.memory.apply(&operation);
        self.unsynced.push_back(operation);
    }
}

impl EpochIndex for SimLog {
    fn end_offset_for(&self, requested: LeaderEpoch) -> (LeaderEpoch, Offset) {
        let unknown = (LeaderEpoch::NONE, Offset::UNKNOWN);
        let epochs = &self.memory.epochs;
        let Some((latest, _)) = epochs.last() else { return unknown };
        if requested.0 == *latest {
            return (requested, Offset(self.end()));
        }
        if requested.0 < 0 || requested.0 > *latest {
            return unknown;
        }
        let next = epochs.partition_point(|(epoch, _)| *epoch <= requested.0);
        let end = Offset(epochs[next].1);
        let epoch = next.checked_sub(1).map_or(requested.0, |at| epochs[at].0);
        (LeaderEpoch(epoch), end)
    }
}
