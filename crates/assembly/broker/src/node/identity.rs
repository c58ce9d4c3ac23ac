//! Node identity: reads, checks and completes `meta.properties` in all data directories.
//!
//! **Invariants**
//! - All directories have the same cluster ID and node ID. A directory of another node or cluster is rejected
//!   before it is modified.
//! - Each directory has its own ID, which is generated at the first use and never changes. The cluster ID can
//!   be added later, because a new node gets it from the other nodes.
//! - A node that has lost its primary journal, or a directory whose logs that journal describes, does not start until
//!   an operator has decided that the data is lost. Until then nothing is created.
//! - It starts without a directory that has its own journal, and does not write to the place of that one.
//!
//! **Not here:** the search for the journal and its data directory (`primary_directory`).

use std::io;
use std::path::{Path, PathBuf};

use chronik_config_keys::ConfigMap;
use chronik_core::node::directory_contents;
use chronik_core::node::volume_list::VolumeList;
use chronik_env::Env;
use chronik_journal::JournalOpenError;
use chronik_log::VOLUME_JOURNAL;
use chronik_types::{BrokerId, DirectoryId, NewerFormat, PartitionId, Uuid};

use crate::node::directory_list::DirectoryList;
use crate::node::meta_properties::MetaProperties;
use crate::node::primary_directory::find_primary_directory;
use crate::node::start::JOURNAL_DIR;
use crate::node::unusable_volumes::{UnusableVolume, unusable_volumes};
use crate::node::{feature_levels, incarnations, kafka_directory};

/// The key with which an operator gives up data directories.
const LOST_KEY: &str = "log.dirs.lost";

/// The identity of a node that belongs to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster.
    pub cluster_id: Uuid,
    /// The ID of each data directory, the primary one first.
    pub directories: Vec<DirectoryId>,
}

