//! Errors of measurements, and repetitions of failed requests.

use std::fmt;
use std::time::{Duration, Instant};

/// Time limit of [`Retries`].
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_BACKOFF: Duration = Duration::from_millis(1);

/// Error that ends a measurement.
pub struct Failed(pub String);

impl fmt::Debug for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl<E: std::error::Error> From<E> for Failed {
    fn from(error: E) -> Self {
        Self(error.to_string())
    }
}

/// Repetitions of a failed request, for example while a new leader starts.
pub struct Retries {
    begin: Instant,
}

impl Retries {
    pub fn new() -> Self {
        Self { begin: Instant::now() }
    }

    /// Waits before the next attempt. After the time limit, returns the error of the last one.
    pub async fn after(&self, error: Failed) -> Result<(), Failed> {
        if self.begin.elapsed() > RETRY_TIMEOUT {
            return Err(error);
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
        Ok(())
    }
}
