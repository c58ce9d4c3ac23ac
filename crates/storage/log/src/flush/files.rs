//! Files of a flush: written log by log and synced together.
//!
//! **Invariants**
//! - Obsolete files are unlinked before new files are written.
//! - A file is truncated to the start of the write first, so that no data of an earlier, longer
//!   version remains.
//! - A directory is synced after its files, and its parent after the creation of the directory.
//! - Most flushes sync only the `.log` file. The indexes are durable up to the last multiple of
//!   [`Options::checkpoint_bytes`](crate::Options::checkpoint_bytes) in the segment, and completely when it is closed.
//! - An index is synced whenever it was shortened, so that a crash cannot mix old entries and new ones.

use std::collections::BTreeSet;
use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use chronik_env::{DiskFile, OpenMode, try_concurrently};
use chronik_journal::{BulkLimit, BulkWriter};
use chronik_protocol::batch::BatchHeader;
use chronik_types::Offset;

use crate::append::parse_marker;
use crate::error::DiskError;
use crate::flush::batch::FlushBatch;
use crate::flush::{FlushExtent, FlushPlan};
use crate::mutations;
use crate::producers::Producers;
use crate::producers::snapshot::{encode, encode_kafka};
use crate::producers::transactions::{AbortedTransaction, aborted};
use crate::segment::active::{ActiveSegment, SegmentWrite};
use crate::segment::checkpoint;
use crate::segment::{Segment, path_of, time_index};
use crate::volume::SharedVolume;
use crate::volume::dirs::{STRAY_SUFFIX, dir_name};

/// Writeback starts after this many bytes, so that the final sync is short. The logs of the crash tests are small.
const WRITEBACK_BYTES: usize = if cfg!(test) { 4 << 10 } else { 1 << 20 };

/// This many flushes together keep as many files open as the readers of a volume.
const FLUSHES_AT_ONCE: usize = 4;

/// A background flush of more logs has fallen behind, and must save operations.
const SPREAD_LOGS_MAX: usize = 4;

/// The files that were written for one log.
#[derive(Default)]
pub(crate) struct FlushedFiles {
    pub(crate) dir: Option<Arc<Path>>,
    /// The segments that were written, with their new lengths.
    pub(crate) segments: Vec<Segment>,
    /// The base offsets of new segments.
    created: Vec<Offset>,
    pub(crate) active: Option<ActiveSegment>,
    /// The new entries of the transaction indexes.
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// New producer snapshots.
    pub(crate) snapshots: Vec<ProducerSnapshot>,
    /// The log has no producers any more, so older snapshots are obsolete.
    pub(crate) no_producers_left: bool,
}

impl FlushedFiles {
    pub(crate) fn created(&self) -> impl Iterator<Item = Offset> + '_ {
        self.created.iter().copied()
    }
}

/// Files and directories that have to be synced.
pub(crate) struct FlushFiles<'s> {
    shared: &'s Arc<SharedVolume>,
    files: Vec<(PathBuf, Arc<dyn DiskFile>)>,
    dirs: BTreeSet<PathBuf>,
    parents: BTreeSet<PathBuf>,
    extent: FlushExtent,
    /// The most files that stay open until their sync.
    files_max: usize,
    /// Whether this is a step of a flush that is spread over time, and keeps pace.
    is_spread: bool,
    /// [`FlushPlan::is_cached`] of the log that is being written.
    is_cached: bool,
    bulk: BulkWriter,
    /// Bytes written since the last wait for the disk.
    queued_bytes: usize,
    /// The first error of the sync of a file. A later sync of the file can succeed although data is lost.
    file_syncs: Result<(), DiskError>,
}

impl<'s> FlushFiles<'s> {
    pub(crate) fn new(shared: &'s Arc<SharedVolume>, batch: &FlushBatch<'_>) -> Self {
        let extent = batch.extent;
        Self {
            shared,
            files: Vec::new(),
            dirs: BTreeSet::new(),
            parents: BTreeSet::new(),
            extent,
            files_max: shared.files.files_max() / FLUSHES_AT_ONCE / batch.flushers,
            is_spread: extent == FlushExtent::Background && batch.waiting_logs() <= SPREAD_LOGS_MAX,
            is_cached: false,
            bulk: shared.journal.bulk_budget().writer(),
            queued_bytes: 0,
            file_syncs: Ok(()),
        }
    }

