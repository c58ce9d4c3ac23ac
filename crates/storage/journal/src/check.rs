//! Check of a running journal, and the replacement of damaged files.
//!
//! ```text
//! replace_through ─► new file ─► the owner flushes its logs ─► flush records are repeated ─► a header excludes the old files
//! ```
//!
//! **Invariant:** a check reads only durable groups, and its result counts only if the file was live until its end.

use std::io;
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use crate::file_header::{HEADER_BYTES, HeaderBlock, read_block};
use crate::files::LiveFile;
use crate::reader::{FileReader, read_first_block};
use crate::{Journal, JournalWriter};

/// The result of [`Journal::check_file`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalFileCheck {
    /// The bytes that were read.
    pub checked_bytes: u64,
    /// The file and its first damage, if a recovery would fail there.
    pub damage: Option<(PathBuf, String)>,
}

impl Journal {
    /// The sequences of the files that a recovery would read now.
    #[must_use]
    pub fn recovered_files(&self) -> Vec<u64> {
        self.shared.recovered.lock().iter().map(|file| file.sequence).collect()
    }

    /// Reads one of [`Self::recovered_files`] from the device. Blocks.
    #[must_use]
    pub fn check_file(&self, sequence: u64) -> JournalFileCheck {
        // Read first: all groups up to this one are in the files of the list.
        let last_durable = self.shared.last_durable_group.load(Ordering::Acquire);
        let files = self.shared.recovered.lock().clone();
        let mut from_here = files.iter().skip_while(|file| file.sequence != sequence);
        let mut check = JournalFileCheck::default();
        let Some(file) = from_here.next() else { return check };
        let last_group = from_here.next().map_or(last_durable, |next| next.previous_last_group);

        // An error of one read does not prove damage.
        let mut read = || self.read_groups(file, last_group, &mut check.checked_bytes);
        let error = read().or_else(|_| read()).err();

        // A file that was recycled during the read looks damaged, but no recovery needs it.
        let is_live = self.recovered_files().contains(&sequence);
        if is_live && let Some(error) = error {
            check.damage = Some((file.path.clone(), error.to_string()));
        }
        check
    }

    /// Verifies the header of a file and its groups up to `last_group`, and adds the size of the groups to `bytes`.
    fn read_groups(&self, file: &LiveFile, last_group: u64, bytes: &mut u64) -> io::Result<()> {
        let disk = &*self.shared.disk;
        let HeaderBlock::Valid(header) = read_block(&read_first_block(disk, &file.path)?) else {
            return Err(io::Error::other("its header is invalid"));
        };

        let mut reader = FileReader::open(disk, &file.path, header)?;
        let mut position = HEADER_BYTES;
        for number in header.first_group..=last_group {
            let invalid = || io::Error::other(format!("the group at byte {position} is invalid"));
            let group = reader.group(position, number)?.ok_or_else(invalid)?;
            position += group.header.padded();
            *bytes += u64::from(group.header.padded());
        }
        Ok(())
    }

    /// Requests that no recovery needs the files up to `sequence`, and returns whether that is so. Until then, the
    /// caller flushes the logs and repeats the call.
    pub fn replace_through(&self, sequence: u64) -> bool {
        self.shared.replaced_through.fetch_max(sequence, Ordering::Relaxed);
        if let Some(writer) = &self.shared.queue.lock().writer_waker {
            writer.wake_by_ref();
        }
        self.recovered_files().first().is_none_or(|oldest| *oldest > sequence)
    }
}

impl JournalWriter {
    /// Whether the oldest live file must be retired, although the journal may have space.
    pub(crate) fn replaces_oldest_file(&self) -> bool {
        let damaged_through = self.shared.replaced_through.load(Ordering::Relaxed);
        self.has_live_file_through(damaged_through.max(self.files.discarded_through))
    }

    fn has_live_file_through(&self, sequence: u64) -> bool {
        self.files.live.front().is_some_and(|oldest| oldest.sequence <= sequence)
    }

    /// Whether the replacement of damaged files or an erasure needs a new file.
    pub(crate) fn replacement_needs_file(&self) -> bool {
        let damaged_through = self.shared.replaced_through.load(Ordering::Relaxed);
        self.needs_file_to_replace(damaged_through) || self.erasure_needs_file()
    }

    /// Whether the files up to `through` need a new one: in place of the current file, or for the header that excludes them.
    pub(crate) fn needs_file_to_replace(&self, through: u64) -> bool {
        if through == 0 {
            return false;
        }
        if self.has_live_file_through(through) {
            return self.files.current.as_ref().is_none_or(|current| current.sequence <= through);
        }
        self.shared.recovered.lock().front().is_some_and(|oldest| oldest.sequence <= through)
    }
}
