//! Repair of damaged logs from other replicas.
//!
//! ```text
//! failed read, scrubber, operator ─► task of the log: check ─► copy from replicas ─► check
//!                                          └─► after two seconds: another replica leads
//! ```
//!
//! **Invariants**
//! - A log is listed in [`Repairs`] exactly while its task runs. Intact logs cost nothing.
//! - A damaged replica stays in sync and keeps its intact records, because others can need them.
//! - Only an operator gives up records, and only after all replicas have responded without them.
//!
//! **Not here:** the files, and the batches that a log can use (`chronik-log`).

pub mod api;
mod copy;
mod handover;
mod journal;
pub mod messages;
mod metadata;
pub mod metrics;
pub(crate) mod problems;
pub mod progress_file;
mod scrubber;
mod task;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use chronik_controller::check_may_lose_records;
use chronik_coordinator_runtime::Coordinators;
use chronik_core::Core;
use chronik_core::control::kind;
use chronik_core::feature::{Feature, Integrity};
use chronik_core::partition::Partition;
use chronik_core::problem::{Kind, Problem};
use chronik_log::{Damage, UnprovenTransaction};
use chronik_peer::Message;
use chronik_types::{BrokerId, Offset, Timestamp, TopicPartition};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::encoding::DescriptorEncoder;
use tokio::sync::{Notify, Semaphore};
use tokio::task::JoinSet;

use crate::repair::metrics::RepairMetrics;
use crate::repair::progress_file::ProgressFile;

/// The maximum number of logs whose segments are checked or written at the same time.
const LOGS_AT_ONCE: usize = 2;

/// The logs of this broker that are damaged, or may be.
pub struct Repairs {
    core: Arc<Core>,
    coordinators: Arc<Coordinators>,
    pub metrics: RepairMetrics,
    state: Mutex<RepairState>,
    /// Notified when a log needs a task, and when an operator requests a check.
    added: Notify,
    verify_requested: Notify,
    slots: Semaphore,
    metadata: metadata::MetadataRepair,
    journals: journal::JournalRepairs,
    pub progress: ProgressFile,
}

#[derive(Default)]
struct RepairState {
    logs: BTreeMap<TopicPartition, SuspectLog>,
    /// The new entries of `logs`, whose task has not started yet.
    without_task: Vec<TopicPartition>,
    /// The logs whose check an operator has requested, until that check has ended.
    to_verify: BTreeSet<TopicPartition>,
    /// Whether an operator has requested a check since the journals were read.
    verifies_journals: bool,
    /// The work since an operator requested it, until its end is reported.
    totals: BTreeMap<TopicPartition, Totals>,
}

struct SuspectLog {
    since: Timestamp,
    /// Offsets in the segments that wait for a check.
    suspects: BTreeSet<Offset>,
    /// By the base offset of the checked segment.
    segments: BTreeMap<Offset, DamagedSegment>,
    /// Why the log cannot be opened or checked.
    failure: Option<String>,
    /// The offsets that an operator has given up.
    skip: Option<Range<Offset>>,
    /// No attempt has ended since the last request.
    is_running: bool,
    wake: Arc<Notify>,
}

#[derive(Clone)]
struct DamagedSegment {
    damage: Vec<Damage>,
    /// `None` during the first attempt.
    obstacle: Option<Obstacle>,
}

/// The reason why records are not repaired.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error("no replica has an intact copy")]
    NoCopy,
    #[error("the other replicas are compacted differently, and none is intact as a whole")]
    NoWholeCopy,
    #[error("{} may have a copy, but does not provide it", messages::name_of(*.0))]
    Unavailable(BrokerId),
    #[error("the log is being compacted or truncated, or a reader needs its segments")]
    Busy,
    #[error("{0}")]
    Failed(String),
}

impl Obstacle {
    /// Whether only an operator can end it, by giving up the records.
    pub fn is_loss(&self) -> bool {
        matches!(self, Self::NoCopy | Self::NoWholeCopy)
    }
}

