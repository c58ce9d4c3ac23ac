//! The schedule on which the high watermarks of replicated partitions are stored.

use std::sync::Arc;
use std::time::Duration;

use crate::Core;

/// Each round costs a sync. The key accepts any number, as in Kafka.
const INTERVAL_MIN: Duration = Duration::from_millis(100);
/// Each log reserves a block of the journal until its entry is written, so a round of many logs has several steps.
const LOGS_PER_STEP: usize = 500;
const STEP_PAUSE: Duration = Duration::from_millis(10);

/// Runs until the node stops.
pub async fn run(core: Arc<Core>) {
    let interval = core.options.cluster.high_watermark_interval.max(INTERVAL_MIN);
    loop {
        tokio::time::sleep(interval).await;

        let volumes = core.storage.volumes();
        let unstored = volumes.iter().flat_map(|volume| volume.take_unstored_high_watermarks());
        let unstored: Vec<_> = unstored.collect();
        for (count, log) in (1_usize..).zip(unstored) {
            log.store();
            if count.is_multiple_of(LOGS_PER_STEP) {
                tokio::time::sleep(STEP_PAUSE).await;
            }
        }
    }
}
