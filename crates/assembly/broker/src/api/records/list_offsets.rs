//! ListOffsets: start or end offset of a log, or the first offset at or after a timestamp.

use std::borrow::Cow;
use std::collections::HashMap;

use chronik_core::reader::isolation::IsolationLevel;
use chronik_core::reader::timestamp;
use chronik_log::TimestampAndOffset;
use chronik_protocol::messages::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse,
};
use chronik_types::{ErrorCode, LeaderEpoch, Offset, Timestamp};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;

use crate::api::records::DEBUGGING_REPLICA;
use crate::api::records::leader_check::LeaderCheck;
use crate::request::context::RequestContext;

/// Special timestamps, some with the first version that supports them.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: (i64, i16) = (-3, 7);
const EARLIEST_LOCAL: (i64, i16) = (-4, 8);
const LATEST_TIERED: (i64, i16) = (-5, 9);
const EARLIEST_PENDING_UPLOAD: (i64, i16) = (-6, 11);

/// The first version with the leader epoch in the response.
const WITH_LEADER_EPOCH: i16 = 4;

/// The first version with an error code for an end offset that is not known yet.
const WITH_NOT_AVAILABLE: i16 = 5;

/// The number of partitions that are searched at the same time, because a search can wait for the object store.
const SEARCHES_AT_ONCE: usize = 32;

/// Handles ListOffsets.
pub(crate) async fn handle<'r>(
    ctx: &RequestContext,
    request: ListOffsetsRequest<'r>,
) -> ListOffsetsResponse<'r> {
    let isolation = IsolationLevel::from_code(request.isolation_level);
    // If the request contains a partition twice, the response contains it once, with an error.
    let mut times_named: HashMap<(Cow<'_, str>, i32), usize> = HashMap::new();
    for topic in &request.topics {
        for part in &topic.partitions {
            *times_named.entry((topic.name.clone(), part.partition_index)).or_default() += 1;
        }
    }
    let is_debugging = request.replica_id == DEBUGGING_REPLICA;
    let leader_check = &LeaderCheck::default();
    let mut topics: Vec<ListOffsetsTopicResponse<'r>> = Vec::new();
    let (mut positions, mut searches) = (HashMap::new(), FuturesOrdered::new());
    for topic in &request.topics {
        for part in &topic.partitions {
            let times = times_named.get_mut(&(topic.name.clone(), part.partition_index));
            let isolation = match (times.map(std::mem::take), isolation) {
                (Some(0) | None, _) => continue,
                (_, None) => Err(ErrorCode::UnknownServerError),
                (Some(1), Some(isolation)) => Ok(isolation),
                (Some(_), _) => Err(ErrorCode::InvalidRequest),
            };
            let position = *positions.entry(topic.name.clone()).or_insert_with(|| {
                let partitions = Vec::new();
                topics.push(ListOffsetsTopicResponse { name: topic.name.clone(), partitions });
                topics.len() - 1
            });
            let name: &str = &topic.name;
            searches.push_back(async move {
                let found = async {
                    match (is_debugging, part.timestamp) {
                        (true, LATEST | EARLIEST) => find_in_replica(ctx, name, part),
                        _ => find_confirmed(ctx, leader_check, name, part, isolation?).await,
                    }
                };
                (position, response(ctx.version, part.partition_index, found.await))
            });
            if searches.len() >= SEARCHES_AT_ONCE {
                add(&mut topics, searches.next().await);
            }
        }
    }
    while !searches.is_empty() {
        add(&mut topics, searches.next().await);
    }
    ListOffsetsResponse { topics, ..Default::default() }
}

