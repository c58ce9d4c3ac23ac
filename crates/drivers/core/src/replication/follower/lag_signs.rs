//! Whether a follower is behind, from the times of single signs of that. Pure.

use std::ops::Range;
use std::time::Duration;

use chronik_types::Monotonic;

/// Each change of a leader causes signs for a shorter time.
const PERIOD_MIN: Duration = Duration::from_secs(5);
/// Signs with a longer gap between them belong to different periods.
const GAP_MAX: Duration = Duration::from_secs(4);
/// A follower that was behind keeps up after this time without a sign. An overloaded disk has shorter calm times.
const CALM_TIME: Duration = Duration::from_secs(15);

/// The last period with signs.
#[derive(Default)]
pub(super) struct LagSigns(Option<Range<Monotonic>>);

impl LagSigns {
    pub fn is_behind(&self, now: Monotonic) -> bool {
        self.0.as_ref().is_some_and(|period| {
            period.end.since(period.start) >= PERIOD_MIN && now.since(period.end) < CALM_TIME
        })
    }

    pub fn add(&mut self, now: Monotonic) {
        let is_behind = self.is_behind(now);
        let ongoing = self.0.take().filter(|period| is_behind || now.since(period.end) < GAP_MAX);
        self.0 = Some(ongoing.map_or(now, |period| period.start)..now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds_behind(with_signs: &[u64]) -> Vec<u64> {
        let mut signs = LagSigns::default();
        let is_behind = |second: &u64| {
            let now = Monotonic(Duration::from_secs(*second));
            if with_signs.contains(second) {
                signs.add(now);
            }
            signs.is_behind(now)
        };
        (0..60).filter(is_behind).collect()
    }

    #[test]
    fn a_follower_stays_behind_through_short_calm_times() {
        assert!(seconds_behind(&[0, 3, 10, 13, 20]).is_empty());
        assert_eq!(seconds_behind(&[0, 3, 6, 16]), Vec::from_iter(6..31));
    }
}
