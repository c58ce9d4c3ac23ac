//! Reader: replays `_schemas` into the image of this node, through a long poll at the leader.
//!
//! It starts again from the first record if the image could differ from that of a node that starts now: after a new
//! topic ID, a diverging log, a new log start offset, or the removal of a tombstone that it has not read.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_protocol::batch::{self, BatchError};
use chronik_registry::SchemaImage;
use chronik_types::{Backoff, ErrorCode, Offset, TopicId};

use super::messages::{LogPrefix, OTHER_RECORDS, SchemaBatches, Source};
use crate::registry::Registry;

/// The maximum size of one read.
const READ_BYTES: u32 = 1 << 20;
/// The maximum decompressed size of a batch: the highest value of `memory.decompressed.batch.max.bytes`.
const DECOMPRESSED_BYTES_MAX: usize = i32::MAX as usize;
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(500));

/// An image with its place in the log.
pub struct Replayed {
    pub image: SchemaImage,
    /// The records of the image.
    pub prefix: LogPrefix,
    /// The last response of a leader.
    pub leader: Option<SchemaBatches>,
    /// Whether the reader has reached the end of the log since it started. Before, the image can lack anything.
    pub is_loaded: bool,
}

impl Replayed {
    /// The state before the first record. A topic ID of zero stands for no topic.
    pub fn new(topic_id: TopicId) -> Self {
        let image = SchemaImage::default();
        let prefix = LogPrefix::empty(topic_id);
        Self { image, prefix, leader: None, is_loaded: topic_id.is_zero() }
    }

    /// Whether this image and the batches of a response give the same image as a replay of the whole log.
    fn is_continued_by(&self, next: &SchemaBatches) -> bool {
        let Some(last) = self.leader else { return true };
        if self.prefix.end <= Offset::ZERO {
            return true;
        }

        // Each replica removes tombstones at its own time, and has removed their values long before.
        let is_same_log =
            (last.leader_epoch, last.purged_end) == (next.leader_epoch, next.purged_end);
        last.log_start == next.log_start && (is_same_log || next.purged_end <= self.prefix.end)
    }
}

/// Reads the topic until the node stops.
pub(crate) async fn run(registry: Arc<Registry>) {
    let mut committed = registry.core.committed.clone();
    loop {
        let source = Source::of(&committed.borrow_and_update().image);
        let changed =
            async { committed.wait_for(|now| Source::of(&now.image) != source).await.is_ok() };
        tokio::select! {
            biased;
            is_running = changed => if !is_running { return },
            () = follow(&registry, source) => {}
        }
    }
}

/// Reads from one leader. Never completes.
async fn follow(registry: &Registry, source: Option<Source>) {
    let topic_id = source.map(|source| source.topic_id).unwrap_or_default();
    if registry.replayed().prefix.topic_id != topic_id {
        registry.replayed.send_replace(Arc::new(Replayed::new(topic_id)));
    }
    *registry.failure.lock() = None;
    let Some(source) = source.filter(|source| source.leader.is_some()) else {
        return std::future::pending().await;
    };

    let mut backoff = BACKOFF;
    loop {
        match read(registry, source, &registry.replayed()).await {
            Ok(next) => {
                registry.replayed.send_replace(Arc::new(next));
                *registry.failure.lock() = None;
                backoff.reset();
            }
            Err(error) => {
                tracing::debug!(%error, "failed to read the topic of the schema registry");
                let since = registry.failure().map(|(since, _)| since);
                let since = since.unwrap_or_else(|| registry.core.now());
                *registry.failure.lock() = Some((since, error));
                tokio::time::sleep(backoff.step()).await;
            }
        }
    }
}

/// The state after one more read.
async fn read(registry: &Registry, source: Source, last: &Replayed) -> Result<Replayed, ErrorCode> {
    // Requests wait until a new leader has confirmed the image.
    let waits = last.leader.is_some_and(|leader| leader.leader_epoch >= source.leader_epoch);
    let (leader, batches) = match source.read(registry, last.prefix, READ_BYTES, waits).await {
        Ok((leader, batches)) if last.is_continued_by(&leader) => (leader, batches),
        Err(error) if error != OTHER_RECORDS || last.leader.is_none() => return Err(error),
        _ => {
            tracing::info!("the topic of the schema registry has lost records; reading it again");
            return Ok(Replayed::new(source.topic_id));
        }
    };

    let mut image = last.image.clone();
    if !batches.is_empty() {
        let bytes = batches.len();
        let from = last.prefix.end;
        let work = move |limit| replay(image.clone(), &batches, from, limit);
        let is_over_limit =
            |result: &Result<_, _>| result.as_ref().is_err_and(BatchError::is_over_limit);
        let budget = &registry.core.options.decompression;
        let replayed = budget.run(bytes, DECOMPRESSED_BYTES_MAX, work, is_over_limit).await;
        // A batch is never skipped: its IDs would be assigned again.
        image = replayed.map_err(|_| ErrorCode::CorruptMessage)?;
    }

    let is_loaded = last.is_loaded || (leader.is_current && leader.read.end >= leader.stable_end);
    Ok(Replayed { image, prefix: leader.read, leader: Some(leader), is_loaded })
}

fn replay(
    mut image: SchemaImage,
    batches: &Bytes,
    from: Offset,
    decompressed_bytes_max: usize,
) -> Result<SchemaImage, BatchError> {
    for batch in batch::batches(batches) {
        let (_, bytes) = batch?;
        batch::verify_crc(bytes)?;
        for record in &batch::records(bytes, decompressed_bytes_max)? {
            let record = record?;
            if record.offset >= from {
                image.replay(record.timestamp.0, record.key, record.value);
            }
        }
    }
    Ok(image)
}
