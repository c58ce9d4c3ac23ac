//! Copy of one partition by its leader: the next request to the source, and the effect of each response.
//!
//! ```text
//! new connection or source epoch, or an error ─► Validate ─► Fetch ◄──► FindStart (offset out of range)
//!                                                           ▲
//!                                                           └────► ReadLast (once, before the first new batch)
//! ```
//!
//! **Invariants**
//! - The position is the end of the local log, and is stored nowhere else.
//! - Records and log start offsets are taken only from a leader epoch of the source in which the local log was found to be
//!   a prefix of the source's.
//! - The driver passes a response only with the epoch and the step of its request; others are ignored.

use std::time::Duration;

use bytes::Bytes;
use chronik_protocol::batch::BatchHeader;
use chronik_types::{LeaderEpoch, Monotonic, Offset};

use crate::batches::{Appends, Limits, check_epoch, corrupt, next_batch};
use crate::cause::{Cause, CauseKind};
use crate::gap::{self, OpenTransaction};
use crate::lag::Watermarks;
use crate::last_record::LastRecord;
use crate::mutations;

/// The pause after an error that an election ends.
const RETRY: Duration = Duration::from_millis(200);
/// The pause after an error that an operator must resolve.
const SLOW_RETRY: Duration = Duration::from_secs(5);
/// Transient causes are reported after this time without a response.
const TRANSIENT_TIME: Duration = Duration::from_secs(5);

/// A comparison of the last record is reported after this time, because nothing is copied until it ends.
const SLOW_COMPARISON: Duration = Duration::from_secs(30);

/// A source that refuses the next offset this often in a row has lost it, unless its epochs show otherwise.
const REFUSALS_MAX: u32 = 25;

/// The state of the local log.
#[derive(Clone, Copy, Debug)]
pub struct LocalLog {
    /// The log start offset.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The last stable offset, if it is known.
    pub last_stable: Option<Offset>,
    /// The epoch of the last batch.
    pub last_epoch: LeaderEpoch,
    /// The epoch of the local leader.
    pub leader_epoch: LeaderEpoch,
    /// `delete.retention.ms`, if the topic is compacted.
    pub delete_retention: Option<Duration>,
}

/// The next request for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// OffsetForLeaderEpoch, for the epoch of the last local batch that is not a placeholder.
    Validate,
    /// ListOffsets, for the log start offset.
    FindStart,
    /// No request: the last record of the local log is read, for its comparison with the source.
    ReadLast,
    /// Fetch from this offset.
    Fetch(Offset),
    /// No request, because the copy has stopped or waits for its next attempt.
    Wait,
}

/// The end of a leader epoch in a log: the response of the source to OffsetForLeaderEpoch, or the end of the copy.
#[derive(Clone, Copy, Debug)]
pub struct EpochEnd {
    /// In a response, the highest epoch of the source that is not above the requested one; negative if it knows none.
    pub epoch: LeaderEpoch,
    /// The offset after the last record of that epoch.
    pub end: Offset,
}

impl EpochEnd {
    /// Stands for the response if the source was not asked.
    pub const UNKNOWN: Self = Self { epoch: LeaderEpoch::NONE, end: Offset::UNKNOWN };

    /// The end of a log with this last batch.
    #[must_use]
    pub fn of(last: &BatchHeader) -> Self {
        Self { epoch: last.leader_epoch, end: last.next_offset() }
    }

    fn is_known(self) -> bool {
        self.epoch >= LeaderEpoch::ZERO
    }
}

/// A partition in a fetch response. It is no snapshot: `Partition.readRecords` of Kafka reads the high watermark, the
/// log start offset, the last stable offset and the records in this order, while producers append.
#[derive(Clone, Copy, Debug)]
pub struct Fetched<'r> {
    /// The log start offset.
    pub start: Offset,
    /// The high watermark; negative if the leader does not know it yet.
    pub high_watermark: Offset,
    /// The last stable offset; negative if unknown.
    pub last_stable: Offset,
    /// The batches. The last one can be incomplete.
    pub records: &'r [u8],
}

