//! The task of a log that is damaged, or may be: repeats checks and repairs until it is intact.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_core::event::{Event, Severity};
use chronik_core::replication::Replication;
use chronik_core::tasks::Backoff;
use chronik_log::{Damage, Log, ReadError, RepairScope, UnprovenTransaction};
use chronik_types::{ErrorCode, Offset, TopicPartition};

use crate::repair::copy::SegmentCopy;
use crate::repair::{DamagedSegment, Obstacle, Repairs, describe_offsets, handover};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
/// Damaged segments are read again after this many attempts, because their damage can change.
const ATTEMPTS_PER_CHECK: u32 = 120;
/// The pause after a check without damage, in case that reads continue to fail.
const PAUSE_IF_INTACT: Duration = Duration::from_millis(500);
/// The bytes of one blocking step of a check.
const STEP_BYTES: u64 = 16 << 20;

pub(super) async fn run(repairs: Arc<Repairs>, tp: TopicPartition) {
    let topic =
        repairs.core.committed.borrow().image.topic(tp.topic_id).map(|t| Arc::clone(&t.name));
    let mut task = Task { repairs: &repairs, tp, topic: topic.unwrap_or_default(), found: false };
    tokio::select! {
        biased;
        () = task.run() => {}
        never = handover::run(&repairs, tp) => match never {},
    }
    // The scrubber reports a file that cannot be written.
    _ = repairs.progress.save(&repairs).await;
}

struct Task<'b> {
    repairs: &'b Arc<Repairs>,
    tp: TopicPartition,
    topic: Arc<str>,
    /// Whether the task has found damage.
    found: bool,
}

impl Task<'_> {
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
                    self.attempt(&log, skip.clone(), checks_again)
                        .await
                        .err()
                        .map(|e| e.to_string())
                }
                Ok(None) => return drop(repairs.state.lock().logs.remove(&tp)),
                Err(why) => Some(why),
            };
            if !self.found && failure.is_none() {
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

    /// Returns whether the log is intact, so that the task ends. An operator waits for the next attempt
    /// if it `is_soon` and the log was busy.
    fn end_attempt(
        &self,
        failure: Option<String>,
        skip: Option<Range<Offset>>,
        is_soon: bool,
    ) -> bool {
        let mut state = self.repairs.state.lock();
        let Some(log) = state.logs.get_mut(&self.tp) else { return true };
        if let Some(why) = failure.as_ref().filter(|_| failure != log.failure) {
            tracing::error!(
                topic = &*self.topic,
                partition = self.tp.partition,
                why,
                "log cannot be checked"
            );
        }
        let is_busy = log.segments.values().any(|s| s.obstacle == Some(Obstacle::Busy));
        if is_busy && is_soon {
            log.skip = log.skip.take().or(skip);
        }
        log.is_running = (is_busy && is_soon)
            || log.skip.is_some()
            || (failure.is_none() && !log.suspects.is_empty());
        log.failure = failure;
        let is_intact = !log.is_running && log.failure.is_none() && log.segments.is_empty();
        if is_intact {
            state.logs.remove(&self.tp);
        }
        is_intact
    }

    /// The log; `None` if this broker has no replica of the partition.
    async fn open(&self) -> Result<Option<Arc<Log>>, String> {
        let repairs = Arc::clone(self.repairs);
        let tp = self.tp;
        let topic = Arc::clone(&self.topic);
        chronik_env::blocking(move || {
            let open = || match repairs.core.partitions.replica_by_id(tp) {
                Ok(partition) => Ok(Some(Arc::clone(&partition.log))),
                Err(error) if error.code != ErrorCode::KafkaStorageError => Ok(None),
                Err(error) => Err(error.message.unwrap_or_default().into_owned()),
            };
            open().or_else(|_| {
                repairs
                    .core
                    .storage
                    .make_openable(tp, &topic)
                    .map_err(|error| error.to_string())?;
                repairs.with_log(tp, |log| log.suspects.insert(Offset(i64::MAX)));
                let opened = open();
                resume(&repairs, tp, &topic);
                opened
            })
        })
        .await
    }

    /// Checks the suspects, and repairs the damaged segments, the newest first: its damage can prevent
    /// appends. A skip begins with the oldest; see [`RepairScope::Skip`].
    async fn attempt(
        &mut self,
        log: &Arc<Log>,
        skip: Option<Range<Offset>>,
        checks_again: bool,
    ) -> Result<(), ReadError> {
        let repairs = self.repairs;
        let tp = self.tp;
        let own = log.offsets();
        repairs.with_log(tp, |log| {
            // Retention and truncations remove damage, too.
            let is_removed = |damage: &Damage| {
                let Range { start, end } = damage.offsets;
                start < end && (start < own.start || end > own.end)
            };
            let segments = log.segments.iter();
            let changed = segments.filter(|(_, s)| checks_again || s.damage.iter().any(is_removed));
            log.suspects.extend(changed.map(|(base, _)| *base));
        });
        let mut tried = BTreeSet::new();
        loop {
            while let Some(offset) =
                repairs.with_log(tp, |log| log.suspects.first().copied()).flatten()
            {
                self.check(log, offset).await?;
            }
            let next = repairs.with_log(tp, |log| {
                let mut segments = log.segments.iter().filter(|(base, _)| !tried.contains(*base));
                let (base, segment) =
                    if skip.is_some() { segments.next() } else { segments.next_back() }?;
                Some((*base, segment.damage.clone()))
            });
            let Some((base, before)) = next.flatten() else { return Ok(()) };
            let mut copy = SegmentCopy::new(self.repairs, Arc::clone(log), skip.clone());
            let repaired = copy.run(&before).await;
            if repaired == Ok(RepairScope::FromStart) {
                repairs.with_log(tp, |log| log.suspects.extend(log.segments.keys()));
            }
            if let Err(obstacle) = repaired {
                tried.insert(base);
                if let (Some(_), Obstacle::Failed(cause)) = (&skip, &obstacle) {
                    repairs.count(tp, |totals| totals.skip_error = Some(cause.clone()));
                }
                let changed = repairs.with_log(tp, |log| {
                    let known = &mut log.segments.get_mut(&base)?.obstacle;
                    (known.replace(obstacle.clone()).as_ref() != Some(&obstacle)).then_some(())
                });
                if changed.flatten().is_some() {
                    tracing::warn!(topic = &*self.topic, partition = tp.partition, %obstacle, "damage is not repaired");
                }
                continue;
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
        let known = repairs.with_log(tp, |log| {
            log.suspects.remove(&offset);
            let known = [offset, base].map(|key| log.segments.remove(&key));
            let known = known.into_iter().flatten().last();
            if !damage.is_empty() {
                let obstacle = known.as_ref().and_then(|known| known.obstacle.clone());
                log.segments.insert(base, DamagedSegment { damage: damage.clone(), obstacle });
            }
            known.map(|known| known.damage)
        });
        let known = known.flatten().unwrap_or_default();
        let is_new = |damage: &&Damage| {
            let Range { start, end } = damage.offsets;
            !known.iter().any(|known| known.offsets.start <= start && end <= known.offsets.end)
        };
        for Damage { file, position, offsets, .. } in damage.iter().filter(is_new) {
            self.found = true;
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
        let total = |damage: &[Damage]| damage.iter().map(|one| count(&one.offsets)).sum::<u64>();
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
            tracing::warn!(topic, partition, %producer_id, offsets, "the marker of a transaction may have been skipped");
        }
        if !unproven.is_empty() {
            let what = "may have skipped the markers of transactions, which can have the wrong result; the log of the node names them";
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
