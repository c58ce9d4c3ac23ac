//! Memory of records that are read from segments for Fetch responses.
//!
//! **Invariants**
//! - The memory of a read is reserved until the client has received the records, or has disconnected.
//! - A read never waits for memory. Without enough of it, the response is short, so that each client makes progress.
//!   Only its first partition has records then, or the memory would grow with the number of partitions.

use std::sync::Arc;

use bytes::Bytes;
use chronik_log::{FetchedBatches, ReadError, ReadLimit, SegmentRead};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The size of a read without a reservation.
const SHORT_READ_BYTES: usize = 64 << 10;

/// See the module.
pub(crate) struct FetchMemory(Arc<Semaphore>);

impl FetchMemory {
    pub fn new(bytes_max: usize) -> Self {
        Self(Arc::new(Semaphore::new(bytes_max)))
    }

    /// Runs a read, which can be shortened.
    pub async fn read(
        &self,
        mut read: SegmentRead,
        mut limit: ReadLimit,
        run: impl AsyncFnOnce(SegmentRead) -> Result<FetchedBatches, ReadError>,
    ) -> Result<FetchedBatches, ReadError> {
        let reserved = self.reserve_or_shorten(&mut limit);
        read.limit_to(limit.max_bytes);
        let mut fetched = run(read).await?;
        if let Some(reserved) = reserved {
            charge(&mut fetched, reserved);
        }
        Ok(fetched)
    }

    pub(super) fn reserve_or_shorten(&self, limit: &mut ReadLimit) -> Option<OwnedSemaphorePermit> {
        let reserved = self.reserve(limit.max_bytes);
        if reserved.is_none() {
            limit.max_bytes =
                if limit.at_least_one { SHORT_READ_BYTES.min(limit.max_bytes) } else { 0 };
        }
        reserved
    }

    fn reserve(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.0).try_acquire_many_owned(u32::try_from(bytes).ok()?).ok()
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
    use chronik_types::Offset;

    use super::*;

    #[test]
    fn without_memory_only_the_first_partition_is_read() {
        let memory = FetchMemory::new(1);
        for (at_least_one, bytes) in [(true, SHORT_READ_BYTES), (false, 0)] {
            let mut limit = ReadLimit { max_bytes: 1 << 20, end: Offset(1), at_least_one };
            assert!(memory.reserve_or_shorten(&mut limit).is_none());
            assert_eq!(limit.max_bytes, bytes);
        }
    }

    #[test]
    fn memory_is_reserved_until_the_records_are_dropped() {
        const BYTES_MAX: usize = 1 << 20;
        let memory = FetchMemory::new(BYTES_MAX);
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
        assert_eq!(memory.0.available_permits(), BYTES_MAX - 6);
        assert!(memory.reserve(BYTES_MAX).is_none());
        let sent = fetched.chunks.pop();
        drop(fetched);
        assert_eq!(memory.0.available_permits(), BYTES_MAX - 6);
        drop(sent);
        assert_eq!(memory.0.available_permits(), BYTES_MAX);
    }
}
