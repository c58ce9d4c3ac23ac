//! The check of the objects and tables of a catalog before its restore.
//!
//! Its time grows with the backup, so only the requests to the store have time limits. It runs as a task, which a client
//! can ask for its progress.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{TierCatalog, TierKind, TierPointer};
use chronik_tier::{Cause, CauseKind};
use chronik_types::{Monotonic, TopicPartition};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::Tier;
use super::restore::Selected;
use super::verify::{self, Depth, FAULTS_MAX, PART_TIME};

const PARTITIONS_AT_ONCE: usize = 64;
/// The time after which a client gets the progress instead of the result.
const WAIT: Duration = Duration::from_secs(1);
/// A check that no client has asked about for this time is dropped.
const ABANDONED_TIME: Duration = Duration::from_secs(120);

/// What is checked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// The objects that the restore must read.
    Needed,
    /// Also the last object of each tier, and the files of other features.
    All,
}

/// A missing or damaged object.
pub(super) struct Fault {
    /// `None` for a file of another feature.
    pub tp: Option<TopicPartition>,
    pub cause: Cause,
}

/// The state of a check.
pub(super) enum CheckProgress {
    /// The check continues. The sizes count only the objects of backups.
    Running { checked_bytes: u64, unchecked_bytes: u64 },
    /// The error is a failure of the store, which says nothing about the objects.
    Ended(Result<Vec<Fault>, Cause>),
}

struct Running {
    task: JoinSet<Result<Vec<Fault>, Cause>>,
    checked_bytes: Arc<AtomicU64>,
    asked_at: Monotonic,
}

/// The checks between two requests, by the ID that their client has chosen.
#[derive(Default)]
pub(super) struct RestoreChecks(Mutex<BTreeMap<(i64, TierCatalog), Running>>);

/// Begins or continues the check with this ID. With 0, it waits for the result.
pub(super) async fn advance(
    tier: &Arc<Tier>,
    id: i64,
    selected: &Selected,
    scope: Scope,
) -> CheckProgress {
    let image = &selected.content.image;
    if id == 0 {
        return CheckProgress::Ended(check(tier, image, scope, &AtomicU64::new(0)).await);
    }

    let key = (id, selected.restore.catalog);
    let known = tier.restore_checks.0.lock().remove(&key);
    let mut running = known.unwrap_or_else(|| begin(Arc::clone(tier), image.clone(), scope));
    if let Ok(Some(ended)) = tokio::time::timeout(WAIT, running.task.join_next()).await {
        return CheckProgress::Ended(
            ended.unwrap_or_else(|error| Err(CauseKind::RestoreFailed.because(error.to_string()))),
        );
    }

    let checked_bytes = running.checked_bytes.load(Ordering::Relaxed);
    let backups = image.pointers().filter(|pointer| pointer.kind() == TierKind::Backup);
    let total_bytes = backups.map(|pointer| pointer.bytes).fold(0, u64::saturating_add);

    let now = tier.core.now();
    let mut all = tier.restore_checks.0.lock();
    all.retain(|_, other| now.since(other.asked_at) < ABANDONED_TIME);
    all.insert(key, Running { asked_at: now, ..running });
    CheckProgress::Running {
        checked_bytes,
        unchecked_bytes: total_bytes.saturating_sub(checked_bytes),
    }
}

fn begin(tier: Arc<Tier>, image: MetadataImage, scope: Scope) -> Running {
    let mut running =
        Running { task: JoinSet::new(), checked_bytes: Arc::default(), asked_at: tier.core.now() };
    let checked_bytes = Arc::clone(&running.checked_bytes);
    running.task.spawn(async move { check(&tier, &image, scope, &checked_bytes).await });
    running
}

async fn check(
    tier: &Tier,
    image: &MetadataImage,
    scope: Scope,
    checked_bytes: &AtomicU64,
) -> Result<Vec<Fault>, Cause> {
    let pointers: Vec<_> =
        image.pointers().filter(|pointer| scope == Scope::All || is_needed(pointer)).collect();
    let mut faults = check_partitions(tier, pointers.into_iter(), checked_bytes).await?;

    if scope == Scope::All {
        let checked = tier.core.features.check_stored_files(image).await;
        for text in checked.map_err(|error| CauseKind::StoreFailed.because(error.to_string()))? {
            faults.push(Fault { tp: None, cause: CauseKind::DamagedObject.because(text) });
        }
    }
    Ok(faults)
}

/// Checks the objects of single pointers, as [`Scope::All`] does.
pub(super) async fn check_pointers(
    tier: &Tier,
    pointers: impl Iterator<Item = &Arc<TierPointer>>,
) -> Result<Vec<Fault>, Cause> {
    check_partitions(tier, pointers, &AtomicU64::new(0)).await
}

async fn check_partitions(
    tier: &Tier,
    pointers: impl Iterator<Item = &Arc<TierPointer>>,
    checked_bytes: &AtomicU64,
) -> Result<Vec<Fault>, Cause> {
    let checks: Vec<_> =
        pointers.map(|pointer| check_partition(tier, pointer, checked_bytes)).collect();
    stream::iter(checks).buffered(PARTITIONS_AT_ONCE).try_concat().await
}

/// Whether a restore reads objects of this partition.
pub(super) fn is_needed(pointer: &TierPointer) -> bool {
    pointer.kind() == TierKind::Backup || pointer.open_transactions > 0
}

/// Checks the trailers of all objects of a backup, or that of the last object of a tier.
async fn check_partition(
    tier: &Tier,
    pointer: &TierPointer,
    checked_bytes: &AtomicU64,
) -> Result<Vec<Fault>, Cause> {
    let is_backup = pointer.kind() == TierKind::Backup;
    let mut next = Some(if is_backup { 0 } else { pointer.end - 1 });
    let mut causes = BTreeSet::new();
    while let Some(from) = next
        && causes.len() < FAULTS_MAX
    {
        let verified =
            verify::objects(tier, pointer, from..i64::MAX, Depth::Trailers, Some(PART_TIME))
                .await?;
        if is_backup {
            checked_bytes.fetch_add(verified.bytes, Ordering::Relaxed);
        }
        causes.extend(verified.faults);
        next = verified.next;
    }
    Ok(causes.into_iter().map(|cause| Fault { tp: Some(pointer.tp()), cause }).collect())
}
