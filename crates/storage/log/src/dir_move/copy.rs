//! The copy of a moving log, and the change to it.
//!
//! **Invariants**
//! - Without the lock of the files, only the flushed batches and the indexes of closed segments are copied. These
//!   bytes change only together with the generation of the log, and then the copy starts again.
//! - With the lock no file changes, and the copy becomes equal to the source.

use std::collections::BTreeMap;
use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_env::{DirEntry, OpenMode};
use chronik_types::Offset;

use super::handover::{self, Frozen, Handover};
use super::{DirMoveError, MOVED, MOVING, discard, rename_durably};
use crate::error::{DiskError, StorageStopped};
use crate::log::{Log, LogState, WrittenLog};
use crate::mutations;
use crate::segment::{SEGMENT_SUFFIXES, Segment, file_name, parse_file_name};
use crate::storage::Storage;
use crate::volume::Volume;
use crate::volume::deletion::Deletion;
use crate::volume::dirs::{STRAY_SUFFIX, dir_name};
use crate::volume::health::VolumeHealth;

/// The size of one read and write.
const CHUNK_BYTES: u64 = 1 << 20;

/// The move of one log to the directory of its request.
pub struct DirMove {
    log: Arc<Log>,
    /// The volume of the target directory, which has the request.
    target: Volume,
    /// The routes of the storage, if the target can be another volume than that of the log.
    storage: Option<Storage>,
    /// Set from the change to another volume on.
    handover: Option<Handover>,
    /// Whether the log has been flushed for that change.
    has_flushed: bool,
    /// Keeps compactions from beginning.
    copying: Arc<()>,
    name: String,
    /// The request, and the version of the segments, for which `copied` is valid.
    valid_for: Option<CopyIdentity>,
    /// The synced bytes of each file of the copy that are equal to the source.
    copied: BTreeMap<String, u64>,
}

/// The result of [`DirMove::step`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DirMoveStep {
    /// This many bytes were copied; more steps follow.
    Copied(u64),
    /// The next step needs a journal record that is not durable yet.
    JournalPending,
    /// The next step must wait for other work on the log.
    Busy,
    /// The volume of this data directory has failed, and its journal can still have the log. The log acknowledges
    /// nothing until [`DirMove::give_up_source`].
    SourceFailed(PathBuf),
    /// The log is in this data directory now.
    Moved(PathBuf),
    /// There is nothing to copy: the move was cancelled, or the log has no directory or is deleted.
    Ended,
}

/// Copied bytes stay valid while neither of these values changes.
#[derive(Clone, Copy, PartialEq, Eq)]
struct CopyIdentity {
    request_id: u64,
    source_version: u64,
}

/// The flushed part of the log at one moment.
struct Source {
    dir: Arc<Path>,
    segments: Vec<Segment>,
    /// Changes when bytes of segments are replaced.
    version: u64,
}

impl DirMove {
    /// Begins to carry out the request for `log` within its volume.
    #[cfg(test)]
    pub(crate) fn new(log: Arc<Log>) -> Self {
        let target = log.volume().clone();
        Self::to(log, target, None)
    }

    pub(crate) fn to(log: Arc<Log>, target: Volume, storage: Option<Storage>) -> Self {
        let name = dir_name(&log.topic, log.partition.partition);
        Self {
            log,
            target,
            storage,
            handover: None,
            has_flushed: false,
            copying: Arc::default(),
            name,
            valid_for: None,
            copied: BTreeMap::new(),
        }
    }

