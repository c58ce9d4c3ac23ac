//! Separation: a data directory of the primary volume becomes a volume of its own.
//!
//! ```text
//! 1. the metadata log moves to the primary directory, if an earlier release has put it here
//! 2. volume-journal.new gets the records of the directory's logs, and is sealed
//! 3. volume-journal.new ─► volume-journal            this step decides
//! 4. the primary journal drops these logs            `conflicts`
//! ```
//!
//! **Invariant:** no segment of another log is read or written, and no log is opened. A damaged one stays as it is.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;

use chronik_env::{Env, OpenMode};
use chronik_journal::{
    DurableGroup, DurableSink, FlushRecord, Journal, JournalError, JournalOpenError,
    JournalOptions, JournalRecord, JournalWriter, Lsn, ReserveError, StepOutcome, WriteClass,
};
use chronik_types::{DirectoryId, TopicId, TopicPartition};
use parking_lot::Mutex;

use crate::dir_move::{self, MOVED, MOVING, rename_durably};
use crate::error::DiskError;
use crate::recovery::replay::replay;
use crate::storage::{Storage, VOLUME_JOURNAL};
use crate::volume::deletion::Deletion;
use crate::volume::{SharedVolume, Volume, record_bytes_max};

/// The size of one read and write of the metadata log.
const CHUNK_BYTES: u64 = 1 << 20;

