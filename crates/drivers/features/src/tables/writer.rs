//! The writer of one table, as other tasks see it.
//!
//! | module | part of its work |
//! |---|---|
//! | `work` | decides what is due, and reports failures |
//! | `add_rows` | a round |
//! | `widen` | rewrites the table for a wider column |
//! | `upkeep` | merges, retention, and the searches for missing files and for fallbacks |

mod add_rows;
mod upkeep;
mod widen;
mod work;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use chronik_core::tasks::until;
use chronik_table::survey::Findings;
use chronik_types::{Monotonic, TopicId};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

pub(super) use self::upkeep::MAINTENANCE_INTERVAL;
use self::work::Work;
use super::Tables;

#[derive(Default)]
pub(super) struct Writer {
    stopped: watch::Sender<bool>,
    is_woken: AtomicBool,
    is_check_wanted: AtomicBool,
    woken: Notify,
    failure: Mutex<Option<Failure>>,
    lag: Mutex<Option<i64>>,
    uncounted: AtomicI64,
    damage: Mutex<Option<String>>,
    delay: Mutex<Option<String>>,
    findings: Mutex<Findings>,
}

/// A series of failed steps of a writer.
#[derive(Clone)]
pub(super) struct Failure {
    /// When the series began.
    pub since: Monotonic,
    /// The latest cause, without a period at its end.
    pub cause: String,
}

impl Writer {
    pub fn start(tables: &Arc<Tables>, topic_id: TopicId) -> Arc<Self> {
        let writer = Arc::new(Self::default());
        let work = Work::new(tables, &writer, topic_id);
        tables.core.spawn(until(writer.stopped.subscribe(), Box::pin(work.run())));
        writer
    }

    pub fn stop(&self) {
        self.stopped.send_replace(true);
    }

    /// Starts a round without waiting for the interval.
    pub fn wake(&self) {
        self.is_woken.store(true, Ordering::Release);
        self.woken.notify_one();
    }

    /// Looks for missing files without waiting for the interval.
    pub fn check_files(&self) {
        self.is_check_wanted.store(true, Ordering::Release);
        self.woken.notify_one();
    }

    pub fn failure(&self) -> Option<Failure> {
        self.failure.lock().clone()
    }

    fn set_failure(&self, since: Monotonic, cause: Option<String>) {
        *self.failure.lock() =
            cause.map(|cause| Failure { since, cause: cause.trim_end_matches('.').to_owned() });
    }

    /// The reason why queries fail, if the last search for missing files has found one.
    pub fn damage(&self) -> Option<String> {
        self.damage.lock().clone()
    }

    /// The reason why it adds no rows although nothing fails.
    pub fn delay(&self) -> Option<String> {
        self.delay.lock().clone()
    }

    /// What can falsify a query.
    pub fn findings(&self) -> Findings {
        self.findings.lock().clone()
    }

    /// The offsets that the table has lacked at the last check.
    pub fn lag(&self) -> Option<i64> {
        *self.lag.lock()
    }

    /// The lost offsets that the last failed attempt could not add to the pointer.
    pub fn uncounted_offsets(&self) -> u64 {
        if self.failure().is_none() {
            return 0;
        }
        self.uncounted.load(Ordering::Relaxed).cast_unsigned()
    }
}
