//! Backpressure on a volume with light writes: heavy topics wait first, so that memory remains for the others.
//!
//! ```text
//! memory for unflushed records:  3/4              13/16               1              5/4
//! from here on wait:             heavy producers  their replication   all producers  all replication
//! ```
//!
//! A heavy producer also waits while its log has a long queue for the disk. Otherwise its whole buffer would arrive in
//! one burst, and light records would wait behind that on their way to the followers.
//!
//! **Not here:** the queues (`append::admission`), the rate of the disk (`BulkBudget` of `chronik-journal`).

use std::time::Duration;

use chronik_journal::WriteClass;
use chronik_types::Monotonic;

use crate::append::admission::AppendPermit;
use crate::append::heavy_topics::Source;
use crate::error::AdmitError;
use crate::log::Log;

/// After this time, a heavy producer waits like any other. Many light topics could otherwise keep it out for good.
const HEAVY_WAIT_MAX: Duration = Duration::from_secs(2);
/// The queue of a heavy log for a shared disk, in pieces of bulk writes.
const QUEUED_PIECES_MAX: usize = 8;
/// A step of a backlog has this many pieces, so that its sync takes a small part of its time.
const STEP_PIECES: usize = 2;
const STEP_BYTES_MIN: usize = 512 << 10;
const STEP_BYTES_MAX: usize = 16 << 20;

impl Log {
    /// Reserves append capacity for `bytes` of a client's batches.
    ///
    /// # Errors
    /// See [`AdmitError`]. Nothing has been written in this case.
    pub async fn admit_client(
        &self,
        bytes: usize,
        deadline: Monotonic,
    ) -> Result<AppendPermit, AdmitError> {
        let volume = self.volume();
        if !self.has_long_queue()
            && let Some(permit) = volume.try_admit(WriteClass::Bulk, bytes)
        {
            return Ok(permit);
        }

        // Boxed, so that this rare path does not enlarge the state of each request.
        let admitted = Box::pin(async {
            if self.gives_way() {
                let wait = deadline.since(self.shared.env.clock.monotonic()).min(HEAVY_WAIT_MAX);
                match tokio::time::timeout(wait, self.admit_heavy(bytes, deadline)).await {
                    Err(_) | Ok(Err(AdmitError::TimedOut)) => {}
                    Ok(result) => return result,
                }
            }
            volume.admit(WriteClass::Client, bytes, deadline).await
        });
        volume.unless_offline(admitted).await.unwrap_or(Err(AdmitError::Offline))
    }

    async fn admit_heavy(
        &self,
        bytes: usize,
        deadline: Monotonic,
    ) -> Result<AppendPermit, AdmitError> {
        loop {
            let progress = self.shared.progress.notified();
            if !self.has_long_queue() {
                return self.volume().admit(WriteClass::Bulk, bytes, deadline).await;
            }
            progress.await;
        }
    }

    fn has_long_queue(&self) -> bool {
        let budget = self.shared.journal.bulk_budget();
        if !budget.is_shared() {
            return false;
        }

        let piece = budget.piece_bytes();
        let state = self.lock();
        state.written.as_ref().is_some_and(|written| {
            let durable = state.offsets.durable();
            let unsynced = written.tail.bytes(durable, state.offsets.end());
            // Cached appends wait on purpose until they are enough for a write. Only further ones are a queue.
            let cached = written.tail.bytes(durable, state.offsets.acknowledged());
            unsynced > piece * QUEUED_PIECES_MAX + cached.min(self.shared.early_write_bytes())
        })
    }

    /// The bytes of old records that a follower copies before it waits for their sync.
    #[must_use]
    pub fn backlog_step_bytes(&self) -> usize {
        // Each step of an excluded disk takes seconds, and writes can be refused until it has caught up.
        let budget = self.shared.journal.bulk_budget();
        if budget.is_excluded() {
            return STEP_BYTES_MAX;
        }
        (budget.piece_bytes() * STEP_PIECES).clamp(STEP_BYTES_MIN, STEP_BYTES_MAX)
    }

    /// Whether the leader should send no further records of this log for now. All partitions of a leader share one
    /// stream, which stops for all of them when the memory is full.
    #[must_use]
    pub fn needs_replication_pause(&self) -> bool {
        let admission = &self.shared.admission;
        admission.used() > admission.bytes_max() / 16 * 13 && self.gives_way()
    }

    fn gives_way(&self) -> bool {
        let now = self.shared.env.clock.monotonic();
        let source = Source::Topic(self.partition.topic_id);
        self.shared.journal.bulk_budget().is_shared()
            && self.shared.heavy_topics.lock().is_heavy(now, source)
    }

    /// Counts an append, and returns whether it is a bulk write. Those of coordinators and the metadata never are.
    pub(crate) fn count_append(&self, permit: &AppendPermit, bytes: usize) -> bool {
        if self.class != WriteClass::Client {
            return false;
        }

        let topic = Source::Topic(self.partition.topic_id);
        let source = if permit.is_for_backlog() { Source::Backlog } else { topic };
        let now = self.shared.env.clock.monotonic();
        self.shared.heavy_topics.lock().add(now, source, bytes)
    }
}
