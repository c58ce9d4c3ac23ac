//! Consumer groups: description, deletion, and moves of committed offsets.

use std::{collections::BTreeMap, ops::RangeInclusive};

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
    extent::{self, Extent, OutOfRange},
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
    lag::add_ages(client, &mut lags, now).await;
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

/// The changes that move a group to a position, or the reason why a partition does not have it.
///
/// # Errors
/// See [`Error`]. A partition without a leader is an error.
pub async fn plan_seek(
    client: &Client,
    to: Destination,
    partitions: &[PartitionName],
    committed: &GroupOffsets,
) -> Result<Result<Vec<Move>, OutOfRange>> {
    let extents = read_extents(client, partitions).await?;
    let mut times = BTreeMap::new();
    if let Destination::Time(time) = to {
        let position = Position::Time(time);
        let request = partitions.iter().map(|partition| (partition.clone(), position)).collect();
        for (partition, found) in client.list_offsets(request, Isolation::ReadUncommitted).await? {
            let found = found.map_err(|rejection| rejection.about(partition.to_string()))?;
            times.extend(found.map(|found| (partition, found.offset)));
        }
        let passed = extent::decisive(&extents).find(|(name, _)| !times.contains_key(*name));
        if let Some((name, _)) = passed.filter(|_| time > client.env().clock.wall()) {
            return Ok(Err(OutOfRange::future(name)));
        }
    }
    let wanted = |name: &PartitionName, extent: Extent| {
        let (start, end) = bounds(extent).into_inner();
        let old = committed.get(name).map_or(start, |old| old.offset.clamp(start, end));
        match to {
            Destination::Start => start,
            Destination::End => end,
            Destination::Offset(offset) => offset,
            Destination::Relative(records) => old.saturating_add(records),
            Destination::Time(_) => times.get(name).map_or(end, |found| start.max(*found).min(end)),
        }
    };
    for (name, extent) in extent::decisive(&extents) {
        if !bounds(extent).contains(&wanted(name, extent)) {
            return Ok(Err(OutOfRange::offset(name, wanted(name, extent), extent)));
        }
    }
    let change = |(name, extent): (&PartitionName, &Extent)| {
        let new = if extent.records() > 0 { wanted(name, *extent) } else { *bounds(*extent).end() };
        Move::new(name, *extent, committed, new)
    };
    Ok(Ok(extents.iter().map(change).collect()))
}

/// The changes that restore saved offsets. Their records can have been deleted since.
///
/// # Errors
/// See [`Error`]. A partition without a leader is an error.
pub async fn plan_restore(
    client: &Client,
    saved: &BTreeMap<PartitionName, i64>,
    committed: &GroupOffsets,
) -> Result<Result<Vec<Move>, OutOfRange>> {
    let extents = read_extents(client, &saved.keys().cloned().collect::<Vec<_>>()).await?;
    let change = |(name, offset): (&PartitionName, &i64)| {
        let extent = extents.get(name).copied().unwrap_or_default();
        match (0..=*bounds(extent).end()).contains(offset) {
            true => Ok(Move::new(name, extent, committed, *offset)),
            false => Err(OutOfRange::offset(name, *offset, extent)),
        }
    };
    Ok(saved.iter().map(change).collect())
}

async fn read_extents(
    client: &Client,
    partitions: &[PartitionName],
) -> Result<BTreeMap<PartitionName, Extent>> {
    let extents = extent::read(client, partitions, Isolation::ReadUncommitted).await?;
    match extents.iter().find(|(_, extent)| extent.start.is_none() || extent.end.is_none()) {
        Some((name, _)) => {
            Err(Rejection::from(ErrorCode::LeaderNotAvailable).about(name.to_string()))
        }
        None => Ok(extents),
    }
}

/// The offsets that a group can have.
fn bounds(extent: Extent) -> RangeInclusive<i64> {
    let start = extent.start.unwrap_or(0);
    start..=extent.end.unwrap_or(0).max(start)
}

impl Move {
    fn new(name: &PartitionName, extent: Extent, committed: &GroupOffsets, new: i64) -> Self {
        let old = committed.get(name).map(|committed| committed.offset);
        // Deleted records are neither skipped nor read again.
        let (start, end) = bounds(extent).into_inner();
        let difference = old.map(|old| new.clamp(start, end) - old.clamp(start, end));
        Self { topic: name.topic.to_string(), partition: name.partition, old, new, difference }
    }
}

/// Commits new offsets of a group, which must not have members.
///
/// # Errors
/// See [`Error`]. The results can contain further errors.
pub async fn commit(
    client: &Client,
    group: &str,
    moves: &[Move],
) -> Result<Results<PartitionName, ()>> {
    let offsets = moves.iter().map(|one| {
        let partition = PartitionName::new(one.topic.as_str(), one.partition);
        (partition, Committed { offset: one.new, leader_epoch: -1, metadata: String::new() })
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
