//! Pace of a follower that copies a backlog: old records leave the disk to new ones.
//!
//! Without it, a follower accepts old records until its memory is full, and each sync for a producer waits
//! behind them. So it accepts one step, waits for its sync, and leaves the disk alone for a part of that time.
//!
//! **Invariant:** only records that were replicated before the subscription count. Otherwise a follower
//! could stay behind fast producers forever.

use std::time::Duration;

use chronik_types::{Monotonic, Offset, TopicPartition};

/// A step ends with the message that reaches this size.
const STEP_BYTES: u64 = 512 << 10;
/// The pause is this part of the time of the sync.
const PAUSE_DIVISOR: u32 = 2;
/// The longest pause, and the interval of checks in case a log is closed before its sync.
const WAIT_MAX: Duration = Duration::from_millis(50);

/// The current step of one catch-up stream, and the pause after the previous one.
#[derive(Default)]
pub(crate) struct CatchUpPace {
    /// The log end offsets after the appends of this step.
    ends: Vec<(TopicPartition, Offset)>,
    bytes: u64,
    last_append: Monotonic,
    pause_end: Monotonic,
}

impl CatchUpPace {
    pub fn on_appended(&mut self, now: Monotonic, tp: TopicPartition, end: Offset, bytes: u64) {
        self.ends.push((tp, end));
        self.bytes += bytes;
        self.last_append = now;
    }

    /// The time of the next call, if no further message may be read from the catch-up stream yet.
    pub fn paused_until(
        &mut self,
        now: Monotonic,
        awaits_sync: impl Fn(TopicPartition, Offset) -> bool,
    ) -> Option<Monotonic> {
        if self.bytes >= STEP_BYTES {
            self.ends.retain(|(tp, end)| awaits_sync(*tp, *end));
            if !self.ends.is_empty() {
                return Some(now.after(WAIT_MAX));
            }
            self.bytes = 0;
            self.pause_end = now.after(WAIT_MAX.min(now.since(self.last_append) / PAUSE_DIVISOR));
        }
        (now < self.pause_end).then_some(self.pause_end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_step_waits_for_its_sync_and_a_bounded_pause() {
        let at = |millis| Monotonic(Duration::from_millis(millis));
        let durable = |end| move |_, appended| appended > Offset(end);
        let mut pace = CatchUpPace::default();
        let tp = TopicPartition::METADATA;
        pace.on_appended(at(0), tp, Offset(1), STEP_BYTES - 1);
        assert_eq!(pace.paused_until(at(0), durable(0)), None);
        pace.on_appended(at(100), tp, Offset(2), 1);
        assert!(pace.paused_until(at(105), durable(1)).is_some());
        assert_eq!(pace.paused_until(at(110), durable(2)), Some(at(115)));
        assert_eq!(pace.paused_until(at(115), durable(2)), None);
        pace.on_appended(at(120), tp, Offset(3), STEP_BYTES);
        assert_eq!(pace.paused_until(at(9_000), durable(3)), Some(at(9_050)));
    }
}
