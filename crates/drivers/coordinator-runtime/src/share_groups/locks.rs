//! Locks by group ID.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// A lock for each group. Only those that are held use memory.
#[derive(Default)]
pub(crate) struct GroupLocks {
    held: Mutex<BTreeSet<Arc<str>>>,
    released: Notify,
}

/// Releases the lock when it is dropped.
pub(super) struct Locked<'l> {
    locks: &'l GroupLocks,
    group: Arc<str>,
}

impl GroupLocks {
    pub(super) async fn lock(&self, group: &Arc<str>) -> Locked<'_> {
        loop {
            // Registered before the check, so that no release is missed.
            let mut released = pin!(self.released.notified());
            released.as_mut().enable();
            if self.held.lock().insert(Arc::clone(group)) {
                return Locked { locks: self, group: Arc::clone(group) };
            }
            released.await;
        }
    }
}

impl Drop for Locked<'_> {
    fn drop(&mut self) {
        self.locks.held.lock().remove(&self.group);
        self.locks.released.notify_waiters();
    }
}
