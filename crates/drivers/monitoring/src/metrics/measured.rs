//! Metrics that depend on the number of topics or groups, on disks or on other nodes.
//!
//! ```text
//! scrape ─► requests a measurement ─► waits briefly ─► encodes the newest one
//! ```
//!
//! **Invariants**
//! - A measurement contains a limited number of series, so the time of a scrape has a limit too.
//! - Without scrapes nothing is measured. Frequent scrapes use a small share of one core.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Clock;
use chronik_types::Monotonic;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use tokio::sync::{Notify, watch};

/// A scrape waits this long for a new measurement, and otherwise returns the previous one.
const WAIT: Duration = Duration::from_millis(25);
/// The wait if the previous measurement is older than [`AGE_MAX`].
const FIRST_WAIT: Duration = Duration::from_secs(3);
const AGE_MAX: Duration = Duration::from_secs(150);
/// The pause after a measurement is this multiple of its time, within the limits.
const PAUSE_FACTOR: u32 = 50;
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// Series that a task measures when a scrape requests it. Clones share the state.
#[derive(Debug, Default)]
pub(crate) struct Measured<T> {
    requested: Arc<Notify>,
    /// The time at which the newest measurement ended, and its result.
    newest: watch::Sender<(Option<Monotonic>, Arc<T>)>,
}

impl<T> Clone for Measured<T> {
    fn clone(&self) -> Self {
        Self { requested: Arc::clone(&self.requested), newest: self.newest.clone() }
    }
}

impl<T> Measured<T> {
    /// Requests a measurement, and waits briefly for it.
    pub async fn refresh(&self, clock: &dyn Clock) {
        let mut newest = self.newest.subscribe();
        let time = newest.borrow_and_update().0;
        let is_recent = time.is_some_and(|time| clock.monotonic().since(time) < AGE_MAX);
        self.requested.notify_one();
        let wait = if is_recent { WAIT } else { FIRST_WAIT };
        let _ = tokio::time::timeout(wait, newest.changed()).await;
    }

    /// Measures at each request, until the node stops.
    pub async fn run<F: Future<Output = T>>(&self, clock: &dyn Clock, measure: impl Fn() -> F) {
        loop {
            self.requested.notified().await;
            let start = clock.monotonic();
            let value = Arc::new(measure().await);
            let end = clock.monotonic();
            self.newest.send_replace((Some(end), value));
            tokio::time::sleep((end.since(start) * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
    }
}

impl<T: Collector> Collector for Measured<T> {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let newest = Arc::clone(&self.newest.borrow().1);
        T::encode(&newest, encoder)
    }
}
