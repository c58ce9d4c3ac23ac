//! The collector: deletes the catalogs before the base, and the objects that the base proves to be garbage.
//!
//! **Invariant:** the result depends only on the base, and on the topics that were deleted or restored after it. A listing that is incomplete, or a read that fails, leaves objects
//! for the next run.
//!
//! **Not here:** the decisions ([`chronik_tier::garbage`]).

use std::collections::BTreeSet;
use std::time::Duration;

use chronik_controller::TierChange;
use chronik_core::feature::Collection;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TierCatalog;
use chronik_tier::catalog::{due_base, is_own};
use chronik_tier::garbage::{Reachable, Sharing, Sweep};
use chronik_tier::{Cause, CauseKind, names};
use chronik_types::{Backoff, TopicPartition, Uuid};

use super::{abandoned, catalogs, takeover, verify};
use crate::mutations;
use crate::store::Operation;
use crate::tier::Tier;

pub(super) async fn run(tier: &Tier) {
    let interval = tier.options.catalog_interval.max(super::tick(tier));
    let collector = tier.core.once_per_cluster(|| collect_regularly(tier, interval), || ());
    tokio::join!(collector, check_damage_regularly(tier, interval));
}

async fn collect_regularly(tier: &Tier, interval: Duration) {
    let mut retry = tier.core.retry("delete old objects", Backoff::new(interval, interval));
    tokio::time::sleep(interval).await;
    loop {
        let listed = tier.store.listing.lock().catalogs.clone();
        let now = tier.core.storage.cleanup_time();
        let result = match due_base(&tier.core.image(), &listed, now.0, tier.options.delete_delay) {
            Some(base) => collect(tier, base).await.map_err(|cause| cause.text),
            None => Ok(()),
        };

        if let Err(reason) = &result {
            tracing::warn!("old objects are not deleted: {reason}");
        }
        retry.wait(result, interval).await;
    }
}

/// Reads the damaged objects again, because an operator can have put them back, and a leader can
/// have replaced them.
async fn check_damage_regularly(tier: &Tier, interval: Duration) {
    loop {
        tokio::time::sleep(interval).await;
        for pointer in tier.objects.damaged(&tier.core.image()) {
            // During a repair, this check could read the replaced list, and note all its offsets as
            // damaged again. `tier give-up` would then name intact records as lost.
            let led = tier.led.get(pointer.tp());
            let _round = match &led {
                Some(led) => Some(led.round.lock().await),
                None => None,
            };
            let Some(pointer) = tier.core.image().pointer(pointer.tp()).cloned() else {
                continue;
            };

            // The store itself reports a failed request.
            let _ = verify::check(tier, &pointer).await;
        }
    }
}

/// Deletes the catalogs before `base`, and all objects that no remaining catalog can need.
async fn collect(tier: &Tier, base: TierCatalog) -> Result<(), Cause> {
    let own = tier.core.cluster_id;
    let (content, _) = catalogs::read(tier, own, &base).await?;

    // A successor, or another cluster with this ID, can need objects that the base does not reach.
    takeover::notice_successor(tier).await?;
    catalogs::refresh(tier).await?;
    tier.store.check_owner(&tier.core)?;
    let Ok(sweep) = Sweep::own(own, &base, &tier.core.image()) else { return Ok(()) };

    // From here on, no restore of a topic can begin that needs objects which the base does not reach.
    let begun = super::send(tier, TierChange::Collect(base.number)).await;
    begun.map_err(|error| CauseKind::StoreFailed.because(error.to_string()))?;
    let sharing = Sharing::new(&content.image, &tier.core.image());

    // The catalogs are deleted before the objects, so that each remaining catalog can be restored.
    let listed = tier.store.listing.lock().catalogs.clone();
    delete_catalogs(tier, sweep, &listed).await?;
    delete_objects(tier, sweep, &content.image, &sharing).await?;
    let taken_over = collect_taken_over(tier, &content.image, &sharing).await?;

    let collection =
        Collection { catalog: &content.image, number: base.number, taken_over: &taken_over };
    tier.core
        .features
        .collect_garbage(collection)
        .await
        .map_err(|error| CauseKind::StoreFailed.because(error.to_string()))?;

    if is_own(&tier.core.image(), &base) {
        // After a failure, the next run repeats this one.
        let _ = super::send(tier, TierChange::Forget(base.number)).await;
    }
    Ok(())
}