    /// Writes the files of a plan. They are durable after [`FlushFiles::sync`]. `written` lists the
    /// files that were started, also after an error.
    pub(crate) fn write(
        &mut self,
        plan: &FlushPlan,
        written: &mut FlushedFiles,
    ) -> Result<(), DiskError> {
        self.limit_open_files();
        self.is_cached = plan.is_cached;
        let (existing, active) = self.dir_and_active_segment(plan)?;
        if existing.is_none() {
            self.remove_uncommitted_dir(plan)?;
        }
        if !plan.stale.is_empty()
            && !mutations::keep_stale_files()
            && let Some(dir) = &existing
        {
            self.remove_stale(dir, &plan.stale)?;
        }
        if plan.dir_unsynced
            && let Some(dir) = &existing
        {
            self.sync_recovered_dir(plan, dir)?;
            written.dir = Some(Arc::clone(dir));
        }
        if plan.end == plan.from && !plan.closes_segment {
            written.active = active;
            return Ok(());
        }
        let dir = match existing {
            Some(dir) => dir,
            None if plan.batches.is_empty() => return Ok(()),
            None => self.create_dir(plan)?,
        };
        written.dir = Some(Arc::clone(&dir));
        self.shared.check_space_for_flush(&dir, plan.bytes as u64)?;
        let now = self.shared.env.clock.wall().0;
        let continues = continues_segment(plan, active.as_ref());
        let mut tracker = match continues && plan.postpones_snapshot {
            true => None,
            false => ProducerTracker::begin(plan, now)?,
        };
        let (writes, active) = layout(plan, active, tracker.as_mut(), written);
        for write in &writes {
            self.limit_open_files();
            self.write_segment(&dir, write)?;
        }
        written.active = active;
        if let Some(tracker) = tracker {
            let count_max = self.shared.options.producers_per_log_max;
            written.no_producers_left = tracker.finish(plan, count_max, &mut written.snapshots);
        }
        for snapshot in &written.snapshots {
            self.limit_open_files();
            self.write_snapshot(&dir, snapshot)?;
        }
        let epochs = &plan.flush_record.epochs;
        if continues && epochs.last().is_none_or(|(_, start)| *start < plan.from) {
            return Ok(());
        }
        let epochs = checkpoint::leader_epochs(epochs);
        self.write_file(&dir.join(checkpoint::LEADER_EPOCHS), epochs.as_bytes())
    }

    /// Syncs everything that was written.
    pub(crate) fn sync(mut self) -> Result<(), DiskError> {
        self.shared.check_mounted()?;
        self.sync_files();
        self.file_syncs?;

        let disk = &self.shared.env.disk;
        if mutations::leave_out_directory_sync() {
            return Ok(());
        }
        let dirs: Vec<_> = self.dirs.iter().chain(&self.parents).collect();
        try_concurrently("flush-sync", disk.concurrent_syncs(), &dirs, |dir| {
            disk.sync_dir(dir).map_err(DiskError::io(dir))
        })
    }

    /// Syncs and closes the files that have been written. A failure is kept for [`FlushFiles::sync`].
    fn sync_files(&mut self) {
        let files = std::mem::take(&mut self.files);
        if self.file_syncs.is_ok() && !mutations::leave_out_segment_sync() {
            let threads = self.shared.env.disk.concurrent_syncs();
            self.file_syncs = try_concurrently("flush-sync", threads, &files, |(path, file)| {
                file.sync_data().map_err(DiskError::io(path))
            });
        }
    }

    /// A file stays open until its sync, and the first flush of a log writes seven.
    fn limit_open_files(&mut self) {
        if self.files.len() >= self.files_max {
            self.sync_files();
        }
    }

    /// The directory of the log and the state of its last segment.
    fn dir_and_active_segment(
        &self,
        plan: &FlushPlan,
    ) -> Result<(Option<Arc<Path>>, Option<ActiveSegment>), DiskError> {
        let (dir, last) = {
            let state = plan.log.lock();
            let Some(written) = &state.written else { return Ok((None, None)) };
            (written.segments.dir.clone(), written.segments.list().last().copied())
        };
        let active = match (&dir, last) {
            (Some(dir), Some(last))
                if plan.active_unloaded && (plan.closes_segment || !plan.batches.is_empty()) =>
            {
                Some(ActiveSegment::load(&self.shared.files, dir, &last, plan.from)?)
            }
            _ => plan.active.clone(),
        };
        Ok((dir, active))
    }

