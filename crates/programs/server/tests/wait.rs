//! Waiting for a state. A failure names what was awaited, and the last observation.

use std::fmt::Debug;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Limit for events that are expected.
pub const TIMEOUT: Duration = Duration::from_secs(60);

const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Repeats an observation until it fulfils a condition, and returns that observation.
#[track_caller]
pub fn wait_for<T: Debug>(
    what: &str,
    observe: impl FnMut() -> T,
    is_reached: impl FnMut(&T) -> bool,
) -> T {
    Wait::new(what).until(observe, is_reached)
}

/// Repeats an observation until it contains a text, and returns that observation.
#[track_caller]
pub fn wait_for_text(source: &str, text: &str, observe: impl FnMut() -> String) -> String {
    wait_for(&format!("{text:?} from {source}"), observe, |seen| seen.contains(text))
}

/// Waits for a condition that has no value to report.
#[track_caller]
pub fn wait_until(what: &str, condition: impl FnMut() -> bool) {
    wait_for(what, condition, |is_true| *is_true);
}

/// The asynchronous form of [`wait_for`].
pub async fn wait_for_async<T: Debug>(
    what: &str,
    mut observe: impl AsyncFnMut() -> T,
    is_reached: impl Fn(&T) -> bool,
) -> T {
    let wait = Wait::new(what);
    loop {
        let seen = observe().await;
        if is_reached(&seen) {
            return seen;
        }

        let Some(pause) = wait.next_pause() else { wait.fail(&seen) };
        tokio::time::sleep(pause).await;
    }
}

/// A wait whose time limit and pause can be changed.
pub struct Wait<'a> {
    what: &'a str,
    started: Instant,
    timeout: Duration,
    fixed_pause: Option<Duration>,
}

impl<'a> Wait<'a> {
    pub fn new(what: &'a str) -> Self {
        Self { what, started: Instant::now(), timeout: TIMEOUT, fixed_pause: None }
    }

    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    pub fn pause(self, pause: Duration) -> Self {
        Self { fixed_pause: Some(pause), ..self }
    }

    /// Returns the first observation that fulfils the condition.
    #[track_caller]
    pub fn until<T: Debug>(
        &self,
        observe: impl FnMut() -> T,
        is_reached: impl FnMut(&T) -> bool,
    ) -> T {
        match self.try_until(observe, is_reached) {
            Ok(seen) => seen,
            Err(last) => self.fail(&last),
        }
    }

    /// As [`Self::until`], for a caller with a better report. The error is the last observation.
    pub fn try_until<T>(
        &self,
        mut observe: impl FnMut() -> T,
        mut is_reached: impl FnMut(&T) -> bool,
    ) -> Result<T, T> {
        loop {
            let seen = observe();
            if is_reached(&seen) {
                return Ok(seen);
            }

            let Some(pause) = self.next_pause() else { return Err(seen) };
            sleep(pause);
        }
    }

    /// `None` after the time limit. The pause grows, because many observations start a process,
    /// which takes processor time from the nodes.
    fn next_pause(&self) -> Option<Duration> {
        let elapsed = self.started.elapsed();
        let growing = (elapsed / 4).clamp(PAUSE_MIN, PAUSE_MAX);
        (elapsed < self.timeout).then_some(self.fixed_pause.unwrap_or(growing))
    }

    #[track_caller]
    fn fail(&self, last: &dyn Debug) -> ! {
        // Most observations contain the lines that a command has printed.
        let last = format!("{last:?}").replace("\\n", "\n");
        panic!("timed out after {:?}: {}\nlast observation: {last}", self.timeout, self.what)
    }
}

#[test]
#[should_panic(expected = "three voters\nlast observation: [1, 2]")]
fn a_failure_names_the_state_and_the_last_observation() {
    Wait::new("three voters").timeout(PAUSE_MIN).until(|| vec![1, 2], |voters| voters.len() == 3);
}
