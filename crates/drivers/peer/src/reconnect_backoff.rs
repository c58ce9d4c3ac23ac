//! Backoff between connection attempts.
//!
//! The wait doubles after each failure up to a limit. Half of it is random, so that nodes that lost
//! the same peer do not reconnect at the same time. A connection from the peer, or a new address,
//! ends the wait at once.

use std::time::Duration;

use chronik_env::{Clock, Rng};
use chronik_types::{Backoff, Monotonic};
use parking_lot::Mutex;
use tokio::{sync::Notify, time::sleep};

/// The backoff for one peer on one channel.
#[derive(Debug, Default)]
pub(crate) struct ReconnectBackoff {
    /// `None` after a success.
    failing: Mutex<Option<Failing>>,
    reset_notify: Notify,
}

#[derive(Clone, Copy, Debug)]
struct Failing {
    backoff: Backoff,
    next_attempt: Monotonic,
}

impl ReconnectBackoff {
    /// Waits until the next attempt is allowed.
    pub(crate) async fn wait(&self, clock: &dyn Clock) {
        loop {
            let reset_notify = self.reset_notify.notified();
            let Some(Failing { next_attempt, .. }) = *self.failing.lock() else { return };
            tokio::select! {
                biased;
                () = reset_notify => {}
                () = sleep(next_attempt.since(clock.monotonic())) => return,
            }
        }
    }

    /// Records a failed attempt. Returns whether it is the first one after a success.
    pub(crate) fn on_failure(
        &self,
        now: Monotonic,
        min: Duration,
        max: Duration,
        rng: &Rng,
    ) -> bool {
        let mut failing = self.failing.lock();
        let mut backoff =
            failing.map_or(Backoff::new(min.min(max), max), |failing| failing.backoff);
        let wait = backoff.step();
        let micros = u64::try_from(wait.as_micros() / 2).unwrap_or(u64::MAX);
        let random = Duration::from_micros(rng.below(micros.saturating_add(1)));

        let next_attempt = now.after(wait / 2 + random);
        failing.replace(Failing { backoff, next_attempt }).is_none()
    }

    /// Ends the backoff: after a successful attempt, or when the next one is likely to succeed.
    pub(crate) fn reset(&self) {
        *self.failing.lock() = None;
        self.reset_notify.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::support::TokioClock;

    const MIN: Duration = Duration::from_millis(50);
    const MAX: Duration = Duration::from_millis(300);

    fn fail(backoff: &ReconnectBackoff, rng: &Rng) -> bool {
        backoff.on_failure(TokioClock.monotonic(), MIN, MAX, rng)
    }

    /// The wait before the next attempt.
    async fn wait(backoff: &ReconnectBackoff) -> Duration {
        let clock = TokioClock;
        let before = clock.monotonic();
        backoff.wait(&clock).await;
        clock.monotonic().since(before)
    }

    #[tokio::test(start_paused = true)]
    async fn waits_double_up_to_the_limit_and_half_of_each_is_random() {
        let rng = Rng::from_seed(1);
        let mut waits = Vec::new();
        for (failures, longest) in (1..).zip([50, 100, 200, 300, 300]) {
            let backoff = ReconnectBackoff::default();
            (0..failures).for_each(|_| {
                fail(&backoff, &rng);
            });
            let longest = Duration::from_millis(longest);
            let waited = wait(&backoff).await;
            assert!((longest / 2..=longest + Duration::from_millis(1)).contains(&waited));
            waits.push(waited);
        }
        assert_ne!(waits[3], waits[4]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_reset_ends_the_wait_and_restarts_from_the_minimum() {
        let (backoff, rng) = (ReconnectBackoff::default(), Rng::from_seed(2));
        assert!(fail(&backoff, &rng));
        assert!((0..9).all(|_| !fail(&backoff, &rng)));
        let (waited, ()) = tokio::join!(wait(&backoff), async { backoff.reset() });
        assert_eq!(waited, Duration::ZERO);
        assert!(fail(&backoff, &rng));
        assert!(wait(&backoff).await <= MIN + Duration::from_millis(1));
    }
}