/// What the driver does with a fetch response.
#[derive(Debug, Default)]
pub struct Action {
    /// The batches to append, in this order.
    pub appends: Vec<Bytes>,
    /// Asks the controller for a leader epoch above this one.
    pub raise_above: Option<LeaderEpoch>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Validate,
    FindStart,
    Fetch,
}

/// The comparison of the last copied record with the source, which follows each comparison of the epochs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    /// It waits for new records, so that idle partitions download nothing from an object store. Until then, a promotion
    /// compares the last batch. A compacted topic does not wait, because a promotion cannot compare its batches.
    Deferred,
    /// The local record must be read.
    ReadLocal,
    /// The record of the source must be fetched.
    FetchSource(LastRecord),
    Done,
}

impl Comparison {
    fn is_running(self) -> bool {
        matches!(self, Self::ReadLocal | Self::FetchSource(_))
    }
}

/// The offsets in the last fetch response.
#[derive(Clone, Copy, Debug)]
struct SourceOffsets {
    end: Offset,
    last_stable: Offset,
    /// The last stable offset of the response before. Only for that one, all markers are known to be below `end`.
    earlier_last_stable: Offset,
}

/// At the time `at`, the local log had been behind the source for `duration`.
#[derive(Clone, Copy, Debug)]
struct Behind {
    at: Monotonic,
    duration: Duration,
}

/// The state machine that copies one partition. It lasts as long as the leadership of the local partition.
#[derive(Debug)]
pub struct PartitionCopy {
    source_epoch: LeaderEpoch,
    phase: Phase,
    comparison: Comparison,
    /// When the running comparison began. An interruption repeats it, but does not change this time.
    comparing_since: Option<Monotonic>,
    /// The log start offset of the source.
    source_start: Offset,
    source: Option<SourceOffsets>,
    watermarks: Watermarks,
    began: Monotonic,
    /// The starting point of `behind_for`, until the log reaches a high watermark of the source.
    behind: Behind,
    responded_at: Monotonic,
    retry_at: Monotonic,
    cause: Option<Cause>,
    skipped: Option<Cause>,
    /// The number of times in a row that the source has refused an offset after its log start.
    refusals: u32,
    /// The end of the epoch of the last copied batch in the source, at the last comparison.
    epoch_end: Offset,
    /// The offset of a batch that the last response had after a gap and beyond its high watermark.
    unconfirmed_batch: Option<Offset>,
    /// The transactions that were open when the log start of the source has last passed the local end.
    open_before_gap: Vec<OpenTransaction>,
}

impl PartitionCopy {
    /// `behind` is the time since the partition was last known to have no lag, or since the start of its copy.
    #[must_use]
    pub fn new(now: Monotonic, behind: Duration) -> Self {
        Self {
            source_epoch: LeaderEpoch::NONE,
            phase: Phase::Validate,
            comparison: Comparison::Deferred,
            comparing_since: None,
            source_start: Offset::ZERO,
            source: None,
            watermarks: Watermarks::default(),
            began: now,
            behind: Behind { at: now, duration: behind },
            responded_at: now,
            retry_at: now,
            cause: None,
            skipped: None,
            refusals: 0,
            epoch_end: Offset::UNKNOWN,
            unconfirmed_batch: None,
            open_before_gap: Vec::new(),
        }
    }

    /// Sets the leader epoch of the source, from its metadata.
    pub fn follow(&mut self, epoch: LeaderEpoch) {
        if std::mem::replace(&mut self.source_epoch, epoch) != epoch {
            self.phase = Phase::Validate;
            // The high watermark of a new leader can be lower for a moment.
            if let Some(source) = &mut self.source {
                source.last_stable = Offset::UNKNOWN;
                source.earlier_last_stable = Offset::UNKNOWN;
            }
        }
    }

