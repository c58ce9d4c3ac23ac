//! Recovery of a log from its journal records and the files in its directory.
//!
//! ```text
//! last FLUSHED ─► start, end, leader epochs, length of the last segment
//! records after it ─► the tail, truncations, resets
//! directory listing ─► segments, producer snapshots, obsolete files
//! ```
//!
//! **Invariants**
//! - Flushed data is not scanned: the journal contains the length of the last segment. A shorter or
//!   missing file, or a record that would leave a gap, is reported as corruption. It is never
//!   truncated.
//! - Recovery writes nothing that a later recovery depends on, so it can be interrupted and
//!   repeated.
//! - A log whose `partition.metadata` or last producer snapshot has a newer format is not opened, so
//!   that no flush, truncation or retention changes its files.
//! - The duration does not depend on the size of segments.
//!
//! **Not here:** the effect of the journal records (`recovery::replay`).

mod directory;
pub(crate) mod lost_flushes;
pub(crate) mod replay;
pub(crate) mod unopened_logs;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;

use chronik_env::{DirEntry, Env, OpenMode};
use chronik_journal::{FlushRecord, LogId, RecoveredLog};
use chronik_types::{Offset, TopicPartition};

use self::directory::{Decision, Found, Situation};
use crate::compaction::state::CompactionState;
use crate::compaction::swap;
use crate::config::LogConfig;
use crate::derived::checkpoints;
use crate::error::{DiskError, LogError};
use crate::log::offsets::Offsets;
use crate::log::truncate::{BatchBoundary, find_boundary};
use crate::log::{LogState, WrittenLog};
use crate::producers::snapshot;
use crate::producers::verification::Verifications;
use crate::recovery::replay::{ReplayedLog, replay};
use crate::segment::checkpoint;
use crate::segment::{
    PRODUCER_SUFFIXES, SEGMENT_SUFFIXES, Segment, Segments, parse_file_name, path_of,
};
use crate::volume::SharedVolume;
use crate::volume::deletion::Deletion;
use crate::volume::dirs::{LogDirs, STRAY_SUFFIX, dir_name};

/// Logs from the journal that have not been opened yet.
pub(crate) type UnopenedLogs = HashMap<TopicPartition, (LogId, RecoveredLog)>;

/// Splits the logs from the journal into logs to open and deletions to finish.
pub(crate) fn classify_logs(
    logs: BTreeMap<LogId, RecoveredLog>,
    env: &Env,
    dirs: &LogDirs,
) -> (UnopenedLogs, Vec<Deletion>) {
    let mut unopened = UnopenedLogs::new();
    let mut dropped = BTreeSet::new();
    for (id, log) in logs {
        if log.dropped {
            dropped.insert(log.partition);
        } else {
            // A newer log of the same partition has a larger ID.
            unopened.insert(log.partition, (id, log));
        }
    }
    let mut deletions: Vec<_> =
        dirs.interrupted_deletions().into_iter().map(Deletion::unlink).collect();
    // If the newer log of a partition was flushed, the directory belongs to it, and the
    // directory of the deleted log was renamed before.
    dropped
        .retain(|partition| unopened.get(partition).is_none_or(|(_, log)| log.flushed.is_none()));
    if !dropped.is_empty() {
        deletions.extend(dirs.find_partitions(env, &dropped).into_values().map(Deletion::rename));
    }
    (unopened, deletions)
}

/// Builds the state of a log.
pub(crate) fn recover(
    shared: &Arc<SharedVolume>,
    id: LogId,
    recovered: &RecoveredLog,
    topic: &str,
    config: Arc<LogConfig>,
) -> Result<LogState, LogError> {
    let partition = recovered.partition;
    let replayed = replay(partition, recovered)?;
    let flushed = recovered.flushed.clone().unwrap_or_default();
    let segments = find_segments(shared, partition, topic, &flushed, &replayed)?;
    let charge = replayed.tail.charge(replayed.flushed_end, replayed.end);
    let memory = shared.admission.charge_recovered(charge);
    let mut written = Box::new(WrittenLog::new(id, memory, replayed.flushed_end));
    written.tail = replayed.tail;
    written.segments = segments;
    written.compaction = CompactionState::recovered(replayed.purged, replayed.compacted_end);
    written.lsns.durable = replayed.lsn;
    written.lsns.oldest_unflushed = recovered.records.first().map(|(lsn, _)| *lsn);
    written.rebuild_producers(replayed.end, shared.env.clock.wall().0);
    Ok(LogState {
        config,
        offsets: Offsets::recovered(replayed.start, replayed.end, replayed.high_watermark),
        epochs: replayed.epochs,
        verifications: Verifications::default(),
        closed: false,
        unflushable_segment: None,
        holds: Vec::new(),
        reader_position: Offset::ZERO,
        written: Some(written),
    })
}

