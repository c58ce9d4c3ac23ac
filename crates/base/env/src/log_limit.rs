//! Limit for log lines that other machines can cause.

use std::time::Duration;

use chronik_types::Monotonic;
use parking_lot::Mutex;

use crate::Clock;

/// Minimum time between two lines.
const INTERVAL: Duration = Duration::from_secs(10);

/// Allows one log line per interval, so that no client can fill the disk with log output.
#[derive(Debug, Default)]
pub struct LogLimit {
    last: Mutex<Option<Monotonic>>,
}

impl LogLimit {
    /// Whether a line can be written now.
    #[must_use]
    pub fn allows(&self, clock: &dyn Clock) -> bool {
        let now = clock.monotonic();
        let mut last = self.last.lock();
        let allowed = last.is_none_or(|last| now.since(last) >= INTERVAL);
        if allowed {
            *last = Some(now);
        }
        allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ManualClock;

    #[test]
    fn one_line_is_allowed_per_interval() {
        let (limit, clock) = (LogLimit::default(), ManualClock::default());
        assert!(limit.allows(&clock) && !limit.allows(&clock));
        clock.advance(INTERVAL);
        assert!(limit.allows(&clock) && !limit.allows(&clock));
    }
}
