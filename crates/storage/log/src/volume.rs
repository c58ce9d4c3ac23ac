//! Volume: one journal with its partition logs and its data directories.
//!
//! ```text
//! admit ─► Log::append ─► journal ─► JournalCompletions ─► listeners
//!                └─► tail ─► flush_round ─► segments ─► retention_round
//! ```
//!
//! **Invariants**
//! - Only one process uses the data directories: each is locked while the volume is open.
//! - A log that recovery found in the journal stays in the list of unopened logs, and its journal
//!   files are kept, until the log is opened, deleted or retired as orphaned.
//! - After a failed sync, nothing is written. [`Volume::stopped`] returns the reason.
//!
//! **Not here:** the volume of each log (`storage`), the schedule of flush and retention rounds (`broker`).

pub(crate) mod completions;
pub(crate) mod deletion;
pub(crate) mod dirs;
pub(crate) mod file_locks;
pub(crate) mod health;
pub(crate) mod high_watermarks;
pub(crate) mod open_files;
pub(crate) mod space;
pub(crate) mod stats;
pub(crate) mod votes;

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use chronik_env::{DiskLock, Env, LogLimit};
use chronik_journal::{
    FlushRecord, FullDisk, Journal, JournalRecord, JournalWriter, LogId, Lsn, RecoveredLog,
    Reservation, ReserveError, WriteClass,
};
use chronik_types::{Monotonic, Offset, TopicPartition};
use parking_lot::{Mutex, RwLock};
use tokio::sync::{Notify, watch};

use crate::append::admission::{Admission, AdmissionOutcome, AppendPermit};
use crate::append::direct_write::{DirectWriteQueue, WithheldAppends};
use crate::append::heavy_topics::HeavyTopics;
use crate::append::write_caching::CachedLogs;
use crate::cleanup::failures::{Cleanup, CleanupFailures, Retry};
use crate::cleanup::time::ConfirmedTime;
use crate::compaction::schedule::CompactionSchedule;
use crate::config::{LogConfig, Options};
use crate::damage::Suspects;
use crate::derived::Rebuilds;
use crate::error::{AdmitError, DiskError, LogError, OpenError, StorageStopped};
use crate::flush::dirty_logs::DirtyLogs;
use crate::flush::speed::{FlushSpeed, MemoryRange};
use crate::flush::spread::SpreadFlush;
use crate::flush::stall::FlushStall;
use crate::log::leader_epochs::LeaderEpochs;
use crate::log::offsets::Offsets;
use crate::log::{Log, LogListener, LogState, WrittenLog};
use crate::producers::verification::Verifications;
use crate::read::cache::BatchCache;
use crate::recovery;
use crate::volume::completions::JournalCompletions;
use crate::volume::deletion::Deletion;
use crate::volume::dirs::LogDirs;
use crate::volume::file_locks::FileLocks;
use crate::volume::health::VolumeHealth;
use crate::volume::high_watermarks::UnstoredHighWatermarks;
use crate::volume::open_files::OpenFiles;
use crate::volume::stats::FlushCounters;
use crate::volume::votes::VoteStore;

/// The most journal space that a record without a batch or leader epochs takes.
const SMALL_RECORD_BYTES_MAX: usize = 64;
/// The most journal space that a `FLUSHED` record takes without its leader epochs.
const FLUSH_RECORD_BYTES_MAX: usize = 96;
/// The most journal space that each leader epoch in a `FLUSHED` record takes.
pub(crate) const EPOCH_ENTRY_BYTES_MAX: usize = 16;

/// The result of the recovery of a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecoveryReport {
    /// The last run ended with a clean shutdown, or the directory is new. For information only.
    pub clean: bool,
    /// An operator skipped corrupt journal data: logs can lack acknowledged records.
    pub lossy: bool,
    /// Bytes of the journal that recovery read.
    pub replayed_bytes: u64,
    /// Logs with records in the journal or in segments.
    pub logs: usize,
}

