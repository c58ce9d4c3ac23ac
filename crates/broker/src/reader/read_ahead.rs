//! Read-ahead: while a consumer receives records from a segment, the broker reads its next ones.
//!
//! A client has one Fetch request in flight, so the disk would otherwise be idle until its next request.
//!
//! **Invariants**
//! - Records are used at most once, and only for a request that could have read them itself.
//! - Unused records are dropped after a time. Without free memory there is no read-ahead.

use std::sync::Arc;
use std::time::Duration;

use chronik_log::{FetchedBatches, Log, LogRead, ReadKey, ReadLimit, SegmentRead};
use chronik_types::Offset;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use crate::reader::SegmentReads;

/// The memory for all clients.
const BYTES_MAX: usize = 64 << 20;
/// The smallest reservation, which limits the number of reads.
const RESERVED_BYTES_MIN: usize = 128 << 10;
/// The time for which records wait for their request.
const KEEP_TIME: Duration = Duration::from_secs(10);

/// See the module.
pub(crate) struct ReadAhead {
    memory: Arc<Semaphore>,
    keep_time: Duration,
    reads: Mutex<Vec<StartedRead>>,
}

/// A task that reads records and keeps them.
struct StartedRead {
    key: ReadKey,
    /// Asks for the records. Closed if the task has ended.
    request: oneshot::Sender<oneshot::Sender<FetchedBatches>>,
}

impl Default for ReadAhead {
    fn default() -> Self {
        Self::new(BYTES_MAX, KEEP_TIME)
    }
}

impl ReadAhead {
    pub fn new(bytes_max: usize, keep_time: Duration) -> Self {
        Self { memory: Arc::new(Semaphore::new(bytes_max)), keep_time, reads: Mutex::default() }
    }

    /// Starts to read the records at `from`, if they are in a segment.
    pub(super) fn start(
        &self,
        segments: &SegmentReads,
        log: &Arc<Log>,
        from: Offset,
        limit: ReadLimit,
    ) {
        let limit = ReadLimit { at_least_one: false, ..limit };
        let Ok(LogRead::Segment(read)) = log.read(from, limit) else { return };
        let Ok(bytes) = u32::try_from(limit.max_bytes.max(RESERVED_BYTES_MIN)) else { return };
        let Ok(reserved) = Arc::clone(&self.memory).try_acquire_many_owned(bytes) else { return };
        let mut reads = self.reads.lock();
        reads.retain(|started| !started.request.is_closed());
        if reads.iter().any(|started| started.key.can_replace(&read)) {
            return;
        }
        let (request, requested) = oneshot::channel();
        reads.push(StartedRead { key: read.key(), request });
        let (segments, keep_time) = (segments.clone(), self.keep_time);
        tokio::spawn(async move {
            let _reserved = reserved;
            let fetched = segments.read(read).await;
            // Otherwise the request reads by itself, and reports an error or returns a batch beyond the limit.
            if let Ok(fetched) = fetched
                && !fetched.chunks.is_empty()
                && let Ok(Ok(response)) = timeout(keep_time, requested).await
            {
                let _ = response.send(fetched);
            }
        });
    }

    /// The records for `read`, if a read of them was started. Waits for its end.
    pub async fn take(&self, read: &SegmentRead) -> Option<FetchedBatches> {
        let started = {
            let mut reads = self.reads.lock();
            let position = reads.iter().position(|started| started.key.can_replace(read))?;
            reads.swap_remove(position)
        };
        let (response, records) = oneshot::channel();
        started.request.send(response).ok()?;
        records.await.ok()
    }
}
