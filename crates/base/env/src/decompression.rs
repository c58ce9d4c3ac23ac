//! Decompression budget: limits the decompressed bytes that a process works on at a time.
//!
//! A few kilobytes can decompress to a hundred megabytes, and the size is known only afterwards. So work first runs
//! with a limit that ordinary batches do not reach. If it exceeds that limit, it starts again as large work.
//!
//! **Invariants**
//! - Ordinary and large work each have half of the budget, so ordinary work never waits for large work.
//! - Work whose limit exceeds its half runs alone.
//! - A reservation lasts until the work has ended, even if its caller is cancelled.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::{background, blocking};

/// The greatest compression ratio of an ordinary batch.
const ORDINARY_RATIO: usize = 32;
/// A batch of this decompressed size is ordinary at any ratio.
const ORDINARY_BYTES: usize = 4 << 20;
/// The bytes of one permit.
const UNIT: usize = 1 << 10;

/// The limit for the decompressed bytes of a process, with one half for ordinary work and one for large work.
#[derive(Debug)]
pub struct DecompressionBudget {
    ordinary: Arc<Semaphore>,
    large: Arc<Semaphore>,
    /// The permits of each semaphore.
    permits: u32,
    large_runs: AtomicU64,
}

impl DecompressionBudget {
    /// A budget of this many decompressed bytes.
    #[must_use]
    pub fn new(bytes: usize) -> Arc<Self> {
        let permits = u32::try_from(bytes / 2 / UNIT).unwrap_or(u32::MAX).max(1);
        let half = || Arc::new(Semaphore::new(permits as usize));
        Arc::new(Self { ordinary: half(), large: half(), permits, large_runs: AtomicU64::new(0) })
    }

    /// The greatest decompressed size of an ordinary batch with this size.
    #[must_use]
    pub fn ordinary_limit(compressed_bytes: usize) -> usize {
        compressed_bytes.saturating_mul(ORDINARY_RATIO).max(ORDINARY_BYTES)
    }

    /// Runs `work` outside the asynchronous tasks. Its argument is the limit for decompressed bytes, at most `bytes_max`.
    /// It is repeated as large work if `is_over_limit` holds for its result.
    pub async fn run<T: Send + 'static>(
        &self,
        compressed_bytes: usize,
        bytes_max: usize,
        mut work: impl FnMut(usize) -> T + Send + 'static,
        is_over_limit: impl Fn(&T) -> bool,
    ) -> T {
        let limit = Self::ordinary_limit(compressed_bytes).min(bytes_max);
        let reserved = self.reserve(&self.ordinary, limit).await;
        let (result, mut work) = blocking(move || {
            let _reserved = reserved;
            (work(limit), work)
        })
        .await;
        if limit == bytes_max || !is_over_limit(&result) {
            return result;
        }
        self.run_large(bytes_max, move || work(bytes_max)).await
    }

    /// Runs work that has exceeded an ordinary limit.
    pub async fn run_large<T: Send + 'static>(
        &self,
        bytes_max: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        self.large_runs.fetch_add(1, Ordering::Relaxed);
        self.run_in_background(bytes_max, work).await
    }

    /// Runs work that can be large, on a thread with low priority.
    pub async fn run_in_background<T: Send + 'static>(
        &self,
        bytes_max: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let reserved = self.reserve(&self.large, bytes_max).await;
        background(move || {
            let _reserved = reserved;
            work()
        })
        .await
    }

    /// The bytes that are reserved now.
    #[must_use]
    pub fn reserved_bytes(&self) -> usize {
        let free = self.ordinary.available_permits() + self.large.available_permits();
        (2 * self.permits as usize - free) * UNIT
    }

    /// How often work has exceeded an ordinary limit.
    #[must_use]
    pub fn large_runs(&self) -> u64 {
        self.large_runs.load(Ordering::Relaxed)
    }

    async fn reserve(&self, half: &Arc<Semaphore>, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let permits = u32::try_from(bytes.div_ceil(UNIT)).unwrap_or(u32::MAX).min(self.permits);
        // Cannot fail, because the semaphore is never closed.
        Arc::clone(half).acquire_many_owned(permits).await.ok()
    }
}

#[cfg(all(test, not(chronik_sim)))]
mod tests {
    use std::sync::mpsc;

    use super::*;

    const BYTES_MAX: usize = 100 << 20;

    #[tokio::test]
    async fn large_work_waits_for_other_large_work_and_delays_no_ordinary_work() {
        let budget = DecompressionBudget::new(128 << 20);
        let (started, mut starts) = tokio::sync::mpsc::unbounded_channel();
        let large = || {
            let budget = Arc::clone(&budget);
            let started = started.clone();
            let (release, released) = mpsc::channel::<()>();
            let work = move |limit| {
                if limit == BYTES_MAX {
                    started.send(()).unwrap();
                    let _ = released.recv();
                }
                limit
            };
            let run = async move { budget.run(3_000, BYTES_MAX, work, |_| true).await };
            (release, tokio::spawn(run))
        };
        let (release, first) = large();
        starts.recv().await.unwrap();
        // A cancelled caller does not end its work, so the reservation stays.
        first.abort();
        let (_, second) = large();
        while budget.large_runs() < 2 {
            tokio::task::yield_now().await;
        }
        assert_eq!(budget.run(1 << 20, BYTES_MAX, |limit| limit, |_| false).await, 32 << 20);
        assert_eq!(budget.reserved_bytes(), 64 << 20);
        assert!(starts.try_recv().is_err());
        drop(release);
        assert_eq!(second.await.unwrap(), BYTES_MAX);
        assert_eq!(budget.reserved_bytes(), 0);
    }

    #[tokio::test]
    async fn work_is_not_repeated_with_the_same_limit() {
        let budget = DecompressionBudget::new(128 << 20);
        assert_eq!(budget.run(3_000, 1 << 20, |limit| limit, |_| true).await, 1 << 20);
        assert_eq!(budget.large_runs(), 0);
    }
}