    /// Handles a new connection to the source, which can have been reset without an error, as during a pause.
    pub fn on_connected(&mut self) {
        self.phase = Phase::Validate;
    }

    /// The leader epoch for requests to the source.
    #[must_use]
    pub fn source_epoch(&self) -> LeaderEpoch {
        self.source_epoch
    }

    /// The next request.
    #[must_use]
    pub fn step(&self, now: Monotonic, local_end: Offset) -> Step {
        if self.final_cause().is_some() || now < self.retry_at {
            return Step::Wait;
        }
        match self.phase {
            Phase::Validate => Step::Validate,
            Phase::FindStart => Step::FindStart,
            Phase::Fetch => match self.comparison {
                Comparison::ReadLocal => Step::ReadLast,
                Comparison::FetchSource(last) => Step::Fetch(last.offset),
                Comparison::Deferred | Comparison::Done => {
                    Step::Fetch(local_end.max(self.source_start))
                }
            },
        }
    }

    /// Whether the batches of the next response can be appended. If not, a small response is enough.
    #[must_use]
    pub fn accepts_batches(&self) -> bool {
        self.comparison == Comparison::Done
    }

    /// The obstacle to a promotion while the last record of a compacted topic is not compared. For other topics, the
    /// promotion compares the last batch itself.
    #[must_use]
    pub fn uncompared(&self, local: &LocalLog) -> Option<Cause> {
        let is_compared = self.phase == Phase::Fetch && self.comparison == Comparison::Done;
        let is_compacted = local.delete_retention.is_some();
        (is_compacted && !is_compared && self.final_cause().is_none()).then(comparing)
    }

    /// Stops the copy: for good if the cause is final, and otherwise for a moment.
    pub fn stop(&mut self, now: Monotonic, cause: Cause) {
        if self.final_cause().is_none() {
            self.retry_at = now.after(if cause.kind.is_transient() { RETRY } else { SLOW_RETRY });
            self.phase = Phase::Validate;
            self.cause = Some(cause);
        }
    }

    /// Handles the response to [`Step::Validate`]. `last` is the end of the last local batch that is not a placeholder, and
    /// `epoch_end` the end of its epoch in the source.
    pub fn on_validated(&mut self, now: Monotonic, last: Option<EpochEnd>, epoch_end: EpochEnd) {
        self.epoch_end = if epoch_end.is_known() { epoch_end.end } else { Offset::UNKNOWN };

        if let Some(last) = last
            && self.source_has_lost(last, epoch_end)
            && !mutations::skip_source_validation()
        {
            // The local log is not truncated, because it can have the only copy of these records.
            let text = format!(
                "The source has lost or replaced records: it no longer has offset {} of \
                 leader epoch {}.",
                last.end.0 - 1,
                last.epoch
            );
            self.stop(now, CauseKind::Diverged.because(text));
        } else {
            self.phase = Phase::Fetch;
            self.comparison = Comparison::Deferred;
        }
    }

    /// Whether the epochs of the source show that its log does not contain the copied batch that ends at `last`.
    fn source_has_lost(&self, last: EpochEnd, epoch_end: EpochEnd) -> bool {
        if epoch_end.is_known() {
            return epoch_end.epoch < last.epoch || epoch_end.end < last.end;
        }

        // Logs of old formats have no epochs, so an unknown epoch proves no loss. A current epoch below that of
        // the batch does. Old brokers do not report their current epoch either.
        (LeaderEpoch::ZERO..last.epoch).contains(&self.source_epoch)
    }

    /// Handles the result of [`Step::ReadLast`], which is `None` if the local log has no record to compare.
    pub fn on_last_record(&mut self, now: Monotonic, read: Result<Option<LastRecord>, Cause>) {
        match read {
            Ok(Some(last)) => self.comparison = Comparison::FetchSource(last),
            Ok(None) => self.comparison = Comparison::Done,
            // Only the read is repeated, because a response of the source would clear the cause before it is reported.
            Err(cause) => {
                self.retry_at = now.after(RETRY);
                self.cause = Some(cause);
            }
        }
    }