/// A log with records that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedLog {
    pub tp: TopicPartition,
    pub since: Timestamp,
    /// `None` if the log cannot be opened or checked.
    pub damage: Option<Damage>,
    /// `None` during the first attempt.
    pub obstacle: Option<Obstacle>,
}

/// The work on a log that an operator has requested.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    pub checked_bytes: u64,
    pub repaired_records: u64,
    pub skipped_records: u64,
    pub unproven_transactions: Vec<UnprovenTransaction>,
    /// Why records were not given up. The next attempt replaces the obstacle.
    pub skip_error: Option<String>,
    /// The check was not completed, because the data directory is offline.
    pub was_offline: bool,
    /// Set for the first log of a request.
    pub journals: journal::JournalCheck,
}

impl Repairs {
    pub fn new(coordinators: &Arc<Coordinators>) -> Self {
        Self {
            core: Arc::clone(&coordinators.core),
            coordinators: Arc::clone(coordinators),
            metrics: RepairMetrics::default(),
            state: Mutex::default(),
            added: Notify::new(),
            verify_requested: Notify::new(),
            slots: Semaphore::new(LOGS_AT_ONCE),
            metadata: metadata::MetadataRepair::default(),
            journals: journal::JournalRepairs::default(),
            progress: ProgressFile::default(),
        }
    }

    /// Repairs and scrubs logs for as long as the broker runs.
    async fn repair(self: Arc<Self>) {
        for (tp, segment) in self.progress.load(&self).await {
            self.request(tp, |log| log.suspects.extend([segment]));
        }
        tokio::join!(
            self.run_tasks(),
            scrubber::run(&self),
            scrubber::verify(&self),
            metadata::run(&self),
            journal::run(&self)
        );
    }

    async fn run_tasks(self: &Arc<Self>) {
        let mut tasks = JoinSet::new();
        loop {
            for tp in std::mem::take(&mut self.state.lock().without_task) {
                tasks.spawn(task::run(Arc::clone(self), tp));
            }
            tokio::select! {
                biased;
                Some(_) = tasks.join_next() => {}
                () = self.added.notified() => {}
                suspects = self.core.storage.suspects() => {
                    for (tp, segments) in suspects {
                        self.suspect(tp, segments);
                    }
                }
            }
        }
    }

    /// Handles failed reads. Clients repeat them, so known damage causes no work.
    fn suspect(&self, tp: TopicPartition, mut segments: BTreeSet<Offset>) {
        if tp == TopicPartition::METADATA {
            return self.metadata.suspect();
        }
        if let Some(log) = self.state.lock().logs.get(&tp) {
            segments.retain(|segment| !log.segments.contains_key(segment));
            if segments.is_empty() || log.failure.is_some() {
                return;
            }
        }
        self.request(tp, |log| log.suspects.extend(segments));
    }

    /// Starts an attempt to repair a log, after `change`.
    fn request(&self, tp: TopicPartition, change: impl FnOnce(&mut SuspectLog)) {
        let mut state = self.state.lock();
        let RepairState { logs, without_task, .. } = &mut *state;
        let log = logs.entry(tp).or_insert_with(|| {
            without_task.push(tp);
            self.added.notify_one();
            SuspectLog {
                since: self.core.env.clock.wall(),
                suspects: BTreeSet::new(),
                segments: BTreeMap::new(),
                failure: None,
                skip: None,
                is_running: true,
                wake: Arc::default(),
            }
        });

        change(log);
        log.is_running = true;
        log.wake.notify_one();
    }

    /// Whether a log has damage, or is being checked for it.
    fn is_suspect(&self, tp: TopicPartition) -> bool {
        self.state.lock().logs.contains_key(&tp)
    }

    /// Calls `f` with the state of a suspect log, under the lock. `None` if the log is not suspect.
    fn with_log<T>(&self, tp: TopicPartition, f: impl FnOnce(&mut SuspectLog) -> T) -> Option<T> {
        self.state.lock().logs.get_mut(&tp).map(f)
    }

    /// Updates the totals of a log, if an operator has requested work on it.
    fn count(&self, tp: TopicPartition, add: impl FnOnce(&mut Totals)) {
        if let Some(totals) = self.state.lock().totals.get_mut(&tp) {
            add(totals);
        }
    }

