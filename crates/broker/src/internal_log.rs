//! Internal logs: appends JSON records to the topics in which the cluster writes about itself.
//!
//! ```text
//! batch ─► a partition that this node leads
//!      └─► the leader of the first partition, if this node leads none
//! ```
//!
//! **Invariant:** these topics do not use the append capacity that is reserved for coordinators.

use std::sync::Arc;
use std::time::Duration;

use chronik_log::AppendOrigin;
use chronik_peer::Message;
use chronik_protocol::batch::{BatchBuilder, BatchHeader};
use chronik_protocol::validate::ValidBatch;
use chronik_types::internal_topics::is_internal_log;
use chronik_types::{ErrorCode, Timestamp};
use serde::Serialize;

use crate::Core;
use crate::control::{self, kind};
use crate::controller::auto_create;
use crate::partition::Partition;

const TIMEOUT: Duration = Duration::from_secs(5);

/// A batch of records: their time, key and value.
pub(crate) fn batch<V: Serialize>(
    lines: impl IntoIterator<Item = (Timestamp, Option<String>, V)>,
) -> Result<ValidBatch, ErrorCode> {
    let mut builder = BatchBuilder::new();
    for (at, key, value) in lines {
        let value = serde_json::to_vec(&value).map_err(|_| ErrorCode::UnknownServerError)?;
        let appended = builder.append(at, key.as_deref().map(str::as_bytes), Some(&value), &[]);
        appended.map_err(|_| ErrorCode::MessageTooLarge)?;
    }
    valid(builder.build().map_err(|_| ErrorCode::MessageTooLarge)?)
}

fn valid(batch: bytes::BytesMut) -> Result<ValidBatch, ErrorCode> {
    let header = BatchHeader::of(&batch).map_err(|_| ErrorCode::CorruptMessage)?;
    let max_timestamp = Timestamp(header.max_timestamp);
    Ok(ValidBatch { batch, header, max_timestamp, offset_of_max_timestamp_delta: 0 })
}

/// Appends a batch to an internal log, which is created if it does not exist.
///
/// # Errors
/// If the batch was not appended, or the leader on another node did not respond.
pub(crate) async fn append(core: &Core, topic: &str, batch: ValidBatch) -> Result<(), ErrorCode> {
    let image = || core.image();
    if image().topic_named(topic).is_none() {
        auto_create::create_internal_topic(core, topic).await;
    }
    let image = image();
    let state = image.topic_named(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if let Some(partition) = led_partition(core, topic, state.partitions.len()) {
        return append_to(core, &partition, batch).await;
    }
    let leader = state.partitions.get(0).map(|partition| partition.leader);
    let leader = leader.filter(|leader| *leader != core.options.node_id);
    let leader = leader.ok_or(ErrorCode::LeaderNotAvailable)?;
    let (request, payload) = ((kind::APPEND, &topic.to_owned()), Some(batch.batch.freeze()));
    let deadline = core.after(TIMEOUT);
    let response = core.call(leader, request, payload, deadline);
    let response = response.await.map_err(|_| ErrorCode::NetworkException)?;
    control::decode_response(kind::APPENDED, &response)
        .unwrap_or(Err(ErrorCode::UnknownServerError))
}

/// Handles the batch of another node; `None` if the message is malformed.
pub(crate) async fn handle(core: &Core, message: &Message) -> Option<Message> {
    let topic: String = control::decode_request(kind::APPEND, message).ok()?;
    let [batch] = message.payload.as_slice() else { return None };
    let batch = valid(batch.as_ref().into()).ok()?;
    if !is_internal_log(&topic) {
        return None;
    }
    let appended = match led_partition(core, &topic, 1) {
        Some(partition) => append_to(core, &partition, batch).await,
        None => Err(ErrorCode::NotLeaderOrFollower),
    };
    Some(control::encode(kind::APPENDED, &appended, message.version))
}

/// One of the first `count` partitions that this node leads.
fn led_partition(core: &Core, topic: &str, count: usize) -> Option<Arc<Partition>> {
    if !core.is_registered(&core.committed.borrow().image) {
        // On a new disk, the batch would be the first one of a log that differs from all others.
        return None;
    }
    let count = i32::try_from(count).unwrap_or(i32::MAX);
    (0..count).find_map(|index| core.partitions.by_name(topic, index).ok())
}

async fn append_to(core: &Core, partition: &Partition, batch: ValidBatch) -> Result<(), ErrorCode> {
    let deadline = core.after(TIMEOUT);
    let permit = core.admit_client(batch.batch.len(), deadline).await;
    let mut permit = permit.map_err(|_| ErrorCode::RequestTimedOut)?;
    let appended = partition.append(&mut permit, batch, AppendOrigin::Client);
    appended.map(|_| ()).map_err(|error| error.code)
}