    fn remove_stale(&mut self, dir: &Arc<Path>, names: &BTreeSet<String>) -> Result<(), DiskError> {
        for name in names {
            let path = dir.join(name);
            crate::volume::dirs::remove_file(&self.shared.env, &path)?;
            self.shared.files.forget(&path);
        }
        self.dirs.insert(dir.to_path_buf());
        Ok(())
    }

    /// Removes the directory of an aborted first flush. Its files would become valid with this
    /// flush.
    fn remove_uncommitted_dir(&mut self, plan: &FlushPlan) -> Result<(), DiskError> {
        let shared = self.shared;
        let name = dir_name(&plan.log.topic, plan.log.partition.partition);
        let Some(dir) = shared.dirs.find(&name).filter(|_| shared.dirs.is_uncommitted(&name))
        else {
            return Ok(());
        };
        // A pending deletion of an earlier log would remove the directory that this flush creates.
        if shared.rename_deleted_dir(&dir)? {
            return Ok(());
        }
        match shared.env.disk.remove_dir_all(&dir).map_err(DiskError::io(&dir)) {
            Err(error) if !error.is_not_found() => return Err(error),
            _ => {}
        }
        self.parents.extend(dir.parent().map(Path::to_path_buf));
        shared.files.forget_below(&dir);
        shared.dirs.forget(&dir);
        Ok(())
    }

    /// Creates the directory of a log that was never flushed. An existing directory of this name
    /// belongs to a deleted log, or to a log that the journal does not know. The latter is renamed,
    /// not deleted.
    fn create_dir(&mut self, plan: &FlushPlan) -> Result<Arc<Path>, DiskError> {
        let shared = self.shared;
        let name = dir_name(&plan.log.topic, plan.log.partition.partition);
        if let Some(dir) = shared.dirs.find(&name)
            && !shared.rename_deleted_dir(&dir)?
        {
            let stray = shared.rename_dir(&dir, STRAY_SUFFIX)?;
            tracing::warn!(?dir, ?stray, "renamed a directory that belongs to no known log");
        }
        if let Some(dir) = shared.dirs.find_in_other_case(&name)
            && !shared.rename_deleted_dir(&dir)?
        {
            // Another log can be using it. The records of this one stay in the journal.
            let reason = format!(
                "the volume ignores case, so {name} needs this directory too; delete one of the two topics"
            );
            return Err(DiskError::io(&dir)(std::io::Error::other(reason)));
        }
        let dir = shared.dirs.assign(&name);
        self.make_dir(plan, &dir)?;
        Ok(dir)
    }

    /// Syncs a directory that a crash can have left unsynced. If `partition.metadata` is
    /// incomplete, it is written again.
    fn sync_recovered_dir(&mut self, plan: &FlushPlan, dir: &Path) -> Result<(), DiskError> {
        let env = &self.shared.env;
        let topic_id = checkpoint::read_partition_metadata(env, dir);
        if topic_id == Some(plan.log.partition.topic_id) {
            let path = dir.join(checkpoint::PARTITION_METADATA);
            let file = env.disk.open(&path, OpenMode::READ_WRITE).map_err(DiskError::io(&path))?;
            self.files.push((path, file));
        } else {
            self.write_metadata(plan, dir)?;
        }
        self.dirs.insert(dir.to_path_buf());
        self.parents.extend(dir.parent().map(Path::to_path_buf));
        Ok(())
    }

    fn make_dir(&mut self, plan: &FlushPlan, dir: &Path) -> Result<(), DiskError> {
        self.shared.check_mounted()?;
        self.shared.env.disk.create_dir_all(dir).map_err(DiskError::io(dir))?;
        self.parents.extend(dir.parent().map(Path::to_path_buf));
        self.dirs.insert(dir.to_path_buf());
        self.write_metadata(plan, dir)
    }

    fn write_metadata(&mut self, plan: &FlushPlan, dir: &Path) -> Result<(), DiskError> {
        let text = checkpoint::partition_metadata(plan.log.partition.topic_id);
        self.write_file(&dir.join(checkpoint::PARTITION_METADATA), text.as_bytes())
    }

