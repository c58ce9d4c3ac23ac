//! Requests that set the positions of an instance. The next poll begins there.

use std::collections::BTreeMap;

use axum::{body::Body, http::StatusCode};
use chronik_client::{Client, Isolation, PartitionName, Position};
use chronik_types::Timestamp;
use serde::Deserialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::{
    instance::Turn,
    partitions::{NamedOffset, PartitionList, partition_name},
    positions::metadata_of,
};
use crate::{
    body,
    error::{ApiError, Result, code},
    follower::Cursor,
    sessions::usable,
    text::text_of,
    v3::records::parse_time,
};

type Offsets = BTreeMap<PartitionName, i64>;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Seek {
    offsets: Option<Vec<NamedOffset>>,
    timestamps: Option<Vec<NamedTime>>,
}

#[derive(Deserialize, ToSchema)]
#[schema(as = Time)]
struct NamedTime {
    topic: String,
    partition: i32,
    /// Milliseconds since 1970, or a string with a time in RFC 3339.
    #[schema(value_type = Value)]
    timestamp: Time,
}

#[derive(Deserialize)]
#[serde(try_from = "Box<RawValue>")]
enum Time {
    Milliseconds(u64),
    Text(String),
}

impl TryFrom<Box<RawValue>> for Time {
    type Error = &'static str;

    /// Another value is refused without the memory for its parts.
    fn try_from(value: Box<RawValue>) -> Result<Self, Self::Error> {
        let number = value.get().parse().map(Self::Milliseconds);
        let time = number.or_else(|_| text_of(&value).map(Self::Text));
        time.map_err(
            |_| "`timestamp` must be a number of milliseconds, or a time like 2026-01-31T08:00:00Z",
        )
    }
}

/// Seeks to offsets or times.
#[utoipa::path(
    post, path = "/consumers/{group}/instances/{name}/positions", operation_id = "seek",
    request_body = Seek,
    responses((status = NO_CONTENT))
)]
pub(super) async fn to_offsets(turn: Turn, body: Body) -> Result<StatusCode> {
    let Seek { offsets, timestamps } =
        body::read_object(&turn.proxy, body, body::BYTES_MAX).await?;
    if offsets.is_none() && timestamps.is_none() {
        return Err(ApiError::new(
            code::UNPROCESSABLE,
            "The body needs `offsets` or `timestamps`.",
        ));
    }

    let mut wanted = Vec::new();
    for NamedTime { topic, partition, timestamp } in timestamps.unwrap_or_default() {
        let time = match timestamp {
            Time::Milliseconds(number) => Timestamp(i64::try_from(number).unwrap_or(i64::MAX)),
            Time::Text(text) => parse_time(&text)?,
        };
        wanted.push((partition_name(&topic, partition)?, Position::Time(time)));
    }
    let exact = offsets.iter().flatten().map(|one| Ok((one.name()?, one.offset)));
    let exact = exact.collect::<Result<Offsets>>()?;
    seek(turn, exact, wanted).await
}

/// Seeks to the first records. An empty list means all assigned partitions.
#[utoipa::path(
    post, path = "/consumers/{group}/instances/{name}/positions/beginning", operation_id = "seekToBeginning",
    request_body = PartitionList,
    responses((status = NO_CONTENT))
)]
pub(super) async fn to_beginning(turn: Turn, body: Body) -> Result<StatusCode> {
    to_edge(turn, body, Position::Start).await
}

/// Seeks past the last records. An empty list means all assigned partitions.
#[utoipa::path(
    post, path = "/consumers/{group}/instances/{name}/positions/end", operation_id = "seekToEnd",
    request_body = PartitionList,
    responses((status = NO_CONTENT))
)]
pub(super) async fn to_end(turn: Turn, body: Body) -> Result<StatusCode> {
    to_edge(turn, body, Position::End).await
}

/// An empty list means all assigned partitions, as in Kafka's consumer.
async fn to_edge(mut turn: Turn, body: Body, edge: Position) -> Result<StatusCode> {
    let list: PartitionList = body::read_object(&turn.proxy, body, body::BYTES_MAX).await?;
    let mut partitions = list.names()?;
    if partitions.is_empty() {
        partitions.extend(turn.state.stable_assignment().await?.partitions.into_keys());
    }
    seek(turn, Offsets::new(), partitions.into_iter().map(|name| (name, edge)).collect()).await
}

/// Moves all of these partitions, or none.
async fn seek(
    mut turn: Turn,
    mut offsets: Offsets,
    wanted: Vec<(PartitionName, Position)>,
) -> Result<StatusCode> {
    let assignment = turn.state.stable_assignment().await?;
    let since = |name: &PartitionName| {
        let not_assigned = || {
            let text = format!(
                "{name} is not assigned to this instance; GET …/assignments lists its partitions."
            );
            ApiError::new(code::ILLEGAL_STATE, text)
        };
        assignment.partitions.get(name).copied().ok_or_else(not_assigned)
    };
    for (name, _) in &wanted {
        since(name)?;
    }

    // A time after the last record means the end. That comes first, so that a record which arrives in between is not skipped.
    let client = &turn.session.client;
    offsets.extend(
        look_up(client, wanted.iter().map(|(name, _)| (name.clone(), Position::End)).collect())
            .await?,
    );
    offsets.extend(look_up(client, wanted).await?);

    let metadata = metadata_of(client, offsets.keys()).await?;
    let mut moves = Vec::new();
    for (name, offset) in offsets {
        let since = since(&name)?;
        let topic_id = usable(&name.topic, metadata.topic(&name.topic))?.id;
        moves.push((name, Cursor { topic_id, offset }, since));
    }
    for (name, cursor, since) in moves {
        turn.state.positions.seek(name, cursor, since);
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Without the partitions that have no record at or after their time.
async fn look_up(client: &Client, wanted: Vec<(PartitionName, Position)>) -> Result<Offsets> {
    let mut offsets = Offsets::new();
    for (name, found) in client.list_offsets(wanted, Isolation::ReadCommitted).await? {
        let found = found.map_err(|rejection| rejection.about(name.to_string()))?;
        offsets.extend(found.map(|found| (name, found.offset)));
    }
    Ok(offsets)
}
