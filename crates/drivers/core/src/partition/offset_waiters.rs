//! Requests that wait until an offset of one partition is durable, replicated or stable.
//!
//! **Invariants**
//! - Waiters are woken in offset order, and each one is woken once: when its offset is reached or
//!   when the partition is closed.
//! - A waiter is only a weak reference to a latch. A request that timed out leaves an entry in the queue,
//!   which is removed before the queue grows.
//!
//! **Not here:** the durable end offset, the high watermark and the last stable offset (`chronik-log`
//! stores them; the partition reports each advance), responses (`api`).

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use chronik_types::Offset;

use crate::partition::latch::Latch;

/// The condition under which a response may be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AckCondition {
    /// Everything below the offset is durable on the leader (`acks=1`).
    Durable(Offset),
    /// Everything below the offset is durable on every in-sync replica (`acks=all`).
    Replicated(Offset),
    /// Also, everything below the offset belongs to no open transaction. Only consumers wait for this.
    Stable(Offset),
}

/// Requests that wait until an offset of one partition is durable, replicated or stable.
pub struct OffsetWaiters {
    durable: WaiterQueue,
    replicated: WaiterQueue,
    stable: WaiterQueue,
    closed: bool,
}

impl OffsetWaiters {
    /// Creates an empty list of waiters for a partition with this high watermark.
    pub fn new(high_watermark: Offset) -> Self {
        Self {
            durable: WaiterQueue::new(Offset::ZERO),
            replicated: WaiterQueue::new(high_watermark),
            stable: WaiterQueue::new(Offset::ZERO),
            closed: false,
        }
    }

    /// Counts `latch` down when the condition is met, or immediately if it is met already. Returns
    /// `false`, without a change of the latch, if the partition is closed.
    pub fn add(&mut self, when: AckCondition, latch: &Arc<Latch>) -> bool {
        if self.closed {
            return false;
        }
        let (queue, offset) = self.queue(when);
        if offset <= queue.released {
            latch.count_down();
        } else {
            queue.insert(Waiter { offset, latch: Arc::downgrade(latch) });
        }
        true
    }

    /// Whether the condition was met before the partition was closed.
    pub fn is_released(&self, when: AckCondition) -> bool {
        match when {
            AckCondition::Durable(end) => end <= self.durable.released,
            AckCondition::Replicated(end) => end <= self.replicated.released,
            AckCondition::Stable(end) => end <= self.stable.released,
        }
    }

    /// The highest offset for which [`AckCondition::Replicated`] was met.
    pub fn replicated_end(&self) -> Offset {
        self.replicated.released
    }

    /// Moves the waiters whose condition is now met to `woken`. The caller counts their latches down
    /// after it has unlocked the partition.
    pub fn release(&mut self, when: AckCondition, woken: &mut Vec<Arc<Latch>>) {
        let (queue, offset) = self.queue(when);
        queue.release(offset, woken);
    }

    /// The log was truncated to these offsets, the only change that lowers them.
    pub fn truncated(&mut self, durable_end: Offset, high_watermark: Offset) {
        self.durable.released = durable_end;
        self.replicated.released = high_watermark;
        // Known again when the high watermark advances.
        self.stable.released = Offset::ZERO;
    }

    /// Refuses new waiters and returns the current ones, which the caller must wake.
    pub fn close(&mut self) -> Vec<Arc<Latch>> {
        self.closed = true;
        let queues = [&mut self.durable, &mut self.replicated, &mut self.stable];
        let waiters = queues.into_iter().flat_map(|queue| std::mem::take(&mut queue.waiters));
        waiters.filter_map(|waiter| waiter.latch.upgrade()).collect()
    }

    /// Whether the partition is closed.
    pub fn is_closed(&self) -> bool {
        self.closed
    }

    /// Whether no requests wait.
    #[cfg(test)]
    pub fn is_empty(&self) -> bool {
        let is_abandoned = |waiter: &Waiter| waiter.latch.strong_count() == 0;
        let queues = [&self.durable, &self.replicated, &self.stable];
        queues.into_iter().flat_map(|queue| &queue.waiters).all(is_abandoned)
    }

    fn queue(&mut self, when: AckCondition) -> (&mut WaiterQueue, Offset) {
        match when {
            AckCondition::Durable(end) => (&mut self.durable, end),
            AckCondition::Replicated(end) => (&mut self.replicated, end),
            AckCondition::Stable(end) => (&mut self.stable, end),
        }
    }
}

/// Waiters for one kind of offset.
struct WaiterQueue {
    /// Waiters up to this offset were released. It is also used after the partition is closed, when the
    /// offsets of the log may already belong to records of another leader.
    released: Offset,
    /// Lowest offset first.
    waiters: VecDeque<Waiter>,
}

#[derive(Debug)]
struct Waiter {
    offset: Offset,
    latch: Weak<Latch>,
}

