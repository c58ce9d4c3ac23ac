//! Free space: whether a filesystem of a journal or of its data has too few bytes or inodes for more records.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::shared::JournalShared;

/// Interval between checks of the filesystem's free space.
pub const FREE_SPACE_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The inodes that clients leave for flushes, retention and the next start, unless the filesystem has few.
const FREE_INODES_FLOOR: u64 = 1_000;

/// What a filesystem can run out of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskResource {
    /// Its floor is [`JournalOptions::free_bytes_floor`](crate::JournalOptions::free_bytes_floor).
    Bytes,
    /// Their floor is 1,000, or an eighth of all if that is less.
    Inodes,
}

/// A directory whose filesystem is full.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FullDisk {
    /// A data directory, or that of the journal.
    pub dir: PathBuf,
    /// What the filesystem has too little of.
    pub lacks: DiskResource,
}

impl JournalShared {
    /// See [`Journal::full_disk`](crate::Journal::full_disk).
    pub fn full_disk(&self, lacked: Option<DiskResource>) -> Option<FullDisk> {
        let needed = |resource, floor: u64| {
            if lacked == Some(resource) { floor.saturating_add(floor / 4) } else { floor }
        };

        // Bytes are first, because XFS also reports few inodes when it has no space for them.
        let bytes = needed(DiskResource::Bytes, self.options.free_bytes_floor);
        if let Some(dir) = self.dir_with_less_free(bytes) {
            return Some(FullDisk { dir, lacks: DiskResource::Bytes });
        }

        let dir = self.find_dir(|dir| {
            self.disk.inodes(dir).is_some_and(|inodes| {
                let floor = FREE_INODES_FLOOR.min(inodes.total / 8);
                inodes.free < needed(DiskResource::Inodes, floor)
            })
        })?;
        Some(FullDisk { dir, lacks: DiskResource::Inodes })
    }

    pub fn dir_with_less_free(&self, bytes: u64) -> Option<PathBuf> {
        self.find_dir(|dir| self.disk.free_bytes(dir).is_ok_and(|free| free < bytes))
    }

    /// Updates `disk_low` after [`FREE_SPACE_CHECK_INTERVAL`]. A filesystem that hangs blocks only one caller.
    pub fn check_free_space(&self) {
        let now = self.clock.monotonic();
        let Some(mut checked_at) = self.disk_checked_at.try_lock() else { return };
        if checked_at.is_none_or(|at| now.since(at) >= FREE_SPACE_CHECK_INTERVAL) {
            let full = self.full_disk(None);
            self.queue.lock().disk_low = full.is_some();
            *checked_at = Some(self.clock.monotonic());
        }
    }

    fn find_dir(&self, matches: impl Fn(&Path) -> bool) -> Option<PathBuf> {
        let data_dirs = self.data_dirs.lock().clone();
        data_dirs.into_iter().chain([self.options.dir.clone()]).find(|dir| matches(dir))
    }
}
