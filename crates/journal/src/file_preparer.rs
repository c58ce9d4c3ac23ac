//! File preparation: fills new journal files with zeros and syncs them before use, so that later
//! syncs write only data. A background thread prepares the next file in advance.

use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use chronik_env::{Disk, OpenMode};
use parking_lot::{Condvar, Mutex};

use crate::direct_io::DirectIo;
use crate::files::SMALL_FILE_BYTES;
use crate::writer_error::WriterError;

/// The zeros of one write to a file that is needed soon.
static ZEROS: [u8; 1 << 20] = [0; 1 << 20];
/// The size of other writes. Small, because a group commit waits for them.
const SMALL_WRITE_BYTES: u32 = 64 << 10;
/// Bytes of zeros between two syncs, so that a group commit does not have to sync many.
const SYNC_BYTES: u32 = 4 << 20;
/// The space that a large file leaves free.
const SPARE_BYTES: u64 = 1 << 20;

/// A journal file that can be overwritten.
#[derive(Clone, Debug)]
pub struct FreeFile {
    pub path: PathBuf,
    pub bytes: u32,
}

/// Creates a zero-filled file and syncs its directory entry.
pub fn create_file(
    disk: &dyn Disk,
    direct_io: &mut DirectIo,
    path: &Path,
    bytes: u32,
    is_urgent: impl Fn() -> bool,
) -> Result<FreeFile, WriterError> {
    // The attempt would take the last bytes of the disk from the small files of a start.
    let dir = path.parent().unwrap_or(Path::new("."));
    let needed = u64::from(bytes) + SPARE_BYTES;
    if bytes > SMALL_FILE_BYTES && disk.free_bytes(dir).is_ok_and(|free| free < needed) {
        return Err(WriterError::DiskFull);
    }

    let result = fill(disk, direct_io, path, bytes, is_urgent);
    if result.is_err() {
        // If this fails as well, the next start removes the incomplete file.
        let _ = disk.remove_file(path);
    }
    result
}

fn fill(
    disk: &dyn Disk,
    direct_io: &mut DirectIo,
    path: &Path,
    bytes: u32,
    is_urgent: impl Fn() -> bool,
) -> Result<FreeFile, WriterError> {
    let opened = disk.open(path, OpenMode::CREATE).and_then(|_| direct_io.open(path));
    let mut file = opened.map_err(|error| WriterError::write(path, 0, error))?;
    let mut position = 0;
    while position < bytes {
        let step = if is_urgent() { ZEROS.len() as u32 } else { SMALL_WRITE_BYTES };
        let len = (step - position % step).min(bytes - position);
        let zeros = ZEROS.get(..len as usize).unwrap_or(&ZEROS);
        let written = direct_io.write(&mut file, path, &[IoSlice::new(zeros)], position.into());
        written.map_err(|error| WriterError::write(path, position.into(), error))?;
        position += len;
        if position == bytes || position.is_multiple_of(SYNC_BYTES) {
            file.sync_data().map_err(|error| WriterError::sync(path, error))?;
        }
    }
    // Best effort: cached pages would only slow down direct writes.
    let _ = file.drop_cache();
    let dir = path.parent().unwrap_or(Path::new("."));
    disk.sync_dir(dir).map_err(|error| WriterError::sync(dir, error))?;
    Ok(FreeFile { path: path.to_path_buf(), bytes })
}

#[derive(Default)]
struct PreparerState {
    /// Whether a thread runs [`FilePreparer::run`].
    enabled: bool,
    requested: Option<FreeFile>,
    in_progress: bool,
    result: Option<Result<FreeFile, WriterError>>,
    stopped: bool,
}

/// Prepares at most one file at a time.
#[derive(Default)]
pub struct FilePreparer {
    state: Mutex<PreparerState>,
    changed: Condvar,
    is_urgent: AtomicBool,
}

impl FilePreparer {
    /// Requests a file. Does nothing if no thread runs, or if the result of an earlier request has
    /// not been taken.
    pub fn request(&self, file: impl FnOnce() -> FreeFile) {
        let mut state = self.state.lock();
        let is_free = state.requested.is_none() && !state.in_progress && state.result.is_none();
        if state.enabled && is_free {
            state.requested = Some(file());
            self.is_urgent.store(false, Ordering::Relaxed);
            self.changed.notify_all();
        }
    }

    /// Prepares the rest of the requested file as fast as possible, although this delays group commits.
    pub fn set_urgent(&self) {
        self.is_urgent.store(true, Ordering::Relaxed);
    }

    /// Waits for the requested file; `None` if there is no request.
    pub fn take(&self) -> Option<Result<FreeFile, WriterError>> {
        self.set_urgent();
        let mut state = self.state.lock();
        while state.enabled && (state.in_progress || state.requested.is_some()) {
            self.changed.wait(&mut state);
        }
        state.result.take()
    }

    /// Accepts requests from now on; the caller then starts a thread with [`FilePreparer::run`].
    #[cfg_attr(chronik_sim, expect(dead_code, reason = "a simulation has no threads"))]
    pub fn enable(&self) {
        self.state.lock().enabled = true;
    }

    /// Prepares requested files until [`FilePreparer::stop`].
    #[cfg_attr(chronik_sim, expect(dead_code, reason = "a simulation has no threads"))]
    pub fn run(&self, disk: &dyn Disk, mut direct_io: DirectIo) {
        let mut state = self.state.lock();
        while !state.stopped {
            match state.requested.take() {
                None => self.changed.wait(&mut state),
                Some(file) => {
                    state.in_progress = true;
                    drop(state);
                    let is_urgent = || self.is_urgent.load(Ordering::Relaxed);
                    let result =
                        create_file(disk, &mut direct_io, &file.path, file.bytes, is_urgent);
                    state = self.state.lock();
                    state.in_progress = false;
                    state.result = Some(result);
                    self.changed.notify_all();
                }
            }
        }
        state.enabled = false;
        self.changed.notify_all();
    }

    /// Ends [`FilePreparer::run`].
    pub fn stop(&self) {
        self.state.lock().stopped = true;
        self.changed.notify_all();
    }
}
