//! Internal logs: appends JSON records to the topics in which the cluster writes about itself.
//!
//! ```text
//! batch ─► a partition that this node leads
//!      └─► the leader of the first partition, if this node leads none
//! ```
//!
//! **Invariant:** these topics do not use the append capacity that is reserved for coordinators.

use std::time::Duration;

use bytes::Bytes;
use chronik_log::AppendOrigin;
use chronik_protocol::batch::BatchBuilder;
use chronik_types::internal_topics::{AUDIT, is_internal_log};
use chronik_types::{ErrorCode, Timestamp};
use serde::Serialize;

use crate::Core;
use crate::control::kind;
use crate::controller::auto_create;
use crate::leader_append::{Confirmation, LeaderAppend, Target};

/// The content of the message is the topic.
pub const APPEND: LeaderAppend<String> = LeaderAppend {
    kind: kind::APPEND,
    timeout: Duration::from_secs(5),
    // An audit record had better exist twice than not at all. Events must not wait for a failed follower.
    confirmation: |topic| match topic == AUDIT {
        true => Confirmation::ReplicatedInTurn,
        false => Confirmation::Appended,
    },
    target: led_partition,
};

/// A batch of records: their time, key and value.
pub fn batch<V: Serialize>(
    lines: impl IntoIterator<Item = (Timestamp, Option<String>, V)>,
) -> Result<Bytes, ErrorCode> {
    let mut builder = BatchBuilder::new();
    for (at, key, value) in lines {
        let value = serde_json::to_vec(&value).map_err(|_| ErrorCode::UnknownServerError)?;
        let appended = builder.append(at, key.as_deref().map(str::as_bytes), Some(&value), &[]);
        appended.map_err(|_| ErrorCode::MessageTooLarge)?;
    }
    Ok(builder.build().map_err(|_| ErrorCode::MessageTooLarge)?.freeze())
}

/// Appends a batch to an internal log, which is created if it does not exist.
///
/// # Errors
/// If the batch was not appended, or the leader on another node did not respond.
pub async fn append(core: &Core, topic: &str, batch: Bytes) -> Result<(), ErrorCode> {
    if !core.exists(topic, 0) {
        auto_create::create_internal_topic(core, topic).await;
    }

    let topic = topic.to_owned();
    let image = core.image();
    let first =
        image.topic_named(&topic).ok_or(ErrorCode::UnknownTopicOrPartition)?.partitions.get(0);
    let leads_any = core.is_registered(&image) && led_partition(core, &topic).is_ok();
    let leader =
        if leads_any { Some(core.options.node_id) } else { first.map(|state| state.leader) };
    APPEND.send(core, leader, &topic, batch).await
}

/// The first partition that this node leads.
#[allow(clippy::ptr_arg, reason = "only a String can be decoded")]
fn led_partition(core: &Core, name: &String) -> Target {
    let image = core.image();
    if !is_internal_log(name) {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    let topic = image.topic_named(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let led =
        topic.partitions.iter().find_map(|(index, _)| core.partitions.by_name(name, index).ok());
    Ok((led.ok_or(ErrorCode::NotLeaderOrFollower)?, AppendOrigin::Client))
}
