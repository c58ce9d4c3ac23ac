//! Lag timers: the deadlines of all partitions that this broker leads, in one ordered set.
//!
//! **Invariants**
//! - A partition has a deadline only if it has a lagging follower or a proposal to retry.
//! - An obsolete deadline is not removed; it has no effect when it expires. So a busy partition needs one
//!   timer per `replica.lag.time.max.ms`, not one per record.

use std::collections::BTreeSet;

use chronik_env::Clock;
use chronik_types::{Monotonic, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Ordered deadlines of the led partitions that have a lagging follower or a proposal to retry.
#[derive(Default)]
pub struct LagTimers {
    deadlines: Mutex<BTreeSet<(Monotonic, TopicPartition)>>,
    earlier: Notify,
}

impl LagTimers {
    pub fn add(&self, at: Monotonic, partition: TopicPartition) {
        let mut deadlines = self.deadlines.lock();
        let is_first = deadlines.first().is_none_or(|(first, _)| at < *first);
        deadlines.insert((at, partition));
        if is_first {
            self.earlier.notify_one();
        }
    }

    /// Waits for the next deadline, then removes and returns the partitions whose deadlines have passed.
    pub async fn due(&self, clock: &dyn Clock) -> Vec<TopicPartition> {
        loop {
            let due = self.take_due(clock.monotonic());
            if !due.is_empty() {
                return due;
            }
            let earlier = self.earlier.notified();
            match self.next() {
                None => earlier.await,
                Some(at) => {
                    let _ = tokio::time::timeout(at.since(clock.monotonic()), earlier).await;
                }
            }
        }
    }

    fn take_due(&self, now: Monotonic) -> Vec<TopicPartition> {
        let mut deadlines = self.deadlines.lock();
        let mut due = Vec::new();
        while deadlines.first().is_some_and(|(at, _)| *at <= now) {
            due.extend(deadlines.pop_first().map(|(_, partition)| partition));
        }
        due
    }

    fn next(&self) -> Option<Monotonic> {
        self.deadlines.lock().first().map(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use chronik_types::TopicId;

    use super::*;

    #[test]
    fn due_partitions_are_taken_once_and_in_order() {
        let at = |millis| Monotonic(Duration::from_millis(millis));
        let tp = |partition| TopicPartition { topic_id: TopicId::METADATA, partition };
        let timers = LagTimers::default();
        for (millis, partition) in [(30, 1), (10, 2), (20, 3)] {
            timers.add(at(millis), tp(partition));
        }
        assert_eq!(timers.next(), Some(at(10)));
        assert_eq!(timers.take_due(at(25)), [tp(2), tp(3)]);
        assert!(timers.take_due(at(25)).is_empty());
        assert_eq!(timers.take_due(at(30)), [tp(1)]);
    }
}