    /// Handles OFFSET_OUT_OF_RANGE.
    pub fn on_out_of_range(&mut self) {
        match self.comparison {
            // The same leader has just accepted the end of the copy, so it has deleted the record.
            Comparison::FetchSource(_) => self.comparison = Comparison::Done,
            _ => self.phase = Phase::FindStart,
        }
    }

    /// Handles the response to [`Step::FindStart`]. `open` are the transactions of the local log, the oldest first.
    pub fn on_start(
        &mut self,
        now: Monotonic,
        local: &LocalLog,
        open: Vec<OpenTransaction>,
        start: Offset,
    ) {
        let from = local.end.max(self.source_start);
        if start <= from {
            self.on_refusal(now, from, start);
            return;
        }

        // The source has deleted the next offsets, so the copy continues at its log start.
        if local.end > Offset::ZERO {
            let text = format!(
                "The source has deleted the offsets {} to {} before they were copied.",
                local.end,
                start.0 - 1
            );
            self.skipped = Some(CauseKind::Skipped.because(text));
        }
        self.open_before_gap = open;
        self.source_start = start;
        self.phase = Phase::Fetch;
    }

    /// Handles a source that has refused the offset `from`, although its log `start` is not above that offset.
    fn on_refusal(&mut self, now: Monotonic, from: Offset, start: Offset) {
        self.refusals = self.refusals.saturating_add(1);
        if self.refusals == 1 {
            // A new leader can respond so for a moment. The comparison of the epochs shows a real loss at once.
            self.phase = Phase::Validate;
            return;
        }

        let is_known_to_reach_offset = start.max(self.epoch_end) >= from;
        let cause = if self.refusals >= REFUSALS_MAX && !is_known_to_reach_offset {
            CauseKind::Diverged
                .because(format!("The source has lost records: its log ends before offset {from}."))
        } else {
            CauseKind::SourcePartition
                .because(format!("The source refuses offset {from} as out of range."))
        };
        self.stop(now, cause);
    }

    /// Handles a response to [`Step::Fetch`] that does not list the partition, because nothing has changed.
    pub fn on_unchanged(&mut self, at: Monotonic, local: &LocalLog) {
        self.begin_comparison(local, false);
        if let Some(source) = &mut self.source {
            source.earlier_last_stable = source.last_stable;
        }
        self.on_response(at);
    }

    fn on_response(&mut self, at: Monotonic) {
        if let Some(source) = self.source {
            self.watermarks.add(source.end, at);
        }
        self.responded_at = at;
        self.refusals = 0;

        let since = self.comparing_since.unwrap_or(at);
        self.comparing_since = self.comparison.is_running().then_some(since);
        let is_slow = self.comparing_since.is_some_and(|since| at.since(since) >= SLOW_COMPARISON);
        self.cause = is_slow.then(comparing);
    }

    /// Handles the response to [`Step::Fetch`], which shows the state of the source at the time `at` or later.
    pub fn on_fetched(
        &mut self,
        at: Monotonic,
        local: &LocalLog,
        limits: &Limits,
        fetched: &Fetched<'_>,
    ) -> Action {
        if local.start == local.end || self.source_start >= local.end {
            // No record remains that a missing tombstone or marker could affect.
            self.behind = Behind { at, duration: Duration::ZERO };
        }

        let mut appends = Appends::after(local.end, local.last_epoch);
        let has_new_records = !fetched.records.is_empty() || fetched.high_watermark > local.end;
        self.begin_comparison(local, has_new_records);
        let is_comparing = self.comparison.is_running();
        let result = if is_comparing {
            self.compare(limits, fetched)
        } else {
            self.collect(at, local, limits, fetched, &mut appends)
        };
        if result.as_ref().is_err_and(|cause| cause.kind == CauseKind::Diverged) {
            appends = Appends::after(local.end, local.last_epoch);
        }

        if fetched.high_watermark >= Offset::ZERO {
            self.source = Some(SourceOffsets {
                end: fetched.high_watermark,
                last_stable: fetched.last_stable,
                earlier_last_stable: self
                    .source
                    .map_or(Offset::UNKNOWN, |earlier| earlier.last_stable),
            });
        } else {
            self.source = None;
        }
        self.on_response(at);
        if let Err(cause) = result {
            self.stop(at, cause);
        }

        // Batches keep the epochs of the source, and followers reject epochs above that of their leader.
        // So the batches are dropped, and fetched again after the controller has raised the local epoch.
        let epoch = appends.epoch.max(self.source_epoch);
        if epoch >= local.leader_epoch {
            self.retry_at = at.after(RETRY);
            return Action { appends: Vec::new(), raise_above: Some(epoch) };
        }

        // The log start of a source with other records must not delete the copy.
        if !is_comparing {
            // A higher start is applied only through `on_start`, which notes the open transactions.
            self.source_start = self.source_start.max(fetched.start.min(local.end));
        }
        Action { appends: appends.finish(), raise_above: None }
    }

