//! Consumer groups: description, deletion, and moves of committed offsets.

use std::collections::BTreeMap;

use chronik_client::{
    Client, Committed, Connection, Error, Group, GroupMember, GroupOffsets, Isolation,
    PartitionName, Position, Rejection, Results,
};
use chronik_protocol::messages::DeleteGroupsRequest;
use chronik_types::{ErrorCode, Timestamp};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    Result,
    extent::{self, Extent},
    lag::{self, PartitionLag, Total},
};

/// A group with its lag and members.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[schema(as = GroupDescription)]
pub struct Description {
    /// The group ID.
    pub group: String,
    /// The state, such as `Stable`.
    pub state: String,
    /// The name of the assignment strategy.
    pub assignor: String,
    /// The number of unread records; `None` without committed offsets.
    pub lag: Option<i64>,
    /// The age of the oldest unread record.
    pub behind_ms: Option<i64>,
    /// The topics with committed offsets.
    pub topics: Vec<TopicLag>,
    /// The members.
    pub members: Vec<MemberLag>,
    /// The partitions with committed offsets.
    pub partitions: Vec<AssignedLag>,
}

/// The lag of a group in one topic.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS), ts(rename = "GroupTopic"))]
#[schema(as = GroupTopic)]
pub struct TopicLag {
    /// The topic.
    pub topic: String,
    /// The number of partitions with committed offsets.
    pub partitions: usize,
    /// The number of unread records.
    pub lag: Option<i64>,
    /// The age of the oldest unread record.
    pub behind_ms: Option<i64>,
}

/// The lag in the partitions of one member.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS), ts(rename = "GroupMember"))]
#[schema(as = GroupMember)]
pub struct MemberLag {
    /// The member ID.
    pub member: String,
    /// The client ID.
    pub client_id: String,
    /// The address of the client.
    pub host: String,
    /// The number of assigned partitions.
    pub partitions: usize,
    /// The number of unread records.
    pub lag: Option<i64>,
}

/// The lag in one partition, with its reader.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS), ts(rename = "GroupPartition"))]
#[schema(as = GroupPartition)]
pub struct AssignedLag {
    /// The lag.
    #[serde(flatten)]
    pub lag: PartitionLag,
    /// The client ID of the member that reads the partition.
    pub member: Option<String>,
}

/// A change of a committed offset.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Move {
    /// The topic.
    pub topic: String,
    /// The partition index.
    pub partition: i32,
    /// The committed offset.
    pub old: Option<i64>,
    /// The new offset.
    pub new: i64,
    /// Records that are skipped; negative if they are read again.
    pub difference: Option<i64>,
}

/// A new position of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination {
    /// The first record.
    Start,
    /// After the last record.
    End,
    /// An offset.
    Offset(i64),
    /// This number of records after the committed offset, or before it.
    Relative(i64),
    /// The first record with this timestamp or a later one.
    Time(Timestamp),
}

/// Requests the state of a group, and its lag in each partition.
///
/// # Errors
/// See [`Error`]. A missing group is rejected with `GROUP_ID_NOT_FOUND`.
pub async fn read(
    client: &Client,
    group: &str,
    now: Timestamp,
) -> Result<(Group, Vec<PartitionLag>)> {
    let id = [group.to_owned()];
    let about = || format!("group {group}");
    let described = client.describe_groups(&id).await?.into_iter().next().map(|(_, result)| result);
    let state = match described {
        Some(Ok(state)) => state,
        // Before Kafka 4.1, a missing group has the state Dead. Groups with the protocol of KIP-848 exist,
        // but cannot be described by this request.
        Some(Err(rejection)) if rejection.code == ErrorCode::GroupIdNotFound => {
            let listed = client.list_groups().await?.into_iter().find(|listed| listed.id == group);
            let listed = listed.ok_or_else(|| rejection.about(about()))?;
            Group { state: listed.state.unwrap_or_default(), ..Group::default() }
        }
        Some(Err(rejection)) => return Err(rejection.about(about())),
        None => Group::default(),
    };
    let offsets = client.committed_offsets(&id).await?;
    let mut committed = BTreeMap::new();
    for (group, result) in offsets {
        committed.insert(group, result.map_err(|rejection| rejection.about(about()))?);
    }
    let has_offsets = committed.values().any(|offsets| !offsets.is_empty());
    if !has_offsets && state.members.is_empty() && state.state == "Dead" {
        return Err(Rejection::from(ErrorCode::GroupIdNotFound).about(about()));
    }
    let mut lags = lag::read(client, &committed).await?;
    lag::add_ages(client, &mut lags, now).await?;
    let lags = lags.remove(group).unwrap_or_default();
    Ok((state, lags))
}

