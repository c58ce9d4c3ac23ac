//! Positions: where a table continues to read a partition.

use chronik_metadata::record::{TablePosition, TierPointer};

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
    /// Whether the records from here on replace the rows of the partition from here on.
    pub restarts: bool,
}

/// Compares a position with the log. A partition without one is read from its start.
#[must_use]
pub fn resume(position: Option<TablePosition>, log: &LogState, is_keyed: bool) -> Resumption {
    let Some(position) = position else {
        return Resumption { from: log.start, ..Resumption::default() };
    };
    let has_diverged =
        (log.lacks_epoch || log.epoch_end < position.offset) && !mutations::skip_table_epoch();
    let from = if has_diverged { log.epoch_end.min(position.offset) } else { position.offset };
    // Each replica removes tombstones at its own time, and has removed their values before.
    let is_same_log = (position.purged_end, position.replica) == (log.purged_end, log.replica);
    let is_restored = position.replica == RESTORED;
    let is_purged =
        log.purged_end > from && !is_same_log || is_restored && position.purged_end > from;
    let misses_tombstones = is_keyed && is_purged && !mutations::ignore_table_purges();
    // A new read would remove the only copy of these rows.
    let has_own_rows =
        position.has_own_rows || has_diverged || is_restored && log.is_restored_in_part;
    let (restarts, lost) = (misses_tombstones && !has_own_rows, (log.start - from).max(0));
    Resumption {
        from: if restarts { log.start } else { from + lost },
        lost,
        has_diverged: has_diverged || misses_tombstones && has_own_rows,
        has_own_rows,
        restarts,
    }
}

/// The position after a read up to `offset`.
#[must_use]
pub fn after_read(
    partition: i32,
    (offset, epoch): (i64, i32),
    log: &LogState,
    has_own_rows: bool,
) -> TablePosition {
    let (purged_end, replica) =
        if log.purged_end > offset { (log.purged_end, log.replica) } else { (0, 0) };
    TablePosition { partition, offset, epoch, purged_end, replica, has_own_rows }
}

/// The position in a partition that is restored from `backup`. Above its end, the table would skip new records.
/// `was_restored_in_part` is [`LogState::is_restored_in_part`] of the lost cluster.
#[must_use]
pub fn restored(
    position: TablePosition,
    backup: Option<&TierPointer>,
    was_restored_in_part: bool,
) -> TablePosition {
    let (end, compacted_end) = backup.map_or((0, 0), |it| (it.end, it.compacted_end));
    let position = TablePosition {
        // A restored log does not know which tombstones it lacks. Compaction usually stays below the position.
        purged_end: compacted_end.max(position.purged_end).min(end),
        replica: RESTORED,
        has_own_rows: position.has_own_rows || position.replica == RESTORED && was_restored_in_part,
        ..position
    };
    if position.offset > end && !mutations::keep_table_positions() {
        return TablePosition { offset: end, epoch: -1, has_own_rows: true, ..position };
    }
    position
}
