//! Memory of records that are read from segments for Fetch responses.
//!
//! **Invariants**
//! - The memory of a read is reserved until the client has received the records, or has disconnected.
//! - Without enough memory, the response is short, so that each client makes progress. Only its first partition has
//!   records then, or the memory would grow with the number of partitions.
//! - Only a batch that exceeds its read waits for memory. Otherwise each connection could hold one that is not counted.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_env::Clock;
use chronik_log::{FetchedBatches, ReadError, ReadLimit};
use chronik_types::Monotonic;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The size of a read without a reservation.
const SHORT_READ_BYTES: usize = 64 << 10;
/// The longest wait for the memory of a batch, and the time after it in which no read waits. So a request waits once, and
/// not for each of its partitions.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// The memory that all responses share, with one permit for each byte.
pub(crate) struct FetchMemory {
    free: Arc<Semaphore>,
    bytes_max: usize,
    timed_out: Mutex<Option<Monotonic>>,
    clock: Arc<dyn Clock>,
}

impl FetchMemory {
    pub fn new(bytes_max: usize, clock: Arc<dyn Clock>) -> Self {
        Self {
            free: Arc::new(Semaphore::new(bytes_max)),
            bytes_max,
            timed_out: Mutex::default(),
            clock,
        }
    }

    /// Runs a read, which can be shortened or empty. `batch_bytes_max` is the limit of the topic.
    pub async fn read<F: Future<Output = Result<FetchedBatches, ReadError>>>(
        &self,
        mut limit: ReadLimit,
        batch_bytes_max: usize,
        run: impl Fn(ReadLimit) -> F,
    ) -> Result<FetchedBatches, ReadError> {
        let mut reserved = self.reserve_or_shorten(&mut limit);
        let mut fetched = run(ReadLimit { at_least_one: false, ..limit }).await?;

        // The first batch can be larger than the reservation. It is then read alone, with memory of its own.
        if fetched.chunks.is_empty() && limit.at_least_one {
            drop(reserved);
            // A few stalled clients must not block a topic with a high limit.
            reserved = self.wait_for(batch_bytes_max.min(self.bytes_max / 4)).await;
            if reserved.is_some() {
                fetched = run(ReadLimit { max_bytes: 0, ..limit }).await?;
            }
        }

        if let Some(reserved) = reserved {
            charge(&mut fetched, reserved);
        }
        Ok(fetched)
    }

    /// Takes at most half of the free memory, which leaves some for other clients.
    pub(super) fn reserve_or_shorten(&self, limit: &mut ReadLimit) -> Option<OwnedSemaphorePermit> {
        let bytes = limit.max_bytes.min((self.free.available_permits() / 2).max(SHORT_READ_BYTES));
        let reserved = self.reserve(bytes);
        limit.max_bytes = match (&reserved, limit.at_least_one) {
            (Some(_), _) => bytes,
            (None, true) => SHORT_READ_BYTES.min(bytes),
            (None, false) => 0,
        };
        reserved
    }

    fn reserve(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.free).try_acquire_many_owned(u32::try_from(bytes).ok()?).ok()
    }

    async fn wait_for(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        if self.timed_out.lock().is_some_and(|at| self.clock.monotonic().since(at) < WAIT_MAX) {
            return self.reserve(bytes);
        }

        let acquired = Arc::clone(&self.free).acquire_many_owned(u32::try_from(bytes).ok()?);
        let Ok(reserved) = tokio::time::timeout(WAIT_MAX, acquired).await else {
            *self.timed_out.lock() = Some(self.clock.monotonic());
            return None;
        };
        reserved.ok()
    }
}

/// Keeps the reservation of the fetched bytes for as long as their last chunk exists.
pub(super) fn charge(fetched: &mut FetchedBatches, mut reserved: OwnedSemaphorePermit) {
    let Some(last) = fetched.chunks.last_mut() else { return };
    drop(reserved.split(reserved.num_permits().saturating_sub(fetched.bytes)));
    *last = Bytes::from_owner(Charged { bytes: std::mem::take(last), _reserved: reserved });
}

struct Charged {
    bytes: Bytes,
    _reserved: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed expectation ends the test")]
mod tests {
    use std::pin::pin;

    use chronik_env::ManualClock;
    use chronik_types::Offset;
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn without_memory_only_the_first_partition_is_read() {
        let memory = FetchMemory::new(1, Arc::new(ManualClock::default()));
        for (at_least_one, bytes) in [(true, SHORT_READ_BYTES), (false, 0)] {
            let mut limit = ReadLimit { max_bytes: 1 << 20, end: Offset(1), at_least_one };
            assert!(memory.reserve_or_shorten(&mut limit).is_none());
            assert_eq!(limit.max_bytes, bytes);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn batches_that_exceed_their_reads_stay_within_the_memory() {
        const BATCH: usize = 1 << 20;
        let memory = FetchMemory::new(4 * BATCH, Arc::new(ManualClock::default()));
        let run = |limit: ReadLimit| async move {
            let count = usize::from(limit.at_least_one || limit.max_bytes >= BATCH);
            let chunks = vec![Bytes::from_static(b"batch"); count];
            let bytes = count * BATCH;
            Ok(FetchedBatches {
                chunks,
                bytes,
                first_offset: Offset::ZERO,
                next_offset: Offset(1),
                aborted: Vec::new(),
            })
        };
        let limit = ReadLimit { max_bytes: 1_000, end: Offset(1), at_least_one: true };
        let mut responses = Vec::new();
        let mut second_wait = pin!(tokio::time::sleep(2 * WAIT_MAX));
        for _ in 0..100 {
            responses.push(memory.read(limit, BATCH, run).await.unwrap());
        }
        assert_eq!(responses.iter().map(|one| one.bytes).sum::<usize>(), 4 * BATCH);
        assert!(second_wait.as_mut().now_or_never().is_none());
        responses.clear();
        assert_eq!(memory.read(limit, BATCH, run).await.unwrap().bytes, BATCH);
    }

    #[test]
    fn memory_is_reserved_until_the_records_are_dropped() {
        const BYTES_MAX: usize = 1 << 20;
        let memory = FetchMemory::new(BYTES_MAX, Arc::new(ManualClock::default()));
        let chunks = vec![Bytes::from_static(b"one"), Bytes::from_static(b"two")];
        let mut fetched = FetchedBatches {
            chunks,
            bytes: 6,
            first_offset: Offset::ZERO,
            next_offset: Offset(2),
            aborted: Vec::new(),
        };
        charge(&mut fetched, memory.reserve(BYTES_MAX).unwrap());
        assert_eq!(fetched.chunks, ["one", "two"]);
        assert_eq!(memory.free.available_permits(), BYTES_MAX - 6);
        assert!(memory.reserve(BYTES_MAX).is_none());
        let sent = fetched.chunks.pop();
        drop(fetched);
        assert_eq!(memory.free.available_permits(), BYTES_MAX - 6);
        drop(sent);
        assert_eq!(memory.free.available_permits(), BYTES_MAX);
    }
}
