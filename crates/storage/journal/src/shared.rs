//! State shared by the journal handles and the writer: the submission queue and the table of logs.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::Waker;
use std::thread::JoinHandle;

use bytes::Bytes;
use chronik_env::{Clock, Disk};
use chronik_types::Monotonic;
use parking_lot::Mutex;

use crate::compression::Compressor;
use crate::erasure::SharedErasure;
use crate::files::{JournalFiles, LiveFile};
use crate::log_table::LogTable;
use crate::{BulkBudget, JournalOptions, JournalRecord, JournalStats, LogId, WriteClass};

/// Records, or a vote, submitted as one unit.
pub struct Submission {
    pub log: LogId,
    pub ticket: u64,
    pub class: WriteClass,
    pub content: SubmissionContent,
    /// Bytes reserved for it.
    pub cost: u64,
}

impl Submission {
    /// Whether this is an append to a topic, and not a bulk one.
    pub fn is_light(&self) -> bool {
        !matches!(self.class, WriteClass::Metadata | WriteClass::Bulk)
            && matches!(self.records().first(), Some(JournalRecord::Append { .. }))
    }

    pub fn records(&self) -> &[JournalRecord] {
        match &self.content {
            SubmissionContent::Records { records, .. } => records,
            SubmissionContent::Vote(_) | SubmissionContent::Probe => &[],
        }
    }
}

pub enum SubmissionContent {
    Records {
        records: Vec<JournalRecord>,
        /// The compressed payload of each record; empty while the journal does not compress.
        compressed: Vec<Option<Bytes>>,
    },
    Vote(Bytes),
    /// Causes a group, and adds nothing to it.
    Probe,
}

/// Whether the journal accepts submissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunState {
    Running,
    /// The writer writes what is queued, then seals the journal.
    Stopping,
    Stopped,
}

/// Queue between the handles and the writer.
///
/// # Invariants
///
/// - `reserved` is the cost of all reservations and of all submissions not yet written.
/// - Tickets in each queue ascend.
pub struct SubmissionQueue {
    pub metadata: VecDeque<Submission>,
    pub others: VecDeque<Submission>,
    pub next_ticket: u64,

    pub state: RunState,
    pub reserved: u64,
    /// Bytes of live files in use.
    pub used: u64,
    /// A write waits for disk space.
    pub waiting_for_space: bool,
    /// The filesystem's free space was below the limit at the last check.
    pub disk_low: bool,

    /// A reservation was refused, so the sink must be notified when space is freed.
    pub reservation_refused: bool,
    /// The writer sleeps or is about to sleep.
    pub writer_asleep: bool,
    /// Wakes the thread or task that drives the writer, if there is one.
    pub writer_waker: Option<Waker>,
}

/// Shared by all handles and the writer. A thread holds at most one of the locks at a time, except that the writer
/// takes others while it has `erasure`.
pub struct JournalShared {
    pub options: JournalOptions,
    pub disk: Arc<dyn Disk>,
    pub clock: Arc<dyn Clock>,
    pub bulk: Arc<BulkBudget>,
    pub queue: Mutex<SubmissionQueue>,
    /// The end of the last check of the free space. No thread waits for this lock.
    pub disk_checked_at: Mutex<Option<Monotonic>>,
    /// [`JournalOptions::data_dirs`] that still belong to this journal.
    pub data_dirs: Mutex<Vec<PathBuf>>,
    pub table: Mutex<LogTable>,
    pub stats: Mutex<JournalStats>,
    /// Set by the writer while its groups wait for the disk.
    pub is_saturated: AtomicBool,
    pub compressor: Compressor,

    /// Sequences of the live files, oldest first.
    pub live: Mutex<VecDeque<u64>>,
    /// See [`JournalFiles::recovered`].
    pub recovered: Arc<Mutex<VecDeque<LiveFile>>>,
    pub last_durable_group: AtomicU64,
    /// The newest file that must be replaced; 0 for none.
    pub replaced_through: AtomicU64,
    pub erasure: Mutex<SharedErasure>,
    pub threads: Mutex<Vec<JoinHandle<()>>>,
    #[cfg(chronik_sim)]
    pub simulated_writer: Mutex<crate::simulated::SimulatedWriter>,
}

impl JournalShared {
    pub fn new(
        options: JournalOptions,
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        table: LogTable,
        files: &JournalFiles,
    ) -> Self {
        let queue = SubmissionQueue {
            metadata: VecDeque::new(),
            others: VecDeque::new(),
            next_ticket: 1,

            state: RunState::Running,
            reserved: 0,
            used: files.used_bytes(),
            waiting_for_space: false,
            disk_low: false,

            reservation_refused: false,
            writer_asleep: false,
            writer_waker: None,
        };
        let stats = JournalStats { direct: options.direct, ..JournalStats::default() };
        Self {
            data_dirs: Mutex::new(options.data_dirs.clone()),
            is_saturated: AtomicBool::new(false),
            compressor: Compressor::default(),
            bulk: BulkBudget::new(Arc::clone(&clock)),
            options,
            disk,
            clock,
            disk_checked_at: Mutex::default(),
            queue: Mutex::new(queue),
            table: Mutex::new(table),
            stats: Mutex::new(stats),
            live: Mutex::new(files.live.iter().map(|file| file.sequence).collect()),
            recovered: Arc::clone(&files.recovered),
            last_durable_group: files.last_group.into(),
            replaced_through: AtomicU64::new(0),
            erasure: Mutex::default(),
            threads: Mutex::new(Vec::new()),
            #[cfg(chronik_sim)]
            simulated_writer: Mutex::default(),
        }
    }

    /// Queues a submission and wakes the writer. Returns its ticket.
    pub fn submit(
        self: &Arc<Self>,
        class: WriteClass,
        log: LogId,
        content: SubmissionContent,
        cost: u64,
    ) -> u64 {
        let mut queue = self.queue.lock();
        let ticket = queue.next_ticket;
        queue.next_ticket += 1;
        if queue.state == RunState::Stopped {
            queue.reserved = queue.reserved.saturating_sub(cost);
            return ticket;
        }
        let submission = Submission { log, ticket, class, content, cost };
        match class {
            WriteClass::Metadata => queue.metadata.push_back(submission),
            WriteClass::Internal | WriteClass::Replica | WriteClass::Client | WriteClass::Bulk => {
                queue.others.push_back(submission);
            }
        }
        let is_asleep = queue.writer_asleep;
        drop(queue);
        if is_asleep {
            crate::gather::wake_writer(self);
        }
        ticket
    }

    pub fn wake_writer(&self) {
        let mut queue = self.queue.lock();
        let was_asleep = std::mem::take(&mut queue.writer_asleep);
        let waker = if was_asleep { queue.writer_waker.clone() } else { None };
        drop(queue);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Marks the writer as asleep, unless submissions are queued. `Some(true)` means that it must
    /// sleep with a timeout to check the free disk space, because there may be no submission to
    /// wake it.
    pub fn prepare_to_sleep(&self) -> Option<bool> {
        let mut queue = self.queue.lock();
        if !queue.metadata.is_empty() || !queue.others.is_empty() {
            return None;
        }
        queue.writer_asleep = true;
        Some(queue.disk_low && queue.reservation_refused)
    }
}
