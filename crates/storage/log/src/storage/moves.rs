//! Moves between data directories of any volumes. The volume of the target has the request.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_types::{PartitionId, TopicPartition};

use crate::dir_move::{DirMove, DirMoveError};
use crate::error::StorageStopped;
use crate::log::Log;
use crate::log::size::LogSize;
use crate::storage::Storage;
use crate::volume::Volume;
use crate::volume::dirs::dir_name;

impl Storage {
    /// Requests the move of a log to the data directory `target`, durably, in place of an earlier request in any
    /// volume. Blocks.
    ///
    /// # Errors
    /// See [`DirMoveError`].
    pub fn request_dir_move(
        &self,
        partition: TopicPartition,
        topic: &str,
        target: &Path,
    ) -> Result<(), DirMoveError> {
        if self.is_offline(partition) || self.is_dir_offline(target) {
            return Err(StorageStopped.into());
        }
        let volume =
            self.volume_with(target).ok_or_else(|| DirMoveError::UnknownDir(target.to_owned()))?;
        // A request for the current directory of a log only cancels its move.
        if self.is_cordoned(target) && self.dir_of(partition, topic).as_deref() != Some(target) {
            return Err(DirMoveError::Cordoned(target.to_owned()));
        }
        // A drain can name thousands of replicas without files. Their directory is cordoned, so a new plan is enough.
        let name = dir_name(topic, partition.partition);
        let planned = self.volumes().iter().find_map(|volume| volume.shared.dirs.planned(&name));
        let has_request = self.target_of(&name).is_some();
        if planned.is_some_and(|dir| self.is_cordoned(&dir))
            && !self.has_log(partition)
            && !has_request
        {
            self.prefer_dir(topic, partition.partition, target);
            return Ok(());
        }

        if !volume.has_log(partition) {
            volume.shared.check_space(target, self.log_size(partition, topic).bytes)?;
        }

        volume.request_dir_move(partition, topic, target)?;
        let mut others = self.online().filter(|other| !Arc::ptr_eq(&other.shared, &volume.shared));
        others.try_for_each(|other| other.cancel_dir_move(topic, partition.partition))
    }

    /// Completes when a move has been requested since the last call.
    pub async fn dir_move_requested(&self) {
        self.primary.shared.move_requested.notified().await;
    }

    /// The topics and partitions of the requested moves.
    #[must_use]
    pub fn requested_dir_moves(&self) -> Vec<(String, PartitionId)> {
        self.volumes()
            .iter()
            .filter(|volume| volume.failure().is_none())
            .flat_map(Volume::requested_dir_moves)
            .collect()
    }

    /// Cancels the move of a log and removes its copy, in all volumes that are online. Blocks.
    ///
    /// # Errors
    /// If the copy cannot be renamed.
    pub fn cancel_dir_move(&self, topic: &str, partition: PartitionId) -> Result<(), DirMoveError> {
        self.online().try_for_each(|volume| volume.cancel_dir_move(topic, partition))
    }

    /// Begins to carry out the request for a log. Only one move may run at a time.
    #[must_use]
    pub fn begin_dir_move(&self, log: Arc<Log>) -> DirMove {
        let target = self.target_of(&dir_name(&log.topic, log.partition.partition));
        let target = target.unwrap_or_else(|| log.volume().clone());
        DirMove::to(log, target, Some(self.clone()))
    }

    /// The data directory without which the log of a partition is lost. Does not call the disk.
    #[must_use]
    pub fn dir_of(&self, partition: TopicPartition, topic: &str) -> Option<PathBuf> {
        let volume = self.volume_of(partition)?;
        match volume.shared.dirs.find(&dir_name(topic, partition.partition)) {
            Some(dir) => dir.parent().map(Path::to_owned),
            None => volume.dirs().into_iter().next(),
        }
    }

    /// The size of a log, and of its copy during a move. Nothing is known about a log that is offline.
    #[must_use]
    pub fn log_size(&self, partition: TopicPartition, topic: &str) -> LogSize {
        let name = dir_name(topic, partition.partition);
        let target = self.target_of(&name);
        let planned = || self.routes.read().planned(&name).cloned();
        let volume = self.volume_of(partition).or_else(|| target.clone()).or_else(planned);
        match volume.filter(|volume| !volume.is_offline()) {
            Some(volume) => {
                volume.size_with_move(partition, topic, target.as_ref().unwrap_or(&volume))
            }
            None => LogSize::default(),
        }
    }

    /// The volume with a request to move the log whose directory has this name.
    fn target_of(&self, name: &str) -> Option<Volume> {
        let has_request = |volume: &&Volume| {
            !volume.shared.is_stopped() && volume.shared.dirs.moves.lock().contains_key(name)
        };
        self.routes.read().volumes.iter().find(has_request).cloned()
    }
}
