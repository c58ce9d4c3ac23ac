//! Checks: of the objects of a partition, and of the permissions of this broker.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_env::store::{StoreError, StoreErrorKind};
use chronik_metadata::record::{TierObject, TierPointer};
use chronik_tier::{Cause, CauseKind, Objects, Trailer};
use chronik_types::TopicPartition;
use futures_util::future::join_all;

use crate::store::Operation;
use crate::tier::Tier;

/// The time limit of one part of a verification whose progress a client follows.
pub(super) const PART_TIME: Duration = Duration::from_secs(5);
/// The number of faults at which a part of a verification ends.
pub(super) const FAULTS_MAX: usize = 100;
const OBJECTS_AT_ONCE: usize = 32;
/// The time limit of each step of a probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(12);
const PROBE_CONTENT: &[u8] = b"probe";

/// The result of a part of a verification.
#[derive(Default)]
pub(crate) struct Verified {
    pub objects: u64,
    pub bytes: u64,
    pub faults: Vec<Cause>,
    /// The offset at which the next part begins.
    pub next: Option<i64>,
}

/// What a verification reads, beside the trailers of lists.
#[derive(Clone, Copy)]
pub(crate) enum Depth<'l> {
    /// The trailers of the objects that are not among these, by the random part of their names.
    Unlisted(&'l BTreeSet<u64>),
    Trailers,
    Blocks,
}

/// Reads the objects with these offsets, without the caches. Ends early after `time_limit` or
/// [`FAULTS_MAX`] faults; [`Verified::next`] then has the offset at which to continue.
///
/// # Errors
/// If the store fails, which says nothing about the objects.
pub(crate) async fn objects(
    tier: &Tier,
    pointer: &TierPointer,
    offsets: Range<i64>,
    depth: Depth<'_>,
    time_limit: Option<Duration>,
) -> Result<Verified, Cause> {
    let tp = pointer.tp();
    let remote = &tier.objects;
    let began = tier.core.now();
    let mut objects = Objects::new(pointer, offsets.start);
    let mut verified = Verified::default();
    // An object has one fault, although it is read as a list, in parts, and for its own records.
    let mut faults = BTreeMap::new();

    loop {
        let next = next_entries(tier, &objects, offsets.end, depth);
        let Some(&last) = next.last() else { break };
        let reads: Vec<_> =
            next.iter().map(|entry| read(tier, tp, *entry, offsets.clone(), depth)).collect();
        let results = join_all(reads).await;

        for (object, result) in next.into_iter().zip(results) {
            match result {
                Ok(Some(trailer)) => objects.expand(&trailer),
                Ok(None) => objects.skip(),
                Err(cause) if cause.kind == CauseKind::DamagedObject => {
                    faults.insert((object.generation, object.random), cause);
                    if object.is_list {
                        // Continues with what other objects say about this list. The store does not change.
                        remote.bypass_lost_list(pointer, &mut objects).await?
                    } else {
                        objects.skip()
                    }
                }
                Err(cause) => return Err(cause),
            }
            if !object.is_list {
                verified.objects += 1;
                verified.bytes = verified.bytes.saturating_add(object.bytes);
            }
        }

        let has_enough = faults.len() >= FAULTS_MAX
            || time_limit.is_some_and(|limit| tier.core.now().since(began) >= limit);
        if has_enough && !last.is_list {
            verified.next = objects.first().map(|_| last.end);
            break;
        }
    }
    Ok(Verified { faults: faults.into_values().collect(), ..verified })
}

/// The next entries before the offset `end` that are read at the same time: one list, or single
/// objects.
fn next_entries(tier: &Tier, objects: &Objects, end: i64, depth: Depth<'_>) -> Vec<TierObject> {
    let mut entries = objects.entries().copied().take_while(|entry| entry.first < end);
    let Some(first) = entries.next() else { return Vec::new() };
    let mut next = vec![first];
    let mut bytes = first.bytes;
    for entry in entries.take(OBJECTS_AT_ONCE - 1) {
        bytes = bytes.saturating_add(entry.bytes);
        let is_too_large = matches!(depth, Depth::Blocks) && bytes > tier.sizes.object_bytes as u64;
        if first.is_list || entry.is_list || is_too_large {
            break;
        }
        next.push(entry);
    }
    next
}

