//! Flush by age: writes the records of a quiet node to segments. Otherwise the journal would have their only local copy
//! for months, which tools cannot read and each start replays.

use std::sync::Arc;
use std::time::Duration;

use chronik_log::{FlushError, Volume};

use crate::Core;
use crate::node::retention::open_all_logs;
use crate::tasks::Backoff;

/// The longest wait for the first round, because the records of earlier runs can have any age.
const FIRST_ROUND_DELAY: Duration = Duration::from_secs(60);
/// A pause is at least this many times as long as the round before it: 100,000 small logs take minutes.
const PAUSE_FACTOR: u32 = 20;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(60));

/// Runs until the node stops.
pub async fn run(core: Arc<Core>) {
    let interval = core.options.journal_flush_interval;
    let mut retry = core.retry("write old records from the journal to segments", BACKOFF);
    tokio::time::sleep(interval.min(FIRST_ROUND_DELAY)).await;
    loop {
        let began = core.now();
        let mut result = Ok(());
        // The last bytes of a full disk belong to deletions.
        for volume in core.storage.volumes().iter().filter(|volume| !volume.was_full()) {
            let flushed = volume.unless_offline(flush_all_logs(&core, volume)).await;
            result = result.and(flushed.unwrap_or(Ok(())));
        }

        if let Err(error) = result {
            retry.failed(error).await;
            continue;
        }
        retry.succeeded();
        tokio::time::sleep(interval.max(core.now().since(began) * PAUSE_FACTOR)).await;
    }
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
