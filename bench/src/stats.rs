//! Percentiles of measured latencies, and CPU time.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// CPU time of this thread. Other processes do not affect it.
pub fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::try_from(time).unwrap_or_default()
}

/// Sorted latencies of a run.
pub struct Times(Vec<Duration>);

impl Times {
    pub fn new(mut times: Vec<Duration>) -> Self {
        times.sort_unstable();
        Self(times)
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// The percentile `share`, between 0 and 1.
    pub fn percentile(&self, share: f64) -> Duration {
        let last = self.0.len().saturating_sub(1);
        let at = (share * last as f64).round() as usize;
        self.0.get(at).copied().unwrap_or_default()
    }

    /// Count, rate and percentiles as one line of text.
    pub fn line(&self, over: Duration) -> String {
        let micros = |share| self.percentile(share).as_secs_f64() * 1e6;
        format!(
            "{} in {:.1} s = {:.0}/s  p50 {:.0} µs  p90 {:.0} µs  p99 {:.0} µs  p99.9 {:.0} µs",
            self.count(),
            over.as_secs_f64(),
            self.count() as f64 / over.as_secs_f64(),
            micros(0.5),
            micros(0.9),
            micros(0.99),
            micros(0.999),
        )
    }
}