    /// Copies up to `bytes_max`. If less was left, the log changes to the copy. Blocks.
    ///
    /// # Errors
    /// See [`DirMoveError`]. The caller then cancels the move.
    pub fn step(&mut self, bytes_max: u64) -> Result<DirMoveStep, DirMoveError> {
        if let Some(handover) = &mut self.handover {
            let step = handover.step()?;
            if matches!(step, DirMoveStep::Moved(_)) {
                self.target.cancel_dir_move(&self.log.topic, self.log.partition.partition)?;
            }
            return Ok(step);
        }

        let shared = Arc::clone(&self.target.shared);
        let _moving = shared.moving.lock();
        if shared.is_stopped() || self.log.shared.is_stopped() {
            return Err(StorageStopped.into());
        }
        let pending = shared.dirs.moves.lock().get(&self.name).cloned();
        let Some(pending) = pending else { return Ok(DirMoveStep::Ended) };

        let source = self.source().or_else(|| {
            // A first flush that began before the request can be creating the directory elsewhere.
            let _files = self.log.shared.file_locks.all();
            self.source()
        });
        let copy = pending.target.join(MOVING).join(&self.name);
        let changes_volume = !shared.owns(&self.log);
        let Some(source) = source else {
            if !changes_volume {
                return Ok(DirMoveStep::Ended);
            }
            // A large tail would pass the throttle in one step. As segments, it is copied in several.
            if !self.has_flushed && self.log.size_bytes() > bytes_max {
                self.has_flushed = true;
                self.flush();
                return Ok(DirMoveStep::Copied(0));
            }
            return self.change_volume(None, &copy, &pending.target);
        };
        if source.dir.parent() == Some(&pending.target) {
            shared.discard_move(&self.name)?;
            return Ok(DirMoveStep::Ended);
        }

        shared.check_space(&pending.target, bytes_max)?;
        self.prepare_copy(CopyIdentity { request_id: pending.id, source_version: source.version });
        let bytes = match self.copy_segments(&source, &copy, bytes_max) {
            Ok(bytes) => bytes,
            // Retention or a truncation can have removed a file.
            Err(_) if self.source().is_none_or(|now| !now.has_files_of(&source)) => {
                return Ok(DirMoveStep::Copied(0));
            }
            Err(error) => return Err(error.into()),
        };
        self.publish_progress(&source);
        if bytes >= bytes_max {
            return Ok(DirMoveStep::Copied(bytes));
        }

        // The copy has caught up with the segments.
        if changes_volume {
            if self.has_flushed {
                return self.change_volume(Some(source.version), &copy, &pending.target);
            }
            // After a flush, the next step copies most of the tail without a lock.
            self.has_flushed = true;
            self.flush();
        } else if self.finish(source.version, &copy, &pending.target)? {
            return Ok(DirMoveStep::Moved(pending.target));
        }
        Ok(DirMoveStep::Copied(bytes))
    }

    /// Starts the copy again if it is outdated, and keeps compactions from beginning.
    fn prepare_copy(&mut self, identity: CopyIdentity) {
        if self.valid_for != Some(identity) {
            self.valid_for = Some(identity);
            self.copied.clear();
        }
        if let Some(written) = &mut self.log.lock().written {
            written.moving.copies = Arc::downgrade(&self.copying);
        }
    }

    /// The current segments; `None` if the log is deleted or has no directory.
    fn source(&self) -> Option<Source> {
        let state = self.log.lock_readable();
        if state.closed {
            return None;
        }
        let written = state.written.as_ref()?;
        Some(Source {
            dir: written.segments.dir.clone()?,
            segments: written.segments.list().to_vec(),
            version: self.version(written),
        })
    }

    /// A number that changes when bytes of segments are replaced, but not when whole segments are removed.
    fn version(&self, written: &WrittenLog) -> u64 {
        // The rebuild of an index changes no generation. Rebuilds are rare, so those of all logs count.
        written.generation.load(Ordering::Acquire) - written.moving.removals
            + self.log.shared.rebuilds.rebuilt_files()
    }

    fn copied(&self, name: &str) -> u64 {
        self.copied.get(name).copied().unwrap_or(0)
    }

    /// Copies up to `bytes_max` of the segments, the oldest first. Returns the number of bytes.
    fn copy_segments(
        &mut self,
        source: &Source,
        copy: &Path,
        bytes_max: u64,
    ) -> Result<u64, DiskError> {
        let mut left = bytes_max;
        for DirEntry { name, len, .. } in self.list(&source.dir)? {
            let Some(end) = source.stable_bytes(&name, len) else { continue };
            let from = self.copied(&name);
            let end = end.min(from.saturating_add(left));
            if from < end {
                self.copy_file(&source.dir, copy, name, end)?;
                left -= end - from;
            }
        }
        Ok(bytes_max - left)
    }

