//! The uploads before a deletion or a trim, and what the backup still lacks after them.
//!
//! **Invariant:** a promise that records can return follows from their upload, and not from the settings of the topic.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::partition::Partition;
use chronik_metadata::Topic;
use chronik_protocol::messages::{RestoreTopicResponse, UnsavedOffsets};
use chronik_tier::Cause;
use chronik_types::{Offset, TopicPartition};

use super::Tier;

/// The longest wait of a plan for the uploads. The tools wait twice as long for its response.
const CHECK_TIME: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A led partition, and the offset up to which its records are wanted in the store.
type Target = (Arc<Partition>, Offset);

/// Uploads the led partitions of a topic, and reports the offsets that could not return after a deletion.
pub(super) async fn check(tier: &Arc<Tier>, topic: &Arc<Topic>) -> RestoreTopicResponse<'static> {
    let targets = targets(tier, topic).await;
    let deadline = tier.core.after(CHECK_TIME);
    let gives_up = || tier.core.now() >= deadline || obstacle(tier).is_some();
    let mut unsaved = upload(tier, &targets, gives_up).await;

    // The disk has the only copy of these until their repair.
    let image = tier.core.image();
    let mut cause = obstacle(tier);
    for pointer in targets.iter().filter_map(|(partition, _)| image.pointer(partition.tp)) {
        for damage in tier.objects.damage_of(pointer) {
            let partition = pointer.partition;
            unsaved.push(UnsavedOffsets {
                partition,
                first: damage.offsets.start,
                end: damage.offsets.end,
            });
            cause.get_or_insert(damage.cause);
        }
    }

    RestoreTopicResponse {
        state: RestoreTopicResponse::DONE,
        unsaved,
        obstacle: cause.map(|cause| cause.text).unwrap_or_default().into(),
        ..Default::default()
    }
}

/// The reason why this broker uploads nothing now.
fn obstacle(tier: &Tier) -> Option<Cause> {
    tier.store.failure().or_else(|| tier.store.obstacle(&tier.core.image()))
}

/// The led partitions that have a log, each with its present high watermark.
pub(super) async fn targets(tier: &Arc<Tier>, topic: &Arc<Topic>) -> Vec<Target> {
    let tier = Arc::clone(tier);
    let topic = Arc::clone(topic);
    chronik_env::blocking(move || {
        let all = topic
            .partitions
            .iter()
            .map(|(partition, _)| TopicPartition { topic_id: topic.id, partition });
        let written = all.filter(|tp| tier.core.storage.is_written(*tp));
        let led = written.filter_map(|tp| tier.core.partitions.by_id(tp).ok());
        led.map(|partition| (Arc::clone(&partition), partition.log.high_watermark())).collect()
    })
    .await
}

/// Uploads until the store has all targets, or the caller gives up. Returns the offsets that it still lacks.
pub(super) async fn upload(
    tier: &Tier,
    targets: &[Target],
    gives_up: impl Fn() -> bool,
) -> Vec<UnsavedOffsets> {
    loop {
        let image = tier.core.image();
        let mut unsaved = Vec::new();
        for (partition, end) in targets {
            let uploaded = image.pointer(partition.tp).map_or(0, |pointer| pointer.end);
            let first = uploaded.max(partition.log.start().0);
            if first < end.0 {
                tier.await_upload(partition.tp, *end);
                unsaved.push(UnsavedOffsets {
                    partition: partition.tp.partition,
                    first,
                    end: end.0,
                });
            }
        }

        if unsaved.is_empty() || gives_up() {
            return unsaved;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
