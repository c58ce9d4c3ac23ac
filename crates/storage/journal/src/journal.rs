//! Journal handle: reserves space, submits records and stops the journal.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use chronik_types::TopicPartition;

use crate::crc::crc32c;
use crate::entry;
use crate::frame::BLOCK_BYTES;
use crate::free_space::{DiskResource, FullDisk};
use crate::shared::{JournalShared, RunState, SubmissionContent};
use crate::{
    BulkBudget, JournalCompression, JournalRecord, JournalStats, LogId, Reservation, ReserveError,
    WriteClass,
};

/// Handle of a running journal. Clones share the journal.
#[derive(Clone)]
pub struct Journal {
    pub(crate) shared: Arc<JournalShared>,
}

impl Journal {
    /// The number of the last group that is durable.
    #[must_use]
    pub fn last_durable_group(&self) -> u64 {
        self.shared.last_durable_group.load(Ordering::Acquire)
    }

    /// Reserves space for records with `bytes` of batches.
    ///
    /// # Errors
    ///
    /// See [`ReserveError`]. After [`DurableSink::space_freed`](crate::DurableSink::space_freed)
    /// the caller can retry.
    pub fn try_reserve(
        &self,
        class: WriteClass,
        bytes: usize,
    ) -> Result<Reservation, ReserveError> {
        self.check_free_space(class);
        self.try_reserve_without_io(class, bytes)
    }

    /// Like [`Self::try_reserve`], but with the free space of the last [`Self::check_free_space`]: for a caller with a lock.
    ///
    /// # Errors
    ///
    /// See [`ReserveError`].
    pub fn try_reserve_without_io(
        &self,
        class: WriteClass,
        bytes: usize,
    ) -> Result<Reservation, ReserveError> {
        self.shared.try_reserve(class, bytes)
    }

    /// Measures the free space of the disks, if this class depends on it and the last value is old.
    pub fn check_free_space(&self, class: WriteClass) {
        if class != WriteClass::Metadata {
            self.shared.check_free_space();
        }
    }

    /// The first directory, of the journal or of the data, whose filesystem has less than `bytes` free. If a
    /// filesystem does not report its free space, there is no limit.
    #[must_use]
    pub fn dir_with_less_free(&self, bytes: u64) -> Option<PathBuf> {
        self.shared.dir_with_less_free(bytes)
    }

    /// The first directory, of the journal or of the data, whose filesystem is below the floor of its bytes or inodes.
    /// Of the resource that it has `lacked` so far, it needs a quarter more.
    #[must_use]
    pub fn full_disk(&self, lacked: Option<DiskResource>) -> Option<FullDisk> {
        self.shared.full_disk(lacked)
    }

    /// Ignores the free space of a directory to which no more records of this journal are flushed.
    pub fn forget_data_dir(&self, dir: &Path) {
        self.shared.data_dirs.lock().retain(|other| other != dir);
    }

    /// Reserves space for a flush record, a drop, or a record that must precede them. A full journal
    /// accepts these records, because they free its files.
    ///
    /// # Errors
    ///
    /// [`ReserveError::TooLarge`] and [`ReserveError::Stopped`].
    pub fn reserve_for_reclaim(&self, bytes: usize) -> Result<Reservation, ReserveError> {
        self.shared.reserve_for_reclaim(bytes)
    }

    /// Assigns an id to a new replica of `partition`.
    #[must_use]
    pub fn new_log(&self, partition: TopicPartition) -> LogId {
        self.shared.table.lock().new_log(partition)
    }

    /// The number of logs that have an id and have not been dropped.
    #[must_use]
    pub fn log_count(&self) -> usize {
        self.shared.table.lock().log_count()
    }

    /// Queues records of one log, in order, as one unit: they become durable in one group. Returns
    /// a ticket; tickets increase. Never fails: after the journal has stopped, new submissions are
    /// never reported durable.
    ///
    /// Records of one log become durable in the order of their submission, unless only some of them have the class
    /// `Metadata`. No record must follow its drop, which discards the records that wait for the bulk budget.
    ///
    /// # Panics
    ///
    /// When the records are larger than their limit, or a batch without a CRC is larger
    /// than 4 GiB: no reservation is granted for such records.
    pub fn submit(
        &self,
        reservation: Reservation,
        class: WriteClass,
        log: LogId,
        mut records: Vec<JournalRecord>,
    ) -> u64 {
        let mut bytes = 0;
        for record in &mut records {
            bytes += entry::entry_bytes(record) + entry::payload_bytes(record);
            // Computed on the submitting threads, because the writer is a single thread.
            if let JournalRecord::Append { batch, crc, .. } = record {
                crc.get_or_insert_with(|| crc32c(batch));
            }
        }
        assert!(
            bytes as u64 <= self.shared.submission_bytes_max(),
            "a submission of {bytes} bytes is too large for the journal"
        );
        let compressed = self.compress(&records);
        let content = SubmissionContent::Records { records, compressed };
        self.shared.submit(class, log, content, reservation.into_cost())
    }

