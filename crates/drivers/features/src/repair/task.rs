//! The task of a log that is damaged, or may be: repeats checks and repairs until it is intact.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_core::event::{Event, Severity};
use chronik_core::replication::Replication;
use chronik_log::{Damage, DiskError, Log, ReadError, RepairScope, UnprovenTransaction};
use chronik_types::{Backoff, ErrorCode, Offset, TopicPartition};

use crate::repair::copy::SegmentCopy;
use crate::repair::{DamagedSegment, Obstacle, Repairs, SuspectLog, describe_offsets, handover};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
/// Damaged segments are read again after this many attempts, because their damage can change.
const ATTEMPTS_PER_CHECK: u32 = 120;
/// The pause after a check without damage, in case that reads continue to fail.
const PAUSE_IF_INTACT: Duration = Duration::from_millis(500);
/// The bytes of one blocking step of a check.
const STEP_BYTES: u64 = 16 << 20;

/// The reason why a log cannot be opened.
#[derive(Debug, thiserror::Error)]
enum OpenError {
    #[error("{0}")]
    Storage(String),
    /// Its missing files cannot be created.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// Repairs a log, and meanwhile hands its leadership to an intact replica.
pub(super) async fn run(repairs: Arc<Repairs>, tp: TopicPartition) {
    let topic = repairs
        .core
        .committed
        .borrow()
        .image
        .topic(tp.topic_id)
        .map(|topic| Arc::clone(&topic.name));
    let mut task = RepairTask {
        repairs: &repairs,
        tp,
        topic: topic.unwrap_or_default(),
        has_found_damage: false,
    };
    tokio::select! {
        biased;
        () = task.run() => {}
        never = handover::run(&repairs, tp) => match never {},
    }

    // The scrubber reports a file that cannot be written.
    _ = repairs.progress.save(&repairs).await;
}

struct RepairTask<'b> {
    repairs: &'b Arc<Repairs>,
    tp: TopicPartition,
    topic: Arc<str>,
    has_found_damage: bool,
}

