//! Derived files: all files in the directory of a log except the `.log` files. A damaged one is
//! rebuilt from the segments and the journal.
//!
//! ```text
//! a read finds a mismatch ─► continues without the file ─► suspect ─► rebuild_suspected
//! the scrubber ─► check_derived_files
//! ```
//!
//! **Invariants**
//! - No result depends on a rebuild, which fails on a full disk or with a damaged segment.
//! - A file is replaced atomically, with content from batches whose checksums are correct.
//! - Segments are read before the files are locked, except for what was flushed meanwhile.
//!
//! **Not here:** damaged `.log` files.

mod aborted;
pub(crate) mod checkpoints;
mod indexes;
mod snapshots;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use chronik_types::{Monotonic, Offset};
use parking_lot::Mutex;

use crate::error::{DiskError, ReadError};
use crate::log::{Log, WrittenLog};
use crate::segment::view::SegmentView;
use crate::volume::SharedVolume;
use crate::volume::file_locks::FileGuard;

/// The pause after a failed rebuild, which each read would otherwise repeat.
const RETRY_AFTER: Duration = Duration::from_secs(60);
/// Limit for reading a derived file.
const BYTES_MAX: u64 = 1 << 30;

/// Files of a log that can be damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Suspect {
    /// The offset index and the time index of the segment with this base offset.
    Indexes(Offset),
    /// The producer snapshot at this offset.
    Snapshot(Offset),
}

/// The rebuilds of all logs.
#[derive(Default)]
pub(crate) struct Rebuilds {
    /// By the directory of the log.
    suspects: Mutex<BTreeMap<Arc<Path>, BTreeSet<Suspect>>>,
    /// The times of recent failures. Locked during a rebuild, so that only one reader waits for it.
    failures: Mutex<BTreeMap<(Arc<Path>, Suspect), Monotonic>>,
    rebuilt_files: AtomicU64,
}

impl Rebuilds {
    /// Requests a check by [`Log::rebuild_suspected`]. Can be called with any lock.
    pub(crate) fn suspect(&self, dir: &Arc<Path>, suspect: Suspect) {
        self.suspects.lock().entry(Arc::clone(dir)).or_default().insert(suspect);
    }

    /// The number of damaged files that were rebuilt.
    pub(crate) fn rebuilt_files(&self) -> u64 {
        self.rebuilt_files.load(Ordering::Relaxed)
    }
}

impl Log {
    /// Compares the derived files of the segment at `base` with its batches, and the checkpoints of the
    /// log with the journal. Rebuilds those that are damaged and returns their number. Blocks: reads the
    /// segment, and can wait for a flush.
    ///
    /// # Errors
    /// [`ReadError::Changed`] if the log has no such segment or changes meanwhile; [`ReadError::Disk`] if
    /// a segment is damaged or a file cannot be written.
    pub fn check_derived_files(&self, base: Offset) -> Result<usize, ReadError> {
        let view = self.segment_view(base.max(self.start()))?;
        let viewed = view.segments().first().filter(|viewed| viewed.segment.base == base);
        let viewed = viewed.ok_or(ReadError::Changed)?;

        let check = || {
            let indexes = self.check_indexes(&view, viewed)?;
            let snapshots = self.check_snapshots(&view, base..=viewed.end)?;
            let aborted = self.check_transaction_index(&view, viewed, indexes.has_transactions)?;
            Ok(indexes.damaged_files + snapshots + aborted + self.check_checkpoints(&view)?)
        };
        check().map_err(|error| if view.has_changed() { ReadError::Changed } else { error })
    }

    /// Checks and rebuilds the files of this log that readers have suspected. The caller holds no lock.
    pub(crate) fn rebuild_suspected(&self) {
        let rebuilds = &self.shared.rebuilds;
        if rebuilds.suspects.lock().is_empty() {
            return;
        }

        let dir = self.lock().written.as_ref().and_then(|written| written.segments.dir.clone());
        // If another reader is rebuilding files, this one continues without waiting.
        let Some(mut failures) = rebuilds.failures.try_lock() else { return };
        let Some(dir) = dir else { return };
        let now = self.shared.env.clock.monotonic();
        failures.retain(|_, at| now.since(*at) < RETRY_AFTER);

        let suspects = rebuilds.suspects.lock().remove(&dir).unwrap_or_default();
        for suspect in suspects {
            let key = (Arc::clone(&dir), suspect);
            if !failures.contains_key(&key)
                && let Err(ReadError::Disk(error)) = self.rebuild(suspect)
            {
                tracing::warn!(?dir, ?suspect, %error, "failed to rebuild a file; reading without it");
                self.suspect(&error);
                failures.insert(key, now);
            }
        }
    }

    fn rebuild(&self, suspect: Suspect) -> Result<(), ReadError> {
        let view = self.segment_view(self.start())?;
        let checked = match suspect {
            Suspect::Snapshot(at) => self.check_snapshots(&view, at..=at).map(drop),
            Suspect::Indexes(base) => {
                let viewed = view.segments().iter().find(|viewed| viewed.segment.base == base);
                self.check_indexes(&view, viewed.ok_or(ReadError::Changed)?).map(drop)
            }
        };
        if view.has_changed() { Err(ReadError::Changed) } else { checked }
    }

    /// Calls `action` under the lock of the log, if the segments of `view` still exist.
    fn if_unchanged<T>(
        &self,
        view: &SegmentView,
        action: impl FnOnce(&mut WrittenLog) -> T,
    ) -> Result<T, ReadError> {
        let mut state = self.lock();
        if state.closed || view.has_changed() {
            return Err(ReadError::Changed);
        }
        state.written.as_deref_mut().map(action).ok_or(ReadError::Changed)
    }

    /// Locks the files of the log, so that those of the segments in `view` can be replaced.
    fn lock_viewed_files(&self, view: &SegmentView) -> Result<FileGuard<'_>, ReadError> {
        let files = self.lock_files();
        let may_write =
            self.if_unchanged(view, |written| written.tickets.truncation_is_durable())?;
        if !may_write || self.shared.is_stopped() {
            return Err(ReadError::Changed);
        }
        Ok(files)
    }
}

impl SharedVolume {
    /// The content of a derived file; empty if it is missing or cannot be read. An open handle is not
    /// used, because its file can have been deleted.
    fn read_derived(&self, path: &Path) -> Vec<u8> {
        self.env.disk.read(path, BYTES_MAX).unwrap_or_default()
    }

    /// Replaces a derived file, and reports it if it was damaged and not only outdated. Returns the
    /// number of damaged files.
    fn replace_derived(
        &self,
        path: &Path,
        bytes: &[u8],
        is_damaged: bool,
    ) -> Result<usize, DiskError> {
        let written = self.env.disk.write_atomically(path, bytes);
        self.files.forget(path);
        written.map_err(DiskError::io(path))?;

        if is_damaged {
            tracing::warn!(?path, "rebuilt a damaged or missing file; no record is affected");
            self.rebuilds.rebuilt_files.fetch_add(1, Ordering::Relaxed);
        }
        Ok(usize::from(is_damaged))
    }
}
