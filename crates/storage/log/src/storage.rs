//! Storage of a node: finds the volume of each log, and chooses one for a new log.
//!
//! The *primary* volume has the metadata log, the vote, and all data directories without a journal of their own.
//!
//! **Invariants**
//! - A partition has a log on at most one volume, and keeps that volume until its deletion is durable.
//! - A log that is on a failed volume, or can be on a missing one, counts as written and is not created again.
//! - Each volume has its own part of the memory for unflushed batches, so a stalled one cannot take all.
//!
//! **Not here:** what the node remembers about missing volumes, and tells the controller (`broker`).

mod conflicts;
mod cordon;
mod moves;
mod planned_dirs;
mod replica_permits;
mod separation;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chronik_journal::WriteClass;
use chronik_types::{DirectoryId, Offset, TopicPartition};
use parking_lot::{Mutex, RwLock, RwLockWriteGuard};

pub use self::replica_permits::ReplicaPermits;
pub use self::separation::SeparationError;
use crate::FullDisk;
use crate::cleanup::failures::CleanupFailure;
use crate::config::{LogConfig, Options};
use crate::error::{DiskError, FlushError, LogError, OpenError};
use crate::flush::speed::MemoryRange;
use crate::log::{Log, LogListener};
use crate::mutations;
use crate::volume::completions::JournalCompletions;
use crate::volume::dirs::{dir_name, partition_of};
use crate::volume::health::VolumeHealth;
use crate::volume::stats::StorageStats;
use crate::volume::{RecoveryReport, Volume};

/// The directory of the journal in a data directory that is a volume of its own.
pub const VOLUME_JOURNAL: &str = "volume-journal";

/// The volumes of a node, and the placement of logs on them. Clones share the storage.
#[derive(Clone)]
pub struct Storage {
    primary: Volume,
    routes: Arc<RwLock<Routes>>,
    /// Locked while directories are planned, and taken before `routes`.
    planning: Arc<Mutex<()>>,
}

/// Write-locked while a log changes its volume, and taken before the lock of a log.
pub(crate) struct Routes {
    /// The primary one is first.
    volumes: Vec<Volume>,
    missing: Vec<MissingVolume>,
}

/// A volume that could not be opened at the start.
#[derive(Clone, Debug)]
pub struct MissingVolume {
    /// Its data directory.
    pub dir: PathBuf,
    /// The ID of that directory.
    pub id: DirectoryId,
    /// The cause.
    pub reason: Arc<str>,
    /// The partitions whose logs can be there; `None` for all.
    pub partitions: Option<Arc<BTreeSet<TopicPartition>>>,
}

impl Routes {
    /// The volume that has a log of the partition, or is deleting one.
    fn volume_of(&self, partition: TopicPartition) -> Option<&Volume> {
        let is_dropping =
            |volume: &&Volume| volume.shared.registry.read().dropping.contains_key(&partition);
        let found = self.volumes.iter().find(|volume| volume.has_log(partition));
        found.or_else(|| self.volumes.iter().find(is_dropping))
    }

    /// The missing volume on which the log of a partition can be, if no other one has it.
    fn missing_for(&self, partition: TopicPartition) -> Option<&MissingVolume> {
        self.missing.iter().find(|missing| {
            missing.partitions.as_ref().is_none_or(|all| all.contains(&partition))
                && self.volume_of(partition).is_none()
                && !mutations::recreate_offline_replicas()
        })
    }

    /// The volume with a plan for the log whose directory has this name.
    fn planned(&self, name: &str) -> Option<&Volume> {
        self.volumes
            .iter()
            .find(|volume| !volume.is_offline() && volume.shared.dirs.planned(name).is_some())
    }

    /// Ends the plans for a log that is opened on `chosen`, unless that volume still has to choose a directory.
    fn end_plans(&self, name: &str, chosen: &Volume) {
        for volume in &self.volumes {
            if !Arc::ptr_eq(&volume.shared, &chosen.shared) || volume.dirs().len() == 1 {
                volume.shared.dirs.end_plan(name);
            }
        }
    }

    /// The volume for a new log: the target of its move, the planned one, or the working one with the fewest logs for
    /// each directory.
    /// A cordoned one gets it only if no other one works.
    fn place(&self, name: &str) -> Option<&Volume> {
        self.volumes.iter().min_by_key(|volume| {
            let shared = &volume.shared;
            let is_avoided = shared.is_stopped() || volume.health() != VolumeHealth::Working;
            let is_target = shared.dirs.moves.lock().contains_key(name);
            let is_full = volume.was_full();
            let dirs = shared.dirs.uncordoned().len();
            let is_cordoned = dirs == 0;
            let is_planned = shared.dirs.planned(name).is_some();
            let plans = shared.dirs.plans();
            let registry = shared.registry.read();
            let logs = registry.open.len() + registry.unopened.len() + plans;
            (is_avoided, is_cordoned, !is_target, is_full, !is_planned, logs / dirs.max(1))
        })
    }
}

