//! Deletion of replication objects. Each node deletes its own. One broker lists the folder for those that a node has left
//! behind, whether or not a topic still uses the store.
//!
//! A listing alone would not do: in a bucket with versioning, it becomes slower with each deleted object.
//! Neither way needs the time of day. A deletion that comes too early loses nothing, because the follower then gets the
//! records directly.

use std::collections::BTreeSet;

use chronik_tier::names;
use chronik_types::{Backoff, Uuid};
use futures_util::future::join_all;

use super::StoreReplication;
use super::objects::{Objects, RequestError};

const DELETIONS_AT_ONCE: usize = 64;
/// The number of objects that a node remembers while their deletion fails. The listings find the others.
const REPEATED_DELETIONS_MAX: usize = 10_000;
/// A node deletes its own objects this many times between two listings, so that the listings do not take them for left.
const OWN_ROUNDS_PER_LISTING: u32 = 3;
/// The pause after a slow listing, as a multiple of its time.
const SLOW_LISTING_PAUSE: u32 = 20;
/// The longest pause, in intervals. A listing is also slow while the store hangs, and then leaves more to delete.
const PAUSE_INTERVALS_MAX: u32 = 10;

/// Deletes the objects of this node after one to two intervals.
pub(super) async fn delete_own(feature: &StoreReplication, objects: &Objects) {
    let interval = feature.store.limits.collection_interval / OWN_ROUNDS_PER_LISTING;
    let mut retry =
        feature.core.retry("delete its replication objects", Backoff::new(interval, interval));

    let mut due = Vec::new();
    loop {
        due.extend(objects.take_uploaded());
        tokio::time::sleep(interval).await;

        // Failed deletions are repeated, because the listings pause for minutes after an outage of the store.
        let result = delete(feature, objects, &due).await;
        due.truncate(if result.is_ok() { 0 } else { REPEATED_DELETIONS_MAX });
        retry.record(result);
    }
}

/// Deletes each object that two consecutive listings have. Runs on the active broker with the lowest ID.
pub(super) async fn delete_left(feature: &StoreReplication, objects: &Objects) {
    let core = &feature.core;
    let interval = feature.store.limits.collection_interval;
    let mut retry = core.retry("delete old replication objects", Backoff::new(interval, interval));

    let mut listed_before = BTreeSet::new();
    loop {
        let began = core.now();
        let listed = list_all(feature, objects).await;
        let pause = core.now().since(began) * SLOW_LISTING_PAUSE;
        let pause = pause.clamp(interval, interval * PAUSE_INTERVALS_MAX);

        let result = match listed {
            Ok(listed) => {
                let left: Vec<_> = listed.intersection(&listed_before).cloned().collect();
                listed_before = listed;
                delete(feature, objects, &left).await
            }
            // The bucket has so many delete markers that it has versioning, and so a lifecycle rule for these objects.
            // If the store hangs instead, the other requests report that.
            Err(error) if error.has_timed_out => Ok(()),
            Err(error) => Err(error.cause),
        };
        retry.record(result);
        tokio::time::sleep(pause).await;
    }
}

/// The objects of this cluster, and of those that it has taken over. None unless it owns the store.
async fn list_all(
    feature: &StoreReplication,
    objects: &Objects,
) -> Result<BTreeSet<String>, RequestError> {
    let image = feature.core.image();
    let mut listed = BTreeSet::new();
    if !feature.store.is_owner(&image) {
        return Ok(listed);
    }

    let taken_over = image.tier_state().restore.iter().flat_map(|restore| &restore.taken_over);
    let mut clusters: BTreeSet<Uuid> = taken_over.map(|taken| taken.cluster_id.into()).collect();
    clusters.insert(feature.core.cluster_id);
    for cluster in clusters {
        let folder = names::replication(cluster);
        let mut page = objects.list(&folder, None).await?;
        while let Some(token) = page.next {
            listed.extend(page.names);
            page = objects.list(&folder, Some(&token)).await?;
        }
        listed.extend(page.names);
    }
    Ok(listed)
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
        results.into_iter().collect::<Result<(), _>>()?;
    }
    Ok(())
}
