//! openraft configuration of the metadata quorum, with assertions for the settings that safety
//! depends on.

use std::sync::Arc;
use std::time::Duration;

use crate::mutations;

/// Election timeouts and heartbeat interval.
#[derive(Clone, Copy, Debug)]
pub struct ElectionTimeouts {
    /// Lower bound of the election timeout (`controller.quorum.election.timeout.ms`): the time
    /// without a leader after which a node starts an election.
    pub election_timeout_min: Duration,
    /// Upper bound of the election timeout; each node draws a random one between the two.
    pub election_timeout_max: Duration,
    /// Interval of the heartbeats of an idle leader.
    pub heartbeat_interval: Duration,
}

impl Default for ElectionTimeouts {
    fn default() -> Self {
        Self {
            election_timeout_min: Duration::from_millis(500),
            election_timeout_max: Duration::from_millis(1000),
            heartbeat_interval: Duration::from_millis(100),
        }
    }
}

/// Snapshot interval, and number of entries retained in the log.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotSettings {
    /// Entries between two snapshots of the image.
    pub interval_entries: u64,
    /// Entries retained in the log before a snapshot, so that a follower slightly behind does not
    /// need the snapshot.
    pub retained_entries: u64,
}

impl SnapshotSettings {
    /// Settings for a snapshot every `entries` entries. Snapshots are cheap, because the image is
    /// shared. The number of entries since the last snapshot bounds the recovery time.
    #[must_use]
    pub fn with_interval(entries: u64) -> Self {
        Self { interval_entries: entries, retained_entries: entries / 4 }
    }
}

impl Default for SnapshotSettings {
    fn default() -> Self {
        Self::with_interval(20_000)
    }
}

/// The timeouts are inconsistent.
#[derive(Debug, thiserror::Error)]
#[error("inconsistent election timeout and heartbeat interval: {0}")]
pub struct InvalidSettings(String);

/// The openraft configuration.
///
/// # Errors
/// Unless heartbeat interval < minimum election timeout < maximum election timeout.
pub(crate) fn config(
    timeouts: ElectionTimeouts,
    snapshots: SnapshotSettings,
) -> Result<Arc<openraft::Config>, InvalidSettings> {
    let millis = |d: Duration| u64::try_from(d.as_millis()).unwrap_or(u64::MAX);
    let config = openraft::Config {
        cluster_name: chronik_types::internal_topics::METADATA_TOPIC.to_owned(),
        election_timeout_min: millis(timeouts.election_timeout_min),
        election_timeout_max: millis(timeouts.election_timeout_max),
        heartbeat_interval: millis(timeouts.heartbeat_interval),
        enable_pre_vote: Some(true),
        // Otherwise a restarted leader starts an election at once: without a pre-vote, and also if it must abstain.
        enable_leader_restore: Some(false),
        // A follower that has lost entries gets them again. It abstains before the leader sees the loss.
        allow_log_reversion: Some(!mutations::lost_entries_not_resent()),
        // Enabled after the start, unless the node abstains.
        enable_elect: false,
        snapshot_policy: openraft::SnapshotPolicy::LogsSinceLast(snapshots.interval_entries),
        max_in_snapshot_log_to_keep: snapshots.retained_entries,
        replication_lag_threshold: snapshots.interval_entries.saturating_mul(2),
        // Short, so that replication resumes soon after a member restarts.
        backoff: Some("50ms 100ms 200ms ...500ms".to_owned()),
        ..openraft::Config::default()
    };
    let config = config.validate().map_err(|e| InvalidSettings(e.to_string()))?;
    assert_eq!(
        config.enable_leader_restore,
        Some(false),
        "a restarted leader that abstains must not vote for itself"
    );
    assert_eq!(
        config.enable_pre_vote,
        Some(true),
        "without pre-vote a reconnecting node disrupts the leader"
    );
    Ok(Arc::new(config))
}