impl Storage {
    /// A storage with one volume.
    #[must_use]
    pub fn new(primary: Volume) -> Self {
        let routes = Routes { volumes: vec![primary.clone()], missing: Vec::new() };
        Self { primary, routes: Arc::new(RwLock::new(routes)), planning: Arc::default() }
    }

    /// The volume with the metadata log. The node must exit when it has stopped.
    #[must_use]
    pub fn primary(&self) -> &Volume {
        &self.primary
    }

    /// All volumes that have been opened, the primary one first.
    #[must_use]
    pub fn volumes(&self) -> Vec<Volume> {
        self.routes.read().volumes.clone()
    }

    /// Opens and adds the volume in `dir`, which has a [`VOLUME_JOURNAL`]. [`Storage::resolve_conflicts`] must follow.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open_volume(
        &self,
        dir: &Path,
        id: DirectoryId,
    ) -> Result<(Volume, JournalCompletions, RecoveryReport), OpenError> {
        let (env, options) = (self.primary.shared.env.clone(), self.options_of(dir, id));
        if chronik_journal::find(&*env.disk, &options.journal.dir)?.is_none() {
            return Err(
                DiskError::corrupt(&options.journal.dir, 0, "the journal has no files").into()
            );
        }
        let opened = Volume::open_beside(env, options, Some(&self.primary))?;
        self.add(opened.0.clone());
        Ok(opened)
    }

    pub(crate) fn options_of(&self, dir: &Path, id: DirectoryId) -> Options {
        let mut options = self.primary.shared.options.clone();
        options.log_dirs = vec![dir.to_owned()];
        options.journal.data_dirs = vec![dir.to_owned()];
        options.journal.dir = dir.join(VOLUME_JOURNAL);
        options.journal.directory_id = id;
        // This journal is on the disk of its segments, and `volume_generations` reveals an earlier copy of both.
        options.journal.durable_group = 0;
        options
    }

    pub(crate) fn add(&self, volume: Volume) {
        let volumes = &mut self.routes.write().volumes;
        volumes.push(volume);
        let all: usize = volumes.iter().map(|volume| volume.dirs().len()).sum();
        for volume in volumes {
            let (shared, part) =
                (&volume.shared, |limit: usize| limit / all.max(1) * volume.dirs().len());
            let max = shared.options.unflushed_bytes_max;
            let min = shared.options.unflushed_bytes_min.min(max);
            shared.update_flush_speed(|speed| {
                speed.set_range(MemoryRange { min: part(min), max: part(max) })
            });
            shared.files.set_files_max(part(shared.options.open_files_max));
        }
    }

    /// The volumes that could not be opened.
    #[must_use]
    pub fn missing_volumes(&self) -> Vec<MissingVolume> {
        self.routes.read().missing.clone()
    }

    /// Replaces the volumes that could not be opened.
    pub fn set_missing_volumes(&self, missing: Vec<MissingVolume>) {
        self.routes.write().missing = missing;
    }

    /// The data directories that cannot be used until the next start, each with the cause.
    #[must_use]
    pub fn failed_dirs(&self) -> Vec<(PathBuf, Arc<str>)> {
        let routes = self.routes.read();
        let failed = |volume: &Volume| Some((volume.dirs().pop()?, volume.failure()?));
        let missing =
            routes.missing.iter().map(|missing| (missing.dir.clone(), Arc::clone(&missing.reason)));
        routes.volumes.iter().skip(1).filter_map(failed).chain(missing).collect()
    }

    /// The ID of a data directory that has a journal of its own.
    #[must_use]
    pub fn directory_id(&self, dir: &Path) -> Option<DirectoryId> {
        let missing = self.missing_volumes().into_iter().find(|missing| missing.dir == dir);
        let mut opened = self.volumes().into_iter().skip(1).filter(|volume| volume.dirs() == [dir]);
        missing
            .map(|missing| missing.id)
            .or_else(|| Some(opened.next()?.shared.options.journal.directory_id))
    }

    /// Whether a data directory has failed or is stalled.
    #[must_use]
    pub fn is_dir_offline(&self, dir: &Path) -> bool {
        self.volume_with(dir).is_none_or(|volume| volume.is_offline())
    }

    /// Whether the log of a partition is, or can be, in a data directory that has failed or is stalled.
    #[must_use]
    pub fn is_offline(&self, partition: TopicPartition) -> bool {
        let routes = self.routes.read();
        routes.volume_of(partition).is_some_and(Volume::is_offline)
            || routes.missing_for(partition).is_some()
    }

    /// The partitions that have a log on a volume, also one that is not written or is being deleted.
    #[must_use]
    pub fn partitions_on(&self, volume: &Volume) -> BTreeSet<TopicPartition> {
        let all: Vec<_> = volume.shared.registry.read().partitions().collect();
        let routes = self.routes.read();
        let is_here = |partition: &TopicPartition| {
            routes.volume_of(*partition).is_some_and(|it| Arc::ptr_eq(&it.shared, &volume.shared))
        };
        all.into_iter().filter(is_here).collect()
    }

    pub(crate) fn lock_routes(&self) -> RwLockWriteGuard<'_, Routes> {
        self.routes.write()
    }

    fn volume_of(&self, partition: TopicPartition) -> Option<Volume> {
        self.routes.read().volume_of(partition).cloned()
    }

    fn volume_with(&self, dir: &Path) -> Option<Volume> {
        self.volumes().into_iter().find(|volume| volume.dirs().iter().any(|own| own == dir))
    }

    /// The volumes that are not offline.
    fn online(&self) -> impl Iterator<Item = Volume> + use<> {
        self.volumes().into_iter().filter(|volume| !volume.is_offline())
    }

    /// The partitions that `list` returns for the volumes that are not offline, in order.
    fn list(&self, list: impl Fn(&Volume) -> Vec<TopicPartition>) -> Vec<TopicPartition> {
        let routes = self.routes.read();
        let online = routes.volumes.iter().filter(|volume| !volume.is_offline());
        let mut partitions: Vec<_> = online.flat_map(list).collect();
        partitions.sort_unstable();
        partitions.dedup();
        partitions
    }

    /// As [`Volume::open_log`]. The caller makes one call at a time for a partition.
    ///
    /// # Errors
    /// See [`LogError`].
    pub fn open_log(
        &self,
        partition: TopicPartition,
        topic: &str,
        config: Arc<LogConfig>,
        class: WriteClass,
        listener: Arc<dyn LogListener>,
    ) -> Result<Arc<Log>, LogError> {
        let routes = self.routes.read();
        if let Some(missing) = routes.missing_for(partition) {
            return Err(LogError::Offline(missing.dir.clone()));
        }
        let name = dir_name(topic, partition.partition);
        let place = || routes.place(&name);
        let volume = routes.volume_of(partition).or_else(place).unwrap_or(&self.primary).clone();
        routes.end_plans(&name, &volume);
        drop(routes);
        if volume.health() == VolumeHealth::Stalled {
            return Err(LogError::Offline(volume.dirs().pop().unwrap_or_default()));
        }
        volume.open_log(partition, topic, config, class, listener)
    }

    /// Whether topics whose names differ only in case could share a directory.
    #[must_use]
    pub fn ignores_case(&self) -> bool {
        self.volumes().iter().any(|volume| volume.shared.dirs.ignores_case)
    }

    /// Whether the partition has a log on this node, written or only open.
    #[must_use]
    pub fn has_log(&self, partition: TopicPartition) -> bool {
        let routes = self.routes.read();
        routes.volumes.iter().any(|volume| volume.has_log(partition))
            || routes.missing_for(partition).is_some()
    }

    /// Whether the log of the partition has been written.
    #[must_use]
    pub fn is_written(&self, partition: TopicPartition) -> bool {
        let routes = self.routes.read();
        routes.volumes.iter().any(|volume| volume.is_written(partition))
            || routes.missing_for(partition).is_some()
    }

    /// The log of the partition, if it is open.
    #[must_use]
    pub fn log(&self, partition: TopicPartition) -> Option<Arc<Log>> {
        self.routes.read().volumes.iter().find_map(|volume| volume.log(partition))
    }

    /// As [`Volume::delete_log`].
    ///
    /// # Errors
    /// See [`LogError`].
    pub fn delete_log(&self, partition: TopicPartition) -> Result<(), LogError> {
        let volume = self.volume_of(partition).ok_or(LogError::NotFound(partition))?;
        if volume.health() == VolumeHealth::Stalled && volume.log(partition).is_none() {
            // The search for its directory would block.
            return Err(LogError::Offline(volume.dirs().pop().unwrap_or_default()));
        }
        match volume.delete_log(partition) {
            // The log has just changed its volume.
            Err(LogError::NotFound(_)) if self.log(partition).is_some() => {
                self.delete_log(partition)
            }
            deleted => deleted,
        }
    }

    /// As [`Volume::delete_orphaned_log`].
    ///
    /// # Errors
    /// See [`LogError`].
    pub fn delete_orphaned_log(&self, partition: TopicPartition) -> Result<(), LogError> {
        self.volume_of(partition)
            .ok_or(LogError::NotFound(partition))?
            .delete_orphaned_log(partition)
    }

    /// As [`Volume::retire_orphaned_log`].
    ///
    /// # Errors
    /// See [`LogError`].
    pub fn retire_orphaned_log(&self, partition: TopicPartition) -> Result<(), LogError> {
        self.volume_of(partition)
            .ok_or(LogError::NotFound(partition))?
            .retire_orphaned_log(partition)
    }

    /// The directories with the suffix `-stray` on the volumes that are not offline. Blocks.
    #[must_use]
    pub fn stray_logs(&self) -> Vec<PathBuf> {
        self.online().flat_map(|volume| volume.shared.dirs.strays(&volume.shared.env)).collect()
    }

    /// As [`Volume::make_openable`].
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn make_openable(&self, partition: TopicPartition, topic: &str) -> Result<(), DiskError> {
        let volume = self.volume_of(partition).filter(|volume| !volume.is_offline());
        let Some(volume) = volume else { return Ok(()) };
        let name = dir_name(topic, partition.partition);
        let mut dirs = self.online().filter_map(|any| any.shared.dirs.find(&name));
        if volume.shared.dirs.find(&name).is_none()
            && let Some(moved) =
                dirs.find(|dir| partition_of(&volume.shared.env, dir) == Some(partition))
        {
            let home = volume.shared.dirs.expected(&name);
            let text = format!(
                "it belongs to the journal of another data directory; stop the node, and move it back to {home:?}"
            );
            return Err(DiskError::io(&moved)(io::Error::other(text)));
        }
        volume.make_openable(partition, topic)
    }

    /// [`Volume::written_logs`] of the volumes that are not offline.
    #[must_use]
    pub fn written_logs(&self) -> Vec<TopicPartition> {
        self.list(Volume::written_logs)
    }

    /// [`Volume::logs_blocking_journal`] of the volumes that are not offline.
    #[must_use]
    pub fn logs_blocking_journal(&self) -> Vec<TopicPartition> {
        self.list(Volume::logs_blocking_journal)
    }

    /// [`Volume::journal_blocked`] for any volume.
    pub async fn journal_blocked(&self) {
        self.primary.journal_blocked().await;
    }

    /// [`Volume::suspects`] of all volumes.
    pub async fn suspects(&self) -> BTreeMap<TopicPartition, BTreeSet<Offset>> {
        self.primary.suspects().await
    }

    /// [`Volume::cleanup_failures`] of all volumes.
    #[must_use]
    pub fn cleanup_failures(&self) -> Vec<CleanupFailure> {
        self.primary.cleanup_failures()
    }

    /// [`Volume::full_disk`] of each volume that is not offline.
    #[must_use]
    pub fn full_disks(&self) -> Vec<FullDisk> {
        self.online().filter_map(|volume| volume.full_disk()).collect()
    }

    /// Whether no volume has space for records.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let full = self.full_disks().len();
        full > 0 && full >= self.online().count()
    }

    /// The longest [`Volume::flush_stalled_for`].
    #[must_use]
    pub fn flush_stalled_for(&self) -> Duration {
        self.volumes().iter().map(Volume::flush_stalled_for).max().unwrap_or_default()
    }

    /// The counters and sizes of all volumes together.
    #[must_use]
    pub fn stats(&self) -> StorageStats {
        self.volumes().iter().map(Volume::stats).reduce(StorageStats::plus).unwrap_or_default()
    }

    /// [`Volume::flush_all`] for each volume.
    ///
    /// # Errors
    /// The first error. The other volumes are flushed anyway.
    pub fn flush_all(&self) -> Result<(), FlushError> {
        self.volumes().iter().map(Volume::flush_all).fold(Ok(()), Result::and)
    }

    /// [`Volume::shutdown`] for each volume. The primary one is first, because another one can hang.
    pub fn shutdown(&self) {
        self.volumes().iter().for_each(Volume::shutdown);
    }
}
