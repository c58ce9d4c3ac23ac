//! Table of logs: tracks which journal files each log still needs, so that the others can be
//! recycled. Pure.
//!
//! A file is obsolete when no log has unflushed records in it, no log's last flush record is in it,
//! and all older files are obsolete.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use chronik_types::TopicPartition;

use crate::{FlushRecord, LogId, Lsn};

/// The least distance between the two mappings of a log in a file, in bytes.
const MAPPING_DISTANCE: u32 = 64 << 10;

/// # Invariants
///
/// - `unflushed` ascends, and the [`FileReferences`] of each of its files contain this log.
/// - The file of `flush_record` has this log in its `flush_records`.
struct LogState {
    partition: TopicPartition,
    /// The position from which the next record needs a mapping.
    mapping_due_at: Lsn,
    /// One entry per file with unflushed records: the file, and the position of the last such
    /// record.
    unflushed: VecDeque<(u64, u32)>,
    /// The last durable flush record, with its position.
    flush_record: Option<(Lsn, Box<FlushRecord>)>,
}

/// The logs that keep a file from being recycled.
#[derive(Default)]
struct FileReferences {
    unflushed: BTreeSet<LogId>,
    flush_records: BTreeSet<LogId>,
}

/// All logs with records in the journal, and the files that contain these records.
#[derive(Default)]
pub struct LogTable {
    logs: HashMap<LogId, LogState>,
    files: BTreeMap<u64, FileReferences>,
    next_log: u64,
}

impl LogTable {
    /// A table that assigns ids from `next_log` on, but never 0.
    pub fn new(next_log: u64) -> Self {
        Self { next_log: next_log.max(1), ..Self::default() }
    }

    /// The next id to be assigned, above all ids in use.
    pub fn next_log(&self) -> LogId {
        LogId(self.next_log)
    }

    /// Assigns an id.
    pub fn new_log(&mut self, partition: TopicPartition) -> LogId {
        let log = LogId(self.next_log);
        self.register(log, partition);
        log
    }

    /// Keeps an id from being assigned again.
    pub fn mark_assigned(&mut self, log: LogId) {
        self.next_log = self.next_log.max(log.0.saturating_add(1));
    }

    /// Adds a log whose id is already assigned.
    pub fn register(&mut self, log: LogId, partition: TopicPartition) {
        self.mark_assigned(log);
        self.logs.entry(log).or_insert_with(|| LogState {
            partition,
            mapping_due_at: Lsn::ZERO,
            unflushed: VecDeque::new(),
            flush_record: None,
        });
    }

    /// The partition of `log` if a group at `position` needs its mapping; the caller then writes one. Each file has two,
    /// some blocks apart, so that one damaged block does not make all later records of the log useless.
    ///
    /// # Panics
    ///
    /// When the id was never assigned, or its log was dropped.
    pub fn mapping_due(&mut self, log: LogId, position: Lsn) -> Option<TopicPartition> {
        let state = self.logs.get_mut(&log);
        assert!(state.is_some(), "log id {log} was dropped, or never assigned by new_log");
        let state = state?;
        if position < state.mapping_due_at {
            return None;
        }
        let is_first = state.mapping_due_at.file < position.file;
        let next =
            if is_first { position.position.saturating_add(MAPPING_DISTANCE) } else { u32::MAX };
        state.mapping_due_at = Lsn { position: next, ..position };
        Some(state.partition)
    }

    /// Adds a record that a flush must cover before its file can be recycled.
    pub fn add_unflushed(&mut self, log: LogId, lsn: Lsn) {
        let Some(state) = self.logs.get_mut(&log) else { return };
        match state.unflushed.back_mut() {
            Some(last) if last.0 == lsn.file => last.1 = lsn.position,
            _ => {
                state.unflushed.push_back((lsn.file, lsn.position));
                self.files.entry(lsn.file).or_default().unflushed.insert(log);
            }
        }
    }

    /// Applies a durable flush record at position `lsn`.
    pub fn apply_flush_record(&mut self, log: LogId, lsn: Lsn, flushed: FlushRecord) {
        let Some(state) = self.logs.get_mut(&log) else { return };
        while let Some((file, position)) = state.unflushed.front().copied()
            && (Lsn { file, position }) <= flushed.lsn
        {
            state.unflushed.pop_front();
            if let Some(references) = self.files.get_mut(&file) {
                references.unflushed.remove(&log);
            }
        }
        if let Some((old, _)) = state.flush_record.replace((lsn, Box::new(flushed)))
            && let Some(references) = self.files.get_mut(&old.file)
        {
            references.flush_records.remove(&log);
        }
        self.files.entry(lsn.file).or_default().flush_records.insert(log);
    }

