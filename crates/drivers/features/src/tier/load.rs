//! The work of a leader during a restore: the load of a backup into its log, and the markers of open transactions.
//!
//! **Invariant:** each leader appends the same batches at the same offsets and in the same epochs, so the next one
//! continues at the end of its log.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::partition::Partition;
use chronik_core::reader::remote::wait_for;
use chronik_log::ReadLimit;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{TierKind, TierPointer};
use chronik_mirror::{Appends, Limits};
use chronik_protocol::batch::{BatchHeader, batches, without_records_before};
use chronik_tier::{Cause, CauseKind, OpenTransaction, undo};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{LeaderEpoch, Offset, Timestamp};

use super::error::RoundError;
use super::leader::{LeaderTier, replace};
use super::markers::{Transactions, marker};
use crate::registry::adoption::skip_lost_ids;
use crate::tier::Tier;

/// The time limit for append capacity, and for the replication of one read.
const TIMEOUT: Duration = Duration::from_secs(30);
const LIMITS: Limits =
    Limits { batch_bytes: usize::MAX, append_bytes: 256 << 10, producer_ids: 0..0 };
/// The size of one read of a backup, in blocks.
const BLOCKS_PER_READ: usize = 4;

/// A marker that the log needs for an open transaction.
struct MissingMarker {
    transaction: OpenTransaction,
    coordinator_epoch: i32,
}

/// The records of a topic that the restore of one topic has replaced.
struct NewerRecords {
    pointer: Arc<TierPointer>,
    /// Their log end offset in the replaced topic.
    end: i64,
    /// The new offset of their offset 0.
    shift: Offset,
    epoch: LeaderEpoch,
}

impl NewerRecords {
    /// Those that follow the `restored` ones, if there are any.
    fn of(image: &MetadataImage, restored: &TierPointer) -> Option<Self> {
        let restore = image.topic_restore(restored.topic_id.into())?;
        let replaced = image.deleted_topic(restore.newer_id?.into())?;
        let log = undo::replaced_log(replaced, restored.partition)?;

        Some(Self {
            pointer: Arc::new(log.records),
            end: log.end,
            shift: Offset(undo::shift(restored)),
            epoch: LeaderEpoch(restore.newer_epoch),
        })
    }
}

/// Restores a partition, and keeps the reason of a failure for reports.
pub(super) async fn run(
    tier: &Tier,
    led: &LeaderTier,
    pointer: &Arc<TierPointer>,
) -> Result<(), RoundError> {
    let result = restore_partition(tier, &led.partition, pointer).await;
    let cause =
        result.as_ref().err().map(|error| CauseKind::RestoreFailed.because(error.to_string()));
    led.state.lock().cause = cause.map(|cause| (cause, tier.core.now()));
    result
}

async fn restore_partition(
    tier: &Tier,
    partition: &Arc<Partition>,
    pointer: &Arc<TierPointer>,
) -> Result<(), RoundError> {
    let newer = NewerRecords::of(&tier.core.image(), pointer);
    // The open transactions among the newer records are not those that a restore ends.
    let has_newer_in_log = newer.as_ref().is_some_and(|newer| partition.log.end() > newer.shift);
    match pointer.kind() {
        _ if has_newer_in_log => {}
        TierKind::Backup => load(tier, partition, pointer).await?,
        _ => end_tier(tier, partition, pointer).await?,
    }
    if let Some(newer) = newer {
        append_newer(tier, partition, &newer).await?;
    }
    if pointer.kind() == TierKind::Backup {
        // These offsets were already deleted in the source.
        partition.delete_before(Offset(pointer.log_start))?;
    }

    if *partition.topic == *SCHEMAS {
        skip_lost_ids(&tier.registry).await.map_err(|error| RoundError::Registry(error.message))?;
    }

    let restored = TierPointer { is_restoring: false, ..TierPointer::clone(pointer) };
    replace(tier, partition, restored).await
}

/// Copies a backup into the log, from the end of the log on.
async fn load(
    tier: &Tier,
    partition: &Arc<Partition>,
    pointer: &Arc<TierPointer>,
) -> Result<(), RoundError> {
    let log = &partition.log;
    let cache = &tier.cache;
    while log.end().0 < pointer.end {
        let mut appends = Appends::after(log.end(), log.leader_epoch());
        let mut next = log.end().max(Offset(pointer.log_start));
        if next.0 < pointer.end {
            let limit = read_limit(tier, pointer);
            let read = match wait_for(|| cache.read(pointer, next, limit)).await {
                Ok(read) => read,
                Err(cause) => {
                    skip_damage(tier, partition, pointer, next, cause).await?;
                    continue;
                }
            };

            let all = read.chunks.iter().flat_map(|chunk| batches(chunk)).flatten();
            // A placeholder can begin before the end of the log. The following batch gets a new
            // one.
            for (header, batch) in all.filter(|(header, _)| !header.is_placeholder()) {
                appends.push(&header, batch, read.bytes, &LIMITS).map_err(invalid_backup)?;
            }
            next = read.next_offset;
        }

        appends.fill(next).map_err(invalid_backup)?;
        if appends.end <= log.end() {
            return Err(RoundError::MissingBatch(log.end()));
        }
        append(tier, partition, appends).await?;
    }

    end_transactions(tier, partition, pointer, None).await
}