    /// Extends the copy of a file to `end`, and syncs it.
    fn copy_file(
        &mut self,
        source: &Path,
        copy: &Path,
        name: String,
        end: u64,
    ) -> Result<(), DiskError> {
        let disk = &self.log.shared.env.disk;
        let from = source.join(&name);
        let to = copy.join(&name);
        let input = disk.open(&from, OpenMode::READ).map_err(DiskError::io(&from))?;
        let output = disk.open(&to, OpenMode::CREATE).map_err(DiskError::io(&to))?;

        // Later bytes of the copy are left from an earlier attempt, and can differ from the source.
        let mut position = self.copied(&name).min(end);
        output.set_len(position).map_err(DiskError::io(&to))?;
        let mut bulk = self.target.journal().bulk_budget().writer();
        while position < end {
            let bytes_max = bulk.wait_for_turn().map_or(CHUNK_BYTES, |limit| limit.bytes as u64);
            let len = CHUNK_BYTES.min(bytes_max).min(end - position);
            let chunk = input.read_bytes(len as usize, position).map_err(DiskError::io(&from))?;
            output.write_all_at(&[IoSlice::new(&chunk)], position).map_err(DiskError::io(&to))?;
            output.start_writeback(position..position + len);
            bulk.wrote(chunk.len());
            position += len;
        }

        output.sync_data().map_err(DiskError::io(&to))?;
        self.copied.insert(name, end);
        Ok(())
    }

    /// The entries of a directory by name, which is the order of the offsets.
    fn list(&self, dir: &Path) -> Result<Vec<DirEntry>, DiskError> {
        let mut entries = self.log.shared.env.disk.read_dir(dir).map_err(DiskError::io(dir))?;
        entries.sort();
        Ok(entries)
    }

    fn publish_progress(&self, source: &Source) {
        let copied = |segment: &Segment| self.copied(&file_name(segment.base, "log"));
        let incomplete = source.segments.iter().find(|segment| copied(segment) < segment.bytes);
        let end =
            incomplete.or(source.segments.last()).map_or(Offset::ZERO, |segment| segment.base);
        let bytes = source.segments.iter().map(copied).sum();
        if let Some(pending) = self.target.shared.dirs.moves.lock().get_mut(&self.name) {
            pending.copied_bytes = bytes;
            pending.copied_end = end;
        }
    }

    /// Step 2: makes the copy equal to the source, and syncs it. The result is valid if no file has changed meanwhile.
    fn complete_copy(&mut self, source: &Path, copy: &Path) -> Result<(), DiskError> {
        let disk = Arc::clone(&self.log.shared.env.disk);
        let stale = self.log.lock().written.as_ref().map(|written| written.segments.stale.clone());
        let mut files = self.list(source)?;
        // Stale files are left out: they would become valid with the `FLUSHED` record of another journal.
        files.retain(|file| {
            mutations::move_stale_files()
                || !stale.as_ref().is_some_and(|stale| stale.contains(&file.name))
        });

        // Only the copy loses files here: those that the source no longer has.
        for obsolete in self.list(copy)? {
            if files.binary_search_by(|file| file.name.cmp(&obsolete.name)).is_err() {
                let path = copy.join(&obsolete.name);
                disk.remove_file(&path).map_err(DiskError::io(&path))?;
                self.copied.remove(&obsolete.name);
            }
        }

        // The change cancels a compaction, which writes its temporary files without the lock.
        for file in files.into_iter().filter(|file| !file.name.ends_with(".cleaned")) {
            if self.copied.get(&file.name) != Some(&file.len) {
                // Only batches are appended to; another file can have been written again.
                if !file.name.ends_with(".log") {
                    self.copied.remove(&file.name);
                }
                self.copy_file(source, copy, file.name, file.len)?;
            }
        }
        disk.sync_dir(copy).map_err(DiskError::io(copy))
    }

