//! Deletion of logs: durable `DROP` record, rename of the directory, directory sync, unlink.
//!
//! **Invariants**
//! - The directory keeps its name until the `DROP` record is durable. After a crash before this
//!   point, the log is complete; after a later crash, the deletion continues.
//! - The directory of an orphaned log is renamed and kept, because an operator may need the data.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chronik_journal::{LogId, WriteClass};
use chronik_types::TopicPartition;

use crate::cleanup::failures::Cleanup;
use crate::error::{DiskError, FlushError, LogError, StorageStopped};
use crate::log::{Log, LogListener, WrittenLog};
use crate::volume::dirs::{DELETE_SUFFIX, STRAY_SUFFIX, dir_name};
use crate::volume::{SharedVolume, Volume, new_state};

/// Deletions continue in the next round after this time, because flushes and cached appends wait for them.
const ROUND_TIME: Duration = Duration::from_millis(100);

/// A deletion in progress.
pub(crate) enum Deletion {
    /// `DROP` was submitted with this ticket. The directory is removed when it is durable.
    DropPending { log: Arc<Log>, ticket: u64, dir: Option<Arc<Path>> },
    /// `DROP` is durable; the directory must be renamed.
    Rename(Arc<Path>),
    /// The directory is renamed and must be removed.
    Unlink(PathBuf),
}

impl Deletion {
    pub(crate) fn rename(dir: Arc<Path>) -> Self {
        Self::Rename(dir)
    }

    pub(crate) fn unlink(path: PathBuf) -> Self {
        Self::Unlink(path)
    }

    /// Whether this deletion has yet to rename `dir`.
    fn renames(&self, dir: &Path) -> bool {
        match self {
            Self::DropPending { dir: of, .. } => of.as_deref() == Some(dir),
            Self::Rename(of) => **of == *dir,
            Self::Unlink(_) => false,
        }
    }

    pub(crate) fn is_ready(&self) -> bool {
        match self {
            Self::DropPending { log, ticket, .. } => {
                let state = log.lock();
                state.written.as_ref().is_none_or(|written| written.tickets.is_durable(*ticket))
            }
            Self::Rename(_) | Self::Unlink(_) => true,
        }
    }
}

struct NoListener;

impl LogListener for NoListener {
    fn on_durable(&self, _: chronik_types::Offset) {}
}

impl Volume {
    /// Deletes a log, open or not. Later operations on it fail. The deletion is durable when the
    /// journal has written it; the files are removed in the background. A new log of the same
    /// partition can be opened at once.
    ///
    /// # Errors
    /// [`LogError::NotFound`] if the partition has no log; see [`LogError`].
    pub fn delete_log(&self, partition: TopicPartition) -> Result<(), LogError> {
        self.delete_found(partition, || {
            self.shared.dirs.find_partition(&self.shared.env, partition)
        })
    }

    /// As [`Volume::delete_log`], for a log whose name a newer topic can already use. Blocks.
    ///
    /// # Errors
    /// See [`LogError`].
    pub fn delete_orphaned_log(&self, partition: TopicPartition) -> Result<(), LogError> {
        // The first flush of that topic must not replace the directory between its search and the deletion.
        let _files = self.shared.file_locks.all();
        self.delete_log(partition)
    }

    /// As [`Volume::delete_log`]. `find_dir` returns the directory of a log that is not open.
    pub(crate) fn delete_found(
        &self,
        partition: TopicPartition,
        find_dir: impl FnOnce() -> Option<Arc<Path>>,
    ) -> Result<(), LogError> {
        if self.shared.is_stopped() {
            return Err(StorageStopped.into());
        }
        let log = self.take_for_deletion(partition, find_dir)?;
        // Waits while the directory of the log changes.
        let mut state = log.lock_readable();
        let shared = &log.volume().shared;
        if state.written.is_none() {
            state.closed = true;
            drop(state);
            shared.registry.write().close(partition);
            return Ok(());
        }
        let Some(written) = &mut state.written else { return Ok(()) };
        let id = written.id;
        let ticket = shared.submit_drop(log.class, written).map_err(LogError::NoJournalSpace)?;
        let dir = written.segments.dir.clone();
        if let Some(oldest) = written.lsns.oldest_unflushed.take() {
            shared.dirty.remove(oldest, id);
        }
        written.bump_generation();
        written.tail.clear();
        written.memory.resize(0);
        state.closed = true;
        drop(state);
        shared.registry.write().dropping.insert(partition, id);
        shared.deletions.lock().push(Deletion::DropPending { log: Arc::clone(&log), ticket, dir });
        // The record can have become durable before the deletion was in the list.
        shared.request_flush();
        shared.registry.write().close(partition);
        shared.admission.grant_waiting();
        Ok(())
    }

