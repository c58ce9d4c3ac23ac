//! Failures of retention and compaction. Both are repeated, so only a failure that lasts needs an operator.

use std::collections::BTreeMap;
use std::fmt::Display;

use chronik_types::{Timestamp, TopicPartition};
use parking_lot::Mutex;

use crate::volume::Volume;

/// The work that removes old records from a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cleanup {
    Retention,
    Compaction,
}

/// Retention or compaction of a log has failed, and has not succeeded since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CleanupFailure {
    /// The log.
    pub partition: TopicPartition,
    /// The time of the first failure.
    pub since: Timestamp,
    /// The last error.
    pub error: String,
    /// Whether the failure is reported: it has happened twice, or no attempt follows.
    lasts: bool,
}

/// Whether failed work is attempted again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retry {
    Later,
    Never,
}

/// The current failure of retention, and that of compaction, of each log.
#[derive(Debug, Default)]
pub(crate) struct CleanupFailures(Mutex<BTreeMap<(TopicPartition, Cleanup), CleanupFailure>>);

impl CleanupFailures {
    /// Records and logs a failure. It lasts if it is not repeated, or if the previous attempt has failed too.
    pub(crate) fn failed(
        &self,
        partition: TopicPartition,
        cleanup: Cleanup,
        now: Timestamp,
        error: &dyn Display,
        retry: Retry,
    ) {
        let error = error.to_string();
        let mut failures = self.0.lock();
        let earlier = failures.get(&(partition, cleanup)).map(|earlier| earlier.since);
        if earlier.is_none() {
            tracing::warn!(%partition, ?cleanup, error, "old records are not removed");
        }

        let since = earlier.unwrap_or(now);
        let lasts = earlier.is_some() || retry == Retry::Never;
        failures.insert((partition, cleanup), CleanupFailure { partition, since, error, lasts });
    }

    /// Ends the failure, because the work has succeeded or is not needed any more.
    pub(crate) fn end(&self, partition: TopicPartition, cleanup: Cleanup) {
        self.0.lock().remove(&(partition, cleanup));
    }
}

impl Volume {
    /// The failures of retention and compaction that last.
    #[must_use]
    pub fn cleanup_failures(&self) -> Vec<CleanupFailure> {
        let failures = self.shared.cleanup_failures.0.lock();
        failures.values().filter(|failure| failure.lasts).cloned().collect()
    }
}
