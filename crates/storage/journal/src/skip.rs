//! `journal skip`: finds out what the damage of a stopped journal costs, and then accepts it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use chronik_env::Disk;
use chronik_types::{Offset, TopicPartition};

use crate::damage::{ABSTAIN, AcceptedDamage, Damage, LOSSY};
use crate::recovery::JournalScan;
use crate::{
    FlushRecord, JournalOpenError, JournalOptions, JournalRecord, LogId, RebuiltFlush,
    RecoveredLog, gaps, recovery,
};

/// Gets the logs of a journal, and returns a flush record for each partition whose segments have records that those lack.
pub type FlushRebuilder<'a> = &'a dyn Fn(
    &BTreeMap<TopicPartition, &RecoveredLog>,
) -> io::Result<BTreeMap<TopicPartition, FlushRecord>>;

/// The damage of a journal that has not been accepted yet, and its effects.
#[derive(Debug)]
pub struct SkipPlan {
    dir: PathBuf,
    /// The damage that earlier skips have accepted, and the new `damage`.
    accepted: AcceptedDamage,
    newest_file: u64,
    /// The damaged parts.
    pub damage: Vec<Damage>,
    /// Whether entries are lost whose content is unknown. If they were the last ones of a log, no gap shows them.
    pub has_unknown_entries: bool,
    /// The flush records that were among those entries.
    pub rebuilt: Vec<RebuiltFlush>,
    /// The logs that lack records.
    pub losses: Vec<LogLoss>,
    /// The partitions that still have a log.
    pub partitions: BTreeSet<TopicPartition>,
    /// The number of logs that are lost as a whole, because no intact entry names their partition.
    pub unmapped_logs: usize,
}

/// The records that a log has lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLoss {
    log: LogId,
    /// Its partition.
    pub partition: TopicPartition,
    /// Their offsets. Never empty.
    pub offsets: Vec<Range<Offset>>,
    /// The last offset of the log, with the intact records behind them.
    pub last_offset: Offset,
}

impl SkipPlan {
    /// Reads the journal. Changes nothing.
    ///
    /// # Errors
    /// When recovery fails for another reason than damage.
    pub fn new(
        disk: &dyn Disk,
        options: &JournalOptions,
        rebuild: FlushRebuilder<'_>,
    ) -> Result<Self, JournalOpenError> {
        let dir = options.dir.clone();
        let loaded = AcceptedDamage::load(disk, &dir);
        let mut accepted =
            loaded.map_err(|error| JournalOpenError::Io { path: dir.clone(), error })?;

        // A damaged header or a missing file ends a scan before it reads a group.
        let mut new_damage = Vec::new();
        let mut scan = loop {
            match recovery::scan(disk, options, &accepted.for_trial()) {
                Err(JournalOpenError::Corrupt { damage, .. }) if !accepted.contains(damage) => {
                    accepted.add(damage);
                    new_damage.push(damage);
                }
                other => break other?,
            }
        };

        let mut has_unknown_entries = !new_damage.is_empty();
        for (damage, has_entries) in scan.damaged_groups.iter().copied() {
            if !accepted.contains(damage) {
                accepted.add(damage);
                new_damage.push(damage);
                has_unknown_entries |= !has_entries;
            }
        }

        let newest_file = scan.directory.live.keys().next_back().copied();
        let mut rebuilt = Vec::new();
        if has_unknown_entries && let Some(file) = newest_file {
            // Flush records can be among the unknown entries.
            rebuilt = rebuild_flushes(scan, file, rebuild)
                .map_err(|error| JournalOpenError::Io { path: dir.clone(), error })?;
            scan = recovery::scan(disk, options, &trial_with(&accepted, &rebuilt))?;
        }

        let logs = || scan.replay.logs.iter().filter(|(_, log)| !log.dropped);
        Ok(Self {
            dir,
            accepted,
            newest_file: newest_file.unwrap_or(0),
            damage: new_damage,
            has_unknown_entries,
            rebuilt,
            losses: logs().filter_map(|(id, log)| LogLoss::of(*id, log)).collect(),
            partitions: logs().map(|(_, log)| log.partition).collect(),
            unmapped_logs: scan.replay.unmapped_logs(),
        })
    }

    /// The value of [`JournalOptions::trial`] that shows all intact records.
    #[must_use]
    pub fn trial(&self) -> AcceptedDamage {
        trial_with(&self.accepted, &self.rebuilt)
    }