    /// Removes an orphaned log from the journal and keeps its files: flushes the log and renames
    /// its directory with the suffix `-stray`. If the log is corrupt, its directory is kept
    /// unchanged and its unflushed records are lost, because otherwise the journal could never
    /// reuse its files. The call can be repeated after an error. Blocks.
    ///
    /// # Errors
    /// [`LogError::NotFound`] if the partition has no log; see [`LogError`].
    pub fn retire_orphaned_log(&self, partition: TopicPartition) -> Result<(), LogError> {
        let shared = &self.shared;
        let log = match self.flush_orphaned_log(partition) {
            Err(error) if error.is_corruption() => {
                tracing::error!(
                    %partition, %error,
                    "an orphaned log is corrupt; its unflushed records are dropped"
                );
                let log = self.take_for_deletion(partition, || {
                    shared.dirs.find_partition(&shared.env, partition)
                })?;
                // A repeated call must find the log if this one fails.
                shared.registry.write().open.insert(partition, Arc::clone(&log));
                log
            }
            flushed => flushed?,
        };
        let _files = shared.file_locks.all();
        let mut state = log.lock();
        state.closed = true;
        let Some(written) = &mut state.written else {
            drop(state);
            shared.registry.write().close(partition);
            return Ok(());
        };
        let id = written.id;
        if let Some(oldest) = written.lsns.oldest_unflushed.take() {
            shared.dirty.remove(oldest, id);
        }
        if let Some(dir) = &written.segments.dir {
            shared.rename_dir(dir, STRAY_SUFFIX)?;
            written.segments.dir = None;
        }
        let ticket = shared.submit_drop(log.class, written).map_err(LogError::NoJournalSpace)?;
        written.tail.clear();
        written.memory.resize(0);
        drop(state);
        shared.registry.write().dropping.insert(partition, id);
        let dropping = Deletion::DropPending { log: Arc::clone(&log), ticket, dir: None };
        shared.deletions.lock().push(dropping);
        shared.registry.write().close(partition);
        Ok(())
    }

    /// Returns the log for its deletion, without reading its files.
    fn take_for_deletion(
        &self,
        partition: TopicPartition,
        find_dir: impl FnOnce() -> Option<Arc<Path>>,
    ) -> Result<Arc<Log>, LogError> {
        let mut registry = self.shared.registry.write();
        if let Some(log) = registry.open.get(&partition) {
            return Ok(Arc::clone(log));
        }
        let (id, recovered) =
            registry.unopened.remove(&partition).ok_or(LogError::NotFound(partition))?;
        let log = self.stand_in(partition, "".into(), id);
        registry.by_id.insert(id, Arc::clone(&log));
        registry.dropping.insert(partition, id);
        drop(registry);

        // A log that was never flushed can have a directory too: from a crash in its first flush, or from an earlier
        // log of the partition, which has its own deletion.
        let is_own = |dir: &Arc<Path>| {
            recovered.flushed.is_some()
                || !self.shared.deletions.lock().iter().any(|deletion| deletion.renames(dir))
        };
        let dir = find_dir().filter(is_own);
        if let Some(written) = &mut log.lock().written {
            written.segments.dir = dir;
        }
        Ok(log)
    }

    /// A log without records that takes the place of another one, until its `DROP` record is durable.
    pub(crate) fn stand_in(
        &self,
        partition: TopicPartition,
        topic: Arc<str>,
        id: LogId,
    ) -> Arc<Log> {
        let mut state = new_state(Arc::default());
        let memory = self.shared.admission.charge_recovered(0);
        state.written = Some(Box::new(WrittenLog::new(id, memory, state.offsets.start())));
        let listener = Arc::new(NoListener);
        Arc::new(Log::new(self.clone(), partition, topic, WriteClass::Client, listener, state))
    }

    /// Opens and flushes the log, so that the journal does not need its records any more.
    fn flush_orphaned_log(&self, partition: TopicPartition) -> Result<Arc<Log>, LogError> {
        let log = self.open_orphaned_log(partition)?;
        log.flush().map_err(|error| match error {
            FlushError::Disk(error) => LogError::Disk(error),
            FlushError::NoJournalSpace(refused) => LogError::NoJournalSpace(refused),
            FlushError::Stopped(stopped) => LogError::Stopped(stopped),
        })?;
        Ok(log)
    }

    fn open_orphaned_log(&self, partition: TopicPartition) -> Result<Arc<Log>, LogError> {
        if let Some(log) = self.log(partition) {
            return Ok(log);
        }
        let shared = &self.shared;
        if !shared.registry.read().unopened.contains_key(&partition) {
            return Err(LogError::NotFound(partition));
        }
        // The journal does not contain the topic name. It is taken from the directory; without a
        // directory, the topic ID replaces it.
        let dir = shared.dirs.find_partition(&shared.env, partition);
        let name = dir.as_deref().and_then(Path::file_name).and_then(|name| name.to_str());
        let topic = name.and_then(|name| name.rsplit_once('-')).map(|(topic, _)| topic.to_owned());
        let topic = topic.unwrap_or_else(|| partition.topic_id.to_string());
        self.open_log(partition, &topic, Arc::default(), WriteClass::Client, Arc::new(NoListener))
    }
}

