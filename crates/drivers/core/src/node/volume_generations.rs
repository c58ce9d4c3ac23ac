//! Generations of volumes, which show that a disk was restored from a backup or a snapshot. The number is in the file
//! `generation` of a volume's journal, and in the volume list. It increases at each start and stop, and in between.
//!
//! **Invariant:** the volume gets the number after that in the list, and then the list gets it. With any other
//! difference, one of the two disks is an earlier copy.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Disk;
use chronik_log::{VOLUME_JOURNAL, Volume};
use futures_util::future::join_all;

use crate::Core;
use crate::node::versioned_text;
use crate::node::volume_list::VolumeList;

const FILE: &str = "generation";
const INTERVAL: Duration = Duration::from_secs(5);

/// Whether the volume in the data directory `dir` belongs to the volume list that has the generation `known`.
///
/// # Errors
/// When the file cannot be read.
pub fn is_current(disk: &dyn Disk, dir: &Path, known: u64) -> io::Result<bool> {
    let parse = |key: &str, value: &str| if key == FILE { value.parse::<u64>().ok() } else { None };
    let own =
        versioned_text::read(disk, &dir.join(VOLUME_JOURNAL).join(FILE), parse)?.pop().unwrap_or(0);
    // A crash between the two writes leaves the volume one ahead of the list.
    Ok(matches!(own.checked_sub(known), Some(0 | 1)))
}

/// Gives the volume in `dir` the generation after `known`, and returns it.
///
/// # Errors
/// When the file cannot be written.
pub fn increase(disk: &dyn Disk, dir: &Path, known: u64) -> io::Result<u64> {
    let next = known.saturating_add(1);
    disk.write_atomically(&dir.join(VOLUME_JOURNAL).join(FILE), &format(next)).map(|()| next)
}

/// Runs until the node stops.
pub async fn run(core: Arc<Core>) {
    while core.storage.volumes().len() > 1 {
        tokio::time::sleep(INTERVAL).await;
        advance_all(&core).await;
    }
}

/// Makes all earlier copies of the disks recognizable, before a stop. A difference of one can be that of a crash.
pub async fn conclude(core: &Arc<Core>) {
    advance_all(core).await;
    advance_all(core).await;
}

/// Increases the generations of all volumes that work.
async fn advance_all(core: &Arc<Core>) {
    let volumes = core.storage.volumes();
    join_all(volumes.iter().skip(1).map(|volume| volume.unless_offline(advance(core, volume))))
        .await;
}

async fn advance(core: &Arc<Core>, volume: &Volume) {
    let Some(dir) = volume.dirs().pop() else { return };
    let Some(id) = core.storage.directory_id(&dir) else { return };

    let core = Arc::clone(core);
    let volume = volume.clone();
    let advanced = chronik_env::blocking(move || {
        let _advancing = volume.lock_own_files();
        let Some(primary) = core.options.log_dirs.first() else { return Ok(()) };
        let disk = &*core.env.disk;
        let known = VolumeList::read(disk, primary)?.0.get(&id).map_or(0, |known| known.generation);
        let generation = increase(disk, &dir, known)?;
        core.change_volume_list(id, |known| known.generation = generation)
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
