//! The request of a damaged replica to another one, and its response.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_log::{IntactBatches, ReadLimit, SourceVersion};
use chronik_metadata::record::TierKind;
use chronik_peer::Message;
use chronik_protocol::batch::batches;
use chronik_types::{BrokerId, ErrorCode, Offset, TopicId, TopicPartition};

use crate::Broker;
use crate::control::{self, kind};

/// The limit for the batches of a response, which shares its connection with heartbeats.
pub(super) const READ_BYTES_MAX: u64 = 1 << 20;

/// Stands for the tier of a partition, which is one more replica.
pub(super) const TIER: BrokerId = BrokerId::NONE;

pub(super) fn name_of(replica: BrokerId) -> String {
    if replica == TIER { "the object store".to_owned() } else { format!("node {replica}") }
}

/// A request for the first intact batches from `from` to `end`.
#[derive(Clone, Debug)]
pub(crate) struct ReadIntact {
    pub topic_id: TopicId,
    pub partition: i32,
    pub from: Offset,
    pub end: Offset,
    pub max_bytes: u64,
}

/// The response. The batches are its payload.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReplicaState {
    /// See [`SourceVersion`].
    pub purged_end: Offset,
    pub generation: u64,
    /// The replica has requested records above its high watermark.
    pub has_uncommitted: bool,
    /// The replica has damage, or checks for it.
    pub is_suspect: bool,
}

/// Handles [`kind::READ_INTACT`].
pub(crate) async fn handle(broker: &Broker, message: &Message) -> Option<Message> {
    let request = control::decode_request(kind::READ_INTACT, message).ok()?;
    let (state, chunks) = match read_own(broker, request).await {
        Ok((state, copy)) => (Ok(state), copy.chunks),
        Err(code) => (Err(code), Vec::new()),
    };
    Some(control::encode(kind::INTACT, &state, message.version).with_payload(chunks))
}

async fn read_own(
    broker: &Broker,
    request: ReadIntact,
) -> Result<(ReplicaState, IntactBatches), ErrorCode> {
    let ReadIntact { topic_id, partition, from, end, max_bytes } = request;
    let tp = TopicPartition { topic_id, partition };
    if !broker.storage.is_written(tp) {
        return Ok(Default::default());
    }
    let log = Arc::clone(&broker.partitions.replica_by_id(tp).map_err(|error| error.code)?.log);
    let own = log.offsets();
    let max_bytes = max_bytes.clamp(1, READ_BYTES_MAX) as usize;
    let copy = broker.reader.run(move || log.read_intact(from..end, max_bytes)).await;
    let copy = copy.map_err(|_| ErrorCode::KafkaStorageError)?;
    let state = ReplicaState {
        purged_end: copy.version.purged_end,
        generation: copy.version.generation,
        has_uncommitted: from.max(own.high_watermark) < end.min(own.end),
        is_suspect: broker.repairs.with_log(tp, |_| ()).is_some(),
    };
    Ok((state, copy))
}

/// `None` if the store fails. A damaged object has no copy.
async fn read_tier(
    broker: &Broker,
    tp: TopicPartition,
    offsets: &Range<Offset>,
    max_bytes: u64,
) -> Option<IntactBatches> {
    let pointer = broker
        .committed
        .borrow()
        .image
        .pointer(tp)
        .filter(|pointer| pointer.kind() == TierKind::Tiered)
        .cloned();
    let from = offsets.start.max(Offset(pointer.as_ref().map_or(0, |pointer| pointer.log_start)));
    let Some(pointer) = pointer.filter(|pointer| from.0 < pointer.end.min(offsets.end.0)) else {
        return Some(IntactBatches::default());
    };
    let limit =
        ReadLimit { max_bytes: max_bytes as usize, end: Offset(pointer.end), at_least_one: true };
    let chunks = match broker.tier.cache.read_waiting(&pointer, from, limit).await {
        Ok(read) => read.chunks,
        Err(cause) if cause.kind == chronik_tier::CauseKind::DamagedObject => Vec::new(),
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

/// Reads from the replica on `node`. `None` if it does not respond, or cannot open its log.
pub(super) async fn read(
    broker: &Broker,
    (node, tp): (BrokerId, TopicPartition),
    offsets: &Range<Offset>,
    max_bytes: u64,
    timeout: Duration,
) -> Option<(ReplicaState, IntactBatches)> {
    if node == TIER {
        let copy = tokio::time::timeout(timeout, read_tier(broker, tp, offsets, max_bytes))
            .await
            .ok()??;
        return Some((ReplicaState::default(), copy));
    }
    let TopicPartition { topic_id, partition } = tp;
    let request =
        ReadIntact { topic_id, partition, from: offsets.start, end: offsets.end, max_bytes };
    let deadline = broker.env.clock.monotonic().after(timeout);
    let reply = broker.call(node, (kind::READ_INTACT, &request), None, deadline);
    let reply = reply.await.ok()?;
    let state: Result<ReplicaState, ErrorCode> =
        control::decode_response(kind::INTACT, &reply).ok()?;
    let state = state.ok()?;
    let version = SourceVersion { purged_end: state.purged_end, generation: state.generation };
    let chunks = Some(reply.body()).into_iter().filter(|body| !body.is_empty()).collect();
    Some((state, IntactBatches { chunks, version }))
}
