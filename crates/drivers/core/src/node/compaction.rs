//! Compaction task: runs the compactions of all logs, with lower priority than other work.
//!
//! **Invariants**
//! - Each replica is compacted independently of the others.
//! - At most `log.cleaner.threads` compactions run at a time, and together they read and write at most
//!   `log.cleaner.io.max.bytes.per.second`.
//!
//! **Not here:** the selection of logs and the compaction itself (`chronik-log`).

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::{ConfigMap, Layers, Value, broker_key};
use chronik_log::Volume;
use chronik_log::{Compaction, CompactionError, CompactionOptions, CompactionStep, Log};
use chronik_metadata::ConfigResource;
use tokio::task::JoinSet;

use crate::Core;
use crate::node::cleanup_pause;

/// The wait for a journal record, which takes about one sync.
const JOURNAL_WAIT: Duration = Duration::from_millis(2);
/// While the disk has other work, a compaction pauses after each step for this multiple of its working time.
const PAUSE_WHILE_BUSY: u32 = 3;
/// Steps without a pause while the disk has no other work.
const STEPS_WHILE_IDLE: u32 = 16;
/// Limit for the size of a read or write. Larger ones are not faster.
const IO_BYTES_MAX: usize = 16 << 20;

/// The settings of the keys `log.cleaner.*`. They can be changed at runtime.
#[derive(Clone, Copy, Debug, PartialEq)]
struct CleanerSettings {
    threads: usize,
    backoff: Duration,
    /// For each thread.
    bytes_per_second: f64,
    options: CompactionOptions,
}

impl CleanerSettings {
    fn read(core: &Core) -> Self {
        let image = core.image();
        let options = &core.options;
        let layers = Layers {
            topic: &ConfigMap::new(),
            dynamic_broker: &image.configs(&ConfigResource::Broker(options.node_id)),
            dynamic_default: &image.configs(&ConfigResource::DefaultBroker),
            static_broker: &options.static_configs,
        };
        let number = |name: &str| {
            let key = broker_key(name)?;
            match key.parse(&layers.broker_value(key).value?).ok()? {
                Value::Double(number) => Some(number),
                Value::Number(number) => Some(number as f64),
                _ => None,
            }
        };
        let number = |name| number(name).unwrap_or(0.0).max(0.0);
        let threads = number("log.cleaner.threads") as usize;
        let key_map_bytes = number("log.cleaner.dedupe.buffer.size") as usize;
        // Each thread has a buffer for reads and one for writes.
        let io_bytes = number("log.cleaner.io.buffer.size") as usize / threads.max(1) / 2;
        Self {
            threads,
            backoff: Duration::from_millis(number("log.cleaner.backoff.ms") as u64),
            bytes_per_second: number("log.cleaner.io.max.bytes.per.second") / threads.max(1) as f64,
            options: CompactionOptions {
                key_map_bytes: key_map_bytes.min(options.key_map_bytes_max) / threads.max(1),
                load_factor: number("log.cleaner.io.buffer.load.factor"),
                io_bytes: io_bytes.clamp(chronik_env::DIRECT_ALIGNMENT, IO_BYTES_MAX),
                decompressed_batch_bytes_max: options.decompressed_batch_max_bytes,
            },
        }
    }

    /// The pause after a step that processed `bytes` in the time `worked`.
    fn pause(&self, bytes: u64, worked: Duration, is_busy: bool) -> Duration {
        let at_rate = Duration::try_from_secs_f64(bytes as f64 / self.bytes_per_second);
        let for_rate = at_rate.unwrap_or(Duration::MAX).saturating_sub(worked);
        if is_busy { for_rate.max(worked * PAUSE_WHILE_BUSY) } else { for_rate }
    }
}

/// Compacts logs for as long as the broker runs.
pub async fn compact(core: Arc<Core>) {
    cleanup_pause::ended(&core).await;
    let (mut running, mut next) = (JoinSet::new(), 0);
    loop {
        let settings = CleanerSettings::read(&core);
        let mut volumes = VecDeque::from(core.storage.volumes());
        // The volumes take turns.
        volumes.rotate_left(next % volumes.len().max(1));
        while running.len() < settings.threads
            && let Some(volume) = volumes.pop_front()
        {
            next += 1;
            let own = volume.clone();
            let start = chronik_env::blocking(move || own.start_compaction(&settings.options));
            let Some(compaction) = volume.unless_offline(start).await.flatten() else { continue };
            volumes.push_back(volume.clone());
            let core = Arc::clone(&core);
            running
                .spawn(async move { volume.unless_offline(run(core, &volume, compaction)).await });
        }
        tokio::select! {
            Some(_) = running.join_next() => {}
            () = tokio::time::sleep(settings.backoff) => {}
        }
    }
}