    /// Begins a deferred comparison if it is due.
    fn begin_comparison(&mut self, local: &LocalLog, has_new_records: bool) {
        if self.comparison != Comparison::Deferred {
            return;
        }

        let is_compacted = local.delete_retention.is_some();
        if local.start >= local.end || mutations::skip_last_record_comparison() {
            self.comparison = Comparison::Done;
        } else if has_new_records || is_compacted {
            self.comparison = Comparison::ReadLocal;
        }
    }

    /// Compares the last copied record with the first batch of a response. The further batches are fetched again.
    fn compare(&mut self, limits: &Limits, fetched: &Fetched<'_>) -> Result<(), Cause> {
        let Comparison::FetchSource(last) = self.comparison else { return Ok(()) };
        let Some((_, batch)) = next_batch(fetched.records, last.offset, limits)? else {
            return Ok(());
        };

        if last.is_replaced_in(batch) {
            let text = format!(
                "The source has replaced records: it has another record at offset {}.",
                last.offset
            );
            return Err(CauseKind::Diverged.because(text));
        }
        self.comparison = Comparison::Done;
        Ok(())
    }

    /// Adds the batches before the first one that cannot be copied.
    fn collect(
        &mut self,
        at: Monotonic,
        local: &LocalLog,
        limits: &Limits,
        fetched: &Fetched<'_>,
        appends: &mut Appends,
    ) -> Result<(), Cause> {
        let exceeded_retention =
            local.delete_retention.filter(|limit| self.behind_for(at) > *limit);
        let unconfirmed = self.unconfirmed_batch.take();
        let mut rest = fetched.records;
        while let Some((header, batch)) = next_batch(rest, appends.end, limits)? {
            rest = rest.get(batch.len()..).unwrap_or_default();
            check_epoch(&header, self.source_epoch)?;

            // The CRC does not cover the offset. A batch can be newer than the high watermark of its own response, but
            // not than that of the next one. Without a gap before it, its offset needs no confirmation.
            let is_beyond_end =
                (Offset::ZERO..=header.base_offset).contains(&fetched.high_watermark);
            if is_beyond_end && header.base_offset > appends.end {
                self.unconfirmed_batch = Some(header.base_offset);
                if self.unconfirmed_batch != unconfirmed {
                    return Ok(());
                }
                let reason = format!("the partition ends at {}", fetched.high_watermark);
                return Err(corrupt(header.base_offset, reason));
            }

            if header.base_offset < appends.end {
                let text = format!(
                    "The source has replaced records: its batch at offset {} overlaps the copy.",
                    header.base_offset
                );
                // Only an overlap with the local log is a divergence. One within the response is damage.
                let kind = if appends.end == local.end {
                    CauseKind::Diverged
                } else {
                    CauseKind::CorruptBatch
                };
                return Err(kind.because(text));
            }

            // Offsets without records show that the source has compacted this part of its log.
            let lacks_records =
                header.base_offset > appends.end || header.record_count <= header.last_offset_delta;
            if let Some(limit) = exceeded_retention
                && lacks_records
                && !mutations::continue_stale_partition()
            {
                return Err(CauseKind::Stale.because(format!(
                    "The copy was behind for longer than delete.retention.ms={}, so the source can have removed \
                     tombstones or transaction markers after offset {}.",
                    limit.as_millis(),
                    appends.end
                )));
            }

            self.fill_deleted(appends, header.base_offset, limits)?;
            appends.push(&header, batch, rest.len(), limits)?;
        }

        // A response without batches proves nothing, unless the source has no records at all.
        let is_empty =
            fetched.start == fetched.high_watermark && fetched.start == self.source_start;
        if is_empty || (fetched.records.is_empty() && mutations::fill_gap_of_empty_response()) {
            self.fill_deleted(appends, fetched.high_watermark, limits)?;
            appends.fill(fetched.high_watermark)?;
        }
        Ok(())
    }

