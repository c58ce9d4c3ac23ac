//! Reads of records from the tier, through one cache of downloaded ranges.
//!
//! ```text
//! miss ─► search (trailers) ─► wait for memory ─► download ─► open the latches ─► hit
//! ```
//!
//! **Invariants**
//! - A read never waits. A download outlives the request that has started it.
//! - Memory is reserved before a download, in the order of the requests. An unread range keeps it for [`UNREAD_TIME`].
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
use chronik_tier::{Aborted, Block, Cause, CauseKind, Objects, Trailer};
use chronik_types::{Monotonic, Offset, ProducerId, TopicPartition};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::objects::RemoteObjects;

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
    _memory: OwnedSemaphorePermit,
}

#[derive(Clone)]
enum Content {
    Loading(Arc<Download>),
    Ready(Arc<Downloaded>),
}

struct Slot {
    first: i64,
    /// That of its object. After a tier has begun again, its offsets can have other records.
    generation: u64,
    content: Content,
    used_at: Monotonic,
    is_consumed: bool,
}

#[derive(Default)]
struct State {
    /// By partition and end offset.
    slots: BTreeMap<(TopicPartition, i64), Slot>,
    /// By partition and requested offset.
    searches: BTreeMap<(TopicPartition, i64), Arc<Download>>,
    /// The last failure of each partition, until a read of its offsets reports it.
    failures: BTreeMap<TopicPartition, (Range<i64>, Cause, Monotonic)>,
}

/// See the module.
pub struct Cache {
    pub(super) objects: Arc<RemoteObjects>,
    memory: Arc<Semaphore>,
    bytes_max: usize,
    state: Mutex<State>,
}

