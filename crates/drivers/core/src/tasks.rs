//! Background tasks: their end, their retries, and the problem when they keep failing.
//!
//! | a task that runs | uses |
//! |---|---|
//! | on each node | [`Core::spawn`] |
//! | once in the cluster | [`Core::once_per_cluster`] |
//! | for each led partition | [`led_partitions::run`] |
//!
//! **Invariant:** a task that repeats failed work does so through a [`Retry`], or reports a problem of its own.

pub mod led_partitions;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use chronik_env::Clock;
use chronik_raft::CommittedImage;
use chronik_types::{Backoff, BrokerId, Monotonic};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Sleep;

use crate::problem::{Problem, Severity};
use crate::{Core, kinds};

kinds! {
    TASK_FAILING: "task_failing", Warn,
        "Resolve the other problems first, then the cause that this one names. The node repeats the task by itself.";
}

/// Failures become a problem after this time. A change of a leader or of the controller takes less.
pub const LASTING: Duration = Duration::from_secs(60);

/// The tasks of a node whose last attempt has failed.
#[derive(Default)]
pub struct Failures {
    next_id: AtomicU64,
    by_task: Mutex<BTreeMap<u64, Failure>>,
}

struct Failure {
    work: &'static str,
    reason: String,
    /// The time of the first of the consecutive failures.
    first: Monotonic,
    /// The time of the latest one.
    last: Monotonic,
}

impl Failures {
    /// One problem for each kind of work that has failed for `lasting`, unless `known` has another one, which is the likely cause.
    pub fn problems(&self, node: BrokerId, known: &[Problem], lasting: Duration) -> Vec<Problem> {
        if known.iter().any(|problem| problem.severity() != Severity::Notice) {
            return Vec::new();
        }

        let failures = self.by_task.lock();
        let mut by_work = BTreeMap::new();
        for Failure { work, reason, first, last } in failures.values() {
            let reason = reason.trim_end_matches('.');
            if last.since(*first) >= lasting {
                by_work.entry(*work).or_insert(reason);
            }
        }

        let problem = |(work, reason): (&str, &str)| {
            let text =
                format!("Node {node} cannot {work}: {}.", reason.replace(char::is_control, " "));
            Problem::of_node(&TASK_FAILING, node, text).subject(work.replace(' ', "-"))
        };
        by_work.into_iter().map(problem).collect()
    }
}

/// The attempts of one task. Its failure ends with a success, or when this is dropped.
pub struct Retry<'c> {
    failures: &'c Failures,
    clock: &'c dyn Clock,
    work: &'static str,
    backoff: Backoff,
    id: Option<u64>,
}

impl Retry<'_> {
    /// Records the result of an attempt. Returns the wait after a failure.
    pub fn record(&mut self, result: Result<(), impl Display>) -> Option<Duration> {
        let Err(reason) = result else {
            self.succeeded();
            return None;
        };

        let work = self.work;
        let reason = reason.to_string();
        let now = self.clock.monotonic();
        tracing::debug!(reason, "cannot {work}; trying again");

        let id =
            *self.id.get_or_insert_with(|| self.failures.next_id.fetch_add(1, Ordering::Relaxed));
        let mut failures = self.failures.by_task.lock();
        let first = failures.get(&id).map_or(now, |earlier| earlier.first);
        failures.insert(id, Failure { work, reason, first, last: now });
        Some(self.backoff.step())
    }

    /// Records the result, and waits: for `pause` after a success, else for the backoff.
    pub fn wait(&mut self, result: Result<(), impl Display>, pause: Duration) -> Sleep {
        tokio::time::sleep(self.record(result).unwrap_or(pause))
    }

    /// Records a failure, and waits for the backoff.
    pub fn failed(&mut self, reason: impl Display) -> Sleep {
        self.wait(Err(reason), Duration::ZERO)
    }

    pub fn succeeded(&mut self) {
        self.backoff.reset();
        if let Some(id) = self.id.take() {
            self.failures.by_task.lock().remove(&id);
        }
    }
}

impl Drop for Retry<'_> {
    fn drop(&mut self) {
        self.succeeded();
    }
}

impl Core {
    /// Runs a task until it ends or the node stops.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn(until(self.stopped.clone(), task));
    }

    /// Begins the attempts of a task. `work` follows "cannot" in its problem.
    pub fn retry(&self, work: &'static str, backoff: Backoff) -> Retry<'_> {
        Retry { failures: &self.failures, clock: &*self.env.clock, work, backoff, id: None }
    }

    /// Runs `task` whenever this broker is the manager, and calls `cancelled` after it has lost this role. Two brokers
    /// can both be the manager for a moment, so the controller must fence what the task changes.
    pub async fn once_per_cluster<F: Future<Output = ()>>(
        &self,
        task: impl Fn() -> F,
        cancelled: impl Fn(),
    ) {
        let mut committed = self.committed.clone();
        let is_due =
            |now: &CommittedImage| self.is_registered(&now.image) && self.is_manager(&now.image);
        while committed.wait_for(is_due).await.is_ok() {
            tokio::select! {
                biased;
                is_running = async { committed.wait_for(|now| !is_due(now)).await.is_ok() } => {
                    if !is_running {
                        return;
                    }
                    cancelled();
                }
                () = task() => return,
            }
        }
    }
}

/// Runs a task until it ends or `stop` becomes true.
pub async fn until(mut stop: watch::Receiver<bool>, task: impl Future<Output = ()>) {
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => {}
        () = task => {}
    }
}

#[cfg(test)]
mod tests {
    use chronik_env::ManualClock;

    use super::*;

    #[test]
    fn only_failures_that_repeat_for_a_minute_are_a_problem() {
        let failures = Failures::default();
        let clock = ManualClock::new(chronik_types::Timestamp(0));
        let second = Duration::from_secs(1);
        let backoff = Backoff::new(second, 3 * second);
        let mut retry =
            Retry { failures: &failures, clock: &clock, work: "do it", backoff, id: None };
        let problems = |known: &[Problem]| failures.problems(BrokerId(1), known, LASTING);
        assert_eq!(retry.record(Err("first")), Some(second));
        clock.advance(LASTING);
        assert_eq!(problems(&[]), []);
        assert_eq!(
            [(); 2].map(|()| retry.record(Err("no\nspace."))),
            [Some(2 * second), Some(3 * second)]
        );
        assert_eq!(problems(&[])[0].text, "Node 1 cannot do it: no space.");
        assert_eq!(problems(&[Problem::new(&TASK_FAILING, "Another one.".into())]), []);
        retry.succeeded();
        assert_eq!((retry.record(Err("again")), problems(&[])), (Some(second), Vec::new()));
        clock.advance(LASTING);
        retry.record(Err("again"));
        assert_eq!(problems(&[]).len(), 1);
        drop(retry);
        assert_eq!(problems(&[]), []);
    }
}
