//! Erasure of trimmed records that stay in the store because their object also has later ones.
//!
//! The leader copies the rest of the first object to a new one, and writes a new list, as a repair does. The collector
//! deletes the old object when no catalog needs it, so the trim can be undone for as long as any other.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_core::partition::Partition;
use chronik_metadata::record::{TierObject, TierPointer};
use chronik_protocol::batch::{RebuildError, batches, without_records_before};
use chronik_tier::{ObjectBuilder, Objects, slice};
use chronik_types::{Monotonic, Offset};

use super::Tier;
use super::error::RoundError;
use super::leader::{LeaderTier, replace};
use super::repair::{self, NO_OFFSETS, Repair};
use super::writer::{Content, Writer};

/// The longest wait before an object is copied. A start that advances steadily has left the object by then.
const WAIT_MAX: Duration = Duration::from_secs(3_600);

/// What a leader knows about the first object of its tier.
#[derive(Clone, Copy)]
pub(super) enum FirstObject {
    /// It may have had deleted records since this time.
    Suspected { random: u64, since: Monotonic },
    /// It has no records below this log start offset.
    Clean { random: u64, log_start: i64 },
}

/// The first object, if it may have deleted records. Only its trailer tells, because retention can store its entry
/// without the offsets below the log start.
fn suspected_object(pointer: &TierPointer) -> Option<TierObject> {
    let has_start = |oldest: &TierObject| (oldest.first..oldest.end).contains(&pointer.log_start);
    pointer.oldest.filter(has_start).filter(|_| pointer.log_start > 0)
}

/// Updates what the leader has `seen`. Returns whether the first object has been suspected for long enough.
pub(super) fn is_due(tier: &Tier, partition: &Partition, seen: &mut Option<FirstObject>) -> bool {
    let now = tier.core.now();
    let pointer = repair::repairable(partition);
    let object = pointer.as_deref().and_then(suspected_object);
    let Some((pointer, object)) = pointer.zip(object) else {
        *seen = None;
        return false;
    };

    let since = match *seen {
        Some(FirstObject::Clean { random, log_start })
            if random == object.random && log_start == pointer.log_start =>
        {
            return false;
        }
        Some(FirstObject::Suspected { random, since }) if random == object.random => since,
        _ => now,
    };
    *seen = Some(FirstObject::Suspected { random: object.random, since });

    let segment_time = Duration::from_millis(partition.settings().log.segment_ms.unsigned_abs());
    // A repair comes first, because the new list needs the old ones.
    now.since(since) >= segment_time.min(WAIT_MAX) && tier.objects.damage_of(&pointer).is_empty()
}

/// Replaces the first object by one without the deleted records, if it has any.
pub(super) async fn run(tier: &Tier, led: &LeaderTier) -> Result<(), RoundError> {
    let Some(pointer) = repair::repairable(&led.partition) else { return Ok(()) };
    let Some(object) = suspected_object(&pointer) else { return Ok(()) };

    let trailer = tier.objects.trailer(led.partition.tp, object).await?;
    if trailer.blocks.first().is_some_and(|block| block.first < pointer.log_start) {
        return replace_first(tier, &led.partition, &pointer).await;
    }

    let clean = FirstObject::Clean { random: object.random, log_start: pointer.log_start };
    led.state.lock().first_object = Some(clean);
    Ok(())
}

async fn replace_first(
    tier: &Tier,
    partition: &Arc<Partition>,
    old: &TierPointer,
) -> Result<(), RoundError> {
    // Only the list of the newest object and those of the first one are read. The others stay entries of the new list.
    let mut objects = Objects::new(old, old.log_start);
    while let Some(list) = objects.first().filter(|entry| entry.is_list) {
        objects.expand(&*tier.objects.trailer(partition.tp, list).await?);
    }
    let Some(first) = objects.first().and_then(|first| slice(&first, old.log_start..first.end))
    else {
        return Ok(());
    };
    objects.skip();

    let mut repair = Repair::new(tier, partition, old, NO_OFFSETS);
    repair.load_transactions(first.first).await?;
    repair.put(rest_of(tier, partition, first).await?, &first);
    let oldest = repair.entries.first().copied();
    repair.entries.extend(objects.entries());
    repair.load_transactions(old.end).await?;

    let new = repair.finish().await?;
    replace(tier, partition, TierPointer { oldest, ..new }).await
}

/// The batches of an object from the first offset of its `entry` on.
async fn rest_of(
    tier: &Tier,
    partition: &Partition,
    entry: TierObject,
) -> Result<Content, RoundError> {
    let memory = Writer::reserve(tier, entry.trailer_position).await;
    let trailer = tier.objects.trailer(partition.tp, entry).await?;

    let mut builder = ObjectBuilder::new(entry.first);
    for blocks in trailer.ranges(entry.first..entry.end) {
        for block in tier.objects.read_blocks(partition.tp, entry, blocks).await? {
            let is_first = builder.bytes() == 0;
            builder.push(if is_first {
                from_start(tier, block, Offset(entry.first)).await?
            } else {
                block
            });
        }
    }

    let mut aborted = trailer.aborted.clone();
    aborted.retain(|abort| abort.last >= entry.first);
    Ok(Content { builder, aborted, memory })
}

/// The block without the records before `start`. A batch across the start keeps its offsets.
pub(super) async fn from_start(
    tier: &Tier,
    block: Bytes,
    start: Offset,
) -> Result<Bytes, RoundError> {
    let bytes_max = tier.core.options.decompressed_batch_max_bytes;
    let cut = move || -> Result<Bytes, RebuildError> {
        let mut rest = BytesMut::with_capacity(block.len());
        for batch in batches(&block) {
            let (header, batch) = batch?;
            if header.next_offset() > start {
                rest.extend_from_slice(
                    without_records_before(batch, start, bytes_max)?.as_deref().unwrap_or(batch),
                );
            }
        }
        Ok(rest.freeze())
    };
    tier.core.reader.run(cut).await.map_err(|error| RoundError::InvalidBackup(error.to_string()))
}