impl Description {
    /// Summarizes the lag by topic and member.
    #[must_use]
    pub fn new(id: &str, group: Group, lags: Vec<PartitionLag>) -> Self {
        let total = Total::of(&lags);
        let mut topics: BTreeMap<&str, Vec<&PartitionLag>> = BTreeMap::new();
        for one in &lags {
            topics.entry(&one.topic).or_default().push(one);
        }
        let topics = topics.into_iter().map(|(topic, lags)| {
            let partitions = lags.len();
            let Total { lag, behind_ms } = Total::of(lags);
            TopicLag { topic: topic.to_owned(), partitions, lag, behind_ms }
        });
        let topics = topics.collect();
        let reads = |member: &GroupMember, one: &PartitionLag| {
            member
                .partitions
                .iter()
                .any(|name| *name.topic == *one.topic && name.partition == one.partition)
        };
        let members = group.members.iter().map(|member| MemberLag {
            member: member.id.clone(),
            client_id: member.client_id.clone(),
            host: member.host.clone(),
            partitions: member.partitions.len(),
            lag: Total::of(lags.iter().filter(|one| reads(member, one))).lag,
        });
        let members = members.collect();
        let partitions = lags.into_iter().map(|lag| {
            let member = group.members.iter().find(|member| reads(member, &lag));
            AssignedLag { member: member.map(|member| member.client_id.clone()), lag }
        });
        Self {
            group: id.to_owned(),
            state: group.state,
            assignor: group.assignor,
            lag: total.lag,
            behind_ms: total.behind_ms,
            topics,
            members,
            partitions: partitions.collect(),
        }
    }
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

/// The new offsets, within the existing records.
///
/// # Errors
/// See [`Error`]. A partition without a leader is an error.
pub async fn resolve(
    client: &Client,
    to: Destination,
    partitions: &[PartitionName],
    committed: &GroupOffsets,
) -> Result<BTreeMap<PartitionName, i64>> {
    let extents = extent::read(client, partitions, Isolation::ReadUncommitted).await?;
    let mut times = BTreeMap::new();
    if let Destination::Time(time) = to {
        let position = Position::Time(time);
        let request = partitions.iter().map(|partition| (partition.clone(), position)).collect();
        for (partition, found) in client.list_offsets(request, Isolation::ReadUncommitted).await? {
            let found = found.map_err(|rejection| rejection.about(partition.to_string()))?;
            times.insert(partition, found.map(|found| found.offset));
        }
    }
    let mut new = BTreeMap::new();
    for (partition, extent) in &extents {
        let Extent { start: Some(start), end: Some(end) } = *extent else {
            let missing = Rejection::from(ErrorCode::LeaderNotAvailable);
            return Err(missing.about(partition.to_string()));
        };
        let old = committed.get(partition).map_or(start, |committed| committed.offset);
        let offset = match to {
            Destination::Start => start,
            Destination::End => end,
            Destination::Offset(offset) => offset,
            Destination::Relative(records) => old.saturating_add(records),
            Destination::Time(_) => times.get(partition).copied().flatten().unwrap_or(end),
        };
        new.insert(partition.clone(), offset.clamp(start, end.max(start)));
    }
    Ok(new)
}

/// The differences between new and committed offsets.
#[must_use]
pub fn moves(new: &BTreeMap<PartitionName, i64>, committed: &GroupOffsets) -> Vec<Move> {
    let change = |(partition, new): (&PartitionName, &i64)| {
        let old = committed.get(partition).map(|committed| committed.offset);
        Move {
            topic: partition.topic.to_string(),
            partition: partition.partition,
            old,
            new: *new,
            difference: old.map(|old| new - old),
        }
    };
    new.iter().map(change).collect()
}

/// Commits new offsets of a group, which must not have members.
///
/// # Errors
/// See [`Error`]. The results can contain further errors.
pub async fn commit(
    client: &Client,
    group: &str,
    new: BTreeMap<PartitionName, i64>,
) -> Result<Results<PartitionName, ()>> {
    let offsets = new.into_iter().map(|(partition, offset)| {
        (partition, Committed { offset, leader_epoch: -1, metadata: String::new() })
    });
    let results = client.commit_offsets(group, &offsets.collect()).await?;
    let explained = |rejection: Rejection| match rejection.code {
        ErrorCode::UnknownMemberId
        | ErrorCode::IllegalGeneration
        | ErrorCode::RebalanceInProgress => ErrorCode::NonEmptyGroup.into(),
        _ => rejection,
    };
    let results = results.into_iter();
    Ok(results.map(|(partition, result)| (partition, result.map_err(explained))).collect())
}
