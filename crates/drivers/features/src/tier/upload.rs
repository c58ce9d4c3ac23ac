//! Uploads: the decided and durable records after the tier end become objects, and then one pointer adds them.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::{Bytes, BytesMut};
use chronik_controller::PointerChange;
use chronik_core::partition::Partition;
use chronik_core::reader::isolation::IsolationLevel;
use chronik_log::{ReadLimit, Visibility};
use chronik_metadata::record::{TierKind, TierObject, TierPointer};
use chronik_protocol::batch::BatchHeader;
use chronik_protocol::batch::placeholder;
use chronik_tier::{
    Aborted, CauseKind, ObjectBuilder, Pending, Trailer, Upload, UploadTimes, earlier_after,
    with_object,
};
use chronik_types::{LeaderEpoch, Offset};
use tokio::sync::OwnedSemaphorePermit;

use super::erasure;
use super::error::RoundError;
use super::leader::{LeaderTier, replace};
use super::writer::{Content, OBJECTS_PER_POINTER, PutFailure, Writer};
use crate::mutations;
use crate::tier::Tier;
use crate::tier::partition::{TierSettings, local_log, pointer_for, pointer_of};

/// The limit of the offsets of one batch, whose last offset delta is an `i32`.
const BATCH_OFFSETS_MAX: usize = 1 << 31;

/// The last object of a tier, from whose trailer the next object takes its lists.
struct LastObject {
    object: TierObject,
    trailer: Arc<Trailer>,
}

/// The objects of an upload that are in the store, and not committed yet.
struct Written {
    /// The pointer that adds them.
    pointer: TierPointer,
    object_count: usize,
    /// `None` after a failure.
    last: Option<LastObject>,
    /// The reason why the later objects are not stored.
    failure: Option<PutFailure>,
}

/// The upload that is due, if `stable` is the last stable offset.
fn plan(tier: &Tier, partition: &Partition, stable: Offset) -> Option<Upload> {
    let TierSettings { kind, uploads, .. } = TierSettings::of(tier, partition);
    if !uploads || !partition.is_high_watermark_current() {
        return None;
    }

    let old = pointer_for(partition, kind);
    let log = &partition.log;
    let decided_end =
        if mutations::upload_above_last_stable() { log.high_watermark() } else { stable };
    let end = decided_end.min(log.durable_end());

    // `repair` replaces the damaged objects of a tier one by one.
    let is_damaged = kind == TierKind::Backup && !tier.objects.damage_of(&old).is_empty();
    let is_awaited = tier.led.get(partition.tp).is_some_and(|led| {
        led.served_requests.load(Relaxed) < tier.upload_requests.load(Relaxed)
            || old.end < led.awaited_end.load(Relaxed)
    });
    let pending =
        Pending { end, bytes: log.bytes_between(Offset(old.end), end), is_damaged, is_awaited };

    let times = UploadTimes {
        now: tier.core.env.clock.wall(),
        interval: tier.options.upload_interval,
        removal: tier.options.delete_delay,
    };
    Upload::due(&old, &local_log(log, &old), pending, times, tier.sizes)
}

/// Whether an upload can be due. The last stable offset is not read from disk for this.
pub fn is_due(tier: &Tier, partition: &Partition) -> bool {
    let offsets = partition.log.offsets();
    plan(tier, partition, offsets.last_stable.unwrap_or(offsets.high_watermark)).is_some()
}

/// Whether the store still has the backup of a topic that is no longer compacted, and an upload
/// will replace it. A new log start waits for this upload, because it would leave the store without
/// any record until then.
pub(super) fn is_replacing_backup(tier: &Tier, partition: &Partition) -> bool {
    let settings = TierSettings::of(tier, partition);
    // The upload need not be due yet, as after a restart. But a store that fails must not delay the
    // deletion of records.
    pointer_of(partition).is_some_and(|old| old.kind() == TierKind::Backup && old.newest.is_some())
        && settings.kind == TierKind::Tiered
        && settings.uploads
        && partition.log.start() < partition.log.end()
        && tier.store.failure().is_none()
        && tier.store.obstacle(&tier.core.image()).is_none()
}

