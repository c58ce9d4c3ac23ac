//! Token bucket, for quotas on rare and large operations: after a large one, clients wait only as long as the rate
//! requires, not until it leaves the windows.

use std::time::Duration;

use chronik_types::Monotonic;

use super::{Bucket, Windows};

/// Tokens that increase with the rate of a quota. A new bucket is full.
#[derive(Clone, Debug, Default)]
pub struct TokenBucket {
    /// The missing tokens at `updated`; with more than a full bucket has, the quota is exceeded.
    missing: f64,
    /// The limit at `updated`.
    limit: f64,
    updated: Monotonic,
}

impl TokenBucket {
    /// Takes tokens, even if too few are left.
    pub fn take(&mut self, limit: f64, tokens: f64, now: Monotonic) {
        self.refill(limit, now);
        self.missing += tokens;
    }

    /// The time after which the quota is no longer exceeded; zero if it is not exceeded now.
    pub fn excess(&mut self, windows: &Windows, limit: f64, now: Monotonic) -> Duration {
        self.refill(limit, now);
        let seconds = (self.missing - capacity(windows, limit)) / limit;
        if seconds <= 0.0 {
            return Duration::ZERO;
        }
        let excess = Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX);
        excess.max(Duration::from_millis(1))
    }

    fn refill(&mut self, limit: f64, now: Monotonic) {
        let elapsed = now.since(self.updated).as_secs_f64();
        *self = Self { missing: (self.missing - limit * elapsed).max(0.0), limit, updated: now };
    }
}

fn capacity(windows: &Windows, limit: f64) -> f64 {
    limit * windows.total().as_secs_f64()
}

impl Bucket for TokenBucket {
    fn is_idle(&self, _: &Windows, now: Monotonic) -> bool {
        self.missing <= self.limit * now.since(self.updated).as_secs_f64()
    }
}