/// A data directory that this node cannot use.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// Reading or writing failed.
    #[error("{}: {source}; check that the directory exists or can be created and is writable", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The content of the file is invalid.
    #[error("{}: {reason}; restore the file, or remove the directory if its data is not needed", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The invalid part.
        reason: String,
    },
    /// A newer version wrote the file.
    #[error("{}: {format}", path.display())]
    Newer {
        /// The file.
        path: PathBuf,
        /// Its version.
        format: NewerFormat,
    },
    /// The directory belongs to another node or cluster.
    #[error("{} belongs to {key} {found}, but this node has {expected}; set log.dirs to the directories of this node, or restore its {key}", path.display())]
    Foreign {
        /// The file.
        path: PathBuf,
        /// `cluster.id` or `node.id`.
        key: &'static str,
        /// The value in the file.
        found: String,
        /// The value of this node.
        expected: String,
    },
    /// The directory has the files of Apache Kafka.
    #[error("{} is a data directory of Apache Kafka, whose files this program does not read; nothing was changed. Set log.dirs to an empty directory, or mount an empty volume. To keep the records, run Kafka with this one and copy them (docs/migrating.md)", .0.display())]
    OfKafka(PathBuf),
    /// A journal could not be read.
    #[error(transparent)]
    Journal(#[from] JournalOpenError),
    /// The directory list could not be read.
    #[error("cannot use the file `directories` or `volumes`: {0}")]
    List(io::Error),
    /// Two directories have a journal, because an earlier release has started with another order of `log.dirs`.
    #[error("this node has two journals, {} and {}; keep the one in the directory that was first in log.dirs when the records were written, and follow docs/operations.md#two-journals", .0.display(), .1.display())]
    TwoJournals(PathBuf, PathBuf),
    /// `journal.dir` has no journal, but a data directory has one.
    #[error("the journal of this node is in {}, not in journal.dir={}; move its files there, or remove that key", found.display(), configured.display())]
    JournalElsewhere {
        /// The directory of the journal.
        found: PathBuf,
        /// `journal.dir`.
        configured: PathBuf,
    },
    /// A copy of this journal has been used since.
    #[error("{} is an outdated copy of the journal, or lacks its file journal-starts; mount the disk of the one that was used last, and name it in journal.dir. Only if this is that one, or if that one is lost, remove {}; see docs/disks.md#move-the-journal", journal.display(), record.display())]
    OutdatedJournal {
        /// The directory of the journal.
        journal: PathBuf,
        /// The file that has recorded later starts.
        record: PathBuf,
    },
    /// `journal.dir` was copied before the last writes to its original.
    #[error("{} is an outdated copy of the journal {}, and lacks its last records; remove the copy, and move the journal while the node is stopped; see docs/disks.md#move-the-journal", copy.display(), original.display())]
    EarlyJournalCopy {
        /// `journal.dir`.
        copy: PathBuf,
        /// The journal in the primary directory.
        original: PathBuf,
    },
    /// This data directory has been used, and the journal is missing.
    #[error("{} has been used by this node, but neither log.dirs nor journal.dir has its journal; mount the disk with the journal, and restore these keys. If this directory is a copy, copy it again from the stopped node. If that disk is lost, empty all data directories (docs/operations.md#replace-a-disk-or-a-node)", .0.display())]
    NoJournal(PathBuf),
    /// The directory that owns the journal is missing.
    #[error("the journal in {} belongs to the data directory with directory.id={id} in meta.properties, which is none of log.dirs; mount its disk, and list it. If it is lost, empty the journal and all data directories (docs/operations.md#replace-a-disk-or-a-node)", journal.display())]
    NoPrimary {
        /// The directory of the journal.
        journal: PathBuf,
        /// The ID of its data directory.
        id: Uuid,
    },
    /// Another data directory is missing.
    #[error(
        "the data directory {path} is empty, missing or not in log.dirs; mount its disk, and list it. {content} To give it up, start once with {LOST_KEY}={id} (docs/operations.md#data-directories)"
    )]
    Missing {
        /// Its path at the last start.
        path: String,
        /// Its ID.
        id: Uuid,
        /// Sentences that name its records.
        content: String,
    },
    /// The journal does not describe the logs of this directory any more.
    #[error("{} was given up as lost, or belongs to a journal that was replaced; empty it, or remove it from log.dirs. If only {LOST_KEY} names it by mistake, remove that key", .0.display())]
    Stale(PathBuf),
    /// The directory list is corrupt, so an empty directory can be a missing one.
    #[error("{} is empty, and {} is corrupt; mount its disk. If it is a new directory, remove that file", dir.display(), list.display())]
    UnknownDirectory {
        /// The empty directory.
        dir: PathBuf,
        /// The file of the list.
        list: PathBuf,
    },
    /// Two directories have the same ID.
    #[error("{} and {} are the same data directory, or copies of it; list only one of them in log.dirs", .0.display(), .1.display())]
    Duplicate(PathBuf, PathBuf),
}

/// The data directories and their IDs. New directories have a generated ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DataDirectories {
    /// `None` if no directory contains the cluster ID yet.
    pub cluster_id: Option<Uuid>,
    /// `log.dirs`, with the primary directory first.
    pub paths: Vec<PathBuf>,
    /// The ID of each of `paths`.
    pub directories: Vec<DirectoryId>,
    /// The directory of the journal, if it is not the default one.
    pub journal_dir: Option<PathBuf>,
    node_id: BrokerId,
    /// The directories without a cluster ID in `meta.properties`.
    incomplete: Vec<(PathBuf, DirectoryId)>,
    lost: Vec<DirectoryId>,
    /// For each directory that this start gives up, the sentences that say so.
    pub given_up: Vec<String>,
    /// The volumes among `paths` that are empty or cannot be read, each with the reason.
    pub unusable: Vec<(PathBuf, String)>,
    /// The directories among `paths` that have a journal of their own.
    volumes: Vec<PathBuf>,
}

