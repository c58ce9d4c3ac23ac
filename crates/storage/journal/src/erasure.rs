//! Erasure: replaces all files of the journal by new ones, so that no file keeps records that the logs have deleted.
//!
//! ```text
//! request ─► a new file ─► the owner flushes its logs ─► the header of a second one excludes the old files ─► removal
//! ```
//!
//! A busy journal needs this too: a recycled file keeps old bytes behind its last group, for any time.
//!
//! # Invariants
//!
//! - A file that existed before the erasure began is never recycled afterwards.
//! - No group waits for the zeros or the removals of an erasure.

use std::io;
use std::path::PathBuf;

use crate::{Journal, JournalWriter};

/// What an erasure waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Erasure {
    /// The journal prepares or begins a new file.
    NeedsFile,
    /// The owner must flush its logs.
    NeedsFlush,
    /// No file has a batch from before the request.
    Done,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Step {
    #[default]
    Idle,
    Requested,
    /// The files up to this sequence are not recycled.
    Replacing(u64),
}

/// What the writer and the owner share.
#[derive(Default)]
pub(crate) struct SharedErasure {
    step: Step,
    /// Files that no recovery needs, and that the owner has yet to remove.
    discarded: Vec<PathBuf>,
}

impl Journal {
    /// Begins to remove all files that can contain records, unless an erasure is in progress. The owner then calls
    /// [`Self::continue_erasure`] until it is done.
    pub fn request_erasure(&self) {
        let mut erasure = self.shared.erasure.lock();
        if erasure.step == Step::Idle {
            erasure.step = Step::Requested;
        }
    }

    /// Removes the files that the erasure has freed, and returns what it waits for. Blocks.
    ///
    /// # Errors
    ///
    /// When a file cannot be removed. The next call tries that again.
    pub fn continue_erasure(&self) -> io::Result<Erasure> {
        // The writer does not notice by itself that a new file is ready.
        self.shared.wake_writer();

        let erasure = self.shared.erasure.lock();
        let step = erasure.step;
        let discarded = erasure.discarded.clone();
        drop(erasure);
        if !discarded.is_empty() {
            self.remove_discarded(&discarded)?;
        }

        Ok(match step {
            Step::Idle => Erasure::Done,
            Step::Replacing(through) if self.needs_flush_through(through) => Erasure::NeedsFlush,
            Step::Requested | Step::Replacing(_) => Erasure::NeedsFile,
        })
    }

    /// Not before the first new file has begun, because later records would need another flush.
    fn needs_flush_through(&self, through: u64) -> bool {
        let has_new_file = self.recovered_files().last().is_some_and(|newest| *newest > through);
        has_new_file && self.oldest_unrecyclable().is_some_and(|(file, _)| file <= through)
    }

    fn remove_discarded(&self, discarded: &[PathBuf]) -> io::Result<()> {
        let disk = &self.shared.disk;
        for path in discarded.iter().filter(|path| disk.exists(path)) {
            disk.remove_file(path)?;
        }
        disk.sync_dir(&self.shared.options.dir)?;
        self.shared.erasure.lock().discarded.retain(|path| !discarded.contains(path));
        Ok(())
    }
}

impl JournalWriter {
    /// Begins or ends an erasure when that is due. Called before each group.
    pub(crate) fn advance_erasure(&mut self) {
        let mut erasure = self.shared.erasure.lock();
        let files = &mut self.files;
        match erasure.step {
            Step::Idle => return,
            Step::Requested if !files.has_batches => erasure.step = Step::Idle,
            Step::Requested => {
                if files.discard_all_when_prepared() {
                    erasure.step = Step::Replacing(files.discarded_through);
                }
            }
            Step::Replacing(_) if files.recovers_discarded_file() => files.hurry_next(),
            Step::Replacing(_) => erasure.step = Step::Idle,
        }
        erasure.discarded.append(&mut files.discarded);
    }

    /// Whether the erasure needs a new file now, and can have it without a wait.
    pub(crate) fn erasure_needs_file(&self) -> bool {
        self.needs_file_to_replace(self.files.discarded_through) && self.files.is_next_ready()
    }
}