    /// Fills the offsets before `next` that are below the log start of the source.
    fn fill_deleted(
        &self,
        appends: &mut Appends,
        next: Offset,
        limits: &Limits,
    ) -> Result<(), Cause> {
        gap::fill(appends, next.min(self.source_start), &self.open_before_gap, limits)
    }

    /// Handles the current state of the local log. Returns its new log start offset, if that advances.
    pub fn observe(&mut self, now: Monotonic, local: &LocalLog) -> Option<Offset> {
        self.watermarks.reach(local.high_watermark);
        if self.final_cause().is_some() {
            return None;
        }

        // The records below `start` can be deleted, because the source has deleted them, in an epoch in
        // which the copy was a prefix of its log. A halted partition, which can be the only copy, never
        // gets here.
        let start = self.source_start.min(local.high_watermark);
        if start > local.start {
            return Some(start);
        }

        // Another leader of this partition can have skipped the marker of a transaction that this replica has.
        if let (Some(source), Some(stable), Phase::Fetch) =
            (self.source, local.last_stable, self.phase)
            && local.high_watermark >= source.end
            && stable.max(local.start) < source.earlier_last_stable.min(source.end)
            && !mutations::continue_stale_partition()
        {
            let text = format!(
                "The source has removed the end of the transaction that is open here at \
                 offset {stable}."
            );
            self.stop(now, CauseKind::Stale.because(text));
        }
        None
    }

    /// The time since the log last had all records of the source, or since it had none.
    #[must_use]
    pub fn behind_for(&self, now: Monotonic) -> Duration {
        let without_catching_up = now.since(self.behind.at).saturating_add(self.behind.duration);
        let since_reached =
            self.watermarks.reached_at.map_or(Duration::MAX, |reached| now.since(reached));
        without_catching_up.min(since_reached)
    }

    /// The age of the newest response whose high watermark the local one has reached.
    #[must_use]
    pub fn lag_time(&self, now: Monotonic) -> Duration {
        now.since(self.watermarks.reached_at.unwrap_or(self.began))
    }

    /// The last known high watermark of the source.
    #[must_use]
    pub fn source_end(&self) -> Option<Offset> {
        self.source.map(|source| source.end)
    }

    /// The cause that has stopped the copy for good.
    #[must_use]
    pub fn final_cause(&self) -> Option<&Cause> {
        self.cause.as_ref().filter(|cause| cause.kind.is_final())
    }

    /// The reason why nothing is copied, and the last skipped offsets.
    pub fn causes(&self, now: Monotonic) -> impl Iterator<Item = &Cause> {
        let has_lasted = now.since(self.responded_at) >= TRANSIENT_TIME;
        let cause = self.cause.iter().filter(move |cause| has_lasted || !cause.kind.is_transient());
        cause.chain(&self.skipped)
    }
}

/// The cause of a partition that waits for the comparison of its last record.
fn comparing() -> Cause {
    CauseKind::Comparing.because("The last copied record is not yet compared with the source.")
}
