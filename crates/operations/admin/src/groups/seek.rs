//! Moves of the offsets of a group.

use std::{collections::BTreeMap, ops::RangeInclusive};

use chronik_client::{
    Client, Committed, Connection, GroupPositions, GroupType, Isolation, PartitionName, Position,
    Rejection, Results,
};
use chronik_protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use chronik_types::{ErrorCode, Timestamp};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    Result,
    extent::{self, Extent, OutOfRange},
};

/// A change of a committed offset.
#[derive(Debug, Serialize, ToSchema)]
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

/// The changes that move a group to a position, or the reason why a partition does not have it.
///
/// # Errors
/// See [`chronik_client::Error`]. A partition without a leader is an error.
pub async fn plan_seek(
    client: &Client,
    to: Destination,
    partitions: &[PartitionName],
    committed: &GroupPositions,
) -> Result<Result<Vec<Move>, OutOfRange>> {
    let extents = read_extents(client, partitions).await?;

    let mut offsets_at_time = BTreeMap::new();
    if let Destination::Time(time) = to {
        let position = Position::Time(time);
        let request = partitions.iter().map(|partition| (partition.clone(), position)).collect();
        for (partition, listed) in client.list_offsets(request, Isolation::ReadUncommitted).await? {
            let listed = listed.map_err(|rejection| rejection.about(partition.to_string()))?;
            offsets_at_time.extend(listed.map(|listed| (partition, listed.offset)));
        }

        // Without a record at that time, the group moves to the end. For a time in the future,
        // it would then read the records that arrive before that time.
        let without_record =
            extent::decisive(&extents).find(|(name, _)| !offsets_at_time.contains_key(*name));
        if let Some((name, _)) = without_record
            && time > client.env().clock.wall()
        {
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
            Destination::Time(_) => {
                offsets_at_time.get(name).map_or(end, |listed| start.max(*listed).min(end))
            }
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
/// See [`chronik_client::Error`]. A partition without a leader is an error.
pub async fn plan_restore(
    client: &Client,
    saved: &BTreeMap<PartitionName, i64>,
    committed: &GroupPositions,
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
    fn new(name: &PartitionName, extent: Extent, committed: &GroupPositions, new: i64) -> Self {
        let old = committed.get(name).map(|committed| committed.offset);
        // Deleted records are neither skipped nor read again.
        let (start, end) = bounds(extent).into_inner();

        // A share group has also completed records after its start offset.
        let done = committed.get(name).and_then(|old| Some(end.saturating_sub(old.lag?))).or(old);
        let difference = done.map(|done| new.clamp(start, end) - done.clamp(start, end));
        Self { topic: name.topic.to_string(), partition: name.partition, old, new, difference }
    }
}

/// Stores new offsets of a group, which must not have members. A missing group is created.
///
/// # Errors
/// See [`chronik_client::Error`]. The results can contain further errors.
pub async fn commit(
    client: &Client,
    group: &str,
    kind: GroupType,
    moves: &[Move],
) -> Result<Results<PartitionName, ()>> {
    if kind == GroupType::Share {
        return set_start_offsets(client, group, moves).await;
    }

    let offsets = moves.iter().map(|change| {
        let partition = PartitionName::new(change.topic.as_str(), change.partition);
        (partition, Committed { offset: change.new, leader_epoch: -1, metadata: String::new() })
    });
    let results = client.commit_offsets(group, &offsets.collect()).await?;

    let explained = |rejection: Rejection| match rejection.code {
        ErrorCode::UnknownMemberId
        | ErrorCode::IllegalGeneration
        | ErrorCode::StaleMemberEpoch
        | ErrorCode::RebalanceInProgress => ErrorCode::NonEmptyGroup.into(),
        _ => rejection,
    };
    let results = results.into_iter();
    Ok(results.map(|(partition, result)| (partition, result.map_err(explained))).collect())
}

/// The group also forgets which of the later records it has completed or attempted.
async fn set_start_offsets(
    client: &Client,
    group: &str,
    moves: &[Move],
) -> Result<Results<PartitionName, ()>> {
    let topics = moves.chunk_by(|a, b| a.topic == b.topic).filter_map(|moves| {
        let partitions = moves.iter().map(|change| AlterShareGroupOffsetsRequestPartition {
            partition_index: change.partition,
            start_offset: change.new,
        });
        let topic_name = moves.first()?.topic.as_str().into();
        Some(AlterShareGroupOffsetsRequestTopic { topic_name, partitions: partitions.collect() })
    });
    let request =
        AlterShareGroupOffsetsRequest { group_id: group.into(), topics: topics.collect() };
    let request = &request;

    let send = |coordinator: Connection, _| async move {
        let reply = coordinator.call(request).await?;
        let response = reply.decode()?;
        let mut results = Vec::new();
        for topic in &response.responses {
            results.extend(topic.partitions.iter().map(|answer| {
                let check = Rejection::check(answer.error_code, answer.error_message.as_deref());
                (PartitionName::new(&*topic.topic_name, answer.partition_index), check)
            }));
        }
        let check = Rejection::check(response.error_code, response.error_message.as_deref());
        Ok(vec![(group.to_owned(), check.map(|()| results))])
    };

    let sent = client.call_coordinators(vec![(group.to_owned(), ())], send).await?.pop();
    let results = sent.map_or_else(|| Ok(Vec::new()), |(_, results)| results);
    results.map_err(|rejection| super::about(group, rejection))
}
