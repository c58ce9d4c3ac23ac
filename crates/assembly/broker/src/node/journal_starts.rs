//! The number of clean stops, and of starts since the first one or since `journal.dir`, in the file `journal-starts` of the journal and of the primary directory.
//!
//! A journal that was copied to another disk has the same identity as its original. A start with the one that has not
//! been used since would cut off all later records. The stops count, too, because the copy can be from the last run. Earlier releases ignore the file.
//!
//! **Invariant:** the journal gets a number before the primary directory, so only an outdated one has a lower number.

use std::path::{Path, PathBuf};

use chronik_core::node::versioned_text;
use chronik_env::Disk;

use crate::node::identity::IdentityError;

const FILE: &str = "journal-starts";
const KEY: &str = "starts";

/// Refuses a journal if a copy of it has been used since.
pub(super) fn check(
    disk: &dyn Disk,
    log_dirs: &[PathBuf],
    journal: &Path,
) -> Result<(), IdentityError> {
    let own = read(disk, journal)?;
    for dir in log_dirs {
        if read(disk, dir)? > own {
            return Err(IdentityError::OutdatedJournal {
                journal: journal.to_owned(),
                record: dir.join(FILE),
            });
        }
    }
    Ok(())
}

/// Refuses a copy of a journal if the node has written to the original since, without a start or a stop that is counted.
pub(super) fn check_copy(
    disk: &dyn Disk,
    copy: &Path,
    original: &Path,
) -> Result<(), IdentityError> {
    if read(disk, copy)? > read(disk, original)? {
        return Ok(());
    }

    // The original is first, because both can be names of a journal that is being written.
    let original_end = chronik_journal::last_group(disk, original)?;
    if chronik_journal::last_group(disk, copy)? < original_end {
        return Err(IdentityError::EarlyJournalCopy {
            copy: copy.to_owned(),
            original: original.to_owned(),
        });
    }
    Ok(())
}

/// Counts this start, if the journal is in `journal.dir` or has a number. The directories must be locked.
pub(super) fn count(
    disk: &dyn Disk,
    primary: &Path,
    journal: &Path,
    has_journal_dir: bool,
) -> Result<(), IdentityError> {
    let starts = read(disk, journal)?;
    if !has_journal_dir && starts == 0 {
        return Ok(());
    }

    write(disk, primary, journal, starts.saturating_add(1))
}

/// Counts a clean stop, which outdates each copy from this run. The directories must still be locked.
pub(super) fn count_stop(
    disk: &dyn Disk,
    primary: &Path,
    journal: &Path,
) -> Result<(), IdentityError> {
    let starts = read(disk, journal)?;
    // The disk of the journal was unmounted. The mount point must not get a file, and the primary directory no lower number.
    if starts < read(disk, primary)? {
        return Ok(());
    }
    write(disk, primary, journal, starts.saturating_add(1))
}

fn write(
    disk: &dyn Disk,
    primary: &Path,
    journal: &Path,
    starts: u64,
) -> Result<(), IdentityError> {
    // The journal is first, so that a crash in between does not make it look outdated.
    for dir in [journal, primary] {
        let path = dir.join(FILE);
        let written = disk.write_atomically(&path, &format(starts));
        written.map_err(|source| IdentityError::Io { path, source })?;
    }
    Ok(())
}

/// Whether `journal.dir` lacks the file that this start has written. An error proves nothing.
pub(super) fn is_missing(disk: &dyn Disk, journal: &Path) -> bool {
    matches!(read(disk, journal), Ok(0))
}

fn read(disk: &dyn Disk, dir: &Path) -> Result<u64, IdentityError> {
    let path = dir.join(FILE);
    let parse = |key: &str, value: &str| if key == KEY { value.parse::<u64>().ok() } else { None };
    let lines = versioned_text::read(disk, &path, parse);
    Ok(lines.map_err(|source| IdentityError::Io { path, source })?.pop().unwrap_or(0))
}

fn format(starts: u64) -> Vec<u8> {
    versioned_text::format([(KEY, starts)])
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_file_matches_its_golden_file() {
        chronik_golden::check("node/journal-starts-1", "file", &super::format(7));
    }
}