    /// A log that cannot be flushed takes its tail along.
    fn flush(&self) {
        if let Err(error) = self.log.flush() {
            tracing::debug!(%error, "failed to flush a log that moves");
        }
    }

    /// Completes the copy and begins the handover. `version` is `None` for a log without a directory.
    fn change_volume(
        &mut self,
        version: Option<u64>,
        copy: &Path,
        data_dir: &Path,
    ) -> Result<DirMoveStep, DirMoveError> {
        let log = Arc::clone(&self.log);
        let target = self.target.clone();
        let Some(storage) = self.storage.clone() else { return Ok(DirMoveStep::Ended) };
        if log.lock().closed {
            return Ok(DirMoveStep::Ended);
        }
        // A handover would stop a volume that still counts as stalled.
        if [log.volume(), &target].iter().any(|volume| volume.health() == VolumeHealth::Stalled) {
            return Ok(DirMoveStep::Busy);
        }
        if !handover::fits(&log.lock(), &target) {
            self.flush();
            return Ok(DirMoveStep::Busy);
        }

        let Some(_frozen) = Frozen::begin(&log, &target) else { return Ok(DirMoveStep::Busy) };
        let source = self.source();
        if source.as_ref().map(|source| source.version) != version {
            return Ok(DirMoveStep::Copied(0));
        }

        // No volume is locked while the other one is used, because either can hang.
        let copied = source.as_ref().map_or(Ok(()), |source| self.complete_copy(&source.dir, copy));
        self.forget_unstable(source.as_ref());
        // A change of the files can have caused an error of the copy, so it is checked first.
        if !self.is_still_frozen(&log.lock(), version) {
            return Ok(DirMoveStep::Busy);
        }
        copied?;

        self.begin_handover(&storage, version, copy, data_dir)
    }

    /// Whether no file has changed since the log was frozen with this `version` of its segments.
    fn is_still_frozen(&self, state: &LogState, version: Option<u64>) -> bool {
        let written = state.written.as_deref();
        let with_dir = written.filter(|written| written.segments.dir.is_some());
        !state.closed
            && written.is_none_or(|written| written.moving.frozen_for.is_some())
            && with_dir.map(|written| self.version(written)) == version
    }

    /// Gives the complete copy the name of the log, and submits the frozen log to the journal of the target. If the
    /// handover cannot begin, the copy gets its former name back.
    fn begin_handover(
        &mut self,
        storage: &Storage,
        version: Option<u64>,
        copy: &Path,
        data_dir: &Path,
    ) -> Result<DirMoveStep, DirMoveError> {
        let shared = &self.target.shared;
        let _files = shared.file_locks.all();
        if let Some(other) = shared.dirs.find(&self.name) {
            // A pending deletion can free the name. Otherwise the directory is kept under another name.
            if !shared.deletions.lock().is_empty() {
                return Ok(DirMoveStep::Busy);
            }
            let stray = shared.rename_dir(&other, STRAY_SUFFIX)?;
            tracing::warn!(dir = ?other, ?stray, "renamed a directory that belongs to no known log");
        }

        let has_dir = version.is_some();
        let dir = has_dir.then(|| data_dir.join(&self.name));
        if let Some(dir) = &dir {
            shared.rename_copy(copy, dir)?;
            // The request remains, because the start after a crash can keep the log in the source.
            if let Err(error) = shared.env.disk.create_dir_all_durably(copy) {
                tracing::warn!(%error, "a crash would cancel the move of a replica");
            }
        }

        self.handover =
            Handover::begin(storage, &self.log, &self.target, data_dir, dir.as_deref(), |state| {
                self.is_still_frozen(state, version)
            });
        match (&self.handover, dir) {
            (Some(_), Some(_)) => shared.dirs.moved(&self.name, data_dir),
            (None, Some(dir)) => shared.restore_copy(&dir, copy)?,
            (_, None) => {}
        }
        Ok(if self.handover.is_some() { DirMoveStep::JournalPending } else { DirMoveStep::Busy })
    }

