//! Flush by age: writes the records of a quiet node to segments. Otherwise the journal would have their only local copy
//! for months, which tools cannot read and each start replays.

use std::sync::Arc;
use std::time::Duration;

use chronik_log::{FlushError, Volume};
use chronik_types::Backoff;

use crate::Core;
use crate::node::retention::open_all_logs;

/// The longest wait for the first round, because the records of earlier runs can have any age.
const FIRST_ROUND_DELAY: Duration = Duration::from_secs(60);
/// A pause is at least this many times as long as the round before it: 100,000 small logs take minutes.
const PAUSE_FACTOR: u32 = 20;
/// A round is spread over this many steps at most, because acknowledgements would wait behind all its writes.
const STEPS_MAX: u32 = 1_000;
/// The pauses between the steps take at most this part of the interval.
const SPREAD_DIVISOR: u32 = 3;
const STEP_PAUSE_MAX: Duration = Duration::from_millis(200);
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(60));

/// Runs until the node stops.
pub async fn run(core: Arc<Core>) {
    let interval = core.options.journal_flush_interval;
    let mut retry = core.retry("write old records from the journal to segments", BACKOFF);
    tokio::time::sleep(interval.min(FIRST_ROUND_DELAY)).await;
    loop {
        let began = core.now();
        let mut result = Ok(());
        let mut paused = Duration::ZERO;
        // The last bytes of a full disk belong to deletions.
        for volume in core.storage.volumes().iter().filter(|volume| !volume.was_full()) {
            let flushed = volume.unless_offline(flush_in_steps(&core, volume, &mut paused)).await;
            result = result.and(flushed.unwrap_or(Ok(())));
        }

        if let Err(error) = result {
            retry.failed(error).await;
            continue;
        }
        retry.succeeded();
        let worked = core.now().since(began).saturating_sub(paused);
        tokio::time::sleep(interval.max(worked * PAUSE_FACTOR).saturating_sub(paused)).await;
    }
}

/// Flushes all logs of a volume, with pauses whose time it adds to `paused`. Returns the first error.
pub(super) async fn flush_in_steps(
    core: &Arc<Core>,
    volume: &Volume,
    paused: &mut Duration,
) -> Result<(), FlushError> {
    open_all_logs(core, volume).await;
    let logs = volume.unflushed_logs();
    let logs_per_step = logs.len().div_ceil(STEPS_MAX as usize).max(1);
    let steps = u32::try_from(logs.len().div_ceil(logs_per_step)).unwrap_or(STEPS_MAX);
    let volumes = u32::try_from(core.storage.volumes().len()).unwrap_or(u32::MAX);
    let spread = core.options.journal_flush_interval / SPREAD_DIVISOR / volumes.max(1);
    let pause = STEP_PAUSE_MAX.min(spread / steps.max(1));

    let mut result = Ok(());
    for step in logs.chunks(logs_per_step) {
        if volume.was_full() {
            break;
        }
        let volume = volume.clone();
        let step = step.to_vec();
        result = result.and(chronik_env::blocking(move || volume.flush_logs(&step)).await);

        tokio::time::sleep(pause).await;
        *paused += pause;
    }
    result
}

/// Flushes all logs of a volume, also those that this run has not used.
///
/// # Errors
/// The first error. The other logs are flushed anyway.
pub async fn flush_all_logs(core: &Arc<Core>, volume: &Volume) -> Result<(), FlushError> {
    open_all_logs(core, volume).await;
    let volume = volume.clone();
    chronik_env::blocking(move || volume.flush_all()).await
}
