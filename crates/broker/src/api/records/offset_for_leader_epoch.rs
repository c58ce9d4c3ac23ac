//! OffsetForLeaderEpoch: the end offset of a leader epoch. Consumers use it to detect truncation.

use std::cmp::Ordering;

use chronik_protocol::messages::{
    OffsetForLeaderEpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition, OffsetForLeaderTopicResult,
};
use chronik_types::{ErrorCode, LeaderEpoch, Offset};

use crate::Broker;
use crate::api::records::leader_check::LeaderCheck;
use crate::request::context::RequestContext;

/// Handles OffsetForLeaderEpoch.
pub(crate) async fn handle<'r>(
    ctx: &RequestContext,
    request: OffsetForLeaderEpochRequest<'r>,
) -> OffsetForLeaderEpochResponse<'r> {
    let leader_check = LeaderCheck::default();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for part in &topic.partitions {
            let found = epoch_end(&ctx.broker, &leader_check, &topic.topic, part).await;
            partitions.push(partition_result(part, found));
        }
        topics.push(OffsetForLeaderTopicResult { topic: topic.topic, partitions });
    }
    OffsetForLeaderEpochResponse { topics, ..Default::default() }
}

fn partition_result(
    part: &OffsetForLeaderPartition,
    found: Result<(LeaderEpoch, Offset), ErrorCode>,
) -> OffsetForLeaderEpochEndOffset {
    let code = found.err().unwrap_or(ErrorCode::None);
    let (epoch, end) = found.unwrap_or((LeaderEpoch::NONE, Offset::UNKNOWN));
    OffsetForLeaderEpochEndOffset {
        error_code: code.code(),
        partition: part.partition,
        leader_epoch: epoch.0,
        end_offset: end.0,
    }
}

async fn epoch_end(
    broker: &Broker,
    leader_check: &LeaderCheck,
    topic: &str,
    part: &OffsetForLeaderPartition,
) -> Result<(LeaderEpoch, Offset), ErrorCode> {
    let found = broker.partitions.replica_by_name(topic, part.partition);
    let partition = found.map_err(|error| error.code)?;
    partition.check_epoch(LeaderEpoch(part.current_leader_epoch))?;
    partition.check_leader()?;
    partition.check_readable()?;
    let epoch = LeaderEpoch(part.leader_epoch);
    // A consumer that has come from the source of a mirror can be ahead of the copy, and must not be set back.
    match epoch.cmp(&partition.log.leader_epoch()) {
        Ordering::Greater if partition.is_copying() => Err(ErrorCode::OffsetNotAvailable),
        // The epoch can be that of a successor. After an unknown end offset, the consumer would reset its position.
        Ordering::Greater if !leader_check.confirms(broker, &partition).await => {
            Err(ErrorCode::NotLeaderOrFollower)
        }
        Ordering::Equal if partition.is_copying() && epoch >= LeaderEpoch::ZERO => {
            Ok((epoch, Offset(i64::MAX)))
        }
        _ => Ok(partition.log.end_offset_for_epoch(epoch)),
    }
}
