//! Partition replica of this broker: its log, its role and the requests that wait for its offsets.
//!
//! ```text
//! api ─► append ─► log ─► on_append ──────┐
//! journal ─► LogEvents ─► on_durable ─────┼─► RoleState ─► high watermark ─► log, OffsetWaiters
//! acknowledgements ─► update_leader ──────┘
//! ```
//!
//! **Invariants**
//! - A [`Partition`] covers one role term: the time for which the replica leads, through any number
//!   of consecutive leader epochs, or follows one leader in one epoch. The next term is a new
//!   [`Partition`] on the same log.
//! - No record is appended after the end of a term: [`Partition::end`] waits for appends in progress,
//!   refuses later ones and wakes all waiters.
//! - The log stores the log start offset, the durable end offset and the high watermark.
//! - Lock order: the lock of a partition in the table, the table, `ended`, `state`, then the log, sessions and queues.
//!
//! **Not here:** advancing the high watermark (`high_watermark`), finding the role in the committed image
//! (`role`), storage (`chronik-log`), replication decisions (`chronik-replication`).

pub mod cached_topics;
mod high_watermark;
pub mod journal_reclaim;
pub mod latch;
mod leadership;
mod locks;
pub mod log_events;
pub mod mode;
pub mod offset_waiters;
pub mod orphaned_logs;
pub mod role;
pub(crate) mod table;

pub mod topic_settings;

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use chronik_log::{
    AppendInfo, AppendOrigin, AppendPermit, Log, LogListener as _, TransactionStart, TruncateError,
    VerificationGuard,
};
use chronik_metadata::{Partition as PartitionState, SlowReplicas};
use chronik_protocol::validate::ValidBatch;
use chronik_types::{ErrorCode, LeaderEpoch, Offset, Purged, TopicPartition};
use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;

use crate::error::{RequestError, append_error};
use crate::metrics::traffic::TopicCounters;
use crate::partition::log_events::LogEvents;
use crate::partition::mode::{PartitionMode, WriteMode};
use crate::partition::offset_waiters::OffsetWaiters;
use crate::partition::role::Role;
use crate::partition::topic_settings::TopicSettings;
use crate::replication::follower::link_inbox::LinkInbox;
use crate::replication::leader::LeaderRuntime;
use crate::replication::leader::leader_partition::LeaderPartition;

/// One replica on this broker: its log, its role, and the requests that wait for its offsets.
/// Created on first use, so an idle partition uses no memory here.
pub struct Partition {
    pub tp: TopicPartition,
    /// The topic's name.
    pub topic: Arc<str>,
    pub log: Arc<Log>,
    /// The counters of the topic, from the first records of a client on.
    pub traffic: OnceLock<Arc<TopicCounters>>,
    /// Forwards the events of `log` to the current term.
    events: Arc<LogEvents>,
    /// The topic's settings; replaced when its configuration changes.
    settings: RwLock<Arc<TopicSettings>>,
    /// The log end offset when the partition was opened. After a crash, the recovered high watermark is some seconds
    /// old, so any record below this offset can have been acknowledged.
    recovered_end: Offset,
    /// The role at the start of the term.
    role: Role,
    /// The leader epoch. It can increase within the term of a leader, but not of a follower.
    epoch: AtomicI32,
    /// Whether the leader has followers. If not, appends need not lock `state`. Set before `state`
    /// contains a [`LeaderPartition`].
    is_replicated: AtomicBool,
    mode: RwLock<PartitionMode>,
    /// See [`Partition::wanted_start`].
    wanted_start: AtomicI64,
    /// Whether the term has ended. Read-locked by each append.
    ended: RwLock<bool>,
    /// Notified when the term ends.
    ending: Notify,
    state: Mutex<State>,
}

/// A partition in one committed image.
pub struct CommittedState {
    pub state: PartitionState,
    pub mode: PartitionMode,
    pub slow_replicas: SlowReplicas,
}

struct State {
    role: RoleState,
    waiters: OffsetWaiters,
}

