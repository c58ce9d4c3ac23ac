//! Lost flush records: rebuilds them from the segments, for `journal skip`.
//!
//! Without its last flush record, recovery would take the later batches of a log for those of an interrupted flush.
//!
//! **Invariants**
//! - The journal has precedence: segments count only if they have offsets that it lacks and has not removed, or
//!   begin after its log start offset.
//! - No file changes.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use chronik_env::{DirEntry, Env, OpenMode};
use chronik_journal::{FlushRecord, JournalRecord, RecoveredLog};
use chronik_types::{LeaderEpoch, Offset, TopicPartition};

use crate::error::DiskError;
use crate::log::leader_epochs::LeaderEpochs;
use crate::segment::checkpoint;
use crate::segment::scan::SegmentScan;
use crate::segment::{PRODUCER_SUFFIXES, parse_file_name, path_of};
use crate::volume::dirs::partition_of;

/// The flush records of the logs in `data_dirs` whose segments have records that are not in the `logs` of their journal.
///
/// # Errors
/// If a file cannot be read.
pub fn rebuild_flush_records(
    env: &Env,
    data_dirs: &[PathBuf],
    logs: &BTreeMap<TopicPartition, &RecoveredLog>,
) -> Result<BTreeMap<TopicPartition, FlushRecord>, DiskError> {
    let mut rebuilt = BTreeMap::new();
    for data_dir in data_dirs {
        for entry in env.disk.read_dir(data_dir).map_err(DiskError::io(data_dir))? {
            let dir = data_dir.join(entry.name);
            let Some(partition) = partition_of(env, &dir) else { continue };
            let unknown =
                RecoveredLog { partition, flushed: None, records: Vec::new(), dropped: false };
            let log = logs.get(&partition).copied().unwrap_or(&unknown);
            if let Some(record) = rebuild(env, &dir, log)? {
                rebuilt.insert(partition, record);
            }
        }
    }
    Ok(rebuilt)
}

/// The flush record that describes the segments in `dir`; `None` if the journal has precedence.
fn rebuild(env: &Env, dir: &Path, log: &RecoveredLog) -> Result<Option<FlushRecord>, DiskError> {
    // The segments can still have the records that the journal has removed, and these must not return.
    let is_removal = |record: &JournalRecord| {
        matches!(record, JournalRecord::TruncateTo { .. } | JournalRecord::ResetTo { .. })
    };
    if log.dropped || log.records.iter().any(|(_, record)| is_removal(record)) {
        return Ok(None);
    }

    let mut rebuilt = log.flushed.clone().unwrap_or_default();
    let flushed_end = rebuilt.end;
    read_files(env, dir, &mut rebuilt)?;
    let starts_later = rebuilt.start > known_start(log) && rebuilt.end >= flushed_end;
    if rebuilt.end <= intact_end(log) && !starts_later {
        return Ok(None);
    }
    rebuilt.start = rebuilt.start.max(known_start(log)).min(rebuilt.end);

    // Compaction can have removed tombstones from any closed segment, so a follower that ends there must be refilled.
    let closed_end = rebuilt.active_segment.map_or(Offset::ZERO, |(base, _)| base);
    rebuilt.purged.end = rebuilt.purged.end.max(closed_end);

    // The segments replace the journal records before the first append that reaches beyond them.
    let first_beyond = log.records.iter().find_map(|(lsn, record)| match record {
        JournalRecord::Append { last_offset, .. } if *last_offset >= rebuilt.end => Some(*lsn),
        _ => None,
    });
    let replaced =
        log.records.iter().map(|(lsn, _)| *lsn).take_while(|lsn| Some(*lsn) != first_beyond);
    rebuilt.lsn = replaced.last().unwrap_or(rebuilt.lsn);
    Ok(Some(rebuilt))
}

/// The log start offset according to the journal.
fn known_start(log: &RecoveredLog) -> Offset {
    let advanced = log.records.iter().filter_map(|(_, record)| match record {
        JournalRecord::StartOffset { start } => Some(*start),
        _ => None,
    });
    advanced.chain(log.flushed.as_ref().map(|flushed| flushed.start)).max().unwrap_or(Offset::ZERO)
}