    /// Starts to check the journals and all segments of these logs, and to repair them.
    pub fn verify(&self, logs: &[TopicPartition]) {
        let mut state = self.state.lock();
        state.verifies_journals = true;
        for tp in logs {
            if state.to_verify.insert(*tp) {
                state.totals.insert(*tp, Totals::default());
            }
        }
        self.verify_requested.notify_one();
    }

    /// Checks the known damage of a log again, and starts its repair.
    pub fn retry(&self, tp: TopicPartition) {
        if self.is_suspect(tp) {
            self.state.lock().totals.entry(tp).or_default();
            self.request(tp, |log| log.suspects.extend(log.segments.keys()));
        }
    }

    /// Gives up the records in `offsets` that no replica has.
    pub fn skip(&self, tp: TopicPartition, offsets: Range<Offset>) {
        let image = self.core.image();
        let refusal =
            image.topic(tp.topic_id).and_then(|topic| check_may_lose_records(topic).err());
        let is_allowed = refusal.is_none();

        self.state.lock().totals.insert(tp, Totals { skip_error: refusal, ..Totals::default() });
        if is_allowed {
            self.request(tp, |log| log.skip = Some(offsets));
        }
    }

    /// Whether the work that an operator has requested is running, and its totals. The totals of
    /// completed work are returned once.
    pub fn report(&self, tp: TopicPartition) -> (bool, Totals) {
        let mut state = self.state.lock();
        let is_running =
            state.to_verify.contains(&tp) || state.logs.get(&tp).is_some_and(|log| log.is_running);
        let totals =
            if is_running { state.totals.get(&tp).cloned() } else { state.totals.remove(&tp) };
        (is_running, totals.unwrap_or_default())
    }

    /// The known damage: that of the metadata log, then ordered by partition and offset.
    pub fn damaged(&self) -> Vec<DamagedLog> {
        let mut damaged = self.metadata.damaged();
        for (&tp, SuspectLog { since, segments, failure, .. }) in &self.state.lock().logs {
            let entry = |damage, obstacle| DamagedLog { tp, since: *since, damage, obstacle };
            // An offline directory is a problem of its own.
            if let Some(reason) = failure
                && !self.core.storage.is_offline(tp)
            {
                damaged.push(entry(None, Some(Obstacle::Failed(reason.clone()))));
            }
            for DamagedSegment { damage, obstacle } in segments.values() {
                let ranges = damage.iter().cloned();
                damaged.extend(ranges.map(|damage| entry(Some(damage), obstacle.clone())));
            }
        }
        damaged
    }
}

/// "offset 5" or "offsets 5 to 9".
pub(crate) fn describe_offsets(offsets: &Range<Offset>) -> String {
    match offsets.end.since(offsets.start) {
        0 => format!("no records, before offset {}", offsets.start),
        1 => format!("offset {}", offsets.start),
        _ => format!("offsets {} to {}", offsets.start, offsets.end.0 - 1),
    }
}

impl Feature for Repairs {
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(self.repair())
    }

    fn message_kinds(&self) -> &'static [u16] {
        &[kind::READ_INTACT]
    }

    fn handle<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Option<Message>> {
        Box::pin(messages::handle(self, message))
    }

    fn has_lost(&self, tp: TopicPartition, segment: Offset) -> bool {
        let obstacle = self.with_log(tp, |log| log.segments.get(&segment)?.obstacle.clone());
        obstacle.flatten().is_some_and(|obstacle| obstacle.is_loss())
    }

    fn check_integrity(&self, partition: &Partition) -> Integrity {
        let is_damaged = self.with_log(partition.tp, |log| !log.segments.is_empty());
        if is_damaged == Some(true) { Integrity::DamagedSegment } else { Integrity::Intact }
    }

    fn problem_kinds(&self) -> &'static [Kind] {
        problems::KINDS
    }

    fn known_problems(&self) -> Vec<Problem> {
        problems::of(self).into_iter().chain(journal::problem(self)).collect()
    }

    fn encode_metrics(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        self.metrics.encode(encoder)
    }
}
