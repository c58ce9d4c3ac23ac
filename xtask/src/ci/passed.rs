//! Record of passed stages, for `--resume`: one file for each stage, with the digest of the tree.

use std::collections::BTreeSet;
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
    /// Their change times, which also show an edit that was undone.
    change_times: BTreeSet<ChangeTime>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ChangeTime {
    file: String,
    seconds: i64,
    nanoseconds: i64,
}

impl<'a> PassedStages<'a> {
    pub fn new(root: &'a Path, mode: Mode) -> Self {
        // The times come first, so that they reveal an edit while the files are read.
        let change_times = change_times(root);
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
        let current = change_times(self.root);
        if let Some(ChangeTime { file, .. }) =
            current.symmetric_difference(&self.change_times).next()
        {
            return Err(io::Error::other(format!(
                "files have changed since the start of the run, such as {file}"
            )));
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

fn change_times(root: &Path) -> BTreeSet<ChangeTime> {
    let read = |file: String| {
        let metadata = root.join(&file).symlink_metadata().ok()?;
        Some(ChangeTime { file, seconds: metadata.ctime(), nanoseconds: metadata.ctime_nsec() })
    };
    tree::not_ignored(root).into_iter().filter_map(read).collect()
}
