//! Primary directory: the data directory with the node's own files, and by default its journal.
//!
//! It is the first of `log.dirs` at the first start. From then on its ID is in the header of each journal file, so the
//! order of `log.dirs` has no effect. The metadata quorum knows a voter by this ID.

use std::path::{Path, PathBuf};

use chronik_env::Disk;
use chronik_journal::FoundJournal;

use crate::node::identity::IdentityError;
use crate::node::meta_properties::MetaProperties;
use crate::node::start::JOURNAL_DIR;
use crate::node::{incarnations, journal_starts};

/// The journal of a node; `None` before it has written one. `configured` is `journal.dir`.
///
/// # Errors
/// When it is not clear which journal belongs to the data.
pub fn find_journal(
    disk: &dyn Disk,
    log_dirs: &[PathBuf],
    configured: Option<&Path>,
) -> Result<Option<FoundJournal>, IdentityError> {
    let find = |dir: &Path| chronik_journal::find(disk, dir);
    let defaults = log_dirs.iter().filter_map(|dir| find(&dir.join(JOURNAL_DIR)).transpose());
    let mut others = defaults.collect::<Result<Vec<_>, _>>()?.into_iter();
    let journal = match configured {
        Some(dir) => find(dir)?,
        None => others.next(),
    };

    // A journal that was copied to `journal.dir` can remain at its former place.
    let owner = journal.as_ref().and_then(|journal| journal.owner);
    let is_original = |other: &FoundJournal| {
        configured.is_some_and(|dir| dir == other.dir || (owner.is_some() && other.owner == owner))
    };
    let (originals, others): (Vec<_>, Vec<_>) = others.partition(is_original);
    let other = others.into_iter().next();
    if let Some(copy) = configured {
        for original in originals.iter().filter(|original| original.dir != copy) {
            journal_starts::check_copy(disk, copy, &original.dir)?;
        }
    }
    if let Some(found) = journal.as_ref().or(other.as_ref()) {
        journal_starts::check(disk, log_dirs, &found.dir)?;
    }

    match (journal, other) {
        (None, None) => Ok(None),
        (Some(journal), None) => Ok(Some(journal)),
        (Some(first), Some(second)) => Err(IdentityError::TwoJournals(first.dir, second.dir)),
        (None, Some(found)) => Err(IdentityError::JournalElsewhere {
            found: found.dir,
            configured: configured.map(Path::to_owned).unwrap_or_default(),
        }),
    }
}

/// The primary directory among `log_dirs`, and the journal as [`find_journal`] returns it. Changes nothing.
///
/// # Errors
/// See [`IdentityError`].
pub fn find_primary_directory(
    disk: &dyn Disk,
    log_dirs: &[PathBuf],
    journal_dir: Option<&Path>,
) -> Result<(PathBuf, Option<PathBuf>), IdentityError> {
    let journal = find_journal(disk, log_dirs, journal_dir)?;
    let mut formatted = Vec::new();
    for dir in log_dirs {
        if let Some(properties) = MetaProperties::read(disk, dir)? {
            formatted.push((dir, properties.directory_id));
        }
    }

    let primary = match &journal {
        Some(FoundJournal { dir: journal, owner: Some(id) }) => {
            let owner = formatted.iter().find(|(_, dir_id)| dir_id == id).map(|(dir, _)| *dir);
            let missing = || IdentityError::NoPrimary { journal: journal.clone(), id: id.0 };
            Some(owner.ok_or_else(missing)?)
        }
        _ => {
            let mut dirs = formatted.iter().map(|(dir, _)| *dir);
            dirs.find(|dir| disk.exists(&dir.join(incarnations::FILE))).or(log_dirs.first())
        }
    };
    Ok((primary.cloned().unwrap_or_default(), journal.map(|journal| journal.dir)))
}
