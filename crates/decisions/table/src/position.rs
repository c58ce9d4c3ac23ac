//! Positions: where a table continues to read a partition.
//!
//! A keyed table that can have missed a tombstone first *checks* the offsets before its position: it reads them again, and deletes
//! the rows whose records have left the log. The other rows stay as they are.

use std::ops::Range;

use chronik_metadata::record::{TablePosition, TierPointer};
use chronik_types::{LeaderEpoch, Offset};

use crate::mutations;

/// The `replica` of a restored position until its first read. The log can lack tombstones below its `purged_end`.
const RESTORED: i32 = -1;

/// The log of a leader.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogState {
    /// The broker.
    pub replica: i32,
    /// The log start offset.
    pub start: i64,
    /// The end of the epoch of the position; the log end offset if the position has none.
    pub epoch_end: i64,
    /// Whether the log has earlier and later epochs, but not that of the position.
    pub lacks_epoch: bool,
    /// Compaction has removed tombstones below this offset.
    pub purged_end: i64,
    /// Whether the restore of the cluster was allowed to skip records.
    pub is_restored_in_part: bool,
}

/// The place of the next read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Resumption {
    /// The offset.
    pub from: i64,
    /// The offsets that were deleted before they were read.
    pub lost: i64,
    /// Whether the log has lost records that the table has, or the table keeps rows whose tombstones it has missed.
    pub has_diverged: bool,
    /// The value for the next position.
    pub has_own_rows: bool,
    /// The offsets before `from` that are checked first.
    pub unchecked: i64,
}

/// The relation of a position to the log, which decides whether a check deletes rows.
enum ResumeCase {
    /// The log has lost or replaced records before the position.
    Diverged,
    /// The table has missed no tombstone, and no check is in progress.
    Consistent,
    /// A check is due at the first read after a restore, and the table has rows that the log has lost.
    RestoredWithOwnRows,
    /// A check is in progress, and the table has missed no further tombstone.
    CheckInProgress,
    /// The table can have missed tombstones, and has rows that the log has lost.
    MissedTombstonesWithOwnRows,
    /// The table can have missed tombstones, and the log has lost none of its rows.
    MissedTombstones,
}

/// Compares a position with the log. A partition without one is read from its start.
#[must_use]
pub fn resume(position: Option<TablePosition>, log: &LogState, is_keyed: bool) -> Resumption {
    let Some(position) = position else {
        return Resumption { from: log.start, ..Resumption::default() };
    };

    let has_own_rows = has_own_rows(&position, log);
    let read_from = |offset: i64| Resumption {
        from: offset.max(log.start),
        lost: (log.start - offset).max(0),
        has_diverged: false,
        has_own_rows,
        unchecked: 0,
    };
    let check_from = |offset: i64| Resumption {
        unchecked: (position.offset - offset.max(log.start)).max(0),
        ..read_from(position.offset)
    };

    match classify(&position, log, is_keyed) {
        // The table has the only copy of the lost records, which a check would delete.
        // New records can have their offsets, so the read returns to the end of the epoch.
        ResumeCase::Diverged => Resumption {
            has_diverged: true,
            has_own_rows: true,
            ..read_from(log.epoch_end.min(position.offset))
        },
        // No row is outdated.
        ResumeCase::Consistent => read_from(position.offset),
        // The position does not name the offsets that the restore has lost, so even a check in progress must end.
        ResumeCase::RestoredWithOwnRows => {
            Resumption { has_diverged: true, ..read_from(position.offset) }
        }
        // The check knows the offsets that were given up since its start, and keeps their rows. A new leader continues it.
        ResumeCase::CheckInProgress => check_from(next_read(&position)),
        // A new check would not know the offsets that were lost earlier, and would delete the only copy of their rows.
        // Only a check in progress continues, so outdated rows can stay.
        ResumeCase::MissedTombstonesWithOwnRows => {
            Resumption { has_diverged: true, ..check_from(next_read(&position)) }
        }
        // The tombstones can belong to any row, also to one that is already checked.
        ResumeCase::MissedTombstones => check_from(log.start),
    }
}

fn classify(position: &TablePosition, log: &LogState, is_keyed: bool) -> ResumeCase {
    let has_diverged = log.lacks_epoch || log.epoch_end < position.offset;
    if has_diverged && !mutations::skip_table_epoch() {
        return ResumeCase::Diverged;
    }

    let misses_tombstones =
        is_keyed && is_purged(position, log) && !mutations::ignore_table_purges();
    if !misses_tombstones && position.unchecked <= 0 {
        return ResumeCase::Consistent;
    }

    let has_own_rows = has_own_rows(position, log);
    if has_own_rows && position.replica == RESTORED {
        ResumeCase::RestoredWithOwnRows
    } else if !misses_tombstones {
        ResumeCase::CheckInProgress
    } else if has_own_rows {
        ResumeCase::MissedTombstonesWithOwnRows
    } else {
        ResumeCase::MissedTombstones
    }
}

