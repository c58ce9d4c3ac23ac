//! Replay: rebuilds the state of each log from the groups of the journal. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use chronik_types::{Offset, TopicPartition};

use crate::entry::Entry;
use crate::log_table::LogTable;
use crate::reader::{LocatedEntry, ReadGroup};
use crate::{FlushRecord, JournalRecord, LogId, Lsn};

/// Content of one log in the journal.
#[derive(Debug)]
pub struct RecoveredLog {
    /// The partition of the log.
    pub partition: TopicPartition,
    /// The last flush record.
    pub flushed: Option<FlushRecord>,
    /// The records that `flushed` does not cover, in order.
    pub records: Vec<(Lsn, JournalRecord)>,
    /// Whether the log was dropped; the owner must finish its deletion.
    pub dropped: bool,
}

/// State of a replay.
///
/// # Invariants
///
/// - Groups arrive in the order of their positions.
/// - `records` of a log are above its `flushed.lsn`, and ascend.
pub struct JournalReplay {
    pub table: LogTable,
    pub logs: BTreeMap<LogId, RecoveredLog>,
    pub vote: Option<Bytes>,
    /// Whether the last group seals the journal.
    pub sealed: bool,
}

impl JournalReplay {
    /// Starts a replay in which all log ids below `next_log` count as assigned.
    pub fn new(next_log: u64) -> Self {
        Self { table: LogTable::new(next_log), logs: BTreeMap::new(), vote: None, sealed: false }
    }

    /// Applies one group. The error describes an entry that the writer never produces.
    pub fn apply_group(&mut self, group: ReadGroup) -> Result<(), &'static str> {
        self.sealed = false;
        for LocatedEntry { position, entry, payload } in group.entries {
            // A slice would keep its read buffer of several megabytes in memory.
            let payload = Bytes::copy_from_slice(&payload);
            let lsn = Lsn { file: group.header.file, position };
            match entry {
                Entry::Mapping { log, partition } => self.apply_mapping(log, partition)?,
                Entry::Vote { .. } => self.vote = Some(payload),
                Entry::Seal => self.sealed = true,
                Entry::Append { log, base_offset, last_offset, epoch, .. } => {
                    let (batch, crc) = (payload, None);
                    let append =
                        JournalRecord::Append { base_offset, last_offset, epoch, batch, crc };
                    self.apply_record(log, lsn, append)?;
                }
                Entry::Record { log, record } => self.apply_record(log, lsn, record)?,
            }
        }
        Ok(())
    }

    fn apply_mapping(&mut self, log: LogId, partition: TopicPartition) -> Result<(), &'static str> {
        let known = self.logs.entry(log).or_insert_with(|| RecoveredLog {
            partition,
            flushed: None,
            records: Vec::new(),
            dropped: false,
        });
        if !known.dropped {
            self.table.register(log, partition);
        }
        if known.partition == partition {
            Ok(())
        } else {
            Err("a log id is mapped to two partitions")
        }
    }

    fn apply_record(
        &mut self,
        log: LogId,
        lsn: Lsn,
        record: JournalRecord,
    ) -> Result<(), &'static str> {
        let state = self.logs.get_mut(&log).ok_or("a log id is mapped to no partition")?;
        if state.dropped {
            return Ok(());
        }
        match record {
            JournalRecord::Flushed(flushed) => {
                if !crate::mutations::replay_below_flushed() {
                    let covered =
                        state.records.partition_point(|(record, _)| *record <= flushed.lsn);
                    state.records.drain(..covered);
                }
                self.table.apply_flush_record(log, lsn, flushed.clone());
                state.flushed = Some(flushed);
            }
            JournalRecord::Drop => {
                state.dropped = true;
                state.flushed = None;
                state.records = Vec::new();
                self.table.apply_drop(log);
            }
            record => {
                self.table.add_unflushed(log, lsn);
                state.records.push((lsn, record));
            }
        }
        Ok(())
    }

    /// After skipped damage: truncates each log at its first gap. A log whose mapping was lost is
    /// not recovered.
    pub fn truncate_at_gaps(&mut self) {
        for log in self.logs.values_mut() {
            let mut end = log.flushed.as_ref().map_or(Offset::ZERO, |flushed| flushed.end);
            let mut gap = false;
            log.records.retain(|(_, record)| {
                match record {
                    JournalRecord::Append { base_offset, last_offset, .. } => {
                        // A later run continues the log where it was truncated.
                        gap = *base_offset > end || gap && *base_offset < end;
                        if !gap {
                            end = last_offset.next();
                        }
                    }
                    JournalRecord::ResetTo { start, .. } => (gap, end) = (false, *start),
                    JournalRecord::TruncateTo { end: to } if *to <= end => {
                        (gap, end) = (false, *to);
                    }
                    JournalRecord::EpochStart { start, .. } if end == *start => gap = false,
                    _ => {}
                }
                !gap
            });
        }
    }
}
