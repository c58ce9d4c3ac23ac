//! Reads of records from the tier, through one cache of downloaded ranges.
//!
//! ```text
//! miss ─► search (trailers) ─► wait for memory ─► download ─► open the latches ─► hit
//! ```
//!
//! **Invariants**
//! - A read never waits. A download outlives the request that has started it.
//! - Memory is reserved before a download, in the order of the requests. An unread range keeps it for [`UNREAD_TIME`].
//! - A slow reader gets single blocks, and all slow readers together leave a part of the memory to the fast ones.
//! - A range has everything that a response needs, so a hit requires no trailer.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_core::reader::remote::{Download, OlderRead};
use chronik_log::{AbortedTransaction, FetchedBatches, ReadLimit};
use chronik_metadata::record::{TierObject, TierPointer};
use chronik_protocol::batch::batches;
use chronik_tier::{Aborted, Block, Cause, CauseKind, Objects, ReadPace, Trailer};
use chronik_types::{Monotonic, Offset, ProducerId, TopicPartition};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::objects::{RemoteObjects, offsets_of};

const UNREAD_TIME: Duration = Duration::from_secs(10);
/// The time after which an unused range is dropped although memory is free.
const IDLE_TIME: Duration = Duration::from_secs(30);
/// The interval at which a download that waits for memory looks for ranges to drop.
const EVICTION_INTERVAL: Duration = Duration::from_millis(20);
/// The distance that a sequential reader gets ahead: in full objects, and in objects of any size.
const AHEAD_FULL_OBJECTS: u64 = 2;
const AHEAD_OBJECTS: usize = 32;
/// Limit of the ranges and searches. It bounds the tasks, and the overhead of small ranges.
const ENTRIES_MAX: usize = 10_000;

struct Downloaded {
    /// The end offset and the bytes of each block.
    blocks: Vec<(i64, Bytes)>,
    aborted: Vec<Aborted>,
    memory: Memory,
}

/// The memory of a range, which for a slow reader also counts against their share.
struct Memory {
    all: OwnedSemaphorePermit,
    slow: Option<OwnedSemaphorePermit>,
}

/// The reason for a download.
#[derive(Clone, Copy)]
struct Demand {
    is_ahead: bool,
    is_slow: bool,
}

#[derive(Clone)]
enum Content {
    Loading(Arc<Download>),
    Ready(Arc<Downloaded>),
}

struct Slot {
    /// That of its object. After a tier has begun again, its offsets can have other records.
    generation: u64,
    content: Content,
    used_at: Monotonic,
    is_consumed: bool,
}

#[derive(Default)]
struct State {
    /// By partition, end offset and first offset. Those of different readers can overlap.
    slots: BTreeMap<(TopicPartition, i64, i64), Slot>,
    /// By partition and the offset that the reader needs next.
    paces: BTreeMap<(TopicPartition, i64), ReadPace>,
    /// By partition and requested offset.
    searches: BTreeMap<(TopicPartition, i64), Arc<Download>>,
    /// The last failure of each partition, until a read of its offsets reports it.
    failures: BTreeMap<TopicPartition, (Range<i64>, Cause, Monotonic)>,
}

impl State {
    /// The key of the first range with this offset.
    fn find(&self, tp: TopicPartition, offset: i64) -> Option<(TopicPartition, i64, i64)> {
        let later = self.slots.range((tp, offset + 1, i64::MIN)..=(tp, i64::MAX, i64::MAX));
        later.map(|(key, _)| *key).find(|(.., first)| *first <= offset)
    }
}

/// See the module.
pub struct Cache {
    pub(super) objects: Arc<RemoteObjects>,
    memory: Arc<Semaphore>,
    slow_memory: Arc<Semaphore>,
    bytes_max: usize,
    state: Mutex<State>,
}

impl Cache {
    pub(super) fn new(objects: Arc<RemoteObjects>, bytes_max: usize) -> Self {
        let bytes_max = bytes_max.clamp(8, Semaphore::MAX_PERMITS);
        Self {
            objects,
            memory: Arc::new(Semaphore::new(bytes_max)),
            slow_memory: Arc::new(Semaphore::new(slow_share(bytes_max))),
            bytes_max,
            state: Mutex::default(),
        }
    }

    pub fn bytes(&self) -> usize {
        self.bytes_max - self.memory.available_permits()
    }

    fn now(&self) -> Monotonic {
        self.objects.store.clock.monotonic()
    }

