//! Uploads: the decided and durable records after the tier end become objects, and then one pointer adds them.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use chronik_core::event::{Event, Severity};
use chronik_core::partition::Partition;
use chronik_core::reader::isolation::IsolationLevel;
use chronik_log::{ReadLimit, Visibility};
use chronik_metadata::record::{TierKind, TierObject, TierPointer};
use chronik_protocol::batch::placeholder;
use chronik_tier::{
    Aborted, CauseKind, ObjectBuilder, Pending, Trailer, Upload, earlier_after, names, with_object,
};
use chronik_types::{LeaderEpoch, Offset};
use tokio::task::JoinSet;

use super::leader::{LeaderTier, replace};
use crate::mutations;
use crate::tier::Tier;
use crate::tier::partition::{TierSettings, local_log, pointer_for, pointer_of};

/// Limit of the objects that one pointer adds to a tier. A backup is consistent only as a whole, and has none.
const OBJECTS_PER_POINTER: usize = 16;

fn plan(tier: &Tier, partition: &Partition, stable: Offset) -> Option<Upload> {
    let TierSettings { kind, uploads, .. } = TierSettings::of(tier, partition);
    if !uploads || !partition.is_high_watermark_current() {
        return None;
    }
    let (old, log) = (pointer_for(partition, kind), &partition.log);
    let end = if mutations::upload_above_last_stable() { log.high_watermark() } else { stable }
        .min(log.durable_end());
    let pending = Pending { end, bytes: log.bytes_between(Offset(old.end), end) };
    let time = (tier.core.env.clock.wall(), tier.options.upload_interval);
    Upload::due(&old, &local_log(log, &old), pending, time, tier.sizes)
}

/// Whether an upload can be due. The last stable offset is not read from disk for this.
pub fn is_due(tier: &Tier, partition: &Partition) -> bool {
    let offsets = partition.log.offsets();
    plan(tier, partition, offsets.last_stable.unwrap_or(offsets.high_watermark)).is_some()
}

