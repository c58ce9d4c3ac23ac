//! Logs that two volumes have at the start: after a crash during a move or a separation, or because one of them was
//! missing while the log was created again.
//!
//! **Invariant:** a log accepts appends only when the removal of its other copies is durable. The caller waits for that.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use chronik_types::{LeaderEpoch, Offset, TopicPartition};

use crate::dir_move::{MOVING, PendingMove};
use crate::error::{DiskError, LogError};
use crate::mutations;
use crate::recovery::replay::replay;
use crate::storage::Storage;
use crate::volume::Volume;
use crate::volume::deletion::Deletion;
use crate::volume::dirs::partition_of;

impl Volume {
    /// Retires the logs of a volume that was missing, except those of `expected`. The others are older than the replicas
    /// that the node has now. Blocks.
    ///
    /// # Errors
    /// See [`LogError`].
    pub fn retire_all_except(&self, expected: &BTreeSet<TopicPartition>) -> Result<(), LogError> {
        let mut logs = self.unopened_logs();
        logs.retain(|partition| !expected.contains(partition) && !mutations::keep_replaced_logs());
        logs.into_iter().try_for_each(|partition| self.retire_orphaned_log(partition))
    }

    /// The last leader epoch and the end offset of an unopened log.
    fn extent(&self, partition: TopicPartition) -> Option<(Option<LeaderEpoch>, Offset)> {
        let registry = self.shared.registry.read();
        let replayed = replay(partition, &registry.unopened.get(&partition)?.1).ok()?;
        Some((replayed.epochs.latest(), replayed.end))
    }

    /// Deletes the logs for which another volume has the `best` copy. That copy has at least the same leader epoch, and
    /// in the same epoch at least the same end offset.
    fn delete_superseded(&self, best: &BTreeMap<TopicPartition, &Self>) -> Result<(), LogError> {
        let mut superseded = BTreeSet::new();
        for (&partition, keeper) in best {
            if !Arc::ptr_eq(&keeper.shared, &self.shared) && self.has_log(partition) {
                superseded.insert(partition);
            }
        }

        let mut dirs = self.shared.dirs.find_partitions(&self.shared.env, &superseded);
        for partition in superseded {
            self.delete_found(partition, || dirs.remove(&partition))?;
        }
        Ok(())
    }

    /// Continues the move whose copy has the name of a log, but is not in the journal.
    fn resume_move(
        &self,
        name: &str,
        is_elsewhere: impl Fn(TopicPartition) -> bool,
    ) -> Result<(), DiskError> {
        let shared = &self.shared;
        let Some(dir) = shared.dirs.find(name) else { return Ok(()) };
        let is_deleted = shared
            .deletions
            .lock()
            .iter()
            .any(|deletion| matches!(deletion, Deletion::Rename(deleted) if *deleted == dir));
        if is_deleted || !partition_of(&shared.env, &dir).is_some_and(is_elsewhere) {
            return Ok(());
        }

        let data_dir = dir.parent().unwrap_or(Path::new("."));
        shared.restore_copy(&dir, &data_dir.join(MOVING).join(name))?;
        shared.dirs.forget(&dir);
        shared.dirs.moves.lock().insert(name.to_owned(), PendingMove::new(&shared.env, data_dir));
        Ok(())
    }
}

impl Storage {
    /// Deletes all but the best one of the unopened logs of each partition. A volume that fails to do so stops. Blocks.
    pub fn resolve_conflicts(&self) {
        let volumes: Vec<_> = self.online().collect();
        if volumes.len() < 2 {
            return;
        }

        let mut journaled = BTreeSet::new();
        let mut contested = BTreeSet::new();
        for partition in volumes.iter().flat_map(Volume::unopened_logs) {
            if !journaled.insert(partition) {
                contested.insert(partition);
            }
        }
        let repeated = repeated_dir_names(&volumes);
        let best = best_copies(&volumes, &contested);

        for volume in &volumes {
            let is_elsewhere =
                |partition| journaled.contains(&partition) && !volume.has_log(partition);
            if let Err(error) =
                repeated.iter().try_for_each(|name| volume.resume_move(name, is_elsewhere))
            {
                volume.fail(format!("failed to continue a move: {error}"));
            }
            if let Err(error) = volume.delete_superseded(&best) {
                volume.fail(format!("failed to delete a log that another volume has: {error}"));
            }
        }
    }
}

/// The names of the directories of logs that exist in more than one volume.
fn repeated_dir_names(volumes: &[Volume]) -> BTreeSet<String> {
    let mut seen = BTreeSet::new();
    let mut repeated = BTreeSet::new();
    for name in volumes.iter().flat_map(|volume| volume.shared.dirs.names()) {
        if seen.contains(&name) {
            repeated.insert(name);
        } else {
            seen.insert(name);
        }
    }
    repeated
}

/// For each contested partition, the volume whose log has the highest leader epoch, and then the highest end offset.
///
/// Of equal logs, the last one with a directory wins. A log lacks its directory after a separation, or if
/// `journal skip` has lost its deletion after a move.
fn best_copies<'v>(
    volumes: &'v [Volume],
    contested: &BTreeSet<TopicPartition>,
) -> BTreeMap<TopicPartition, &'v Volume> {
    let dirs_by_volume: Vec<_> = volumes
        .iter()
        .map(|volume| volume.shared.dirs.find_partitions(&volume.shared.env, contested))
        .collect();

    let mut best = BTreeMap::new();
    for &partition in contested {
        let winner = volumes
            .iter()
            .zip(&dirs_by_volume)
            .filter(|(volume, _)| volume.has_log(partition))
            .max_by_key(|(volume, dirs)| (volume.extent(partition), dirs.contains_key(&partition)));
        if let Some((volume, _)) = winner {
            best.insert(partition, volume);
        }
    }
    best
}
