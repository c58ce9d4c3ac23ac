//! Direct I/O: writes the current file without the page cache, if the filesystem supports it.
//!
//! A group is written once and read only at recovery, so the page cache would only add a copy.
//!
//! # Invariants
//!
//! - All writes to a file use the same mode from the header on, unless the filesystem refuses a
//!   direct write.
//! - After the first refusal the journal logs it and uses only the page cache.
//! - A refused write has been repeated through the page cache before its sync begins.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_env::{Disk, DiskFile, OpenMode};

/// Opens and writes journal files, directly or through the page cache.
#[derive(Clone)]
pub struct DirectIo {
    disk: Arc<dyn Disk>,
    /// Whether writes bypass the page cache.
    pub enabled: bool,
}

/// An open journal file, and its mode of writing.
#[derive(Clone)]
pub struct FileHandle {
    pub direct_io: DirectIo,
    pub file: Arc<dyn DiskFile>,
    pub path: PathBuf,
}

impl DirectIo {
    pub fn new(disk: Arc<dyn Disk>, enabled: bool) -> Self {
        Self { disk, enabled }
    }

    /// Opens an existing file for [`DirectIo::write`].
    pub fn open(&mut self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        if self.enabled {
            match self.disk.open(path, OpenMode::READ_WRITE_DIRECT) {
                Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                    self.disable(path, &error);
                }
                other => return other,
            }
        }
        self.disk.open(path, OpenMode::READ_WRITE)
    }

    /// Writes whole blocks. Some filesystems let a file be opened for direct I/O and refuse the
    /// write: `file` then becomes a buffered handle of the same file, and the write is repeated.
    /// The sync that follows covers both.
    pub fn write(
        &mut self,
        file: &mut Arc<dyn DiskFile>,
        path: &Path,
        slices: &[IoSlice<'_>],
        position: u64,
    ) -> io::Result<()> {
        match file.write_all_at(slices, position) {
            Err(error) if self.enabled && error.kind() == io::ErrorKind::InvalidInput => {
                self.disable(path, &error);
                *file = self.disk.open(path, OpenMode::READ_WRITE)?;
                file.write_all_at(slices, position)
            }
            other => other,
        }
    }

    fn disable(&mut self, path: &Path, error: &io::Error) {
        self.enabled = false;
        let path = path.display();
        tracing::info!(%path, %error, "direct I/O not supported; journal writes use the page cache");
    }
}
