//! The pause that all requests of a broker share after the store has asked for fewer.

use std::time::Duration;

use chronik_types::Monotonic;

const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(3);

/// See the module.
#[derive(Debug, Default)]
pub struct Backoff {
    pause: Duration,
    until: Monotonic,
}

impl Backoff {
    /// The number of attempts of one request.
    pub const ATTEMPTS: u32 = 3;

    /// The wait before an attempt, which are numbered from 0.
    #[must_use]
    pub fn wait(&self, now: Monotonic, attempt: u32) -> Duration {
        self.until
            .since(now)
            .max(PAUSE_MIN.saturating_mul(attempt.saturating_mul(attempt)).min(PAUSE_MAX))
    }

    /// Doubles the pause, once for all requests that were sent before it.
    pub fn on_throttled(&mut self, now: Monotonic) {
        if now >= self.until {
            self.pause = (self.pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
            self.until = now.after(self.pause);
        }
    }

    /// Halves the next pause.
    pub fn on_success(&mut self) {
        self.pause /= 2;
    }
}
