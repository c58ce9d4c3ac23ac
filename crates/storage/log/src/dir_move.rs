//! Moves of logs between the data directories of a node.
//!
//! ```text
//! 1. <target>/.moving/<name>                 the request; segments are copied into it while the log is in use
//! 2. the rest is copied and synced           from here on, flushes wait
//! 3. .moving/<name> ─► .moved/<name>         this step decides
//! 4. <source>/<name> ─► <name>.<id>-delete
//! 5. .moved/<name> ─► <target>/<name>
//! ```
//!
//! **Invariants**
//! - Before step 3 the source is complete, and after it the copy. No two data directories have `<name>`.
//! - After a crash, steps 4 and 5 are completed. Before step 3, the copy starts again.
//! - The journal does not change, because it does not name directories. Appends continue during all steps.
//! - A log without a directory gets it in the target, with its first flush.
//!
//! **Not here:** the steps from 3 on if the target has another journal (`handover`), the schedule and the rate of the steps (`broker`).

mod copy;
mod former_log;
mod handover;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use chronik_env::{DirEntry, Env};
use chronik_types::{Offset, PartitionId, TopicPartition};

pub use self::copy::{DirMove, DirMoveStep};
use crate::error::{DiskError, StorageStopped};
use crate::log::Log;
use crate::volume::deletion::Deletion;
use crate::volume::dirs::{DELETE_SUFFIX, dir_name};
use crate::volume::{SharedVolume, Volume};

/// The directory of incomplete copies in a data directory.
pub(crate) const MOVING: &str = ".moving";
/// The directory of complete copies.
pub(crate) const MOVED: &str = ".moved";

/// Why a log does not move. It stays in its directory.
#[derive(Debug, thiserror::Error)]
pub enum DirMoveError {
    /// The target is not a data directory.
    #[error("{0:?} is not one of log.dirs")]
    UnknownDir(PathBuf),
    /// The target takes no new logs.
    #[error("{0:?} is one of cordoned.log.dirs")]
    Cordoned(PathBuf),
    /// The copy would fill the disk of the target.
    #[error("the disk of {0:?} has too little free space above journal.free.bytes.floor")]
    NoSpace(PathBuf),
    /// A file cannot be read or written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The volume of the log, or that of the target, has stopped.
    #[error(transparent)]
    Stopped(#[from] StorageStopped),
}

/// A requested move.
#[derive(Clone, Debug)]
pub(crate) struct PendingMove {
    pub(crate) target: PathBuf,
    /// Distinguishes requests, because each has its own copy.
    id: u64,
    pub(crate) copied_bytes: u64,
    /// The end of the segments that have been copied completely.
    pub(crate) copied_end: Offset,
}

impl PendingMove {
    pub(crate) fn new(env: &Env, target: &Path) -> Self {
        Self {
            target: target.to_owned(),
            id: env.rng.u64(),
            copied_bytes: 0,
            copied_end: Offset::ZERO,
        }
    }
}

impl Volume {
    /// Requests the move of a log to the data directory `target`, durably; [`DirMove`] carries it out. This
    /// replaces an earlier request, so the current directory of the log cancels a move. Blocks.
    ///
    /// # Errors
    /// See [`DirMoveError`]. An earlier request remains if the target is refused.
    pub fn request_dir_move(
        &self,
        partition: TopicPartition,
        topic: &str,
        target: &Path,
    ) -> Result<(), DirMoveError> {
        let shared = &self.shared;
        let known = shared.dirs.paths().into_iter().find(|dir| dir == target);
        let target = &known.ok_or_else(|| DirMoveError::UnknownDir(target.to_owned()))?;
        let name = dir_name(topic, partition.partition);

        let _moving = shared.moving.lock();
        if shared.is_stopped() {
            return Err(StorageStopped.into());
        }
        if shared.dirs.moves.lock().get(&name).is_some_and(|pending| pending.target == *target) {
            return Ok(());
        }
        // The log is in the target already, so the request only cancels an earlier one.
        if self.has_log(partition)
            && shared.dirs.find(&name).is_some_and(|dir| dir.parent() == Some(target))
        {
            return Ok(shared.discard_move(&name)?);
        }

        shared.check_space(target, self.log_size(partition, topic).bytes)?;
        shared.discard_move(&name)?;

        let copy = target.join(MOVING).join(&name);
        shared.env.disk.create_dir_all_durably(&copy).map_err(DiskError::io(&copy))?;
        shared.dirs.moves.lock().insert(name, PendingMove::new(&shared.env, target));
        shared.move_requested.notify_one();
        Ok(())
    }

    /// The topics and partitions of the requested moves.
    #[must_use]
    pub fn requested_dir_moves(&self) -> Vec<(String, PartitionId)> {
        let parse = |name: &String| {
            let (topic, partition) = name.rsplit_once('-')?;
            Some((topic.to_owned(), partition.parse().ok()?))
        };
        self.shared.dirs.moves.lock().keys().filter_map(parse).collect()
    }

