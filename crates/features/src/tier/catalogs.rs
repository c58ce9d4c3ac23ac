//! Catalogs: each broker lists them to know that its cluster owns its ID in the store, and one broker writes them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_config_keys::{ConfigMap, TopicConfig};
use chronik_controller::{ApiError, TierChange};
use chronik_core::tasks::Backoff;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TierCatalog;
use chronik_table::names::FileName;
use chronik_tier::catalog::{Catalog, foreign, is_own, next_number};
use chronik_tier::{Cause, CauseKind, names};
use chronik_types::{ErrorCode, Monotonic, Uuid};

use crate::store::{GRACE, Operation};
use crate::tier::Tier;

/// The maximum interval of listings while something is wrong, in ticks.
const RETRY_TICKS_MAX: u32 = 10;

/// The catalogs of a cluster, in order.
pub(crate) async fn list(tier: &Tier, cluster: Uuid) -> Result<Vec<TierCatalog>, Cause> {
    let names = tier.store.names(&names::catalogs(cluster)).await?;
    Ok(names.iter().filter_map(|name| names::parse_catalog(cluster, name)).collect())
}

/// The content of a catalog, and its bytes.
pub(super) async fn read(
    tier: &Tier,
    cluster: Uuid,
    catalog: &TierCatalog,
) -> Result<(Catalog, Bytes), Cause> {
    let check = |bytes: Bytes| Catalog::read(&bytes).map(|content| (content, bytes));
    tier.store.get_checked(&names::catalog(cluster, catalog), None, check).await
}

/// The newest catalog of this cluster that the store is known to have.
pub fn newest(tier: &Tier, image: &MetadataImage) -> Option<TierCatalog> {
    tier.store.listing.lock().newest(image)
}

pub(super) async fn refresh(tier: &Tier) -> Result<(), Cause> {
    let store = &tier.store;
    let mut committed = tier.core.committed.clone();
    let listed = list(tier, tier.core.cluster_id).await?;
    let _ = tokio::time::timeout(
        GRACE,
        committed.wait_for(|now| foreign(&now.image, &listed).is_none()),
    )
    .await
    .map(drop);
    let image = committed.borrow().image.clone();
    let own = tier.store.listing.lock().update(&image, listed, tier.core.now());
    let must_read = !tier.store.listing.lock().has_read || store.failure().is_some();
    if let Some(own) = own {
        *store.identity.lock() = Some(names::catalog(tier.core.cluster_id, &own));
    }
    if own.is_some() && must_read {
        store.confirm().await?;
        tier.store.listing.lock().has_read = true;
    }
    Ok(())
}

pub(super) async fn run(tier: &Arc<Tier>) {
    let interval = tier.options.catalog_interval;
    let tick = super::tick(tier);
    let mut listed_at = None::<Monotonic>;
    let mut unstored = None;
    let mut is_outdated = false;
    let mut retry =
        tier.core.retry("keep the catalog current", Backoff::new(tick, tick * RETRY_TICKS_MAX));
    if tier.core.committed.clone().wait_for(|now| tier.store.exists_for(&now.image)).await.is_err()
    {
        return;
    }
    loop {
        let image = tier.core.image();
        let now = tier.core.now();
        let age = newest(tier, &image).map(|newest| {
            Duration::from_millis(tier.core.env.clock.wall().0.abs_diff(newest.time_ms))
        });
        is_outdated |= image.running_restore().is_some();
        let writes = tier.core.is_manager(&image)
            && image.running_restore().is_none()
            && (is_outdated || age.is_none_or(|age| age >= interval));
        let is_sound = tier.store.is_owner(&image) && tier.store.failure().is_none();
        // A catalog that another broker has committed is in the store soon.
        let is_behind =
            image.catalogs().next_back().is_some_and(|last| Some(*last) != newest(tier, &image));
        let mut result = Ok(());
        if writes || !is_sound || is_behind || listed_at.is_none_or(|at| now.since(at) >= interval)
        {
            listed_at = Some(now);
            result = refresh(tier).await;
            if writes
                && result.is_ok()
                && let Some(is_new) = prepare_write(tier)
            {
                result = write(tier, &mut unstored, is_new).await;
                is_outdated &= result.is_err();
            }
            result = result.and_then(|()| check(tier));
        }
        retry.wait(result.map_err(|cause| cause.text), tick).await;
    }
}

/// `None` if this broker must not write a catalog; otherwise whether any store may get it.
fn prepare_write(tier: &Tier) -> Option<bool> {
    let image = tier.core.image();
    let own = tier.core.cluster_id;
    let listing = tier.store.listing.lock();
    if listing.may_write(&image) {
        return Some(listing.without_own_since.is_some());
    }
    // A restore can begin before the first catalog is stored. The restored one then identifies the store.
    let restore = image.tier_state().restore.as_ref()?;
    let objects = image.pointers().filter_map(|pointer| Some(pointer.newest?.cluster_id.into()));
    let files = image.tables().filter_map(|table| FileName::parse(&table.pointer.metadata_file));
    let has_written = objects.chain(files.map(|file| file.cluster)).any(|id: Uuid| id == own);
    if has_written || foreign(&image, &listing.catalogs).is_some() {
        return None;
    }
    *tier.store.identity.lock() = Some(names::catalog(restore.cluster_id.into(), &restore.catalog));
    Some(false)
}

