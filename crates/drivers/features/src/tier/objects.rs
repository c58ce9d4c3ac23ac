//! Checked reads of objects, the cache of their trailers, the damage that they find, and the way around a lost list.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{TierObject, TierPointer};
use chronik_tier::names::{self, ObjectName};
use chronik_tier::{Block, Cause, CauseKind, Damage, Objects, Recovered, Trailer};
use chronik_types::{Monotonic, TopicPartition, Uuid};
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use crate::store::Store;

/// A partition, and the random part of a name.
type Key = (TopicPartition, u64);
/// The first read fills it, and concurrent ones wait for that.
type Cell = Arc<OnceCell<Arc<Trailer>>>;
/// Limit of the damaged trailers of a partition that are remembered, and of its other damaged
/// parts. The check after their repair finds the next trailers.
const DAMAGED_MAX: usize = 256;
/// The search for the trailer that replaces a lost one ends with the generation in which it has
/// read this many.
const SURVIVORS_MIN: usize = 32;
/// The time for which its result is used.
const SURVIVORS_TIME: Duration = Duration::from_secs(30);
/// An estimate of the memory of an entry in the cache, without its trailer.
const ENTRY_BYTES: usize = 256;

/// A part of an object that could not be read.
#[derive(Clone)]
pub(super) struct Damaged {
    pub object: TierObject,
    /// The offsets of the blocks, or all of the entry if its trailer is unreadable.
    pub offsets: Range<i64>,
    pub is_trailer: bool,
    pub cause: Cause,
    /// The number of its last read among all failed ones.
    number: u64,
}

/// A search for the survivors of a lost list, which concurrent readers share.
struct SurvivorSearch {
    began: Monotonic,
    result: Arc<OnceCell<Arc<[TierObject]>>>,
}

struct CachedTrailer {
    cell: Cell,
    /// The value of [`Trailers::uses`] at its last use.
    last_use: u64,
    bytes: usize,
}

#[derive(Default)]
struct Trailers {
    entries: BTreeMap<Key, CachedTrailer>,
    uses: u64,
    /// The sum of the sizes of the entries.
    bytes: usize,
}

impl Trailers {
    /// Drops the half of the entries that was used least recently. There must be an entry.
    fn drop_older_half(&mut self) {
        let mut uses: Vec<u64> = self.entries.values().map(|entry| entry.last_use).collect();
        let middle = uses.len() / 2;
        let median = *uses.select_nth_unstable(middle).1;
        self.entries.retain(|_, entry| entry.last_use > median);
        self.bytes = self.entries.values().map(|entry| entry.bytes).sum();
    }
}

/// The reader of objects on a broker. It checks all bytes, caches trailers, and remembers damage.
pub(super) struct RemoteObjects {
    pub store: Arc<Store>,
    trailers: Mutex<Trailers>,
    trailer_bytes_max: usize,
    damaged: Mutex<BTreeMap<TopicPartition, Vec<Damaged>>>,
    failed_reads: AtomicU64,
    survivors: Mutex<BTreeMap<Key, SurvivorSearch>>,
}

impl RemoteObjects {
    pub fn new(store: Arc<Store>, trailer_bytes_max: usize) -> Self {
        Self {
            store,
            trailers: Mutex::default(),
            trailer_bytes_max,
            damaged: Mutex::default(),
            failed_reads: AtomicU64::new(0),
            survivors: Mutex::default(),
        }
    }

    /// The place of a trailer in the cache. At the limit, the half that was used least recently is
    /// dropped.
    fn cell(&self, tp: TopicPartition, object: &TierObject) -> Cell {
        let mut trailers = self.trailers.lock();
        if trailers.bytes > self.trailer_bytes_max {
            trailers.drop_older_half();
        }

        let Trailers { entries, uses, bytes: total_bytes } = &mut *trailers;
        let entry = entries.entry((tp, object.random)).or_insert_with(|| {
            let bytes = ENTRY_BYTES + 2 * object.trailer_bytes as usize;
            *total_bytes += bytes;
            CachedTrailer { cell: Arc::default(), last_use: 0, bytes }
        });
        *uses += 1;
        entry.last_use = *uses;
        Arc::clone(&entry.cell)
    }

