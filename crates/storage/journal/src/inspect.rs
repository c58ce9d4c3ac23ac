//! Operator tools for a stopped journal: listing its content.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use chronik_env::Disk;

use crate::directory;
use crate::end_mark::{ExpectedEnd, StoredMark};
use crate::entry::Entry;
use crate::file_header::{FileHeader, HEADER_BYTES, HeaderBlock};
use crate::reader::{FileReader, LocatedEntry};
use crate::{JournalOpenError, JournalRecord};

/// One item of a listing, in the order of file names and positions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InspectItem {
    /// A file.
    File {
        /// The path of the file.
        path: PathBuf,
        /// Length in bytes.
        bytes: u32,
        /// Description of its header.
        header: String,
    },
    /// A valid group in the file.
    Group {
        /// The number of the group.
        number: u64,
        /// Position in the file, in bytes.
        position: u32,
        /// Bytes with padding.
        bytes: u32,
        /// The number of groups before it that it does not prove to be durable.
        in_flight: u32,
        /// One line per entry.
        entries: Vec<String>,
    },
    /// No valid group is at `position`, although one with a higher number is at `later`.
    Gap {
        /// Position in the file, in bytes.
        position: u32,
        /// The position of the later group.
        later: u32,
    },
    /// The group at `position` is torn. Recovery discards it and those that were in flight after it.
    Torn {
        /// Position in the file, in bytes.
        position: u32,
        /// The position of the first later group.
        later: u32,
    },
    /// The end of the valid groups of the file.
    End {
        /// Position in the file, in bytes.
        position: u32,
    },
    /// The valid groups of the newest file end too early.
    EarlyEnd {
        /// Position in the file, in bytes.
        position: u32,
    },
    /// The newest file can be missing.
    MissingFile {
        /// The evidence, and the remedy.
        reason: &'static str,
    },
}

impl fmt::Display for InspectItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, bytes, header } => {
                write!(f, "{} ({bytes} bytes): {header}", path.display())
            }
            Self::Group { number, position, bytes, entries, .. } => {
                write!(f, "  {position:>10} group {number}, {bytes} bytes")?;
                entries.iter().try_for_each(|entry| write!(f, "\n             {entry}"))
            }
            Self::Gap { position, later } => {
                write!(f, "  {position:>10} DAMAGED: the next valid group is at {later}")
            }
            Self::Torn { position, later } => {
                write!(
                    f,
                    "  {position:>10} end: a torn group; those in flight after it, from {later} on, are discarded"
                )
            }
            Self::End { position } => write!(f, "  {position:>10} end"),
            Self::EarlyEnd { position } => {
                write!(
                    f,
                    "  {position:>10} DAMAGED: the file is shortened or outdated, or its end is damaged"
                )
            }
            Self::MissingFile { reason } => write!(f, "DAMAGED: {reason}"),
        }
    }
}

/// Passes everything in the journal's directory to `visit`, file by file. Changes nothing, and
/// accepts the files of any cluster and node. For `durable_group`, see
/// [`JournalOptions::durable_group`](crate::JournalOptions::durable_group).
///
/// # Errors
///
/// When a read fails.
pub fn inspect(
    disk: &dyn Disk,
    dir: &Path,
    durable_group: u64,
    visit: &mut dyn FnMut(InspectItem),
) -> Result<(), JournalOpenError> {
    let mark = StoredMark::read(disk, dir)?;
    let slots = directory::read_slots(disk, dir)?;
    let headers = slots.iter().filter_map(|slot| match slot.block {
        HeaderBlock::Valid(header) => Some(header),
        _ => None,
    });
    let newest = headers.max_by_key(|header| header.sequence);

    for slot in slots {
        let header = match slot.block {
            HeaderBlock::Unused => "unused".to_owned(),
            HeaderBlock::Damaged => "DAMAGED: neither copy of the header is readable".to_owned(),
            HeaderBlock::Newer(version) => directory::newer_format(version).to_string(),
            HeaderBlock::Valid(header) => describe(&header),
        };
        visit(InspectItem::File { path: slot.path.clone(), bytes: slot.bytes, header });
        if let HeaderBlock::Valid(header) = slot.block {
            let is_newest = newest == Some(header);
            let end = if is_newest { mark.expected_end(&header) } else { ExpectedEnd::Unknown };
            let least_group = if is_newest { durable_group } else { 0 };
            inspect_groups(disk, &slot.path, header, end, least_group, visit)
                .map_err(|error| JournalOpenError::Io { path: slot.path.clone(), error })?;
        }
    }

    if newest.is_some_and(|newest| mark.last_file(&newest) > newest.sequence) {
        visit(InspectItem::MissingFile { reason: mark.missing_file_reason() });
    }
    Ok(())
}

