//! Takeover: a restore stores its catalog once more under the old ID, which stops the old cluster.
//!
//! **Invariant:** a cluster has at most one successor, because each would delete the objects that only the other needs.

use bytes::Bytes;
use chronik_controller::ApiError;
use chronik_metadata::record::TierCatalog;
use chronik_tier::catalog::{Catalog, is_own};
use chronik_tier::{Cause, names};
use chronik_types::{ErrorCode, Uuid};

use super::objects::unless_damaged;
use super::{Tier, catalogs, store_error};
use crate::store::Operation;

/// The distance of the catalog of a takeover from the last one, which the old cluster can be
/// writing at that moment.
const TAKEOVER_DISTANCE: u64 = 1_000;
/// The search for an intact catalog of another cluster ends after this many.
const DAMAGED_MAX: usize = 3;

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
        Some(Successor { id: successor, .. }) => format!(
            "The cluster {successor} has taken over {cluster}, and needs its objects. If it is \
             lost too, restore {successor} instead. To only read the old state, leave out \
             --take-over."
        ),
        None => format!(
            "Another restore has begun to take over {cluster}, and has stored no catalog of its \
             own yet. If its cluster is gone for good, delete the object {} in {}, and repeat the \
             command.",
            names::catalog(cluster, &last),
            tier.store.url
        ),
    };
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// A cluster that has taken over another one. The one with the newest catalog is the greatest.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Successor {
    newest_catalog_ms: i64,
    id: Uuid,
    /// The number of the catalog that it has stored under the old ID.
    takeover: u64,
}

/// The cluster with the newest catalog among those that have taken over `cluster` with a catalog
/// from `number` on.
async fn successor(tier: &Tier, cluster: Uuid, number: u64) -> Result<Option<Successor>, Cause> {
    let folders =
        tier.store.folders().await.map_err(|error| tier.store.cause(Operation::List, &error))?;
    let others = folders.iter().filter_map(|folder| folder.parse::<Uuid>().ok());
    let others: Vec<_> = others.filter(|other| *other != cluster).collect();

    let mut newest_successor = None;
    for id in others {
        let Some((newest, content)) = newest_intact(tier, id).await? else { continue };
        let Some(restore) = &content.image.tier_state().restore else { continue };
        let taken = restore
            .taken_over
            .iter()
            .find(|taken| Uuid::from(taken.cluster_id) == cluster && taken.catalog >= number);
        if let Some(taken) = taken {
            let candidate =
                Successor { newest_catalog_ms: newest.time_ms, id, takeover: taken.catalog };
            newest_successor = newest_successor.max(Some(candidate));
        }
    }
    Ok(newest_successor)
}

async fn newest_intact(
    tier: &Tier,
    cluster: Uuid,
) -> Result<Option<(TierCatalog, Catalog)>, Cause> {
    for catalog in catalogs::list(tier, cluster).await?.into_iter().rev().take(DAMAGED_MAX) {
        if let Some((content, _)) = unless_damaged(catalogs::read(tier, cluster, &catalog).await)? {
            return Ok(Some((catalog, content)));
        }
    }
    Ok(None)
}

/// Stops this broker if the catalogs of another cluster say that it has taken over this one since
/// the last claim. The catalog that it has stored under this ID does the same, but can be lost.
pub(super) async fn notice_successor(tier: &Tier) -> Result<(), Cause> {
    let claimed = tier.core.image().tier_state().claimed;
    if let Some(successor) = successor(tier, tier.core.cluster_id, claimed + 1).await? {
        // The listing keeps this entry as a foreign catalog. With a number before the base, it
        // would be ignored.
        let number = successor.takeover.max(tier.core.image().tier_state().first_catalog);
        tier.store.listing.lock().catalogs.push(TierCatalog { number, time_ms: 0, random: 0 });
    }
    Ok(())
}

/// Stores `catalog`, which has these bytes, as the last one of `cluster`. Returns its new number.
pub(super) async fn run(
    tier: &Tier,
    cluster: Uuid,
    catalog: TierCatalog,
    bytes: Bytes,
) -> Result<u64, ApiError> {
    let last = check(tier, cluster).await?.map_or(0, |last| last.number);
    let own = TierCatalog {
        number: last.saturating_add(TAKEOVER_DISTANCE),
        random: own_mark(tier),
        ..catalog
    };
    let store = &tier.store;
    let name = names::catalog(cluster, &own);
    store
        .put(&name, vec![bytes])
        .await
        .map_err(|error| store_error(store.cause(Operation::Put, &error)))?;

    // The store has no conditional writes. So each restore writes first and then looks for another
    // takeover, whose number is far above those that the old cluster can have reached.
    let listed = catalogs::list(tier, cluster).await.map_err(store_error)?;
    if listed
        .iter()
        .any(|other| other.number > last + TAKEOVER_DISTANCE / 2 && other.random != own.random)
    {
        // Nothing depends on this catalog yet: it is a copy, and this restore has not begun.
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
