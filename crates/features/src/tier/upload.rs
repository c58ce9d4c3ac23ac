//! Uploads: the decided and durable records after the tier end become objects, and then one pointer adds them.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::{Bytes, BytesMut};
use chronik_core::event::{Event, Severity};
use chronik_core::partition::Partition;
use chronik_core::reader::isolation::IsolationLevel;
use chronik_log::{ReadLimit, Visibility};
use chronik_metadata::record::{TierKind, TierObject, TierPointer};
use chronik_protocol::batch::placeholder;
use chronik_tier::{
    Aborted, CauseKind, ObjectBuilder, Pending, Trailer, Upload, UploadTimes, earlier_after,
    with_object,
};
use chronik_types::{LeaderEpoch, Offset};
use tokio::sync::OwnedSemaphorePermit;

use super::leader::{LeaderTier, replace};
use super::writer::{Content, OBJECTS_PER_POINTER, Writer};
use crate::mutations;
use crate::tier::Tier;
use crate::tier::partition::{TierSettings, local_log, pointer_for, pointer_of};

fn plan(tier: &Tier, partition: &Partition, stable: Offset) -> Option<Upload> {
    let TierSettings { kind, uploads, .. } = TierSettings::of(tier, partition);
    if !uploads || !partition.is_high_watermark_current() {
        return None;
    }
    let old = pointer_for(partition, kind);
    let log = &partition.log;
    let end = if mutations::upload_above_last_stable() { log.high_watermark() } else { stable }
        .min(log.durable_end());
    let has_level = tier.core.has_recovery_level();
    let is_damaged =
        (kind == TierKind::Backup || !has_level) && !tier.objects.damage_of(&old).is_empty();
    let served = tier.led.get(partition.tp).map(|led| led.served_requests.load(Relaxed));
    let is_awaited = served.is_some_and(|served| served < tier.upload_requests.load(Relaxed));
    let pending =
        Pending { end, bytes: log.bytes_between(Offset(old.end), end), is_damaged, is_awaited };
    let times = UploadTimes {
        now: tier.core.env.clock.wall(),
        interval: tier.options.upload_interval,
        removal: has_level.then_some(tier.options.delete_delay),
    };
    Upload::due(&old, &local_log(log, &old), pending, times, tier.sizes)
}

/// Whether an upload can be due. The last stable offset is not read from disk for this.
pub fn is_due(tier: &Tier, partition: &Partition) -> bool {
    let offsets = partition.log.offsets();
    plan(tier, partition, offsets.last_stable.unwrap_or(offsets.high_watermark)).is_some()
}

/// Whether the store still has the backup of a topic that is no longer compacted, and an upload will replace it.
/// A new log start waits for this upload, because it would leave the store without any record until then.
pub(super) fn is_replacing_backup(tier: &Tier, partition: &Partition) -> bool {
    let settings = TierSettings::of(tier, partition);
    // The upload need not be due yet, as after a restart. But a store that fails must not delay the deletion of records.
    pointer_of(partition).is_some_and(|old| old.kind() == TierKind::Backup && old.newest.is_some())
        && settings.kind == TierKind::Tiered
        && settings.uploads
        && partition.log.start() < partition.log.end()
        && tier.store.failure().is_none()
        && tier.store.obstacle(&tier.core.image()).is_none()
}

