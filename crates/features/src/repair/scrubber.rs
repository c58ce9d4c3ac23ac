//! Scrubber: reads the journals and all segments, so that damage is repaired while other replicas still have the records.
//!
//! **Invariants**
//! - A pass starts every `log.scrub.interval.ms`, and reads at most `log.scrub.bytes.per.second` on a
//!   thread with low priority. Between two passes, nothing runs.
//! - The check that an operator requests is not limited, but covers one log at a time.

use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::broker_key;
use chronik_core::tasks::Backoff;
use chronik_log::{Log, ReadError};
use chronik_types::{Offset, TopicPartition};

use crate::repair::progress_file::Pass;
use crate::repair::{Repairs, journal, metadata};

/// The wait before the first pass of a node, so that it does not compete with the catch-up after a start.
const FIRST_PASS_DELAY: Duration = Duration::from_mins(10);
/// The minimum time between two writes of the position.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// The bytes of one step. A larger read would delay syncs of the journal.
const STEP_BYTES: u64 = 1 << 20;
/// A smaller segment counts as this size, because its cost is that of opening it.
const SEGMENT_BYTES_MIN: u64 = 64 << 10;

fn setting(repairs: &Repairs, name: &str) -> u64 {
    let configured = repairs.core.options.static_configs.get(name).map(|value| &**value);
    let value = configured.or_else(|| broker_key(name)?.default);
    value.and_then(|value| value.trim().parse().ok()).unwrap_or(0)
}

/// Scrubs for as long as the broker runs.
pub(super) async fn run(repairs: &Arc<Repairs>) {
    let interval = Duration::from_millis(setting(repairs, "log.scrub.interval.ms"));
    let rate = setting(repairs, "log.scrub.bytes.per.second").max(1);
    let progress = &repairs.progress;
    let clock = &repairs.core.env.clock;
    let mut retry = repairs
        .core
        .retry("store the position of the scrubber", Backoff::new(SAVE_INTERVAL, SAVE_INTERVAL));
    while !interval.is_zero() {
        let pass = *progress.pass.lock();
        if pass.next.is_none() {
            let passed = pass.started.map(|at| clock.wall().0.saturating_sub(at.0));
            let passed = passed.map(|ms| Duration::from_millis(u64::try_from(ms).unwrap_or(0)));
            let wait =
                passed.map_or(FIRST_PASS_DELAY.min(interval), |t| interval.saturating_sub(t));
            tokio::time::sleep(wait).await;
            progress.pass.lock().started = Some(clock.wall());
        }
        journal::scrub(repairs, Some(rate)).await;
        metadata::scrub(repairs).await;
        let mut saved = clock.monotonic();
        let mut logs = repairs.core.storage.written_logs();
        logs.retain(|tp| pass.next.is_none_or(|(next, _)| *tp >= next));
        for tp in logs {
            let resumed = pass.next.filter(|(next, _)| *next == tp);
            let mut next = Some(resumed.map_or(Offset::ZERO, |(_, offset)| offset));
            let Some(log) = open(repairs, tp).await else { continue };
            let end = log.end();
            while let Some(offset) = next.filter(|offset| *offset <= end) {
                progress.pass.lock().next = Some((tp, offset));
                if clock.monotonic().since(saved) >= SAVE_INTERVAL {
                    retry.record(progress.save(repairs).await);
                    saved = clock.monotonic();
                }
                next = scrub(repairs, &log, offset, Some(rate)).await;
            }
        }
        let Pass { started, next } = *progress.pass.lock();
        *progress.pass.lock() = Pass { started, next: None };
        // A node without segments writes nothing.
        if next.is_some() {
            retry.record(progress.save(repairs).await);
        }
    }
}

