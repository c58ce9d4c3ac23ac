//! Explanation of a start that has failed because the user may not use a directory.

use std::path::{Path, PathBuf};

use chronik_config::NodeConfig;
use chronik_env::{Disk, RealDisk};
use rustix::{
    fs::{Access, access, stat},
    io::Errno,
    process::{getgid, getuid},
};

/// The user, the owner and the remedy for the first directory of the node that it cannot write.
pub(crate) fn explain(config: &NodeConfig) -> Option<String> {
    let mut dirs = config.log_dirs.iter().chain(&config.journal.dir);
    let (dir, denied) = dirs.find_map(|dir| {
        let dir = std::path::absolute(dir).ok()?;
        denied_path(&dir).map(|denied| (dir, denied))
    })?;

    let user = format!("{}:{}", getuid().as_raw(), getgid().as_raw());
    let owner = stat(&denied).ok()?;
    let creation =
        if denied.starts_with(&dir) { String::new() } else { format!("mkdir -p {dir:?} && ") };
    let place = if config.in_image { " For a bind mount, use the path on the host." } else { "" };
    Some(format!(
        "the node runs as user {user}, who cannot write to {}, which belongs to {}:{}\n  As \
         root, run `{creation}chown -R {user} {dir:?}`, or start the node as the owner.{place}",
        denied.display(),
        owner.st_uid,
        owner.st_gid
    ))
}

/// The directory, one of its entries, or the parent in which it must be created.
fn denied_path(dir: &Path) -> Option<PathBuf> {
    let existing = dir.ancestors().find(|path| stat(*path).is_ok())?;
    let entries = RealDisk.read_dir(dir).unwrap_or_default().into_iter();
    let entries =
        entries.filter(|entry| entry.name != "lost+found").map(|entry| dir.join(entry.name));
    let mut paths = std::iter::once(existing.to_owned()).chain(entries);
    paths.find(|path| access(path, Access::READ_OK | Access::WRITE_OK) == Err(Errno::ACCESS))
}
