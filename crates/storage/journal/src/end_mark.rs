//! End mark: the file `end`, which names the newest journal file and, once that file is closed, its last group.
//!
//! A file cannot show that it has a successor, or that it was longer. Without the mark, an incomplete copy of a journal
//! would look like the journal after a crash.
//!
//! ```text
//! new file, after the sync of its header ─► open    (not synced, so that no acknowledgement waits)
//! clean stop, recovery                   ─► closed  (synced)
//! ```
//!
//! # Invariants
//!
//! - The mark names only what is durable. An outdated mark is therefore still true, also after a run of an earlier release.
//! - A journal with a file of version 5 has a mark. Recovery truncates such a file only after it has closed the mark.
//! - A mark with a wrong checksum proves nothing, because a crash can tear its write.

use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;

use chronik_env::{Disk, DiskFile, OpenMode};
use chronik_types::NewerFormat;

use crate::JournalOpenError;
use crate::crc::crc32c;
use crate::field_reader::FieldReader;
use crate::file_header::{FileHeader, JournalFormat};
use crate::reader::FileReader;

/// The name of the file.
pub const FILE: &str = "end";
const MAGIC: [u8; 8] = *b"CHRONIKE";
const VERSION: u32 = 1;
/// The length of the file, in all versions.
const BYTES: usize = 64;
/// The position of the bytes that the CRC covers.
const BODY_AT: usize = 12;

/// The least extent of a journal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EndMark {
    /// The sequence of the newest file; 0 in a new journal.
    pub file: u64,
    /// Set when the file is closed: its last group, without a seal. A lost seal loses no record.
    pub last_group: Option<u64>,
}

/// The content of the file `end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoredMark {
    /// The file is missing, or shorter than a mark.
    Missing,
    /// The checksum is wrong.
    Torn,
    Valid(EndMark),
}

/// What is known about the end of the newest file that exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectedEnd {
    Unknown,
    /// The file was closed after this group.
    Group(u64),
    /// The file was never truncated.
    FullLength,
}

impl EndMark {
    pub fn encode(self) -> Vec<u8> {
        let mut body = VERSION.to_le_bytes().to_vec();
        body.extend_from_slice(&self.file.to_le_bytes());
        body.push(u8::from(self.last_group.is_some()));
        body.extend_from_slice(&self.last_group.unwrap_or(0).to_le_bytes());
        body.resize(BYTES - BODY_AT, 0);
        [&MAGIC[..], &crc32c(&body).to_le_bytes(), &body].concat()
    }

    /// Replaces the mark in `dir` without a sync. The write needs no space.
    pub fn write(self, disk: &dyn Disk, dir: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = disk.open(&dir.join(FILE), OpenMode::READ_WRITE)?;
        file.write_all_at(&[IoSlice::new(&self.encode())], 0)?;
        Ok(file)
    }

    /// Makes this the durable mark in `dir`, whose file has the content `stored`.
    pub fn replace(self, disk: &dyn Disk, dir: &Path, stored: StoredMark) -> io::Result<()> {
        if stored == StoredMark::Missing {
            return disk.write_atomically(&dir.join(FILE), &self.encode());
        }

        self.write(disk, dir)?.sync_data()?;
        // A crash can have interrupted the creation of the file before this sync.
        disk.sync_dir(dir)
    }
}

impl StoredMark {
    /// Reads the mark in `dir`.
    pub fn read(disk: &dyn Disk, dir: &Path) -> Result<Self, JournalOpenError> {
        let path = dir.join(FILE);
        if !disk.exists(&path) {
            return Ok(Self::Missing);
        }

        let mut bytes = [0; BYTES];
        let read = disk.open(&path, OpenMode::READ).and_then(|file| file.read_at(&mut bytes, 0));
        match read {
            Ok(BYTES) => {
                Self::decode(&bytes).map_err(|format| JournalOpenError::Version { path, format })
            }
            Ok(_) => Ok(Self::Missing),
            Err(error) => Err(JournalOpenError::Io { path, error }),
        }
    }

    fn decode(bytes: &[u8; BYTES]) -> Result<Self, NewerFormat> {
        let mut fields = FieldReader(bytes);
        if fields.bytes() != Some(MAGIC) || fields.u32() != Some(crc32c(fields.0)) {
            return Ok(Self::Torn);
        }
        if let Some(found) = fields.u32().filter(|version| *version > VERSION) {
            return Err(NewerFormat { format: "the journal", found, supported: VERSION });
        }

        let mut read_mark = || {
            let file = fields.u64()?;
            let is_closed = fields.u8()? != 0;
            let last_group = fields.u64()?;
            Some(EndMark { file, last_group: is_closed.then_some(last_group) })
        };
        Ok(read_mark().map_or(Self::Torn, Self::Valid))
    }

    /// The sequence up to which files must exist, if `newest` is the newest one that does.
    pub fn last_file(self, newest: &FileHeader) -> u64 {
        match self {
            Self::Valid(mark) => mark.file.max(newest.sequence),
            // A copy that lacks the mark can lack the file that it names.
            Self::Missing if newest.format() >= JournalFormat::V5 => newest.sequence + 1,
            Self::Missing | Self::Torn => newest.sequence,
        }
    }

    /// Why the files after the newest one, up to [`Self::last_file`], count as missing.
    pub fn missing_file_reason(self) -> &'static str {
        match self {
            Self::Missing => {
                "the file `end` is missing, so the newest file can be missing too; if this directory is a copy, \
                 copy it again from the stopped node"
            }
            Self::Torn | Self::Valid(_) => {
                "the newest file is missing; if this directory is a copy, copy it again from the stopped node"
            }
        }
    }

    pub fn expected_end(self, newest: &FileHeader) -> ExpectedEnd {
        let Self::Valid(mark) = self else { return ExpectedEnd::Unknown };
        match mark.last_group {
            // The mark does not say any more whether a recovery has truncated this file.
            _ if mark.file > newest.sequence => ExpectedEnd::Unknown,
            Some(group) if mark.file == newest.sequence => ExpectedEnd::Group(group),
            _ if newest.format() >= JournalFormat::V5 => ExpectedEnd::FullLength,
            // Earlier releases truncate without a change of the mark.
            _ => ExpectedEnd::Unknown,
        }
    }
}

impl ExpectedEnd {
    /// Whether groups can be lost if group `number`, at `position`, is the first invalid one of the file.
    pub fn is_missed(
        self,
        reader: &mut FileReader,
        position: u32,
        number: u64,
    ) -> io::Result<bool> {
        match self {
            Self::Unknown => Ok(false),
            Self::Group(last) => Ok(number <= last),
            Self::FullLength => reader.is_cut_at(position),
        }
    }
}
