//! Replacement of consecutive segments by one compacted segment.
//!
//! ```text
//! 1. <base>.{log,index,timeindex,txnindex}.cleaned   written and synced, then the directory
//! 2. <base>.log.cleaned ─► <base>.<end>.swap         sync the directory: this step decides
//! 3. <base>.index.cleaned ─► <base>.index, …         remove the old segments, sync the directory
//! 4. <base>.<end>.swap ─► <base>.log                 sync the directory
//! ```
//!
//! After a crash, renames can be durable in any order, so that a new log could get an old index.
//! Therefore step 3 and 4 are repeated as long as there is a `.swap` file.
//!
//! A repair can replace several segments at once, each by one with the same base offset. Then the creation
//! of the empty file `all.swap` decides, and all temporary files are renamed as long as it exists.
//!
//! **Invariants**
//! - Before step 2, the old segments are complete. After step 2, the new one is.
//! - The `.swap` file names the range of offsets that it replaces.

use std::path::{Path, PathBuf};

use chronik_env::{DirEntry, Env, OpenMode};
use chronik_types::Offset;

use crate::error::DiskError;
use crate::segment::{SEGMENT_SUFFIXES, file_name, parse_file_name, path_of};
use crate::volume::dirs::remove_file;

const TEMPORARY: &str = ".cleaned";
const SWAP: &str = ".swap";
const SWAP_ALL: &str = "all.swap";

/// The path of a file of a compacted segment before step 2.
pub(crate) fn temporary_path(dir: &Path, base: Offset, suffix: &str) -> PathBuf {
    dir.join(file_name(base, suffix) + TEMPORARY)
}

/// The range of offsets in the name of a `.swap` file.
fn parse_swap_name(name: &str) -> Option<(Offset, Offset)> {
    let (base, end) = parse_file_name(name.strip_suffix(SWAP)?)?;
    let is_number = end.len() == 20 && end.bytes().all(|digit| digit.is_ascii_digit());
    Some((base, Offset(is_number.then(|| end.parse().ok()).flatten()?)))
}

fn swap_path(dir: &Path, base: Offset, end: Offset) -> PathBuf {
    dir.join(file_name(base, &format!("{:020}{SWAP}", end.0)))
}

/// Step 2: decides that the segments from `base` to `end` are replaced. The temporary files and their
/// names are synced. If the rename fails, nothing has changed.
pub(crate) fn decide(env: &Env, dir: &Path, base: Offset, end: Offset) -> Result<(), DiskError> {
    let log = temporary_path(dir, base, "log");
    env.disk.rename(&log, &swap_path(dir, base, end)).map_err(DiskError::io(&log))
}

/// Steps 3 and 4, after the directory was synced. Can be repeated.
pub(crate) fn complete(env: &Env, dir: &Path, base: Offset, end: Offset) -> Result<(), DiskError> {
    let disk = &env.disk;
    let names: Vec<DirEntry> = disk.read_dir(dir).map_err(DiskError::io(dir))?;
    for suffix in SEGMENT_SUFFIXES.into_iter().filter(|suffix| *suffix != "log") {
        let new = temporary_path(dir, base, suffix);
        if names.iter().any(|entry| new.ends_with(&entry.name)) {
            disk.rename(&new, &path_of(dir, base, suffix)).map_err(DiskError::io(&new))?;
        }
    }
    for DirEntry { name, .. } in &names {
        let Some((offset, suffix)) = parse_file_name(name) else { continue };
        let is_of_segment = SEGMENT_SUFFIXES.contains(&suffix) && (base..end).contains(&offset);
        // The indexes of the first segment were replaced.
        if is_of_segment && (offset > base || suffix == "log") {
            remove_file(env, &dir.join(name))?;
        }
    }
    disk.sync_dir(dir).map_err(DiskError::io(dir))?;
    let swap = swap_path(dir, base, end);
    disk.rename(&swap, &path_of(dir, base, "log")).map_err(DiskError::io(&swap))?;
    disk.sync_dir(dir).map_err(DiskError::io(dir))
}

/// Replaces each segment that has temporary files. These and their names are synced. Can be repeated.
pub(crate) fn replace_all(env: &Env, dir: &Path) -> Result<(), DiskError> {
    let (disk, decision) = (&env.disk, dir.join(SWAP_ALL));
    disk.open(&decision, OpenMode::CREATE).map_err(DiskError::io(&decision))?;
    disk.sync_dir(dir).map_err(DiskError::io(dir))?;
    for DirEntry { name, .. } in disk.read_dir(dir).map_err(DiskError::io(dir))? {
        if let Some(target) = name.strip_suffix(TEMPORARY) {
            let path = dir.join(&name);
            disk.rename(&path, &dir.join(target)).map_err(DiskError::io(&path))?;
        }
    }
    disk.sync_dir(dir).map_err(DiskError::io(dir))?;
    remove_file(env, &decision)?;
    disk.sync_dir(dir).map_err(DiskError::io(dir))
}

/// Completes the replacements that a crash interrupted after step 2, and removes other temporary files.
/// Returns the entries of the directory after that.
pub(crate) fn recover(env: &Env, dir: &Path) -> Result<Vec<DirEntry>, DiskError> {
    let list = || env.disk.read_dir(dir).map_err(DiskError::io(dir));
    let entries = list()?;
    if entries.iter().any(|entry| entry.name == SWAP_ALL) {
        return replace_all(env, dir).and_then(|()| list());
    }
    let swaps: Vec<_> = entries.iter().filter_map(|entry| parse_swap_name(&entry.name)).collect();
    if swaps.is_empty() && !entries.iter().any(|entry| entry.name.ends_with(TEMPORARY)) {
        return Ok(entries);
    }
    if !swaps.is_empty() {
        // A process crash can have left step 2 in the page cache only.
        env.disk.sync_dir(dir).map_err(DiskError::io(dir))?;
    }
    for (base, end) in swaps {
        complete(env, dir, base, end)?;
    }
    remove_temporary(env, dir)?;
    list()
}

/// Removes the files of step 1, unless there is a `.swap` file: then step 3 needs them.
pub(crate) fn remove_temporary(env: &Env, dir: &Path) -> Result<(), DiskError> {
    let entries = env.disk.read_dir(dir).map_err(DiskError::io(dir))?;
    if entries.iter().any(|entry| entry.name.ends_with(SWAP)) {
        return Ok(());
    }
    for entry in entries.iter().filter(|entry| entry.name.ends_with(TEMPORARY)) {
        remove_file(env, &dir.join(&entry.name))?;
    }
    Ok(())
}
