//! The request for the logs of partitions without a leader, and its response.
//!
//! **Invariant:** a broker reports a log only after its own registration, and in the leader epoch of the request. That
//! epoch has no leader, so the log does not change in it.

use std::sync::Arc;

use chronik_controller::unclean_recovery::LogExtent;
use chronik_peer::Message;
use chronik_types::{
    BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Monotonic, Offset, TopicPartition,
};

use crate::Core;
use crate::control::{self, kind};

/// The number of epochs of a log in a response. A log that is further behind is not recognized as a part of it.
const EPOCHS_MAX: usize = 32;

/// Partitions, each with the leader epoch in which it has no leader.
pub(super) type LeaderlessPartitions = Vec<(TopicPartition, LeaderEpoch)>;

/// The response of a broker.
#[derive(Clone, Debug)]
pub struct LogExtents {
    pub broker_epoch: BrokerEpoch,
    /// For each partition. `None` if the broker has another epoch, or cannot open the log.
    pub logs: Vec<Option<LogExtent>>,
}

/// Requests the logs from `node`, which can be this broker; `None` without a response.
pub(super) async fn request(
    core: &Arc<Core>,
    node: BrokerId,
    partitions: LeaderlessPartitions,
    deadline: Monotonic,
) -> Option<LogExtents> {
    let response = if node == core.options.node_id {
        let timeout = deadline.since(core.now());
        tokio::time::timeout(timeout, read(core, partitions)).await.ok()?
    } else {
        let request = (kind::DESCRIBE_LOG_EXTENTS, &partitions);
        let reply = core.call(node, request, None, deadline).await;
        control::decode_response(kind::LOG_EXTENTS, &reply.ok()?).ok()?
    };
    response.ok()
}

/// Handles [`kind::DESCRIBE_LOG_EXTENTS`]; `None` if the message is malformed.
pub async fn handle(core: &Arc<Core>, message: &Message) -> Option<Message> {
    let partitions = control::decode_request(kind::DESCRIBE_LOG_EXTENTS, message).ok()?;
    Some(control::encode(kind::LOG_EXTENTS, &read(core, partitions).await, message.version))
}

async fn read(core: &Arc<Core>, partitions: LeaderlessPartitions) -> Result<LogExtents, ErrorCode> {
    let image = core.image();
    if !core.is_registered(&image) {
        return Err(ErrorCode::BrokerIdNotRegistered);
    }
    let own = image.broker(core.options.node_id);
    let broker_epoch = own.ok_or(ErrorCode::BrokerIdNotRegistered)?.epoch;

    let core = Arc::clone(core);
    let read_all = move || {
        let read_one = |(tp, epoch): (TopicPartition, LeaderEpoch)| {
            if image.partition(tp)?.leader_epoch == epoch { extent(&core, tp) } else { None }
        };
        partitions.into_iter().map(read_one).collect()
    };
    Ok(LogExtents { broker_epoch, logs: chronik_env::blocking(read_all).await })
}

fn extent(core: &Core, tp: TopicPartition) -> Option<LogExtent> {
    // Ends the appends and truncations of an earlier epoch.
    core.partitions.apply_image(tp);

    let is_marked = |state: &chronik_metadata::Partition| {
        state.offline_replicas().contains(&core.options.node_id)
    };
    if core.storage.is_offline(tp) || core.image().partition(tp).is_some_and(is_marked) {
        return None;
    }
    if !core.storage.is_written(tp) {
        return Some(LogExtent::EMPTY);
    }

    let partition = core.partitions.replica_by_id(tp).ok()?;
    let offsets = partition.log.offsets();
    // An epoch without records proves nothing: a broker on a new disk can begin one before its registration.
    let last = if offsets.end > offsets.start { Offset(offsets.end.0 - 1) } else { offsets.end };
    let last_epoch =
        if offsets.end == Offset::ZERO { LeaderEpoch::NONE } else { partition.log.epoch_at(last) };

    let mut epoch_starts = partition.log.epoch_starts();
    epoch_starts.drain(..epoch_starts.len().saturating_sub(EPOCHS_MAX));
    Some(LogExtent {
        start: offsets.start,
        end: offsets.end,
        last_epoch,
        epoch_starts,
        high_watermark: offsets.high_watermark,
    })
}
