//! The collector: deletes the catalogs before the base, and the objects that the base proves to be garbage.
//!
//! **Invariant:** the result depends only on the base. A listing that is incomplete, or a read that fails, leaves objects
//! for the next run.

use std::collections::BTreeSet;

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
    let collect_regularly = || async {
        let mut retry = tier.core.retry("delete old objects", Backoff::new(interval, interval));
        tokio::time::sleep(interval).await;
        loop {
            let listed = tier.store.listing.lock().catalogs.clone();
            let now = tier.core.storage.cleanup_time();
            let result =
                match due_base(&tier.core.image(), &listed, now.0, tier.options.delete_delay) {
                    Some(base) => collect(tier, base).await.map_err(|cause| cause.text),
                    None => Ok(()),
                };
            retry
                .wait(
                    result.inspect_err(|reason| {
                        tracing::warn!("old objects are not deleted: {reason}")
                    }),
                    interval,
                )
                .await;
        }
    };
    let check_damaged = async {
        loop {
            tokio::time::sleep(interval).await;
            // An operator can have put objects back, and a leader can have replaced them.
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

                // The failed request is a cause of its own.
                let _ = verify::check(tier, &pointer).await;
            }
        }
    };
    tokio::join!(tier.core.once_per_cluster(collect_regularly, || ()), check_damaged);
}

async fn collect(tier: &Tier, base: TierCatalog) -> Result<(), Cause> {
    let own = tier.core.cluster_id;
    let (content, _) = catalogs::read(tier, own, &base).await?;
    takeover::notice_successor(tier).await?;
    catalogs::refresh(tier).await?;
    tier.store.check_owner(&tier.core)?;
    if base.number <= tier.core.image().tier_state().claimed {
        // A claim has ended the wait of the refresh, and starts the delete delay again.
        return Ok(());
    }

    let listed = tier.store.listing.lock().catalogs.clone();
    delete_catalogs(tier, own, &listed, base.number).await?;
    delete_objects(tier, own, &content.image, |name| is_decided(&content.image, base.number, name))
        .await?;
    let mut taken_over = Vec::new();
    // No catalog is written during a restore, so this base has all its topics.
    for taken in content.image.tier_state().restore.iter().flat_map(|restore| &restore.taken_over) {
        let cluster = taken.cluster_id.into();
        let listed = catalogs::list(tier, cluster).await?;
        if listed.last().is_some_and(|last| last.number == taken.catalog) {
            delete_catalogs(tier, cluster, &listed, taken.catalog).await?;
            // No pointer of this cluster can add an object with another ID.
            delete_objects(tier, cluster, &content.image, |_| true).await?;
            taken_over.push(cluster);
        }
    }

    let collection =
        Collection { catalog: &content.image, number: base.number, taken_over: &taken_over };
    tier.core
        .features
        .collect_garbage(collection)
        .await
        .map_err(|text| CauseKind::StoreFailed.because(text))?;

    if is_own(&tier.core.image(), &base) {
        // After a failure, the next run repeats this one.
        let _ = super::send(tier, TierChange::Forget(base.number)).await;
    }
    Ok(())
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
    let mut current: Option<(TopicPartition, Option<BTreeSet<ObjectName>>)> = None;
    loop {
        let page = store
            .list(&folder, token.as_deref())
            .await
            .map_err(|error| store.cause(Operation::List, &error))?;
        let mut garbage = Vec::new();
        for whole in page.names {
            let Some(name) = ObjectName::parse(cluster, &whole).filter(|name| is_decided(name))
            else {
                continue;
            };
            if current.as_ref().is_none_or(|(tp, _)| *tp != name.tp) {
                let found = reached(tier, base, name.tp).await.ok();
                current = Some((
                    name.tp,
                    found.or(mutations::collect_after_read_error().then(BTreeSet::new)),
                ));
            }
            if matches!(&current, Some((_, Some(reached))) if !reached.contains(&name)) {
                garbage.push(whole);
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
    let mut names = BTreeSet::new();
    if let Some(pointer) = base.pointer(tp) {
        let mut objects = Objects::new(pointer, pointer.log_start);
        // What other objects tell about a lost list can be incomplete, so it does not count here.
        while let Some(object) = objects.first() {
            names.insert(ObjectName::of(tp, &object));
            match object.is_list {
                true => objects.expand(&*tier.objects.trailer(tp, object).await?),
                false => objects.skip(),
            }
        }
    }
    Ok(names)
}