    /// Keeps only the copied bytes that no later flush changes, in case that step 2 is repeated.
    fn forget_unstable(&mut self, source: Option<&Source>) {
        self.copied.retain(|name, len| {
            let stable = source.and_then(|source| source.stable_bytes(name, *len));
            *len = stable.unwrap_or(0);
            stable.is_some()
        });
    }

    /// After [`DirMoveStep::SourceFailed`]: states that no start will use the log in the source.
    pub fn give_up_source(&mut self) {
        if let Some(handover) = &mut self.handover {
            handover.give_up_source();
        }
    }

    /// Steps 2 to 5 of a move within one volume: completes the copy, and changes the log to it.
    /// Returns `false` if the log was deleted, or its segments are no longer those of `version`.
    fn finish(&mut self, version: u64, copy: &Path, target: &Path) -> Result<bool, DirMoveError> {
        let log = Arc::clone(&self.log);
        let shared = &log.shared;
        let disk = &log.shared.env.disk;
        let _files = shared.file_locks.all();
        if shared.is_stopped() {
            return Err(StorageStopped.into());
        }
        let Some(source) = self.source().filter(|now| now.version == version) else {
            return Ok(false);
        };

        self.complete_copy(&source.dir, copy)?;
        let moved = target.join(MOVED);
        disk.create_dir_all_durably(&moved).map_err(DiskError::io(&moved))?;

        {
            let state = &mut *log.lock();
            if state.closed {
                return Ok(false);
            }
            let Some(written) = &mut state.written else { return Ok(false) };
            written.compaction.is_replacing = true;
            written.bump_generation();
        }

        let changed = self.change_dir(&source.dir, copy, target);
        if let Err(error) = &changed {
            // It is unknown which directory the next start will use, so neither may change.
            shared.stop(format!("failed to move a log to another data directory: {error}"));
        }

        if let Some(written) = &mut log.lock().written {
            written.compaction.is_replacing = false;
            if changed.is_ok() {
                written.segments.dir = Some(target.join(&self.name).into());
            }
        }
        log.replaced.notify_all();
        changed?;
        Ok(true)
    }

    /// Steps 3 to 5: puts the copy in place of the source. The source can be deleted because the caller has synced
    /// a complete copy with the files locked, and each start after the first rename uses that copy.
    fn change_dir(&self, source: &Path, copy: &Path, target: &Path) -> Result<(), DiskError> {
        let shared = &self.log.shared;
        let decided = target.join(MOVED).join(&self.name);
        rename_durably(&shared.env, copy, &decided)?;
        let discarded = discard(&shared.env, source, source.parent().unwrap_or(Path::new(".")))?;
        rename_durably(&shared.env, &decided, &target.join(&self.name))?;

        shared.files.forget_below(source);
        shared.dirs.forget(source);
        shared.dirs.moved(&self.name, target);
        shared.dirs.moves.lock().remove(&self.name);
        shared.deletions.lock().push(Deletion::unlink(discarded));
        shared.request_flush();
        Ok(())
    }
}

impl Source {
    /// The bytes of a file of `len` bytes that no flush changes; `None` if it belongs to no segment.
    fn stable_bytes(&self, name: &str, len: u64) -> Option<u64> {
        let (base, suffix) = parse_file_name(name)?;
        let at = self.segments.binary_search_by_key(&base, |segment| segment.base).ok()?;
        if suffix == "log" {
            return Some(self.segments.get(at)?.bytes.min(len));
        }

        let is_closed = at + 1 < self.segments.len();
        (is_closed && SEGMENT_SUFFIXES.contains(&suffix)).then_some(len)
    }

    /// Whether no file of `earlier` has been removed or replaced.
    fn has_files_of(&self, earlier: &Self) -> bool {
        let first = |source: &Self| source.segments.first().map(|segment| segment.base);
        self.version == earlier.version && first(self) == first(earlier)
    }
}
