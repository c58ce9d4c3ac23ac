//! Journal files: the live files, the free files, and the file that is being written.
//!
//! ```text
//! created ─► free ─► current ─► live (closed) ─► retired ─► free
//!                                                  after a durable header names a newer
//!                                                  file as the oldest live one
//! ```
//!
//! # Invariants
//!
//! - Live files have consecutive sequences; the current file, if any, is the last.
//! - A file becomes free, or is discarded, only after a header with a higher `oldest_live` has been synced.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_env::{Disk, Rng};
use parking_lot::Mutex;

use crate::JournalOptions;
use crate::direct_io::{DirectIo, FileHandle};
use crate::end_mark::EndMark;
use crate::file_header::{FileHeader, GROUPS_IN_FLIGHT_MAX, HEADER_BYTES, VERSION};
use crate::file_preparer::{FilePreparer, FreeFile, NextWrite, create_file};
use crate::group::Group;
use crate::writer_error::WriterError;

/// Suffix of journal files, which are named `<slot>.journal`.
pub const SUFFIX: &str = ".journal";

/// The size of a new file if the disk has no space for a whole one. The deletions that free space need the journal.
pub const SMALL_FILE_BYTES: u32 = 256 << 10;

/// A file that recovery must read.
#[derive(Clone, Debug)]
pub struct LiveFile {
    pub sequence: u64,
    /// The number of the last group before this file.
    pub previous_last_group: u64,
    pub path: PathBuf,
    pub bytes: u32,
}

/// The file that is being written.
pub struct CurrentFile {
    /// The handles that no group has. Their number limits the groups in flight.
    pub handles: Vec<FileHandle>,
    pub sequence: u64,
    pub salt: u64,
    /// The position of the next group.
    pub position: u32,
    pub bytes: u32,
}

/// The files that recovery found, from which the writer continues.
#[derive(Default)]
pub struct RecoveredFiles {
    pub live: VecDeque<LiveFile>,
    pub free: Vec<FreeFile>,
    pub next_slot: u64,
    pub next_sequence: u64,
    pub last_group: u64,
    pub next_group: u64,
}

pub struct JournalFiles {
    disk: Arc<dyn Disk>,
    rng: Rng,
    options: JournalOptions,
    pub direct_io: DirectIo,
    pub preparer: Arc<FilePreparer>,
    pub live: VecDeque<LiveFile>,
    /// The live files according to the last durable header, which also has those that were retired since.
    pub recovered: Arc<Mutex<VecDeque<LiveFile>>>,
    retired: Vec<LiveFile>,
    free: Vec<FreeFile>,
    /// Whether the first free file can have a part of the next header.
    has_unfinished_header: bool,
    /// Whether a file that is not discarded can contain a batch.
    pub has_batches: bool,
    /// The files up to this sequence are discarded instead of recycled; 0 for none.
    pub discarded_through: u64,
    /// Those that no recovery needs any more.
    pub discarded: Vec<PathBuf>,
    next_slot: u64,
    next_sequence: u64,
    pub current: Option<CurrentFile>,
    /// The number of the last group that was begun.
    pub last_group: u64,
    pub next_group: u64,
    /// Files started, new and recycled.
    pub begun: u64,
    /// Files recycled.
    pub recycled: u64,
}

impl JournalFiles {
    pub fn new(
        disk: Arc<dyn Disk>,
        rng: Rng,
        options: JournalOptions,
        recovered: RecoveredFiles,
    ) -> Self {
        let mut files = Self {
            direct_io: DirectIo::new(Arc::clone(&disk), options.direct),
            disk,
            rng,
            options,
            preparer: Arc::default(),
            recovered: Arc::new(Mutex::new(recovered.live.clone())),
            has_batches: !recovered.live.is_empty(),
            live: recovered.live,
            retired: Vec::new(),
            free: recovered.free,
            has_unfinished_header: false,
            discarded_through: 0,
            discarded: Vec::new(),
            next_slot: recovered.next_slot,
            next_sequence: recovered.next_sequence,
            current: None,
            last_group: recovered.last_group,
            next_group: recovered.next_group,
            begun: 0,
            recycled: 0,
        };
        files.remove_surplus();
        files
    }

    /// Bytes of live files in use; closed files count with their full length.
    pub fn used_bytes(&self) -> u64 {
        let live: u64 = self.live.iter().map(|file| u64::from(file.bytes)).sum();
        live - u64::from(self.free_bytes())
    }

    /// Bytes left in the current file.
    pub fn free_bytes(&self) -> u32 {
        self.current.as_ref().map_or(0, |current| current.bytes - current.position)
    }