/// The segments and other files of the log, according to the journal.
fn find_segments(
    shared: &Arc<SharedVolume>,
    partition: TopicPartition,
    topic: &str,
    flushed: &FlushRecord,
    replayed: &ReplayedLog,
) -> Result<Segments, LogError> {
    let env = &shared.env;
    let name = dir_name(topic, partition.partition);
    let (dir, found) = match shared.dirs.find(&name) {
        Some(dir) => {
            let found = examine(env, &dir, partition, flushed)?;
            (dir, found)
        }
        None => (shared.dirs.expected(&name).into(), Found::Nothing),
    };

    let needs_segments = needs_segments(replayed);
    let journal_has_gaps = shared.journal_has_gaps;
    match directory::decide(Situation { found, flushed, needs_segments, journal_has_gaps }) {
        Decision::Committed => return load_segments(shared, partition, dir, flushed, replayed),
        Decision::Missing => {
            return Err(DiskError::corrupt(&dir, 0, "the directory of the log is missing").into());
        }
        Decision::Empty => {}
        Decision::SetAside => {
            let stray = shared.rename_dir(&dir, STRAY_SUFFIX)?;
            tracing::warn!(
                ?dir,
                ?stray,
                "renamed a directory whose flush record may have been skipped"
            );
        }
        Decision::Uncommitted => shared.dirs.set_uncommitted(&name),
    }
    Ok(Segments::empty(replayed.flushed_end))
}

/// Whether some flushed records are at or above the log start offset.
fn needs_segments(replayed: &ReplayedLog) -> bool {
    !replayed.reset && replayed.start < replayed.flushed_end
}

fn examine(
    env: &Env,
    dir: &Path,
    partition: TopicPartition,
    flushed: &FlushRecord,
) -> Result<Found, LogError> {
    checkpoint::check_format(env, dir, partition.topic_id)?;

    // A segment in the flush record proves the topic, which saves a read for each log.
    let is_own = flushed.active_segment.is_some()
        || checkpoint::read_partition_metadata(env, dir) == Some(partition.topic_id);
    Ok(if is_own { Found::Directory } else { Found::OtherTopic })
}

/// The files in `dir` that the flush record and the later records of the journal leave valid.
fn load_segments(
    shared: &Arc<SharedVolume>,
    partition: TopicPartition,
    dir: Arc<Path>,
    flushed: &FlushRecord,
    replayed: &ReplayedLog,
) -> Result<Segments, LogError> {
    let env = &shared.env;
    let needed = needs_segments(replayed);
    let mut listing = swap::recover(env, &dir)?;
    snapshot::check_format(env, &dir, &listing)?;
    if needed && flushed.active_segment.is_some() {
        let end = replayed.flushed_end;
        checkpoints::restore(shared, &dir, partition.topic_id, end, &flushed.epochs, &mut listing);
    }

    let mut files = LogFiles::new(&listing, flushed, replayed);
    if let Some((base, bytes)) = flushed.active_segment {
        let untruncated = needed && replayed.flushed_end == flushed.end;
        files.check_active_segment(&dir, base, bytes, untruncated)?;
    }

    let LogFiles { list, snapshots, stale, active_len } = files;
    let active = list.last().copied();
    let mut segments = Segments::recovered(Arc::clone(&dir), list, flushed.end, snapshots, stale);
    segments.truncated_unsynced = replayed.reset || replayed.flushed_end < flushed.end;

    if replayed.reset {
        segments.reset(replayed.flushed_end);
    } else if replayed.flushed_end < flushed.end {
        truncate_segments(shared, partition, &dir, &mut segments, replayed.flushed_end, needed)?;
    } else if active_len.is_none() {
        // The log start offset was above the last segment, so its files were removed. Remaining
        // files of earlier segments are obsolete too.
        segments.drop_below(flushed.end);
    }

    if let Some(active) = active.filter(|active| segments.list().last() == Some(active))
        && shared.options.journal.trial.is_none()
    {
        trim(env, &dir, &listing, &active)?;
    }
    Ok(segments)
}