    /// The compressed payload of each record; empty unless the journal compresses now.
    fn compress(&self, records: &[JournalRecord]) -> Vec<Option<Bytes>> {
        let is_wanted =
            self.is_saturated() || self.shared.options.compression == JournalCompression::Always;
        if !is_wanted {
            return Vec::new();
        }
        records.iter().map(|record| self.shared.compressor.compress(record)).collect()
    }

    /// Whether the last groups have waited, because the disk is at its limit of bytes per second.
    #[must_use]
    pub fn is_saturated(&self) -> bool {
        self.shared.is_saturated.load(Ordering::Relaxed)
    }

    /// The maximum bytes of batches in one submission, and so in one reservation.
    #[must_use]
    pub fn batch_bytes_max(&self) -> usize {
        let bytes = self.shared.submission_bytes_max().saturating_sub(u64::from(BLOCK_BYTES));
        usize::try_from(bytes).unwrap_or(usize::MAX)
    }

    /// Queues a vote. It keeps its order relative to the records of the metadata log.
    pub fn save_vote(&self, vote: Bytes) -> u64 {
        let content = SubmissionContent::Vote(vote);
        self.shared.submit(WriteClass::Metadata, LogId::JOURNAL, content, 0)
    }

    /// Causes a group, also without records, whose time shows how fast the disk is.
    ///
    /// # Errors
    ///
    /// See [`ReserveError`].
    pub fn probe(&self) -> Result<(), ReserveError> {
        let cost = self.try_reserve_without_io(WriteClass::Replica, 0)?.into_cost();
        self.shared.submit(WriteClass::Metadata, LogId::JOURNAL, SubmissionContent::Probe, cost);
        Ok(())
    }

    /// The budget for all bulk writes of the volume.
    #[must_use]
    pub fn bulk_budget(&self) -> &Arc<BulkBudget> {
        &self.shared.bulk
    }

    /// The oldest file that cannot be recycled, and the logs with unflushed records in it.
    #[must_use]
    pub fn oldest_unrecyclable(&self) -> Option<(u64, Vec<LogId>)> {
        let live: Vec<u64> = self.shared.live.lock().iter().copied().collect();
        let table = self.shared.table.lock();
        let file = live.into_iter().find(|file| table.has_unflushed(*file))?;
        Some((file, table.unflushed(file)))
    }

    /// The newest of the files that must be recycled to bring the journal down to half of its size; `None` if it has
    /// no more than that.
    #[must_use]
    pub fn last_excess_file(&self) -> Option<u64> {
        let used = self.shared.queue.lock().used;
        let mut excess = used.saturating_sub(self.shared.options.max_bytes / 2);
        if excess == 0 {
            return None;
        }

        let oldest = *self.shared.live.lock().front()?;
        let files = self.shared.recovered.lock();
        let mut live = files.iter().filter(|file| file.sequence >= oldest);
        let last = live.find(|file| {
            excess = excess.saturating_sub(file.bytes.into());
            excess == 0
        });
        last.map(|file| file.sequence)
    }

    /// Counters and fill level.
    #[must_use]
    pub fn stats(&self) -> JournalStats {
        let (used_bytes, queue_bytes) = {
            let queue = self.shared.queue.lock();
            (queue.used, queue.reserved)
        };
        JournalStats { used_bytes, queue_bytes, ..*self.shared.stats.lock() }
    }

    /// The bytes of all reservations, and of the submissions that are not written yet.
    #[must_use]
    pub fn reserved_bytes(&self) -> u64 {
        self.shared.queue.lock().reserved
    }

    /// Whether a write has failed for lack of space, and is being retried.
    #[must_use]
    pub fn is_waiting_for_space(&self) -> bool {
        self.shared.queue.lock().waiting_for_space
    }

    /// Writes all queued records, seals the journal and joins its threads. Later calls do nothing.
    /// Without threads, the steps of the [`JournalWriter`](crate::JournalWriter) do this work. The
    /// sink must not call it.
    pub fn shutdown(&self) {
        {
            let mut queue = self.shared.queue.lock();
            if queue.state == RunState::Running {
                queue.state = RunState::Stopping;
            }
            queue.writer_asleep = false;
            if let Some(writer) = &queue.writer_waker {
                writer.wake_by_ref();
            }
        }
        let threads = std::mem::take(&mut *self.shared.threads.lock());
        for thread in threads {
            // A thread that panicked has nothing left to write.
            let _ = thread.join();
        }
        #[cfg(chronik_sim)]
        crate::simulated::run_to_stop(&self.shared.simulated_writer.lock());
    }
}
