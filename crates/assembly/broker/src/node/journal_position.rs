//! The place and the last durable group of the journal, in the file `journal-position` of the primary directory.
//!
//! It reveals a journal that was copied while the node ran, or restored from a snapshot: recovery takes a journal without
//! that group for damaged. The count of stops (`journal_starts`) cannot do that after a crash, or on a full disk.
//!
//! **Invariant:** the file names only a durable group, and after `journal skip` the journal continues above it. So the
//! file needs no sync: an outdated content is still true.

use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_core::Core;
use chronik_core::node::versioned_text;
use chronik_env::{Disk, OpenMode};
use chronik_types::crc32c;

use crate::node::identity::IdentityError;
use crate::node::start::{journal_dir, primary_dir};

const FILE: &str = "journal-position";
const KEY: &str = "position";
/// A copy from this last time before a crash of the process is not recognized.
const INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Position {
    /// The checksum of the path of the journal. Version 1 of the file has it, and only release 0.14.0 uses it.
    place: u32,
    group: u64,
}

impl Position {
    /// The length never changes, so a write replaces the whole content and needs no space.
    fn format(self) -> Vec<u8> {
        versioned_text::format([(KEY, format!("{:08x} {:020}", self.place, self.group))])
    }

    fn parse(key: &str, value: &str) -> Option<Self> {
        let (place, group) = value.split_once(' ').filter(|_| key == KEY)?;
        Some(Self { place: u32::from_str_radix(place, 16).ok()?, group: group.parse().ok()? })
    }
}

fn place_of(journal: &Path) -> u32 {
    // A command can name the same directory by a relative path.
    let path = std::path::absolute(journal).unwrap_or_else(|_| journal.to_owned());
    crc32c(path.as_os_str().as_encoded_bytes())
}

/// The group that the journal of this primary directory must have; 0 if none is known.
///
/// # Errors
/// When the file cannot be read.
pub fn noted_durable_group(disk: &dyn Disk, primary: &Path) -> Result<u64, IdentityError> {
    let path = primary.join(FILE);
    let lines = versioned_text::read(disk, &path, Position::parse);
    let noted = lines.map_err(|source| IdentityError::Io { path, source })?.pop();
    Ok(noted.map_or(0, |noted| noted.group))
}

/// Keeps the file current until the node stops.
pub(super) async fn run(core: Arc<Core>) {
    if let Err(error) = note_positions(&core).await {
        tracing::warn!(%error, "the file {FILE} cannot be written, so an early copy of the journal can go unnoticed");
    }
}

async fn note_positions(core: &Core) -> io::Result<()> {
    let place = place_of(&journal_dir(&core.options));
    let path = primary_dir(&core.options).join(FILE);
    let disk = Arc::clone(&core.env.disk);
    // The file stays open, so that nothing is written into the mount point of a disk that goes away.
    let file = chronik_env::blocking(move || disk.open(&path, OpenMode::CREATE)).await?;

    let mut noted = None;
    loop {
        let position =
            Position { place, group: core.storage.primary().journal().last_durable_group() };
        if noted != Some(position) {
            let file = Arc::clone(&file);
            let write = move || file.write_all_at(&[IoSlice::new(&position.format())], 0);
            // A failure of the disk is reported by its other users, and the next round tries again.
            noted = chronik_env::blocking(write).await.is_ok().then_some(position);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use chronik_env::{CrashKind, SimDisk};

    use super::*;

    #[test]
    fn a_power_cut_leaves_no_group_that_was_not_noted() {
        let primary = Path::new("/data");
        let groups = [0, 999, 1_000, 1_009, 1_010];
        for seed in 0..200 {
            let disk = SimDisk::new(seed);
            disk.create_dir_all_durably(primary).unwrap();
            let file = disk.open(&primary.join(FILE), OpenMode::CREATE).unwrap();
            for group in groups {
                let content = Position { place: 1, group }.format();
                file.write_all_at(&[IoSlice::new(&content)], 0).unwrap();
            }

            disk.crash(CrashKind::PowerCut);
            assert!(groups.contains(&noted_durable_group(&disk, primary).unwrap()), "{seed}");
        }
    }

    #[test]
    fn the_file_matches_its_golden_file() {
        let position = Position { place: place_of(Path::new("/data/journal")), group: 7 };
        chronik_golden::check("node/journal-position-1", "file", &position.format());
    }
}
