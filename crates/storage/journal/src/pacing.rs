//! Pacing: the time at which the next group begins, if others are in flight.
//!
//! A submission should wait for one sync, not for the running one and then for its own. But volumes limit their
//! operations, and a burst must not take all handles at once. So groups begin at even distances, which grow with the
//! latency of the disk.

use std::time::Duration;

use crate::assemble::submission_bytes;
use crate::file_header::GROUPS_IN_FLIGHT_MAX;
use crate::group_write::GroupWrite;
use crate::writer::{JournalWriter, StepOutcome};

/// Delay before the writer retries a write to a full disk.
const FULL_DISK_BACKOFF: Duration = Duration::from_millis(100);
/// The interval at which bulk submissions check whether the preparation of the next file has caught up.
const PREPARATION_CHECK_INTERVAL: Duration = Duration::from_millis(5);
/// Allows 2,000 groups per second, where a small cloud volume has 3,000 operations.
const DISTANCE_MIN: Duration = Duration::from_micros(500);
/// A faster disk takes less time for a second sync than threads take to pass a group on.
const SLOW_GROUP_TIME: Duration = Duration::from_micros(750);

/// Why no group begins now. Each pause also ends when a group finishes.
pub enum Pause {
    /// With bulk submissions, it ends at their turn at the latest.
    UntilSubmission {
        bulk_wait: Option<Duration>,
    },
    For(Duration),
    Stopped,
}

/// Whether the next group can have bulk submissions.
#[derive(Clone, Copy)]
pub enum BulkTurn {
    /// It takes them until it has this many bytes of them.
    Now {
        bytes: usize,
    },
    After(Duration),
}

impl BulkTurn {
    pub fn bytes(self) -> usize {
        match self {
            Self::Now { bytes } => bytes,
            Self::After(_) => 0,
        }
    }

    fn wait(self) -> Option<Duration> {
        match self {
            Self::Now { .. } => None,
            Self::After(wait) => Some(wait),
        }
    }
}

impl JournalWriter {
    /// Whether groups take so long that the next one should not wait for the previous one.
    pub(crate) fn is_disk_slow(&self) -> bool {
        self.group_time > SLOW_GROUP_TIME
    }

    /// Begins the next group, unless it is too early or nothing can be written.
    pub(crate) fn begin_when_due(&mut self) -> Result<GroupWrite, Pause> {
        let delay = self.delay();
        if !delay.is_zero() {
            return Err(Pause::For(delay));
        }

        self.begin().map_err(|outcome| match outcome {
            StepOutcome::Stopped => Pause::Stopped,
            StepOutcome::Idle if !self.queue.has_urgent() && self.bulk_turn.bytes() == 0 => {
                Pause::UntilSubmission { bulk_wait: self.bulk_turn.wait() }
            }
            StepOutcome::Idle | StepOutcome::Durable | StepOutcome::WaitingForSpace => {
                Pause::For(FULL_DISK_BACKOFF)
            }
        })
    }

    pub(crate) fn next_bulk_turn(&mut self, stopping: bool) -> BulkTurn {
        let unsynced: usize = self.in_flight.iter().map(|flight| flight.bulk_bytes).sum();
        let Some(next) = self.queue.next_bulk() else {
            if unsynced == 0 {
                self.bulk.rest();
            }
            return BulkTurn::Now { bytes: 0 };
        };

        let limit = if stopping { Ok(None) } else { self.bulk.try_turn(submission_bytes(next)) };
        match limit {
            Ok(None) => BulkTurn::Now { bytes: usize::MAX },
            // If the current file ended before the next one is ready, light writes would wait for that too.
            Ok(Some(_)) if self.files.preparer.is_behind() => {
                BulkTurn::After(PREPARATION_CHECK_INTERVAL)
            }
            Ok(Some(limit)) => BulkTurn::Now {
                bytes: limit.bytes.min(limit.unsynced_bytes.saturating_sub(unsynced)),
            },
            Err(wait) => BulkTurn::After(wait),
        }
    }

    /// The time until the next group may begin.
    fn delay(&self) -> Duration {
        if self.stopped {
            return Duration::ZERO;
        }
        let Some(newest) = self.in_flight.back() else { return Duration::ZERO };

        let handles = u32::try_from(GROUPS_IN_FLIGHT_MAX).unwrap_or(u32::MAX);
        let due = match self.in_flight.iter().find(|flight| flight.is_refused()) {
            Some(refused) => refused.since.after(FULL_DISK_BACKOFF),
            None => newest.since.after(DISTANCE_MIN.max(self.group_time / handles)),
        };
        due.since(self.shared.clock.monotonic())
    }
}