pub(super) async fn run(tier: &Arc<Tier>, led: &LeaderTier) -> Result<(), String> {
    let (partition, log, began) = (&led.partition, &led.partition.log, tier.core.now());
    let _hold = log.hold_purges();
    let purged_end = log.position().purged.end;
    let (stable, _) = IsolationLevel::ReadCommitted
        .readable_end(&tier.core, log)
        .await
        .map_err(|code| code.to_string())?;
    let Some(Upload { base: mut pointer, end, mut takes_all }) = plan(tier, partition, stable)
    else {
        return Ok(());
    };
    let (tp, is_backup) = (partition.tp, pointer.kind() == TierKind::Backup);
    let mut last: Option<(TierObject, Arc<Trailer>)> = None;
    if let Some(newest) = pointer.newest {
        match tier.objects.trailer(tp, newest).await {
            Ok(trailer) => last = Some((newest, trailer)),
            // The log has all records, so new objects can replace the damaged ones.
            Err(cause)
                if cause.kind == CauseKind::DamagedObject && log.start().0 <= pointer.log_start =>
            {
                (pointer, takes_all) = (
                    TierPointer::empty(tp, pointer.kind(), pointer.generation, pointer.log_start),
                    true,
                );
            }
            Err(cause) => return Err(cause.text),
        }
    }
    let (from, gap) = (Offset(pointer.end), pointer.end..log.start().0);
    let catalog = tier
        .core
        .committed
        .borrow()
        .image
        .catalogs()
        .next_back()
        .map_or(0, |catalog| catalog.number);
    let (mut puts, mut count) = (JoinSet::new(), 0);
    while pointer.end < end.0 && (is_backup || count < OBJECTS_PER_POINTER) {
        let waiting =
            usize::try_from(log.bytes_between(Offset(pointer.end), end)).unwrap_or(usize::MAX);
        if waiting < tier.sizes.object_bytes && !takes_all {
            break;
        }
        let bytes =
            waiting.saturating_mul(2).clamp(tier.sizes.block_bytes, tier.sizes.object_bytes);
        let memory = Arc::clone(&tier.upload_memory).acquire_many_owned(bytes as u32);
        let memory = if is_backup {
            Ok(memory.await)
        } else {
            tokio::time::timeout(tier.options.limits.memory_timeout, memory).await
        };
        // The objects so far are committed. Otherwise a slow store would receive them again and again.
        let Ok(memory) = memory else { break };
        while let Some(put) = puts.try_join_next() {
            put.map_err(|error: tokio::task::JoinError| error.to_string())??;
        }
        let mut builder = ObjectBuilder::new(pointer.end);
        if count == 0 && !gap.is_empty() {
            builder.push(placeholders(gap.clone(), LeaderEpoch(pointer.last_epoch.max(0))));
        }
        let Some((builder, aborted)) = read(tier, partition, builder, end, bytes).await? else {
            break;
        };
        let random = tier.core.env.rng.u64();
        let named = TierObject {
            cluster_id: tier.core.cluster_id.into(),
            generation: pointer.generation + 1,
            catalog,
            random,
            ..Default::default()
        };
        let earlier = last.map(|(object, trailer)| {
            earlier_after(&object, &trailer, pointer.log_start, tier.sizes)
        });
        let (object, trailer, chunks) = builder.finish(named, aborted, earlier.unwrap_or_default());
        let store = Arc::clone(&tier.store);
        puts.spawn(async move {
            let _memory = memory;
            store.put_records(&names::object(tp, &object), chunks).await.map_err(|cause| cause.text)
        });
        pointer = with_object(&pointer, object, log.epoch_at(Offset(object.end - 1)).0);
        (last, count) = (Some((object, Arc::new(trailer))), count + 1);
    }
    while !mutations::commit_pointer_before_upload()
        && let Some(put) = puts.join_next().await
    {
        put.map_err(|error| error.to_string())??;
    }
    // A compaction that began before the hold can have removed tombstones and markers meanwhile.
    if is_backup && log.position().purged.end > purged_end.max(from) {
        return Err("the log was compacted during the upload".to_owned());
    }
    if count == 0 && pointer.end < end.0 {
        return Err("no memory, or no whole batch below the last stable offset".to_owned());
    }
    last.into_iter().for_each(|(object, trailer)| tier.objects.remember(tp, &object, trailer));
    // After a part of the records, the rest stays due.
    let is_complete = pointer.end >= end.0;
    let uploaded_ms =
        if is_complete || !takes_all { tier.core.env.clock.wall().0 } else { pointer.uploaded_ms };
    replace(tier, partition, TierPointer { uploaded_ms, ..pointer }).await?;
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
    Ok(())
}

/// Adds blocks of about `bytes` in total. Also returns the aborted transactions; `None` for an empty object.
async fn read(
    tier: &Tier,
    partition: &Partition,
    mut builder: ObjectBuilder,
    end: Offset,
    bytes: usize,
) -> Result<Option<(ObjectBuilder, Vec<Aborted>)>, String> {
    let (log, first) = (&partition.log, Offset(builder.offsets().end));
    let visibility = if mutations::upload_above_last_stable() {
        Visibility::Replicated
    } else {
        Visibility::Stable
    };
    let mut aborted = Vec::new();
    while builder.offsets().end < end.0 {
        let (from, left) =
            (Offset(builder.offsets().end), bytes.saturating_sub(builder.bytes() as usize));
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
    // A transaction can span blocks. If a compaction has removed its first records meanwhile, the earlier start counts.
    aborted.sort_unstable_by_key(|one| (one.last, one.first));
    aborted.dedup_by_key(|one| one.last);
    aborted.sort_unstable_by_key(|one| (one.first, one.last));
    Ok((builder.bytes() > 0).then_some((builder, aborted)))
}

fn placeholders(offsets: std::ops::Range<i64>, epoch: LeaderEpoch) -> Bytes {
    let mut block = BytesMut::new();
    for first in offsets.clone().step_by(1 << 31) {
        let delta = i32::try_from(offsets.end - first - 1).unwrap_or(i32::MAX);
        block.extend_from_slice(&placeholder(Offset(first), delta, epoch));
    }
    block.freeze()
}

fn report_gap(tier: &Tier, led: &LeaderTier, gap: std::ops::Range<i64>) {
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
