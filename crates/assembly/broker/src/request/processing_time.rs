//! Processing time of requests, for the quota `request_percentage`: the time that a request occupies a worker thread.
//!
//! A request that waits for a disk, another node or new records does not occupy a thread. So the time is measured
//! around each poll of its futures.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::time::Duration;

use chronik_env::Clock;
use chronik_types::Monotonic;

/// A poll that is in progress on this thread.
#[derive(Clone, Copy)]
struct CurrentPoll {
    started: Monotonic,
    /// The time of the earlier polls.
    earlier: Duration,
}

thread_local! {
    static CURRENT: Cell<Option<CurrentPoll>> = const { Cell::new(None) };
}

/// Runs a part of a request. `clock` is `None` if no client has the quota. The caller pins `part`, because a
/// move would copy all of its state.
pub(crate) fn measured<T>(
    clock: Option<&dyn Clock>,
    mut earlier: Duration,
    mut part: Pin<&mut impl Future<Output = T>>,
) -> impl Future<Output = T> {
    poll_fn(move |cx| {
        let Some(clock) = clock else { return part.as_mut().poll(cx) };
        let started = clock.monotonic();
        CURRENT.set(Some(CurrentPoll { started, earlier }));
        let result = part.as_mut().poll(cx);
        CURRENT.set(None);
        earlier += clock.monotonic().since(started);
        result
    })
}

/// The processing time of the current request so far; zero if it is not measured.
pub(crate) fn so_far(clock: &dyn Clock) -> Duration {
    CURRENT.get().map_or(Duration::ZERO, |current| {
        current.earlier + clock.monotonic().since(current.started)
    })
}