/// Deletes the garbage under the IDs that this cluster has taken over. Returns the IDs that it
/// still owns.
async fn collect_taken_over(
    tier: &Tier,
    base: &MetadataImage,
    sharing: &Sharing,
) -> Result<Vec<Uuid>, Cause> {
    let Some(restore) = &base.tier_state().restore else { return Ok(Vec::new()) };

    let mut owned = Vec::new();
    for taken in &restore.taken_over {
        let cluster = Uuid::from(taken.cluster_id);
        let listed = catalogs::list(tier, cluster).await?;
        let Ok(sweep) = Sweep::taken_over(taken, &listed) else { continue };

        delete_catalogs(tier, sweep, &listed).await?;
        delete_objects(tier, sweep, base, sharing).await?;
        owned.push(cluster);
    }
    Ok(owned)
}

async fn delete_catalogs(tier: &Tier, sweep: Sweep, listed: &[TierCatalog]) -> Result<(), Cause> {
    let old = listed.iter().filter(|catalog| sweep.check_catalog(catalog).is_ok());
    let names: Vec<_> = old.map(|catalog| names::catalog(sweep.cluster(), catalog)).collect();
    tier.store.delete_as_owner(&tier.core, &names).await
}

/// Deletes the objects that `base` does not reach, and that no later pointer can add. Reports those that the next
/// pointer could add.
async fn delete_objects(
    tier: &Tier,
    sweep: Sweep,
    base: &MetadataImage,
    sharing: &Sharing,
) -> Result<(), Cause> {
    let store = &tier.store;
    let folder = names::data(sweep.cluster());
    let mut token = None;
    // The objects of a partition follow each other in the listing.
    let mut folder_tp = None;
    let mut readers: Vec<Reachable> = Vec::new();
    let mut uncommitted = BTreeSet::new();
    loop {
        let page = store
            .list(&folder, token.as_deref())
            .await
            .map_err(|error| store.cause(Operation::List, &error))?;

        let current = tier.core.image();
        let mut garbage = Vec::new();
        for full_name in page.names {
            let Ok(name) = sweep.candidate(base, &full_name) else {
                uncommitted.extend(sweep.uncommitted(&current, &full_name));
                continue;
            };
            if sharing.check(&name).is_err() {
                continue;
            }

            if folder_tp.replace(name.tp) != Some(name.tp) {
                readers.clear();
                for tp in sharing.readers(name.tp).collect::<Vec<_>>() {
                    readers.push(read_lists(tier, base, tp).await);
                }
            }
            if readers.iter().all(|reachable| reachable.check(&name).is_ok()) {
                garbage.push(full_name);
            }
        }
        store.delete_as_owner(&tier.core, &garbage).await?;

        token = page.next;
        if token.is_none() {
            break;
        }
    }

    abandoned::report(tier, uncommitted).await;
    Ok(())
}

/// Reads the lists of a partition in the base, up to the first failure.
async fn read_lists(tier: &Tier, base: &MetadataImage, tp: TopicPartition) -> Reachable {
    let mut reachable = Reachable::new(base, tp);
    while let Some(list) = reachable.unread_list() {
        match tier.objects.trailer(tp, list).await {
            Ok(trailer) => reachable.expand(&trailer),
            Err(_) if mutations::collect_after_read_error() => {
                return Reachable::new(&MetadataImage::default(), tp);
            }
            // A lost list stays unread, because its recovery from other objects can be incomplete.
            Err(_) => break,
        }
    }
    reachable
}
