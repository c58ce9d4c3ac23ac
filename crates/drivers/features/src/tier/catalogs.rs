//! Catalogs: each broker lists them to know that its cluster owns its ID in the store, and one broker writes them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_config_keys::{ConfigMap, TopicConfig};
use chronik_controller::{ApiError, TierChange};
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TierCatalog;
use chronik_table::names::FileName;
use chronik_tier::catalog::{Catalog, foreign, is_own, next_number};
use chronik_tier::{Cause, CauseKind, names};
use chronik_types::{Backoff, Monotonic, Uuid};

use crate::store::{GRACE, Operation};
use crate::tier::{Tier, store_error};

/// The maximum interval of listings while something is wrong, in ticks.
const RETRY_TICKS_MAX: u32 = 10;

/// A catalog that the controller has committed, with its content.
struct EncodedCatalog {
    catalog: TierCatalog,
    chunks: Vec<Bytes>,
}

/// The store that may get a new catalog.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Target {
    /// The cluster has no objects yet, or an operator claims the store.
    AnyStore,
    /// Only the store that has the previous catalog.
    KnownStore,
}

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

/// Lists the catalogs of this cluster, and updates the ownership and the identity of the store.
pub(super) async fn refresh(tier: &Tier) -> Result<(), Cause> {
    let store = &tier.store;
    let mut committed = tier.core.committed.clone();
    let listed = list(tier, tier.core.cluster_id).await?;

    // A catalog also looks foreign while the image of this broker lags behind its writer.
    let caught_up = committed.wait_for(|now| foreign(&now.image, &listed).is_none());
    let _ = tokio::time::timeout(GRACE, caught_up).await.map(drop);
    let image = committed.borrow().image.clone();
    let own = tier.store.listing.lock().update(&image, listed, tier.core.now());

    let must_read = !store.listing.lock().has_read || store.failure().is_some();
    let Some(own) = own else { return Ok(()) };
    *store.identity.lock() = Some(names::catalog(tier.core.cluster_id, &own));
    if must_read {
        store.confirm().await?;
        tier.store.listing.lock().has_read = true;
    }
    Ok(())
}

/// Lists the catalogs regularly. On the active broker with the lowest ID, it also writes them.
pub(super) async fn run(tier: &Arc<Tier>) {
    let interval = tier.options.catalog_interval;
    let tick = super::tick(tier);
    let mut retry =
        tier.core.retry("keep the catalog current", Backoff::new(tick, tick * RETRY_TICKS_MAX));
    if tier.core.committed.clone().wait_for(|now| tier.store.exists_for(&now.image)).await.is_err()
    {
        return;
    }

    let mut listed_at = None::<Monotonic>;
    let mut unstored = None;
    // A restore outdates the newest catalog, whatever its age.
    let mut is_outdated = false;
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
        let is_listing_due = listed_at.is_none_or(|at| now.since(at) >= interval);

        let mut result = Ok(());
        if writes || !is_sound || is_behind || is_listing_due {
            listed_at = Some(now);
            result = refresh(tier).await;
            if writes
                && result.is_ok()
                && let Some(target) = prepare_write(tier)
            {
                result = write(tier, &mut unstored, target).await;
                if result.is_ok() {
                    is_outdated = false;
                }
            }
            result = result.and_then(|()| check(tier));
        }
        retry.wait(result.map_err(|cause| cause.text), tick).await;
    }
}

/// The store that may get the next catalog; `None` if this broker must not write one.
fn prepare_write(tier: &Tier) -> Option<Target> {
    let image = tier.core.image();
    let own = tier.core.cluster_id;
    let listing = tier.store.listing.lock();
    if listing.may_write(&image) {
        let is_unused = listing.without_own_since.is_some();
        return Some(if is_unused { Target::AnyStore } else { Target::KnownStore });
    }

    // A restore can begin before the first catalog is stored. The restored one then identifies the
    // store.
    let restore = image.tier_state().restore.as_ref()?;
    let objects = image.pointers().filter_map(|pointer| Some(pointer.newest?.cluster_id.into()));
    let files = image.tables().filter_map(|table| FileName::parse(&table.pointer.metadata_file));
    let has_written = objects.chain(files.map(|file| file.cluster)).any(|id: Uuid| id == own);
    if has_written || foreign(&image, &listing.catalogs).is_some() {
        return None;
    }
    *tier.store.identity.lock() = Some(names::catalog(restore.cluster_id.into(), &restore.catalog));
    Some(Target::KnownStore)
}

