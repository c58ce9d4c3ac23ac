//! Append of dead letters at the leader of their partition, as with `acks=all`.

use std::time::Duration;

use bytes::BytesMut;
use chronik_log::AppendOrigin;
use chronik_peer::Message;
use chronik_protocol::validate::{BatchRules, validate_batch};
use chronik_types::{ErrorCode, TopicId, TopicPartition};

use crate::Core;
use crate::control::{self, kind};
use crate::error::RequestError;

/// The wait for append capacity and replication. The sender waits twice as long.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Writes a batch to a partition on any broker.
///
/// # Errors
/// If the batch is not replicated; it may have been appended.
pub(super) async fn send(
    core: &Core,
    tp: TopicPartition,
    batch: BytesMut,
) -> Result<(), ErrorCode> {
    let leader = core.committed.borrow().image.partition(tp).map(|state| state.leader);
    let leader = leader.filter(|leader| leader.0 >= 0).ok_or(ErrorCode::LeaderNotAvailable)?;
    if leader == core.options.node_id {
        return append(core, tp, batch).await;
    }
    let request = (kind::APPEND_DEAD_LETTERS, &(tp.topic_id, tp.partition));
    let deadline = core.after(2 * TIMEOUT);
    let response = core.call(leader, request, Some(batch.freeze()), deadline);
    let response = response.await.map_err(|_| ErrorCode::NetworkException)?;
    control::decode_response(kind::APPENDED, &response)
        .unwrap_or(Err(ErrorCode::UnknownServerError))
}

/// Handles the batch of another node; `None` if the message is malformed.
pub(crate) async fn handle(core: &Core, message: &Message) -> Option<Message> {
    let (topic_id, partition): (TopicId, i32) =
        control::decode_request(kind::APPEND_DEAD_LETTERS, message).ok()?;
    let [batch] = message.payload.as_slice() else { return None };
    let appended =
        append(core, TopicPartition { topic_id, partition }, batch.as_ref().into()).await;
    Some(control::encode(kind::APPENDED, &appended, message.version))
}

async fn append(core: &Core, tp: TopicPartition, batch: BytesMut) -> Result<(), ErrorCode> {
    if !core.is_registered(&core.committed.borrow().image) {
        // On a new disk, the batch would be the first one of a log that differs from all others.
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    let partition = core.partitions.by_id(tp).map_err(|error| error.code)?;
    let settings = partition.settings();
    if settings.internal || settings.config.schema_registry_managed {
        return Err(ErrorCode::InvalidTopicException);
    }
    if partition.is_under_min_isr() {
        return Err(ErrorCode::NotEnoughReplicas);
    }
    // The time of the letters is that of another node, whose clock can differ.
    let rules = settings.rules(core.env.clock.wall(), i16::MAX);
    let rules = BatchRules { before_max_ms: i64::MAX, after_max_ms: i64::MAX, ..rules };
    // The topic can require compression.
    let valid = chronik_env::blocking(move || validate_batch(batch, &rules)).await;
    let valid = valid.map_err(|invalid| invalid.error)?;
    let (bytes, records) = (valid.batch.len(), valid.header.record_count.unsigned_abs());
    let deadline = core.after(TIMEOUT);
    let permit = core.admit_client(bytes, deadline).await;
    let mut permit = permit.map_err(|error| RequestError::from(error).code)?;
    let appended = partition.append(&mut permit, valid, AppendOrigin::Client);
    let end = appended.map_err(|error| error.code)?.last_offset.next();
    drop(permit);
    core.metrics.traffic.produced(&partition, bytes as u64, records.into());
    core.until_replicated(&partition, end, deadline).await
}
