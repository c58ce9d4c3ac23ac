//! Disk watch: times of journal writes and syncs, and slow syncs.

use std::time::Duration;

use chronik_core::event::Severity;
use chronik_journal::JournalStats;

use crate::Monitoring;
use crate::metrics::disk_times::DiskTimes;

pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The state at the last check.
pub struct DiskWatch {
    journal: JournalStats,
}

impl DiskWatch {
    pub fn new(monitoring: &Monitoring) -> Self {
        Self { journal: monitoring.core.storage.stats().journal }
    }

    pub fn check(&mut self, monitoring: &Monitoring) {
        let journal = monitoring.core.storage.stats().journal;
        let before = std::mem::replace(&mut self.journal, journal);
        let writes = journal.write_times.since(&before.write_times);
        let syncs = journal.sync_times.since(&before.sync_times);
        let times = DiskTimes::new(monitoring.core.options.node_id.0, &writes, &syncs);
        *monitoring.metrics.disk_times.lock() = times;

        let millis = (journal.slow_sync_micros - before.slow_sync_micros) / 1_000;
        let text = match journal.slow_syncs - before.slow_syncs {
            0 => return,
            1 => format!("A disk sync took {millis} ms."),
            count => format!("{count} disk syncs took {millis} ms."),
        };
        monitoring.core.add_node_event(Severity::Warn, text);
    }
}