/// Writes the objects of the upload that is due, and commits their pointer.
pub(super) async fn run(tier: &Arc<Tier>, led: &LeaderTier) -> Result<(), RoundError> {
    let partition = &led.partition;
    let log = &partition.log;
    let began = tier.core.now();
    let requests = tier.upload_requests.load(Relaxed);

    let _hold = log.hold_purges();
    let purged_end = log.position().purged.end;
    let (stable, _) = IsolationLevel::ReadCommitted.readable_end(&tier.core, log).await?;
    let Some(upload) = plan(tier, partition, stable) else { return Ok(()) };
    let Upload { end, takes_all, .. } = upload;
    let from = Offset(upload.base.end);

    let is_backup = upload.base.kind() == TierKind::Backup;
    // A part of a new tier must not replace the complete backup of a topic that is no longer
    // compacted.
    let is_all_or_nothing =
        is_backup || pointer_of(partition).is_some_and(|old| old.kind() == TierKind::Backup);
    let last = last_object(tier, &upload.base).await?;
    let gap = from.0..log.start().0;
    let Written { pointer, object_count, last, failure } =
        write_objects(tier, led, upload, last, &gap, is_all_or_nothing).await?;

    // A compaction that began before the hold can have removed tombstones and markers meanwhile.
    if is_backup && log.position().purged.end > purged_end.max(from) {
        return Err(RoundError::CompactedDuringUpload);
    }
    let is_complete = pointer.end >= end.0;
    if object_count == 0 && !is_complete {
        return Err(RoundError::NothingUploaded);
    }

    // The controller marks the loss first, because the new pointer hides the gap from the next leader.
    let marks_loss = tier.core.image().has_current_level();
    if marks_loss && !is_backup && !gap.is_empty() {
        tier.commits.commit(partition, PointerChange::Gap(Offset(gap.end))).await?;
    }

    if let Some(LastObject { object, trailer }) = last {
        tier.objects.remember(partition.tp, &object, trailer);
    }
    // After only a part of the records, the old time keeps the rest due.
    let uploaded_ms =
        if is_complete || !takes_all { tier.core.env.clock.wall().0 } else { pointer.uploaded_ms };
    replace(tier, partition, TierPointer { uploaded_ms, ..pointer }).await?;

    if is_complete {
        led.served_requests.store(requests, Relaxed);
    }
    let remaining_bytes = log.bytes_between(Offset(pointer.end), end);
    if is_complete || (!takes_all && remaining_bytes < tier.sizes.object_bytes as u64) {
        led.state.lock().waiting_since = Some(began);
    }

    // DeleteRecords can have replaced the pointer meanwhile, and deleted offsets are no gap.
    if !gap.is_empty()
        && let Some(current) = pointer_of(partition)
        && current.kind() == TierKind::Tiered
        && current.newest == pointer.newest
        && current.log_start < gap.end
    {
        report_gap(tier, led, gap, marks_loss);
    }
    failure.map_or(Ok(()), |failure| Err(failure.into()))
}

/// Reads the trailer of the newest object. If it is damaged, the next round replaces it.
async fn last_object(tier: &Tier, pointer: &TierPointer) -> Result<Option<LastObject>, RoundError> {
    let Some(object) = pointer.newest else { return Ok(None) };
    let trailer = tier.objects.trailer(pointer.tp(), object).await?;
    Ok(Some(LastObject { object, trailer }))
}

/// Writes the objects after `last`. The first one begins with placeholders for `gap`, the offsets
/// that neither the tier nor the log has.
async fn write_objects(
    tier: &Tier,
    led: &LeaderTier,
    upload: Upload,
    mut last: Option<LastObject>,
    gap: &Range<i64>,
    is_all_or_nothing: bool,
) -> Result<Written, RoundError> {
    let Upload { base: mut pointer, end, takes_all } = upload;
    let log = &led.partition.log;
    let mut writer = Writer::new(tier, &pointer);
    led.state.lock().uploading_bytes = Arc::downgrade(&writer.stored_bytes);

    // The pointer after each new object.
    let mut pointers = Vec::new();
    while pointer.end < end.0 && (is_all_or_nothing || writer.count() < OBJECTS_PER_POINTER) {
        let waiting_bytes = log.bytes_between(Offset(pointer.end), end);
        if waiting_bytes < tier.sizes.object_bytes as u64 && !takes_all {
            break;
        }

        let reservation = Writer::reserve(tier, waiting_bytes.saturating_mul(2));
        let memory = if is_all_or_nothing {
            reservation.await
        } else {
            tokio::time::timeout(tier.store.limits.memory_timeout, reservation).await.ok().flatten()
        };
        // The objects so far are still committed. Otherwise a slow store would receive them again
        // and again.
        let Some(memory) = memory else { break };
        if writer.has_failed() {
            break;
        }

        let mut builder = ObjectBuilder::new(pointer.end);
        if pointers.is_empty() && !gap.is_empty() {
            builder.push(placeholders(gap.clone(), LeaderEpoch(pointer.last_epoch.max(0))));
        }
        let Some(content) = read(tier, &led.partition, builder, end, memory).await? else { break };

        let new = put_after(tier, &mut writer, content, last, pointer.log_start);
        debug_assert_eq!(new.object.first, pointer.end, "an object must begin at the tier end");
        pointer = with_object(&pointer, new.object, log.epoch_at(Offset(new.object.end - 1)).0);
        pointer.open_transactions = u32::try_from(new.trailer.open.len()).unwrap_or(u32::MAX);
        pointers.push(pointer.clone());
        last = Some(new);
    }

    let Err(failure) = writer.finish().await else {
        return Ok(Written { pointer, object_count: pointers.len(), last, failure: None });
    };

    // Only the objects before the failed one can enter the tier. The collector deletes the others.
    pointers.truncate(if is_all_or_nothing { 0 } else { failure.index });
    let object_count = pointers.len();
    match pointers.pop() {
        Some(pointer) => Ok(Written { pointer, object_count, last: None, failure: Some(failure) }),
        None => Err(failure.into()),
    }
}

