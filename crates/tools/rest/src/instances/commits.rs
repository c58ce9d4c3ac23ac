//! Commits of an instance, by its client or automatic, and the offsets that its group has.

use std::{collections::HashMap, time::Duration};

use axum::{
    body::Body,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use chronik_client::{Committed, Generation, GroupOffsets, PartitionName};
use chronik_types::ErrorCode;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;
use utoipa::ToSchema;

use super::{
    instance::{Source, Turn},
    membership::Assignment,
    partitions::{NamedOffset, PartitionList},
    positions::committed_offsets,
};
use crate::{
    body::{self, V2},
    error::{ApiError, Result, code},
};

/// The time for which a commit outlasts a rebalance.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The name of the list selects the meaning of the offsets, because the wrong one would skip or repeat a record.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Commit {
    /// Confluent's: the last records that are done.
    offsets: Option<Vec<NamedOffset>>,
    /// Redpanda's: the next records.
    partitions: Option<Vec<NamedOffset>>,
}

#[derive(Serialize, ToSchema)]
struct OffsetList {
    offsets: Vec<NamedOffset>,
}

/// Commits offsets.
///
/// Without a body, it commits the positions after the delivered records. A body with `partitions` gets the status 204.
#[utoipa::path(
    post, path = "/consumers/{group}/instances/{name}/offsets", operation_id = "commit",
    request_body = Commit,
    responses((status = OK, body = Vec<NamedOffset>, content_type = V2), (status = NO_CONTENT))
)]
pub(super) async fn commit(mut turn: Turn, body: Body) -> Result<Response> {
    let request: Commit = body::read_object(&turn.proxy, body, body::BYTES_MAX).await?;
    let is_redpandas = request.partitions.is_some();
    let named = match (request.offsets, request.partitions) {
        (Some(_), Some(_)) => {
            return Err(ApiError::new(
                code::UNPROCESSABLE,
                "A commit has `offsets` or `partitions`, and not both.",
            ));
        }
        (Some(last), None) => Some(highest(last, 1)?),
        (None, Some(next)) if !next.is_empty() => Some(highest(next, 0)?),
        (None, _) => None,
    };

    let deadline = turn.proxy.now().after(RETRY_TIMEOUT);
    let offsets = loop {
        let assignment = turn.state.stable_assignment().await?;
        let offsets = match &named {
            Some(named) => permitted(&turn, &assignment, named.clone()).await?,
            None => uncommitted(&turn, &assignment).await?,
        };
        match store(&mut turn, &assignment.generation, &offsets).await {
            Err(error) if error.is_temporary() && turn.proxy.now() < deadline => {
                sleep(RETRY_PAUSE).await
            }
            result => break result.map(|()| offsets)?,
        }
    };

    if is_redpandas {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    Ok(body::v2(&Vec::from_iter(offsets.iter().map(shown))))
}

/// Gets the committed offsets. This GET has a body, as in Confluent's REST Proxy.
///
/// Partitions without an offset are left out.
#[utoipa::path(
    get, path = "/consumers/{group}/instances/{name}/offsets", operation_id = "getCommittedOffsets",
    request_body = PartitionList,
    responses((status = OK, body = OffsetList, content_type = V2))
)]
pub(super) async fn stored(turn: Turn, body: Body) -> Result<Response> {
    let list: PartitionList = body::read_object(&turn.proxy, body, body::LIST_BYTES_MAX).await?;
    let partitions = list.names()?;
    let stored = committed_offsets(&turn.session.client, &turn.instance.group).await?;

    let offsets = partitions.iter().filter_map(|name| stored.get_key_value(name)).map(shown);
    Ok(body::v2(&OffsetList { offsets: offsets.collect() }))
}

/// Commits the positions if the instance does that automatically. After a temporary failure, the next poll tries again.
pub(super) async fn automatically(turn: &mut Turn) -> Result<()> {
    if !turn.instance.settings.commits_automatically {
        return Ok(());
    }

    let assignment = turn.state.assignment();
    let commit = async {
        let offsets = uncommitted(turn, &assignment).await?;
        store(turn, &assignment.generation, &offsets).await
    };
    match commit.await {
        Err(error) if !error.is_temporary() => Err(error),
        _ => Ok(()),
    }
}

/// The same before the instance gives up partitions. A failure must not prevent that, and only repeats the last records.
pub(super) async fn before_leaving(turn: &mut Turn) {
    let _ = automatically(turn).await;
}

