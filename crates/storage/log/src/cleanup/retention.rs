//! Retention: advances the log start offset according to `retention.ms` and `retention.bytes`, and
//! removes old segments.
//!
//! **Invariants**
//! - Only a leader advances the log start offset here. All replicas remove the segments below it.
//! - The log start offset stays at or below the high watermark and all holds. Only complete segments are removed.
//! - A segment expires only by a timestamp that a checksum covers, because all replicas follow the log
//!   start offset of the leader. A corrupt segment is removed together with the next one.
//! - Records without timestamps expire by the time of their segment file, and so not before their flush.
//! - The new log start offset is durable before a segment is unlinked.
//! - The log end offset is preserved in `FLUSHED`, even if all segments are removed.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_types::Offset;

use crate::cleanup::failures::{Cleanup, Retry};
use crate::config::LogConfig;
use crate::error::{DiskError, ReadError, TruncateError};
use crate::log::{Log, WrittenLog};
use crate::mutations;
use crate::producers::Producers;
use crate::producers::snapshot::{encode, encode_kafka};
use crate::segment::path_of;
use crate::volume::{SharedVolume, Volume};

/// The result of a retention round.
#[derive(Debug, Default)]
pub struct RetentionReport {
    /// Logs whose start offset was advanced.
    pub moved_logs: usize,
    /// Segments that were unlinked.
    pub removed_segments: usize,
    /// Errors. The next round repeats the operations.
    pub errors: Vec<RetentionError>,
}

/// Retention of a log failed.
#[derive(Debug, thiserror::Error)]
pub enum RetentionError {
    /// A segment could not be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The log start offset could not be advanced.
    #[error(transparent)]
    Truncate(#[from] TruncateError),
    /// A file could not be removed.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// A segment, or the unflushed tail, which retention treats like a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RetentionUnit {
    end: Offset,
    bytes: u64,
    /// See [`Log::age_start`]; -1 if it is unknown.
    max_timestamp: i64,
}

fn is_expired(max_timestamp: i64, config: &LogConfig, now: i64) -> bool {
    let age = now.saturating_sub(max_timestamp);
    config.retention_ms >= 0 && max_timestamp >= 0 && age > config.retention_ms
}

/// Computes the new log start offset.
fn new_start(
    units: &[RetentionUnit],
    config: &LogConfig,
    now: i64,
    high_watermark: Offset,
) -> Option<Offset> {
    let total: u64 = units.iter().map(|unit| unit.bytes).sum();
    let mut excess = match u64::try_from(config.retention_bytes) {
        Ok(keep) => total.saturating_sub(keep),
        Err(_) => 0,
    };
    let mut start = None;
    for unit in units.iter().take_while(|unit| unit.end <= high_watermark) {
        let expired = is_expired(unit.max_timestamp, config, now);
        let exceeds_size = excess >= unit.bytes && unit.bytes > 0;
        if expired || exceeds_size {
            start = Some(unit.end);
        } else if unit.max_timestamp >= 0 {
            break;
        }
        // A segment of unknown age, such as an empty one, is removed together with the next one.
        excess = excess.saturating_sub(unit.bytes);
    }
    start
}

impl Volume {
    /// Advances log start offsets according to `retention.ms` and `retention.bytes`, and unlinks
    /// segments below durable start offsets. Blocks.
    pub fn retention_round(&self) -> RetentionReport {
        let mut report = RetentionReport::default();
        let shared = &self.shared;
        let logs: Vec<Arc<Log>> = shared.registry.read().by_id.values().map(Arc::clone).collect();
        for log in logs {
            if shared.is_stopped() {
                break;
            }
            let earlier_errors = report.errors.len();
            // First those of the last round: a start offset that advances now is not durable yet.
            shared.remove_below_start(&log, &mut report);
            let moved = log.apply_retention();
            log.rebuild_suspected();
            match moved {
                Ok(true) => {
                    report.moved_logs += 1;
                    shared.remove_below_start(&log, &mut report);
                }
                // The log has changed meanwhile.
                Ok(false)
                | Err(RetentionError::Read(
                    ReadError::Changed | ReadError::Closed | ReadError::OutOfRange { .. },
                )) => {}
                Err(error) => report.errors.push(error),
            }
            match report.errors.get(earlier_errors).filter(|_| !log.lock().closed) {
                Some(error) => shared.cleanup_failures.failed(
                    log.partition,
                    Cleanup::Retention,
                    shared.env.clock.wall(),
                    error,
                    Retry::Later,
                ),
                None => shared.cleanup_failures.end(log.partition, Cleanup::Retention),
            }
        }
        report
    }
}

impl Log {
    /// Returns whether the log start offset was advanced.
    fn apply_retention(self: &Arc<Self>) -> Result<bool, RetentionError> {
        let now = self.shared.cleanup_time().0;
        let (config, start) = {
            let mut state = self.lock();
            let expiration = state.config.producer_id_expiration_ms;
            let (config, start) = (Arc::clone(&state.config), state.offsets.start());
            let Some(written) = state.written.as_mut() else { return Ok(false) };
            if let Some(producers) = written.producers.loaded_mut() {
                producers.expire(now, expiration);
            }
            (config, start)
        };
        if !config.cleanup_delete || !self.listener.applies_retention() {
            return Ok(false);
        }
        let Some(to) = self.start_by_retention(&config)? else {
            return Ok(false);
        };
        let mut state = self.lock();
        let limit = state.offsets.high_watermark().min(state.held_from());
        if state.closed || state.offsets.start() != start || to > limit {
            return Ok(false);
        }
        self.advance_start(&mut state, to)?;
        drop(state);
        self.listener.on_start_moved(to);
        Ok(true)
    }

