//! Whether a node uses the store after a failure.
//!
//! ```text
//! working ── failure ──► failed ── after a pause, a probe succeeds ──► recovered ── no failure for 10 s ──► working
//!                           ▲────────────── failure: the pause doubles ─────┘
//! ```
//!
//! Only probes try a failed store, so that no record waits for it again.

use std::time::Duration;

use chronik_types::Monotonic;

const FIRST_PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// The time between failed probes.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// A failure within this time after a successful probe continues the earlier one. Healthy stores have single slow or
/// failed requests every few minutes.
const RELAPSE_TIME: Duration = Duration::from_secs(10);

/// A series of failures.
#[derive(Clone, Copy, Debug)]
struct Outage {
    since: Monotonic,
    /// The time from its latest failure to the first probe.
    pause: Duration,
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    #[default]
    Working,
    Failed {
        outage: Outage,
        probe_at: Monotonic,
    },
    Recovered {
        outage: Outage,
        at: Monotonic,
    },
}

/// What the uploads and downloads of one node have shown about the store.
#[derive(Debug, Default)]
pub struct StoreHealth(State);

impl StoreHealth {
    /// Handles a failed upload or download of records. Returns whether the store was in use until now.
    pub fn on_failure(&mut self, now: Monotonic) -> bool {
        let outage = match self.0 {
            // The requests in flight fail together.
            State::Failed { .. } => return false,
            // A probe does not show each fault, such as a directory that the nodes do not share.
            State::Recovered { outage, at } if now.since(at) < RELAPSE_TIME => {
                Outage { pause: outage.pause.saturating_mul(2).min(LONGEST_PAUSE), ..outage }
            }
            State::Working | State::Recovered { .. } => Outage { since: now, pause: FIRST_PAUSE },
        };
        self.0 = State::Failed { outage, probe_at: now.after(outage.pause) };
        true
    }

    /// Whether to try the store with a probe now.
    #[must_use]
    pub fn is_probe_due(&self, now: Monotonic) -> bool {
        matches!(self.0, State::Failed { probe_at, .. } if now >= probe_at)
    }

    /// Handles the result of a probe.
    pub fn on_probe(&mut self, now: Monotonic, has_succeeded: bool) {
        let State::Failed { outage, .. } = self.0 else { return };
        self.0 = match has_succeeded {
            true => State::Recovered { outage, at: now },
            false => State::Failed { outage, probe_at: now.after(PROBE_INTERVAL) },
        };
    }

    /// The start of the outage, while records must go directly.
    #[must_use]
    pub fn failed_since(&self) -> Option<Monotonic> {
        match self.0 {
            State::Failed { outage, .. } => Some(outage.since),
            State::Working | State::Recovered { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Monotonic {
        Monotonic::default().after(Duration::from_secs(second))
    }

    /// Fails at `second`. Returns the second of the first probe, which succeeds.
    fn fail_and_recover(health: &mut StoreHealth, second: u64) -> u64 {
        assert!(health.on_failure(at(second)));
        assert!(!health.on_failure(at(second + 1)));
        let probe = (second..).find(|second| health.is_probe_due(at(*second))).unwrap();
        health.on_probe(at(probe), true);
        assert_eq!(health.failed_since(), None);
        probe
    }

    #[test]
    fn rare_failures_each_cost_two_seconds() {
        let mut health = StoreHealth::default();
        for second in [0, 30, 60, 90] {
            assert_eq!(fail_and_recover(&mut health, second), second + 2);
        }
    }

    #[test]
    fn a_fault_that_probes_do_not_show_is_one_outage_with_growing_pauses() {
        let mut health = StoreHealth::default();
        let mut second = 0;
        for pause in [2, 4, 8, 16, 32, 64, 128, 256, 300, 300] {
            assert_eq!(fail_and_recover(&mut health, second), second + pause);
            second += pause + 1;
        }
        health.on_failure(at(second));
        assert_eq!(health.failed_since(), Some(at(0)));
    }

    #[test]
    fn the_store_is_probed_every_few_seconds_until_it_works() {
        let mut health = StoreHealth::default();
        health.on_failure(at(0));
        health.on_probe(at(1_000), false);
        assert_eq!(health.failed_since(), Some(at(0)));
        assert!(!health.is_probe_due(at(1_004)));
        assert!(health.is_probe_due(at(1_005)));
    }
}