    fn write_segment(&mut self, dir: &Path, write: &SegmentWrite) -> Result<(), DiskError> {
        let parts = [
            ("log", write.log_at, write.log.as_slice()),
            ("index", write.index_at, &[Bytes::copy_from_slice(&write.index)]),
            ("timeindex", write.time_at, &[Bytes::copy_from_slice(&write.time)]),
            ("txnindex", write.txn_at, &[Bytes::copy_from_slice(&write.txn)]),
        ];
        if write.created {
            self.dirs.insert(dir.to_path_buf());
        }
        if let Some(entry) = write.rewritten_time_entry {
            self.rewrite_time_entry(&path_of(dir, write.base, "timeindex"), write.time_at, entry)?;
        }
        let syncs_indexes = write.syncs_indexes(self.shared.options.checkpoint_bytes);
        if syncs_indexes {
            self.dirs.insert(dir.to_path_buf());
        }
        for (suffix, at, chunks) in parts {
            let path = path_of(dir, write.base, suffix);
            let is_index = matches!(suffix, "index" | "timeindex");
            // An empty segment has a log file only.
            let creates_log = write.created && suffix == "log";
            if chunks.iter().all(Bytes::is_empty) && !creates_log {
                if write.trim || (is_index && syncs_indexes) {
                    self.trim(&path, at)?;
                }
            } else if is_index && !syncs_indexes {
                self.write_unsynced(&path, at, chunks)?;
            } else {
                if at == 0 {
                    // Index files are created with their first entry.
                    self.dirs.insert(dir.to_path_buf());
                }
                self.write_at(&path, at, chunks)?;
            }
        }
        Ok(())
    }

    /// Appends index entries that a later flush syncs.
    fn write_unsynced(&mut self, path: &Path, at: u64, chunks: &[Bytes]) -> Result<(), DiskError> {
        let file =
            self.shared.env.disk.open(path, OpenMode::CREATE).map_err(DiskError::io(path))?;
        if file.len().map_err(DiskError::io(path))? != at {
            return self.write_at(path, at, chunks);
        }
        let slices: Vec<_> = chunks.iter().map(|chunk| IoSlice::new(chunk)).collect();
        file.write_all_at(&slices, at).map_err(DiskError::io(path))?;

        // The kernel would write the indexes of all logs in one burst, half a minute later.
        if self.is_spread {
            let bytes: usize = chunks.iter().map(Bytes::len).sum();
            file.start_writeback(at..at + bytes as u64);
        }
        Ok(())
    }

    /// Writes the last entry before `end` again in place, so that it is synced. The bytes do not
    /// change, which makes this safe in a crash.
    fn rewrite_time_entry(
        &mut self,
        path: &Path,
        end: u64,
        entry: time_index::Entry,
    ) -> Result<(), DiskError> {
        let Some(at) = end.checked_sub(time_index::ENTRY_BYTES as u64) else { return Ok(()) };
        let opened = self.shared.env.disk.open(path, OpenMode::CREATE);
        let file = opened.map_err(DiskError::io(path))?;
        file.write_all_at(&[IoSlice::new(&entry.encode())], at).map_err(DiskError::io(path))?;
        self.files.push((path.to_owned(), file));
        Ok(())
    }

    /// Truncates and syncs a file that this flush does not extend.
    fn trim(&mut self, path: &Path, at: u64) -> Result<(), DiskError> {
        let opened = self.shared.env.disk.open(path, OpenMode::READ_WRITE);
        let file = match opened.map_err(DiskError::io(path)) {
            Ok(file) => file,
            Err(error) if error.is_not_found() => return Ok(()),
            Err(error) => return Err(error),
        };
        if file.len().map_err(DiskError::io(path))? > at {
            file.set_len(at).map_err(DiskError::io(path))?;
        }
        // Synced even at the right length, which can be in the page cache only.
        self.files.push((path.to_owned(), file));
        Ok(())
    }

    fn write_at(&mut self, path: &Path, at: u64, chunks: &[Bytes]) -> Result<(), DiskError> {
        let file =
            self.shared.env.disk.open(path, OpenMode::CREATE).map_err(DiskError::io(path))?;
        if file.len().map_err(DiskError::io(path))? != at {
            file.set_len(at).map_err(DiskError::io(path))?;
        }

        let mut slices: Vec<_> = chunks.iter().map(|chunk| IoSlice::new(chunk)).collect();
        let mut rest = slices.as_mut_slice();
        let mut position = at;
        while !rest.is_empty() {
            let limit = self.bulk.wait_for_turn();
            let step = front(rest, limit);
            let bytes: usize = step.iter().map(|slice| slice.len()).sum();
            file.write_all_at(&step, position).map_err(DiskError::io(path))?;
            file.start_writeback(position..position + bytes as u64);
            self.bulk.wrote(bytes);
            self.queued_bytes += bytes;
            position += bytes as u64;
            IoSlice::advance_slices(&mut rest, bytes);

            // The sync at the end of a direct write follows at once.
            let is_last = rest.is_empty() && self.extent == FlushExtent::Withheld;
            if is_last {
                self.bulk.caught_up();
            } else if self.must_wait_for_disk(limit) && self.file_syncs.is_ok() {
                self.queued_bytes = 0;
                self.file_syncs = file.sync_data().map_err(DiskError::io(path));
            }
        }
        self.files.push((path.to_owned(), file));
        Ok(())
    }

