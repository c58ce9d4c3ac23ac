//! Deletion of replication objects. One broker deletes those of all nodes, whether or not a topic still uses the store.
//!
//! An object is garbage when two consecutive listings have it, which needs no clock. A deletion that comes too early
//! loses nothing: the follower then gets the records directly.

use std::collections::BTreeSet;

use chronik_core::tasks::Backoff;
use chronik_tier::names;
use chronik_types::Uuid;
use futures_util::future::join_all;

use super::StoreReplication;
use super::objects::Objects;

/// With 30 ms for each, this deletes the objects of several hundred brokers.
const DELETIONS_AT_ONCE: usize = 64;

/// Runs on the active broker with the lowest ID.
pub(super) async fn run(feature: &StoreReplication, objects: &Objects) {
    let core = &feature.core;
    let folder = names::replication(core.cluster_id);
    let interval = feature.store.limits.collection_interval;
    let mut retry = core.retry("delete old replication objects", Backoff::new(interval, interval));

    let mut listed_before = BTreeSet::new();
    loop {
        let collect = async {
            if !feature.store.is_owner(&core.image()) {
                return Ok(());
            }
            let listed = list(objects, &folder).await?;
            let garbage: Vec<_> = listed.intersection(&listed_before).cloned().collect();
            listed_before = listed;
            delete(feature, objects, &garbage).await
        };
        let result = collect.await;
        retry.wait(result, interval).await;
    }
}

/// Deletes the objects that the clusters which this one has taken over have left.
pub(super) async fn collect_taken_over(
    feature: &StoreReplication,
    objects: &Objects,
    clusters: &[Uuid],
) -> Result<(), String> {
    for cluster in clusters.iter().filter(|cluster| **cluster != feature.core.cluster_id) {
        let garbage = Vec::from_iter(list(objects, &names::replication(*cluster)).await?);
        delete(feature, objects, &garbage).await?;
    }
    Ok(())
}

async fn list(objects: &Objects, folder: &str) -> Result<BTreeSet<String>, String> {
    let mut names = BTreeSet::new();
    let mut token = None;
    loop {
        let page = objects.list(folder, token.as_deref()).await?;
        names.extend(page.names);
        token = page.next;
        if token.is_none() {
            return Ok(names);
        }
    }
}

async fn delete(
    feature: &StoreReplication,
    objects: &Objects,
    names: &[String],
) -> Result<(), String> {
    for part in names.chunks(DELETIONS_AT_ONCE) {
        feature.store.check_owner(&feature.core).map_err(|cause| cause.text)?;

        // A request that is dropped could stay undone, so all of a part end before its first failure counts.
        let results = join_all(part.iter().map(|name| objects.delete(name))).await;
        results.into_iter().collect::<Result<(), String>>()?;
    }
    Ok(())
}
