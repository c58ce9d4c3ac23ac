//! Clocks: monotonic time for durations, and wall-clock time, which may jump.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use chronik_types::{Monotonic, Timestamp};
use parking_lot::Mutex;

/// Source of time. [`Clock::monotonic`] never goes back; [`Clock::wall`] can.
pub trait Clock: Send + Sync {
    /// Time since an arbitrary start point, which differs between processes.
    fn monotonic(&self) -> Monotonic;
    /// Milliseconds since the Unix epoch.
    fn wall(&self) -> Timestamp;
}

/// The clocks of the real machine.
pub struct RealClock {
    start: Instant,
}

impl RealClock {
    /// A clock whose monotonic time starts now.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "the only access to this clock")]
    pub fn new() -> Self {
        Self { start: Instant::now() }
    }
}

impl Default for RealClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for RealClock {
    fn monotonic(&self) -> Monotonic {
        Monotonic(self.start.elapsed())
    }

    #[expect(clippy::disallowed_methods, reason = "the only access to this clock")]
    fn wall(&self) -> Timestamp {
        let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Timestamp(i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX))
    }
}

/// Clock for tests; it advances only by [`ManualClock::advance`].
#[derive(Default)]
pub struct ManualClock {
    now: Mutex<(Monotonic, Timestamp)>,
}

impl ManualClock {
    /// A clock at monotonic zero and at `wall`.
    #[must_use]
    pub fn new(wall: Timestamp) -> Self {
        Self { now: Mutex::new((Monotonic::default(), wall)) }
    }

    /// Advances both clocks.
    pub fn advance(&self, by: Duration) {
        let mut now = self.now.lock();
        now.0 = now.0.after(by);
        let millis = i64::try_from(by.as_millis()).unwrap_or(i64::MAX);
        now.1 = Timestamp(now.1.0.saturating_add(millis));
    }

    /// Sets the wall clock, without a change of the monotonic clock.
    pub fn set_wall(&self, wall: Timestamp) {
        self.now.lock().1 = wall;
    }
}

impl Clock for ManualClock {
    fn monotonic(&self) -> Monotonic {
        self.now.lock().0
    }

    fn wall(&self) -> Timestamp {
        self.now.lock().1
    }
}

/// Clocks of a simulated machine: the runtime's paused time, and a wall clock that the simulation
/// sets. Clones share both.
#[derive(Clone)]
pub struct SimClock {
    start: tokio::time::Instant,
    wall: Arc<AtomicI64>,
}

impl SimClock {
    /// A clock whose monotonic time starts now, and whose wall clock reads `wall`, in milliseconds.
    ///
    /// # Panics
    ///
    /// Outside of a runtime, which provides the time.
    #[must_use]
    pub fn new(wall: Arc<AtomicI64>) -> Self {
        Self { start: tokio::time::Instant::now(), wall }
    }
}

impl Clock for SimClock {
    fn monotonic(&self) -> Monotonic {
        Monotonic(self.start.elapsed())
    }

    fn wall(&self) -> Timestamp {
        Timestamp(self.wall.load(Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_the_wall_clock_does_not_change_the_monotonic_clock() {
        let clock = ManualClock::new(Timestamp(1_000));
        clock.advance(Duration::from_millis(5));
        clock.set_wall(Timestamp(10));
        assert_eq!(clock.monotonic(), Monotonic(Duration::from_millis(5)));
        assert_eq!(clock.wall(), Timestamp(10));
    }
}
