//! Data directories: locking them, finding the directory of a log, and choosing one for a new log.
//!
//! **Invariants**
//! - The directory of a log is named `<topic>-<partition>`, as in Kafka. `partition.metadata`
//!   contains the topic ID.
//! - Only logs that have been flushed have a directory.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_env::{DiskLock, Env, NAME_BYTES_MAX};
use chronik_types::internal_topics::METADATA_TOPIC;
use chronik_types::{PartitionId, TopicId, TopicPartition};
use parking_lot::Mutex;

use crate::dir_move::{self, PendingMove};
use crate::error::{DiskError, OpenError};
use crate::segment::checkpoint;

/// The lock file of a data directory, as in Kafka.
const LOCK_FILE: &str = ".lock";
/// Suffix of directories that are being deleted.
pub(crate) const DELETE_SUFFIX: &str = "-delete";
/// Suffix of directories of orphaned logs.
pub(crate) const STRAY_SUFFIX: &str = "-stray";

/// The limit of plans in a data directory up to which it takes one for a replica that does not exist. Clients choose
/// these names, and the replica may never come.
const PREFERENCES_MAX: usize = 100_000;

/// Removes a file, which can be missing.
pub(crate) fn remove_file(env: &Env, path: &Path) -> Result<(), DiskError> {
    match env.disk.remove_file(path).map_err(DiskError::io(path)) {
        Err(error) if error.is_not_found() => Ok(()),
        removed => removed,
    }
}

struct DataDir {
    path: PathBuf,
    logs: usize,
    /// The logs without a directory that shall get it here, by its name. The topic ID is unknown until the replica exists.
    planned: HashMap<String, Option<TopicId>>,
    /// Whether it is in `cordoned.log.dirs`.
    is_cordoned: bool,
}

impl DataDir {
    fn load(&self) -> usize {
        self.logs + self.planned.len()
    }
}

struct DirsState {
    data_dirs: Vec<DataDir>,
    /// Index in `data_dirs` for each directory name.
    by_name: HashMap<String, usize>,
    /// Names of directories whose first flush is not complete, so that their files are invalid.
    uncommitted: HashSet<String>,
    interrupted_deletions: Vec<PathBuf>,
    /// The directories with the suffix [`STRAY_SUFFIX`]. An operator can have deleted some.
    strays: Vec<PathBuf>,
}

impl DirsState {
    fn end_plan(&mut self, name: &str) {
        for data_dir in &mut self.data_dirs {
            data_dir.planned.remove(name);
        }
    }
}

/// The data directories and the log directories in them.
pub(crate) struct LogDirs {
    state: Mutex<DirsState>,
    /// The requested moves between data directories, by the name of the log's directory.
    pub(crate) moves: Mutex<BTreeMap<String, PendingMove>>,
    /// Whether a data directory takes names that differ only in case for the same name.
    pub(crate) ignores_case: bool,
}

/// The name of a log's directory, as in Kafka.
pub(crate) fn dir_name(topic: &str, partition: PartitionId) -> String {
    format!("{topic}-{partition}")
}

