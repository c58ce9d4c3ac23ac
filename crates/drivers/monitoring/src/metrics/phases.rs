//! Phases of requests: where their time goes. One request in 64 is measured.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use chronik_types::Monotonic;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use crate::metrics::recent_requests::{MeasuredRequest, RecentRequests};

/// The share of requests that are measured is one in this number.
const REQUESTS_PER_SAMPLE: u32 = 64;

/// A part of the time of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Receiving the bytes of the request.
    Read,
    /// Waiting for append capacity, or for the coordinator of a transaction.
    Queue,
    /// Validating the records and appending them to the log.
    Append,
    /// Waiting until the journal of this broker is synced.
    Journal,
    /// Waiting for the slowest in-sync follower.
    Followers,
    /// All work for requests other than Produce.
    Process,
    /// A wait that the client requested: for new records, or for the other members of its group.
    Wait,
    /// Sending the response, and the responses before it.
    Write,
}

impl Phase {
    pub fn label(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Queue => "queue",
            Self::Append => "append",
            Self::Journal => "journal",
            Self::Followers => "followers",
            Self::Process => "process",
            Self::Wait => "wait",
            Self::Write => "write",
        }
    }
}

/// The durations of the phases of one request.
pub type PhaseTimes = BTreeMap<Phase, Duration>;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct PhaseLabel {
    api: &'static str,
    phase: &'static str,
}

/// The phases of the measured requests.
pub struct PhaseMetrics {
    pub seconds: Family<PhaseLabel, Histogram>,
    sequence: AtomicU32,
    pub recent: RecentRequests,
}

impl PhaseMetrics {
    /// Registers the metrics; `registry` adds the prefix.
    pub fn register(registry: &mut Registry) -> Self {
        // From 100 µs to 1.6 s.
        let buckets = || Histogram::new(exponential_buckets(0.000_1, 4.0, 8));
        let seconds = Family::new_with_constructor(buckets as fn() -> Histogram);
        registry.register(
            "request_phase_seconds",
            "Time of one request in 64, by API and phase",
            seconds.clone(),
        );
        Self { seconds, sequence: AtomicU32::new(0), recent: RecentRequests::default() }
    }

    /// Whether the next request is measured.
    pub fn selects_next(&self) -> bool {
        // Multiples of the golden ratio are evenly distributed, and so is every second or third of them. Of requests
        // that alternate, each kind is therefore measured.
        const STEP: u32 = 0x9E37_79B9;
        self.sequence.fetch_add(STEP, Ordering::Relaxed) < u32::MAX / REQUESTS_PER_SAMPLE
    }

    /// Adds a measured request.
    pub fn add(&self, now: Monotonic, request: MeasuredRequest) {
        for (phase, time) in &request.phases {
            let label = PhaseLabel { api: request.api, phase: phase.label() };
            self.seconds.get_or_create(&label).observe(time.as_secs_f64());
        }
        self.recent.add(now, request);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_request_in_64_is_selected_also_of_those_that_alternate() {
        let metrics = PhaseMetrics::register(&mut Registry::default());
        let selected: Vec<bool> = (0..64_000).map(|_| metrics.selects_next()).collect();
        for kinds in 1..=4 {
            for first in 0..kinds {
                let of_kind = selected.iter().skip(first).step_by(kinds);
                let (all, count) =
                    (64_000 / kinds, of_kind.filter(|is_selected| **is_selected).count());
                assert!(
                    (all / 70..all / 58).contains(&count),
                    "{count} of {all}, kind {first} of {kinds}"
                );
            }
        }
    }
}
