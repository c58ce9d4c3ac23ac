//! Blocking work: runs code that waits for a disk outside the asynchronous tasks.

#[cfg(not(chronik_sim))]
mod erased;

use std::sync::atomic::{AtomicUsize, Ordering};

/// Runs `work` on the runtime's blocking pool and returns its result.
///
/// A simulation runs it in place, so that the order of disk calls depends only on the seed, and
/// then waits for the simulated duration of these calls.
///
/// # Panics
///
/// When `work` panics, the caller panics as well.
#[cfg(not(chronik_sim))]
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    erased::unbox(erased::run(erased::boxed(work)).await)
}

/// Runs `work` in place, then waits for the simulated duration of its disk calls.
#[cfg(chronik_sim)]
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    // Discards the duration of earlier disk calls, because other callers made them.
    let _ = crate::sim::latency::take_disk_time();
    let value = work();
    crate::wait_for_disk_time().await;
    value
}

/// Like [`blocking`], on a thread with low priority, for work that computes for milliseconds without a
/// pause. At normal priority it would delay requests whose threads become ready on the same core.
///
/// # Panics
///
/// When `work` panics or the operating system cannot start a thread, the caller panics as well.
#[cfg(not(chronik_sim))]
pub async fn background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    erased::unbox(erased::run(erased::with_low_priority(erased::boxed(work))).await)
}

/// The same as [`blocking`], because a simulation has no priorities.
#[cfg(chronik_sim)]
pub use blocking as background;

/// Calls `work` for each item, on this thread and up to `threads - 1` new ones, which have this `name`. Blocks.
///
/// # Errors
///
/// One of the errors. Items can then have been left out.
pub fn try_concurrently<T: Sync, E: Send>(
    name: &str,
    threads: usize,
    items: &[T],
    work: impl Fn(&T) -> Result<(), E> + Sync,
) -> Result<(), E> {
    let next = AtomicUsize::new(0);
    let run = || {
        std::iter::from_fn(|| items.get(next.fetch_add(1, Ordering::Relaxed))).try_for_each(&work)
    };
    std::thread::scope(|scope| {
        // If a thread cannot be started, the others do its work.
        let spawn =
            |_| std::thread::Builder::new().name(name.to_owned()).spawn_scoped(scope, run).ok();
        let others: Vec<_> = (1..threads.min(items.len())).map_while(spawn).collect();
        others.into_iter().fold(run(), |result, other| {
            result.and(other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn items_run_at_the_same_time_and_no_error_is_lost() {
        for failing in 0..5 {
            let barrier = Barrier::new(4);
            let result = try_concurrently("test", 4, &[0, 1, 2, 3], |item| {
                barrier.wait();
                if *item == failing { Err(*item) } else { Ok(()) }
            });
            assert_eq!(result.err(), (failing < 4).then_some(failing));
        }
    }
}
