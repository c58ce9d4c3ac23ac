//! The share of its records for the store that a leader sends directly after all.
//!
//! Only the leader sees the whole effect of slow requests: its own uploads, and the downloads of all its followers.

use std::collections::VecDeque;

/// The measurements that count: five minutes.
const INTERVALS: usize = 60;
/// The measurements with traffic that a report needs, so that one failure at the start is not reported.
const BUSY_INTERVALS_MIN: usize = 12;
/// A report begins at this share, and ends below half of it.
const HIGH_SHARE: f64 = 0.1;

/// Bytes of records that should have gone through the store, by the route on which they were sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SentBytes {
    /// Through the store.
    pub store: u64,
    /// Directly. This includes records that were sent again after a failed download.
    pub direct: u64,
}

/// The recent [`SentBytes`] of a leader.
#[derive(Debug, Default)]
pub struct DirectShare {
    total: SentBytes,
    /// The bytes between two measurements, oldest first.
    intervals: VecDeque<SentBytes>,
    high: Option<f64>,
}

impl DirectShare {
    /// Handles the bytes since the start of the node. Called once in each `TrafficLimits::interval`.
    pub fn on_measured(&mut self, total: SentBytes) {
        if self.intervals.len() == INTERVALS {
            self.intervals.pop_front();
        }
        let before = std::mem::replace(&mut self.total, total);
        let store = total.store - before.store;
        let direct = total.direct - before.direct;
        self.intervals.push_back(SentBytes { store, direct });

        let limit = if self.high.is_some() { HIGH_SHARE / 2.0 } else { HIGH_SHARE };
        self.high = self.share().filter(|share| *share >= limit);
    }

    /// The share from 0 to 1, if it costs so much that an operator should know.
    #[must_use]
    pub fn high(&self) -> Option<f64> {
        self.high
    }

    fn share(&self) -> Option<f64> {
        let busy = self.intervals.iter().filter(|bytes| **bytes != SentBytes::default()).count();
        let store: u64 = self.intervals.iter().map(|bytes| bytes.store).sum();
        let direct: u64 = self.intervals.iter().map(|bytes| bytes.direct).sum();
        (busy >= BUSY_INTERVALS_MIN).then(|| direct as f64 / (store + direct) as f64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The report after further intervals with these bytes.
    fn after(share: &mut DirectShare, intervals: usize, store: u64, direct: u64) -> Option<f64> {
        for _ in 0..intervals {
            let total = share.total;
            share.on_measured(SentBytes {
                store: total.store + store,
                direct: total.direct + direct,
            });
        }
        share.high()
    }

    #[test]
    fn a_high_share_is_reported_after_a_minute_until_it_is_clearly_lower() {
        let share = &mut DirectShare::default();
        assert_eq!(after(share, 11, 75, 25), None);
        assert_eq!(after(share, 1, 75, 25), Some(0.25));
        assert_eq!(after(share, 60, 92, 8), Some(0.08));
        assert_eq!(after(share, 60, 98, 2), None);
        assert_eq!(after(share, 60, 92, 8), None);
    }

    #[test]
    fn a_short_outage_is_not_reported() {
        let share = &mut DirectShare::default();
        assert_eq!(after(share, 1, 0, 100), None);
        assert_eq!(after(share, 11, 100, 0), None);
        assert_eq!(after(share, 60, 100, 0), None);
        assert_eq!(after(share, 5, 0, 100), None);
    }

    #[test]
    fn the_report_ends_with_the_traffic() {
        let share = &mut DirectShare::default();
        assert_eq!(after(share, 60, 0, 100), Some(1.0));
        assert_eq!(after(share, 60, 0, 0), None);
    }
}