/// The maximum capacity that an empty queue keeps.
const IDLE_CAPACITY: usize = 8;

impl WaiterQueue {
    fn new(released: Offset) -> Self {
        Self { released, waiters: VecDeque::new() }
    }

    fn insert(&mut self, waiter: Waiter) {
        let waiters = &mut self.waiters;
        if waiters.len() == waiters.capacity() {
            waiters.retain(|waiter| waiter.latch.strong_count() > 0);
        }
        // Offsets arrive almost in order, so the search starts at the back.
        let before = waiters.iter().rposition(|other| other.offset <= waiter.offset);
        waiters.insert(before.map_or(0, |at| at + 1), waiter);
    }

    fn release(&mut self, up_to: Offset, woken: &mut Vec<Arc<Latch>>) {
        self.released = self.released.max(up_to);
        while self.waiters.front().is_some_and(|waiter| waiter.offset <= self.released) {
            woken.extend(self.waiters.pop_front().and_then(|waiter| waiter.latch.upgrade()));
        }
        if self.waiters.is_empty() && self.waiters.capacity() > IDLE_CAPACITY {
            self.waiters.shrink_to(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use AckCondition::{Durable, Replicated};

    use super::*;

    fn add(waiters: &mut OffsetWaiters, when: AckCondition) -> Arc<Latch> {
        let latch = Arc::new(Latch::new(1));
        assert!(waiters.add(when, &latch));
        latch
    }

    /// For each of `latches`, whether the release wakes it.
    fn woken_by(
        waiters: &mut OffsetWaiters,
        when: AckCondition,
        latches: &[&Arc<Latch>],
    ) -> Vec<bool> {
        let mut woken = Vec::new();
        waiters.release(when, &mut woken);
        latches.iter().map(|latch| woken.iter().any(|other| Arc::ptr_eq(latch, other))).collect()
    }

    fn is_open(latch: &Arc<Latch>) -> bool {
        use futures_util::FutureExt;
        latch.opened().now_or_never().is_some()
    }

    #[test]
    fn durable_and_replicated_offsets_release_their_own_waiters() {
        let mut waiters = OffsetWaiters::new(Offset::ZERO);
        let durable = add(&mut waiters, Durable(Offset(5)));
        let replicated = add(&mut waiters, Replicated(Offset(5)));
        let both = [&durable, &replicated];
        assert_eq!(woken_by(&mut waiters, Durable(Offset(4)), &both), [false, false]);
        assert_eq!(woken_by(&mut waiters, Durable(Offset(5)), &both), [true, false]);
        assert_eq!(woken_by(&mut waiters, Replicated(Offset(9)), &both), [false, true]);
    }

    #[test]
    fn waiters_added_out_of_order_are_released_in_order() {
        let mut waiters = OffsetWaiters::new(Offset::ZERO);
        let latches = [7, 3, 5].map(|end| add(&mut waiters, Durable(Offset(end))));
        let latches = latches.each_ref();
        assert_eq!(woken_by(&mut waiters, Durable(Offset(5)), &latches), [false, true, true]);
        assert_eq!(woken_by(&mut waiters, Durable(Offset(7)), &latches), [true, false, false]);
    }

    #[test]
    fn released_offsets_decrease_only_on_truncation() {
        let mut waiters = OffsetWaiters::new(Offset(5));
        waiters.release(Replicated(Offset(3)), &mut Vec::new());
        assert!(waiters.is_released(Replicated(Offset(5))));
        assert!(is_open(&add(&mut waiters, Replicated(Offset(5)))));
        waiters.truncated(Offset(4), Offset(4));
        assert!(!waiters.is_released(Replicated(Offset(5))));
        assert!(!is_open(&add(&mut waiters, Replicated(Offset(5)))));
    }

    #[test]
    fn closing_returns_all_waiters_and_refuses_new_ones() {
        let mut waiters = OffsetWaiters::new(Offset(1));
        let durable = add(&mut waiters, Durable(Offset(5)));
        let replicated = add(&mut waiters, Replicated(Offset(6)));
        let woken = waiters.close();
        assert!(woken.len() == 2 && Arc::ptr_eq(&woken[0], &durable));
        assert!(Arc::ptr_eq(&woken[1], &replicated));
        assert!(!waiters.add(Replicated(Offset(1)), &Arc::new(Latch::new(1))));
        assert!(waiters.is_released(Replicated(Offset(1))), "released offsets stay released");
    }

    #[test]
    fn abandoned_waiters_do_not_accumulate() {
        let mut waiters = OffsetWaiters::new(Offset::ZERO);
        for end in 1..10_000 {
            drop(add(&mut waiters, Durable(Offset(end))));
        }
        assert!(waiters.is_empty());
        assert!(waiters.durable.waiters.len() < 100);
    }
}