impl LogDirs {
    /// Creates missing data directories, locks all of them and lists their logs.
    pub(crate) fn open(
        env: &Env,
        paths: &[PathBuf],
    ) -> Result<(Self, Vec<Box<dyn DiskLock>>), OpenError> {
        if paths.is_empty() {
            return Err(OpenError::NoLogDirs);
        }
        let mut locks = Vec::new();
        let mut state = DirsState {
            data_dirs: Vec::new(),
            by_name: HashMap::new(),
            uncommitted: HashSet::new(),
            interrupted_deletions: Vec::new(),
            strays: Vec::new(),
        };
        for path in paths {
            env.disk.create_dir_all_durably(path).map_err(DiskError::io(path))?;
            let lock = path.join(LOCK_FILE);
            match env.disk.lock_exclusive(&lock) {
                Ok(acquired) => locks.push(acquired),
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {
                    return Err(OpenError::Locked { path: lock });
                }
                Err(error) => return Err(DiskError::io(&lock)(error).into()),
            }
            // Synced because a crash can have left created or removed names in the page cache only.
            env.disk.sync_dir(path).map_err(DiskError::io(path))?;
        }
        let moves = Mutex::new(dir_move::recover(env, paths)?);
        for path in paths {
            let data_dir = state.data_dirs.len();
            let mut logs = 0;
            for entry in env.disk.read_dir(path).map_err(DiskError::io(path))? {
                if entry.is_dir && entry.name.ends_with(DELETE_SUFFIX) {
                    state.interrupted_deletions.push(path.join(&entry.name));
                } else if entry.is_dir && entry.name.ends_with(STRAY_SUFFIX) {
                    state.strays.push(path.join(&entry.name));
                } else if entry.is_dir && is_log_name(&entry.name) {
                    state.by_name.entry(entry.name).or_insert(data_dir);
                    logs += 1;
                }
            }
            state.data_dirs.push(DataDir {
                path: path.clone(),
                logs,
                planned: HashMap::new(),
                is_cordoned: false,
            });
        }
        // The lock file exists, so this test needs no space on the disk.
        let ignores_case =
            paths.iter().any(|path| env.disk.exists(&path.join(LOCK_FILE.to_uppercase())));
        Ok((Self { state: Mutex::new(state), moves, ignores_case }, locks))
    }