    /// Adds the trailer of a new object, which the next upload needs.
    pub fn remember(&self, tp: TopicPartition, object: &TierObject, trailer: Arc<Trailer>) {
        let _ = self.cell(tp, object).set(trailer);
    }

    /// The trailer of an object, from the cache if it is there.
    pub async fn trailer(
        &self,
        tp: TopicPartition,
        object: TierObject,
    ) -> Result<Arc<Trailer>, Cause> {
        let cell = self.cell(tp, &object);
        cell.get_or_try_init(|| self.read_trailer(tp, object)).await.cloned()
    }

    /// The trailer as the store has it now.
    pub async fn read_trailer(
        &self,
        tp: TopicPartition,
        object: TierObject,
    ) -> Result<Arc<Trailer>, Cause> {
        let check =
            move |bytes: Bytes| Trailer::read(&object, &bytes).map_err(|damage| damage.to_string());
        let read = self
            .store
            .get_checked(&names::object(tp, &object), Some(Trailer::span(&object)), check)
            .await;
        self.record_damage(tp, object, None, read.map(Arc::new))
    }

    /// The bytes of each of these consecutive blocks.
    pub async fn read_blocks(
        &self,
        tp: TopicPartition,
        object: TierObject,
        blocks: &[Block],
    ) -> Result<Vec<Bytes>, Cause> {
        let offsets = offsets_of(blocks);
        let span = Block::span(blocks);
        let blocks = blocks.to_vec();
        let check = move |bytes| Block::split(&blocks, bytes).map_err(|damage| damage.to_string());
        let read = self.store.get_checked(&names::object(tp, &object), Some(span), check).await;
        self.record_damage(tp, object, Some(offsets), read)
    }

    /// Passes on the result of a read, and remembers its damage. `blocks` has the offsets of the
    /// read blocks, or is `None` for the trailer.
    fn record_damage<T>(
        &self,
        tp: TopicPartition,
        object: TierObject,
        blocks: Option<Range<i64>>,
        read: Result<T, Cause>,
    ) -> Result<T, Cause> {
        let cause = match read {
            Err(cause) if cause.kind == CauseKind::DamagedObject => cause,
            other => return other,
        };

        let is_trailer = blocks.is_none();
        let offsets = match blocks {
            Some(blocks) => blocks.start.max(object.first)..blocks.end.min(object.end),
            None => object.first..object.end,
        };
        let what = if object.is_list { "It lists objects with" } else { "This affects" };
        let cause = cause.kind.because(format!(
            "{} {what} the offsets {} to {}.",
            cause.text,
            offsets.start,
            offsets.end - 1
        ));

        let number = self.failed_reads.fetch_add(1, Ordering::Relaxed);
        let new = Damaged { object, offsets, is_trailer, cause: cause.clone(), number };
        let mut damaged = self.damaged.lock();
        let parts = damaged.entry(tp).or_default();
        if !parts.iter().any(|old| old.object.random == object.random) {
            tracing::error!(%tp, "{}", cause.text);
        }
        insert(parts, new);
        Err(cause)
    }

    /// The known damage in the objects of a pointer, by offset.
    pub fn damage_of(&self, pointer: &TierPointer) -> Vec<Damaged> {
        let damaged = self.damaged.lock();
        let parts = damaged.get(&pointer.tp()).into_iter().flatten();
        let belongs = |part: &&Damaged| {
            pointer.newest.is_some()
                && part.offsets.end > pointer.log_start
                && part.object.generation >= pointer.lowest_generation()
        };
        parts.filter(belongs).cloned().collect()
    }

