//! File reader: reads the groups of one journal file in large direct reads.
//!
//! The reads bypass the page cache, which may contain data that a failed sync lost.

mod salvage;

use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use chronik_env::{DIRECT_ALIGNMENT, Disk, DiskFile, OpenMode};

use crate::crc::{crc32c, salted};
use crate::entry::{self, Entry, Layout, Payload};
use crate::field_reader::FieldReader;
use crate::file_header::{FileHeader, HEADER_BYTES, JournalFormat};
use crate::frame::{BLOCK_BYTES, FRAME_BYTES, FrameHeader};

/// Bytes of one read.
const READ_BYTES: usize = 4 << 20;

/// An entry with its position in the file and its payload, if it has one.
pub struct LocatedEntry {
    pub position: u32,
    pub entry: Entry,
    /// Also empty if it is lost in a damaged group.
    pub payload: Bytes,
}

/// A valid group.
pub struct ReadGroup {
    pub header: FrameHeader,
    pub entries: Vec<LocatedEntry>,
    /// The bytes of the group, with padding.
    pub bytes: Bytes,
}

/// Opens a file so that reads come from the device.
pub fn open_uncached(disk: &dyn Disk, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
    if crate::mutations::trust_the_page_cache() {
        return disk.open(path, OpenMode::READ);
    }
    disk.open_uncached(path)
}

/// Reads `bytes` (whole blocks) into an aligned buffer, after a copy of `carried`.
fn read_aligned(
    file: &dyn DiskFile,
    carried: &[u8],
    position: u64,
    bytes: usize,
) -> io::Result<Bytes> {
    let total = carried.len() + bytes;
    let mut memory = vec![0; total + DIRECT_ALIGNMENT];
    let start = memory.as_ptr().align_offset(DIRECT_ALIGNMENT).min(DIRECT_ALIGNMENT);
    let mut filled = 0;
    if let Some(view) = memory.get_mut(start..start + total) {
        let (head, rest) = view.split_at_mut(carried.len());
        head.copy_from_slice(carried);
        filled = file.read_at(rest, position)?;
    }
    Ok(Bytes::from(memory).slice(start..start + carried.len() + filled))
}

/// Reads the first block of a file.
pub fn read_first_block(disk: &dyn Disk, path: &Path) -> io::Result<Bytes> {
    read_aligned(open_uncached(disk, path)?.as_ref(), &[], 0, HEADER_BYTES as usize)
}

/// Reader of one file.
pub struct FileReader {
    file: Arc<dyn DiskFile>,
    header: FileHeader,
    /// The end of the file, rounded down to whole blocks.
    end: u32,
    window: Bytes,
    /// The position of the window in the file.
    window_position: u32,
    pub bytes_read: u64,
}

impl FileReader {
    pub fn open(disk: &dyn Disk, path: &Path, header: FileHeader) -> io::Result<Self> {
        let file = open_uncached(disk, path)?;
        let len = u32::try_from(file.len()?).unwrap_or(u32::MAX).min(header.file_bytes);
        let end = len / BLOCK_BYTES * BLOCK_BYTES;
        let window_position = HEADER_BYTES;
        Ok(Self { file, header, end, window: Bytes::new(), window_position, bytes_read: 0 })
    }

    /// The `bytes` from `position` on, or fewer at the end of the file.
    fn view(&mut self, position: u32, bytes: u32) -> io::Result<Bytes> {
        let missing = |window: &Bytes, at: u32| {
            let have = (at as usize + window.len()).saturating_sub(position as usize);
            position < at || have < bytes as usize
        };
        if missing(&self.window, self.window_position) && position < self.end {
            // The part of this group that is already in the window is copied, not read again.
            let offset = (position as usize).checked_sub(self.window_position as usize);
            let carried = offset.and_then(|at| self.window.get(at..)).unwrap_or_default();
            let from = position as usize + carried.len();
            let needed = (bytes as usize).saturating_sub(carried.len()).max(READ_BYTES);
            let needed = needed.min((self.end as usize).saturating_sub(from));
            let window = read_aligned(self.file.as_ref(), carried, from as u64, needed)?;
            self.bytes_read += (window.len() - carried.len()) as u64;
            (self.window, self.window_position) = (window, position);
        }
        let at = (position as usize).saturating_sub(self.window_position as usize);
        let at = at.min(self.window.len());
        let end = (at + bytes as usize).min(self.window.len());
        Ok(self.window.slice(at..end))
    }

