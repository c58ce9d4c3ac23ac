//! Opening a journal: recovers its files and prepares the writer.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use chronik_env::Env;
use chronik_types::NewerFormat;

use crate::damage::{AcceptedDamage, Damage, LOSSY};
use crate::files::{JournalFiles, RecoveredFiles};
use crate::recovery;
use crate::replay::RecoveredLog;
use crate::shared::JournalShared;
use crate::writer::JournalWriter;
use crate::{DurableSink, JournalOptions, LogId};

/// Content of a journal at its opening.
#[derive(Debug, Default)]
pub struct RecoveredJournal {
    /// Every log with a record in a live file.
    pub logs: BTreeMap<LogId, RecoveredLog>,
    /// The last vote.
    pub vote: Option<Bytes>,
    /// Whether a clean stop sealed the journal, or the journal is new.
    pub clean: bool,
    /// Whether recovery skipped damage that an operator accepted: logs may miss acknowledged
    /// records.
    pub lossy: bool,
    /// Whether such damage is in a live file, also after [`clear_lossy`](crate::clear_lossy). A log can then lack its
    /// flush record.
    pub has_gaps: bool,
    /// The next log id to be assigned.
    pub next_log: LogId,
    /// Bytes read from journal files.
    pub bytes_read: u64,
}

/// Reason why a journal cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum JournalOpenError {
    /// An operation on a file or directory failed.
    #[error("{path:?}: {error}")]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        error: io::Error,
    },
    /// Acknowledged data cannot be read.
    #[error(
        "the journal is damaged: {path:?}, {damage}: {reason}. \
         `chronik journal skip --dry-run` names the records that this costs. If other replicas have them, or the loss \
         is acceptable, run `chronik journal skip` to start without them. Both take the --config or --data-dir of this node"
    )]
    Corrupt {
        /// The file, or the directory with a missing file.
        path: PathBuf,
        /// The damaged part.
        damage: Damage,
        /// Description of the damage.
        reason: &'static str,
    },
    /// A newer version of this program wrote a file.
    #[error("{path:?}: {format}")]
    Version {
        /// The file.
        path: PathBuf,
        /// Its version.
        format: NewerFormat,
    },
    /// The files belong to another cluster, node or directory.
    #[error("the journal file {path:?} belongs to another {owner}")]
    Foreign {
        /// The file.
        path: PathBuf,
        /// `cluster`, `node` or `data directory`.
        owner: &'static str,
    },
    /// An option is out of range, or options contradict each other.
    #[error("invalid journal options: {0}")]
    Options(&'static str),
}

/// A recovered journal, ready to write.
pub struct OpenedJournal {
    shared: Arc<JournalShared>,
    files: JournalFiles,
    vote: Option<Bytes>,
    sealed: bool,
}

/// Recovers the journal in `options.dir`, or creates it, and prepares it for writing.
///
/// The content of the [`RecoveredJournal`] is durable when this function returns.
///
/// # Errors
///
/// See [`JournalOpenError`].
pub fn open(
    env: &Env,
    options: JournalOptions,
) -> Result<(RecoveredJournal, OpenedJournal), JournalOpenError> {
    options.check().map_err(JournalOpenError::Options)?;
    let disk = env.disk.as_ref();
    let dir = options.dir.clone();
    let io = |error| JournalOpenError::Io { path: dir.clone(), error };
    disk.create_dir_all_durably(&dir).map_err(io)?;
    let is_trial = options.trial.is_some();
    let mut accepted =
        options.trial.clone().map_or_else(|| AcceptedDamage::load(disk, &dir), Ok).map_err(io)?;
    let mut scan = recovery::scan(disk, &options, &accepted)?;
    let files = if is_trial {
        RecoveredFiles::default()
    } else {
        scan.make_durable(disk, &options)?;
        scan.recovered_files(disk)?
    };
    let is_new = files.live.is_empty();
    if !is_trial
        && accepted.prune(files.live.front().map_or(u64::MAX, |file| file.sequence), &scan.restored)
    {
        accepted.save(disk, &dir).map_err(io)?;
    }
    let table = scan.replay.table;
    let recovered = RecoveredJournal {
        next_log: table.next_log(),
        logs: scan.replay.logs,
        vote: scan.replay.vote.clone(),
        clean: is_new || scan.replay.sealed,
        lossy: disk.exists(&dir.join(LOSSY)),
        has_gaps: scan.skipped && !is_trial,
        bytes_read: scan.bytes_read,
    };
    let rng = env.rng.fork(&format!("journal salt {}", env.rng.u64()));
    let files = JournalFiles::new(Arc::clone(&env.disk), rng, options.clone(), files);
    let (disk, clock) = (Arc::clone(&env.disk), Arc::clone(&env.clock));
    let shared = JournalShared::new(options, disk, clock, table, &files);
    let (shared, vote, sealed) = (Arc::new(shared), scan.replay.vote, recovered.clean);
    Ok((recovered, OpenedJournal { shared, files, vote, sealed }))
}

impl OpenedJournal {
    /// The writer without a thread: the caller drives it with [`JournalWriter::step`].
    #[must_use]
    pub fn into_writer(self, sink: Box<dyn DurableSink>) -> JournalWriter {
        JournalWriter::new(self.shared, self.files, self.vote, self.sealed, sink)
    }
}