    /// Whether `file` is the current file.
    pub fn is_current(&self, file: u64) -> bool {
        self.current.as_ref().is_some_and(|current| current.sequence == file)
    }

    /// Removes the oldest file, which recovery no longer needs, from the live files.
    pub fn retire_oldest(&mut self) {
        self.retired.extend(self.live.pop_front());
    }

    /// Requests a new file from the background thread, unless a free file exists.
    pub fn prepare_next(&mut self) {
        if self.free.is_empty() {
            self.request_file();
        }
    }

    fn request_file(&mut self) {
        if self.preparer.request(self.new_file()) {
            self.next_slot += 1;
        }
    }

    /// Has the next file prepared now, however little of the current one is used.
    pub fn hurry_next(&mut self) {
        self.prepare_next();
        self.preparer.hurry();
    }

    /// Whether the next file can begin without a wait for its zeros.
    pub fn is_next_ready(&self) -> bool {
        !self.free.is_empty() || self.preparer.is_ready()
    }

    /// Gives up the recycling of all present files, as soon as a new one is ready. Returns whether it has done so.
    pub fn discard_all_when_prepared(&mut self) -> bool {
        self.request_file();
        self.preparer.hurry();
        if !self.preparer.is_ready() || self.has_unfinished_header {
            return false;
        }

        self.discarded.extend(self.free.drain(..).map(|file| file.path));
        self.discarded_through = self.next_sequence - 1;
        true
    }

    /// Whether a recovery would still read a file that is to be discarded.
    pub fn recovers_discarded_file(&self) -> bool {
        let recovered = self.recovered.lock();
        recovered.front().is_some_and(|oldest| oldest.sequence <= self.discarded_through)
    }

    /// Name and size of the next file to create. The first files are small, so that a new journal
    /// starts fast.
    fn new_file(&self) -> FreeFile {
        let size = (0..self.next_slot.min(16))
            .try_fold(self.options.first_file_bytes, |bytes, _| bytes.checked_mul(4));
        FreeFile {
            path: self.options.dir.join(format!("{:010}{SUFFIX}", self.next_slot)),
            bytes: size.unwrap_or(u32::MAX).min(self.options.file_bytes),
        }
    }

    /// A file of at least `bytes_min`: recycled, prepared in advance, or created now.
    fn acquire_file(&mut self, bytes_min: u32) -> Result<FreeFile, WriterError> {
        if let Some(index) = self.free.iter().position(|file| file.bytes >= bytes_min) {
            let file = self.free.remove(index);
            // Smaller files are used only once.
            self.recycled += u64::from(file.bytes >= self.options.file_bytes);
            return Ok(file);
        }
        match self.preparer.take() {
            Some(Ok(file)) if file.bytes >= bytes_min => return Ok(file),
            Some(Ok(small)) => self.free.push(small),
            Some(Err(WriterError::Failed(error))) => return Err(WriterError::Failed(error)),
            // Retried below, where the writer can wait for space.
            Some(Err(WriterError::DiskFull)) | None => {}
        }
        let FreeFile { path, bytes } = self.new_file();
        let mut create = |bytes: u32| {
            create_file(
                self.disk.as_ref(),
                &mut self.direct_io,
                &path,
                bytes.max(bytes_min),
                |_| NextWrite::Large,
            )
        };
        let file = match create(bytes) {
            Err(WriterError::DiskFull) if bytes > SMALL_FILE_BYTES => create(SMALL_FILE_BYTES),
            created => created,
        }?;
        self.next_slot += 1;
        Ok(file)
    }