/// The logs of a volume.
#[derive(Default)]
pub(crate) struct LogRegistry {
    pub(crate) by_id: HashMap<LogId, Arc<Log>>,
    pub(crate) open: HashMap<TopicPartition, Arc<Log>>,
    /// Logs with journal entries that have not been opened since the start.
    pub(crate) unopened: HashMap<TopicPartition, (LogId, RecoveredLog)>,
    /// Logs that have left `unopened`, and whose files are being read.
    recovering: HashSet<TopicPartition>,
    /// Logs that the journal still has, but that are deleted or belong to another volume.
    pub(crate) dropping: HashMap<TopicPartition, LogId>,
}

impl LogRegistry {
    /// Returns the memory of tables that have become much smaller.
    pub(crate) fn shrink(&mut self) {
        self.by_id.shrink_to(2 * self.by_id.len());
        self.open.shrink_to(2 * self.open.len());
        self.unopened.shrink_to(2 * self.unopened.len());
        self.dropping.shrink_to(2 * self.dropping.len());
    }

    /// Removes a deleted log from the open ones.
    pub(crate) fn close(&mut self, partition: TopicPartition) {
        self.open.remove(&partition);
        self.shrink();
    }

    /// The partitions with a log of any kind, some of them twice.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = TopicPartition> {
        let others = self.unopened.keys().chain(&self.recovering).chain(self.dropping.keys());
        self.open.keys().chain(others).copied()
    }

    /// Takes what the journal has of a log, and lists the log as recovering. `None` for a new log.
    fn begin_opening(
        &mut self,
        partition: TopicPartition,
    ) -> Result<Option<(LogId, RecoveredLog)>, LogError> {
        if self.open.contains_key(&partition) {
            return Err(LogError::AlreadyOpen(partition));
        }

        let unopened = self.unopened.remove(&partition);
        if unopened.is_some() {
            self.recovering.insert(partition);
        }
        self.shrink();
        Ok(unopened)
    }

    /// Whether the partition has a log from an earlier run that is not open yet.
    fn is_from_earlier_run(&self, partition: TopicPartition) -> bool {
        self.unopened.contains_key(&partition) || self.recovering.contains(&partition)
    }
}

/// State that all parts of a volume share. The volumes of a node have the same instance of each field in an `Arc`,
/// except `admission`.
pub(crate) struct SharedVolume {
    pub(crate) env: Env,
    pub(crate) options: Options,
    pub(crate) journal: Journal,
    pub(crate) admission: Arc<Admission>,
    pub(crate) heavy_topics: Mutex<HeavyTopics>,
    pub(crate) files: OpenFiles,
    pub(crate) dirs: LogDirs,
    pub(crate) dirty: DirtyLogs,
    pub(crate) unstored_high_watermarks: UnstoredHighWatermarks,
    pub(crate) spread: SpreadFlush,
    pub(crate) flush_speed: Mutex<FlushSpeed>,
    pub(crate) direct_writes: DirectWriteQueue,
    pub(crate) cached: CachedLogs,
    pub(crate) cache: Arc<BatchCache>,
    pub(crate) votes: VoteStore,
    /// Whether recovery has skipped damaged groups of the journal.
    pub(crate) journal_has_gaps: bool,

    pub(crate) registry: RwLock<LogRegistry>,
    pub(crate) deletions: Mutex<Vec<Deletion>>,
    pub(crate) file_locks: FileLocks,
    pub(crate) counters: FlushCounters,
    pub(crate) compactions: CompactionSchedule,
    pub(crate) cleanup_failures: Arc<CleanupFailures>,
    /// The time of day according to most nodes, which limits retention and compaction.
    pub(crate) confirmed_time: Arc<Mutex<Option<ConfirmedTime>>>,
    pub(crate) rebuilds: Rebuilds,
    pub(crate) suspects: Arc<Suspects>,
    /// Limits the warnings about damaged indexes, which each read would repeat.
    pub(crate) damage_log: LogLimit,
    /// Held while the copy of a moving log is created, written or removed; taken before `file_locks`.
    pub(crate) moving: Mutex<()>,
    pub(crate) move_requested: Arc<Notify>,
    /// The last result of [`Volume::full_disk`].
    pub(crate) full_disk: Mutex<Option<FullDisk>>,
    flush_stall: Mutex<FlushStall>,
    current_file: AtomicU64,
    flush_needed: Notify,
    pub(crate) journal_blocked: Arc<Notify>,
    stopping: AtomicBool,
    stopped: watch::Sender<Option<Arc<str>>>,
    pub(crate) health: watch::Sender<VolumeHealth>,
    /// Notified when a group has been processed, and when the volume stops.
    pub(crate) progress: Notify,
    pub(crate) own_files: Mutex<()>,
    pub(crate) locks: Mutex<Vec<(PathBuf, Box<dyn DiskLock>)>>,
}

