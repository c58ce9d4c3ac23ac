//! Checks of the store itself, past its faults: the catalogs from the base on, and objects that no catalog reaches.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use chronik_env::store::SimStore;
use chronik_metadata::record::{TierCatalog, TierPointer};
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{AbortedTransaction, FetchPartitionData};
use chronik_tier::catalog::Catalog;
use chronik_tier::{Objects, Trailer, names};
use chronik_types::{TopicPartition, Uuid};

use super::Tier;
use crate::checkers::Checked;
use crate::simulation::history::log::Log;
use crate::simulation::plan::tier::is_compared;
use crate::simulation::trace;
use crate::simulation::workload::log_reader::append;

/// The ID of the only cluster in the store, if it has a catalog.
pub fn cluster_id(store: &SimStore) -> Option<Uuid> {
    cluster_ids(store).next()
}

/// The cluster ID of each catalog.
pub fn cluster_ids(store: &SimStore) -> impl Iterator<Item = Uuid> {
    store.names().into_iter().filter_map(|name| name.split_once("/catalogs/")?.0.parse().ok())
}

/// The cluster ID and the catalogs, the oldest first.
fn listed(store: &SimStore) -> Option<(Uuid, Vec<TierCatalog>)> {
    let cluster = cluster_id(store)?;
    let all = store.names();
    Some((cluster, all.iter().filter_map(|name| names::parse_catalog(cluster, name)).collect()))
}

/// The same from the base on.
pub fn from_base(tier: &Tier) -> Option<(Uuid, Vec<TierCatalog>)> {
    let (cluster, mut catalogs) = listed(&tier.store)?;
    let limit = tier.latest_wall() - tier.times().delete_delay.as_millis() as i64;
    let base = catalogs.iter().rposition(|catalog| catalog.time_ms <= limit);
    Some((cluster, catalogs.split_off(base.unwrap_or(0))))
}

/// The end of a partition in the newest catalog.
pub fn restorable_end(tier: &Tier, tp: TopicPartition) -> i64 {
    let newest = listed(&tier.store).and_then(|(cluster, catalogs)| {
        tier.store.object(&names::catalog(cluster, catalogs.last()?))
    });
    let catalog = newest.and_then(|bytes| Catalog::read(&bytes).ok());
    catalog.and_then(|catalog| Some(catalog.image.pointer(tp)?.end)).unwrap_or(0)
}

/// Checks again and again that the catalogs from the base on can be restored.
pub async fn watch(tier: Rc<Tier>) {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let Some((cluster, catalogs)) = from_base(&tier) else { continue };
        for catalog in &catalogs {
            trace::check(reachable(&tier, cluster, catalog).map(drop));
        }
    }
}

/// Whether the store has only recent catalogs, one from after `since_ms`, and the objects that this one reaches.
pub fn is_collected(tier: &Tier, since_ms: i64) -> Checked {
    let (cluster, catalogs) = listed(&tier.store).ok_or("the store has no catalog")?;
    let oldest = catalogs[0];
    let newest = catalogs[catalogs.len() - 1];
    let delay_ms = tier.times().delete_delay.as_millis() as i64;
    if newest.time_ms <= since_ms || oldest.time_ms < since_ms - delay_ms {
        return Err(format!("the catalogs are {oldest:?} to {newest:?}, after {since_ms}"));
    }
    let reachable = reachable(tier, cluster, &newest)?;
    let folders = [names::data(cluster), names::replication(cluster)];
    let is_garbage = |name: &&String| {
        folders.iter().any(|folder| name.starts_with(folder)) && !reachable.contains(*name)
    };
    match tier.store.names().iter().find(is_garbage) {
        Some(name) => Err(format!("the unreachable object {name} remains after {newest:?}")),
        None => Ok(()),
    }
}

/// Checks the objects of a catalog, and returns their names.
fn reachable(
    tier: &Tier,
    cluster: Uuid,
    catalog: &TierCatalog,
) -> Result<BTreeSet<String>, String> {
    let bytes = tier.store.object(&names::catalog(cluster, catalog)).expect("is listed");
    let image = Catalog::read(&bytes)?.image;
    let mut found = BTreeSet::new();
    for pointer in image.pointers() {
        let checked = check_pointer(tier, pointer, &mut found);
        checked
            .map_err(|what| format!("catalog {} of {}: {what}", catalog.number, pointer.tp()))?;
    }
    Ok(found)
}

fn check_pointer(tier: &Tier, pointer: &TierPointer, found: &mut BTreeSet<String>) -> Checked {
    let mut objects = Objects::new(pointer, 0);
    let mut next = pointer.log_start;
    while let Some(object) = objects.first() {
        let name = names::object(pointer.tp(), &object);
        let bytes = tier.store.object(&name).ok_or_else(|| format!("{name} is missing"))?;
        let blocks = bytes.slice(..object.trailer_position as usize);
        let rest = &bytes[object.trailer_position as usize..];
        let trailer = || Trailer::read(&object, rest).map_err(|damage| format!("{name}: {damage}"));
        if object.is_list {
            objects.expand(&trailer()?);
            found.insert(name);
            continue;
        }
        if object.first > next || (object.first < next && next > pointer.log_start) {
            return Err(format!("{name} begins at {} instead of {next}", object.first));
        }
        if tier.checked.borrow_mut().insert(name.clone()) {
            check_records(tier, (pointer.tp(), &name), &blocks, &trailer()?);
        }
        found.insert(name);
        next = object.end;
        objects.skip();
    }
    if next == pointer.end {
        Ok(())
    } else {
        Err(format!("the objects end at {next}: {pointer:?}"))
    }
}

fn check_records(
    tier: &Tier,
    (tp, name): (TopicPartition, &str),
    blocks: &Bytes,
    trailer: &Trailer,
) {
    trace::count("objects");
    // The records of internal topics have no tokens.
    let topic = tier.history(tp).topics.borrow().get(&tp.topic_id.0).cloned();
    if !topic.is_some_and(|topic| is_compared(&topic.name)) {
        return;
    }
    let aborted = trailer.aborted.iter().map(|aborted| AbortedTransaction {
        producer_id: aborted.producer_id,
        first_offset: aborted.first,
    });
    let data = FetchPartitionData {
        records: Records::Borrowed(blocks),
        aborted_transactions: Some(aborted.collect()),
        ..FetchPartitionData::default()
    };
    let mut log = Log::default();
    append(&mut log, &data);
    tier.observe(name, tp, &log, i64::MAX);
}
