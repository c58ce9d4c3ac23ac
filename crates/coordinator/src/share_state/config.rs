//! Share state settings.

use std::time::Duration;

/// Settings of the share state. The defaults are those of Kafka.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareStateConfig {
    /// `share.coordinator.snapshot.update.records.per.snapshot`: the number of updates after which a share partition
    /// writes a snapshot.
    pub updates_per_snapshot: usize,
    /// `share.coordinator.cold.partition.snapshot.interval.ms`: the time between two rounds that repeat old snapshots
    /// and remove the state of deleted topics.
    pub snapshot_interval: Duration,
    /// `share.coordinator.state.topic.prune.interval.ms`: the time between two advances of the log start offset.
    pub prune_interval: Duration,
    /// `share.coordinator.write.timeout.ms`: the longest wait for an operation, retries included.
    pub write_timeout: Duration,
}

impl Default for ShareStateConfig {
    fn default() -> Self {
        Self {
            updates_per_snapshot: 500,
            snapshot_interval: Duration::from_secs(300),
            prune_interval: Duration::from_secs(300),
            write_timeout: Duration::from_secs(5),
        }
    }
}
