//! Record of passed stages, for `--resume`: one file for each stage, with the digest of the tree.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::options::Mode;
use crate::tree;

pub struct PassedStages<'a> {
    root: &'a Path,
    folder: PathBuf,
    /// The digest of the files at the start of the run.
    content: String,
    /// The digest of their change times, which also shows an edit that was undone.
    change_times: u64,
}

impl<'a> PassedStages<'a> {
    pub fn new(root: &'a Path, mode: Mode) -> Self {
        // The times come first, so that they reveal an edit while the files are read.
        let change_times = digest_of_change_times(root);
        let content = format!("{:016x}", digest_of_content(root));
        Self {
            root,
            folder: root.join("target/ci/passed").join(mode.name()),
            content,
            change_times,
        }
    }

    pub fn contains(&self, stage: &str) -> bool {
        fs::read_to_string(self.folder.join(stage)).is_ok_and(|digest| digest == self.content)
    }

    pub fn remove(&self, stage: &str) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        fs::write(self.folder.join(stage), "")
    }

    pub fn insert(&self, stage: &str) -> io::Result<()> {
        // An edit before the start of the stage counts, too, because the build can be older than it.
        if digest_of_change_times(self.root) != self.change_times {
            return Err(io::Error::other("files have changed since the start of the run"));
        }
        fs::write(self.folder.join(stage), &self.content)
    }
}

fn digest_of_content(root: &Path) -> u64 {
    let mut hasher = DefaultHasher::new();
    for name in tree::not_ignored(root) {
        let path = root.join(&name);
        let Ok(metadata) = path.symlink_metadata() else { continue };
        (name, metadata.mode(), path.read_link().ok(), fs::read(&path).ok()).hash(&mut hasher);
    }
    hasher.finish()
}

fn digest_of_change_times(root: &Path) -> u64 {
    let mut hasher = DefaultHasher::new();
    for name in tree::not_ignored(root) {
        let Ok(metadata) = root.join(&name).symlink_metadata() else { continue };
        (name, metadata.ctime(), metadata.ctime_nsec()).hash(&mut hasher);
    }
    hasher.finish()
}
