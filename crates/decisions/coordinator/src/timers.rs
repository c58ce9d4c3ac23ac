//! Timer queue of a shard, ordered by deadline.
//!
//! **Invariants**
//! - A timer has at most one deadline. Setting it again replaces the deadline.
//! - `by_time` and `by_timer` contain the same pairs.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::time::Duration;

use chronik_types::Monotonic;

#[derive(Debug)]
pub(crate) struct Timers<T> {
    by_time: BTreeSet<(Monotonic, T)>,
    by_timer: HashMap<T, Monotonic>,
    /// The previous deadline for each change since the last commit, in order.
    previous: Vec<(T, Option<Monotonic>)>,
}

impl<T> Default for Timers<T> {
    fn default() -> Self {
        Self { by_time: BTreeSet::new(), by_timer: HashMap::new(), previous: Vec::new() }
    }
}

impl<T: Clone + Ord + Hash> Timers<T> {
    /// Sets the deadline of the timer.
    pub(crate) fn set(&mut self, timer: T, at: Monotonic) {
        let old = self.replace(timer.clone(), Some(at));
        self.previous.push((timer, old));
    }

    /// Sets the deadline of a session. If it had one, a rollback keeps the new one: the client is alive even if
    /// its request fails.
    pub(crate) fn renew(&mut self, timer: T, at: Monotonic) {
        if self.replace(timer.clone(), Some(at)).is_none() {
            self.previous.push((timer, None));
        }
    }

    /// Sets the deadline of the timer unless it has an earlier one.
    pub(crate) fn set_earlier(&mut self, timer: T, at: Monotonic) {
        if self.get(&timer).is_none_or(|set| at < set) {
            self.set(timer, at);
        }
    }

    pub(crate) fn cancel(&mut self, timer: T) {
        if let Some(old) = self.replace(timer.clone(), None) {
            self.previous.push((timer, Some(old)));
        }
    }

    pub(crate) fn get(&self, timer: &T) -> Option<Monotonic> {
        self.by_timer.get(timer).copied()
    }

    pub(crate) fn next_deadline(&self) -> Option<Monotonic> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Removes and returns the earliest timer that is due at `now`.
    pub(crate) fn pop_due(&mut self, now: Monotonic) -> Option<T> {
        if self.next_deadline()? > now {
            return None;
        }
        let (at, timer) = self.by_time.pop_first()?;
        self.by_timer.remove(&timer);
        self.previous.push((timer.clone(), Some(at)));
        Some(timer)
    }

    /// Makes all changes final. Each call starts with this.
    pub(crate) fn commit(&mut self) {
        self.previous = Vec::new();
    }

    /// Reverts all changes since the last commit. A timer that was due expires again after its `retry_delay`.
    pub(crate) fn rollback(&mut self, now: Monotonic, retry_delay: impl Fn(&T) -> Duration) {
        while let Some((timer, at)) = self.previous.pop() {
            let at = at.map(|at| if at <= now { now.after(retry_delay(&timer)) } else { at });
            self.replace(timer, at);
        }
    }

    /// Sets or removes a deadline. Returns the previous one.
    fn replace(&mut self, timer: T, at: Option<Monotonic>) -> Option<Monotonic> {
        let old = match at {
            Some(at) => self.by_timer.insert(timer.clone(), at),
            None => self.by_timer.remove(&timer),
        };
        if let Some(old) = old {
            let was_present = self.by_time.remove(&(old, timer.clone()));
            assert!(was_present, "a timer is in both collections");
        }
        self.by_time.extend(at.map(|at| (at, timer)));
        old
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// The number of timers.
    pub(crate) fn len(&self) -> usize {
        self.by_timer.len()
    }

    /// Asserts the invariants of the module doc.
    pub(crate) fn check(&self) {
        assert_eq!(self.by_time.len(), self.by_timer.len());
        for (at, timer) in &self.by_time {
            assert_eq!(self.by_timer.get(timer), Some(at));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Monotonic {
        Monotonic(Duration::from_millis(ms))
    }

    #[test]
    fn a_timer_has_one_deadline() {
        let mut timers = Timers::default();
        timers.set("join", at(10));
        timers.set("sync", at(20));
        timers.set("join", at(30));
        timers.set_earlier("sync", at(25));
        timers.check();
        assert_eq!(timers.next_deadline(), Some(at(20)));
        timers.cancel("sync");
        assert_eq!(timers.pop_due(at(29)), None);
        assert_eq!(timers.pop_due(at(30)), Some("join"));
        assert_eq!(timers.next_deadline(), None);
        timers.check();
    }

    #[test]
    fn a_rollback_retries_due_timers_and_keeps_renewals() {
        let mut timers = Timers::default();
        for (timer, ms) in [("due", 10), ("cancelled", 20), ("session", 30)] {
            timers.set(timer, at(ms));
        }
        timers.commit();
        assert_eq!(timers.pop_due(at(10)), Some("due"));
        timers.cancel("cancelled");
        timers.renew("session", at(40));
        timers.renew("new", at(50));
        timers.rollback(at(10), |_| Duration::from_millis(5));
        timers.check();
        let deadlines = ["due", "cancelled", "session", "new"].map(|timer| timers.get(&timer));
        assert_eq!(deadlines, [Some(at(15)), Some(at(20)), Some(at(40)), None]);
    }
}
