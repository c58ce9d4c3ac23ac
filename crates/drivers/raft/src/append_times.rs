//! Append times of recent entries, from which the age of uncommitted or unreplicated entries is
//! computed.
//!
//! Each sample holds the time of the first entry of a short span. When the buffer is full,
//! neighbouring samples are merged and later spans are longer. Memory is bounded, and a reported
//! age is never too low.

use std::collections::VecDeque;
use std::time::Duration;

use chronik_types::{Monotonic, Offset};

const SAMPLES_MAX: usize = 1_024;
const SPAN_MIN: Duration = Duration::from_millis(1);

struct Sample {
    /// End offset of the span.
    end: Offset,
    /// Append time of the first entry of the span.
    at: Monotonic,
}

/// Sampled append times of recent entries, which give the age of an uncommitted entry.
pub(crate) struct AppendTimes {
    samples: VecDeque<Sample>,
    span: Duration,
}

impl Default for AppendTimes {
    fn default() -> Self {
        Self { samples: VecDeque::new(), span: SPAN_MIN }
    }
}

impl AppendTimes {
    /// Records that the log has grown to `end`.
    pub fn record_append(&mut self, end: Offset, now: Monotonic) {
        if let Some(last) = self.samples.back_mut()
            && now.since(last.at) < self.span
        {
            last.end = last.end.max(end);
            return;
        }
        if self.samples.len() >= SAMPLES_MAX {
            self.merge_pairs();
        }
        self.samples.push_back(Sample { end, at: now });
    }

    /// Merges samples in pairs: the time of the first, the end of the second.
    fn merge_pairs(&mut self) {
        self.span = self.span.saturating_mul(2);
        let mut merged: VecDeque<Sample> = VecDeque::with_capacity(SAMPLES_MAX);
        for (index, sample) in self.samples.drain(..).enumerate() {
            match merged.back_mut() {
                Some(last) if index % 2 == 1 => last.end = sample.end,
                _ => merged.push_back(sample),
            }
        }
        self.samples = merged;
    }

    /// Removes the samples of entries below `offset`.
    pub fn remove_below(&mut self, offset: Offset) {
        while self.samples.front().is_some_and(|sample| sample.end <= offset) {
            self.samples.pop_front();
        }
        if self.samples.is_empty() {
            self.span = SPAN_MIN;
        }
    }

    /// Removes the samples of truncated entries.
    pub fn truncated(&mut self, end: Offset) {
        while self.samples.back().is_some_and(|sample| sample.end > end) {
            let Some(removed) = self.samples.pop_back() else { return };
            let below = self.samples.back().map_or(Offset(i64::MIN), |sample| sample.end);
            if below < end {
                self.samples.push_back(Sample { end, at: removed.at });
                return;
            }
        }
    }

    /// Time since the first entry at or above `offset` was appended; zero if there is none.
    pub fn age(&self, offset: Offset, now: Monotonic) -> Duration {
        let first = self.samples.partition_point(|sample| sample.end <= offset);
        self.samples.get(first).map_or(Duration::ZERO, |sample| now.since(sample.at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Monotonic {
        Monotonic(Duration::from_millis(millis))
    }

    #[test]
    fn the_age_is_that_of_the_oldest_missing_entry() {
        let mut times = AppendTimes::default();
        for entry in 0..10_i64 {
            times.record_append(Offset(entry + 1), at(u64::try_from(entry).unwrap() * 100));
        }
        assert_eq!(times.age(Offset(0), at(1_000)), Duration::from_millis(1_000));
        assert_eq!(times.age(Offset(4), at(1_000)), Duration::from_millis(600));
        assert_eq!(times.age(Offset(10), at(1_000)), Duration::ZERO);
        times.remove_below(Offset(9));
        assert_eq!(times.age(Offset(9), at(1_000)), Duration::from_millis(100));
        times.truncated(Offset(9));
        assert_eq!(times.age(Offset(9), at(1_000)), Duration::ZERO);
    }

    #[test]
    fn a_truncation_within_a_span_keeps_the_entries_below_it() {
        let mut times = AppendTimes::default();
        times.record_append(Offset(5), at(0));
        times.record_append(Offset(9), at(0));
        times.truncated(Offset(7));
        assert_eq!(times.age(Offset(6), at(50)), Duration::from_millis(50));
        assert_eq!(times.age(Offset(7), at(50)), Duration::ZERO);
    }

    #[test]
    fn memory_is_bounded_and_an_age_is_never_too_low() {
        let mut times = AppendTimes::default();
        for entry in 0..100_000_u64 {
            times.record_append(Offset(i64::try_from(entry).unwrap() + 1), at(entry * 2));
        }
        assert!(times.samples.len() <= SAMPLES_MAX);
        for entry in (0..100_000_u64).step_by(977) {
            let age = times.age(Offset(i64::try_from(entry).unwrap()), at(200_000));
            assert!(age >= Duration::from_millis(200_000 - entry * 2), "entry {entry}: {age:?}");
        }
    }
}