/// Begins to upload the object after `last`. Its trailer continues the list of objects and the open
/// transactions of `last`, without those that end below `log_start`.
fn put_after(
    tier: &Tier,
    writer: &mut Writer<'_>,
    content: Content,
    last: Option<LastObject>,
    log_start: i64,
) -> LastObject {
    let mut earlier = Vec::new();
    let mut open = Vec::new();
    if let Some(LastObject { object, trailer }) = last {
        earlier = earlier_after(&object, &trailer, log_start, tier.sizes);
        open = trailer.open.clone();
        open.retain(|transaction| transaction.last >= log_start);
    }

    let (object, trailer) = writer.put(content, earlier, open);
    LastObject { object, trailer: Arc::new(trailer) }
}

/// Adds the blocks up to `end` that fit into the memory; `None` for an empty object.
pub(super) async fn read(
    tier: &Tier,
    partition: &Partition,
    mut builder: ObjectBuilder,
    end: Offset,
    memory: OwnedSemaphorePermit,
) -> Result<Option<Content>, RoundError> {
    let reserved_bytes = memory.num_permits();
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
        let free_bytes = reserved_bytes.saturating_sub(builder.bytes() as usize);
        let limit = ReadLimit {
            max_bytes: tier.sizes.block_bytes.min(free_bytes),
            end,
            at_least_one: true,
        };
        let (fetched, _) = tier.core.reader.read(log, visibility, from, limit).await?;
        // Only the first batch of an object may exceed the reserved memory.
        if fetched.chunks.is_empty() || (fetched.bytes > free_bytes && from > first) {
            break;
        }

        aborted.extend(fetched.aborted.iter().map(|abort| Aborted {
            producer_id: abort.producer_id.0,
            first: abort.first_offset.0,
            last: abort.last_offset.0,
        }));
        let start = log.start();
        let begins_below_start = |chunk: &Bytes| {
            BatchHeader::parse(chunk).is_ok_and(|header| header.base_offset < start)
        };
        let has_deleted = from == start && fetched.chunks.first().is_some_and(begins_below_start);
        let mut block: Bytes = tier.core.reader.run(move || fetched.chunks.concat().into()).await;
        if has_deleted {
            // Records that were trimmed before their upload must not reach the store with the rest of their batch.
            block = erasure::from_start(tier, block, start).await?;
        }
        let add = move || {
            builder.push(block);
            builder
        };
        builder = tier.core.reader.run(add).await;
    }

    if builder.bytes() == 0 {
        return Ok(None);
    }
    Ok(Some(Content { builder, aborted: each_once(aborted), memory: Some(memory) }))
}

/// Removes the duplicates of transactions that span several blocks. If a compaction has removed the
/// first records of a transaction between two reads, the earlier start counts.
fn each_once(mut aborted: Vec<Aborted>) -> Vec<Aborted> {
    aborted.sort_unstable_by_key(|abort| (abort.last, abort.first));
    aborted.dedup_by_key(|abort| abort.last);
    aborted.sort_unstable_by_key(|abort| (abort.first, abort.last));
    aborted
}

/// Batches without records that cover these offsets.
pub(super) fn placeholders(offsets: Range<i64>, epoch: LeaderEpoch) -> Bytes {
    let mut block = BytesMut::new();
    for first in offsets.clone().step_by(BATCH_OFFSETS_MAX) {
        let delta = i32::try_from(offsets.end - first - 1).unwrap_or(i32::MAX);
        block.extend_from_slice(&placeholder(Offset(first), delta, epoch));
    }
    block.freeze()
}

/// Names the offsets. A gap that `is_marked` in the metadata is the problem `data_loss`, and needs no second one.
fn report_gap(tier: &Tier, led: &LeaderTier, gap: Range<i64>, is_marked: bool) {
    let Partition { topic, tp, .. } = &*led.partition;
    let text = format!(
        "The offsets {} to {} of {topic}-{} were not uploaded, and its leader does not have them.",
        gap.start,
        gap.end - 1,
        tp.partition
    );
    tracing::error!("{text}");
    if !is_marked {
        led.state.lock().cause = Some((CauseKind::Gap.because(&text), tier.core.now()));
    }
    super::add_loss_event(tier, topic, text);
}
