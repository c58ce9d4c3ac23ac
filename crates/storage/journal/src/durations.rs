//! Durations of one operation: their sum, and their distribution by powers of two.

use std::time::Duration;

const BUCKETS: usize = 20;
/// The upper bound of the first bucket. That of the last one is 17 s, and it also counts longer durations.
const FIRST_MICROS: u64 = 32;

/// Histogram of the durations of one operation, by powers of two, with their sum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Durations {
    /// The sum in microseconds.
    pub micros: u64,
    /// The number of durations in each bucket.
    counts: [u64; BUCKETS],
}

impl Durations {
    /// Adds a duration in microseconds.
    pub(crate) fn add(&mut self, micros: u64) {
        self.micros += micros;
        let bounds = self.counts.iter_mut().enumerate();
        let mut later = bounds.skip_while(|(bucket, _)| micros > bound(*bucket));
        match later.next() {
            Some((_, count)) => *count += 1,
            None => self.counts[BUCKETS - 1] += 1,
        }
    }

    /// The durations that were added since `earlier`.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        let mut counts = self.counts;
        counts.iter_mut().zip(earlier.counts).for_each(|(count, before)| *count -= before);
        Self { micros: self.micros - earlier.micros, counts }
    }

    /// These durations and those of `other`.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        let mut counts = self.counts;
        counts.iter_mut().zip(other.counts).for_each(|(count, more)| *count += more);
        Self { micros: self.micros + other.micros, counts }
    }

    /// The number of durations.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// The upper bound of each bucket in seconds, with its count.
    pub fn buckets(&self) -> impl Iterator<Item = (f64, u64)> {
        let count = |(bucket, count): (usize, &u64)| (bound(bucket) as f64 / 1e6, *count);
        self.counts.iter().enumerate().map(count)
    }

    /// The duration that this share of all durations does not exceed, estimated within its bucket; `None` without
    /// durations.
    #[must_use]
    pub fn quantile(&self, share: f64) -> Option<Duration> {
        let mut rank = share * self.count() as f64;
        let mut lower = 0.0;
        for (upper, count) in self.buckets().filter(|(_, count)| *count > 0) {
            let count = count as f64;
            if rank <= count {
                let lower = f64::max(lower, upper / 2.0);
                return Some(Duration::from_secs_f64(lower + (upper - lower) * rank / count));
            }
            rank -= count;
            lower = upper;
        }
        None
    }
}

fn bound(bucket: usize) -> u64 {
    FIRST_MICROS << bucket
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_within_the_bucket_of_the_duration() {
        let mut durations = Durations::default();
        assert_eq!(durations.quantile(0.5), None);
        (0..98).for_each(|_| durations.add(400));
        let earlier = durations;
        (0..2).for_each(|_| durations.add(1_000_000));
        let micros = |share| durations.quantile(share).unwrap().as_micros();
        assert!((256..=512).contains(&micros(0.5)), "{}", micros(0.5));
        assert!((524_288..=1_048_576).contains(&micros(0.99)), "{}", micros(0.99));
        let new = durations.since(&earlier);
        assert_eq!((new.count(), new.micros), (2, 2_000_000));
        durations.add(u64::from(u32::MAX));
        assert_eq!(durations.count(), 101);
    }
}