    /// Reads at an offset of the tier, or starts the download.
    ///
    /// # Errors
    /// If the last download has failed. The next read starts another one.
    pub fn read(
        self: &Arc<Self>,
        pointer: &Arc<TierPointer>,
        from: Offset,
        limit: ReadLimit,
    ) -> Result<OlderRead, Cause> {
        let tp = pointer.tp();
        let now = self.now();
        let mut state = self.state.lock();
        while let Some(key) = state.find(tp, from.0).filter(|key| {
            state.slots.get(key).is_some_and(|slot| slot.generation < pointer.lowest_generation())
        }) {
            state.slots.remove(&key);
        }
        let Some((key @ (_, end, first), slot)) =
            state.find(tp, from.0).and_then(|key| Some((key, state.slots.get_mut(&key)?)))
        else {
            return self.search(&mut state, pointer, from.0).map(OlderRead::Pending);
        };
        slot.used_at = now;
        slot.is_consumed = false;
        let range = match slot.content.clone() {
            Content::Loading(download) => return Ok(OlderRead::Pending(download)),
            Content::Ready(range) => range,
        };
        drop(state);
        let read = range.copy(from, limit);
        if read.next_offset.0 >= end {
            let mut state = self.state.lock();
            let bytes = range.memory.all.num_permits() as u64;
            state.slots.entry(key).and_modify(|slot| slot.is_consumed = true);
            let pace = state.paces.remove(&(tp, first)).unwrap_or_default().after(bytes, now);
            if state.paces.len() < ENTRIES_MAX {
                state.paces.insert((tp, end), pace);
            }
            // Small objects are read ahead for each reader, up to the size of half a block.
            let block_bytes = self.objects.store.limits.sizes.block_bytes;
            let fast = pace.ahead(block_bytes);
            let small = block_bytes as u64 / 2;
            if let Some(ahead) = fast.or((bytes < small).then_some(small)) {
                tokio::spawn(Arc::clone(self).read_ahead(
                    Arc::clone(pointer),
                    end,
                    ahead,
                    fast.is_none(),
                ));
            }
        }
        Ok(OlderRead::Ready(read))
    }

    /// Lets other downloads have the memory of the range with this offset, although it was not read to its end.
    pub(super) fn release(&self, tp: TopicPartition, offset: Offset) {
        let mut state = self.state.lock();
        if let Some(slot) = state.find(tp, offset.0).and_then(|key| state.slots.get_mut(&key))
            && matches!(slot.content, Content::Ready(_))
        {
            slot.is_consumed = true;
        }
    }

    fn search(
        self: &Arc<Self>,
        state: &mut State,
        pointer: &Arc<TierPointer>,
        from: i64,
    ) -> Result<Arc<Download>, Cause> {
        let tp = pointer.tp();
        if state.failures.get(&tp).is_some_and(|(offsets, ..)| offsets.contains(&from))
            && let Some((_, cause, _)) = state.failures.remove(&tp)
        {
            return Err(cause);
        }
        if let Some(running) = state.searches.get(&(tp, from)) {
            return Ok(Arc::clone(running));
        }
        if state.searches.len() + state.slots.len() >= ENTRIES_MAX {
            state.slots.retain(|_, slot| !slot.is_consumed);
        }
        if state.searches.len() + state.slots.len() >= ENTRIES_MAX {
            return Err(CauseKind::StoreFailed.because("Too many reads wait for the store."));
        }
        let this = Arc::clone(self);
        let pointer = Arc::clone(pointer);
        let download = Download::new();
        state.searches.insert((tp, from), Arc::clone(&download));
        tokio::spawn(async move {
            let found = this.find_range(&pointer, from).await;
            let mut state = this.state.lock();
            if let Err(cause) = found {
                state.failures.insert(tp, (from..from + 1, cause, this.now()));
            }
            state.searches.remove(&(tp, from)).iter().for_each(|search| search.end());
        });
        Ok(download)
    }

    async fn find_range(self: &Arc<Self>, pointer: &TierPointer, from: i64) -> Result<(), Cause> {
        let tp = pointer.tp();
        let missing =
            || CauseKind::DamagedObject.because(format!("No object has the offset {from}."));
        let object = self
            .objects
            .next(pointer, &mut Objects::new(pointer, from), |_| true)
            .await?
            .ok_or_else(missing)?;
        let trailer = self.objects.trailer(tp, object).await?;
        let blocks = trailer
            .ranges(from..object.end)
            .next()
            .filter(|blocks| offsets_of(blocks).contains(&from))
            .ok_or_else(missing)?;
        let pace = self.state.lock().paces.get(&(tp, from)).map(|pace| pace.after(0, self.now()));
        let is_slow =
            pace.and_then(|pace| pace.ahead(self.objects.store.limits.sizes.block_bytes)).is_none();
        let blocks = blocks.get(..1).filter(|_| is_slow).unwrap_or(blocks);
        self.download(tp, object, &trailer, blocks, Demand { is_ahead: false, is_slow });
        Ok(())
    }

