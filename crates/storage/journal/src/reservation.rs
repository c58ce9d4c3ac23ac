//! Admission: reservations of journal space, with a limit for each class of writes.

use std::sync::Arc;

use crate::JournalOptions;
use crate::frame::BLOCK_BYTES;
use crate::shared::{JournalShared, RunState, SubmissionQueue};

/// Upper bound for the bytes of a submission without its batches: frame, mapping and entries.
const OVERHEAD_BYTES: u64 = 512;

/// Class of writes. The writer drains the metadata log first and serves the other logs round-robin.
/// All classes except `Client` and `Bulk` can use the reserve of the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WriteClass {
    /// The metadata log, flush records and drops. Drained first. Its limit is `reserve_bytes`
    /// beyond `max_bytes`.
    Metadata,
    /// Internal topics.
    Internal,
    /// Records that the leader on another broker has already accepted. They must not wait for
    /// writes of this broker's clients, because in-sync sets would shrink under load.
    Replica,
    /// All other writes.
    Client,
    /// Appends of the topics that write most. All other logs come first; see [`BulkBudget`](crate::BulkBudget).
    Bulk,
}

/// Reason why a reservation was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReserveError {
    /// The journal's files are full until older data is flushed. Temporary.
    #[error("the journal is full until older data is flushed; see journal.max.bytes")]
    JournalFull,
    /// The filesystem's free bytes or inodes are below their floor, or a write waits for space. Temporary.
    #[error("the disk is full")]
    DiskFull,
    /// Larger than [`crate::submission_bytes_max`]. Permanent.
    #[error("larger than a quarter of the journal; see journal.max.bytes")]
    TooLarge,
    /// The journal has stopped. Permanent.
    #[error("the journal has stopped")]
    Stopped,
}

/// Journal space granted to its owner. Dropping it releases the space; a submission consumes it.
pub struct Reservation {
    shared: Arc<JournalShared>,
    cost: u64,
}

impl Reservation {
    /// Bytes left in the reservation.
    #[must_use]
    pub fn bytes(&self) -> usize {
        usize::try_from(self.cost).unwrap_or(usize::MAX)
    }

    /// Splits off a part for `bytes` of batches, or the rest if that is less, so that one admission
    /// can cover several submissions.
    #[must_use]
    pub fn split(&mut self, bytes: usize) -> Self {
        let part = cost(bytes).min(self.cost);
        self.cost -= part;
        Self { shared: Arc::clone(&self.shared), cost: part }
    }

    /// Transfers the reserved bytes to a submission; the writer releases them after writing it.
    pub fn into_cost(mut self) -> u64 {
        std::mem::take(&mut self.cost)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if self.cost > 0 {
            let mut queue = self.shared.queue.lock();
            queue.reserved = queue.reserved.saturating_sub(self.cost);
        }
    }
}

impl JournalShared {
    pub fn try_reserve(
        self: &Arc<Self>,
        class: WriteClass,
        bytes: usize,
    ) -> Result<Reservation, ReserveError> {
        self.reserve(bytes, |queue, cost| self.check_capacity(class, queue, cost))
    }

    /// Reserves without a limit, because records that free files must fit in a full journal. The
    /// caller limits their number.
    pub fn reserve_for_reclaim(
        self: &Arc<Self>,
        bytes: usize,
    ) -> Result<Reservation, ReserveError> {
        self.reserve(bytes, |_, _| Ok(()))
    }

    fn reserve(
        self: &Arc<Self>,
        bytes: usize,
        check: impl FnOnce(&SubmissionQueue, u64) -> Result<(), ReserveError>,
    ) -> Result<Reservation, ReserveError> {
        let cost = cost(bytes);
        let mut queue = self.queue.lock();
        if queue.state != RunState::Running {
            return Err(ReserveError::Stopped);
        }
        if cost > self.submission_bytes_max() {
            return Err(ReserveError::TooLarge);
        }
        if let Err(error) = check(&queue, cost) {
            queue.reservation_refused = true;
            return Err(error);
        }
        queue.reserved = queue.reserved.saturating_add(cost);
        Ok(Reservation { shared: Arc::clone(self), cost })
    }

    fn check_capacity(
        &self,
        class: WriteClass,
        queue: &SubmissionQueue,
        cost: u64,
    ) -> Result<(), ReserveError> {
        if class != WriteClass::Metadata && (queue.waiting_for_space || queue.disk_low) {
            // Internal topics may use the last free bytes, until a write waits for space.
            let is_internal = class == WriteClass::Internal;
            if !is_internal || queue.waiting_for_space {
                return Err(ReserveError::DiskFull);
            }
        }
        let needed = queue.used.saturating_add(queue.reserved).saturating_add(cost);
        if needed > self.bytes_max(class) { Err(ReserveError::JournalFull) } else { Ok(()) }
    }

    /// Bytes of live files that this class may fill.
    fn bytes_max(&self, class: WriteClass) -> u64 {
        let JournalOptions { max_bytes, reserve_bytes, .. } = self.options;
        match class {
            WriteClass::Metadata => max_bytes.saturating_add(reserve_bytes),
            WriteClass::Internal => max_bytes.saturating_sub(reserve_bytes / 4),
            WriteClass::Replica => max_bytes.saturating_sub(reserve_bytes / 2),
            WriteClass::Client | WriteClass::Bulk => max_bytes.saturating_sub(reserve_bytes),
        }
    }

    /// The size limit of a submission.
    pub fn submission_bytes_max(&self) -> u64 {
        crate::submission_bytes_max(self.options.max_bytes)
    }
}

fn cost(bytes: usize) -> u64 {
    (bytes as u64).saturating_add(OVERHEAD_BYTES).next_multiple_of(u64::from(BLOCK_BYTES))
}