    /// Cancels a move and removes its copy. Blocks.
    ///
    /// # Errors
    /// If the copy cannot be renamed.
    pub fn cancel_dir_move(&self, topic: &str, partition: PartitionId) -> Result<(), DirMoveError> {
        let name = dir_name(topic, partition);
        if !self.shared.dirs.moves.lock().contains_key(&name) {
            return Ok(());
        }

        let _moving = self.shared.moving.lock();
        if self.shared.is_stopped() {
            return Err(StorageStopped.into());
        }
        Ok(self.shared.discard_move(&name)?)
    }
}

impl SharedVolume {
    /// Fails if `bytes` more would make the disk of `target` full.
    pub(crate) fn check_space(&self, target: &Path, bytes: u64) -> Result<(), DirMoveError> {
        let needed = bytes.saturating_add(self.options.journal.free_bytes_floor);
        match self.env.disk.free_bytes(target) {
            Ok(free) if free < needed => Err(DirMoveError::NoSpace(target.to_owned())),
            _ => Ok(()),
        }
    }

    /// Renames a copy. After a failure it is unknown which name it has, so the volume stops.
    fn rename_copy(&self, from: &Path, to: &Path) -> Result<(), DiskError> {
        self.check_mounted()?;
        rename_durably(&self.env, from, to).inspect_err(|error| {
            self.stop(format!("failed to move a log to another data directory: {error}"));
        })
    }

    /// Gives a complete copy that is in no journal its former name, in place of the empty request.
    pub(crate) fn restore_copy(&self, dir: &Path, copy: &Path) -> Result<(), DiskError> {
        let disk = &self.env.disk;
        // The rename needs the parent of `copy`, and no directory of that name. The request contains no file.
        disk.create_dir_all_durably(copy)
            .and_then(|()| disk.remove_dir_all(copy))
            .map_err(DiskError::io(copy))?;
        self.rename_copy(dir, copy)
    }

    /// Ends a request. A flush round removes its copy, which is safe because no log uses a directory in `.moving`.
    /// The caller holds `moving`.
    fn discard_move(&self, name: &str) -> Result<(), DiskError> {
        let Some(pending) = self.dirs.moves.lock().remove(name) else { return Ok(()) };
        let discarded =
            discard(&self.env, &pending.target.join(MOVING).join(name), &pending.target)?;
        self.deletions.lock().push(Deletion::unlink(discarded));
        self.request_flush();
        Ok(())
    }
}

impl Log {
    /// Whether the log is being copied to another data directory.
    pub(crate) fn is_moving(&self) -> bool {
        self.lock().written.as_ref().is_some_and(|written| written.moving.copies.strong_count() > 0)
    }
}

/// Renames `from` and syncs both parents, the new one first.
pub(crate) fn rename_durably(env: &Env, from: &Path, to: &Path) -> Result<(), DiskError> {
    env.disk.rename(from, to).map_err(DiskError::io(from))?;
    let mut parents = to.parent().into_iter().chain(from.parent());
    parents.try_for_each(|parent| env.disk.sync_dir(parent).map_err(DiskError::io(parent)))
}

/// Renames `dir` to a name in `data_dir` that is deleted, at the latest after the next start.
fn discard(env: &Env, dir: &Path, data_dir: &Path) -> Result<PathBuf, DiskError> {
    let discarded = data_dir.join(format!("moved.{:016x}{DELETE_SUFFIX}", env.rng.u64()));
    rename_durably(env, dir, &discarded).map(|()| discarded)
}

/// Completes the moves that a crash interrupted after step 3, and returns the other requests.
pub(crate) fn recover(
    env: &Env,
    data_dirs: &[PathBuf],
) -> Result<BTreeMap<String, PendingMove>, DiskError> {
    let mut requests = BTreeMap::new();
    for target in data_dirs {
        for request in
            list_durably(env, &target.join(MOVING))?.into_iter().filter(|entry| entry.is_dir)
        {
            requests.insert(request.name, PendingMove::new(env, target));
        }

        // A copy reaches `.moved` only when it is complete and synced, and no flush changes the source after that.
        // So the source can be deleted.
        for copy in list_durably(env, &target.join(MOVED))? {
            for data_dir in data_dirs {
                let source = data_dir.join(&copy.name);
                if env.disk.exists(&source) {
                    discard(env, &source, data_dir)?;
                }
            }
            rename_durably(env, &target.join(MOVED).join(&copy.name), &target.join(&copy.name))?;
        }
    }
    Ok(requests)
}

/// The entries of a directory; none if it is missing. Syncs the directory first, because a process crash can have
/// left a rename in the page cache only.
fn list_durably(env: &Env, dir: &Path) -> Result<Vec<DirEntry>, DiskError> {
    if !env.disk.exists(dir) {
        return Ok(Vec::new());
    }
    env.disk.sync_dir(dir).map_err(DiskError::io(dir))?;
    env.disk.read_dir(dir).map_err(DiskError::io(dir))
}
