//! The place and the last durable group of the journal, in the file `journal-position` of the primary directory.
//!
//! It reveals a journal that was copied while the node ran, and that is in another place at the next start. The count of
//! stops (`journal_starts`) cannot do that after a crash, or on a full disk. Earlier releases ignore the file.
//!
//! **Invariant:** the file names only a durable group. So it needs no sync: an outdated content is still true.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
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
/// A copy from this last time before a crash is not recognized.
const INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Position {
    /// The checksum of the path of the journal.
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

/// Refuses a journal that has moved, and lacks a group that was durable. In its old place, recovery judges its damage.
pub(super) fn check(
    disk: &dyn Disk,
    log_dirs: &[PathBuf],
    journal: &Path,
) -> Result<(), IdentityError> {
    for dir in log_dirs {
        let path = dir.join(FILE);
        let noted = match versioned_text::read(disk, &path, Position::parse) {
            Ok(mut lines) => lines.pop(),
            Err(source) => return Err(IdentityError::Io { path, source }),
        };
        if let Some(noted) = noted.filter(|noted| noted.place != place_of(journal))
            && chronik_journal::last_group(disk, journal)? < noted.group
        {
            return Err(IdentityError::ShortJournalCopy { copy: journal.to_owned(), record: path });
        }
    }
    Ok(())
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
    use super::*;

    #[test]
    fn the_file_matches_its_golden_file() {
        let position = Position { place: place_of(Path::new("/data/journal")), group: 7 };
        chronik_golden::check("node/journal-position-1", "file", &position.format());
    }
}
