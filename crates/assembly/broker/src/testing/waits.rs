//! Waiting for a state. A failure names what was awaited, and the last observation.

use std::fmt::Debug;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);
/// Observations are calls within the process, and some states last only for a moment.
const PAUSE: Duration = Duration::from_millis(2);

/// Repeats an observation until it fulfils a condition, and returns that observation. The time
/// limit also ends an observation that hangs.
pub(crate) async fn wait_for<T: Debug>(
    what: &str,
    mut observe: impl AsyncFnMut() -> T,
    mut is_reached: impl FnMut(&T) -> bool,
) -> T {
    let mut last = None;
    let repeat = async {
        loop {
            let seen = observe().await;
            if is_reached(&seen) {
                return seen;
            }
            last = Some(seen);
            tokio::time::sleep(PAUSE).await;
        }
    };

    let result = tokio::time::timeout(TIMEOUT, repeat).await;
    result.unwrap_or_else(|_| panic!("timed out: {what}\nlast observation: {last:?}"))
}

/// Waits for a condition that has no value to report.
pub(crate) async fn eventually(what: &str, mut done: impl FnMut() -> bool) {
    wait_for(what, || std::future::ready(done()), |is_done| *is_done).await;
}
