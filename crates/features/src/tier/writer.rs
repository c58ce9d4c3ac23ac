//! The new objects of one pointer: their memory, their concurrent uploads, and the check that the store has them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;
use chronik_metadata::record::{TierObject, TierPointer};
use chronik_tier::{Aborted, ObjectBuilder, OpenTransaction, Trailer, names};
use chronik_types::TopicPartition;
use futures_util::future::join_all;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::{JoinError, JoinSet};

use crate::mutations;
use crate::tier::Tier;

/// Limit of the objects that one pointer adds to a tier. A backup is consistent only as a whole, and has none.
pub(super) const OBJECTS_PER_POINTER: usize = 16;

/// The number of an object among those of a writer, and the reason why it is not stored.
type Failure = (usize, String);

/// The content of an object, with its memory.
pub(super) struct Content {
    pub builder: ObjectBuilder,
    pub aborted: Vec<Aborted>,
    pub memory: Option<OwnedSemaphorePermit>,
}

/// See the module.
pub(super) struct Writer<'t> {
    tier: &'t Tier,
    tp: TopicPartition,
    named: TierObject,
    objects: Vec<TierObject>,
    puts: JoinSet<Result<(), Failure>>,
    failure: Option<Failure>,
    /// The size of the objects whose upload has ended.
    pub stored_bytes: Arc<AtomicU64>,
}

impl<'t> Writer<'t> {
    /// A writer for the generation after `pointer`.
    pub fn new(tier: &'t Tier, pointer: &TierPointer) -> Self {
        let named = TierObject {
            cluster_id: tier.core.cluster_id.into(),
            generation: pointer.generation + 1,
            catalog: tier
                .core
                .committed
                .borrow()
                .image
                .catalogs()
                .next_back()
                .map_or(0, |catalog| catalog.number),
            ..TierObject::default()
        };
        Self {
            tier,
            tp: pointer.tp(),
            named,
            objects: Vec::new(),
            puts: JoinSet::new(),
            failure: None,
            stored_bytes: Arc::default(),
        }
    }

    pub fn count(&self) -> usize {
        self.objects.len()
    }

    /// Waits for the memory of an object with about this many bytes.
    pub async fn reserve(tier: &Tier, bytes: u64) -> Option<OwnedSemaphorePermit> {
        let sizes = tier.sizes;
        let bytes = bytes.clamp(sizes.block_bytes as u64 / 16, sizes.object_bytes as u64);
        Arc::clone(&tier.upload_memory)
            .acquire_many_owned(u32::try_from(bytes).unwrap_or(u32::MAX))
            .await
            .ok()
    }

    fn note(&mut self, ended: Result<Result<(), Failure>, JoinError>) {
        let new = ended.unwrap_or_else(|error| Err((0, error.to_string()))).err();
        self.failure = self.failure.take().into_iter().chain(new).min();
    }

    pub fn has_failed(&mut self) -> bool {
        while let Some(ended) = self.puts.try_join_next() {
            self.note(ended);
        }
        self.failure.is_some()
    }

    /// Begins the upload of an object. See [`ObjectBuilder::finish`].
    pub fn put(
        &mut self,
        content: Content,
        earlier: Vec<TierObject>,
        open: Option<Vec<OpenTransaction>>,
    ) -> (TierObject, Trailer) {
        let Content { builder, aborted, memory } = content;
        let named = TierObject { random: self.tier.core.env.rng.u64(), ..self.named };
        let (object, trailer, chunks) = builder.finish(named, aborted, earlier, open);
        let store = Arc::clone(&self.tier.store);
        let name = names::object(self.tp, &object);
        let number = self.count();
        let stored_bytes = Arc::clone(&self.stored_bytes);
        self.puts.spawn(async move {
            let _memory = memory;
            store.put_records(&name, chunks).await.map_err(|cause| (number, cause.text))?;
            stored_bytes.fetch_add(object.bytes, Relaxed);
            Ok(())
        });
        self.objects.push(object);
        (object, trailer)
    }

    /// Waits for the uploads, and reads their trailers.
    ///
    /// # Errors
    /// The first object that is not stored. Those before it are.
    pub async fn finish(mut self) -> Result<(), Failure> {
        if mutations::commit_pointer_before_upload() {
            return Ok(());
        }
        while let Some(ended) = self.puts.join_next().await {
            self.note(ended);
        }
        let store = &self.tier.store;
        let stored = self.failure.as_ref().map_or(self.count(), |(number, _)| *number);
        if stored > 0 && !mutations::trust_any_store() {
            // In this order, an object in an empty mount point fails one of the two, whenever the store returns.
            store.confirm().await.map_err(|cause| (0, cause.text))?;
            let read = async |object: TierObject| {
                let check = move |bytes: Bytes| {
                    Trailer::read(&object, &bytes).map(drop).map_err(|damage| damage.to_string())
                };
                store
                    .get_checked(
                        &names::object(self.tp, &object),
                        Some(Trailer::span(&object)),
                        check,
                    )
                    .await
            };
            let reads: Vec<_> = self.objects.iter().take(stored).copied().map(read).collect();
            for (number, read) in join_all(reads).await.into_iter().enumerate() {
                read.map_err(|cause| (number, cause.text))?;
            }
        }
        self.failure.map_or(Ok(()), Err)
    }
}
