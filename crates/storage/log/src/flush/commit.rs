//! The end of a flush: its files become part of the log with the record `FLUSHED`, or are given up.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_journal::{FlushRecord, JournalRecord, Reservation};
use chronik_types::{Offset, TopicPartition};

use super::FlushPlan;
use super::files::FlushedFiles;
use crate::log::{Log, LogState, WrittenLog};
use crate::volume::dirs::dir_name;

impl Log {
    /// Records that a flush of this log failed or was aborted, so that its files are invalid.
    pub(crate) fn abort_flush(&self, done: &FlushedFiles) {
        let mut state = self.lock();
        if let Some(written) = &mut state.written {
            written.abort_flush(done);
        }
    }

    /// Completes a flush whose files are synced by journaling `FLUSHED`. Returns `false` if the log
    /// was truncated during the flush.
    pub(crate) fn commit_flush(self: &Arc<Self>, plan: &mut FlushPlan, done: FlushedFiles) -> bool {
        let mut state = self.lock();
        let LogState { offsets, written, closed, .. } = &mut *state;
        let Some(written) = written.as_mut() else { return false };

        let is_valid = !*closed && written.is_unchanged_since(plan);
        let Some(reservation) = plan.reservation.take().filter(|_| is_valid) else {
            written.abort_flush(&done);
            return false;
        };
        assert_eq!(
            written.segments.end(),
            plan.from,
            "the flush of {self:?} continues its segments"
        );

        self.journal_flushed(written, plan, &done, reservation);
        if done.dir.is_some() && written.segments.dir.is_none() {
            self.shared.dirs.set_committed(&dir_name(&self.topic, self.partition.partition));
        }
        written.adopt_files(plan, done, offsets.high_watermark());
        self.unpin_journal(written);

        let charge = written.tail.charge(plan.from, plan.end);
        written.memory.release(charge);
        if plan.withheld.is_none() {
            self.shared.counters.freed_memory.fetch_add(charge as u64, Ordering::Relaxed);
        }

        // The quorum has its own cache. The entries of this flush stay until the next one, for the history of changes.
        let is_cached = self.partition != TopicPartition::METADATA;
        let start = offsets.start().min(plan.end);
        written.tail.drop_below(if is_cached { start } else { start.max(plan.from) });
        drop(state);

        if is_cached && charge > 0 {
            self.shared.cache.add(self, plan.end, charge);
        }
        true
    }

    fn journal_flushed(
        &self,
        written: &mut WrittenLog,
        plan: &FlushPlan,
        done: &FlushedFiles,
        reservation: Reservation,
    ) {
        if plan.withheld.is_none() {
            // The record can contain the leader epoch that begins with these appends.
            self.shared.journal_withheld(self.class, written);
        }

        let active_segment = match done.segments.last() {
            // Skipped records leave a gap after the last segment, so that it cannot be continued.
            _ if plan.skipped => None,
            Some(last) => Some((last.base, last.bytes)),
            None => written.segments.active_segment(),
        };
        let record = FlushRecord { active_segment, ..plan.flush_record.clone() };
        written.compaction.journaled = (record.purged, record.compacted_end);

        let records = vec![JournalRecord::Flushed(record)];
        let ticket = self.shared.submit(reservation, self.class, written, records);
        written.tickets.on_flush(ticket);
        if plan.withheld.is_some() {
            written.withheld.written(plan.end, plan.bytes, ticket);
        }
    }

    /// From now on, the journal keeps only the records that became durable after the plan.
    fn unpin_journal(self: &Arc<Self>, written: &mut WrittenLog) {
        if let Some(oldest) = written.lsns.oldest_unflushed {
            self.shared.dirty.remove(oldest, written.id);
        }

        written.lsns.oldest_unflushed = written.lsns.oldest_after_plan;
        if let Some(oldest) = written.lsns.oldest_unflushed {
            self.shared.dirty.insert(oldest, written.id, self);
        }
    }
}

impl WrittenLog {
    /// False after a truncation, or if the appends of a direct write have gone to the journal after all.
    fn is_unchanged_since(&self, plan: &FlushPlan) -> bool {
        self.generation.load(Ordering::Acquire) == plan.generation
            && plan.withheld.is_none_or(|journaled| journaled == self.withheld.journaled)
    }

    fn adopt_files(&mut self, plan: &FlushPlan, done: FlushedFiles, high_watermark: Offset) {
        let segments = &mut self.segments;
        segments.forget_removed(&plan.stale);
        if let Some(dir) = &done.dir {
            segments.dir = Some(Arc::clone(dir));
            segments.dir_unsynced = false;
            segments.truncated_unsynced = false;
        }

        segments.flushed(plan.end, &done.segments, done.active.map(Box::new), &done.aborted);
        if plan.skipped {
            segments.drop_below(plan.end);
        }
        self.compaction.closes_segment &= !plan.closes_segment;

        if done.no_producers_left {
            segments.drop_snapshots();
        }
        segments.add_snapshots(done.snapshots.iter().map(|snapshot| snapshot.at));
        segments.prune_snapshots(high_watermark);
        self.flushed_after_snapshot += plan.bytes;
        if !done.snapshots.is_empty() {
            self.flushed_after_snapshot = 0;
        }

        self.newest_aborted().forget_flushed(plan.end);
    }

    /// Marks the files of an aborted flush as invalid: the next flush removes new files and
    /// truncates the others. Obsolete files can still exist.
    fn abort_flush(&mut self, done: &FlushedFiles) {
        self.segments.active = None;
        self.segments.discard_created(done.created());
        done.snapshots.iter().for_each(|snapshot| self.segments.discard_snapshot(snapshot.at));
    }
}
