//! Locks of single partitions, which need no memory while they are not held.

use std::collections::HashSet;

use chronik_types::TopicPartition;
use parking_lot::{Condvar, Mutex};

/// The set of the partitions that are locked.
#[derive(Default)]
pub(super) struct PartitionLocks {
    locked: Mutex<HashSet<TopicPartition>>,
    released: Condvar,
}

/// Releases the lock when it is dropped.
pub(super) struct PartitionGuard<'l>(&'l PartitionLocks, TopicPartition);

impl PartitionLocks {
    /// Blocks while another thread has the lock.
    pub fn lock(&self, tp: TopicPartition) -> PartitionGuard<'_> {
        self.released.wait_while(&mut self.locked.lock(), |locked| !locked.insert(tp));
        PartitionGuard(self, tp)
    }
}

impl Drop for PartitionGuard<'_> {
    fn drop(&mut self) {
        self.0.locked.lock().remove(&self.1);
        self.0.released.notify_all();
    }
}