/// Whether compaction can have removed unread tombstones for rows of the table.
fn is_purged(position: &TablePosition, log: &LogState) -> bool {
    if position.replica == RESTORED && position.purged_end > position.offset {
        return true;
    }

    // Each replica removes tombstones at its own time, and has removed their values before.
    let is_same_log = position.replica == log.replica && position.purged_end == log.purged_end;
    log.purged_end > position.offset && !is_same_log
}

/// Whether the table can have rows whose records were lost earlier, or skipped by a restore.
fn has_own_rows(position: &TablePosition, log: &LogState) -> bool {
    position.has_own_rows || (position.replica == RESTORED && log.is_restored_in_part)
}

/// The next offset that is checked or added.
#[must_use]
pub fn next_read(position: &TablePosition) -> i64 {
    position.offset - position.unchecked
}

/// The position after a check up to `offset`.
#[must_use]
pub fn after_check(before: TablePosition, offset: i64) -> TablePosition {
    TablePosition { unchecked: (before.offset - offset).max(0), ..before }
}

/// The rows that a check deletes if the log has no records at these offsets. The ranges can be empty.
#[must_use]
pub fn outdated(position: &TablePosition, offsets: Range<i64>) -> [Range<i64>; 2] {
    let start = offsets.start;
    let end = offsets.end.min(position.offset);
    // The rows at given up offsets stay, because the table has their only copy.
    [start..end.min(position.given_up_start), start.max(position.given_up_end)..end]
}

/// The position after a read up to `end`. `epoch` is the leader epoch of the offset before `end`.
#[must_use]
pub fn after_read(
    before: TablePosition,
    end: Offset,
    epoch: LeaderEpoch,
    log: &LogState,
) -> TablePosition {
    let after = TablePosition { offset: end.0, epoch: epoch.0, unchecked: 0, ..before };
    if log.purged_end > end.0 {
        // The next read must notice if it sees another replica, or further tombstones were removed.
        TablePosition { purged_end: log.purged_end, replica: log.replica, ..after }
    } else {
        TablePosition { purged_end: 0, replica: 0, ..after }
    }
}

/// The position in a log whose records at these offsets are about to become placeholders. A repetition changes nothing.
#[must_use]
pub fn give_up(position: TablePosition, offsets: &Range<i64>) -> TablePosition {
    let has_own_rows = position.has_own_rows || offsets.start < position.offset;

    // A position has room for one range, so that covers the unread parts of the old and the new one.
    let unread = [offsets.clone(), position.given_up_start..position.given_up_end]
        .map(|range| range.start.max(next_read(&position))..range.end);
    let ranges = unread.into_iter().filter(|range| !range.is_empty());
    let all = ranges.reduce(|a, b| a.start.min(b.start)..a.end.max(b.end)).unwrap_or(0..0);
    TablePosition { has_own_rows, given_up_start: all.start, given_up_end: all.end, ..position }
}

/// The position without the given up offsets that it has passed.
#[must_use]
pub fn to_commit(position: TablePosition) -> TablePosition {
    give_up(position, &(position.offset..position.offset))
}

/// How many offsets of a placeholder are lost. The others stand for records that compaction has removed.
#[must_use]
pub fn lost_among(position: &TablePosition, offsets: &Range<i64>) -> u64 {
    let start = offsets.start.max(position.given_up_start);
    (offsets.end.min(position.given_up_end) - start).max(0).cast_unsigned()
}

/// The position in a partition that is restored from `backup`. Above its end, the table would skip new records.
/// `was_restored_in_part` is [`LogState::is_restored_in_part`] of the lost cluster.
#[must_use]
pub fn restored(
    position: TablePosition,
    backup: Option<&TierPointer>,
    was_restored_in_part: bool,
) -> TablePosition {
    let (end, compacted_end) = backup.map_or((0, 0), |tier| (tier.end, tier.compacted_end));
    let position = TablePosition {
        // A restored log does not know which tombstones it lacks. Compaction usually stays below the position.
        purged_end: compacted_end.max(position.purged_end).min(end),
        replica: RESTORED,
        has_own_rows: position.has_own_rows
            || (position.replica == RESTORED && was_restored_in_part),
        ..position
    };

    if position.offset > end && !mutations::keep_table_positions() {
        return TablePosition { offset: end, epoch: -1, has_own_rows: true, ..position };
    }
    position
}
