//! Journal directory: reads the headers of all journal files and determines which files are live.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use chronik_env::Disk;
use chronik_types::{DirectoryId, NewerFormat};

use crate::damage::{AcceptedDamage, Damage};
use crate::end_mark::StoredMark;
use crate::file_header::{FileHeader, HeaderBlock, VERSION, read_block};
use crate::file_preparer::FreeFile;
use crate::files::SUFFIX;
use crate::reader::read_first_block;
use crate::{JournalOpenError, JournalOptions};

/// A file with a valid header.
#[derive(Clone, Debug)]
pub struct FileWithHeader {
    pub path: PathBuf,
    pub header: FileHeader,
    pub bytes: u32,
}

/// Files of a journal directory.
pub struct JournalDirectory {
    pub end_mark: StoredMark,
    /// Live files by sequence, without those that are missing and accepted as damage.
    pub live: BTreeMap<u64, FileWithHeader>,
    /// Files that recovery does not need and the writer can recycle.
    pub free: Vec<FreeFile>,
    /// Files that were never used.
    pub unused: Vec<PathBuf>,
    pub next_slot: u64,
    /// Whether accepted damage was skipped.
    pub skipped: bool,
}

impl JournalDirectory {
    /// The header of the newest file that exists.
    pub fn newest(&self) -> Option<&FileHeader> {
        self.live.values().next_back().map(|file| &file.header)
    }

    /// The last sequence that was used, also if that file is missing; 0 in a new journal.
    pub fn last_sequence(&self) -> u64 {
        self.newest().map_or(0, |newest| self.end_mark.last_file(newest))
    }
}

/// A journal file; the slot is the number in its name.
pub struct SlotFile {
    pub slot: u64,
    pub path: PathBuf,
    pub bytes: u32,
    pub block: HeaderBlock,
}

/// Reads the first block of every journal file.
pub fn read_slots(disk: &dyn Disk, dir: &Path) -> Result<Vec<SlotFile>, JournalOpenError> {
    let at = |path: &Path| {
        let path = path.to_path_buf();
        move |error: io::Error| JournalOpenError::Io { path, error }
    };
    let mut slots = Vec::new();
    for entry in disk.read_dir(dir).map_err(at(dir))? {
        let Some(slot) = entry.name.strip_suffix(SUFFIX).and_then(|name| name.parse().ok()) else {
            continue;
        };
        let path = dir.join(&entry.name);
        let block = read_block(&read_first_block(disk, &path).map_err(at(&path))?);
        let bytes = u32::try_from(entry.len).unwrap_or(u32::MAX);
        slots.push(SlotFile { slot, path, bytes, block });
    }
    Ok(slots)
}

/// A journal that has been written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundJournal {
    /// Its directory.
    pub dir: PathBuf,
    /// The data directory that owns it; `None` if no header is readable.
    pub owner: Option<DirectoryId>,
}

/// The journal in `dir`, if there is one. Changes nothing.
///
/// # Errors
///
/// When a read fails.
pub fn find(disk: &dyn Disk, dir: &Path) -> Result<Option<FoundJournal>, JournalOpenError> {
    let slots = if disk.exists(dir) { read_slots(disk, dir)? } else { Vec::new() };
    let owner = slots.iter().find_map(|file| match file.block {
        HeaderBlock::Valid(header) => Some(header.directory_id),
        _ => None,
    });
    let is_written = slots.iter().any(|file| file.block != HeaderBlock::Unused);
    Ok(is_written.then(|| FoundJournal { dir: dir.to_owned(), owner }))
}

/// Checks that this version reads the files in `dir`, if it exists. Changes nothing.
///
/// # Errors
///
/// When a newer version wrote a file, or a read fails.
pub fn check_format(disk: &dyn Disk, dir: &Path) -> Result<(), JournalOpenError> {
    let slots = if disk.exists(dir) { read_slots(disk, dir)? } else { Vec::new() };
    slots.into_iter().try_for_each(|SlotFile { path, block, .. }| match block {
        HeaderBlock::Newer(version) => {
            Err(JournalOpenError::Version { path, format: newer_format(version) })
        }
        _ => Ok(()),
    })
}

