//! Results of concurrent tasks.

use tokio::task::JoinSet;

/// The result of the next task that ends; `None` without tasks.
///
/// # Panics
/// If the task has panicked.
pub(crate) async fn join_next<T: 'static>(tasks: &mut JoinSet<T>) -> Option<T> {
    match tasks.join_next().await? {
        Ok(value) => Some(value),
        Err(error) => match error.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            // The runtime is shutting down and does not poll this task again.
            Err(_) => std::future::pending().await,
        },
    }
}
