//! Counting allocator, for tests that limit memory.

#![allow(unsafe_code, reason = "required for an allocator")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

thread_local! {
    static LIVE: Cell<usize> = const { Cell::new(0) };
    static PEAK: Cell<usize> = const { Cell::new(0) };
}

struct Counting;

#[global_allocator]
static COUNTING: Counting = Counting;

// SAFETY: all calls are forwarded unchanged to the system allocator.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let _ = LIVE.try_with(|live| {
            live.set(live.get().wrapping_add(layout.size()));
            let _ = PEAK.try_with(|peak| peak.set(peak.get().max(live.get())));
        });
        // SAFETY: the caller upholds the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // The count is wrong if the memory belongs to another thread, which does not happen in
        // measured functions.
        let _ = LIVE.try_with(|live| live.set(live.get().saturating_sub(layout.size())));
        // SAFETY: the caller upholds the contract of `dealloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

/// Runs `measured`. Returns its result and the peak of allocated bytes.
pub(crate) fn peak_bytes<T>(measured: impl FnOnce() -> T) -> (T, usize) {
    let before = LIVE.get();
    PEAK.set(before);
    let value = measured();
    (value, PEAK.get() - before)
}

#[test]
fn peak_bytes_counts_allocations() {
    let (vec, peak) = peak_bytes(|| Vec::<u8>::with_capacity(12_345));
    assert_eq!(vec.capacity(), 12_345);
    assert!((12_345..13_000).contains(&peak), "{peak}");
}
