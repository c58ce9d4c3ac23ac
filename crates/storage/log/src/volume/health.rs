//! Health of a volume: whether its logs can be used.

use std::path::PathBuf;
use std::sync::Arc;

use crate::error::{DiskError, ReadError};
use crate::volume::{SharedVolume, Volume};

/// Whether a volume that has not stopped completes writes. The owner of the volume determines that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum VolumeHealth {
    /// Writes complete.
    #[default]
    Working,
    /// Writes complete, but the volume had stalled so recently that it should not get new work.
    Recovered,
    /// Writes do not complete.
    Stalled,
}

impl SharedVolume {
    /// Stops the volume if the lock file of a data directory is gone or replaced, as after an unmount.
    pub(crate) fn check_mounted(&self) -> Result<(), DiskError> {
        let displaced = self
            .locks
            .lock()
            .iter()
            .find(|(_, lock)| lock.is_displaced())
            .map(|(dir, _)| dir.clone());
        let Some(dir) = displaced else { return Ok(()) };

        let reason =
            std::io::Error::other("its file .lock is gone or replaced; was the disk unmounted?");
        let error = DiskError::io(&dir)(reason);
        self.stop(error.to_string());
        Err(error)
    }
}

impl Volume {
    /// Stops the volume if a data directory was unmounted. The journal has open files, and would otherwise refer to
    /// segments on another disk.
    ///
    /// # Errors
    /// One that names the directory.
    pub fn check_mounted(&self) -> Result<(), DiskError> {
        self.shared.check_mounted()
    }

    /// The journal, for checks of its files.
    #[must_use]
    pub fn journal(&self) -> &chronik_journal::Journal {
        &self.shared.journal
    }

    /// The data directories.
    #[must_use]
    pub fn dirs(&self) -> Vec<PathBuf> {
        self.shared.dirs.paths()
    }

    /// Serializes the writes of files that the owner of the volume keeps in it.
    pub fn lock_own_files(&self) -> impl Drop + '_ {
        self.shared.own_files.lock()
    }

    /// The value of the last [`Volume::set_health`].
    #[must_use]
    pub fn health(&self) -> VolumeHealth {
        *self.shared.health.borrow()
    }

    /// Sets the health, and returns the earlier one.
    #[must_use]
    pub fn set_health(&self, health: VolumeHealth) -> VolumeHealth {
        self.shared.health.send_replace(health)
    }

    /// The reason why the volume has stopped, if it has.
    #[must_use]
    pub fn failure(&self) -> Option<Arc<str>> {
        self.stopped().borrow().clone()
    }

    /// Whether the volume has stopped or is stalled. A call that needs its disk can then block for ever.
    #[must_use]
    pub fn is_offline(&self) -> bool {
        self.shared.is_stopped() || self.health() == VolumeHealth::Stalled
    }

    /// Runs a read, which fails as soon as the volume is offline.
    ///
    /// # Errors
    /// That of the read, or one that names the data directory.
    pub async fn read_unless_offline<T>(
        &self,
        read: impl Future<Output = Result<T, ReadError>>,
    ) -> Result<T, ReadError> {
        self.unless_offline(read).await.unwrap_or_else(|| {
            let error = std::io::Error::other("the data directory is offline");
            Err(DiskError::io(&self.dirs().pop().unwrap_or_default())(error).into())
        })
    }

    /// Runs `work` until the volume [is offline](Volume::is_offline). It does not begin if the volume is so already.
    pub async fn unless_offline<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stopped = self.stopped();
        let mut health = self.shared.health.subscribe();
        tokio::select! {
            biased;
            _ = stopped.wait_for(Option::is_some) => None,
            _ = health.wait_for(|health| *health == VolumeHealth::Stalled) => None,
            result = work => Some(result),
        }
    }
}
