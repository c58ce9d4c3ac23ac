//! Replay: rebuilds the state of each log from the groups of the journal. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use chronik_types::TopicPartition;

use crate::compression;
use crate::entry::Entry;
use crate::log_table::LogTable;
use crate::reader::{LocatedEntry, ReadGroup};
use crate::{Damage, FlushRecord, JournalRecord, LogId, Lsn, RebuiltFlush};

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
    /// Set after skipped damage: the records of logs whose mapping was lost, until it is repeated.
    pub unmapped: Option<BTreeMap<LogId, Vec<(Lsn, JournalRecord)>>>,
    /// The appends whose batches are still compressed, each with its group. Most are flushed later in the journal,
    /// and never needed.
    compressed: BTreeMap<Lsn, Damage>,
}

impl JournalReplay {
    /// Starts a replay in which all log ids below `next_log` count as assigned.
    pub fn new(next_log: u64) -> Self {
        Self {
            table: LogTable::new(next_log),
            logs: BTreeMap::new(),
            vote: None,
            sealed: false,
            unmapped: None,
            compressed: BTreeMap::new(),
        }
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
                // A vote that is lost leaves the previous one.
                Entry::Vote { payload: stored } if stored.bytes as usize != payload.len() => {}
                Entry::Vote { .. } => self.vote = Some(payload),
                Entry::Seal => self.sealed = true,
                Entry::Append { log, base_offset, last_offset, epoch, is_compressed, .. } => {
                    // The payload of a damaged group can be lost.
                    if is_compressed && !payload.is_empty() {
                        let position = group.header.position;
                        self.compressed.insert(lsn, Damage::Group { file: lsn.file, position });
                    }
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

    /// Decompresses the batches that no flush record covers, after the last group. Returns the groups with a batch that
    /// was damaged in memory before its compression. Such a batch is left empty, like any other lost one.
    pub fn decompress(&mut self) -> Vec<Damage> {
        let compressed = std::mem::take(&mut self.compressed);
        let mut damaged = Vec::new();
        for (lsn, record) in self.logs.values_mut().flat_map(|log| &mut log.records) {
            if let JournalRecord::Append { batch, .. } = record
                && let Some(group) = compressed.get(lsn)
            {
                *batch = compression::decompress(batch).unwrap_or_default();
                if batch.is_empty() {
                    damaged.push(*group);
                }
            }
        }
        damaged
    }

    /// Applies a rebuilt flush record, after the last group of its file.
    pub fn apply_rebuilt(&mut self, flush: &RebuiltFlush) -> Result<(), &'static str> {
        self.apply_mapping(flush.log, flush.partition)?;
        let lsn = Lsn { file: flush.file, position: u32::MAX };
        self.apply_record(flush.log, lsn, JournalRecord::Flushed(flush.record.clone()))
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
        if known.partition != partition {
            return Err("a log id is mapped to two partitions");
        }

        let earlier = self.unmapped.as_mut().and_then(|unmapped| unmapped.remove(&log));
        earlier
            .into_iter()
            .flatten()
            .try_for_each(|(lsn, record)| self.apply_record(log, lsn, record))
    }

    fn apply_record(
        &mut self,
        log: LogId,
        lsn: Lsn,
        record: JournalRecord,
    ) -> Result<(), &'static str> {
        let Some(state) = self.logs.get_mut(&log) else {
            let unmapped = self.unmapped.as_mut().ok_or("a log id is mapped to no partition")?;
            unmapped.entry(log).or_default().push((lsn, record));
            // A new log with this ID would get these records at the next recovery.
            self.table.mark_assigned(log);
            return Ok(());
        };
        if state.dropped {
            return Ok(());
        }
        match record {
            JournalRecord::Flushed(flushed) => {
                if !crate::mutations::replay_below_flushed() {
                    let covered =
                        state.records.partition_point(|(record, _)| *record <= flushed.lsn);
                    for (lsn, _) in state.records.drain(..covered) {
                        self.compressed.remove(&lsn);
                    }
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

    /// The number of logs with records whose partition is unknown.
    pub fn unmapped_logs(&self) -> usize {
        self.unmapped.as_ref().map_or(0, BTreeMap::len)
    }
}