/// Checks one entry. Returns its trailer if it is a list.
async fn read(
    tier: &Tier,
    tp: TopicPartition,
    object: TierObject,
    offsets: Range<i64>,
    depth: Depth<'_>,
) -> Result<Option<Arc<Trailer>>, Cause> {
    if !object.is_list
        && matches!(depth, Depth::Unlisted(listed) if listed.contains(&object.random))
    {
        return Ok(None);
    }
    let trailer = tier.objects.read_trailer(tp, object).await?;
    if object.is_list {
        return Ok(Some(trailer));
    }
    if !matches!(depth, Depth::Blocks) {
        return Ok(None);
    }

    let wanted = object.first.max(offsets.start)..object.end.min(offsets.end);
    let ranges: Vec<_> = trailer.ranges(wanted).collect();
    // The reads continue after a damaged range, so that all damage is recorded.
    let mut damage = None;
    for blocks in ranges {
        match tier.objects.read_blocks(tp, object, blocks).await {
            Err(cause) if cause.kind == CauseKind::DamagedObject => damage = damage.or(Some(cause)),
            Err(cause) => return Err(cause),
            Ok(_) => {}
        }
    }
    damage.map_or(Ok(None), Err)
}

/// Finds the missing objects of a pointer with a listing, and reads its known damage again.
///
/// # Errors
/// If the store fails.
pub(super) async fn check(tier: &Tier, pointer: &TierPointer) -> Result<(), Cause> {
    tier.objects.renew_damage(pointer.tp(), read_suspects(tier, pointer)).await
}

/// Reads the lists, and the objects that the listing lacks or that were damaged. Each read records
/// the damage that it finds.
async fn read_suspects(tier: &Tier, pointer: &TierPointer) -> Result<(), Cause> {
    let known_damage = tier.objects.damage_of(pointer);
    // After a restore, the objects are under the IDs of several clusters or topics.
    let known: Vec<_> =
        pointer.oldest.iter().chain(&pointer.newest).chain(&pointer.restored).copied().collect();
    let listed = tier.objects.listed(pointer.tp(), &known).await?;
    let mut trusted: BTreeSet<_> = listed.iter().map(|object| object.random).collect();
    for part in &known_damage {
        trusted.remove(&part.object.random);
    }

    let mut next = Some(0);
    while let Some(from) = next {
        next = objects(tier, pointer, from..i64::MAX, Depth::Unlisted(&trusted), None).await?.next;
    }

    for part in known_damage {
        if !part.is_trailer {
            objects(tier, pointer, part.offsets, Depth::Blocks, None).await?;
        }
    }
    Ok(())
}

/// Tries each type of request. A read is not tried after a failed write.
pub(crate) async fn probe(tier: &Tier) -> Vec<(Operation, Result<(), StoreError>)> {
    async fn limited<T>(
        request: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<(), StoreError> {
        let late = || StoreError { kind: StoreErrorKind::Other, message: "no response".to_owned() };
        tokio::time::timeout(PROBE_TIMEOUT, request).await.map_err(|_| late())?.map(drop)
    }

    let store = &tier.store;
    let folder = format!("{}/probes", tier.core.cluster_id);
    // One name for each broker, so that a key without the permission to delete leaves one object.
    let name = format!("{folder}/{}", tier.core.options.node_id);

    let put = limited(store.put(&name, vec![Bytes::from_static(PROBE_CONTENT)])).await;
    let mut results = vec![(Operation::Put, put.clone())];
    if put.is_ok() {
        let range = 0..PROBE_CONTENT.len() as u64;
        results.push((Operation::Get, limited(store.get(&name, Some(range))).await));
    }
    results.push((Operation::List, limited(store.list(&folder, None)).await));
    results.push((Operation::Delete, limited(store.delete(&name)).await));
    results
}