    /// Whether to sync before the next write. Otherwise the next sync of the journal would wait for the whole flush.
    /// But that is better if the appends wait for this flush anyway, or will soon.
    fn must_wait_for_disk(&self, limit: Option<BulkLimit>) -> bool {
        let shared = self.shared;
        if let Some(limit) = limit {
            return self.queued_bytes >= limit.unsynced_bytes && !shared.admission.is_exhausted();
        }

        let has_space = || {
            !shared.admission.is_contended()
                && shared.admission.used() <= shared.admission.bytes_max() / 4 * 3
                && shared.journal.stats().used_bytes <= shared.options.journal.max_bytes / 4 * 3
        };
        match self.extent {
            // Several direct writes run at once, and keep the disk busy although each of them waits.
            FlushExtent::Withheld => self.is_cached && self.queued_bytes >= 3 * WRITEBACK_BYTES,
            _ => self.queued_bytes >= WRITEBACK_BYTES && has_space(),
        }
    }

    fn write_file(&mut self, path: &Path, bytes: &[u8]) -> Result<(), DiskError> {
        let disk = &self.shared.env.disk;
        let file = disk.open(path, OpenMode::CREATE).map_err(DiskError::io(path))?;
        file.set_len(0).map_err(DiskError::io(path))?;
        file.write_all_at(&[IoSlice::new(bytes)], 0).map_err(DiskError::io(path))?;
        self.files.push((path.to_owned(), file));
        Ok(())
    }

    fn write_snapshot(&mut self, dir: &Path, snapshot: &ProducerSnapshot) -> Result<(), DiskError> {
        match &snapshot.bytes {
            None => self.write_file(&path_of(dir, snapshot.at, "noproducers"), &[])?,
            Some((ours, kafkas)) => {
                self.write_file(&path_of(dir, snapshot.at, "producers"), ours)?;
                self.write_file(&path_of(dir, snapshot.at, "snapshot"), kafkas)?;
            }
        }
        self.dirs.insert(dir.to_path_buf());
        Ok(())
    }
}

/// The first bytes of `slices` for one write. Only a `limit` splits a slice.
fn front<'s>(slices: &'s [IoSlice<'_>], limit: Option<BulkLimit>) -> Vec<IoSlice<'s>> {
    let bytes_max = limit.map_or(usize::MAX, |limit| limit.bytes);
    let mut step = Vec::new();
    let mut bytes = 0;
    for slice in slices {
        let part = slice.get(..bytes_max - bytes).unwrap_or(slice);
        step.push(IoSlice::new(part));
        bytes += part.len();
        if bytes >= bytes_max.min(WRITEBACK_BYTES) {
            break;
        }
    }
    step
}

/// The producer state at an offset, encoded in our format and in Kafka's; `None` if there is no
/// producer.
pub(crate) struct ProducerSnapshot {
    pub(crate) at: Offset,
    bytes: Option<(Vec<u8>, Vec<u8>)>,
}

/// Derives the producer state from the batches of a plan.
struct ProducerTracker {
    producers: Producers,
    now: i64,
    newest: Option<Offset>,
    snapshots: Vec<ProducerSnapshot>,
}

impl ProducerTracker {
    fn begin(plan: &FlushPlan, now: i64) -> Result<Option<Self>, DiskError> {
        let Some(source) = &plan.producers else { return Ok(None) };
        let producers = source.load()?.producers;
        let mut tracker =
            Self { producers, now, newest: plan.newest_snapshot, snapshots: Vec::new() };
        if plan.newest_snapshot.is_none() {
            // A truncation to an offset before the first producer batch needs this snapshot.
            tracker.newest = Some(plan.from);
            tracker.snapshots.push(ProducerSnapshot { at: plan.from, bytes: None });
        }
        Ok(Some(tracker))
    }

    /// Adds a snapshot at the start of a segment. It preserves the state when earlier segments are
    /// removed.
    fn snapshot(&mut self, at: Offset) {
        // An existing snapshot is valid. Writing it again could damage it in a crash.
        if self.newest.is_none_or(|newest| newest < at) {
            let bytes = Some((encode(&self.producers), encode_kafka(&self.producers)));
            self.newest = Some(at);
            self.snapshots.push(ProducerSnapshot { at, bytes });
        }
    }

    /// Applies a batch. Returns the transaction that it aborted.
    fn apply(&mut self, header: &BatchHeader, batch: &Bytes) -> Option<AbortedTransaction> {
        let ended = self.producers.apply(header, parse_marker(header, batch), self.now)?;
        aborted(&ended, self.producers.first_open_transaction())
    }

    /// Adds the snapshot at the end of the flush. Returns `true` if there is no producer left.
    fn finish(
        mut self,
        plan: &FlushPlan,
        count_max: usize,
        to: &mut Vec<ProducerSnapshot>,
    ) -> bool {
        self.producers.expire(self.now, plan.config.producer_id_expiration_ms);
        self.producers.evict_idle(count_max);
        if self.producers.is_empty() {
            return true;
        }
        self.snapshot(plan.end);
        to.append(&mut self.snapshots);
        false
    }
}

/// A segment and the data to write to it.
type OpenSegment = (SegmentWrite, ActiveSegment);

/// Distribution of the batches of a plan over segments.
struct Layout<'a> {
    tracker: Option<&'a mut ProducerTracker>,
    written: &'a mut FlushedFiles,
    writes: Vec<SegmentWrite>,
}

