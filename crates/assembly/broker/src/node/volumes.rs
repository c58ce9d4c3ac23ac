//! The volumes of a node at its start.
//!
//! ```text
//! open those that exist ► separate further directories ► remove outdated logs ► record the start
//!          ► (registration) ► assume the replicas of missing ones
//! ```
//!
//! **Invariants**
//! - Only a volume in the volume list can be offline. Until then, the primary journal can still have its logs.
//! - A node with a volume that is an earlier copy of itself counts as one that can have lost records.
//!
//! **Not here:** the steps themselves (`chronik-log`), the report to the controller (`offline_replicas`).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chronik_core::node::directory_contents;
use chronik_core::node::volume_generations;
use chronik_core::node::volume_list::VolumeList;
use chronik_core::tasks::until;
use chronik_env::{Env, blocking};
use chronik_log::{MissingVolume, OpenError, RecoveryReport, Storage, VOLUME_JOURNAL, Volume};
use chronik_metadata::MetadataImage;
use chronik_types::{BrokerId, DirectoryId, TopicPartition};
use tokio::sync::watch;

use crate::mutations;
use crate::node::background;
use crate::node::identity::{DataDirectories, IdentityError};
use crate::node::incarnations::Incarnations;
use crate::node::start::StartError;

/// The node starts without a volume whose journal takes longer for a write.
const JOURNAL_TIMEOUT: Duration = Duration::from_secs(45);

/// Opens the volumes of a starting node, and keeps the volume list in step with them.
pub(super) struct Volumes {
    env: Env,
    storage: Storage,
    primary: PathBuf,
    /// The other data directories.
    others: Vec<(PathBuf, DirectoryId)>,
    /// With `journal.dir`, directories keep sharing that journal.
    separates: bool,
    list: VolumeList,
    /// Whether an open volume, or the primary one, is an earlier copy of itself.
    has_earlier_copy: bool,
    stopped: watch::Receiver<bool>,
}

impl Volumes {
    /// Adds the other volumes to a storage with the primary one, and their recovery to `report`.
    pub async fn open(
        env: Env,
        storage: Storage,
        directories: &DataDirectories,
        stopped: watch::Receiver<bool>,
        report: &mut RecoveryReport,
        incarnations: &mut Incarnations,
    ) -> Result<Self, StartError> {
        let mut all =
            directories.paths.iter().cloned().zip(directories.directories.iter().copied());
        let primary = all.next().map(|(dir, _)| dir).unwrap_or_default();
        let mut list = VolumeList::read(&*env.disk, &primary).map_err(StartError::Volumes)?;
        list.0.retain(|id, _| directories.directories.contains(id));
        let separates = directories.journal_dir.is_none();
        let mut this = Self {
            env,
            storage,
            primary,
            others: all.collect(),
            separates,
            list,
            has_earlier_copy: false,
            stopped,
        };

        let missing = this.open_others(directories, report).await?;
        if this.has_earlier_copy {
            // No operator has chosen this loss. After `record_start`, no later start could detect it.
            incarnations.forget_earlier(&this.env).map_err(StartError::Incarnations)?;
        }
        if !this.separates && this.storage.volumes().len() > 1 {
            tracing::warn!(
                "journal.dir does not apply to the data directories that have a journal of their \
                 own"
            );
        }

        this.storage.set_missing_volumes(missing);
        this.remove_outdated_logs().await;
        this.record_start()?;
        Ok(this)
    }

