//! Free space: whether a disk of a volume is full.

use std::path::PathBuf;

use crate::volume::Volume;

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
    /// A disk becomes full below `journal.free.bytes.floor`, and stays full until it has a quarter more.
    /// Otherwise the records that its replicas have missed would fill it again at once, and leaders would
    /// change back and forth.
    #[must_use]
    pub fn full_disk(&self) -> Option<PathBuf> {
        let shared = &self.shared;
        let journal = &shared.options.journal;
        let floor = journal.free_bytes_floor;
        let needed = if self.was_full() { floor.saturating_add(floor / 4) } else { floor };
        let waiting = || shared.journal.is_waiting_for_space().then(|| journal.dir.clone());
        let now = shared.journal.dir_with_less_free(needed).or_else(waiting);

        let mut full = shared.full_disk.lock();
        match (&*full, &now) {
            (None, Some(dir)) => tracing::warn!(?dir, "disk is full; see journal.free.bytes.floor"),
            (Some(dir), None) => tracing::info!(?dir, "disk has space again"),
            _ => {}
        }
        full.clone_from(&now);
        now
    }
}
