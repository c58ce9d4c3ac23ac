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
//! **Not here:** the queues (`admission`), the rate of the disk (`BulkBudget` of `chronik-journal`).

use std::time::Duration;

use chronik_journal::WriteClass;
use chronik_types::Monotonic;

use crate::admission::AppendPermit;
use crate::error::AdmitError;
use crate::heavy_topics::Source;
use crate::log::Log;

/// After this time, a heavy producer waits like any other. Many light topics could otherwise keep it out for good.
const HEAVY_WAIT_MAX: Duration = Duration::from_secs(2);
/// The queue of a heavy log for a shared disk, in pieces of bulk writes.
const QUEUED_PIECES_MAX: usize = 8;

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
        let Some(piece) = self.shared.journal.bulk_budget().piece_bytes() else { return false };
        let state = self.lock();
        state.written.as_ref().is_some_and(|written| {
            let durable = state.offsets.durable();
            let unsynced = written.tail.bytes(durable, state.offsets.end());
            // Cached appends wait on purpose until they are enough for a write. Only further ones are a queue.
            let cached = written.tail.bytes(durable, state.offsets.acknowledged());
            unsynced > piece * QUEUED_PIECES_MAX + cached.min(self.shared.early_write_bytes())
        })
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
