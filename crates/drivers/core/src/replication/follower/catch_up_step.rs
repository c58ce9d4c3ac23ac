//! A follower copies a backlog in steps, and reads the next one when the last one is synced.
//!
//! Otherwise it would accept old records until its memory is full, and new ones would wait behind them. The rate
//! follows from the budget of the volume for bulk writes.
//!
//! **Invariant:** only records that were replicated before the subscription count. Otherwise a follower
//! could stay behind fast producers forever.

use chronik_types::{Offset, TopicPartition};

/// The current step of one catch-up stream.
#[derive(Default)]
pub(crate) struct CatchUpStep {
    /// The log end offsets after the appends of this step.
    ends: Vec<(TopicPartition, Offset)>,
    bytes: u64,
    is_full: bool,
}

impl CatchUpStep {
    /// The step ends with the message that reaches `step_bytes`.
    pub fn on_appended(&mut self, tp: TopicPartition, end: Offset, bytes: u64, step_bytes: u64) {
        self.ends.push((tp, end));
        self.bytes += bytes;
        self.is_full |= self.bytes >= step_bytes;
    }

    /// Begins the next step if this one is full and synced.
    pub fn advance(&mut self, awaits_sync: impl Fn(TopicPartition, Offset) -> bool) {
        if !self.is_full() {
            return;
        }

        self.ends.retain(|(tp, end)| awaits_sync(*tp, *end));
        if self.ends.is_empty() {
            self.bytes = 0;
            self.is_full = false;
        }
    }

    /// Whether no further message may be read from the catch-up stream yet.
    pub fn is_full(&self) -> bool {
        self.is_full
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_step_waits_for_its_sync() {
        let durable = |end| move |_, appended| appended > Offset(end);
        let mut step = CatchUpStep::default();
        let tp = TopicPartition::METADATA;
        step.on_appended(tp, Offset(1), 99, 100);
        step.advance(durable(0));
        assert!(!step.is_full());

        step.on_appended(tp, Offset(2), 1, 100);
        step.advance(durable(1));
        assert!(step.is_full());
        step.advance(durable(2));
        assert!(!step.is_full());

        step.on_appended(tp, Offset(3), 1, 100);
        step.advance(durable(2));
        assert!(!step.is_full());
    }
}