/// Why a data directory stays in the primary volume.
#[derive(Debug, thiserror::Error)]
pub enum SeparationError {
    /// One of its logs is open.
    #[error("its logs are in use")]
    InUse,
    /// It is not known which logs the directory has.
    #[error("the journal has skipped damage, or the directory of a log is missing")]
    Damaged,
    /// A file cannot be read or written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The new journal cannot be created.
    #[error(transparent)]
    Journal(#[from] JournalOpenError),
    /// The new journal does not take a record.
    #[error(transparent)]
    Refused(#[from] ReserveError),
    /// The new journal cannot be written.
    #[error("cannot write its journal: {0}")]
    Write(String),
}

impl Storage {
    /// Gives the data directory `dir` its own journal (steps 1 to 3); [`Storage::open_volume`] must follow. If other
    /// tasks can open logs meanwhile, `dir` must have no log. Blocks.
    ///
    /// # Errors
    /// See [`SeparationError`]. If it is unknown whether a step has had its effect, the primary volume stops.
    pub fn separate(&self, dir: &Path, id: DirectoryId) -> Result<(), SeparationError> {
        let shared = &self.primary.shared;
        let env = &shared.env;
        // The new journal would not know the directories of deleted logs.
        while shared.deletions.lock().iter().any(Deletion::is_ready) && !shared.is_stopped() {
            shared.continue_deletions()?;
        }

        let _moving = shared.moving.lock();
        let _files = shared.file_locks.all();
        let all = shared.registry.read().partitions().collect();
        let mut dirs = shared.dirs.find_partitions(env, &all);
        if self.lacks_log_dir(&dirs) || shared.journal_has_gaps {
            return Err(SeparationError::Damaged);
        }
        dirs.retain(|_, log| log.parent() == Some(dir));
        if dirs.keys().any(|partition| !shared.registry.read().unopened.contains_key(partition)) {
            return Err(SeparationError::InUse);
        }

        if let Some(metadata) = dirs.remove(&TopicPartition::METADATA) {
            shared.move_to_first_dir(&metadata)?;
        }

        let mut options = self.options_of(dir, id).journal;
        options.dir.set_extension("new");
        shared.write_journal(options.clone(), &dirs.into_keys().collect())?;
        rename_durably(env, &options.dir, &dir.join(VOLUME_JOURNAL)).inspect_err(|error| {
            shared.stop(format!("failed to create the journal of a volume: {error}"))
        })?;

        shared.dirs.remove(dir);
        shared.journal.forget_data_dir(dir);
        shared.locks.lock().retain(|(locked, _)| locked != dir);
        Ok(())
    }

    /// Whether an unopened log of the primary volume has flushed records, but is neither among the `dirs` nor in
    /// another volume.
    fn lacks_log_dir(&self, dirs: &BTreeMap<TopicPartition, Arc<Path>>) -> bool {
        let separated: BTreeSet<_> =
            self.volumes().iter().skip(1).flat_map(Volume::unopened_logs).collect();
        let registry = self.primary.shared.registry.read();
        registry.unopened.iter().any(|(partition, (_, log))| {
            if dirs.contains_key(partition) || separated.contains(partition) {
                return false;
            }
            replay(*partition, log)
                .is_ok_and(|replayed| !replayed.reset && replayed.start < replayed.flushed_end)
        })
    }
}

impl SharedVolume {
    /// Step 1: moves a log to the first data directory, with the same renames as any move. The log is not open.
    fn move_to_first_dir(&self, source: &Arc<Path>) -> Result<(), DiskError> {
        let env = &self.env;
        let paths = self.dirs.paths();
        let name = source.file_name().unwrap_or_default().to_string_lossy();
        let Some(first) = paths.first() else { return Ok(()) };
        let copy = first.join(MOVING).join(&*name);
        let moved = first.join(MOVED);

        create_empty(env, &copy)?;
        for file in env.disk.read_dir(source).map_err(DiskError::io(source))? {
            let from = source.join(&file.name);
            let to = copy.join(&file.name);
            copy_file(env, &from, &to, file.len).map_err(DiskError::io(&from))?;
        }
        env.disk.sync_dir(&copy).map_err(DiskError::io(&copy))?;

        // The copy is complete and synced, so `recover` can delete the source, as it would after a crash.
        env.disk.create_dir_all_durably(&moved).map_err(DiskError::io(&moved))?;
        rename_durably(env, &copy, &moved.join(&*name))
            .and_then(|()| dir_move::recover(env, &paths))
            .inspect_err(|error| self.stop(format!("failed to move the metadata log: {error}")))?;

        self.dirs.moves.lock().remove(&*name);
        self.dirs.forget(source);
        self.dirs.moved(&name, first);
        Ok(())
    }

    /// Step 2: writes a new, sealed journal with the records of these unopened logs.
    fn write_journal(
        &self,
        options: JournalOptions,
        logs: &BTreeSet<TopicPartition>,
    ) -> Result<(), SeparationError> {
        create_empty(&self.env, &options.dir)?;
        let failure = Arc::default();
        let (_, opened) = chronik_journal::open(&self.env, options)?;
        let mut writer = opened.into_writer(Box::new(FailureSink(Arc::clone(&failure))));
        let journal = writer.journal();

        self.submit_logs(&journal, logs)?;
        if write_queued(&mut writer) == StepOutcome::WaitingForSpace {
            return Err(ReserveError::DiskFull.into());
        }
        journal.shutdown();
        write_queued(&mut writer);

        let failure: Option<String> = failure.lock().take();
        match failure {
            Some(error) => Err(SeparationError::Write(error)),
            None => Ok(()),
        }
    }

    /// Submits the recovered records of these logs to another journal.
    fn submit_logs(
        &self,
        journal: &Journal,
        logs: &BTreeSet<TopicPartition>,
    ) -> Result<(), ReserveError> {
        let submit = |id, record: JournalRecord| {
            let reservation = journal.reserve_for_reclaim(record_bytes_max(&record))?;
            Ok::<_, ReserveError>(journal.submit(
                reservation,
                WriteClass::Internal,
                id,
                vec![record],
            ))
        };

        // Without a record, the journal would have no file, and would look like one that has lost its files.
        submit(
            journal.new_log(TopicPartition { topic_id: TopicId::default(), partition: 0 }),
            JournalRecord::Drop,
        )?;

        let registry = self.registry.read();
        for (_, log) in logs.iter().filter_map(|partition| registry.unopened.get(partition)) {
            let id = journal.new_log(log.partition);
            if let Some(flushed) = log.flushed.clone() {
                submit(id, JournalRecord::Flushed(FlushRecord { lsn: Lsn::ZERO, ..flushed }))?;
            }
            for (_, record) in &log.records {
                submit(id, record.clone())?;
            }
        }
        Ok(())
    }
}

/// Writes groups until a step makes none durable, and returns the outcome of that step.
fn write_queued(writer: &mut JournalWriter) -> StepOutcome {
    loop {
        let outcome = writer.step();
        if outcome != StepOutcome::Durable {
            return outcome;
        }
    }
}

/// Copies a file of `len` bytes, and syncs the copy.
fn copy_file(env: &Env, from: &Path, to: &Path, len: u64) -> io::Result<()> {
    let input = env.disk.open(from, OpenMode::READ)?;
    let output = env.disk.open(to, OpenMode::CREATE)?;
    for position in (0..len).step_by(CHUNK_BYTES as usize) {
        let chunk = input.read_bytes(CHUNK_BYTES.min(len - position) as usize, position)?;
        output.write_all_at(&[IoSlice::new(&chunk)], position)?;
    }
    output.sync_data()
}

/// Creates a directory, in place of one from an interrupted attempt. That one has only copies, because the attempt
/// has not reached the rename that decides.
fn create_empty(env: &Env, dir: &Path) -> Result<(), DiskError> {
    if env.disk.exists(dir) {
        env.disk.remove_dir_all(dir).map_err(DiskError::io(dir))?;
    }
    env.disk.create_dir_all_durably(dir).map_err(DiskError::io(dir))
}

/// Keeps the error with which a journal has stopped.
struct FailureSink(Arc<Mutex<Option<String>>>);

impl DurableSink for FailureSink {
    fn group_durable(&mut self, _: DurableGroup) {}

    fn space_freed(&mut self) {}

    fn failed(&mut self, error: &JournalError) {
        *self.0.lock() = Some(error.to_string());
    }
}
