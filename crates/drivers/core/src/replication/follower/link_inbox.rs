//! Inbox of a link to a leader: the partitions that the link must check.
//!
//! **Invariants**: an inbox contains partitions, not events. When the link empties the inbox, it reads
//! the current committed image and the current logs.

use std::collections::{BTreeSet, VecDeque};

use chronik_types::{BrokerId, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The partitions that the link to one leader must check next.
pub struct LinkInbox {
    pub leader: BrokerId,
    pending: Mutex<PendingPartitions>,
    wake: Notify,
}

/// The partitions that were added since the link last emptied its inbox.
#[derive(Default)]
struct PendingPartitions {
    /// The partitions that changed in the committed image, the urgent ones first.
    changed: VecDeque<TopicPartition>,
    /// The partitions whose durable end offsets advanced.
    durable: BTreeSet<TopicPartition>,
}

impl LinkInbox {
    pub fn new(leader: BrokerId) -> Self {
        Self { leader, pending: Mutex::default(), wake: Notify::new() }
    }

    /// These partitions changed in the committed image.
    pub fn on_changed(&self, partitions: impl IntoIterator<Item = TopicPartition>) {
        self.pending.lock().changed.extend(partitions);
        self.wake.notify_one();
    }

    /// The durable end offset of this partition advanced.
    pub fn on_durable(&self, tp: TopicPartition) {
        self.pending.lock().durable.insert(tp);
        self.wake.notify_one();
    }

    pub fn take_durable(&self) -> BTreeSet<TopicPartition> {
        std::mem::take(&mut self.pending.lock().durable)
    }

    pub fn has_changed(&self) -> bool {
        !self.pending.lock().changed.is_empty()
    }

    /// Removes and returns up to `max` changed partitions.
    pub fn take_changed(&self, max: usize) -> BTreeSet<TopicPartition> {
        take_front(&mut self.pending.lock().changed, max).into_iter().collect()
    }

    /// Waits until partitions were added.
    pub async fn woken(&self) {
        self.wake.notified().await;
    }
}

/// Removes and returns up to `max` elements. A queue that becomes empty releases its memory.
pub(super) fn take_front<T>(queue: &mut VecDeque<T>, max: usize) -> VecDeque<T> {
    if queue.len() <= max { std::mem::take(queue) } else { queue.drain(..max).collect() }
}
