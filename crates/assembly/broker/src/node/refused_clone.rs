//! The mark in the data directory of a process that other nodes have refused as a clone.
//!
//! A service manager restarts that process. Without the mark, its outdated disk would replace the original as soon as
//! that stops for a moment.

use std::path::Path;

use chronik_core::Core;

use crate::node::start::{StartError, primary_dir};

const FILE: &str = "refused-clone";

/// Refuses the start of a node whose primary directory has the mark.
pub(super) fn check(disk: &dyn chronik_env::Disk, primary: &Path) -> Result<(), StartError> {
    let path = primary.join(FILE);
    if !disk.exists(&path) {
        return Ok(());
    }
    Err(StartError::Duplicate(format!(
        "another process ran with a copy of this data directory, and either copy can be the newer one. To add a node, give \
         it its own node.id and empty data directories. If this copy must replace the other one, stop that process \
         and remove {} (docs/cluster.md#a-cloned-disk)",
        path.display()
    )))
}

/// Completes when another node has refused this process, and the mark is stored. Returns the cause and the remedy.
pub(super) async fn refusal(core: &Core) -> String {
    let reason = core.metadata.refused_as_duplicate().await;

    let env = core.env.clone();
    let path = primary_dir(&core.options).join(FILE);
    let written = chronik_env::blocking(move || env.disk.write_atomically(&path, &[])).await;
    if let Err(error) = written {
        tracing::error!(%error, "cannot write the file {FILE}; do not start this copy again");
    }
    reason
}