/// Truncates the segments to `end`, after a truncation in the journal. `needed` is false if the log
/// start offset is above all of them; then files can be missing.
fn truncate_segments(
    shared: &Arc<SharedVolume>,
    partition: TopicPartition,
    dir: &Path,
    segments: &mut Segments,
    end: Offset,
    needed: bool,
) -> Result<(), LogError> {
    let before_end = Offset(end.0.saturating_sub(1));
    let segment = segments.from(before_end).first().copied().filter(|segment| segment.base < end);
    let Some(segment) = segment else {
        segments.truncate(end, None);
        return Ok(());
    };

    let boundary = match find_boundary(&shared.files, dir, &segment, end) {
        Ok(boundary) if boundary.reached < end && !needed => {
            segments.truncate(end, None);
            segments.drop_below(end);
            return Ok(());
        }
        Ok(boundary) if boundary.end == end => boundary,
        Err(error) if error.damaged_segment().is_none() => return Err(error.into()),
        // The journal has the right offset. The log must open, because only an open log is repaired.
        Ok(_) | Err(_) => {
            shared.suspects.add(partition, Some(segment.base));
            BatchBoundary::behind_damage(&segment, end)
        }
    };
    segments.truncate(end, boundary.in_segment);
    Ok(())
}

/// Removes data of an incomplete flush behind the end of the segment. The next flush would
/// overwrite it, but until then tools would read it.
fn trim(env: &Env, dir: &Path, listing: &[DirEntry], active: &Segment) -> Result<(), LogError> {
    let path = path_of(dir, active.base, "log");
    let name = path.file_name().unwrap_or_default();
    let longer = |entry: &DirEntry| *entry.name == *name && entry.len > active.bytes;
    if listing.iter().any(longer) {
        let file = env.disk.open(&path, OpenMode::READ_WRITE).map_err(DiskError::io(&path))?;
        file.set_len(active.bytes).map_err(DiskError::io(&path))?;
    }
    Ok(())
}

/// The files in the directory of a log, by purpose.
struct LogFiles {
    list: Vec<Segment>,
    snapshots: Vec<Offset>,
    stale: BTreeSet<String>,
    active_len: Option<u64>,
}

impl LogFiles {
    fn new(entries: &[DirEntry], flushed: &FlushRecord, replayed: &ReplayedLog) -> Self {
        let active = flushed.active_segment.map(|(base, _)| base);
        let mut files = Self {
            list: Vec::new(),
            snapshots: Vec::new(),
            stale: BTreeSet::new(),
            active_len: None,
        };
        for entry in entries {
            let Some((offset, suffix)) = parse_file_name(&entry.name) else { continue };
            let is_valid = if SEGMENT_SUFFIXES.contains(&suffix) {
                active.is_some_and(|active| offset <= active)
            } else if PRODUCER_SUFFIXES.contains(&suffix) {
                offset <= replayed.flushed_end && !replayed.reset
            } else {
                continue;
            };
            if !is_valid {
                files.stale.insert(entry.name.clone());
            } else if suffix == "log" {
                if Some(offset) == active {
                    files.active_len = Some(entry.len);
                }
                let bytes = entry.len;
                files.list.push(Segment { base: offset, bytes, max_timestamp: None });
            } else if PRODUCER_SUFFIXES.contains(&suffix) {
                // A `.snapshot` file alone shows that the `.producers` file is missing.
                files.snapshots.push(offset);
            }
        }
        files.list.sort_by_key(|segment| segment.base);
        files.snapshots.sort_unstable();
        files.snapshots.dedup();
        files
    }

    /// Limits the last segment to `bytes`. It must be at least this long, unless it was truncated
    /// later.
    fn check_active_segment(
        &mut self,
        dir: &Path,
        base: Offset,
        bytes: u64,
        untruncated: bool,
    ) -> Result<(), LogError> {
        let path = path_of(dir, base, "log");
        match self.active_len {
            Some(len) if len < bytes && untruncated => {
                let why = "the file is shorter than the flushed data";
                return Err(DiskError::corrupt(&path, len, why).into());
            }
            None if untruncated => {
                return Err(DiskError::corrupt(&path, 0, "the segment file is missing").into());
            }
            _ => {}
        }
        if let Some(last) = self.list.last_mut().filter(|last| last.base == base) {
            last.bytes = last.bytes.min(bytes);
        }
        Ok(())
    }
}
