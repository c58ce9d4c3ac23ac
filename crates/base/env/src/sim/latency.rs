//! Latency of the simulated disk.
//!
//! A simulation runs on one thread, so a disk call in synchronous code cannot wait. Instead, each
//! call adds its duration to a total of the thread, and the asynchronous caller waits for this
//! total afterwards.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use super::{DiskCall, DiskCallKind};
use crate::Rng;

/// Mean latency of disk calls; each call takes a random time of up to twice the mean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskLatency {
    /// Latency of a read.
    pub read: Duration,
    /// Latency of a buffered write.
    pub write: Duration,
    /// Latency of a sync.
    pub sync: Duration,
}

/// The total duration of the disk calls for which the thread has not waited yet.
#[derive(Default)]
pub struct PendingTime {
    duration: Duration,
    /// Notified when the disk of the last call becomes faster.
    faster: Option<Arc<Notify>>,
}

thread_local! {
    static PENDING: RefCell<PendingTime> = RefCell::default();
}

impl DiskLatency {
    /// Whether a call of any kind takes less time than with `other`.
    pub(super) fn is_faster_than(&self, other: &Self) -> bool {
        self.read < other.read || self.write < other.write || self.sync < other.sync
    }

    /// Adds the duration of a call. `faster` is notified when the disk becomes faster.
    pub(super) fn add_latency(&self, rng: &Rng, call: &DiskCall, faster: &Arc<Notify>) {
        let mean = match call.kind {
            DiskCallKind::Read | DiskCallKind::ReadDir => self.read,
            DiskCallKind::Sync | DiskCallKind::SyncDir => self.sync,
            DiskCallKind::Open | DiskCallKind::FreeBytes => Duration::ZERO,
            _ => self.write,
        };
        if !mean.is_zero() {
            let micros = u64::try_from(mean.as_micros()).unwrap_or(u64::MAX / 4);
            let latency = rng.below(micros.saturating_mul(2));
            PENDING.with_borrow_mut(|pending| {
                pending.duration = pending.duration.saturating_add(Duration::from_micros(latency));
                pending.faster = Some(Arc::clone(faster));
            });
        }
    }
}

/// Takes the total duration of this thread's disk calls since the last call of this function.
pub fn take_disk_time() -> PendingTime {
    PENDING.take()
}

/// Waits for the total duration of this thread's disk calls since the last wait. The wait ends early
/// when the disk becomes faster: calls on a disk that was very slow must not block a node long after
/// the disk has recovered.
pub async fn wait_for_disk_time() {
    let PendingTime { duration, faster } = take_disk_time();
    match faster {
        // The runtime's timers have a resolution of a millisecond.
        Some(faster) if duration >= Duration::from_millis(1) => {
            let _ = tokio::time::timeout(duration, faster.notified()).await;
        }
        _ => tokio::task::yield_now().await,
    }
}