impl DataDirectories {
    /// Reads the identity of all `log_dirs`, and checks that they belong together and are complete. Changes nothing.
    ///
    /// # Errors
    /// See [`IdentityError`].
    pub fn read(
        env: &Env,
        node_id: BrokerId,
        (log_dirs, journal_dir): (&[PathBuf], Option<&Path>),
        configs: &ConfigMap,
    ) -> Result<Self, IdentityError> {
        if let Some(dir) = kafka_directory::find(&*env.disk, log_dirs, journal_dir) {
            return Err(IdentityError::OfKafka(dir.clone()));
        }
        let given_up = given_up(configs);
        let unusable = unusable_volumes(&*env.disk, log_dirs, &given_up);
        let mut paths = log_dirs.to_vec();
        paths.retain(|dir| unusable.iter().all(|volume| volume.dir != *dir));
        let (primary, journal) = find_primary_directory(&*env.disk, &paths, journal_dir)?;
        let moved = journal.clone().filter(|dir| *dir != primary.join(JOURNAL_DIR));
        paths.sort_by_key(|dir| *dir != primary);
        let mut this = Self {
            cluster_id: None,
            paths: paths.clone(),
            directories: Vec::new(),
            journal_dir: journal_dir.map(Path::to_owned).or(moved),
            node_id,
            incomplete: Vec::new(),
            lost: Vec::new(),
            given_up: Vec::new(),
            unusable: Vec::new(),
            volumes: Vec::new(),
        };
        let mut formatted = Vec::new();
        for dir in &paths {
            let properties = MetaProperties::read(&*env.disk, dir)?;
            let directory =
                properties.as_ref().map_or_else(|| DirectoryId(env.rng.uuid()), |p| p.directory_id);
            if let Some((other, _)) = this.each().find(|(_, id)| *id == directory) {
                return Err(IdentityError::Duplicate(other.clone(), dir.clone()));
            }
            this.directories.push(directory);
            if let Some(properties) = &properties {
                check(dir, "node.id", &properties.node_id, &node_id)?;
                formatted.push(dir);
            }
            match properties.and_then(|properties| properties.cluster_id) {
                None => this.incomplete.push((dir.clone(), directory)),
                Some(cluster_id) => {
                    let expected = *this.cluster_id.get_or_insert(cluster_id);
                    check(dir, "cluster.id", &cluster_id, &expected)?;
                }
            }
        }
        if journal.is_none() {
            // The primary directory gets its files first, so others are formatted without it only by Kafka's tool.
            let lacks_primary = formatted.len() < paths.len()
                && !env.disk.exists(&primary.join(incarnations::FILE));
            for dir in formatted {
                if lacks_primary || has_records(env, dir)? {
                    return Err(IdentityError::NoJournal(dir.clone()));
                }
            }
        }
        this.check_lists(env, (&given_up, &unusable), journal.is_some())?;
        let known = VolumeList::read(&*env.disk, &primary).map_err(IdentityError::List)?;
        let is_volume = |(dir, id): &(&PathBuf, DirectoryId)| {
            known.0.contains_key(id) || env.disk.exists(&dir.join(VOLUME_JOURNAL))
        };
        this.volumes = this.each().skip(1).filter(is_volume).map(|(dir, _)| dir.clone()).collect();
        for UnusableVolume { dir, id, reason } in unusable {
            this.paths.push(dir.clone());
            this.directories.push(id);
            this.volumes.push(dir.clone());
            this.unusable.push((dir, reason));
        }
        Ok(this)
    }

    /// The directories of the primary volume, the primary one first.
    pub fn shared(&self) -> Vec<PathBuf> {
        self.paths.iter().filter(|dir| !self.volumes.contains(dir)).cloned().collect()
    }

    /// Compares the directories with those of the last start.
    fn check_lists(
        &mut self,
        env: &Env,
        (given_up, unusable): (&[DirectoryId], &[UnusableVolume]),
        has_journal: bool,
    ) -> Result<(), IdentityError> {
        let lists = self.paths.iter().map(|dir| DirectoryList::read(&*env.disk, dir));
        let lists = lists.collect::<Result<Vec<_>, _>>().map_err(IdentityError::List)?;
        let known = lists.first().cloned().unwrap_or_default();
        let path =
            self.paths.first().map(|primary| DirectoryList::path(primary)).unwrap_or_default();
        if let Some((new, _)) = self.incomplete.first()
            && known.directories.is_empty()
            && env.disk.exists(&path)
        {
            return Err(IdentityError::UnknownDirectory { dir: new.clone(), list: path });
        }
        for ((dir, id), list) in self.each().zip(&lists) {
            let primary = list.directories.first();
            let lacks_primary = primary.is_some_and(|(id, _)| !self.directories.contains(id));
            if lacks_primary && !has_journal {
                return Err(IdentityError::NoJournal(dir.clone()));
            }
            if lacks_primary || known.lost.contains(&id) || given_up.contains(&id) {
                return Err(IdentityError::Stale(dir.clone()));
            }
        }
        self.lost = known.lost;
        let primary = self.paths.first().cloned().unwrap_or_default();
        let content = |id| directory_contents::describe(&*env.disk, &primary, id);
        for (id, path) in known.directories {
            let is_listed =
                self.directories.contains(&id) || unusable.iter().any(|volume| volume.id == id);
            match (is_listed, given_up.contains(&id)) {
                (true, _) => {}
                (false, true) => {
                    let text = format!(
                        "Node {} has given up the data directory {path}. {}",
                        self.node_id,
                        content(id)
                    );
                    tracing::warn!("{text}");
                    self.lost.push(id);
                    self.given_up.push(text);
                }
                (false, false) => {
                    return Err(IdentityError::Missing { path, id: id.0, content: content(id) });
                }
            }
        }
        Ok(())
    }

