//! Marker file of a data directory that has voted in the metadata quorum.
//!
//! **Invariants**
//! - The file is written once, after the first vote is durable and before that vote is sent to
//!   another node. So a directory with the file has voted, and no other node has received a vote
//!   from a directory without it.
//! - A directory with the marker but without a vote has lost its journal. Its node must not start
//!   as the same voter.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use chronik_env::Env;

const FILE: &str = "quorum-member";
const TEXT: &[u8] = b"This directory has voted in the metadata quorum. Do not remove this file.\n";

/// The marker file of one data directory.
#[derive(Clone)]
pub(crate) struct VotedMarker {
    env: Env,
    path: PathBuf,
    set: Arc<AtomicBool>,
}

impl VotedMarker {
    pub fn read(env: &Env, dir: &Path) -> Self {
        let path = dir.join(FILE);
        let set = Arc::new(AtomicBool::new(env.disk.exists(&path)));
        Self { env: env.clone(), path, set }
    }

    pub fn is_set(&self) -> bool {
        self.set.load(Ordering::Relaxed)
    }

    /// Writes the file, if it does not exist yet.
    pub async fn set(&self) -> io::Result<()> {
        if self.is_set() {
            return Ok(());
        }
        let (env, path) = (self.env.clone(), self.path.clone());
        chronik_env::blocking(move || {
            if let Some(dir) = path.parent() {
                env.disk.create_dir_all_durably(dir)?;
            }
            env.disk.write_atomically(&path, TEXT)
        })
        .await?;
        self.set.store(true, Ordering::Relaxed);
        Ok(())
    }
}
