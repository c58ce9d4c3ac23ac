//! Takeover: a restore stores its catalog once more under the old ID, which stops the old cluster.
//!
//! **Invariant:** a cluster has at most one successor, because each would delete the objects that only the other needs.

use bytes::Bytes;
use chronik_controller::ApiError;
use chronik_metadata::record::TierCatalog;
use chronik_tier::catalog::is_own;
use chronik_tier::{Cause, names};
use chronik_types::{ErrorCode, Uuid};

use super::objects::unless_damaged;
use super::store::Operation;
use super::{Tier, catalogs, store_error};

/// The distance of the catalog of a takeover from the last one, which the old cluster can be writing at that moment.
const STEP: u64 = 1_000;

/// The random part of the name of the catalog with which this cluster takes over another one.
fn own_mark(tier: &Tier) -> u64 {
    u64::from_be_bytes(tier.core.cluster_id.0.first_chunk().copied().unwrap_or_default())
}

/// Checks that no other cluster has taken over `cluster`. Returns the last catalog under its ID.
pub(super) async fn check(tier: &Tier, cluster: Uuid) -> Result<Option<TierCatalog>, ApiError> {
    let listed = catalogs::list(tier, cluster).await.map_err(store_error)?;
    let Some(last) = listed.last().copied() else { return Ok(None) };
    let read = unless_damaged(catalogs::read(tier, cluster, &last).await).map_err(store_error)?;
    // Only the catalog of a takeover has another name than the one in its content. It can be lost.
    let is_marked = read.is_some_and(|(content, _)| !is_own(&content.image, &last));
    let successor = successor(tier, cluster, last.number).await.map_err(store_error)?;
    if last.random == own_mark(tier) || (!is_marked && successor.is_none()) {
        return Ok(Some(last));
    }
    let message = match successor {
        Some(successor) => format!(
            "The cluster {successor} has taken over {cluster}, and needs its objects. If it is lost too, restore {successor} \
             instead. To only read the old state, leave out --take-over."
        ),
        None => format!(
            "Another restore has begun to take over {cluster}, and has stored no catalog of its own yet. If its cluster is \
             gone for good, delete the object {} in {}, and repeat the command.",
            names::catalog(cluster, &last),
            tier.options.url
        ),
    };
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// The cluster with the newest catalog among those that have taken over `cluster`, which has written none after `number`.
async fn successor(tier: &Tier, cluster: Uuid, number: u64) -> Result<Option<Uuid>, Cause> {
    let folders =
        tier.store.folders().await.map_err(|error| tier.store.cause(Operation::List, &error))?;
    let mut found = None;
    for other in folders.iter().filter_map(|folder| folder.parse::<Uuid>().ok()).collect::<Vec<_>>()
    {
        let Some(last) = catalogs::list(tier, other).await?.pop() else { continue };
        let Some((content, _)) = unless_damaged(catalogs::read(tier, other, &last).await)? else {
            continue;
        };
        let mut taken =
            content.image.tier_state().restore.iter().flat_map(|restore| &restore.taken_over);
        if taken.any(|one| Uuid::from(one.cluster_id) == cluster && one.catalog >= number) {
            found = found.max(Some((last.time_ms, other)));
        }
    }
    Ok(found.map(|(_, successor)| successor))
}

/// Stores `catalog`, which has these bytes, as the last one of `cluster`. Returns its new number.
pub(super) async fn run(
    tier: &Tier,
    cluster: Uuid,
    catalog: TierCatalog,
    bytes: Bytes,
) -> Result<u64, ApiError> {
    let last = check(tier, cluster).await?.map_or(0, |last| last.number);
    let own = TierCatalog { number: last.saturating_add(STEP), random: own_mark(tier), ..catalog };
    let (store, name) = (&tier.store, names::catalog(cluster, &own));
    store
        .put(&name, vec![bytes])
        .await
        .map_err(|error| store_error(store.cause(Operation::Put, &error)))?;
    let listed = catalogs::list(tier, cluster).await.map_err(store_error)?;
    if listed.iter().any(|other| other.number > last + STEP / 2 && other.random != own.random) {
        store
            .delete(&name)
            .await
            .map_err(|error| store_error(store.cause(Operation::Delete, &error)))?;
        let message = format!(
            "Another restore takes over {cluster} at this moment. Run only one of them again."
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    Ok(own.number)
}