    fn each(&self) -> impl Iterator<Item = (&PathBuf, DirectoryId)> {
        self.paths.iter().zip(self.directories.iter().copied())
    }

    /// Creates the missing directories.
    ///
    /// # Errors
    /// See [`IdentityError`].
    pub fn create(&self, env: &Env) -> Result<(), IdentityError> {
        self.shared().iter().try_for_each(|dir| {
            let created = env.disk.create_dir_all_durably(dir);
            created.map_err(|source| IdentityError::Io { path: dir.clone(), source })
        })
    }

    /// Records the directories for the next start. They must have their IDs, and be locked.
    ///
    /// # Errors
    /// See [`IdentityError`].
    pub fn write_list(&self, env: &Env) -> Result<(), IdentityError> {
        let directories = self.each().map(|(dir, id)| (id, dir.display().to_string())).collect();
        let list = DirectoryList { directories, lost: self.lost.clone() };
        let write = |dir: &Path| {
            if DirectoryList::read(&*env.disk, dir).map_err(IdentityError::List)? == list {
                return Ok(());
            }
            let path = DirectoryList::path(dir);
            env.disk
                .write_atomically(&path, &list.format())
                .map_err(|source| IdentityError::Io { path, source })
        };
        for dir in self
            .paths
            .iter()
            .filter(|dir| self.unusable.iter().all(|(unusable, _)| unusable != *dir))
        {
            match write(dir) {
                // Its old list names the same primary directory.
                Err(error) if self.volumes.contains(dir) => {
                    tracing::warn!(%error, "failed to update a directory list")
                }
                written => written?,
            }
        }
        Ok(())
    }

    /// Writes the IDs of new directories, so that they survive a restart before the cluster ID is known.
    ///
    /// # Errors
    /// See [`IdentityError`].
    pub fn write_directory_ids(&self, env: &Env) -> Result<(), IdentityError> {
        self.write(env, self.cluster_id)
    }

    /// Writes the cluster ID to all directories without one.
    ///
    /// # Errors
    /// See [`IdentityError`].
    pub fn write_cluster_id(&self, env: &Env, cluster_id: Uuid) -> Result<Identity, IdentityError> {
        self.write(env, Some(cluster_id))?;
        Ok(Identity { cluster_id, directories: self.directories.clone() })
    }

    fn write(&self, env: &Env, cluster_id: Option<Uuid>) -> Result<(), IdentityError> {
        self.incomplete.iter().try_for_each(|(dir, directory_id)| {
            let (node_id, directory_id) = (self.node_id, *directory_id);
            MetaProperties { cluster_id, node_id, directory_id }.write(&*env.disk, dir)
        })
    }
}

/// The directories that an operator has given up.
pub(super) fn given_up(configs: &ConfigMap) -> Vec<DirectoryId> {
    let ids = configs.get(LOST_KEY).map_or("", |ids| ids).split(',');
    ids.filter_map(|id| id.trim().parse().ok().map(DirectoryId)).collect()
}

/// Whether a data directory has files that are written only after the journal.
fn has_records(env: &Env, dir: &Path) -> Result<bool, IdentityError> {
    let entries = env.disk.read_dir(dir);
    let entries = entries.map_err(|source| IdentityError::Io { path: dir.to_owned(), source })?;
    let is_log =
        |name: &str| name.rsplit_once('-').is_some_and(|(_, n)| n.parse::<PartitionId>().is_ok());
    let mut entries = entries.iter();
    Ok(entries
        .any(|entry| entry.name == feature_levels::FILE || (entry.is_dir && is_log(&entry.name))))
}

