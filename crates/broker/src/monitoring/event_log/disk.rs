//! Disk watch: times of journal writes and syncs, slow syncs and missing disk space.

use std::path::PathBuf;
use std::time::Duration;

use chronik_journal::JournalStats;

use crate::Broker;
use crate::monitoring::event_log::Severity;
use crate::monitoring::metrics::disk_times::DiskTimes;

pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The state at the last check.
pub(super) struct DiskWatch {
    directory: PathBuf,
    journal: JournalStats,
    is_full: bool,
}

impl DiskWatch {
    pub fn new(broker: &Broker) -> Self {
        let options = &broker.options;
        let directory = options.journal_dir.as_ref().or(options.log_dirs.first());
        let directory = directory.cloned().unwrap_or_default();
        Self { directory, journal: broker.storage.stats().journal, is_full: false }
    }

    pub fn check(&mut self, broker: &Broker) {
        let journal = broker.storage.stats().journal;
        let before = std::mem::replace(&mut self.journal, journal);
        let writes = journal.write_times.since(&before.write_times);
        let syncs = journal.sync_times.since(&before.sync_times);
        let times = DiskTimes::new(broker.options.node_id.0, &writes, &syncs);
        *broker.monitoring.metrics.disk_times.lock() = times;
        let millis = (journal.slow_sync_micros - before.slow_sync_micros) / 1_000;
        match journal.slow_syncs - before.slow_syncs {
            0 => {}
            1 => broker.add_node_event(Severity::Warn, format!("A disk sync took {millis} ms.")),
            count => {
                let text = format!("{count} disk syncs took {millis} ms.");
                broker.add_node_event(Severity::Warn, text);
            }
        }
        let floor = broker.options.free_bytes_floor;
        // If the filesystem does not report its free space, there is no limit.
        let free = broker.env.disk.free_bytes(&self.directory).unwrap_or(u64::MAX);
        let was_full = std::mem::replace(&mut self.is_full, free < floor);
        match (was_full, self.is_full) {
            (false, true) => {
                let text = format!(
                    "The node accepts no records, because the disk of {} has less than {} MiB of free space.",
                    self.directory.display(),
                    floor >> 20
                );
                broker.add_node_event(Severity::Bad, text);
            }
            (true, false) => {
                let text = "The node accepts records again, because the disk has free space.";
                broker.add_node_event(Severity::Info, text.to_owned());
            }
            _ => {}
        }
    }
}