    /// Lets recovery skip the damage. A log ends at its first loss, unless it `keeps_later_records`. It gets a rebuilt flush
    /// record only if it `keeps_segments`. The journal then counts as lossy until [`clear_lossy`], and its node
    /// [abstains](crate::ABSTAIN).
    ///
    /// # Errors
    /// When a file cannot be written.
    pub fn accept(
        &self,
        disk: &dyn Disk,
        keeps_later_records: &dyn Fn(TopicPartition) -> bool,
        keeps_segments: &dyn Fn(TopicPartition) -> bool,
    ) -> Result<(), JournalOpenError> {
        if self.damage.is_empty() {
            return Ok(());
        }

        let mut accepted = self.accepted.clone();
        for flush in self.rebuilt.iter().filter(|flush| keeps_segments(flush.partition)) {
            accepted.rebuilt.push(flush.clone());
        }
        for loss in self.losses.iter().filter(|loss| keeps_later_records(loss.partition)) {
            accepted.keep(loss.log, self.newest_file);
        }

        // Both marks must exist before recovery can skip anything.
        let io = |error| JournalOpenError::Io { path: self.dir.clone(), error };
        disk.write_atomically(&self.dir.join(ABSTAIN), b"").map_err(io)?;
        mark_lossy(disk, &self.dir)?;
        accepted.save(disk, &self.dir).map_err(io)
    }
}

fn trial_with(accepted: &AcceptedDamage, rebuilt: &[RebuiltFlush]) -> AcceptedDamage {
    let mut trial = accepted.for_trial();
    trial.rebuilt.extend_from_slice(rebuilt);
    trial
}

fn rebuild_flushes(
    mut scan: JournalScan,
    file: u64,
    rebuild: FlushRebuilder<'_>,
) -> io::Result<Vec<RebuiltFlush>> {
    // A newer log of the same partition has a larger ID, and replaces the older one here.
    let mut ids = BTreeMap::new();
    let mut logs = BTreeMap::new();
    for (id, log) in &scan.replay.logs {
        ids.insert(log.partition, *id);
        logs.insert(log.partition, log);
    }

    let mut rebuilt = Vec::new();
    for (partition, record) in rebuild(&logs)? {
        let log = match ids.get(&partition) {
            Some(id) => *id,
            None => scan.replay.table.new_log(partition),
        };
        rebuilt.push(RebuiltFlush { file, log, partition, record });
    }
    Ok(rebuilt)
}

impl LogLoss {
    /// The lost offsets of a log, with adjacent ranges joined; `None` if it has lost none.
    fn of(id: LogId, log: &RecoveredLog) -> Option<Self> {
        let mut offsets: Vec<Range<Offset>> = Vec::new();
        let mut last = Offset::UNKNOWN;
        for (_, record) in &log.records {
            if let JournalRecord::Append { last_offset, .. } = record {
                last = *last_offset;
            }
            let Some(lost) = gaps::lost_offsets(record) else { continue };
            match offsets.last_mut() {
                Some(previous) if previous.end == lost.start => previous.end = lost.end,
                _ => offsets.push(lost),
            }
        }

        if offsets.is_empty() {
            return None;
        }
        Some(Self { log: id, partition: log.partition, offsets, last_offset: last })
    }
}

/// Accepts all damage of a journal whose logs all have other replicas, and returns it.
///
/// # Errors
/// As [`SkipPlan::new`] and [`SkipPlan::accept`].
pub fn skip_damage(
    disk: &dyn Disk,
    options: &JournalOptions,
) -> Result<Vec<Damage>, JournalOpenError> {
    let plan = SkipPlan::new(disk, options, &|_| Ok(BTreeMap::new()))?;
    plan.accept(disk, &|_| false, &|_| false)?;
    Ok(plan.damage)
}

/// Removes the mark that [`SkipPlan::accept`] set, after the replicas in this directory have copied
/// their data from other brokers.
///
/// # Errors
///
/// When the file cannot be removed.
pub fn clear_lossy(disk: &dyn Disk, dir: &Path) -> Result<(), JournalOpenError> {
    let path = dir.join(LOSSY);
    let io = |error| JournalOpenError::Io { path: path.clone(), error };
    if disk.exists(&path) {
        disk.remove_file(&path).map_err(io)?;
        disk.sync_dir(dir).map_err(io)?;
    }
    Ok(())
}

/// Marks the logs of the journal in `dir` as possibly incomplete, until [`clear_lossy`].
///
/// # Errors
///
/// When the file cannot be written.
pub fn mark_lossy(disk: &dyn Disk, dir: &Path) -> Result<(), JournalOpenError> {
    let path = dir.join(LOSSY);
    disk.write_atomically(&path, b"").map_err(|error| JournalOpenError::Io { path, error })
}
