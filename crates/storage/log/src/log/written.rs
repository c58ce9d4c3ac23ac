//! The state that a log has from its first journal record on.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use chronik_journal::{DurableRecord, LogId, Lsn};
use chronik_types::Offset;

use super::tail::Tail;
use super::tickets::Tickets;
use crate::append::admission::MemoryReservation;
use crate::append::direct_write::WithheldAppends;
use crate::append::write_caching::SyncDeadlines;
use crate::compaction::state::CompactionState;
use crate::damage::StablePrefix;
use crate::producers::state::ProducerState;
use crate::producers::transactions::Transactions;
use crate::segment::Segments;
use crate::volume::Volume;

/// The additional state of a log that has been written.
pub(crate) struct WrittenLog {
    pub(crate) id: LogId,
    /// `DROP` has been submitted, so the journal forgets `id`.
    pub(crate) is_dropped: bool,
    pub(crate) tickets: Tickets,
    pub(crate) lsns: Lsns,

    pub(crate) tail: Tail,
    /// Memory reservation for the unflushed part of the tail.
    pub(crate) memory: MemoryReservation,
    pub(crate) withheld: WithheldAppends,
    /// Whether the last append, or a withheld one, was one of a heavy topic (`append::heavy_topics`).
    pub(crate) is_heavy: bool,
    pub(crate) caching: Caching,

    pub(crate) producers: ProducerState,
    pub(crate) transactions: Transactions,
    /// Bytes that were flushed since the last producer snapshot.
    pub(crate) flushed_after_snapshot: usize,

    /// The segments, which contain everything in `[start, segments.end())`.
    pub(crate) segments: Segments,
    /// Incremented by each change that invalidates file positions. Readers and a running flush
    /// discard their results if it has changed.
    pub(crate) generation: Arc<AtomicU64>,
    pub(crate) compaction: CompactionState,
    pub(crate) damage: KnownDamage,
    pub(crate) moving: Moving,
}

/// The places of the durable records of a log in the journal.
pub(crate) struct Lsns {
    /// The last record.
    pub(crate) durable: Lsn,
    /// The first record that no flush covers. The journal keeps its file.
    pub(crate) oldest_unflushed: Option<Lsn>,
    /// The first record that became durable after the running flush was planned.
    pub(crate) oldest_after_plan: Option<Lsn>,
}

/// The state of `write.caching`.
#[derive(Default)]
pub(crate) struct Caching {
    /// Whether [`CachedLogs`](crate::append::write_caching::CachedLogs) has this log.
    pub(crate) is_listed: bool,
    pub(crate) sync_deadlines: SyncDeadlines,
}

/// The results of reads that have met damage, which later reads do not compute again.
#[derive(Default)]
pub(crate) struct KnownDamage {
    /// The generation in which damage has prevented the load of the last segment.
    pub(crate) of_active_in: Option<u64>,
    /// Set by the last read of stable records that damage has hindered.
    pub(crate) stable_prefix: Option<Arc<StablePrefix>>,
}

/// The state of a move to another data directory (`dir_move`).
#[derive(Default)]
pub(crate) struct Moving {
    /// The increments of the generation that only removed whole segments, which a move survives.
    pub(crate) removals: u64,
    /// Shared with a [`DirMove`](crate::DirMove) that has begun to copy.
    pub(crate) copies: Weak<()>,
    /// Set while the last part of the files is copied to this volume: flushes skip the log until it is offline.
    /// Each change of the files removes it.
    pub(crate) frozen_for: Option<Volume>,
    /// While the journal of another volume still has this log: its durable records, which do not count yet.
    pub(crate) deferred: Option<Vec<DurableRecord>>,
}

impl WrittenLog {
    pub(crate) fn new(id: LogId, memory: MemoryReservation, start: Offset) -> Self {
        Self {
            id,
            is_dropped: false,
            tickets: Tickets::new(start),
            lsns: Lsns { durable: Lsn::ZERO, oldest_unflushed: None, oldest_after_plan: None },
            tail: Tail::default(),
            memory,
            withheld: WithheldAppends::default(),
            is_heavy: false,
            caching: Caching::default(),
            producers: ProducerState::default(),
            transactions: Transactions::default(),
            flushed_after_snapshot: 0,
            segments: Segments::empty(start),
            generation: Arc::new(AtomicU64::new(0)),
            compaction: CompactionState::default(),
            damage: KnownDamage::default(),
            moving: Moving::default(),
        }
    }

    pub(crate) fn bump_generation(&self) {
        self.generation.fetch_add(1, Ordering::AcqRel);
    }
}
