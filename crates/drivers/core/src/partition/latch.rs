//! Countdown latch that wakes a deferred response.

use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use futures_util::task::AtomicWaker;

/// Opens when its count reaches zero. One task waits; any task can count down.
///
/// A latch has no result: the woken task reads the state of the partitions. So a spurious wake-up is
/// harmless.
#[derive(Debug)]
pub struct Latch {
    remaining: AtomicUsize,
    waiter: AtomicWaker,
}

impl Latch {
    /// A latch that opens after `count` calls of [`Latch::count_down`].
    pub fn new(count: usize) -> Self {
        Self { remaining: AtomicUsize::new(count), waiter: AtomicWaker::new() }
    }

    /// Counts down by one. Does nothing on an open latch.
    pub fn count_down(&self) {
        let step = |n: usize| n.checked_sub(1);
        if self.remaining.try_update(Ordering::AcqRel, Ordering::Acquire, step) == Ok(1) {
            self.waiter.wake();
        }
    }

    /// Completes when the latch is open.
    pub fn opened(&self) -> Opened<'_> {
        Opened { latch: self }
    }
}

/// See [`Latch::opened`].
pub struct Opened<'l> {
    latch: &'l Latch,
}

impl Future for Opened<'_> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        // Registered before the check, so that a concurrent `count_down` is not missed.
        self.latch.waiter.register(cx.waker());
        match self.latch.remaining.load(Ordering::Acquire) {
            0 => Poll::Ready(()),
            _ => Poll::Pending,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[tokio::test]
    async fn latch_opens_after_the_last_count_and_stays_open() {
        let latch = Arc::new(Latch::new(2));
        let waiting = tokio::spawn({
            let latch = Arc::clone(&latch);
            async move { latch.opened().await }
        });
        latch.count_down();
        assert!(!waiting.is_finished());
        latch.count_down();
        waiting.await.expect("waiter finished");
        latch.count_down();
        latch.opened().await;
    }
}
