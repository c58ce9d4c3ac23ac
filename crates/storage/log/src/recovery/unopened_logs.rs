//! Unopened logs: those of earlier runs that have not been used yet. They can keep the journal from reusing its files.
//!
//! A flush moves only the records of open logs. The broker opens or deletes the others
//! (`journal_reclaim`).

use chronik_types::TopicPartition;

use crate::volume::{SharedVolume, Volume};

impl Volume {
    /// All unopened logs, in order. Retention and compaction do not visit them.
    #[must_use]
    pub fn unopened_logs(&self) -> Vec<TopicPartition> {
        let mut logs: Vec<_> = self.shared.registry.read().unopened.keys().copied().collect();
        logs.sort_unstable();
        logs
    }

    /// The unopened logs with records in the oldest journal file, in order. The journal cannot
    /// reuse this file or a later one until they are opened or deleted. Empty while at most half of
    /// the journal is in use, because space is not needed then.
    #[must_use]
    pub fn logs_blocking_journal(&self) -> Vec<TopicPartition> {
        self.shared.logs_blocking_journal()
    }

    /// Completes when unopened logs still block the journal after a flush round.
    pub async fn journal_blocked(&self) {
        self.shared.journal_blocked.notified().await;
    }
}

impl SharedVolume {
    pub(crate) fn logs_blocking_journal(&self) -> Vec<TopicPartition> {
        if !self.journal_is_filling() || self.registry.read().unopened.is_empty() {
            return Vec::new();
        }
        let Some((_, pinning)) = self.journal.oldest_unrecyclable() else { return Vec::new() };
        let registry = self.registry.read();
        // Compares log IDs: an earlier, deleted log of the same partition can have an unfinished
        // deletion.
        let is_pinning = |id| pinning.binary_search(id).is_ok();
        let unopened = registry.unopened.iter();
        let mut blocking: Vec<_> = unopened
            .filter(|(_, (id, _))| is_pinning(id))
            .map(|(partition, _)| *partition)
            .collect();
        drop(registry);
        blocking.sort_unstable();
        blocking
    }
}
