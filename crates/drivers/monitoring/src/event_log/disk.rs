//! Disk watch: times of journal writes and syncs, slow syncs, and double writes on a saturated disk.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use chronik_core::event::Severity;
use chronik_log::{Storage, StorageStats};
use chronik_types::Monotonic;

use crate::Monitoring;
use crate::metrics::disk_times::DiskTimes;
use crate::metrics::recent_requests::PERIOD;

pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// A journal that writes less between two checks is not what saturates its disk.
const BUSY_JOURNAL_BYTES: u64 = 32 << 20;

/// The journal of a saturated disk has a write or a sync in flight nearly all the time.
const BUSY_JOURNAL_TIME: Duration = Duration::from_secs(CHECK_INTERVAL.as_secs() * 4 / 5);

/// The figures of each volume, by its directories.
type VolumeStats = BTreeMap<Vec<PathBuf>, StorageStats>;

/// The state at the last check.
pub struct DiskWatch {
    stats: StorageStats,
    volumes: VolumeStats,
    has_journal_volume: bool,
    /// The latest check that has found the disk saturated by double writes.
    saturated_at: Option<Monotonic>,
}

impl DiskWatch {
    pub fn new(monitoring: &Monitoring) -> Self {
        let core = &monitoring.core;
        Self {
            stats: core.storage.stats(),
            volumes: volume_stats(&core.storage),
            has_journal_volume: core.options.has_journal_volume(&*core.env.disk),
            saturated_at: None,
        }
    }

    pub fn check(&mut self, monitoring: &Monitoring) {
        let options = &monitoring.core.options;
        let stats = monitoring.core.storage.stats();
        let before = std::mem::replace(&mut self.stats, stats).journal;
        let journal = stats.journal;

        let writes = journal.write_times.since(&before.write_times);
        let syncs = journal.sync_times.since(&before.sync_times);
        let mut times = DiskTimes::new(options.node_id.0, &writes, &syncs);
        let now = monitoring.core.now();
        if !self.has_journal_volume && self.finds_saturated_volume(&monitoring.core.storage) {
            self.saturated_at = Some(now);
        }
        // The advice explains the slow requests, so it stays as long as they do.
        times.needs_journal_volume = self.saturated_at.is_some_and(|at| now.since(at) < PERIOD);
        *monitoring.metrics.disk_times.lock() = times;

        let millis = (journal.slow_sync_micros - before.slow_sync_micros) / 1_000;
        let text = match journal.slow_syncs - before.slow_syncs {
            0 => return,
            1 => format!("A disk sync took {millis} ms."),
            count => format!("{count} disk syncs took {millis} ms."),
        };
        monitoring.core.add_node_event(Severity::Warn, text);
    }

    /// Whether double writes have saturated a volume since the last call.
    fn finds_saturated_volume(&mut self, storage: &Storage) -> bool {
        let earlier = std::mem::replace(&mut self.volumes, volume_stats(storage));
        self.volumes.iter().any(|(dirs, now)| {
            earlier.get(dirs).is_some_and(|before| is_saturated_by_double_writes(before, now))
        })
    }
}

fn volume_stats(storage: &Storage) -> VolumeStats {
    storage.volumes().iter().map(|volume| (volume.dirs(), volume.stats())).collect()
}

/// Whether the disk of a volume was at its limit between two checks, and most bytes have passed through the journal.
fn is_saturated_by_double_writes(before: &StorageStats, now: &StorageStats) -> bool {
    let added = |counter: fn(&StorageStats) -> u64| counter(now).saturating_sub(counter(before));
    let journal_bytes = added(|stats| stats.journal.bytes);
    let journaled_bytes = journal_bytes + added(|stats| stats.journal.saved_bytes);
    let flushed_bytes = added(|stats| stats.flushed_bytes);

    // Beside light writes, the bytes wait for the pace instead of the disk.
    let is_paced = before.paced_volumes > 0 && now.paced_volumes > 0;

    // Recurring slow syncs also make the bytes wait, but the disk is idle between them.
    let has_waited = added(|stats| stats.journal.saturated_bytes) > journal_bytes / 2;
    let busy_time = now.journal.busy_time.saturating_sub(before.journal.busy_time);
    let is_at_limit = has_waited && busy_time >= BUSY_JOURNAL_TIME;

    let is_saturated = journal_bytes >= BUSY_JOURNAL_BYTES && (is_paced || is_at_limit);
    is_saturated && journaled_bytes > flushed_bytes / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_saturated_disk_with_double_writes_needs_a_journal_volume() {
        let needs = |journal_mb: u64, saturated_mb: u64, flushed_mb: u64, paced_volumes| {
            let before = StorageStats { paced_volumes, ..StorageStats::default() };
            let mut now = StorageStats { flushed_bytes: flushed_mb << 20, ..before };
            now.journal.bytes = journal_mb << 20;
            now.journal.saturated_bytes = saturated_mb << 20;
            now.journal.busy_time = Duration::from_secs(9);
            is_saturated_by_double_writes(&before, &now)
        };
        assert!(needs(300, 288, 300, 0));
        assert!(needs(300, 0, 300, 1), "paced");
        assert!(!needs(3000, 0, 3000, 0), "a fast disk");
        assert!(!needs(100, 96, 500, 0), "direct writes");
        assert!(!needs(2, 16, 0, 1), "light writes beside a rebuild");
    }

    #[test]
    fn a_disk_that_is_idle_between_slow_syncs_needs_no_journal_volume() {
        let mut now = StorageStats { flushed_bytes: 80 << 20, ..StorageStats::default() };
        now.journal.bytes = 80 << 20;
        now.journal.saturated_bytes = 80 << 20;
        // Four syncs overlap.
        now.journal.sync_times.micros = 8_000_000;
        now.journal.busy_time = Duration::from_secs(2);
        assert!(!is_saturated_by_double_writes(&StorageStats::default(), &now));
    }
}
