//! The work of a leader during a restore: the load of a backup into its log, and the markers of open transactions.
//!
//! **Invariant:** each leader appends the same batches at the same offsets and in the same epochs, so the next one
//! continues at the end of its log.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::event::{Event, Severity};
use chronik_core::partition::Partition;
use chronik_core::reader::remote::wait_for;
use chronik_log::ReadLimit;
use chronik_metadata::record::{TierKind, TierPointer};
use chronik_mirror::{Appends, Limits};
use chronik_protocol::batch::{BatchHeader, batches};
use chronik_tier::{Cause, CauseKind, OpenTransaction};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{LeaderEpoch, Offset, Timestamp};

use super::leader::{LeaderTier, replace};
use super::markers::{Transactions, marker};
use crate::registry::adoption::skip_lost_ids;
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
    let partition = &led.partition;
    let result = async {
        match pointer.kind() {
            TierKind::Backup => load(tier, partition, pointer).await?,
            _ => end_tier(tier, partition, pointer).await?,
        }
        if *partition.topic == *SCHEMAS {
            skip_lost_ids(&tier.registry).await.map_err(|error| error.message)?;
        }
        replace(tier, partition, TierPointer { is_restoring: false, ..TierPointer::clone(pointer) })
            .await
    };
    let result = result.await;
    let cause = result.as_ref().err().map(|reason| CauseKind::RestoreFailed.because(reason));
    led.state.lock().cause = cause.map(|cause| (cause, tier.core.now()));
    result
}

async fn load(
    tier: &Tier,
    partition: &Arc<Partition>,
    pointer: &Arc<TierPointer>,
) -> Result<(), String> {
    let log = &partition.log;
    let cache = &tier.cache;
    while log.end().0 < pointer.end {
        let mut appends = Appends::after(log.end(), log.leader_epoch());
        let mut next = log.end().max(Offset(pointer.log_start));
        if next.0 < pointer.end {
            let limit = ReadLimit {
                max_bytes: 4 * tier.sizes.block_bytes,
                end: Offset(pointer.end),
                at_least_one: true,
            };
            let read = match wait_for(|| cache.read(pointer, next, limit)).await {
                Ok(read) => read,
                Err(cause) => {
                    check_skips(tier, &cause)?;
                    let damage = tier
                        .objects
                        .damage_of(pointer)
                        .into_iter()
                        .filter(|part| part.offsets.contains(&next.0));
                    let end = Offset(damage.map(|part| part.offsets.end).min().ok_or(&cause.text)?);
                    let Partition { topic, tp, .. } = &**partition;
                    let text = format!(
                        "The restore skips the offsets {next} to {} of {topic}-{}. {}",
                        end.0 - 1,
                        tp.partition,
                        cause.text
                    );
                    tracing::warn!("{text}");
                    tier.core.add_event(Event {
                        about: vec![format!("topic/{topic}")],
                        severity: Severity::Bad,
                        text,
                    });
                    end_transactions(tier, partition, pointer, Some(end)).await?;
                    continue;
                }
            };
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
    end_transactions(tier, partition, pointer, None).await?;
    partition.delete_before(Offset(pointer.log_start)).map_err(|code| code.to_string())
}

/// Checks that the restore can continue without what a read has not returned.
fn check_skips(tier: &Tier, cause: &Cause) -> Result<(), String> {
    let skips = tier
        .core
        .committed
        .borrow()
        .image
        .running_restore()
        .is_some_and(|restore| restore.skips_missing);
    match cause.kind {
        CauseKind::DamagedObject if skips => Ok(()),
        CauseKind::DamagedObject => Err(format!(
            "{} Put it back, or repeat `chronik tier restore` with --skip-missing.",
            cause.text
        )),
        _ => Err(cause.text.clone()),
    }
}

/// All transactions in a backup were decided, but their markers can follow after its end, or be among the lost offsets
/// before `gap_end`, which become placeholders.
async fn end_transactions(
    tier: &Tier,
    partition: &Partition,
    pointer: &Arc<TierPointer>,
    gap_end: Option<Offset>,
) -> Result<(), String> {
    let log = Arc::clone(&partition.log);
    let mut appends = Appends::after(log.end(), log.leader_epoch());
    let mut producers =
        tier.core.reader.run(move || log.producers()).await.map_err(|error| error.to_string())?;
    producers.sort_by_key(|producer| producer.producer_id);
    let mut markers = Vec::new();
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
        let abort = first.aborted.iter().find(|one| one.producer_id == producer.producer_id);
        if abort.zip(gap_end).is_none_or(|(abort, end)| abort.last_offset < end) {
            let producer_id = producer.producer_id.0;
            let epoch = producer.epoch.0.into();
            let open =
                OpenTransaction { producer_id, epoch, last: start.0, is_aborted: abort.is_some() };
            markers.push((open, producer.coordinator_epoch));
        }
    }
    if let Some(end) = gap_end {
        // The lost markers have had these offsets, but it is unknown which of the commits are among them.
        markers.sort_by_key(|(open, _)| !open.is_aborted);
        markers.truncate(usize::try_from(end.since(appends.end)).unwrap_or(0));
    }
    for (open, coordinator_epoch) in markers {
        push_marker(&mut appends, pointer, &open, coordinator_epoch)?;
    }
    appends.fill(gap_end.unwrap_or(appends.end)).map_err(|cause| cause.text)?;
    append(tier, partition, appends).await
}

/// Appends the markers that followed the end of a tier. Without them, a copy of the log would have open transactions.
async fn end_tier(tier: &Tier, partition: &Partition, pointer: &TierPointer) -> Result<(), String> {
    let (log, Some(newest)) = (&partition.log, pointer.newest) else { return Ok(()) };
    let open = match tier.objects.trailer(partition.tp, newest).await {
        Ok(trailer) => trailer.open.clone(),
        Err(cause) => {
            check_skips(tier, &cause)?;
            // Only the transactions that began before the lost object have readable records.
            Transactions::at(&tier.objects, pointer, newest.first)
                .await
                .map_err(|cause| cause.text)?
                .open
        }
    };
    let appended = usize::try_from(log.end().0 - pointer.end)
        .map_err(|_| "The log does not continue its tier yet.")?;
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
) -> Result<(), String> {
    let time = Timestamp(pointer.max_timestamp.max(0));
    let batch = marker(open, coordinator_epoch, time, (appends.end, appends.epoch))?;
    let header = BatchHeader::of(&batch).map_err(|error| error.to_string())?;
    appends.push(&header, &batch, 0, &LIMITS).map_err(|cause| cause.text)
}

/// Appends, and waits until the whole log is replicated.
async fn append(tier: &Tier, partition: &Partition, appends: Appends) -> Result<(), String> {
    let deadline = tier.core.after(TIMEOUT);
    let end = appends.end;
    let failed =
        |reason: &dyn std::fmt::Display| format!("The log does not accept the backup: {reason}.");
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
