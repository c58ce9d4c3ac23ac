//! Waiters for the durability of metadata log entries: openraft, and the proposers of the entries.
//!
//! **Invariants**
//! - A waiter is notified when the durable end of the log, read from the log itself, covers its
//!   entry. The offset passed by the listener call can predate a truncation; it does not cover
//!   entries written afterwards.
//! - Waiters are notified in log order; the waiters of truncated entries are dropped.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use chronik_log::{Log, LogListener};
use chronik_types::Offset;
use chronik_types::internal_topics::METADATA_TOPIC;
use openraft::storage::IOFlushed;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::type_config::TypeConfig;

/// Notified when an append is durable.
pub(crate) enum Waiter {
    /// The callback of openraft for everything below the end offset.
    Raft(IOFlushed<TypeConfig>),
    /// The proposer of the entry at this offset.
    Proposer(Offset, oneshot::Sender<Offset>),
}

impl Waiter {
    fn notify(self) {
        match self {
            Self::Raft(callback) => callback.io_completed(Ok(())),
            // The proposer may have dropped the receiver.
            Self::Proposer(offset, sender) => drop(sender.send(offset)),
        }
    }
}

/// Notifies openraft and the proposers of metadata log entries when those entries are durable.
#[derive(Default)]
pub(crate) struct DurabilityWaiters {
    log: OnceLock<Weak<Log>>,
    /// Whether the log does not exist on disk yet.
    is_new: AtomicBool,
    /// Ordered by the end offset that must be durable.
    waiters: Mutex<VecDeque<(Offset, Waiter)>>,
}

impl DurabilityWaiters {
    /// Sets the log; called once, before the first append.
    pub fn set_log(&self, log: &Arc<Log>) {
        // A second call would pass the same log.
        let _ = self.log.set(Arc::downgrade(log));
        if log.end() == Offset::ZERO {
            self.is_new.store(true, Ordering::Relaxed);
        } else {
            tracing::info!("Metadata WAL opened (topic='{METADATA_TOPIC}', partition=0)");
        }
    }

    /// Registers waiters, ordered by the end offset that must be durable. Called before the append,
    /// because entries can become durable before it returns.
    pub fn register(&self, waiters: Vec<(Offset, Waiter)>) {
        self.waiters.lock().extend(waiters);
    }

    /// Drops the waiters of entries from `end` on.
    pub fn truncate(&self, end: Offset) {
        self.waiters.lock().retain(|(at, _)| *at <= end);
    }

    fn next_ready(&self, log: &Log) -> Option<Waiter> {
        let mut waiters = self.waiters.lock();
        let (end, _) = waiters.front()?;
        // Read while the waiter is in the queue: a rewritten entry registers its waiter after the
        // truncation, which has reset the durable end of the log.
        if *end > log.durable_end() {
            return None;
        }
        waiters.pop_front().map(|(_, waiter)| waiter)
    }
}

impl LogListener for DurabilityWaiters {
    fn on_durable(&self, _durable_end: Offset) {
        let Some(log) = self.log.get().and_then(Weak::upgrade) else { return };
        if self.is_new.load(Ordering::Relaxed) && log.durable_end() > Offset::ZERO {
            self.is_new.store(false, Ordering::Relaxed);
            tracing::info!("Metadata WAL created (topic='{METADATA_TOPIC}', partition=0)");
        }
        while let Some(waiter) = self.next_ready(&log) {
            waiter.notify();
        }
    }
}
