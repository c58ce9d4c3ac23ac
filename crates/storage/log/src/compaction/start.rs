//! Checks of the scheduled logs, and the start of a compaction.

use std::sync::Arc;

use chronik_journal::LogId;

use crate::cleanup::failures::{Cleanup, Retry};
use crate::compaction::run::{Compaction, CompactionOptions};
use crate::compaction::selection::must_close_segment;
use crate::error::{CompactionError, DiskError};
use crate::log::{Log, LogState, WrittenLog};
use crate::segment::Segment;
use crate::volume::{SharedVolume, Volume};

impl Volume {
    /// Checks the logs that have changed since the last call, and starts the compaction of the one with
    /// the highest ratio of dirty bytes. `None` if no log is worth compacting. Blocks.
    #[must_use]
    pub fn start_compaction(&self, options: &CompactionOptions) -> Option<Compaction> {
        let shared = &self.shared;
        let now = shared.cleanup_time().0;
        for id in shared.compactions.take_changed(now) {
            let Some(log) = shared.log_by_id(id) else { continue };
            if let Err(error) = self.check_for_compaction(id, &log, now) {
                shared.on_compaction_error(id, &log, &error);
            }
        }
        while let Some(id) = shared.compactions.start() {
            // A compaction would make a move to another directory start again.
            let log = shared.log_by_id(id).filter(|log| !log.is_moving());
            let segments = log.as_ref().and_then(|log| log.closed_segments().ok()).flatten();
            match segments.and_then(|segments| segments.candidate(now, *options)) {
                Some(candidate) => return Some(Compaction::new(id, candidate)),
                None => shared.compactions.ended(id),
            }
        }
        None
    }

    fn check_for_compaction(
        &self,
        id: LogId,
        log: &Arc<Log>,
        now: i64,
    ) -> Result<(), CompactionError> {
        if log.begin_compaction_check() {
            // The log is checked again when the `FLUSHED` record is durable.
            return Ok(log.flush()?);
        }
        let segments = log.closed_segments()?;
        let backlog = segments.as_ref().and_then(|segments| segments.backlog(now));
        let next = segments.as_ref().and_then(|segments| segments.next_check(now));
        if backlog.is_none() {
            self.shared.cleanup_failures.end(log.partition, Cleanup::Compaction);
        }
        self.shared.compactions.checked(id, backlog, next.filter(|_| backlog.is_none()));
        Ok(())
    }
}

impl SharedVolume {
    /// Schedules the next check of a log after an error.
    pub(crate) fn on_compaction_error(&self, id: LogId, log: &Log, error: &CompactionError) {
        if let CompactionError::Disk(error) = error {
            log.suspect(error);
        }
        let is_permanent = matches!(
            error,
            CompactionError::UnreadableBatch { .. } | CompactionError::Disk(DiskError::Corrupt(_))
        );
        if !matches!(error, CompactionError::Cancelled | CompactionError::Stopped(_)) {
            let retry = if is_permanent { Retry::Never } else { Retry::Later };
            let now = self.env.clock.wall();
            self.cleanup_failures.failed(log.partition, Cleanup::Compaction, now, error, retry);
        }
        if is_permanent {
            let (topic, partition) = (log.topic(), log.partition.partition);
            tracing::error!(topic, partition, %error, "log cannot be compacted until its repair or the next start");
            self.compactions.failed(id);
        } else {
            self.compactions.changed(id);
        }
    }
}

impl Log {
    /// Starts a check. Later changes schedule another one. Returns whether the log must be flushed
    /// first, because the flush closes a segment.
    fn begin_compaction_check(&self) -> bool {
        let mut state = self.lock();
        let LogState { config, offsets, written: Some(written), .. } = &mut *state else {
            return false;
        };
        written.compaction.is_scheduled = false;
        let open = written.open_part(offsets.durable());
        if config.is_coordinator_log {
            let (clean, dirty) = written.closed_bytes();
            written.compaction.closes_segment = must_close_segment(clean, dirty, open.bytes);
        }
        let is_full = open.bytes > config.segment_bytes || open.age_ms > config.segment_ms;
        config.cleanup_compact
            && (written.compaction.closes_segment || open.is_unflushed && is_full)
    }

    /// Schedules a check of a compacted log after a change.
    pub(crate) fn schedule_compaction(&self, state: &mut LogState) {
        let Some(written) = &mut state.written else { return };
        if state.config.cleanup_compact && !written.compaction.is_scheduled {
            written.compaction.is_scheduled = true;
            self.shared.compactions.changed(written.id);
        }
    }
}

/// The active segment and the records in memory, which a flush appends to it.
struct OpenPart {
    bytes: u64,
    /// The time between its first and last batch.
    age_ms: i64,
    is_unflushed: bool,
}

impl WrittenLog {
    fn open_part(&self, durable: chronik_types::Offset) -> OpenPart {
        let tail = || self.tail.range(self.segments.end(), durable);
        let unflushed: u64 = tail().map(|batch| batch.bytes.len() as u64).sum();
        let active = self.segments.list().last().map_or(0, |segment| segment.bytes);
        let active_start = self.segments.active.as_ref().and_then(|s| s.first_timestamp);
        let first = active_start.or_else(|| tail().next().map(|batch| batch.max_timestamp));
        let last = tail().last().map(|batch| batch.max_timestamp);
        let age_ms = first.zip(last).map_or(0, |(first, last)| last.saturating_sub(first));
        OpenPart { bytes: active + unflushed, age_ms, is_unflushed: unflushed > 0 }
    }

    /// The compacted and the dirty bytes in closed segments.
    fn closed_bytes(&self) -> (u64, u64) {
        let list = self.segments.list();
        let closed = list.split_last().map(|(_, closed)| closed).unwrap_or_default();
        let clean = closed.partition_point(|segment| segment.base < self.compaction.compacted_end);
        let (clean, dirty) = closed.split_at(clean.min(closed.len()));
        let sum = |segments: &[Segment]| segments.iter().map(|segment| segment.bytes).sum();
        (sum(clean), sum(dirty))
    }
}