    /// The higher log start offset that `retention_ms` and `retention_bytes` of `config` require, if there is one up to
    /// the holds. Changes nothing. Blocks.
    ///
    /// # Errors
    /// If a segment cannot be read.
    pub fn start_by_retention(
        self: &Arc<Self>,
        config: &LogConfig,
    ) -> Result<Option<Offset>, ReadError> {
        let now = self.shared.cleanup_time().0;
        let (start, has_segments) = {
            let state = self.lock();
            let (start, is_limited) =
                (state.offsets.start(), config.retention_ms >= 0 || config.retention_bytes >= 0);
            let Some(written) = &state.written else { return Ok(None) };
            if state.closed || start >= state.offsets.end().min(state.held_from()) || !is_limited {
                return Ok(None);
            }
            (start, !written.segments.list().is_empty() && written.segments.end() > start)
        };
        let mut units = Vec::new();
        if has_segments {
            let view = self.segment_view(start)?;
            for viewed in view.segments() {
                let age_start = |max_timestamp| self.age_start(&view, viewed, max_timestamp);
                let mut max_timestamp = self.max_timestamp(&view, viewed).and_then(age_start);
                // After a start, the timestamp of the last segment comes from unchecked headers.
                if !viewed.is_closed()
                    && max_timestamp.as_ref().is_ok_and(|max| is_expired(*max, config, now))
                {
                    max_timestamp = view
                        .read_max_timestamp(viewed)
                        .map_err(ReadError::from)
                        .and_then(age_start);
                }
                let (max_timestamp, bytes) = match max_timestamp {
                    Err(_) if view.has_changed() => return Ok(None),
                    Err(ReadError::Changed) => return Ok(None),
                    Err(ReadError::Disk(DiskError::Corrupt(error))) => {
                        tracing::error!(%error, "the age of a segment is unknown; retention keeps it");
                        // Its length can be wrong too, and must not displace other segments.
                        (-1, 0)
                    }
                    known => (known?, viewed.segment.bytes),
                };
                units.push(RetentionUnit { end: viewed.end, bytes, max_timestamp });
            }
            if view.has_changed() {
                return Ok(None);
            }
        }
        let state = self.lock();
        if state.closed || state.offsets.start() != start {
            return Ok(None);
        }
        let (durable, high_watermark) = (state.offsets.durable(), state.offsets.high_watermark());
        if let Some(written) = &state.written {
            let from = units.last().map_or(written.segments.end(), |unit| unit.end);
            if from != written.segments.end() {
                return Ok(None);
            }
            let tail = || written.tail.range(from, durable);
            if let Some(last) = tail().last() {
                units.push(RetentionUnit {
                    end: last.next(),
                    bytes: tail().map(|batch| batch.bytes.len() as u64).sum(),
                    max_timestamp: tail().map(|batch| batch.max_timestamp).max().unwrap_or(-1),
                });
            }
        }
        // Followers with a full disk stop the high watermark inside a segment. They must be able to remove their part of it.
        if let Some(unit) = units.iter_mut().find(|unit| unit.end >= high_watermark)
            && is_expired(unit.max_timestamp, config, now)
        {
            unit.end = high_watermark;
        }
        Ok(new_start(&units, config, now, high_watermark.min(state.held_from()))
            .filter(|to| *to > start))
    }

