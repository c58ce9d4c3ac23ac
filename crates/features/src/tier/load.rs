//! The load of a backup into the log of its partition, during a restore.
//!
//! **Invariant:** each leader appends the same batches at the same offsets and in the same epochs, so the next one
//! continues at the end of its log.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::partition::Partition;
use chronik_core::reader::remote::wait_for;
use chronik_log::ReadLimit;
use chronik_metadata::record::TierPointer;
use chronik_mirror::{Appends, Limits};
use chronik_protocol::batch::{
    BatchHeader, EndTransactionMarker, TransactionResult, assign_base_offset, batches,
    end_transaction_marker,
};
use chronik_tier::CauseKind;
use chronik_types::{Offset, Timestamp};

use super::leader::{LeaderTier, replace};
use crate::tier::Tier;

/// The time limit for append capacity, and for the replication of one read.
const TIMEOUT: Duration = Duration::from_secs(30);
const LIMITS: Limits =
    Limits { batch_bytes: usize::MAX, append_bytes: 256 << 10, producer_ids: 0..0 };

pub(super) async fn run(
    tier: &Tier,
    led: &LeaderTier,
    pointer: &Arc<TierPointer>,
) -> Result<(), String> {
    let result = load(tier, &led.partition, pointer).await;
    let cause = result.as_ref().err().map(|reason| CauseKind::RestoreFailed.because(reason));
    led.state.lock().cause = cause.map(|cause| (cause, tier.core.now()));
    result
}

async fn load(
    tier: &Tier,
    partition: &Arc<Partition>,
    pointer: &Arc<TierPointer>,
) -> Result<(), String> {
    let (log, cache) = (&partition.log, &tier.cache);
    while log.end().0 < pointer.end {
        let mut appends = Appends::after(log.end(), log.leader_epoch());
        let mut next = log.end().max(Offset(pointer.log_start));
        if next.0 < pointer.end {
            let limit = ReadLimit {
                max_bytes: 4 * tier.sizes.block_bytes,
                end: Offset(pointer.end),
                at_least_one: true,
            };
            let read =
                wait_for(|| cache.read(pointer, next, limit)).await.map_err(|cause| cause.text)?;
            let all = read.chunks.iter().flat_map(|chunk| batches(chunk)).flatten();
            // A placeholder can begin before the end of the log. The following batch gets a new one.
            for (header, batch) in all.filter(|(header, _)| !header.is_placeholder()) {
                appends.push(&header, batch, read.bytes, &LIMITS).map_err(|cause| cause.text)?;
            }
            next = read.next_offset;
        }
        appends.fill(next).map_err(|cause| cause.text)?;
        if appends.end <= log.end() {
            return Err(format!("The backup has no batch at offset {}.", log.end()));
        }
        append(tier, partition, appends).await?;
    }
    end_transactions(tier, partition, pointer).await?;
    partition.delete_before(Offset(pointer.log_start)).map_err(|code| code.to_string())?;
    replace(tier, partition, TierPointer { is_restoring: false, ..TierPointer::clone(pointer) })
        .await
}

/// All transactions in a backup were decided, but their markers can follow after its end.
async fn end_transactions(
    tier: &Tier,
    partition: &Partition,
    pointer: &Arc<TierPointer>,
) -> Result<(), String> {
    let log = Arc::clone(&partition.log);
    let mut appends = Appends::after(log.end(), log.leader_epoch());
    let mut producers =
        tier.core.reader.run(move || log.producers()).await.map_err(|error| error.to_string())?;
    producers.sort_by_key(|producer| producer.producer_id);
    for producer in producers {
        let Some(start) =
            producer.transaction_start.map(|start| start.max(Offset(pointer.log_start)))
        else {
            continue;
        };
        let limit = ReadLimit { max_bytes: 1, end: Offset(pointer.end), at_least_one: true };
        let first = wait_for(|| tier.cache.read(pointer, start, limit))
            .await
            .map_err(|cause| cause.text)?;
        let is_aborted = first.aborted.iter().any(|one| one.producer_id == producer.producer_id);
        let result = if is_aborted { TransactionResult::Abort } else { TransactionResult::Commit };
        let marker =
            EndTransactionMarker { result, coordinator_epoch: producer.coordinator_epoch.max(0) };
        let time = Timestamp(pointer.max_timestamp.max(0));
        let mut batch = end_transaction_marker(marker, producer.producer_id, producer.epoch, time)
            .map_err(|error| error.to_string())?;
        assign_base_offset(&mut batch, appends.end, appends.epoch);
        let header = BatchHeader::of(&batch).map_err(|error| error.to_string())?;
        appends.push(&header, &batch, 0, &LIMITS).map_err(|cause| cause.text)?;
    }
    append(tier, partition, appends).await
}

/// Appends, and waits until the whole log is replicated.
async fn append(tier: &Tier, partition: &Partition, appends: Appends) -> Result<(), String> {
    let (deadline, end) = (tier.core.after(TIMEOUT), appends.end);
    let failed =
        |reason: &dyn std::fmt::Display| format!("The log does not accept the backup: {reason}.");
    for batches in appends.finish() {
        let mut permit = tier
            .core
            .admit_client(batches.len(), deadline)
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