/// Whether `dir` has a journal, and none of its files has the current format. Changes nothing.
///
/// # Errors
///
/// When a read fails.
pub fn has_only_earlier_files(disk: &dyn Disk, dir: &Path) -> Result<bool, JournalOpenError> {
    let slots = if disk.exists(dir) { read_slots(disk, dir)? } else { Vec::new() };
    let versions = slots.iter().filter_map(|file| match file.block {
        HeaderBlock::Valid(header) => Some(header.version),
        _ => None,
    });
    Ok(versions.max().is_some_and(|newest| newest < VERSION))
}

pub fn newer_format(found: u32) -> NewerFormat {
    NewerFormat { format: "the journal", found, supported: VERSION }
}

/// Reads the directory and determines the live files.
pub fn read(
    disk: &dyn Disk,
    options: &JournalOptions,
    accepted: &AcceptedDamage,
) -> Result<JournalDirectory, JournalOpenError> {
    let mut directory = JournalDirectory {
        end_mark: StoredMark::read(disk, &options.dir)?,
        live: BTreeMap::new(),
        free: Vec::new(),
        unused: Vec::new(),
        next_slot: 0,
        skipped: false,
    };
    let mut by_sequence: BTreeMap<u64, FileWithHeader> = BTreeMap::new();
    for SlotFile { slot, path, bytes, block } in read_slots(disk, &options.dir)? {
        directory.next_slot = directory.next_slot.max(slot + 1);
        match block {
            HeaderBlock::Unused => directory.unused.push(path),
            HeaderBlock::Newer(version) => {
                return Err(JournalOpenError::Version { path, format: newer_format(version) });
            }
            HeaderBlock::Damaged if accepted.contains(Damage::Header { slot }) => {
                directory.skipped = true;
                directory.unused.push(path);
            }
            HeaderBlock::Damaged => {
                let damage = Damage::Header { slot };
                let reason = "neither copy of the file header is readable";
                return Err(JournalOpenError::Corrupt { path, damage, reason });
            }
            HeaderBlock::Valid(header) => {
                check_owner(options, &path, &header)?;
                let sequence = header.sequence;
                let file = FileWithHeader { path, header, bytes };
                if let Some(other) = by_sequence.insert(sequence, file) {
                    let damage = Damage::Missing { file: sequence };
                    let reason = "another file has the same sequence number";
                    return Err(JournalOpenError::Corrupt { path: other.path, damage, reason });
                }
            }
        }
    }
    separate_live(&mut directory, by_sequence, options, accepted)?;
    Ok(directory)
}

fn separate_live(
    directory: &mut JournalDirectory,
    mut by_sequence: BTreeMap<u64, FileWithHeader>,
    options: &JournalOptions,
    accepted: &AcceptedDamage,
) -> Result<(), JournalOpenError> {
    let Some(newest) = by_sequence.last_key_value().map(|(_, file)| file.header) else {
        return Ok(());
    };
    directory.live = by_sequence.split_off(&newest.oldest_live);
    let free = by_sequence.into_values();
    directory.free = free.map(|file| FreeFile { path: file.path, bytes: file.bytes }).collect();
    for file in newest.oldest_live..=directory.end_mark.last_file(&newest) {
        if directory.live.contains_key(&file) {
            continue;
        }
        let damage = Damage::Missing { file };
        if !accepted.contains(damage) {
            let reason = if file > newest.sequence {
                directory.end_mark.missing_file_reason()
            } else {
                "a live file is missing"
            };
            return Err(JournalOpenError::Corrupt { path: options.dir.clone(), damage, reason });
        }
        directory.skipped = true;
    }
    Ok(())
}

fn check_owner(
    options: &JournalOptions,
    path: &Path,
    header: &FileHeader,
) -> Result<(), JournalOpenError> {
    let foreign = |owner| Err(JournalOpenError::Foreign { path: path.to_path_buf(), owner });
    if header.cluster_id != options.cluster_id {
        return foreign("cluster");
    }
    if header.node_id != options.node_id {
        return foreign("node");
    }
    if header.directory_id != options.directory_id {
        return foreign("data directory");
    }
    Ok(())
}