impl RepairTask<'_> {
    async fn run(&mut self) {
        let repairs = self.repairs;
        let tp = self.tp;
        let Some(wake) = repairs.with_log(tp, |log| Arc::clone(&log.wake)) else { return };

        let mut backoff = BACKOFF;
        for attempt in (1..=ATTEMPTS_PER_CHECK).cycle() {
            let skip = repairs.with_log(tp, |log| log.skip.take()).flatten();
            let failure = match self.open().await {
                Ok(Some(log)) => {
                    let checks_again = attempt == ATTEMPTS_PER_CHECK;
                    let result = self.attempt(&log, skip.clone(), checks_again).await;
                    result.err().map(|error| error.to_string())
                }
                Ok(None) => {
                    repairs.state.lock().logs.remove(&tp);
                    return;
                }
                Err(error) => Some(error.to_string()),
            };

            if !self.has_found_damage && failure.is_none() {
                tokio::time::sleep(PAUSE_IF_INTACT).await;
            }
            if self.end_attempt(failure, skip, !backoff.is_longest()) {
                return;
            }

            _ = repairs.progress.save(self.repairs).await;
            // A request of an operator or a new suspect ends the wait.
            let _timed_out = tokio::time::timeout(backoff.step(), wake.notified()).await;
        }
    }

    /// Records the end of an attempt. Returns whether the log is intact, so that the task ends.
    fn end_attempt(
        &self,
        failure: Option<String>,
        skip: Option<Range<Offset>>,
        retries_soon: bool,
    ) -> bool {
        let mut state = self.repairs.state.lock();
        let Some(log) = state.logs.get_mut(&self.tp) else { return true };
        if let Some(why) = &failure
            && failure != log.failure
        {
            tracing::error!(
                topic = &*self.topic,
                partition = self.tp.partition,
                why,
                "log cannot be checked"
            );
        }

        // A log is usually busy only for a moment, so the request of an operator stays open for the
        // next attempt.
        let is_busy = log.segments.values().any(|segment| segment.obstacle == Some(Obstacle::Busy));
        let keeps_request = is_busy && retries_soon;
        if keeps_request && log.skip.is_none() {
            log.skip = skip;
        }
        log.is_running =
            keeps_request || log.skip.is_some() || (failure.is_none() && !log.suspects.is_empty());
        log.failure = failure;

        let is_intact = !log.is_running && log.failure.is_none() && log.segments.is_empty();
        if is_intact {
            state.logs.remove(&self.tp);
        }
        is_intact
    }

    /// The log; `None` if this broker has no replica of the partition.
    async fn open(&self) -> Result<Option<Arc<Log>>, OpenError> {
        let repairs = Arc::clone(self.repairs);
        let tp = self.tp;
        let topic = Arc::clone(&self.topic);
        chronik_env::blocking(move || open_damaged(&repairs, tp, &topic)).await
    }

    /// Checks the suspects, and repairs the damaged segments, the newest first: its damage can
    /// prevent appends. A skip begins with the oldest; see [`RepairScope::Skip`].
    async fn attempt(
        &mut self,
        log: &Arc<Log>,
        skip: Option<Range<Offset>>,
        checks_again: bool,
    ) -> Result<(), ReadError> {
        let repairs = self.repairs;
        let tp = self.tp;
        let own = log.offsets();
        repairs.with_log(tp, |state| state.suspect_outdated(own.start..own.end, checks_again));

        // The segments that this attempt could not improve.
        let mut tried = BTreeSet::new();
        loop {
            while let Some(offset) =
                repairs.with_log(tp, |state| state.suspects.first().copied()).flatten()
            {
                self.check(log, offset).await?;
            }

            let next = repairs.with_log(tp, |state| {
                let mut segments = state.segments.iter().filter(|(base, _)| !tried.contains(*base));
                let (base, segment) =
                    if skip.is_some() { segments.next() } else { segments.next_back() }?;
                Some((*base, segment.damage.clone()))
            });
            let Some((base, before)) = next.flatten() else { return Ok(()) };

            let mut copy = SegmentCopy::new(self.repairs, Arc::clone(log), skip.clone());
            match copy.run(&before).await {
                // This repair can have replaced other damaged segments too.
                Ok(RepairScope::FromStart) => {
                    repairs.with_log(tp, |state| state.suspects.extend(state.segments.keys()));
                }
                Ok(_) => {}
                Err(obstacle) => {
                    tried.insert(base);
                    if skip.is_some()
                        && let Obstacle::Failed(cause) = &obstacle
                    {
                        repairs.count(tp, |totals| totals.skip_error = Some(cause.clone()));
                    }
                    self.record_obstacle(base, &obstacle);
                    continue;
                }
            }
            self.report_unproven(copy.unproven);

            // A new segment can have replaced a missing one.
            let mut after = self.check(log, base).await?;
            for damage in before.iter().filter(|damage| damage.segment != base) {
                after.extend(self.check(log, damage.segment).await?);
            }
            if after == before {
                tried.insert(base);
            }
            self.report_repair(&before, &after, &copy.skipped);
        }
    }

    /// Records why the segment at `base` is not repaired, and logs a reason that is new.
    fn record_obstacle(&self, base: Offset, obstacle: &Obstacle) {
        let is_new = self.repairs.with_log(self.tp, |state| {
            let Some(segment) = state.segments.get_mut(&base) else { return false };
            let previous = segment.obstacle.replace(obstacle.clone());
            previous.as_ref() != Some(obstacle)
        });
        if is_new == Some(true) {
            let topic = &*self.topic;
            let partition = self.tp.partition;
            tracing::warn!(topic, partition, %obstacle, "damage is not repaired");
        }
    }

    /// Checks the segment that contains `offset`, and records and returns its damage.
    async fn check(&mut self, log: &Arc<Log>, offset: Offset) -> Result<Vec<Damage>, ReadError> {
        let repairs = self.repairs;
        let tp = self.tp;
        let slot = repairs.slots.acquire().await;
        let (base, damage) = loop {
            match log.volume().read_unless_offline(check_segment(log, offset)).await {
                Err(ReadError::Changed) => {}
                checked => break checked?,
            }
        };
        drop(slot);

        let known = repairs.with_log(tp, |state| state.record_check(offset, base, &damage));
        let known = known.unwrap_or_default();
        let is_new = |damage: &&Damage| {
            let Range { start, end } = damage.offsets;
            !known.iter().any(|known| known.offsets.start <= start && end <= known.offsets.end)
        };
        for Damage { file, position, offsets, .. } in damage.iter().filter(is_new) {
            self.has_found_damage = true;
            self.repairs.metrics.damages.inc();
            let place = format!(
                "{} in {}, from byte {position}",
                describe_offsets(offsets),
                file.display()
            );
            self.event(Severity::Warn, &format!("found damage: {place}"));
        }
        Ok(damage)
    }

    fn report_repair(&self, before: &[Damage], after: &[Damage], skipped: &[Range<Offset>]) {
        let count = |offsets: &Range<Offset>| offsets.end.since(offsets.start).unsigned_abs();
        let total = |damage: &[Damage]| damage.iter().map(|part| count(&part.offsets)).sum::<u64>();
        let skipped_records = skipped.iter().map(count).sum();
        let repaired = total(before).saturating_sub(total(after)).saturating_sub(skipped_records);

        let metrics = &self.repairs.metrics;
        metrics.repaired_records.inc_by(repaired);
        metrics.skipped_records.inc_by(skipped_records);
        self.repairs.count(self.tp, |totals| {
            totals.repaired_records += repaired;
            totals.skipped_records += skipped_records;
        });

        for offsets in skipped {
            let offsets = describe_offsets(offsets);
            self.event(Severity::Bad, &format!("skipped {offsets} at the request of an operator"));
        }
        if repaired > 0 {
            let records = if repaired == 1 { "record" } else { "records" };
            self.event(
                Severity::Info,
                &format!("restored {repaired} {records} from other replicas"),
            );
        }
    }

    fn report_unproven(&self, unproven: Vec<UnprovenTransaction>) {
        let topic = &*self.topic;
        let partition = self.tp.partition;
        for UnprovenTransaction { producer_id, offsets } in &unproven {
            let offsets = describe_offsets(offsets);
            tracing::warn!(
                topic,
                partition,
                %producer_id,
                offsets,
                "the marker of a transaction may have been skipped"
            );
        }

        if !unproven.is_empty() {
            let what = "may have skipped the markers of transactions, which can have the wrong \
                        result; the log of the node names them";
            self.event(Severity::Warn, what);
        }
        self.repairs.count(self.tp, |totals| totals.unproven_transactions.extend(unproven));
    }

    fn event(&self, severity: Severity, what: &str) {
        let node = self.repairs.core.options.node_id;
        let topic = &self.topic;
        let text = format!("The replica of {topic}-{} on node {node} {what}.", self.tp.partition);
        match severity {
            Severity::Info => tracing::info!("{text}"),
            _ => tracing::warn!("{text}"),
        }
        let about = vec![format!("topic/{topic}"), format!("node/{node}")];
        let event = Event { about, severity, text };
        self.repairs.core.add_event(event);
    }
}

