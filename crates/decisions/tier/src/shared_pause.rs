//! The pause that all requests of a broker share after the store has asked for fewer.

use std::time::Duration;

use chronik_types::Monotonic;

const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(3);

/// A pause that grows while the store throttles requests, and shrinks while they succeed.
#[derive(Debug, Default)]
pub struct SharedPause {
    pause: Duration,
    until: Monotonic,
}

impl SharedPause {
    /// The number of attempts of one request.
    pub const ATTEMPTS: u32 = 3;

    /// The wait before an attempt. The first attempt has the number 0.
    #[must_use]
    pub fn wait(&self, now: Monotonic, attempt: u32) -> Duration {
        let shared_pause = self.until.since(now);
        let retry_pause = PAUSE_MIN.saturating_mul(attempt.saturating_mul(attempt)).min(PAUSE_MAX);
        shared_pause.max(retry_pause)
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