impl SharedVolume {
    /// Stops the volume: nothing becomes durable after this.
    pub(crate) fn stop(&self, reason: String) {
        self.stopping.store(true, Ordering::Release);
        tracing::error!(%reason, "storage stopped");
        self.publish_stop(&reason);

        self.admission.stop();
        self.votes.stop();
        self.flush_needed.notify_one();
        self.progress.notify_waiters();
    }

    /// Publishes why the volume has stopped, unless there is an earlier reason.
    fn publish_stop(&self, reason: &str) {
        self.stopped.send_if_modified(|stopped| {
            let is_first = stopped.is_none();
            if is_first {
                *stopped = Some(reason.into());
            }
            is_first
        });
    }

    /// Reports a log that cannot be opened. A corrupt log needs a repair; any other one gets no retention.
    fn report_unopenable(&self, partition: TopicPartition, error: &LogError) {
        if error.is_corruption() {
            self.suspects.add(partition, None);
        } else {
            let now = self.env.clock.wall();
            self.cleanup_failures.failed(partition, Cleanup::Retention, now, error, Retry::Later);
        }
    }

    /// Whether a log belongs to this volume. That can change unless the log or its files are locked.
    pub(crate) fn owns(&self, log: &Log) -> bool {
        std::ptr::eq(self, Arc::as_ptr(&log.shared))
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Syncs a directory. A failure stops the storage.
    pub(crate) fn sync_dir(&self, dir: &Path) -> Result<(), DiskError> {
        let synced = self.env.disk.sync_dir(dir).map_err(DiskError::io(dir));
        if let Err(error) = &synced {
            self.stop(format!("failed to sync a directory: {error}"));
        }
        synced
    }

    /// Renames the directory of a deleted or orphaned log and syncs the parent directory.
    pub(crate) fn rename_dir(&self, dir: &Path, suffix: &str) -> Result<PathBuf, DiskError> {
        let renamed = self.dirs.rename_away(&self.env, dir, suffix)?;
        self.sync_dir(dir.parent().unwrap_or(Path::new(".")))?;
        self.files.forget_below(dir);
        Ok(renamed)
    }

    pub(crate) fn log_by_id(&self, id: LogId) -> Option<Arc<Log>> {
        self.registry.read().by_id.get(&id).map(Arc::clone)
    }

    pub(crate) fn register(&self, id: LogId, log: &Arc<Log>) {
        self.registry.write().by_id.insert(id, Arc::clone(log));
    }

    /// Journals a record without a batch. The flushed LSN does not have to cover it: either each
    /// `FLUSHED` record repeats its content, or its loss has no effect.
    pub(crate) fn submit_record(
        &self,
        class: WriteClass,
        written: &mut WrittenLog,
        record: JournalRecord,
    ) -> Result<u64, ReserveError> {
        if class != WriteClass::Metadata {
            return self.submit_records(class, written, vec![record]);
        }
        // The quorum cannot repeat a refused truncation, and would stop the node. So its record takes the space for
        // reclaiming the journal, and its next append waits instead.
        let reservation = self.journal.reserve_for_reclaim(record_bytes_max(&record))?;
        Ok(self.submit(reservation, class, written, vec![record]))
    }

    /// Reserves journal space for a `FLUSHED` record.
    pub(crate) fn reserve_flush_record(
        &self,
        flush_record: &FlushRecord,
    ) -> Result<Reservation, ReserveError> {
        self.journal.reserve_for_reclaim(flushed_bytes(flush_record))
    }

    /// Journals the deletion of a log.
    pub(crate) fn submit_drop(
        &self,
        class: WriteClass,
        written: &mut WrittenLog,
    ) -> Result<u64, ReserveError> {
        let reservation =
            self.journal.reserve_for_reclaim(record_bytes_max(&JournalRecord::Drop))?;
        written.withheld = WithheldAppends::default();
        let ticket = self.submit(reservation, class, written, vec![JournalRecord::Drop]);
        written.is_dropped = true;
        Ok(ticket)
    }

    pub(crate) fn submit_records(
        &self,
        class: WriteClass,
        written: &mut WrittenLog,
        records: Vec<JournalRecord>,
    ) -> Result<u64, ReserveError> {
        self.journal_withheld(class, written);
        let bytes = records.iter().map(record_bytes_max).sum();
        let reservation = self.journal.try_reserve(WriteClass::Metadata, bytes)?;
        Ok(self.submit(reservation, class, written, records))
    }

    /// Journals records for which space is reserved, unless the log has been deleted meanwhile.
    pub(crate) fn submit(
        &self,
        reservation: Reservation,
        class: WriteClass,
        written: &mut WrittenLog,
        records: Vec<JournalRecord>,
    ) -> u64 {
        if !written.is_dropped {
            let ticket = self.journal.submit(reservation, class, written.id, records);
            written.tickets.on_submitted(ticket);
        }
        written.tickets.submitted()
    }

    /// Requests a flush round if memory or the journal is filling up, or if an append waits for
    /// capacity. The round also runs without unflushed logs, because the journal can be waiting for
    /// unopened logs.
    pub(crate) fn request_flush_if_needed(&self) {
        if self.under_pressure() || self.admission.is_contended() || self.is_spread_flush_due() {
            self.request_flush();
        }
    }

    /// Wakes the task that runs flush rounds.
    pub(crate) fn request_flush(&self) {
        self.flush_needed.notify_one();
    }

    /// The number of the newest journal file with a durable record; `u64::MAX` if no record has
    /// become durable in this run.
    pub(crate) fn current_file(&self) -> u64 {
        match self.current_file.load(Ordering::Relaxed) {
            // Each run starts a new journal file, so all recovered records are in older files.
            0 => u64::MAX,
            file => file,
        }
    }

    /// Whether this run has made a group of the journal durable.
    pub(crate) fn has_durable_group(&self) -> bool {
        self.current_file.load(Ordering::Relaxed) > 0
    }

    /// Records that the journal is durable up to `lsn`.
    pub(crate) fn record_durable_lsn(&self, lsn: Lsn) {
        self.current_file.fetch_max(lsn.file, Ordering::Relaxed);
    }
}

/// Upper bound for the journal space of a record.
pub(crate) fn record_bytes_max(record: &JournalRecord) -> usize {
    match record {
        JournalRecord::Append { batch, .. } => batch.len(),
        JournalRecord::Flushed(flush_record) => flushed_bytes(flush_record),
        _ => SMALL_RECORD_BYTES_MAX,
    }
}

fn flushed_bytes(flush_record: &FlushRecord) -> usize {
    FLUSH_RECORD_BYTES_MAX + EPOCH_ENTRY_BYTES_MAX * flush_record.epochs.len()
}

/// One journal with its partition logs and its data directories. Clones share the volume.
#[derive(Clone)]
pub struct Volume {
    pub(crate) shared: Arc<SharedVolume>,
}

impl Volume {
    /// Opens a volume: locks the data directories, reads the journal and starts its thread.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open(
        env: Env,
        options: Options,
    ) -> Result<(Self, JournalCompletions, RecoveryReport), OpenError> {
        Self::open_beside(env, options, None)
    }

