//! Retries: exponential backoff with jitter, until a deadline.

use std::time::Duration;

use chronik_env::Env;
use chronik_types::Monotonic;

/// The first pause.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The pauses between the attempts of one operation.
pub(crate) struct Retry {
    env: Env,
    deadline: Monotonic,
    pause: Duration,
}

impl Retry {
    pub fn new(env: &Env, timeout: Duration) -> Self {
        let deadline = env.clock.monotonic().after(timeout);
        Self { env: env.clone(), deadline, pause: PAUSE_MIN }
    }

    /// Waits before the next attempt. Returns false, without waiting, if the deadline would pass.
    pub async fn pause(&mut self) -> bool {
        // Clients that failed together must not retry together.
        let jitter = self.env.rng.below(self.pause.as_millis() as u64 / 2 + 1);
        let pause = self.pause / 2 + Duration::from_millis(jitter);
        if self.env.clock.monotonic().after(pause) >= self.deadline {
            return false;
        }
        tokio::time::sleep(pause).await;
        // Doubled pauses would make an interruption up to twice as long as its cause.
        self.pause = (self.pause * 3 / 2).min(PAUSE_MAX);
        true
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chronik_env::{ManualClock, Rng, SimDisk};
    use chronik_types::Timestamp;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn pauses_grow_and_end_at_the_deadline() {
        let clock = Arc::new(ManualClock::new(Timestamp(0)));
        let env = Env {
            disk: Arc::new(SimDisk::new(1)),
            clock: Arc::clone(&clock) as _,
            rng: Rng::from_seed(1),
        };
        let mut retry = Retry::new(&env, Duration::from_secs(10));
        let mut attempts = 1;
        loop {
            let before = tokio::time::Instant::now();
            if !retry.pause().await {
                break;
            }
            clock.advance(before.elapsed());
            attempts += 1;
        }
        assert!((18..=32).contains(&attempts), "{attempts}");
    }
}
