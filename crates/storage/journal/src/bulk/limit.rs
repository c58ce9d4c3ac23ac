//! One assumed limit of a disk, and the pace that follows from it. Pure.
//!
//! The pace begins below the limit and rises past it. Delays that return just then confirm the limit, and the pace
//! rises more slowly from then on. Other delays show that the pace has no effect, and end it if it has cost too much.

use std::time::Duration;

use chronik_types::Monotonic;

use super::meter::Measurement;

/// The pace after a delay, as a share of the rate that has caused it.
const DECREASE: f64 = 0.9;
/// The lowest pace, as a share of the limit. Slow syncs and busy cores also delay light writes, at any pace.
const SHARE_MIN: f64 = 0.8;
/// From this share of the limit on, a delay confirms the limit.
const CONFIRMING_SHARE: f64 = 0.97;
/// The pace doubles in this time without a delay. It follows a cubic curve, and so stays near its start at first. The
/// time is short, so that a wrong limit is passed before the next jitter can look like its confirmation.
const FIRST_DOUBLING_TIME: Duration = Duration::from_secs(1);
/// Each confirmation multiplies that time.
const CONFIRMATION_FACTOR: u32 = 3;
const DOUBLING_TIME_MAX: Duration = Duration::from_secs(7);
/// Between two confirmations, bulk writes may fall behind by this share of the doubling time. The right limit costs
/// them a third of that.
const COST_SHARE_MAX: f64 = 0.125;
/// They may also lose this time, in which the queue of the disk drains.
const DRAIN_COST: Duration = Duration::from_millis(100);
/// Pacing ends after this time without a delay.
const PACED_TIME: Duration = Duration::from_secs(8);

/// The assumption that a disk writes at most `rate`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limit {
    /// Bytes per second; at least [`DECREASE`] of `measured_rate`. A disk that has lost throughput is measured again.
    pub rate: f64,
    /// The rate of the saturated disk without a pace.
    measured_rate: f64,
    /// The pace at `since`, which is the time of the last delay.
    first_pace: f64,
    since: Monotonic,
    doubling_time: Duration,
    /// The seconds by which waiting writers have fallen behind `rate` since the last confirmation.
    cost: f64,
    /// Whether light writes were delayed below the limit since the last confirmation.
    has_failed: bool,
}

impl Limit {
    pub fn new(now: Monotonic, rate: f64) -> Self {
        Self {
            rate,
            measured_rate: rate,
            first_pace: rate * DECREASE,
            since: now,
            doubling_time: FIRST_DOUBLING_TIME,
            cost: 0.0,
            has_failed: false,
        }
    }

    /// The bulk bytes per second; `None` after [`PACED_TIME`].
    pub fn pace(&self, now: Monotonic) -> Option<f64> {
        let calm = now.since(self.since);
        let growth = calm.div_duration_f64(self.doubling_time).powi(3);
        (calm < PACED_TIME).then_some(self.first_pace * (1.0 + growth))
    }

    /// Counts an interval at whose end the pace was `pace`. Returns `None` if the pace has not proved its use.
    pub fn after(
        mut self,
        now: Monotonic,
        pace: f64,
        measured: Measurement,
        condition: Condition,
    ) -> Option<Self> {
        let share = measured.bulk_rate / self.rate;
        let has_reached_limit = pace >= self.rate * CONFIRMING_SHARE && share >= SHARE_MIN;
        self.cost = match condition {
            Condition::KeepsUp => 0.0,
            _ => (self.cost + (1.0 - share) * measured.length.as_secs_f64()).max(0.0),
        };
        // An average, because a single interval can include a burst.
        self.rate += (measured.bulk_rate.min(pace) - self.rate).max(0.0) / 2.0;
        if condition != Condition::Overloaded {
            return Some(self);
        }

        self.first_pace = (pace.min(self.rate) * DECREASE).max(self.rate * SHARE_MIN);
        self.since = now;
        let has_fast_writes = measured.shortest_time * 2 <= measured.mean_time;
        if has_reached_limit {
            self.doubling_time = DOUBLING_TIME_MAX.min(self.doubling_time * CONFIRMATION_FACTOR);
            self.cost = 0.0;
        } else if has_fast_writes && !self.has_failed {
            // A short measurement can be a little too high. Without the floor, each jitter would lower the limit.
            self.rate = self.rate.max(self.measured_rate) * DECREASE;
        } else {
            // The pace has no effect on this delay, so the earlier confirmations can have been jitter too.
            self.doubling_time = FIRST_DOUBLING_TIME;
        }
        self.has_failed = !has_reached_limit;

        let cost_max = self.doubling_time.mul_f64(COST_SHARE_MAX) + DRAIN_COST;
        (self.cost <= cost_max.as_secs_f64()).then_some(self)
    }
}

/// The state of a disk in one interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    /// It has taken all that the writers had. Delays of light writes then have another cause.
    KeepsUp,
    /// The writers have wanted more, but light writes were fast.
    Saturated,
    /// The writers have wanted more, and light writes were delayed.
    Overloaded,
}