/// Whether the store works, and its newest catalog is that of the image.
fn check(tier: &Tier) -> Result<(), Cause> {
    let image = tier.core.image();
    let is_current = image.catalogs().next_back().copied() == newest(tier, &image)
        && tier.store.is_owner(&image);

    if let Some(cause) = tier.store.failure().or_else(|| tier.store.obstacle(&image)) {
        return Err(cause);
    }
    if is_current { Ok(()) } else { Err(newest_is_missing()) }
}

fn newest_is_missing() -> Cause {
    CauseKind::NoCatalog.because("The store lacks the newest catalog.")
}

/// Commits and stores a catalog. If the store fails, `unstored` keeps the catalog for the next
/// call, so that the image does not grow with each attempt.
async fn write(
    tier: &Tier,
    unstored: &mut Option<EncodedCatalog>,
    target: Target,
) -> Result<(), Cause> {
    let image = tier.core.image();
    let earlier =
        unstored.take().filter(|earlier| image.catalogs().next_back() == Some(&earlier.catalog));
    let encoded = match earlier {
        Some(earlier) => earlier,
        None => commit(tier, next_number(&image)).await?,
    };

    let store = &tier.store;
    let name = names::catalog(tier.core.cluster_id, &encoded.catalog);
    let put = store.put(&name, encoded.chunks.clone()).await;
    let mut stored = put.map_err(|error| store.cause(Operation::Put, &error));
    if stored.is_ok() && target == Target::KnownStore {
        stored = store.confirm().await;
    }

    if let Err(cause) = stored {
        if cause.kind == CauseKind::NoCatalog {
            // This store lacks the previous catalog, so it can be an empty mount point. With the
            // new catalog, it would pass for the real store.
            let _ = store.delete(&name).await;
        }
        *unstored = Some(encoded);
        return Err(cause);
    }
    refresh(tier).await
}

/// Commits the name of a catalog, and then encodes the image that contains the name.
async fn commit(tier: &Tier, number: u64) -> Result<EncodedCatalog, Cause> {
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
                .filter_map(|setting| Some((setting.key.name.to_owned(), setting.value?)))
                .collect()
        });
    let chunks = chronik_env::background(move || Catalog { defaults, image }.write()).await;
    Ok(EncodedCatalog { catalog, chunks })
}

/// Stores a catalog with all that is committed now. It fails if the usual writer takes the same
/// number.
pub(super) async fn store_now(tier: &Tier) -> Result<TierCatalog, Cause> {
    refresh(tier).await?;
    let image = tier.core.image();
    let target = prepare_write(tier)
        .ok_or_else(|| tier.store.obstacle(&image).unwrap_or_else(newest_is_missing))?;

    write(tier, &mut None, target).await?;
    newest(tier, &tier.core.image())
        .filter(|catalog| catalog.number >= next_number(&image))
        .ok_or_else(newest_is_missing)
}

/// Overrules the catalogs that the store has now, and writes one that stops their cluster. `send`
/// commits a change.
pub async fn claim<F>(tier: &Tier, send: impl FnOnce(TierChange) -> F) -> Result<(), ApiError>
where
    F: Future<Output = Result<(), ApiError>>,
{
    super::takeover::notice_successor(tier).await.map_err(store_error)?;
    let listed = list(tier, tier.core.cluster_id).await.map_err(store_error)?;

    // The own catalogs count too, so that each claim has a higher number than the previous one.
    // That change makes all leaders check their objects.
    let image = tier.core.image();
    let last = listed
        .iter()
        .chain(&tier.store.listing.lock().catalogs)
        .chain(image.catalogs())
        .map(|catalog| catalog.number)
        .max();
    send(TierChange::Claim(last.unwrap_or(0))).await?;

    // The claim also lets the usual writer continue, which can take the same number first.
    match write(tier, &mut None, Target::AnyStore).await {
        Ok(()) => Ok(()),
        Err(_) => write(tier, &mut None, Target::AnyStore).await.map_err(store_error),
    }
}