    /// Opens a volume that shares its cache and its notifications with `primary`.
    pub(crate) fn open_beside(
        env: Env,
        options: Options,
        primary: Option<&Self>,
    ) -> Result<(Self, JournalCompletions, RecoveryReport), OpenError> {
        let (sink, pending) = completions::channel();
        let (prepared, opened) = PreparedVolume::read(env, options)?;
        let journal = opened.start(Box::new(sink)).map_err(OpenError::Thread)?;
        let (volume, report) = prepared.into_volume(journal, primary);
        let completions = pending.into_completions(Arc::clone(&volume.shared));
        Ok((volume, completions, report))
    }

    /// Opens a volume with a journal that writes only when it is stepped, for tests and
    /// simulations. [`JournalCompletions::drain`] processes the results of a step.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open_stepped(
        env: Env,
        options: Options,
    ) -> Result<(Self, JournalCompletions, RecoveryReport, JournalWriter), OpenError> {
        let (sink, pending) = completions::channel();
        let (prepared, opened) = PreparedVolume::read(env, options)?;
        let writer = opened.into_writer(Box::new(sink));
        let (volume, report) = prepared.into_volume(writer.journal(), None);
        let completions = pending.into_completions(Arc::clone(&volume.shared));
        Ok((volume, completions, report, writer))
    }

    /// The partitions whose logs have been written, in this run or earlier.
    #[must_use]
    pub fn written_logs(&self) -> Vec<TopicPartition> {
        let registry = self.shared.registry.read();
        let written = registry.by_id.values().map(|log| log.partition);
        let earlier = registry.unopened.keys().chain(&registry.recovering).copied();
        let mut partitions: Vec<_> = earlier.chain(written).collect();
        partitions.sort_unstable();
        partitions.dedup();
        partitions
    }

    /// Opens the log of a partition. Creates no file. For a log that was flushed, reads a directory
    /// and possibly an index.
    ///
    /// # Errors
    /// See [`LogError`]. A corrupt log stays in the list of unopened logs.
    pub fn open_log(
        &self,
        partition: TopicPartition,
        topic_name: &str,
        config: Arc<LogConfig>,
        class: WriteClass,
        listener: Arc<dyn LogListener>,
    ) -> Result<Arc<Log>, LogError> {
        let shared = &self.shared;
        if shared.is_stopped() {
            return Err(StorageStopped.into());
        }

        let unopened = shared.registry.write().begin_opening(partition)?;
        let (state, id) = match &unopened {
            None => (new_state(config), None),
            Some((id, recovered)) => {
                match recovery::recover(shared, *id, recovered, topic_name, config) {
                    Ok(state) => (state, Some(*id)),
                    Err(error) => {
                        let mut registry = shared.registry.write();
                        registry.recovering.remove(&partition);
                        registry.unopened.extend(unopened.map(|log| (partition, log)));
                        shared.report_unopenable(partition, &error);
                        return Err(error);
                    }
                }
            }
        };

        let oldest = state.written.as_ref().and_then(|written| written.lsns.oldest_unflushed);
        let log = Log::new(self.clone(), partition, topic_name.into(), class, listener, state);
        let log = Arc::new(log);
        let mut registry = shared.registry.write();
        registry.open.insert(partition, Arc::clone(&log));
        if let Some(id) = id {
            registry.recovering.remove(&partition);
            registry.by_id.insert(id, Arc::clone(&log));
        }
        drop(registry);

        shared.cleanup_failures.end(partition, Cleanup::Retention);
        log.schedule_compaction(&mut log.lock());
        if let (Some(lsn), Some(id)) = (oldest, id) {
            shared.dirty.insert(lsn, id, &log);
            // Each run starts a new journal file, so the journal can be full after many short runs.
            shared.request_flush_if_needed();
        }
        Ok(log)
    }

    /// Whether the partition has a log on this volume, written or only open.
    #[must_use]
    pub fn has_log(&self, partition: TopicPartition) -> bool {
        let registry = self.shared.registry.read();
        registry.open.contains_key(&partition) || registry.is_from_earlier_run(partition)
    }

    /// Whether the log of the partition has been written.
    #[must_use]
    pub fn is_written(&self, partition: TopicPartition) -> bool {
        let registry = self.shared.registry.read();
        if registry.is_from_earlier_run(partition) {
            return true;
        }
        let open = registry.open.get(&partition).map(Arc::clone);
        drop(registry);
        open.is_some_and(|log| log.lock().written.is_some())
    }

    /// The log of the partition, if it is open.
    #[must_use]
    pub fn log(&self, partition: TopicPartition) -> Option<Arc<Log>> {
        self.shared.registry.read().open.get(&partition).map(Arc::clone)
    }

    /// The largest total size of batches that one append can have.
    #[must_use]
    pub fn append_bytes_max(&self) -> usize {
        self.shared.journal.batch_bytes_max()
    }

    /// Reserves append capacity for `bytes` of batches. Waits in order of arrival until the
    /// deadline.
    ///
    /// # Errors
    /// See [`AdmitError`]. Nothing has been written in this case.
    pub async fn admit(
        &self,
        class: WriteClass,
        bytes: usize,
        deadline: Monotonic,
    ) -> Result<AppendPermit, AdmitError> {
        let granted = match self.shared.admission.request(class, bytes)? {
            AdmissionOutcome::Granted(permit) => return Ok(permit),
            AdmissionOutcome::Queued(granted) => granted,
        };

        self.shared.flush_needed.notify_one();
        let timeout = deadline.since(self.shared.env.clock.monotonic());
        match tokio::time::timeout(timeout, granted).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(StorageStopped.into()),
            Err(_) => {
                // Smaller requests behind this one may fit.
                self.shared.admission.grant_waiting();
                Err(AdmitError::TimedOut)
            }
        }
    }

    /// Reserves append capacity without waiting; `None` if there is not enough.
    #[must_use]
    pub fn try_admit(&self, class: WriteClass, bytes: usize) -> Option<AppendPermit> {
        self.shared.admission.request_now(class, bytes)
    }

    /// Saves the Raft vote and returns when it is durable.
    ///
    /// # Errors
    /// [`StorageStopped`].
    pub async fn save_vote(&self, vote: Bytes) -> Result<(), StorageStopped> {
        self.shared.votes.save(&self.shared.journal, vote).await
    }

    /// The last durable vote.
    #[must_use]
    pub fn vote(&self) -> Option<Bytes> {
        self.shared.votes.durable_vote()
    }

    /// Whether files of logs are being written or removed. Other work on the disk must wait for it.
    #[must_use]
    pub fn is_flushing(&self) -> bool {
        self.shared.file_locks.is_any_held()
    }

    /// The number of syncs of the journal, which shows whether clients write.
    #[must_use]
    pub fn journal_syncs(&self) -> u64 {
        self.shared.journal.stats().syncs
    }

    /// Completes when a flush round is needed.
    pub async fn flush_needed(&self) {
        let requested = self.shared.flush_needed.notified();
        let Some(due) = self.shared.cached.next_due() else { return requested.await };
        let _ = tokio::time::timeout(due.since(self.shared.env.clock.monotonic()), requested).await;
    }

    /// The time for which flushes have made no progress although memory or journal space is needed.
    /// It is measured from the first call that detects the stall, so the caller must call this
    /// periodically.
    #[must_use]
    pub fn flush_stalled_for(&self) -> Duration {
        let shared = &self.shared;
        let counters = &shared.counters;
        let flushes = counters.flushed_logs.load(Ordering::Relaxed)
            + counters.copied_logs.load(Ordering::Relaxed);
        let needed = shared.under_pressure() && !shared.is_stopped();
        shared.flush_stall.lock().observe(shared.env.clock.monotonic(), needed, flushes)
    }

    /// The reason why the volume stopped; `None` while it runs. After a shutdown the reason is "shutdown".
    #[must_use]
    pub fn stopped(&self) -> watch::Receiver<Option<Arc<str>>> {
        self.shared.stopped.subscribe()
    }

    /// Stops the volume as a failed sync does.
    pub fn fail(&self, reason: String) {
        self.shared.stop(reason);
    }

    /// Shuts down: makes queued records durable, seals the journal and unlocks the data
    /// directories. Does not flush logs, because the next start replays the journal.
    pub fn shutdown(&self) {
        self.shared.stopping.store(true, Ordering::Release);
        let logs: Vec<_> = self.shared.registry.read().by_id.values().map(Arc::clone).collect();
        for log in logs {
            log.journal_withheld();
            log.store_last_high_watermark();
        }
        self.shared.journal.shutdown();

        self.shared.admission.stop();
        self.shared.votes.stop();
        self.shared.publish_stop("shutdown");
        self.shared.progress.notify_waiters();

        // Waits for running moves and flushes to end. Later ones find that the storage has stopped.
        drop(self.shared.moving.lock());
        drop(self.shared.file_locks.all());

        *self.shared.registry.write() = LogRegistry::default();
        self.shared.dirty.clear();
        self.shared.direct_writes.clear();
        self.shared.cached.clear();
        self.shared.locks.lock().clear();
    }
}

