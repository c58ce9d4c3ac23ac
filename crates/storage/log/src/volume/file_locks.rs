//! Locks that are held while files of logs are written or removed.
//!
//! **Invariants**
//! - A lock belongs to the name of a directory, which a deleted log and its successor share. Few names share a lock;
//!   partitions of one topic only if their numbers are far apart.
//! - A thread has at most one guard, and takes it before the mutex of a log.

use std::hash::{DefaultHasher, Hash, Hasher};

use parking_lot::{Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};

use crate::log::Log;

const LOCKS: usize = 4096;

/// The file locks of one volume: one lock for all logs, and a fixed number that are chosen by the name of a log.
pub(crate) struct FileLocks {
    all: RwLock<()>,
    names: Vec<Mutex<()>>,
}

/// Permits changes to the files of some logs.
pub(crate) struct FileGuard<'a> {
    _names: Vec<MutexGuard<'a, ()>>,
    _all: RwLockReadGuard<'a, ()>,
}

impl Default for FileLocks {
    fn default() -> Self {
        Self { all: RwLock::default(), names: (0..LOCKS).map(|_| Mutex::default()).collect() }
    }
}

impl FileLocks {
    /// Locks the files of all logs, for changes to the set of directories.
    pub(crate) fn all(&self) -> RwLockWriteGuard<'_, ()> {
        self.all.write()
    }

    /// Locks the files of these logs.
    pub(crate) fn of<'l>(&self, logs: impl IntoIterator<Item = &'l Log>) -> FileGuard<'_> {
        // All threads take the locks in the same order.
        let mut indexes: Vec<_> = logs.into_iter().map(index).collect();
        indexes.sort_unstable();
        indexes.dedup();

        let all = self.all.read();
        let names = indexes.into_iter().filter_map(|index| self.names.get(index));
        FileGuard { _names: names.map(Mutex::lock).collect(), _all: all }
    }

    /// Locks the files of a log, unless that would wait.
    pub(crate) fn try_of(&self, log: &Log) -> Option<FileGuard<'_>> {
        let all = self.all.try_read()?;
        Some(FileGuard { _names: vec![self.names.get(index(log))?.try_lock()?], _all: all })
    }

    pub(crate) fn is_any_held(&self) -> bool {
        self.all.is_locked()
    }
}

fn index(log: &Log) -> usize {
    let mut hasher = DefaultHasher::new();
    // The volume can ignore case.
    log.topic().to_ascii_lowercase().hash(&mut hasher);
    (hasher.finish() as usize).wrapping_add(log.partition.partition as usize) % LOCKS
}

impl Log {
    /// Locks the files of this log, and keeps it in its volume.
    pub(crate) fn lock_files(&self) -> FileGuard<'_> {
        loop {
            let volume = &self.volume().shared;
            let files = volume.file_locks.of([self]);
            let mut state = self.lock();
            // The log can have moved to another volume during the wait.
            if volume.owns(self) {
                // The caller can change files, which invalidates the copy of a move in its last step.
                if let Some(written) = &mut state.written {
                    written.moving.frozen_for = None;
                }
                return files;
            }
        }
    }
}
