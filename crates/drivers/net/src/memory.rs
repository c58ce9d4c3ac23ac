//! Request memory: the limit for the frames of all client connections together.
//!
//! Three pools prevent deadlocks, and let short requests such as heartbeats pass while large requests
//! wait:
//! - The **short frame pool** covers frames up to [`SHORT_FRAME_BYTES`]. A frame reserves memory when
//!   it has arrived completely, so incomplete short frames reserve nothing.
//! - The **initial buffer pool** covers longer frames up to [`INITIAL_BUFFER_BYTES`], and the first
//!   bytes of even longer frames. A frame reserves memory when its first [`SHORT_FRAME_BYTES`] have
//!   arrived.
//! - The **long frame pool** covers the full length of the frames that exceed the initial buffer. A
//!   frame reserves memory when its initial buffer is full. While it waits, it holds memory of the
//!   initial buffer pool only; afterwards it depends only on its own client and service.
//!
//! Each pool serves its waiters in order. Before the first reservation, a connection buffers at most
//! [`SHORT_FRAME_BYTES`] of a frame.
//!
//! **Invariant:** the reserved bytes never exceed the capacity of their pool.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Buffer size of a frame before it has reserved memory.
pub(crate) const SHORT_FRAME_BYTES: usize = 4 * 1024;

/// Buffer size of a long frame before it has reserved memory for its full length.
pub(crate) const INITIAL_BUFFER_BYTES: usize = 64 * 1024;

/// The minimum capacity of the first two pools, for several connections at a time.
const POOL_BYTES_MIN: usize = 16 * INITIAL_BUFFER_BYTES;

/// The memory for request frames, shared by all listeners of a node.
#[derive(Debug)]
pub struct RequestMemory {
    short_frames: Arc<Semaphore>,
    initial_buffers: Arc<Semaphore>,
    long_frames: Arc<Semaphore>,
    capacity: usize,
    waiters: AtomicUsize,
}

/// A reservation of request memory; released when dropped.
#[derive(Debug)]
pub struct MemoryPermit {
    _permit: OwnedSemaphorePermit,
    covers_full_frame: bool,
}

impl MemoryPermit {
    /// A reservation of no memory.
    pub(crate) fn empty() -> Self {
        let permit = Arc::new(Semaphore::new(0)).try_acquire_many_owned(0);
        let Ok(permit) = permit else { unreachable!("zero permits are always available") };
        Self { _permit: permit, covers_full_frame: true }
    }

    /// Whether the reservation covers the full frame.
    pub(crate) fn covers_full_frame(&self) -> bool {
        self.covers_full_frame
    }
}

impl RequestMemory {
    /// Request memory of about `bytes`: 1/16 for short frames, 1/8 for initial buffers, and the rest,
    /// but at least `largest_frame`, for long frames.
    #[must_use]
    pub fn new(bytes: usize, largest_frame: usize) -> Arc<Self> {
        let short_frames = (bytes / 16).clamp(POOL_BYTES_MIN, Semaphore::MAX_PERMITS / 4);
        let initial_buffers = (bytes / 8).clamp(POOL_BYTES_MIN, Semaphore::MAX_PERMITS / 4);
        let rest = bytes.saturating_sub(short_frames + initial_buffers);
        let long_frames = rest.max(largest_frame).min(Semaphore::MAX_PERMITS / 2);
        Arc::new(Self {
            short_frames: Arc::new(Semaphore::new(short_frames)),
            initial_buffers: Arc::new(Semaphore::new(initial_buffers)),
            long_frames: Arc::new(Semaphore::new(long_frames)),
            capacity: short_frames + initial_buffers + long_frames,
            waiters: AtomicUsize::new(0),
        })
    }

    /// The capacity of all pools, in bytes.
    #[must_use]
    pub fn capacity(&self) -> usize {
        self.capacity
    }

    /// The reserved bytes.
    #[must_use]
    pub fn used(&self) -> usize {
        let pools = [&self.short_frames, &self.initial_buffers, &self.long_frames];
        let free = pools.into_iter().map(|pool| pool.available_permits()).sum();
        self.capacity.saturating_sub(free)
    }

