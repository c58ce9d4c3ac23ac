//! File preparation: fills new journal files with zeros and syncs them before use, so that later
//! syncs write only data. A background thread prepares the next file in advance.
//!
//! A group commit waits for the zeros that are queued at the disk. So while the journal is written, the next file
//! grows in small steps, in proportion to the used part of the current file.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chronik_env::{Disk, OpenMode};
use parking_lot::{Condvar, Mutex};

use crate::BulkBudget;
use crate::direct_io::DirectIo;
use crate::files::SMALL_FILE_BYTES;
use crate::writer_error::WriterError;

/// The zeros of one write to a file that is needed soon.
static ZEROS: [u8; 1 << 20] = [0; 1 << 20];
/// The size of other writes. A group commit waits for one of them, but smaller ones would use up the operations
/// of a cloud volume.
const SMALL_WRITE_BYTES: u32 = 256 << 10;
/// After this time without a group, zeros delay no client, and are written without pauses.
const IDLE_TIME: Duration = Duration::from_millis(250);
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

/// How the preparation of a file continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextWrite {
    Small,
    Large,
    Cancel,
}

impl NextWrite {
    fn bytes(self) -> Option<u32> {
        match self {
            Self::Small => Some(SMALL_WRITE_BYTES),
            Self::Large => Some(ZEROS.len() as u32),
            Self::Cancel => None,
        }
    }
}

