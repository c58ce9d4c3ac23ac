//! The modes of the files of a node. They have records and credentials, so only its user may read them.

use std::path::Path;

use chronik_config::NodeConfig;
use chronik_env::{Disk, RealDisk, store::StoreLocation};
use chronik_types::Uuid;
use rustix::{
    fs::{FileType, Mode, chmod, lstat, stat},
    process::{geteuid, umask},
};

/// The permissions of the group and of all others.
const OF_STRANGERS: Mode = Mode::RWXG.union(Mode::RWXO);
/// The folder of a store that does not have the ID of a cluster as its name.
const TABLES: &str = "tables";

/// Makes all later files of this process private, also those that a library creates.
pub(crate) fn restrict_new() {
    umask(OF_STRANGERS);
}

/// Closes the directories that an operator or an earlier release has created. Blocks, also on a store that hangs.
pub(crate) fn restrict_existing(config: &NodeConfig) {
    // Their files have always been private, but their names are those of topics.
    for directory in config.log_dirs.iter().chain(&config.journal.dir) {
        if let Ok(status) = stat(directory) {
            restrict(directory, &status);
        }
    }

    let of_tier = match &config.tier.location {
        Some(StoreLocation::Directory(root)) => Some(root),
        _ => None,
    };
    // The root of a store can have files of other programs.
    for root in of_tier.into_iter().chain(&config.tables.directory) {
        let entries = RealDisk.read_dir(root).unwrap_or_default().into_iter();
        let own =
            entries.filter(|entry| entry.name == TABLES || entry.name.parse::<Uuid>().is_ok());
        own.for_each(|entry| restrict_tree(&root.join(entry.name)));
    }
}

/// Begins at the top, which protects the whole tree at once. A private directory is not read again at later starts.
fn restrict_tree(path: &Path) {
    let Ok(status) = lstat(path) else { return };
    let kind = FileType::from_raw_mode(status.st_mode);
    if kind != FileType::Symlink && restrict(path, &status) && kind == FileType::Directory {
        for entry in RealDisk.read_dir(path).unwrap_or_default() {
            restrict_tree(&path.join(entry.name));
        }
    }
}

/// Returns whether the mode has changed.
///
/// A directory of another user, such as a volume of Kubernetes, stays as it is. So does a shared one, such as `/tmp`.
fn restrict(path: &Path, status: &rustix::fs::Stat) -> bool {
    let mode = Mode::from_raw_mode(status.st_mode);
    let is_own = status.st_uid == geteuid().as_raw() && !mode.contains(Mode::SVTX);
    if !is_own || !mode.intersects(OF_STRANGERS) {
        return false;
    }

    let changed = chmod(path, mode.difference(OF_STRANGERS));
    if let Err(error) = changed {
        tracing::warn!(%error, "cannot close {} to other users", path.display());
    }
    changed.is_ok()
}
