//! openraft log store on the metadata log: an entry's index is its offset, its term the leader
//! epoch.
//!
//! **Invariants**
//! - Vote, append, truncate and purge reach the journal in the order of openraft's calls, through
//!   the queue of the metadata class. Only `save_vote` waits for the disk.
//! - `append` returns when the entries are readable. Their waiters are notified when the entries
//!   are durable.
//! - The purged entry is the one at the log start offset. It stays in the log, so that a restart
//!   knows its term, and reads start after it. After a snapshot has replaced the log, a blank entry
//!   takes the place of the purged one; without it, a restart would treat the next entry as purged.
//!   (A restart cannot tell whether only entry 0 was purged; retaining one more entry is harmless.)
//! - The end of the committed log is written with the next entry, without a sync of its own. A
//!   restart recovers at least the commit position at the time when the last surviving entry was
//!   written.
//!
//! **Not here:** reads (`log_reader`); the leader lease (`lease`); the metadata image
//! (`state_machine`).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use chronik_env::{Env, LogLimit};
use chronik_journal::WriteClass;
use chronik_log::{Log, Volume};
use chronik_types::{Monotonic, Offset, Purged};
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend};
use parking_lot::Mutex;

use crate::append_times::AppendTimes;
use crate::durability_waiters::{DurabilityWaiters, Waiter};
use crate::election_pause::ElectionPause;
use crate::entry_codec;
use crate::log_reader::{LogReader, ReadCache};
use crate::mutations;
use crate::recent_entries::RecentEntries;
use crate::type_config::{Entry, LogId, TypeConfig, Vote, epoch_of, log_id, offset_of};
use crate::vote_codec;
use crate::voted_marker::VotedMarker;

/// Limit of the wait for append capacity, of which the journal reserves a part for the metadata
/// log. A flush is much faster: on a timeout the disk does not respond.
const APPEND_CAPACITY_TIMEOUT: Duration = Duration::from_secs(60);
/// Limit of one append to the log, which keeps the journal's group commits small. A single entry
/// can be larger.
const APPEND_BYTES_MAX: usize = 1 << 20;

/// Log store of openraft on the metadata log. Clones share the log.
#[derive(Clone)]
pub(crate) struct LogStore {
    shared: Arc<SharedStore>,
}

/// State shared by the store and its readers.
pub(crate) struct SharedStore {
    pub env: Env,
    pub log: Arc<Log>,
    pub vote: Mutex<Option<Vote>>,
    pub recent_entries: Mutex<RecentEntries>,
    pub read_cache: Mutex<ReadCache>,
    /// The last purged entry; `None` until it is read or purged in this run.
    pub purged: Mutex<Option<LogId>>,
    pub read_error_log: LogLimit,
    storage: Volume,
    durability_waiters: Arc<DurabilityWaiters>,
    marker: VotedMarker,
    election_pause: ElectionPause,
    progress: Mutex<StoreProgress>,
}

/// State that is not in the log itself.
#[derive(Default)]
struct StoreProgress {
    committed_end: Offset,
    uncommitted: AppendTimes,
    unreplicated: AppendTimes,
    elections: ElectionCounts,
}

/// Election counters, derived from the saved votes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ElectionCounts {
    /// Elections in which this node voted, for itself or for another candidate.
    pub elections: u64,
    /// Number of new leaders, as seen by this node.
    pub leader_changes: u64,
}

impl LogStore {
    /// Creates the store on `log`, whose listener is `durability_waiters`.
    ///
    /// # Errors
    /// When the vote on disk is corrupt.
    pub fn new(
        env: Env,
        storage: Volume,
        log: Arc<Log>,
        durability_waiters: Arc<DurabilityWaiters>,
        marker: VotedMarker,
    ) -> io::Result<Self> {
        let vote = storage.vote().map(|bytes| vote_codec::decode(&bytes)).transpose()?;
        durability_waiters.set_log(&log);
        let shared = SharedStore {
            env,
            log,
            vote: Mutex::new(vote),
            recent_entries: Mutex::default(),
            read_cache: Mutex::default(),
            purged: Mutex::default(),
            read_error_log: LogLimit::default(),
            storage,
            durability_waiters,
            marker,
            election_pause: ElectionPause::default(),
            progress: Mutex::default(),
        };
        Ok(Self { shared: Arc::new(shared) })
    }

