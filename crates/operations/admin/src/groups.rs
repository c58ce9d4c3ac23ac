//! Groups of all types: description, deletion, and moves of their offsets.

mod description;
mod queue;
mod seek;

use std::collections::BTreeMap;

use chronik_client::{
    Client, Connection, Error, Group, GroupListing, GroupPositions, GroupType, Rejection, Results,
    Topic, Topics,
};
use chronik_protocol::messages::{
    DeleteGroupsRequest, DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use chronik_security::acl::{Operation, ResourceType};
use chronik_types::{ErrorCode, Timestamp, internal_topics::CONSUMER_OFFSETS};

pub use self::{
    description::{
        AssignedLag, Description, MemberLag, MemberTasks, Subtopology, Tasks, TopicLag,
        TopicPartitions, Topology,
    },
    queue::{Queue, QueueCounts, QueuePartition},
    seek::{Destination, Move, commit, plan_restore, plan_seek},
};
use crate::{
    Result, lag,
    lookup::{Lookup, Unchecked},
    rights::{self, Right},
};

/// Requests the state of a group, and its lag in each partition of `topic` or of all topics.
///
/// # Errors
/// See [`Error`]. A missing group is rejected with `GROUP_ID_NOT_FOUND`.
pub async fn read(
    client: &Client,
    group: &str,
    topic: Option<&str>,
    now: Timestamp,
) -> Result<Description> {
    let missing = || about(group, ErrorCode::GroupIdNotFound.into());
    let state = describe(client, group).await?.ok_or_else(missing)?;
    let mut positions = positions(client, group, state.kind).await?;
    positions.retain(|partition, _| topic.is_none_or(|topic| *partition.topic == *topic));

    let mut unchecked = Unchecked::default();
    if hides_members(&state) {
        let cause = "this needs Describe on all topics that they read".to_owned();
        Lookup::<()>::NotPermitted(cause).or_note("the members", &mut unchecked);
    }

    let mut lags = lag::read(client, &BTreeMap::from([(group.to_owned(), positions)])).await?;
    lag::add_ages(client, &mut lags, now, &mut unchecked).await;
    rights::sees_all_topics(client, "its offsets in other topics", &mut unchecked).await;
    let lags = lags.remove(group).unwrap_or_default();
    Ok(Description { unchecked, ..Description::new(group, state, lags) })
}

/// Whether a result of [`describe`] has members, but does not list them.
#[must_use]
pub fn hides_members(group: &Group) -> bool {
    description::hides_members(group.kind, group.epoch, &group.state)
}

/// Requests the state of a group; `None` if it does not exist.
///
/// # Errors
/// See [`Error`].
pub async fn describe(client: &Client, group: &str) -> Result<Option<Group>> {
    let Some((_, result)) = client.describe_groups(&[group.to_owned()]).await?.pop() else {
        return Ok(None);
    };
    match result {
        Ok(state) => Ok(Some(state)),
        Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => Ok(None),
        // The members read topics that the user may not describe. The lag in the others is known.
        Err(rejection) if rejection.code == ErrorCode::TopicAuthorizationFailed => {
            let listed = client.list_groups().await?.into_iter().find(|listed| listed.id == group);
            let GroupListing { kind, state, .. } = listed.ok_or_else(|| about(group, rejection))?;
            Ok(Some(Group { kind, state: state.unwrap_or_default(), ..Group::default() }))
        }
        Err(rejection) => Err(about(group, rejection)),
    }
}

/// Requests the type and the positions of a group. One that does not exist has the type `default` and no positions.
///
/// # Errors
/// See [`Error`].
pub async fn find(
    client: &Client,
    group: &str,
    default: GroupType,
) -> Result<(GroupType, GroupPositions)> {
    match describe(client, group).await? {
        Some(Group { kind, .. }) => Ok((kind, positions(client, group, kind).await?)),
        None => Ok((default, GroupPositions::new())),
    }
}

async fn positions(client: &Client, group: &str, kind: GroupType) -> Result<GroupPositions> {
    let found = client.group_positions(vec![(group.to_owned(), kind)]).await?.pop();
    let found = found.map_or_else(|| Ok(GroupPositions::new()), |(_, result)| result);
    found.map_err(|rejection| about(group, rejection))
}

const HIDDEN_GROUPS: &str = "the groups that this user may not describe";

/// The positions of several groups.
#[derive(Debug, Default)]
pub struct Positions {
    /// By group.
    pub groups: BTreeMap<String, GroupPositions>,
    /// Whether a coordinator has failed or is missing.
    pub lacks_groups: bool,
    /// What the rights of the user leave out.
    pub unchecked: Unchecked,
}

/// Requests the positions of groups. Those that the user may not read are left out.
///
/// # Errors
/// See [`Error`].
pub async fn positions_of<'g>(
    client: &Client,
    groups: impl IntoIterator<Item = (&'g str, GroupType)>,
) -> Result<Positions> {
    let mut groups: Vec<_> = groups.into_iter().map(|(id, kind)| (id.to_owned(), kind)).collect();
    let mut positions = Positions::default();
    let unchecked = &mut positions.unchecked;
    rights::retain_permitted(
        client,
        &mut groups,
        |(id, _)| Right::group(Operation::Describe, id),
        HIDDEN_GROUPS,
        unchecked,
    )
    .await?;

    for (group, result) in client.group_positions(groups).await? {
        match result.map_err(|rejection| rejection.code) {
            Ok(found) => drop(positions.groups.insert(group, found)),
            Err(ErrorCode::GroupAuthorizationFailed | ErrorCode::TopicAuthorizationFailed) => {
                let refusal = Right::group(Operation::Describe, &group).refusal::<()>();
                refusal.or_note(HIDDEN_GROUPS, unchecked);
            }
            Err(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion) => {}
            Err(_) => positions.lacks_groups = true,
        }
    }
    Ok(positions)
}

/// Removes the groups that the user may not describe. A user who may describe the cluster finds them in the list.
///
/// # Errors
/// See [`Error`].
pub async fn retain_describable(
    client: &Client,
    ids: &mut Vec<String>,
    unchecked: &mut Unchecked,
) -> Result<()> {
    rights::retain_permitted(
        client,
        ids,
        |id| Right::group(Operation::Describe, id),
        HIDDEN_GROUPS,
        unchecked,
    )
    .await
}

/// Like [`positions_of`], for the groups of a list.
///
/// # Errors
/// See [`Error`].
pub async fn positions_of_listed(client: &Client, groups: &[GroupListing]) -> Result<Positions> {
    let mut positions =
        positions_of(client, Vec::from_iter(groups.iter().map(|one| (&*one.id, one.kind)))).await?;
    // No broker lists the groups of a partition without a leader.
    let right = Right::topic(Operation::Describe, CONSUMER_OFFSETS);
    if !right.or_note(client, "whether a coordinator is missing", &mut positions.unchecked).await {
        return Ok(positions);
    }
    let metadata = client.metadata(Topics::Named(&[CONSUMER_OFFSETS])).await?;
    let mut partitions =
        metadata.topic(CONSUMER_OFFSETS).into_iter().flat_map(|topic| &topic.partitions);
    positions.lacks_groups |= partitions.any(|partition| partition.leader.is_none());
    Ok(positions)
}

/// Adds to `unchecked` that the list of groups can omit some, which matters for statements about the readers of a topic.
///
/// # Errors
/// See [`Error`].
pub async fn check_visibility(client: &Client, unchecked: &mut Unchecked) -> Result<()> {
    let all_groups = Right::describe_all(ResourceType::Group);
    // With Describe on the cluster, all groups are listed, and `positions_of` finds those that are refused.
    let answers = rights::ask(client, &[Right::DESCRIBE_CLUSTER, all_groups]).await?;
    if answers.contains(&Some(false)) && !answers.contains(&Some(true)) {
        all_groups.refusal::<()>().or_note(HIDDEN_GROUPS, unchecked);
    }
    Ok(())
}

/// Whether the result of [`check_visibility`] or [`positions_of`] says that groups are left out.
#[must_use]
pub fn are_hidden(unchecked: &Unchecked) -> bool {
    unchecked.contains(HIDDEN_GROUPS)
}

/// The committed offsets of a topic, by group.
///
/// # Errors
/// See [`Error`].
pub async fn positions_in_topic(client: &Client, topic: &str) -> Result<Positions> {
    let mut committed = positions_of_listed(client, &client.list_groups().await?).await?;
    check_visibility(client, &mut committed.unchecked).await?;
    committed.groups.retain(|_, offsets| {
        offsets.retain(|partition, _| *partition.topic == *topic);
        !offsets.is_empty()
    });
    Ok(committed)
}

/// For a dry run: the warning that the cluster would refuse a change of offsets, because members of the group are running.
/// With `topic`, only the members that read it count, except in a share group.
///
/// # Errors
/// See [`Error`].
pub async fn warning_of_members(
    client: &Client,
    group: &str,
    topic: Option<&str>,
) -> Result<Option<String>> {
    let Some(state) = describe(client, group).await? else { return Ok(None) };
    if hides_members(&state) {
        return Ok(Some(format!("group {group} has members, so the cluster can refuse this.")));
    }

    let Group { kind, mut members, .. } = state;
    if let Some(topic) = topic.filter(|_| kind != GroupType::Share) {
        members
            .retain(|member| member.partitions.iter().any(|partition| *partition.topic == *topic));
    }
    Ok((!members.is_empty()).then(|| {
        format!("the cluster refuses this until the consumers of group {group} have stopped.")
    }))
}

/// The name of the offsets of a group in messages.
#[must_use]
pub fn offsets_name(kind: GroupType) -> &'static str {
    if kind == GroupType::Share { "start offsets" } else { "committed offsets" }
}

