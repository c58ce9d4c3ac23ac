//! The metadata log and its snapshot as a start finds them, and the removal of their damage.
//!
//! **Invariants**
//! - Reading changes nothing.
//! - The node abstains before it gives up an entry, and gives up none if no other voter is configured.
//! - A log or snapshot that is given up as a whole stays on the disk under another name.

use std::io;
use std::path::Path;
use std::sync::Arc;

use chronik_env::Env;
use chronik_journal::WriteClass;
use chronik_log::{DiskError, LogError, LogListener, Volume};
use chronik_types::internal_topics::METADATA_TOPIC;
use chronik_types::{BrokerId, Offset, TopicPartition};
use openraft::storage::RaftLogStorage as _;

use crate::abstention::Abstention;
use crate::damage::{check_log, rewrite_segments};
use crate::durability_waiters::DurabilityWaiters;
use crate::log_store::LogStore;
use crate::node::{StartError, log_config};
use crate::snapshot_file::{Snapshot, SnapshotFiles};
use crate::type_config::{LogId, epoch_of, offset_of};
use crate::vote_codec;
use crate::voted_marker::VotedMarker;

/// The metadata log and its snapshot on the disk of a node, with the damage that was found in them.
pub(crate) struct StoredState {
    env: Env,
    storage: Volume,
    marker: VotedMarker,
    pub files: SnapshotFiles,
    pub abstention: Abstention,
    /// The term of the vote; 0 without one.
    pub term: u64,
    /// `None` if there is no intact one.
    pub snapshot: Option<Snapshot>,
    damaged_snapshot: Option<DamagedSnapshot>,
    /// `None` if the log cannot be opened, or does not continue the snapshot.
    pub store: Option<LogStore>,
    /// Whether entries that the snapshot contains are damaged in the log.
    has_covered_damage: bool,
    pub loss: Option<Loss>,
}

/// The newest snapshot, if it cannot be read.
struct DamagedSnapshot {
    /// The offset after its entries.
    end: Offset,
    cause: String,
}

/// Entries that this node cannot read any more.
pub(crate) struct Loss {
    /// The first of them. Later ones are of no use.
    pub from: Offset,
    pub cause: String,
}

impl StoredState {
    pub async fn read(
        env: &Env,
        storage: Volume,
        snapshot_dir: &Path,
        journal_dir: &Path,
    ) -> Result<Self, StartError> {
        let vote = storage.vote().map(|bytes| vote_codec::decode(&bytes)).transpose()?;
        let mut state = Self {
            env: env.clone(),
            storage,
            marker: VotedMarker::read(env, snapshot_dir),
            files: SnapshotFiles::new(snapshot_dir.to_owned()),
            abstention: Abstention::read(env, journal_dir),
            term: vote.map_or(0, |vote| vote.leader_id.term),
            snapshot: None,
            damaged_snapshot: None,
            store: None,
            has_covered_damage: false,
            loss: None,
        };

        // An error of one read does not prove damage.
        match state.files.load_newest(env).or_else(|_| state.files.load_newest(env)) {
            Ok(snapshot) => state.snapshot = snapshot,
            Err(error) => {
                let cause = error.to_string();
                let end = state.files.damaged_end(env, &error).ok_or(error)?;
                state.damaged_snapshot = Some(DamagedSnapshot { end, cause });
            }
        }

        match state.open_store() {
            Ok(store) => {
                if state.marker.is_set() && store.is_empty() && !state.abstention.is_active() {
                    return Err(StartError::VoteLost(snapshot_dir.to_owned()));
                }
                state.examine(store).await?;
            }
            Err(StartError::Log(error)) if is_damage(&error) => {
                // Only a recovery of the quorum writes a snapshot with a higher term than the vote.
                if state.last().is_none_or(|last| last.leader_id.term <= state.term) {
                    state.lose(state.snapshot_end(), error.to_string());
                }
            }
            Err(error) => return Err(error),
        }
        Ok(state)
    }

    fn open_store(&self) -> Result<LogStore, StartError> {
        let waiters = Arc::new(DurabilityWaiters::default());
        let log = self.storage.open_log(
            TopicPartition::METADATA,
            METADATA_TOPIC,
            Arc::new(log_config()),
            WriteClass::Metadata,
            Arc::clone(&waiters) as Arc<dyn LogListener>,
        )?;
        Ok(LogStore::new(
            self.env.clone(),
            self.storage.clone(),
            log,
            waiters,
            self.marker.clone(),
        )?)
    }

    /// The last entry that the intact snapshot contains.
    fn last(&self) -> Option<LogId> {
        self.snapshot.as_ref().and_then(|snapshot| snapshot.meta.last_log_id)
    }

    fn snapshot_end(&self) -> Offset {
        self.last().map_or(Offset::ZERO, |last| offset_of(last.index).next())
    }