    /// Closes the current file and starts the next one, with space for a group of `bytes_min`.
    /// Changes nothing if the disk is full. No group must be in flight.
    pub fn start_next(&mut self, bytes_min: u32, next_log: u64) -> Result<(), WriterError> {
        // A file in a bare mount point would be missing at the next start.
        if let Some(last) = self.live.back().filter(|last| !self.disk.exists(&last.path)) {
            let error = io::Error::other("it has disappeared; was the disk unmounted?");
            return Err(WriterError::write(&last.path, 0, error));
        }
        let FreeFile { path, bytes } = self.acquire_file(bytes_min.saturating_add(HEADER_BYTES))?;
        let sequence = self.next_sequence;
        let header = FileHeader {
            version: VERSION,
            cluster_id: self.options.cluster_id,
            directory_id: self.options.directory_id,
            node_id: self.options.node_id,
            sequence,
            salt: self.rng.u64(),
            first_group: self.next_group,
            previous_last_group: self.last_group,
            oldest_live: self.live.front().map_or(sequence, |file| file.sequence),
            next_log,
            file_bytes: bytes,
        };
        let handles = match self.write_header(&path, &header, GROUPS_IN_FLIGHT_MAX) {
            Ok(handles) => handles,
            Err(error) => {
                let error = WriterError::write(&path, 0, error);
                // The retry must use this file: a part of the header may have reached the disk.
                self.free.insert(0, FreeFile { path, bytes });
                self.has_unfinished_header = true;
                return Err(error);
            }
        };
        if let Some(first) = handles.first() {
            first.file.sync_data().map_err(|error| WriterError::sync(&path, error))?;
        }
        self.has_unfinished_header = false;
        let mark = EndMark { file: sequence, last_group: None };
        if let Err(error) = mark.write(self.disk.as_ref(), &self.options.dir) {
            warn_of_outdated_mark(&error);
        }

        // The batches so far are all in discarded files.
        self.has_batches &= sequence > self.discarded_through + 1;
        self.next_sequence += 1;
        self.begun += 1;
        self.live.push_back(LiveFile {
            sequence,
            previous_last_group: self.last_group,
            path,
            bytes,
        });
        let (salt, position) = (header.salt, HEADER_BYTES);
        self.current = Some(CurrentFile { handles, sequence, salt, position, bytes });
        // The header that is now durable excludes the retired files from recovery.
        self.recovered.lock().clone_from(&self.live);
        for LiveFile { sequence, path, bytes, .. } in self.retired.drain(..) {
            if sequence <= self.discarded_through {
                self.discarded.push(path);
            } else {
                self.free.push(FreeFile { path, bytes });
            }
        }
        self.remove_surplus();
        self.prepare_next();
        Ok(())
    }

    /// Closes the end mark, when the seal is durable as the last group.
    pub fn close_end_mark(&self) {
        let Some(current) = &self.current else { return };
        let mark = EndMark { file: current.sequence, last_group: Some(self.last_group - 1) };
        let written = mark.write(self.disk.as_ref(), &self.options.dir);
        if let Err(error) = written.and_then(|file| file.sync_data()) {
            warn_of_outdated_mark(&error);
        }
    }

    /// Opens `count` handles of the file, and writes its header through the first one.
    fn write_header(
        &mut self,
        path: &Path,
        header: &FileHeader,
        count: usize,
    ) -> io::Result<Vec<FileHandle>> {
        let mut file = self.direct_io.open(path)?;
        self.direct_io.write(&mut file, path, &[IoSlice::new(&header.encode())], 0)?;
        let mut handles = Vec::with_capacity(count);
        loop {
            let (direct_io, shared) = (self.direct_io.clone(), Arc::clone(&file));
            handles.push(FileHandle { direct_io, file: shared, path: path.to_owned() });
            if handles.len() >= count {
                return Ok(handles);
            }
            if !crate::mutations::share_file_handle() {
                file = self.direct_io.open(path)?;
            }
        }
    }

    /// Removes free files that cannot be recycled or exceed `max_bytes`.
    fn remove_surplus(&mut self) {
        let live: u64 = self.live.iter().map(|file| u64::from(file.bytes)).sum();
        let mut kept = live;
        let (options, disk) = (&self.options, &self.disk);
        self.free.retain(|file| {
            let fits = kept.saturating_add(file.bytes.into()) <= options.max_bytes;
            let keep = options.recycle && file.bytes == options.file_bytes && fits;
            if keep {
                kept += u64::from(file.bytes);
            } else if let Err(error) = disk.remove_file(&file.path) {
                let path = file.path.display();
                tracing::warn!(%path, %error, "failed to remove an unused journal file");
            }
            keep
        });
    }

    /// Whether the current file permits a further group in flight.
    pub fn has_free_handle(&self) -> bool {
        self.current.as_ref().is_some_and(|current| !current.handles.is_empty())
    }

    /// Assigns its space and a handle to the next group.
    pub fn allocate(&mut self, group: &Group) -> Option<FileHandle> {
        let current = self.current.as_mut()?;
        current.position += group.padded;
        self.preparer.follow_journal(current.position, current.bytes);
        self.last_group = group.number;
        self.next_group = group.number + 1;
        current.handles.pop()
    }

    /// Takes back the handle of a durable group.
    pub fn release(&mut self, handle: FileHandle) {
        self.direct_io.enabled &= handle.direct_io.enabled;
        if let Some(current) = &mut self.current {
            current.handles.push(handle);
        }
    }
}

/// The earlier mark is still true, so the journal continues.
fn warn_of_outdated_mark(error: &io::Error) {
    tracing::warn!(%error, "failed to write the file `end` of the journal; an incomplete copy can go unnoticed");
}
