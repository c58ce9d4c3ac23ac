//! Hedged requests: when a node repeats a slow upload or download while the first request still runs.
//!
//! The slow requests of a healthy store are mostly independent, so the second one is usually fast. AWS advises this for S3.
//! A hedge that does not win uses up a budget, so a store that is slow for all requests gets at most a tenth more.

use std::collections::VecDeque;
use std::time::Duration;

/// The number of requests from which the delay is calculated.
const RECENT_REQUESTS: usize = 100;
/// A request is repeated when it is slower than this percentage of those.
const PERCENTILE: usize = 95;
/// The number of successful requests that pay for one hedge.
const HEDGE_COST: u32 = 10;
const BUDGET_MAX: u32 = 10 * HEDGE_COST;

/// The request whose response was used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Winner {
    /// The first request, with or without a hedge.
    First,
    /// The hedge.
    Hedge,
}

/// Decides on the hedges for one kind of request.
#[derive(Debug)]
pub struct Hedging {
    time_limit: Duration,
    /// The times until a response, oldest first.
    recent: VecDeque<Duration>,
    budget: u32,
}

impl Hedging {
    /// For requests that have this time, together with their hedge.
    #[must_use]
    pub fn new(time_limit: Duration) -> Self {
        Self { time_limit, recent: VecDeque::new(), budget: BUDGET_MAX }
    }

    /// The time after which a request counts as slow.
    #[must_use]
    pub fn delay(&self) -> Duration {
        // An earlier hedge would save no traffic, and a later one would have less time than the first request had.
        let earliest = self.time_limit / 5;
        let latest = self.time_limit / 2;

        let mut sorted = Vec::from_iter(self.recent.iter().copied());
        sorted.sort_unstable();
        let usual = sorted.get(sorted.len() * PERCENTILE / 100);
        usual.map_or(latest, |usual| (*usual).clamp(earliest, latest))
    }

    /// Whether to repeat a slow request. If so, the hedge is paid for.
    pub fn try_hedge(&mut self) -> bool {
        let Some(rest) = self.budget.checked_sub(HEDGE_COST) else { return false };
        self.budget = rest;
        true
    }

    /// Handles a successful response, which has come this long after the start of the first request.
    pub fn on_success(&mut self, duration: Duration, winner: Winner) {
        if self.recent.len() == RECENT_REQUESTS {
            self.recent.pop_front();
        }
        self.recent.push_back(duration);

        let refund = if winner == Winner::Hedge { HEDGE_COST } else { 0 };
        self.budget = BUDGET_MAX.min(self.budget + 1 + refund);
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    const LIMIT: Duration = Duration::from_millis(500);
    const REQUESTS: u32 = 10_000;

    /// The results of [`REQUESTS`] requests.
    #[derive(Debug, Default)]
    struct Counts {
        late_without_hedges: u32,
        late: u32,
        hedges: u32,
    }

    /// `millis` draws the duration of a request.
    fn run(hedging: &mut Hedging, millis: impl Fn(&mut SmallRng) -> u64) -> Counts {
        let mut rng = SmallRng::seed_from_u64(1);
        let mut counts = Counts::default();
        for _ in 0..REQUESTS {
            let first = Duration::from_millis(millis(&mut rng));
            let delay = hedging.delay();
            let mut duration = first;
            if first > delay && hedging.try_hedge() {
                counts.hedges += 1;
                duration = first.min(delay + Duration::from_millis(millis(&mut rng)));
            }

            counts.late_without_hedges += u32::from(first > LIMIT);
            counts.late += u32::from(duration > LIMIT);
            if duration <= LIMIT {
                let winner = if duration < first { Winner::Hedge } else { Winner::First };
                hedging.on_success(duration, winner);
            }
        }
        counts
    }

    fn with_slow_share(share: f64, usual: std::ops::Range<u64>) -> impl Fn(&mut SmallRng) -> u64 {
        move |rng| if rng.random_bool(share) { 700 } else { rng.random_range(usual.clone()) }
    }

    #[test]
    fn few_slow_requests_stay_late() {
        for usual in [20..60, 20..240, 150..250] {
            let counts = run(&mut Hedging::new(LIMIT), with_slow_share(0.02, usual));
            assert!(counts.late * 20 < counts.late_without_hedges, "{counts:?}");
            assert!(counts.hedges < REQUESTS * 7 / 100, "{counts:?}");
        }
    }

    #[test]
    fn a_fast_store_gets_no_hedges() {
        assert_eq!(run(&mut Hedging::new(LIMIT), with_slow_share(0.0, 5..100)).hedges, 0);
    }

    #[test]
    fn hedges_that_win_are_not_limited() {
        let counts = run(&mut Hedging::new(LIMIT), with_slow_share(0.2, 20..60));
        assert!(counts.late * 4 < counts.late_without_hedges, "{counts:?}");
    }

    #[test]
    fn hedges_that_do_not_help_become_rare_and_return_when_they_do() {
        let mut hedging = Hedging::new(LIMIT);
        let evenly_slow = run(&mut hedging, with_slow_share(0.0, 300..450));
        assert!(evenly_slow.hedges <= REQUESTS / 10 + 10, "{evenly_slow:?}");
        let hanging = run(&mut hedging, |_| 60_000);
        assert!(hanging.hedges <= 10, "{hanging:?}");

        let recovered = run(&mut hedging, with_slow_share(0.02, 20..60));
        assert!(recovered.late * 20 < recovered.late_without_hedges, "{recovered:?}");
    }
}