    /// The pointers with known damage.
    pub fn damaged(&self, image: &MetadataImage) -> Vec<Arc<TierPointer>> {
        let mut damaged = self.damaged.lock();
        damaged.retain(|tp, parts| !parts.is_empty() && image.pointer(*tp).is_some());
        damaged.keys().filter_map(|tp| image.pointer(*tp).cloned()).collect()
    }

    /// Runs a check that reads all known damage of a partition again, and forgets what it does not
    /// find.
    pub async fn renew_damage(
        &self,
        tp: TopicPartition,
        check: impl Future<Output = Result<(), Cause>>,
    ) -> Result<(), Cause> {
        let first_of_check = self.failed_reads.load(Ordering::Relaxed);
        check.await?;

        if let Some(parts) = self.damaged.lock().get_mut(&tp) {
            parts.retain(|part| part.number >= first_of_check);
        }
        Ok(())
    }

    /// The objects that the store lists for a partition in the folders of the `known` ones. Only their names are known.
    pub async fn listed(
        &self,
        tp: TopicPartition,
        known: &[TierObject],
    ) -> Result<Vec<TierObject>, Cause> {
        let folders: BTreeSet<_> = known
            .iter()
            .map(|object| (Uuid::from(object.cluster_id), names::folder(tp, object)))
            .collect();

        let mut listed = Vec::new();
        for (cluster, folder) in folders {
            for name in self.store.names(&names::partition(cluster, folder)).await? {
                let Some(name) = ObjectName::parse(cluster, &name) else { continue };
                listed.push(TierObject {
                    cluster_id: cluster.into(),
                    origin: (folder != tp).then(|| folder.topic_id.into()),
                    generation: name.generation,
                    catalog: name.catalog,
                    random: name.random,
                    ..TierObject::default()
                });
            }
        }
        Ok(listed)
    }

    /// The lists in the trailers of the last objects up to the generation of a lost one.
    pub async fn survivors(
        &self,
        pointer: &TierPointer,
        lost: TierObject,
    ) -> Result<Arc<[TierObject]>, Cause> {
        let tp = pointer.tp();
        let now = self.store.clock.monotonic();
        let cell = {
            let mut searches = self.survivors.lock();
            searches.retain(|_, search| now.since(search.began) < SURVIVORS_TIME);
            let new = SurvivorSearch { began: now, result: Arc::default() };
            Arc::clone(&searches.entry((tp, lost.random)).or_insert(new).result)
        };
        cell.get_or_try_init(|| self.search_survivors(pointer, lost)).await.cloned()
    }

    async fn search_survivors(
        &self,
        pointer: &TierPointer,
        lost: TierObject,
    ) -> Result<Arc<[TierObject]>, Cause> {
        let tp = pointer.tp();
        let generations = pointer.lowest_generation()..=lost.generation;
        let mut listed = self.listed(tp, &[lost]).await?;
        listed.retain(|object| {
            object.random != lost.random && generations.contains(&object.generation)
        });
        listed.sort_by_key(|object| std::cmp::Reverse(object.generation));

        let mut survivors = Vec::new();
        for generation in listed.chunk_by(|a, b| a.generation == b.generation) {
            if survivors.len() >= SURVIVORS_MIN {
                break;
            }
            let reads: Vec<_> =
                generation.iter().map(|object| self.identify(tp, *object)).collect();
            survivors.extend(try_join_all(reads).await?.into_iter().flatten());
        }
        Ok(survivors.into())
    }

    /// The list in the trailer of an object; `None` if that is damaged.
    async fn identify(
        &self,
        tp: TopicPartition,
        named: TierObject,
    ) -> Result<Option<TierObject>, Cause> {
        let store = &self.store;
        let name = names::object(tp, &named);
        let text = |damage: Damage| damage.to_string();
        let Some(size) = store.size(&name).await? else { return Ok(None) };

        let read = async {
            let locate = move |footer: Bytes| Trailer::locate(size, &footer).map_err(text);
            let span = store.get_checked(&name, Some(Trailer::footer(size)), locate).await?;

            let identify =
                move |bytes: Bytes| Trailer::identify(named, span.start, &bytes).map_err(text);
            let list = store.get_checked(&name, Some(span.start..size), identify).await?;

            // The checksum of the trailer was in the lost list, so only a second read confirms it.
            let confirm =
                move |bytes: Bytes| Trailer::read(&list, &bytes).map(|_| list).map_err(text);
            store.get_checked(&name, Some(span.start..size), confirm).await
        };
        unless_damaged(read.await)
    }

