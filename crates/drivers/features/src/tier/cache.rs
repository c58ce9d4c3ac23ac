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

/// The time for which a range that no reader has finished is protected from eviction.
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

/// A range: consecutive blocks of one object, with the aborted transactions that overlap them.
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

/// A limit of the memory of ranges.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pool {
    All,
    SlowReaders,
}

/// The reason for a download.
#[derive(Clone, Copy)]
struct Demand {
    /// Whether no reader has requested the range yet.
    is_ahead: bool,
    /// Whether the range counts against the share of slow readers.
    is_slow: bool,
}

#[derive(Clone)]
enum Content {
    Loading(Arc<Download>),
    Ready(Arc<Downloaded>),
}

struct Slot {
    /// The generation of its object. After a tier has begun again, its offsets can have other
    /// records.
    generation: u64,
    content: Content,
    used_at: Monotonic,
    /// Whether the last read has reached the end of the range.
    is_consumed: bool,
}

impl Slot {
    /// Whether the range may be dropped, and that would free memory in `pool`.
    fn is_evictable(&self, pool: Pool, now: Monotonic) -> bool {
        let Content::Ready(range) = &self.content else { return false };
        let is_in_pool = pool == Pool::All || range.memory.slow.is_some();
        is_in_pool && (self.is_consumed || now.since(self.used_at) >= UNREAD_TIME)
    }
}

/// The offsets of a range. Keys are ordered by their end, so that a search skips earlier ranges.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SlotKey {
    tp: TopicPartition,
    end: i64,
    first: i64,
}

/// The work of the task that fills a slot.
struct RangeRequest {
    key: SlotKey,
    object: TierObject,
    blocks: Vec<Block>,
    aborted: Vec<Aborted>,
    demand: Demand,
}

/// A search or a download that has failed.
struct Failure {
    offsets: Range<i64>,
    cause: Cause,
    at: Monotonic,
}

#[derive(Default)]
struct CacheState {
    /// The ranges of different readers can overlap.
    slots: BTreeMap<SlotKey, Slot>,
    /// By partition and the offset that the reader needs next.
    paces: BTreeMap<(TopicPartition, i64), ReadPace>,
    /// By partition and requested offset.
    searches: BTreeMap<(TopicPartition, i64), Arc<Download>>,
    /// The last failure of each partition, until a read of its offsets reports it.
    failures: BTreeMap<TopicPartition, Failure>,
}

impl CacheState {
    /// The key of the first range with this offset.
    fn find(&self, tp: TopicPartition, offset: i64) -> Option<SlotKey> {
        let lowest = SlotKey { tp, end: offset + 1, first: i64::MIN };
        let highest = SlotKey { tp, end: i64::MAX, first: i64::MAX };
        self.slots.range(lowest..=highest).map(|(key, _)| *key).find(|key| key.first <= offset)
    }

    /// The first range with this offset.
    fn find_slot(&mut self, tp: TopicPartition, offset: i64) -> Option<(SlotKey, &mut Slot)> {
        let key = self.find(tp, offset)?;
        Some((key, self.slots.get_mut(&key)?))
    }

    /// Drops ranges from before the tier began again, until the first one with this offset is
    /// current.
    fn drop_outdated(&mut self, pointer: &TierPointer, offset: i64) {
        while let Some((key, slot)) = self.find_slot(pointer.tp(), offset)
            && slot.generation < pointer.lowest_generation()
        {
            self.slots.remove(&key);
        }
    }

    fn is_full(&self) -> bool {
        self.searches.len() + self.slots.len() >= ENTRIES_MAX
    }
}

/// The downloaded ranges of all partitions of a broker, within one memory limit.
pub struct Cache {
    pub(super) objects: Arc<RemoteObjects>,
    memory: Arc<Semaphore>,
    slow_memory: Arc<Semaphore>,
    bytes_max: usize,
    state: Mutex<CacheState>,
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
        state.drop_outdated(pointer, from.0);
        let Some((key, slot)) = state.find_slot(tp, from.0) else {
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
        if read.next_offset.0 >= key.end {
            self.finish_range(pointer, key, range.memory.all.num_permits() as u64, now);
        }
        Ok(OlderRead::Ready(read))
    }

