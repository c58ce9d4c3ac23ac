//! Checked reads of objects, the cache of their trailers, and the objects that are known to be damaged.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TierObject;
use chronik_tier::{Block, Cause, CauseKind, Objects, Trailer, names};
use chronik_types::TopicPartition;
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::store::Store;

/// A partition, and the random part of a name.
type Key = (TopicPartition, u64);
/// The first read fills it, and concurrent ones wait for that.
type Cell = Arc<OnceCell<Arc<Trailer>>>;
/// Limit of the damaged parts that are remembered.
const DAMAGED_MAX: usize = 1_000;

#[derive(Default)]
struct Trailers {
    /// With the number of the last use, and the size.
    cells: BTreeMap<Key, (Cell, u64, usize)>,
    uses: u64,
    bytes: usize,
}

/// See the module.
pub(super) struct RemoteObjects {
    pub store: Arc<Store>,
    trailers: Mutex<Trailers>,
    trailer_bytes_max: usize,
    /// By object and position.
    damaged: Mutex<BTreeMap<(Key, u64), (TierObject, Cause)>>,
}

impl RemoteObjects {
    pub fn new(store: Arc<Store>, trailer_bytes_max: usize) -> Self {
        Self { store, trailers: Mutex::default(), trailer_bytes_max, damaged: Mutex::default() }
    }

    /// The place of a trailer in the cache. At the limit, the half that was used least recently is dropped.
    fn cell(&self, tp: TopicPartition, object: &TierObject) -> Cell {
        let Trailers { cells, uses, bytes } = &mut *self.trailers.lock();
        if *bytes > self.trailer_bytes_max {
            let mut times: Vec<u64> = cells.values().map(|(_, used, _)| *used).collect();
            let middle = times.len() / 2;
            let oldest = *times.select_nth_unstable(middle).1;
            cells.retain(|_, (_, used, _)| *used > oldest);
            *bytes = cells.values().map(|(_, _, size)| size).sum();
        }
        let (cell, used, _) = cells.entry((tp, object.random)).or_insert_with(|| {
            let size = 256 + 2 * object.trailer_bytes as usize;
            *bytes += size;
            (Arc::default(), 0, size)
        });
        *uses += 1;
        *used = *uses;
        Arc::clone(cell)
    }

    /// Adds the trailer of a new object, which the next upload needs.
    pub fn remember(&self, tp: TopicPartition, object: &TierObject, trailer: Arc<Trailer>) {
        let _ = self.cell(tp, object).set(trailer);
    }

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
        self.note(tp, object, object.trailer_position, read.map(Arc::new))
    }

    /// The bytes of each of these consecutive blocks.
    pub async fn read_blocks(
        &self,
        tp: TopicPartition,
        object: TierObject,
        blocks: &[Block],
    ) -> Result<Vec<Bytes>, Cause> {
        let (span, blocks) = (Block::span(blocks), blocks.to_vec());
        let check = move |bytes| Block::split(&blocks, bytes).map_err(|damage| damage.to_string());
        let read =
            self.store.get_checked(&names::object(tp, &object), Some(span.clone()), check).await;
        self.note(tp, object, span.start, read)
    }

    fn note<T>(
        &self,
        tp: TopicPartition,
        object: TierObject,
        position: u64,
        read: Result<T, Cause>,
    ) -> Result<T, Cause> {
        let (key, mut damaged) = (((tp, object.random), position), self.damaged.lock());
        match read {
            Err(cause) if cause.kind == CauseKind::DamagedObject => {
                let cause = cause
                    .kind
                    .because(format!("{} It ends before offset {}.", cause.text, object.end));
                if damaged.len() < DAMAGED_MAX
                    && damaged.insert(key, (object, cause.clone())).is_none()
                {
                    tracing::error!(%tp, "{}", cause.text);
                }
                Err(cause)
            }
            other => other.inspect(|_| drop(damaged.remove(&key))),
        }
    }

    /// The damage in the objects that still belong to a tier.
    pub fn damaged(&self, image: &MetadataImage) -> Vec<(TopicPartition, Cause)> {
        let mut damaged = self.damaged.lock();
        damaged.retain(|((tp, _), _), (object, _)| {
            image.pointer(*tp).is_some_and(|pointer| {
                object.end > pointer.log_start
                    && pointer.oldest.is_some_and(|oldest| oldest.generation <= object.generation)
            })
        });
        damaged.iter().map(|(((tp, _), _), (_, cause))| (*tp, cause.clone())).collect()
    }

    /// Reads the damaged parts again, because an operator can have put their objects back.
    pub async fn check_damaged(&self) {
        let known: Vec<_> = self
            .damaged
            .lock()
            .iter()
            .map(|(((tp, _), at), (object, _))| (*tp, *object, *at))
            .collect();
        for (tp, object, position) in known {
            let Ok(trailer) = self.read_trailer(tp, object).await else { continue };
            let blocks = trailer.ranges().find(|blocks| Block::span(blocks).start == position);
            if let Some(blocks) = blocks {
                let _ = self.read_blocks(tp, object, blocks).await;
            }
        }
    }

    /// Removes the next single object from `objects`. Objects and lists that are not `wanted` are skipped.
    pub async fn next(
        &self,
        tp: TopicPartition,
        objects: &mut Objects,
        wanted: impl Fn(&TierObject) -> bool,
    ) -> Result<Option<TierObject>, Cause> {
        while let Some(first) = objects.first() {
            if !wanted(&first) {
                objects.skip();
            } else if first.is_list {
                objects.expand(&*self.trailer(tp, first).await?);
            } else {
                objects.skip();
                return Ok(Some(first));
            }
        }
        Ok(None)
    }
}