pub(super) async fn run(tier: &Arc<Tier>, led: &LeaderTier) -> Result<(), String> {
    let partition = &led.partition;
    let log = &led.partition.log;
    let began = tier.core.now();
    let requests = tier.upload_requests.load(Relaxed);
    let _hold = log.hold_purges();
    let purged_end = log.position().purged.end;
    let (stable, _) = IsolationLevel::ReadCommitted
        .readable_end(&tier.core, log)
        .await
        .map_err(|code| code.to_string())?;
    let Some(Upload { base: mut pointer, end, takes_all }) = plan(tier, partition, stable) else {
        return Ok(());
    };
    let tp = partition.tp;
    let is_backup = pointer.kind() == TierKind::Backup;
    // A part of a new tier must not replace the complete backup of a topic that is no longer compacted.
    let is_all_or_nothing =
        is_backup || pointer_of(partition).is_some_and(|old| old.kind() == TierKind::Backup);
    let mut last: Option<(TierObject, Arc<Trailer>)> = None;
    if let Some(newest) = pointer.newest {
        // If it is damaged, the next round replaces it.
        last = Some((newest, tier.objects.trailer(tp, newest).await.map_err(|cause| cause.text)?));
    }
    let from = Offset(pointer.end);
    let gap = pointer.end..log.start().0;
    // The pointer after each new object.
    let mut writer = Writer::new(tier, &pointer);
    let mut steps = Vec::new();
    led.state.lock().uploading_bytes = Arc::downgrade(&writer.stored_bytes);
    while pointer.end < end.0 && (is_all_or_nothing || writer.count() < OBJECTS_PER_POINTER) {
        let waiting = log.bytes_between(Offset(pointer.end), end);
        if waiting < tier.sizes.object_bytes as u64 && !takes_all {
            break;
        }
        let memory = Writer::reserve(tier, waiting.saturating_mul(2));
        let memory = match is_all_or_nothing {
            true => memory.await,
            false => {
                tokio::time::timeout(tier.store.limits.memory_timeout, memory).await.ok().flatten()
            }
        };
        // The objects so far are committed. Otherwise a slow store would receive them again and again.
        let Some(memory) = memory.filter(|_| !writer.has_failed()) else { break };
        let mut builder = ObjectBuilder::new(pointer.end);
        if steps.is_empty() && !gap.is_empty() {
            builder.push(placeholders(gap.clone(), LeaderEpoch(pointer.last_epoch.max(0))));
        }
        let Some(content) = read(tier, partition, builder, end, memory).await? else { break };
        let (earlier, mut open) = last.map_or_else(Default::default, |(object, trailer)| {
            (earlier_after(&object, &trailer, pointer.log_start, tier.sizes), trailer.open.clone())
        });
        open.retain(|one| one.last >= pointer.log_start);
        let (object, trailer) =
            writer.put(content, earlier, tier.core.has_recovery_level().then_some(open));
        pointer = with_object(&pointer, object, log.epoch_at(Offset(object.end - 1)).0);
        pointer.open_transactions = u32::try_from(trailer.open.len()).unwrap_or(u32::MAX);
        steps.push(pointer.clone());
        last = Some((object, Arc::new(trailer)));
    }
    let failure = writer.finish().await.err();
    if let Some((stored, reason)) = &failure {
        steps.truncate(if is_all_or_nothing { 0 } else { *stored });
        pointer = steps.last().cloned().ok_or(reason)?;
        last = None;
    }
    // A compaction that began before the hold can have removed tombstones and markers meanwhile.
    if is_backup && log.position().purged.end > purged_end.max(from) {
        return Err("the log was compacted during the upload".to_owned());
    }
    if steps.is_empty() && pointer.end < end.0 {
        return Err("no memory, or no whole batch below the last stable offset".to_owned());
    }
    last.into_iter().for_each(|(object, trailer)| tier.objects.remember(tp, &object, trailer));
    // After a part of the records, the rest stays due.
    let is_complete = pointer.end >= end.0;
    let uploaded_ms =
        if is_complete || !takes_all { tier.core.env.clock.wall().0 } else { pointer.uploaded_ms };
    replace(tier, partition, TierPointer { uploaded_ms, ..pointer }).await?;
    if is_complete {
        led.served_requests.store(requests, Relaxed);
    }
    let rest = log.bytes_between(Offset(pointer.end), end);
    if is_complete || (!takes_all && rest < tier.sizes.object_bytes as u64) {
        led.state.lock().waiting_since = Some(began);
    }
    // DeleteRecords can have replaced the pointer meanwhile, and its offsets are no gap.
    if !gap.is_empty()
        && pointer_of(partition)
            .filter(|now| now.kind() == TierKind::Tiered)
            .is_some_and(|now| now.newest == pointer.newest && now.log_start < gap.end)
    {
        report_gap(tier, led, gap);
    }
    failure.map_or(Ok(()), |(_, reason)| Err(reason))
}

/// Adds the blocks up to `end` that fit into the memory; `None` for an empty object.
pub(super) async fn read(
    tier: &Tier,
    partition: &Partition,
    mut builder: ObjectBuilder,
    end: Offset,
    memory: OwnedSemaphorePermit,
) -> Result<Option<Content>, String> {
    let bytes = memory.num_permits();
    let log = &partition.log;
    let first = Offset(builder.offsets().end);
    let visibility = if mutations::upload_above_last_stable() {
        Visibility::Replicated
    } else {
        Visibility::Stable
    };
    let mut aborted = Vec::new();
    while builder.offsets().end < end.0 {
        let from = Offset(builder.offsets().end);
        let left = bytes.saturating_sub(builder.bytes() as usize);
        let limit =
            ReadLimit { max_bytes: tier.sizes.block_bytes.min(left), end, at_least_one: true };
        let (fetched, _) = tier
            .core
            .reader
            .read(log, visibility, from, limit)
            .await
            .map_err(|error| error.to_string())?;
        if fetched.chunks.is_empty() || (fetched.bytes > left && from > first) {
            break;
        }
        aborted.extend(fetched.aborted.iter().map(|one| Aborted {
            producer_id: one.producer_id.0,
            first: one.first_offset.0,
            last: one.last_offset.0,
        }));
        let add = move || {
            builder.push(fetched.chunks.concat().into());
            builder
        };
        builder = tier.core.reader.run(add).await;
    }
    Ok((builder.bytes() > 0).then(|| Content {
        builder,
        aborted: each_once(aborted),
        memory: Some(memory),
    }))
}

/// A transaction can span blocks. If a compaction has removed its first records meanwhile, the earlier start counts.
fn each_once(mut aborted: Vec<Aborted>) -> Vec<Aborted> {
    aborted.sort_unstable_by_key(|one| (one.last, one.first));
    aborted.dedup_by_key(|one| one.last);
    aborted.sort_unstable_by_key(|one| (one.first, one.last));
    aborted
}

pub(super) fn placeholders(offsets: Range<i64>, epoch: LeaderEpoch) -> Bytes {
    let mut block = BytesMut::new();
    for first in offsets.clone().step_by(1 << 31) {
        let delta = i32::try_from(offsets.end - first - 1).unwrap_or(i32::MAX);
        block.extend_from_slice(&placeholder(Offset(first), delta, epoch));
    }
    block.freeze()
}

fn report_gap(tier: &Tier, led: &LeaderTier, gap: Range<i64>) {
    let Partition { topic, tp, .. } = &*led.partition;
    let text = format!(
        "The offsets {} to {} of {topic}-{} were not uploaded, and its leader does not have them.",
        gap.start,
        gap.end - 1,
        tp.partition
    );
    tracing::error!("{text}");
    led.state.lock().cause = Some((CauseKind::Gap.because(&text), tier.core.now()));
    let event = Event { about: vec![format!("topic/{topic}")], severity: Severity::Bad, text };
    tier.core.add_event(event);
}
