//! Modes of a partition, which features set: who writes it, and whether it has older records than its log.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use chronik_log::{AppendPermit, TruncateError};
use chronik_types::{ErrorCode, LeaderEpoch, Offset, Purged};

use super::Partition;
use crate::error::{RequestError, append_error};
use crate::mutations;
use crate::reader::remote::OlderRecords;

/// Who appends to a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WriteMode {
    #[default]
    Clients,
    /// A feature appends the batches of another log, with their offsets and leader epochs.
    Copy,
    /// The log has the leader epoch of this cluster, but clients cannot write yet.
    Frozen,
    /// Clients cannot write any more, but their open transactions get their markers.
    Closed,
}

/// The mode of a partition in one metadata image.
#[derive(Clone, Default)]
pub struct PartitionMode {
    pub writes: WriteMode,
    /// The message for clients that cannot write.
    pub refusal: String,
    /// Whether clients cannot read, because the log or the positions of their groups are not complete.
    pub is_hidden: bool,
    pub older: Option<Arc<dyn OlderRecords>>,
    /// With [`TopicMode::has_reader`], the next offset that the reader needs.
    pub reader_position: Option<Offset>,
}

/// How the logs of a topic are cleaned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TopicMode {
    /// Records move out of the logs and stay readable. A feature replaces retention, and there is no compaction.
    pub has_older_records: bool,
    /// The log start offset follows that of a source, instead of retention.
    pub is_copy: bool,
    /// A feature needs all records, so retention and compaction stay below its position.
    pub has_reader: bool,
}

impl Partition {
    pub fn write_mode(&self) -> WriteMode {
        self.mode.read().writes
    }

    pub fn is_copying(&self) -> bool {
        self.write_mode() == WriteMode::Copy
    }

    /// Rejects writes unless clients write the partition, with a code that producers retry.
    pub fn check_writable(&self) -> Result<(), RequestError> {
        match &*self.mode.read() {
            PartitionMode { writes: WriteMode::Clients, .. } => Ok(()),
            mode => {
                Err(RequestError::with_message(ErrorCode::NotEnoughReplicas, mode.refusal.clone()))
            }
        }
    }

    /// Rejects the writes of transactions to a closed partition, with a code that makes their producers abort.
    ///
    /// A producer that retries keeps its transaction open, and the records behind it could not be uploaded in time.
    pub fn check_open_to_transactions(&self) -> Result<(), RequestError> {
        match &*self.mode.read() {
            PartitionMode { writes: WriteMode::Closed, refusal, .. } => {
                Err(RequestError::with_message(ErrorCode::PolicyViolation, refusal.clone()))
            }
            _ => Ok(()),
        }
    }

    /// Whether transactions of this cluster can have records here.
    pub fn accepts_markers(&self) -> bool {
        matches!(self.write_mode(), WriteMode::Clients | WriteMode::Closed)
    }

    /// Rejects reads of a hidden partition, with a code that consumers retry without a reset.
    pub fn check_readable(&self) -> Result<(), ErrorCode> {
        if self.mode.read().is_hidden { Err(ErrorCode::ReplicaNotAvailable) } else { Ok(()) }
    }

    /// The log end offset of a closed partition, after which only markers can follow.
    pub fn closed_end(&self) -> Option<Offset> {
        if self.write_mode() != WriteMode::Closed {
            return None;
        }
        // Waits for the appends that have seen the earlier mode.
        drop(self.ended.write());
        Some(self.log.end())
    }

    /// The offset below which retention must stay, if there is one.
    pub fn reader_position(&self) -> Option<Offset> {
        let has_reader = self.settings.read().mode.has_reader;
        has_reader.then(|| self.mode.read().reader_position.unwrap_or(Offset::ZERO))
    }

    /// The records outside the log.
    pub fn older(&self) -> Option<Arc<dyn OlderRecords>> {
        self.mode.read().older.clone()
    }

    /// The offsets that clients read from the older records.
    pub fn older_offsets(&self) -> Option<Range<Offset>> {
        self.mode.read().older.as_ref()?.offsets()
    }

    /// Whether the older records have the log start offset, or will have it.
    pub fn has_older_records(&self) -> bool {
        self.settings.read().mode.has_older_records
    }

    /// The first offset that clients can read.
    pub fn log_start(&self) -> Offset {
        self.log_start_with(self.log.start())
    }

    /// The same, with a local start that the caller has read.
    pub fn log_start_with(&self, local_start: Offset) -> Offset {
        match self.older_offsets() {
            Some(older) if !mutations::report_local_start() => older.start,
            _ => local_start,
        }
    }

    /// The log start offset of the source of a copy, which the older records follow.
    pub fn wanted_start(&self) -> Offset {
        Offset(self.wanted_start.load(Ordering::Acquire))
    }

    /// The end of the older records, if this leader would append at offsets that they have.
    pub(super) fn conflict_with(&self, mode: &PartitionMode) -> Option<Offset> {
        let older = mode.older.as_ref()?;
        if !self.is_leader() {
            return None;
        }
        let end = older.offsets()?.end;
        if older.is_continued_by(&self.log) { None } else { Some(end) }
    }

    /// Moves a log with such a conflict to that end, before its role term starts. Waits for a running flush.
    pub(super) fn continue_at(&self, end: Offset) -> Result<(), TruncateError> {
        if self.log.end() > Offset::ZERO {
            tracing::warn!(tp = %self.tp, log_end = %self.log.end(), %end, "the log lacks records of its tier, and continues after them");
        }
        // The log lacks the last of the older records, so it is behind them or has diverged from them. The older
        // records are committed, and clients continue to read the offsets below `end` there.
        self.log.reset(end, LeaderEpoch::NONE, Purged::default())
    }

    /// The leader epoch that clients associate with an offset: while copying, that of its record or the last one.
    pub fn epoch_for_clients(&self, offset: Offset) -> LeaderEpoch {
        if !self.is_copying() {
            return self.leader_epoch();
        }
        self.log.epoch_at(offset)
    }

    /// Appends batches of the source as the leader. Their epochs are below the leader epoch, so the log rejects them
    /// when the cutover has begun this one.
    ///
    /// # Errors
    /// When they do not continue the log, or the copy has ended; nothing is appended then.
    pub fn append_copied(
        &self,
        permit: &mut AppendPermit,
        batches: Bytes,
    ) -> Result<Offset, RequestError> {
        let ended = self.ended.read();
        if *ended || !self.is_leader() || !self.is_copying() {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }

        let appended = self.log.append_at(permit, batches).map_err(|error| append_error(&error))?;
        let end = appended.last_offset.next();
        if self.is_replicated() {
            self.update_leader(|leader| leader.on_append(end));
        }
        Ok(end)
    }

    /// Advances the log start offset to that of the source, unless the copy or the term has ended.
    pub fn follow_start(&self, start: Offset) {
        let ended = self.ended.read();
        if *ended || !self.is_leader() || !self.is_copying() {
            return;
        }

        if self.has_older_records() {
            self.wanted_start.fetch_max(start.0, Ordering::AcqRel);
        } else {
            // A failure is logged, and the next response repeats the offset.
            let _ = self.delete_before(start);
        }
    }
}