impl SharedVolume {
    /// Continues all deletions that are not waiting for a durable `DROP` record.
    pub(crate) fn continue_deletions(&self) -> Result<(), DiskError> {
        if self.deletions.lock().is_empty() {
            return Ok(());
        }
        let _files = self.file_locks.all();
        if self.is_stopped() {
            return Ok(());
        }
        let (ready, waiting): (Vec<_>, Vec<_>) =
            std::mem::take(&mut *self.deletions.lock()).into_iter().partition(Deletion::is_ready);
        self.deletions.lock().extend(waiting);
        self.cache.forget(ready.iter().filter_map(|deletion| match deletion {
            Deletion::DropPending { log, .. } => Some(log),
            Deletion::Rename(_) | Deletion::Unlink(_) => None,
        }));
        let (mut ready, deadline) =
            (ready.into_iter(), self.env.clock.monotonic().after(ROUND_TIME));
        while let Some(deletion) = ready.next() {
            if let Err(error) = self.advance_deletion(&deletion) {
                let mut deletions = self.deletions.lock();
                deletions.push(deletion);
                deletions.extend(ready);
                return Err(error);
            }
            if self.env.clock.monotonic() >= deadline {
                self.deletions.lock().extend(ready);
                self.request_flush();
                break;
            }
        }
        Ok(())
    }

    fn advance_deletion(&self, deletion: &Deletion) -> Result<(), DiskError> {
        match deletion {
            Deletion::DropPending { log, dir, .. } => {
                // The deletion can have aborted the first flush.
                let name = dir_name(&log.topic, log.partition.partition);
                let aborted = || self.dirs.find(&name).filter(|_| self.dirs.is_uncommitted(&name));
                if let Some(dir) = dir.clone().or_else(aborted) {
                    self.rename_and_unlink(&dir)?;
                }
                remove_from_registry(self, log);
            }
            Deletion::Rename(dir) => self.rename_and_unlink(dir)?,
            Deletion::Unlink(path) => self.unlink(path)?,
        }
        Ok(())
    }

    /// Renames the directory of a deleted log whose name is needed for a new log. Its `DROP` record
    /// is durable, because the records of the new log are. Returns `false` if the directory belongs
    /// to no deleted log.
    pub(crate) fn rename_deleted_dir(&self, dir: &Path) -> Result<bool, DiskError> {
        let mut deletions = self.deletions.lock();
        let found = deletions.iter_mut().find(|deletion| deletion.renames(dir));
        let Some(deletion) = found else { return Ok(false) };
        let renamed = self.rename_dir(dir, DELETE_SUFFIX)?;
        if let Deletion::DropPending { dir, .. } = deletion {
            *dir = None;
            deletions.push(Deletion::Unlink(renamed));
        } else {
            *deletion = Deletion::Unlink(renamed);
        }
        Ok(true)
    }

    /// Renames the directory of a deleted log and removes it. If the removal fails, only this step is
    /// repeated, because a new log can use the name.
    fn rename_and_unlink(&self, dir: &Arc<Path>) -> Result<(), DiskError> {
        match self.rename_dir(dir, DELETE_SUFFIX) {
            Ok(renamed) => {
                if let Err(error) = self.unlink(&renamed) {
                    tracing::warn!(%error, "failed to remove a deleted log; the next round retries it");
                    self.deletions.lock().push(Deletion::Unlink(renamed));
                }
                Ok(())
            }
            // An earlier attempt has renamed it, or it never existed.
            Err(error) if error.is_not_found() => {
                self.dirs.forget(dir);
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    fn unlink(&self, path: &Path) -> Result<(), DiskError> {
        match self.env.disk.remove_dir_all(path).map_err(DiskError::io(path)) {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }
}

fn remove_from_registry(shared: &SharedVolume, log: &Arc<Log>) {
    let id = log.lock().written.as_ref().map(|written| written.id);
    if let Some(id) = id {
        let mut registry = shared.registry.write();
        registry.by_id.remove(&id);
        if registry.dropping.get(&log.partition) == Some(&id) {
            registry.dropping.remove(&log.partition);
        }
        registry.shrink();
        drop(registry);
        shared.compactions.forget(id);
        shared.cleanup_failures.end(log.partition, Cleanup::Retention);
        shared.cleanup_failures.end(log.partition, Cleanup::Compaction);
    }
}
