//! The depth of a queue.

use std::slice;

use axum::{Json, extract::Path};
use chronik_client::{GroupType, jobs::LedPartitions};
use chronik_security::acl::Operation;
use futures_util::future::try_join_all;
use serde::Serialize;
use utoipa::ToSchema;

use super::jobs::of_leader;
use crate::{
    error::{ApiError, Result, code},
    sessions::Session,
};

/// The records of a topic that a group has not finished.
#[derive(Default, Serialize, ToSchema)]
pub(super) struct QueueDepth {
    /// A worker can get them. Markers, and aborted or compacted records, count until a worker has passed them.
    waiting: i64,
    /// They are locked.
    in_flight: i64,
    /// They wait for the end of a delay.
    delayed: i64,
}

/// Counts the unfinished records of a queue.
#[utoipa::path(
    get, path = "/queues/{group}/topics/{topic}", operation_id = "getQueueDepth",
    responses((status = OK, body = QueueDepth))
)]
pub(super) async fn count(
    session: Session,
    Path((group, name)): Path<(String, String)>,
) -> Result<Json<QueueDepth>> {
    session.require_on_group(Operation::Describe, &group).await?;

    // The leaders would count all records for a consumer group, as they do for a new queue.
    let described = session.client.describe_groups(slice::from_ref(&group)).await?.pop();
    if described.is_some_and(|(_, found)| found.is_ok_and(|found| found.kind != GroupType::Share)) {
        let text = format!("Group {group} is not a queue; `chronik group describe` shows its lag.");
        return Err(ApiError::bad_request(text));
    }

    // A sum without one partition would let a program stop its workers too early.
    let topic = session.topic(&name).await?;
    if let Some(offline) = topic.partitions.iter().find(|partition| partition.leader.is_none()) {
        let text = format!("{name}-{} has no leader.", offline.index);
        return Err(ApiError::new(code::UNAVAILABLE, text));
    }

    let connections = session.queues.of_group(&session.client, &group.as_str().into());
    let leaders = LedPartitions::of(&topic);
    let mut requests = Vec::new();
    for led in &leaders {
        requests.push(connections.settling.count_jobs(&group, led));
    }

    let mut total = QueueDepth::default();
    for depth in try_join_all(requests).await.map_err(of_leader)? {
        total.waiting += depth.waiting;
        total.in_flight += depth.in_flight;
        total.delayed += depth.delayed;
    }
    Ok(Json(total))
}
