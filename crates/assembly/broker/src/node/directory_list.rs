//! Directory list: the data directories that a node had at its last start, in the file `directories` in each of them.
//!
//! The copy in the primary directory counts. The others show to which primary directory they belong. Earlier releases
//! ignore the file.

use std::io;
use std::path::{Path, PathBuf};

use chronik_core::node::versioned_text;
use chronik_env::Disk;
use chronik_types::DirectoryId;

const FILE: &str = "directories";

/// The content of the file. It is empty if the file is missing or corrupt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DirectoryList {
    /// The primary directory is first. A path serves for messages, and to recognize the mount point of a volume.
    pub directories: Vec<(DirectoryId, String)>,
    /// The directories that an operator has given up. Their logs are stale.
    pub lost: Vec<DirectoryId>,
}

impl DirectoryList {
    pub fn path(dir: &Path) -> PathBuf {
        dir.join(FILE)
    }

    pub fn read(disk: &dyn Disk, dir: &Path) -> io::Result<Self> {
        let parse = |key: &str, value: &str| match key {
            "directory" => {
                let (id, path) = value.split_once(' ')?;
                Some((DirectoryId(id.parse().ok()?), Some(path.to_owned())))
            }
            "lost" => Some((DirectoryId(value.parse().ok()?), None)),
            _ => None,
        };

        let mut list = Self::default();
        for (id, path) in versioned_text::read(disk, &Self::path(dir), parse)? {
            match path {
                Some(path) => list.directories.push((id, path)),
                None => list.lost.push(id),
            }
        }
        Ok(list)
    }

    pub fn format(&self) -> Vec<u8> {
        let line = |(id, path): &(DirectoryId, String)| {
            ("directory", format!("{} {}", id.0, path.replace('\n', " ")))
        };
        let lost = self.lost.iter().map(|id| ("lost", id.0.to_string()));
        versioned_text::format(self.directories.iter().map(line).chain(lost))
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::Uuid;

    use super::*;

    #[test]
    fn the_file_matches_its_golden_file() {
        let [a, b, c] = [1, 2, 3].map(|byte| DirectoryId(Uuid([byte; 16])));
        let directories = vec![(a, "/a".to_owned()), (b, "/disk 2".to_owned())];
        let list = DirectoryList { directories, lost: vec![c] };
        chronik_golden::check("node/directories-1", "file", &list.format());
    }
}