    /// The data directories.
    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        self.state.lock().data_dirs.iter().map(|data_dir| data_dir.path.clone()).collect()
    }

    /// Keeps new logs out of these data directories, and out of no others.
    pub(crate) fn cordon(&self, paths: &[PathBuf]) {
        for data_dir in &mut self.state.lock().data_dirs {
            data_dir.is_cordoned = paths.contains(&data_dir.path);
        }
    }

    /// The data directories that take new logs.
    pub(crate) fn uncordoned(&self) -> Vec<PathBuf> {
        let state = self.state.lock();
        let open = state.data_dirs.iter().filter(|data_dir| !data_dir.is_cordoned);
        open.map(|data_dir| data_dir.path.clone()).collect()
    }

    /// The names of the directories of logs, in order.
    pub(crate) fn names(&self) -> Vec<String> {
        let mut names: Vec<_> = self.state.lock().by_name.keys().cloned().collect();
        names.sort_unstable();
        names
    }

    /// Gives up a data directory with its logs and the moves into it.
    pub(crate) fn remove(&self, path: &Path) {
        self.moves.lock().retain(|_, pending| pending.target != path);
        let DirsState { data_dirs, by_name, uncommitted, .. } = &mut *self.state.lock();
        let Some(removed) = data_dirs.iter().position(|data_dir| data_dir.path == path) else {
            return;
        };
        data_dirs.remove(removed);
        by_name.retain(|_, index| *index != removed);
        by_name.values_mut().filter(|index| **index > removed).for_each(|index| *index -= 1);
        uncommitted.retain(|name| by_name.contains_key(name));
    }

    /// Directories of logs whose deletion was interrupted by a crash.
    pub(crate) fn interrupted_deletions(&self) -> Vec<PathBuf> {
        self.state.lock().interrupted_deletions.clone()
    }

    /// The directories of orphaned logs that still exist. Blocks.
    pub(crate) fn strays(&self, env: &Env) -> Vec<PathBuf> {
        let mut strays = self.state.lock().strays.clone();
        strays.retain(|dir| env.disk.exists(dir));
        strays
    }

    /// The path of the directory with this name, if it exists.
    pub(crate) fn find(&self, name: &str) -> Option<Arc<Path>> {
        let state = self.state.lock();
        let data_dir = state.data_dirs.get(*state.by_name.get(name)?)?;
        Some(data_dir.path.join(name).into())
    }

    /// The directory with another name that the file system can take for this name.
    pub(crate) fn find_in_other_case(&self, name: &str) -> Option<Arc<Path>> {
        if !self.ignores_case {
            return None;
        }
        let is_alike = |other: &&String| *other != name && other.eq_ignore_ascii_case(name);
        let other = self.state.lock().by_name.keys().find(is_alike).cloned()?;
        self.find(&other)
    }

    /// A path for error messages about a missing directory.
    pub(crate) fn expected(&self, name: &str) -> PathBuf {
        let state = self.state.lock();
        state
            .data_dirs
            .first()
            .map_or_else(|| PathBuf::from(name), |data_dir| data_dir.path.join(name))
    }

    /// The directory whose `partition.metadata` contains this partition's topic ID. Reads this file
    /// in each candidate.
    pub(crate) fn find_partition(&self, env: &Env, partition: TopicPartition) -> Option<Arc<Path>> {
        let names: Vec<String> = self.state.lock().by_name.keys().cloned().collect();
        let ends = format!("-{}", partition.partition);
        let candidates = names.iter().filter(|name| name.ends_with(&ends));
        candidates
            .filter_map(|name| self.find(name))
            .find(|dir| checkpoint::read_partition_metadata(env, dir) == Some(partition.topic_id))
    }

    /// As [`LogDirs::find_partition`] for many partitions. Reads each file at most once.
    pub(crate) fn find_partitions(
        &self,
        env: &Env,
        partitions: &BTreeSet<TopicPartition>,
    ) -> BTreeMap<TopicPartition, Arc<Path>> {
        let numbers: HashSet<_> = partitions.iter().map(|tp| tp.partition).collect();
        let found = |name: String| {
            let dir = self
                .find(&name)
                .filter(|_| number_of(&name).is_some_and(|it| numbers.contains(&it)))?;
            Some((partition_of(env, &dir).filter(|tp| partitions.contains(tp))?, dir))
        };
        self.names().into_iter().filter_map(found).collect()
    }

    /// The data directory that is planned for the directory with this name.
    pub(crate) fn planned(&self, name: &str) -> Option<PathBuf> {
        let state = self.state.lock();
        let found = state.data_dirs.iter().find(|data_dir| data_dir.planned.contains_key(name));
        found.map(|data_dir| data_dir.path.clone())
    }

    /// The number of planned directories.
    pub(crate) fn plans(&self) -> usize {
        self.state.lock().data_dirs.iter().map(|data_dir| data_dir.planned.len()).sum()
    }

    /// Plans the data directory with the fewest logs for a directory that has no plan. A cordoned one is the last choice.
    pub(crate) fn plan(&self, name: String, topic_id: TopicId) {
        let mut state = self.state.lock();
        let rank = |data_dir: &&mut DataDir| {
            (!data_dir.planned.contains_key(&name), data_dir.is_cordoned, data_dir.load())
        };
        if let Some(data_dir) = state.data_dirs.iter_mut().min_by_key(rank) {
            data_dir.planned.insert(name, Some(topic_id));
        }
    }

    /// Plans `target` for a replica that does not exist yet, and no other data directory of this volume.
    pub(crate) fn prefer(&self, name: &str, target: &Path) {
        for data_dir in &mut self.state.lock().data_dirs {
            data_dir.planned.remove(name);
            if data_dir.path == target
                && !data_dir.is_cordoned
                && data_dir.planned.len() < PREFERENCES_MAX
            {
                data_dir.planned.insert(name.to_owned(), None);
            }
        }
    }

    pub(crate) fn end_plan(&self, name: &str) {
        self.state.lock().end_plan(name);
    }

    /// Gives up the plans of replicas that are gone, or have their place. `waiting` has the topic IDs of the others.
    pub(crate) fn retain_plans(&self, waiting: &HashMap<&str, TopicId>) {
        for data_dir in &mut self.state.lock().data_dirs {
            data_dir
                .planned
                .retain(|name, id| id.is_none() || id.as_ref() == waiting.get(name.as_str()));
        }
    }

    /// Chooses the data directory for a new directory: the target of a move, the planned one, or the one with the fewest logs.
    /// A cordoned one is the last choice.
    /// The metadata log goes to the first one, so that the node survives the loss of another.
    pub(crate) fn assign(&self, name: &str) -> Arc<Path> {
        let target = self.moves.lock().get(name).map(|pending| pending.target.clone());
        let mut state = self.state.lock();
        let rank = |data_dir: &DataDir| {
            let is_target = Some(&data_dir.path) == target.as_ref();
            (
                data_dir.is_cordoned,
                !is_target,
                !data_dir.planned.contains_key(name),
                data_dir.load(),
            )
        };
        let fewest = state.data_dirs.iter().enumerate().min_by_key(|(_, data_dir)| rank(data_dir));
        let is_metadata = name == dir_name(METADATA_TOPIC, 0);
        let index = fewest.filter(|_| !is_metadata).map_or(0, |(index, _)| index);
        let path = match state.data_dirs.get_mut(index) {
            Some(data_dir) => {
                data_dir.logs += 1;
                data_dir.path.join(name)
            }
            None => PathBuf::from(name),
        };
        state.end_plan(name);
        state.by_name.insert(name.to_owned(), index);
        state.uncommitted.insert(name.to_owned());
        path.into()
    }

    /// Adds a directory that was moved into the data directory `target`.
    pub(crate) fn moved(&self, name: &str, target: &Path) {
        let DirsState { data_dirs, by_name, .. } = &mut *self.state.lock();
        let found = data_dirs.iter_mut().enumerate().find(|(_, data_dir)| data_dir.path == target);
        if let Some((index, data_dir)) = found {
            data_dir.logs += 1;
            by_name.insert(name.to_owned(), index);
        }
    }

    /// Marks the files in this directory as invalid, because a crash interrupted its first flush.
    pub(crate) fn set_uncommitted(&self, name: &str) {
        self.state.lock().uncommitted.insert(name.to_owned());
    }

    /// Marks the first flush into this directory as complete.
    pub(crate) fn set_committed(&self, name: &str) {
        self.state.lock().uncommitted.remove(name);
    }

    pub(crate) fn is_uncommitted(&self, name: &str) -> bool {
        self.state.lock().uncommitted.contains(name)
    }

    /// Removes a directory that was deleted or renamed.
    pub(crate) fn forget(&self, dir: &Path) {
        let Some(name) = dir.file_name().and_then(|name| name.to_str()) else { return };
        let mut state = self.state.lock();
        state.uncommitted.remove(name);
        if let Some(index) = state.by_name.remove(name)
            && let Some(data_dir) = state.data_dirs.get_mut(index)
        {
            data_dir.logs = data_dir.logs.saturating_sub(1);
        }
        let needed = 2 * state.by_name.len();
        state.by_name.shrink_to(needed);
    }

    /// Renames the directory of a log, so that its name is free. The caller syncs the parent.
    pub(crate) fn rename_away(
        &self,
        env: &Env,
        dir: &Path,
        suffix: &str,
    ) -> Result<PathBuf, DiskError> {
        let name = dir.file_name().unwrap_or_default().to_string_lossy();
        // The random part allows several directories of one name to wait for their deletion.
        let ending = format!(".{:016x}{suffix}", env.rng.u64());
        // As in Kafka, a long topic name is cut, and the partition stays.
        let (topic, partition) = name.rsplit_once('-').unwrap_or((&name, ""));
        let topic_bytes = NAME_BYTES_MAX.saturating_sub(1 + partition.len() + ending.len());
        let to = dir.with_file_name(format!("{topic:.topic_bytes$}-{partition}{ending}"));
        env.disk.rename(dir, &to).map_err(DiskError::io(dir))?;
        self.forget(dir);
        if suffix == STRAY_SUFFIX {
            self.state.lock().strays.push(to.clone());
        }
        Ok(to)
    }
}

/// The partition whose files a directory has, if its `partition.metadata` is readable.
pub(crate) fn partition_of(env: &Env, dir: &Path) -> Option<TopicPartition> {
    let partition = number_of(dir.file_name()?.to_str()?)?;
    Some(TopicPartition { topic_id: checkpoint::read_partition_metadata(env, dir)?, partition })
}

fn number_of(name: &str) -> Option<PartitionId> {
    name.rsplit_once('-')?.1.parse().ok()
}

fn is_log_name(name: &str) -> bool {
    !name.ends_with(STRAY_SUFFIX) && number_of(name).is_some()
}
