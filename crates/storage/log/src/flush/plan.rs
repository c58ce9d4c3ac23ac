//! The plan of a flush: all that it needs from a log, so that it writes the files without the lock.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use chronik_journal::{FlushRecord, Reservation};
use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, Timestamp};

use super::decision::{self, Decision, FlushExtent, ProducerFacts, Situation, Snapshot, Withheld};
use crate::config::LogConfig;
use crate::log::{Log, LogState, WrittenLog};
use crate::mutations;
use crate::producers::loader::ProducerLoader;
use crate::segment::active::ActiveSegment;
use crate::volume::SharedVolume;

/// The distance between the producer snapshots of direct writes, which few logs have, with large batches.
const DIRECT_SNAPSHOT_BYTES: u64 = 64 << 20;

/// The flush of one log.
pub(crate) struct FlushPlan {
    pub(crate) log: Arc<Log>,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) from: Offset,
    pub(crate) end: Offset,
    pub(crate) batches: Vec<Bytes>,
    pub(crate) bytes: usize,
    pub(crate) active: Option<ActiveSegment>,
    /// Whether the end of the last segment must first be read from its files.
    pub(crate) active_unloaded: bool,
    pub(crate) stale: BTreeSet<String>,
    /// Set if a producer snapshot must be written, because the log has or had a producer.
    pub(crate) producers: Option<ProducerLoader>,
    pub(crate) newest_snapshot: Option<Offset>,
    /// Whether this flush must sync the directory of the log, because a crash can have left it
    /// unsynced.
    pub(crate) dir_unsynced: bool,
    /// Whether all records are below the log start offset, so that no segment is needed.
    pub(super) skipped: bool,
    /// Whether this flush closes the active segment and creates an empty one.
    pub(crate) closes_segment: bool,
    /// The time of day at which the flush was planned.
    pub(crate) time: Timestamp,
    /// See [`Snapshot::Optional`].
    pub(crate) postpones_snapshot: bool,
    /// Whether the log has cached appends. They can take seconds of a slow disk.
    pub(crate) is_cached: bool,
    /// Set for a direct write: the value of `WithheldAppends::journaled` when it was planned.
    pub(crate) withheld: Option<u64>,
    /// The `FLUSHED` record. The active segment is set after the files are written.
    pub(crate) flush_record: FlushRecord,
    pub(crate) reservation: Option<Reservation>,
    pub(super) generation: u64,
}

impl Log {
    /// Prepares the flush of a log. `None` if there is nothing to flush, or if the flush must wait.
    pub(crate) fn plan_flush(
        self: &Arc<Self>,
        volume: &SharedVolume,
        extent: FlushExtent,
    ) -> Option<FlushPlan> {
        let mut state = self.lock();
        let LogState { offsets, epochs, written, config, closed, .. } = &mut *state;
        let written = written.as_mut().filter(|_| volume.owns(self))?;

        // The files of a moving log must not change, so only the journal can make its appends durable.
        written.moving.frozen_for.take_if(|target| target.is_offline());
        if written.moving.frozen_for.is_some() {
            volume.journal_withheld(self.class, written);
            return None;
        }
        if *closed {
            return None;
        }

        let from = written.segments.end();
        let decision = decision::decide(extent, written.situation(volume, offsets.end()));
        let end = match decision {
            Decision::Nothing | Decision::Later => return None,
            Decision::DurableRecords => offsets.durable().max(from),
            Decision::DirectWrite => offsets.end(),
        };
        let is_direct = decision == Decision::DirectWrite;
        assert!(
            from <= end && end <= offsets.end(),
            "{self:?} flushes {from}..{end} of {offsets:?}"
        );

        written.lsns.oldest_after_plan = None;
        if mutations::forget_aborted_before_flush() {
            written.newest_aborted().drop_below(end);
        }

        let mut batches =
            Vec::from_iter(written.tail.range(from, end).map(|batch| batch.bytes.clone()));
        let snapshot_bytes = match (decision, extent) {
            (Decision::DirectWrite, FlushExtent::Withheld) => DIRECT_SNAPSHOT_BYTES,
            _ => volume.options.checkpoint_bytes,
        };
        let snapshot = decision::snapshot(written.producer_facts(&batches, end, snapshot_bytes));
        let loader = || written.segments.producer_loader(&self.shared, from, from);
        let producers = (snapshot != Snapshot::Unneeded).then(loader);

        // Records below a durable log start offset need no segment, unless the producer state at the end depends on them.
        let is_deleted = end <= offsets.start() && written.tickets.start_is_durable();
        let skipped = is_deleted && producers.is_none() && written.segments.producers_known_at(end);
        if skipped {
            batches.clear();
        }

        let flush_record = FlushRecord {
            lsn: written.lsns.durable,
            start: offsets.start().min(end),
            end,
            epochs: epochs.up_to(end),
            active_segment: None,
            high_watermark: offsets.high_watermark().min(end),
            purged: written.compaction.purged,
            compacted_end: written.compaction.compacted_end,
        };
        let segments = &written.segments;
        Some(FlushPlan {
            log: Arc::clone(self),
            config: Arc::clone(config),
            from,
            end,
            bytes: size_of_all(&batches),
            batches,
            active: segments.active.as_deref().cloned(),
            active_unloaded: segments.active.is_none() && !segments.list().is_empty(),
            stale: written.removable_files(),
            producers,
            newest_snapshot: segments.snapshots.last().copied(),
            dir_unsynced: segments.dir_unsynced,
            skipped,
            closes_segment: written.compaction.closes_segment,
            time: volume.env.clock.wall(),
            postpones_snapshot: snapshot == Snapshot::Optional,
            is_cached: written.withheld.due().is_some(),
            withheld: is_direct.then_some(written.withheld.journaled),
            flush_record,
            reservation: None,
            generation: written.generation.load(Ordering::Acquire),
        })
    }
}

impl WrittenLog {
    /// `end` is the log end offset.
    fn situation(&self, volume: &SharedVolume, end: Offset) -> Situation<'_> {
        let withheld = if volume.has_large_cache(self, end) {
            Withheld::LargeCache
        } else if self.withheld.is_empty() {
            Withheld::None
        } else {
            Withheld::Some
        };

        let has_work = self.lsns.oldest_unflushed.is_some()
            || !self.segments.stale.is_empty()
            || !self.compaction.is_journaled()
            || self.compaction.closes_segment;
        Situation { tickets: &self.tickets, withheld, has_work }
    }

    /// For a flush of these `batches` up to `end`, if snapshots are at most `snapshot_bytes` apart.
    fn producer_facts(&self, batches: &[Bytes], end: Offset, snapshot_bytes: u64) -> ProducerFacts {
        let headers = || batches.iter().filter_map(|batch| BatchHeader::parse(batch).ok());
        let after_snapshot = self.flushed_after_snapshot + size_of_all(batches);
        ProducerFacts {
            changes_segments: end > self.segments.end() || self.compaction.closes_segment,
            has_snapshot: !self.segments.snapshots.is_empty(),
            has_idempotent_batch: headers().any(|header| header.is_idempotent()),
            has_marker: headers().any(|header| header.attributes.is_control()),
            is_far_from_snapshot: after_snapshot as u64 >= snapshot_bytes,
        }
    }
}

fn size_of_all(batches: &[Bytes]) -> usize {
    batches.iter().map(Bytes::len).sum()
}
