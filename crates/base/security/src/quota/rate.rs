//! Rate over several windows, with the arithmetic of Kafka's `Rate`.
//!
//! The rate is the sum of all windows divided by their length. Windows that have not been used count with their full
//! length, so a burst is measured as if it were spread over all windows.

use std::{collections::VecDeque, time::Duration};

use chronik_types::Monotonic;

use super::{Bucket, Windows};

/// The amount that was used in each window.
#[derive(Clone, Debug, Default)]
pub struct Rate {
    /// In order of time; at most one more than the number of windows, which overlaps with the oldest one.
    samples: VecDeque<Sample>,
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    start: Monotonic,
    /// The last change.
    end: Monotonic,
    amount: f64,
}

impl Rate {
    /// Adds an amount. A negative one takes back an amount that was added at the same time.
    pub fn record(&mut self, windows: &Windows, amount: f64, now: Monotonic) {
        self.remove_old(windows, now);
        match self.samples.back_mut() {
            Some(current) if now.since(current.start) < windows.length => {
                current.end = now;
                current.amount += amount;
            }
            _ => self.samples.push_back(Sample { start: now, end: now, amount }),
        }
    }

    /// The time without further use after which the rate is within `limit`; zero if it is now.
    pub fn excess(&mut self, windows: &Windows, limit: f64, now: Monotonic) -> Duration {
        self.remove_old(windows, now);
        let length = self.length(windows, now).as_secs_f64();
        let rate = self.samples.iter().map(|sample| sample.amount).sum::<f64>() / length;
        if rate <= limit {
            return Duration::ZERO;
        }
        let seconds = (rate - limit) / limit * length;
        let excess = Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX);
        // Clients receive milliseconds.
        excess.max(Duration::from_millis(1))
    }

    /// The time from the oldest sample to now, extended to all windows but the current one.
    fn length(&self, windows: &Windows, now: Monotonic) -> Duration {
        let elapsed = self.samples.front().map_or(Duration::ZERO, |oldest| now.since(oldest.start));
        let full = elapsed.as_nanos() / windows.length.as_nanos().max(1);
        let full = u32::try_from(full).unwrap_or(u32::MAX);
        let unused = windows.count.saturating_sub(1).saturating_sub(full);
        (elapsed + windows.length.saturating_mul(unused)).max(Duration::from_millis(1))
    }

    fn remove_old(&mut self, windows: &Windows, now: Monotonic) {
        while self.samples.pop_front_if(|oldest| now.since(oldest.end) >= windows.total()).is_some()
        {
        }
    }
}

impl Bucket for Rate {
    fn is_idle(&self, windows: &Windows, now: Monotonic) -> bool {
        self.samples.back().is_none_or(|newest| now.since(newest.end) >= windows.total())
    }
}
