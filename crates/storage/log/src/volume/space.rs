//! Free space: whether a disk of a volume is full.

use std::io::ErrorKind;
use std::path::Path;

use chronik_journal::{DiskResource, FullDisk};

use crate::error::DiskError;
use crate::volume::{SharedVolume, Volume};

/// The space that flushes leave, unless the floor is small. It is less than the file `.reserve` frees.
const SPARED_BYTES_MAX: u64 = 1 << 20;

impl SharedVolume {
    /// Refuses a flush that would take the last bytes of its disk. Retention needs them for a producer snapshot, before
    /// it can remove a segment.
    pub(crate) fn check_space_for_flush(&self, dir: &Path, bytes: u64) -> Result<(), DiskError> {
        let spared = SPARED_BYTES_MAX.min(self.options.journal.free_bytes_floor / 16);
        // Indexes add less than a hundredth.
        let needed = bytes + bytes / 100 + spared;
        if spared > 0 && self.env.disk.free_bytes(dir).is_ok_and(|free| free < needed) {
            return Err(DiskError::io(dir)(ErrorKind::StorageFull.into()));
        }
        Ok(())
    }
}

impl Volume {
    /// Whether a disk has less than twice `journal.free.bytes.floor`.
    #[must_use]
    pub fn is_nearly_full(&self) -> bool {
        let floor = self.shared.options.journal.free_bytes_floor;
        self.shared.journal.dir_with_less_free(floor.saturating_mul(2)).is_some()
    }

    /// Whether the last call of [`Volume::full_disk`] has found one. Does not call the disk.
    #[must_use]
    pub fn was_full(&self) -> bool {
        self.shared.full_disk.lock().is_some()
    }

    /// The directory whose disk is full: a data directory, or that of the journal.
    ///
    /// A disk becomes full below the floor of its bytes or inodes, and stays full until it has a quarter more.
    /// Otherwise the records that its replicas have missed would fill it again at once, and leaders would
    /// change back and forth.
    #[must_use]
    pub fn full_disk(&self) -> Option<FullDisk> {
        let shared = &self.shared;
        let lacked = shared.full_disk.lock().as_ref().map(|full| full.lacks);
        let waiting = || {
            let dir = shared.options.journal.dir.clone();
            shared
                .journal
                .is_waiting_for_space()
                .then_some(FullDisk { dir, lacks: DiskResource::Bytes })
        };
        let now = shared.journal.full_disk(lacked).or_else(waiting);

        let mut full = shared.full_disk.lock();
        match (&*full, &now) {
            (None, Some(FullDisk { dir, lacks: DiskResource::Bytes })) => {
                tracing::warn!(?dir, "disk is full; see journal.free.bytes.floor");
            }
            (None, Some(FullDisk { dir, lacks: DiskResource::Inodes })) => {
                tracing::warn!(?dir, "disk is full: it has too few free inodes; see `df -i`");
            }
            (Some(FullDisk { dir, .. }), None) => tracing::info!(?dir, "disk has space again"),
            _ => {}
        }
        full.clone_from(&now);
        now
    }
}