/// The offset up to which the journal accounts for all records of a log without truncations.
fn intact_end(log: &RecoveredLog) -> Offset {
    let mut end = log.flushed.as_ref().map_or(Offset::ZERO, |flushed| flushed.end);
    for (_, record) in &log.records {
        match record {
            JournalRecord::Append { batch, .. } if batch.is_empty() => break,
            JournalRecord::Append { last_offset, .. } => end = last_offset.next(),
            _ => {}
        }
    }
    end
}

/// Updates an earlier flush record, or an empty one, to the files of its log.
fn read_files(env: &Env, dir: &Path, record: &mut FlushRecord) -> Result<(), DiskError> {
    let listing = env.disk.read_dir(dir).map_err(DiskError::io(dir))?;
    let segments = lengths_by_offset(&listing, &["log"]);
    // If retention has removed all segments, only the name of a snapshot can show a later offset.
    let last_snapshot = lengths_by_offset(&listing, &PRODUCER_SUFFIXES).into_keys().next_back();
    let emptied_at = last_snapshot.unwrap_or(Offset::ZERO).max(record.end);
    let first = segments.keys().next().copied().unwrap_or(emptied_at);
    record.start = record.start.max(first);
    record.end = record.end.max(first);

    let mut epochs = LeaderEpochs::from_entries(&record.epochs);
    for (epoch, start) in checkpoint::read_leader_epochs(env, dir).unwrap_or_default() {
        add_newer(&mut epochs, epoch, start);
    }

    for (base, bytes) in segments.into_iter().rev() {
        // This spares the read of a whole segment for each log that has lost nothing.
        if record.active_segment == Some((base, bytes)) {
            break;
        }
        if let Some(last) = last_intact_batch(env, dir, base, bytes, &mut epochs)? {
            record.end = last.offset;
            record.active_segment = Some((base, last.position));
            break;
        }
    }
    record.epochs = epochs.up_to(record.end);
    Ok(())
}

fn lengths_by_offset(listing: &[DirEntry], suffixes: &[&str]) -> BTreeMap<Offset, u64> {
    let matching = |entry: &DirEntry| {
        let (offset, suffix) = parse_file_name(&entry.name)?;
        suffixes.contains(&suffix).then_some((offset, entry.len))
    };
    listing.iter().filter_map(matching).collect()
}

fn add_newer(epochs: &mut LeaderEpochs, epoch: LeaderEpoch, start: Offset) {
    if Some(epoch) > epochs.latest() {
        epochs.assign(epoch, start);
    }
}

/// The end of a batch in its segment.
struct BatchEnd {
    offset: Offset,
    position: u64,
}

/// Reads a segment, whose end can be that of an interrupted flush, and adds the epochs of its batches.
fn last_intact_batch(
    env: &Env,
    dir: &Path,
    base: Offset,
    bytes: u64,
    epochs: &mut LeaderEpochs,
) -> Result<Option<BatchEnd>, DiskError> {
    let path = path_of(dir, base, "log");
    let file = env.disk.open(&path, OpenMode::READ).map_err(DiskError::io(&path))?;
    // The flush record will promise that these bytes are durable.
    file.sync_data().map_err(DiskError::io(&path))?;

    let mut scan = SegmentScan::new(&file, &path, 0, bytes).starting_at(base);
    let mut last = None;
    while let Some((at, header)) = unless_corrupt(scan.next())?.flatten() {
        if unless_corrupt(scan.batch(at, &header))?.is_some() {
            add_newer(epochs, header.leader_epoch, header.base_offset);
            last = Some(BatchEnd { offset: header.next_offset(), position: scan.position() });
        }
    }
    Ok(last)
}

fn unless_corrupt<T>(result: Result<T, DiskError>) -> Result<Option<T>, DiskError> {
    match result {
        Err(DiskError::Corrupt(_)) => Ok(None),
        other => other.map(Some),
    }
}