impl Layout<'_> {
    fn create(&mut self, base: Offset) -> OpenSegment {
        self.written.created.push(base);
        if let Some(tracker) = self.tracker.as_deref_mut() {
            tracker.snapshot(base);
        }
        let mut segment = ActiveSegment::create(base);
        (segment.begin_write(true), segment)
    }

    fn close(&mut self, (mut write, mut segment): OpenSegment) {
        segment.finish(&mut write);
        self.written.segments.push(segment.segment());
        self.writes.push(write);
    }
}

/// Whether the batches of a plan fit in the active segment, and a flush has written it since it was loaded.
fn continues_segment(plan: &FlushPlan, active: Option<&ActiveSegment>) -> bool {
    let mut written = FlushedFiles::default();
    let (writes, _) = layout(plan, active.cloned(), None, &mut written);
    written.created.is_empty() && writes.iter().all(|write| !write.trim)
}

/// Distributes the batches of a plan over segments. Does not access files.
fn layout(
    plan: &FlushPlan,
    active: Option<ActiveSegment>,
    tracker: Option<&mut ProducerTracker>,
    written: &mut FlushedFiles,
) -> (Vec<SegmentWrite>, Option<ActiveSegment>) {
    let mut layout = Layout { tracker, written, writes: Vec::new() };
    let mut current = active.map(|mut segment| (segment.continue_write(&plan.config), segment));
    for batch in &plan.batches {
        let Ok(header) = BatchHeader::parse(batch) else { continue };
        let must_roll = |(_, segment): &mut OpenSegment| {
            let jitter = jitter_ms(segment.base, plan.config.segment_jitter_ms);
            segment.must_roll(&header, &plan.config, jitter, plan.time)
        };
        if let Some(full) = current.take_if(must_roll) {
            layout.close(full);
        }
        let (write, segment) = current.get_or_insert_with(|| layout.create(header.base_offset));
        segment.add(write, &header, batch, &plan.config);
        segment.on_flush(plan.time);
        let tracker = layout.tracker.as_deref_mut();
        if let Some(transaction) = tracker.and_then(|tracker| tracker.apply(&header, batch)) {
            segment.add_aborted(write, &transaction);
            layout.written.aborted.push(transaction);
        }
    }
    if plan.closes_segment
        && let Some(closed) = current.take_if(|(_, segment)| segment.bytes > 0)
    {
        layout.close(closed);
        current = Some(layout.create(plan.end));
    }
    let Some((write, segment)) = current else { return (layout.writes, None) };
    layout.written.segments.push(segment.segment());
    layout.writes.push(write);
    (layout.writes, Some(segment))
}

/// The jitter of a segment: evenly distributed up to `max`, and constant for each segment.
fn jitter_ms(base: Offset, max: i64) -> i64 {
    let mixed = (base.0 as u64).wrapping_add(1).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 33;
    i64::try_from(mixed).unwrap_or(0).checked_rem(max).unwrap_or(0)
}
