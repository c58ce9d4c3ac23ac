//! Node identity: reads, checks and completes `meta.properties` in all data directories.
//!
//! **Invariants**
//! - All directories have the same cluster ID and node ID. A directory of another node or cluster is rejected
//!   before it is modified.
//! - Each directory has its own ID, which is generated at the first use and never changes. The cluster ID can
//!   be added later, because a new node gets it from the other nodes.

use std::io;
use std::path::{Path, PathBuf};

use chronik_env::Env;
use chronik_types::{BrokerId, DirectoryId, NewerFormat, Uuid};

use crate::node::meta_properties::MetaProperties;

/// The identity of a node that belongs to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster.
    pub cluster_id: Uuid,
    /// The ID of each data directory, in the order of `log.dirs`.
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
}

/// The IDs in all data directories. New directories have a generated ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DataDirectories {
    /// `None` if no directory contains the cluster ID yet.
    pub cluster_id: Option<Uuid>,
    /// The ID of each directory, in the order of `log.dirs`.
    pub directories: Vec<DirectoryId>,
    node_id: BrokerId,
    /// The directories without a cluster ID in `meta.properties`.
    incomplete: Vec<(PathBuf, DirectoryId)>,
}

impl DataDirectories {
    /// Reads `meta.properties` of all `log_dirs`. Creates missing directories and writes no files.
    ///
    /// # Errors
    /// See [`IdentityError`].
    pub fn read(env: &Env, node_id: BrokerId, log_dirs: &[PathBuf]) -> Result<Self, IdentityError> {
        let mut this =
            Self { cluster_id: None, directories: Vec::new(), node_id, incomplete: Vec::new() };
        for dir in log_dirs {
            env.disk
                .create_dir_all_durably(dir)
                .map_err(|source| IdentityError::Io { path: dir.clone(), source })?;
            let properties = MetaProperties::read(&*env.disk, dir)?;
            let directory =
                properties.as_ref().map_or_else(|| DirectoryId(env.rng.uuid()), |p| p.directory_id);
            this.directories.push(directory);
            if let Some(properties) = &properties {
                check(dir, "node.id", &properties.node_id, &node_id)?;
            }
            match properties.and_then(|properties| properties.cluster_id) {
                None => this.incomplete.push((dir.clone(), directory)),
                Some(cluster_id) => {
                    let expected = *this.cluster_id.get_or_insert(cluster_id);
                    check(dir, "cluster.id", &cluster_id, &expected)?;
                }
            }
        }
        Ok(this)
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
        DataDirectories::read(env, BrokerId(node), &dirs)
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
