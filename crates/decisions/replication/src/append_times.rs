//! Append times: the approximate time of the append of each offset, to measure how long a follower lags.
//!
//! **Invariants**: the samples ascend in offset and time; there are at most [`SAMPLES_MAX`], and none
//! while no follower lags.

use std::time::Duration;

use chronik_types::{Monotonic, Offset};

/// The maximum number of samples. Samples are `replica_lag_time_max / SAMPLES_MAX` apart, so a lagging
/// follower is detected at most one such interval late, and never early.
pub(crate) const SAMPLES_MAX: u32 = 8;

/// Sampled append times of offsets, which show how long a follower has been lagging.
#[derive(Debug, Default)]
pub(crate) struct AppendTimes {
    samples: Vec<Sample>,
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    /// The first offset appended at this time.
    offset: Offset,
    /// Nanoseconds of the monotonic clock.
    at: u64,
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

impl AppendTimes {
    /// Records an append at `offset`, unless the last sample is recent enough.
    pub(crate) fn push(&mut self, now: Monotonic, offset: Offset, replica_lag_time_max: Duration) {
        let at = nanos(now.0);
        let interval = nanos(replica_lag_time_max / SAMPLES_MAX);
        if self.samples.last().is_some_and(|last| at < last.at.saturating_add(interval)) {
            return;
        }
        if self.samples.len() >= SAMPLES_MAX as usize {
            self.samples.remove(0);
        }
        self.samples.push(Sample { offset, at });
    }

    /// An upper bound of the time at which the record at `offset` was appended, at most one sample
    /// interval too late.
    pub(crate) fn appended_by(
        &self,
        offset: Offset,
        now: Monotonic,
        replica_lag_time_max: Duration,
    ) -> Monotonic {
        let next = self.samples.partition_point(|sample| sample.offset < offset);
        let mut by = nanos(now.0);
        if let Some(sample) = self.samples.get(next) {
            by = by.min(sample.at);
            if sample.offset == offset {
                return Monotonic(Duration::from_nanos(by));
            }
        }
        // An append more than one interval after this sample would have its own sample.
        if let Some(sample) = next.checked_sub(1).and_then(|at| self.samples.get(at)) {
            by = by.min(sample.at.saturating_add(nanos(replica_lag_time_max / SAMPLES_MAX)));
        }
        Monotonic(Duration::from_nanos(by))
    }

    /// Removes samples that are no longer needed, because all followers have everything below `offset`.
    pub(crate) fn remove_below(&mut self, offset: Offset) {
        let keep = self.samples.partition_point(|sample| sample.offset <= offset).saturating_sub(1);
        self.samples.drain(..keep);
    }

    /// Removes all samples, because no follower lags.
    pub(crate) fn clear(&mut self) {
        self.samples.clear();
    }

    #[cfg(test)]
    pub(crate) fn heap_bytes(&self) -> usize {
        self.samples.capacity() * size_of::<Sample>()
    }
}