/// Copies the records of a replaced topic behind the restored ones, from the end of the log on.
async fn append_newer(
    tier: &Tier,
    partition: &Partition,
    newer: &NewerRecords,
) -> Result<(), RoundError> {
    let NewerRecords { pointer, end, shift, epoch } = newer;
    let log = &partition.log;
    while log.end().0 < shift.0 + end {
        let mut appends = Appends::after(log.end(), log.leader_epoch());
        appends.fill(*shift).map_err(invalid_backup)?;
        appends.epoch = *epoch;

        let from = Offset(appends.end.since(*shift).max(pointer.log_start));
        let mut next = Offset(*end);
        if from.0 < pointer.end {
            let read =
                wait_for(|| tier.cache.read(pointer, from, read_limit(tier, pointer))).await?;
            let all = read.chunks.iter().flat_map(|chunk| batches(chunk)).flatten();
            for (header, batch) in all.filter(|(header, _)| !header.is_placeholder()) {
                // The log start offset hides the trimmed records of a batch only in the replaced topic.
                let bytes_max = tier.core.options.decompressed_batch_max_bytes;
                let trimmed = without_records_before(batch, Offset(pointer.log_start), bytes_max);
                let trimmed =
                    trimmed.map_err(|error| RoundError::InvalidBackup(error.to_string()))?;
                let batch = trimmed.as_deref().unwrap_or(batch);

                let base_offset = Offset(shift.0 + header.base_offset.0);
                let moved = BatchHeader { base_offset, leader_epoch: *epoch, ..header };
                appends.push(&moved, batch, read.bytes, &LIMITS).map_err(invalid_backup)?;
            }
            next = read.next_offset;
        }

        appends.fill(Offset(shift.0 + next.0)).map_err(invalid_backup)?;
        if appends.end <= log.end() {
            return Err(RoundError::MissingBatch(log.end()));
        }
        append(tier, partition, appends).await?;
    }

    // An earlier leader can have appended the last batches without waiting for their replication.
    append(tier, partition, Appends::after(log.end(), *epoch)).await
}

fn read_limit(tier: &Tier, pointer: &TierPointer) -> ReadLimit {
    let max_bytes = BLOCKS_PER_READ * tier.sizes.block_bytes;
    ReadLimit { max_bytes, end: Offset(pointer.end), at_least_one: true }
}

fn invalid_backup(cause: chronik_mirror::Cause) -> RoundError {
    RoundError::InvalidBackup(cause.text)
}

/// Handles a failed read at `from`. If the operator allows it, markers and placeholders replace the
/// smallest known damage that contains this offset.
async fn skip_damage(
    tier: &Tier,
    partition: &Partition,
    pointer: &Arc<TierPointer>,
    from: Offset,
    cause: Cause,
) -> Result<(), RoundError> {
    check_skips(tier, &cause)?;
    let damage = tier.objects.damage_of(pointer);
    let end = damage
        .iter()
        .filter(|part| part.offsets.contains(&from.0))
        .map(|part| Offset(part.offsets.end))
        .min();
    let Some(end) = end else { return Err(RoundError::Store(cause)) };

    let Partition { topic, tp, .. } = partition;
    let text = format!(
        "The restore skips the offsets {from} to {} of {topic}-{}. {}",
        end.0 - 1,
        tp.partition,
        cause.text
    );
    tracing::warn!("{text}");
    super::add_loss_event(tier, topic, text);

    end_transactions(tier, partition, pointer, Some(end)).await
}

/// Checks that the restore can continue without what a read has not returned.
fn check_skips(tier: &Tier, cause: &Cause) -> Result<(), RoundError> {
    // The restore of one topic cannot skip.
    let skips = tier.core.image().running_restore().map(|restore| restore.skips_missing);
    match (cause.kind, skips) {
        (CauseKind::DamagedObject, Some(true)) => Ok(()),
        (CauseKind::DamagedObject, Some(false)) => Err(RoundError::ObjectNeeded(cause.clone())),
        _ => Err(RoundError::Store(cause.clone())),
    }
}

