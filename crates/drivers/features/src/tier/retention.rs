//! Retention on the leader of a tiered partition, and the end of a tier or a backup.
//!
//! **Invariant:** a record leaves the disk only if it is in the tier, or below the committed log
//! start offset.
//!
//! **Not here:** the decisions (`chronik-tier`), and the deletion of objects (`collector`).

use std::sync::Arc;

use chronik_core::node::cleanup_pause;
use chronik_core::partition::Partition;
use chronik_core::partition::topic_settings::TopicSettings;
use chronik_log::{LogConfig, ReadError};
use chronik_metadata::record::{TierKind, TierObject, TierPointer};
use chronik_tier::{
    Cause, ExpiryPolicy, KeepReason, LocalDeletion, Objects, Retention, RetentionRound,
    RetentionWork, Trimmed, UploadedAt, as_backup, check_local_expiry, names, with_start,
    without_backup,
};
use chronik_types::{Offset, Timestamp};

use super::error::RoundError;
use super::leader::replace;
use super::partition::{TierSettings, pointer_for, pointer_of};
use super::verify::{self, Depth};
use super::{Tier, upload};
use crate::mutations;

/// Buckets round the time of an object down to a second.
const STORE_TIME_RESOLUTION_MS: i64 = 1_000;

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
    let TierSettings { kind, is_leaving, .. } = TierSettings::of(tier, partition);
    let round = RetentionRound { kind, is_leaving };
    match round.work(|| upload::is_replacing_backup(tier, partition)) {
        Ok(RetentionWork::ConvertToBackup) => convert_to_backup(tier, partition).await,
        Ok(RetentionWork::EndBackup) => end_backup(tier, partition).await,
        Ok(RetentionWork::ApplyLimits) => {
            apply_limits(tier, partition, &settings, local_limit).await
        }
        Err(_) => Ok(()),
    }
}

async fn apply_limits(
    tier: &Tier,
    partition: &Arc<Partition>,
    settings: &TopicSettings,
    local_limit: Offset,
) -> Result<(), RoundError> {
    let config = &settings.config;
    let local = Limits { ms: config.local_retention_ms, bytes: config.local_retention_bytes };
    let keep_from =
        if mutations::delete_local_before_commit() { Offset(i64::MAX) } else { local_limit };
    let mut local_result = Ok(());
    if let Some(start) = start_by_limits(tier, partition, &settings.log, local, keep_from).await? {
        match reason_to_keep(tier, partition, start).await {
            // The records are below a committed tier end, and the store has just returned the
            // trailers of their objects.
            Ok(None) => partition.delete_before(start)?,
            Ok(Some(reason)) => {
                tracing::debug!(tp = %partition.tp, ?reason, "local records are kept")
            }
            // Expired records must also be removed while the store fails.
            Err(cause) => local_result = Err(RoundError::Store(cause)),
        }
    }

    // The records below this offset are already deleted for clients, here or in the source of a
    // mirror.
    let start = partition.wanted_start().max(partition.log_start());
    tier.commits.delete_before(partition, start).await?;

    let total = total_limits(tier, settings).await.unwrap_or(Limits::NONE);
    expire(tier, partition, &settings.log, total).await?;
    local_result
}

async fn total_limits(tier: &Tier, settings: &TopicSettings) -> Result<Limits, KeepReason> {
    let TopicSettings { config, mode, .. } = settings;
    let policy = ExpiryPolicy {
        has_delete_policy: config.cleanup_policy.delete,
        is_copy: mode.is_copy,
        is_paused: false,
    };
    policy.check()?;

    // This lookup reads the disk, so it is made only for a topic whose records can expire.
    let is_paused = cleanup_pause::is_paused(&tier.core).await;
    ExpiryPolicy { is_paused, ..policy }.check()?;
    Ok(Limits { ms: config.retention_ms, bytes: config.retention_bytes })
}

/// Turns the tier of a topic that has become compacted into a backup. Clients lose no records,
/// because a partition leaves its tier only if the disk has all of them.
async fn convert_to_backup(tier: &Tier, partition: &Arc<Partition>) -> Result<(), RoundError> {
    let Ok(backup) = as_backup(pointer_of(partition).as_deref()) else { return Ok(()) };

    // The local start becomes the log start offset, so deleted records would otherwise return.
    partition.delete_before(Offset(backup.log_start))?;
    replace(tier, partition, backup).await
}

/// Leaves the objects of a disabled backup to the collector.
async fn end_backup(tier: &Tier, partition: &Arc<Partition>) -> Result<(), RoundError> {
    let Ok(empty) = without_backup(pointer_of(partition).as_deref()) else { return Ok(()) };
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

/// The reason why the records before `end` cannot leave the disk, if there is one.
async fn reason_to_keep(
    tier: &Tier,
    partition: &Partition,
    end: Offset,
) -> Result<Option<KeepReason>, Cause> {
    if mutations::delete_local_unchecked() || mutations::delete_local_before_commit() {
        return Ok(None);
    }

    let pointer = pointer_of(partition);
    let damage = pointer.iter().flat_map(|pointer| tier.objects.damage_of(pointer));
    let deletion = LocalDeletion {
        offsets: partition.log.start().0..end.0,
        pointer: pointer.as_deref(),
        damage: damage.map(|part| part.offsets).collect(),
        is_store_failing: tier.store.failure().is_some(),
    };
    let deletion = match deletion.check() {
        Ok(unverified) => unverified,
        Err(reason) => return Ok(Some(reason)),
    };

    let offsets = deletion.offsets.clone();
    let verified = verify::objects(tier, deletion.pointer, offsets, Depth::Trailers, None).await?;
    Ok(deletion.confirm(verified.faults.len()).err())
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
    if check_local_expiry(&new).is_ok()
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
pub(super) async fn trim(
    tier: &Tier,
    retention: &Retention,
    pointer: &TierPointer,
) -> Result<TierPointer, Cause> {
    if let Some(trimmed) = retention.trim_without_store(pointer) {
        return Ok(trimmed);
    }

    let mut objects = Objects::new(pointer, pointer.log_start);
    let mut uploads = UploadedAt::new();
    loop {
        match retention.trim(pointer, &mut objects, &uploads) {
            Trimmed::Done(trimmed) => return Ok(*trimmed),
            Trimmed::Expand(_) => tier.objects.expand(pointer, &mut objects).await?,
            Trimmed::Date(object) => {
                uploads.insert(object.random, uploaded_at(tier, pointer, &object).await?);
            }
        }
    }
}

/// The latest time at which an object can have been uploaded; `None` if the store does not know it.
async fn uploaded_at(
    tier: &Tier,
    pointer: &TierPointer,
    object: &TierObject,
) -> Result<Option<Timestamp>, Cause> {
    let Some(info) = tier.store.describe(&names::object(pointer.tp(), object)).await? else {
        // An object is lost only if the store is the one with the catalogs.
        tier.store.confirm().await?;
        return Ok(None);
    };
    Ok(info.modified.map(|time| Timestamp(time.0.saturating_add(STORE_TIME_RESOLUTION_MS))))
}
