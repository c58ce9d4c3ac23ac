//! The lock of a shard, which groups and transactional IDs get in turns.
//!
//! In a single queue, a request would wait for all requests of a group with thousands of members.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::{Mutex, MutexGuard, OwnedMutexGuard};

/// A mutex whose queue contains at most one caller for each key. The others wait in the queue of their key.
pub(super) struct FairLock<T> {
    value: Arc<Mutex<T>>,
    /// Only keys with a waiting caller.
    queues: parking_lot::Mutex<HashMap<Box<str>, Queue>>,
}

#[derive(Default)]
struct Queue {
    head: Arc<Mutex<()>>,
    callers: usize,
}

/// Removes a caller from the queue of its key, also if it is cancelled.
struct Caller<'l, T> {
    lock: &'l FairLock<T>,
    key: &'l str,
}

impl<T> FairLock<T> {
    pub fn new(value: T) -> Self {
        Self { value: Arc::new(Mutex::new(value)), queues: parking_lot::Mutex::default() }
    }

    /// Waits without a key. Only tasks of which a shard has few may use this, or they would fill
    /// the queue.
    pub async fn lock(&self) -> MutexGuard<'_, T> {
        self.value.lock().await
    }

    /// Waits for earlier callers with this key, and then for at most one caller of each other key.
    pub async fn lock_for(&self, key: &str) -> OwnedMutexGuard<T> {
        if let Ok(guard) = Arc::clone(&self.value).try_lock_owned() {
            return guard;
        }

        let head = {
            let mut queues = self.queues.lock();
            let queue = queues.entry(key.into()).or_default();
            queue.callers += 1;
            Arc::clone(&queue.head)
        };

        let _caller = Caller { lock: self, key };
        let _head = head.lock().await;
        Arc::clone(&self.value).lock_owned().await
    }
}

impl<T> Drop for Caller<'_, T> {
    fn drop(&mut self) {
        let mut queues = self.lock.queues.lock();
        let Some(queue) = queues.get_mut(self.key) else { return };
        queue.callers -= 1;
        if queue.callers == 0 {
            queues.remove(self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::FairLock;

    #[tokio::test]
    async fn a_key_waits_for_one_caller_of_a_crowded_key() {
        let lock = &FairLock::new(Vec::new());
        let held = lock.lock().await;
        let callers = [("crowd", 1), ("crowd", 2), ("crowd", 3), ("other", 4), ("crowd", 5)];
        let mut callers = join_all(
            callers.map(|(key, number)| async move { lock.lock_for(key).await.push(number) }),
        );
        assert!((&mut callers).now_or_never().is_none());
        drop(held);
        callers.await;
        assert_eq!(*lock.lock().await, [1, 4, 2, 3, 5]);
        assert!(lock.queues.lock().is_empty());
    }

    #[tokio::test]
    async fn a_cancelled_caller_leaves_its_queue() {
        let lock = FairLock::new(());
        let _held = lock.lock().await;
        assert!(lock.lock_for("group").now_or_never().is_none());
        assert!(lock.queues.lock().is_empty());
    }
}
