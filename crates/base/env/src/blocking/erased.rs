//! Blocking work without its type.
//!
//! The code of a task or a thread is compiled again for each type of closure, and the program has hundreds of
//! them. Two small allocations cost much less than the change of threads.

use std::any::Any;
use std::panic::resume_unwind;

type Value = Box<dyn Any + Send>;
type Work = Box<dyn FnOnce() -> Value + Send>;

pub(super) fn boxed<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Work {
    Box::new(move || Box::new(work()))
}

/// The result of work that [`boxed`] has received with the same `T`.
pub(super) fn unbox<T: 'static>(value: Value) -> T {
    *value.downcast().unwrap_or_else(|_| unreachable!("the work returns this type"))
}

/// A thread of the pool could not raise its priority again, so the work gets a thread of its own.
pub(super) fn with_low_priority(work: Work) -> Work {
    Box::new(move || {
        let thread = std::thread::spawn(move || {
            crate::platform::current().lower_thread_priority();
            work()
        });
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

pub(super) async fn run(work: Work) -> Value {
    match tokio::task::spawn_blocking(work).await {
        Ok(value) => value,
        Err(error) => match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            // The runtime is shutting down and does not poll this task again.
            Err(_) => std::future::pending().await,
        },
    }
}