fn add(
    topics: &mut [ListOffsetsTopicResponse<'_>],
    result: Option<(usize, ListOffsetsPartitionResponse)>,
) {
    if let Some((position, partition)) = result
        && let Some(topic) = topics.get_mut(position)
    {
        topic.partitions.push(partition);
    }
}

/// Offset, timestamp and leader epoch.
type Found = (Offset, Timestamp, LeaderEpoch);

const NOT_FOUND: Found = (Offset::UNKNOWN, Timestamp::NONE, LeaderEpoch::NONE);

/// The start or the end of this broker's log, whether it leads or follows, with the records that are not committed yet.
fn find_in_replica(
    ctx: &RequestContext,
    topic: &str,
    part: &ListOffsetsPartition,
) -> Result<Found, ErrorCode> {
    let found = ctx.broker.partitions.replica_by_name(topic, part.partition_index);
    let partition = found.map_err(|error| error.code)?;
    partition.check_epoch(LeaderEpoch(part.current_leader_epoch))?;
    partition.check_readable()?;

    let offset = if part.timestamp == LATEST { partition.log.end() } else { partition.log_start() };
    Ok((offset, Timestamp::NONE, partition.epoch_for_clients(offset)))
}

/// As [`find`], but an error if a successor of this leader could give another answer.
async fn find_confirmed(
    ctx: &RequestContext,
    leader_check: &LeaderCheck,
    topic: &str,
    part: &ListOffsetsPartition,
    isolation: IsolationLevel,
) -> Result<Found, ErrorCode> {
    let found = find(ctx, topic, part, isolation).await?;

    let depends_on_end = match part.timestamp {
        0.. => found == NOT_FOUND,
        special => special == LATEST || special == MAX_TIMESTAMP.0,
    };
    if depends_on_end && !leader_check.confirms_end(&ctx.broker, topic, part.partition_index).await
    {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    Ok(found)
}

async fn find(
    ctx: &RequestContext,
    topic: &str,
    part: &ListOffsetsPartition,
    isolation: IsolationLevel,
) -> Result<Found, ErrorCode> {
    let broker = &ctx.broker;
    let client_epoch = LeaderEpoch(part.current_leader_epoch);
    // Monitoring tools request these offsets of all partitions. Opening each one would involve its followers, too.
    if matches!(part.timestamp, LATEST | EARLIEST)
        && let Some(epoch) = broker.partitions.epoch_without_log(topic, part.partition_index)
        && [LeaderEpoch::NONE, epoch].contains(&client_epoch)
    {
        return Ok((Offset::ZERO, Timestamp::NONE, epoch));
    }
    let found = broker.partitions.replica_by_name(topic, part.partition_index);
    let partition = found.map_err(|error| error.code)?;
    partition.check_epoch(client_epoch)?;
    partition.check_leader()?;
    partition.check_readable()?;
    // A new leader must not report a lower end offset than its predecessor (KIP-207).
    let current = match partition.is_high_watermark_current() {
        true => Ok(()),
        false if ctx.version >= WITH_NOT_AVAILABLE => Err(ErrorCode::OffsetNotAvailable),
        false => Err(ErrorCode::LeaderNotAvailable),
    };
    let is_special =
        |(timestamp, since): (i64, i16)| part.timestamp == timestamp && ctx.version >= since;
    if part.timestamp == LATEST {
        current?;
        let (end, _) = isolation.readable_end(broker, &partition.log).await?;
        Ok((end, Timestamp::NONE, partition.epoch_for_clients(end)))
    } else if part.timestamp == EARLIEST || is_special(EARLIEST_LOCAL) {
        let start = partition.log_start();
        let start =
            if part.timestamp == EARLIEST { start } else { start.max(partition.log.start()) };
        let epoch = match partition.log.epoch_at(start) {
            LeaderEpoch::NONE => partition.epoch_for_clients(start),
            of_first_record => of_first_record,
        };
        Ok((start, Timestamp::NONE, epoch))
    } else if is_special(MAX_TIMESTAMP) {
        let (end, _) = isolation.readable_end(broker, &partition.log).await?;
        found_record(timestamp::highest(broker, &partition, end).await?, current)
    } else if is_special(LATEST_TIERED) {
        let last = partition.older().and_then(|older| older.offsets().zip(older.last_epoch()));
        Ok(last.map_or(NOT_FOUND, |(offsets, epoch)| {
            (Offset(offsets.end.0 - 1), Timestamp::NONE, epoch)
        }))
    } else if is_special(EARLIEST_PENDING_UPLOAD) {
        let end = partition.older_offsets().map_or(partition.log.start(), |older| older.end);
        Ok(if partition.has_older_records() {
            (end, Timestamp::NONE, partition.log.epoch_at(end))
        } else {
            NOT_FOUND
        })
    } else if part.timestamp < 0 {
        Err(ErrorCode::UnsupportedVersion)
    } else {
        let (end, _) = isolation.readable_end(broker, &partition.log).await?;
        let at = Timestamp(part.timestamp);
        found_record(timestamp::at_or_after(broker, &partition, at, end).await?, current)
    }
}

/// If no record matches, an error in `current` takes precedence: the record may be above this leader's high watermark.
fn found_record(
    record: Option<TimestampAndOffset>,
    current: Result<(), ErrorCode>,
) -> Result<Found, ErrorCode> {
    match record {
        Some(record) => Ok((record.offset, record.timestamp, record.epoch)),
        None => current.map(|()| NOT_FOUND),
    }
}

fn response(
    version: i16,
    index: i32,
    found: Result<Found, ErrorCode>,
) -> ListOffsetsPartitionResponse {
    let code = found.err().unwrap_or(ErrorCode::None);
    let (offset, timestamp, epoch) = found.unwrap_or(NOT_FOUND);
    ListOffsetsPartitionResponse {
        partition_index: index,
        error_code: code.code(),
        timestamp: timestamp.0,
        offset: offset.0,
        leader_epoch: if version >= WITH_LEADER_EPOCH { epoch.0 } else { LeaderEpoch::NONE.0 },
    }
}

#[cfg(test)]
mod tests;
