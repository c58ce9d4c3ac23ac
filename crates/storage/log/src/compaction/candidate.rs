//! Closed segments of a log, and the part of them that can be compacted.
//!
//! **Invariants**: the active segment of the last durable `FLUSHED` record is not closed, because
//! recovery truncates it to its flushed length.

use std::path::Path;
use std::sync::Arc;

use chronik_types::Offset;

use crate::compaction::run::CompactionOptions;
use crate::compaction::schedule::Backlog;
use crate::compaction::selection::{ClosedSegment, CompactionRange, next_check};
use crate::config::LogConfig;
use crate::error::{DiskError, ReadError};
use crate::log::{Log, WrittenLog};
use crate::mutations;
use crate::segment::path_of;
use crate::segment::scan::SegmentScan;

/// The closed segments of a log at one moment.
pub(crate) struct ClosedSegments {
    log: Arc<Log>,
    config: Arc<LogConfig>,
    dir: Arc<Path>,
    generation: u64,
    segments: Vec<ClosedSegment>,
    compacted_end: Offset,
    /// Transactions below this offset have ended, and its records are replicated and not held.
    stable_end: Offset,
    /// The lowest timestamp of a first batch in the dirty segments. Known only if
    /// `max.compaction.lag.ms` is set.
    oldest: Option<i64>,
}

/// A log with a dirty part, which can be compacted.
pub(crate) struct Candidate {
    pub(crate) log: Arc<Log>,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) dir: Arc<Path>,
    /// The generation of the log in which the segments exist.
    pub(crate) generation: u64,
    pub(crate) segments: Vec<ClosedSegment>,
    pub(crate) range: CompactionRange,
    pub(crate) options: CompactionOptions,
}

impl Log {
    /// The closed segments of a compacted log, if there are any. Blocks: can read files.
    pub(crate) fn closed_segments(self: &Arc<Self>) -> Result<Option<ClosedSegments>, ReadError> {
        let (config, start) = {
            let state = self.lock();
            let has_segments =
                state.written.as_ref().is_some_and(|written| !written.segments.list().is_empty());
            if state.closed || !state.config.cleanup_compact || !has_segments {
                return Ok(None);
            }
            (Arc::clone(&state.config), state.offsets.start())
        };
        let stable_end = self.last_stable_offset()?.min(self.lock().held_from());
        let (view, is_stable) = self.segment_view_with(start, |written| written.is_stable())?;
        if !is_stable {
            return Ok(None);
        }
        let active = if mutations::compact_active_segment() { 0 } else { 1 };
        let count = view.segments().len().saturating_sub(active);
        let mut segments = Vec::with_capacity(count);
        for viewed in view.segments().iter().take(count) {
            let mut max_timestamp = self.max_timestamp(&view, viewed)?;
            if config.min_compaction_lag_ms > 0 {
                max_timestamp = self.age_start(&view, viewed, max_timestamp)?;
            }
            segments.push(ClosedSegment {
                base: viewed.segment.base,
                end: viewed.end,
                bytes: viewed.segment.bytes,
                max_timestamp,
            });
        }
        let compacted_end = self.position().compacted_end;
        let mut oldest = None;
        if config.max_compaction_lag_ms < i64::MAX {
            for segment in segments.iter().filter(|segment| segment.end > compacted_end) {
                let first = self.first_timestamp(view.dir(), segment)?;
                oldest = oldest.into_iter().chain(first.filter(|first| *first > 0)).min();
            }
        }
        if view.has_changed() {
            return Err(ReadError::Changed);
        }
        Ok(Some(ClosedSegments {
            log: Arc::clone(self),
            config,
            dir: Arc::clone(view.dir()),
            generation: view.generation(),
            segments,
            compacted_end,
            stable_end,
            oldest,
        }))
    }

    fn first_timestamp(
        &self,
        dir: &Path,
        segment: &ClosedSegment,
    ) -> Result<Option<i64>, DiskError> {
        let path = path_of(dir, segment.base, "log");
        let file = self.shared.files.read(&path)?;
        let first = SegmentScan::new(&file, &path, 0, segment.bytes).next()?;
        Ok(first.map(|(_, header)| header.max_timestamp))
    }
}

impl WrittenLog {
    /// Whether the last flush and truncation are durable.
    fn is_stable(&self) -> bool {
        self.tickets.flush_is_durable() && self.tickets.truncation_is_durable()
    }
}

impl ClosedSegments {
    fn range(&self, now: i64) -> Option<CompactionRange> {
        let Self { segments, compacted_end, stable_end, config, .. } = self;
        CompactionRange::of(segments, *compacted_end, *stable_end, config, now)
    }

    /// The backlog, if the log is compacted at `now`.
    pub(crate) fn backlog(&self, now: i64) -> Option<Backlog> {
        let range = self.range(now)?;
        let is_due = range.is_due(self.oldest, &self.config, now);
        let dirty_ratio = range.dirty_ratio();
        is_due.then_some(Backlog { dirty_ratio, dirty_bytes: range.dirty_bytes })
    }

    /// See [`next_check`].
    pub(crate) fn next_check(&self, now: i64) -> Option<i64> {
        next_check(&self.segments, self.compacted_end, self.oldest, &self.config, now)
    }

    /// The part to compact, if there is any.
    pub(crate) fn candidate(self, now: i64, options: CompactionOptions) -> Option<Candidate> {
        let range = self.range(now)?;
        let Self { log, config, dir, generation, segments, .. } = self;
        Some(Candidate { log, config, dir, generation, segments, range, options })
    }
}