/// Erases the deleted records of a log at the pace of a compaction, or prepares the log for a later call.
pub(super) async fn erase(core: &Arc<Core>, log: Arc<Log>) -> Result<(), CompactionError> {
    let options = CleanerSettings::read(core).options;
    let volume = log.volume().clone();
    let erasure = async {
        let Some(erasure) = chronik_env::blocking(move || log.begin_erasure(options)).await? else {
            return Ok(());
        };
        run_steps(core, &volume, erasure).await
    };

    match volume.unless_offline(erasure).await {
        // The log has changed meanwhile.
        None | Some(Err(CompactionError::Cancelled)) => Ok(()),
        Some(result) => result,
    }
}

async fn run(core: Arc<Core>, volume: &Volume, compaction: Compaction) {
    let tp = compaction.partition();
    if let Err(error) = run_steps(&core, volume, compaction).await {
        tracing::info!(%tp, %error, "compaction ended early");
        tokio::time::sleep(CleanerSettings::read(&core).backoff).await;
    }
}

async fn run_steps(
    core: &Arc<Core>,
    volume: &Volume,
    mut compaction: Compaction,
) -> Result<(), CompactionError> {
    let tp = compaction.partition();
    let clock = &core.env.clock;
    let begun = clock.monotonic();
    tracing::debug!(%tp, "compaction started");
    let (mut syncs, mut is_busy) = (0, true);
    loop {
        let started = clock.monotonic();
        let steps = if is_busy { 1 } else { STEPS_WHILE_IDLE };
        let bytes_max = core.options.decompressed_batch_max_bytes;
        let stepping = move || (work(&mut compaction, steps), compaction);
        let (step, returned) =
            core.options.decompression.run_in_background(bytes_max, stepping).await;
        compaction = returned;
        let settings = CleanerSettings::read(core);
        let pause = match step? {
            CompactionStep::Worked { bytes } => {
                let worked = clock.monotonic().since(started);
                let syncs_before = std::mem::replace(&mut syncs, volume.journal_syncs());
                is_busy = syncs != syncs_before || volume.is_flushing();
                let until_turn = volume.journal().bulk_budget().charge(bytes as usize);
                settings.pause(bytes, worked, is_busy).max(until_turn)
            }
            CompactionStep::JournalPending => JOURNAL_WAIT,
            CompactionStep::Finished => {
                let duration = clock.monotonic().since(begun);
                tracing::debug!(%tp, ?duration, "compaction complete");
                return Ok(());
            }
        };
        if pause > Duration::ZERO {
            tokio::time::sleep(pause).await;
        }
    }
}

/// Executes up to `steps` steps.
fn work(compaction: &mut Compaction, steps: u32) -> Result<CompactionStep, CompactionError> {
    let mut total = 0;
    for _ in 0..steps {
        match compaction.step()? {
            CompactionStep::Worked { bytes } => total += bytes,
            // The next call returns the same again.
            other if total == 0 => return Ok(other),
            _ => break,
        }
    }
    Ok(CompactionStep::Worked { bytes: total })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_limits_the_rate_and_gives_way_to_flushes() {
        let options = CompactionOptions {
            key_map_bytes: 0,
            load_factor: 0.9,
            io_bytes: 0,
            decompressed_batch_bytes_max: 0,
        };
        let settings = |bytes_per_second| CleanerSettings {
            threads: 1,
            backoff: Duration::ZERO,
            bytes_per_second,
            options,
        };
        let ms = Duration::from_millis;
        assert_eq!(settings(1_000.0).pause(500, ms(100), false), ms(400));
        assert_eq!(settings(1_000.0).pause(500, ms(200), true), ms(600));
        assert_eq!(settings(f64::MAX).pause(500, ms(200), false), ms(0));
        assert_eq!(settings(0.0).pause(500, ms(200), false), Duration::MAX - ms(200));
    }
}