/// Creates a zero-filled file and syncs its directory entry. `next_write` gets the bytes written so far, and can wait.
pub fn create_file(
    disk: &dyn Disk,
    direct_io: &mut DirectIo,
    path: &Path,
    bytes: u32,
    next_write: impl Fn(u32) -> NextWrite,
) -> Result<FreeFile, WriterError> {
    // The attempt would take the last bytes of the disk from the small files of a start.
    let dir = path.parent().unwrap_or(Path::new("."));
    let needed = u64::from(bytes) + SPARE_BYTES;
    if bytes > SMALL_FILE_BYTES && disk.free_bytes(dir).is_ok_and(|free| free < needed) {
        return Err(WriterError::DiskFull);
    }

    let result = fill(disk, direct_io, path, bytes, next_write);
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
    next_write: impl Fn(u32) -> NextWrite,
) -> Result<FreeFile, WriterError> {
    let opened = disk.open(path, OpenMode::CREATE).and_then(|_| direct_io.open(path));
    let mut file = opened.map_err(|error| WriterError::write(path, 0, error))?;
    let mut position = 0;
    while position < bytes {
        let Some(step) = next_write(position).bytes() else {
            let error = io::Error::other("the journal has stopped");
            return Err(WriterError::write(path, position.into(), error));
        };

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
    /// The size of the last requested file.
    file_bytes: u32,
    /// The part of that file that should be written by now.
    due_bytes: u32,
    /// The part that is written.
    written_bytes: u32,
    is_paused: bool,
    /// Whether the journal has begun a group since it was last found idle.
    is_journal_busy: bool,
    /// Whether the file is wanted before the current one is full.
    is_hurried: bool,
}

impl PreparerState {
    /// A full disk is no result, because it can have space at the next attempt.
    fn has_result(&self) -> bool {
        !matches!(self.result, None | Some(Err(WriterError::DiskFull)))
    }

    /// The write after `written` bytes; `None` for a pause.
    fn next_write(&self, written: u32) -> Option<NextWrite> {
        let overdue = self.due_bytes.saturating_sub(written);
        if self.stopped {
            Some(NextWrite::Cancel)
        } else if overdue >= ZEROS.len() as u32 {
            Some(NextWrite::Large)
        } else {
            (overdue > 0 || !self.is_journal_busy || self.is_hurried).then_some(NextWrite::Small)
        }
    }
}

/// Prepares at most one file at a time.
#[derive(Default)]
pub struct FilePreparer {
    state: Mutex<PreparerState>,
    changed: Condvar,
}

impl FilePreparer {
    /// Requests a file. Returns `false` if no thread runs, or if the result of an earlier request has
    /// not been taken.
    pub fn request(&self, file: FreeFile) -> bool {
        let mut state = self.state.lock();
        let is_free = state.requested.is_none() && !state.in_progress && !state.has_result();
        if !state.enabled || !is_free {
            return false;
        }

        state.result = None;
        state.file_bytes = file.bytes;
        state.due_bytes = 0;
        state.written_bytes = 0;
        state.is_hurried = false;
        state.requested = Some(file);
        self.changed.notify_all();
        true
    }

    /// Writes the rest of the requested file without pauses, as far as the budget of bulk writes permits.
    pub fn hurry(&self) {
        let was_hurried = std::mem::replace(&mut self.state.lock().is_hurried, true);
        if !was_hurried {
            self.changed.notify_all();
        }
    }

    /// Whether the requested file is complete, or has failed. Without a thread, no file would ever be readier.
    pub fn is_ready(&self) -> bool {
        let state = self.state.lock();
        state.has_result() || !state.enabled
    }

    /// Called for each group, with the `used` part of the current file.
    pub fn follow_journal(&self, used: u32, current_bytes: u32) {
        let mut state = self.state.lock();
        state.is_journal_busy = true;

        // The last quarter of the current file is the margin for a disk that falls behind.
        let deadline = (u64::from(current_bytes) / 4 * 3).max(1);
        let due_bytes = u64::from(state.file_bytes) * u64::from(used) / deadline;
        state.due_bytes = u32::try_from(due_bytes).unwrap_or(u32::MAX);
        if state.is_paused && state.written_bytes < state.due_bytes {
            self.changed.notify_all();
        }
    }

    /// Whether the next file has grown much less than the use of the current one requires.
    pub fn is_behind(&self) -> bool {
        let state = self.state.lock();
        state.in_progress && state.next_write(state.written_bytes) == Some(NextWrite::Large)
    }

    /// Waits for the requested file; `None` if there is no request.
    pub fn take(&self) -> Option<Result<FreeFile, WriterError>> {
        let mut state = self.state.lock();
        state.due_bytes = u32::MAX;
        self.changed.notify_all();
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
    pub fn run(&self, disk: &dyn Disk, mut direct_io: DirectIo, budget: &Arc<BulkBudget>) {
        let mut state = self.state.lock();
        while !state.stopped {
            match state.requested.take() {
                None => self.changed.wait(&mut state),
                Some(file) => {
                    state.in_progress = true;
                    drop(state);
                    let next_write =
                        |written| self.wait_for_budget(budget, self.wait_for_turn(written));
                    let result =
                        create_file(disk, &mut direct_io, &file.path, file.bytes, next_write);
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

    fn wait_for_turn(&self, written: u32) -> NextWrite {
        let mut state = self.state.lock();
        state.written_bytes = written;
        loop {
            if let Some(next) = state.next_write(written) {
                state.is_paused = false;
                return next;
            }

            // A group during the pause sets this again.
            state.is_journal_busy = false;
            state.is_paused = true;
            self.changed.wait_for(&mut state, IDLE_TIME);
        }
    }

    /// Zeros are bulk writes, unless the journal already waits for them.
    fn wait_for_budget(&self, budget: &Arc<BulkBudget>, wanted: NextWrite) -> NextWrite {
        let Some(wanted_bytes) = wanted.bytes() else { return wanted };
        let mut writer = budget.writer();
        let next = loop {
            let turn = writer.try_turn(SMALL_WRITE_BYTES as usize);
            let mut state = self.state.lock();
            match turn {
                _ if state.stopped || state.due_bytes == u32::MAX => break wanted,
                Ok(Some(limit)) if limit.bytes < wanted_bytes as usize => break NextWrite::Small,
                Ok(_) => break wanted,
                Err(wait) => _ = self.changed.wait_for(&mut state, wait),
            }
        };
        writer.wrote(next.bytes().unwrap_or(0) as usize);
        next
    }

    /// Ends [`FilePreparer::run`].
    pub fn stop(&self) {
        self.state.lock().stopped = true;
        self.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zeros_keep_pace_with_a_busy_journal() {
        let preparer = FilePreparer::default();
        preparer.enable();
        assert!(preparer.request(FreeFile { path: PathBuf::new(), bytes: 64 << 20 }));
        let next_write = |written| preparer.state.lock().next_write(written);
        assert_eq!(next_write(0), Some(NextWrite::Small), "the journal is idle");

        preparer.follow_journal(3 << 20, 16 << 20);
        assert_eq!(next_write(0), Some(NextWrite::Large));
        assert_eq!(next_write((16 << 20) - SMALL_WRITE_BYTES), Some(NextWrite::Small));
        assert_eq!(next_write(16 << 20), None);
        assert_eq!(preparer.wait_for_turn(16 << 20), NextWrite::Small, "no further group came");

        preparer.follow_journal(3 << 20, 16 << 20);
        preparer.hurry();
        assert_eq!(next_write(16 << 20), Some(NextWrite::Small));

        preparer.follow_journal(12 << 20, 16 << 20);
        assert_eq!(next_write(63 << 20), Some(NextWrite::Large));
        preparer.stop();
        assert_eq!(next_write(0), Some(NextWrite::Cancel));
    }

    #[test]
    fn zeros_are_small_on_a_shared_disk_until_the_journal_waits_for_them() {
        let clock = Arc::new(chronik_env::ManualClock::default());
        let budget = BulkBudget::new(Arc::clone(&clock) as _);
        let preparer = FilePreparer::default();
        assert_eq!(preparer.wait_for_budget(&budget, NextWrite::Large), NextWrite::Large);

        for _ in 0..2 {
            clock.advance(Duration::from_secs(1));
            budget.on_group(Duration::ZERO, true);
        }
        assert_eq!(preparer.wait_for_budget(&budget, NextWrite::Large), NextWrite::Small);

        let _hold = budget.hold();
        assert!(preparer.take().is_none());
        assert_eq!(preparer.wait_for_budget(&budget, NextWrite::Large), NextWrite::Large);
    }
}