    /// Unlinks segments below a durable log start offset. The caller has locked the files.
    fn remove_below_start(&self) -> Result<usize, DiskError> {
        self.write_snapshot_before_removal()?;
        self.record_end_before_removal();
        let (dir, stale, removed) = {
            let mut state = self.lock();
            let start = state.offsets.start();
            let Some(written) = &mut state.written else { return Ok(0) };
            if !written.may_remove() {
                return Ok(0);
            }
            let before = written.segments.list().len();
            // A segment without a producer snapshot at its end is kept until the next round.
            let (_, first_kept) = written.segments.below(start);
            let known = written.segments.producers_known_at(first_kept);
            if known && written.segments.drop_below(start) {
                written.bump_generation();
                written.moving.removals += 1;
            }
            let removed = before - written.segments.list().len();
            let stale = written.removable_files();
            let Some(dir) = written.segments.dir.clone().filter(|_| !stale.is_empty()) else {
                return Ok(0);
            };
            (dir, stale, removed)
        };
        self.shared.remove_files(&dir, &stale)?;
        let mut state = self.lock();
        if let Some(written) = &mut state.written {
            written.segments.forget_removed(&stale);
        }
        Ok(removed)
    }

    /// Creates an empty producer snapshot before the last file is removed. `journal skip` takes the log end offset from its
    /// name. A failure must not keep retention from freeing a full disk.
    fn record_end_before_removal(&self) {
        let (dir, end, generation) = {
            let state = self.lock();
            let Some(written) = &state.written else { return };
            if !written.may_remove() || !written.segments.leaves_no_file(state.offsets.start()) {
                return;
            }
            let Some(dir) = written.segments.dir.clone() else { return };
            (dir, written.segments.end(), written.generation.load(Ordering::Acquire))
        };
        if self.shared.env.disk.write_atomically(&path_of(&dir, end, "noproducers"), b"").is_ok() {
            self.add_snapshot(end, generation);
        }
    }

    /// Writes a producer snapshot at the first remaining segment. Without it, the state from the
    /// batches of removed segments would be lost.
    fn write_snapshot_before_removal(&self) -> Result<(), DiskError> {
        let (at, source, dir, generation) = {
            let state = self.lock();
            let Some(written) = &state.written else { return Ok(()) };
            let (count, first_kept) = written.segments.below(state.offsets.start());
            let known = written.segments.producers_known_at(first_kept);
            if count == 0 || known || !written.may_remove() {
                return Ok(());
            }
            let Some(dir) = written.segments.dir.clone() else { return Ok(()) };
            let source = written.segments.producer_loader(&self.shared, first_kept, first_kept);
            (first_kept, source, dir, written.generation.load(Ordering::Acquire))
        };

        let producers = match source.load() {
            Ok(loaded) => loaded.producers,
            // No repair restores records below the log start offset, so the segment would block retention forever.
            // The state then begins with the remaining batches, as in a new replica.
            Err(error) if error.damaged_segment().is_some() => {
                tracing::warn!(%error, "removing a damaged segment without the state of its producers");
                Producers::default()
            }
            Err(error) => return Err(error),
        };

        // Replaced atomically: it can be the only copy of the state from segments that were removed
        // earlier.
        let bytes = [("producers", encode(&producers)), ("snapshot", encode_kafka(&producers))];
        for (suffix, bytes) in bytes {
            let path = path_of(&dir, at, suffix);
            let written = self.shared.env.disk.write_atomically(&path, &bytes);
            written.map_err(DiskError::io(&path))?;
            self.shared.files.forget(&path);
        }
        self.add_snapshot(at, generation);
        Ok(())
    }

