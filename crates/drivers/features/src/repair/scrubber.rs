//! Scrubber: reads the journals and all segments, so that damage is repaired while other replicas still have the records.
//!
//! **Invariants**
//! - A pass starts every `log.scrub.interval.ms`, and reads at most `log.scrub.bytes.per.second` on a
//!   thread with low priority. Between two passes, nothing runs.
//! - The check that an operator requests is not limited, but covers one log at a time.

use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::broker_key;
use chronik_core::tasks::Retry;
use chronik_log::{Log, ReadError};
use chronik_types::{Backoff, Offset, TopicPartition};

use crate::repair::progress_file::{Pass, Place};
use crate::repair::{Repairs, journal, metadata};

/// The wait before the first pass of a node, so that it does not compete with the catch-up after a
/// start.
const FIRST_PASS_DELAY: Duration = Duration::from_mins(10);
/// The minimum time between two writes of the position.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// The bytes of one step. A larger read would delay syncs of the journal.
const STEP_BYTES: u64 = 1 << 20;
/// A smaller segment counts as this size, because its cost is that of opening it.
const SEGMENT_BYTES_MIN: u64 = 64 << 10;

/// The reason for a check, which decides its speed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ScrubMode {
    /// A regular pass, which reads at most `rate` bytes per second.
    Regular { rate: u64 },
    /// An operator waits for the result.
    Requested,
}

impl ScrubMode {
    /// Runs a blocking step, with low priority in a regular pass.
    pub(super) async fn run<T: Send + 'static>(
        self,
        step: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        match self {
            Self::Regular { .. } => chronik_env::background(step).await,
            Self::Requested => chronik_env::blocking(step).await,
        }
    }
}

fn setting(repairs: &Repairs, name: &str) -> u64 {
    let configured = repairs.core.options.static_configs.get(name).map(|value| &**value);
    let value = configured.or_else(|| broker_key(name)?.default);
    value.and_then(|value| value.trim().parse().ok()).unwrap_or(0)
}

/// Scrubs for as long as the broker runs.
pub(super) async fn run(repairs: &Arc<Repairs>) {
    let interval = Duration::from_millis(setting(repairs, "log.scrub.interval.ms"));
    let rate = setting(repairs, "log.scrub.bytes.per.second").max(1);
    let mode = ScrubMode::Regular { rate };
    let progress = &repairs.progress;
    let clock = &repairs.core.env.clock;
    let mut retry = repairs
        .core
        .retry("store the position of the scrubber", Backoff::new(SAVE_INTERVAL, SAVE_INTERVAL));
    if interval.is_zero() {
        return;
    }

    loop {
        // A pass that a restart has interrupted continues at once.
        let pass = *progress.pass.lock();
        if pass.next.is_none() {
            let wait = match pass.started {
                Some(started) => {
                    let passed_ms = clock.wall().0.saturating_sub(started.0);
                    let passed = Duration::from_millis(u64::try_from(passed_ms).unwrap_or(0));
                    interval.saturating_sub(passed)
                }
                None => FIRST_PASS_DELAY.min(interval),
            };
            tokio::time::sleep(wait).await;
            progress.pass.lock().started = Some(clock.wall());
        }

        journal::scrub(repairs, mode).await;
        metadata::scrub(repairs).await;
        scrub_logs(repairs, pass.next, mode, &mut retry).await;

        let Pass { started, next } = *progress.pass.lock();
        *progress.pass.lock() = Pass { started, next: None };
        // A node without segments writes nothing.
        if next.is_some() {
            retry.record(progress.save(repairs).await);
        }
    }
}

/// Checks the segments of all logs, from `resume_at` on, and saves the position regularly.
async fn scrub_logs(
    repairs: &Arc<Repairs>,
    resume_at: Option<Place>,
    mode: ScrubMode,
    retry: &mut Retry<'_>,
) {
    let progress = &repairs.progress;
    let clock = &repairs.core.env.clock;
    let mut saved_at = clock.monotonic();
    for tp in repairs.core.storage.written_logs() {
        let start = match resume_at {
            Some((resumed, _)) if tp < resumed => continue,
            Some((resumed, offset)) if tp == resumed => offset,
            _ => Offset::ZERO,
        };
        let Some(log) = open(repairs, tp).await else { continue };

        // The end is read once, so that a growing log does not hold up the pass.
        let end = log.end();
        let mut next = Some(start);
        while let Some(offset) = next
            && offset <= end
        {
            progress.pass.lock().next = Some((tp, offset));
            if clock.monotonic().since(saved_at) >= SAVE_INTERVAL {
                retry.record(progress.save(repairs).await);
                saved_at = clock.monotonic();
            }
            next = scrub(repairs, &log, offset, mode).await;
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
            let check = journal::scrub(repairs, ScrubMode::Requested).await;
            repairs.count(tp, |totals| totals.journals = check);
        }

        if tp == TopicPartition::METADATA {
            metadata::scrub(repairs).await;
        } else if let Some(log) = open(repairs, tp).await {
            let mut next = Some(Offset::ZERO);
            let end = log.end();
            while let Some(offset) = next
                && offset <= end
            {
                next = scrub(repairs, &log, offset, ScrubMode::Requested).await;
            }
        }

        repairs.retry(tp);
        repairs.state.lock().to_verify.remove(&tp);
    }
}

/// The log of a replica that has records.
async fn open(repairs: &Arc<Repairs>, tp: TopicPartition) -> Option<Arc<Log>> {
    if !repairs.core.storage.is_written(tp) {
        return None;
    }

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

/// Checks the segment that contains `offset`, and starts its repair. Returns an offset of the next
/// one.
async fn scrub(
    repairs: &Repairs,
    log: &Arc<Log>,
    offset: Offset,
    mode: ScrubMode,
) -> Option<Offset> {
    let scrubbed = log.volume().unless_offline(scrub_online(repairs, log, offset, mode)).await;
    let is_offline = scrubbed.is_none();
    if is_offline && mode == ScrubMode::Requested {
        repairs.count(log.partition(), |totals| totals.was_offline = true);
    }
    scrubbed.flatten()
}

async fn scrub_online(
    repairs: &Repairs,
    log: &Arc<Log>,
    offset: Offset,
    mode: ScrubMode,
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
        (result, check) = mode.run(step).await;

        let bytes = check.checked_bytes() - before;
        repairs.metrics.scrubbed_bytes.inc_by(bytes);
        match mode {
            ScrubMode::Regular { rate } => pace(bytes, rate).await,
            ScrubMode::Requested => repairs.count(tp, |totals| totals.checked_bytes += bytes),
        }

        match result {
            // The segment has more bytes to check.
            Ok(None) => continue,
            Ok(Some(damage)) if damage.is_empty() => {
                let log = Arc::clone(log);
                let base = offsets.start;
                let check_derived = move || log.check_derived_files(base);
                if let Err(error) = mode.run(check_derived).await {
                    tracing::debug!(%tp, %base, %error, "indexes are not checked");
                }
            }
            Err(ReadError::Closed) => return None,
            Ok(Some(_)) | Err(_) => suspect(offsets.start),
        }
        let has_next = !is_active && offsets.end > offset;
        return has_next.then_some(offsets.end);
    }
}

/// Waits for as long as the read of `bytes` takes at this rate.
pub(super) async fn pace(bytes: u64, rate: u64) {
    let micros = bytes.max(SEGMENT_BYTES_MIN).saturating_mul(1_000_000) / rate;
    tokio::time::sleep(Duration::from_micros(micros)).await;
}
