//! Selection of logs to compact, and of the segments that a compaction covers.
//!
//! ```text
//!   start ──── compacted ──── compacted_end ──── dirty ──── end ──── too young, undecided or active
//! ```
//!
//! The rules are those of Kafka: a log is compacted if more than `min.cleanable.dirty.ratio` of it is
//! dirty, or if a dirty record is older than `max.compaction.lag.ms`.

use chronik_types::Offset;

use crate::config::LogConfig;

/// A segment to which no records are added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClosedSegment {
    pub(crate) base: Offset,
    /// The end offset, exclusive.
    pub(crate) end: Offset,
    pub(crate) bytes: u64,
    /// The time from which `min.compaction.lag.ms` counts; -1 if there is none.
    pub(crate) max_timestamp: i64,
}

/// The part of a log that can be compacted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompactionRange {
    /// The start of the dirty part.
    pub(crate) dirty_from: Offset,
    /// The end of the dirty part, which is the end of a segment.
    pub(crate) end: Offset,
    pub(crate) clean_bytes: u64,
    pub(crate) dirty_bytes: u64,
}

impl CompactionRange {
    /// The range for the closed segments of a log; `None` if they have no dirty part. Transactions
    /// below `stable_end` have ended, and all its records are replicated.
    pub(crate) fn of(
        segments: &[ClosedSegment],
        compacted_end: Offset,
        stable_end: Offset,
        config: &LogConfig,
        now: i64,
    ) -> Option<Self> {
        let youngest = match config.min_compaction_lag_ms {
            0 => i64::MAX,
            lag => now.saturating_sub(lag),
        };
        let is_cleanable = |segment: &&ClosedSegment| {
            segment.end <= stable_end && segment.max_timestamp <= youngest
        };
        let is_clean = |segment: &ClosedSegment| segment.end <= compacted_end;
        let dirty = segments.iter().skip_while(|segment| is_clean(segment));
        let dirty: Vec<_> = dirty.take_while(is_cleanable).collect();
        let clean = segments.iter().take_while(|segment| is_clean(segment));
        Some(Self {
            dirty_from: dirty.first()?.base.max(compacted_end),
            end: dirty.last()?.end,
            clean_bytes: clean.map(|segment| segment.bytes).sum(),
            dirty_bytes: dirty.iter().map(|segment| segment.bytes).sum(),
        })
    }

    /// Whether the log is compacted now. `oldest` is the lowest timestamp of a first batch in the dirty
    /// segments, if there is one.
    pub(crate) fn is_due(&self, oldest: Option<i64>, config: &LogConfig, now: i64) -> bool {
        let latest = now.saturating_sub(config.max_compaction_lag_ms);
        self.dirty_ratio() > config.min_cleanable_ratio
            || oldest.is_some_and(|oldest| oldest < latest)
    }

    pub(crate) fn dirty_ratio(&self) -> f64 {
        self.dirty_bytes as f64 / (self.clean_bytes + self.dirty_bytes).max(1) as f64
    }
}

/// The time at which a log with these segments can become due because of the age of its records.
pub(crate) fn next_check(
    segments: &[ClosedSegment],
    compacted_end: Offset,
    oldest: Option<i64>,
    config: &LogConfig,
    now: i64,
) -> Option<i64> {
    let mut dirty = segments.iter().filter(|segment| segment.end > compacted_end);
    let too_young = |segment: &ClosedSegment| {
        let at = segment.max_timestamp.saturating_add(config.min_compaction_lag_ms);
        (at > now).then_some(at)
    };
    let too_old =
        oldest.map(|oldest| oldest.saturating_add(config.max_compaction_lag_ms).saturating_add(1));
    let times = dirty.find_map(too_young).into_iter().chain(too_old);
    times.filter(|at| (now + 1..i64::MAX).contains(at)).min()
}

/// Bytes that a load of a coordinator log may read in addition to twice its compacted part.
const LOAD_BYTES: u64 = 4 << 20;

/// Whether the active segment of a coordinator log is closed, so that it can be compacted: otherwise the
/// next load would read too much. The other segments have `clean` and `dirty` bytes, and `open` bytes are
/// in the active segment or in memory.
pub(crate) fn must_close_segment(clean: u64, dirty: u64, open: u64) -> bool {
    // With more dirty bytes, the log is compacted anyway.
    dirty <= clean && dirty + open > clean + LOAD_BYTES
}