    /// Adds a written snapshot to the log, unless its segments have changed since `generation`.
    fn add_snapshot(&self, at: Offset, generation: u64) {
        let mut state = self.lock();
        if let Some(written) = &mut state.written
            && written.generation.load(Ordering::Acquire) == generation
        {
            written.segments.add_snapshots([at].into_iter());
        }
    }
}

impl WrittenLog {
    /// Whether obsolete files can be removed: the journal records that made them obsolete are
    /// durable.
    pub(crate) fn may_remove(&self) -> bool {
        let start_is_durable =
            self.tickets.start_is_durable() || mutations::unlink_before_start_is_durable();
        let flush_is_durable = self.tickets.flush_is_durable();
        start_is_durable && flush_is_durable && self.tickets.truncation_is_durable()
    }

    /// The files to remove now. The caller has checked that truncations are durable.
    pub(crate) fn removable_files(&self) -> BTreeSet<String> {
        let mut names = self.segments.stale.clone();
        if self.may_remove() {
            names.extend(self.segments.retired.iter().cloned());
        }
        names
    }
}

impl SharedVolume {
    /// Unlinks the segments of a log below its durable start offset.
    fn remove_below_start(&self, log: &Log, report: &mut RetentionReport) {
        let _files = log.lock_files();
        // The directory of a closed log can belong to a new log of the same name.
        if log.lock().closed {
            return;
        }
        match log.remove_below_start() {
            Ok(removed) => report.removed_segments += removed,
            Err(error) => report.errors.push(error.into()),
        }
    }

    /// Unlinks files and syncs the directory. The caller has locked the files.
    fn remove_files(&self, dir: &Path, names: &BTreeSet<String>) -> Result<(), DiskError> {
        for name in names {
            let path = dir.join(name);
            crate::volume::dirs::remove_file(&self.env, &path)?;
            self.files.forget(&path);
        }
        self.sync_dir(dir)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn units() -> Vec<RetentionUnit> {
        let unit =
            |n: i64| RetentionUnit { end: Offset(n * 10), bytes: 100, max_timestamp: n * 1_000 };
        (1..=4).map(unit).collect()
    }

    fn start(
        retention_ms: i64,
        retention_bytes: i64,
        now: i64,
        high_watermark: i64,
    ) -> Option<i64> {
        let config = LogConfig { retention_ms, retention_bytes, ..LogConfig::default() };
        new_start(&units(), &config, now, Offset(high_watermark)).map(|start| start.0)
    }

    #[test]
    fn segments_expire_by_their_maximum_timestamp() {
        assert_eq!(start(1_000, -1, 3_001, 40), Some(20));
        assert_eq!(start(1_000, -1, 3_000, 40), Some(10));
        assert_eq!(start(1_000, -1, 99_999, 40), Some(40));
        assert_eq!(start(-1, -1, 99_999, 40), None);
    }

    #[test]
    fn segment_without_timestamps_expires_with_the_next_one() {
        let mut units = units();
        units[0].max_timestamp = -1;
        let config = LogConfig { retention_ms: 1_000, ..LogConfig::default() };
        let start = |now| new_start(&units, &config, now, Offset(40));
        assert_eq!(start(3_000), None);
        assert_eq!(start(3_001), Some(Offset(20)));
    }

    #[test]
    fn segments_above_retention_bytes_are_removed() {
        assert_eq!(start(-1, 400, 0, 40), None);
        assert_eq!(start(-1, 301, 0, 40), None);
        assert_eq!(start(-1, 300, 0, 40), Some(10));
        assert_eq!(start(-1, 150, 0, 40), Some(20));
        assert_eq!(start(-1, 0, 0, 40), Some(40));
    }

    #[test]
    fn segments_above_the_high_watermark_are_kept() {
        assert_eq!(start(0, 0, 99_999, 29), Some(20));
        assert_eq!(start(0, 0, 99_999, 9), None);
    }
}