/// Stores where the first member of a group begins. Otherwise a later one would begin its partitions at a later end.
///
/// A group with members refuses this, and has got those offsets from its first one.
pub(super) async fn first_offsets(turn: &mut Turn, mut ends: HashMap<PartitionName, i64>) {
    if ends.is_empty() || !turn.instance.settings.commits_automatically {
        return;
    }
    if let Ok(stored) = committed_offsets(&turn.session.client, &turn.instance.group).await {
        ends.retain(|name, _| !stored.contains_key(name));
        let _ = store(turn, &Generation::default(), &plain(ends)).await;
    }
}

/// The positions that the group lacks.
async fn uncommitted(turn: &Turn, assignment: &Assignment) -> Result<GroupOffsets> {
    let mut offsets = turn.state.positions.uncommitted(assignment);
    if !offsets.is_empty() {
        let outdated = turn.state.positions.outdated(&turn.session.client).await?;
        offsets.retain(|name, _| !outdated.contains(name));
    }
    Ok(plain(offsets))
}

/// The offsets of a client, without those that would undo the progress of another member.
async fn permitted(
    turn: &Turn,
    assignment: &Assignment,
    mut offsets: GroupOffsets,
) -> Result<GroupOffsets> {
    let client = &turn.session.client;
    let outdated = turn.state.positions.outdated(client).await?;
    if let Some(name) = offsets.keys().find(|name| outdated.contains(name)) {
        let text = format!(
            "Topic {} was deleted after the last poll, so nothing is committed; poll again.",
            name.topic
        );
        return Err(ApiError::new(code::ILLEGAL_STATE, text));
    }

    // The instance joins in the background, so its generation does not keep it from the partitions that it has lost.
    let is_lost = |name: &PartitionName| !assignment.partitions.contains_key(name);
    if matches!(turn.state.source, Source::Subscribed(_)) && offsets.keys().any(is_lost) {
        let stored = committed_offsets(client, &turn.instance.group).await?;
        offsets.retain(|name, new| {
            !is_lost(name) || stored.get(name).is_none_or(|stored| stored.offset < new.offset)
        });
    }
    Ok(offsets)
}

async fn store(turn: &mut Turn, generation: &Generation, offsets: &GroupOffsets) -> Result<()> {
    if offsets.is_empty() {
        return Ok(());
    }

    let group = &turn.instance.group;
    let is_member = matches!(turn.state.source, Source::Subscribed(_));
    let mut failure = None;
    for (name, result) in turn.session.client.commit_progress(group, generation, offsets).await? {
        match (result, offsets.get(&name)) {
            (Ok(()), Some(committed)) => turn.state.positions.note_commit(&name, committed.offset),
            (Ok(()), None) => {}
            (Err(rejection), _) if rejection.code == ErrorCode::UnknownMemberId && !is_member => {
                let text = format!(
                    "Group {group} has members, so an instance without a subscription cannot commit; subscribe, or use another group."
                );
                failure = Some(ApiError::new(code::ILLEGAL_STATE, text));
            }
            (Err(rejection), _) => {
                failure = Some(ApiError::of_group(rejection.about(format!("commit of {name}"))))
            }
        }
    }
    failure.map_or(Ok(()), Err)
}

/// The highest offset of each partition plus `added`. Clients often name each record of a poll.
fn highest(offsets: Vec<NamedOffset>, added: i64) -> Result<GroupOffsets> {
    let mut highest = GroupOffsets::new();
    for one in offsets {
        let name = one.name()?;
        let offset = one.offset + added;
        if highest.get(&name).is_none_or(|other| other.offset <= offset) {
            highest.insert(
                name,
                Committed { offset, leader_epoch: -1, metadata: one.metadata.unwrap_or_default() },
            );
        }
    }
    Ok(highest)
}

fn plain(offsets: impl IntoIterator<Item = (PartitionName, i64)>) -> GroupOffsets {
    let committed = |offset| Committed { offset, leader_epoch: -1, metadata: String::new() };
    offsets.into_iter().map(|(name, offset)| (name, committed(offset))).collect()
}

fn shown((name, committed): (&PartitionName, &Committed)) -> NamedOffset {
    NamedOffset {
        topic: name.topic.to_string(),
        partition: name.partition,
        offset: committed.offset,
        metadata: Some(committed.metadata.clone()),
    }
}
