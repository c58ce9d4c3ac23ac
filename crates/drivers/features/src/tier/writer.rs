//! The new objects of one pointer: their memory, their concurrent uploads, and the check that the store has them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;
use chronik_metadata::record::{TierObject, TierPointer};
use chronik_tier::{Aborted, Cause, ObjectBuilder, OpenTransaction, Trailer, names};
use chronik_types::TopicPartition;
use futures_util::future::join_all;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::{JoinError, JoinSet};

use super::error::RoundError;
use crate::mutations;
use crate::tier::Tier;

/// Limit of the objects that one pointer adds to a tier. A backup is consistent only as a whole,
/// and has none.
pub(super) const OBJECTS_PER_POINTER: usize = 16;

/// An object that is not stored. The failure of an earlier object is the smaller one.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PutFailure {
    /// The position of the object among those of its writer; 0 if no object can be trusted.
    pub index: usize,
    reason: String,
}

impl PutFailure {
    fn new(index: usize, cause: Cause) -> Self {
        Self { index, reason: cause.text }
    }
}

impl From<PutFailure> for RoundError {
    fn from(failure: PutFailure) -> Self {
        Self::NotStored(failure.reason)
    }
}

/// The content of an object, with its memory.
pub(super) struct Content {
    pub builder: ObjectBuilder,
    pub aborted: Vec<Aborted>,
    pub memory: Option<OwnedSemaphorePermit>,
}

/// Uploads the objects of one generation concurrently. Dropping it cancels the running uploads.
pub(super) struct Writer<'t> {
    tier: &'t Tier,
    tp: TopicPartition,
    /// The parts of the name that all its objects share.
    named: TierObject,
    objects: Vec<TierObject>,
    puts: JoinSet<Result<(), PutFailure>>,
    /// The earliest object whose upload has failed.
    failure: Option<PutFailure>,
    /// The size of the objects whose upload has ended.
    pub stored_bytes: Arc<AtomicU64>,
}

impl<'t> Writer<'t> {
    /// A writer for the generation after `pointer`.
    pub fn new(tier: &'t Tier, pointer: &TierPointer) -> Self {
        let newest_catalog = tier.core.committed.borrow().image.catalogs().next_back().copied();
        let named = TierObject {
            cluster_id: tier.core.cluster_id.into(),
            generation: pointer.generation + 1,
            catalog: newest_catalog.map_or(0, |catalog| catalog.number),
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

    fn record_result(&mut self, ended: Result<Result<(), PutFailure>, JoinError>) {
        let failure = match ended {
            Ok(Ok(())) => return,
            Ok(Err(failure)) => failure,
            // It is unknown which object the task had.
            Err(error) => PutFailure { index: 0, reason: error.to_string() },
        };
        if self.failure.as_ref().is_none_or(|earliest| failure < *earliest) {
            self.failure = Some(failure);
        }
    }

    pub fn has_failed(&mut self) -> bool {
        while let Some(ended) = self.puts.try_join_next() {
            self.record_result(ended);
        }
        self.failure.is_some()
    }

    /// Begins the upload of an object. Its trailer lists the `earlier` objects. `open` has the
    /// transactions that are open before it.
    pub fn put(
        &mut self,
        content: Content,
        earlier: Vec<TierObject>,
        open: Vec<OpenTransaction>,
    ) -> (TierObject, Trailer) {
        let Content { builder, aborted, memory } = content;
        let named = TierObject { random: self.tier.core.env.rng.u64(), ..self.named };
        let (object, trailer, chunks) = builder.finish(named, aborted, earlier, open);

        let store = Arc::clone(&self.tier.store);
        let name = names::object(self.tp, &object);
        let index = self.count();
        let stored_bytes = Arc::clone(&self.stored_bytes);
        self.puts.spawn(async move {
            let _memory = memory;
            store
                .put_records(&name, chunks)
                .await
                .map_err(|cause| PutFailure::new(index, cause))?;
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
    pub async fn finish(mut self) -> Result<(), PutFailure> {
        if mutations::commit_pointer_before_upload() {
            return Ok(());
        }
        while let Some(ended) = self.puts.join_next().await {
            self.record_result(ended);
        }

        let stored = self.failure.as_ref().map_or(self.count(), |failure| failure.index);
        if stored > 0 && !mutations::trust_any_store() {
            // An object can have gone to an empty mount point. If the store is still away, the
            // confirmation fails. If it has returned, the read of the object fails.
            self.tier.store.confirm().await.map_err(|cause| PutFailure::new(0, cause))?;
            let objects = self.objects.iter().take(stored);
            let reads: Vec<_> =
                objects.map(|object| read_back(self.tier, self.tp, *object)).collect();
            for (index, read) in join_all(reads).await.into_iter().enumerate() {
                read.map_err(|cause| PutFailure::new(index, cause))?;
            }
        }
        self.failure.map_or(Ok(()), Err)
    }
}

/// Checks the trailer of a new object. A failure is not recorded as damage, because no tier has the
/// object yet.
async fn read_back(tier: &Tier, tp: TopicPartition, object: TierObject) -> Result<(), Cause> {
    let check = move |bytes: Bytes| {
        Trailer::read(&object, &bytes).map(drop).map_err(|damage| damage.to_string())
    };
    let name = names::object(tp, &object);
    tier.store.get_checked(&name, Some(Trailer::span(&object)), check).await
}