impl SuspectLog {
    /// Requests another check of the segments with damage outside the offsets of the log, because
    /// retention and truncations remove damage too. With `checks_all`, of all damaged segments.
    fn suspect_outdated(&mut self, log_offsets: Range<Offset>, checks_all: bool) {
        let is_removed = |damage: &Damage| {
            let Range { start, end } = damage.offsets;
            start < end && (start < log_offsets.start || end > log_offsets.end)
        };
        for (base, segment) in &self.segments {
            if checks_all || segment.damage.iter().any(is_removed) {
                self.suspects.insert(*base);
            }
        }
    }

    /// Records the damage of the segment at `base`, which contains the suspect `offset`. Returns
    /// the damage that was known before.
    fn record_check(&mut self, offset: Offset, base: Offset, damage: &[Damage]) -> Vec<Damage> {
        self.suspects.remove(&offset);
        // The suspect can be the base offset of a segment that was replaced since its last check.
        let at_offset = self.segments.remove(&offset);
        let known = self.segments.remove(&base).or(at_offset);

        if !damage.is_empty() {
            let obstacle = known.as_ref().and_then(|known| known.obstacle.clone());
            self.segments.insert(base, DamagedSegment { damage: damage.to_vec(), obstacle });
        }
        known.map(|known| known.damage).unwrap_or_default()
    }
}

/// Opens a log, if necessary after creating the missing files that prevent it. Blocks.
fn open_damaged(
    repairs: &Arc<Repairs>,
    tp: TopicPartition,
    topic: &str,
) -> Result<Option<Arc<Log>>, OpenError> {
    if let Ok(log) = open_replica(repairs, tp) {
        return Ok(log);
    }

    repairs.core.storage.make_openable(tp, topic)?;
    // The highest offset selects the last segment for a check.
    repairs.with_log(tp, |state| state.suspects.insert(Offset(i64::MAX)));
    let opened = open_replica(repairs, tp);
    resume(repairs, tp, topic);
    opened
}

fn open_replica(repairs: &Repairs, tp: TopicPartition) -> Result<Option<Arc<Log>>, OpenError> {
    match repairs.core.partitions.replica_by_id(tp) {
        Ok(partition) => Ok(Some(Arc::clone(&partition.log))),
        Err(error) if error.code != ErrorCode::KafkaStorageError => Ok(None),
        Err(error) => Err(OpenError::Storage(error.message.unwrap_or_default().into_owned())),
    }
}

/// Restarts the replication and the coordinator of a log that could not be opened.
fn resume(repairs: &Arc<Repairs>, tp: TopicPartition, topic: &str) {
    if repairs.core.partitions.opened(tp).is_none() {
        return;
    }
    let image = repairs.core.image();
    Replication::image_changed(&repairs.core, tp, None, image.partition(tp));
    repairs.coordinators.partition_changed(topic, tp);
}

/// The base offset and the damage of the segment that contains `offset`.
async fn check_segment(log: &Arc<Log>, offset: Offset) -> Result<(Offset, Vec<Damage>), ReadError> {
    let log = Arc::clone(log);
    let Some(mut check) = chronik_env::blocking(move || log.check_segment(offset)).await? else {
        return Ok((offset, Vec::new()));
    };
    loop {
        let damage;
        (damage, check) = chronik_env::blocking(move || (check.step(STEP_BYTES), check)).await;
        if let Some(damage) = damage? {
            return Ok((check.offsets().start, damage));
        }
    }
}