/// Whether the store works, and its newest catalog is that of the image.
fn check(tier: &Tier) -> Result<(), Cause> {
    let image = tier.core.image();
    let is_current = image.catalogs().next_back().copied() == newest(tier, &image)
        && tier.store.is_owner(&image);
    let behind = || CauseKind::NoCatalog.because("The store lacks the newest catalog.");
    tier.store
        .failure()
        .or_else(|| tier.store.obstacle(&image))
        .or_else(|| (!is_current).then(behind))
        .map_or(Ok(()), Err)
}

/// Commits and stores a catalog. One that is `unstored` is stored instead, so that the image does not grow meanwhile.
/// Unless the store `is_new`, it must still have the previous one afterwards.
async fn write(
    tier: &Tier,
    unstored: &mut Option<(TierCatalog, Vec<Bytes>)>,
    is_new: bool,
) -> Result<(), Cause> {
    let image = tier.core.image();
    let (catalog, chunks) = match unstored
        .take()
        .filter(|(catalog, _)| image.catalogs().next_back() == Some(catalog))
    {
        Some(earlier) => earlier,
        None => commit(tier, next_number(&image)).await?,
    };
    let store = &tier.store;
    let name = names::catalog(tier.core.cluster_id, &catalog);
    let mut stored =
        store.put(&name, chunks.clone()).await.map_err(|error| store.cause(Operation::Put, &error));
    if stored.is_ok() && !is_new {
        stored = store.confirm().await;
    }
    if let Err(cause) = stored {
        if cause.kind == CauseKind::NoCatalog {
            // With it, an empty mount point would pass for the store.
            let _ = store.delete(&name).await;
        }
        *unstored = Some((catalog, chunks));
        return Err(cause);
    }
    refresh(tier).await
}

async fn commit(tier: &Tier, number: u64) -> Result<(TierCatalog, Vec<Bytes>), Cause> {
    let catalog = TierCatalog {
        number,
        time_ms: tier.core.env.clock.wall().0,
        random: tier.core.env.rng.u64(),
    };
    let sent = super::send(tier, TierChange::Catalog(catalog)).await;
    let image = tier.core.image();
    // The catalog of a running restore would lack topics.
    if sent.is_err() || !is_own(&image, &catalog) || image.running_restore().is_some() {
        return Err(CauseKind::StoreFailed.because("The controller has not confirmed the catalog."));
    }
    let defaults =
        tier.core.options.controller().with_layers(&image, &ConfigMap::new(), |layers| {
            TopicConfig::describe(layers)
                .filter_map(|one| Some((one.key.name.to_owned(), one.value?)))
                .collect()
        });
    Ok((catalog, chronik_env::background(move || Catalog { defaults, image }.write()).await))
}

/// Stores a catalog with all that is committed now. It fails if the usual writer takes the same number.
pub(super) async fn store_now(tier: &Tier) -> Result<TierCatalog, Cause> {
    refresh(tier).await?;
    let image = tier.core.image();
    let unlisted = || CauseKind::NoCatalog.because("The store lacks the newest catalog.");
    let is_new =
        prepare_write(tier).ok_or_else(|| tier.store.obstacle(&image).unwrap_or_else(unlisted))?;

    write(tier, &mut None, is_new).await?;
    newest(tier, &tier.core.image())
        .filter(|catalog| catalog.number >= next_number(&image))
        .ok_or_else(unlisted)
}

/// Overrules the catalogs that the store has now, and writes one that stops their cluster. `send` commits a change.
pub async fn claim<F>(tier: &Tier, send: impl FnOnce(TierChange) -> F) -> Result<(), ApiError>
where
    F: Future<Output = Result<(), ApiError>>,
{
    let failed = |cause: Cause| ApiError::new(ErrorCode::KafkaStorageError, cause.text);
    super::takeover::notice_successor(tier).await.map_err(failed)?;
    let listed = list(tier, tier.core.cluster_id).await.map_err(failed)?;
    // With the own catalogs, each claim has a higher number, at which all leaders check their objects.
    let image = tier.core.image();
    let last = listed
        .iter()
        .chain(&tier.store.listing.lock().catalogs)
        .chain(image.catalogs())
        .map(|catalog| catalog.number)
        .max();
    send(TierChange::Claim(last.unwrap_or(0))).await?;
    // The claim also lets the usual writer continue, which can take the same number first.
    match write(tier, &mut None, true).await {
        Ok(()) => Ok(()),
        Err(_) => write(tier, &mut None, true).await.map_err(failed),
    }
}