    /// Opens all volumes except the primary one, and returns those without which the node starts. Directories
    /// that share the primary journal get their own first.
    async fn open_others(
        &mut self,
        directories: &DataDirectories,
        report: &mut RecoveryReport,
    ) -> Result<Vec<MissingVolume>, StartError> {
        let shared = self.storage.primary().dirs();
        let mut missing = Vec::new();
        let mut others = self.others.clone();
        // A separation must know the logs that an earlier one has taken.
        others.sort_by_key(|(dir, _)| shared.contains(dir));
        for (dir, id) in others {
            if shared.contains(&dir) && !self.separate(&dir, id).await? {
                continue;
            }

            let reason = match directories.unusable.iter().find(|(unusable, _)| *unusable == dir) {
                Some((_, reason)) => reason.clone(),
                None => match self.open_one(&dir, id, report) {
                    Ok(()) => continue,
                    Err(error) if is_fatal(&error) || !self.list.0.contains_key(&id) => {
                        return Err(error);
                    }
                    Err(error) => error.to_string(),
                },
            };

            let content = directory_contents::describe(&*self.env.disk, &self.primary, id);
            tracing::error!(
                ?dir,
                reason,
                content,
                "starting without a data directory; its replicas are offline"
            );
            report.clean = false;
            missing.push(MissingVolume { dir, id, reason: reason.into(), partitions: None });
        }
        Ok(missing)
    }

    /// Determines the replicas of the volumes that are missing for the first time: all of which this node has no log.
    /// The image must contain the registration of this start.
    pub fn assume_missing(
        &mut self,
        image: &MetadataImage,
        me: BrokerId,
    ) -> Result<(), StartError> {
        let mut unknown = self.storage.missing_volumes();
        unknown.retain(|missing| missing.partitions.is_none());
        if unknown.is_empty() {
            return Ok(());
        }
        let present = self.storage.written_logs();
        let own = image.partitions().filter(|(_, _, state)| state.replicas.contains(&me));
        let own = own.map(|(topic, partition, _)| TopicPartition { topic_id: topic.id, partition });
        let absent: BTreeSet<_> = own
            .filter(|tp| {
                present.binary_search(tp).is_err() && !mutations::forget_missing_replicas()
            })
            .collect();

        for missing in unknown {
            self.list.0.entry(missing.id).or_default().offline = Some(absent.clone());
        }
        self.write_list()
    }

    /// The directories of the journals that are open.
    pub fn journals(&self) -> Vec<PathBuf> {
        let volumes = self.storage.volumes();
        volumes.iter().skip(1).flat_map(Volume::dirs).map(|dir| dir.join(VOLUME_JOURNAL)).collect()
    }

    /// Returns whether the directory has its own journal now.
    async fn separate(&self, dir: &Path, id: DirectoryId) -> Result<bool, StartError> {
        if !self.separates {
            return Ok(false);
        }
        let storage = self.storage.clone();
        let own = dir.to_owned();
        let separated = blocking(move || storage.separate(&own, id)).await;
        match (&separated, self.storage.primary().failure()) {
            (_, Some(reason)) => {
                return Err(StartError::Volumes(std::io::Error::other(reason.to_string())));
            }
            (Ok(()), None) => {
                tracing::info!(?dir, "the data directory has a journal of its own now")
            }
            (Err(error), None) => {
                tracing::warn!(?dir, %error, "the data directory shares the primary journal until a later start");
            }
        }
        Ok(separated.is_ok())
    }

    fn open_one(
        &mut self,
        dir: &Path,
        id: DirectoryId,
        total: &mut RecoveryReport,
    ) -> Result<(), StartError> {
        let disk = &*self.env.disk;
        let journal = dir.join(VOLUME_JOURNAL);
        let known = self.list.0.get(&id).map_or(0, |known| known.generation);
        let is_current = volume_generations::is_current(disk, dir, known)
            .map_err(|source| IdentityError::Io { path: journal.clone(), source })?;
        let is_earlier_copy = disk.exists(&journal) && !is_current;
        if is_earlier_copy {
            tracing::warn!(
                ?dir,
                "this data directory or the primary one is an earlier copy; logs can lack records"
            );
            chronik_journal::mark_lossy(disk, &journal).map_err(OpenError::from)?;
        }

        let (volume, completions, report) = self.storage.open_volume(dir, id)?;
        tokio::spawn(until(self.stopped.clone(), chronik_env::wake_through_io(completions.run())));
        background::spawn_flush(&volume, &self.stopped);

        self.has_earlier_copy |= is_earlier_copy;
        total.clean &= report.clean;
        total.lossy |= report.lossy;
        total.replayed_bytes += report.replayed_bytes;
        total.logs += report.logs;
        Ok(())
    }

