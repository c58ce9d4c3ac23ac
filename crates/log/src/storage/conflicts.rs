//! Logs that two volumes have at the start: after a crash during a move or a separation, or because one of them was
//! missing while the log was created again.
//!
//! **Invariant:** a log accepts appends only when the removal of its other copies is durable. The caller waits for that.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use chronik_types::{LeaderEpoch, Offset, TopicPartition};

use crate::deletion::Deletion;
use crate::dir_move::{MOVING, PendingMove};
use crate::dirs::partition_of;
use crate::error::{DiskError, LogError};
use crate::mutations;
use crate::replay::replay;
use crate::storage::Storage;
use crate::volume::Volume;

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
            .any(|it| matches!(it, Deletion::Rename(of) if *of == dir));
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
        let mut copies: BTreeMap<TopicPartition, Vec<&Volume>> = BTreeMap::new();
        for volume in &volumes {
            for partition in volume.unopened_logs() {
                copies.entry(partition).or_default().push(volume);
            }
        }
        let names: Vec<_> = volumes.iter().flat_map(|volume| volume.shared.dirs.names()).collect();
        let mut seen = BTreeSet::new();
        let repeated: BTreeSet<_> = names.iter().filter(|name| !seen.insert(*name)).collect();
        // Of equal logs, the last one with a directory stays. One lacks it after a separation, or if `journal skip` has
        // lost its deletion after a move.
        let contested: BTreeSet<_> = copies
            .iter()
            .filter(|(_, all)| all.len() > 1)
            .map(|(partition, _)| *partition)
            .collect();
        let dirs_by_volume: Vec<_> = volumes
            .iter()
            .map(|volume| volume.shared.dirs.find_partitions(&volume.shared.env, &contested))
            .collect();
        let best = |partition: TopicPartition| {
            let all =
                volumes.iter().zip(&dirs_by_volume).filter(|(volume, _)| volume.has_log(partition));
            let (volume, _) = all.max_by_key(|(volume, dirs)| {
                (volume.extent(partition), dirs.contains_key(&partition))
            })?;
            Some(volume)
        };
        let kept: Vec<_> = contested
            .iter()
            .filter_map(|partition| Some((*partition, best(*partition)?)))
            .collect();
        for volume in &volumes {
            let is_elsewhere =
                |partition| copies.contains_key(&partition) && !volume.has_log(partition);
            if let Err(error) =
                repeated.iter().try_for_each(|name| volume.resume_move(name, is_elsewhere))
            {
                volume.fail(format!("failed to continue a move: {error}"));
            }
            let others = kept.iter().filter(|(partition, best)| {
                !Arc::ptr_eq(&best.shared, &volume.shared) && volume.has_log(*partition)
            });
            let others: BTreeSet<_> = others.map(|(partition, _)| *partition).collect();
            let mut dirs = volume.shared.dirs.find_partitions(&volume.shared.env, &others);
            let delete = |partition| volume.delete_found(partition, || dirs.remove(&partition));
            if let Err(error) = others.into_iter().try_for_each(delete) {
                volume.fail(format!("failed to delete a log that another volume has: {error}"));
            }
        }
    }
}
