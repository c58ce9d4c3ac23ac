//! Flush watch: logs an error when a needed flush makes no progress.

use std::time::Duration;

use chronik_log::Volume;
use tokio::time::MissedTickBehavior;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Time without progress after which a flush counts as stalled. A flush on a slow disk takes seconds.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Interval between two errors about the same stall.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

/// Checks the progress of flushes until it is cancelled.
pub async fn watch_flush(storage: Volume) {
    let mut interval = tokio::time::interval(CHECK_INTERVAL);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut reported = None;
    loop {
        interval.tick().await;
        let stalled = storage.flush_stalled_for();
        if stalled < STALL_TIMEOUT {
            if reported.take().is_some() {
                tracing::info!("flush makes progress again");
            }
        } else if reported.is_none_or(|last| stalled.saturating_sub(last) >= REPORT_INTERVAL) {
            reported = Some(stalled);
            let stats = storage.stats();
            tracing::error!(
                seconds = stalled.as_secs(),
                unflushed_bytes = stats.unflushed_bytes,
                journal_used_bytes = stats.journal.used_bytes,
                "flush makes no progress, and appends time out when memory or the journal is full; \
                 follow the remedy that `chronik cluster health` shows"
            );
        }
    }
}