fn check<T: PartialEq + ToString>(
    dir: &Path,
    key: &'static str,
    found: &T,
    expected: &T,
) -> Result<(), IdentityError> {
    if found == expected {
        return Ok(());
    }
    let (found, expected) = (found.to_string(), expected.to_string());
    Err(IdentityError::Foreign { path: MetaProperties::path(dir), key, found, expected })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chronik_env::{ManualClock, Rng, SimDisk};

    use super::*;

    const CLUSTER: Uuid = Uuid([7; 16]);

    fn env() -> Env {
        Env {
            disk: Arc::new(SimDisk::new(1)),
            clock: Arc::new(ManualClock::default()),
            rng: Rng::from_seed(1),
        }
    }

    fn read(env: &Env, node: i32, dirs: &[&str]) -> Result<DataDirectories, IdentityError> {
        let dirs: Vec<_> = dirs.iter().map(PathBuf::from).collect();
        let read = DataDirectories::read(env, BrokerId(node), (&dirs, None), &ConfigMap::new())?;
        read.create(env)?;
        incarnations::Incarnations::begin(env, &read.paths[0]).expect("written");
        Ok(read)
    }

    #[test]
    fn identity_survives_a_restart() {
        let env = env();
        let new = read(&env, 1, &["/a", "/b"]).expect("read");
        assert_eq!(new.cluster_id, None);
        let identity = new.write_cluster_id(&env, CLUSTER).expect("written");
        assert_ne!(identity.directories[0], identity.directories[1]);
        let restarted = read(&env, 1, &["/a", "/b"]).expect("read");
        assert_eq!(restarted.cluster_id, Some(CLUSTER));
        assert_eq!(restarted.write_cluster_id(&env, CLUSTER).expect("unchanged"), identity);
    }

    #[test]
    fn directory_id_survives_a_restart_before_the_cluster_id_is_known() {
        let env = env();
        let new = read(&env, 1, &["/a"]).expect("read");
        new.write_directory_ids(&env).expect("written");
        assert_eq!(read(&env, 1, &["/a"]).expect("read"), new);
        new.write_cluster_id(&env, CLUSTER).expect("written");
        let complete = read(&env, 1, &["/a"]).expect("read");
        assert_eq!((complete.cluster_id, complete.directories), (Some(CLUSTER), new.directories));
    }

    #[test]
    fn new_directory_gets_the_cluster_id_of_the_others() {
        let env = env();
        read(&env, 1, &["/a"]).expect("read").write_cluster_id(&env, CLUSTER).expect("written");
        let both = read(&env, 1, &["/a", "/b"]).expect("read");
        assert_eq!(both.cluster_id, Some(CLUSTER));
        both.write_cluster_id(&env, CLUSTER).expect("written");
        assert_eq!(read(&env, 1, &["/b"]).expect("read").cluster_id, Some(CLUSTER));
    }

    #[test]
    fn primary_directory_stays_the_same_before_there_is_a_journal() {
        let env = env();
        let new = read(&env, 1, &["/a", "/b"]).expect("read");
        new.write_directory_ids(&env).expect("written");
        assert_eq!(read(&env, 1, &["/b", "/a"]).expect("read"), new);
        let error = read(&env, 1, &["/new", "/b"]).expect_err("no primary directory");
        assert!(matches!(error, IdentityError::NoJournal(_)), "{error}");
        assert!(!env.disk.exists(Path::new("/new")));
    }

    #[test]
    fn directory_of_another_node_or_cluster_is_rejected() {
        let env = env();
        read(&env, 1, &["/a"]).expect("read").write_cluster_id(&env, CLUSTER).expect("written");
        let error = read(&env, 2, &["/a"]).expect_err("another node");
        assert!(error.to_string().contains("node.id 1"), "{error}");
        let other = read(&env, 1, &["/b"]).expect("read");
        other.write_cluster_id(&env, Uuid([8; 16])).expect("written");
        let error = read(&env, 1, &["/a", "/b"]).expect_err("another cluster");
        assert!(error.to_string().contains("cluster.id"), "{error}");
    }
}
