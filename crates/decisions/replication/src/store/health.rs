//! Whether a node uses the store after a failure.
//!
//! ```text
//! working ── failure ──► failed ── after a pause, a probe succeeds ──► recovered ── no failure for 3 s ──► working
//!                           ▲────────────── failure: the pause doubles ─────┘
//! ```
//!
//! Only probes try a failed store, so that no record waits for it again.

use std::time::Duration;

use chronik_types::Monotonic;

/// Healthy stores have single slow requests, and each pause is billed as traffic between zones.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// The time between failed probes.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// A failure within this time after a successful probe continues the earlier one. It is enough for one round with a
/// request that reaches its time limit.
const RELAPSE_TIME: Duration = Duration::from_secs(3);

/// The store counts as failing if it was unusable for this share of the recent time.
const FAILING_SHARE: f64 = 0.25;
/// The time constant of that share, with which an outage reaches it after a minute.
const SHARE_TIME: Duration = Duration::from_secs(208);
/// The store does not count as failing any more after this time without a failure.
const CALM_TIME: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, Default)]
enum State {
    #[default]
    Working,
    /// `pause` is the time from the latest failure of records to the first probe.
    Failed {
        pause: Duration,
        probe_at: Monotonic,
    },
    Recovered {
        pause: Duration,
        at: Monotonic,
    },
}

/// What the uploads and downloads of one node have shown about the store.
#[derive(Debug, Default)]
pub struct StoreHealth {
    state: State,
    /// The moving average of the time in [`State::Failed`], up to `changed_at`.
    failed_share: f64,
    changed_at: Monotonic,
}

impl StoreHealth {
    /// Handles a failed upload or download of records. Returns whether the store was in use until now.
    pub fn on_failure(&mut self, now: Monotonic) -> bool {
        let pause = match self.state {
            // The requests in flight fail together.
            State::Failed { .. } => return false,
            // A probe does not show each fault, such as a directory that the nodes do not share.
            State::Recovered { pause, at } if now.since(at) < RELAPSE_TIME => {
                pause.saturating_mul(2).min(LONGEST_PAUSE)
            }
            State::Working | State::Recovered { .. } => FIRST_PAUSE,
        };
        self.change(now, State::Failed { pause, probe_at: now.after(pause) });
        true
    }

    /// Whether to try the store with a probe now.
    #[must_use]
    pub fn is_probe_due(&self, now: Monotonic) -> bool {
        matches!(self.state, State::Failed { probe_at, .. } if now >= probe_at)
    }

    /// Handles the result of a probe.
    pub fn on_probe(&mut self, now: Monotonic, has_succeeded: bool) {
        let State::Failed { pause, .. } = self.state else { return };
        let next = match has_succeeded {
            true => State::Recovered { pause, at: now },
            false => State::Failed { pause, probe_at: now.after(PROBE_INTERVAL) },
        };
        self.change(now, next);
    }

    /// Whether records may go through the store.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        !matches!(self.state, State::Failed { .. })
    }

    /// Whether one long outage, or many short ones, cost so much that an operator should know.
    #[must_use]
    pub fn is_failing(&self, now: Monotonic) -> bool {
        let is_recent = match self.state {
            State::Working => false,
            State::Failed { .. } => true,
            State::Recovered { at, .. } => now.since(at) < CALM_TIME,
        };
        is_recent && self.failed_share_at(now) >= FAILING_SHARE
    }

    fn change(&mut self, now: Monotonic, state: State) {
        // An outage that has ended must not make the next single failure a problem.
        let is_calm =
            matches!(self.state, State::Recovered { at, .. } if now.since(at) >= CALM_TIME);
        self.failed_share = if is_calm { 0.0 } else { self.failed_share_at(now) };
        self.changed_at = now;
        self.state = state;
    }

    fn failed_share_at(&self, now: Monotonic) -> f64 {
        let current = if self.is_usable() { 0.0 } else { 1.0 };
        let kept = (-now.since(self.changed_at).div_duration_f64(SHARE_TIME)).exp();
        current + (self.failed_share - current) * kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Monotonic {
        Monotonic::default().after(Duration::from_millis(millis))
    }

    /// Fails at `millis`. Returns the time until the first probe, which succeeds.
    fn fail_and_recover(health: &mut StoreHealth, millis: u64) -> u64 {
        assert!(health.on_failure(at(millis)));
        assert!(!health.on_failure(at(millis + 1)) && !health.is_usable());
        let probe =
            (millis..).step_by(250).find(|millis| health.is_probe_due(at(*millis))).unwrap();
        health.on_probe(at(probe), true);
        assert!(health.is_usable());
        probe - millis
    }

    #[test]
    fn single_failures_cost_little_and_are_no_problem() {
        let mut health = StoreHealth::default();
        for millis in (0..600_000).step_by(5_000) {
            assert_eq!(fail_and_recover(&mut health, millis), 250);
            assert!(!health.is_failing(at(millis + 250)));
        }
    }

    #[test]
    fn a_fault_that_probes_do_not_show_has_growing_pauses() {
        let mut health = StoreHealth::default();
        let mut millis = 0;
        for doublings in 0..13 {
            let pause = fail_and_recover(&mut health, millis);
            assert_eq!(pause, (250 << doublings).min(300_000));
            millis += pause + 1_500;
        }
        assert!(health.is_failing(at(millis)));
    }

    #[test]
    fn frequent_short_outages_are_a_problem() {
        let mut health = StoreHealth::default();
        for millis in (0..300_000).step_by(10_000) {
            health.on_failure(at(millis));
            health.on_probe(at(millis + 5_000), true);
        }
        assert!(health.is_failing(at(300_000)));
    }

    #[test]
    fn an_outage_is_a_problem_from_its_first_minute_until_soon_after_its_end() {
        let mut health = StoreHealth::default();
        health.on_failure(at(0));
        assert!(!health.is_failing(at(59_000)) && health.is_failing(at(60_000)));

        health.on_probe(at(900_000), false);
        assert!(!health.is_probe_due(at(904_000)) && health.is_probe_due(at(905_000)));
        health.on_probe(at(905_000), true);
        assert!(!health.is_failing(at(925_000)));
        health.on_failure(at(930_000));
        assert!(!health.is_failing(at(930_100)));
    }
}