    /// Downloads about `bytes` from `from` on while memory is free, and the trailers of as many more.
    async fn read_ahead(
        self: Arc<Self>,
        pointer: Arc<TierPointer>,
        from: i64,
        bytes: u64,
        is_slow: bool,
    ) {
        let tp = pointer.tp();
        let remote = &self.objects;
        let object_bytes = remote.store.limits.sizes.object_bytes as u64;
        let mut left = bytes.min(AHEAD_FULL_OBJECTS * object_bytes);
        let mut objects = Objects::new(&pointer, from);
        let mut trailers = FuturesOrdered::new();
        let mut bytes = 0;
        while bytes < left + if is_slow { 0 } else { left.max(object_bytes) }
            && trailers.len() < AHEAD_OBJECTS
            && let Ok(Some(object)) = remote.next(&pointer, &mut objects, |_| true).await
        {
            bytes += object.bytes;
            trailers.push_back(async move { (object, remote.trailer(tp, object).await) });
        }

        while let Some((object, Ok(trailer))) = trailers.next().await {
            for blocks in trailer.ranges(from.max(object.first)..object.end) {
                let span = Block::span(blocks);
                let bytes = span.end - span.start;
                let is_wanted = if is_slow { bytes <= left } else { left > 0 };
                let has_started = is_wanted
                    && self.download(
                        tp,
                        object,
                        &trailer,
                        blocks,
                        Demand { is_ahead: true, is_slow },
                    );
                left = if has_started { left.saturating_sub(bytes) } else { 0 };
            }
        }
    }

    /// Starts the download of those blocks that the cache lacks. Returns `false` if it reads ahead and memory is short.
    fn download(
        self: &Arc<Self>,
        tp: TopicPartition,
        object: TierObject,
        trailer: &Trailer,
        blocks: &[Block],
        demand: Demand,
    ) -> bool {
        let Demand { is_ahead, is_slow } = demand;
        let mut state = self.state.lock();
        let has = |block: &&Block| {
            state
                .find(tp, block.first.max(object.first))
                .is_some_and(|(_, end, _)| end >= block.end)
        };
        let blocks: Vec<_> = blocks.iter().skip_while(has).copied().collect();
        let offsets = offsets_of(&blocks);
        let span = Block::span(&blocks);
        let key = (tp, offsets.end, offsets.start);
        let generation = object.generation;
        if blocks.is_empty() || state.slots.contains_key(&key) {
            return true;
        }
        let bytes = usize::try_from(span.end - span.start)
            .unwrap_or(usize::MAX)
            .min(slow_share(self.bytes_max));
        let permits = u32::try_from(bytes).unwrap_or(u32::MAX);
        let mut memory = None;
        if is_ahead {
            // A part of the memory remains for the ranges that readers wait for.
            let mut take = |is_slow| {
                let is_free = self.evict(&mut state, is_slow, bytes + self.bytes_max / 8);
                Arc::clone(self.semaphore(is_slow))
                    .try_acquire_many_owned(permits)
                    .ok()
                    .filter(|_| is_free)
            };
            let slow = if is_slow { take(true).map(Some) } else { Some(None) };
            memory = slow.and_then(|slow| Some(Memory { all: take(false)?, slow }));
            if memory.is_none() || state.slots.len() >= ENTRIES_MAX / 2 {
                return false;
            }
        }
        let download = Download::new();
        let content = Content::Loading(Arc::clone(&download));
        state
            .slots
            .insert(key, Slot { generation, content, used_at: self.now(), is_consumed: false });
        let overlaps = |one: &&Aborted| one.first < offsets.end && one.last >= offsets.start;
        let aborted = trailer.aborted.iter().filter(overlaps).copied().collect();
        let this = Arc::clone(self);
        tokio::spawn(async move {
            let memory = match memory {
                Some(memory) => memory,
                None => {
                    let slow = if is_slow { Some(this.reserve(true, permits).await) } else { None };
                    Memory { all: this.reserve(false, permits).await, slow }
                }
            };
            let read = this.objects.read_blocks(tp, object, &blocks).await;
            let now = this.now();
            let mut state = this.state.lock();
            match (read, state.slots.get_mut(&key).filter(|slot| slot.generation == generation)) {
                (_, None) => {}
                (Ok(bytes), Some(slot)) => {
                    let blocks = blocks.iter().map(|block| block.end).zip(bytes).collect();
                    slot.content = Content::Ready(Arc::new(Downloaded { blocks, aborted, memory }));
                    slot.used_at = now;
                }
                (Err(cause), Some(_)) => {
                    state.slots.remove(&key);
                    // With single blocks, the reader gets those before a damaged one.
                    state.paces.remove(&(tp, offsets.start));
                    if !is_ahead && (blocks.len() == 1 || cause.kind != CauseKind::DamagedObject) {
                        state.failures.insert(tp, (offsets, cause, now));
                    }
                }
            }
            download.end();
        });
        true
    }

