//! Retention on the leader of a tiered partition, and the end of a tier or a backup.
//!
//! **Invariant:** a record leaves the disk only if it is in the tier, or below the committed log
//! start offset.
//!
//! **Not here:** the deletion of objects (`collector`).

use std::sync::Arc;

use chronik_core::node::cleanup_pause;
use chronik_core::partition::Partition;
use chronik_log::{LogConfig, ReadError};
use chronik_metadata::record::{TierKind, TierPointer};
use chronik_tier::{Cause, Objects, Retention, Trimmed, with_start};
use chronik_types::Offset;

use super::error::RoundError;
use super::leader::replace;
use super::partition::{TierSettings, pointer_for, pointer_of};
use super::verify::{self, Depth};
use super::{Tier, upload};
use crate::mutations;

/// The values of `retention.ms` and `retention.bytes`, or of their local variants.
#[derive(Clone, Copy)]
struct Limits {
    ms: i64,
    bytes: i64,
}

impl Limits {
    const NONE: Self = Self { ms: -1, bytes: -1 };
}

/// Applies the total retention, and the local retention up to `local_limit`. Ends a tier or a
/// backup that is no longer wanted.
pub(super) async fn run(
    tier: &Tier,
    partition: &Arc<Partition>,
    local_limit: Offset,
) -> Result<(), RoundError> {
    let settings = partition.settings();
    let TierSettings { kind, expires, is_leaving, .. } = TierSettings::of(tier, partition);
    if is_leaving {
        return convert_to_backup(tier, partition).await;
    }
    match kind {
        TierKind::Off => return end_backup(tier, partition).await,
        // The log applies its own retention, and the next upload follows it.
        TierKind::Backup => return Ok(()),
        TierKind::Tiered if upload::is_replacing_backup(tier, partition) => return Ok(()),
        TierKind::Tiered => {}
    }

    let config = &settings.config;
    let local = Limits { ms: config.local_retention_ms, bytes: config.local_retention_bytes };
    let keep_from =
        if mutations::delete_local_before_commit() { Offset(i64::MAX) } else { local_limit };
    let mut local_result = Ok(());
    if let Some(start) = start_by_limits(tier, partition, &settings.log, local, keep_from).await? {
        match is_stored(tier, partition, start).await {
            // The records are below a committed tier end, and the store has just returned the
            // trailers of their objects.
            Ok(true) => partition.delete_before(start)?,
            Ok(false) => {}
            // Expired records must also be removed while the store fails.
            Err(cause) => local_result = Err(RoundError::Store(cause)),
        }
    }

    // The records below this offset are already deleted for clients, here or in the source of a
    // mirror.
    let start = partition.wanted_start().max(partition.log_start());
    tier.commits.delete_before(partition, start).await?;

    let total = if expires && !cleanup_pause::is_paused(&tier.core).await {
        Limits { ms: config.retention_ms, bytes: config.retention_bytes }
    } else {
        Limits::NONE
    };
    expire(tier, partition, &settings.log, total).await?;
    local_result
}

/// Turns the tier of a topic that has become compacted into a backup. Clients lose no records,
/// because a partition leaves its tier only if the disk has all of them.
async fn convert_to_backup(tier: &Tier, partition: &Arc<Partition>) -> Result<(), RoundError> {
    let Some(old) = pointer_of(partition).filter(|old| old.kind() == TierKind::Tiered) else {
        return Ok(());
    };

    // The local start becomes the log start offset, so deleted records would otherwise return.
    partition.delete_before(Offset(old.log_start))?;
    let backup = TierPointer { kind: TierKind::Backup.into(), ..TierPointer::clone(&old) };
    replace(tier, partition, backup).await
}

/// Leaves the objects of a disabled backup to the collector. Only a restore reads them.
async fn end_backup(tier: &Tier, partition: &Arc<Partition>) -> Result<(), RoundError> {
    let Some(old) = pointer_of(partition).filter(|old| old.kind() == TierKind::Backup) else {
        return Ok(());
    };
    let empty = TierPointer::empty(partition.tp, TierKind::Off, old.generation, 0);
    replace(tier, partition, empty).await
}

/// The higher local start that `limits` require, up to `keep_from`. Deletes nothing.
async fn start_by_limits(
    tier: &Tier,
    partition: &Partition,
    config: &LogConfig,
    limits: Limits,
    keep_from: Offset,
) -> Result<Option<Offset>, ReadError> {
    let log = Arc::clone(&partition.log);
    let config = LogConfig {
        retention_ms: limits.ms,
        retention_bytes: limits.bytes,
        ..LogConfig::clone(config)
    };
    let _hold = log.hold(keep_from);
    tier.core.reader.run(move || log.start_by_retention(&config)).await
}

/// Whether the store has the records up to `end`, so that they can leave the disk.
async fn is_stored(tier: &Tier, partition: &Partition, end: Offset) -> Result<bool, Cause> {
    let Some(pointer) = pointer_of(partition) else { return Ok(true) };
    if mutations::delete_local_unchecked() || mutations::delete_local_before_commit() {
        return Ok(true);
    }

    let offsets = partition.log.start().0..end.0;
    let damage = tier.objects.damage_of(&pointer);
    let is_damaged = damage
        .iter()
        .any(|part| part.offsets.start < offsets.end && offsets.start < part.offsets.end);
    // A store that hangs must not delay the total retention.
    if is_damaged || tier.store.failure().is_some() {
        return Ok(false);
    }

    let verified = verify::objects(tier, &pointer, offsets, Depth::Trailers, None).await?;
    Ok(verified.faults.is_empty())
}

/// Applies the total retention, which counts the tier and the local records after it.
async fn expire(
    tier: &Tier,
    partition: &Arc<Partition>,
    config: &LogConfig,
    limits: Limits,
) -> Result<(), RoundError> {
    let log = &partition.log;
    let old = pointer_for(partition, TierKind::Tiered);
    let later_bytes = log.bytes_between(Offset(old.end), log.end());
    let held_from = partition.reader_position().unwrap_or(Offset(i64::MAX));
    let retention = Retention {
        ms: limits.ms,
        bytes: limits.bytes,
        now_ms: tier.core.storage.cleanup_time().0,
        later_bytes,
        held_from: held_from.0,
    };

    let mut new = trim(tier, &retention, &old).await?;
    // When no object remains, records that were never uploaded can expire too.
    if new.newest.is_none()
        && let Some(start) = start_by_limits(tier, partition, config, limits, held_from).await?
    {
        new = with_start(&new, start.0);
    }
    debug_assert!(new.log_start >= old.log_start, "retention has lowered the log start offset");
    debug_assert_eq!(new.generation, old.generation, "only the commit advances the generation");

    if new != old {
        replace(tier, partition, new).await?;
        // This is the log start offset of the committed pointer, below which no client reads.
        partition.delete_before(partition.log_start())?;
    }
    Ok(())
}

/// The pointer without the objects that `retention` removes.
async fn trim(
    tier: &Tier,
    retention: &Retention,
    pointer: &TierPointer,
) -> Result<TierPointer, Cause> {
    if pointer.newest.is_some() && retention.empties(pointer) {
        return Ok(with_start(pointer, pointer.end));
    }
    if !retention.is_due(pointer) {
        return Ok(pointer.clone());
    }

    let mut objects = Objects::new(pointer, pointer.log_start);
    loop {
        match retention.trim(pointer, &mut objects) {
            Trimmed::Done(trimmed) => return Ok(*trimmed),
            Trimmed::Expand(_) => tier.objects.expand(pointer, &mut objects).await?,
        }
    }
}
