//! The offsets of a new search.

use axum::http::StatusCode;
use chronik_admin::extent;
use chronik_client::{Client, Isolation, PartitionName, Position};
use chronik_types::Timestamp;

use super::{Order, Search};
use crate::{
    failure::{ApiError, Result},
    search::{Cursor, Part},
};

/// Limit of the partitions in a search.
const PARTITIONS_MAX: usize = 1_000;

/// The side of a range that a position limits.
#[derive(Clone, Copy, PartialEq)]
enum Side {
    Start,
    End,
}

impl Side {
    fn limit(self, part: &mut Part, offset: i64) {
        match self {
            Self::Start => part.from = part.from.max(offset),
            Self::End => part.end = part.end.min(offset),
        }
    }
}

/// The ranges of a new search, and the number of partitions that did not respond.
pub(super) async fn begin(
    client: &Client,
    topic: &str,
    partitions: Vec<PartitionName>,
    query: &Search,
) -> Result<(Cursor, usize)> {
    if partitions.is_empty() {
        return Err(ApiError::new(
            StatusCode::NOT_FOUND,
            format!("topic {topic} has no such partition"),
        ));
    }
    if partitions.len() > PARTITIONS_MAX {
        let partitions = partitions.len();
        return Err(ApiError::invalid(format!("topic {topic} has {partitions} partitions"))
            .hint("Select one of them."));
    }

    let mut extents = extent::read(client, &partitions, Isolation::ReadUncommitted).await?;
    let mut unknown = partitions;
    unknown.retain(|name| extents.get(name).is_none_or(|extent| extent.end.is_none()));
    // The records of the last node are shown, but their partitions still count as unknown.
    extents.extend(extent::read_unconfirmed(client, &unknown, Isolation::ReadUncommitted).await?);
    let mut parts: Vec<Part> = extents
        .iter()
        .filter_map(|(name, extent)| {
            Some(Part { partition: name.partition, from: extent.start?, end: extent.end? })
        })
        .collect();

    // Without an end time, the search begins at `from` in its direction, and includes the record there.
    let is_newest_first = query.order == Order::Newest;
    let side = if is_newest_first && query.to_ms.is_none() { Side::End } else { Side::Start };
    let included = |number: i64| number.saturating_add(i64::from(side == Side::End));

    let from = query.from.as_deref().unwrap_or("").trim();
    let number = |text: &str| {
        text.parse().map_err(|_| {
            ApiError::invalid(format!("`{from}` is not start, end, an offset or @TIME"))
        })
    };
    match (from, from.strip_prefix('@')) {
        ("", _) => {}
        ("start", _) => parts.iter_mut().for_each(|part| side.limit(part, part.from)),
        ("end", _) => parts.iter_mut().for_each(|part| side.limit(part, part.end)),
        (_, Some(time)) => {
            limit_to_time(client, topic, &mut parts, side, included(number(time)?)).await?
        }
        (_, None) => {
            let offset = included(number(from)?);
            parts.iter_mut().for_each(|part| side.limit(part, offset));
        }
    }
    if let Some(time_ms) = query.to_ms {
        limit_to_time(client, topic, &mut parts, Side::End, time_ms).await?;
    }

    let is_known = |part: &&Part| !unknown.iter().any(|name| name.partition == part.partition);
    let unknown = extents.len() - parts.iter().filter(is_known).count();
    Ok((Cursor::new(is_newest_first, parts), unknown))
}

/// Removes the parts whose partitions do not respond.
async fn limit_to_time(
    client: &Client,
    topic: &str,
    parts: &mut Vec<Part>,
    side: Side,
    time_ms: i64,
) -> Result<()> {
    // Negative times have other meanings in the protocol.
    let position = Position::Time(Timestamp(time_ms.max(0)));
    let request =
        parts.iter().map(|part| (PartitionName::new(topic, part.partition), position)).collect();

    for (name, offset) in client.list_offsets(request, Isolation::ReadUncommitted).await? {
        let part = parts.iter_mut().find(|part| part.partition == name.partition);
        match (part, offset) {
            (Some(part), Ok(found)) => {
                side.limit(part, found.map_or(part.end, |found| found.offset))
            }
            _ => parts.retain(|part| part.partition != name.partition),
        }
    }
    Ok(())
}
