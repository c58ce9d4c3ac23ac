//! Feature file: the highest level that each feature has had, in `features` in the primary directory.
//!
//! The levels determine which formats a node writes. The metadata log has them too, but a node must know them
//! before it opens its storage: to refuse the data of a newer or a much older version unchanged, and to select the
//! protocol versions.
//!
//! **Invariant:** a level in the file never decreases, because data that was written at that level remains.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use chronik_controller::{
    CURRENT_LEVEL, FEATURES, PREVIOUS_LEVEL, RECORD_VERSION, protocol_version,
};
use chronik_core::node::versioned_text;
use chronik_env::Env;
use chronik_metadata::MetadataImage;
use chronik_peer::Peers;
use chronik_raft::CommittedImage;
use chronik_types::NewerFormat;
use tokio::sync::watch;

pub(super) const FILE: &str = "features";

/// The content of the file.
#[derive(Debug)]
pub(crate) struct FeatureFile {
    path: PathBuf,
    levels: BTreeMap<String, i16>,
}

impl FeatureFile {
    /// Reads the file of data directory `dir`. A missing or corrupt file has no levels.
    ///
    /// # Errors
    /// When the file cannot be read, or this version does not support one of its levels.
    pub fn read(env: &Env, dir: &Path) -> io::Result<Self> {
        let path = dir.join(FILE);
        let level = |name: &str, level: &str| Some((name.to_owned(), level.parse().ok()?));
        let levels: BTreeMap<_, i16> =
            versioned_text::read(&*env.disk, &path, level)?.into_iter().collect();
        for (name, level) in &levels {
            let supported = FEATURES.iter().find(|feature| feature.name == name);
            let supported = supported.map_or(0, |feature| feature.max);
            if *level > supported {
                let [found, supported] =
                    [*level, supported].map(|level| level.unsigned_abs().into());
                let newer = NewerFormat { format: "the data directory", found, supported };
                return Err(io::Error::other(format!("{}: {name}: {newer}", path.display())));
            }
        }
        Ok(Self { path, levels })
    }

    /// The highest level that a feature has had.
    fn level(&self, name: &str) -> i16 {
        self.levels.get(name).copied().unwrap_or(0)
    }

    /// Whether the cluster is known to need no migration.
    pub fn has_previous_level(&self) -> bool {
        self.level(RECORD_VERSION) >= PREVIOUS_LEVEL
    }

    /// Whether the controllers know the note of an orderly stop.
    pub fn has_stop_notes(&self) -> bool {
        self.level(RECORD_VERSION) >= CURRENT_LEVEL
    }

    /// Refuses nodes that are too old for these levels. Nodes that are only controllers do not register, so the
    /// controller cannot refuse them.
    pub fn refuse_older_nodes(&self, peers: &Peers) {
        peers.require_version(protocol_version(self.level(RECORD_VERSION)));
    }

    /// Updates the file whenever the cluster raises a level.
    pub async fn follow(
        mut self,
        env: Env,
        peers: Peers,
        mut committed: watch::Receiver<CommittedImage>,
    ) {
        loop {
            let image = match committed.wait_for(|now| self.is_behind(&now.image)).await {
                Ok(now) => now.image.clone(),
                Err(_) => return,
            };
            for (name, level) in image.features() {
                self.levels.insert(name.to_owned(), level.max(self.level(name)));
            }
            self.refuse_older_nodes(&peers);
            let (env, path, text) = (env.clone(), self.path.clone(), self.format());
            let write = move || env.disk.write_atomically(&path, &text);
            if let Err(error) = chronik_env::blocking(write).await {
                // The next start writes it again.
                tracing::warn!(file = %self.path.display(), %error, "failed to write the feature levels");
            }
        }
    }

    fn is_behind(&self, image: &MetadataImage) -> bool {
        image.features().any(|(name, level)| level > self.level(name))
    }

    fn format(&self) -> Vec<u8> {
        versioned_text::format(&self.levels)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chronik_env::SimDisk;

    use super::*;

    fn read(text: &[u8]) -> io::Result<FeatureFile> {
        let env = Env { disk: Arc::new(SimDisk::new(1)), ..Env::real() };
        env.disk.create_dir_all(Path::new("/a")).unwrap();
        env.disk.write_atomically(Path::new("/a/features"), text).unwrap();
        FeatureFile::read(&env, Path::new("/a"))
    }

    #[test]
    fn the_file_matches_its_golden_file() {
        let file = read(b"version=1\nmetadata.version=33\nchronik.metadata.version=2\n").unwrap();
        assert_eq!((file.level("chronik.metadata.version"), file.level("other")), (2, 0));
        chronik_golden::check("node/features-1", "file", &file.format());
    }

    #[test]
    fn unsupported_levels_features_and_versions_are_refused_by_name() {
        for text in ["version=1\nmetadata.version=999\n", "version=1\nlater=1\n", "version=2\n"] {
            let error = read(text.as_bytes()).unwrap_err().to_string();
            assert!(error.contains("written by a newer version"), "{error}");
        }
    }
}