    fn semaphore(&self, is_slow: bool) -> &Arc<Semaphore> {
        if is_slow { &self.slow_memory } else { &self.memory }
    }

    async fn reserve(&self, is_slow: bool, permits: u32) -> OwnedSemaphorePermit {
        let mut acquired =
            std::pin::pin!(Arc::clone(self.semaphore(is_slow)).acquire_many_owned(permits));
        loop {
            match tokio::time::timeout(EVICTION_INTERVAL, &mut acquired).await {
                Ok(Ok(memory)) => return memory,
                // The semaphore is never closed.
                Ok(Err(_)) => std::future::pending().await,
                Err(_) => _ = self.evict(&mut self.state.lock(), is_slow, permits as usize),
            }
        }
    }

    /// Drops consumed and old ranges, the least recently used first, until `bytes` are free. Returns whether they are.
    fn evict(&self, state: &mut State, is_slow: bool, bytes: usize) -> bool {
        let now = self.now();
        while self.semaphore(is_slow).available_permits() < bytes {
            let spare = state.slots.iter().filter(|(_, slot)| {
                matches!(&slot.content, Content::Ready(range) if !is_slow || range.memory.slow.is_some()) && (slot.is_consumed || now.since(slot.used_at) >= UNREAD_TIME)
            });
            let Some((&key, _)) = spare.min_by_key(|(_, slot)| slot.used_at) else { return false };
            state.slots.remove(&key);
        }
        true
    }

    pub(super) fn drop_idle(&self) {
        let now = self.now();
        let mut state = self.state.lock();
        state.slots.retain(|_, slot| {
            matches!(slot.content, Content::Loading(_)) || now.since(slot.used_at) < IDLE_TIME
        });
        state.paces.retain(|_, pace| now.since(pace.at) < UNREAD_TIME);
        state.failures.retain(|_, (_, _, at)| now.since(*at) < UNREAD_TIME);
    }
}

/// The memory that slow readers can use together.
fn slow_share(bytes_max: usize) -> usize {
    bytes_max.div_ceil(8) * 5
}

impl Downloaded {
    /// Copies the batches, so that a slow client does not keep the whole range in memory.
    fn copy(&self, from: Offset, limit: ReadLimit) -> FetchedBatches {
        let blocks = self.blocks.iter().filter(|(end, _)| *end > from.0);
        let all = blocks.flat_map(|(_, bytes)| batches(bytes).flatten());
        let all = all.skip_while(|(header, _)| header.last_offset() < from);
        let mut taken = Vec::new();
        let mut bytes = 0;
        let mut has_records = false;
        for (header, batch) in all.take_while(|(header, _)| header.last_offset() < limit.end) {
            // Several clients stop at a response without records, so empty batches are returned only if none follows.
            if !has_records {
                taken = Vec::new();
                bytes = 0;
                has_records = header.record_count > 0;
            }
            if bytes + batch.len() > limit.max_bytes && !(limit.at_least_one && taken.is_empty()) {
                break;
            }
            bytes += batch.len();
            taken.push((header, batch));
        }
        let mut copied = BytesMut::with_capacity(bytes);
        taken.iter().for_each(|(_, batch)| copied.extend_from_slice(batch));
        let first_offset = taken.first().map_or(from, |(header, _)| header.base_offset);
        let next_offset = taken.last().map_or(from, |(header, _)| header.next_offset());
        let overlapping = self
            .aborted
            .iter()
            .filter(|one| bytes > 0 && one.first < next_offset.0 && one.last >= from.0);
        let aborted = overlapping.map(|one| AbortedTransaction {
            producer_id: ProducerId(one.producer_id),
            first_offset: Offset(one.first),
            last_offset: Offset(one.last),
            last_stable_offset: Offset::UNKNOWN,
        });
        let chunks = Vec::from_iter((bytes > 0).then(|| copied.freeze()));
        FetchedBatches { chunks, bytes, first_offset, next_offset, aborted: aborted.collect() }
    }
}