    /// Leaves one log of each partition, durably. A volume that fails to do that stops.
    async fn remove_outdated_logs(&self) {
        let volumes = self.storage.volumes();
        if volumes.len() == 1 {
            return;
        }
        for volume in volumes.iter().skip(1) {
            // After a volume was offline, its logs that the list does not expect are older than the replicas that the
            // node has now. They are moved aside;
            // only a corrupt one loses its unflushed records.
            let known = self.list.0.get(&self.id_of(volume));
            let Some(expected) = known.and_then(|known| known.offline.clone()) else { continue };
            let volume = volume.clone();
            blocking(move || {
                if let Err(error) = volume.retire_all_except(&expected) {
                    volume.fail(format!("failed to move an outdated log aside: {error}"));
                }
            })
            .await;
        }
        let storage = self.storage.clone();
        // Of several logs of one partition, the one with the highest leader epoch and end offset stays.
        blocking(move || storage.resolve_conflicts()).await;

        // `record_start` finds the volumes that have stopped.
        _ = self.storage.primary().until_journaled().await;
        for volume in volumes.iter().skip(1) {
            if tokio::time::timeout(JOURNAL_TIMEOUT, volume.until_journaled()).await.is_err() {
                volume.fail("its journal accepts no writes; the disk is full or hangs".to_owned());
            }
        }
    }

    /// Advances the generation of each volume, and records the volumes.
    fn record_start(&mut self) -> Result<(), StartError> {
        let disk = Arc::clone(&self.env.disk);
        for volume in self.storage.volumes().iter().skip(1) {
            let dir = volume.dirs().pop().unwrap_or_default();
            let id = self.id_of(volume);
            let is_known = self.list.0.contains_key(&id);
            let known = self.list.0.entry(id).or_default();
            match volume_generations::increase(&*disk, &dir, known.generation) {
                Ok(generation) => known.generation = generation,
                Err(error) => volume.fail(error.to_string()),
            }

            match volume.failure() {
                None => known.offline = None,
                Some(_) if is_known => {
                    if known.offline.is_none() {
                        known.offline = Some(volume.written_logs().into_iter().collect());
                    }
                }
                Some(reason) => {
                    return Err(StartError::Volumes(std::io::Error::other(reason.to_string())));
                }
            }
        }
        // A partition with a log on a working volume uses that log from now on, and is no longer offline.
        let present = self.storage.written_logs();
        for offline in self.list.0.values_mut().filter_map(|known| known.offline.as_mut()) {
            offline.retain(|tp| present.binary_search(tp).is_err());
        }
        self.write_list()
    }

    /// Writes the list, and then lets the storage create the logs that it has for no missing volume.
    fn write_list(&self) -> Result<(), StartError> {
        self.list.write(&*self.env.disk, &self.primary).map_err(StartError::Volumes)?;
        let mut missing = self.storage.missing_volumes();
        for volume in &mut missing {
            let known = self.list.0.get(&volume.id);
            volume.partitions = known.and_then(|known| known.offline.clone()).map(Arc::new);
        }
        self.storage.set_missing_volumes(missing);
        Ok(())
    }

    fn id_of(&self, volume: &Volume) -> DirectoryId {
        volume.dirs().first().and_then(|dir| self.storage.directory_id(dir)).unwrap_or_default()
    }
}

/// Whether an error shows a mistake of the operator, and no fault of a disk.
fn is_fatal(error: &StartError) -> bool {
    use chronik_journal::JournalOpenError::{Foreign, Version};
    matches!(
        error,
        StartError::Storage(
            OpenError::Locked { .. } | OpenError::Journal(Foreign { .. } | Version { .. })
        )
    )
}