pub(crate) fn new_state(config: Arc<LogConfig>) -> LogState {
    LogState {
        config,
        offsets: Offsets::empty(Offset::ZERO),
        epochs: LeaderEpochs::default(),
        verifications: Verifications::default(),
        closed: false,
        unflushable_segment: None,
        holds: Vec::new(),
        reader_position: Offset::ZERO,
        written: None,
    }
}

/// A volume whose journal has been read but not started.
struct PreparedVolume {
    env: Env,
    options: Options,
    dirs: LogDirs,
    locks: Vec<Box<dyn DiskLock>>,
    recovery: chronik_journal::RecoveredJournal,
}

impl PreparedVolume {
    fn read(
        env: Env,
        options: Options,
    ) -> Result<(Self, chronik_journal::OpenedJournal), OpenError> {
        let (dirs, locks) = LogDirs::open(&env, &options.log_dirs)?;
        let (recovery, opened) = chronik_journal::open(&env, options.journal.clone())?;
        Ok((Self { env, options, dirs, locks, recovery }, opened))
    }

    fn into_volume(self, journal: Journal, primary: Option<&Volume>) -> (Volume, RecoveryReport) {
        let primary = primary.map(|primary| &primary.shared);
        let Self { env, options, dirs, locks, recovery } = self;
        let (unopened, deletions) = recovery::classify_logs(recovery.logs, &env, &dirs);
        let report = RecoveryReport {
            clean: recovery.clean,
            lossy: recovery.lossy,
            replayed_bytes: recovery.bytes_read,
            logs: unopened.len(),
        };

        let memory =
            MemoryRange { min: options.unflushed_bytes_min, max: options.unflushed_bytes_max };
        let flush_speed = FlushSpeed::new(memory);
        let admission = Admission::new(journal.clone(), flush_speed.memory_bytes());
        let shared = SharedVolume {
            files: OpenFiles::new(Arc::clone(&env.disk), options.open_files_max),
            cache: primary.map_or_else(
                || Arc::new(BatchCache::new(options.cached_bytes_max)),
                |primary| Arc::clone(&primary.cache),
            ),
            locks: Mutex::new(options.log_dirs.iter().cloned().zip(locks).collect()),
            env,
            options,
            journal,
            admission,
            heavy_topics: Mutex::default(),
            dirs,
            dirty: DirtyLogs::default(),
            unstored_high_watermarks: UnstoredHighWatermarks::default(),
            spread: SpreadFlush::default(),
            flush_speed: Mutex::new(flush_speed),
            direct_writes: DirectWriteQueue::default(),
            cached: CachedLogs::default(),
            votes: VoteStore::new(recovery.vote),
            journal_has_gaps: recovery.has_gaps,

            registry: RwLock::new(LogRegistry { unopened, ..LogRegistry::default() }),
            deletions: Mutex::new(deletions),
            file_locks: FileLocks::default(),
            counters: FlushCounters::default(),
            compactions: CompactionSchedule::default(),
            cleanup_failures: primary
                .map(|primary| Arc::clone(&primary.cleanup_failures))
                .unwrap_or_default(),
            confirmed_time: primary
                .map(|primary| Arc::clone(&primary.confirmed_time))
                .unwrap_or_default(),
            rebuilds: Rebuilds::default(),
            suspects: primary.map(|primary| Arc::clone(&primary.suspects)).unwrap_or_default(),
            damage_log: LogLimit::default(),
            moving: Mutex::default(),
            move_requested: primary
                .map(|primary| Arc::clone(&primary.move_requested))
                .unwrap_or_default(),
            full_disk: Mutex::default(),
            flush_stall: Mutex::default(),
            current_file: AtomicU64::new(0),
            flush_needed: Notify::new(),
            journal_blocked: primary
                .map(|primary| Arc::clone(&primary.journal_blocked))
                .unwrap_or_default(),
            stopping: AtomicBool::new(false),
            stopped: watch::channel(None).0,
            health: watch::Sender::default(),
            progress: Notify::new(),
            own_files: Mutex::default(),
        };

        if !shared.deletions.lock().is_empty() {
            shared.request_flush();
        }
        (Volume { shared: Arc::new(shared) }, report)
    }
}