    /// Records that a reader has reached the end of a range of this size, and reads ahead for it.
    fn finish_range(
        self: &Arc<Self>,
        pointer: &Arc<TierPointer>,
        key: SlotKey,
        bytes: u64,
        now: Monotonic,
    ) {
        let SlotKey { tp, first, end } = key;
        let mut state = self.state.lock();
        state.slots.entry(key).and_modify(|slot| slot.is_consumed = true);
        let pace = state.paces.remove(&(tp, first)).unwrap_or_default().after(bytes, now);
        if state.paces.len() < ENTRIES_MAX {
            state.paces.insert((tp, end), pace);
        }

        let block_bytes = self.objects.store.limits.sizes.block_bytes;
        let half_block = block_bytes as u64 / 2;
        let ahead_if_fast = pace.ahead(block_bytes);
        let ahead = match ahead_if_fast {
            Some(ahead) => ahead,
            // Small objects are also read ahead for a slow reader.
            None if bytes < half_block => half_block,
            None => return,
        };
        let is_slow = ahead_if_fast.is_none();
        tokio::spawn(Arc::clone(self).read_ahead(Arc::clone(pointer), end, ahead, is_slow));
    }

    /// Lets other downloads have the memory of the range with this offset, although it was not read
    /// to its end.
    pub(super) fn release(&self, tp: TopicPartition, offset: Offset) {
        let mut state = self.state.lock();
        if let Some((_, slot)) = state.find_slot(tp, offset.0)
            && matches!(slot.content, Content::Ready(_))
        {
            slot.is_consumed = true;
        }
    }

    /// Handles a miss: reports the failure of the last attempt once, or joins or starts the search
    /// for the range with the offset `from`.
    fn search(
        self: &Arc<Self>,
        state: &mut CacheState,
        pointer: &Arc<TierPointer>,
        from: i64,
    ) -> Result<Arc<Download>, Cause> {
        let tp = pointer.tp();
        if state.failures.get(&tp).is_some_and(|failure| failure.offsets.contains(&from))
            && let Some(failure) = state.failures.remove(&tp)
        {
            return Err(failure.cause);
        }
        if let Some(running) = state.searches.get(&(tp, from)) {
            return Ok(Arc::clone(running));
        }

        if state.is_full() {
            state.slots.retain(|_, slot| !slot.is_consumed);
        }
        if state.is_full() {
            return Err(CauseKind::StoreFailed.because("Too many reads wait for the store."));
        }

        let this = Arc::clone(self);
        let pointer = Arc::clone(pointer);
        let download = Download::new();
        state.searches.insert((tp, from), Arc::clone(&download));
        tokio::spawn(async move {
            let result = this.find_range(&pointer, from).await;
            let mut state = this.state.lock();
            if let Err(cause) = result {
                state
                    .failures
                    .insert(tp, Failure { offsets: from..from + 1, cause, at: this.now() });
            }
            if let Some(search) = state.searches.remove(&(tp, from)) {
                search.end();
            }
        });
        Ok(download)
    }