    /// Replaces the first entry of `objects`, which is a list without a readable trailer, by what
    /// other objects tell about it, or else treats it as one object.
    pub async fn bypass_lost_list(
        &self,
        pointer: &TierPointer,
        objects: &mut Objects,
    ) -> Result<(), Cause> {
        let Some(list) = objects.first() else { return Ok(()) };
        if objects.recover(&self.survivors(pointer, list).await?) == Recovered::Nothing {
            objects.flatten();
        }
        Ok(())
    }

    /// Replaces the first entry of `objects`, which is a list, by its parts.
    pub async fn expand(&self, pointer: &TierPointer, objects: &mut Objects) -> Result<(), Cause> {
        let Some(list) = objects.first() else { return Ok(()) };
        match unless_damaged(self.trailer(pointer.tp(), list).await)? {
            Some(trailer) => objects.expand(&trailer),
            None => self.bypass_lost_list(pointer, objects).await?,
        }
        Ok(())
    }

    /// Removes the next single object from `objects`. Objects and lists that are not `wanted` are
    /// skipped.
    pub async fn next(
        &self,
        pointer: &TierPointer,
        objects: &mut Objects,
        wanted: impl Fn(&TierObject) -> bool,
    ) -> Result<Option<TierObject>, Cause> {
        while let Some(first) = objects.first() {
            if !wanted(&first) {
                objects.skip();
            } else if first.is_list {
                self.expand(pointer, objects).await?;
            } else {
                objects.skip();
                return Ok(Some(first));
            }
        }
        Ok(None)
    }
}

/// Adds a part to those of a partition. At the limit it replaces the lowest one, which is the least
/// likely to be on the disk.
fn insert(parts: &mut Vec<Damaged>, new: Damaged) {
    parts.retain(|old| (old.object.random, &old.offsets) != (new.object.random, &new.offsets));

    let is_same_kind = |part: &Damaged| part.is_trailer == new.is_trailer;
    let is_full = parts.iter().filter(|part| is_same_kind(part)).count() >= DAMAGED_MAX;
    if is_full && let Some(lowest) = parts.iter().position(is_same_kind) {
        parts.remove(lowest);
    }

    parts.push(new);
    parts.sort_by_key(|part| (part.offsets.start, part.offsets.end));
}

/// `None` if the read has found damage; an error if the store has failed.
pub(super) fn unless_damaged<T>(read: Result<T, Cause>) -> Result<Option<T>, Cause> {
    match read {
        Err(cause) if cause.kind == CauseKind::DamagedObject => Ok(None),
        other => other.map(Some),
    }
}

pub(super) fn offsets_of(blocks: &[Block]) -> Range<i64> {
    blocks.first().map_or(0, |block| block.first)..blocks.last().map_or(0, |block| block.end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_lost_old_objects_hide_neither_a_new_one_nor_wrong_bytes() {
        let mut parts = Vec::new();
        for offset in (0..1_000).chain([7]) {
            let object = TierObject { random: offset as u64, ..TierObject::default() };
            let cause = CauseKind::DamagedObject.because("test");
            insert(
                &mut parts,
                Damaged {
                    object,
                    offsets: offset..offset + 1,
                    is_trailer: offset != 3,
                    cause,
                    number: 0,
                },
            );
        }
        let known: Vec<_> = parts.iter().map(|part| part.offsets.start).collect();
        assert_eq!(known, Vec::from_iter([3, 7].into_iter().chain(745..1_000)));
    }
}
