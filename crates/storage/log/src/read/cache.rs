//! Cache of flushed batches, for readers near the end of a log.
//!
//! **Invariants**: batches are dropped in the order in which they were flushed. Unflushed batches
//! are never dropped.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use chronik_types::Offset;
use parking_lot::Mutex;

use crate::log::Log;

struct CacheEntry {
    log: Arc<Log>,
    /// The entry covers batches below this offset.
    end: Offset,
    bytes: usize,
}

#[derive(Default)]
struct CacheEntries {
    queue: VecDeque<CacheEntry>,
    bytes: usize,
}

/// The cache of flushed batches.
pub(crate) struct BatchCache {
    bytes_max: usize,
    entries: Mutex<CacheEntries>,
}

impl BatchCache {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, entries: Mutex::default() }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.entries.lock().bytes
    }

    /// Removes the entries of deleted logs, which would keep them in memory.
    pub(crate) fn forget<'l>(&self, logs: impl Iterator<Item = &'l Arc<Log>>) {
        let logs: HashSet<_> = logs.map(Arc::as_ptr).collect();
        if logs.is_empty() {
            return;
        }
        let CacheEntries { queue, bytes } = &mut *self.entries.lock();
        queue.retain(|entry| !logs.contains(&Arc::as_ptr(&entry.log)));
        queue.shrink_to(2 * queue.len());
        *bytes = queue.iter().map(|entry| entry.bytes).sum();
    }

    /// Adds `bytes` of batches up to `end`, which have been flushed and are still in memory.
    pub(crate) fn add(&self, log: &Arc<Log>, end: Offset, bytes: usize) {
        let mut dropped = Vec::new();
        {
            let mut entries = self.entries.lock();
            entries.bytes = entries.bytes.saturating_add(bytes);
            entries.queue.push_back(CacheEntry { log: Arc::clone(log), end, bytes });
            while entries.bytes > self.bytes_max {
                let Some(oldest) = entries.queue.pop_front() else { break };
                entries.bytes = entries.bytes.saturating_sub(oldest.bytes);
                dropped.push(oldest);
            }
        }
        for CacheEntry { log, end, .. } in dropped {
            let mut state = log.lock();
            let flushed_end = state.flushed_end();
            if let Some(written) = &mut state.written {
                written.tail.drop_below(end.min(flushed_end));
            }
        }
    }
}