    /// Finds the blocks from the offset `from` on, and starts their download.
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
        let blocks = match blocks {
            [first, ..] if is_slow => std::slice::from_ref(first),
            _ => blocks,
        };
        self.download(tp, object, &trailer, blocks, Demand { is_ahead: false, is_slow });
        Ok(())
    }

    /// Downloads about `bytes` from `from` on while memory is free, and the trailers of as many
    /// more.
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
        let lookup_bytes = if is_slow { left } else { left + left.max(object_bytes) };

        let mut objects = Objects::new(&pointer, from);
        let mut trailers = FuturesOrdered::new();
        let mut listed_bytes = 0;
        while listed_bytes < lookup_bytes
            && trailers.len() < AHEAD_OBJECTS
            && let Ok(Some(object)) = remote.next(&pointer, &mut objects, |_| true).await
        {
            listed_bytes += object.bytes;
            trailers.push_back(async move { (object, remote.trailer(tp, object).await) });
        }

        // The loop continues after the last download, because it also fills the cache of trailers.
        let demand = Demand { is_ahead: true, is_slow };
        while let Some((object, Ok(trailer))) = trailers.next().await {
            for blocks in trailer.ranges(from.max(object.first)..object.end) {
                let span = Block::span(blocks);
                let bytes = span.end - span.start;
                let is_wanted = if is_slow { bytes <= left } else { left > 0 };
                let has_started = is_wanted && self.download(tp, object, &trailer, blocks, demand);
                left = if has_started { left.saturating_sub(bytes) } else { 0 };
            }
        }
    }

    /// Starts the download of those blocks that the cache lacks. Returns `false` if it reads ahead
    /// and memory is short.
    fn download(
        self: &Arc<Self>,
        tp: TopicPartition,
        object: TierObject,
        trailer: &Trailer,
        blocks: &[Block],
        demand: Demand,
    ) -> bool {
        let mut state = self.state.lock();
        let is_cached = |block: &&Block| {
            state.find(tp, block.first.max(object.first)).is_some_and(|key| key.end >= block.end)
        };
        let blocks: Vec<_> = blocks.iter().skip_while(is_cached).copied().collect();
        let offsets = offsets_of(&blocks);
        let key = SlotKey { tp, end: offsets.end, first: offsets.start };
        if blocks.is_empty() || state.slots.contains_key(&key) {
            return true;
        }

        // A reservation above the size of a pool would wait forever.
        let span = Block::span(&blocks);
        let bytes = usize::try_from(span.end - span.start)
            .unwrap_or(usize::MAX)
            .min(slow_share(self.bytes_max));
        let mut memory = None;
        if demand.is_ahead {
            memory = self.try_reserve(&mut state, bytes, demand);
            if memory.is_none() || state.slots.len() >= ENTRIES_MAX / 2 {
                return false;
            }
        }

        let download = Download::new();
        let slot = Slot {
            generation: object.generation,
            content: Content::Loading(Arc::clone(&download)),
            used_at: self.now(),
            is_consumed: false,
        };
        state.slots.insert(key, slot);

        let overlaps = |abort: &&Aborted| abort.first < offsets.end && abort.last >= offsets.start;
        let aborted = trailer.aborted.iter().filter(overlaps).copied().collect();
        let request = RangeRequest { key, object, blocks, aborted, demand };
        let this = Arc::clone(self);
        tokio::spawn(async move {
            let memory = match memory {
                Some(memory) => memory,
                None => this.reserve(bytes, demand).await,
            };
            this.fill_slot(request, memory, &download).await;
        });
        true
    }

    /// Downloads a range into its slot, and wakes the readers that wait for `download`.
    async fn fill_slot(&self, request: RangeRequest, memory: Memory, download: &Download) {
        let RangeRequest { key, object, blocks, aborted, demand } = request;
        let read = self.objects.read_blocks(key.tp, object, &blocks).await;

        let now = self.now();
        let mut state = self.state.lock();
        let slot = state.slots.get_mut(&key).filter(|slot| slot.generation == object.generation);
        match (read, slot) {
            // The tier has begun again, and a reader has dropped the slot.
            (_, None) => {}
            (Ok(bytes), Some(slot)) => {
                let blocks = blocks.iter().map(|block| block.end).zip(bytes).collect();
                slot.content = Content::Ready(Arc::new(Downloaded { blocks, aborted, memory }));
                slot.used_at = now;
            }
            (Err(cause), Some(_)) => {
                state.slots.remove(&key);
                // Without its pace, the reader counts as slow and tries single blocks. So it still
                // gets the blocks before a damaged one.
                state.paces.remove(&(key.tp, key.first));
                let is_final = blocks.len() == 1 || cause.kind != CauseKind::DamagedObject;
                if !demand.is_ahead && is_final {
                    let failure = Failure { offsets: key.first..key.end, cause, at: now };
                    state.failures.insert(key.tp, failure);
                }
            }
        }
        download.end();
    }

    fn semaphore(&self, pool: Pool) -> &Arc<Semaphore> {
        match pool {
            Pool::All => &self.memory,
            Pool::SlowReaders => &self.slow_memory,
        }
    }

    /// Reserves the memory of a range that is read ahead, without a wait.
    fn try_reserve(&self, state: &mut CacheState, bytes: usize, demand: Demand) -> Option<Memory> {
        let slow = if demand.is_slow {
            Some(self.try_acquire(state, Pool::SlowReaders, bytes)?)
        } else {
            None
        };
        Some(Memory { all: self.try_acquire(state, Pool::All, bytes)?, slow })
    }

    fn try_acquire(
        &self,
        state: &mut CacheState,
        pool: Pool,
        bytes: usize,
    ) -> Option<OwnedSemaphorePermit> {
        // A part of the memory remains for the ranges that readers wait for.
        let spare_bytes = self.bytes_max / 8;
        let has_room = self.evict(state, pool, bytes + spare_bytes);
        let permits = u32::try_from(bytes).unwrap_or(u32::MAX);
        let memory = Arc::clone(self.semaphore(pool)).try_acquire_many_owned(permits).ok()?;
        has_room.then_some(memory)
    }

    /// Waits for the memory of a range that a reader has requested.
    async fn reserve(&self, bytes: usize, demand: Demand) -> Memory {
        let slow =
            if demand.is_slow { Some(self.acquire(Pool::SlowReaders, bytes).await) } else { None };
        Memory { all: self.acquire(Pool::All, bytes).await, slow }
    }

    async fn acquire(&self, pool: Pool, bytes: usize) -> OwnedSemaphorePermit {
        debug_assert!(bytes <= slow_share(self.bytes_max), "a range must fit into each pool");

        let permits = u32::try_from(bytes).unwrap_or(u32::MAX);
        // The future outlives the timeouts, so that it keeps its place in the queue.
        let mut acquired =
            std::pin::pin!(Arc::clone(self.semaphore(pool)).acquire_many_owned(permits));
        loop {
            match tokio::time::timeout(EVICTION_INTERVAL, &mut acquired).await {
                Ok(Ok(memory)) => return memory,
                // The semaphore is never closed.
                Ok(Err(_)) => std::future::pending().await,
                Err(_) => _ = self.evict(&mut self.state.lock(), pool, permits as usize),
            }
        }
    }

    /// Drops consumed and old ranges, the least recently used first, until `bytes` are free.
    /// Returns whether they are.
    fn evict(&self, state: &mut CacheState, pool: Pool, bytes: usize) -> bool {
        let now = self.now();
        while self.semaphore(pool).available_permits() < bytes {
            let spare = state.slots.iter().filter(|(_, slot)| slot.is_evictable(pool, now));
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
        state.failures.retain(|_, failure| now.since(failure.at) < UNREAD_TIME);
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
            // Several clients stop at a response without records, so empty batches are returned
            // only if none follows.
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
        for (_, batch) in &taken {
            copied.extend_from_slice(batch);
        }
        let first_offset = taken.first().map_or(from, |(header, _)| header.base_offset);
        let next_offset = taken.last().map_or(from, |(header, _)| header.next_offset());

        let overlapping = self
            .aborted
            .iter()
            .filter(|abort| bytes > 0 && abort.first < next_offset.0 && abort.last >= from.0);
        let aborted = overlapping.map(|abort| AbortedTransaction {
            producer_id: ProducerId(abort.producer_id),
            first_offset: Offset(abort.first),
            last_offset: Offset(abort.last),
            last_stable_offset: Offset::UNKNOWN,
        });
        let chunks = if bytes > 0 { vec![copied.freeze()] } else { Vec::new() };
        FetchedBatches { chunks, bytes, first_offset, next_offset, aborted: aborted.collect() }
    }
}