/// The state that a replica needs for its role.
enum RoleState {
    /// A leader without followers: its high watermark is its durable end offset.
    SoleReplica,
    /// A leader with followers.
    Leader(Box<LeaderPartition>),
    /// A follower, with the link that acknowledges its durable records, if one is registered.
    Follower(Option<Arc<LinkInbox>>),
}

impl Partition {
    /// Creates the first role term on `log`.
    pub fn new(
        tp: TopicPartition,
        topic: Arc<str>,
        log: Arc<Log>,
        events: Arc<LogEvents>,
        settings: Arc<TopicSettings>,
        role: Role,
    ) -> Self {
        let state = State {
            role: match role {
                Role::Leader(_) => RoleState::SoleReplica,
                Role::Follower { .. } => RoleState::Follower(None),
            },
            waiters: OffsetWaiters::new(log.high_watermark()),
        };
        Self {
            tp,
            topic,
            recovered_end: log.end(),
            log,
            traffic: OnceLock::new(),
            events,
            settings: RwLock::new(settings),
            role,
            epoch: AtomicI32::new(role.epoch().0),
            is_replicated: AtomicBool::new(false),
            mode: RwLock::new(PartitionMode { writes: WriteMode::Frozen, ..Default::default() }),
            wanted_start: AtomicI64::new(0),
            ended: RwLock::new(false),
            ending: Notify::new(),
            state: Mutex::new(state),
        }
    }

    /// Creates the role term after this one, which has ended.
    pub fn next_term(&self, role: Role) -> Self {
        assert!(self.has_ended(), "two role terms of {} would write one log", self.tp);
        let next = Self::new(
            self.tp,
            Arc::clone(&self.topic),
            Arc::clone(&self.log),
            Arc::clone(&self.events),
            self.settings(),
            role,
        );
        Self { recovered_end: self.recovered_end, ..next }
    }

