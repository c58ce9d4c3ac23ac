//! Lag in time, and the remaining time of a copy.

use std::collections::VecDeque;
use std::time::Duration;

use chronik_types::{Monotonic, Offset};

/// Limit of the remembered high watermarks. Beyond it the newest is replaced, which can only overstate the lag.
const UNREACHED_MAX: usize = 16;
/// The time over which rates are measured.
const WINDOW: Duration = Duration::from_secs(10);

/// The high watermarks of the source, each with the time of its response.
#[derive(Debug, Default)]
pub(crate) struct Watermarks {
    /// Those above the local high watermark, ascending.
    unreached: VecDeque<(Offset, Monotonic)>,
    /// The time of the newest one that the local high watermark has reached.
    pub reached_at: Option<Monotonic>,
}

impl Watermarks {
    pub fn add(&mut self, source: Offset, at: Monotonic) {
        while self.unreached.back().is_some_and(|(end, _)| *end >= source) {
            self.unreached.pop_back();
        }
        self.unreached.truncate(UNREACHED_MAX - 1);
        self.unreached.push_back((source, at));
    }

    pub fn reach(&mut self, local: Offset) {
        while let Some((_, at)) = self.unreached.pop_front_if(|(end, _)| *end <= local) {
            self.reached_at = self.reached_at.max(Some(at));
        }
    }
}

/// Recent samples of the lag and the copied bytes of a broker.
#[derive(Debug, Default)]
pub struct CatchUp {
    samples: VecDeque<Sample>,
}

#[derive(Debug)]
struct Sample {
    at: Monotonic,
    lag: u64,
    bytes: u64,
}

/// The difference between the oldest and the newest sample.
struct CopyProgress {
    seconds: f64,
    lag_decrease: u64,
    bytes: u64,
}

impl CatchUp {
    /// Adds the lag in records, and the bytes that were copied so far.
    pub fn sample(&mut self, now: Monotonic, lag: u64, bytes: u64) {
        // A higher lag, such as that of a new topic, would hide the decrease for the whole window.
        let is_outdated = |old: &Sample| now.since(old.at) > WINDOW || old.lag < lag / 2;
        while self.samples.len() > 1 && self.samples.front().is_some_and(is_outdated) {
            self.samples.pop_front();
        }
        self.samples.push_back(Sample { at: now, lag, bytes });
    }

    /// `None` until there are samples of two different times.
    fn progress(&self) -> Option<CopyProgress> {
        let first = self.samples.front()?;
        let last = self.samples.back()?;
        let seconds = last.at.since(first.at).as_secs_f64();
        let lag_decrease = first.lag.saturating_sub(last.lag);
        let bytes = last.bytes.saturating_sub(first.bytes);
        (seconds > 0.0).then_some(CopyProgress { seconds, lag_decrease, bytes })
    }

    /// The rate of the copy.
    #[must_use]
    pub fn bytes_per_second(&self) -> u64 {
        self.progress()
            .map_or(0, |CopyProgress { seconds, bytes, .. }| (bytes as f64 / seconds) as u64)
    }

    /// The time until `lag` is gone; `None` if it does not decrease.
    #[must_use]
    pub fn remaining(&self, lag: u64) -> Option<Duration> {
        if lag == 0 {
            return Some(Duration::ZERO);
        }
        let CopyProgress { seconds, lag_decrease, .. } = self.progress()?;
        Duration::try_from_secs_f64(lag as f64 * seconds / lag_decrease as f64).ok()
    }
}