impl Cache {
    pub(super) fn new(objects: Arc<RemoteObjects>, bytes_max: usize) -> Self {
        let bytes_max = bytes_max.clamp(1, Semaphore::MAX_PERMITS);
        Self {
            objects,
            memory: Arc::new(Semaphore::new(bytes_max)),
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
        let (tp, now, mut state) = (pointer.tp(), self.now(), self.state.lock());
        let after = (tp, from.0 + 1)..=(tp, i64::MAX);
        let began = pointer.oldest.map_or(0, |oldest| oldest.generation);
        while let Some((&key, _)) =
            state.slots.range(after.clone()).next().filter(|(_, slot)| slot.generation < began)
        {
            state.slots.remove(&key);
        }
        let Some((&(_, end), slot)) =
            state.slots.range_mut(after).next().filter(|(_, slot)| slot.first <= from.0)
        else {
            return self.search(&mut state, pointer, from.0).map(OlderRead::Pending);
        };
        (slot.used_at, slot.is_consumed) = (now, false);
        let range = match slot.content.clone() {
            Content::Loading(download) => return Ok(OlderRead::Pending(download)),
            Content::Ready(range) => range,
        };
        drop(state);
        let read = range.copy(from, limit);
        if read.next_offset.0 >= end {
            self.state.lock().slots.entry((tp, end)).and_modify(|slot| slot.is_consumed = true);
            tokio::spawn(Arc::clone(self).read_ahead(Arc::clone(pointer), end));
        }
        Ok(OlderRead::Ready(read))
    }

    /// Lets other downloads have the memory of the range with this offset, although it was not read to its end.
    pub(super) fn release(&self, tp: TopicPartition, offset: Offset) {
        let mut state = self.state.lock();
        if let Some((_, slot)) = state.slots.range_mut((tp, offset.0 + 1)..=(tp, i64::MAX)).next()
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
        let (this, pointer, download) = (Arc::clone(self), Arc::clone(pointer), Download::new());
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
            .next(tp, &mut Objects::new(pointer, from), |_| true)
            .await?
            .ok_or_else(missing)?;
        let trailer = self.objects.trailer(tp, object).await?;
        let blocks = trailer
            .ranges()
            .find(|blocks| offsets_of(blocks).contains(&from))
            .ok_or_else(missing)?;
        self.download(tp, object, &trailer, blocks, false);
        Ok(())
    }

    /// Downloads the ranges from `from` on while memory is free, and the trailers of one more object.
    async fn read_ahead(self: Arc<Self>, pointer: Arc<TierPointer>, from: i64) {
        let (tp, remote) = (pointer.tp(), &self.objects);
        let mut left = AHEAD_FULL_OBJECTS * remote.store.limits.sizes.object_bytes as u64;
        let (mut objects, mut trailers, mut bytes) =
            (Objects::new(&pointer, from), FuturesOrdered::new(), 0);
        while bytes < 2 * left
            && trailers.len() < AHEAD_OBJECTS
            && let Ok(Some(object)) = remote.next(tp, &mut objects, |_| true).await
        {
            bytes += object.bytes;
            trailers.push_back(async move { (object, remote.trailer(tp, object).await) });
        }

        while let Some((object, Ok(trailer))) = trailers.next().await {
            for blocks in trailer.ranges().filter(|blocks| offsets_of(blocks).end > from) {
                let span = Block::span(blocks);
                let has_started = left > 0 && self.download(tp, object, &trailer, blocks, true);
                left = if has_started { left.saturating_sub(span.end - span.start) } else { 0 };
            }
        }
    }

    /// Starts the download of a range unless the cache has it. Returns `false` if it `is_ahead` and memory is short.
    fn download(
        self: &Arc<Self>,
        tp: TopicPartition,
        object: TierObject,
        trailer: &Trailer,
        blocks: &[Block],
        is_ahead: bool,
    ) -> bool {
        let (offsets, span, mut state) =
            (offsets_of(blocks), Block::span(blocks), self.state.lock());
        let (key, generation) = ((tp, offsets.end), object.generation);
        if state.slots.get(&key).is_some_and(|slot| slot.generation >= generation) {
            return true;
        }
        let bytes =
            usize::try_from(span.end - span.start).unwrap_or(usize::MAX).min(self.bytes_max);
        let permits = u32::try_from(bytes).unwrap_or(u32::MAX);
        // A quarter of the memory remains for the ranges that readers wait for.
        let needed = if is_ahead { bytes + self.bytes_max / 4 } else { bytes };
        let is_free = self.evict(&mut state, needed);
        let memory =
            Arc::clone(&self.memory).try_acquire_many_owned(permits).ok().filter(|_| is_free);
        if is_ahead && (memory.is_none() || state.slots.len() >= ENTRIES_MAX / 2) {
            return false;
        }
        let download = Download::new();
        let content = Content::Loading(Arc::clone(&download));
        state.slots.insert(
            key,
            Slot {
                first: offsets.start,
                generation,
                content,
                used_at: self.now(),
                is_consumed: false,
            },
        );
        let overlaps = |one: &&Aborted| one.first < offsets.end && one.last >= offsets.start;
        let aborted = trailer.aborted.iter().filter(overlaps).copied().collect();
        let (this, blocks) = (Arc::clone(self), blocks.to_vec());
        tokio::spawn(async move {
            let memory = match memory {
                Some(memory) => memory,
                None => this.reserve(permits).await,
            };
            let read = this.objects.read_blocks(tp, object, &blocks).await;
            let (now, mut state) = (this.now(), this.state.lock());
            match (read, state.slots.get_mut(&key).filter(|slot| slot.generation == generation)) {
                (_, None) => {}
                (Ok(bytes), Some(slot)) => {
                    let blocks = blocks.iter().map(|block| block.end).zip(bytes).collect();
                    slot.content =
                        Content::Ready(Arc::new(Downloaded { blocks, aborted, _memory: memory }));
                    slot.used_at = now;
                }
                (Err(cause), Some(_)) => {
                    state.slots.remove(&key);
                    state.failures.insert(tp, (offsets, cause, now));
                }
            }
            download.end();
        });
        true
    }

    async fn reserve(&self, permits: u32) -> OwnedSemaphorePermit {
        let mut acquired = std::pin::pin!(Arc::clone(&self.memory).acquire_many_owned(permits));
        loop {
            match tokio::time::timeout(EVICTION_INTERVAL, &mut acquired).await {
                Ok(Ok(memory)) => return memory,
                // The semaphore is never closed.
                Ok(Err(_)) => std::future::pending().await,
                Err(_) => _ = self.evict(&mut self.state.lock(), permits as usize),
            }
        }
    }

    /// Drops consumed and old ranges, the least recently used first, until `bytes` are free. Returns whether they are.
    fn evict(&self, state: &mut State, bytes: usize) -> bool {
        let now = self.now();
        while self.memory.available_permits() < bytes {
            let spare = state.slots.iter().filter(|(_, slot)| {
                matches!(slot.content, Content::Ready(_))
                    && (slot.is_consumed || now.since(slot.used_at) >= UNREAD_TIME)
            });
            let Some((&key, _)) = spare.min_by_key(|(_, slot)| slot.used_at) else { return false };
            state.slots.remove(&key);
        }
        true
    }

    pub(super) fn drop_idle(&self) {
        let (now, mut state) = (self.now(), self.state.lock());
        state.slots.retain(|_, slot| {
            matches!(slot.content, Content::Loading(_)) || now.since(slot.used_at) < IDLE_TIME
        });
        state.failures.retain(|_, (_, _, at)| now.since(*at) < UNREAD_TIME);
    }
}

fn offsets_of(blocks: &[Block]) -> Range<i64> {
    blocks.first().map_or(0, |block| block.first)..blocks.last().map_or(0, |block| block.end)
}

impl Downloaded {
    /// Copies the batches, so that a slow client does not keep the whole range in memory.
    fn copy(&self, from: Offset, limit: ReadLimit) -> FetchedBatches {
        let blocks = self.blocks.iter().filter(|(end, _)| *end > from.0);
        let all = blocks.flat_map(|(_, bytes)| batches(bytes).flatten());
        let all = all.skip_while(|(header, _)| header.last_offset() < from);
        let (mut taken, mut bytes, mut has_records) = (Vec::new(), 0, false);
        for (header, batch) in all.take_while(|(header, _)| header.last_offset() < limit.end) {
            // Several clients stop at a response without records, so empty batches are returned only if none follows.
            if !has_records {
                (taken, bytes, has_records) = (Vec::new(), 0, header.record_count > 0);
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