    /// The number of logs that have not been dropped.
    pub fn log_count(&self) -> usize {
        self.logs.len()
    }

    /// Applies a durable drop: the log needs no file any more.
    pub fn apply_drop(&mut self, log: LogId) {
        let Some(state) = self.logs.remove(&log) else { return };
        self.logs.shrink_to(2 * self.logs.len());
        for (file, _) in state.unflushed {
            if let Some(references) = self.files.get_mut(&file) {
                references.unflushed.remove(&log);
            }
        }
        if let Some((old, _)) = state.flush_record
            && let Some(references) = self.files.get_mut(&old.file)
        {
            references.flush_records.remove(&log);
        }
    }

    /// The logs with unflushed records in `file`.
    pub fn unflushed(&self, file: u64) -> Vec<LogId> {
        self.files
            .get(&file)
            .map(|references| references.unflushed.iter().copied().collect())
            .unwrap_or_default()
    }

    /// Whether a log has unflushed records in `file`.
    pub fn has_unflushed(&self, file: u64) -> bool {
        self.files.get(&file).is_some_and(|references| !references.unflushed.is_empty())
    }

    /// Whether the last flush record of a log is in `file`.
    pub fn has_flush_records(&self, file: u64) -> bool {
        self.files.get(&file).is_some_and(|references| !references.flush_records.is_empty())
    }

    /// The flush records that must be repeated before `file` can be recycled.
    pub fn flush_records(&self, file: u64) -> impl Iterator<Item = (LogId, &FlushRecord)> {
        let references = self.files.get(&file);
        let logs = references.map(|references| references.flush_records.iter());
        logs.into_iter().flatten().filter_map(|log| {
            let (_, flushed) = self.logs.get(log)?.flush_record.as_ref()?;
            Some((*log, flushed.as_ref()))
        })
    }

    /// Removes a file that recovery no longer reads.
    pub fn retire(&mut self, file: u64) {
        self.files.remove(&file);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: LogId = LogId(1);

    fn lsn(file: u64, position: u32) -> Lsn {
        Lsn { file, position }
    }

    fn flush_up_to(lsn: Lsn) -> FlushRecord {
        FlushRecord { lsn, ..FlushRecord::default() }
    }

    fn table() -> LogTable {
        let mut table = LogTable::new(0);
        assert_eq!(table.new_log(TopicPartition::METADATA), A);
        table
    }

    #[test]
    fn flush_releases_only_covered_files_and_keeps_its_own() {
        let mut table = table();
        table.add_unflushed(A, lsn(1, 100));
        table.add_unflushed(A, lsn(1, 200));
        table.add_unflushed(A, lsn(2, 100));
        table.apply_flush_record(A, lsn(2, 300), flush_up_to(lsn(1, 100)));
        assert!(table.has_unflushed(1), "a later record of file 1 is not covered");
        table.apply_flush_record(A, lsn(3, 100), flush_up_to(lsn(1, 200)));
        assert!(!table.has_unflushed(1) && table.has_unflushed(2));
        assert!(
            !table.has_flush_records(2) && table.has_flush_records(3),
            "only the last flush record is needed"
        );
    }

    #[test]
    fn dropped_log_releases_its_files_and_is_removed() {
        let mut table = table();
        table.add_unflushed(A, lsn(1, 100));
        table.apply_flush_record(A, lsn(1, 150), flush_up_to(lsn(1, 50)));
        table.apply_drop(A);
        assert!(!table.has_unflushed(1) && !table.has_flush_records(1));
        table.add_unflushed(A, lsn(2, 200));
        assert!(!table.has_unflushed(2));
        assert!(table.logs.is_empty());
        assert_eq!(table.next_log(), LogId(2), "an id is never assigned twice");
    }

    #[test]
    fn mapping_is_due_once_per_file() {
        let mut table = table();
        for (position, is_due) in [(0, true), (4_096, false), (65_536, true), (1 << 20, false)] {
            assert_eq!(table.mapping_due(A, Lsn { file: 1, position }).is_some(), is_due);
        }
        assert!(table.mapping_due(A, Lsn { file: 2, position: 0 }).is_some());
    }
}
