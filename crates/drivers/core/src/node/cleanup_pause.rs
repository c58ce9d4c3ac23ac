//! The pause of retention and compaction after `journal skip` may have lost changes of the only copy of the metadata.
//!
//! One of them can have raised a retention. The pause lasts until an operator removes its file.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Disk;

use crate::Core;

const FILE: &str = "cleanup-paused";
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Begins the pause in the primary directory of a stopped node.
pub fn begin(disk: &dyn Disk, primary: &Path) -> io::Result<()> {
    disk.write_atomically(&primary.join(FILE), b"")
}

/// The file of the pause, if there is one. Blocks.
pub fn file(core: &Core) -> Option<PathBuf> {
    let path = core.options.log_dirs.first()?.join(FILE);
    core.env.disk.exists(&path).then_some(path)
}

/// Whether no records may be removed because of the settings of their topic.
pub async fn is_paused(core: &Arc<Core>) -> bool {
    let core = Arc::clone(core);
    chronik_env::blocking(move || file(&core).is_some()).await
}

/// Returns when there is no pause. None begins while the node runs.
pub(super) async fn ended(core: &Arc<Core>) {
    while is_paused(core).await {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