    /// Whether a frame waits for memory.
    pub(crate) fn has_waiters(&self) -> bool {
        self.waiters.load(Ordering::Relaxed) > 0
    }

    /// The pool and size of the first reservation for a frame of `length` bytes.
    fn initial_reservation(&self, length: usize) -> (&Arc<Semaphore>, usize) {
        let pool =
            if length <= SHORT_FRAME_BYTES { &self.short_frames } else { &self.initial_buffers };
        (pool, length.min(INITIAL_BUFFER_BYTES))
    }

    /// Reserves memory for the initial buffer of a frame of `length` bytes, without waiting.
    pub(crate) fn try_reserve_initial(&self, length: usize) -> Option<MemoryPermit> {
        let (pool, bytes) = self.initial_reservation(length);
        let permit = Arc::clone(pool).try_acquire_many_owned(u32::try_from(bytes).ok()?).ok()?;
        Some(MemoryPermit { _permit: permit, covers_full_frame: length <= INITIAL_BUFFER_BYTES })
    }

    /// Reserves memory for the initial buffer of a frame of `length` bytes.
    pub(crate) async fn reserve_initial(self: Arc<Self>, length: usize) -> MemoryPermit {
        let _waiter = WaiterGuard::new(&self.waiters);
        let (pool, bytes) = self.initial_reservation(length);
        MemoryPermit {
            _permit: acquire(pool, bytes).await,
            covers_full_frame: length <= INITIAL_BUFFER_BYTES,
        }
    }

    /// Reserves memory for the full length of a long frame.
    pub(crate) async fn reserve_full(self: Arc<Self>, length: usize) -> MemoryPermit {
        let _waiter = WaiterGuard::new(&self.waiters);
        MemoryPermit { _permit: acquire(&self.long_frames, length).await, covers_full_frame: true }
    }

    /// Reserves memory for the full length of a long frame, without waiting.
    pub(crate) fn try_reserve_full(&self, length: usize) -> Option<MemoryPermit> {
        let bytes = u32::try_from(length).ok()?;
        let permit = Arc::clone(&self.long_frames).try_acquire_many_owned(bytes).ok()?;
        Some(MemoryPermit { _permit: permit, covers_full_frame: true })
    }
}

async fn acquire(pool: &Arc<Semaphore>, bytes: usize) -> OwnedSemaphorePermit {
    let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
    match Arc::clone(pool).acquire_many_owned(bytes).await {
        Ok(permit) => permit,
        Err(_) => unreachable!("the pools are never closed"),
    }
}

/// Counts a waiter until dropped.
struct WaiterGuard<'a>(&'a AtomicUsize);

impl<'a> WaiterGuard<'a> {
    fn new(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count)
    }
}

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn permits_are_released_and_the_largest_frame_always_fits() {
        let memory = RequestMemory::new(1024, 100 * 1024 * 1024);
        let small = memory.try_reserve_initial(10).unwrap();
        let full = Arc::clone(&memory).reserve_full(100 * 1024 * 1024).await;
        assert_eq!(memory.used(), 10 + 100 * 1024 * 1024);
        assert!(memory.try_reserve_full(1).is_none());
        drop((small, full));
        assert_eq!(memory.used(), 0);
    }

    #[tokio::test]
    async fn long_frames_do_not_block_short_ones() {
        let memory = RequestMemory::new(0, INITIAL_BUFFER_BYTES);
        let _long = Arc::clone(&memory).reserve_full(INITIAL_BUFFER_BYTES).await;
        assert!(memory.try_reserve_full(1).is_none());
        assert!(memory.try_reserve_initial(INITIAL_BUFFER_BYTES).is_some());
    }

    #[tokio::test]
    async fn has_waiters_only_while_a_frame_waits() {
        let memory = RequestMemory::new(0, INITIAL_BUFFER_BYTES);
        let long = Arc::clone(&memory).reserve_full(INITIAL_BUFFER_BYTES).await;
        let mut waiter = Box::pin(Arc::clone(&memory).reserve_full(1));
        assert!(!memory.has_waiters());
        assert!(waiter.as_mut().now_or_never().is_none());
        assert!(memory.has_waiters());
        drop(long);
        waiter.await;
        assert!(!memory.has_waiters());
    }
}
