//! DeleteRecords: advances the log start offset, on the leader and its followers.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_core::audit::{Change, Outcome};
use chronik_core::partition::Partition;
use chronik_protocol::messages::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteRecordsTopicResult,
};
use chronik_types::{ErrorCode, Monotonic, Offset};
use futures_util::future::join_all;

use crate::Broker;
use crate::request::context::RequestContext;

/// The endings of the repartition topics of Kafka Streams, including those of joins by foreign keys. Each instance of
/// an application deletes their processed records twice a minute.
const REPARTITION_ENDINGS: [&str; 3] =
    ["-repartition", "-subscription-registration-topic", "-subscription-response-topic"];

/// A partition whose leader has accepted the deletion, and the offset from which its records remain.
type Trim = Result<(Arc<Partition>, Offset), ErrorCode>;

/// Handles DeleteRecords.
pub(crate) async fn handle<'r>(
    ctx: &RequestContext,
    request: DeleteRecordsRequest<'r>,
) -> DeleteRecordsResponse<'r> {
    let broker = &ctx.broker;
    let deadline = broker.deadline(request.timeout_ms);
    // As in Kafka, the last offset applies if the request contains a partition twice.
    let mut requested: BTreeMap<Cow<'r, str>, BTreeMap<i32, i64>> = BTreeMap::new();
    for topic in request.topics {
        let offsets = topic.partitions.into_iter().map(|part| (part.partition_index, part.offset));
        requested.entry(topic.name).or_default().extend(offsets);
    }
    let mut deleted = Vec::new();
    for (name, offsets) in requested {
        let delete = |(index, offset)| (index, delete(broker, &name, index, offset));
        let partitions: Vec<_> = offsets.into_iter().map(delete).collect();
        deleted.push((name, partitions));
    }
    // The pointers of all tiered partitions are committed together. One that is late is reported below.
    let accepted = deleted
        .iter()
        .flat_map(|(_, partitions)| partitions)
        .filter_map(|(_, one)| one.as_ref().ok());
    let commits: Vec<_> = accepted
        .map(|(partition, start)| broker.features.tier.delete_records(partition, *start))
        .collect();
    broker.until(deadline, async { drop(join_all(commits).await) }).await;

    // The records are gone now, however long the followers take.
    for (name, partitions) in &deleted {
        record_trims(ctx, name, partitions);
    }

    let mut topics = Vec::with_capacity(deleted.len());
    for (name, deleted) in deleted {
        let mut partitions = Vec::with_capacity(deleted.len());
        for (partition_index, deleted) in deleted {
            let low_watermark = match deleted {
                Ok((partition, _)) if partition.has_ended() => Err(ErrorCode::NotLeaderOrFollower),
                Ok((partition, start)) if partition.log_start() < start => {
                    Err(ErrorCode::RequestTimedOut)
                }
                Ok((partition, start)) => {
                    let lowest = wait_for_replicas(broker, &partition, start, deadline).await;
                    lowest.map(|lowest| partition.log_start_with(lowest))
                }
                Err(code) => Err(code),
            };
            partitions.push(DeleteRecordsPartitionResult {
                partition_index,
                low_watermark: low_watermark.unwrap_or(Offset::UNKNOWN).0,
                error_code: low_watermark.err().unwrap_or(ErrorCode::None).code(),
            });
        }
        topics.push(DeleteRecordsTopicResult { name, partitions });
    }
    DeleteRecordsResponse { topics, ..Default::default() }
}

/// Adds the accepted trims of a topic to the audit log and the event log.
fn record_trims(ctx: &RequestContext, topic: &str, partitions: &[(i32, Trim)]) {
    const VERB: &str = "delete records of";
    let mut trims = Vec::new();
    let mut is_confirmed = true;
    for (index, trim) in partitions {
        let Ok((partition, start)) = trim else { continue };
        trims.push(format!("{topic}-{index} before offset {}", start.0));
        is_confirmed &= !partition.has_ended() && partition.log_start() >= *start;
    }

    let outcome = match trims.len() {
        0 => Outcome::Unchanged,
        _ if !is_confirmed => Outcome::Unknown,
        accepted if accepted < partitions.len() => Outcome::Partial,
        _ => Outcome::Done,
    };
    let change = if REPARTITION_ENDINGS.iter().any(|ending| topic.ends_with(ending)) {
        // Without their offsets, the trims are equal, and are counted.
        Change::new(VERB, [topic]).routine()
    } else if trims.is_empty() {
        Change::new(VERB, [topic])
    } else {
        Change::new(VERB, trims).deleting_data()
    };
    ctx.record_change(&change.about("topic", topic), outcome);
}

/// Deletes the records before offset `before` (-1: the high watermark) on a leader without a tier.
/// Returns the offset from which the records remain.
fn delete(broker: &Arc<Broker>, topic: &str, index: i32, before: i64) -> Trim {
    let partition = broker.partitions.by_name(topic, index).map_err(|error| error.code)?;
    let settings = partition.settings();
    if settings.internal {
        return Err(ErrorCode::InvalidTopicException);
    }
    if !settings.config.cleanup_policy.delete || partition.check_writable().is_err() {
        return Err(ErrorCode::PolicyViolation);
    }
    let high_watermark = partition.log.high_watermark();
    let start = if before == -1 { high_watermark } else { Offset(before) };
    if start < Offset::ZERO || start > high_watermark {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    if !partition.has_older_records() {
        partition.delete_before(start)?;
    }
    Ok((partition, start))
}

/// Waits until the logs of all live replicas start at `start` or later. Returns the lowest start.
async fn wait_for_replicas(
    broker: &Broker,
    partition: &Partition,
    start: Offset,
    deadline: Monotonic,
) -> Result<Offset, ErrorCode> {
    let mut committed = broker.committed.clone();
    loop {
        // Registered before the check, so that no change is missed.
        let mut moved = std::pin::pin!(broker.replication.leader.follower_starts.notified());
        moved.as_mut().enable();
        let image = committed.borrow_and_update().image.clone();
        if partition.has_ended() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let low_watermark = partition
            .read_leader(|leader| leader.low_watermark(|id| image.is_active(id)))
            .unwrap_or_else(|| Some(partition.log.start()));
        if let Some(low_watermark) = low_watermark.filter(|lowest| *lowest >= start) {
            return Ok(low_watermark);
        }
        let changed = async {
            tokio::select! {
                () = moved => {}
                // Cannot fail while the broker runs.
                _ = committed.changed() => {}
            }
        };
        if !broker.until(deadline, changed).await {
            return Err(ErrorCode::RequestTimedOut);
        }
    }
}

#[cfg(test)]
mod tests;
