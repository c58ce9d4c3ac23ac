//! Lag in time, and the remaining time of a copy.

use std::collections::VecDeque;
use std::time::Duration;

use chronik_types::{Monotonic, Offset};

/// With more, the newest one is replaced, which can only overstate the lag.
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
    samples: VecDeque<(Monotonic, u64, u64)>,
}

impl CatchUp {
    /// Adds the lag in records, and the bytes that were copied so far.
    pub fn sample(&mut self, now: Monotonic, lag: u64, bytes: u64) {
        // A higher lag, such as that of a new topic, would hide the decrease for the whole window.
        while self.samples.len() > 1
            && self
                .samples
                .front()
                .is_some_and(|(at, old, _)| now.since(*at) > WINDOW || *old < lag / 2)
        {
            self.samples.pop_front();
        }
        self.samples.push_back((now, lag, bytes));
    }

    /// The seconds between the oldest and the newest sample, the decrease of the lag, and the copied bytes.
    fn change(&self) -> Option<(f64, u64, u64)> {
        let first = self.samples.front()?;
        let last = self.samples.back()?;
        let seconds = last.0.since(first.0).as_secs_f64();
        (seconds > 0.0)
            .then(|| (seconds, first.1.saturating_sub(last.1), last.2.saturating_sub(first.2)))
    }

    /// The rate of the copy.
    #[must_use]
    pub fn bytes_per_second(&self) -> u64 {
        self.change().map_or(0, |(seconds, _, bytes)| (bytes as f64 / seconds) as u64)
    }

    /// The time until `lag` is gone; `None` if it does not decrease.
    #[must_use]
    pub fn remaining(&self, lag: u64) -> Option<Duration> {
        if lag == 0 {
            return Some(Duration::ZERO);
        }
        let (seconds, decrease, _) = self.change()?;
        Duration::try_from_secs_f64(lag as f64 * seconds / decrease as f64).ok()
    }
}
