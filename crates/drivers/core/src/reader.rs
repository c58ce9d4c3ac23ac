//! Log reader: the one path on which Fetch, features, replication and coordinators read from partition logs.
//!
//! ```text
//! read ─┬─► tail (memory)
//!       └─► segment ─► [clients: memory budget] ─► blocking pool
//! below the local start ─► remote ─► older records of a feature
//! ```

pub mod epoch;
pub mod isolation;
mod memory;
pub mod remote;
pub mod timestamp;

use std::sync::Arc;

use chronik_env::Clock;
use chronik_log::{FetchedBatches, Log, LogRead, ReadError, ReadLimit, SegmentRead, Visibility};
use chronik_types::Offset;
use tokio::sync::Semaphore;

use crate::reader::memory::FetchMemory;

/// Reads logs within the node's limits for concurrent segment reads and for the memory of responses.
pub struct LogReader {
    segments: SegmentReads,
    memory: FetchMemory,
}

/// The place from which records were read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    Memory,
    Segment,
}

impl LogReader {
    /// `fetch_bytes_max` is the memory for the records of all clients. `segment_reads` can run at once.
    pub fn new(fetch_bytes_max: usize, segment_reads: usize, clock: Arc<dyn Clock>) -> Self {
        Self {
            segments: SegmentReads(Semaphore::new(segment_reads)),
            memory: FetchMemory::new(fetch_bytes_max, clock),
        }
    }

    /// Reads records for this node or another one.
    pub async fn read(
        &self,
        log: &Arc<Log>,
        visibility: Visibility,
        from: Offset,
        limit: ReadLimit,
    ) -> Result<(FetchedBatches, Source), ReadError> {
        Ok(match log.read_visible(visibility, from, limit)? {
            LogRead::Memory(fetched) => (fetched, Source::Memory),
            LogRead::Segment(read) => (self.segments.read(read).await?, Source::Segment),
        })
    }

    /// Reads records for a client. Without enough memory, the result is shorter than `limit`.
    pub async fn read_for_client(
        &self,
        log: &Arc<Log>,
        visibility: Visibility,
        from: Offset,
        limit: ReadLimit,
    ) -> Result<(FetchedBatches, Source), ReadError> {
        Ok(match log.read_visible(visibility, from, limit)? {
            LogRead::Memory(fetched) => (fetched, Source::Memory),
            LogRead::Segment(read) => {
                let run = |limit| self.segments.read(read.with_limit(limit));
                let fetched = self.memory.read(limit, log.config().max_message_bytes, run).await?;
                (fetched, Source::Segment)
            }
        })
    }

    /// Runs a function that reads the files of a log on the blocking pool.
    pub async fn run<T: Send + 'static>(&self, read: impl FnOnce() -> T + Send + 'static) -> T {
        self.segments.run(read).await
    }
}

/// Runs reads on the blocking pool, a limited number at a time.
struct SegmentReads(Semaphore);

impl SegmentReads {
    async fn read(&self, read: SegmentRead) -> Result<FetchedBatches, ReadError> {
        // Reads that hang must not keep those of other volumes from their turn.
        let volume = read.volume().clone();
        volume.read_unless_offline(self.run(move || read.run())).await
    }

    async fn run<T: Send + 'static>(&self, read: impl FnOnce() -> T + Send + 'static) -> T {
        let _permit = self.0.acquire().await;
        chronik_env::blocking(read).await
    }
}
