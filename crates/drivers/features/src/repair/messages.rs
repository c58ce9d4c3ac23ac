//! The request of a damaged replica to another one, and its response.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_core::control::{self, kind};
use chronik_core::reader::remote;
use chronik_log::{IntactBatches, ReadLimit, SourceVersion};
use chronik_peer::Message;
use chronik_protocol::batch::batches;
use chronik_types::{BrokerId, ErrorCode, Offset, TopicId, TopicPartition};

use crate::repair::Repairs;

/// The limit for the batches of a response, which shares its connection with heartbeats.
pub(super) const READ_BYTES_MAX: u64 = 1 << 20;

/// Stands for the tier of a partition, which is one more replica.
pub(super) const TIER: BrokerId = BrokerId::NONE;

pub(super) fn name_of(replica: BrokerId) -> String {
    if replica == TIER { "the object store".to_owned() } else { format!("node {replica}") }
}

/// A request for the first intact batches from `from` to `end`.
#[derive(Clone, Debug)]
pub struct ReadIntact {
    pub topic_id: TopicId,
    pub partition: i32,
    pub from: Offset,
    pub end: Offset,
    pub max_bytes: u64,
}

/// The response. The batches are its payload.
#[derive(Clone, Debug, Default)]
pub struct ReplicaState {
    /// This field and `generation` are the [`SourceVersion`] of the batches.
    pub purged_end: Offset,
    pub generation: u64,
    /// Some of the requested records are above the high watermark of the replica, which can provide
    /// them later.
    pub has_uncommitted: bool,
    /// The replica has damage, or checks for it.
    pub is_suspect: bool,
}

/// Handles [`kind::READ_INTACT`].
pub(crate) async fn handle(repairs: &Repairs, message: &Message) -> Option<Message> {
    let request = control::decode_request(kind::READ_INTACT, message).ok()?;
    let (state, chunks) = match read_own(repairs, request).await {
        Ok((state, copy)) => (Ok(state), copy.chunks),
        Err(code) => (Err(code), Vec::new()),
    };
    Some(control::encode(kind::INTACT, &state, message.version).with_payload(chunks))
}

async fn read_own(
    repairs: &Repairs,
    request: ReadIntact,
) -> Result<(ReplicaState, IntactBatches), ErrorCode> {
    let ReadIntact { topic_id, partition, from, end, max_bytes } = request;
    let tp = TopicPartition { topic_id, partition };
    check_online(repairs, tp)?;
    if !repairs.core.storage.is_written(tp) {
        return Ok(Default::default());
    }

    let log =
        Arc::clone(&repairs.core.partitions.replica_by_id(tp).map_err(|error| error.code)?.log);
    let own = log.offsets();
    let max_bytes = max_bytes.clamp(1, READ_BYTES_MAX) as usize;
    let copy = repairs.core.reader.run(move || log.read_intact(from..end, max_bytes)).await;
    let copy = copy.map_err(|_| ErrorCode::KafkaStorageError)?;
    check_online(repairs, tp)?;

    let state = ReplicaState {
        purged_end: copy.version.purged_end,
        generation: copy.version.generation,
        has_uncommitted: from.max(own.high_watermark) < end.min(own.end),
        is_suspect: repairs.is_suspect(tp),
    };
    Ok((state, copy))
}

/// Fails while the disk is away. All its records then look damaged, although they can return with
/// it.
fn check_online(repairs: &Repairs, tp: TopicPartition) -> Result<(), ErrorCode> {
    if repairs.core.storage.is_offline(tp) || repairs.core.disk_health().is_stalled() {
        return Err(ErrorCode::KafkaStorageError);
    }
    Ok(())
}

/// Reads from the tier as from a replica. `None` if the store fails; no batches if the object is
/// damaged.
async fn read_tier(
    repairs: &Repairs,
    tp: TopicPartition,
    offsets: &Range<Offset>,
    max_bytes: u64,
) -> Option<IntactBatches> {
    let image = repairs.core.image();
    let older = image
        .topic(tp.topic_id)
        .and_then(|topic| repairs.core.partitions.mode_of(&image, topic, tp).older);
    let Some(older) = older else { return Some(IntactBatches::default()) };
    let stored = older.offsets().unwrap_or_default();
    let from = offsets.start.max(stored.start);
    if from >= stored.end.min(offsets.end) {
        return Some(IntactBatches::default());
    }

    let limit = ReadLimit { max_bytes: max_bytes as usize, end: stored.end, at_least_one: true };
    let chunks = match remote::wait_for(|| older.read(from, limit)).await {
        Ok(read) => read.chunks,
        Err(error) if error.is_damaged => Vec::new(),
        Err(_) => return None,
    };

    // A placeholder stands for records that the tier lacks, and that another replica can have.
    let all = chunks.iter().flat_map(|chunk| {
        batches(chunk).flatten().map(|(header, batch)| (header, chunk.slice_ref(batch)))
    });
    let wanted =
        all.take_while(|(header, _)| !header.is_placeholder() && header.base_offset < offsets.end);
    Some(IntactBatches {
        chunks: wanted.map(|(_, batch)| batch).collect(),
        ..IntactBatches::default()
    })
}

/// Reads from the replica on `node`. `None` if it does not respond, or its log is offline or cannot
/// be opened.
pub(super) async fn read(
    repairs: &Repairs,
    node: BrokerId,
    tp: TopicPartition,
    offsets: &Range<Offset>,
    max_bytes: u64,
    timeout: Duration,
) -> Option<(ReplicaState, IntactBatches)> {
    if node == TIER {
        let copy = tokio::time::timeout(timeout, read_tier(repairs, tp, offsets, max_bytes))
            .await
            .ok()??;
        return Some((ReplicaState::default(), copy));
    }

    let TopicPartition { topic_id, partition } = tp;
    let request =
        ReadIntact { topic_id, partition, from: offsets.start, end: offsets.end, max_bytes };
    let deadline = repairs.core.after(timeout);
    let reply = repairs.core.call(node, (kind::READ_INTACT, &request), None, deadline);
    let reply = reply.await.ok()?;

    let state: Result<ReplicaState, ErrorCode> =
        control::decode_response(kind::INTACT, &reply).ok()?;
    let state = state.ok()?;
    let version = SourceVersion { purged_end: state.purged_end, generation: state.generation };
    let body = reply.body();
    let chunks = if body.is_empty() { Vec::new() } else { vec![body] };
    Some((state, IntactBatches { chunks, version }))
}

chronik_core::messages! {
    struct ReadIntact { 1 = topic_id, 2 = partition, 3 = from, 4 = end, 5 = max_bytes }
    struct ReplicaState { 1 = purged_end, 2 = generation, 3 = has_uncommitted, 4 = is_suspect }
}