/// Appends markers for the open transactions of the log, and placeholders up to `gap_end`.
///
/// All transactions in a backup were decided, but their markers can follow after its end, or be
/// among the lost offsets before `gap_end`.
async fn end_transactions(
    tier: &Tier,
    partition: &Partition,
    pointer: &Arc<TierPointer>,
    gap_end: Option<Offset>,
) -> Result<(), RoundError> {
    let log = &partition.log;
    let mut appends = Appends::after(log.end(), log.leader_epoch());
    let mut markers = missing_markers(tier, partition, pointer, gap_end).await?;
    if let Some(end) = gap_end {
        // The markers must fit into the gap. The aborts are first, because they are known to have
        // been in it. A commit that does not fit stays open for a later marker.
        markers.sort_by_key(|missing| !missing.transaction.is_aborted);
        markers.truncate(usize::try_from(end.since(appends.end)).unwrap_or(0));
    }

    for MissingMarker { transaction, coordinator_epoch } in markers {
        push_marker(&mut appends, pointer, &transaction, coordinator_epoch)?;
    }
    appends.fill(gap_end.unwrap_or(appends.end)).map_err(invalid_backup)?;
    append(tier, partition, appends).await
}

/// The markers for the open transactions of the log, by producer. An abort whose marker is known to
/// follow after `gap_end` needs none.
async fn missing_markers(
    tier: &Tier,
    partition: &Partition,
    pointer: &Arc<TierPointer>,
    gap_end: Option<Offset>,
) -> Result<Vec<MissingMarker>, RoundError> {
    let log = Arc::clone(&partition.log);
    let mut producers = tier.core.reader.run(move || log.producers()).await?;
    producers.sort_by_key(|producer| producer.producer_id);

    let mut markers = Vec::new();
    for producer in producers {
        let Some(start) = producer.transaction_start else { continue };
        let start = start.max(Offset(pointer.log_start));

        // The read of the first batch lists the transaction if it was aborted.
        let limit = ReadLimit { max_bytes: 1, end: Offset(pointer.end), at_least_one: true };
        let first = wait_for(|| tier.cache.read(pointer, start, limit)).await?;
        let abort = first.aborted.iter().find(|abort| abort.producer_id == producer.producer_id);
        if let Some(abort) = abort
            && gap_end.is_some_and(|end| abort.last_offset >= end)
        {
            continue;
        }

        let transaction = OpenTransaction {
            producer_id: producer.producer_id.0,
            epoch: producer.epoch.0.into(),
            last: start.0,
            is_aborted: abort.is_some(),
        };
        markers.push(MissingMarker { transaction, coordinator_epoch: producer.coordinator_epoch });
    }
    Ok(markers)
}

/// Appends the markers that followed the end of a tier. Without them, a copy of the log would have
/// open transactions.
async fn end_tier(
    tier: &Tier,
    partition: &Partition,
    pointer: &TierPointer,
) -> Result<(), RoundError> {
    let Some(newest) = pointer.newest else { return Ok(()) };
    let open = match tier.objects.trailer(partition.tp, newest).await {
        Ok(trailer) => trailer.open.clone(),
        Err(cause) => {
            check_skips(tier, &cause)?;
            // Only the transactions that began before the lost object have readable records.
            Transactions::at(&tier.objects, pointer, newest.first).await?.open
        }
    };

    // Each offset after the tier end has one of these markers, from an earlier attempt or leader.
    let log = &partition.log;
    let appended =
        usize::try_from(log.end().0 - pointer.end).map_err(|_| RoundError::LogBehindTier)?;
    let mut appends = Appends::after(log.end(), LeaderEpoch(pointer.last_epoch));
    for open in open.iter().skip(appended) {
        push_marker(&mut appends, pointer, open, 0)?;
    }
    append(tier, partition, appends).await
}

fn push_marker(
    appends: &mut Appends,
    pointer: &TierPointer,
    open: &OpenTransaction,
    coordinator_epoch: i32,
) -> Result<(), RoundError> {
    // If no record has a timestamp, the marker has none either: its segment would expire by that time.
    let time = Timestamp(pointer.max_timestamp);
    let batch = marker(open, coordinator_epoch, time, appends.end, appends.epoch)?;
    let header = BatchHeader::of(&batch)?;
    appends.push(&header, &batch, 0, &LIMITS).map_err(invalid_backup)
}

/// Appends, and waits until the whole log is replicated.
async fn append(tier: &Tier, partition: &Partition, appends: Appends) -> Result<(), RoundError> {
    let deadline = tier.core.after(TIMEOUT);
    let end = appends.end;
    let failed = |reason: &dyn std::fmt::Display| RoundError::NotAppended(reason.to_string());

    for batches in appends.finish() {
        let mut permit = tier
            .core
            .admit_client(partition, batches.len(), deadline)
            .await
            .map_err(|error| failed(&error))?;
        let appended = partition.append_copied(&mut permit, batches);
        appended.map_err(|error| failed(&error.message.unwrap_or(error.code.name().into())))?;
    }

    tier.core
        .until_replicated(partition, end, deadline)
        .await
        .map_err(|_| failed(&"it is not replicated"))
}
