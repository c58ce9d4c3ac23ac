//! The file `.reserve` on each disk: space for a start and a deletion after another program has filled the disk.
//!
//! **Invariant:** the file has no content that matters, so every step can fail or be interrupted.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chronik_core::Core;
use chronik_core::node::options::Options;
use chronik_env::{Disk, Env, OpenMode};

const FILE: &str = ".reserve";
/// Enough for the files of a start and several small journal files.
const BYTES_MAX: u64 = 4 << 20;
/// Filesystems compress no larger units by default, so the content can repeat after this size.
const BLOCK_BYTES: u64 = 128 << 10;
const CHECK_INTERVAL: Duration = Duration::from_secs(60);

fn directories(options: &Options) -> impl Iterator<Item = &PathBuf> {
    options.log_dirs.iter().chain(&options.journal_dir)
}

/// Frees the reserve of each disk that needs it for this start.
pub(super) fn release(disk: &dyn Disk, options: &Options) {
    for dir in directories(options) {
        let is_exhausted = disk.free_bytes(dir).is_ok_and(|free| free < BYTES_MAX);
        // Some filesystems reuse the space only after the sync.
        if is_exhausted
            && disk.remove_file(&dir.join(FILE)).and_then(|()| disk.sync_dir(dir)).is_ok()
        {
            tracing::warn!(?dir, "the disk has no space left; starting with its reserve");
        }
    }
}

/// Creates the missing reserves when their disks have space, until the node stops.
pub(super) async fn run(core: Arc<Core>) {
    let floor = core.options.free_bytes_floor;
    loop {
        for dir in directories(&core.options) {
            // The path of an offline directory can be a bare mount point.
            if core.options.log_dirs.contains(dir) && core.storage.is_dir_offline(dir) {
                continue;
            }
            let env = core.env.clone();
            let own = dir.clone();
            if let Err(error) = chronik_env::blocking(move || create(&env, &own, floor)).await {
                // The disk watch reports a disk that keeps failing.
                tracing::debug!(?dir, %error, "failed to reserve space");
            }
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn create(env: &Env, dir: &Path, floor: u64) -> io::Result<()> {
    let bytes = BYTES_MAX.min(floor / 4);
    if bytes == 0 || env.disk.free_bytes(dir)? < floor.saturating_add(bytes) {
        return Ok(());
    }
    let file = env.disk.open(&dir.join(FILE), OpenMode::CREATE)?;
    if file.len()? >= bytes {
        return Ok(());
    }

    // A filesystem with compression would give zeros no space.
    let rng = env.rng.fork("reserve");
    let block: Vec<u8> = (0..BLOCK_BYTES / 8).flat_map(|_| rng.u64().to_le_bytes()).collect();
    let blocks: Vec<_> = (0..bytes.div_ceil(BLOCK_BYTES)).map(|_| IoSlice::new(&block)).collect();
    file.write_all_at(&blocks, 0)?;
    file.sync_data()
}