    /// Reads the group at `position`; `None` unless it is valid and has this number. A directory
    /// with a correct CRC and unknown entries is an error: it is neither torn nor damaged.
    pub fn group(&mut self, position: u32, number: u64) -> io::Result<Option<ReadGroup>> {
        let Some(header) =
            self.read_frame_header(position)?.filter(|header| header.group == number)
        else {
            return Ok(None);
        };
        if self.end - position < header.padded() {
            return Ok(None);
        }
        let bytes = self.view(position, header.padded())?;
        if bytes.len() < header.padded() as usize {
            return Ok(None);
        }
        let directory = bytes.get(FRAME_BYTES..FRAME_BYTES + header.directory_bytes as usize);
        let Some(directory) =
            directory.filter(|directory| salted(header.salt, directory) == header.directory_crc)
        else {
            return Ok(None);
        };
        let mut entries = self.decode_directory(&header, directory).ok_or_else(|| {
            let text = format!(
                "the group at position {position} was written by a newer version of Chronik; \
                 start that version again, see docs/upgrading.md"
            );
            io::Error::new(io::ErrorKind::Unsupported, text)
        })?;
        let is_whole = attach_payloads(&header, &bytes, &mut entries);
        Ok(is_whole.then_some(ReadGroup { header, entries, bytes }))
    }

    fn decode_directory(
        &self,
        header: &FrameHeader,
        directory: &[u8],
    ) -> Option<Vec<LocatedEntry>> {
        let layouts: &[Layout] = match self.header.format() {
            JournalFormat::V1 => &[Layout::Long, Layout::Short],
            _ => &[Layout::Long],
        };
        layouts.iter().find_map(|layout| read_entries(header, directory, *layout))
    }

    fn read_frame_header(&mut self, position: u32) -> io::Result<Option<FrameHeader>> {
        if position >= self.end {
            return Ok(None);
        }
        let block = self.view(position, BLOCK_BYTES)?;
        Ok(FrameHeader::decode(&block, self.header.salt, self.header.sequence, position))
    }

    /// Whether the file is shorter than its header says, and lacks a part of a group that can begin at `position`.
    pub fn is_cut_at(&mut self, position: u32) -> io::Result<bool> {
        let frame = self.read_frame_header(position)?;
        let group_bytes = frame.map_or(BLOCK_BYTES, |frame| frame.padded());
        let is_short = self.end < self.header.file_bytes;
        Ok(is_short && position.saturating_add(group_bytes) > self.end)
    }

    /// Searches after `position` for a group with a higher number; returns its position and number.
    pub fn find_later_group(
        &mut self,
        position: u32,
        number: u64,
    ) -> io::Result<Option<(u32, u64)>> {
        let found = self.find(position, |header| header.group > number)?;
        Ok(found.map(|header| (header.position, header.group)))
    }

    /// Whether a later group proves that group `number`, at `position`, was durable.
    pub fn was_durable(&mut self, position: u32, number: u64) -> io::Result<bool> {
        Ok(self.find(position, |header| header.follows_durable(number))?.is_some())
    }

    fn find(
        &mut self,
        after: u32,
        matches: impl Fn(&FrameHeader) -> bool,
    ) -> io::Result<Option<FrameHeader>> {
        let mut at = after.saturating_add(BLOCK_BYTES);
        while at < self.end {
            match self.read_frame_header(at)? {
                Some(header) if matches(&header) => return Ok(Some(header)),
                _ => at += BLOCK_BYTES,
            }
        }
        Ok(None)
    }
}

/// Decodes the directory of a group; `None` unless its entries and their payloads fill the group
/// exactly.
fn read_entries(
    header: &FrameHeader,
    directory: &[u8],
    layout: Layout,
) -> Option<Vec<LocatedEntry>> {
    let directory_end = FRAME_BYTES + directory.len();
    let mut fields = FieldReader(directory);
    let mut end = directory_end as u64;
    let mut entries = Vec::with_capacity(header.count as usize);
    for _ in 0..header.count {
        let position = header.position + u32::try_from(directory_end - fields.0.len()).ok()?;
        let entry = entry::read(&mut fields, layout)?;
        end += payload_of(&entry).map_or(0, |payload| u64::from(payload.bytes));
        entries.push(LocatedEntry { position, entry, payload: Bytes::new() });
    }
    (fields.0.is_empty() && end == u64::from(header.bytes)).then_some(entries)
}

/// Sets the payloads of the entries from [`read_entries`]. Returns whether all CRCs are correct.
fn attach_payloads(header: &FrameHeader, group: &Bytes, entries: &mut [LocatedEntry]) -> bool {
    let mut rest = group.slice(FRAME_BYTES + header.directory_bytes as usize..);
    entries.iter_mut().all(|located| {
        payload_of(&located.entry).is_none_or(|payload| {
            located.payload = rest.split_to(payload.bytes as usize);
            crc32c(&located.payload) == payload.crc
        })
    })
}

fn payload_of(entry: &Entry) -> Option<Payload> {
    match entry {
        Entry::Append { payload, .. } | Entry::Vote { payload } => Some(*payload),
        Entry::Mapping { .. } | Entry::Record { .. } | Entry::Seal => None,
    }
}