/// The number of the last readable group of the journal in `dir`; 0 if it has none. Changes nothing.
///
/// # Errors
///
/// When a read fails.
pub fn last_group(disk: &dyn Disk, dir: &Path) -> Result<u64, JournalOpenError> {
    let slots = directory::read_slots(disk, dir)?;
    let files = slots.into_iter().filter_map(|slot| match slot.block {
        HeaderBlock::Valid(header) => Some((slot.path, header)),
        _ => None,
    });
    let Some((path, header)) = files.max_by_key(|(_, header)| header.sequence) else {
        return Ok(0);
    };

    let mut last = header.previous_last_group;
    let mut visit = |item| {
        if let InspectItem::Group { number, .. } = item {
            last = number;
        }
    };
    inspect_groups(disk, &path, header, ExpectedEnd::Unknown, 0, &mut visit)
        .map_err(|error| JournalOpenError::Io { path, error })?;
    Ok(last)
}

fn describe(header: &FileHeader) -> String {
    let FileHeader { sequence, first_group, previous_last_group, oldest_live, .. } = header;
    format!(
        "file {sequence}, first group {first_group}, last group of the previous file {previous_last_group}, \
         oldest live file {oldest_live}, node {}, cluster {}, directory {}, format {}",
        header.node_id, header.cluster_id, header.directory_id.0, header.version,
    )
}

fn inspect_groups(
    disk: &dyn Disk,
    path: &Path,
    header: FileHeader,
    expected_end: ExpectedEnd,
    durable_group: u64,
    visit: &mut dyn FnMut(InspectItem),
) -> io::Result<()> {
    let mut reader = FileReader::open(disk, path, header)?;
    let (mut position, mut number) = (HEADER_BYTES, header.first_group);
    let mut last_group = header.previous_last_group;
    loop {
        if let Some(group) = reader.group(position, number)? {
            let entries = group.entries.iter().map(describe_entry).collect();
            let (bytes, in_flight) = (group.header.padded(), group.header.in_flight);
            visit(InspectItem::Group { number, position, bytes, in_flight, entries });
            last_group = number;
            (position, number) = (position + bytes, number + 1);
            continue;
        }
        match reader.find_later_group(position, number.saturating_sub(1))? {
            Some((later, group)) if reader.was_durable(position, number)? => {
                visit(InspectItem::Gap { position, later });
                (position, number) = (later, group);
            }
            _ if last_group < durable_group
                || expected_end.is_missed(&mut reader, position, number)? =>
            {
                visit(InspectItem::EarlyEnd { position });
                return Ok(());
            }
            later => {
                visit(later.map_or(InspectItem::End { position }, |(later, _)| {
                    InspectItem::Torn { position, later }
                }));
                return Ok(());
            }
        }
    }
}

fn describe_entry(located: &LocatedEntry) -> String {
    let bytes = located.payload.len();
    match &located.entry {
        Entry::Mapping { log, partition } => format!("log {log} is {partition}"),
        Entry::Append { log, base_offset, last_offset, epoch, is_compressed, .. } => {
            let form = if *is_compressed { ", compressed" } else { "" };
            format!(
                "log {log} append {base_offset}..={last_offset} epoch {epoch}, {bytes} bytes{form}"
            )
        }
        Entry::Record { log, record } => match record {
            JournalRecord::Append { .. } | JournalRecord::Drop => format!("log {log} drop"),
            JournalRecord::TruncateTo { end } => format!("log {log} truncate to {end}"),
            JournalRecord::ResetTo { start, epoch, purged } => {
                format!("log {log} reset to {start} epoch {epoch}, purged up to {}", purged.end)
            }
            JournalRecord::StartOffset { start } => format!("log {log} start offset {start}"),
            JournalRecord::EpochStart { epoch, start } => {
                format!("log {log} epoch {epoch} starts at {start}")
            }
            JournalRecord::HighWatermark { offset } => format!("log {log} high watermark {offset}"),
            JournalRecord::Flushed(flushed) => format!(
                "log {log} flushed {}..{} up to {}, high watermark {}, compacted up to {}, purged up to {}",
                flushed.start,
                flushed.end,
                flushed.lsn,
                flushed.high_watermark,
                flushed.compacted_end,
                flushed.purged.end
            ),
        },
        Entry::Vote { .. } => format!("vote, {bytes} bytes"),
        Entry::Seal => "seal".to_owned(),
    }
}