    pub fn reader(&self) -> LogReader {
        LogReader::new(Arc::clone(&self.shared))
    }

    pub fn log(&self) -> &Arc<Log> {
        &self.shared.log
    }

    /// The pause that each saved vote begins.
    pub fn election_pause(&self) -> &ElectionPause {
        &self.shared.election_pause
    }

    /// The last entry, if the log has one.
    pub fn last_log_id(&self) -> Option<LogId> {
        let log = &self.shared.log;
        let last = Offset(log.end().0.saturating_sub(1));
        (log.start() <= last).then(|| log_id(log.leader_epoch(), last))
    }

    /// The last purged entry, if it was read or purged in this run.
    pub fn last_purged(&self) -> Option<LogId> {
        *self.shared.purged.lock()
    }

    /// The batch that takes the place of the purged entry `last`.
    pub fn blank_batch(&self, last: LogId) -> io::Result<BytesMut> {
        let purged = Entry { log_id: last, payload: EntryPayload::Blank };
        let (offset, now) = (offset_of(last.index), self.shared.env.clock.wall());
        entry_codec::encode(&purged, epoch_of(&last), offset, now, offset.next())
            .map_err(io::Error::other)
    }

    /// Whether this directory has neither a vote nor an entry.
    pub fn is_empty(&self) -> bool {
        self.shared.vote.lock().is_none() && self.shared.log.end() == Offset::ZERO
    }

    /// Whether this directory has ever had a leader.
    pub fn had_leader(&self) -> bool {
        let voted = self.shared.vote.lock().is_some_and(|vote| vote.committed);
        voted || self.shared.log.end() != Offset::ZERO
    }

    /// The end of the committed log, as stored in the last entry.
    ///
    /// # Errors
    /// When the last entry cannot be read.
    pub async fn recovered_committed_end(&self) -> io::Result<Offset> {
        let log = &self.shared.log;
        let (start, end) = (log.start(), log.end());
        if start == end {
            return Ok(start);
        }
        let last = Offset(end.0.saturating_sub(1));
        let read = self.reader().read_disk(last, end).await?;
        Ok(read.last().map_or(start, |read| read.committed_end.max(start)))
    }

    /// Time since the oldest uncommitted entry was appended.
    pub fn backlog_age(&self, now: Monotonic) -> Duration {
        let progress = self.shared.progress.lock();
        progress.uncommitted.age(progress.committed_end, now)
    }

    /// Time since the first entry at or after `end` was appended.
    pub fn lag(&self, end: Offset, now: Monotonic) -> Duration {
        self.shared.progress.lock().unreplicated.age(end, now)
    }

    /// Records that all followers have everything below `end`.
    pub fn on_followers_matched(&self, end: Offset) {
        self.shared.progress.lock().unreplicated.remove_below(end);
    }

    /// Election counters, derived from the saved votes.
    pub fn election_counts(&self) -> ElectionCounts {
        self.shared.progress.lock().elections
    }

    /// The last purged entry: the one at the log start offset, unless that is 0.
    async fn purged(&self) -> io::Result<Option<LogId>> {
        if let Some(purged) = *self.shared.purged.lock() {
            return Ok(Some(purged));
        }
        let log = &self.shared.log;
        let (start, end) = (log.start(), log.end());
        if start == Offset::ZERO {
            return Ok(None);
        }
        if start == end {
            // The node crashed between the reset and the append of the blank entry. The snapshot
            // exists, and openraft purges again.
            return Ok(Some(log_id(log.leader_epoch(), Offset(start.0.saturating_sub(1)))));
        }
        let first = self.reader().read_disk(start, start.next()).await?;
        let purged = first.first().map(|read| read.entry.log_id);
        *self.shared.purged.lock() = purged;
        Ok(purged)
    }

