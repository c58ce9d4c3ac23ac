//! Cordoned data directories (KIP-1066): they keep their logs, and get no new ones.

use std::path::{Path, PathBuf};

use crate::storage::Storage;

impl Storage {
    /// Cordons these data directories, and no others.
    pub fn cordon(&self, dirs: &[PathBuf]) {
        self.volumes().iter().for_each(|volume| volume.shared.dirs.cordon(dirs));
    }

    /// Whether a data directory is open and cordoned.
    #[must_use]
    pub fn is_cordoned(&self, dir: &Path) -> bool {
        let volume = self.volume_with(dir);
        volume.is_some_and(|volume| volume.shared.dirs.uncordoned().iter().all(|open| open != dir))
    }

    /// Whether no data directory takes new logs.
    #[must_use]
    pub fn is_all_cordoned(&self) -> bool {
        self.volumes().iter().all(|volume| volume.shared.dirs.uncordoned().is_empty())
    }
}
