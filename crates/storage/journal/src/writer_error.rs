//! Errors of the writer: a full disk is retried, any other error stops the journal.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::JournalError;

/// Reason why the writer cannot write a group.
pub enum WriterError {
    /// The disk is full. Temporary.
    DiskFull,
    /// The journal must stop.
    Failed(JournalError),
}

impl WriterError {
    /// Classifies a failed write.
    pub fn write(path: &Path, position: u64, error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::DiskFull,
            _ => Self::Failed(JournalError::Write {
                path: path.to_path_buf(),
                position,
                error: Arc::new(error),
            }),
        }
    }

    /// A failed sync always stops the journal, even when the disk is full.
    pub fn sync(path: &Path, error: io::Error) -> Self {
        Self::Failed(JournalError::Sync { path: path.to_path_buf(), error: Arc::new(error) })
    }
}
