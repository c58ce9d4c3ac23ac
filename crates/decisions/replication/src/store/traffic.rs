//! Whether a leader has enough traffic for the store. With little, the requests cost more than they save.

use std::time::Duration;

use chronik_types::Monotonic;

/// The longest wait before a leader tries the store again.
const HOLD_MAX: Duration = Duration::from_secs(3_600);

/// When a leader starts and stops to use the store.
#[derive(Clone, Copy, Debug)]
pub struct TrafficLimits {
    /// The throughput to all followers together from which it starts. Half of it is enough to continue.
    pub start_bytes_per_second: u64,
    /// The time over which the throughput is measured.
    pub interval: Duration,
    /// The time with too little traffic after which it stops.
    pub stop_after: Duration,
}

impl Default for TrafficLimits {
    fn default() -> Self {
        Self {
            // On AWS, four uploads and eight downloads a second cost as much as this traffic between zones.
            start_bytes_per_second: 1_200_000,
            interval: Duration::from_secs(5),
            stop_after: Duration::from_secs(60),
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Route {
    Direct { until: Monotonic },
    Store { enough_at: Monotonic },
}

/// Decides from the traffic of a leader whether it uses the store.
#[derive(Debug)]
pub struct StoreTraffic {
    limits: TrafficLimits,
    route: Route,
    measured_at: Monotonic,
    /// The time for which the direct route lasts at least, once the store is left.
    hold: Duration,
}

impl StoreTraffic {
    /// Starts with the direct route.
    #[must_use]
    pub fn new(limits: TrafficLimits, now: Monotonic) -> Self {
        Self { limits, route: Route::Direct { until: now }, measured_at: now, hold: Duration::ZERO }
    }

    /// The time of the next call of [`StoreTraffic::on_measured`].
    #[must_use]
    pub fn next_measurement(&self) -> Monotonic {
        self.measured_at.after(self.limits.interval)
    }

    /// Handles the bytes that were sent since the last call, and that the store could have carried. Returns whether
    /// to use the store.
    pub fn on_measured(&mut self, now: Monotonic, bytes: u64) -> bool {
        let TrafficLimits { start_bytes_per_second, stop_after, .. } = self.limits;
        let start_bytes = start_bytes_per_second as f64 * now.since(self.measured_at).as_secs_f64();
        self.measured_at = now;

        match self.route {
            Route::Direct { until } if now >= until && bytes as f64 >= start_bytes => {
                self.route = Route::Store { enough_at: now };
                // The latency of the store can itself slow the producers below the limit. The leader would then
                // switch back and forth, so each attempt without a saving doubles the time until the next one.
                self.hold = self.hold.max(stop_after).saturating_mul(2).min(HOLD_MAX);
            }
            Route::Store { .. } if bytes as f64 >= start_bytes / 2.0 => {
                self.route = Route::Store { enough_at: now };
                self.hold = Duration::ZERO;
            }
            Route::Store { enough_at } if now.since(enough_at) >= stop_after => {
                self.route = Route::Direct { until: now.after(self.hold) };
            }
            Route::Direct { .. } | Route::Store { .. } => {}
        }
        matches!(self.route, Route::Store { .. })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which the route changes. `throughput` gets the second, and whether the store is in use.
    fn changes(seconds: u64, throughput: impl Fn(u64, bool) -> u64) -> Vec<u64> {
        let mut traffic = StoreTraffic::new(TrafficLimits::default(), Monotonic::default());
        let mut uses_store = false;
        let mut changes = Vec::new();
        for second in (5..=seconds).step_by(5) {
            let now = traffic.next_measurement();
            let next = traffic.on_measured(now, 5 * throughput(second, uses_store));
            if std::mem::replace(&mut uses_store, next) != next {
                changes.push(second);
            }
        }
        changes
    }

    #[test]
    fn little_traffic_goes_directly() {
        assert!(changes(600, |_, _| 1_100_000).is_empty());
    }

    #[test]
    fn traffic_around_the_limit_changes_the_route_once() {
        assert_eq!(changes(600, |second, _| [700_000, 1_300_000][second as usize % 2]), [5]);
    }

    #[test]
    fn each_burst_that_has_saved_something_uses_the_store() {
        let bursts = |second, _| if (1..=20).contains(&(second % 100)) { 5_000_000 } else { 0 };
        assert_eq!(changes(250, bursts), [5, 80, 105, 180, 205]);
    }

    #[test]
    fn a_producer_that_the_store_slows_below_the_limit_meets_it_ever_less_often() {
        let waits_for_acks = |_, uses_store| if uses_store { 400_000 } else { 9_000_000 };
        assert_eq!(changes(1_100, waits_for_acks), [5, 65, 185, 245, 485, 545, 1_025, 1_085]);
    }
}