    /// Records a loss, unless one is recorded already.
    fn lose(&mut self, from: Offset, cause: String) {
        self.loss.get_or_insert(Loss { from, cause });
    }

    /// Finds out how far the log continues the snapshot.
    async fn examine(&mut self, store: LogStore) -> io::Result<()> {
        let log = Arc::clone(store.log());
        let covered = self.snapshot_end();
        if log.start() > Offset::ZERO && log.start() >= covered {
            let cause = match &self.damaged_snapshot {
                Some(snapshot) => snapshot.cause.clone(),
                None => format!("no snapshot contains the entries up to offset {}", log.start()),
            };
            self.lose(covered, cause);
            return Ok(());
        }

        let mut damage = check_log(&log).await?.damage;
        if !damage.is_empty() {
            // An error of one read does not prove damage.
            damage = check_log(&log).await?.damage;
        }

        // A log that ends within the snapshot, or diverges from it, has no entry that the node needs.
        let is_obsolete = self.last().is_some_and(|last| {
            log.end() <= covered || log.epoch_at(offset_of(last.index)) != epoch_of(&last)
        });
        if is_obsolete && !damage.is_empty() {
            return Ok(());
        }

        for damage in damage {
            let is_covered = damage.offsets.is_empty() || damage.offsets.end <= covered;
            self.has_covered_damage |= is_covered || damage.offsets.start < covered;
            if !is_covered {
                let file = damage.file.display();
                let position = damage.position;
                let cause = format!("{file} is damaged from byte {position} on");
                self.lose(damage.offsets.start.max(covered), cause);
            }
        }

        // The log replaces a damaged snapshot only if it has all entries of that snapshot.
        if let Some(snapshot) = &self.damaged_snapshot
            && log.end() < snapshot.end
        {
            let cause = snapshot.cause.clone();
            self.lose(log.end(), cause);
        }
        self.store = Some(store);
        Ok(())
    }

    /// Removes the damage, and returns the log. With `is_alone`, no other voter is configured.
    pub async fn repair(&mut self, node: BrokerId, is_alone: bool) -> Result<LogStore, StartError> {
        if let Some(Loss { from, cause }) = &self.loss {
            let cause = cause.clone();
            if is_alone && *from == Offset::ZERO {
                return Err(StartError::Lost(cause));
            } else if is_alone {
                return Err(StartError::Damaged { node, from: *from, cause });
            }
            tracing::error!(
                %from, cause,
                "the metadata log is damaged; this node abstains until it has copied the entries from the leader"
            );
            self.abstention.begin().await?;
        }

        // After a loss, entries can be given up: another voter is configured, and the abstention is durable, so this
        // node cannot help to elect a leader that lacks them. Without a loss, the snapshot supersedes all that is removed.
        let lost_from = self.loss.as_ref().map(|loss| loss.from);
        let can_truncate = lost_from > Some(self.snapshot_end()) && !self.has_covered_damage;
        let mut store = match self.store.take() {
            Some(store) if lost_from.is_none() || can_truncate => store,
            _ => self.replace_log().await?,
        };
        if let Some(from) = lost_from.filter(|from| *from < store.log().end()) {
            let log = Arc::clone(store.log());
            chronik_env::blocking(move || log.truncate(from)).await.map_err(io::Error::other)?;
        }

        if let Some(DamagedSnapshot { cause, .. }) = &self.damaged_snapshot {
            tracing::warn!(
                cause,
                "the damaged metadata snapshot is renamed with the suffix .damaged"
            );
            self.files.set_aside(&self.env, Offset::ZERO)?;
        }

        // The purge loses nothing, because the intact snapshot contains all entries up to `last`.
        if self.has_covered_damage
            && let Some(last) = self.last()
        {
            tracing::warn!("the metadata log has damaged entries; its snapshot replaces them");
            store.purge(last).await?;
            // The log can be read from its new start on, and the next check repeats the repair.
            if let Err(error) = rewrite_segments(&store).await {
                tracing::warn!(%error, "the damaged segment of the metadata log is not written again");
            }
        }

        if store.is_empty() && !self.marker.is_set() {
            // This directory has never taken part in the quorum.
            self.abstention.end().await?;
        }
        Ok(store)
    }

    /// Keeps the directory of the log under another name, and opens an empty log.
    async fn replace_log(&mut self) -> Result<LogStore, StartError> {
        let storage = self.storage.clone();
        let retire = move || storage.retire_orphaned_log(TopicPartition::METADATA);
        chronik_env::blocking(retire).await?;
        tracing::warn!("the damaged metadata log is renamed with the suffix -stray");

        self.has_covered_damage = false;
        self.open_store()
    }
}

fn is_damage(error: &LogError) -> bool {
    matches!(
        error,
        LogError::OffsetGap { .. }
            | LogError::CorruptBatch { .. }
            | LogError::Disk(DiskError::Corrupt(_))
    )
}
