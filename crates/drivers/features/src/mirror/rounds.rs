//! Rounds of a task that repeats at a fixed interval, whether it has failed or not.
//!
//! **Invariant:** the causes of the task and the failure of its [`Retry`] begin and end together. While the causes
//! are a problem of the mirror, the node does not report the failing task as a second one.

use std::time::Duration;

use chronik_core::tasks::Retry;
use chronik_mirror::Cause;
use chronik_types::Backoff;
use tokio::time::Sleep;

use super::Context;
use super::state::{RunningMirror, Task};

/// Passes the result of each round to the status of the mirror and to the common runner of the node.
pub(super) struct Rounds<'c> {
    state: &'c RunningMirror,
    task: Task,
    retry: Retry<'c>,
    interval: Duration,
}

impl<'c> Rounds<'c> {
    /// `work` follows "cannot" in the problem of a failing task.
    pub fn new(ctx: &'c Context, task: Task, work: &'static str, interval: Duration) -> Self {
        let interval = ctx.core.options.scaled(interval);
        let retry = ctx.core.retry(work, Backoff::new(interval, interval));
        Self { state: &ctx.state, task, retry, interval }
    }

    /// Replaces the causes of the task. A round without causes has succeeded.
    pub fn report(&mut self, causes: Vec<Cause>) {
        let result = match causes.first() {
            Some(cause) => Err(&cause.text),
            None => Ok(()),
        };
        self.retry.record(result);
        self.state.set_causes(self.task, causes);
    }

    /// Waits until the next round.
    pub fn pause(&self) -> Sleep {
        tokio::time::sleep(self.interval)
    }
}
