//! Copies within the journal: a small log frees an old journal file without a write to its segments.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_journal::{FlushRecord, JournalRecord, Lsn};

use crate::log::leader_epochs::LeaderEpochs;
use crate::log::offsets::Offsets;
use crate::log::{Log, LogState, WrittenLog};
use crate::volume::SharedVolume;
use crate::volume::dirs::dir_name;

impl SharedVolume {
    /// Copies the unflushed batches of a log to the head of the journal, in one group with a
    /// `FLUSHED` record that makes the originals obsolete. Does nothing for large logs and for logs
    /// with pending records: replay would read a pending record before the copies of earlier
    /// batches. Returns the number of copied bytes.
    pub(crate) fn copy_forward(&self, log: &Arc<Log>, bytes_max: usize) -> Option<usize> {
        // The `FLUSHED` record of a running flush would not cover the copies.
        let _files = self.file_locks.try_of(log)?;
        let mut state = log.lock();
        let flushed_end = state.flushed_end();
        let small_bytes =
            if state.is_unflushable() { usize::MAX } else { self.options.flush_small_bytes };
        let LogState { offsets, epochs, written, closed, .. } = &mut *state;
        let end = offsets.end();
        let written = written.as_mut().filter(|_| self.owns(log))?;
        let bytes = written.tail.bytes(flushed_end, end);
        // Files from before a reset, or from an aborted flush, would become valid with the new
        // `FLUSHED` record.
        let uncommitted = written.segments.dir.is_none()
            && self.dirs.is_uncommitted(&dir_name(&log.topic, log.partition.partition));
        let clean = written.segments.stale.is_empty()
            && !written.segments.truncated_unsynced
            && !uncommitted;
        let is_idle =
            written.tickets.are_all_durable() && written.withheld.is_empty() && clean && !*closed;
        let is_small = bytes < small_bytes && bytes <= bytes_max && bytes > 0;
        if !is_idle || !is_small {
            return None;
        }
        let records = written.state_records(offsets, epochs, written.lsns.durable);
        let ticket = self.submit_records(log.class, written, records).ok()?;
        written.tickets.on_copy(ticket);
        written.compaction.journaled =
            (written.compaction.purged, written.compaction.compacted_end);
        if let Some(oldest) = written.lsns.oldest_unflushed.take() {
            self.dirty.remove(oldest, written.id);
        }
        drop(state);
        self.counters.copied_logs.fetch_add(1, Ordering::Relaxed);
        self.counters.copied_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        Some(bytes)
    }
}

impl WrittenLog {
    /// The records from which recovery gets the whole log. They replace those up to `lsn`.
    pub(crate) fn state_records(
        &self,
        offsets: &Offsets,
        epochs: &LeaderEpochs,
        lsn: Lsn,
    ) -> Vec<JournalRecord> {
        let start = offsets.start();
        let flushed_end = self.segments.end();
        let end = offsets.end();

        let mut records = vec![JournalRecord::Flushed(FlushRecord {
            lsn,
            start: start.min(flushed_end),
            end: flushed_end,
            epochs: epochs.up_to(flushed_end),
            active_segment: self.segments.active_segment(),
            high_watermark: offsets.high_watermark().min(flushed_end),
            purged: self.compaction.purged,
            compacted_end: self.compaction.compacted_end,
        })];
        records.extend(self.tail.range(flushed_end, end).map(|batch| batch.journal_record()));
        if let Some((epoch, at)) = epochs.entries().last().filter(|(_, at)| *at == end) {
            records.push(JournalRecord::EpochStart { epoch: *epoch, start: *at });
        }
        if start > flushed_end {
            records.push(JournalRecord::StartOffset { start });
        }
        if offsets.high_watermark() > flushed_end {
            records.push(JournalRecord::HighWatermark { offset: offsets.high_watermark() });
        }
        records
    }
}
