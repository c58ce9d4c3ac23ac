//! Open segment and index files, limited in number. The least recently used file is closed first.
//!
//! **Invariants**: a file is opened and inserted under one lock, and removed after it was unlinked.
//! So a caller never gets a file that was unlinked before the call.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use chronik_env::{Disk, DiskFile, OpenMode};
use parking_lot::Mutex;

use crate::error::DiskError;

#[derive(Default)]
struct FileTable {
    by_path: HashMap<PathBuf, (u64, Arc<dyn DiskFile>)>,
    by_use: BTreeMap<u64, PathBuf>,
    clock: u64,
}

/// The cache of open files.
pub(crate) struct OpenFiles {
    disk: Arc<dyn Disk>,
    files_max: AtomicUsize,
    files: Mutex<FileTable>,
}

impl OpenFiles {
    pub(crate) fn new(disk: Arc<dyn Disk>, files_max: usize) -> Self {
        Self { disk, files_max: files_max.into(), files: Mutex::default() }
    }

    pub(crate) fn files_max(&self) -> usize {
        self.files_max.load(Ordering::Relaxed)
    }

    pub(crate) fn set_files_max(&self, files: usize) {
        self.files_max.store(files, Ordering::Relaxed);
    }

    /// Returns the file, opened for reading.
    pub(crate) fn read(&self, path: &Path) -> Result<Arc<dyn DiskFile>, DiskError> {
        let mut files = self.files.lock();
        files.clock += 1;
        let now = files.clock;
        if let Some((used, file)) = files.by_path.get_mut(path) {
            let before = std::mem::replace(used, now);
            let file = Arc::clone(file);
            files.by_use.remove(&before);
            files.by_use.insert(now, path.to_owned());
            return Ok(file);
        }
        let file = self.disk.open(path, OpenMode::READ).map_err(DiskError::io(path))?;
        while files.by_path.len() >= self.files_max()
            && let Some((_, oldest)) = files.by_use.pop_first()
        {
            files.by_path.remove(&oldest);
        }
        files.by_path.insert(path.to_owned(), (now, Arc::clone(&file)));
        files.by_use.insert(now, path.to_owned());
        Ok(file)
    }

    /// Closes a file after it was unlinked.
    pub(crate) fn forget(&self, path: &Path) {
        let mut files = self.files.lock();
        if let Some((used, _)) = files.by_path.remove(path) {
            files.by_use.remove(&used);
        }
    }

    /// Closes all files in a directory after it was renamed.
    pub(crate) fn forget_below(&self, dir: &Path) {
        let mut files = self.files.lock();
        let FileTable { by_path, by_use, .. } = &mut *files;
        by_path.retain(|path, (used, _)| {
            let keep = !path.starts_with(dir);
            if !keep {
                by_use.remove(used);
            }
            keep
        });
    }
}
