//! Time limit for a state that a cluster without faults must reach.

use std::fmt::Display;
use std::time::Duration;

use super::settle::RECOVERY_TIMEOUT_MS;
use crate::simulation::trace;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub struct Deadline {
    /// The violation, without its reason.
    failure: String,
    end: u64,
}

impl Deadline {
    pub fn new(failure: impl Display) -> Self {
        Self { failure: failure.to_string(), end: trace::now() + RECOVERY_TIMEOUT_MS }
    }

    /// Waits before the next attempt. After the time limit, a violation ends the run.
    pub async fn wait(&self, reason: impl Display) {
        if trace::now() > self.end {
            trace::violation(format_args!("{} within one minute: {reason}", self.failure));
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}
