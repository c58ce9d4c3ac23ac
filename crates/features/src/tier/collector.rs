//! The collector: deletes the catalogs before the base, and the objects that the base proves to be garbage.
//!
//! **Invariant:** the result depends only on the base. A listing that is incomplete, or a read that fails, leaves objects
//! for the next run.

use std::collections::BTreeSet;
use std::time::Duration;

use chronik_controller::TierChange;
use chronik_core::feature::Collection;
use chronik_core::tasks::Backoff;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TierCatalog;
use chronik_tier::catalog::{due_base, is_decided, is_own};
use chronik_tier::names::{self, ObjectName};
use chronik_tier::{Cause, CauseKind, Objects};
use chronik_types::{TopicPartition, Uuid};

use super::{catalogs, takeover, verify};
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
    if base.number <= tier.core.image().tier_state().claimed {
        // An operator has claimed the store meanwhile, which starts the delete delay again.
        return Ok(());
    }

    // The catalogs are deleted before the objects, so that each remaining catalog can be restored.
    let listed = tier.store.listing.lock().catalogs.clone();
    delete_catalogs(tier, own, &listed, base.number).await?;
    delete_objects(tier, own, &content.image, |name| is_decided(&content.image, base.number, name))
        .await?;
    let taken_over = collect_taken_over(tier, &content.image).await?;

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
async fn collect_taken_over(tier: &Tier, base: &MetadataImage) -> Result<Vec<Uuid>, Cause> {
    let Some(restore) = &base.tier_state().restore else { return Ok(Vec::new()) };

    let mut owned = Vec::new();
    for taken in &restore.taken_over {
        let cluster = Uuid::from(taken.cluster_id);
        let listed = catalogs::list(tier, cluster).await?;
        // A catalog after that of the takeover shows that another cluster uses the ID.
        if listed.last().is_none_or(|last| last.number != taken.catalog) {
            continue;
        }

        delete_catalogs(tier, cluster, &listed, taken.catalog).await?;
        // No catalog is written during a restore, so the base has all restored pointers. No later
        // pointer can add an object with another ID, so all these objects are decided.
        delete_objects(tier, cluster, base, |_| true).await?;
        owned.push(cluster);
    }
    Ok(owned)
}

async fn delete_catalogs(
    tier: &Tier,
    cluster: Uuid,
    listed: &[TierCatalog],
    before: u64,
) -> Result<(), Cause> {
    let old = listed.iter().filter(|catalog| catalog.number < before);
    let names: Vec<_> = old.map(|catalog| names::catalog(cluster, catalog)).collect();
    tier.store.delete_as_owner(&tier.core, &names).await
}

/// Deletes the objects under the ID `cluster` that `base` does not reach, and that no later pointer
/// can add according to `is_decided`.
async fn delete_objects(
    tier: &Tier,
    cluster: Uuid,
    base: &MetadataImage,
    is_decided: impl Fn(&ObjectName) -> bool,
) -> Result<(), Cause> {
    let store = &tier.store;
    let folder = names::data(cluster);
    let mut token = None;
    // The objects of a partition follow each other in the listing.
    let mut current_partition = None;
    let mut in_base: Option<BTreeSet<ObjectName>> = None;
    loop {
        let page = store
            .list(&folder, token.as_deref())
            .await
            .map_err(|error| store.cause(Operation::List, &error))?;

        let mut garbage = Vec::new();
        for full_name in page.names {
            let Some(name) = ObjectName::parse(cluster, &full_name).filter(|name| is_decided(name))
            else {
                continue;
            };
            if current_partition != Some(name.tp) {
                current_partition = Some(name.tp);
                in_base = reached(tier, base, name.tp).await.ok();
                if mutations::collect_after_read_error() {
                    in_base.get_or_insert_default();
                }
            }

            // After a read error, it is unknown what the base reaches, so all objects stay.
            if in_base.as_ref().is_some_and(|needed| !needed.contains(&name)) {
                garbage.push(full_name);
            }
        }
        store.delete_as_owner(&tier.core, &garbage).await?;

        token = page.next;
        if token.is_none() {
            return Ok(());
        }
    }
}

/// The objects of a partition in the base.
async fn reached(
    tier: &Tier,
    base: &MetadataImage,
    tp: TopicPartition,
) -> Result<BTreeSet<ObjectName>, Cause> {
    let Some(pointer) = base.pointer(tp) else { return Ok(BTreeSet::new()) };

    let mut names = BTreeSet::new();
    let mut objects = Objects::new(pointer, pointer.log_start);
    while let Some(object) = objects.first() {
        names.insert(ObjectName::of(tp, &object));
        if object.is_list {
            // A lost list is an error here, because its recovery from other objects can be
            // incomplete.
            let trailer = tier.objects.trailer(tp, object).await?;
            objects.expand(&trailer);
        } else {
            objects.skip();
        }
    }
    Ok(names)
}