    /// Replaces the log if it conflicts with a snapshot of everything up to `last`. The node can
    /// crash between the installation of a snapshot and the truncation of conflicting entries.
    ///
    /// # Errors
    /// When the log cannot be read or written.
    pub async fn reconcile_with_snapshot(&self, last: LogId) -> io::Result<()> {
        let at = offset_of(last.index);
        let log = &self.shared.log;
        if at < log.start() || at >= log.end() {
            return Ok(());
        }
        let read = self.reader().read_disk(at, at.next()).await?;
        if read.first().is_none_or(|read| read.entry.log_id == last) {
            return Ok(());
        }
        self.reset_to_snapshot(last).await
    }

    /// The term of the vote; 0 without one.
    pub fn term(&self) -> u64 {
        self.shared.vote.lock().map_or(0, |vote| vote.leader_id.term)
    }

    /// Votes for `node` in `term`, if the vote has a lower term. No later entry may have a lower term than
    /// the snapshot of a recovery, or than an entry whose vote was skipped in the journal.
    ///
    /// # Errors
    /// When the vote cannot be written.
    pub async fn raise_term(&self, term: u64, node: u64) -> io::Result<()> {
        if self.term() < term {
            self.clone().save_vote(&Vote::new(term, node)).await?;
        }
        Ok(())
    }

    /// Replaces the log with a snapshot of everything up to `last`.
    async fn reset_to_snapshot(&self, last: LogId) -> io::Result<()> {
        self.discard_from(Offset::ZERO);
        *self.shared.purged.lock() = Some(last);
        let (start, epoch) = (offset_of(last.index), epoch_of(&last));
        let log = Arc::clone(&self.shared.log);
        let reset = chronik_env::blocking(move || log.reset(start, epoch, Purged::default())).await;
        self.shared.read_cache.lock().clear();
        reset.map_err(io::Error::other)?;
        self.append_batches(self.blank_batch(last)?).await
    }

    async fn append_batches(&self, batches: BytesMut) -> io::Result<()> {
        let deadline = self.shared.env.clock.monotonic().after(APPEND_CAPACITY_TIMEOUT);
        let mut permit = self
            .shared
            .storage
            .admit(WriteClass::Metadata, batches.len(), deadline)
            .await
            .map_err(io::Error::other)?;
        self.shared.log.append_at(&mut permit, batches).map_err(io::Error::other)?;
        Ok(())
    }

    /// Replaces the vote in memory. Logs and counts a new election or leader.
    fn count_election(&self, vote: &Vote) {
        let before = self.shared.vote.lock().replace(*vote);
        let (term, node) = (vote.leader_id.term, vote.leader_id.voted_for);
        let elections = &mut self.shared.progress.lock().elections;
        let known = before.is_some_and(|before| before.leader_id == vote.leader_id);
        match vote.committed {
            true if !before.is_some_and(|before| before.committed) || !known => {
                elections.leader_changes += 1;
                tracing::info!(
                    term,
                    leader = node,
                    "leader election of the metadata quorum finished"
                );
            }
            false if !known => {
                elections.elections += 1;
                tracing::info!(
                    term,
                    candidate = node,
                    "leader election of the metadata quorum: vote granted"
                );
            }
            _ => {}
        }
    }

    fn record_append(&self, end: Offset) {
        let now = self.shared.env.clock.monotonic();
        let mut progress = self.shared.progress.lock();
        progress.uncommitted.record_append(end, now);
        progress.unreplicated.record_append(end, now);
    }

