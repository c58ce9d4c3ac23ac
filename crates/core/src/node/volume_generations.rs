//! Generations of volumes, which show that a disk was restored from a backup or a snapshot. The number is in the file
//! `generation` of a volume's journal, and in the volume list. It increases at each start and stop, and in between.
//!
//! **Invariant:** the volume gets a number before the list, so only an earlier copy has a lower one.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Disk;
use chronik_log::{VOLUME_JOURNAL, Volume};
use futures_util::future::join_all;

use crate::Core;
use crate::node::versioned_text;

const FILE: &str = "generation";
const INTERVAL: Duration = Duration::from_secs(5);

/// The generation of the volume in the data directory `dir`.
///
/// # Errors
/// When the file cannot be read.
pub fn read(disk: &dyn Disk, dir: &Path) -> io::Result<u64> {
    let parse = |key: &str, value: &str| value.parse().ok().filter(|_| key == FILE);
    Ok(versioned_text::read(disk, &dir.join(VOLUME_JOURNAL).join(FILE), parse)?.pop().unwrap_or(0))
}

/// Gives the volume in `dir` a generation above its own and `known`, and returns it.
///
/// # Errors
/// When the file cannot be read or written.
pub fn increase(disk: &dyn Disk, dir: &Path, known: u64) -> io::Result<u64> {
    let next = read(disk, dir)?.max(known).saturating_add(1);
    disk.write_atomically(&dir.join(VOLUME_JOURNAL).join(FILE), &format(next)).map(|()| next)
}

/// Runs until the node stops.
pub async fn run(core: Arc<Core>) {
    while core.storage.volumes().len() > 1 {
        tokio::time::sleep(INTERVAL).await;
        advance_all(&core).await;
    }
}

/// Increases the generations of all volumes that work.
pub async fn advance_all(core: &Arc<Core>) {
    let volumes = core.storage.volumes();
    join_all(volumes.iter().skip(1).map(|volume| volume.unless_offline(advance(core, volume))))
        .await;
}

async fn advance(core: &Arc<Core>, volume: &Volume) {
    let Some(dir) = volume.dirs().pop() else { return };
    let (Some(id), core, volume) =
        (core.storage.directory_id(&dir), Arc::clone(core), volume.clone())
    else {
        return;
    };
    let advanced = chronik_env::blocking(move || {
        let _advancing = volume.lock_own_files();
        let generation = increase(&*core.env.disk, &dir, 0)?;
        core.change_volume_list(id, |known| known.generation = known.generation.max(generation))
    });
    if let Err(error) = advanced.await {
        // The disk watch reports a disk that keeps failing.
        tracing::debug!(%error, "failed to advance the generation of a volume");
    }
}

fn format(generation: u64) -> Vec<u8> {
    versioned_text::format([(FILE, generation)])
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_file_matches_its_golden_file() {
        chronik_golden::check("node/generation-1", "file", &super::format(7));
    }
}
