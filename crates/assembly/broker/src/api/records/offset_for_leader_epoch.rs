//! OffsetForLeaderEpoch: the end offset of a leader epoch. Consumers use it to detect truncation.

use std::cmp::Ordering;
use std::time::Duration;

use chronik_core::partition::Partition;
use chronik_core::reader::epoch::end_of_older_epoch;
use chronik_protocol::messages::{
    OffsetForLeaderEpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition, OffsetForLeaderTopicResult,
};
use chronik_types::{ErrorCode, LeaderEpoch, Monotonic, Offset};

use crate::Broker;
use crate::api::records::leader_check::LeaderCheck;
use crate::request::context::RequestContext;

/// The time of one request for searches in the object store. The client repeats it for the remaining partitions.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

/// Handles OffsetForLeaderEpoch.
pub(crate) async fn handle<'r>(
    ctx: &RequestContext,
    request: OffsetForLeaderEpochRequest<'r>,
) -> OffsetForLeaderEpochResponse<'r> {
    let leader_check = LeaderCheck::default();
    let deadline = ctx.broker.after(STORE_TIMEOUT);
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for part in &topic.partitions {
            let found = epoch_end(&ctx.broker, &leader_check, &topic.topic, part, deadline).await;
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
    deadline: Monotonic,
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
        _ if needs_older_records(broker, &partition, epoch) => {
            let offsets = partition.log_start().0..partition.log.start().0;
            let search = end_of_older_epoch(broker, &partition, epoch, offsets);
            let found = tokio::time::timeout(deadline.since(broker.now()), search).await;
            // Clients retry this error, unlike the one for an offset that retention has just deleted.
            found.ok().and_then(Result::ok).ok_or(ErrorCode::OffsetNotAvailable)
        }
        _ => Ok(partition.log.end_offset_for_epoch(epoch)),
    }
}

/// Whether only the object store can show where an epoch ends, and a client can have read beyond that end.
///
/// For an epoch that has left the disk, the log answers with the local start, which is too high. That misleads a client
/// only if an unclean election has replaced records since. Otherwise the downloads of a search are not worth it.
fn needs_older_records(broker: &Broker, partition: &Partition, epoch: LeaderEpoch) -> bool {
    let log = &partition.log;
    let has_left_disk = partition.log_start() < log.start()
        && (LeaderEpoch::ZERO..log.epoch_at(log.start())).contains(&epoch);
    let unclean_epoch = || broker.image().partition(partition.tp)?.unclean_epoch();
    has_left_disk && unclean_epoch().is_some_and(|unclean| unclean > epoch)
}
