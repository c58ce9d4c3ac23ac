//! The state of tiered storage on this broker, for commands, problems and metrics.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::partition::Partition;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TierKind;
use chronik_tier::{Cause, CauseKind};
use chronik_types::{Offset, TopicPartition};

use super::leader::LeaderTier;
use crate::store::Operation;
use crate::tier::Tier;
use crate::tier::partition::{TierSettings, pointer_for};

/// The time for which a gap is reported. The event log keeps it for longer.
const GAP_TIME: Duration = Duration::from_secs(86_400);
/// Limit of the causes for single partitions.
const CAUSES_MAX: usize = 1_000;
/// An upload is behind if records wait for two upload intervals and this time.
const UPLOAD_GRACE: Duration = Duration::from_secs(60);

/// The sizes of one partition, or their sums.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sizes {
    pub remote_bytes: u64,
    pub pending_bytes: u64,
    /// The longest wait of a record for its upload.
    pub pending_time: Duration,
    /// Whether the store can differ below its end: objects can be lost, or a backup has deleted
    /// records.
    pub uploads_again: bool,
}

fn all_led(tier: &Tier) -> Vec<Arc<LeaderTier>> {
    tier.led.all().into_iter().filter(|led| !led.partition.has_ended()).collect()
}

pub fn sizes(tier: &Tier, partition: &Partition) -> Sizes {
    let settings = TierSettings::of(tier, partition);
    let log = &partition.log;
    let pointer = pointer_for(partition, settings.kind);
    let led = tier.led.get(partition.tp);
    let losses = tier.store.losses(&tier.core.image());

    // Records wait for their upload again if their objects are damaged, or can have been lost since
    // their last check.
    let damaged = tier
        .objects
        .damage_of(&pointer)
        .into_iter()
        .map(|part| log.bytes_between(Offset(part.offsets.start), Offset(part.offsets.end)));
    let is_unchecked = led.as_ref().is_some_and(|led| led.state.lock().checked_losses != losses);
    let doubtful_bytes = if is_unchecked { u64::MAX } else { damaged.fold(0, u64::saturating_add) };
    let uploaded_bytes = log.bytes_between(Offset::ZERO, Offset(pointer.end));
    let new_bytes = log.bytes_between(Offset(pointer.end), log.end());
    let pending_bytes =
        if settings.uploads { new_bytes + doubtful_bytes.min(uploaded_bytes) } else { 0 };

    let has_deleted_records = settings.kind == TierKind::Backup
        && pointer.newest.is_some()
        && pointer.log_start < log.start().0;
    let waiting_since = led.and_then(|led| led.state.lock().waiting_since);
    let pending_time = match waiting_since {
        Some(since) if pending_bytes > 0 => tier.core.now().since(since),
        _ => Duration::ZERO,
    };
    Sizes {
        remote_bytes: pointer.bytes,
        pending_bytes,
        pending_time,
        uploads_again: pending_bytes > new_bytes || (settings.uploads && has_deleted_records),
    }
}

/// The sums over the partitions that this broker leads.
pub(crate) fn totals(tier: &Tier) -> Sizes {
    let mut total = Sizes::default();
    for led in all_led(tier) {
        let partition = sizes(tier, &led.partition);
        total.remote_bytes = total.remote_bytes.saturating_add(partition.remote_bytes);
        total.pending_bytes = total.pending_bytes.saturating_add(partition.pending_bytes);
        total.pending_time = total.pending_time.max(partition.pending_time);
        total.uploads_again |= partition.uploads_again;
    }
    total
}

/// The faults of this broker, each with its partition if it has one.
pub fn causes(tier: &Tier, image: &MetadataImage) -> Vec<(Option<TopicPartition>, Cause)> {
    let now = tier.core.now();
    let led = all_led(tier);
    let of_broker = broker_causes(tier, image, &led);

    let mut partitions = Vec::new();
    for pointer in tier.objects.damaged(image) {
        let mut damage = tier.objects.damage_of(&pointer);
        // One cause for each object, with the fewest offsets.
        damage.sort_by_key(|part| (part.object.random, part.offsets.end - part.offsets.start));
        damage.dedup_by_key(|part| part.object.random);
        partitions.extend(damage.into_iter().map(|part| (pointer.tp(), part.cause)));
    }

    let wait_max = tier.options.upload_interval * 2 + UPLOAD_GRACE;
    for led in led {
        let partition = &led.partition;
        let known = led.state.lock().cause.clone();
        if let Some((cause, at)) = known
            && now.since(at) < GAP_TIME
        {
            partitions.push((partition.tp, cause));
        }
        if let Some(cause) = not_compacted(image, partition) {
            partitions.push((partition.tp, cause));
        }
        let Sizes { pending_bytes, pending_time, .. } = sizes(tier, partition);
        if pending_time > wait_max {
            let text = format!(
                "{pending_bytes} bytes have waited up to {} s for their upload.",
                pending_time.as_secs()
            );
            partitions.push((partition.tp, CauseKind::Behind.because(text)));
        }
    }

    partitions.sort_by_key(|(_, cause)| cause.kind);
    let partitions = partitions.into_iter().take(CAUSES_MAX).map(|(tp, cause)| (Some(tp), cause));
    of_broker.into_iter().map(|cause| (None, cause)).chain(partitions).collect()
}

/// The faults that belong to no single partition.
fn broker_causes(tier: &Tier, image: &MetadataImage, led: &[Arc<LeaderTier>]) -> Vec<Cause> {
    let needs_store =
        led.iter().any(|led| TierSettings::of(tier, &led.partition).kind != TierKind::Off);
    let mut causes = Vec::new();
    if tier.store.exists() {
        causes.extend(tier.store.failure_of(&Operation::ALL));
    } else if needs_store {
        let text = "This node leads tiered partitions, but has no remote.log.storage.url.";
        causes.push(CauseKind::NoStore.because(text));
    }

    let restore_failure = tier.restore_failure.lock().clone();
    causes.extend(tier.store.obstacle(image));
    if image.running_restore().is_some() {
        causes.extend(restore_failure);
    }
    causes
}

/// The cause if a compacted topic keeps its tier. For a copy, its mirror reports this.
fn not_compacted(image: &MetadataImage, partition: &Partition) -> Option<Cause> {
    let topic = image.topic(partition.tp.topic_id).filter(|topic| topic.written_by().is_none())?;
    if !partition.settings().config.cleanup_policy.compact || !partition.has_older_records() {
        return None;
    }

    let local_start = partition.log.start();
    let text = if local_start > partition.log_start() {
        format!(
            "The topic is not compacted, because the records before offset {local_start} are only \
             in the object store."
        )
    } else if !topic.configs.contains_key("cleanup.policy") {
        "The default of the cluster does not compact a topic with a tier. Set cleanup.policy on \
         the topic itself."
            .to_owned()
    } else {
        return None;
    };
    Some(CauseKind::NotCompacted.because(text))
}