    fn discard_from(&self, end: Offset) {
        self.shared.durability_waiters.truncate(end);
        self.shared.recent_entries.lock().truncate(end);
        self.shared.read_cache.lock().clear();
        let mut progress = self.shared.progress.lock();
        progress.uncommitted.truncated(end);
        progress.unreplicated.truncated(end);
    }
}

/// The waiters for the durability of `entries`: their proposers, then openraft.
fn waiters(entries: &[Entry], callback: IOFlushed<TypeConfig>) -> Vec<(Offset, Waiter)> {
    let mut waiters = Vec::new();
    for entry in entries {
        let offset = offset_of(entry.log_id.index);
        if let EntryPayload::Normal(proposal) = &entry.payload
            && let Some(sender) = proposal.take_sync_sender()
        {
            waiters.push((offset.next(), Waiter::Proposer(offset, sender)));
        }
    }
    let end = entries.last().map_or(Offset::ZERO, |last| offset_of(last.log_id.index).next());
    waiters.push((end, Waiter::Raft(callback)));
    waiters
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogReader;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let last_purged_log_id = self.purged().await?;
        let last_log_id = self.last_log_id().or(last_purged_log_id);
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> LogReader {
        self.reader()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let began = self.shared.env.clock.monotonic();
        let mut saved = std::pin::pin!(self.shared.storage.save_vote(vote_codec::encode(vote)));
        if mutations::vote_before_disk() {
            let _in_progress = futures_util::poll!(saved.as_mut());
        } else {
            saved.await.map_err(io::Error::other)?;
        }
        self.shared.marker.set().await?;

        self.shared.election_pause.on_vote_synced(began, self.shared.env.clock.monotonic());
        self.count_election(vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let Some(committed) = committed else { return Ok(()) };
        let end = offset_of(committed.index).next();
        self.shared.log.advance_high_watermark(end);
        let mut progress = self.shared.progress.lock();
        progress.committed_end = progress.committed_end.max(end);
        progress.uncommitted.remove_below(end);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let now = self.shared.env.clock.wall();
        let committed_end = self.shared.progress.lock().committed_end;
        let entries: Vec<Entry> = entries.into_iter().collect();
        // Registered before the append, because the entries can be durable before it returns.
        self.shared.durability_waiters.register(waiters(&entries, callback));
        // A follower that catches up can receive more at once than a journal with small files
        // accepts.
        let bytes_max = APPEND_BYTES_MAX.min(self.shared.storage.append_bytes_max() / 2);
        let mut batches = BytesMut::new();
        for entry in &entries {
            let offset = offset_of(entry.log_id().index);
            let epoch = epoch_of(&entry.log_id());
            let batch = entry_codec::encode(entry, epoch, offset, now, committed_end)
                .map_err(io::Error::other)?;
            if !batches.is_empty() && batches.len() + batch.len() > bytes_max {
                self.append_batches(std::mem::take(&mut batches)).await?;
            }
            batches.unsplit(batch);
        }
        if !batches.is_empty() {
            self.append_batches(batches).await?;
        }
        self.record_append(self.shared.log.end());
        let mut recent_entries = self.shared.recent_entries.lock();
        for entry in entries {
            recent_entries.push(entry);
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> io::Result<()> {
        let end = last_log_id.map_or(Offset::ZERO, |id| offset_of(id.index).next());
        self.discard_from(end);
        let log = Arc::clone(&self.shared.log);
        let truncated = chronik_env::blocking(move || log.truncate(end)).await;
        self.shared.read_cache.lock().clear();
        truncated.map_err(io::Error::other)
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        let start = offset_of(log_id.index);
        let log = &self.shared.log;
        self.shared.read_cache.lock().clear();
        *self.shared.purged.lock() = Some(log_id);
        if start < log.end() {
            return log.set_start(start).map_err(io::Error::other);
        }
        // Beyond the end of the log: a snapshot was installed over a log that is missing the
        // covered entries.
        self.reset_to_snapshot(log_id).await
    }
}