/// Splits consecutive segments into groups, each of which becomes one segment.
pub(crate) fn groups(segments: &[ClosedSegment], segment_bytes: u64) -> Vec<&[ClosedSegment]> {
    let mut groups = Vec::new();
    let mut rest = segments;
    while let Some(first) = rest.first() {
        let mut bytes = 0;
        let fits = |segment: &&ClosedSegment| {
            bytes += segment.bytes;
            // Offsets in the indexes have 32 bits.
            bytes <= segment_bytes && segment.end.since(first.base) <= i64::from(i32::MAX)
        };
        let count = rest.iter().take_while(fits).count().max(1);
        let (group, after) = rest.split_at(count.min(rest.len()));
        groups.push(group);
        rest = after;
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Segments of 10 offsets and 100 bytes, with maximum timestamps 1000, 2000, …
    fn segments(count: i64) -> Vec<ClosedSegment> {
        let segment = |n: i64| ClosedSegment {
            base: Offset(n * 10),
            end: Offset(n * 10 + 10),
            bytes: 100,
            max_timestamp: (n + 1) * 1_000,
        };
        (0..count).map(segment).collect()
    }

    fn range(compacted_end: i64, stable_end: i64, lag: i64) -> Option<(i64, i64, u64, u64)> {
        let config = LogConfig { min_compaction_lag_ms: lag, ..LogConfig::default() };
        let ends = (Offset(compacted_end), Offset(stable_end));
        let range = CompactionRange::of(&segments(4), ends.0, ends.1, &config, 4_000)?;
        Some((range.dirty_from.0, range.end.0, range.clean_bytes, range.dirty_bytes))
    }

    #[test]
    fn range_ends_before_undecided_and_young_segments() {
        assert_eq!(range(0, 40, 0), Some((0, 40, 0, 400)));
        assert_eq!(range(20, 40, 0), Some((20, 40, 200, 200)));
        assert_eq!(range(25, 40, 0), Some((25, 40, 200, 200)), "the round ended inside a segment");
        assert_eq!(range(0, 39, 0), Some((0, 30, 0, 300)));
        assert_eq!(range(0, 40, 1_000), Some((0, 30, 0, 300)));
        assert_eq!(range(0, 40, 3_001), None);
        assert_eq!(range(40, 40, 0), None);
    }

    #[test]
    fn log_is_due_when_it_is_dirty_or_old() {
        let due = |compacted_end, ratio, max_lag, oldest| {
            let config = LogConfig {
                min_cleanable_ratio: ratio,
                max_compaction_lag_ms: max_lag,
                ..LogConfig::default()
            };
            let end = Offset(40);
            let range =
                CompactionRange::of(&segments(4), Offset(compacted_end), end, &config, 9_000);
            range.unwrap().is_due(Some(oldest), &config, 9_000)
        };
        assert!(due(10, 0.5, i64::MAX, 0));
        assert!(!due(20, 0.5, i64::MAX, 0), "the ratio is not greater");
        assert!(due(20, 0.49, i64::MAX, 0));
        assert!(due(30, 0.5, 1_000, 7_999));
        assert!(!due(30, 0.5, 1_000, 8_000));
    }

    #[test]
    fn log_is_checked_when_its_records_reach_an_age() {
        let next = |compacted_end, min_lag, max_lag, oldest, now| {
            let config = LogConfig {
                min_compaction_lag_ms: min_lag,
                max_compaction_lag_ms: max_lag,
                ..LogConfig::default()
            };
            next_check(&segments(4), Offset(compacted_end), oldest, &config, now)
        };
        assert_eq!(next(0, 0, i64::MAX, None, 9_000), None);
        assert_eq!(next(10, 5_000, i64::MAX, None, 7_000), Some(8_000), "the third segment");
        assert_eq!(next(10, 5_000, i64::MAX, None, 9_000), None);
        assert_eq!(next(10, 0, 9_000, Some(500), 9_000), Some(9_501));
        assert_eq!(next(10, 0, 9_000, Some(500), 9_501), None, "it is due");
    }

    #[test]
    fn coordinator_log_has_at_most_twice_its_live_records() {
        assert!(!must_close_segment(0, 0, LOAD_BYTES));
        assert!(must_close_segment(0, 0, LOAD_BYTES + 1));
        assert!(!must_close_segment(9_000, 5_000, LOAD_BYTES + 4_000));
        assert!(must_close_segment(9_000, 5_000, LOAD_BYTES + 4_001));
        assert!(!must_close_segment(9_000, 9_001, 2 * LOAD_BYTES), "it is compacted anyway");
    }

    #[test]
    fn groups_have_the_size_of_a_segment_at_most() {
        let ends = |segment_bytes| -> Vec<i64> {
            let segments = segments(5);
            let groups = groups(&segments, segment_bytes);
            groups.iter().map(|group| group.last().unwrap().end.0).collect()
        };
        assert_eq!(ends(200), [20, 40, 50]);
        assert_eq!(ends(299), [20, 40, 50]);
        assert_eq!(ends(99), [10, 20, 30, 40, 50], "a large segment is a group of its own");
        let far = ClosedSegment { end: Offset(1 << 31), ..segments(2)[1] };
        assert_eq!(groups(&[segments(1)[0], far], 1_000).len(), 2);
    }
}
