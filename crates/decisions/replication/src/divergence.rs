//! Log comparison and truncation: finds the offset at which a follower's log diverges from its leader's
//! (KIP-101, KIP-279, KIP-595).
//!
//! A leader appends only at the end of its log and in its own epoch. Two logs with a record of the same
//! epoch at the same offset therefore have the same records before it. The follower subscribes with its
//! log end offset and last epoch. The leader responds with the largest epoch in its log that is not
//! above the follower's last epoch, and with the end offset of that epoch. The follower truncates its
//! log to that offset, or to its own end offset of that epoch if it is lower, and subscribes again until
//! the leader accepts.
//!
//! **Invariants**: each round ends with an accepted subscription, or lowers the last epoch or the log end
//! offset of the follower.

use chronik_types::{LeaderEpoch, LogVersion, Offset, Purged};

use crate::mutations;

/// The leader epochs of a log and their end offsets.
pub trait EpochIndex {
    /// The largest epoch that is not above `epoch`, and its end offset; (-1, -1) if it is unknown.
    fn end_offset_for(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset);
}

impl<F: Fn(LeaderEpoch) -> (LeaderEpoch, Offset)> EpochIndex for F {
    fn end_offset_for(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        self(epoch)
    }
}

/// The offsets and the last epoch of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogPosition {
    /// The log start offset.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The durable end offset. [`Offset::UNKNOWN`] while the log start offset is not durable, after the
    /// log was created or reset.
    pub durable: Offset,
    /// The latest leader epoch; [`LeaderEpoch::NONE`] if there is none.
    pub last_epoch: LeaderEpoch,
    /// The tombstones and transaction markers that compaction has removed.
    pub purged: Purged,
    /// Everything below this offset has been compacted.
    pub compacted_end: Offset,
}

impl LogPosition {
    /// The position of a replica without records.
    pub const EMPTY: Self = Self {
        start: Offset::ZERO,
        end: Offset::ZERO,
        durable: Offset::ZERO,
        last_epoch: LeaderEpoch::NONE,
        purged: Purged { end: Offset::ZERO, source: LogVersion(0) },
        compacted_end: Offset::ZERO,
    };
}

/// The result of comparing a follower's log with the leader's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LogComparison {
    /// The follower's log is a prefix of the leader's.
    Prefix,
    /// The logs differ from `end` on, or earlier. `end` is the end offset of `epoch`, the largest epoch in
    /// the leader's log that is not above the last one of the follower.
    Diverges { epoch: LeaderEpoch, end: Offset },
    /// The follower's log cannot be compared, or ends before the leader's starts. The follower must
    /// reset it.
    OutOfRange,
}

/// Compares the log of a follower with the leader's.
pub(crate) fn compare(
    leader_start: Offset,
    leader_end: Offset,
    epochs: &dyn EpochIndex,
    follower: &LogPosition,
) -> LogComparison {
    if follower.end < leader_start || follower.start > follower.end {
        return LogComparison::OutOfRange;
    }
    if mutations::skip_divergence_check() {
        return LogComparison::Prefix;
    }
    if follower.last_epoch < LeaderEpoch::ZERO {
        // Without an epoch, only an empty log is known to be a prefix.
        let fits = follower.start == follower.end && follower.end <= leader_end;
        return if fits { LogComparison::Prefix } else { LogComparison::OutOfRange };
    }
    let (epoch, end) = epochs.end_offset_for(follower.last_epoch);
    if epoch < LeaderEpoch::ZERO {
        return LogComparison::OutOfRange;
    }
    if end <= leader_start && follower.start < leader_start {
        // The leader cannot compare records below its log start offset. If the follower truncated its log
        // there, it would keep records that may differ and that a crash could make visible again.
        return LogComparison::OutOfRange;
    }
    if epoch == follower.last_epoch && follower.end <= end {
        return LogComparison::Prefix;
    }
    LogComparison::Diverges { epoch, end }
}

/// The offset to which a follower truncates its log, after the leader responded with `epoch` and its
/// `end`.
pub(crate) fn truncation_offset(
    epochs: &dyn EpochIndex,
    log: &LogPosition,
    epoch: LeaderEpoch,
    end: Offset,
) -> Offset {
    if mutations::truncate_by_leader_epochs_only() {
        return end.min(log.end);
    }
    let (own_epoch, own_end) = epochs.end_offset_for(epoch);
    let offset = if own_epoch < LeaderEpoch::ZERO {
        // All records of the follower have later epochs.
        end
    } else if own_epoch == epoch {
        end.min(own_end)
    } else {
        own_end
    };
    offset.min(log.end)
}