/// Checks the logs that operators name.
pub(super) async fn verify(repairs: &Arc<Repairs>) {
    loop {
        let next = repairs.state.lock().to_verify.first().copied();
        let Some(tp) = next else {
            repairs.verify_requested.notified().await;
            continue;
        };
        let verifies_journals = std::mem::take(&mut repairs.state.lock().verifies_journals);
        if verifies_journals {
            let check = journal::scrub(repairs, None).await;
            repairs.count(tp, |totals| totals.journals = check);
        }
        if tp == TopicPartition::METADATA {
            metadata::scrub(repairs).await;
        } else if let Some(log) = open(repairs, tp).await {
            let mut next = Some(Offset::ZERO);
            let end = log.end();
            while let Some(offset) = next.filter(|offset| *offset <= end) {
                next = scrub(repairs, &log, offset, None).await;
            }
        }
        repairs.retry(tp);
        repairs.state.lock().to_verify.remove(&tp);
    }
}

/// The log of a replica that has records.
async fn open(repairs: &Arc<Repairs>, tp: TopicPartition) -> Option<Arc<Log>> {
    repairs.core.storage.is_written(tp).then_some(())?;
    let opening = Arc::clone(repairs);
    match chronik_env::blocking(move || opening.core.partitions.replica_by_id(tp)).await {
        Ok(partition) => Some(Arc::clone(&partition.log)),
        Err(error) => {
            if repairs.core.storage.is_offline(tp) {
                repairs.count(tp, |totals| totals.was_offline = true);
            } else if error.code == chronik_types::ErrorCode::KafkaStorageError {
                repairs.request(tp, |_| ());
            }
            None
        }
    }
}

/// Checks the segment that contains `offset`, and starts its repair. Returns an offset of the next one.
async fn scrub(
    repairs: &Repairs,
    log: &Arc<Log>,
    offset: Offset,
    rate: Option<u64>,
) -> Option<Offset> {
    log.volume().unless_offline(scrub_online(repairs, log, offset, rate)).await.unwrap_or_else(
        || {
            if rate.is_none() {
                repairs.count(log.partition(), |totals| totals.was_offline = true);
            }
            None
        },
    )
}

async fn scrub_online(
    repairs: &Repairs,
    log: &Arc<Log>,
    offset: Offset,
    rate: Option<u64>,
) -> Option<Offset> {
    let tp = log.partition();
    let suspect = |at| repairs.request(tp, |log| log.suspects.extend([at]));
    let opening = Arc::clone(log);
    let mut check = match chronik_env::blocking(move || opening.check_segment(offset)).await {
        Ok(check) => check?,
        Err(ReadError::Closed) => return None,
        Err(_) => {
            suspect(offset);
            return None;
        }
    };
    let offsets = check.offsets();
    let is_active = check.is_active();
    loop {
        let before = check.checked_bytes();
        let step = move || (check.step(STEP_BYTES), check);
        let result;
        (result, check) = work(rate, step).await;
        let bytes = check.checked_bytes() - before;
        repairs.metrics.scrubbed_bytes.inc_by(bytes);
        match rate {
            Some(rate) => pace(bytes, rate).await,
            None => repairs.count(tp, |totals| totals.checked_bytes += bytes),
        }
        match result {
            Ok(None) => continue,
            Ok(Some(damage)) if damage.is_empty() => {
                let log = Arc::clone(log);
                let base = offsets.start;
                let check_derived = move || log.check_derived_files(base);
                if let Err(error) = work(rate, check_derived).await {
                    tracing::debug!(%tp, %base, %error, "indexes are not checked");
                }
            }
            Err(ReadError::Closed) => return None,
            Ok(Some(_)) | Err(_) => suspect(offsets.start),
        }
        return Some(offsets.end).filter(|end| !is_active && *end > offset);
    }
}

/// Waits for as long as the read of `bytes` takes at this rate.
pub(super) async fn pace(bytes: u64, rate: u64) {
    let micros = bytes.max(SEGMENT_BYTES_MIN).saturating_mul(1_000_000) / rate;
    tokio::time::sleep(Duration::from_micros(micros)).await;
}

/// Runs a step, with low priority if the rate is limited.
pub(super) async fn work<T: Send + 'static>(
    rate: Option<u64>,
    step: impl FnOnce() -> T + Send + 'static,
) -> T {
    match rate {
        Some(_) => chronik_env::background(step).await,
        None => chronik_env::blocking(step).await,
    }
}
