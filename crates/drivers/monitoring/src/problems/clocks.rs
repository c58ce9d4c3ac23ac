//! Clocks of the nodes: which of them differ from the others. Pure.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use chronik_core::problem::Problem;
use chronik_types::{BrokerId, Timestamp};

use super::kinds::CLOCK_SKEW;

/// Smaller differences are tolerated. A report takes at most two seconds, and a time service keeps clocks much closer.
const SKEW_MS: u64 = 30_000;

/// How far the clock of each node is ahead of that of the observer, in milliseconds.
pub(super) struct ClockOffsets(BTreeMap<BrokerId, i64>);

impl ClockOffsets {
    pub fn new(observer: BrokerId) -> Self {
        Self(BTreeMap::from([(observer, 0)]))
    }

    /// Adds the time of a report. Any time `during` its request counts as equal, so a delay is no difference.
    pub fn add(&mut self, node: BrokerId, reported: Timestamp, during: &RangeInclusive<Timestamp>) {
        let nearest = reported.max(*during.start()).min(*during.end());
        self.0.insert(node, reported.0.saturating_sub(nearest.0));
    }

    /// Whether any other node has reported its time.
    pub fn has_others(&self) -> bool {
        self.0.len() > 1
    }

    /// How far the clock of a node is ahead of the median, or 0 if the difference is tolerated. Of two clocks in the
    /// middle the earlier one counts, because that deletes less.
    pub fn skew_ms(&self, node: BrokerId) -> i64 {
        let mut offsets: Vec<i64> = self.0.values().copied().collect();
        offsets.sort_unstable();
        let median = offsets.get(offsets.len().saturating_sub(1) / 2).copied().unwrap_or(0);

        let skew = self.0.get(&node).map_or(0, |offset| offset.saturating_sub(median));
        if skew.unsigned_abs() < SKEW_MS { 0 } else { skew }
    }

    /// One problem for each node whose clock differs.
    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        self.0.keys().filter_map(|node| {
            let skew = self.skew_ms(*node);
            let direction = if skew > 0 { "ahead of" } else { "behind" };
            let amount = match skew.unsigned_abs() / 1_000 {
                0 => return None,
                seconds @ ..120 => format!("{seconds} seconds"),
                seconds @ ..36_000 => format!("{} minutes", (seconds + 30) / 60),
                seconds => format!("{} hours", (seconds + 1_800) / 3_600),
            };
            let text = format!(
                "The clock of node {node} is about {amount} {direction} those of the other nodes."
            );
            Some(Problem::of_node(&CLOCK_SKEW, *node, text))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The skews of the observer and the other nodes, whose reports have arrived within `delay_ms`.
    fn skews(reported: &[i64], delay_ms: i64) -> Vec<i64> {
        let mut offsets = ClockOffsets::new(BrokerId(1));
        for (node, time) in (2..).zip(reported) {
            offsets.add(BrokerId(node), Timestamp(*time), &(Timestamp(0)..=Timestamp(delay_ms)));
        }
        offsets.0.keys().map(|node| offsets.skew_ms(*node)).collect()
    }

    #[test]
    fn the_clock_that_differs_from_most_is_the_wrong_one() {
        assert_eq!(skews(&[0, 60_000], 0), [0, 0, 60_000]);
        assert_eq!(skews(&[-60_000, -60_000], 0), [60_000, 0, 0]);
        assert_eq!(skews(&[60_000, 60_000], 0), [-60_000, 0, 0]);
        assert_eq!(skews(&[-60_000], 0), [60_000, 0]);
    }

    #[test]
    fn small_differences_and_delayed_reports_are_no_skew() {
        assert_eq!(skews(&[29_000, -5_000], 0), [0, 0, 0]);
        assert_eq!(skews(&[0, 600_000], 600_000), [0, 0, 0]);
    }
}