fn about(group: &str, rejection: Rejection) -> Error {
    rejection.about(format!("group {group}"))
}

/// Deletes the offsets of a group in one topic, which its members must not read. A share group must have no members.
///
/// # Errors
/// See [`Error`].
pub async fn forget(client: &Client, group: &str, kind: GroupType, topic: &Topic) -> Result<()> {
    let check = |code, message: Option<&str>| {
        let about = || format!("group {group}, topic {}", topic.name);
        Rejection::check(code, message).map_err(|rejection| rejection.about(about()))
    };
    let (group_id, name) = (group.into(), (&*topic.name).into());
    let coordinator = client.coordinator(group).await?;
    if kind == GroupType::Share {
        let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: name }];
        let reply = coordinator.call(&DeleteShareGroupOffsetsRequest { group_id, topics }).await?;
        let response = reply.decode()?;
        check(response.error_code, response.error_message.as_deref())?;
        let mut topics = response.responses.iter();
        return topics.try_for_each(|one| check(one.error_code, one.error_message.as_deref()));
    }
    let partitions = topic.partitions.iter();
    let partitions = partitions
        .map(|partition| OffsetDeleteRequestPartition { partition_index: partition.index })
        .collect();
    let topics = vec![OffsetDeleteRequestTopic { name, partitions }];
    let reply = coordinator.call(&OffsetDeleteRequest { group_id, topics }).await?;
    let response = reply.decode()?;
    check(response.error_code, None)?;
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.try_for_each(|partition| check(partition.error_code, None))
}

/// Deletes groups without members.
///
/// # Errors
/// See [`Error`]. The results can contain further errors.
pub async fn delete(client: &Client, groups: &[String]) -> Result<Results<String, ()>> {
    let groups = groups.iter().map(|group| (group.clone(), ())).collect();
    client.call_coordinators(groups, request_deletion).await
}

async fn request_deletion(
    coordinator: Connection,
    groups: Vec<(String, ())>,
) -> Result<Results<String, ()>, Error> {
    let names = groups.iter().map(|(group, ())| group.as_str().into()).collect();
    let reply = coordinator.call(&DeleteGroupsRequest { groups_names: names }).await?;
    let response = reply.decode()?;
    let results = response.results.iter();
    Ok(results
        .map(|result| (result.group_id.to_string(), Rejection::check(result.error_code, None)))
        .collect())
}
