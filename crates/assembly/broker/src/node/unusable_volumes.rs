//! Volumes without which a node starts, because their disks are not mounted or have failed.

use std::path::{Path, PathBuf};

use chronik_core::node::volume_list::VolumeList;
use chronik_env::Disk;
use chronik_types::DirectoryId;

use crate::node::directory_list::DirectoryList;
use crate::node::identity::IdentityError;
use crate::node::meta_properties::MetaProperties;

/// A data directory with a journal of its own, which is empty or cannot be read.
pub(super) struct UnusableVolume {
    pub dir: PathBuf,
    pub id: DirectoryId,
    pub reason: String,
}

/// The volumes of the last start whose path is still one of `log_dirs`, and is empty or cannot be read. Changes nothing.
pub(super) fn unusable_volumes(
    disk: &dyn Disk,
    log_dirs: &[PathBuf],
    given_up: &[DirectoryId],
) -> Vec<UnusableVolume> {
    let lists = |dir: &PathBuf| {
        let volumes = VolumeList::read(disk, dir).ok().filter(|volumes| !volumes.0.is_empty())?;
        Some((volumes, DirectoryList::read(disk, dir).ok()?))
    };
    let Some((volumes, known)) = log_dirs.iter().find_map(lists) else { return Vec::new() };

    let mut accounted_for = given_up.to_vec();
    let mut reasons = Vec::new();
    for dir in log_dirs {
        let read = || {
            DirectoryList::read(disk, dir).map_err(IdentityError::List)?;
            MetaProperties::read(disk, dir)
        };
        match read() {
            Ok(Some(properties)) => accounted_for.push(properties.directory_id),
            Ok(None) => reasons.push((dir, "it is empty, or its disk is not mounted".to_owned())),
            Err(IdentityError::Io { source, .. } | IdentityError::List(source)) => {
                reasons.push((dir, source.to_string()))
            }
            Err(IdentityError::Malformed { path, reason }) => {
                reasons.push((dir, format!("{}: {reason}", path.display())))
            }
            // A newer format ends the start when the identity is read.
            Err(_) => {}
        }
    }

    let mut unusable = Vec::new();
    for (dir, reason) in reasons {
        let listed = known.directories.iter().find(|(_, path)| dir.as_path() == Path::new(path));
        if let Some((id, _)) = listed
            && volumes.0.contains_key(id)
            && !accounted_for.contains(id)
        {
            unusable.push(UnusableVolume { dir: dir.clone(), id: *id, reason });
        }
    }
    unusable
}