    /// The current role and leader epoch.
    pub fn role(&self) -> Role {
        let epoch = self.leader_epoch();
        match self.role {
            Role::Leader(_) => Role::Leader(epoch),
            Role::Follower { leader, .. } => Role::Follower { leader, epoch },
        }
    }

    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        LeaderEpoch(self.epoch.load(Ordering::Acquire))
    }

    /// Compares the client's leader epoch with the current one (KIP-320).
    pub fn check_epoch(&self, epoch: LeaderEpoch) -> Result<(), ErrorCode> {
        let current = self.leader_epoch();
        if epoch == LeaderEpoch::NONE || epoch == current {
            Ok(())
        } else if epoch < current {
            Err(ErrorCode::FencedLeaderEpoch)
        } else {
            Err(ErrorCode::UnknownLeaderEpoch)
        }
    }

    /// Rejects a request that only the leader can handle.
    pub fn check_leader(&self) -> Result<(), ErrorCode> {
        match self.is_leader() {
            true => Ok(()),
            false => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Whether `role` belongs to this term. If not, it requires a new term.
    pub fn covers(&self, role: Role) -> bool {
        match role {
            // After a larger step, another broker or none can have been the leader in between.
            Role::Leader(epoch) => self.is_leader() && epoch.0 <= self.leader_epoch().0 + 1,
            Role::Follower { .. } => self.role() == role,
        }
    }

    /// Applies a state of the committed image whose role this term covers. The first call starts the
    /// term, which then receives the events of the log.
    pub fn apply(self: &Arc<Self>, committed: &CommittedState, runtime: &Arc<LeaderRuntime>) {
        let mode = &committed.mode;
        self.mode.write().clone_from(mode);
        self.log.set_reader_position(mode.reader_position.unwrap_or(Offset::ZERO));
        if self.is_leader() {
            self.lead(committed, runtime);
        }
        self.events.forward_to(Arc::<Self>::downgrade(self));
        self.on_durable(self.log.acknowledged_end());
    }

    /// Applies `committed` as the leader. A new leader epoch starts at the log end offset, unless the log has the
    /// epochs of the source of a copy.
    fn lead(&self, committed: &CommittedState, runtime: &Arc<LeaderRuntime>) {
        let state = &committed.state;
        let epoch = state.leader_epoch;
        if epoch > self.log.leader_epoch()
            && (!self.is_copying() || crate::mutations::begin_epoch_while_copying())
            && let Err(error) = self.log.begin_epoch(epoch)
        {
            // The log refuses appends until the image has an epoch that the log accepts.
            tracing::warn!(tp = %self.tp, %error, %epoch, "leader epoch could not be started");
        }
        let previous = LeaderEpoch(self.epoch.fetch_max(epoch.0, Ordering::AcqRel));
        let has_followers = state.replicas.len() > 1 || state.isr.len() > 1;
        let had_followers = self.is_replicated.fetch_or(has_followers, Ordering::AcqRel);
        if !has_followers && !had_followers {
            return;
        }
        if epoch <= previous && had_followers {
            self.update_leader(|leader| leader.on_committed(committed));
            return;
        }
        let min_isr = self.settings().min_isr;
        self.update(|current, _| {
            if let RoleState::Leader(previous) = &mut current.role {
                previous.end();
            }
            // The log is read under the lock, so later appends are reported to the new leader state.
            let (leader, high_watermark) =
                LeaderPartition::new(runtime, self.tp, committed, min_isr, &self.log);
            current.role = RoleState::Leader(Box::new(leader));
            high_watermark
        });
    }

    fn is_replicated(&self) -> bool {
        self.is_replicated.load(Ordering::Acquire)
    }

    /// Whether fewer replicas are in sync than `min.insync.replicas` requires.
    pub fn is_under_min_isr(&self) -> bool {
        self.is_replicated() && self.read_leader(LeaderPartition::is_under_min_isr).unwrap_or(false)
    }

    /// Whether the high watermark has reached all records that consumers could read from earlier leaders.
    /// Until then, ListOffsets must not return it (KIP-207).
    pub fn is_high_watermark_current(&self) -> bool {
        self.read_leader(LeaderPartition::is_high_watermark_current).unwrap_or(true)
    }

    /// Whether Fetch responses to consumers contain the high watermark, even if it is not current. One that is
    /// from before a crash can be too low, and consumers must not take it for the end.
    pub fn shows_high_watermark(&self) -> bool {
        // A follower can have truncated its log since.
        let is_outdated = self.log.high_watermark() < self.recovered_end.min(self.log.end());
        !is_outdated && self.read_leader(LeaderPartition::shows_high_watermark).unwrap_or(true)
    }

    /// The records from before the start of this node that a truncation to `end` removes.
    pub(crate) fn recovered_from(&self, end: Offset) -> Option<Range<Offset>> {
        let recovered_end = self.recovered_end.min(self.log.end());
        (end < recovered_end).then_some(end..recovered_end)
    }

    /// Ends the term: waits for appends and truncations in progress, refuses later ones, and wakes all
    /// waiters.
    pub fn end(&self) {
        *self.ended.write() = true;
        self.ending.notify_waiters();
        let mut state = self.state.lock();
        if let RoleState::Leader(leader) = &mut state.role {
            leader.end();
        }
        let woken = state.waiters.close();
        drop(state);
        woken.iter().for_each(|latch| latch.count_down());
    }

    pub fn has_ended(&self) -> bool {
        *self.ended.read()
    }

    /// Completes when the term has ended.
    pub async fn until_ended(&self) {
        let ending = self.ending.notified();
        if !self.has_ended() {
            ending.await;
        }
    }

    pub fn settings(&self) -> Arc<TopicSettings> {
        Arc::clone(&self.settings.read())
    }

    pub fn set_settings(&self, settings: Arc<TopicSettings>) {
        self.log.set_config(Arc::clone(&settings.log));
        let min_isr = settings.min_isr;
        *self.settings.write() = settings;
        if self.is_replicated() {
            self.update_leader(|leader| leader.set_min_isr(min_isr));
        }
    }

    /// Appends a validated batch as the leader. The response may be sent when the offset after its
    /// last record is durable or replicated; see [`Partition::notify`].
    ///
    /// # Errors
    /// When the producer's sequence or epoch is wrong, or the term has ended; nothing is appended
    /// then.
    pub fn append(
        &self,
        permit: &mut AppendPermit,
        batch: ValidBatch,
        origin: AppendOrigin,
    ) -> Result<AppendInfo, RequestError> {
        // The lock covers the check too; see `closed_end`.
        let ended = self.ended.read();
        self.check_writable()?;
        self.append_in_term(*ended, permit, batch, origin)
    }

    /// The same, also while the partition is frozen.
    ///
    /// # Errors
    /// As [`Partition::append`].
    pub fn append_own(
        &self,
        permit: &mut AppendPermit,
        batch: ValidBatch,
        origin: AppendOrigin,
    ) -> Result<AppendInfo, RequestError> {
        let ended = self.ended.read();
        self.append_in_term(*ended, permit, batch, origin)
    }

    /// The caller holds the lock of `ended`.
    fn append_in_term(
        &self,
        has_ended: bool,
        permit: &mut AppendPermit,
        batch: ValidBatch,
        origin: AppendOrigin,
    ) -> Result<AppendInfo, RequestError> {
        if has_ended || !self.is_leader() {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        let appended = self.log.append_as_leader(permit, batch, self.leader_epoch(), origin);
        let appended = appended.map_err(|error| append_error(&error))?;
        if self.is_replicated() {
            // The sync of these records, or a follower's acknowledgement, may be reported before the
            // append.
            self.update_leader(|leader| leader.on_append(appended.last_offset.next()));
        }
        Ok(appended)
    }

    /// Begins the verification of a transaction. `None` if its batches can be appended without one.
    ///
    /// # Errors
    /// When a batch of the transaction cannot be appended anyway.
    pub fn begin_verification(
        &self,
        start: &TransactionStart,
    ) -> Result<Option<VerificationGuard>, RequestError> {
        if !self.is_leader() || self.has_ended() {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        self.check_writable()?;
        let begun = self.log.begin_verification(start, self.leader_epoch());
        begun.map_err(|error| append_error(&error))
    }

    /// Appends records from the leader.
    ///
    /// # Errors
    /// When the records do not continue the log, or the term has ended; nothing is appended then.
    pub fn append_replicated(
        &self,
        permit: &mut AppendPermit,
        batches: Bytes,
    ) -> Result<(), RequestError> {
        let ended = self.ended.read();
        if *ended || self.is_leader() {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        let appended = self.log.append_at(permit, batches);
        appended.map(|_| ()).map_err(|error| append_error(&error))
    }

    /// Advances the local start of a leader and its followers, which is the log start offset without older records.
    ///
    /// # Errors
    /// If the log refuses it, which is logged.
    pub fn delete_before(&self, start: Offset) -> Result<(), ErrorCode> {
        self.log.set_start(start).map_err(|error| {
            tracing::warn!(tp = %self.tp, %error, "failed to advance the log start offset");
            ErrorCode::KafkaStorageError
        })?;
        let new_start = self.log.start();
        self.update_leader(|leader| leader.on_log_start_moved(new_start));
        Ok(())
    }

    /// Truncates a follower's log. May block on the disk.
    ///
    /// # Errors
    /// See [`TruncateError`]; also when the term has ended.
    pub fn truncate(&self, truncation: Truncation) -> Result<(), TruncateError> {
        let ended = self.ended.read();
        if *ended || self.is_leader() {
            return Err(TruncateError::Closed);
        }
        match truncation {
            Truncation::To(end) => self.log.truncate(end)?,
            Truncation::Reset { start, purged } => {
                self.log.reset(start, LeaderEpoch::NONE, purged)?;
            }
        }
        let waiters = &mut self.state.lock().waiters;
        waiters.truncated(self.log.acknowledged_end(), self.log.high_watermark());
        Ok(())
    }
}

/// A change that makes a follower's log a prefix of its leader's.
#[derive(Clone, Copy, Debug)]
pub enum Truncation {
    /// Removes all records from this offset on.
    To(Offset),
    /// Removes all records; the log continues at another start offset.
    Reset { start: Offset, purged: Purged },
}
